/* join.h - a new server becomes a member of a cluster that runs: raftd --init --join.
 *
 * All that is known is where some members take clients' commands. One of them is asked, as any
 * client would, which cluster that is and who belongs to it, and is told to add this server: any
 * member takes that (RAFT.MEMBER ADD). The server is a learner then, and gets its vote when it runs
 * and has caught up.
 *
 * Asked again, after a crash or a lost answer, the same server is found among the members: it has
 * this address, and no directory has ever shown itself there.
 *
 * Thread: main, before anything runs. Blocks. */
#ifndef MAILRAFT_LIBRARY_JOIN_H
#define MAILRAFT_LIBRARY_JOIN_H

#include "common/error.h"
#include "common/tls.h"
#include "server/rules/membership/configuration.h"

struct joining {
    const char *through; /* "HOST:PORT[,HOST:PORT...]", the members' addresses for clients */
    const char *listen;  /* "PEERS,CLIENTS", where this server is to be; NULL: at this machine's
                            address on the way there, with the ports of the member that answers */
    bool learner;        /* it is to stay one */
    bool may_be_member;  /* succeed if `id` is a member at this address and has lost its data */
    /* SERVER_NONE: the cluster gives one. */
    server_id id;
    server_id replaces; /* a dead member (join_replace.h); SERVER_NONE: none */
    /* Where the environment names no others; NULL: there are none. */
    char *password;
    struct tls *tls;
    bool tls_at_once;                 /* from the first byte; otherwise when a member demands it */
    char cluster_id[CLUSTER_ID_SIZE]; /* "": whichever answers; then that one's */
    struct configuration configuration; /* filled in: the members, this server among them */
    char warning[256];                  /* filled in if a voter is dead */
};

/* Makes this server a member. Errors: ERROR_USAGE (the addresses), ERROR_UNAVAILABLE (nobody
 * answers, there is no leader, or the cluster refuses), ERROR_MISMATCH (another cluster answers, or
 * none). */
WARN_UNUSED enum error_code join_cluster(struct joining *joining, struct error *error);

/* Writes a configuration file with the cluster's id and members, which must not be there yet.
 * Errors: ERROR_EXISTS, ERROR_IO. */
WARN_UNUSED enum error_code join_write_config(const struct joining *joining, const char *path,
                                              struct error *error);

/* Adds this server's line to such a file. Errors: ERROR_IO. */
WARN_UNUSED enum error_code join_add_line(const struct joining *joining, const char *path,
                                          struct error *error);

#endif
