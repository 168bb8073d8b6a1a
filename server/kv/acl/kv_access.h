/* kv_access.h - matches a command's keys and channels against a user's patterns.
 *
 * The client port checks the commands that it receives, and apply checks those that scripts call.
 * A change to these rules therefore needs a feature level. The port's verdicts are not stored, so
 * it always uses the newest level.
 *
 * Thread: any. */
#ifndef MAILRAFT_KV_ACCESS_H
#define MAILRAFT_KV_ACCESS_H

#include "server/kv/acl/kv_users.h"

/* The first key, pattern or channel that the user may not use, or NULL. `arguments` exclude the
 * command's name; any number will do. */
const struct kv_argument *kv_access_denied_key(const struct kv_level *level,
                                               const struct kv_user *user,
                                               const struct kv_command_info *info,
                                               const struct kv_argument *arguments, u32 count);
bool kv_access_to_channel(const struct kv_user *user, const struct kv_argument *channel,
                          bool is_pattern);
bool kv_access_to_publish(const struct kv_user *user, const struct kv_argument *channel);

/* Whether Sentinel clients subscribe to this channel or pattern. */
bool kv_is_sentinel_topic(const struct kv_argument *topic);

#endif
