/* transport.c - see transport.h. */
#include "server/mail/transport.h"

#include "common/memory.h"

/* Sends a list that is no longer the outbox's: what is staged meanwhile, by unsent_forward for
 * one, waits for the next flush as it must. */
static void send_items(struct outbox *outbox, struct outbox_item *item, struct transport *transport)
{
    while (item != NULL) {
        struct outbox_item *next = item->next;
        enum message_kind kind = item->message.kind;
        u64 call = item->message.call;
        if (outbox->leaves != NULL)
            outbox->leaves(outbox->context, &item->message);
        bool sent = transport->ops->send(transport, &item->message);
        memory_free(item);
        if (!sent && kind == MESSAGE_FORWARD && outbox->unsent_forward != NULL)
            outbox->unsent_forward(outbox->context, call);
        item = next;
    }
}

void outbox_send_early(struct outbox *outbox, struct transport *transport)
{
    struct outbox_item *early = outbox->first_early;
    outbox->first_early = outbox->last_early = NULL;
    send_items(outbox, early, transport);
}

void outbox_send_all(struct outbox *outbox, struct transport *transport)
{
    struct outbox_item *others = outbox->first;
    outbox->first = outbox->last = NULL;
    outbox_send_early(outbox, transport);
    send_items(outbox, others, transport);
}
