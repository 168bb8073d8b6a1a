/* kinship.h - whether two servers that share a cluster name belong to one cluster.
 *
 * Thread: any; these are pure functions. */
#ifndef MAILRAFT_RULES_KINSHIP_H
#define MAILRAFT_RULES_KINSHIP_H

#include "server/rules/identity/identity.h"

/* What two servers of one cluster id are to each other. */
enum kinship {
    KIN,               /* they belong to one cluster */
    KIN_OTHER_CLUSTER, /* they were founded apart: nothing of either may count at the other */
    KIN_NOT_MET,    /* it is of a cluster made before there were incarnations, and its directory is
                       none of this cluster's, nor has it joined through one of them */
    KIN_WE_JOIN,    /* this one is blank, and joins the other's cluster before it says more */
    KIN_IT_JOINS,   /* the same the other way round */
    KIN_BOTH_BLANK, /* neither belongs to a cluster: nobody has founded one */
    KIN_TOO_OLD     /* its program does not know what the cluster's log may hold */
};

/* What a configuration says of its members' directories. */
struct kin {
    u32 feature; /* the level in force */
    u32 count;
    struct {
        server_id id;
        u64 directory_id; /* 0: it names none */
    } members[SERVERS_MAX];
};

void kin_take(struct kin *kin, const struct configuration *configuration);

/* `own` against what `peer` shows. */
enum kinship kinship_judge(const struct identity *own, const struct kin *kin, server_id peer,
                           const struct identity *shown);

#endif
