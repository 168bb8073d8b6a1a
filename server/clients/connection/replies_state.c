/* replies_state.c - what the port sets and reads of a connection's shared part. See replies.h. */
#include "common/memory.h"
#include "server/clients/connection/replies_inside.h"

void replies_set_name(struct replies *replies, char *name)
{
    mutex_lock(&replies->lock);
    char *before = replies->name;
    replies->name = name;
    mutex_unlock(&replies->lock);
    memory_free(before);
}

void replies_set_protocol(struct replies *replies, u8 protocol)
{
    mutex_lock(&replies->lock);
    ASSERT(replies->first == replies->end);
    replies->protocol = protocol & 3U;
    mutex_unlock(&replies->lock);
}

void replies_set_tracked(struct replies *replies, bool is_tracked)
{
    mutex_lock(&replies->lock);
    replies->is_tracked = is_tracked;
    mutex_unlock(&replies->lock);
}

void replies_set_tls(struct replies *replies, struct tls_stream *tls)
{
    mutex_lock(&replies->lock);
    replies->tls = tls;
    mutex_unlock(&replies->lock);
}

void replies_set_input_bytes(struct replies *replies, u64 bytes)
{
    mutex_lock(&replies->lock);
    if (replies->phase != PHASE_CLOSED)
        atomic_fetch_add_explicit(&replies->account->input_memory, bytes - replies->input_bytes,
                                  memory_order_relaxed);
    replies->input_bytes = bytes;
    replies_charge_locked(replies, 0);
    replies_unlock(replies);
}

struct watched replies_take_watched(struct replies *replies)
{
    mutex_lock(&replies->lock);
    struct watched watched = replies->watched;
    replies->watched = (struct watched){0};
    replies_unlock(replies);
    return watched;
}

void replies_set_effect(struct replies *replies, enum pipeline_effect effect)
{
    mutex_lock(&replies->lock);
    atomic_store_explicit(&replies->effect, effect, memory_order_relaxed);
    replies_unlock(replies);
}

void replies_set_link(struct replies *replies, enum client_link link)
{
    mutex_lock(&replies->lock);
    replies->link = link;
    mutex_unlock(&replies->lock);
}

void replies_set_phase(struct replies *replies, enum connection_phase phase, enum end_reason why)
{
    mutex_lock(&replies->lock);
    ASSERT(phase >= replies->phase || replies->phase == PHASE_HELD);
    replies->phase = phase;
    replies->ending = why;
    replies_unlock(replies);
}

void replies_guard_newest(struct replies *replies)
{
    mutex_lock(&replies->lock);
    if (replies->first != replies->end)
        slot_at(replies, replies->end - 1)->guarded = true;
    mutex_unlock(&replies->lock);
}

bool replies_are_guarded(struct replies *replies)
{
    mutex_lock(&replies->lock);
    bool are_guarded = replies->watched.keys.size > 0;
    for (u64 n = replies->first; n != replies->end && !are_guarded; n++)
        are_guarded = slot_at(replies, n)->guarded;
    mutex_unlock(&replies->lock);
    return are_guarded;
}

void replies_add_watched(struct replies *replies, const u8 *keys, size_t size)
{
    mutex_lock(&replies->lock);
    buffer_append(&replies->watched.keys, keys, size);
    replies_unlock(replies);
}

void replies_fail_watch(struct replies *replies)
{
    mutex_lock(&replies->lock);
    replies->watched.has_failed = true;
    mutex_unlock(&replies->lock);
}

static const struct slot *oldest_patient_locked(struct replies *replies)
{
    for (u64 n = replies->first; n != replies->end; n++) {
        const struct slot *slot = slot_at(replies, n);
        if (slot->state == SLOT_IN_FLIGHT && slot->patient)
            return slot;
    }
    return NULL;
}

bool replies_await_outcome(struct replies *replies, u64 now_ns, u64 *waited_ns)
{
    mutex_lock(&replies->lock);
    const struct slot *slot = oldest_patient_locked(replies);
    if (slot != NULL)
        *waited_ns = (u64)((u32)(now_ns / NS_PER_MS) - slot->given_ms) * NS_PER_MS;
    bool awaits = slot != NULL && replies->refusals.count == 0;
    mutex_unlock(&replies->lock);
    return awaits;
}

struct replies_measures replies_measure(struct replies *replies)
{
    mutex_lock(&replies->lock);
    const struct output *output = &replies->output;
    u64 own_bytes = replies_reply_memory_locked(replies);
    struct replies_measures measures = {.slots = replies->end - replies->first,
                                        .output_bytes = output->size,
                                        .sent_bytes = replies->sent,
                                        .memory = replies_memory_locked(replies) + output->shared,
                                        .flying_memory = replies->flying_bytes,
                                        .popped_memory = u64_min(replies->popped_bytes, own_bytes),
                                        .quorum_ns = replies->quorum_ns,
                                        .first_slot = replies->first,
                                        .watches_keys = replies->watched.keys.size > 0};
    mutex_unlock(&replies->lock);
    return measures;
}
