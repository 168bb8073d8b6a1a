/* acl_log.h - the recent denials and failed logins of this server, for ACL LOG.
 *
 * Thread: any. The server thread adds the denials of scripts. */
#ifndef MAILRAFT_CLIENTS_ACL_LOG_H
#define MAILRAFT_CLIENTS_ACL_LOG_H

#include "common/sync.h"
#include "server/clients/resp/reply.h"
#include "server/kv/kv.h"

enum { ACL_LOG_ENTRIES_MAX = 128 };

struct acl_denial {
    const char *reason;  /* a constant: "auth", "command", "key" or "channel" */
    const char *context; /* a constant: "toplevel", "multi" or "lua" */
    struct kv_argument object;
    struct kv_argument user;
    struct kv_argument client; /* as in CLIENT INFO; empty if unknown */
};

struct acl_log {
    struct mutex lock;                                  /* guards the rest; a leaf */
    struct acl_log_entry *entries[ACL_LOG_ENTRIES_MAX]; /* newest first */
    u32 count;
    u64 next_id;
};

void acl_log_init(struct acl_log *log);
void acl_log_deinit(struct acl_log *log);
void acl_log_reset(struct acl_log *log);

/* Copies the denial, with long names truncated. A repetition within a minute raises a count. */
void acl_log_add(struct acl_log *log, struct acl_denial denial);

void acl_log_write(struct acl_log *log, u64 count_max, struct reply *reply);

#endif
