/* peers.h - connections to the other servers over TCP.
 *
 * Between two servers there are two connections, each used in one direction: every server opens
 * one to each other server and sends on it, and accepts one from each and reads from it. So there
 * is no question of who opens, and the end of a connection means the same to both.
 *
 * Threads: an acceptor; for each peer a reader (blocks in its socket, decodes and verifies frames,
 * posts mail) and a writer (connects with back-off, shakes hands, sends what the server thread
 * could not send at once). peers_transport()'s send tries the socket itself without blocking, and
 * leaves the rest to the writer's bounded queue; when that is full, or there is no connection, the
 * message is dropped: Raft tolerates loss. A reader whose mail finds no room waits, and lets TCP
 * hold the peer back.
 *
 * Mail posted: MAIL_MET, who has connected to us and what data directory it shows; messages, in the
 * order in which they were sent; MAIL_CONNECTED when our connection
 * to a peer is new; MAIL_DISCONNECTED when the connection from a peer has ended. A newer connection
 * from a peer takes the older one's place, and that is no end unless the peer was started anew.
 *
 * Whom it connects to follows the configuration that transport_ops.identify tells of. Nobody who
 * does not belong to this cluster is listened to: what each refusal is for stands in handshake.c,
 * and each is said once, on both sides, until it changes. */
#ifndef MAILRAFT_PEERS_PEERS_H
#define MAILRAFT_PEERS_PEERS_H

#include "common/report.h"
#include "common/tls.h"
#include "server/mail/mail.h"
#include "server/mail/transport.h"
#include "server/peers/codec.h"
#include "server/peers/faults.h"
#include "server/peers/secret.h"
#include "server/rules/membership/configuration.h"

struct peers;

/* Where this server calls others, whatever address the cluster knows: through a proxy, say, or
 * behind a router that translates addresses. Who answers there must be the one that is called. */
struct dials {
    u32 count;
    struct {
        server_id id;
        char address[ADDRESS_SIZE];
    } dial[SERVERS_MAX];
};

struct peers_options {
    struct hello identity; /* cluster_id, from, seed_crc, and what hello_show fills in (start_count:
                              1 and up), as it is at the start */
    struct origin origin;  /* of this server's directory at the start */
    const struct configuration *configuration; /* this server's file: where it listens, and who the
                                                  members are if the log does not say; copied */
    const struct configuration *newest;        /* the log's; copied; NULL: none yet */
    const char *listen_address; /* read by peers_create; NULL: as in `configuration` */
    const struct dials *dials;  /* copied; NULL: none */
    /* Asked before the first accept if other hosts can reach the port; NULL: they may. */
    enum error_code (*allow_exposure)(void *context, const char *address, struct error *error);
    void *exposure_context;
    struct peer_secrets secrets;                /* what they prove to each other */
    const struct mailraft_transport *transport; /* how they are reached; borrowed; NULL: by TCP */
    const struct faults *faults;                /* the same */
    struct limits *limits; /* where what others tell of theirs goes, and what they are told is from;
                              borrowed, outlives the peers; NULL: nothing is told */
    struct publications *publications; /* where what clients of others publish goes; borrowed,
                                          outlives the peers; NULL: nowhere */
    const _Atomic u32
        *lua_required;      /* the fingerprint that peers must have; borrowed; may be NULL */
    struct tls *tls;        /* borrowed; NULL: there are no certificates, */
    enum tls_mode tls_mode; /* and this is TLS_OFF */
    bool roams;             /* as in struct address_book */
    bool is_one_host;       /* a call to this server succeeds or fails at once */
    u64 frame_bytes_max;    /* payload and FRAME_HEAD_SIZE_MAX, as this server takes and sends them;
                               a peer that takes less is sent less */
    u64 queue_bytes_max;    /* of each writer; one frame always fits into an empty queue */
    u64 reconnect_ns_min;   /* back-off doubles between these two */
    u64 reconnect_ns_max;
    u64 pulse_ns;     /* who has nothing new to say yet tells the newest again (pulse.h); 0: not */
    u64 pulse_ns_max; /* but not for longer than this; both until transport_ops.pulse changes them
                       */
    u64 handshake_ns_max; /* an unfinished handshake is closed after this */
    u64 stall_ns_max;     /* and a connection on which a frame does not go on for this, in all */
};

/* Listens on the own peer address and starts the threads. `slot` must outlive the peers. Errors:
 * ERROR_UNAVAILABLE (the address cannot be bound), ERROR_SYSTEM, ERROR_CONFIG (cannot be resolved).
 */
WARN_UNUSED enum error_code peers_create(const struct peers_options *options,
                                         struct mail_slot *slot, struct report *report,
                                         struct peers **peers, struct error *error);

/* From now on others are called where `dials` says: who stands there otherwise than before is
 * called anew. Thread: any. */
void peers_dial(struct peers *peers, const struct dials *dials);

/* From now on others are called and let in so; connections that may not stand end, and are made
 * anew. Thread: any. */
void peers_set_tls(struct peers *peers, enum tls_mode mode);

/* Sets this server's size limits, and reconnects to announce them if they have changed. The limit
 * on frames stays. Thread: any, but one at a time. */
void peers_set_limits(struct peers *peers, const struct member_limits *limits);

/* From now on this happens to messages to others, and nothing else. Thread: any. */
void peers_spoil(struct peers *peers, const struct faults *faults);

/* Closes all connections and joins all threads. A reader that waits for room in the slot must be
 * let go first (mailbox_close). Blocks, for a moment. */
void peers_destroy(struct peers *peers);

/* Sends what a client has published to all members that there is a connection to; `context` is the
 * peers. Returns how many of them it was dropped for: too much waits for them already. Never
 * blocks. Thread: one at a time. */
u32 peers_publish(void *context, const struct publication *publication);
/* Whether publishers must wait for a peer that is behind, but makes progress. Thread: any. */
bool peers_are_congested(void *context);

/* The transport for the server. Borrowed; lives as long as the peers. */
struct transport *peers_transport(struct peers *peers);

struct peer_status {
    server_id id;
    bool connected_to; /* our connection to it stands, hands shaken */
    bool connected_from;
    u64 messages_sent;
    u64 messages_dropped;
    u64 bytes_sent;
    u64 bytes_received;
    u64 queue_bytes;
};
/* Thread: any. Returns the number of peers written, at most `capacity`. */
u32 peers_status(struct peers *peers, struct peer_status *status, u32 capacity);

/* Whether nothing can be sent to this peer: the connection has been down for longer than a
 * reconnection takes, or an injected fault has the same effect. Thread: any. */
bool peers_is_unreachable(struct peers *peers, server_id id);

/* An authenticated server of another cluster that keeps calling this one, or keeps replying at a
 * member's address. All zeros: none. Thread: any. */
struct other_cluster {
    server_id server;
    u64 uuid;
};
struct other_cluster peers_other_cluster(struct peers *peers);

/* The IP addresses that the peer port listens on, as in struct listeners. Thread: any. */
const char *peers_listening(const struct peers *peers);

/* Where peer number `n`, from 0, is dialled; "": nowhere. False: there are fewer. Thread: any. */
bool peers_dialled_address(struct peers *peers, u32 n, char address[ADDRESS_SIZE]);

#endif
