/* machine_owner.h - which state machine a data directory or a backup belongs to.
 *
 * Another state machine would misread every command, and its next snapshot would replace the data.
 *
 * The file `machine` of a directory holds one line: "key-value", "custom" or "custom NAME". The
 * first start writes it, and earlier releases ignore it. Without a valid file, the data decides: a
 * snapshot by its first bytes, otherwise the commands in the log. Neither holds a name. A directory
 * without commands belongs to no state machine yet.
 *
 * Thread: any, one at a time for a directory. Functions that take a file or directory block. */
#ifndef MAILRAFT_LIBRARY_MACHINE_OWNER_H
#define MAILRAFT_LIBRARY_MACHINE_OWNER_H

#include "common/report.h"
#include "common/vfs.h"
#include "server/machine/adapter.h"

enum machine_kind {
    MACHINE_UNKNOWN, /* the data is unreadable, or fits both kinds */
    MACHINE_NONE,    /* there is no data */
    MACHINE_KEY_VALUE,
    MACHINE_CUSTOM
};

struct machine_owner {
    enum machine_kind kind;
    char name[ADAPTER_NAME_SIZE]; /* of a custom state machine; "" matches every name */
};

/* `machine` is the program's, or NULL for the key-value store. */
struct machine_owner machine_owner_of(const struct mailraft_machine *machine);

/* Refuses a directory that belongs to another state machine, and changes nothing. An unreadable
 * directory passes, so that opening it reports the cause. `*unrecorded`, unless NULL, is set if the
 * caller should call machine_owner_record once it has opened the directory.
 * With NULL, as for recovery from a failing disk, the data also decides if the file is unreadable.
 * Errors: ERROR_MISMATCH, and those of reading the file. */
WARN_UNUSED enum error_code machine_owner_check(const struct machine_owner *ours,
                                                const char *directory, bool *unrecorded,
                                                struct error *error);

/* The same for a snapshot file. */
WARN_UNUSED enum error_code machine_owner_check_backup(const struct machine_owner *ours,
                                                       struct vfs *vfs, const char *path,
                                                       struct error *error);

/* Replaces the record atomically. A failure is only logged: a full disk must not prevent a start,
 * and the next start tries again. */
void machine_owner_record(const struct machine_owner *ours, struct vfs *vfs, struct report *report);

#endif
