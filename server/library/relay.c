/* relay.c - see relay.h. */
#include "server/library/relay.h"

static void run(void *argument)
{
    struct relay *relay = argument;
    for (;;) {
        struct mail_pile pile = {0};
        (void)mailbox_collect(&relay->queue, &pile, MIB, UINT64_MAX);
        struct mail *batch = mail_pile_take(&pile);
        if (batch == NULL)
            return; /* the queue is closed */
        while (!mail_pile_is_empty(&pile)) {
            struct mail *next = mail_pile_take(&pile);
            command_list_move(&batch->as.commands, &next->as.commands);
            mail_destroy(next);
        }
        (void)mail_post(relay->slot, batch);
    }
}

enum error_code relay_start(struct relay *relay, struct server *server, struct error *error)
{
    relay->slot = server_slot(server);
    relay->mailbox = &server->mailbox;
    if (relay->slot == &server->mailbox.slot)
        return ERROR_NONE;
    mailbox_init(&relay->queue, 0, server->options.client_mail_bytes_max);
    relay->mailbox = &relay->queue;
    return thread_start(&relay->thread, "relay", run, relay, error);
}

void relay_stop(struct relay *relay)
{
    if (relay->mailbox == &relay->queue) {
        mailbox_close(&relay->queue);
        thread_join(&relay->thread);
        mailbox_deinit(&relay->queue);
    }
    relay->mailbox = NULL;
}
