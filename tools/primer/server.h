/* server.h - the state of one server, and the interface of a control flow.
 *
 * Nothing here is locked. The control flow ensures that one thread at a time uses the server. */
#ifndef PRIMER_SERVER_H
#define PRIMER_SERVER_H

#include "tools/primer/clients.h"
#include "tools/primer/mailbox.h"
#include "tools/primer/storage.h"
#include "tools/primer/store.h"

enum { NOBODY = 0, SERVERS_MAX = 9 }; /* server IDs start at 1 */

enum state { FOLLOWER, CANDIDATE, LEADER };

struct server {
    uint32_t id;
    uint32_t count; /* of the servers in the cluster, including this one */
    const struct flow *flow;

    /* Figure 2, "Persistent state on all servers": the current term, the vote and the log. */
    struct storage storage;

    /* Figure 2, "Volatile state on all servers". */
    uint64_t commit_index; /* the last entry that is known to be committed */
    uint64_t last_applied; /* the last entry that the store has executed */

    uint64_t election_deadline_ms;
    struct store store;     /* the state machine */
    struct pile outbox;     /* messages that wait for the next flush */
    struct client *waiting; /* a list of the clients whose commands are in the log, unapplied */
};

/* A control flow decides which thread runs the rules, and when. */
struct flow {
    void (*on_message)(struct server *server, const Message *message); /* on a peer's reader */
    void (*on_command)(struct server *server, struct client *client);  /* on the client's thread */
    void (*run)(struct server *server); /* on the main thread; never returns */
};

extern const struct flow per_state_flow, dispatch_flow;

/* Puts a message into the outbox, with this server's ID and current term. */
void server_send(struct server *server, uint32_t to, Message message);

/* Syncs the storage, then sends the outbox, applies committed entries and answers their clients. */
void server_flush(struct server *server);

/* Tells all waiting clients that the outcome of their commands is unknown. */
void server_abandon_clients(struct server *server);

/* Prints the server's new state. */
void server_announce(const struct server *server, enum state state);

#endif
