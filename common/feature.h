/* feature.h - the feature levels, which select stored formats and the effect of log entries.
 *
 * Consensus and the state machine share this one list. docs/formats.md describes each level, and
 * test/compat/README.md how to add one. The numbers are stored: append a level, never reuse one. */
#ifndef MAILRAFT_COMMON_FEATURE_H
#define MAILRAFT_COMMON_FEATURE_H

enum {
    FEATURE_NONE = 0,       /* no-ops, commands and a fixed configuration */
    FEATURE_IDENTITY = 1,   /* cluster UUID and directory IDs; over 65,535 arguments */
    FEATURE_MEMBERSHIP = 2, /* membership changes */
    FEATURE_SESSIONS = 3,   /* server sessions, which deduplicate resent writes */
    FEATURE_LIVES = 4,      /* key expiry, revisions, and the commands after KV_FLUSHALL */
    FEATURE_USERS = 5,      /* users */
    FEATURE_OWNERS = 6,     /* client sessions belong to users */
    FEATURE_QUOTAS = 7,     /* quotas, databases, collections, scripts, the extended header */
    FEATURE_LIBRARIES = 8,  /* what further client libraries need */
    FEATURE_REFUSALS = 9,   /* a refused command undoes its transaction or script */
    FEATURE_VOLUME = 10,    /* charges for large values; order and expiry of hash fields */
    FEATURE_VERSIONS = 11,  /* versions of custom state machines; activity of consumers */
    FEATURE_DUE_KEYS = 12,  /* a key does not exist once its expiry time has come */
    FEATURE_EVICTION = 13,  /* eviction; independent random draws */
    FEATURE_END,
    FEATURE_NEWEST = FEATURE_END - 1
};

/* The handshake refuses a build that lacks this level. A cluster can still run at a lower one. */
enum { FEATURE_OLDEST_PEER = FEATURE_DUE_KEYS };

#endif
