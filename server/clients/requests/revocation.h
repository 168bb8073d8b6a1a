/* revocation.h - limits how long a server that applies nothing honours withdrawn rights.
 *
 * Permissions are checked against the table of users that this server has applied. A follower whose
 * disk is full applies nothing, but still forwards commands. So once the applied state is stale
 * (replica/freshness.h), the table is *in doubt*, unless it has matched the leader's within an
 * election timeout plus leader-wait. While it is in doubt, an established connection repeats the
 * check of a new login (login.h), and subscribers get no messages from other servers.
 *
 * The doubt outlasts the staleness until one check has succeeded, because a server that was frozen
 * first reads old heartbeats, which make its state look fresh.
 *
 * Pub/sub is exempt while there is no leader: it needs no quorum, and no check could succeed.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_REVOCATION_H
#define MAILRAFT_CLIENTS_REVOCATION_H

#include "server/clients/requests/state.h"

bool revocation_doubts_users(const struct clients *clients);
/* The same for pub/sub, with its exemption. */
bool revocation_stops_pubsub(const struct clients *clients);

/* The table has matched the leader's in a read that was submitted at that time. */
void revocation_note_check(struct clients *clients, u64 submitted_ns);

/* Checks the table in the background while there are subscribers, who send no commands. */
void revocation_work(struct clients *clients);
int revocation_timeout_ms(struct clients *clients);

#endif
