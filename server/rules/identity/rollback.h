/* rollback.h - evidence that a data directory was replaced by an older copy of itself.
 *
 * Every start of a server draws a random ID, and the directory keeps all of them. Each peer saves,
 * for every directory that it has met, the number and ID of the newest start. A copy that is put
 * back numbers its starts on from where it was made, with other IDs. So a directory descends from
 * what the peer saw exactly if it has that ID at that number. A readmission begins a new record,
 * which is evidence against every directory of that server from before it.
 *
 * A handshake shows the last IDENTITY_STARTS IDs. If the peer's record is older, the directory does
 * not count until it has answered a question about that start. Question and answer are UNRECOGNISED
 * messages, with the reasons DISTRUST_UNVERIFIED and DISTRUST_NONE.
 *
 * A copy from the very start that a peer saw last passes this test. Only a leader that still knows
 * what the server had acknowledged can detect it, and saves that as evidence too. It no longer
 * knows once it has stepped down or met the server on another directory, and cannot check while the
 * server needs a snapshot.
 *
 * Thread: as raft.h. */
#ifndef MAILRAFT_RULES_ROLLBACK_H
#define MAILRAFT_RULES_ROLLBACK_H

#include "server/rules/identity/identity.h"

/* Returns the evidence against a peer's handshake, and records its start if that descends from the
 * recorded one. Sets `*remember` if trust->met has changed. */
enum distrust rollback_meet(struct trust *trust, const struct configuration *members, server_id id,
                            const struct identity *shown, bool *remember);

/* The same, after DISTRUST_UNVERIFIED, with the peer's answer. */
enum distrust rollback_verify(struct trust *trust, const struct configuration *members,
                              server_id id, const struct identity *shown,
                              struct directory_start earlier, bool *remember);

/* The ID of an earlier start of this server; 0: unknown. */
u64 rollback_own_start(const struct trust *trust, u64 count);

/* Records that the directory lacks entries that it had acknowledged. Returns whether that is new.
 */
bool rollback_note_loss(struct trust *trust, const struct configuration *members, server_id id,
                        const struct identity *shown);

/* The record of this directory, or NULL. */
const struct known_peer *rollback_find(const struct trust *trust, server_id id,
                                       const struct identity *identity);

/* The first directory on which this server met the peer; 0: none. */
u64 rollback_first_met(const struct trust *trust, server_id id);

#endif
