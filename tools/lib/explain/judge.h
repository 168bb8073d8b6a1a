/* judge.h - what the answers of all servers, taken together, say of the cluster: who leads, who
 * counts, and what is wrong with whom.
 *
 * Every statement is drawn from INFO raft of those that answered; of the others nothing is known
 * but that they did not. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_JUDGE_H
#define MAILRAFT_TOOLS_RAFTCTL_JUDGE_H

#include "tools/lib/explain/info.h"

struct verdict {
    /* Whose member list counts: the leader, or else the server with the newest log; may be NULL. */
    const struct target *witness;
    const struct target *leader;  /* the one leader, as far as the answers show it; NULL: none */
    u32 voters;                   /* by the leader's list of members, or else by somebody's; 0: not
                                     known */
    u32 counted;                  /* voters that answer, and whose votes count */
    u32 linked;                   /* the most of those that one can reach despite broken links */
    u32 following;                /* of those, the ones that follow the leader, itself included */
    u32 full;                     /* of those, the ones that have no room for writes */
    u32 healthy;                  /* voters that pass is_healthy_voter */
    u32 meshed;                   /* the most of those that all reach each other */
    u32 tolerated;                /* how many of those can fail without loss of the quorum */
    bool out_of_descriptors;      /* one of the `full` lacks file descriptors, not space */
    bool agreed;                  /* they are a majority */
    bool writable;                /* the leader has room for writes, and a majority with it */
    const struct target *stalled; /* one that has stalled; NULL: none */
    server_id diverged;           /* one that is diverged or in dispute; 0: none */
    server_id corrupt;            /* one whose snapshots fail verification; 0: none */
    const struct target *refuser; /* one that rejects this tool, so its state is unknown; or NULL */
    u32 clusters;                 /* to which those who answered belong */
    server_id missing;            /* one of --with that does not follow; 0: none */
    server_id deleted;            /* one whose log or metadata was deleted; 0: none */
    const struct target *counted_voters[SERVERS_MAX];
    const struct target *healthy_voters[SERVERS_MAX];
};

struct verdict judge(const struct raftctl *raftctl);
/* Fails the verdict unless that server follows the leader. */
void verdict_require_follower(const struct raftctl *raftctl, struct verdict *verdict, server_id id);

/* Nothing is wrong: what exit status 0 says. */
bool verdict_is_good(const struct verdict *verdict);
/* What is wrong, in one sentence that begins with no capital letter. */
enum error_code verdict_complain(const struct raftctl *raftctl, const struct verdict *verdict,
                                 struct error *error);
/* Why the answers show no leader, and what to do. Returns ERROR_UNAVAILABLE. */
enum error_code no_leader_error(const struct raftctl *raftctl, struct error *error);

/* Whether `by` lists that server as a member. */
bool is_member(const struct target *by, server_id id);

/* Whether the servers go by what it says: the leader's word counts; where there is none, one that
 * does not recognise it is enough, or its own word. */
bool is_recognised(const struct raftctl *raftctl, const struct verdict *verdict,
                   const struct target *target);
/* How long it has stalled, in ms; 0: it has not. What it says of itself is older than that. */
u64 stalled_ms(const struct target *target);
/* Whether the leader has heard of it lately, as the leader says; also true of the leader itself. */
bool answers_leader(const struct target *target, const struct target *leader);
/* Whether the server reports that it is a caught-up voter whose vote counts. */
bool is_voting(const struct target *target);
/* Whether the leader agrees, and the server can acknowledge new entries now. */
bool is_healthy_voter(const struct target *target, const struct target *leader);
/* For how long the server has acknowledged none of the entries that it lacks; 0 if only briefly. */
u64 stuck_ms(const struct target *target, const struct target *leader);
/* Whether its disk has no room for more entries. */
bool is_full(const struct target *target);

/* What the leader knows of a follower: by how many entries it trails, and how long ago it was heard
 * of. False for the leader itself, for strangers, and for one that this leader never heard of. */
bool progress_of(const struct verdict *verdict, const struct target *target, u64 *trails,
                 u64 *contact_ms);

#endif
