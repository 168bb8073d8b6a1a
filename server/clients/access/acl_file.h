/* acl_file.h - reads a users.acl in the format of Redis' ACL SAVE.
 *
 * Each line is "user NAME RULE...". Unlike in cluster.conf, quotes have no meaning, and only a
 * whole line can be a comment. Its users have Redis' categories (kv/acl/kv_rules.h).
 *
 * Thread: any. */
#ifndef MAILRAFT_CLIENTS_ACL_FILE_H
#define MAILRAFT_CLIENTS_ACL_FILE_H

#include "common/error.h"
#include "server/kv/acl/kv_users.h"

/* Reads a table of written users (written_users.h) into `*written`, which is NULL before, and stays
 * so if the file has no user. The caller releases it, also after an error. Errors: ERROR_CONFIG,
 * with file and line. Blocks. */
WARN_UNUSED enum error_code acl_file_read(const char *path, struct kv_users **written,
                                          struct error *error);

#endif
