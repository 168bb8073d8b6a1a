/* defaults.h - completes raftd's arguments from its surroundings. Thread: main. */
#ifndef MAILRAFT_RAFTD_DEFAULTS_H
#define MAILRAFT_RAFTD_DEFAULTS_H

#include "common/error.h"
#include "server/raftd/arguments.h"

/* Adds the settings of the environment, and chooses the configuration file (NULL: none) and the
 * server ID. The ID stays 0 only for --init --join. Errors: ERROR_USAGE, and settings_load's. */
WARN_UNUSED enum error_code defaults_apply(struct arguments *arguments, struct error *error);

#endif
