/* caller.h - who talks to a server's port for clients: commands go out, answers come back.
 *
 * It hides names, sockets, RESP2 and what of an answer has come so far. raftctl asks many servers
 * at a time with it, from one poll; who wants one answer calls caller_ask. Answers come in the
 * order of the commands, and what a server tells unasked comes among them.
 *
 * Thread: one at a time. Nothing here blocks but what says so. */
#ifndef MAILRAFT_COMMON_CALLER_H
#define MAILRAFT_COMMON_CALLER_H

#include "common/bytes.h"
#include "common/credentials.h"
#include "common/error.h"
#include "common/tls.h"
#include "common/value.h"

/* What has been answered. One allocation, for answer_free. */
struct answer {
    enum value_kind kind;
    i64 integer;      /* VALUE_INTEGER */
    const char *text; /* of a word, an error, a string; with a NUL behind it; else "" */
    size_t size;      /* of that, without the NUL */
    u32 count;        /* of `items`: of a list, or the keys and values of a map */
    /* The list's, flat: what a list in it holds stands behind that one. */
    const struct answer *items;
};

/* The reply in these bytes; NULL if they do not begin with a whole one. */
struct answer *answer_parse(const u8 *bytes, size_t size);
void answer_free(struct answer *answer);

struct caller;

/* Begins to connect to "host:port" or "[v6]:port". `timeout_ns`: of silence, before one that waits
 * for an answer gives up. Errors: ERROR_CONFIG (there is no such name), ERROR_UNAVAILABLE;
 * `*caller` is NULL then. Blocks for a name that has to be looked up, for that time at most. */
WARN_UNUSED enum error_code caller_begin(const char *address, u64 timeout_ns,
                                         struct caller **caller, struct error *error);

/* The same for a Unix socket. Errors: ERROR_UNAVAILABLE. */
WARN_UNUSED enum error_code caller_begin_local(const char *path, u64 timeout_ns,
                                               struct caller **caller, struct error *error);

/* Talks with TLS, from the first byte on: to be said before anything else. The server's certificate
 * must be signed by an authority of `tls`, and for the host that was called. `tls` is only read
 * now.
 */
void caller_secure(struct caller *caller, struct tls *tls);
/* Directly after caller_secure: accepts any certificate. */
void caller_skip_verification(struct caller *caller);

/* Talks with TLS as well, but only when the server refuses to talk without: then whatever was sent
 * is sent again, and the server has done nothing of it. To be said before anything else; `tls` must
 * live until the first answer. NULL: never. */
void caller_secure_if_told(struct caller *caller, struct tls *tls);

/* Applies a tool's choice, before any command is queued. A rejected certificate never causes a
 * fallback to plaintext. Without TLS, a login waits until the server has accepted another command.
 */
void caller_secure_tool(struct caller *caller, const struct tool_tls *choice);

/* What the errors of such a connection advise. */
#define CALLER_ADVICE_NO_TLS \
    "to connect and log in unencrypted, set MAILRAFT_CLIENT_TLS=off and give no TLS option"
#define CALLER_ADVICE_NAME "use --tls-name with a name that all servers share, or --no-verify-name"

/* Closes the connection. NULL is a no-op. */
void caller_end(struct caller *caller);

/* What poll is to wait for. Both may be others after caller_serve. */
int caller_socket(const struct caller *caller);
short caller_events(const struct caller *caller);

/* A command, to be sent as soon as possible. */
void caller_put(struct caller *caller, u32 count, const char *const *words);
/* The same for commands that are encoded already. */
void caller_put_encoded(struct caller *caller, const struct buffer *commands);

/* Says who asks, before any command is put. The answer is taken here; but an error stands in the
 * place of the next command's answer, and the connection is of no use then. */
void caller_say_who(struct caller *caller, const struct credentials *credentials);

/* Sends and reads as far as the socket lets it. Errors: ERROR_UNAVAILABLE, the connection has
 * failed, ERROR_MISMATCH, TLS has; the sentence says why, and not with whom. Answers that came
 * before can still be taken. */
WARN_UNUSED enum error_code caller_serve(struct caller *caller, struct error *error);

/* The next answer, which is the caller's; NULL: it has not come whole. Errors: ERROR_FORMAT, what
 * comes is no RESP. */
WARN_UNUSED enum error_code caller_take(struct caller *caller, struct answer **answer,
                                        struct error *error);

/* Waits for the next answer, as long as the server is not silent for too long. Errors: as both
 * above. Blocks. */
WARN_UNUSED enum error_code caller_wait(struct caller *caller, struct answer **answer,
                                        struct error *error);

/* Waits until there is a connection, for that time at most. Errors: as caller_serve. Blocks. */
WARN_UNUSED enum error_code caller_connect(struct caller *caller, u64 timeout_ns,
                                           struct error *error);

/* One command, one answer. Blocks. */
WARN_UNUSED enum error_code caller_ask(struct caller *caller, u32 count, const char *const *words,
                                       struct answer **answer, struct error *error);

#endif
