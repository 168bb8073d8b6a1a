/* script_cache.h - one thread's compiled scripts, bounded in bytes. Private to this folder.
 *
 * Scripts are appended to one arena. When it is full, those that were not used since it was last
 * full are dropped, and the rest move to its start.
 *
 * The contents differ between servers, so nothing that a script can observe may depend on them.
 * The exception is a *rerun*, which is charged less. Scripts form groups by the first digit of
 * their SHA-1, and an entry reruns the small script that it has loaded last in a group. The cache
 * keeps those scripts until the entry ends.
 *
 * A script is borrowed until the next script_cache_add or script_cache_clear. */
#ifndef MAILRAFT_KV_LUA_SCRIPT_CACHE_H
#define MAILRAFT_KV_LUA_SCRIPT_CACHE_H

#include "server/kv/lua/heap_image.h"

/* The most that a small script's heap and source have together. Charges depend on it. */
enum { SCRIPT_RERUN_BYTES = 768 * 1024 };

struct cached_script {
    struct cached_script *next; /* in its bucket */
    u64 steps;                  /* that compiling took */
    u64 source_id;              /* of the latest call that had this source */
    u32 size;                   /* in the arena */
    u32 source_size;
    bool was_used; /* since it was added, or the arena was last full */
    char sha[SCRIPT_SHA_SIZE];
    struct heap_image image; /* its data follows, and then the source */
};

void script_cache_clear(void);

/* The call's script if its entry reruns it, otherwise NULL. */
struct cached_script *script_cache_find_rerun(const struct script_call *call);
/* The call's script, or NULL. */
struct cached_script *script_cache_find(const struct script_call *call);
/* Notes that the call's entry has loaded this script from the cache. */
void script_cache_note_use(const struct script_call *call, struct cached_script *script);
/* Adds the call's script, which has just been compiled in so many steps, unless it is too large. */
void script_cache_add(const struct script_call *call, u64 steps);

#endif
