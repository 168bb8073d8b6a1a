/* starts.h - the file `starts`: the start IDs that no longer fit into `metadata`
 * (rules/identity/rollback.h).
 *
 * Thread: the server's. Blocks. */
#ifndef MAILRAFT_STORAGE_STARTS_H
#define MAILRAFT_STORAGE_STARTS_H

#include "common/report.h"
#include "common/vfs.h"
#include "server/rules/identity/identity.h"

struct starts {
    struct directory_start *items;
    size_t count;
};

/* Reads the file, and appends the start that the next one pushes out of `last`. Creates the
 * file if necessary; the caller syncs the directory. A full disk is logged, and is no error. */
WARN_UNUSED enum error_code starts_open(struct starts *starts, struct vfs *vfs,
                                        const struct identity *last, struct report *report,
                                        struct error *error);
void starts_deinit(struct starts *starts);

#endif
