/* script.h - runs a Lua script with Redis' API and conversions.
 *
 * The reply, the commands called and the budget consumed are a function of the call and of the
 * commands' replies. Nothing survives from one script to the next.
 *
 * Thread: any with SCRIPT_STACK_BYTES of free stack. */
#ifndef MAILRAFT_KV_LUA_SCRIPT_H
#define MAILRAFT_KV_LUA_SCRIPT_H

#include "server/kv/kv.h"

enum { SCRIPT_SHA_SIZE = 40 };

/* At least kv_level.script_heap_max of every level. */
enum { SCRIPT_HEAP_MAX = 1024 * 1024 * 1024 };

/* No script needs more C stack, in any build; see unwind.c. */
enum { SCRIPT_STACK_BYTES = 2 * 1024 * 1024 };

/* Of a pattern match, and of the input of cmsgpack.unpack. */
enum { SCRIPT_DEPTH_MAX = 1000 };

enum script_limit {
    SCRIPT_WITHIN_LIMITS,
    SCRIPT_STEPS,
    SCRIPT_MEMORY,
    SCRIPT_REPLY,
    SCRIPT_DEPTH,  /* from FEATURE_REFUSALS on; before, an ordinary error */
    SCRIPT_REFUSED /* a command has aborted the entry */
};

/* Shared by all scripts of one log entry. */
struct script_budget {
    u64 steps;       /* left */
    u64 reply_bytes; /* left */
    u64 heap_bytes;  /* that each script may allocate */
    u32 compiled;    /* a bit for each group (script_cache.h) with a script to rerun */
    enum script_limit exceeded;
    struct machine_progress *progress; /* may be NULL */
};

enum { SCRIPT_PROGRESS_STEPS = 64 * 1024 };

/* Returns false, and marks the budget as exceeded, if fewer steps are left. */
static inline bool script_spend(struct script_budget *budget, u64 steps)
{
    if (steps > budget->steps) {
        budget->steps = 0;
        budget->exceeded = SCRIPT_STEPS;
        return false;
    }
    budget->steps -= steps;
    machine_note_progress(budget->progress, budget->steps + steps, budget->steps,
                          SCRIPT_PROGRESS_STEPS);
    return true;
}

struct script_call {
    struct kv_argument source;
    u64 source_id;                       /* calls with the same ID have equal sources; 0: none */
    const char *sha;                     /* of the source: SCRIPT_SHA_SIZE hexadecimal digits */
    const struct kv_argument *arguments; /* KEYS, then ARGV */
    u32 key_count;
    u32 count;
    u32 seed;  /* of math.random, unless there is `draw` */
    u32 level; /* the feature level in effect */
    bool compile_only;
    struct script_budget *budget;
    /* Executes a command, given with its name. The reply is borrowed until the next call. It is
     * ignored if the budget is exceeded. */
    const struct buffer *(*execute)(void *context, const struct kv_argument *words, u32 count);
    void (*log)(void *context, u32 level, const struct kv_argument *message);
    /* Gives math.random 64 random bits, until the script calls math.randomseed. May be NULL. */
    u64 (*draw)(void *context);
    void *context;
};

/* Returns whether the script compiled. Appends its result or error to `reply`; with compile_only,
 * only an error. If the budget is exceeded, the caller must discard what was appended. */
bool script_run(const struct script_call *call, struct buffer *reply);

/* Runs a self-test, and returns a hash of its results and costs: never 0, or 0 if the level has no
 * scripts or is unknown. Builds with equal fingerprints are taken to run all scripts alike. */
u32 script_fingerprint(u32 level);

/* The level whose fingerprint a cluster records. Later levels must keep computing it. */
enum { SCRIPT_FINGERPRINT_LEVEL = FEATURE_REFUSALS };

void script_sha(const struct kv_argument *source, char sha[SCRIPT_SHA_SIZE]);

#endif
