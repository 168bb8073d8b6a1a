/* kv_eviction.h - eviction: a logged delete whose victims the leader chooses.
 *
 * The leader estimates the size that its unapplied entries will leave. If that exceeds the target,
 * the smaller of the two quotas, it follows them with an entry that names the least recently used
 * keys of a sample (kv_victims.c). Apply decides, from replicated state alone. It evicts a victim
 *
 *   - that is inside the rule, and
 *   - that has not changed since it was named,
 *   - while the data is above the low-water mark, which is just below the target.
 *
 * So a wrong estimate costs no key. Evicting before the writes would: the leader cannot tell an
 * overwrite from a new key.
 *
 * Writes never wait for eviction. Above a quota, apply admits them while the keys outside the rule
 * fit, up to a ceiling an eighth above the quota (quota_is_exceeded). The ceiling starts at the
 * *mark* instead while that is higher. The mark is the size at which a lowered quota found the
 * data, and follows it down. It rises only by the bytes of writes that victims may not cover,
 * because so much was in flight that the victims run out or change. A ceiling that followed the
 * size would let small commands such as COPY outgrow eviction without limit. Those stop
 * halfway to the ceiling (KV_AMPLIFIES), so that a flood of them refuses no other write.
 *
 * Access times are local, and affect only the choice (kv_recency.c).
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_EVICTION_H
#define MAILRAFT_KV_EVICTION_H

#include "server/kv/kv_store.h"

/* ---- replicated: kv_eviction.c ---- */

/* Recomputes the rule in force from the stored fields. */
void kv_eviction_derive(struct kv *kv);

/* The same after a quota or the rule was set. It also moves the mark to the current size. */
void kv_eviction_settle(struct kv *kv);

/* The logical bytes of the keys inside the rule. */
u64 kv_evictable_bytes(const struct kv *kv);

static inline bool kv_evicts_in(const struct kv *kv, u32 database)
{
    return (kv->eviction.databases >> database & 1) != 0;
}

static inline bool kv_is_evictable(const struct kv *kv, const struct kv_item *item)
{
    u64 due_ms = kv_item_due(item);
    return kv_evicts_in(kv, item->database) && !kv_due_is_bound(due_ms) &&
           (due_ms != 0 || kv->eviction.rule.policy == EVICTION_ALL_KEYS);
}

/* The size down to which an entry evicts. */
static inline u64 kv_eviction_low_water(u64 target_bytes)
{
    return target_bytes - quota_eviction_step(target_bytes);
}

/* Applies what kv_eviction_is. */
void kv_eviction_apply(struct kv *kv, const u8 *data, size_t size);

/* ---- local: kv_victims.c and kv_recency.c ---- */

/* What so many commands of this total size add, if they are SETs of new keys. */
static inline u64 kv_growth_of(u64 commands, u64 bytes)
{
    return bytes + (commands * (KV_KEY_OVERHEAD - KV_ENCODING_HEADER_SIZE - (2 * sizeof(u32))));
}

/* These implement machine_ops.evict, take_hits and note_hits. */
enum machine_eviction kv_choose_victims(struct machine *machine,
                                        const struct machine_backlog *backlog,
                                        struct buffer *entry);
struct span kv_take_hits(struct machine *machine);
void kv_note_hits(struct machine *machine, u64 applied_index, const u8 *data, size_t size);

/* The current command has found the item, in a database that evicts. */
void kv_note_use(struct kv *kv, struct kv_item *item, u64 hash);

#endif
