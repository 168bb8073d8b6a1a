/* written_users.h - the `user` lines of cluster.conf or of an aclfile.
 *
 * They become part of the state that a cluster is founded with. From then on the log counts, and
 * the lines are only compared with it. A table of *written* users holds each password's plain
 * digest, without salt, so that it can be tried against the log's; it is never saved or sent.
 *
 * Thread: any. */
#ifndef MAILRAFT_CLIENTS_WRITTEN_USERS_H
#define MAILRAFT_CLIENTS_WRITTEN_USERS_H

#include "common/config.h"
#include "server/clients/access/access.h"
#include "server/kv/acl/kv_users.h"

/* Adds the user of a line "user NAME WORD..." to `*written`, which is NULL at first. Errors:
 * ERROR_CONFIG; the sentence repeats only command rules, since other words may be passwords. */
WARN_UNUSED enum error_code written_users_add(struct kv_users **written,
                                              const struct config_line *line, struct error *error);

/* The same for a line of an aclfile, with at least two words. The user has Redis' categories. */
WARN_UNUSED enum error_code written_users_add_redis(struct kv_users **written, char *const *words,
                                                    size_t count, struct error *error);
/* Adds "default" with `password` and Redis' categories, unless the table has it. */
void written_users_add_default(struct kv_users **written, const struct password *password);

/* The table to found a cluster with at this entry: these users, which may be NULL, and, unless it
 * is among them, "default" with `password`. Ownership: the caller's. */
struct kv_users *written_users_salt(const struct kv_users *written, const struct password *password,
                                    const struct machine_context *entry);

/* Whether `actual`, which may be NULL, is as the line says. A line without a channel rule matches a
 * user without channels, and one from an earlier level whose key patterns imply them. */
bool written_user_matches(const struct kv_user *written, const struct kv_user *actual);

#endif
