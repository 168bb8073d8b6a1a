/* last_copy.h - keeps a salvage from replacing a stored state that has more than the log.
 *
 * The first start of the salvaged directory rebuilds the stored state. If that state includes later
 * entries, it may be their last copy.
 *
 * Thread: any. */
#ifndef MAILRAFT_LIBRARY_LAST_COPY_H
#define MAILRAFT_LIBRARY_LAST_COPY_H

#include "server/library/salvage.h"

/* As salvage_read, but also fails unless the salvaged state may replace the stored one, if there is
 * any. Its server must not be running. Further errors: ERROR_MISMATCH, and those of
 * machine_ops.reopen. Blocks. */
WARN_UNUSED enum error_code last_copy_salvage(struct salvage *salvage, const struct machine *empty,
                                              struct vfs *vfs, struct report *report,
                                              struct error *error);

#endif
