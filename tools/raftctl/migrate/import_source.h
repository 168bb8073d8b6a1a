/* import_source.h - the Redis server that raftctl import reads, and its use of commands. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_IMPORT_SOURCE_H
#define MAILRAFT_TOOLS_RAFTCTL_IMPORT_SOURCE_H

#include "tools/raftctl/migrate/endpoint.h"
#include "tools/raftctl/url.h"

/* Connects and authenticates. Errors: as endpoint_take. Blocks. */
WARN_UNUSED enum error_code source_connect(const struct server_url *source, u64 timeout_ns,
                                           struct endpoint *endpoint, struct error *error);

/* Prints the commands that the source has executed and the cluster lacks, and adds their number to
 * `*count`. Errors: as endpoint_take. Blocks. */
WARN_UNUSED enum error_code source_list_missing_commands(struct endpoint *source,
                                                         struct endpoint *cluster, u32 *count,
                                                         struct error *error);

#endif
