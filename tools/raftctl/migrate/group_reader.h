/* group_reader.h - reads the consumer groups of a stream, with XINFO and pages of XPENDING. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_GROUP_READER_H
#define MAILRAFT_TOOLS_RAFTCTL_GROUP_READER_H

#include "tools/raftctl/migrate/key_reader.h"

/* Passes each part to visitor->group_part, until the key has a problem. No reply may be
 * outstanding. Blocks and fails as endpoint_take does. */
WARN_UNUSED enum error_code groups_read(struct endpoint *endpoint, struct key *key,
                                        const struct key_visitor *visitor, struct error *error);

#endif
