/* placeholders.c - the values of the placeholders in a command's syntax. See draw.h. */
#include <inttypes.h>

#include "common/value.h"
#include "server/kv/lua/script.h"
#include "tools/raftsim/commands/draw.h"

static u64 up_to(struct drawer *drawer, u64 most)
{
    return rng_range(&drawer->rng, 0, most);
}

static bool one_in(struct drawer *drawer, u64 count)
{
    return rng_chance(&drawer->rng, 1, count);
}

/* Letters in front make it at least `size` bytes long. */
static void put_padded(struct drawer *drawer, i64 number, size_t size)
{
    u8 digits[VALUE_NUMBER_SIZE];
    size_t count = value_format_number(number, digits);
    size_t letters = size - u64_min(size, count);
    u8 *word = draw_reserve(drawer, letters + count);
    memset(word, 'm', letters);
    memcpy(word + letters, digits, count);
}

static void put_number(struct drawer *drawer, i64 number)
{
    put_padded(drawer, number, 0);
}

/* ---- keys and values ---- */

static void key(struct drawer *drawer)
{
    u8 *word = draw_reserve(drawer, 2);
    word[0] = (u8)(one_in(drawer, 24) ? DRAW_KEY_LETTERS[up_to(drawer, DRAW_KEY_KINDS - 1)]
                                      : drawer->letter);
    word[1] = (u8)('0' + up_to(drawer, DRAW_KEY_DIGITS - 1));
}

static void subject(struct drawer *drawer)
{
    draw_word(drawer, "%s", drawer->subject);
}

static void marked(struct drawer *drawer)
{
    draw_word(drawer, DRAW_DUE_MARK "%" PRIu64, drawer->next++);
}

/* Half of them are the digits of keys, which the patterns of SORT can look up. */
static i64 member_number(struct drawer *drawer)
{
    return (i64)up_to(drawer, one_in(drawer, 2) ? DRAW_KEY_DIGITS - 1 : drawer->span - 1);
}

static void member(struct drawer *drawer)
{
    put_padded(drawer, member_number(drawer), drawer->padding);
}

static void next_member(struct drawer *drawer)
{
    put_padded(drawer, (i64)drawer->next++, drawer->padding);
}

static void element_value(struct drawer *drawer)
{
    put_padded(drawer, member_number(drawer), one_in(drawer, 4) ? drawer->padding : 0);
}

/* Around the sizes at which a string is stored apart, paged, and freed later. */
static void long_string(struct drawer *drawer)
{
    static const u32 sizes[] = {1023, 1024, 4095, 4096, 4097, 9000, 9000, 65536};
    u32 size = DRAW_FROM(drawer, sizes);
    memset(draw_reserve(drawer, size), (int)up_to(drawer, UINT8_MAX), size);
}

static void string_value(struct drawer *drawer)
{
    if (one_in(drawer, 10))
        long_string(drawer);
    else
        put_padded(drawer, (i64)up_to(drawer, 2), one_in(drawer, 6) ? 5 : 0);
}

/* ---- numbers ---- */

static void small_number(struct drawer *drawer)
{
    put_number(drawer, (i64)up_to(drawer, 5));
}

static void repeats(struct drawer *drawer)
{
    put_number(drawer, drawer->repeats);
}

static void score(struct drawer *drawer)
{
    i64 whole = (i64)up_to(drawer, 40) - 10;
    if (one_in(drawer, 4))
        draw_word(drawer, "%" PRId64 ".25", whole);
    else
        put_number(drawer, whole);
}

static void string_offset(struct drawer *drawer)
{
    put_number(drawer, (i64)up_to(drawer, one_in(drawer, 4) ? 70000 : 20));
}

static void date_ms(struct drawer *drawer)
{
    put_number(drawer, (i64)(drawer->date_ms - 5 + up_to(drawer, one_in(drawer, 2) ? 20 : 500)));
}

static void in_1_ms(struct drawer *drawer)
{
    put_number(drawer, (i64)drawer->date_ms + 1);
}

static void in_2_ms(struct drawer *drawer)
{
    put_number(drawer, (i64)drawer->date_ms + 2);
}

static void date_s(struct drawer *drawer)
{
    put_number(drawer, (i64)(drawer->date_ms / 1000 + up_to(drawer, 2)));
}

static void revision(struct drawer *drawer)
{
    put_number(drawer, one_in(drawer, 2) ? 0 : (i64)(drawer->index - up_to(drawer, 1)));
}

static void session(struct drawer *drawer)
{
    put_number(drawer, (i64)drawer->sessions[one_in(drawer, 4)]);
}

static void newest_session(struct drawer *drawer)
{
    put_number(drawer, (i64)drawer->sessions[0]);
}

/* Some are retries. */
static void serial(struct drawer *drawer)
{
    drawer->serial += !one_in(drawer, 4);
    put_number(drawer, (i64)drawer->serial);
}

static void quota(struct drawer *drawer)
{
    put_number(drawer, (i64)(drawer->is_tight ? 1 + up_to(drawer, 200 * KIB) : 1024 * MIB));
}

static void stream_id(struct drawer *drawer)
{
    draw_word(drawer, "0-%" PRId64, 1 + member_number(drawer));
}

/* ---- calls within calls ---- */

static void nested_call(struct drawer *drawer)
{
    const struct kv_command_info *info = draw_command(drawer, NULL);
    while (!info->writes || info->command == KV_RAFT_DO)
        info = draw_command(drawer, NULL);
    draw_call(drawer, info);
}

/* Its constants make Lua's string table grow while it is compiled. It then adds strings, and shows
 * addresses and the order of a table, which must not depend on what ran before. */
static void heap_script(struct drawer *drawer, u32 constants)
{
    struct buffer source = {0};
    buffer_append_string(&source, "local c = {");
    for (u32 i = 0; i < constants; i++)
        buffer_append_format(&source, "'c%u',", i);
    buffer_append_string(&source, "} local t, order = {}, {} "
                                  "for i = 1, math.min(tonumber(ARGV[1]) or 9, 600) do "
                                  "t['c' .. 2 * i], t['n' .. i], t[{}] = i, i, i end "
                                  "for _, i in pairs(t) do order[#order + 1] = i end "
                                  "return {tostring({}), #c, t[c[3] or 0] or 0, order}");
    memcpy(draw_reserve(drawer, source.size), source.data, source.size);
    buffer_deinit(&source);
}

static void script(struct drawer *drawer)
{
    static const u32 constants[] = {0, 300, 700};
    static const char *const sources[] = {
        "return {redis.call('type', KEYS[1]), math.random(1000)}",
        "return redis.call('set', KEYS[1], math.random(1000000), 'get')"};
    if (one_in(drawer, 2))
        heap_script(drawer, DRAW_FROM(drawer, constants));
    else
        draw_word(drawer, "%s", DRAW_FROM(drawer, sources));
}

static void script_name(struct drawer *drawer)
{
    char sha[SCRIPT_SHA_SIZE];
    script(drawer);
    script_sha(&drawer->words[--drawer->count], sha);
    memcpy(draw_reserve(drawer, sizeof(sha)), sha, sizeof(sha));
}

/* ---- the table ---- */

/* The first row that fits is used. Lists are separated by spaces. */
static const struct placeholder {
    const char *names;
    const char *scope;                   /* a command's group, or part of its name; NULL: any */
    void (*draw)(struct drawer *drawer); /* NULL: one of `choices` */
    const char *choices;
    bool is_fixed; /* never replaced by an extreme value */
} placeholders[] = {
    /* No row of the command table has these. */
    {"marked", .draw = marked, .is_fixed = true},
    {"next", .draw = next_member},
    {"subject", .draw = subject, .is_fixed = true},
    {"in-1-ms", .draw = in_1_ms, .is_fixed = true},
    {"in-2-ms", .draw = in_2_ms, .is_fixed = true},
    {"newest-session", .draw = newest_session, .is_fixed = true},
    {"long-string", .draw = long_string},
    {"lex", .choices = "- + [1 (5 [m"},

    {"member field element pivot", .draw = member},
    {"value expected new", "string", .draw = string_value},
    {"value", .draw = element_value},
    {"score weight", .draw = score},
    {"key key1 key2 newkey source destination", .draw = key, .is_fixed = true},
    {"numkeys numfields", .draw = repeats},
    {"count limit len", .choices = "0 1 1 2 2 3 5 130 600 -1 -7"},
    {"start", "stream", .choices = "- - - 0-2 (0-1"},
    {"end", "stream", .choices = "+ + + 0-3 0-130"},
    {"index start stop end", .choices = "0 0 1 2 -1 -1 -2 5 127 128 -128 512 4100"},
    {"min", "lex", .choices = "- - [1 (2 [m"},
    {"max", "lex", .choices = "+ + [3 (5 [n"},
    {"min", .choices = "-inf -inf 0 (3 10.25"},
    {"max", .choices = "+inf +inf 5 (12 20"},
    {"offset", "string", .draw = string_offset},
    {"offset", "bitmap", .draw = string_offset},
    {"type", "bitmap", .choices = "u1 u8 i13 u63 i64"},
    {"type", .choices = "string list hash set zset stream"},
    {"rank", .choices = "1 2 -1"},
    {"bit db destination-db", .choices = "0 1"},
    {"cursor timeout", .choices = "0"},
    {"pattern", "sort", .choices = "v* v* v* h*->0 h*->1 h0->* # nosort"},
    {"pattern", .choices = "* * *1* [a-z]?"},
    {"prefix", .choices = "v h !"},
    {"digest", .choices = "0123456789abcdef"},
    {"seconds", .choices = "1 2"},
    {"milliseconds", .choices = "1 3 8 20 50 200 2000"},
    {"unix-time-milliseconds", .draw = date_ms},
    {"unix-time-seconds", .draw = date_s},
    {"id", "stream", .draw = stream_id},
    {"id session", .draw = session},
    {"serial", .draw = serial},
    {"revision", .draw = revision},
    {"group", .choices = "G G G G H"},
    {"consumer", .choices = "C D"},
    {"name", .choices = "ada bob"},
    {"word", .choices = "on off ~* +@all"},
    {"policy", .choices = "noeviction allkeys-lru volatile-lru"},
    {"databases", .choices = "1 2 65535"},
    {"bytes", .draw = quota, .is_fixed = true},
    {"command", .draw = nested_call, .is_fixed = true},
    {"script", .draw = script},
    {"sha1", .draw = script_name},
};

static bool lists(const char *list, const struct kv_argument *name)
{
    for (const char *at = list; (at = strchr(at, name->data[0])) != NULL; at++) {
        if ((at == list || at[-1] == ' ') &&
            strncmp(at, (const char *)name->data, name->size) == 0 &&
            (at[name->size] == ' ' || at[name->size] == '\0'))
            return true;
    }
    return false;
}

static void choose(struct drawer *drawer, const char *list)
{
    const char *chosen = list;
    u64 seen = 1;
    for (const char *space = list; (space = strchr(space, ' ')) != NULL;) {
        space++;
        if (one_in(drawer, ++seen))
            chosen = space;
    }
    draw_word(drawer, "%.*s", (int)strcspn(chosen, " "), chosen);
}

static const struct placeholder *find(const struct kv_command_info *info,
                                      const struct kv_argument *name)
{
    static const struct placeholder unknown = {.draw = small_number};
    for (size_t i = 0; i < ARRAY_LENGTH(placeholders); i++) {
        const struct placeholder *row = &placeholders[i];
        if (lists(row->names, name) &&
            (row->scope == NULL || strcmp(info->group, row->scope) == 0 ||
             strstr(info->name, row->scope) != NULL))
            return row;
    }
    return &unknown;
}

void draw_placeholder(struct drawer *drawer, const struct kv_argument *name)
{
    static const char extremes[] = "0 -1 007 1.5 inf x 2147483648 -4294967296 9223372036854775807 "
                                   "-9223372036854775808 9223372036854775808";
    const struct placeholder *row = find(drawer->info, name);
    if (!row->is_fixed && one_in(drawer, 40 * (u64)drawer->repeats))
        choose(drawer, extremes);
    else if (row->draw != NULL)
        row->draw(drawer);
    else
        choose(drawer, row->choices);
}
