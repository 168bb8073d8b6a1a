/* message_order.c - see message_order.h. */
#include "server/clients/push/message_order.h"

static bool is_logged(const struct publication *message)
{
    return message->kind == PUBLICATION_SINGLE && message->index != 0;
}

static struct publication *take_first(struct publication_queue *queue)
{
    struct publication *first = queue->first;
    queue->first = first->next;
    if (queue->first == nullptr)
        queue->last = nullptr;
    queue->bytes -= publication_weight(first);
    first->next = nullptr;
    return first;
}

void message_order_deinit(struct message_order *order)
{
    while (order->direct.first != nullptr)
        publication_destroy(take_first(&order->direct));
    while (order->logged.first != nullptr)
        publication_destroy(take_first(&order->logged));
}

bool message_order_passes(const struct message_order *order, const struct publication *message)
{
    return message_order_bytes(order) == 0 &&
           (is_logged(message) || message->index <= order->settled_index);
}

void message_order_put(struct message_order *order, struct publication *message, u64 now_ns)
{
    ASSERT(message->kind == PUBLICATION_SINGLE || message->kind == PUBLICATION_BATCH);
    struct publication_queue *queue = is_logged(message) ? &order->logged : &order->direct;
    message->next = nullptr;
    message->held_ns = now_ns;
    *(queue->last != nullptr ? &queue->last->next : &queue->first) = message;
    queue->last = message;
    queue->bytes += publication_weight(message);
}

struct publication *message_order_take(struct message_order *order, u64 now_ns, u64 timeout_ns)
{
    const struct publication *logged = order->logged.first;
    const struct publication *direct = order->direct.first;
    if (logged != nullptr && (direct == nullptr || logged->index <= direct->index))
        return take_first(&order->logged);
    if (direct == nullptr)
        return nullptr;
    if (direct->index > order->settled_index) {
        bool is_lagging = order->settled_index < order->excused_index;
        if (!is_lagging && now_ns < direct->held_ns + timeout_ns)
            return nullptr;
        order->excused_index = u64_max(order->excused_index, direct->index);
    }
    return take_first(&order->direct);
}
