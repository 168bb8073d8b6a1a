/* replies_audit.c - the invariants of struct replies.
 *
 * They are asserted when a connection is freed. The simulator and the unit tests also assert them
 * after every change, which takes a pass over the slots. */
#include "server/clients/connection/replies_inside.h"

struct tally {
    u32 in_state[SLOT_REPLIED + 1];
    u32 refused;
    u32 awaited[LANE_COUNT];
    struct ordering ordering;
    u64 stored_bytes;
    u64 flying_bytes;
};

static void count_slot(struct tally *tally, const struct slot *slot)
{
    bool is_in_flight = slot->state == SLOT_IN_FLIGHT;
    ASSERT((slot->bytes == NULL) == (slot->size == 0));
    ASSERT(!slot->refused || slot->state == SLOT_REPLIED);
    ASSERT(slot->state != SLOT_DEFERRED || slot_is_unlogged_read(slot));
    ASSERT(slot->state != SLOT_COMPLETED || slot->then != NULL);
    tally->in_state[slot->state]++;
    tally->refused += slot->refused;
    tally->stored_bytes += slot->size;
    if (is_in_flight || slot->state == SLOT_DEFERRED)
        tally->ordering.reads += slot_is_unlogged_read(slot);
    if (!is_in_flight)
        return;
    ASSERT(slot->size == 0 && slot->command_bytes > 0 && !slot->given_up);
    tally->flying_bytes += slot->command_bytes;
    tally->awaited[slot_lane(slot)] += slot->reply_kind != REPLY_SHORT;
    if (slot->local_read)
        tally->ordering.local_reads++;
    tally->ordering.logged_reads += slot->logged_read;
    tally->ordering.writes += slot->class == COMMAND_WRITE;
}

static void audit_phase(const struct replies *replies)
{
    enum end_reason why = replies->ending;
    ASSERT((replies->phase == PHASE_CLOSED || replies->gateway != NULL) == (replies->fd < 0));
    ASSERT(replies->phase == PHASE_CLOSED ||
           (why == END_NONE ? replies->phase <= PHASE_HELD : replies->phase == end_phase(why)));
    ASSERT(replies->ordering.writes == 0 || replies->effect >= EFFECT_SUBMITTED);
    ASSERT(why != END_REFUSED || (replies->ordering.writes == 0 && replies->effect != EFFECT_DONE));
}

void replies_audit_locked(const struct replies *replies)
{
    struct tally tally = {0};
    ASSERT(replies->end - replies->first <= replies->capacity);
    ASSERT(replies->first != replies->end || replies->slots == replies->built_in);
    for (u64 n = replies->first; n != replies->end; n++) {
        const struct slot *slot = slot_at(replies, n);
        count_slot(&tally, slot);
        ASSERT(slot->state != SLOT_DEFERRED || n >= replies->deferrals.from);
        ASSERT(n < replies->first + replies->published
                   ? slot->state == SLOT_PUBLISHED || slot->state == SLOT_REPLIED
                   : slot->state != SLOT_PUBLISHED);
        /* A reply that could leave has left. */
        ASSERT(n != replies->first || slot->state != SLOT_REPLIED || slot->refused ||
               slot->revision != 0);
    }
    ASSERT(tally.in_state[SLOT_COMPLETED] == replies->completed);
    ASSERT(tally.in_state[SLOT_DEFERRED] == replies->deferrals.count);
    ASSERT(tally.in_state[SLOT_PUBLISH] == replies->publishes);
    ASSERT(tally.refused == replies->refusals.count);
    ASSERT(tally.refused == 0 || replies_refuse_pipeline(replies, NULL));
    ASSERT(tally.stored_bytes == replies->stored_bytes);
    ASSERT(tally.flying_bytes == replies->flying_bytes);
    ASSERT(tally.ordering.reads == replies->ordering.reads);
    ASSERT(tally.ordering.local_reads == replies->ordering.local_reads);
    ASSERT(tally.ordering.logged_reads == replies->ordering.logged_reads);
    ASSERT(tally.ordering.writes == replies->ordering.writes);
    for (u32 i = 0; i < LANE_COUNT; i++)
        ASSERT(tally.awaited[i] == replies->lanes[i].awaited && replies->lanes[i].done_bytes == 0);
    ASSERT(replies_memory_locked(replies) - replies->charged + CHARGE_STEP <= 2 * CHARGE_STEP);
    ASSERT(replies_reply_memory_locked(replies) - replies->charged_replies + CHARGE_STEP <=
           2 * CHARGE_STEP);
    audit_phase(replies);
    output_audit(&replies->output);
}
