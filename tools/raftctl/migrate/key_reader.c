/* key_reader.c - see key_reader.h. */
#include "tools/raftctl/migrate/key_reader.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/clock.h"
#include "common/memory.h"
#include "common/text.h"
#include "tools/raftctl/migrate/group_reader.h"

enum {
    PART_ELEMENTS = 512,
    /* Limits on the first parts that are requested together. Element sizes are not known yet. */
    GROUP_KEYS = 1024,
    GROUP_BYTES = 8 * 1024 * 1024,
    GUESSED_ELEMENT_BYTES = 1024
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

i64 key_ttl_ms(const struct key *key)
{
    if (key->ttl_ms < 0 || key->described_ns == 0)
        return key->ttl_ms;
    u64 elapsed_ms = (clock_monotonic_ns() - key->described_ns) / NS_PER_MS;
    return key->ttl_ms - (i64)u64_min(elapsed_ms, (u64)key->ttl_ms);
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
    bool good = list->kind == VALUE_ARRAY;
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
    const struct kv_argument words[] = {word_of("SCAN"), word_of(cursor), word_of("COUNT"),
                                        word_of("1000")};
    *page = (struct key_page){0};
    endpoint_put(endpoint, words, ARRAY_LENGTH(words));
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
    key->ttl_ms = ttl->integer;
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
    }
}

static enum error_code describe_sizes(struct endpoint *endpoint, struct key *keys, u32 count,
                                      struct error *error)
{
    enum error_code code = ERROR_NONE;
    for (const struct key *key = keys; key < keys + count; key++) {
        const struct kv_argument info[] = {word_of("XINFO"), word_of("STREAM"), key->name};
        if (key->type != KEY_MISSING)
            put_about(endpoint, types[key->type].size_command, key);
        if (key->type == KEY_STREAM)
            endpoint_put(endpoint, info, ARRAY_LENGTH(info));
    }
    for (struct key *key = keys; key < keys + count && code == ERROR_NONE; key++) {
        struct answer *size = NULL;
        struct answer *info = NULL;
        if (key->type != KEY_MISSING)
            code = endpoint_take(endpoint, &size, error);
        if (key->type == KEY_STREAM && code == ERROR_NONE)
            code = endpoint_take(endpoint, &info, error);
        if (size != NULL)
            key->size = (u64)size->integer;
        if (info != NULL)
            take_stream_info(key, info);
        answer_free(size);
        answer_free(info);
    }
    return code;
}

enum error_code keys_describe(struct endpoint *endpoint, struct key *keys, u32 count,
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
        /* Taken after the reply, so that a copy never expires early. */
        *key = (struct key){.name = key->name,
                            .described_ns = endpoint->machine != NULL ? 0 : clock_monotonic_ns()};
        if (code == ERROR_NONE)
            take_type(key, type, ttl);
        answer_free(type);
        answer_free(ttl);
    }
    return code == ERROR_NONE ? describe_sizes(endpoint, keys, count, error) : code;
}

/* ---- values ---- */

/* The position in one key. */
struct reading {
    struct endpoint *endpoint;
    const struct key_visitor *visitor;
    struct key *key;
    char cursor[CURSOR_SIZE]; /* of a scan, or the next stream ID */
    u32 part_elements;
    bool done;
};

static struct reading begin_reading(struct endpoint *endpoint, const struct key_visitor *visitor,
                                    struct key *key)
{
    return (struct reading){endpoint, visitor, key, "0", PART_ELEMENTS, false};
}

static void request_part(const struct reading *reading)
{
    const struct key *key = reading->key;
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

static enum error_code take_part(struct reading *reading, const struct answer *reply,
                                 struct error *error)
{
    struct key *key = reading->key;
    if (reply->kind == VALUE_ERROR) { /* the part may exceed mailraft's max-answer-bytes */
        reading->part_elements /= 8;
        key->is_unreadable = reading->part_elements == 0;
        if (key->is_unreadable)
            key_set_problem(key, "%s", reply->text);
        return ERROR_NONE;
    }
    if (key->type == KEY_STRING) {
        const struct kv_argument value = word_of_reply(reply);
        reading->done = true;
        return reply->kind == VALUE_BYTES ? visit(reading, &value, 1, error) : ERROR_NONE;
    }
    if (key->type == KEY_STREAM)
        return visit_entries(reading, reply, error);
    const struct answer *list = key->type == KEY_LIST ? reply : scanned(reply, reading->cursor);
    if (list == NULL || !is_list_of_strings(list))
        return malformed(reading->endpoint, types[key->type].read_command, error);
    reading->done = key->type == KEY_LIST ? list->count < reading->part_elements
                                          : strcmp(reading->cursor, "0") == 0;
    return visit_list(reading, list, error);
}

static enum error_code read_key(struct reading *reading, const struct answer *first,
                                struct error *error)
{
    enum error_code code = ERROR_NONE;
    if (reading->key->has_groups)
        code = groups_read(reading->endpoint, reading->key, reading->visitor, error);
    if (code == ERROR_NONE)
        code = take_part(reading, first, error);
    while (code == ERROR_NONE && !reading->done && reading->key->problem[0] == '\0') {
        struct answer *reply;
        request_part(reading);
        code = endpoint_take(reading->endpoint, &reply, error);
        if (code == ERROR_NONE)
            code = take_part(reading, reply, error);
        answer_free(reply);
    }
    if (code != ERROR_NONE || reading->visitor->end == NULL)
        return code;
    return reading->visitor->end(reading->visitor->context, reading->key, error);
}

static bool is_readable(const struct key *key)
{
    return key->type != KEY_MISSING && key->problem[0] == '\0';
}

static enum error_code read_group(struct endpoint *endpoint, struct key *keys, u32 count,
                                  const struct key_visitor *visitor, struct error *error)
{
    struct answer **first = memory_alloc_zero(count, sizeof(struct answer *));
    enum error_code code = ERROR_NONE;
    for (u32 i = 0; i < count; i++) {
        const struct reading reading = begin_reading(endpoint, visitor, &keys[i]);
        if (is_readable(&keys[i]))
            request_part(&reading);
    }
    for (u32 i = 0; i < count && code == ERROR_NONE; i++) {
        if (is_readable(&keys[i]))
            code = endpoint_take(endpoint, &first[i], error);
    }
    for (u32 i = 0; i < count; i++) {
        struct reading reading = begin_reading(endpoint, visitor, &keys[i]);
        if (first[i] != NULL && code == ERROR_NONE)
            code = read_key(&reading, first[i], error);
        answer_free(first[i]);
    }
    memory_free(first);
    return code;
}

enum error_code keys_read(struct endpoint *endpoint, struct key *keys, u32 count, bool one_by_one,
                          const struct key_visitor *visitor, struct error *error)
{
    enum error_code code = ERROR_NONE;
    u32 keys_max = one_by_one ? 1 : GROUP_KEYS;
    for (u32 first = 0, end = 0; first < count && code == ERROR_NONE; first = end) {
        for (u64 bytes = 0; end < count && end - first < keys_max && bytes < GROUP_BYTES; end++) {
            u64 size = keys[end].size;
            bool is_string = keys[end].type == KEY_STRING;
            bytes += is_string ? size : u64_min(size, PART_ELEMENTS) * GUESSED_ELEMENT_BYTES;
        }
        code = read_group(endpoint, keys + first, end - first, visitor, error);
    }
    return code;
}
