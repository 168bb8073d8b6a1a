/* queue.c - finds the anomalies of one queue; collection.h defines them. */
#include <stdlib.h>

#include "common/memory.h"
#include "tools/lib/history/collection_tally.h"

struct queue {
    struct tally *tally;
    struct slice slice;
    const struct operation *drain; /* the receive that ends it; NULL: none has finished */
    size_t unknown_receives;
};

/* NULL for a receive that returned none. */
static const struct text *message_of(const struct operation *operation)
{
    return operation->kind == COLLECTION_READ ? operation->out : operation->value;
}

static struct item *item_of(const struct queue *queue, const struct operation *operation)
{
    return &queue->tally->items[message_of(operation)->id];
}

static bool is_unknown_receive(const struct operation *operation)
{
    return operation->kind == COLLECTION_READ && operation->status == OPERATION_UNKNOWN;
}

/* Shows everything that happened to the message, and to `other` if there is one. */
static void explain(struct queue *queue, enum flaw flaw, const struct text *message,
                    const struct text *other, const char *conclusion)
{
    if (queue->tally->examples[flaw].size != 0)
        return;
    struct slice shown = {memory_alloc_zero(queue->slice.count, sizeof(*shown.operations)), 0};
    for (size_t i = 0; i < queue->slice.count; i++) {
        const struct operation *operation = queue->slice.operations[i];
        const struct text *its = message_of(operation);
        if (operation == queue->drain || (its != nullptr && (its == message || its == other)))
            shown.operations[shown.count++] = operation;
    }
    tally_explain(queue->tally, flaw, message, shown, conclusion);
    memory_free(shown.operations);
}

/* ---- what happened to each message ---- */

static void note_message(struct queue *queue, const struct operation *operation)
{
    struct item *item = item_of(queue, operation);
    if (operation->kind == COLLECTION_READ) {
        item_note_read(item, operation);
        item->reads++;
    } else if (operation->kind == COLLECTION_ADD) {
        if (item->add != nullptr && item->add->status != OPERATION_FAIL &&
            operation->status != OPERATION_FAIL && queue->tally->resent == nullptr)
            queue->tally->resent = operation;
        item_note_add(item, operation);
    } else if (operation->status == OPERATION_OK) {
        item->is_acknowledged = true;
        item->acknowledgements++;
        if (item->confirmation == nullptr || operation->t1 < item->confirmation->t1)
            item->confirmation = operation;
    } else {
        item->is_acknowledged |= operation->status == OPERATION_UNKNOWN;
    }
}

static void note_operations(struct queue *queue)
{
    u64 interrupted_t0 = UINT64_MAX; /* of the first drain of unknown outcome */
    for (size_t i = 0; i < queue->slice.count; i++) {
        const struct operation *operation = queue->slice.operations[i];
        if (message_of(operation) != nullptr)
            note_message(queue, operation);
        if (is_unknown_receive(operation) && operation->final)
            interrupted_t0 = u64_min(interrupted_t0, operation->t0);
        queue->unknown_receives += is_unknown_receive(operation);
        if (operation->kind != COLLECTION_READ || operation->status != OPERATION_OK)
            continue;
        if (operation->out == nullptr && operation->final)
            queue->drain = operation;
        if (operation->out != nullptr && queue->drain != nullptr &&
            queue->drain->t1 < operation->t0)
            queue->drain = nullptr;
    }
    if (queue->drain != nullptr && interrupted_t0 <= queue->drain->t1)
        queue->drain = nullptr;
}

/* ---- losses ---- */

static void check_losses(struct queue *queue)
{
    struct tally *tally = queue->tally;
    const struct operation *unreceived = nullptr, *unacknowledged = nullptr;
    size_t missing = 0;
    for (size_t i = 0; i < queue->slice.count; i++) {
        const struct operation *send = queue->slice.operations[i];
        if (send->kind != COLLECTION_ADD || send->status != OPERATION_OK)
            continue;
        const struct item *item = item_of(queue, send);
        tally->confirmed++;
        if (item->reads > 0 && (item->is_acknowledged || !tally->has_acknowledgements))
            continue;
        if (queue->drain == nullptr || send->t1 >= queue->drain->t0) {
            tally->undecided++;
            continue;
        }
        missing++;
        const struct operation **example = item->reads == 0 ? &unreceived : &unacknowledged;
        *example = *example == nullptr ? send : *example;
    }
    size_t excused = tally->has_acknowledgements ? 0 : u64_min(missing, queue->unknown_receives);
    tally->excused_lost += excused;
    tally->flaws[FLAW_LOST] += missing - excused;
    if (missing > excused && unreceived != nullptr)
        explain(queue, FLAW_LOST, unreceived->value, nullptr,
                excused == 0 ? "It was confirmed, but no client received it."
                             : "It was confirmed, but no client received it. More messages are "
                               "missing than the receives of unknown outcome can have taken.");
    else if (missing > excused && unacknowledged != nullptr)
        explain(queue, FLAW_LOST, unacknowledged->value, nullptr,
                "It was received, but neither acknowledged nor delivered again.");
}

/* ---- unexpected messages and duplicates ---- */

static const char *why_duplicate(const struct item *item, bool has_acknowledgements)
{
    if (item->reads < 2)
        return nullptr;
    if (!has_acknowledgements)
        return "It was received more than once.";
    if (item->confirmation != nullptr && item->confirmation->t1 < item->last_read->t0)
        return "It was received again after its acknowledgement was confirmed.";
    return item->acknowledgements > 1 ? "It was received and acknowledged twice." : nullptr;
}

static void check_receives(struct queue *queue)
{
    for (size_t i = 0; i < queue->slice.count; i++) {
        const struct operation *receive = queue->slice.operations[i];
        if (receive->out == nullptr || item_of(queue, receive)->first_read != receive)
            continue;
        const struct item *item = item_of(queue, receive);
        const char *why = item_why_unexpected(item);
        if (why != nullptr) {
            queue->tally->flaws[FLAW_UNEXPECTED]++;
            explain(queue, FLAW_UNEXPECTED, receive->out, nullptr, why);
        }
        why = why_duplicate(item, queue->tally->has_acknowledgements);
        if (why != nullptr) {
            queue->tally->flaws[FLAW_DUPLICATE]++;
            explain(queue, FLAW_DUPLICATE, receive->out, nullptr, why);
        }
    }
}

/* ---- order ---- */

/* The send of a message that was received, with the receive of another. */
struct pair {
    const struct operation *send;
    const struct operation *receive;
    u64 client; /* these two repeat the send's, so that sorting and searching need not read it */
    u64 t0;
};

static int compare_sends(const void *left, const void *right)
{
    const struct pair *a = left, *b = right;
    if (a->client != b->client)
        return a->client < b->client ? -1 : 1;
    return (a->t0 > b->t0) - (a->t0 < b->t0);
}

static int compare_receives(const void *left, const void *right)
{
    const struct pair *a = left, *b = right;
    if (a->receive->t1 != b->receive->t1)
        return a->receive->t1 < b->receive->t1 ? -1 : 1;
    return compare_sends(a, b);
}

/* Sorts the sends by client and time. Each gets the first receive to end among those of its own
 * message and its client's later ones. Returns their number. */
static size_t pairs_fill(const struct queue *queue, struct pair *pairs)
{
    size_t count = 0;
    for (size_t i = 0; i < queue->slice.count; i++) {
        const struct operation *send = queue->slice.operations[i];
        if (send->kind == COLLECTION_ADD && send->status != OPERATION_FAIL &&
            item_of(queue, send)->reads > 0)
            pairs[count++] =
                (struct pair){send, item_of(queue, send)->first_reply, send->client, send->t0};
    }
    qsort(pairs, count, sizeof(*pairs), compare_sends);
    for (size_t i = count; i-- > 1;)
        if (pairs[i - 1].client == pairs[i].client &&
            pairs[i].receive->t1 < pairs[i - 1].receive->t1)
            pairs[i - 1].receive = pairs[i].receive;
    return count;
}

static bool begins_by_the_end_of(const struct pair *pair, const struct operation *send)
{
    return pair->client == send->client && pair->t0 <= send->t1;
}

/* Finds the client's first send after the end of this one; otherwise another client's, or `count`.
 * It is usually the next, so the steps double before they halve. */
static size_t pairs_find_later(const struct pair *pairs, size_t count, size_t at)
{
    const struct operation *send = pairs[at].send;
    size_t low = at + 1, high = low;
    for (size_t step = 1; high < count && begins_by_the_end_of(&pairs[high], send); step *= 2) {
        low = high + 1;
        high = u64_min(high + step, count);
    }
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (begins_by_the_end_of(&pairs[middle], send))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Keeps the sends that were overtaken, each with the first receive that overtook it. */
static size_t pairs_keep_overtaken(const struct queue *queue, struct pair *pairs, size_t count)
{
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        const struct operation *send = pairs[i].send;
        size_t later = pairs_find_later(pairs, count, i);
        if (send->status == OPERATION_OK && later < count && pairs[later].client == send->client &&
            pairs[later].receive->t1 < item_of(queue, send)->first_read->t0) {
            pairs[kept] = pairs[i];
            pairs[kept++].receive = pairs[later].receive;
        }
    }
    return kept;
}

/* A receive of unknown outcome may have been a message's first, if it began before the message was
 * overtaken. Giving such receives to the earliest cases excuses as many as possible. */
static void check_order(struct queue *queue)
{
    struct pair *pairs = memory_alloc_zero(queue->slice.count, sizeof(*pairs));
    size_t count = pairs_keep_overtaken(queue, pairs, pairs_fill(queue, pairs));
    qsort(pairs, count, sizeof(*pairs), compare_receives);
    size_t next = 0, excuses = 0;
    for (size_t i = 0; i < count; i++) {
        while (next < queue->slice.count &&
               queue->slice.operations[next]->t0 <= pairs[i].receive->t1)
            excuses += is_unknown_receive(queue->slice.operations[next++]);
        if (excuses > 0) {
            excuses--;
            queue->tally->excused_order++;
            continue;
        }
        queue->tally->flaws[FLAW_REORDERED]++;
        explain(queue, FLAW_REORDERED, pairs[i].send->value, pairs[i].receive->out,
                "It was confirmed before its sender sent the other message, but the other was "
                "received first.");
    }
    memory_free(pairs);
}

void queue_check(struct tally *tally, struct slice slice)
{
    struct queue queue = {.tally = tally, .slice = slice};
    note_operations(&queue);
    check_losses(&queue);
    check_receives(&queue);
    check_order(&queue);
    for (size_t i = 0; i < slice.count; i++)
        if (message_of(slice.operations[i]) != nullptr)
            *item_of(&queue, slice.operations[i]) = (struct item){};
}
