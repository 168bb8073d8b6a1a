/* kv_execute_zsets.h - what the handlers of sorted-set commands share.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_EXECUTE_ZSETS_H
#define MAILRAFT_KV_EXECUTE_ZSETS_H

#include "server/kv/commands/kv_execute_collections.h"
#include "server/kv/types/kv_draft.h"
#include "server/kv/types/kv_score.h"

/* Formats for entries of a sorted set's index. */
extern const struct kv_format kv_zset_members;
extern const struct kv_format kv_zset_members_with_scores;

/* The member in an entry of the index. Its score is stored at entry->key.data. */
static inline struct kv_argument kv_zset_member(const struct kv_entry *entry)
{
    return (struct kv_argument){entry->key.data + KV_SCORE_SIZE, entry->key.size - KV_SCORE_SIZE};
}

void kv_zset_write_score(struct buffer *to, double score);
/* Appends the member and the score of an entry of the index. */
void kv_zset_write_ranked(struct buffer *to, const struct kv_entry *entry);

/* An empty draft, which the caller passes to kv_draft_deinit. */
static inline struct kv_draft kv_zset_draft(const struct execution *execution)
{
    return (struct kv_draft){.forest = &execution->kv->forest,
                             .seed = execution->kv->machine.seed,
                             .memory_left = &execution->kv->budget.memory_left};
}

/* Parses a score, or with `is_bound` the end of a range, and pays for that. Replies with `error` if
 * the text is no number. */
bool kv_zset_parse_score(const struct execution *execution, const struct kv_argument *text,
                         bool is_bound, const char *error, double *score);

/* Reserves the cost of adding or removing so many members, with so many bytes in total. */
bool kv_zset_afford_changes(const struct execution *execution, u64 members, u64 bytes);
/* Reserves the memory for new members, whose names have so many bytes in total. */
bool kv_zset_afford_memory(const struct execution *execution, u64 members, u64 bytes);

/* Removes a span of the index member by member, unless kv_afford_copies refuses that. */
void kv_zset_remove(struct kv_handle *handle, struct kv_span span);

#endif
