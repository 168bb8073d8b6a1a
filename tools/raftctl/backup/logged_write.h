/* logged_write.h - the writes in a log entry, and filters on their keys. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_LOGGED_WRITE_H
#define MAILRAFT_TOOLS_RAFTCTL_LOGGED_WRITE_H

#include <argp.h>

#include "server/kv/kv_store.h"
#include "server/rules/entry.h"

struct logged_write {
    u8 database;
    bool in_transaction;
    struct kv_do call; /* without RAFT.DO */
};

/* Visits each command of the entry that can write. The arguments are borrowed for the call. */
void logged_writes_visit(const struct entry *entry,
                         void (*visit)(void *context, const struct logged_write *write),
                         void *context);

bool logged_write_is_key(const struct logged_write *write, u32 position);
/* Whether it is FLUSHALL or FLUSHDB, which name none of the keys that they affect. */
bool logged_write_is_flush(const struct logged_write *write);
/* Whether it runs a script, which can also write keys that it does not declare. */
bool logged_write_is_script(const struct logged_write *write);

enum { KEY_PATTERNS_MAX = 64 };

/* Glob patterns from the command line. All zeros: none. */
struct key_patterns {
    struct kv_argument items[KEY_PATTERNS_MAX];
    u32 count;
};

/* Borrows the text. Exits on a usage error. */
void key_patterns_add(struct key_patterns *patterns, const char *text, struct argp_state *state);
/* Whether any pattern matches the key, or is its exact name. */
bool key_patterns_match(const struct key_patterns *patterns, const struct kv_argument *key);

#endif
