/* address.h - addresses as text: "HOST:PORT", or "[HOST]:PORT" for IPv6. Never uses the name
 * service. Thread: any. */
#ifndef MAILRAFT_COMMON_ADDRESS_H
#define MAILRAFT_COMMON_ADDRESS_H

#include "common/error.h"
#include "common/types.h"

/* Whether it has a host and a port. */
bool address_is_valid(const char *address);
#define ADDRESS_RULE "is not HOST:PORT with a port of 1..65535"

/* Whether the host is "localhost" or a loopback address. */
bool address_is_loopback(const char *address);

/* Whether the host is an IPv4 or IPv6 address rather than a name. */
bool address_is_ip(const char *address);

/* Whether the host is 0.0.0.0 or ::, in any spelling: good for binding, useless to others. */
bool address_is_wildcard(const char *address);

/* Whether the host has this host name. A short name matches a qualified one, either way round. */
bool address_has_name(const char *address, const char *name);

/* Writes `host`, which is HOST or HOST:PORT, with the port of `fallback` unless it has one. An
 * empty `host` gives `fallback`. */
void address_complete(const char *host, const char *fallback, char *to, size_t to_size);

/* Replaces a wildcard host in a server's two addresses, each of `size` bytes. The peer address gets
 * the first network interface that is up, and failing that, loopback. The client address gets the
 * peer address's host, or the same choice if that is empty.
 * Errors: ERROR_SYSTEM, the interfaces cannot be listed. */
WARN_UNUSED enum error_code address_replace_wildcards(char *peer, char *client, size_t size,
                                                      struct error *error);

#endif
