/* kv_arguments.c - parses the words, numbers and options of commands. The client port and the
 * handlers share these parsers, so that both report the same errors. Thread: any. */
#include "common/value.h"
#include "server/kv/kv_store.h"
#include "server/kv/types/kv_float.h"

enum { TTL_MS_DEFAULT = 60 * 1000, TTL_MS_MAX = 24 * 60 * 60 * 1000 }; /* of a session */

static u8 lower(u8 c)
{
    return c >= 'A' && c <= 'Z' ? (u8)(c + ('a' - 'A')) : c;
}

bool kv_word_is(const struct kv_argument *argument, const char *word)
{
    u32 i = 0;
    while (i < argument->size && word[i] != '\0' && lower(argument->data[i]) == (u8)word[i])
        i++;
    return i == argument->size && word[i] == '\0';
}

u32 kv_word_index(const struct kv_argument *argument, const char *const *words, u32 count)
{
    u32 i = 0;
    while (i < count && !kv_word_is(argument, words[i]))
        i++;
    return i;
}

/* ---- numbers and options ---- */

bool kv_number_parse(const u8 *data, size_t size, i64 *number)
{
    size_t at = 0;
    bool negative = size > 0 && data[0] == '-';
    if (negative)
        at++;
    if (at == size || data[at] < '0' || data[at] > '9')
        return false;
    if (data[at] == '0') {
        *number = 0;
        return size == 1; /* neither "-0" nor "01" */
    }

    u64 limit = negative ? (u64)INT64_MAX + 1 : (u64)INT64_MAX;
    u64 value = 0;
    for (; at < size; at++) {
        if (data[at] < '0' || data[at] > '9')
            return false;
        u64 digit = (u64)(data[at] - '0');
        if (value > (limit - digit) / 10)
            return false;
        value = value * 10 + digit;
    }
    *number = (i64)(negative ? 0 - value : value);
    return true;
}

/* Redis reads a cursor with strtoul: nothing at all is 0, and there may be a sign. */
static bool cursor_parse(const struct kv_argument *argument, u64 *cursor)
{
    bool negative = argument->size > 0 && argument->data[0] == '-';
    u32 first = negative || (argument->size > 0 && argument->data[0] == '+') ? 1 : 0;
    *cursor = 0;
    if (first == 1 && argument->size == 1)
        return false;
    for (u32 i = first; i < argument->size; i++) {
        u8 c = argument->data[i];
        if (c < '0' || c > '9')
            return false;
        u64 digit = (u64)(c - '0');
        if (*cursor > (UINT64_MAX - digit) / 10)
            return false;
        *cursor = *cursor * 10 + digit;
    }
    if (negative)
        *cursor = 0 - *cursor;
    return true;
}

static const char *parse_scan(const struct kv_argument *arguments, u32 count, bool of_hash,
                              struct kv_scan_options *options)
{
    *options = (struct kv_scan_options){.count = 10};
    if (!cursor_parse(&arguments[0], &options->cursor))
        return "ERR invalid cursor";
    for (u32 i = 1; i < count; i++) {
        const struct kv_argument *name = &arguments[i];
        if (of_hash && kv_word_is(name, "novalues")) {
            options->no_values = true;
            continue;
        }
        if (++i == count)
            return "ERR syntax error";
        const struct kv_argument *value = &arguments[i];
        i64 number;
        if (kv_word_is(name, "count")) {
            if (!kv_number_parse(value->data, value->size, &number))
                return "ERR value is not an integer or out of range";
            if (number < 1)
                return "ERR syntax error";
            options->count = (u64)number;
        } else if (kv_word_is(name, "match")) {
            options->match = value;
        } else if (kv_word_is(name, "type")) {
            options->has_type = true;
            options->type = 0;
            while (options->type < KV_TYPES &&
                   !kv_word_is(value, kv_type_name((enum kv_type)options->type)))
                options->type++;
        } else {
            return "ERR syntax error";
        }
    }
    return NULL;
}

const char *kv_scan_options_parse(const struct kv_argument *arguments, u32 count,
                                  struct kv_scan_options *options)
{
    return parse_scan(arguments, count, false, options);
}

const char *kv_hash_scan_options_parse(const struct kv_argument *arguments, u32 count,
                                       struct kv_scan_options *options)
{
    return parse_scan(arguments, count, true, options);
}

const char *kv_flushall_parse(const struct kv_argument *arguments, u32 count)
{
    if (count == 0)
        return NULL;
    if (count == 1 && (kv_word_is(&arguments[0], "async") || kv_word_is(&arguments[0], "sync")))
        return NULL;
    return "ERR syntax error";
}

const char *kv_pairs_check(enum kv_command command, u32 count)
{
    if (count % 2 == 0)
        return NULL;
    return command == KV_MSET ? "ERR wrong number of arguments for 'mset' command"
                              : "ERR wrong number of arguments for 'msetnx' command";
}

const char *kv_range_parse(const struct kv_argument arguments[2], struct kv_range *range)
{
    if (!kv_number_parse(arguments[0].data, arguments[0].size, &range->first) ||
        !kv_number_parse(arguments[1].data, arguments[1].size, &range->last))
        return "ERR value is not an integer or out of range";
    return NULL;
}

const char *kv_offset_parse(const struct kv_argument *argument, u64 *offset)
{
    i64 number;
    if (!kv_number_parse(argument->data, argument->size, &number))
        return "ERR value is not an integer or out of range";
    if (number < 0)
        return "ERR offset is out of range";
    *offset = (u64)number;
    return NULL;
}

const char *kv_revision_parse(const struct kv_argument *argument, u64 *revision)
{
    i64 number;
    if (!kv_number_parse(argument->data, argument->size, &number) || number < 0)
        return "ERR revision is not an integer or out of range";
    *revision = (u64)number;
    return NULL;
}

/* Redis reads the number of a database as an int, and says so. */
const char *kv_database_parse(const struct kv_argument *argument, u8 *database)
{
    i64 number;
    if (!kv_number_parse(argument->data, argument->size, &number))
        return "ERR value is not an integer or out of range";
    if (number < INT32_MIN || number > INT32_MAX)
        return "ERR value is out of range, value must between -2147483648 and 2147483647";
    if (number < 0 || number >= KV_DATABASES)
        return "ERR DB index is out of range";
    *database = (u8)number;
    return NULL;
}

const char *kv_copy_options_parse(const struct kv_argument *arguments, u32 count,
                                  struct kv_copy_options *options)
{
    *options = (struct kv_copy_options){0};
    for (u32 i = 2; i < count; i++) {
        if (kv_word_is(&arguments[i], "replace")) {
            options->replaces = true;
        } else if (kv_word_is(&arguments[i], "db") && i + 1 < count) {
            const char *error = kv_database_parse(&arguments[++i], &options->database);
            if (error != NULL)
                return error;
            options->has_database = true;
            options->needs_databases |= options->database != 0;
        } else {
            return "ERR syntax error";
        }
    }
    bool is_same = !options->has_database && kv_argument_equals(&arguments[0], &arguments[1]);
    return is_same ? KV_SAME_OBJECTS : NULL;
}

/* ---- collections ---- */

/* Goes through a decimal text, so that every CPU gets the same result. */
const char *kv_timeout_parse_counting(const struct kv_argument *argument, u64 *ms, u64 *work)
{
    static const struct kv_argument zero = {(const u8 *)"0", 1};
    static const char negative[] = "ERR timeout is negative";
    static const char too_long[] = "ERR timeout is out of range";
    u8 text[KV_FLOAT_SUM_SIZE];
    u32 size = 0;
    enum kv_float_result result = kv_float_add(argument, &zero, text, &size, work);
    if (result == KV_FLOAT_NO_NUMBER)
        return "ERR timeout is not a float or out of range";
    bool is_negative = argument->data[0] == '-';
    const u8 *point = memchr(text, '.', size);
    u32 whole = point != NULL ? (u32)(point - text) : size;
    if (result == KV_FLOAT_INFINITE || whole > 16)
        return is_negative ? negative : too_long;
    *ms = 0;
    for (u32 i = text[0] == '-'; i < whole + 4; i++)
        if (i != whole)
            *ms = *ms * 10 + (i < size ? (u64)(text[i] - '0') : 0);
    if (is_negative)
        return *ms > 0 ? negative : NULL;
    *ms += size > whole + 4; /* rounds up: 0 means forever */
    return *ms > INT64_MAX - ((u64)1 << 41) ? too_long : NULL;
}

const char *kv_timeout_parse(const struct kv_argument *argument, u64 *ms)
{
    u64 work;
    return kv_timeout_parse_counting(argument, ms, &work);
}

u32 kv_streams_position(const struct kv_argument *arguments, u32 count)
{
    for (u32 i = 0; i < count && i < KV_STREAMS_POSITION_MAX; i++)
        if (kv_word_is(&arguments[i], "streams"))
            return i;
    return count;
}

const char *kv_multi_pop_parse(const struct kv_argument *arguments, u32 count, u32 numkeys,
                               const char *front, const char *back, struct kv_multi_pop *pop)
{
    u64 keys;
    if (!kv_positive_parse(&arguments[numkeys], &keys))
        return "ERR numkeys should be greater than 0";
    if (keys >= count - numkeys - 1)
        return "ERR syntax error";
    u32 end = numkeys + 1 + (u32)keys;
    *pop = (struct kv_multi_pop){numkeys + 1, (u32)keys, kv_word_is(&arguments[end], back), 1};
    if (!pop->from_back && !kv_word_is(&arguments[end], front))
        return "ERR syntax error";
    if (end + 1 == count)
        return NULL;
    if (end + 2 == count || !kv_word_is(&arguments[end + 1], "count"))
        return "ERR syntax error";
    if (!kv_positive_parse(&arguments[end + 2], &pop->count))
        return "ERR count should be greater than 0";
    return end + 3 == count ? NULL : "ERR syntax error";
}

const char *kv_directions_parse(const struct kv_argument arguments[2], bool right[2])
{
    for (u32 i = 0; i < 2; i++) {
        right[i] = kv_word_is(&arguments[i], "right");
        if (!right[i] && !kv_word_is(&arguments[i], "left"))
            return "ERR syntax error";
    }
    return NULL;
}

const char *kv_blocking_check(const struct kv_command_info *info,
                              const struct kv_argument *arguments, u32 count)
{
    u64 ms;
    bool right[2];
    struct kv_multi_pop pop;
    const char *error = NULL;
    if (info->keys[0].search == KV_SEARCH_STREAMS)
        return NULL;
    if (info->command == KV_BLMOVE)
        error = kv_directions_parse(arguments + 2, right);
    else if (info->command == KV_BLMPOP)
        error = kv_multi_pop_parse(arguments, count, 1, "left", "right", &pop);
    else if (info->keys[0].search == KV_SEARCH_COUNTED)
        error = kv_multi_pop_parse(arguments, count, 1, "min", "max", &pop);
    u32 timeout = info->keys[0].search == KV_SEARCH_COUNTED ? 0 : count - 1;
    return error != NULL ? error : kv_timeout_parse(&arguments[timeout], &ms);
}

/* ---- scripts ---- */

const char *kv_key_count_parse(const struct kv_argument *arguments, u32 count, u32 *keys)
{
    i64 number;
    if (!kv_number_parse(arguments[1].data, arguments[1].size, &number))
        return "ERR value is not an integer or out of range";
    if (number > count - 2)
        return "ERR Number of keys can't be greater than number of args";
    if (number < 0)
        return "ERR Number of keys can't be negative";
    *keys = (u32)number;
    return NULL;
}

bool kv_script_subcommand_check(const struct kv_argument *arguments, u32 count,
                                struct buffer *answer)
{
    static const struct {
        const char *name;
        u32 min, max;
    } subcommands[] = {{"load", 2, 2},
                       {"exists", 2, UINT32_MAX},
                       {"flush", 1, UINT32_MAX},
                       {"kill", 1, 1},
                       {"help", 1, 1}};
    for (size_t i = 0; i < ARRAY_LENGTH(subcommands); i++) {
        if (!kv_word_is(&arguments[0], subcommands[i].name))
            continue;
        if (count >= subcommands[i].min && count <= subcommands[i].max)
            return true;
        value_error(answer, "ERR wrong number of arguments for 'script|%s' command",
                    subcommands[i].name);
        return false;
    }
    value_error(answer, "ERR unknown subcommand '%.*s'. Try SCRIPT HELP.",
                (int)u64_min(arguments[0].size, 128), (const char *)arguments[0].data);
    return false;
}

/* ---- sessions ---- */

#define SESSION_SYNTAX                                         \
    "ERR syntax error: RAFT.SESSION OPEN [TTL milliseconds], " \
    "KEEPALIVE session [ACKED serial], CLOSE session, LIST [AFTER session]"

/* A number of 1 and up. */
bool kv_positive_parse(const struct kv_argument *argument, u64 *number)
{
    i64 parsed;
    if (!kv_number_parse(argument->data, argument->size, &parsed) || parsed < 1)
        return false;
    *number = (u64)parsed;
    return true;
}

/* Reads `word number` at the end, if there is anything. */
static bool parse_option(const struct kv_argument *arguments, u32 count, const char *word,
                         u64 *number)
{
    return count == 0 || (count == 2 && kv_word_is(&arguments[0], word) &&
                          kv_positive_parse(&arguments[1], number));
}

static bool parse_verb(const struct kv_argument *arguments, u32 count, struct kv_session_call *call)
{
    const struct kv_argument *verb = &arguments[0];
    if (kv_word_is(verb, "open")) {
        call->verb = KV_SESSION_OPEN;
        call->number = TTL_MS_DEFAULT;
        return parse_option(arguments + 1, count - 1, "ttl", &call->number);
    }
    if (kv_word_is(verb, "list")) {
        call->verb = KV_SESSION_LIST;
        return parse_option(arguments + 1, count - 1, "after", &call->session);
    }
    if (count < 2 || !kv_positive_parse(&arguments[1], &call->session))
        return false;
    if (kv_word_is(verb, "keepalive")) {
        call->verb = KV_SESSION_KEEPALIVE;
        return parse_option(arguments + 2, count - 2, "acked", &call->number);
    }
    call->verb = KV_SESSION_CLOSE;
    return count == 2 && kv_word_is(verb, "close");
}

const char *kv_session_parse(const struct kv_argument *arguments, u32 count,
                             struct kv_session_call *call)
{
    *call = (struct kv_session_call){0};
    if (!parse_verb(arguments, count, call))
        return SESSION_SYNTAX;
    if (call->verb == KV_SESSION_OPEN && call->number > TTL_MS_MAX)
        return "ERR session TTL must be at most 86400000 milliseconds (one day)";
    return NULL;
}

const char *kv_bind_parse(const struct kv_argument *arguments, u64 *session)
{
    return kv_positive_parse(&arguments[1], session)
               ? NULL
               : "ERR RAFT.BIND needs a session ID, as returned by RAFT.SESSION OPEN";
}
