/* identity.h - what follows from rules/identity/trust.h for a server, alike in all designs: what is
 * seen of others is saved and logged, who is not recognised is notified, and a server that the
 * others do not recognise stops voting.
 *
 * When the disk fails server->failure says why, the flush of this pile finds it before anything is
 * counted or said, and the server stops.
 *
 * Thread: the one that runs the server's rules. What saves blocks, which is rare: when a peer that
 * was started anew is met for the first time. */
#ifndef MAILRAFT_REPLICA_IDENTITY_H
#define MAILRAFT_REPLICA_IDENTITY_H

#include "server/replica/replica.h"
#include "server/rules/identity/trust.h"
#include "server/storage/storage.h"

/* What this server shows of itself, and whom it remembers, as they were found on disk. */
void identity_recover(struct server *server, const struct storage_recovery *recovery);

/* Gives the machine what the servers of this cluster have in common (machine_ops.set_seed). */
void identity_seed_machine(struct machine *machine, u64 incarnation);

/* Whether this server may run: it may not once it was removed from the cluster. Errors:
 * ERROR_REMOVED. */
WARN_UNUSED enum error_code identity_check_removed(const struct server *server,
                                                   struct error *error);

/* This server's directory is blank, and a member of a cluster was met, which has shown this: it
 * joins. Ignored when it is not blank (any more). */
void identity_join(struct server *server, const struct identity *through);

/* To be called when more is committed, and whenever a configuration may have come: what it says of
 * the others is said, what it says of this very server is saved, and new connections show
 * it. Costs nothing when nothing has changed. */
void identity_settle(struct server *server);

/* The half of it that the step design asks for by an action. */
void identity_save_own(struct server *server, enum own_standing standing);
/* And the end of it: connections show what is saved by now. */
void identity_show(struct server *server);

/* Where clients and tools are sent for this member of the log. The logged address may be that of a
 * copy's original, so a server that does not dial it names the one in its line. Without a line it
 * names none, "", unless the member is its leader, and so belongs to the copy. Never blocks. */
const char *identity_client_address(const struct server *server, const struct member *member);

/* Says that this server is one that may not vote, if it is, or that it belongs to no cluster yet.
 */
void identity_log(const struct server *server);

/* A peer has connected. `lead` is NULL in other states. */
void identity_handle_hello(struct server *server, struct leader_pending *lead,
                           const struct met *met);

/* An UNRECOGNISED has come. Returns whether this server may not vote from now on: it must neither
 * lead nor campaign. */
bool identity_handle_unrecognised(struct server *server, struct leadership *leadership,
                                  const struct message *message);

/* Logs and saves a verdict about a peer, or that this server may not vote. */
void identity_carry_out(struct server *server, server_id peer, const struct meeting *meeting);
void identity_save_non_voter(struct server *server, server_id by, enum distrust why);

#endif
