/* edn.c - see edn.h. */
#include "tools/lib/history/edn.h"

#include <ctype.h>
#include <string.h>

enum { DEPTH_MAX = 100 };

static bool parse(struct edn_parser *parser, u32 depth, bool *produced, struct error *error);

static bool fail(struct error *error, const char *text)
{
    error_set(error, ERROR_FORMAT, "%s", text);
    return false;
}

static int take(struct edn_parser *parser)
{
    int taken = parser->next;
    if (parser->consumed != NULL && taken != EOF)
        buffer_append(parser->consumed, &(u8){(u8)taken}, 1);
    parser->next = getc_unlocked(parser->file);
    parser->line += taken == '\n' || (taken == '\r' && parser->next != '\n');
    return taken;
}

/* Every set is a literal, so this compiles to a few comparisons. */
static inline __attribute__((always_inline)) bool is_one_of(int character, const char *set)
{
    bool is_found = false;
#pragma GCC unroll 16
    for (size_t i = strlen(set); i > 0; i--)
        is_found = is_found || character == set[i - 1];
    return is_found;
}

/* Most of a file is letters and digits, which need no search. */
static bool is_usual(int character)
{
    return (character >= 'a' && character <= 'z') || (character >= '-' && character <= ':');
}

static bool is_delimiter(int character)
{
    return !is_usual(character) && is_one_of(character, " \t\r\n\f,;\"()[]{}");
}

static void skip_space(struct edn_parser *parser)
{
    while (parser->json ? is_one_of(parser->next, " \t\r\n,:")
                        : is_one_of(parser->next, " \t\r\n\f,;"))
        if (take(parser) == ';')
            while (parser->next != EOF && !is_one_of(parser->next, "\r\n"))
                take(parser);
}

void edn_init(struct edn_parser *parser, FILE *file, size_t size_max)
{
    *parser = (struct edn_parser){.file = file, .line = 1, .size_max = size_max};
    buffer_init(&parser->nodes);
    buffer_init(&parser->text);
    buffer_reserve(&parser->text, 1); /* so that empty strings have an address */
    take(parser);
}

void edn_deinit(struct edn_parser *parser)
{
    buffer_deinit(&parser->nodes);
    buffer_deinit(&parser->text);
}

/* ---- building a value ---- */

static bool fits(const struct edn_parser *parser, struct error *error)
{
    if (parser->nodes.size + parser->text.size <= parser->size_max)
        return true;
    error_set(error, ERROR_BUSY, "a value needs more than %zu bytes", parser->size_max);
    return false;
}

static bool keep(struct edn_parser *parser, int character, struct error *error)
{
    if (parser->text.size == parser->text.capacity)
        buffer_reserve(&parser->text, 1);
    parser->text.data[parser->text.size++] = (u8)character;
    return fits(parser, error);
}

static struct edn_node *node_at(const struct edn_parser *parser, size_t offset)
{
    return (struct edn_node *)(void *)(parser->nodes.data + offset);
}

/* Adds a node whose text runs from `start` to the end of the parser's text. */
static bool add(struct edn_parser *parser, enum edn_kind kind, size_t start, struct error *error)
{
    struct edn_node node = {
        .kind = kind, .extent = 1, .offset = (u32)start, .size = (u32)(parser->text.size - start)};
    memcpy(buffer_reserve(&parser->nodes, sizeof(node)), &node, sizeof(node));
    parser->nodes.size += sizeof(node);
    return fits(parser, error);
}

/* ---- scalars ---- */

/* As keep and take, for as many usual characters as need no allocation. */
static void keep_usual(struct edn_parser *parser)
{
    if (parser->consumed != NULL)
        return;
    FILE *file = parser->file;
    u8 *to = parser->text.data + parser->text.size;
    const u8 *end = parser->text.data + parser->text.capacity;
    int next = parser->next;
    for (; is_usual(next) && to < end; next = getc_unlocked(file))
        *to++ = (u8)next;
    parser->next = next;
    parser->text.size = (size_t)(to - parser->text.data);
}

static bool parse_atom(struct edn_parser *parser, struct error *error)
{
    size_t start = parser->text.size;
    bool quoted = false; /* a character literal may be a delimiter */
    if (parser->json && !is_one_of(parser->next, "-0123456789tfn"))
        return fail(error, "expected a JSON value");
    keep_usual(parser);
    while (parser->next != EOF && (quoted || !is_delimiter(parser->next))) {
        if (parser->next < ' ' && !quoted)
            return fail(error, "unexpected control character; the file must be UTF-8 text");
        quoted = parser->next == '\\' && parser->text.size == start;
        if (!keep(parser, take(parser), error))
            return false;
    }
    return add(parser, EDN_ATOM, start, error);
}

/* Each half of a surrogate pair is encoded separately. */
static bool parse_unicode(struct edn_parser *parser, struct error *error)
{
    int code = 0;
    for (int i = 0; i < 4; i++) {
        int digit = tolower(take(parser));
        if (!isxdigit(digit))
            return fail(error, "\\u needs four hexadecimal digits");
        code = code * 16 + (isdigit(digit) ? digit - '0' : digit - 'a' + 10);
    }
    if (code < 0x80)
        return keep(parser, code, error);
    if (code >= 0x800 && !keep(parser, 0xe0 | code >> 12, error))
        return false;
    return keep(parser, code < 0x800 ? 0xc0 | code >> 6 : 0x80 | (code >> 6 & 0x3f), error) &&
           keep(parser, 0x80 | (code & 0x3f), error);
}

static bool parse_escape(struct edn_parser *parser, struct error *error)
{
    static const char letters[] = "tnrbf", meanings[] = "\t\n\r\b\f";
    int letter = take(parser);
    if (letter == 'u')
        return parse_unicode(parser, error);
    return keep(parser,
                is_one_of(letter, letters) ? meanings[strchr(letters, letter) - letters] : letter,
                error);
}

static bool parse_string(struct edn_parser *parser, struct error *error)
{
    size_t start = parser->text.size;
    take(parser);
    for (int character; (character = take(parser)) != '"';) {
        if (character == EOF)
            return fail(error, "the file ends inside a string");
        if (!(character == '\\' ? parse_escape(parser, error) : keep(parser, character, error)))
            return false;
    }
    return add(parser, EDN_STRING, start, error);
}

/* ---- collections and prefixes ---- */

static int closer_of(int opener)
{
    return opener == '(' ? ')' : opener == '[' ? ']' : '}';
}

static bool parse_collection(struct edn_parser *parser, enum edn_kind kind, u32 depth,
                             struct error *error)
{
    size_t offset = parser->nodes.size;
    int closer = closer_of(take(parser));
    u32 count = 0;
    if (!add(parser, kind, parser->text.size, error))
        return false;
    for (skip_space(parser); parser->next != closer; skip_space(parser)) {
        bool produced;
        if (!parse(parser, depth + 1, &produced, error))
            return false;
        count += produced;
    }
    take(parser);
    node_at(parser, offset)->count = count;
    node_at(parser, offset)->extent =
        (u32)((parser->nodes.size - offset) / sizeof(struct edn_node));
    return kind != EDN_MAP || count % 2 == 0 || fail(error, "a map has a key without a value");
}

/* Parses one value and forgets it. */
static bool drop(struct edn_parser *parser, u32 depth, struct error *error)
{
    size_t nodes_size = parser->nodes.size, text_size = parser->text.size;
    for (bool produced = false; !produced;)
        if (!parse(parser, depth + 1, &produced, error))
            return false;
    parser->nodes.size = nodes_size;
    parser->text.size = text_size;
    return true;
}

/* What follows a '#'. A tag is dropped, and its value is parsed as the next one. */
static bool parse_dispatch(struct edn_parser *parser, u32 depth, bool *produced,
                           struct error *error)
{
    if (parser->next == '{')
        return parse_collection(parser, EDN_SET, depth, error);
    if (parser->next == '#') /* ##Inf */
        return parse_atom(parser, error);
    if (is_one_of(parser->next, "\"'")) /* a regular expression or a variable */
        return parse(parser, depth + 1, produced, error);
    if (parser->next == '_')
        take(parser);
    else if (!isalpha(parser->next) && parser->next != ':')
        return fail(error, "'#' must begin a tag or a set; comments begin with ';'");
    *produced = false;
    return drop(parser, depth, error);
}

/* Clears `produced` if the input was a prefix or a discarded value. */
static bool parse(struct edn_parser *parser, u32 depth, bool *produced, struct error *error)
{
    *produced = true;
    skip_space(parser);
    if (depth > DEPTH_MAX)
        return fail(error, "values are nested too deeply");
    if (parser->next == EOF)
        return fail(error, "the file ends inside a value");
    if (is_one_of(parser->next, ")]}")) {
        error_set(error, ERROR_FORMAT, "unexpected '%c'", parser->next);
        return false;
    }
    if (is_one_of(parser->next, "([{"))
        return parse_collection(parser, parser->next == '{' ? EDN_MAP : EDN_SEQUENCE, depth, error);
    if (parser->next == '"')
        return parse_string(parser, error);
    if (!is_one_of(parser->next, "#^"))
        return parse_atom(parser, error);
    if (take(parser) == '#')
        return parse_dispatch(parser, depth, produced, error);
    *produced = false;
    return drop(parser, depth, error);
}

enum error_code edn_read(struct edn_parser *parser, const struct edn_node **value,
                         struct error *error)
{
    *value = NULL;
    buffer_clear(&parser->nodes);
    buffer_clear(&parser->text);
    for (bool produced = false; !produced;) {
        skip_space(parser);
        parser->value_line = parser->line;
        if (parser->next == EOF)
            return parser->closer == 0 ? ERROR_NONE
                                       : error_set(error, ERROR_FORMAT, "the final '%c' is missing",
                                                   parser->closer);
        if (parser->closer == 0 && is_one_of(parser->next, "([")) {
            parser->closer = closer_of(take(parser));
        } else if (parser->closer != 0 && parser->next == parser->closer) {
            take(parser);
            parser->closer = 0;
        } else if (!parse(parser, 0, &produced, error)) {
            return error->code;
        }
    }
    *value = node_at(parser, 0);
    return ERROR_NONE;
}

static bool is_spelled(const struct edn_parser *parser, const struct edn_node *node,
                       enum edn_kind kind, const char *text)
{
    if (node == NULL || node->kind != kind)
        return false;
    /* Most words differ within two letters, which is less work than a call of strlen. */
    const u8 *data = parser->text.data + node->offset;
    u32 same = 0;
    while (same < node->size && text[same] != '\0' && data[same] == (u8)text[same])
        same++;
    return same == node->size && text[same] == '\0';
}

bool edn_is(const struct edn_parser *parser, const struct edn_node *node, const char *atom)
{
    if (parser->json && atom[0] == ':')
        return is_spelled(parser, node, EDN_STRING, atom + 1) ||
               is_spelled(parser, node, EDN_STRING, atom);
    return is_spelled(parser, node, EDN_ATOM,
                      parser->json && strcmp(atom, "nil") == 0 ? "null" : atom);
}

bool edn_is_big_integer(const struct edn_parser *parser, const struct edn_node *node)
{
    const u8 *data = parser->text.data + node->offset;
    return node->kind == EDN_ATOM && node->size > 1 && data[node->size - 1] == 'N' &&
           (isdigit(data[0]) || data[0] == '-');
}

const struct edn_node *edn_get(const struct edn_parser *parser, const struct edn_node *map,
                               const char *keyword)
{
    const struct edn_node *key = edn_first(map);
    for (u32 i = 0; i < map->count; i += 2, key = edn_next(edn_next(key)))
        if (edn_is(parser, key, keyword))
            return edn_next(key);
    return NULL;
}
