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
 * one of a cluster whose addresses all change. It cannot tell which, and the logged addresses may
 * belong to the originals, so it dials only its lines and the addresses that its peers announce.
 * The first server of a rolling change therefore needs `member move`. Once it can commit with other
 * copies, or alone, its log soon matches some lines, so it first becomes *relocated*. That is
 * durable, and ends when the committed configuration has every member at its line.
 *
 * Thread: any. All functions are pure. */
#ifndef MAILRAFT_RULES_ADDRESSES_H
#define MAILRAFT_RULES_ADDRESSES_H

#include "server/rules/identity/identity.h"

/* A server's two sources of addresses. Borrowed. */
struct address_book {
    server_id self;
    const struct configuration *lines;
    const struct configuration *logged; /* no members: its log has no configuration yet */
    /* It runs with --join or a wildcard address. If it has no lines for its peers, a new address
     * is then no sign of a copy, and its log is the only way to find them. */
    bool roams;
};

/* The checksum of a server ID with its peer address. Never 0. */
u32 addresses_crc(server_id id, const char *peer_address);

/* What a server that advertises `own_address` tells server `to` in a handshake. */
struct address_list addresses_show(const struct address_book *book, const struct origin *own,
                                   const char *own_address, server_id to);

/* Whether an empty directory of this origin may join the peer's cluster. */
bool addresses_allow_join(const struct address_book *book, const struct origin *own,
                          const struct introduction *from);

/* Whether the log has other members, and no member at the address of its line. */
bool addresses_are_unmatched(const struct address_book *book);

/* Whether the addresses in the log may be dialled. */
bool addresses_may_dial_logged(const struct address_book *book, const struct origin *own);

/* Whether the server is relocated from its start, because it needs no peer to change its log. */
bool addresses_must_relocate_alone(const struct address_book *book, const struct origin *own);

/* Whether this handshake with a member of its own cluster makes the server relocated. */
bool addresses_must_relocate(const struct address_book *book, const struct origin *own,
                             const struct introduction *from);

/* Whether the log has every member at the address of its line. */
bool addresses_are_recorded(const struct address_book *book);

#endif
