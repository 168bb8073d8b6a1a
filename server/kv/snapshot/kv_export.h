/* kv_export.h - lists the keys of a store, with the properties that no command reports.
 *
 * Thread: the machine's. */
#ifndef MAILRAFT_KV_EXPORT_H
#define MAILRAFT_KV_EXPORT_H

#include "server/kv/kv.h"

struct kv_exported {
    u8 database;
    struct kv_argument key;
    u64 date_ms;   /* its expiry date; 0: it has a TTL instead, or neither */
    bool is_bound; /* to a session */
};

/* Visits the keys that are not due, by database, until `visit` returns false. It may read the
 * machine. */
void kv_export(struct machine *machine, bool (*visit)(void *context, const struct kv_exported *key),
               void *context);

#endif
