/* pages.h - the texts of /livez, /readyz and /metrics.
 *
 * HTTP has a thread of its own, which must not touch the gateway. For each request it wakes the
 * event loop and waits for a copy of its state. So a loop that hangs fails every probe. */
#ifndef MAILRAFT_RAFTGATE_PAGES_H
#define MAILRAFT_RAFTGATE_PAGES_H

#include "common/bytes.h"
#include "tools/lib/gateway/gateway.h"

struct pages;

struct page {
    unsigned status;
    const char *type;
    struct buffer text; /* the caller frees it */
};

struct pages *pages_create(struct gateway *gateway, u64 memory_limit_bytes);
void pages_destroy(struct pages *pages);

/* Thread: the loop's, after each round. */
void pages_update(struct pages *pages);
/* Thread: any other. Blocks for up to a second. */
struct page pages_get(struct pages *pages, const char *path);

#endif
