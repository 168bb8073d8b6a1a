/* key_compare.c - see key_compare.h. */
#include "tools/raftctl/key_compare.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/memory.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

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

/* Idle times are left out: they keep growing on both sides. */
static enum error_code add_group_part(void *context, struct key *key, const struct group_part *part,
                                      struct error *error)
{
    (void)context;
    (void)error;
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
        key_set_problem(key, "its PTTL is %" PRId64 " in the source and %" PRId64 " in the cluster",
                        ttl_ms, copy_ttl_ms);
}

enum error_code keys_compare(struct endpoint *source, struct endpoint *copy, struct key *keys,
                             u32 count, bool one_by_one, struct error *error)
{
    const struct key_visitor visitor = {.group_part = add_group_part, .element = add_to_digest};
    struct key *copies = memory_alloc_zero(count + 1U, sizeof(*copies));
    for (u32 i = 0; i < count; i++)
        copies[i].name = keys[i].problem[0] == '\0' ? keys[i].name : word_of("");
    enum error_code code = keys_read(source, keys, count, one_by_one, &visitor, error);
    if (code == ERROR_NONE)
        code = keys_describe(copy, copies, count, error);
    if (code == ERROR_NONE)
        code = keys_read(copy, copies, count, one_by_one, &visitor, error);
    for (u32 i = 0; i < count && code == ERROR_NONE; i++)
        compare(&keys[i], &copies[i]);
    memory_free(copies);
    return code;
}
