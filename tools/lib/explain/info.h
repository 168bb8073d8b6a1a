/* info.h - the servers under examination, and accessors for their replies to INFO raft. */
#ifndef MAILRAFT_TOOLS_EXPLAIN_INFO_H
#define MAILRAFT_TOOLS_EXPLAIN_INFO_H

#include "common/caller.h"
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

/* Indexes of entries; 0: not said. */
struct log_range {
    u64 first;
    u64 last;
};

/* A position in the log, by index or by date. */
struct log_point {
    const char *text; /* as given; NULL: none was */
    u64 index;        /* 0: it is a date */
    u64 date_ms;
};

/* What the command line said, and the servers that it means. */
struct raftctl {
    const char *config; /* NULL: cluster.conf, if -s names no server */
    bool standalone;    /* nothing is configured: it tries the address of a bare raftd */
    u64 timeout_ns;
    struct tls_files tls; /* without authorities: cluster.conf decides */
    bool json;
    bool wait;
    u64 wait_ns;
    const char *where;        /* snapshot, backup, log: HOST:PORT or the number; NULL: the leader */
    const char *file;         /* backup: where it goes */
    bool force;               /* backup: a file that is there may be replaced; member: see there */
    bool verify;              /* backup: look at the file, and make none */
    u64 every_ns;             /* the same: one after the other, so often, in a directory; 0: one */
    u64 keep;                 /* the same: so many of them stay; 0: all */
    const char *metrics_file; /* backup: for Prometheus; NULL: none */
    bool follows_log;         /* backup: archive the log beside the backups */
    const char *from;         /* backup, writes: an archive or a data directory */
    struct log_point point;   /* backup: where recovery ends; writes: the centre of the listing */
    bool excludes_point;      /* backup: --before, not --through */
    u64 window_ns;            /* writes: on each side of a date */
    bool voter;               /* health: the server must also be a caught-up voter */
    bool learner;             /* member, as all below */
    bool no_wait;
    char fault[512]; /* fault: the words, with blanks between */
    const char *words[SERVERS_MAX + 1];
    u32 word_count;
    u64 port;                        /* web; 0: any that is free */
    struct question question;        /* why */
    const char *traces[SERVERS_MAX]; /* why: files */
    u32 trace_count;
    struct log_range range;      /* log */
    server_id to;                /* transfer: to whom; 0: to whoever can take over soonest */
    server_id with[SERVERS_MAX]; /* must follow too, before --wait is content */
    u32 with_count;
    const char *source;          /* import: the URL */
    struct tls_files source_tls; /* import, as the next three */
    bool dry_run;
    bool prune;
    bool follows_source;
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

/* The value of a key in the server's own lines; "" when there is none. Returns `value`. */
const char *info_value(const struct target *target, const char *key, char value[WORD_SIZE]);
u64 info_number(const struct target *target, const char *key);
/* The number behind "name=" in a value like "mode=pipeline,match=17"; false when it is not there.
 */
bool field_number(const char *value, const char *name, u64 *number);

#endif
