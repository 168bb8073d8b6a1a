/* kv_users.h - who may do what, as the log has it.
 *
 * Users are part of the replicated state, beside the keys: no command for keys touches them, a
 * snapshot and so a backup holds them. Whoever changes them writes an entry of the log (RAFT.USER);
 * whoever checks a command looks at the *table* that is in force at his server, and needs no leader
 * for that.
 *
 * A table never changes: a change makes a new one, which shares what is as it was. There is none
 * until the first change; then it has the user "default", too, who cannot be removed. Clients that
 * do not say who they are are that one.
 *
 * Of a password only a digest is kept, with a random number before it: equal passwords do not look
 * equal. It is made by the server that takes the command, so no password comes into the log.
 *
 * A user in a snapshot, little-endian: u8 flags (1 on, 2 no password, 4 channel rules, 8 Redis'
 * categories, 16 command rules), u8 rights, u8 number of passwords, u8 of patterns, u16 size of the
 * name, then the name, each password's salt and digest, of each pattern u16 size (its top two bits:
 * enum kv_scope) and bytes, and with flag 16 the u16 size and text of the rules (kv_rules.h).
 * Before them all: u64 revision, u32 number of users, who come by their names.
 *
 * Thread: any, but the board's writer is the machine's. */
#ifndef MAILRAFT_MACHINE_KV_USERS_H
#define MAILRAFT_MACHINE_KV_USERS_H

#include <stdatomic.h>

#include "common/bytes.h"
#include "common/sha256.h"
#include "common/sync.h"
#include "server/kv/acl/kv_rules.h"

/* These bounds decide what a change does: other values need a feature level of their own. */
enum {
    KV_USERS_MAX = 1000,
    KV_USER_NAME_MAX = 128, /* bytes; no blanks, no zero bytes */
    KV_USER_PASSWORDS_MAX = 8,
    KV_USER_PATTERNS_MAX = 32,
    KV_USER_PATTERN_MAX = 256, /* bytes */
    KV_SALT_SIZE = 16,
    KV_PASSWORD_TEXT_SIZE = 2 * (KV_SALT_SIZE + SHA256_SIZE) /* of "#..." behind the "#" */
};

/* What a pattern grants, or a command needs. All but the first need FEATURE_QUOTAS. */
enum kv_scope {
    KV_SCOPE_KEYS,     /* ~pattern: reading and writing */
    KV_SCOPE_READ,     /* %R~pattern */
    KV_SCOPE_WRITE,    /* %W~pattern */
    KV_SCOPE_CHANNELS, /* &pattern */
    KV_SCOPE_EITHER    /* only as a need: reading or writing */
};

/* A read of this one byte returns kv_users_version of the machine's table. */
enum { KV_USERS_PROBE = 253 };

struct kv_password {
    u8 salt[KV_SALT_SIZE];
    struct digest digest; /* of the salt and the password's own digest */
};

/* Whoever has it borrows names and patterns. */
struct kv_user {
    struct kv_argument name;
    bool is_on;
    bool needs_no_password;
    struct kv_rules rules;
    u32 password_count;
    u32 pattern_count;
    struct kv_password passwords[KV_USER_PASSWORDS_MAX];
    struct kv_argument patterns[KV_USER_PATTERNS_MAX]; /* globs */
    u8 scopes[KV_USER_PATTERNS_MAX];                   /* enum kv_scope of each */
    bool has_channel_rules; /* otherwise the ~patterns apply to channels too */
    /* Not replicated: tells a user from a deleted namesake. The revision that created the user, or
     * that of the table in the snapshot if `is_restored`. */
    u64 since;
    bool is_restored;
    /* The count of struct kv_messages when its rights last changed. A snapshot has it apart. */
    u64 messages_before;
};

/* What "default" is before anybody has said otherwise: whoever connects may do everything. */
void kv_user_open(struct kv_user *user);
/* A new user: off, without a password, may do nothing. */
void kv_user_new(struct kv_user *user, const struct kv_argument *name);
/* The same with Redis' categories, and without channels, as in Redis. */
void kv_user_new_redis(struct kv_user *user, const struct kv_argument *name);

/* Changes the user by one word of ACL SETUSER, as it is in the log: a password is "#" and
 * KV_PASSWORD_TEXT_SIZE digits, or "!" and these to be forgotten. Pattern words are borrowed.
 * Returns NULL, or what is wrong with it. */
const char *kv_user_change(struct kv_user *user, const struct kv_argument *word);

/* The same for a user that nobody knows: whether the word may come into the log. */
const char *kv_user_check(const struct kv_argument *word);
/* The feature level that a valid word needs. */
u32 kv_user_word_level(const struct kv_argument *word);
/* Whether the word adds a password that the user has, with the same salt. */
bool kv_user_repeats_password(const struct kv_user *user, const struct kv_argument *word);
/* Whether somebody may have this name. */
bool kv_user_name_is_sound(const struct kv_argument *name);

/* A password as it is kept, of its own digest; and whether that is the one that is kept. */
void kv_password_make(const struct digest *of_password, const u8 salt[KV_SALT_SIZE],
                      struct kv_password *password);
bool kv_password_fits(const struct kv_password *password, const struct digest *of_password);
void kv_password_format(const struct kv_password *password, char text[KV_PASSWORD_TEXT_SIZE + 1]);

/* Whether the user may touch that key. */
bool kv_user_may_touch(const struct kv_user *user, enum kv_scope scope,
                       const struct kv_argument *key);
/* The same of all keys that begin so. No, where that is not plain to see. */
bool kv_user_may_touch_all(const struct kv_user *user, enum kv_scope scope,
                           const struct kv_argument *prefix);
/* The same of whatever a pattern of keys can match. No, where that is not plain to see. */
bool kv_user_may_match(const struct kv_user *user, enum kv_scope scope,
                       const struct kv_argument *pattern);
/* Whether both may do the same. */
bool kv_user_is_alike(const struct kv_user *user, const struct kv_user *other);
/* Whether `now` is certain to allow everything that `before` does. Both belong to a table. */
bool kv_user_keeps_rights(const struct kv_user *before, const struct kv_user *now);

/* ---- tables ---- */

struct kv_users {
    _Atomic u32 references;
    u32 count;
    u64 revision; /* index of the entry that made it */
    u64 digest;   /* changes with all that is in it */
    u64 size;     /* bytes that it takes in a snapshot */
    struct kv_user_item *items[];
};

/* Equal for equal tables; 0 for none. */
static inline i64 kv_users_version(const struct kv_users *users)
{
    return users != NULL ? (i64)(users->digest >> 1U) : 0;
}

/* NULL is a no-op for both. */
struct kv_users *kv_users_hold(struct kv_users *users);
void kv_users_release(struct kv_users *users);

const struct kv_user *kv_users_at(const struct kv_users *users, u32 position);
/* NULL: there is no such user. Borrowed from the table, which may be NULL. */
const struct kv_user *kv_users_find(const struct kv_users *users, const struct kv_argument *name);
/* The user that a change of this name starts from. A new one has the categories of "default". */
void kv_users_before_change(const struct kv_users *users, const struct kv_argument *name,
                            struct kv_user *user);
/* The table with this user, in place of the one of that name. NULL: there would be too many.
 * `users`: NULL when there is none yet. */
struct kv_users *kv_users_with(const struct kv_users *users, const struct kv_user *user,
                               u64 revision);
/* Without the named users; NULL if none of them exists. */
struct kv_users *kv_users_without(const struct kv_users *users, const struct kv_argument *names,
                                  u32 count, u64 revision);

void kv_users_encode(const struct kv_users *users, struct buffer *to);
/* NULL: the bytes are no table. */
struct kv_users *kv_users_decode(const u8 *data, size_t size);

/* Appends each user's u64 `messages_before`, unless all are 0. */
void kv_users_encode_messages(const struct kv_users *users, struct buffer *to);
/* Reads that into a table that was just decoded, and may be NULL. */
bool kv_users_decode_messages(struct kv_users *users, const u8 *data, size_t size);

/* Gives a new key-value machine the users that its cluster is founded with; consumes the table. */
void kv_give_users(struct machine *machine, struct kv_users *users);
/* The table of a key-value machine, until it applies an entry. NULL: it has none. */
const struct kv_users *kv_users_of(struct machine *machine);

/* ---- the board ---- */

/* Where the machine that a server uses shows its table to the server's other threads. */
struct kv_users_board {
    _Atomic u64
        changes;       /* so often there was a new one: whoever knows the number knows the table */
    struct mutex lock; /* a leaf */
    struct kv_users *users; /* Guarded by lock; its writer reads at will. NULL: there is none */
    void (*wake)(void *context);
    void *context;
};

struct kv_users_board *kv_users_board_create(void);
/* NULL is a no-op. */
void kv_users_board_destroy(struct kv_users_board *board);
/* `wake` is called when there is a new one, in the machine's thread; NULL: nobody wants to know. */
void kv_users_board_serve(struct kv_users_board *board, void (*wake)(void *context), void *context);
/* What is shown, with a reference, and its number. */
struct kv_users *kv_users_board_take(struct kv_users_board *board, u64 *changes);
/* Shows another one; costs a comparison when it is the same. */
void kv_users_board_show(struct kv_users_board *board, struct kv_users *users);

#endif
