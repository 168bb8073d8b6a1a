/* cookies.h - a client's cookies, in the bytewise order of their names.
 *
 * A client has one for each subscription, and chooses their names. They form a treap with random
 * priorities, so a change takes logarithmic time for any names. */
#ifndef MAILRAFT_GATEWAY_COOKIES_H
#define MAILRAFT_GATEWAY_COOKIES_H

#include "tools/lib/gateway/queue.h"

/* All 0: none. */
struct gate_cookies {
    struct gate_cookie *root;
    u64 memory_bytes;
};

/* `bytes` is the name and then the value. An empty value deletes the cookie. */
void gate_cookies_set(struct gate_cookies *cookies, const u8 *bytes, u32 name_size, u32 value_size,
                      u32 priority, u64 *account);
void gate_cookies_clear(struct gate_cookies *cookies, u64 *account);
/* Appends all values. */
void gate_cookies_write(const struct gate_cookies *cookies, struct gate_queue *to, u64 *account);

#endif
