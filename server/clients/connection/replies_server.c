/* replies_server.c - ends the commands in flight: with the server's replies, or without them during
 * a stall. See replies.h. */
#include "common/clock.h"
#include "common/loans.h"
#include "common/value.h"
#include "server/clients/connection/replies_inside.h"

enum {
    SMALL_REPLY = 1024,   /* always kept: SLOTS_MAX of them are harmless */
    OUTPUT_OVERSHOOT = 2, /* the replies in flight may make the output this multiple of its limit */
    SHARE_BYTES_MIN = 64 * 1024
};

static const char overflow_text[] =
    "-BUSY unread replies exceed clients-memory-bytes; the read was not answered\r\n";

/* ---- the end of a flight ---- */

static void note_reply_size_locked(struct replies *replies, const struct slot *slot, size_t size)
{
    struct replies_lane *lane = &replies->lanes[slot_lane(slot)];
    lane->awaited--;
    if (replies->wait == WAIT_OUTPUT && lane->guess_bytes > replies_guess_min_locked(replies, lane))
        lane->guess_bytes -= lane->guess_bytes / 8;
    lane->guess_bytes = (u32)u64_max(size, lane->guess_bytes);
    u32 recent_bytes = atomic_load_explicit(&lane->recent_bytes, memory_order_relaxed);
    atomic_store_explicit(&lane->recent_bytes, (u32)u64_max(size, recent_bytes / 2),
                          memory_order_relaxed);
    if (slot->reply_kind == REPLY_POPPED)
        replies->popped_bytes += size;
}

/* Whether the failure says that the cluster makes no progress. */
static bool is_outage(struct command_outcome outcome)
{
    return outcome.failed && (failure_is_refusal(outcome.why) || !failure_is_definite(outcome.why));
}

/* open_windows_locked must follow. */
static void land_locked(struct replies *replies, struct slot *slot, size_t size,
                        struct command_outcome outcome)
{
    ASSERT(slot->state == SLOT_IN_FLIGHT);
    slot->state = SLOT_TAKEN;
    ordering_complete(&replies->ordering, slot->class, slot->logged_read);
    if (slot->local_read)
        replies->ordering.local_reads--;
    slot->local_read = false;
    replies->flying_bytes -= slot->command_bytes;
    if (slot->class != COMMAND_READ && slot->class != COMMAND_WRITE)
        return;
    struct replies_lane *lane = &replies->lanes[slot_lane(slot)];
    if (is_outage(outcome))
        lane->failed++;
    else
        lane->succeeded++;
    lane->done_bytes += (u64)slot->command_bytes + slot->expected_bytes;
    if (slot->reply_kind != REPLY_SHORT)
        note_reply_size_locked(replies, slot, size);
}

/* The account comes first, so that the commands which enter the window see it. */
static void open_windows_locked(struct replies *replies)
{
    replies_charge_locked(replies, CHARGE_STEP);
    for (u32 i = 0; i < LANE_COUNT; i++) {
        struct replies_lane *lane = &replies->lanes[i];
        struct lane_totals *totals = &replies->account->done[i];
        if (lane->done_bytes == 0)
            continue;
        atomic_fetch_add(&totals->bytes, lane->done_bytes);
        atomic_fetch_add(&totals->succeeded, lane->succeeded);
        if (lane->failed > 0)
            atomic_fetch_add(&totals->failed, lane->failed);
        lane->done_bytes = lane->succeeded = lane->failed = 0;
    }
}

/* The slot that the server replies to, now taken; NULL: its reply is not wanted any more. */
static struct slot *replied_slot_locked(struct replies *replies, u64 number, size_t size,
                                        struct command_outcome outcome)
{
    ASSERT(number < replies->end);
    if (number < replies->first || slot_at(replies, number)->given_up)
        return NULL;
    struct slot *slot = slot_at(replies, number);
    land_locked(replies, slot, size, outcome);
    return replies->phase == PHASE_CLOSED ? NULL : slot;
}

/* ---- replies that do not fit ---- */

static bool is_over_its_share_locked(const struct replies *replies)
{
    return account_is_exceeded(replies->account) &&
           replies_memory_locked(replies) > account_share(replies->account, SHARE_BYTES_MIN);
}

/* Whether a reply that cannot be deferred must be dropped. Popped data has only moved in memory. */
static bool overflows_locked(const struct replies *replies, const struct slot *slot, size_t size)
{
    return size > SMALL_REPLY && slot->reply_kind != REPLY_POPPED && !slot_is_unlogged_read(slot) &&
           is_over_its_share_locked(replies);
}

/* A read gets a definite error. A write's outcome cannot be replaced, so its connection ends. */
static void settle_overflow_locked(struct replies *replies, u64 number)
{
    if (slot_at(replies, number)->class != COMMAND_READ)
        replies->loss = SENT_LAST;
    const struct slot_reply error = {.value = (const u8 *)overflow_text,
                                     .size = strlen(overflow_text)};
    replies_settle_locked(replies, number, &error);
}

static bool must_defer_locked(const struct replies *replies, u64 number, size_t size)
{
    const struct deferrals *deferrals = &replies->deferrals;
    if (deferrals->count > 0 && number >= deferrals->from)
        return true;
    /* A read must not see a later state than a read that follows it. */
    if (size <= SMALL_REPLY || number < deferrals->kept_end)
        return false;
    if (account_needs_grant(replies->account, size) &&
        !account_has_granted(replies->account, replies, size))
        return true;
    u64 max = account_output_max(replies->account);
    u64 ahead = replies_unsent_locked(replies);
    if (number == replies->first)
        ahead -= replies->stored_bytes;
    return ahead > max / 2 && ahead + size > max * OUTPUT_OVERSHOOT;
}

/* Whether the server has declined a local read, or a linearizable read has overtaken one. */
static bool must_repeat_locked(const struct replies *replies, const struct command *read,
                               size_t size)
{
    return read->is_local_read ? size == 0 : replies->ordering.local_reads > 0;
}

static void defer_locked(struct replies *replies, struct slot *slot, const struct command *read,
                         size_t reply_size)
{
    replies_store_locked(replies, slot, read->body.data, read->body.size);
    slot->state = SLOT_DEFERRED;
    slot->after_write = read->after_write;
    slot->expected_bytes = (u32)reply_size;
    replies->ordering.reads++;
    if (replies->deferrals.count++ == 0 || read->slot < replies->deferrals.from)
        replies->deferrals.from = read->slot;
}

/* ---- replies that are kept ---- */

static void complete_locked(struct replies *replies, struct slot *slot,
                            const struct slot_reply *reply)
{
    replies_store_locked(replies, slot, reply->value, reply->size);
    slot->outcome = reply->outcome;
    slot->state = SLOT_COMPLETED;
    replies->completed++;
}

static void complete_status_locked(struct replies *replies, struct slot *slot,
                                   const struct server_status *status)
{
    complete_locked(replies, slot,
                    &(struct slot_reply){.value = (const u8 *)status, .size = status_size(status)});
}

static void settle_value_locked(struct replies *replies, u64 number, const struct slot_reply *reply)
{
    if (slot_at(replies, number)->muted ||
        reply_is_alike(replies->protocol, reply->value, reply->size)) {
        replies_settle_locked(replies, number, reply);
        return;
    }
    struct buffer converted = {0};
    reply_convert(&converted, replies->protocol, reply->value, reply->size);
    struct slot_reply result = slot_reply_of(&converted, reply->outcome);
    result.spare = &converted;
    replies_settle_locked(replies, number, &result);
    buffer_deinit(&converted);
}

/* Passes a whole value to the slot's continuation, or on to the client. */
static void deliver_locked(struct replies *replies, u64 number, const struct slot_reply *reply)
{
    struct slot *slot = slot_at(replies, number);
    const struct continuation *then = slot->then;
    struct filtered_reply filtered;
    if (then != NULL) {
        bool lacks_status = slot->class == COMMAND_STATUS; /* the value is an error */
        if (lacks_status ? then->status_is_optional : then->resume != NULL) {
            static const struct slot_reply no_status;
            complete_locked(replies, slot, lacks_status ? &no_status : reply);
            return;
        }
        filtered.reply = *reply;
        filtered.reply.spare = nullptr;
        if (then->filter != NULL)
            then->filter(&replies->watched, slot->argument, &filtered);
        reply = &filtered.reply;
    }
    if (overflows_locked(replies, slot, reply->size))
        settle_overflow_locked(replies, number);
    else
        settle_value_locked(replies, number, reply);
}

/* Only the output can refer to blocks. A reply that must wait in its slot, or be changed on its way
 * there, is copied. */
static void deliver_lent_locked(struct replies *replies, u64 number, const struct slot_reply *reply)
{
    const struct slot *slot = slot_at(replies, number);
    ASSERT(slot_is_unlogged_read(slot));
    if (slot->then == nullptr && number == replies->first && slot->revision == 0 &&
        reply_is_alike(replies->protocol, reply->value, reply->size)) {
        replies_settle_locked(replies, number, reply);
        return;
    }
    struct buffer whole = {};
    loans_copy(reply->loans, reply->value, reply->size, &whole);
    const struct slot_reply copy = slot_reply_of(&whole, reply->outcome);
    deliver_locked(replies, number, &copy);
    buffer_deinit(&whole);
}

static void deliver_failure_locked(struct replies *replies, u64 number, enum command_failure why)
{
    struct buffer text = {0};
    const struct slot_reply reply = slot_reply_of_failure(&text, why);
    deliver_locked(replies, number, &reply);
    buffer_deinit(&text);
}

static u32 notice_locked(struct replies *replies)
{
    /* The port sends this reply together with those that it has yet to write. */
    if (replies->publishes > 0)
        return replies_ask_for_port_locked(replies);
    u32 notice = replies->is_dirty ? NOTICE_NONE : NOTICE_DIRTY;
    replies->is_dirty = true;
    if (replies->loss != 0 || replies->refusals.count > 0 || replies->is_tracked ||
        replies->deferrals.count > 0 || replies_wait_is_over_locked(replies) ||
        is_over_its_share_locked(replies))
        notice |= replies_ask_for_port_locked(replies);
    return notice;
}

static bool needs_quorum(const struct command *command)
{
    return command->class == COMMAND_WRITE ||
           (command->class == COMMAND_READ && !command->is_local_read && !command->is_probe);
}

static u32 take_locked(struct replies *replies, const struct command *command,
                       const struct slot_reply *reply, u64 now_ns)
{
    u64 number = command->slot;
    struct slot_reply judged;
    if (replies->gateway != NULL && command->class == COMMAND_WRITE) {
        judged = *reply;
        judged.outcome = replies_lane_outcome_locked(replies, reply);
        reply = &judged;
    }
    size_t size = reply->size + (reply->loans != nullptr ? reply->loans->bytes : 0);
    struct slot *slot = replied_slot_locked(replies, number, size, reply->outcome);
    if (slot == NULL)
        return NOTICE_NONE;
    if (slot_is_unlogged_read(slot)) {
        if (must_repeat_locked(replies, command, size) ||
            must_defer_locked(replies, number, size)) {
            defer_locked(replies, slot, command, size);
            return replies_ask_for_port_locked(replies);
        }
        replies->deferrals.kept_end = u64_max(replies->deferrals.kept_end, number + 1);
    }
    if (command->is_relayed)
        replies->ordering.relayed_ns = u64_max(replies->ordering.relayed_ns, command->wait_round);
    if (reply->outcome.failed) {
        ordering_note_failure(&replies->ordering, slot->class, reply->outcome.why);
    } else if (reply->size > 0 && reply->value[0] != '-') {
        ordering_note_success(&replies->ordering, slot->class, slot->logged_read);
        if (needs_quorum(command))
            replies->quorum_ns = now_ns;
    }
    u32 completed = replies->completed;
    if (reply->loans != nullptr)
        deliver_lent_locked(replies, number, reply);
    else if (value_is_whole(reply->value, reply->size))
        deliver_locked(replies, number, reply);
    else /* another server has sent something that is no value */
        deliver_failure_locked(replies, number, COMMAND_UNKNOWN_OUTCOME);
    return replies->completed != completed ? replies_ask_for_port_locked(replies)
                                           : notice_locked(replies);
}

u32 replies_deliver(struct replies *replies, const struct command *command,
                    const struct slot_reply *reply)
{
    mutex_lock(&replies->lock);
    u32 notice = take_locked(replies, command, reply, clock_monotonic_ns());
    open_windows_locked(replies);
    replies_unlock(replies);
    return notice;
}

u32 replies_deliver_all(struct replies *replies, const struct command *first, const u8 **values,
                        u32 *count)
{
    u32 notice = NOTICE_NONE;
    u64 now_ns = clock_monotonic_ns();
    *count = 0;
    mutex_lock(&replies->lock);
    for (const struct command *command = first; command != NULL && command->owner == first->owner;
         command = command->next) {
        const struct slot_reply reply = {.value = *values, .size = command->answer_size};
        notice |= take_locked(replies, command, &reply, now_ns);
        *values += command->answer_size;
        (*count)++;
    }
    open_windows_locked(replies);
    replies_unlock(replies);
    return notice;
}

u32 replies_deliver_status(struct replies *replies, u64 number, const struct server_status *status)
{
    u32 notice = NOTICE_NONE;
    mutex_lock(&replies->lock);
    struct slot *slot = replied_slot_locked(replies, number, 0, (struct command_outcome){0});
    if (slot != NULL) {
        complete_status_locked(replies, slot, status);
        notice = replies_ask_for_port_locked(replies);
    }
    replies_unlock(replies);
    return notice;
}

/* ---- stalls ---- */

static bool has_timed_out(const struct slot *slot, const struct stall_replies *stall)
{
    if (slot->state != SLOT_IN_FLIGHT || slot->patient)
        return false;
    u64 timeout_ns =
        continuation_is_internal(slot->then) ? stall->internal_timeout_ns : stall->timeout_ns;
    u32 waited_ms = (u32)(stall->now_ns / NS_PER_MS) - slot->given_ms;
    return (slot->class == COMMAND_STATUS || !stall->status_only) &&
           waited_ms >= timeout_ns / NS_PER_MS;
}

static void give_up_locked(struct replies *replies, u64 number, const struct stall_replies *stall)
{
    struct slot *slot = slot_at(replies, number);
    enum command_failure why =
        slot->class == COMMAND_READ ? COMMAND_STALLED : COMMAND_UNKNOWN_OUTCOME;
    slot->given_up = true;
    ordering_note_failure(&replies->ordering, slot->class, why);
    land_locked(replies, slot, 0, outcome_of_failure(why));
    if (slot->class == COMMAND_STATUS)
        complete_status_locked(replies, slot, stall->status);
    else
        deliver_failure_locked(replies, number, why);
}

bool replies_give_up(struct replies *replies, const struct stall_replies *stall)
{
    mutex_lock(&replies->lock);
    u64 flying_bytes = replies->flying_bytes;
    /* `first` advances as slots are settled. */
    for (u64 n = replies->first; n < replies->end; n = u64_max(n + 1, replies->first))
        if (has_timed_out(slot_at(replies, n), stall))
            give_up_locked(replies, n, stall);
    bool has_given_up = replies->flying_bytes != flying_bytes;
    open_windows_locked(replies);
    replies_unlock(replies);
    return has_given_up;
}
