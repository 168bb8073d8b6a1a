/* join_link.h - a joining server's connection to a member's client port, and that member's INFO.
 *
 * Thread: main, before anything runs. Blocks. */
#ifndef MAILRAFT_LIBRARY_JOIN_LINK_H
#define MAILRAFT_LIBRARY_JOIN_LINK_H

#include "common/caller.h"
#include "server/library/joining.h"

/* Close it with caller_end, also after a failure to open it. */
struct join_link {
    struct caller *caller;
    char name[ADDRESS_SIZE]; /* the member's client address */
    struct credentials credentials;
    bool has_refused; /* the cluster rejects the request, so no other member need be asked */
};

/* A member, as INFO lists it. */
struct join_member {
    server_id id; /* SERVER_NONE: not listed */
    char peer[ADDRESS_SIZE];
    char client[ADDRESS_SIZE];
    bool has_run; /* the log names its directory */
    bool is_voter;
    u64 change; /* index of the pending membership change that involves it; 0: none */
};

/* Connects to link->name. */
WARN_UNUSED enum error_code join_link_open(struct join_link *link, const struct joining *joining,
                                           struct error *error);

/* Connects to the leader that `info`, the INFO of `member`, names, and replaces `info` with the
 * leader's. Errors: ERROR_BUSY. */
WARN_UNUSED enum error_code join_link_open_leader(struct join_link *leader,
                                                  const struct joining *joining,
                                                  const struct join_link *member,
                                                  struct buffer *info, struct error *error);

/* Sends `words`, which end with NULL, and stores the reply as a string, also if it is an error.
 * Errors: ERROR_BUSY (a retry may succeed), ERROR_UNAVAILABLE. */
WARN_UNUSED enum error_code join_link_ask(const struct join_link *link, const char *const *words,
                                          struct buffer *reply, struct error *error);
WARN_UNUSED enum error_code join_link_info(const struct join_link *link, struct buffer *info,
                                           struct error *error);

/* Sleeps between two requests. */
void join_pause(void);

/* A missing key reads as "" or 0. */
const char *join_info_value(const char *info, const char *key, char *value, size_t value_size);
u64 join_info_number(const char *info, const char *key);

/* The term in which the server leads; 0 if it does not, or has stalled. */
u64 join_info_leading_term(const char *info);

/* The time since a member's last reply to this leader; 0 for the leader itself. */
u64 join_info_contact_ms(const char *info, server_id id);

/* Iterates over the members. `*at` starts as the INFO text. */
bool join_info_next_member(const char **at, struct join_member *member);
struct join_member join_info_member(const char *info, server_id id);

#endif
