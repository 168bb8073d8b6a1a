/* configuration.h - who the members are, and what a quorum of them is.
 *
 * There is one function for "have enough servers ...?" and one for "up to where have enough ...?".
 * Both look at the old and the new voter set, each by itself (joint consensus, §6): a majority of
 * the union would be wrong. Outside a change the old set is empty and does not count.
 *
 * The configuration is the log's: entry 1, made by `raftd --bootstrap` from cluster.conf on one
 * server, and from there sent to the others. It says which cluster this is, too: the *incarnation*,
 * a random number that no other cluster has, whatever its name; and for each member on which data
 * directory it first took part, so that everybody sees from the log when that is another one
 * (trust.h). Payload of such an entry, little-endian:
 *   u8 version (2), u8 count, u64 incarnation, u32 feature level, then for each member, ascending
 *   by id:
 *   u32 id, u8 flags (1 voter, 2 voter of the old set, 4 readmitted), u64 directory id (0: it has
 *   not been met yet), if it was readmitted u64 index and u64 term of the entry that did it, and
 *   u64 0 and u64 voter ID (below level 9: u64 number and u64 random id of the start that it
 *   named); u8 size + peer address, u8 size + client address (both "host:port")
 * Version 1 has neither incarnation nor level, and of a member neither directory nor readmission:
 * it is what is written while the level is 0. Version 3, from level 2 on, can say how the members
 * change (membership.h). Behind the level it has:
 *   u32 highest id ever used, u64 the joint change (0: none), and of the change that ended last u64
 *   number, u8 how, u32 which server decided that, u64 through where its log had come
 * and a member with flag 8 has, behind its readmission: u64 number of the change that is to make
 * something of it, u8 what, u64 when that is given up. Version 4, from level 7 on, is written while
 * IDs below the highest are unused. After the members it has u8 count, and for each range of such
 * IDs, ascending, u32 first and u32 last.
 *
 * A member with neither flag 1 nor 2 is a *learner*: it gets entries, and counts in no quorum.
 *
 * The *feature level* says which kinds of entries, and which formats, may be in the log. A leader
 * raises it by an entry of its own (ENTRY_FEATURE, payload u32 level), and only when every member
 * has shown that it knows the new level; what the level allows is written only when that entry is
 * committed. A server that knows less is then refused by the others, in words.
 *
 * Sets of members are bit masks by position in `members`. */
#ifndef MAILRAFT_RULES_CONFIGURATION_H
#define MAILRAFT_RULES_CONFIGURATION_H

#include "common/bytes.h"
#include "common/error.h"
#include "common/feature.h"
#include "common/types.h"

enum { ADDRESS_SIZE = 128 }; /* "host:port" with its NUL */

typedef u32 member_set; /* bit p: members[p] */

/* A member's last readmission (readmission.h). */
struct readmission {
    struct entry_id entry; /* the configuration entry that began it; {0, 0}: there was none */
    u64 voter_id;          /* 0: not recorded yet, so no directory counts */
    /* Below level 9 a readmission was one entry, which named a start and kept the directory ID. */
    u64 start_count; /* 0: this is not such a readmission */
    u64 start_id;
};

/* What a change makes of a member. The number is the one in the entry; never reuse. */
enum member_goal {
    GOAL_NONE = 0,
    GOAL_VOTER = 1,   /* it gets a vote */
    GOAL_LEARNER = 2, /* it loses its vote, and stays */
    GOAL_GONE = 3,    /* it leaves the cluster */
    GOAL_END
};

/* The change that is to make something of a member. */
struct member_plan {
    u64 change;   /* its number: the index of the entry that began it; 0: there is none */
    u64 until_ns; /* while it waits for a server to catch up: the log's time at which it ends */
    enum member_goal goal;
};

/* How a change can end. The number is the one in the entry; never reuse. */
enum change_end {
    CHANGE_NONE = 0, /* none has ended yet */
    CHANGE_DONE = 1,
    CHANGE_LATE = 2,      /* a server did not catch up by the time that was set */
    CHANGE_TOO_SLOW = 3,  /* a server falls behind faster than it catches up */
    CHANGE_CANCELLED = 4, /* the server that it waited for was removed */
    CHANGE_END_END
};

/* What is remembered of the change that ended last, for whoever asks what became of it. */
struct ended_change {
    u64 change;  /* its number */
    u64 reached; /* LATE, TOO_SLOW: the last entry that the server held */
    enum change_end how;
    server_id who; /* the same: which server; DONE, CANCELLED: one that it was about */
};

struct member {
    server_id id;
    u64 directory_id; /* the data directory whose word counts; 0: it is not known yet */
    struct readmission readmission;
    struct member_plan plan;
    char peer_address[ADDRESS_SIZE];
    char client_address[ADDRESS_SIZE]; /* "" when it serves no clients */
};

enum { UNUSED_RANGES_MAX = SERVERS_MAX }; /* beyond that, the lowest range counts as used */

struct id_range {
    server_id first;
    server_id last; /* inclusive */
};

struct configuration {
    u64 index;       /* of its entry; 0: none yet, and then nobody may campaign */
    u64 incarnation; /* which cluster this is; 0: made before clusters had one */
    u32 feature;     /* the level that is in force with this entry */
    u32 count;       /* members, 0 .. SERVERS_MAX */
    struct member members[SERVERS_MAX]; /* ascending by id */
    member_set voters;
    member_set voters_old; /* the set being left; 0: no joint change is going on */
    u64 joint;             /* the number of that change; 0 exactly when voters_old is */
    server_id highest_id;  /* that any member ever had: none is used again */
    struct ended_change ended;
    u32 unused_count;
    struct id_range unused[UNUSED_RANGES_MAX]; /* below highest_id, and never a member's */
};

/* Position of the member with this id, or -1. */
int configuration_position(const struct configuration *configuration, server_id id);
/* The member with this id, or NULL. */
const struct member *configuration_member(const struct configuration *configuration, server_id id);
/* The voter ID that counts for it (identity.h); 0: none. */
u64 member_voter_id(const struct member *member);
/* Whether it votes in one of the sets. */
bool configuration_is_voter(const struct configuration *configuration, server_id id);
/* Whether it votes in the set that is to stay: who does not, is not to be made the leader. */
bool configuration_keeps_vote(const struct configuration *configuration, server_id id);
/* Whether a new server cannot have this ID. Below level 7 that holds for all up to the highest. */
bool configuration_id_is_used(const struct configuration *configuration, server_id id);
/* Marks an unused ID as used. From level 7 on, the IDs that it skips stay available. */
void configuration_use_id(struct configuration *configuration, server_id id);
/* Whether it was a member, and is none any more. */
bool configuration_has_removed(const struct configuration *configuration, server_id id);

/* Whether the servers in `set` are a majority of the voters, of both sets during a change. False
 * for an empty configuration. */
bool quorum(const struct configuration *configuration, member_set set);

/* [Leaders 4, §5.3, §5.4.2] The highest value that a quorum has reached; `values` by position. */
u64 quorum_value(const struct configuration *configuration, const u64 *values);

/* Whether a leader has nothing to add to it: level, incarnation and all directories are known, and
 * no change is under way. */
bool configuration_is_complete(const struct configuration *configuration);

/* The payload of an ENTRY_FEATURE. */
void feature_encode(u32 level, struct buffer *to);
/* The configuration that an ENTRY_FEATURE at `index` makes of `configuration`: another level, and
 * its index. Errors: ERROR_FORMAT (not one level, or one that this program does not know). */
WARN_UNUSED enum error_code feature_decode(const u8 *data, size_t size, u64 index,
                                           struct configuration *configuration,
                                           struct error *error);

/* Takes out the member at this position, from all sets too. */
void configuration_remove(struct configuration *configuration, u32 position);
/* Adds a voter, keeping the order. Errors: ERROR_CONFIG (full, repeated id, long address). */
WARN_UNUSED enum error_code configuration_add(struct configuration *configuration, server_id id,
                                              const char *peer_address, const char *client_address,
                                              struct error *error);
void configuration_encode(const struct configuration *configuration, struct buffer *to);
/* Errors: ERROR_FORMAT. `index` becomes configuration->index. */
WARN_UNUSED enum error_code configuration_decode(const u8 *data, size_t size, u64 index,
                                                 struct configuration *configuration,
                                                 struct error *error);

#endif
