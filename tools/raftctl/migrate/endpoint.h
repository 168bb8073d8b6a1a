/* endpoint.h - a store that import or export reads: a server, or a backup loaded into memory.
 *
 * Commands are pipelined. A failure that a new connection may cure is ERROR_BUSY; after any error
 * the connection must be replaced. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_ENDPOINT_H
#define MAILRAFT_TOOLS_RAFTCTL_ENDPOINT_H

#include <string.h>

#include "common/caller.h"
#include "server/kv/kv.h"
#include "server/rules/membership/configuration.h"

struct pace;

/* All zeros: closed. */
struct endpoint {
    char name[ADDRESS_SIZE]; /* for messages */
    struct caller *caller;
    struct machine *machine; /* instead of a server; borrowed */
    struct machine_context context;
    struct pace *pace; /* limits the replies in flight; borrowed; NULL: a fixed limit */
    enum { FIELD_TTLS_UNKNOWN, FIELD_TTLS_SUPPORTED, FIELD_TTLS_UNSUPPORTED } field_ttls;
    bool expects_strings;  /* the last page had no other type */
    bool lacks_multi_key;  /* it has refused MGET or EXISTS */
    u8 database;           /* of the machine */
    struct buffer command; /* scratch */
    struct buffer replies; /* of the machine */
    size_t taken;          /* bytes of those */
};

static inline struct kv_argument word_of(const char *text)
{
    return (struct kv_argument){(const u8 *)text, (u32)strlen(text)};
}

static inline struct kv_argument word_of_reply(const struct answer *reply)
{
    return (struct kv_argument){(const u8 *)reply->text, (u32)reply->size};
}

/* Appends a command in RESP. */
void command_encode(struct buffer *to, const struct kv_argument *words, u32 count);

void endpoint_close(struct endpoint *endpoint);

/* Queues a command. A machine executes it at once. */
void endpoint_put(struct endpoint *endpoint, const struct kv_argument *words, u32 count);

/* The next reply, which the caller frees; NULL after an error. It may be -ERR, -WRONGTYPE,
 * -NOGROUP or -CROSSSLOT, which concern only that command. Errors: ERROR_BUSY, ERROR_UNAVAILABLE.
 * Blocks, as all below. */
WARN_UNUSED enum error_code endpoint_take(struct endpoint *endpoint, struct answer **reply,
                                          struct error *error);
/* The same for a command that the user may not be allowed to run: it may also be -NOPERM. */
WARN_UNUSED enum error_code endpoint_take_optional(struct endpoint *endpoint, struct answer **reply,
                                                   struct error *error);
/* The same, but every error reply is an error. `reply` may be NULL. */
WARN_UNUSED enum error_code endpoint_expect(struct endpoint *endpoint, struct answer **reply,
                                            struct error *error);

/* Sends a command with one argument, and calls endpoint_expect. */
WARN_UNUSED enum error_code endpoint_ask(struct endpoint *endpoint, const char *name,
                                         const char *argument, struct answer **reply,
                                         struct error *error);
WARN_UNUSED enum error_code endpoint_select(struct endpoint *endpoint, u32 database,
                                            struct error *error);

#endif
