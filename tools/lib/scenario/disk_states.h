/* disk_states.h - initial states and kinds of corruption of a simulated data directory. */
#ifndef MAILRAFT_TOOLS_SCENARIO_DISK_STATES_H
#define MAILRAFT_TOOLS_SCENARIO_DISK_STATES_H

/* How the servers' directories are made before the first start. */
enum cluster_founding {
    CLUSTER_FOUNDED,        /* the cluster stands: each holds entry 1, which names all of them */
    CLUSTER_FOUNDED_NOW,    /* server 1 founds it, and all others are blank */
    CLUSTER_FOUNDED_BEFORE, /* as CLUSTER_FOUNDED, by a program that knew of no incarnations */
    CLUSTER_FOUNDED_AUTO,   /* all are blank and may bootstrap, as with raftd --auto-init */
    CLUSTER_FOUNDED_STANDALONE, /* as CLUSTER_FOUNDED_AUTO, but each start confirms the bootstrap */
};

/* What befalls bytes that were written. */
enum cluster_damage {
    CLUSTER_FLIP,       /* a bit is turned over */
    CLUSTER_UNREADABLE, /* reading the page fails with EIO, until it is written over as a whole */
    CLUSTER_TEAR,       /* snapshots: the second half is gone */
    CLUSTER_REMOVE,     /* snapshots: the file is */
    CLUSTER_ZERO,       /* the whole file reads as zeros */
    /* The log's end is lost without a trace: */
    CLUSTER_DELETE_END, /* the entry's segment and all later ones are deleted */
    CLUSTER_EMPTY_END,  /* they read as zeros after their headers */
    CLUSTER_ZERO_END    /* the entry's batch and everything after it read as zeros */
};

/* And which bytes. */
enum cluster_place {
    CLUSTER_LOG,      /* in the record of entry `index`, wherever it is */
    CLUSTER_REPLACED, /* in one that was replaced by another entry `index` */
    CLUSTER_LOG_BYTE, /* number `index` of the bytes that were ever written to segments */
    CLUSTER_SPARE,    /* in the header of the segment that the log will go on in */
    CLUSTER_METADATA, /* in both slots */
    CLUSTER_SLOT,     /* in one of them */
    CLUSTER_SNAPSHOT  /* in the middle of each snapshot */
};

#endif
