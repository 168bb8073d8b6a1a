/* next_start.h - what the next start would make of a running server's file.
 *
 * A value that only a start applies would otherwise stay unnoticed until a reboot, which often
 * comes to all hosts at once. So a reload tries each changed one on this host. */
#ifndef MAILRAFT_SETTINGS_NEXT_START_H
#define MAILRAFT_SETTINGS_NEXT_START_H

#include "server/settings/settings.h"

/* How the warning begins. */
#define NEXT_START_NEEDED "a restart is needed to apply: "
#define NEXT_START_FAILS  "its next start would fail: "

/* Records what the loaded settings do not show of this start. Blocks. */
void next_start_begin(struct settings *settings, server_id self, bool has_own_transport);

/* Checks that this server could start from the file at `path` and the lines `given` (or NULL).
 * Adds to `pending` the changes that settings_compare does not report.
 * Errors: as settings_load. Blocks. */
WARN_UNUSED enum error_code next_start_check(struct settings *settings, const char *path,
                                             const char *given, struct buffer *pending,
                                             struct error *error);

/* Adds a name to the list "a, b". */
void next_start_add(struct buffer *pending, const char *name);

/* Publishes the outcome of a reload: its pending names, or else why the file was refused. */
void next_start_record(struct settings *settings, const struct buffer *pending,
                       const struct error *refusal);

/* Writes the warning of the health check `restart`, or "". Thread: any. Never blocks. */
void next_start_describe(struct settings *settings, char *text, size_t size);

#endif
