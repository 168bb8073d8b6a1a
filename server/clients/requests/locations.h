/* locations.h - where a key and a server are, in the terms of Redis Cluster and Sentinel.
 *
 * Thread: any. */
#ifndef MAILRAFT_CLIENTS_LOCATIONS_H
#define MAILRAFT_CLIENTS_LOCATIONS_H

#include "common/types.h"

enum { CLUSTER_SLOTS = 16384 };

/* The hash slot of a key: CRC16 (XMODEM) of its {tag}, or of the whole key. */
u32 cluster_slot(const u8 *key, size_t size);
/* Cuts "host:port" at its last colon. `host` has room for ADDRESS_SIZE. */
void address_split(const char *address, char *host, u32 *port);

#endif
