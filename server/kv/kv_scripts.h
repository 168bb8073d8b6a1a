/* kv_scripts.h - the replicated script cache. Private to this folder.
 *
 * When it is full, the scripts that only EVAL has cached are evicted first, by rising index. A
 * script from SCRIPT LOAD is evicted only by another SCRIPT LOAD.
 *
 * In a snapshot, for each script by rising SHA-1: u64 index, u8 loaded, u32 size, the source.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_SCRIPTS_H
#define MAILRAFT_KV_SCRIPTS_H

#include "server/kv/lua/script.h"

/* A change to these needs a feature level. */
enum {
    KV_SCRIPT_BYTES_MAX = 1024 * 1024,
    KV_SCRIPTS_BYTES_MAX = 8 * 1024 * 1024,
    KV_SCRIPTS_MAX = 4096
};

struct kv_script {
    char sha[SCRIPT_SHA_SIZE];
    u64 id;         /* unique in this process, and never 0; see script_call.source_id */
    u64 index;      /* of the entry that added it, or last renewed it */
    bool loaded;    /* by SCRIPT LOAD */
    u32 references; /* from copies of the cache */
    u32 size;
    u8 source[];
};

/* All zeros: empty. */
struct kv_scripts {
    struct kv_script **sorted; /* by SHA-1 */
    u32 count;
    u64 bytes; /* of the sources */
    u64 digest;
};

void kv_scripts_clear(struct kv_scripts *scripts);
/* The copy shares the sources. Free it with kv_scripts_clear. */
struct kv_scripts kv_scripts_copy(const struct kv_scripts *scripts);
/* `sha` may be in either case. The result is borrowed until the next change; NULL: not cached. */
const struct kv_script *kv_scripts_find(const struct kv_scripts *scripts,
                                        const struct kv_argument *sha);
/* Returns how many scripts were evicted. */
u32 kv_scripts_add(struct kv_scripts *scripts, const char *sha, const struct kv_argument *source,
                   u64 index, bool loaded);
/* Does nothing unless the script is cached. No copy of the cache may exist. */
void kv_scripts_renew(struct kv_scripts *scripts, const char *sha, u64 index);

void kv_scripts_encode(const struct kv_scripts *scripts, struct buffer *to);
WARN_UNUSED bool kv_scripts_decode(struct kv_scripts *scripts, const u8 *data, size_t size);

#endif
