/* message_order.h - holds direct messages until this server has caught up with their publisher.
 *
 * A direct message is faster than the log. Unchecked, it would reach a subscriber before the
 * messages, keyspace notifications and invalidations of a write that its publisher has completed.
 * So from FEATURE_EVICTION on, a batch carries the highest log index that its server has applied or
 * acknowledged. Every server, the sender included, delivers the batch
 *
 *   - after everything that the entries through that index have caused,
 *   - after the batches that arrived before it, and
 *   - before the messages of later entries that arrive after it.
 *
 * A batch waits no longer than a timeout. A server that has let one time out is lagging, and holds
 * no batch until it has reached the index of the previous one. So a server that cannot apply
 * entries delays its messages only once.
 *
 * Rejected: sending every message through the log. PUBLISH then fails in an outage, and socket.io
 * exits on that error.
 *
 * Thread: the port's. No function reads a clock or takes a lock. */
#ifndef MAILRAFT_CLIENTS_MESSAGE_ORDER_H
#define MAILRAFT_CLIENTS_MESSAGE_ORDER_H

#include "server/mail/publications.h"

/* All zeros is the initial state. */
struct message_order {
    struct publication_queue direct; /* by arrival */
    struct publication_queue logged; /* by index; they may have to follow one of `direct` */
    /* The owner sets this. The messages of the entries through this index have been delivered or
     * put, and their notifications and invalidations have been delivered. */
    u64 settled_index;
    u64 excused_index; /* the highest of a batch that was released ahead of `settled_index` */
};

void message_order_deinit(struct message_order *order);

/* Whether the caller may deliver a message at once, instead of putting it. */
bool message_order_passes(const struct message_order *order, const struct publication *message);
/* Takes a single message or a batch over. */
void message_order_put(struct message_order *order, struct publication *message, u64 now_ns);
/* The next one to deliver, which is the caller's; nullptr: none is due. `settled_index` must be up
 * to date, or the server would be taken for lagging. */
[[nodiscard]] struct publication *message_order_take(struct message_order *order, u64 now_ns,
                                                     u64 timeout_ns);

/* The batch that all others wait for; nullptr: there is none. */
static inline const struct publication *message_order_first(const struct message_order *order)
{
    return order->direct.first;
}

static inline u64 message_order_bytes(const struct message_order *order)
{
    return order->direct.bytes + order->logged.bytes;
}

#endif
