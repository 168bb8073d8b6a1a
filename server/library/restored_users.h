/* restored_users.h - which users a restored cluster gets: the backup's, or the configured ones.
 *
 * Passwords are changed by ACL SETUSER, which leaves cluster.conf as it was, or in both. So either
 * side may hold the withdrawn access, and only the operator knows which.
 *
 * Thread: any. */
#ifndef MAILRAFT_LIBRARY_RESTORED_USERS_H
#define MAILRAFT_LIBRARY_RESTORED_USERS_H

#include "server/kv/acl/kv_users.h"
#include "server/settings/settings.h"

enum users_source { USERS_UNDECIDED, USERS_OF_BACKUP, USERS_OF_CONFIG };

/* Lists the users of `machine`, a key-value store that holds a backup, in `told`. With
 * USERS_OF_CONFIG, replaces them as of entry `index`. Errors: ERROR_USAGE if the source is
 * undecided, and the configured password or users differ from them. */
WARN_UNUSED enum error_code restored_users_choose(struct machine *machine,
                                                  const struct settings_values *values,
                                                  enum users_source source, u64 index,
                                                  struct buffer *told, struct error *error);

#endif
