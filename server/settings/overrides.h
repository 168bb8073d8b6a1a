/* overrides.h - turns flags and MAILRAFT_* variables into lines that override the file's.
 *
 * For programs only: the library never takes settings from the environment. Thread: main. */
#ifndef MAILRAFT_SETTINGS_OVERRIDES_H
#define MAILRAFT_SETTINGS_OVERRIDES_H

#include "common/config.h"

/* The server that raftd runs, and raftctl looks for, without any configuration. */
#define STANDALONE_CLIENT_PORT    "6001"
#define STANDALONE_CLIENT_ADDRESS "127.0.0.1:" STANDALONE_CLIENT_PORT
#define STANDALONE_LINE           "server 1 127.0.0.1:7001 client=" STANDALONE_CLIENT_ADDRESS "\n"

/* The lines as a string, valid until the buffer changes. */
const char *overrides_text(struct buffer *lines);

/* Checks one value and appends it; `source` names it in errors. The values of a repeatable setting
 * are separated by newlines, and those of addresses also by commas. Any other setting
 * replaces its earlier line. Errors: ERROR_CONFIG. */
WARN_UNUSED enum error_code overrides_add(struct buffer *lines, const struct config_key *key,
                                          const char *value, const char *source,
                                          struct error *error);

/* Adds each setting that `lines` lacks from its variable, unless that is empty: MAILRAFT_HEARTBEAT
 * for `heartbeat`. A repeatable setting takes the plural (MAILRAFT_SERVERS), because MAILRAFT_USER
 * is the tools' login name. The variables that Kubernetes sets for Services are ignored. Errors:
 * ERROR_CONFIG. */
WARN_UNUSED enum error_code overrides_add_environment(struct buffer *lines, struct error *error);

/* Prints a warning for each variable that looks like a misspelt setting. Other unknown ones are
 * ignored: Kubernetes sets MAILRAFT_PORT and more for a Service of that name. */
void overrides_warn_of_typos(const char *program);

#endif
