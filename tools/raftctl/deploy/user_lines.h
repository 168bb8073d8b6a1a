/* user_lines.h - finds the `user` lines that have changed since the last apply. All is pure.
 *
 * A user may have been changed by ACL SETUSER since, so neither the cluster nor a host's
 * cluster.conf can tell. Each server's host therefore has a note: "# apply N", and the lines as of
 * that apply. The highest N counts. Before its first change, install writes a note without N. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_USER_LINES_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_USER_LINES_H

#include "tools/raftctl/deploy/survey.h"

/* Appends the lines that are new or have changed. A cluster that has yet to be created has none. */
void user_lines_changed(const struct survey *survey, struct buffer *to);

/* Appends the former lines of the users that have none now. */
void user_lines_removed(const struct survey *survey, struct buffer *to);

/* Whether a `user` line has a rule that grants or withholds channels. */
bool user_line_names_channels(const struct config_line *line);

/* Appends the note that every server's host should have once the users are replaced. */
void user_lines_note(const struct survey *survey, struct buffer *to);

#endif
