/* identity.h - what a server shows of the data directory that it runs on, and what it remembers of
 * the others: the words of trust.h.
 *
 * Thread: as raft.h. */
#ifndef MAILRAFT_RULES_IDENTITY_H
#define MAILRAFT_RULES_IDENTITY_H

#include "server/rules/configuration.h"

enum {
    ADDRESS_LIST_MAX = 7,             /* what fits into the hello frame of older releases */
    IDENTITY_STARTS = 8,              /* of how many starts a directory remembers the ids */
    KNOWN_PEERS_MAX = SERVERS_MAX * 2 /* members, and some that are members no more */
};

/* How a data directory came to belong to its cluster (bootstrap.h). Persistent; peers see only the
 * first two fields. */
struct origin {
    u64 provisional_index; /* base index of a restored cluster not known to have had a leader */
    u32 restore_id;        /* checksum of the backup and the member list; 0: not restored */
    bool relocated;        /* it does not dial the addresses in its log (addresses.h) */
    u32 address_crc;       /* of its last `server` line that needs no announcement; 0: unknown */
    bool automatic;        /* it may bootstrap, or did, without an explicit --bootstrap */
    bool discard;          /* it has yielded: its log and snapshots are deleted at the next open */
    bool superseded;       /* it took the place of a live cluster's lost directory */
};

/* What a server shows of the data directory that it runs on. */
struct identity {
    u64 directory_id;
    u64 start_count;             /* which start of it this is; 1 and up */
    u64 starts[IDENTITY_STARTS]; /* starts[i]: random id of start start_count - i; 0: it had none */
    bool non_voter;              /* it knows that it is unrecognised */
    u64 readmitted; /* index of the newest entry that made it a voter again and that it has
                       fulfilled; 0: none */
    u64 removed; /* index of the committed entry after which it was no member any more; 0: none */
    u64 incarnation; /* of the cluster that it belongs to; 0: of one made before there were any, or
                        none yet */
    bool blank;      /* it belongs to no cluster yet, and joins the first that it meets */
    /* The directory of the member through which it joined a cluster that had no incarnation yet,
     * or the one through which that one did; 0: it did not. */
    u64 joined_through;
    u32 feature; /* the newest feature level that the program knows */
    struct origin origin;
};

/* Where a server has the members of its cluster, as addresses_crc. The first is its own line. */
struct address_list {
    u32 count;
    u32 crcs[ADDRESS_LIST_MAX];
    bool prefers_lines; /* it does not trust the addresses in its log */
};

/* The handshake of an authenticated peer that may change this server's origin. */
struct introduction {
    server_id peer;
    struct identity identity;
    u64 named_directory; /* the directory that the peer's log names for this server; 0: none */
    bool same_members;   /* both were given the same `server` lines */
    bool is_kin;         /* both belong to one cluster already */
    struct address_list addresses;
    u32 dialled_crc; /* addresses_crc of where this server dialled it; 0: the peer dialled */
    bool dialled_ip; /* that was a literal IP address */
};

/* X(NAME, words for people). Why nothing of a server counts. The order is the number on the wire;
 * never reuse. */
#define DISTRUSTS(X)                                                            \
    X(DISTRUST_NONE, "its identity is verified")                                \
    X(DISTRUST_OTHER_DIRECTORY, "its data directory was replaced")              \
    X(DISTRUST_SET_BACK, "its data directory was rolled back to an older copy") \
    X(DISTRUST_LOST_ENTRIES, "it lacks log entries that it had acknowledged")   \
    X(DISTRUST_TOLD, "it reports that another server detected a mismatch")      \
    X(DISTRUST_READMITTED, "it was readmitted, but has not caught up yet")

enum distrust {
#define X(name, words) name,
    DISTRUSTS(X)
#undef X
        DISTRUST_END
};

/* "it has another data directory than before". Never NULL. */
const char *distrust_words(enum distrust distrust);

/* What a peer has shown of itself. */
struct met {
    server_id peer;
    struct identity identity;
};

/* What is remembered of another server. */
struct known_peer {
    server_id id;
    /* Persistent: the newest of it that was believed. */
    u64 directory_id;
    u64 start_count;
    u64 start_id;
    bool lost_entries; /* the directory lacks what it had acknowledged: no later start mends that */
    u64 readmitted; /* index of the newest committed entry that readmitted it: what is believed is
                       not older than that; 0: none */
    /* Volatile: what it has shown since this server's start. start_count 0: nothing yet. */
    struct identity shown;
    enum distrust distrust;
    bool knows;   /* that it is distrusted: it needs no telling */
    u64 told_ns;  /* when it was told last; 0: never */
    bool changed; /* the verdict is another since trust_next_change: so says the log */
    bool save;    /* the same of what is persistent */
};

struct trust {
    struct identity own;
    struct known_peer met[KNOWN_PEERS_MAX];
    u32 count;
    u32 distrusted; /* how many of them */
    u32 changed;    /* in how many of them trust_next_change has something to tell */
    u64 settled;    /* the configuration through this index has been looked at as committed */
};

#endif
