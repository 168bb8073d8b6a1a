/* account.h - the memory that all clients hold together, and what follows when it runs short.
 *
 * Each connection charges what it holds (replies.h). A large push message is one shared block,
 * which is charged once, before any connection queues it.
 *
 * While memory is *short*, a connection may have only its share of unread replies, and needs a
 * grant for more (flow.h). Once the limit is *exceeded*, the port evicts clients (bounds.c).
 *
 * Thread: any. */
#ifndef MAILRAFT_CLIENTS_ACCOUNT_H
#define MAILRAFT_CLIENTS_ACCOUNT_H

#include <stdatomic.h>

#include "server/clients/statistics/error_counts.h"
#include "server/mail/command.h"

struct replies;

/* The two paths of store commands, which flow control treats separately. */
enum lane { LANE_READS, LANE_LOG, LANE_COUNT };

static inline enum lane lane_of(enum command_class class)
{
    return class == COMMAND_READ ? LANE_READS : LANE_LOG;
}

/* The commands that have left a lane since the start. */
struct lane_totals {
    _Atomic u64 bytes; /* as in struct window_load; added first */
    _Atomic u64 succeeded;
    _Atomic u64 failed; /* with -CLUSTERDOWN or -TIMEOUT */
};

enum { SIZE_CLASSES = 6 }; /* up to 64 KiB, each four times the previous, and above 16 MiB */

struct account {
    u64 output_max;             /* of one connection's unsent replies, and of its unsent pushes */
    bool is_audited;            /* see replies_audit_locked */
    _Atomic bool port_sends;    /* all replies, because it may have to hold one back */
    _Atomic u64 memory_max;     /* bytes that all connections together may hold */
    _Atomic u64 spare_bytes;    /* what the quota leaves of the host's memory; 0: unknown */
    _Atomic u64 memory;         /* bytes that they hold */
    _Atomic u64 input_memory;   /* of those: replies.input_bytes of the open connections, */
    _Atomic u64 reply_memory;   /* and unsent replies */
    _Atomic u32 connections;    /* that are open */
    _Atomic u64 output_bytes;   /* sent to all of them */
    struct error_counts errors; /* among their replies */

    const struct replies *_Atomic granted[SIZE_CLASSES]; /* see flow.h; only compared */
    struct lane_totals done[LANE_COUNT]; /* written often: apart from the limits above */
};

/* `bytes` is modulo 2^64, so it can also lower the account. */
static inline void account_add(struct account *account, u64 bytes)
{
    atomic_fetch_add_explicit(&account->memory, bytes, memory_order_relaxed);
}

static inline u64 account_memory(const struct account *account)
{
    return atomic_load_explicit(&account->memory, memory_order_relaxed);
}

/* From how many bytes memory is short, and whether it is. */
u64 account_short_from(const struct account *account);
bool account_is_short(const struct account *account);
bool account_is_exceeded(const struct account *account);
/* An equal part of the limit, but at least `least`. */
u64 account_share(const struct account *account, u64 least);
/* Unsent replies beyond which a connection gets no command taken. */
u64 account_output_max(const struct account *account);

/* Whether memory is short, and a command or reply of this size exceeds a connection's share. */
bool account_needs_grant(const struct account *account, u64 bytes);
u32 account_size_class(u64 bytes);
/* Whether the connection holds a grant for a reply of this size. */
bool account_has_granted(const struct account *account, const struct replies *replies, u64 bytes);

/* Bytes that several connections send. They never change. */
struct shared_bytes {
    _Atomic u32 references;
    struct account *account;
    size_t size;
    u8 data[];
};

/* A copy with one reference, which is charged until the last one is released. */
struct shared_bytes *shared_bytes_create(struct account *account, const u8 *data, size_t size);
struct shared_bytes *shared_bytes_hold(struct shared_bytes *shared);
/* NULL is a no-op. */
void shared_bytes_release(struct shared_bytes *shared);

#endif
