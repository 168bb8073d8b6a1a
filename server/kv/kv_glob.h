/* kv_glob.h - pattern matching inside a command, which can take seconds. */
#ifndef MAILRAFT_KV_GLOB_H
#define MAILRAFT_KV_GLOB_H

#include "server/kv/kv.h"

/* Like kv_glob_match, with reports to `progress`, which may be NULL. */
bool kv_glob_match_reporting(const struct kv_argument *pattern, const struct kv_argument *text,
                             u64 *steps_left, struct machine_progress *progress);

#endif
