/* disputed_install.h - what a dispute or a repair (divergence.h) adds to receiving a snapshot. */
#ifndef MAILRAFT_RULES_DISPUTED_INSTALL_H
#define MAILRAFT_RULES_DISPUTED_INSTALL_H

#include "server/rules/raft.h"

/* Call this first for each chunk. A server that has the entries of a disputed snapshot commits
 * them, so that it applies them itself and its digest stays independent evidence. */
void disputed_install_note(struct raft *raft, const struct install_request *install);

/* For an outdated snapshot: whether this server is being repaired, and waits for a newer one. */
bool disputed_install_awaits_newer(const struct raft *raft, const struct install_request *install);

/* Whether the next chunk may be taken; if so, records its source. The last chunk of a disputed
 * snapshot waits until this server has stored that its state is a copy. */
bool disputed_install_admit(struct raft *raft, const struct message *request);

#endif
