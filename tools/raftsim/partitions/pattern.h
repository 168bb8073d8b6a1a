/* pattern.h - the patterns of broken links, and what Raft can do in each.
 *
 * Server 1 leads when the links break. Two patterns are the same if renaming the other servers
 * turns one into the other, and keeps the lagging servers lagging. */
#ifndef MAILRAFT_SIM_PARTITIONS_PATTERN_H
#define MAILRAFT_SIM_PARTITIONS_PATTERN_H

#include "tools/lib/explain/json.h"
#include "tools/raftsim/world/cluster.h"

enum { PATTERN_SERVERS_MAX = 5, PATTERNS_MAX = 1024, PATTERN_NAME_SIZE = 64 };

struct pattern {
    u32 servers;
    u32 cut;             /* a bit for each direction of each link */
    cluster_set lagging; /* these lack the last committed entry */
    /* "3/1-2,3to1/lag": three servers; 1 and 2 are separated, and 3 cannot send to 1. */
    char name[PATTERN_NAME_SIZE];
    const char *shape; /* such as "ring"; "" for most */
};

/* One-way and two-way patterns of three servers, then two-way patterns of five. Returns their
 * number. */
u32 patterns_enumerate(struct pattern patterns[PATTERNS_MAX]);

bool pattern_cuts(const struct pattern *pattern, server_id from, server_id to);
/* The server, and those that have a two-way link to it. */
cluster_set pattern_neighbours(const struct pattern *pattern, server_id server);

/* Whether the leader keeps two-way links to a majority. */
bool pattern_keeps_leader(const struct pattern *pattern);
/* Whether the leader keeps a majority, or some majority is fully connected. */
bool pattern_must_serve(const struct pattern *pattern);
/* Whether any server has two-way links to a majority. */
bool pattern_may_serve(const struct pattern *pattern);
/* A sentence on what the links allow. */
const char *pattern_prospect(const struct pattern *pattern);

/* Both return a new value. */
json_t *pattern_json(const struct pattern *pattern);
json_t *pattern_set_json(cluster_set servers);

#endif
