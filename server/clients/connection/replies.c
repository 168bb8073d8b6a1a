/* replies.c - gives slots, and moves their replies to the output. See replies.h. */
#include "common/loans.h"
#include "common/memory.h"
#include "common/sockets.h"
#include "common/value.h"
#include "server/clients/connection/replies_inside.h"

/* Smaller replies are cheap to copy. Larger ones would occupy the server thread for too long. */
enum { DIRECT_SEND_MIN = 16 * 1024, DIRECT_SEND_MAX = 256 * 1024 };

static const char overtaken_text[] =
    "-BUSY this command was refused for lack of a leader, but later ones may have run\r\n";

void replies_init(struct replies *replies, int fd, struct account *account, u64 own_bytes)
{
    *replies = (struct replies){.account = account,
                                .slots = replies->built_in,
                                .capacity = SLOTS_BUILT_IN,
                                .input_bytes = own_bytes,
                                .fd = fd,
                                .protocol = 2};
    for (u32 i = 0; i < LANE_COUNT; i++)
        replies->lanes[i].guess_bytes = (u32)(account->output_max / GUESS_DIVISOR);
    mutex_init(&replies->lock);
    replies_charge_locked(replies, 0);
    atomic_fetch_add_explicit(&account->input_memory, own_bytes, memory_order_relaxed);
    atomic_fetch_add_explicit(&account->connections, 1, memory_order_relaxed);
}

void replies_deinit(struct replies *replies)
{
    ASSERT(replies->phase == PHASE_CLOSED);
    replies_audit_locked(replies);
    account_add(replies->account, -replies->charged);
    atomic_fetch_sub_explicit(&replies->account->reply_memory, replies->charged_replies,
                              memory_order_relaxed);
    for (u64 n = replies->first; n != replies->end; n++)
        memory_free(slot_at(replies, n)->bytes);
    if (replies->slots != replies->built_in)
        memory_free(replies->slots);
    output_deinit(&replies->output);
    buffer_deinit(&replies->watched.keys);
    memory_free(replies->name);
    gateway_lane_destroy(replies->gateway);
    mutex_deinit(&replies->lock);
}

static void raise_effect_locked(struct replies *replies, enum pipeline_effect effect)
{
    if (atomic_load_explicit(&replies->effect, memory_order_relaxed) < effect)
        atomic_store_explicit(&replies->effect, effect, memory_order_relaxed);
}

/* ---- giving slots ---- */

static void grow_ring_locked(struct replies *replies, u32 more)
{
    u32 capacity = replies->capacity;
    while (capacity < replies->end - replies->first + more)
        capacity *= 2;
    if (capacity == replies->capacity)
        return;
    struct slot *slots = memory_alloc_zero(capacity, sizeof(*slots));
    for (u64 n = replies->first; n != replies->end; n++)
        slots[n & (capacity - 1)] = *slot_at(replies, n);
    if (replies->slots != replies->built_in)
        memory_free(replies->slots);
    replies->slots = slots;
    replies->capacity = capacity;
}

static u64 give_local_slot_locked(struct replies *replies, enum slot_state state, bool muted)
{
    grow_ring_locked(replies, 1);
    *slot_at(replies, replies->end) = (struct slot){.state = state, .muted = muted};
    return replies->end++;
}

u32 replies_give_slots(struct replies *replies, struct command *first,
                       const struct continuation *then, u32 argument, bool muted)
{
    u32 count = 0;
    for (const struct command *command = first; command != NULL; command = command->next)
        count++;
    mutex_lock(&replies->lock);
    grow_ring_locked(replies, count);
    for (struct command *command = first; command != NULL; command = command->next) {
        enum command_class class = command->logged_read ? COMMAND_READ : command->class;
        command->slot = replies->end++;
        ordering_submit(&replies->ordering, command);
        struct slot *slot = slot_at(replies, command->slot);
        *slot =
            (struct slot){.then = then,
                          .argument = argument,
                          .state = SLOT_IN_FLIGHT,
                          .class = class,
                          .reply_kind = class == COMMAND_READ ? REPLY_DATA : command->reply_kind,
                          .logged_read = command->logged_read,
                          .local_read = command->is_local_read,
                          .muted = muted,
                          .patient = command->is_patient,
                          .expected_bytes = command->answer_size,
                          .command_bytes = COMMAND_SIZE + command->body.size,
                          .given_ms = (u32)(command->arrived_ns / NS_PER_MS)};
        replies->flying_bytes += slot->command_bytes;
        replies->lanes[slot_lane(slot)].awaited += slot->reply_kind != REPLY_SHORT;
    }
    if (replies->ordering.writes > 0)
        raise_effect_locked(replies, EFFECT_SUBMITTED);
    if (replies->gateway != NULL)
        replies->gateway->unslotted = 0;
    replies_unlock(replies);
    return count;
}

/* ---- from slots to the output ---- */

void replies_store_locked(struct replies *replies, struct slot *slot, const void *bytes,
                          size_t size)
{
    if (size == 0)
        return;
    slot->bytes = memory_alloc(size);
    memcpy(slot->bytes, bytes, size);
    slot->size = size;
    replies->stored_bytes += size;
}

/* The caller owns the bytes. */
static u8 *take_bytes_locked(struct replies *replies, struct slot *slot)
{
    u8 *bytes = slot->bytes;
    replies->stored_bytes -= slot->size;
    slot->bytes = NULL;
    slot->size = 0;
    return bytes;
}

static void append_reply_locked(struct replies *replies, const u8 *reply, size_t size)
{
    if (replies->gateway != NULL && size > 0)
        replies_frame_locked(replies, size);
    output_append(&replies->output, reply, size);
}

static void advance_locked(struct replies *replies)
{
    while (replies->first != replies->end) {
        struct slot *slot = slot_at(replies, replies->first);
        if (slot->state != SLOT_REPLIED || slot->refused || slot->revision != 0)
            return;
        if (slot->size > 0) {
            append_reply_locked(replies, slot->bytes, slot->size);
            memory_free(take_bytes_locked(replies, slot));
        }
        replies->first++;
        if (replies->gateway != NULL)
            replies_send_trailers_locked(replies);
    }
    if (replies->slots != replies->built_in) {
        memory_free(replies->slots);
        replies->slots = replies->built_in;
        replies->capacity = SLOTS_BUILT_IN;
    }
}

/* A large reply to a lone read is offered to the socket at once, which saves a hand-off to the
 * port, and often a copy. A flush still follows, and notices any error. */
static bool may_send_directly_locked(const struct replies *replies, const struct slot *slot,
                                     size_t size)
{
    if (size < DIRECT_SEND_MIN || size > DIRECT_SEND_MAX || replies->first + 1 != replies->end ||
        !slot_is_unlogged_read(slot) || replies->output.size > 0)
        return false;
    return replies->tls == NULL && !replies->account->port_sends && !replies->is_tracked &&
           replies->loss == 0 && replies->refusals.reason == 0 && replies->fd >= 0;
}

/* Takes the result of a direct send, and returns the bytes sent. */
static size_t count_sent_locked(struct replies *replies, ssize_t sent)
{
    if (sent <= 0)
        return 0;
    replies->sent += (u64)sent;
    atomic_fetch_add_explicit(&replies->account->output_bytes, (u64)sent, memory_order_relaxed);
    return (size_t)sent;
}

/* Moves the reply of the first slot to the output, with as few copies as it allows. */
static void output_reply_locked(struct replies *replies, const struct slot *slot,
                                const struct slot_reply *reply)
{
    struct output *output = &replies->output;
    size_t lent_bytes = reply->loans != nullptr ? reply->loans->bytes : 0;
    bool is_direct = may_send_directly_locked(replies, slot, reply->size + lent_bytes);
    if (replies->gateway != nullptr)
        replies_frame_locked(replies, reply->size + lent_bytes);
    if (reply->loans != nullptr) {
        output_append_lent(output, reply->value, reply->size, reply->loans);
        if (is_direct)
            (void)count_sent_locked(replies, output_send(output, replies->fd));
    } else if (is_direct) {
        size_t sent =
            count_sent_locked(replies, sockets_send(replies->fd, reply->value, reply->size));
        output_append(output, reply->value + sent, reply->size - sent);
    } else if (reply->spare != nullptr && reply->size > OUTPUT_PIECE_MAX) {
        output_append_taken(output, reply->spare);
    } else {
        output_append(output, reply->value, reply->size);
    }
}

static void count_if_error(const struct replies *replies, const struct slot_reply *reply)
{
    if (reply->size > 0 && reply->value[0] == '-')
        error_counts_add(&replies->account->errors, reply->value, reply->size);
}

void replies_settle_locked(struct replies *replies, u64 number, const struct slot_reply *reply)
{
    struct slot *slot = slot_at(replies, number);
    ASSERT(slot->state == SLOT_TAKEN);
    slot->state = SLOT_REPLIED;
    count_if_error(replies, reply);
    size_t size = slot->muted ? 0 : reply->size;
    struct refusals *refusals = &replies->refusals;
    if (reply->outcome.failed &&
        (replies->gateway != NULL ? replies_is_passing_failure(slot, reply->outcome)
                                  : size > 0 && failure_is_refusal(reply->outcome.why))) {
        slot->refused = true;
        refusals->count++;
        replies_begin_refusing(replies, reply->outcome.why);
    } else if (slot->command_bytes > 0 && slot->class == COMMAND_WRITE) {
        refusals->executed_end = u64_max(refusals->executed_end, number + 1);
        if (reply->size > 0 || slot->muted) /* else a pop has found nothing */
            raise_effect_locked(replies, EFFECT_DONE);
    }
    if (number == replies->first && !slot->refused && slot->revision == 0) {
        if (size > 0)
            output_reply_locked(replies, slot, reply);
    } else {
        ASSERT(reply->loans == nullptr);
        replies_store_locked(replies, slot, reply->value, size);
    }
    advance_locked(replies);
}

bool replies_refusal_is_due(struct replies *replies)
{
    if (!replies_refuse_pipeline(replies, NULL) || replies->ending >= END_REFUSED)
        return false;
    mutex_lock(&replies->lock);
    /* A lane's writes in flight need no reply: its next attachment learns their outcome. */
    bool is_due = replies->refusals.count > 0 &&
                  (replies->ordering.writes == 0 || replies->gateway != NULL) &&
                  replies->completed == 0 && slot_at(replies, replies->first)->refused;
    mutex_unlock(&replies->lock);
    return is_due;
}

void replies_release_refusal(struct replies *replies, const char *error)
{
    mutex_lock(&replies->lock);
    struct slot *slot = slot_at(replies, replies->first);
    slot->refused = false;
    replies->refusals.count--;
    if (replies->refusals.executed_end > replies->first)
        error = overtaken_text;
    if (error != NULL) {
        memory_free(take_bytes_locked(replies, slot));
        replies_store_locked(replies, slot, error, strlen(error));
    }
    advance_locked(replies);
    replies_unlock(replies);
}

/* ---- the port's replies ---- */

void replies_put_local(struct replies *replies, const struct slot_reply *reply, bool muted)
{
    if (replies->gateway != NULL && !reply->outcome.failed)
        replies->gateway->has_error = reply->size > 0 && reply->value[0] == '-';
    mutex_lock(&replies->lock);
    if (replies->first != replies->end || reply->outcome.failed) {
        replies_settle_locked(replies, give_local_slot_locked(replies, SLOT_TAKEN, muted), reply);
    } else {
        count_if_error(replies, reply);
        append_reply_locked(replies, reply->value, muted ? 0 : reply->size);
    }
    replies_unlock(replies);
}

static void hand_to_port_locked(struct replies *replies, u64 number, struct slot *copy)
{
    struct slot *slot = slot_at(replies, number);
    *copy = *slot;
    copy->bytes = take_bytes_locked(replies, slot);
    slot->state = SLOT_TAKEN;
}

bool replies_take_completed(struct replies *replies, u64 *number, struct slot *slot)
{
    mutex_lock(&replies->lock);
    bool found = replies->completed > 0;
    if (found) {
        for (*number = replies->first; slot_at(replies, *number)->state != SLOT_COMPLETED;)
            ++*number;
        hand_to_port_locked(replies, *number, slot);
        replies->completed--;
    }
    replies_unlock(replies);
    return found;
}

void replies_put_publish(struct replies *replies, const struct buffer *message, bool muted)
{
    mutex_lock(&replies->lock);
    u64 number = give_local_slot_locked(replies, SLOT_PUBLISH, muted);
    replies_store_locked(replies, slot_at(replies, number), message->data, message->size);
    replies->publishes++;
    replies_unlock(replies);
}

/* The first slot that holds up later messages, or the end. */
static u64 find_unfinished_locked(const struct replies *replies)
{
    u64 number = replies->first + replies->published;
    for (; number != replies->end; number++) {
        const struct slot *slot = slot_at(replies, number);
        if (slot->state != SLOT_REPLIED || slot->refused || slot->revision != 0)
            break;
    }
    return number;
}

bool replies_may_publish(struct replies *replies)
{
    mutex_lock(&replies->lock);
    bool may = replies->publishes == 0 && find_unfinished_locked(replies) == replies->end;
    mutex_unlock(&replies->lock);
    return may;
}

bool replies_take_publish(struct replies *replies, u64 *number, struct slot *slot)
{
    mutex_lock(&replies->lock);
    *number = find_unfinished_locked(replies);
    bool found = *number != replies->end && slot_at(replies, *number)->state == SLOT_PUBLISH;
    if (found) {
        hand_to_port_locked(replies, *number, slot);
        replies->publishes--;
    }
    replies_unlock(replies);
    return found;
}

void replies_settle(struct replies *replies, u64 number, const struct slot_reply *reply)
{
    mutex_lock(&replies->lock);
    replies_settle_locked(replies, number, reply);
    replies_unlock(replies);
}

/* ---- replies that wait for receipts (publishing.h) ---- */

static void await_receipts_locked(struct replies *replies, u64 number, struct published published)
{
    struct slot *slot = slot_at(replies, number);
    ASSERT(slot->state == SLOT_TAKEN);
    slot->state = SLOT_PUBLISHED;
    slot->batch = published.batch;
    slot->peers = published.peers;
    slot->argument = published.receivers;
    slot->repeats = 0;
    replies->published = (u16)(number + 1 - replies->first);
}

void replies_await_receipts(struct replies *replies, u64 number, struct published published)
{
    mutex_lock(&replies->lock);
    await_receipts_locked(replies, number, published);
    replies_unlock(replies);
}

void replies_put_published(struct replies *replies, struct published published, bool muted)
{
    mutex_lock(&replies->lock);
    struct slot *last = replies->first != replies->end ? slot_at(replies, replies->end - 1) : NULL;
    if (last != NULL && last->state == SLOT_PUBLISHED && last->batch == published.batch &&
        last->peers == published.peers && last->argument == published.receivers &&
        last->muted == muted && last->repeats < REPEATS_MAX)
        last->repeats++;
    else
        await_receipts_locked(replies, give_local_slot_locked(replies, SLOT_TAKEN, muted),
                              published);
    replies_unlock(replies);
}

/* The `published` slots have their replies or wait for receipts, so the first of them waits. */
bool replies_confirm_publishes(struct replies *replies,
                               bool (*is_complete)(const void *context, u64 batch, u32 peers),
                               const void *context, bool *waits)
{
    bool any = false;
    mutex_lock(&replies->lock);
    const u64 end = replies->first + replies->published;
    for (; replies->first < end; any = true) {
        struct slot *slot = slot_at(replies, replies->first);
        ASSERT(slot->state == SLOT_PUBLISHED);
        if (!is_complete(context, slot->batch, slot->peers))
            break;
        u8 text[(REPEATS_MAX + 1) * (1 + VALUE_NUMBER_SIZE + 2)];
        text[0] = ':';
        size_t size = 1 + value_format_number(slot->argument, text + 1);
        text[size++] = '\r';
        text[size++] = '\n';
        for (u32 i = 1; i <= slot->repeats; i++)
            memcpy(text + i * size, text, size);
        size *= slot->repeats + 1;
        *slot = (struct slot){.state = SLOT_TAKEN, .muted = slot->muted};
        replies_settle_locked(replies, replies->first,
                              &(struct slot_reply){.value = text, .size = size});
    }
    *waits = replies->first < end;
    replies->published = *waits ? (u16)(end - replies->first) : 0;
    replies_unlock(replies);
    return any;
}

/* ---- deferred reads ---- */

u64 replies_room_for_deferred(struct replies *replies)
{
    mutex_lock(&replies->lock);
    u64 max = account_output_max(replies->account);
    u64 unsent = replies->output.size - replies->output.pushed;
    u32 deferred = replies->deferrals.count;
    bool is_due = deferred > 0 && deferred == replies->ordering.reads &&
                  slot_at(replies, replies->first)->state == SLOT_DEFERRED && unsent <= max / 2;
    mutex_unlock(&replies->lock);
    return is_due ? max - unsent : 0;
}

bool replies_peek_deferred(struct replies *replies, u64 *number, struct slot *slot)
{
    mutex_lock(&replies->lock);
    bool found = replies->deferrals.count > 0;
    if (found) {
        *number = u64_max(replies->deferrals.from, replies->first);
        while (slot_at(replies, *number)->state != SLOT_DEFERRED)
            ++*number;
        *slot = *slot_at(replies, *number);
    }
    mutex_unlock(&replies->lock);
    return found;
}

void replies_retry_deferred(struct replies *replies, u64 number)
{
    mutex_lock(&replies->lock);
    struct slot *slot = slot_at(replies, number);
    memory_free(take_bytes_locked(replies, slot));
    slot->state = SLOT_IN_FLIGHT;
    replies->flying_bytes += slot->command_bytes;
    replies->lanes[LANE_READS].awaited++;
    replies->deferrals.count--;
    replies->deferrals.from = number + 1;
    replies_unlock(replies);
}

/* ---- replies that wait for invalidations (tracking.h) ---- */

void replies_hold(struct replies *replies, u64 number, u64 revision)
{
    mutex_lock(&replies->lock);
    if (replies->is_tracked && number >= replies->first && !slot_at(replies, number)->given_up)
        slot_at(replies, number)->revision = revision;
    replies_unlock(replies);
}

u64 replies_first_slot(struct replies *replies, u64 *revision)
{
    mutex_lock(&replies->lock);
    u64 first = replies->first;
    *revision = first != replies->end ? slot_at(replies, first)->revision : 0;
    mutex_unlock(&replies->lock);
    return first;
}

void replies_release_first(struct replies *replies)
{
    mutex_lock(&replies->lock);
    slot_at(replies, replies->first)->revision = 0;
    advance_locked(replies);
    replies_unlock(replies);
}

bool replies_find_write(struct replies *replies, u64 revision, u64 *number)
{
    bool found = false;
    mutex_lock(&replies->lock);
    for (u64 n = replies->first; n != replies->end && !found; n++) {
        const struct slot *slot = slot_at(replies, n);
        found = slot->revision == revision && slot->class == COMMAND_WRITE;
        *number = n;
    }
    mutex_unlock(&replies->lock);
    return found;
}
