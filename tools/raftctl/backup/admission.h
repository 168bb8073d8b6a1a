/* admission.h - tells which logged commands the servers have executed, without holding any key.
 *
 * A log also has commands that apply skips: a forwarded write that was sent twice
 * (server/rules/requests/sessions.h), and a gateway's entry that came late, after a lost one, or
 * again (server/kv/lanes/kv_lane_entry.h). This follows the two tables that decide that, from a
 * known state on. After a gap, every command counts as executed.
 *
 * Only the keys show whether a lane's pop has found something, so a repeated one counts too. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_ADMISSION_H
#define MAILRAFT_TOOLS_RAFTCTL_ADMISSION_H

#include "server/kv/lanes/kv_lanes.h"
#include "server/machine/machine.h"
#include "server/storage/snapshot.h"

/* All zeros: the state before entry 1. */
struct admission {
    struct snapshot_head head;
    struct kv_lanes lanes;
};

/* Continues from this state of the store. */
void admission_begin(struct admission *admission, const struct snapshot_head *head,
                     struct machine *store);
/* The same for a snapshot file, of which it reads only the beginning. If that is unreadable,
 * nothing changes. Blocks. */
void admission_load(struct admission *admission, struct vfs *vfs, const char *path);
void admission_deinit(struct admission *admission);

static inline bool admission_expects(const struct admission *admission, u64 index)
{
    return index == admission->head.last.index + 1;
}

/* Takes entries by rising index. Returns false for a command that the servers have skipped. */
bool admission_take(struct admission *admission, const struct entry *entry);

#endif
