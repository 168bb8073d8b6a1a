/* priority_table.h - the data behind leader-priority (priority.h), which outlives terms. */
#ifndef MAILRAFT_RULES_PRIORITY_TABLE_H
#define MAILRAFT_RULES_PRIORITY_TABLE_H

#include "common/types.h"

enum { PRIORITY_DEFAULT = 1, PRIORITY_MAX = 1000 };

/* The setting. It may list any server, so that all servers can share one file. */
struct priority_setting {
    u32 unlisted; /* the priority of a server that is not listed */
    u32 count;
    struct {
        server_id id;
        u32 priority;
    } listed[SERVERS_MAX];
};

/* What a server reports about itself, in AppendEntries and its reply. */
struct priority_report {
    u16 value;
    bool is_known;     /* false: nothing was reported */
    bool is_stopping;  /* it ranks below all other servers */
    bool is_unhealthy; /* likewise: its log has been deleted, or its memory is corrupt */
    bool resigns;      /* it leads, and has begun a planned transfer */
};

/* What this server remembers about another one. */
struct priority_peer {
    server_id id;
    bool has_reported;
    u32 priority;      /* as it last reported */
    u32 attempts;      /* transfers to it for its priority, since it last led for a long time */
    u64 probed_term;   /* in which it last probed this server; 0: never, or already counted */
    u64 resigned_term; /* the latest one in which it gave up leadership as planned */
    u64 reached_ns;    /* when it last replied to a probe; 0: never */
};

struct priority_table {
    struct priority_setting setting;
    bool is_stopping;
    bool is_unhealthy;
    u64 resigned_term; /* in which this server last began a planned transfer; 0: never */
    u64 transfers;     /* that this server has begun because of a priority */
    u64 followed_term; /* of the latest AppendEntries */
    u64 followed_ns;   /* when the first one of that term arrived */
    u64 probing_ns;    /* since when this server has probed without a break; 0: it does not */
    u64 probed_ns;     /* when it last did */
    bool is_probe_due;
    u32 count;
    struct priority_peer peers[SERVERS_MAX];
};

#endif
