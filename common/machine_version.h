/* machine_version.h - the version of a custom state machine, as plain data.
 *
 * Versions may differ in their replies, and replies are part of the digest. A digest can therefore
 * be compared only if the logged version has executed every command since it was logged.
 * server/rules/safeguards/version.h decides when a leader logs a version. */
#ifndef MAILRAFT_COMMON_MACHINE_VERSION_H
#define MAILRAFT_COMMON_MACHINE_VERSION_H

#include "common/types.h"

/* The payload of an ENTRY_MACHINE_VERSION is the version, little-endian. */
enum { MACHINE_VERSION_SIZE = 4 };

/* All zeros: the state machine has never had a version. */
struct machine_version {
    u32 running;      /* of this server's program; 0: it has none */
    u32 logged;       /* in the latest entry that the state includes */
    u64 logged_index; /* of that entry; 0: there is none */
    bool paused;      /* another version has executed a command since, so there is no digest */
    bool is_new;      /* the state includes no command and no such entry */
};

/* What a server tells its leader. */
struct version_report {
    struct machine_version state; /* `logged` and `is_new` are not sent */
    bool repaired; /* an operator has replaced its suspect state, and no comparison has followed */
};

#endif
