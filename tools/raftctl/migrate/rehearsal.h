/* rehearsal.h - predicts for a dry run what the cluster would do with each key.
 *
 * A key's commands are executed by a store in this process, which shows every error and the size
 * that counts against the quotas. That store holds one key at a time. The cluster is only read.
 * Functions that take an error block, and fail as endpoint_take does. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_REHEARSAL_H
#define MAILRAFT_TOOLS_RAFTCTL_REHEARSAL_H

#include "tools/raftctl/migrate/import_job.h"
#include "tools/raftctl/migrate/name_set.h"

/* Growth of the cluster's data. */
struct growth {
    i64 bytes;
    i64 structure_bytes; /* which a derived quota deducts */
};

struct rehearsal {
    struct import *import;
    struct endpoint store;
    struct key_writer writer;
    char refusal[KEY_PROBLEM_SIZE]; /* the first error for the current key */
    struct name_set commands; /* that the import would send, such as "DEL" or "XGROUP SETID" */
    struct growth page;
    struct growth total; /* of the completed pages */
    struct growth peak;  /* of `total` */
};

/* After import_survey. */
void rehearsal_init(struct rehearsal *rehearsal, struct import *import);
void rehearsal_deinit(struct rehearsal *rehearsal);

/* Reads the described keys, and sets the problem of each one that the cluster would refuse. */
WARN_UNUSED enum error_code rehearsal_run(struct rehearsal *rehearsal, struct key_page *page,
                                          struct error *error);

/* Errors: ERROR_UNAVAILABLE if the cluster's user may not run a command that the keys so far need.
 */
WARN_UNUSED enum error_code rehearsal_check_commands(struct rehearsal *rehearsal,
                                                     struct error *error);

/* Errors: ERROR_FORMAT if the keys so far exceed a quota. */
WARN_UNUSED enum error_code rehearsal_check_quotas(const struct rehearsal *rehearsal,
                                                   struct error *error);

#endif
