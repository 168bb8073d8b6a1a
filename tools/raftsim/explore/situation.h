/* situation.h - what the explorer knows of a cluster between two moves.
 *
 * It holds the faults that the moves have injected, and what each data directory contained when its
 * server was last seen running. Preconditions and the merging of states read only this. */
#ifndef MAILRAFT_SIM_EXPLORE_SITUATION_H
#define MAILRAFT_SIM_EXPLORE_SITUATION_H

#include "tools/raftsim/explore/path.h"
#include "tools/raftsim/world/state_change.h"

struct directory {
    u64 id; /* 0: empty */
    u64 voter_id;
    u64 starts;
    u64 term;
    struct entry_id last;
    u64 durable_index;
    u64 commit_index;
    u64 base_index;
    u64 snapshot_index;
    u64 configuration_index;
    cluster_set members; /* of that configuration */
    cluster_set voters;
    cluster_set durable_voters; /* if a crash loses the entries that are not synced */
    u64 readmitted; /* index of the newest readmission for which it has drawn a voter ID */
    bool may_vote;
    bool excluded; /* it has saved that it may not vote */
    enum digest_verdict verdict;
    bool copied; /* its state came from a server in dispute */
    struct directory_peer {
        u64 named;                    /* the directory that the configuration records; 0: none */
        u64 readmission;              /* index of the newest one in the configuration */
        u64 met;                      /* the first directory that `peers` records; 0: none */
        struct known_peer records[4]; /* the newest ones of `peers` */
        u32 record_count;
    } peers[EXPLORE_SERVERS_MAX + 1];
};

enum mount { MOUNT_OWN, MOUNT_EMPTY, MOUNT_OTHER_CLUSTER };
enum loss { LOSS_NONE, LOSS_WIPED, LOSS_ROLLED_BACK }; /* until the server is readmitted */

struct host {
    struct directory directory; /* its own, also while another is mounted */
    struct directory copy;
    enum mount mount;
    enum loss loss;
    bool up; /* the moves have left it running, and no full disk has stopped it */
    bool full;
    bool corrupt;
    bool old;           /* it runs feature level 8 */
    u32 failed_starts;  /* since it last ran */
    u32 pending;        /* bit for each class of command that awaits its reply */
    cluster_set doubts; /* the peers whose votes it does not count */
};

struct situation {
    struct cluster *cluster;
    struct host hosts[EXPLORE_SERVERS_MAX + 1];
    cluster_set started; /* members, former members and strangers */
    cluster_set members;
    cluster_set voters;
    cluster_set running;
    cluster_set minority; /* separated from the other servers */
    server_id leader;
    server_id spare;            /* the next one that has never run; SERVER_NONE: none is left */
    struct state_change change; /* at a cut; otherwise its server is SERVER_NONE */
    bool restored;
};

void situation_init(struct situation *situation, struct cluster *cluster);

/* Reads the cluster, and changes nothing in it. */
void situation_update(struct situation *situation);

#endif
