/* outbox.c - two lists of staged messages: those that may go before the sync, and all others. */
#include "server/rules/outbox.h"

#include "common/memory.h"

void outbox_init(struct outbox *outbox)
{
    memset(outbox, 0, sizeof(*outbox));
}

void outbox_item_destroy(struct outbox_item *item)
{
    if (item == NULL)
        return;
    message_release(&item->message);
    memory_free(item);
}

static void drop_items(struct outbox_item *item)
{
    while (item != NULL) {
        struct outbox_item *next = item->next;
        outbox_item_destroy(item);
        item = next;
    }
}

void outbox_deinit(struct outbox *outbox)
{
    drop_items(outbox->first_early);
    drop_items(outbox->first);
    memset(outbox, 0, sizeof(*outbox));
}

static void put_item(struct outbox_item **first, struct outbox_item **last, struct message *message)
{
    struct outbox_item *item = memory_alloc(sizeof(*item));
    item->next = NULL;
    item->store = 0;
    /* The spans behind span_count are never read. */
    memcpy(&item->message, message,
           offsetof(struct message, spans) + message->span_count * sizeof(message->spans[0]));
    message->span_count = 0; /* the references are the outbox's now */
    if (*last == NULL)
        *first = item;
    else
        (*last)->next = item;
    *last = item;
}

void outbox_put(struct outbox *outbox, struct message *message)
{
    put_item(&outbox->first, &outbox->last, message);
}

void outbox_put_early(struct outbox *outbox, struct message *message)
{
    /* Anything else would be a promise before the disk. */
    ASSERT(message->kind == MESSAGE_APPEND_ENTRIES || message->kind == MESSAGE_INSTALL_SNAPSHOT ||
           message->kind == MESSAGE_FORWARD_REPLY || message->kind == MESSAGE_TIMEOUT_NOW);
    put_item(&outbox->first_early, &outbox->last_early, message);
}

bool outbox_is_empty(const struct outbox *outbox)
{
    return outbox->first_early == NULL && outbox->first == NULL;
}

static struct outbox_item *take_item(struct outbox_item **first, struct outbox_item **last)
{
    struct outbox_item *item = *first;
    if (item == NULL)
        return NULL;
    *first = item->next;
    if (*first == NULL)
        *last = NULL;
    item->next = NULL;
    return item;
}

struct outbox_item *outbox_take_early(struct outbox *outbox)
{
    return take_item(&outbox->first_early, &outbox->last_early);
}

struct outbox_item *outbox_take(struct outbox *outbox)
{
    return take_item(&outbox->first, &outbox->last);
}
