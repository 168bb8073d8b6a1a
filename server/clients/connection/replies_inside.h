/* replies_inside.h - what the files of struct replies share. The caller holds the lock. */
#ifndef MAILRAFT_CLIENTS_REPLIES_INSIDE_H
#define MAILRAFT_CLIENTS_REPLIES_INSIDE_H

#include "server/clients/connection/gateway_lane.h"
#include "server/clients/connection/replies.h"

enum {
    CHARGE_STEP = 4 * 1024,  /* by this much the account may lag until the next flush */
    LOGGED_REPLIES_MAX = 256 /* of unknown size in flight, about */
};

static inline struct slot *slot_at(const struct replies *replies, u64 number)
{
    return &replies->slots[number & (replies->capacity - 1)];
}

static inline bool slot_is_unlogged_read(const struct slot *slot)
{
    return slot->class == COMMAND_READ && !slot->logged_read;
}

static inline enum lane slot_lane(const struct slot *slot)
{
    return slot_is_unlogged_read(slot) ? LANE_READS : LANE_LOG;
}

/* Bytes of replies that the client has not got yet. Pushes have their own count. */
static inline u64 replies_unsent_locked(const struct replies *replies)
{
    return replies->output.size - replies->output.pushed + replies->stored_bytes;
}

/* A logged reply cannot be deferred if it turns out large. So however small the recent ones were,
 * the guess falls only to the size that it can have, or until LOGGED_REPLIES_MAX fit. */
static inline u32 replies_guess_min_locked(const struct replies *replies,
                                           const struct replies_lane *lane)
{
    u32 bytes_max = lane == &replies->lanes[LANE_LOG] ? replies->logged_bytes_max : 0;
    return (u32)u64_min(bytes_max, account_output_max(replies->account) / LOGGED_REPLIES_MAX);
}

static inline u64 replies_reply_memory_locked(const struct replies *replies)
{
    return replies->output.memory + replies->stored_bytes;
}

/* What the connection is charged for. */
static inline u64 replies_memory_locked(const struct replies *replies)
{
    u64 ring = replies->slots == replies->built_in ? 0 : replies->capacity * sizeof(struct slot);
    u64 trailers = replies->gateway != NULL ? replies->gateway->trailers.capacity : 0;
    return trailers + replies->input_bytes + replies->watched.keys.capacity +
           replies->output.memory + replies->stored_bytes + replies->flying_bytes + ring;
}

/* Brings the account up to date, if it differs by more than `step`. */
static inline void replies_charge_locked(struct replies *replies, u64 step)
{
    u64 memory = replies_memory_locked(replies);
    u64 change = memory - replies->charged; /* modulo 2^64 */
    u64 reply_change = replies_reply_memory_locked(replies) - replies->charged_replies;
    if (change + step > 2 * step) {
        replies->charged = memory;
        account_add(replies->account, change);
    }
    if (reply_change + step > 2 * step) {
        replies->charged_replies += reply_change;
        atomic_fetch_add_explicit(&replies->account->reply_memory, reply_change,
                                  memory_order_relaxed);
    }
}

/* Recomputes the counters from the slots, and asserts them. */
void replies_audit_locked(const struct replies *replies);

/* Ends every change. */
static inline void replies_unlock(struct replies *replies) RELEASES(replies->lock)
{
    replies_charge_locked(replies, CHARGE_STEP);
    if (replies->account->is_audited)
        replies_audit_locked(replies);
    mutex_unlock(&replies->lock);
}

static inline u32 replies_ask_for_port_locked(struct replies *replies)
{
    bool has_asked = replies->wants_port;
    replies->wants_port = true;
    return has_asked ? NOTICE_NONE : NOTICE_PORT;
}

/* Keeps a copy of the bytes in a slot that has none. */
void replies_store_locked(struct replies *replies, struct slot *slot, const void *bytes,
                          size_t size);
void replies_settle_locked(struct replies *replies, u64 number, const struct slot_reply *reply);
bool replies_wait_is_over_locked(const struct replies *replies);

/* replies_gateway.c. These are only for lanes. */

/* Precedes a reply of this size in the output. */
void replies_frame_locked(struct replies *replies, size_t size);
/* Precedes the message in the output. Returns false if the message must be dropped. */
bool replies_frame_push_locked(struct replies *replies, const struct push_message *message,
                               u64 size);
/* Moves the trailers that are due to the output. */
void replies_send_trailers_locked(struct replies *replies);
/* The outcome of a logged command, which is a failure if the store has not admitted its entry. */
struct command_outcome replies_lane_outcome_locked(struct replies *replies,
                                                   const struct slot_reply *reply);
/* Whether the attachment ends in place of this reply, so that the gateway tries again. */
bool replies_is_passing_failure(const struct slot *slot, struct command_outcome outcome);

#endif
