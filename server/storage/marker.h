/* marker.h - empty files in a data directory that keep a verdict across restarts.
 *
 * Thread: any. Both functions block. Errors: those of the vfs. */
#ifndef MAILRAFT_STORAGE_MARKER_H
#define MAILRAFT_STORAGE_MARKER_H

#include "common/vfs.h"

WARN_UNUSED enum error_code marker_load(struct vfs *vfs, const char *path, bool *exists,
                                        struct error *error);

/* Creates or removes the file, durably. */
WARN_UNUSED enum error_code marker_save(struct vfs *vfs, const char *path, bool exists,
                                        struct error *error);

#endif
