/* counting_scripts.h - which scripts use the number that PUBLISH returns.
 *
 * Only their entries need the counts of all channels (audience.h), which can take kilobytes. Most
 * scripts do not publish, and most others ignore the reply. The source tells them apart. EVALSHA
 * has no source, so the server thread notes its verdict on every script that it loads or runs.
 *
 * A verdict never changes what an entry does, only what the next entry carries.
 *
 * Thread: any, but only one may note. */
#ifndef MAILRAFT_CLIENTS_COUNTING_SCRIPTS_H
#define MAILRAFT_CLIENTS_COUNTING_SCRIPTS_H

#include "server/kv/kv.h"

constexpr u32 COUNTING_SCRIPTS_SLOTS = 4096;

/* A cache of verdicts. All zeros: empty. */
struct counting_scripts {
    _Atomic u64 slots[COUNTING_SCRIPTS_SLOTS]; /* the start of a SHA-1, and a verdict; 0: free */
};

/* Whether the source has the string "publish" or "spublish", other than as the first argument of a
 * call that is a statement by itself. */
bool counting_scripts_scan(const struct kv_argument *source);

void counting_scripts_note(struct counting_scripts *scripts, const struct kv_argument *sha,
                           const struct kv_argument *source);
/* What the scan has found for this script; true if that is not known. */
bool counting_scripts_may_include(const struct counting_scripts *scripts,
                                  const struct kv_argument *sha);

#endif
