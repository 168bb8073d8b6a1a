/* key_compare.c - see key_compare.h. */
#include "tools/raftctl/migrate/key_compare.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/clock.h"
#include "common/memory.h"
#include "tools/raftctl/migrate/group_reader.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#define PTTL_DIFFERS "its PTTL is %" PRId64 " in the source and %" PRId64 " in the cluster"

enum { CLOCK_SLACK_MS = 100 }; /* between two measurements of one expiry time */

/* A field with a TTL may have expired on one side only, so it stays out of the digest. */
struct expiring_field {
    u64 hash;      /* of its name and value */
    i64 expiry_ms; /* on the monotonic clock */
};

/* What is compared with a tolerance, for all keys of both sides. */
struct timings {
    struct buffer deliveries; /* an i64 for each group part: the time of its delivery, or 0 */
    struct buffer fields;     /* struct expiring_field */
};

static i64 now_ms(void)
{
    return (i64)(clock_monotonic_ns() / NS_PER_MS);
}

/* Times that were cut to `limit` on one side compare as equal. */
static i64 comparable(i64 ms, u64 limit)
{
    return ms < 0 ? ms : (i64)u64_min((u64)ms, limit / 2);
}

/* The digest is a sum, because scans return elements in any order. */
static enum error_code add_to_digest(void *context, struct key *key,
                                     const struct kv_argument *words, u32 count,
                                     struct error *error)
{
    struct buffer *fields = &((struct timings *)context)->fields;
    (void)error;
    u64 hash = key->type == KEY_LIST ? key->elements : 0;
    u32 first = 0;
    if (key->type == KEY_ZSET) {
        /* Versions of Redis print a score differently. A NUL follows it; adding 0 turns -0 into 0.
         */
        double score = strtod((const char *)words[first++].data, NULL) + 0.0;
        memcpy(&hash, &score, sizeof(hash));
    }
    if (key->type == KEY_STRING)
        key->size = words[0].size;
    for (u32 i = first; i < count; i++)
        hash = XXH3_64bits_withSeed(words[i].data, words[i].size, hash);
    if (key->field_ttl_ms < 0) {
        key->digest += hash;
        return ERROR_NONE;
    }
    const struct expiring_field field = {
        hash, comparable(now_ms() + key_field_ttl_ms(key), FIELD_TTL_MS_MAX)};
    if (key->expiring_fields == 0)
        key->first_field = fields->size / sizeof(field);
    buffer_append(fields, &field, sizeof(field));
    return ERROR_NONE;
}

/* Idle times keep growing on both sides, so they stay out of the digest. */
static enum error_code add_group_part(void *context, struct key *key, const struct group_part *part,
                                      struct error *error)
{
    (void)error;
    struct buffer *deliveries = &((struct timings *)context)->deliveries;
    i64 delivered_ms = part->kind == GROUP_PENDING ? now_ms() - part->idle_ms : 0;
    if (key->group_parts == 0)
        key->first_part = deliveries->size / sizeof(delivered_ms);
    buffer_append(deliveries, &delivered_ms, sizeof(delivered_ms));
    const struct kv_argument words[] = {part->group, part->consumer, part->id};
    u64 hash = 4 * (u64)part->count + part->kind;
    for (size_t i = 0; i < ARRAY_LENGTH(words); i++)
        hash = XXH3_64bits_withSeed(words[i].data, words[i].size, hash);
    key->group_digest += hash;
    return ERROR_NONE;
}

/* What key_writer.c cannot restore, or one side does not report, counts as equal. */
static bool has_equal_counters(const struct key *key, const struct key *copy)
{
    if (key->last_id[0] == '\0' || copy->last_id[0] == '\0')
        return true;
    if (strcmp(key->last_id, copy->last_id) != 0)
        return key->group_parts == 0 && strcmp(key->last_id, "0-0") == 0;
    if (key->deleted_id[0] == '\0')
        return true;
    return key->entries_added == copy->entries_added &&
           (strcmp(key->deleted_id, copy->deleted_id) == 0 ||
            strverscmp(key->deleted_id, key->last_id) > 0);
}

/* Whether the key may disappear with the expiry of its fields. */
static bool has_only_expiring_fields(const struct key *key)
{
    return key->type == KEY_HASH && key->elements == key->expiring_fields;
}

static void compare(struct key *key, const struct key *copy)
{
    i64 ttl_ms = comparable(key_ttl_ms(key), KEY_TTL_MS_MAX);
    i64 copy_ttl_ms = comparable(key_ttl_ms(copy), KEY_TTL_MS_MAX);
    bool expires_soon = ttl_ms >= 0 && ttl_ms <= TTL_TOLERANCE_MS;
    bool has_expired = ttl_ms == 0 ||
                       (has_only_expiring_fields(key) && copy->type == KEY_MISSING) ||
                       (expires_soon && (copy_ttl_ms == 0 || copy->type == KEY_MISSING));
    if (key->type == KEY_MISSING || key->problem[0] != '\0' || has_expired)
        return;
    if (copy->problem[0] != '\0')
        key_set_problem(key, "%s", copy->problem);
    else if (copy->type == KEY_MISSING)
        key_set_problem(key, "it is missing from the cluster");
    else if (copy->type != key->type)
        key_set_problem(key, "its type differs");
    else if (copy->size != key->size && (key->type != KEY_HASH || copy->digest != key->digest))
        key_set_problem(key,
                        "its length is %" PRIu64 " in the source and %" PRIu64 " in the cluster",
                        key->size, copy->size);
    else if (copy->digest != key->digest)
        key_set_problem(
            key, "its contents%s differ",
            key->expiring_fields + copy->expiring_fields > 0 ? " or the TTLs of its fields" : "");
    else if (copy->group_digest != key->group_digest)
        key_set_problem(key, "its consumer groups differ");
    else if (key->type == KEY_STREAM && !has_equal_counters(key, copy))
        key_set_problem(key, "its last ID or its counters differ");
    else if ((ttl_ms < 0) != (copy_ttl_ms < 0) || llabs(ttl_ms - copy_ttl_ms) > TTL_TOLERANCE_MS)
        key_set_problem(key, PTTL_DIFFERS, ttl_ms, copy_ttl_ms);
}

static bool has_equal_idle_times(const struct key *key, const struct key *copy,
                                 const struct buffer *deliveries)
{
    const i64 *times = (const void *)deliveries->data;
    for (u64 i = 0; i < u64_min(key->group_parts, copy->group_parts); i++) {
        if (llabs(times[key->first_part + i] - times[copy->first_part + i]) > TTL_TOLERANCE_MS)
            return false;
    }
    return true;
}

/* Follows `compare`. A copy that is about to expire may outlive its original. */
static void compare_exactly(struct key *key, const struct key *copy,
                            const struct buffer *deliveries)
{
    bool expires_soon = copy->ttl_ms >= 0 && copy->ttl_ms <= TTL_TOLERANCE_MS;
    if (key->problem[0] != '\0' || copy->type == KEY_MISSING)
        return;
    if (key->type == KEY_MISSING && !expires_soon && !has_only_expiring_fields(copy))
        key_set_problem(key, "it exists only in the cluster");

    else if (!has_equal_idle_times(key, copy, deliveries))
        key_set_problem(key, "the idle times of its pending entries differ");
}

/* Follows `compare`, whose tolerance would hide that a lock was just taken or renewed. */
static void compare_expiry(struct key *key, const struct key *copy)
{
    i64 ttl_ms = comparable(key_ttl_ms(key), KEY_TTL_MS_MAX);
    i64 copy_ttl_ms = comparable(key_ttl_ms(copy), KEY_TTL_MS_MAX);
    if (key->problem[0] != '\0' || key->type == KEY_MISSING || ttl_ms <= CLOCK_SLACK_MS)
        return;
    if (copy->type == KEY_MISSING)
        key_set_problem(key, "it is missing from the cluster");
    else if (ttl_ms > copy_ttl_ms + CLOCK_SLACK_MS)
        key_set_problem(key, PTTL_DIFFERS, ttl_ms, copy_ttl_ms);
}

static bool covers_missing(enum comparison comparison)
{
    return comparison != COMPARE_COPIED && comparison != COMPARE_WRITTEN;
}

static int order_fields(const void *one, const void *other)
{
    u64 a = ((const struct expiring_field *)one)->hash;
    u64 b = ((const struct expiring_field *)other)->hash;
    return (a > b) - (a < b);
}

/* Follows `compare`. A field that one side lacks counts as having just expired there. */
static void compare_fields(struct key *key, const struct key *copy, struct buffer *fields,
                           enum comparison comparison)
{
    if (key->problem[0] != '\0' || key->expiring_fields + copy->expiring_fields == 0 ||
        (key->type == KEY_MISSING && !covers_missing(comparison)))
        return;
    /* Where a whole key has expired, the TTLs of its fields say nothing. */
    i64 ttl_ms = key_ttl_ms(key->type != KEY_MISSING ? key : copy);
    if (ttl_ms >= 0 && ttl_ms <= TTL_TOLERANCE_MS && (key->elements == 0 || copy->elements == 0))
        return;
    struct expiring_field *ours = (struct expiring_field *)(void *)fields->data + key->first_field;
    struct expiring_field *theirs =
        (struct expiring_field *)(void *)fields->data + copy->first_field;
    qsort(ours, key->expiring_fields, sizeof(*ours), order_fields);
    qsort(theirs, copy->expiring_fields, sizeof(*theirs), order_fields);
    i64 early_ms_max = comparison == COMPARE_RECENT ? CLOCK_SLACK_MS : TTL_TOLERANCE_MS;
    i64 now = now_ms();
    for (u64 i = 0, j = 0; i < key->expiring_fields || j < copy->expiring_fields;) {
        int order = i == key->expiring_fields    ? 1
                    : j == copy->expiring_fields ? -1
                                                 : order_fields(&ours[i], &theirs[j]);
        i64 expiry_ms = (i64)u64_max((u64)now, order <= 0 ? (u64)ours[i++].expiry_ms : 0);
        i64 copy_expiry_ms = (i64)u64_max((u64)now, order >= 0 ? (u64)theirs[j++].expiry_ms : 0);
        if (expiry_ms > copy_expiry_ms + early_ms_max ||
            copy_expiry_ms > expiry_ms + TTL_TOLERANCE_MS) {
            key_set_problem(key, order == 0 ? "the TTLs of its fields differ"
                                            : "its fields with a TTL differ");
            return;
        }
    }
}

static enum error_code read_digests(struct endpoint *endpoint, struct key *keys, u32 count,
                                    bool one_by_one, const struct key_visitor *visitor,
                                    struct error *error)
{
    if (visitor->element != NULL)
        return keys_read(endpoint, keys, count, one_by_one, visitor, error);
    enum error_code code = ERROR_NONE;
    for (struct key *key = keys; key < keys + count && code == ERROR_NONE; key++) {
        if (key->has_groups)
            code = groups_read(endpoint, key, visitor, error);
    }
    return code;
}

static bool are_readable_strings(const struct key *keys, u32 count)
{
    for (const struct key *key = keys; key < keys + count; key++) {
        if (key->type != KEY_STRING || key->elements == 0 || key->problem[0] != '\0')
            return false;
    }
    return true;
}

/* Strings that were just copied need no query for their type and size: their values show both. */
static enum error_code read_copies(struct endpoint *copy, struct key *copies,
                                   const struct key *keys, u32 count, bool one_by_one,
                                   enum comparison comparison, const struct key_visitor *visitor,
                                   struct error *error)
{
    enum error_code code;
    if (comparison == COMPARE_WRITTEN && !one_by_one && are_readable_strings(keys, count)) {
        code = keys_presume_strings(copy, copies, keys, count, error);
        if (code == ERROR_NONE)
            code = keys_read(copy, copies, count, false, visitor, error);
        if (code != ERROR_NONE || are_readable_strings(copies, count))
            return code;
    }
    code = keys_describe(copy, copies, count, error);
    return code == ERROR_NONE ? read_digests(copy, copies, count, one_by_one, visitor, error)
                              : code;
}

enum error_code keys_compare(struct endpoint *source, struct endpoint *copy, struct key *keys,
                             u32 count, bool one_by_one, enum comparison comparison,
                             struct error *error)
{
    struct timings timings = {0};
    const struct key_visitor visitor = {.group_part = add_group_part,
                                        .element =
                                            comparison == COMPARE_GROUPS ? NULL : add_to_digest,
                                        .context = &timings};
    struct key *copies = memory_alloc_zero(count + 1U, sizeof(*copies));
    for (u32 i = 0; i < count; i++)
        copies[i].name = keys[i].problem[0] == '\0' ? keys[i].name : word_of("");
    enum error_code code = read_digests(source, keys, count, one_by_one, &visitor, error);
    if (code == ERROR_NONE)
        code = read_copies(copy, copies, keys, count, one_by_one, comparison, &visitor, error);
    for (u32 i = 0; i < count && code == ERROR_NONE; i++) {
        compare(&keys[i], &copies[i]);
        compare_fields(&keys[i], &copies[i], &timings.fields, comparison);
        if (covers_missing(comparison))
            compare_exactly(&keys[i], &copies[i], &timings.deliveries);
        if (comparison == COMPARE_RECENT)
            compare_expiry(&keys[i], &copies[i]);
    }
    buffer_deinit(&timings.deliveries);
    buffer_deinit(&timings.fields);
    memory_free(copies);
    return code;
}
