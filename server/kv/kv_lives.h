/* kv_lives.h - what clients say of when keys end: EXPIRE and its like, the options of SET and
 * GETEX.
 *
 * Redis' words, their order and their errors. With the extended header (kv_origin.h), an absolute
 * time is stored as a date. With the short one, the log holds no time of the wall clock: the port
 * turns those into times from the entry on (kv_command_time). Only where such a time was past
 * already it leaves EXAT and PXAT as they are, so that is what they mean in the log.
 *
 * Thread: any. */
#ifndef MAILRAFT_MACHINE_KV_LIVES_H
#define MAILRAFT_MACHINE_KV_LIVES_H

#include "server/kv/kv.h"

enum kv_due_kind {
    KV_DUE_NONE,
    KV_DUE_KEEP,    /* KEEPTTL: as before */
    KV_DUE_PERSIST, /* PERSIST: never */
    KV_DUE_EX,      /* so many seconds from now */
    KV_DUE_PX,      /* milliseconds */
    KV_DUE_EXAT,    /* seconds since 1970 */
    KV_DUE_PXAT
};

struct kv_due_option {
    enum kv_due_kind kind;
    const struct kv_argument *time; /* the number; NULL: the kind has none */
};

/* The option with this name, or KV_DUE_NONE. `sets` is as below. */
enum kv_due_kind kv_due_kind_of(const struct kv_argument *word, bool sets);
/* Reads the option at `*at` of the arguments, and moves `*at` to its last word. KEEPTTL is for
 * `sets` alone, PERSIST for others. false: it is none of these, or contradicts the one before. */
bool kv_due_option_read(const struct kv_argument *arguments, u32 count, bool sets, u32 *at,
                        struct kv_due_option *option);
/* What is wrong with the time of an option, or NULL. */
const char *kv_due_option_error(enum kv_command command, const struct kv_due_option *option);

/* IFEQ, IFNE, IFDEQ or IFDNE. A missing key equals nothing. */
struct kv_condition {
    const struct kv_argument *operand; /* NULL: there is no condition */
    bool negated;
    bool by_digest;
};

/* Reads a condition's name and operand. Returns false for any other word. */
bool kv_condition_parse(const struct kv_argument words[2], struct kv_condition *condition);

struct kv_set_options {
    struct kv_condition condition; /* also set if a later option is wrong */
    bool if_absent;                /* NX */
    bool if_present;               /* XX */
    bool get;                      /* answer the old value */
    u64 session;                   /* SESSION: the key is bound to it; 0: none */
    struct kv_due_option due;      /* when the key ends */
};

/* Read the options behind SET key value, and behind GETEX key. Return NULL, or the text of the
 * error without '-' and line end. */
const char *kv_set_options_parse(const struct kv_argument *arguments, u32 count,
                                 struct kv_set_options *options);
const char *kv_getex_options_parse(const struct kv_argument *arguments, u32 count,
                                   struct kv_due_option *option);

struct kv_expire_options {
    i64 ms;         /* as the command says: from now on, or since 1970; may be negative */
    bool if_none;   /* NX: only if the key has no due time */
    bool if_any;    /* XX */
    bool if_later;  /* GT: never is the latest */
    bool if_sooner; /* LT */
};

/* Reads the arguments of EXPIRE and its like. false: they are wrong, and the answer says so. */
bool kv_expire_parse(enum kv_command command, const struct kv_argument *arguments, u32 count,
                     struct kv_expire_options *options, struct buffer *answer);

/* Checks what these commands have beside keys and values. false: the answer says what is wrong. */
bool kv_lives_check(enum kv_command command, const struct kv_argument *arguments, u32 count,
                    struct buffer *answer);

/* The number in so many seconds, or milliseconds, as milliseconds. false: it is none, or too large
 * for that. */
bool kv_time_parse(const struct kv_argument *argument, bool seconds, i64 *ms);

#endif
