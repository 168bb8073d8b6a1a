/* transport.h - the interface to the other servers, and sending an outbox through it. */
#ifndef MAILRAFT_MAIL_TRANSPORT_H
#define MAILRAFT_MAIL_TRANSPORT_H

#include "server/rules/outbox.h"

struct transport;

/* The way to the other servers: TCP (peers/), or the simulator's network. */
struct transport_ops {
    /* Sends, or drops when the peer cannot take it now; never blocks. Consumes the spans of the
     * message (message_release), not the struct. Returns false when the message certainly was not
     * and will not be sent. Thread: the server's. */
    bool (*send)(struct transport *transport, struct message *message);
    /* What this server shows of itself, and what it knows of the members' directories, is another
     * now: new connections show it. NULL: not wanted. Never blocks. Thread: the server's. */
    void (*identify)(struct transport *transport, const struct identity *own,
                     const struct configuration *configuration);
    /* The server begins to deal with its mail, or waits for more: meanwhile, should that take long,
     * the transport may repeat what the server has said last, so that a long round (a slow disk, a
     * crowded machine) is not taken for death. NULL: it does not. Thread: the server's. Never
     * blocks.
     */
    void (*busy)(struct transport *transport, bool begins);
    /* How that is done from now on: the newest is repeated once in `every_ns`, for `for_ns` at
     * most. The settings of the timers may change while the server runs. NULL: nothing is repeated.
     * Thread: the server's. Never blocks. */
    void (*pulse)(struct transport *transport, u64 every_ns, u64 for_ns);
    /* For how many bytes of answers to forwarded reads there is room on the way to that server,
     * beside what waits to be sent. One answer may go beyond. 0: none; then MAIL_ROOM is posted
     * when there is room again. Who is not connected has room: what is sent to it is lost in any
     * case. NULL: there is always room. Takes a lock: to be asked once in a batch. Thread: the
     * server's. Never blocks. */
    u64 (*room)(struct transport *transport, server_id to);
};

enum {
    /* A server that is busy counts as alive for so many of the longest election timeouts. */
    PULSE_TIMEOUTS = 4
};

struct transport {
    const struct transport_ops *ops;
};

/* Sends the early messages, in the order in which they were staged. */
void outbox_send_early(struct outbox *outbox, struct transport *transport);
/* Sends everything: early ones first. What unsent_forward stages meanwhile stays for the next
 * time. */
void outbox_send_all(struct outbox *outbox, struct transport *transport);

#endif
