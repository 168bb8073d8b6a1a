/* redis_hints.h - what to use in place of the settings, flags and commands that only Redis has.
 *
 * Thread: any. */
#ifndef MAILRAFT_COMMON_REDIS_HINTS_H
#define MAILRAFT_COMMON_REDIS_HINTS_H

/* Both ignore case, and return NULL if there is no advice. A subcommand is "command|subcommand". */
const char *redis_hint_for_setting(const char *name);
const char *redis_hint_for_command(const char *name);

#endif
