/* liveness.c - see liveness.h. */
#include "common/liveness.h"

#define LIVENESS_STATUS_NS NS_PER_S

void liveness_init(struct liveness *liveness)
{
    *liveness = (struct liveness){.round_ns = 0};
    mutex_init(&liveness->lock);
    buffer_init(&liveness->status);
}

void liveness_deinit(struct liveness *liveness)
{
    buffer_deinit(&liveness->status);
    mutex_deinit(&liveness->lock);
}

static void put(_Atomic u64 *to, u64 ns)
{
    atomic_store_explicit(to, ns, memory_order_relaxed);
}

void liveness_begin_round(struct liveness *liveness, u64 began_ns)
{
    put(&liveness->round_ns, began_ns);
}

void liveness_end_round(struct liveness *liveness)
{
    put(&liveness->round_ns, 0);
}

void liveness_begin_wait(struct liveness *liveness, u64 now_ns)
{
    if (liveness != NULL)
        put(&liveness->disk_ns, now_ns);
}

void liveness_begin_load(struct liveness *liveness, u64 now_ns)
{
    put(&liveness->load_ns, now_ns);
    liveness_begin_wait(liveness, now_ns);
}

void liveness_end_wait(struct liveness *liveness)
{
    if (liveness != NULL)
        put(&liveness->disk_ns, 0);
}

void liveness_note_batch(struct liveness *liveness, u64 began_ns)
{
    if (liveness != NULL)
        put(&liveness->batch_ns, began_ns);
}

bool liveness_wants_status(const struct liveness *liveness, u64 now_ns)
{
    /* Only this thread writes status_ns. */
    return atomic_load_explicit(&liveness->watched, memory_order_relaxed) &&
           (liveness->status_due || liveness->status_ns == 0 ||
            now_ns >= liveness->status_ns + LIVENESS_STATUS_NS);
}

void liveness_outdate_status(struct liveness *liveness)
{
    liveness->status_due = true;
}

void liveness_put_status(struct liveness *liveness, const void *status, size_t size, u64 now_ns)
{
    mutex_lock(&liveness->lock);
    buffer_clear(&liveness->status);
    buffer_append(&liveness->status, status, size);
    liveness->status_ns = now_ns;
    liveness->status_due = false;
    mutex_unlock(&liveness->lock);
}

u64 liveness_stalled_ns(const struct liveness *liveness)
{
    return liveness != NULL ? atomic_load_explicit(&liveness->stalled_ns, memory_order_relaxed) : 0;
}

size_t liveness_look(struct liveness *liveness, u64 now_ns, struct liveness_stall *stall,
                     void *status, size_t room)
{
    u64 since_ns = liveness_stalled_ns(liveness);
    u64 lasts_ns = since_ns != 0 && now_ns > since_ns ? now_ns - since_ns : 0;
    stall->lasts_ms = u64_max(lasts_ns / NS_PER_MS, 1);
    stall->on_disk = atomic_load_explicit(&liveness->on_disk, memory_order_relaxed);
    stall->loading = atomic_load_explicit(&liveness->loading, memory_order_relaxed);
    mutex_lock(&liveness->lock);
    u64 age_ns = now_ns > liveness->status_ns ? now_ns - liveness->status_ns : 0;
    size_t size = liveness->status.size;
    ASSERT(size <= room);
    if (size > 0)
        memcpy(status, liveness->status.data, size);
    mutex_unlock(&liveness->lock);
    stall->age_ms = age_ns / NS_PER_MS;
    return size;
}
