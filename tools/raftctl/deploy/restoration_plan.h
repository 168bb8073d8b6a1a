/* restoration_plan.h - the planner of raftctl deploy restore. All is pure. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_RESTORATION_PLAN_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_RESTORATION_PLAN_H

#include "tools/raftctl/deploy/journal.h"
#include "tools/raftctl/deploy/step.h"

/* Whether the restore works on this host's server: a current one, or a former one of this cluster.
 */
bool restoration_concerns(const struct survey *survey, const struct task *task);
/* Whether that server also has data that the restore with `stamp`, or a new one for "", replaces.
 */
bool restoration_has_old_data(const struct survey *survey, const struct task *task,
                              const char *stamp);

/* The harm that the restore of SLOT_RESTORED can promise not to exceed. */
enum harm restoration_promise(const struct survey *survey);

/* Whether the restored state is to get the users of the newest one. */
bool restoration_takes_users(const struct survey *survey);

/* Whether the seed restores with hold-feature-level. That setting may stay after an upgrade is
 * final, and must then not lower the level to that of an older backup. */
bool restoration_holds_level(const struct survey *survey);

/* The journal of a restore of SLOT_RESTORED, without what differs between hosts. */
struct journal restoration_choose(const struct survey *survey);

/* Appends the plan for people. */
void restoration_describe(const struct survey *survey, u64 now_ms, struct buffer *to);
void restoration_describe_state(const char *label, const struct saved_state *state, u64 now_ms,
                                struct buffer *to);

/* Marks and stops the servers with old data. A step STEP_JOURNAL lacks its text. */
void restoration_plan_stop(const struct survey *survey, const char *stamp, struct steps *steps);
/* Replaces all data, starts the new cluster, and gives it a new archive. */
void restoration_plan_replace(const struct survey *survey, const struct journal *journal,
                              struct steps *steps);
/* Lifts the marks, starts the servers that were running, and removes the journals. */
void restoration_plan_abandon(const struct survey *survey, struct steps *steps);

/* ---- losses.c: once the logs of the stopped servers are read ---- */

/* The cluster to which most of those logs belong; 0: none. */
u64 losses_common_incarnation(const struct survey *survey);

/* The server with the newest usable log of that cluster beyond `state`, which need not exist. It
 * leaves out those whose export was tried. NULL: none. */
const struct task *losses_next_source(const struct survey *survey, const struct saved_state *state,
                                      u64 incarnation, const bool *was_tried);

/* Appends what `state` may lack beyond `promise`, in sentences. Nothing: the promise holds. */
void losses_describe(const struct survey *survey, const struct saved_state *state,
                     enum harm promise, struct buffer *to);

/* Whether a log that was read for this state's last entry has another history. */
bool losses_log_contradicts(const struct log_end *log, const struct snapshot_head *head);

#endif
