/* hosts.h - keeps the gateway's list of servers equal to the addresses of the HOSTs, and dials
 * them.
 *
 * Lookups run in the resolver's threads, so nothing here blocks. A HOST keeps its last addresses
 * while its lookups fail. */
#ifndef MAILRAFT_RAFTGATE_HOSTS_H
#define MAILRAFT_RAFTGATE_HOSTS_H

#include "tools/raftgate/endpoint.h"

struct hosts;

/* `endpoints` and `report` are borrowed. */
struct hosts *hosts_create(const struct endpoint *endpoints, u32 count, struct report *report);
void hosts_destroy(struct hosts *hosts);

/* Does what is due. Returns the milliseconds until the next call is. */
int hosts_refresh(struct hosts *hosts, struct gateway *gateway);

/* For gateway_options.dial. */
int hosts_dial(void *context, const struct gateway_server *server);

#endif
