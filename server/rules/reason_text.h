/* reason_text.h - how the reason for a state transition or a vote is shown to people.
 *
 * The reasons in the source are stable keys. Programs match them in the `why` label of metrics, in
 * traces and in the vote rows of INFO, so they never change. Logs, raft_state_why and the tools
 * show this text instead.
 *
 * Thread: any. */
#ifndef MAILRAFT_RULES_REASON_TEXT_H
#define MAILRAFT_RULES_REASON_TEXT_H

/* Returns a constant, or `key` itself if it needs no other wording. */
const char *reason_text(const char *key);

#endif
