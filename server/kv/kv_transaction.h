/* kv_transaction.h - several commands as one: what WATCH, MULTI and EXEC make.
 *
 * A transaction is one log entry, or one read if it only reads. Its commands are executed in order,
 * with nothing between them. As in Redis, one that fails (INCR of a word) has an error for an
 * answer, and the others are executed. The answer is a list of theirs.
 *
 * Watched keys. KV_WATCH is a read that answers, as bytes, what each key was and when: whether it
 * existed, and the index of the last entry applied. Those bytes come back with the transaction, and
 * nothing is executed if one of the keys has changed since: if a key that existed is gone or has a
 * later revision or expiry change; if one that did not exist does, or may have been created and
 * removed since (kv_removals.h). Then the answer is a null list. So a transaction never succeeds
 * wrongly. From FEATURE_DUE_KEYS on, a mere "may have been" gets KV_WATCH_UNSURE instead.
 *
 * Encoding, in the place of a command's (kv.h), little-endian:
 *   u8 KV_TRANSACTION, u8[3] 0, u32 the largest answer in bytes, u32 size of what follows about
 *   watched keys; for each of them: u64 index, u8 whether it existed (from FEATURE_QUOTAS on,
 *   plus twice its database), u32 size, the key;
 *   then for each command, in order: u32 size, and so many bytes:
 *     its encoding; or u8 KV_ANSWERED and a value: it has been answered already, without the
 * machine (PING). If any of that is not so, nothing is executed.
 *
 * What the commands may cost. A few bytes may ask for a large value, or copy it, many times. So the
 * values that a transaction answers may have the size of the largest answer together, and so may
 * those that it copies (before FEATURE_REFUSALS, both share one limit); the command that goes
 * beyond is refused, which aborts the transaction (kv_refusal.h). That is decided by the sizes of
 * the values, before it does anything, so that all servers decide it alike, also those where nobody
 * waits. */
#ifndef MAILRAFT_MACHINE_KV_TRANSACTION_H
#define MAILRAFT_MACHINE_KV_TRANSACTION_H

#include "server/kv/kv_origin.h"

enum {
    KV_TRANSACTION = 255, /* no command has this number */
    KV_ANSWERED = KV_NONE,
    KV_TRANSACTION_HEAD_SIZE = 12,
    KV_TRANSACTION_COMMANDS_MAX = 64 * 1024 /* before FEATURE_REFUSALS */
};

#define KV_WATCH_UNSURE                                                                     \
    "EXECABORT Transaction discarded because too many keys were removed to tell whether a " \
    "watched key has changed; try again"

/* Of several keys, the greatest counts. */
enum kv_watch_verdict { KV_WATCH_UNCHANGED, KV_WATCH_UNKNOWN, KV_WATCH_CHANGED };

/* Whether the command may be among those of a transaction. */
static inline bool kv_transaction_takes(enum kv_command command)
{
    return (kv_command_info(command)->flags & KV_NO_MULTI) == 0;
}

/* Whether a transaction of only such commands may be submitted as a read. Scripts and TIME take
 * their clock from an entry. */
bool kv_transaction_may_read(const struct kv_command_info *info,
                             const struct kv_argument *arguments, u32 count);

struct kv;

/* As kv_execute_transaction, for a read. Refuses a transaction with a write or a script. */
void kv_read_transaction(struct kv *kv, const u8 *data, size_t size, struct buffer *answer);

/* Appends a command to those of a transaction; the arguments are borrowed. `user`: as for
 * kv_command_encode_of. Thread: any. */
void kv_transaction_add_of(struct buffer *commands, const struct kv_limits *limits,
                           const struct kv_argument *user, enum kv_command command,
                           const struct kv_argument *arguments, u32 count);
static inline void kv_transaction_add(struct buffer *commands, const struct kv_limits *limits,
                                      enum kv_command command, const struct kv_argument *arguments,
                                      u32 count)
{
    kv_transaction_add_of(commands, limits, &(const struct kv_argument){0}, command, arguments,
                          count);
}
/* The same with either header. */
void kv_transaction_add_from(struct buffer *commands, const struct kv_limits *limits,
                             const struct kv_origin *origin, enum kv_command command,
                             const struct kv_argument *arguments, u32 count);
/* The same for one that has its answer, a value. */
void kv_transaction_add_answered(struct buffer *commands, const void *value, size_t size);

/* Sets the wall clock of all commands that carry one. */
void kv_transaction_set_clock(struct buffer *commands, u64 wall_us);

/* Adds what KV_WATCH has answered to what was watched before. A key that is watched again is not
 * kept twice, as long as there are few. Thread: any. */
void kv_watched_add(struct buffer *watched, const u8 *more, size_t size);

/* Whether the bytes are a list of watched keys, all of which `accepts`. Thread: any. */
bool kv_watched_all(const u8 *data, size_t size,
                    bool (*accepts)(void *context, u8 database, const struct kv_argument *key),
                    void *context);
/* Whether one of the keys did not exist. Thread: any. */
bool kv_watched_has_missing(const struct buffer *watched);
/* Passes each such key to `judge`, which may raise its index if it knows that the key was missing
 * until then. Thread: any. */
enum kv_watch_verdict kv_watched_renew(struct buffer *watched,
                                       enum kv_watch_verdict (*judge)(void *context, u8 database,
                                                                      const struct kv_argument *key,
                                                                      u64 *index),
                                       void *context);

/* Bytes of the transaction with these commands under that condition, and its encoding (`to` has
 * that room). Thread: any. */
size_t kv_transaction_size(const struct buffer *watched, const struct buffer *commands);
void kv_transaction_encode(const struct kv_limits *limits, const struct buffer *watched,
                           const struct buffer *commands, u8 *to);

/* Whether the bytes say that they are a transaction. */
static inline bool kv_transaction_is(const u8 *data, size_t size)
{
    return size >= KV_TRANSACTION_HEAD_SIZE && data[0] == KV_TRANSACTION;
}

/* Where the first command of a transaction begins. */
size_t kv_transaction_first(const u8 *data, size_t size);
/* Goes through the commands: `*at` is where the next one begins. Sets `command` to its bytes within
 * the transaction's. Returns false at the end, and where the bytes are wrong: then `*at` is not
 * `size`. */
bool kv_transaction_next(const u8 *data, size_t size, size_t *at, struct kv_argument *command);

#endif
