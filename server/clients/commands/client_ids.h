/* client_ids.h - client IDs that are unique in the cluster.
 *
 * Each server has its own range. For server IDs below 9000, a client's ID is the server's followed
 * by twelve digits, which JavaScript represents exactly. Higher server IDs get smaller ranges, so
 * that all fit into 63 bits. The range of SERVER_NONE holds the IDs of older releases.
 *
 * Thread: any. */
#ifndef MAILRAFT_CLIENTS_CLIENT_IDS_H
#define MAILRAFT_CLIENTS_CLIENT_IDS_H

#include "common/types.h"

/* Where a starting server begins to count. It depends on the time, because clients of other servers
 * can still hold IDs from before the restart. */
u64 client_id_first(server_id server, u64 wall_ms);
/* The following ID in the same range, which wraps around. */
u64 client_id_next(u64 id);
/* The server that assigns this ID, or SERVER_NONE. */
server_id client_id_server(u64 id);

#endif
