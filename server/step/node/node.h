/* node.h - the world around a step machine: mail in, actions carried out, clients served.
 *
 * One thread takes the mail of a pile, tells it to the machine as events, one by one, and carries
 * out what each call asks for, in its order. Only stores are gathered: at the end of the pile the
 * machine hears ON_BATCH_END, all stores asked for become one write of the metadata and one batch
 * of the log with one sync, and then it hears ON_PERSISTED. That is the group commit. If the
 * log writer takes the batch, the machine hears ON_WRITING instead, and ON_PERSISTED in a later
 * pile.
 *
 * Clients wait here, in the lists that the other designs use (server/replica/commands/):
 * what a leader's Raft is asked for them, the machine is told as an event.
 *
 * Thread: the server's. */
#ifndef MAILRAFT_NODE_NODE_H
#define MAILRAFT_NODE_NODE_H

#include "server/replica/replica.h"
#include "server/step/step.h"

/* The stores asked for and not yet carried out, merged into one. */
struct node_stores {
    u64 newest; /* number of the newest one; 0: there is none */
    bool state;
    struct step_state_store state_store;
    bool log;
    u64 first;            /* of all log stores */
    struct entry_id last; /* of the newest */
};

struct step_node {
    struct server *server;
    struct step step;
    struct step_actions actions; /* of the newest event */
    struct node_stores stores;
    struct step_persisted in_flight; /* what the log writer's batch will have persisted */
    u64 now_ns;
    u64 alarm_ns;

    struct leader_pending lead; /* leader: clients who wait, and the machine's leadership */
    struct serve_answer answer; /* to the newest request */

    /* What came of carrying out actions, to be dealt with when the list is done. */
    bool changed;                   /* the state is another since the last ON_BATCH_END */
    bool appended;                  /* entries came to a leader's log behind it */
    bool has_won;                   /* this server leads from now on */
    bool takes_over;                /* it is to campaign */
    const struct message *accepted; /* of the event: about clients' commands; NULL: none */
    struct transfer_news hand_over; /* zero: none */
    struct entries_read failed_reads[SERVERS_MAX]; /* of entries or pieces; not ordered */
    u32 failed_read_count;
    bool piece_lost; /* a piece of a snapshot could not be taken down */

    struct machine *received; /* during ON_SNAPSHOT_RECEIVED: made from that snapshot */
    bool disk_failed;
};

/* Runs until the machine has stopped. */
extern const struct design step_design;

/* ---- inside: carry_out.c ---- */

/* Carries out, in order, what the newest event led to. */
void step_node_carry_out(struct step_node *node);

/* Gives the stores asked for to the log writer, if possible. Returns whether the pile may end
 * without step_node_store. */
WARN_UNUSED bool step_node_store_in_background(struct step_node *node);

/* Carries out the stores asked for. Returns false when the disk failed. Blocks. */
WARN_UNUSED bool step_node_store(struct step_node *node, struct step_persisted *persisted);

#endif
