/* server.c - how the decisions of the rules reach the disk, the peers and the clients. */
#include "tools/primer/server.h"

#include <inttypes.h>
#include <stdio.h>

#include "tools/primer/network.h"

void server_send(struct server *server, uint32_t to, Message message)
{
    message.from = server->id;
    message.to = to;
    message.term = server->storage.current_term;
    pile_add(&server->outbox, &(struct mail){.message = message});
}

/* The index identifies a client's command, because a leader never overwrites its own entries, and
 * it abandons its clients when it steps down. */
static void answer_waiting_client(struct server *server, uint64_t index, const char *value)
{
    for (struct client **link = &server->waiting; *link != NULL; link = &(*link)->next) {
        struct client *client = *link;
        if (client->index == index) {
            *link = client->next;
            client_answer(client, EXECUTED, value);
            return;
        }
    }
}

void server_flush(struct server *server)
{
    /* Figure 2: the state is "updated on stable storage before responding to RPCs". No message
     * leaves except through this function, so no crash can undo what a peer was told. */
    storage_sync(&server->storage);
    for (; server->outbox.first != NULL; pile_drop_first(&server->outbox))
        network_send(&server->outbox.first->message);

    /* [All Servers 1, §5.3] Apply the committed entries in order. */
    while (server->last_applied < server->commit_index) {
        uint64_t index = ++server->last_applied;
        const char *value = store_apply(&server->store, &server->storage.log[index].command);
        answer_waiting_client(server, index, value);
    }
}

/* The next leader may commit these commands or overwrite them. Even if this server's copy is
 * overwritten, another copy may still be committed (Figure 8), so "not executed" could be false. */
void server_abandon_clients(struct server *server)
{
    while (server->waiting != NULL) {
        struct client *client = server->waiting;
        server->waiting = client->next;
        client_answer(client, UNKNOWN, NULL);
    }
}

void server_announce(const struct server *server, enum state state)
{
    static const char *const names[] = {"follower", "candidate", "leader"};
    fprintf(stderr, "server %" PRIu32 ": %s in term %" PRIu64 "\n", server->id, names[state],
            server->storage.current_term);
}
