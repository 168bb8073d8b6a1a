/* draw.c - expands the syntax of a command. See draw.h. */
#include "tools/raftsim/commands/draw.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>

#include "server/kv/kv_traits.h"

/* Valid calls that a row's syntax gives rarely or never. They are drawn besides that syntax. */
static const char *const exact_forms[] = {
    "setbit key offset bit",
    "bitop NOT destination key",
    "bitfield key OVERFLOW WRAP|SAT|FAIL SET|INCRBY type offset increment [GET type offset]",
    "sort key [BY pattern] ALPHA GET pattern GET pattern GET pattern [STORE destination]",
    "sort_ro key [BY pattern] ALPHA GET pattern GET pattern GET pattern",
    "zrange key lex lex BYLEX [REV] [LIMIT offset count]",
    "zrangestore destination source lex lex BYLEX [REV] [LIMIT offset count]",
    "xgroup CREATE key group id|$ [MKSTREAM] [ENTRIESREAD count]",
    "xgroup SETID key group id|$ [ENTRIESREAD count]",
    "xgroup CREATECONSUMER|DELCONSUMER key group consumer",
    "xinfo STREAM key FULL [COUNT count]",
    "xinfo CONSUMERS key group",
    "xsetid key unix-time-milliseconds [ENTRIESADDED 2000] [MAXDELETEDID id]",
    "raft.session OPEN TTL 100|300|2000",
    "raft.session KEEPALIVE session [ACKED serial]",
    "raft.session LIST [AFTER session]",
    "raft.do session serial command",
    "eval script 1 key count",
    "eval_ro script 1 key count",
    "evalsha sha1 1 key count",
    "evalsha_ro sha1 1 key count",
    "script LOAD script",
    "script EXISTS sha1",
};

void draw_clear(struct drawer *drawer)
{
    drawer->count = 0;
    drawer->used_bytes = 0;
}

u8 *draw_reserve(struct drawer *drawer, size_t size)
{
    ASSERT(drawer->count < DRAW_WORDS_MAX && size <= DRAW_BYTES_MAX - drawer->used_bytes);
    u8 *word = drawer->bytes + drawer->used_bytes;
    drawer->words[drawer->count++] = (struct kv_argument){word, (u32)size};
    drawer->used_bytes += (u32)size;
    return word;
}

void draw_word(struct drawer *drawer, const char *format, ...)
{
    size_t room = DRAW_BYTES_MAX - drawer->used_bytes;
    va_list arguments;
    va_start(arguments, format);
    int size = vsnprintf((char *)drawer->bytes + drawer->used_bytes, room, format, arguments);
    va_end(arguments);
    ASSERT(size >= 0 && (size_t)size < room);
    (void)draw_reserve(drawer, (size_t)size);
}

/* ---- the syntax ---- */

/* Removes and returns what precedes the first separator outside brackets. */
static struct kv_argument split(struct kv_argument *text, u8 separator)
{
    struct kv_argument first = {text->data, 0};
    for (int depth = 0; first.size < text->size; first.size++) {
        u8 byte = text->data[first.size];
        if (byte == separator && depth == 0)
            break;
        depth += (byte == '[') - (byte == ']');
    }
    u32 taken = first.size + (first.size < text->size);
    *text = (struct kv_argument){text->data + taken, text->size - taken};
    return first;
}

static struct kv_argument choose_alternative(struct drawer *drawer, struct kv_argument text)
{
    struct kv_argument chosen = split(&text, '|');
    for (u64 seen = 2; text.size > 0; seen++) {
        struct kv_argument other = split(&text, '|');
        if (rng_chance(&drawer->rng, 1, seen))
            chosen = other;
    }
    return chosen;
}

/* In "EX seconds|KEEPTTL" the bar separates phrases, but in "AGGREGATE SUM|MIN" only words. */
static bool has_phrases(struct kv_argument text)
{
    while (true) {
        struct kv_argument first = split(&text, '|');
        if (text.size == 0)
            return false;
        if (islower(first.data[first.size - 1]) && isupper(text.data[0]))
            return true;
    }
}

static void expand(struct drawer *drawer, struct kv_argument syntax);

static void expand_brackets(struct drawer *drawer, struct kv_argument inner)
{
    static constexpr char dots[] = " ...";
    constexpr u32 dots_size = sizeof(dots) - 1;
    bool repeats =
        inner.size > dots_size && memcmp(inner.data + inner.size - dots_size, dots, dots_size) == 0;
    if (repeats)
        inner.size -= dots_size;
    bool chooses = has_phrases(inner);
    for (u32 left = repeats ? drawer->repeats - 1 : rng_chance(&drawer->rng, 1, 3); left > 0;
         left--)
        expand(drawer, chooses ? choose_alternative(drawer, inner) : inner);
}

static void expand(struct drawer *drawer, struct kv_argument syntax)
{
    while (syntax.size > 0) {
        struct kv_argument word = split(&syntax, ' ');
        if (word.data[0] == '[') {
            expand_brackets(drawer, (struct kv_argument){word.data + 1, word.size - 2});
            continue;
        }
        word = choose_alternative(drawer, word);
        if (islower(word.data[0]))
            draw_placeholder(drawer, &word);
        else
            memcpy(draw_reserve(drawer, word.size), word.data, word.size);
    }
}

/* ---- calls ---- */

/* Of a type that the command's ACL categories name, or else of any. */
static char choose_letter(struct drawer *drawer, const struct kv_command_info *info)
{
    static const u32 categories[DRAW_KEY_KINDS] = {1U << KV_CATEGORY_STRING |
                                                       1U << KV_CATEGORY_BITMAP,
                                                   1U << KV_CATEGORY_HYPERLOGLOG,
                                                   1U << KV_CATEGORY_LIST,
                                                   1U << KV_CATEGORY_HASH,
                                                   1U << KV_CATEGORY_SET,
                                                   1U << KV_CATEGORY_SORTEDSET,
                                                   1U << KV_CATEGORY_STREAM};
    u32 own = kv_traits_categories(kv_traits_subcommands(info) > 0 ? info + 1 : info);
    u64 chosen = rng_range(&drawer->rng, 0, DRAW_KEY_KINDS - 1);
    for (u64 i = 0, seen = 0; i < DRAW_KEY_KINDS; i++) {
        if ((own & categories[i]) != 0 && rng_chance(&drawer->rng, 1, ++seen))
            chosen = i;
    }
    return DRAW_KEY_LETTERS[chosen];
}

static void append_call(struct drawer *drawer, const struct kv_command_info *info,
                        const char *syntax, u32 repeats)
{
    drawer->info = info;
    drawer->repeats = repeats;
    drawer->letter = choose_letter(drawer, info);
    draw_word(drawer, "%s", info->name);
    expand(drawer, (struct kv_argument){(const u8 *)syntax, (u32)strlen(syntax)});
}

void draw_form(struct drawer *drawer, const char *form, u32 repeats)
{
    size_t size = strcspn(form, " ");
    const struct kv_command_info *info = kv_command_find((const u8 *)form, size);
    ASSERT(info != NULL);
    append_call(drawer, info, form + size + (form[size] == ' '), repeats);
}

void draw_call(struct drawer *drawer, const struct kv_command_info *info)
{
    /* Around the sizes at which a collection changes its stored form. */
    static const u32 many[] = {30, 127, 129, 511, 513};
    const char *syntax = info->syntax;
    size_t size = strlen(info->name);
    for (u64 i = 0, seen = 1; i < ARRAY_LENGTH(exact_forms); i++) {
        if (strncmp(exact_forms[i], info->name, size) == 0 && exact_forms[i][size] == ' ' &&
            rng_chance(&drawer->rng, 1, ++seen))
            syntax = exact_forms[i] + size + 1;
    }
    bool repeats_lookups = strstr(syntax, "[key") != NULL || strstr(syntax, "pattern") != NULL;
    append_call(drawer, info, syntax,
                !repeats_lookups && rng_chance(&drawer->rng, 1, 16)
                    ? DRAW_FROM(drawer, many)
                    : (u32)rng_range(&drawer->rng, 1, 3));
}

const struct kv_command_info *draw_command(struct drawer *drawer, const char *group)
{
    bool is_focused = group != NULL && rng_chance(&drawer->rng, 1, 2);
    while (true) {
        const struct kv_command_info *info = kv_command_info(
            (enum kv_command)rng_range(&drawer->rng, KV_NONE + 1, KV_COMMAND_END - 1));
        bool flushes = info->writes && (info->flags & KV_ALL_KEYS) != 0;
        if ((!is_focused || strcmp(info->group, group) == 0) &&
            (!flushes || rng_chance(&drawer->rng, 1, 6)))
            return info;
    }
}
