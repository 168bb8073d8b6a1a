/* addresses.h - what `server` lines prove about a peer, and where a server may dial.
 *
 * Clusters made from one template share their name, secrets and server IDs. Only their addresses
 * differ, and a DNS name can lead to the wrong one of them for a while.
 *
 * Joining. An empty directory joins only a cluster that has a server at the address that its own
 * lines give that server. One common address is enough, so a member can return at a new address.
 * Behind NAT or proxies there may be none; then the server must have reached the peer at a literal
 * IP address from its lines, which no DNS record can misdirect.
 *
 * Dialling. A server none of whose lines matches its log is either a copy that runs elsewhere, or
 * one of a cluster whose addresses all change. It dials its lines first. If nobody answers there,
 * it is the first to move, and needs the logged addresses. If a peer answers, it becomes
 * *relocated*: the logged addresses may belong to the originals, so it dials only its lines and the
 * addresses that its peers announce. That is durable, because the log soon matches some lines. It
 * ends when the committed configuration has every member at its line.
 *
 * Thread: any. All functions are pure. */
#ifndef MAILRAFT_RULES_ADDRESSES_H
#define MAILRAFT_RULES_ADDRESSES_H

#include "server/rules/identity/identity.h"

/* For how long ADDRESSES_LINES_FIRST avoids the logged addresses. */
#define LINES_FIRST_NS (3 * NS_PER_S)

enum address_use { ADDRESSES_LOGGED, ADDRESSES_LINES_FIRST, ADDRESSES_LINES_ONLY };

/* A server's two sources of addresses. Borrowed. */
struct address_book {
    server_id self;
    const struct configuration *lines;
    const struct configuration *logged; /* no members: its log has no configuration yet */
};

/* The checksum of a server ID with its peer address. Never 0. */
u32 addresses_crc(server_id id, const char *peer_address);

/* What a server that advertises `own_address` tells server `to` in a handshake. */
struct address_list addresses_show(const struct address_book *book, const struct origin *own,
                                   const char *own_address, server_id to);

/* Whether an empty directory of this origin may join the peer's cluster. */
bool addresses_allow_join(const struct address_book *book, const struct origin *own,
                          const struct introduction *from);

enum address_use addresses_use(const struct address_book *book, const struct origin *own);

/* Whether logged addresses may be dialled, `elapsed_ns` after `use` took effect. */
bool addresses_may_dial_logged(enum address_use use, u64 elapsed_ns);

/* Whether this handshake with a member of its own cluster makes the server relocated. */
bool addresses_must_relocate(const struct address_book *book, const struct origin *own,
                             const struct introduction *from);

/* Whether the log has every member at the address of its line. */
bool addresses_are_recorded(const struct address_book *book);

#endif
