/* journal.h - the record of an unfinished restore, on each server's host. All is pure.
 *
 * The hosts keep it, so that any copy of the directory can finish or abandon the restore. It is
 * written twice: before the server stops, and with a stamp once the state is chosen. The seed's
 * data moves first, and only when its new data is complete, so finishing needs no backup. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_JOURNAL_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_JOURNAL_H

#include "tools/raftctl/deploy/survey.h"

/* The same on all hosts, except where noted. */
struct journal {
    char command[CONFIG_LINE_SIZE / 4];
    bool was_running;       /* this host's server, before the restore */
    char stamp[STAMP_SIZE]; /* "": no state is chosen, and the rest is unset */
    server_id seed;
    struct entry_id last; /* of this host's log, when the loss was confirmed */
    server_id learners[SERVERS_MAX];
    u32 learner_count;
};

/* All zeros if the host has none. */
struct journal journal_of(const struct task *task);

/* Also appends a `server` line for each former host, as in cluster.conf. */
void journal_write(const struct survey *survey, const struct journal *journal, struct buffer *to);

/* Whether the restore with that stamp has begun to move the task's data. */
bool journal_has_moved(const struct task *task, const char *stamp);

/* The host with the journal of a restore that can only be finished, or NULL. A restore that most
 * hosts know nothing of was abandoned or overtaken while this host was fenced. */
const struct task *journal_in_force(const struct survey *survey);

/* Errors: ERROR_BUSY, if a host has a journal or a mark. */
WARN_UNUSED enum error_code journal_refuse_apply(const struct survey *survey, struct error *error);

#endif
