/* counting_scripts.c - see counting_scripts.h. */
#include "server/clients/push/counting_scripts.h"

#include <ctype.h>

/* ---- reading Lua ---- */

struct lexer {
    const u8 *at;
    const u8 *end;
};

enum token_kind : u8 { TOKEN_END, TOKEN_WORD, TOKEN_STRING, TOKEN_SIGN };

struct token {
    enum token_kind kind;
    struct kv_argument text; /* a string's has no quotes */
};

static bool accept(struct lexer *lexer, char sign)
{
    bool is_next = lexer->at < lexer->end && *lexer->at == (u8)sign;
    lexer->at += is_next;
    return is_next;
}

/* Reads a bracket such as "[==[" or "]==]". Returns its size; 0: there is none. */
static u32 read_bracket(struct lexer *lexer, char sign)
{
    struct lexer ahead = *lexer;
    if (!accept(&ahead, sign))
        return 0;
    while (accept(&ahead, '='))
        ;
    if (!accept(&ahead, sign))
        return 0;
    u32 size = (u32)(ahead.at - lexer->at);
    *lexer = ahead;
    return size;
}

static bool read_long_string(struct lexer *lexer, struct kv_argument *text)
{
    u32 bracket = read_bracket(lexer, '[');
    *text = (struct kv_argument){lexer->at, 0};
    for (; bracket != 0 && lexer->at < lexer->end; lexer->at++, text->size++) {
        struct lexer ahead = *lexer;
        if (read_bracket(&ahead, ']') == bracket) {
            *lexer = ahead;
            break;
        }
    }
    return bracket != 0;
}

static struct kv_argument read_quoted_string(struct lexer *lexer)
{
    u8 quote = *lexer->at++;
    const u8 *start = lexer->at;
    while (lexer->at < lexer->end && *lexer->at != quote)
        lexer->at += *lexer->at == '\\' && lexer->end - lexer->at > 1 ? 2 : 1;
    const struct kv_argument text = {start, (u32)(lexer->at - start)};
    (void)accept(lexer, (char)quote);
    return text;
}

static void skip_space_and_comments(struct lexer *lexer)
{
    struct kv_argument ignored;
    for (;;) {
        while (lexer->at < lexer->end && isspace(*lexer->at))
            lexer->at++;
        if (lexer->end - lexer->at < 2 || memcmp(lexer->at, "--", 2) != 0)
            return;
        lexer->at += 2;
        if (!read_long_string(lexer, &ignored))
            while (lexer->at < lexer->end && *lexer->at != '\n' && *lexer->at != '\r')
                lexer->at++;
    }
}

/* A word is a name, a keyword or a number. It includes the fields that follow, as in redis.call. */
static struct token next_token(struct lexer *lexer)
{
    struct kv_argument text;
    skip_space_and_comments(lexer);
    const u8 *start = lexer->at;
    if (start == lexer->end)
        return (struct token){.kind = TOKEN_END};
    if (*start == '"' || *start == '\'')
        return (struct token){TOKEN_STRING, read_quoted_string(lexer)};
    if (read_long_string(lexer, &text))
        return (struct token){TOKEN_STRING, text};
    lexer->at++;
    if (!isalnum(*start) && *start != '_')
        return (struct token){TOKEN_SIGN, {start, 1}};
    while (lexer->at < lexer->end && (isalnum(*lexer->at) || *lexer->at == '_' ||
                                      (*lexer->at == '.' && lexer->at[-1] != '.' &&
                                       lexer->end - lexer->at > 1 && lexer->at[1] != '.')))
        lexer->at++;
    return (struct token){TOKEN_WORD, {start, (u32)(lexer->at - start)}};
}

static bool precedes_value(const struct token *token)
{
    static const char *const keywords[] = {"and", "elseif", "if",    "in",   "not",
                                           "or",  "return", "until", "while"};
    if (token->kind == TOKEN_SIGN)
        return strchr(")]};", token->text.data[0]) == nullptr;
    return token->kind == TOKEN_WORD &&
           kv_word_index(&token->text, keywords, ARRAY_LENGTH(keywords)) < ARRAY_LENGTH(keywords);
}

bool counting_scripts_scan(const struct kv_argument *source)
{
    if (source->size == 0)
        return false;
    struct lexer lexer = {source->data, source->data + source->size};
    struct token before[3] = {}; /* the latest first */
    for (struct token token; (token = next_token(&lexer)).kind != TOKEN_END;) {
        if (token.kind == TOKEN_STRING &&
            (kv_word_is(&token.text, "publish") || kv_word_is(&token.text, "spublish"))) {
            bool is_statement = before[0].kind == TOKEN_SIGN && before[0].text.data[0] == '(' &&
                                before[1].kind == TOKEN_WORD && !precedes_value(&before[1]) &&
                                !precedes_value(&before[2]);
            if (!is_statement)
                return true;
        }
        before[2] = before[1];
        before[1] = before[0];
        before[0] = token;
    }
    return false;
}

/* ---- the cache ---- */

constexpr u32 KEY_DIGITS = 15;
constexpr u32 PROBES = 8;
constexpr u64 SLOT_USED = 2;
constexpr u64 SLOT_COUNTS = 1;

/* A slot's value without its verdict. The digits may be in either case. */
static u64 key_of(const struct kv_argument *sha)
{
    u64 key = 0;
    for (u32 i = 0; i < KEY_DIGITS && i < sha->size; i++)
        key = key << 4 | ((sha->data[i] + (sha->data[i] > '9' ? 9U : 0U)) & 15);
    return key << 2 | SLOT_USED;
}

/* The slot that has the key, or else the one that it would take. */
static u32 find_slot(const struct counting_scripts *scripts, u64 key)
{
    u32 home = (u32)(key >> 2) % COUNTING_SCRIPTS_SLOTS;
    for (u32 i = 0; i < PROBES; i++) {
        u32 slot = (home + i) % COUNTING_SCRIPTS_SLOTS;
        u64 value = scripts->slots[slot];
        if (value == 0 || (value & ~SLOT_COUNTS) == key)
            return slot;
    }
    return (home + (u32)(key >> 32) % PROBES) % COUNTING_SCRIPTS_SLOTS;
}

void counting_scripts_note(struct counting_scripts *scripts, const struct kv_argument *sha,
                           const struct kv_argument *source)
{
    u64 key = key_of(sha);
    _Atomic u64 *slot = &scripts->slots[find_slot(scripts, key)];
    if ((*slot & ~SLOT_COUNTS) != key)
        *slot = key | (counting_scripts_scan(source) ? SLOT_COUNTS : 0);
}

bool counting_scripts_may_include(const struct counting_scripts *scripts,
                                  const struct kv_argument *sha)
{
    u64 key = key_of(sha);
    return scripts->slots[find_slot(scripts, key)] != key;
}
