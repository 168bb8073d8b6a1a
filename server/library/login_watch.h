/* login_watch.h - warns when the configured password or users are not the cluster's.
 *
 * Users are replicated, so editing the configuration withdraws no password. The `user` lines are
 * taken at a start and at a reload. requirepass-file and aclfile are also read periodically,
 * because Kubernetes replaces a Secret's files without a signal. A read can block, so a server
 * that has one of those files starts a thread for that.
 *
 * Thread: any, unless noted, and except for starting and stopping. */
#ifndef MAILRAFT_LIBRARY_LOGIN_WATCH_H
#define MAILRAFT_LIBRARY_LOGIN_WATCH_H

#include "server/settings/settings.h"
#include "server/status/health.h"

struct login_watch;

/* `board` and `report` are borrowed. Errors: those of thread_start; stop the watch then too. */
WARN_UNUSED enum error_code login_watch_start(const struct settings_values *values,
                                              struct kv_users_board *board, struct report *report,
                                              struct login_watch **watch, struct error *error);
/* Frees it. NULL is a no-op. */
void login_watch_stop(struct login_watch *watch);

/* Takes the logins from the file at `path` and the lines `given` (or NULL), if they are valid.
 * Blocks. */
void login_watch_reload(struct login_watch *watch, const char *path, const char *given);

/* Logs a new warning. Thread: the watchdog's. Reads no file. */
void login_watch_look(struct login_watch *watch, u64 now_ns);

/* Writes the warning, or "". `has_state`: the server has joined, so if it knows no user, the
 * cluster has none. Reads no file. */
void login_watch_warning(struct login_watch *watch, bool has_state, char warning[HEALTH_WHY_SIZE]);

#endif
