/* info.h - the servers under examination, and accessors for their replies to INFO raft. */
#ifndef MAILRAFT_TOOLS_EXPLAIN_INFO_H
#define MAILRAFT_TOOLS_EXPLAIN_INFO_H

#include "common/caller.h"
#include "common/credentials.h"
#include "server/settings/settings.h"
#include "tools/lib/explain/question.h"

enum { WORD_SIZE = 448 };

/* One server: how to reach it, and what it said or why it said nothing. */
struct target {
    server_id id; /* as configured; 0: -s gave an address only */
    char address[ADDRESS_SIZE];
    server_id told_id;            /* who it is by the word of another target; 0: nobody said so, */
    char told_cluster[WORD_SIZE]; /* and of which cluster */
    struct caller *connection;    /* NULL: not asked, or done */
    char trouble[WORD_SIZE];      /* "": what follows is valid */
    bool refuses;                 /* something is there, and does not talk to us */
    char *info;                   /* lines "key:value\r\n"; owned; NULL: no answer */
    char *health;                 /* the same of RAFT.HEALTH; owned; NULL: not asked */
    char *faults;                 /* that are in force there, by order; owned; NULL: none */
    server_id answered_id;
    u64 term;
    u64 commit;
    server_id leader;
    char state[16];
};

/* The cluster that the command line selects, and the replies of its servers. */
struct raftctl {
    const char *config; /* NULL: cluster.conf, if -s names no server */
    bool standalone;    /* nothing is configured: it tries the address of a bare raftd */
    u64 timeout_ns;
    struct tls_files tls; /* without authorities: cluster.conf decides */
    const char *where;    /* the SERVER argument, an ID or HOST:PORT; NULL: none */
    /* These three come from the URLs of -s. */
    struct credentials login; /* a part that is not empty overrides the environment */
    bool requires_tls;
    u32 database;
    struct settings settings;
    struct target targets[SERVERS_MAX];
    u32 target_count;
};

/* The valid target that leads in the newest term, or NULL. */
const struct target *ask_leader(const struct raftctl *raftctl);

/* Frees the answers. */
void targets_forget(struct raftctl *raftctl);

/* The target has answered so to INFO raft; it had not before. */
void target_take_info(struct target *target, const char *text);
/* Whether the target answered, and is who it should be. */
bool target_is_valid(const struct target *target);
/* 0: neither configured nor told. */
server_id target_known_id(const struct target *target);
/* Whether the candidate's log is at least as up to date as the voter's. */
bool target_would_vote(const struct target *voter, const struct target *candidate);

/* The value of a key in the server's own lines; "" when there is none. Returns `value`. */
const char *info_value(const struct target *target, const char *key, char value[WORD_SIZE]);
u64 info_number(const struct target *target, const char *key);
/* The number behind "name=" in a value like "mode=pipeline,match=17"; false when it is not there.
 */
bool field_number(const char *value, const char *name, u64 *number);

#endif
