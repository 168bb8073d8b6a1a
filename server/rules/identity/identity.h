/* identity.h - what a server shows of its data directory, and what it knows of its peers'
 * (trust.h).
 *
 * A directory votes under a *name*: a voter ID, and the index of the readmission for which that was
 * drawn (readmission.h). Until then the voter ID is the directory ID, and the index is 0.
 *
 * Thread: as raft.h. */
#ifndef MAILRAFT_RULES_IDENTITY_H
#define MAILRAFT_RULES_IDENTITY_H

#include "server/rules/membership/configuration.h"

enum {
    ADDRESS_LIST_MAX = 7,             /* what fits into the hello frame of older releases */
    IDENTITY_STARTS = 8,              /* the start IDs that a handshake shows */
    KNOWN_PEERS_MAX = SERVERS_MAX * 2 /* members, and some that are members no more */
};

/* Level 9 adds voter IDs, and builds that know it answer questions about their earlier starts. */
enum { FEATURE_VOTER_IDS = FEATURE_REFUSALS };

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
    u64 readmitted;              /* index of the entry that began its last readmission; 0: none */
    u64 voter_id;                /* drawn for that readmission; 0: it has drawn none */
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

u64 identity_voter_id(const struct identity *identity);
/* Whether the member's entry names this directory. */
bool identity_is_named(const struct identity *identity, const struct member *member);
bool identity_has_name_of(const struct identity *a, const struct identity *b);
/* Whether both were shown by one process. */
bool identity_is_same_start(const struct identity *a, const struct identity *b);
/* A number, never 0, that only this start of this directory derives from `salt`. */
u64 identity_draw(const struct identity *own, u64 salt);

/* Draws a voter ID if the server's entry in a committed configuration asks for one
 * (readmission.h). Returns whether `own` has changed. */
bool identity_rename(struct identity *own, const struct member *member);

struct directory_start {
    u64 count; /* 1 for the first start of a directory */
    u64 id;    /* random; 0: unknown */
};

/* The starts of this server's directory before those in struct identity. A later one replaces an
 * earlier one of the same count. */
struct earlier_starts {
    const struct directory_start *starts; /* borrowed from storage */
    size_t count;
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
    u64 redial_ns;   /* within this time, a running server calls each of its members again */
};

/* X(NAME, words for people). Why nothing of a server counts. The order is the number on the wire;
 * never reuse. */
#define DISTRUSTS(X)                                                            \
    X(DISTRUST_NONE, "its identity is verified")                                \
    X(DISTRUST_OTHER_DIRECTORY, "its data directory was replaced")              \
    X(DISTRUST_SET_BACK, "its data directory was rolled back to an older copy") \
    X(DISTRUST_LOST_ENTRIES, "it lacks log entries that it had acknowledged")   \
    X(DISTRUST_TOLD, "it reports that another server detected a mismatch")      \
    X(DISTRUST_READMITTED, "it was readmitted, but has not caught up yet")      \
    X(DISTRUST_UNVERIFIED, "its earlier starts are being verified")             \
    X(DISTRUST_NEWER, "this server's log lacks its readmission")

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

/* The persistent record of one directory of a peer, under one name (rollback.h). */
struct known_peer {
    server_id id;
    u64 voter_id;
    u64 readmitted;
    u64 start_count; /* the newest start that descends from all that were met before */
    u64 start_id;
    bool lost_entries; /* it lacks entries that it had acknowledged */
};

/* A peer that has connected since this server started. */
struct peer_trust {
    server_id id;
    struct identity shown;  /* in its last handshake */
    enum distrust evidence; /* against that start, whatever the configuration names */
    enum distrust distrust; /* why it does not count */
    u64 report_ns;          /* the earliest time for its next UNRECOGNISED */
    bool disconnected;      /* the connection of its last handshake has ended */
    bool changed;           /* trust_next_change has yet to return it */
};

struct trust {
    struct identity own;
    struct earlier_starts earlier;
    struct known_peer met[KNOWN_PEERS_MAX];
    u32 count;
    struct peer_trust peers[KNOWN_PEERS_MAX];
    u32 peer_count;
    u32 excluded;             /* peers that do not count */
    bool changed;             /* some peer's `changed` may be set */
    bool readmission_pending; /* this server's, as of `settled` */
    u64 settled;              /* index of the last configuration that trust_settle has applied */
};

#endif
