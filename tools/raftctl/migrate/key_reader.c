/* key_reader.c - see key_reader.h. */
#include "tools/raftctl/migrate/key_reader.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/clock.h"
#include "common/memory.h"
#include "common/text.h"
#include "tools/raftctl/migrate/field_ttls.h"
#include "tools/raftctl/migrate/group_reader.h"
#include "tools/raftctl/migrate/pace.h"

enum {
    PART_ELEMENTS = 512,
    PAGE_KEYS = 1000,
    SAMPLE_KEYS_MIN = 100,        /* fewer say little about the next page */
    GUESSED_ELEMENT_BYTES = 1024, /* without MEMORY USAGE */
    FRAMING_BYTES = 32            /* of an element in a reply */
};

static const struct {
    const char *name;
    const char *size_command;
    const char *read_command;
} types[] = {[KEY_MISSING] = {"none", NULL, NULL},       [KEY_STRING] = {"string", "STRLEN", "GET"},
             [KEY_LIST] = {"list", "LLEN", "LRANGE"},    [KEY_HASH] = {"hash", "HLEN", "HSCAN"},
             [KEY_SET] = {"set", "SCARD", "SSCAN"},      [KEY_ZSET] = {"zset", "ZCARD", "ZSCAN"},
             [KEY_STREAM] = {"stream", "XLEN", "XRANGE"}};

void key_set_problem(struct key *key, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(key->problem, sizeof(key->problem), format, arguments);
    va_end(arguments);
    text_mask_controls(key->problem);
}

u64 key_age_ms(const struct key *key)
{
    return key->described_ns == 0 ? 0 : (clock_monotonic_ns() - key->described_ns) / NS_PER_MS;
}

static i64 remaining_ms(const struct key *key, i64 ttl_ms)
{
    return ttl_ms < 0 ? ttl_ms : ttl_ms - (i64)u64_min(key_age_ms(key), (u64)ttl_ms);
}

i64 key_ttl_ms(const struct key *key)
{
    return remaining_ms(key, key->ttl_ms);
}

i64 key_field_ttl_ms(const struct key *key)
{
    return remaining_ms(key, key->field_ttl_ms);
}

/* ---- sizes of requests ---- */

static bool is_collection(const struct key *key)
{
    return key->type != KEY_MISSING && key->type != KEY_STRING;
}

/* Of a reply with so many of the key's elements. */
static u64 estimate_bytes(const struct key *key, u64 elements)
{
    if (!is_collection(key))
        return key->size + FRAMING_BYTES;
    u64 each =
        key->memory_bytes != 0 ? key->memory_bytes / u64_max(key->size, 1) : GUESSED_ELEMENT_BYTES;
    return u64_max(u64_min(elements, key->size), 1) * (each + FRAMING_BYTES);
}

/* Whether the source has not given the key's size, and may lack the memory for a wrong guess. */
static bool needs_caution(const struct pace *pace, const struct key *key)
{
    return is_collection(key) && key->memory_bytes == 0 &&
           pace_items_max(pace) < (u64)PAGE_KEYS * PART_ELEMENTS;
}

static u32 elements_in_part(const struct pace *pace, const struct key *key)
{
    u64 window = pace_window_bytes(pace);
    bool is_cautious = needs_caution(pace, key);
    if (!is_cautious && estimate_bytes(key, key->size) <= window)
        return PART_ELEMENTS;
    /* The large elements may all be in one part. */
    u64 count = u64_min(window / estimate_bytes(key, 1), pace_items_max(pace));
    if (is_cautious)
        count = u64_min(count, 4 * (key->elements + 1));
    return (u32)u64_max(u64_min(count, PART_ELEMENTS), 1);
}

/* How many of the keys can have their first part in flight together. At least 1. */
static u32 keys_in_window(const struct pace *pace, const struct key *keys, u32 count)
{
    u64 bytes = 0;
    u64 unknown = 0;
    u32 taken = 0;
    for (; taken < count && taken < pace_keys_max(pace); taken++) {
        const struct key *key = &keys[taken];
        u32 elements = elements_in_part(pace, key);
        bytes += estimate_bytes(key, elements);
        if (is_collection(key) && (key->memory_bytes == 0 || key->size > elements))
            unknown += u64_min(elements, key->size);
        if (taken > 0 && (bytes > pace_window_bytes(pace) || unknown > pace_items_max(pace)))
            break;
    }
    return taken;
}

/* ---- replies ---- */

static enum error_code malformed(const struct endpoint *endpoint, const char *command,
                                 struct error *error)
{
    return error_set(error, ERROR_UNAVAILABLE, "%s: unexpected reply to %s", endpoint->name,
                     command);
}

static bool is_list_of_strings(const struct answer *list)
{
    bool good = list->kind == VALUE_ARRAY || list->kind == VALUE_OTHER; /* a machine gives maps */
    for (u32 i = 0; good && i < list->count; i++)
        good = list->items[i].kind == VALUE_BYTES;
    return good;
}

/* The list in the reply to a scan, or NULL. Stores the next cursor. */
static const struct answer *scanned(const struct answer *reply, char cursor[CURSOR_SIZE])
{
    if (reply->count != 2 || reply->items[0].kind != VALUE_BYTES ||
        reply->items[0].size >= CURSOR_SIZE || !is_list_of_strings(&reply->items[1]))
        return NULL;
    memcpy(cursor, reply->items[0].text, reply->items[0].size + 1);
    return &reply->items[1];
}

/* ---- names and descriptions ---- */

enum error_code key_page_scan(struct endpoint *endpoint, const char *cursor, struct key_page *page,
                              struct error *error)
{
    return key_page_scan_matching(endpoint, cursor, NULL, page, error);
}

enum error_code key_page_scan_matching(struct endpoint *endpoint, const char *cursor,
                                       const char *pattern, struct key_page *page,
                                       struct error *error)
{
    u8 digits[VALUE_NUMBER_SIZE];
    u64 names_max = u64_min(25 * u64_min(pace_items_max(endpoint->pace), PAGE_KEYS), PAGE_KEYS);
    const struct kv_argument words[] = {
        word_of("SCAN"),  word_of(cursor),
        word_of("COUNT"), {digits, value_format_number((i64)names_max, digits)},
        word_of("MATCH"), word_of(pattern != NULL ? pattern : "")};
    *page = (struct key_page){0};
    endpoint_put(endpoint, words, pattern != NULL ? 6 : 4);
    enum error_code code = endpoint_expect(endpoint, &page->names, error);
    if (code != ERROR_NONE)
        return code;
    const struct answer *names = scanned(page->names, page->next);
    if (names == NULL)
        return malformed(endpoint, "SCAN", error);
    page->count = names->count;
    page->keys = memory_alloc_zero(names->count + 1U, sizeof(*page->keys));
    for (u32 i = 0; i < names->count; i++)
        page->keys[i].name = word_of_reply(&names->items[i]);
    return ERROR_NONE;
}

void key_page_free(struct key_page *page)
{
    memory_free(page->keys);
    answer_free(page->names);
}

static void put_about(struct endpoint *endpoint, const char *command, const struct key *key)
{
    const struct kv_argument words[] = {word_of(command), key->name};
    endpoint_put(endpoint, words, ARRAY_LENGTH(words));
}

/* Runs a command on several keys; `words[0]` is its name. `*reply` is NULL if the server refuses
 * that, as a Redis Cluster does. */
static enum error_code ask_about_many(struct endpoint *endpoint, const struct kv_argument *words,
                                      u32 count, struct answer **reply, struct error *error)
{
    if (count < 3 || endpoint->lacks_multi_key)
        return ERROR_NONE;
    endpoint_put(endpoint, words, count);
    enum error_code code = endpoint_take_optional(endpoint, reply, error);
    if (code == ERROR_NONE && (*reply)->kind == VALUE_ERROR) {
        endpoint->lacks_multi_key = true;
        answer_free(*reply);
        *reply = NULL;
    }
    return code;
}

enum error_code keys_all_exist(struct endpoint *endpoint, const struct key *keys, u32 count,
                               bool *all, struct error *error)
{
    struct answer *reply = NULL;
    struct kv_argument *words = memory_alloc((count + 1U) * sizeof(*words));
    words[0] = word_of("EXISTS");
    for (u32 i = 0; i < count; i++)
        words[i + 1] = keys[i].name;
    enum error_code code = ask_about_many(endpoint, words, count + 1, &reply, error);
    *all = reply != NULL && reply->kind == VALUE_INTEGER && reply->integer == count;
    answer_free(reply);
    memory_free(words);
    return code;
}

/* Call this after the TTL has arrived, so that a copy never expires early. */
static void begin_description(const struct endpoint *endpoint, struct key *key,
                              const struct answer *ttl)
{
    i64 ttl_ms = ttl != NULL ? ttl->integer : 0;
    *key = (struct key){.name = key->name,
                        .ttl_ms = ttl_ms < 0 ? ttl_ms : (i64)u64_min((u64)ttl_ms, KEY_TTL_MS_MAX),
                        .field_ttl_ms = -1,
                        .described_ns = endpoint->machine != NULL ? 0 : clock_monotonic_ns()};
}

static void take_type(struct key *key, const struct answer *type, const struct answer *ttl)
{
    size_t found = 0;
    while (found < ARRAY_LENGTH(types) && strcmp(types[found].name, type->text) != 0)
        found++;
    if (type->kind == VALUE_ERROR || ttl->kind == VALUE_ERROR)
        key_set_problem(key, "%s", type->kind == VALUE_ERROR ? type->text : ttl->text);
    else if (found == ARRAY_LENGTH(types))
        key_set_problem(key, "its type, %.40s, is not supported", type->text);
    else if (ttl->integer >= -1)
        key->type = (enum key_type)found;
}

/* From XINFO STREAM, which a source may lack. These fields precede the nested entries. */
static void take_stream_info(struct key *key, const struct answer *info)
{
    key->has_groups = info->kind == VALUE_ERROR; /* its entries may exceed max-answer-bytes */
    for (u32 i = 0; i + 1 < info->count && info->items[i].kind == VALUE_BYTES; i += 2) {
        const struct answer *value = &info->items[i + 1];
        if (value->kind == VALUE_ARRAY)
            return;
        if (strcmp(info->items[i].text, "last-generated-id") == 0)
            (void)snprintf(key->last_id, sizeof(key->last_id), "%s", value->text);
        if (strcmp(info->items[i].text, "max-deleted-entry-id") == 0)
            (void)snprintf(key->deleted_id, sizeof(key->deleted_id), "%s", value->text);
        if (strcmp(info->items[i].text, "entries-added") == 0)
            key->entries_added = (u64)value->integer;
        if (strcmp(info->items[i].text, "groups") == 0)
            key->has_groups = value->integer > 0;
        if (strcmp(info->items[i].text, "iids-tracked") == 0 && value->integer > 0)
            key_set_problem(key,
                            "it tracks idempotent producers (XADD IDMP), which mailraft lacks");
    }
}

static enum error_code describe_sizes(struct endpoint *endpoint, struct key *keys, u32 count,
                                      struct error *error)
{
    enum error_code code = ERROR_NONE;
    bool asks_usage = endpoint->pace != NULL && !endpoint->pace->lacks_usage;
    for (const struct key *key = keys; key < keys + count; key++) {
        const struct kv_argument usage[] = {word_of("MEMORY"), word_of("USAGE"), key->name,
                                            word_of("SAMPLES"), word_of("512")};
        if (key->type != KEY_MISSING)
            put_about(endpoint, types[key->type].size_command, key);
        if (asks_usage && is_collection(key))
            endpoint_put(endpoint, usage, ARRAY_LENGTH(usage));
    }
    for (struct key *key = keys; key < keys + count && code == ERROR_NONE; key++) {
        struct answer *size = NULL;
        struct answer *usage = NULL;
        if (key->type != KEY_MISSING)
            code = endpoint_take(endpoint, &size, error);
        if (asks_usage && is_collection(key) && code == ERROR_NONE)
            code = endpoint_take_optional(endpoint, &usage, error);
        if (size != NULL)
            key->size = (u64)size->integer;
        if (usage != NULL) {
            bool is_compressed = key->type == KEY_LIST && endpoint->pace->compresses_lists;
            key->memory_bytes =
                usage->kind == VALUE_INTEGER && !is_compressed ? (u64)usage->integer : 0;
            endpoint->pace->lacks_usage = usage->kind == VALUE_ERROR;
        }
        answer_free(size);
        answer_free(usage);
    }
    return code;
}

/* Each reply contains two entries, so it counts against the window. */
static enum error_code describe_streams(struct endpoint *endpoint, struct key *keys, u32 count,
                                        struct error *error)
{
    enum error_code code = ERROR_NONE;
    for (const struct key *key = keys; key < keys + count; key++) {
        const struct kv_argument words[] = {word_of("XINFO"), word_of("STREAM"), key->name};
        if (key->type == KEY_STREAM)
            endpoint_put(endpoint, words, ARRAY_LENGTH(words));
    }
    for (struct key *key = keys; key < keys + count && code == ERROR_NONE; key++) {
        struct answer *info = NULL;
        if (key->type == KEY_STREAM)
            code = endpoint_take(endpoint, &info, error);
        if (info != NULL)
            take_stream_info(key, info);
        answer_free(info);
    }
    return code;
}

static enum error_code describe_hash(struct endpoint *endpoint, struct key *key,
                                     struct error *error)
{
    enum error_code code = field_ttls_probe(endpoint, key->name, error);
    if (endpoint->field_ttls == FIELD_TTLS_UNSUPPORTED && endpoint->pace != NULL &&
        endpoint->pace->has_field_ttls)
        key_set_problem(key, "its fields may have TTLs, but the source refuses HPTTL");
    return code;
}

static enum error_code describe_any(struct endpoint *endpoint, struct key *keys, u32 count,
                                    struct error *error)
{
    enum error_code code = ERROR_NONE;
    for (const struct key *key = keys; key < keys + count; key++) {
        put_about(endpoint, "TYPE", key);
        put_about(endpoint, "PTTL", key);
    }
    for (struct key *key = keys; key < keys + count && code == ERROR_NONE; key++) {
        struct answer *type = NULL;
        struct answer *ttl = NULL;
        code = endpoint_take(endpoint, &type, error);
        if (code == ERROR_NONE)
            code = endpoint_take(endpoint, &ttl, error);
        begin_description(endpoint, key, ttl);
        if (code == ERROR_NONE)
            take_type(key, type, ttl);
        answer_free(type);
        answer_free(ttl);
    }
    if (code == ERROR_NONE)
        code = describe_sizes(endpoint, keys, count, error);
    for (u32 first = 0, taken; first < count && code == ERROR_NONE; first += taken) {
        taken = keys_in_window(endpoint->pace, keys + first, count - first);
        code = describe_streams(endpoint, keys + first, taken, error);
    }
    for (struct key *key = keys; key < keys + count && code == ERROR_NONE; key++) {
        if (key->type == KEY_HASH)
            code = describe_hash(endpoint, key, error);
    }
    return code;
}

/* Describes the keys that are strings and not empty, without TYPE. The others get KEY_MISSING. */
static enum error_code describe_strings(struct endpoint *endpoint, struct key *keys, u32 count,
                                        struct error *error)
{
    enum error_code code = ERROR_NONE;
    for (const struct key *key = keys; key < keys + count; key++) {
        put_about(endpoint, "STRLEN", key);
        put_about(endpoint, "PTTL", key);
    }
    for (struct key *key = keys; key < keys + count && code == ERROR_NONE; key++) {
        struct answer *size = NULL;
        struct answer *ttl = NULL;
        code = endpoint_take(endpoint, &size, error);
        if (code == ERROR_NONE)
            code = endpoint_take(endpoint, &ttl, error);
        begin_description(endpoint, key, ttl);
        if (code == ERROR_NONE && size->kind == VALUE_INTEGER && size->integer > 0 &&
            ttl->kind == VALUE_INTEGER && ttl->integer >= -1) {
            key->type = KEY_STRING;
            key->size = (u64)size->integer;
        }
        answer_free(size);
        answer_free(ttl);
    }
    return code;
}

static enum error_code describe_mostly_strings(struct endpoint *endpoint, struct key *keys,
                                               u32 count, struct error *error)
{
    enum error_code code = describe_strings(endpoint, keys, count, error);
    u32 other_count = 0;
    for (u32 i = 0; i < count; i++)
        other_count += keys[i].type != KEY_STRING;
    if (code != ERROR_NONE || other_count == 0)
        return code;
    struct key *others = memory_alloc_zero(other_count, sizeof(*others));
    for (u32 i = 0, j = 0; i < count; i++) {
        if (keys[i].type != KEY_STRING)
            others[j++].name = keys[i].name;
    }
    code = describe_any(endpoint, others, other_count, error);
    for (u32 i = 0, j = 0; i < count; i++) {
        if (keys[i].type != KEY_STRING)
            keys[i] = others[j++];
    }
    memory_free(others);
    return code;
}

enum error_code keys_describe(struct endpoint *endpoint, struct key *keys, u32 count,
                              struct error *error)
{
    enum error_code code = endpoint->expects_strings
                               ? describe_mostly_strings(endpoint, keys, count, error)
                               : describe_any(endpoint, keys, count, error);
    endpoint->expects_strings = count >= SAMPLE_KEYS_MIN;
    for (const struct key *key = keys; key < keys + count; key++)
        endpoint->expects_strings &= key->type == KEY_STRING;
    return code;
}

enum error_code keys_presume_strings(struct endpoint *endpoint, struct key *keys,
                                     const struct key *originals, u32 count, struct error *error)
{
    enum error_code code = ERROR_NONE;
    for (u32 i = 0; i < count; i++)
        put_about(endpoint, "PTTL", &keys[i]);
    for (u32 i = 0; i < count && code == ERROR_NONE; i++) {
        struct answer *ttl = NULL;
        code = endpoint_take(endpoint, &ttl, error);
        begin_description(endpoint, &keys[i], ttl);
        if (code == ERROR_NONE && ttl->kind == VALUE_INTEGER && ttl->integer >= -1) {
            keys[i].type = KEY_STRING;
            keys[i].size = originals[i].size;
        }
        answer_free(ttl);
    }
    return code;
}

/* ---- values ---- */

/* The position in one key. */
struct reading {
    struct endpoint *endpoint;
    const struct key_visitor *visitor;
    struct key *key;
    char cursor[CURSOR_SIZE]; /* of a scan, or the next stream ID */
    u32 elements_max;         /* of a part; falls when a reply is refused */
    bool done;
    /* The current part: */
    u32 part_elements;
    bool is_whole_hash;
    const struct answer *reply; /* NULL: it has not been fetched */
    struct answer *own_reply;   /* the same, unless it belongs to the reply to an MGET */
    const struct answer *list;  /* its elements; NULL: a string, a stream or an error */
    i64 *field_ttls_ms;         /* for each of them; NULL: they have none */
};

static void request_part(struct reading *reading)
{
    const struct key *key = reading->key;
    reading->part_elements =
        (u32)u64_min(elements_in_part(reading->endpoint->pace, key), reading->elements_max);
    /* HSCAN need not keep the order of the fields. */
    reading->is_whole_hash = key->type == KEY_HASH && strcmp(reading->cursor, "0") == 0 &&
                             key->size <= reading->part_elements;
    if (reading->is_whole_hash) {
        put_about(reading->endpoint, "HGETALL", key);
        return;
    }
    char first[24];
    char last[24];
    char limit[24];
    (void)snprintf(first, sizeof(first), "%" PRIu64, key->elements);
    (void)snprintf(last, sizeof(last), "%" PRIu64, key->elements + reading->part_elements - 1);
    (void)snprintf(limit, sizeof(limit), "%u", reading->part_elements);
    struct kv_argument words[6] = {word_of(types[key->type].read_command), key->name};
    u32 count = 2;
    if (key->type == KEY_LIST) {
        words[count++] = word_of(first);
        words[count++] = word_of(last);
    } else if (key->type != KEY_STRING) {
        words[count++] = word_of(reading->cursor);
        if (key->type == KEY_STREAM)
            words[count++] = word_of("+");
        words[count++] = word_of("COUNT");
        words[count++] = word_of(limit);
    }
    endpoint_put(reading->endpoint, words, count);
}

static enum error_code visit(const struct reading *reading, const struct kv_argument *words,
                             u32 count, struct error *error)
{
    if (reading->key->problem[0] != '\0')
        return ERROR_NONE;
    const struct key_visitor *visitor = reading->visitor;
    enum error_code code = visitor->element(visitor->context, reading->key, words, count, error);
    reading->key->elements++;
    reading->key->expiring_fields += reading->key->field_ttl_ms >= 0;
    return code;
}

static enum error_code visit_list(const struct reading *reading, const struct answer *list,
                                  struct error *error)
{
    enum key_type type = reading->key->type;
    u32 step = type == KEY_HASH || type == KEY_ZSET ? 2 : 1;
    enum error_code code = ERROR_NONE;
    for (u32 i = 0; i + step <= list->count && code == ERROR_NONE; i += step) {
        struct kv_argument words[2];
        for (u32 j = 0; j < step; j++)
            words[type == KEY_ZSET ? 1 - j : j] = word_of_reply(&list->items[i + j]);
        reading->key->field_ttl_ms =
            reading->field_ttls_ms != NULL ? reading->field_ttls_ms[i / 2] : -1;
        if (reading->key->field_ttl_ms >= 0 && reading->endpoint->machine != NULL)
            reading->key->field_date_ms =
                field_ttls_date(reading->endpoint, reading->key, words[0]);
        if (reading->key->field_ttl_ms >= -1)
            code = visit(reading, words, step, error);
    }
    return code;
}

/* Moves the cursor to the ID after this one. Redis before 6.2 has no exclusive ranges. */
static void pass_id(struct reading *reading, const char *id)
{
    char *dash;
    u64 ms = strtoull(id, &dash, 10);
    u64 sequence = (*dash == '-' ? strtoull(dash + 1, NULL, 10) : 0) + 1;
    ms += sequence == 0;
    reading->done |= ms == 0 && sequence == 0;
    (void)snprintf(reading->cursor, CURSOR_SIZE, "%" PRIu64 "-%" PRIu64, ms, sequence);
}

static enum error_code visit_entries(struct reading *reading, const struct answer *entries,
                                     struct error *error)
{
    enum error_code code = ERROR_NONE;
    const struct answer *entry = entries->items;
    reading->done = entries->count < reading->part_elements;
    for (u32 i = 0; i < entries->count && code == ERROR_NONE; i++) {
        if (entry->count != 2 || entry->items[0].kind != VALUE_BYTES ||
            !is_list_of_strings(&entry->items[1]))
            return malformed(reading->endpoint, "XRANGE", error);
        const struct answer *fields = &entry->items[1];
        struct kv_argument *words = memory_alloc((fields->count + 1U) * sizeof(*words));
        words[0] = word_of_reply(&entry->items[0]);
        for (u32 j = 0; j < fields->count; j++)
            words[j + 1] = word_of_reply(&fields->items[j]);
        code = visit(reading, words, fields->count + 1, error);
        memory_free(words);
        pass_id(reading, entry->items[0].text);
        entry = fields->items + fields->count;
    }
    return code;
}

static u64 reply_bytes(const struct answer *reply)
{
    u64 bytes = reply->size;
    for (u64 i = 0, count = reply->count; i < count; i++) {
        bytes += reply->items[i].size;
        count += reply->items[i].count;
    }
    return bytes;
}

static enum error_code receive_part(struct reading *reading, struct error *error)
{
    const struct key *key = reading->key;
    enum error_code code = endpoint_take(reading->endpoint, &reading->own_reply, error);
    const struct answer *reply = reading->reply = reading->own_reply;
    if (code != ERROR_NONE || reply->kind == VALUE_ERROR)
        return code;
    pace_note_reply(reading->endpoint->pace, estimate_bytes(key, reading->part_elements),
                    reply_bytes(reply));
    if (key->type == KEY_STRING || key->type == KEY_STREAM)
        return ERROR_NONE;
    reading->list =
        key->type == KEY_LIST || reading->is_whole_hash ? reply : scanned(reply, reading->cursor);
    if (reading->list == NULL || !is_list_of_strings(reading->list))
        return malformed(reading->endpoint, types[key->type].read_command, error);
    if (key->type == KEY_HASH && reading->endpoint->field_ttls == FIELD_TTLS_SUPPORTED)
        reading->field_ttls_ms = memory_alloc_zero(reading->list->count / 2 + 1, sizeof(i64));
    return ERROR_NONE;
}

/* Fetches the next part of each key that has none. The caller calls drop_part on each, also after
 * an error. */
static enum error_code fetch_parts(struct endpoint *endpoint, struct reading *readings, u32 count,
                                   struct error *error)
{
    enum error_code code = ERROR_NONE;
    const struct reading *end = readings + count;
    for (struct reading *reading = readings; reading < end; reading++) {
        if (reading->reply == NULL)
            request_part(reading);
    }
    for (struct reading *reading = readings; reading < end && code == ERROR_NONE; reading++) {
        if (reading->reply == NULL)
            code = receive_part(reading, error);
    }
    for (struct reading *reading = readings; reading < end && code == ERROR_NONE; reading++) {
        if (reading->field_ttls_ms != NULL)
            field_ttls_request(endpoint, reading->key, reading->list);
    }
    for (struct reading *reading = readings; reading < end && code == ERROR_NONE; reading++) {
        if (reading->field_ttls_ms != NULL)
            code = field_ttls_take(endpoint, reading->key, reading->list, reading->field_ttls_ms,
                                   error);
    }
    return code == ERROR_NONE ? pace_refresh(endpoint, error) : code;
}

/* Fetches the strings with one MGET, whose reply the caller frees. A key that it does not return is
 * left to GET, which tells a missing key from one whose type has changed. */
static enum error_code fetch_strings(struct endpoint *endpoint, struct reading *readings, u32 count,
                                     struct answer **values, struct error *error)
{
    struct kv_argument *words = memory_alloc((count + 1U) * sizeof(*words));
    u32 strings = 0;
    words[0] = word_of("MGET");
    for (u32 i = 0; i < count; i++) {
        if (readings[i].key->type == KEY_STRING)
            words[++strings] = readings[i].key->name;
    }
    enum error_code code = ask_about_many(endpoint, words, strings + 1, values, error);
    memory_free(words);
    if (*values == NULL)
        return code;
    if ((*values)->count != strings)
        return malformed(endpoint, "MGET", error);
    const struct answer *value = (*values)->items;
    for (struct reading *reading = readings; reading < readings + count; reading++) {
        if (reading->key->type != KEY_STRING)
            continue;
        if (value->count > 0)
            return malformed(endpoint, "MGET", error);
        pace_note_reply(endpoint->pace, estimate_bytes(reading->key, 1), value->size);
        reading->reply = value->kind == VALUE_BYTES ? value : NULL;
        value++;
    }
    return ERROR_NONE;
}

static void drop_part(struct reading *reading)
{
    answer_free(reading->own_reply);
    memory_free(reading->field_ttls_ms);
    reading->reply = reading->own_reply = NULL;
    reading->list = NULL;
    reading->field_ttls_ms = NULL;
}

static enum error_code visit_part(struct reading *reading, struct error *error)
{
    struct key *key = reading->key;
    const struct answer *reply = reading->reply;
    if (reply->kind == VALUE_ERROR) { /* the part may exceed mailraft's max-answer-bytes */
        reading->elements_max /= 8;
        key->is_unreadable = reading->elements_max == 0;
        if (key->is_unreadable)
            key_set_problem(key, "%s", reply->text);
        return ERROR_NONE;
    }
    if (key->type == KEY_STREAM)
        return visit_entries(reading, reply, error);
    if (reading->list == NULL) {
        const struct kv_argument value = word_of_reply(reply);
        reading->done = true;
        return reply->kind == VALUE_BYTES ? visit(reading, &value, 1, error) : ERROR_NONE;
    }
    reading->done = key->type == KEY_LIST ? reading->list->count < reading->part_elements
                                          : strcmp(reading->cursor, "0") == 0;
    return visit_list(reading, reading->list, error);
}

/* The first part has been fetched. */
static enum error_code read_key(struct reading *reading, struct error *error)
{
    enum error_code code = ERROR_NONE;
    if (reading->key->has_groups)
        code = groups_read(reading->endpoint, reading->key, reading->visitor, error);
    if (code == ERROR_NONE)
        code = visit_part(reading, error);
    while (code == ERROR_NONE && !reading->done && reading->key->problem[0] == '\0') {
        drop_part(reading);
        code = fetch_parts(reading->endpoint, reading, 1, error);
        if (code == ERROR_NONE)
            code = visit_part(reading, error);
    }
    if (code != ERROR_NONE || reading->visitor->end == NULL)
        return code;
    return reading->visitor->end(reading->visitor->context, reading->key, error);
}

static enum error_code read_together(struct endpoint *endpoint, struct key *keys, u32 count,
                                     const struct key_visitor *visitor, struct error *error)
{
    struct reading *readings = memory_alloc_zero(count, sizeof(*readings));
    u32 readable = 0;
    for (struct key *key = keys; key < keys + count; key++) {
        if (key->type != KEY_MISSING && key->problem[0] == '\0')
            readings[readable++] = (struct reading){.endpoint = endpoint,
                                                    .visitor = visitor,
                                                    .key = key,
                                                    .cursor = "0",
                                                    .elements_max = PART_ELEMENTS};
    }
    struct answer *values = NULL;
    enum error_code code = fetch_strings(endpoint, readings, readable, &values, error);
    if (code == ERROR_NONE)
        code = fetch_parts(endpoint, readings, readable, error);
    for (u32 i = 0; i < readable; i++) {
        if (code == ERROR_NONE)
            code = read_key(&readings[i], error);
        drop_part(&readings[i]);
    }
    answer_free(values);
    memory_free(readings);
    return code;
}

enum error_code keys_read(struct endpoint *endpoint, struct key *keys, u32 count, bool one_by_one,
                          const struct key_visitor *visitor, struct error *error)
{
    enum error_code code = ERROR_NONE;
    for (u32 first = 0, taken; first < count && code == ERROR_NONE; first += taken) {
        taken = one_by_one ? 1 : keys_in_window(endpoint->pace, keys + first, count - first);
        code = read_together(endpoint, keys + first, taken, visitor, error);
    }
    return code;
}
