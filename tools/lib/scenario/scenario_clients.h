/* scenario_clients.h - a `client` line of a scenario. */
#ifndef MAILRAFT_SIM_SCENARIO_CLIENTS_H
#define MAILRAFT_SIM_SCENARIO_CLIENTS_H

#include "common/types.h"

enum client_action {
    CLIENT_ACTION_CONNECT,
    CLIENT_ACTION_SEND,
    CLIENT_ACTION_SPLIT,
    CLIENT_ACTION_READ,
    CLIENT_ACTION_SHUTDOWN,
    CLIENT_ACTION_CLOSE,
    CLIENT_ACTION_RESET
};

/* What a client of the client port does. */
struct scenario_client {
    enum client_action action;
    u64 count; /* CONNECT: connections; SEND: words */
    /* CONNECT: of the socket's buffers, 0 for the default; SPLIT: of one write; READ: per second, 0
     * for none and UINT64_MAX for all */
    u64 bytes;
    const char **words;
};

#endif
