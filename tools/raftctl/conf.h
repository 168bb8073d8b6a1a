/* conf.h - raftctl's configuration, and `raftctl conf`: reads and edits cluster.conf with the
 * server's own parser, for scripts. Thread: main. */
#ifndef MAILRAFT_RAFTCTL_CONF_H
#define MAILRAFT_RAFTCTL_CONF_H

#include "tools/raftctl/ask.h"

/* Loads raftctl->settings from the file and the environment; see locate.h. If there is no file and
 * no server is configured, sets raftctl->standalone. Errors: settings_load's. */
WARN_UNUSED enum error_code conf_load(struct raftctl *raftctl, struct error *error);

/* The file that conf_load reads. */
const char *conf_path(const struct raftctl *raftctl);

/* With -s: reads no file, but takes the password and TLS settings from the variables. */
WARN_UNUSED enum error_code conf_load_environment(struct raftctl *raftctl, struct error *error);

#endif
