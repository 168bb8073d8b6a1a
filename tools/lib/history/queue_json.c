/* queue_json.c - see queue_json.h. */
#include "tools/lib/history/queue_json.h"

#include "tools/lib/history/collection.h"

enum field : u8 { OP, ST, K, V, OUT, FINAL, C, T0, T1, VIA, FIELD_COUNT };
static const char *const NAMES[FIELD_COUNT] = {"op",    "st", "k",  "v",  "out",
                                               "final", "c",  "t0", "t1", "via"};

enum token_kind : u8 { ABSENT, STRING, NATURAL, NIL, YES, NO };

struct token {
    enum token_kind kind;
    const char *data; /* without quotes */
    size_t size;
    u64 number; /* of a NATURAL; otherwise 0 */
};

struct scanner {
    const char *at;
    const char *end;
};

/* The words are a few letters long, and a call of strlen or memcmp costs more than this loop. */
static bool is_word(const char *data, size_t size, const char *word)
{
    size_t same = 0;
    while (same < size && word[same] != '\0' && data[same] == word[same])
        same++;
    return same == size && word[same] == '\0';
}

bool queue_json_kind(const char *word, size_t size, enum operation_kind *kind)
{
    *kind = is_word(word, size, "send")      ? COLLECTION_ADD
            : is_word(word, size, "receive") ? COLLECTION_READ
                                             : COLLECTION_ACKNOWLEDGE;
    return *kind != COLLECTION_ACKNOWLEDGE || is_word(word, size, "acknowledge");
}

static void skip_space(struct scanner *scanner)
{
    while (scanner->at < scanner->end &&
           (*scanner->at == ' ' || *scanner->at == '\r' || *scanner->at == '\n'))
        scanner->at++;
}

static inline bool take(struct scanner *scanner, char character)
{
    if (scanner->at == scanner->end || *scanner->at != character)
        skip_space(scanner);
    bool is_there = scanner->at < scanner->end && *scanner->at == character;
    scanner->at += is_there;
    return is_there;
}

static inline bool take_string(struct scanner *scanner, struct token *token)
{
    const char *at = scanner->at;
    while (at < scanner->end && *at >= ' ' && *at <= '~' && *at != '"' && *at != '\\')
        at++;
    *token =
        (struct token){.kind = STRING, .data = scanner->at, .size = (size_t)(at - scanner->at)};
    if (at == scanner->end || *at != '"')
        return false;
    scanner->at = at + 1;
    return true;
}

static bool take_value(struct scanner *scanner, struct token *token)
{
    constexpr size_t DIGITS_MAX = 19; /* so that the number fits */
    if (take(scanner, '"'))
        return take_string(scanner, token);
    const char *at = scanner->at;
    u64 number = 0;
    while (at < scanner->end && *at >= '0' && *at <= '9' && (size_t)(at - scanner->at) < DIGITS_MAX)
        number = number * 10 + (u64)(*at++ - '0');
    bool is_number = at > scanner->at;
    while (!is_number && at < scanner->end && *at >= 'a' && *at <= 'z')
        at++;
    *token = (struct token){NATURAL, scanner->at, (size_t)(at - scanner->at), number};
    scanner->at = at;
    if (is_number)
        return number <= INT64_MAX && (token->size == 1 || token->data[0] != '0');
    token->kind = is_word(token->data, token->size, "null")    ? NIL
                  : is_word(token->data, token->size, "true")  ? YES
                  : is_word(token->data, token->size, "false") ? NO
                                                               : ABSENT;
    return token->kind != ABSENT;
}

/* The only field that can have this name. A string is followed by at least its quote. */
static enum field guess_field(const struct token *name)
{
    switch (name->data[0]) {
    case 'o':
        return name->size == 2 ? OP : OUT;
    case 's':
        return ST;
    case 'k':
        return K;
    case 'v':
        return name->size == 1 ? V : VIA;
    case 'c':
        return C;
    case 't':
        return name->data[1] == '0' ? T0 : T1;
    default:
        return FINAL;
    }
}

static bool take_object(struct scanner *scanner, struct token fields[FIELD_COUNT])
{
    if (!take(scanner, '{'))
        return false;
    do {
        struct token name;
        if (!take(scanner, '"') || !take_string(scanner, &name) || !take(scanner, ':'))
            return false;
        enum field field = guess_field(&name);
        if (!is_word(name.data, name.size, NAMES[field]) || fields[field].kind != ABSENT ||
            !take_value(scanner, &fields[field]))
            return false;
    } while (take(scanner, ','));
    bool is_closed = take(scanner, '}');
    skip_space(scanner);
    return is_closed && scanner->at == scanner->end;
}

static bool is_text(const struct token *token)
{
    return token->kind == STRING || token->kind == NATURAL;
}

bool queue_json_scan(struct history *history, const char *data, size_t size, u32 line)
{
    struct token fields[FIELD_COUNT] = {};
    struct operation operation = {.status = OPERATION_OK, .line = line};
    if (!take_object(&(struct scanner){data, data + size}, fields) ||
        !queue_json_kind(fields[OP].data, fields[OP].size, &operation.kind) ||
        !is_word(fields[ST].data, fields[ST].size, "ok"))
        return false;
    bool is_receive = operation.kind == COLLECTION_READ;
    const struct token *message = &fields[is_receive ? OUT : V];
    if (!(is_text(message) || (is_receive && message->kind == NIL)) ||
        !(is_text(&fields[K]) || fields[K].kind == ABSENT) ||
        !(fields[C].kind == NATURAL || fields[C].kind == ABSENT) ||
        !(fields[FINAL].kind == NO || fields[FINAL].kind == ABSENT) || fields[T0].kind != NATURAL ||
        fields[T1].kind != NATURAL || fields[T1].number < fields[T0].number)
        return false;
    operation.client = fields[C].number;
    operation.t0 = fields[T0].number;
    operation.t1 = fields[T1].number;
    operation.key = history_text(history, fields[K].data, fields[K].size);
    if (is_text(message))
        *(is_receive ? &operation.out : &operation.value) =
            history_text(history, message->data, message->size);
    history_add(history, &operation);
    return true;
}
