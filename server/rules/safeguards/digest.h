/* digest.h - the data of state digest comparison. The protocol is in divergence.h.
 *
 * Thread: as raft.h. */
#ifndef MAILRAFT_RULES_DIGEST_H
#define MAILRAFT_RULES_DIGEST_H

#include "common/types.h"

/* Checkpoints that a leader remembers. A follower that lags by more is not compared. */
enum { CHECKPOINTS_MAX = 16 };

/* The numbers are on the wire; never reuse one. */
enum digest_verdict {
    DIGEST_UNVERIFIED = 0,
    DIGEST_AGREES = 1,   /* with a majority */
    DIGEST_DISPUTED = 2, /* digests differ, and no majority agrees */
    DIGEST_DIVERGED = 3  /* from an agreeing majority */
};

struct digest_sample {
    u64 index; /* the last applied entry; 0: there is no sample */
    u64 digest;
};

/* What a follower adds to each AppendEntries reply. */
struct digest_report {
    struct digest_sample sample;
    u32 version; /* of the digest algorithm; 0: this server is not compared */
    enum digest_verdict verdict;
    bool wants_snapshot; /* an operator has ordered a repair */
    bool copied;         /* its state came from a server in dispute, so it is no witness */
};

/* From the request that carried a snapshot's last chunk. All zero: unknown. */
struct snapshot_source {
    u64 term;
    bool undisputed;
};

/* A server's own part. */
struct divergence {
    struct digest_report own;
    u64 checkpoint;       /* sample the digest when last_applied is here; 0: none */
    u64 term;             /* of the newest request, */
    u64 call;             /* and its call: a verdict that it overtook is ignored */
    bool keeps_serving;   /* when diverged */
    bool cannot_snapshot; /* its last attempt failed, so it can repair no follower */
    bool needs_reload;    /* its memory is corrupt, so another server should lead */
    bool forced;  /* the repair accepts a disputed snapshot, and makes this server a witness */
    bool offered; /* a disputed snapshot waits for `copied` to be stored (repair.h) */
    u64 leavers;  /* lineage.left_count when it became suspect */
    struct snapshot_source source; /* of the snapshot that was installed last */
};

/* What a leader knows of one server, itself included. */
struct digest_progress {
    struct digest_sample samples[CHECKPOINTS_MAX]; /* by position in struct checkpoints */
    enum digest_verdict verdict;
    u64 verdict_index; /* of the checkpoint that decided it; 0: none in this leadership */
    bool copied;       /* as it last reported */
};

/* A leader's ring of checkpoints. */
struct checkpoints {
    u64 index[CHECKPOINTS_MAX];
    u64 conflict_ns[CHECKPOINTS_MAX]; /* since when it has been undecided; 0: it is not */
    u32 newest;
    u64 due_ns; /* of the next checkpoint */
};

static inline bool divergence_is_suspect(const struct divergence *divergence)
{
    return divergence->own.verdict >= DIGEST_DISPUTED;
}

/* Whether the server must not serve clients. It still votes and acknowledges, and leads only to
 * pass on its log. */
static inline bool divergence_is_quarantined(const struct divergence *divergence)
{
    return divergence->own.verdict == DIGEST_DIVERGED && !divergence->keeps_serving;
}

#endif
