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

/* The digest is a sum, because scans return elements in any order. */
static enum error_code add_to_digest(void *context, struct key *key,
                                     const struct kv_argument *words, u32 count,
                                     struct error *error)
{
    (void)context;
    (void)error;
    u64 hash = key->type == KEY_LIST ? key->elements : 0;
    u32 first = 0;
    if (key->type == KEY_ZSET) {
        /* Versions of Redis print a score differently. A NUL follows it; adding 0 turns -0 into 0.
         */
        double score = strtod((const char *)words[first++].data, NULL) + 0.0;
        memcpy(&hash, &score, sizeof(hash));
    }
    for (u32 i = first; i < count; i++)
        hash = XXH3_64bits_withSeed(words[i].data, words[i].size, hash);
    key->digest += hash;
    return ERROR_NONE;
}

/* Idle times keep growing on both sides, so they stay out of the digest. The context is a buffer
 * that gets an i64 for each part: the time of its delivery, or 0. */
static enum error_code add_group_part(void *context, struct key *key, const struct group_part *part,
                                      struct error *error)
{
    (void)error;
    struct buffer *deliveries = context;
    i64 delivered_ms =
        part->kind == GROUP_PENDING ? (i64)(clock_monotonic_ns() / NS_PER_MS) - part->idle_ms : 0;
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

static void compare(struct key *key, const struct key *copy)
{
    i64 ttl_ms = key_ttl_ms(key);
    i64 copy_ttl_ms = key_ttl_ms(copy);
    bool expires_soon = ttl_ms >= 0 && ttl_ms <= TTL_TOLERANCE_MS;
    bool has_expired =
        ttl_ms == 0 || (expires_soon && (copy_ttl_ms == 0 || copy->type == KEY_MISSING));
    if (key->type == KEY_MISSING || key->problem[0] != '\0' || has_expired)
        return;
    if (copy->problem[0] != '\0')
        key_set_problem(key, "%s", copy->problem);
    else if (copy->type == KEY_MISSING)
        key_set_problem(key, "it is missing from the cluster");
    else if (copy->type != key->type)
        key_set_problem(key, "its type differs");
    else if (copy->size != key->size)
        key_set_problem(key,
                        "its length is %" PRIu64 " in the source and %" PRIu64 " in the cluster",
                        key->size, copy->size);
    else if (copy->digest != key->digest)
        key_set_problem(key, "its contents differ");
    else if (copy->group_digest != key->group_digest)
        key_set_problem(key, "its consumer groups differ");
    else if ((ttl_ms < 0) != (copy_ttl_ms < 0) || llabs(ttl_ms - copy_ttl_ms) > TTL_TOLERANCE_MS)
        key_set_problem(key, PTTL_DIFFERS, ttl_ms, copy_ttl_ms);
}

/* What key_writer.c cannot restore, or one side does not report, counts as equal. */
static bool has_equal_counters(const struct key *key, const struct key *copy)
{
    if (key->last_id[0] == '\0' || copy->last_id[0] == '\0')
        return true;
    if (strcmp(key->last_id, copy->last_id) != 0)
        return key->group_parts == 0 && strcmp(key->last_id, "0-0") == 0;
    if (key->group_parts == 0 || key->deleted_id[0] == '\0')
        return true;
    return key->entries_added == copy->entries_added &&
           (strcmp(key->deleted_id, copy->deleted_id) == 0 ||
            strverscmp(key->deleted_id, key->last_id) > 0);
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
    if (key->type == KEY_MISSING && !expires_soon)
        key_set_problem(key, "it exists only in the cluster");
    else if (key->type == KEY_STREAM && !has_equal_counters(key, copy))
        key_set_problem(key, "its last ID or its counters differ");
    else if (!has_equal_idle_times(key, copy, deliveries))
        key_set_problem(key, "the idle times of its pending entries differ");
}

/* Follows `compare`, whose tolerance would hide that a lock was just taken or renewed. */
static void compare_expiry(struct key *key, const struct key *copy)
{
    i64 ttl_ms = key_ttl_ms(key);
    i64 copy_ttl_ms = key_ttl_ms(copy);
    if (key->problem[0] != '\0' || key->type == KEY_MISSING || ttl_ms <= CLOCK_SLACK_MS)
        return;
    if (copy->type == KEY_MISSING)
        key_set_problem(key, "it is missing from the cluster");
    else if (ttl_ms > copy_ttl_ms + CLOCK_SLACK_MS)
        key_set_problem(key, PTTL_DIFFERS, ttl_ms, copy_ttl_ms);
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

enum error_code keys_compare(struct endpoint *source, struct endpoint *copy, struct key *keys,
                             u32 count, bool one_by_one, enum comparison comparison,
                             struct error *error)
{
    struct buffer deliveries = {0};
    const struct key_visitor visitor = {.group_part = add_group_part,
                                        .element =
                                            comparison == COMPARE_GROUPS ? NULL : add_to_digest,
                                        .context = &deliveries};
    struct key *copies = memory_alloc_zero(count + 1U, sizeof(*copies));
    for (u32 i = 0; i < count; i++)
        copies[i].name = keys[i].problem[0] == '\0' ? keys[i].name : word_of("");
    enum error_code code = read_digests(source, keys, count, one_by_one, &visitor, error);
    if (code == ERROR_NONE)
        code = keys_describe(copy, copies, count, error);
    if (code == ERROR_NONE)
        code = read_digests(copy, copies, count, one_by_one, &visitor, error);
    for (u32 i = 0; i < count && code == ERROR_NONE; i++) {
        compare(&keys[i], &copies[i]);
        if (comparison != COMPARE_COPIED)
            compare_exactly(&keys[i], &copies[i], &deliveries);
        if (comparison == COMPARE_RECENT)
            compare_expiry(&keys[i], &copies[i]);
    }
    buffer_deinit(&deliveries);
    memory_free(copies);
    return code;
}
