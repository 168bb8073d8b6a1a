/* diverged.h - the files of a server whose state has diverged.
 *
 *   DIR/diverged, DIR/disputed              empty; keeps the verdict across restarts
 *   DIR/copied                              empty; the state came from a server in dispute
 *   DIR/snapshots/INDEX-TERM.snap.diverged  the state before a repair; never removed automatically
 *
 * Thread: any. Every function blocks. Errors: those of the vfs. */
#ifndef MAILRAFT_STORAGE_DIVERGED_H
#define MAILRAFT_STORAGE_DIVERGED_H

#include "common/vfs.h"

enum diverged_mark { MARK_NONE, MARK_DISPUTED, MARK_DIVERGED };

WARN_UNUSED enum error_code diverged_load_mark(struct vfs *vfs, enum diverged_mark *mark,
                                               struct error *error);
WARN_UNUSED enum error_code diverged_save_mark(struct vfs *vfs, enum diverged_mark mark,
                                               struct error *error);

WARN_UNUSED enum error_code diverged_load_copied(struct vfs *vfs, bool *copied,
                                                 struct error *error);
WARN_UNUSED enum error_code diverged_save_copied(struct vfs *vfs, bool copied, struct error *error);

/* Copies the snapshot that ends at `last`, durably. A failed copy is removed. */
WARN_UNUSED enum error_code diverged_keep_snapshot(struct vfs *vfs, struct entry_id last,
                                                   struct error *error);

#endif
