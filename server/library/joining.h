/* joining.h - a request to join a cluster, and its result. See join.h. */
#ifndef MAILRAFT_LIBRARY_JOINING_H
#define MAILRAFT_LIBRARY_JOINING_H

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
    struct tool_tls secure;
    char cluster_id[CLUSTER_ID_SIZE];   /* "": whichever answers; then that one's */
    struct configuration configuration; /* filled in: the members, this server among them */
    char warning[256];                  /* filled in if a voter is dead */
};

#endif
