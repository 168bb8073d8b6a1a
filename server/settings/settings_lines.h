/* settings_lines.h - the settings that have a syntax of their own, for the rows of the table. */
#ifndef MAILRAFT_SETTINGS_SETTINGS_LINES_H
#define MAILRAFT_SETTINGS_SETTINGS_LINES_H

#include "common/config.h"

extern const struct config_syntax settings_server_syntax;
extern const struct config_syntax settings_announce_syntax;
extern const struct config_syntax settings_dial_syntax;
extern const struct config_syntax settings_fault_syntax;
extern const struct config_syntax settings_maxmemory_syntax;
extern const struct config_syntax settings_policy_syntax;
extern const struct config_syntax settings_databases_syntax;
extern const struct config_syntax settings_keyspace_syntax;
extern const struct config_syntax settings_priority_syntax;
extern const struct config_syntax settings_slow_syntax;
extern const struct config_syntax settings_mode_syntax;
extern const struct config_syntax settings_sentinel_port_syntax;
extern const struct config_syntax settings_user_syntax;
extern const struct config_syntax settings_secret_syntax;

#endif
