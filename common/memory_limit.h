/* memory_limit.h - how much memory this process may use. Thread: any. Blocks: reads /proc and /sys.
 */
#ifndef MAILRAFT_COMMON_MEMORY_LIMIT_H
#define MAILRAFT_COMMON_MEMORY_LIMIT_H

#include "common/error.h"
#include "common/types.h"

/* The smallest of the host's RAM, RLIMIT_AS, RLIMIT_DATA and the cgroup limits. 0: unknown. Sets
 * `error` if a cgroup's file exists but cannot be read; the result may then be too high. */
u64 memory_limit_bytes(struct error *error);

/* The resident size of this process. 0: unknown. */
u64 memory_resident_bytes(void);

struct memory_residency {
    u64 bytes;      /* as above */
    u64 peak_bytes; /* unlike getrusage's, without the process that started this one */
};

/* Both are 0 if they are unknown. */
struct memory_residency memory_residency(void);

/* Whether the process has mapped more than half of what RLIMIT_AS or RLIMIT_DATA allows. */
bool memory_rlimit_is_half_used(void);

/* The smallest limit of the cgroups (v1 or v2) named in the file `membership`, and of their
 * ancestors, under the mount point `root`. UINT64_MAX: there is none. `error` is as above. */
u64 memory_limit_of_cgroups(const char *membership, const char *root, struct error *error);

#endif
