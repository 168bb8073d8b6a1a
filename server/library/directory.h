/* directory.h - makes a server's data directory: the first of a cluster, a blank one, one with the
 * state of a backup, or one with all that is left of a cluster. What is made in which order stands
 * at the head of storage/init.c.
 *
 * Thread: any, one at a time for a directory. All block. */
#ifndef MAILRAFT_LIBRARY_DIRECTORY_H
#define MAILRAFT_LIBRARY_DIRECTORY_H

#include "server/library/machine_owner.h"
#include "server/library/restored_users.h"
#include "server/machine/machine.h"
#include "server/settings/settings.h"

/* To what the operator has agreed. */
struct consent {
    bool yes;        /* to what was said to be lost */
    bool incomplete; /* and to a directory that may lack more than that */
};

/* A data directory in the making. All is borrowed. */
struct making {
    const struct settings *settings;
    const struct member *self;
    char *data;      /* its path, whose missing parts are made; as it was when a function returns */
    struct vfs *vfs; /* NULL: opened at `data`, and closed in the end */
    const struct machine *empty; /* of the kind whose states are read */
    struct machine_owner owner;  /* the same kind, as directories record it */
    const char *from;            /* a snapshot's file, or the directory of a lost cluster */
    u64 age_ms;                  /* restore: as options.restore_age_ms */
    struct consent consent;
    enum users_source users; /* restore */
    bool has_users;          /* the machine is the key-value store */
    bool discards_stored;    /* as options.rebuild_state */
    bool automatic; /* making_init: with permission to bootstrap (rules/membership/bootstrap.h) */
    struct buffer *told; /* what people should know is appended: sentences, a line each */
    /* restore: how far it is; NULL: nobody wants to know. As options.progress in mailraft.h */
    void (*progress)(void *context, u64 done, u64 total);
    void *context;
};

/* The checksum by which blank servers compare their `server` lines. */
u32 making_seed_crc(const struct configuration *configuration);

/* For server_world.initial_state: creates the users of the `user` lines. `context` is a struct
 * settings_values. */
void making_initial_users(const void *context, struct machine *machine,
                          const struct machine_context *entry);

/* Whether a directory can be made there: it is not there yet, or empty. Errors: ERROR_EXISTS,
 * ERROR_IO. */
WARN_UNUSED enum error_code making_check_empty(const char *data, struct error *error);

/* Whether a directory with this metadata is that of `making->self`. Errors: ERROR_MISMATCH. */
WARN_UNUSED enum error_code making_check_owner(const struct making *making,
                                               const struct metadata *found, struct error *error);

/* The one that founds the cluster. Errors: ERROR_EXISTS, ERROR_IO, ERROR_NO_SPACE. */
WARN_UNUSED enum error_code making_bootstrap(struct making *making, struct error *error);

/* A blank one. The same errors, and ERROR_CONFIG (the cluster has no other server to join). */
WARN_UNUSED enum error_code making_init(struct making *making, struct error *error);

/* The one that founds a cluster with the state in the snapshot's file `from`. The same errors, and
 * ERROR_MISSING, ERROR_CORRUPT, ERROR_MISMATCH: the file will not do. */
WARN_UNUSED enum error_code making_restore(struct making *making, struct error *error);

/* The one that founds a cluster of this server alone, with all that is in `from`, its directory in
 * a cluster that has lost its majority for good. Tells first what may be lost, and does it only
 * with consent. `from` is only read, and nothing of its cluster can mix
 * with the new one. The same errors, and ERROR_USAGE (no consent), ERROR_LOCKED (its server runs).
 */
WARN_UNUSED enum error_code making_force_new_cluster(struct making *making, struct error *error);

#endif
