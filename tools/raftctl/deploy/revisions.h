/* revisions.h - the history by which a host recognises an older or branched copy of the directory.
 *
 * state/revisions has one line per state of the sources, oldest first: a hash of the previous line
 * and the sources, and a hash of the sources alone. So copies that made the same changes agree.
 * Every bundle carries the history, and the install script compares it with the host's.
 *
 * A server records a revision with its files, and both are put back together. Every other host
 * records it only when an apply has succeeded, so that a failed one locks out no other copy. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_REVISIONS_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_REVISIONS_H

#include "tools/raftctl/deploy/directory.h"

/* Call before any bundle is composed. Returns the new state/revisions, which is thus written before
 * the bundles. */
struct buffer *revisions_begin(struct files *files);

/* Call once all bundles are in `files`. Errors: those of reading state/revisions. */
WARN_UNUSED enum error_code revisions_finish(const struct deployment *deployment,
                                             struct buffer *history, struct files *files,
                                             struct error *error);

#endif
