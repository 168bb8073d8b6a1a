/* kv.h - the key-value machine: Redis' data types over binary-safe keys and values.
 *
 * Command encoding (the body of struct command, and the payload of log entries), little-endian:
 *   u8 command (enum kv_command), then the argument count in 24 bits: u8 its high ones (0 in what
 *   older servers wrote, who knew no more than 65,535), u16 its low ones,
 *   u32 of a write the largest value in bytes that it may make, of a read the largest answer,
 *   then for each argument: u32 size, bytes.
 * Of a command about clients' sessions the highest bit of the count says that its first "argument"
 * is no argument, and does not count: it is the name of the user who gave the command. Arguments
 * are those behind the command's name. Answers are RESP3 values; error texts are Redis'. The limit
 * travels with the command, since what APPEND does depends on it: were each server to ask its own
 * configuration, a change of that would let their states part. And a read is answered by the
 * leader, but what the answer may be is for the server to say that has to hand it on.
 *
 * kv_origin.h defines a longer header, for databases, dates, scripts and 16-bit opcodes.
 *
 * State: for each database in use, an array of KV_TABLES small hash tables (one large one would
 * stall for as long as it takes to rehash millions of keys). Small values stand beside their keys,
 * large ones are immutable counted blocks. */
#ifndef MAILRAFT_MACHINE_KV_H
#define MAILRAFT_MACHINE_KV_H

#include "common/report.h"
#include "server/kv/kv_command_table.h"
#include "server/kv/kv_level.h"
#include "server/machine/machine.h"

enum {
    KV_ARGUMENTS_MAX = 1024 * 1024 - 1, /* of one command, behind its name: Redis' bound */
    KV_DATABASES = 16,
    /* The most keys that a lone KEYS examines before FEATURE_DUE_KEYS. */
    KV_KEYS_MAX = 64 * 1024,
    KV_ENCODING_HEADER_SIZE = 8,
    KV_NAMES_USER = 0x80, /* in the byte with the count's high bits */
    KV_TIMED_ARGUMENTS_MAX = 9,
    KV_STREAMS_POSITION_MAX = 16 /* XREAD's options are shorter */
};

#define KV_LEVEL_ERROR "ERR not all servers of this cluster know this command yet"

/* The type of a key's value. The numbers are stored in snapshots. */
enum kv_type {
    KV_TYPE_STRING,
    KV_TYPE_LIST,
    KV_TYPE_HASH,
    KV_TYPE_SET,
    KV_TYPE_ZSET,
    KV_TYPE_STREAM
};
enum { KV_TYPES = KV_TYPE_STREAM + 1 };
/* As TYPE reports it. */
const char *kv_type_name(enum kv_type type);

struct kv_limits {
    u32 key_bytes_max;    /* 64 KiB */
    u32 value_bytes_max;  /* 8 MiB; also what APPEND may make */
    u32 answer_bytes_max; /* 16 MiB; of several values at once */
};

/* A command as its arguments, which are borrowed. */
struct kv_argument {
    const u8 *data;
    u32 size;
};

/* The command with this name, in any case, or NULL. */
const struct kv_command_info *kv_command_find(const u8 *name, size_t size);
const struct kv_command_info *kv_command_info(enum kv_command command);
/* As kv_command_find, but TIME, PUBLISH and SPUBLISH give their internal forms. */
const struct kv_command_info *kv_command_find_nested(const struct kv_argument *name);

/* Whether the command may enter the log: number of arguments, sizes of keys and values, syntax of
 * options, numbers. On refusal appends a RESP error to `answer` with Redis' text, and returns
 * false. Used by the client port, so that what cannot work costs no log entry. Thread: any. */
bool kv_command_check(const struct kv_limits *limits, const struct kv_command_info *info,
                      const struct kv_argument *arguments, u32 count, struct buffer *answer);
/* The same of the number of arguments and their sizes alone. What else is wrong the machine says
 * when it executes the command: so it is with Redis' transactions. */
bool kv_command_check_sizes(const struct kv_limits *limits, const struct kv_command_info *info,
                            const struct kv_argument *arguments, u32 count, struct buffer *answer);

/* Whether an encoded command or transaction can enlarge the state, other than by moving elements.
 * Thread: any. */
bool kv_can_grow(const u8 *data, size_t size);

/* Bytes of the command's encoding, and the encoding itself (`to` has that room). Thread: any. */
size_t kv_command_size(const struct kv_argument *arguments, u32 count);
void kv_command_encode(const struct kv_limits *limits, enum kv_command command,
                       const struct kv_argument *arguments, u32 count, u8 *to);
/* A command as it is encoded with the short header. What it says of the wall clock is turned into
 * times from now on, once, by the server that takes it: the log knows another clock, and others may
 * have another one.
 */
struct kv_timed {
    const struct kv_command_info *info;
    const struct kv_argument *arguments; /* those it was made of, or its own */
    u32 count;
    struct kv_argument own[KV_TIMED_ARGUMENTS_MAX];
    u8 digits[24];
};
/* Whether kv_command_time looks at the time. */
bool kv_command_needs_time(const struct kv_command_info *info, u32 count);
/* `wall_ms`: milliseconds since 1970. Of the command kv_command_check_sizes holds; what else is
 * wrong with it stays so. `timed` borrows the arguments, and stays where it is. Thread: any. */
void kv_command_time(const struct kv_command_info *info, const struct kv_argument *arguments,
                     u32 count, u64 wall_ms, struct kv_timed *timed);
/* The same of a command about sessions, with the name of the user who gives it; of size 0: he may
 * do everything, or nobody knows users. It takes kv_user_name_size more bytes. */
static inline size_t kv_user_name_size(const struct kv_argument *user)
{
    return user->size == 0 ? 0 : sizeof(u32) + user->size;
}
void kv_command_encode_of(const struct kv_limits *limits, const struct kv_argument *user,
                          enum kv_command command, const struct kv_argument *arguments, u32 count,
                          u8 *to);
/* Whether an encoding, of which the header is there, has such a name. */
static inline bool kv_command_names_user(const u8 *data)
{
    return (data[1] & KV_NAMES_USER) != 0;
}
/* The name, borrowed from an encoding that was decoded; of size 0: none. */
struct kv_argument kv_command_user(const u8 *data);
/* Whether it is about clients' sessions, which belong to users. */
static inline bool kv_command_is_of_sessions(enum kv_command command)
{
    return (kv_command_info(command)->flags & KV_SESSIONS) != 0;
}
/* Whether this call uses a session, as those do and as SET does with SESSION. Any `count` will do.
 */
bool kv_command_uses_session(const struct kv_command_info *info,
                             const struct kv_argument *arguments, u32 count);
/* How many arguments the encoding claims to have; at least its header must be there. */
u32 kv_command_count(const u8 *data);
/* Checks all of the encoding, and stores at most the first `capacity` arguments. Returns how many
 * it stored, or -1 when the bytes are no command (or one with a wrong number of arguments). */
int kv_command_decode(const u8 *data, size_t size, enum kv_command *command,
                      struct kv_argument *arguments, u32 capacity);

/* The command or transaction of a log entry or a request, without a lane's envelope. It is empty
 * for an entry that only opens a lane. Any bytes will do. Thread: any. */
struct kv_argument kv_unwrap(const u8 *data, size_t size);

/* ---- Redis' words, for whoever reads arguments. Thread: any. ---- */

/* As Redis reads numbers: no spaces, no '+', no leading zeros, not "-0". */
bool kv_number_parse(const u8 *data, size_t size, i64 *number);
static inline bool kv_argument_equals(const struct kv_argument *one,
                                      const struct kv_argument *other)
{
    return one->size == other->size &&
           (one->size == 0 || memcmp(one->data, other->data, one->size) == 0);
}
/* Returns an error message, or NULL after storing the number of a database. */
const char *kv_database_parse(const struct kv_argument *argument, u8 *database);
/* The same of a blocking command's timeout in seconds; stores milliseconds. */
const char *kv_timeout_parse(const struct kv_argument *argument, u64 *ms);
/* The position of STREAMS among XREAD's arguments, or `count` if it is missing or too late. */
u32 kv_streams_position(const struct kv_argument *arguments, u32 count);
/* Whether the argument is this lower-case word, in any case. */
bool kv_word_is(const struct kv_argument *argument, const char *word);
/* The position of the argument among such words; `count` if it is none of them. */
u32 kv_word_index(const struct kv_argument *argument, const char *const *words, u32 count);
/* Whether the whole of `text` matches Redis' glob pattern. That may take as many steps as both
 * sizes' product: each is taken from `*steps_left`; at 0 it ends, and the answer means nothing. */
bool kv_glob_match(const struct kv_argument *pattern, const struct kv_argument *text,
                   u64 *steps_left);
/* The same of a short word; a pattern that no short word can need matches none. */
bool kv_glob_match_word(const struct kv_argument *pattern, const char *word);

/* An empty key space. Ownership: the caller destroys it through its ops. */
struct machine *kv_create(void);

/* From the next state on that it is told of (machine_ops.applied), all that changes it is noted
 * there, also by the machine that takes its place. Borrowed; outlives them. Thread: the machine's.
 */
struct kv_history;
void kv_keep_history(struct machine *machine, struct kv_history *history);

/* Bytes of memory that a key with a value of that size takes. Thread: any. */
u64 kv_memory_usage(u32 key_size, u32 size);

/* From now on who may do what is shown there, also by the machine that takes its place. Borrowed;
 * outlives them. Thread: the machine's. */
struct kv_users_board;
void kv_show_users(struct machine *machine, struct kv_users_board *board);

/* Lets other threads read the memory quota, also of the machine that replaces this one. The view is
 * borrowed and outlives both. Thread: the machine's. */
struct kv_quota_view {
    _Atomic u64 used_bytes;
    _Atomic u64 maxmemory;   /* as enforced; 0: no limit */
    _Atomic u64 spare_bytes; /* the memory that the quota leaves the smallest voter; 0: unknown */
    _Atomic u32 eviction;    /* the rule in force, as eviction_rule_pack gives it */
};
void kv_show_quota(struct machine *machine, struct kv_quota_view *view);

/* Marks the event classes of RAFT.NOTIFY, which are the lower bits. */
enum { KV_NOTIFY_IS_SET = 1 << 14 };

/* A message that an entry has published. */
struct kv_message {
    struct kv_argument channel;
    struct kv_argument text;
    bool sharded;
    u64 index;  /* of the entry */
    u64 number; /* in the order of the log, from 1; 0: the level does not count messages */
};

struct kv_messages;

/* What the store shows to the rest of the server. It is borrowed like a kv_quota_view. */
struct kv_view {
    _Atomic u64 keys[KV_DATABASES];
    _Atomic u64 expires[KV_DATABASES]; /* keys with a TTL or an expiry date */
    _Atomic u64 scripts;               /* in the script cache */
    _Atomic u64 script_bytes;          /* of their sources */
    _Atomic u32 string_bytes_max;      /* no stored string is longer */
    /* Since the start, and written only by the state machine's thread: */
    _Atomic u64 hits;    /* keys that read-only commands have found, */
    _Atomic u64 misses;  /* and have not found */
    _Atomic u64 expired; /* keys, in entries after replayed_index */
    _Atomic u64 evicted; /* likewise */
    /* Called at apply. It may block, and may be NULL. */
    void (*publish)(void *context, const struct kv_message *message);
    /* The state has messages that `publish` was not given. The next one follows these. */
    void (*messages_replaced)(void *context, const struct kv_messages *messages);
    u64 message_count; /* through which those two have reported */
    /* Called at apply, for entries after replayed_index. These must not block. May be NULL. */
    void (*log)(void *context, u32 level, const struct kv_argument *message); /* redis.log */
    /* The ACL has denied a script a "command", "key" or "channel". Also called for reads. */
    void (*denied)(void *context, const struct kv_argument *user, const char *reason,
                   const struct kv_argument *object);
    /* Called for every entry that may have given a list, sorted set or stream something to take, or
     * removed a consumer group, even if the entry is later undone. The key is NULL after a flush,
     * and after the whole state was replaced. `filled`: a pop of any waiter would succeed now.
     * Otherwise as above. */
    void (*ready)(void *context, u8 database, const struct kv_argument *key, enum kv_type type,
                  bool filled);
    /* A script that may write is loaded or run. */
    void (*script)(void *context, const struct kv_argument *sha, const struct kv_argument *source);
    /* A snapshot has replaced entries that this server never applied. */
    void (*skipped)(void *context);
    /* `publish` and the history have been given everything through this entry. */
    void (*applied)(void *context, u64 index);
    void (*notify_changed)(void *context, u64 index); /* for the entries after that one */
    _Atomic u32 notify;                               /* as in struct kv */
    void *context;
    u64 replayed_index;
    struct report *report; /* gets flushes after replayed_index; may be NULL */
    struct report_limit flushes;
    u64 applied_index;
    struct kv_lane_replies *lane_replies; /* borrowed; NULL: none are kept */
};
void kv_show(struct machine *machine, struct kv_view *view);

/* Drops the anchor, so that no leader skips the time since its date. Thread: the machine's. */
void kv_forget_anchor(struct machine *machine);

/* Number of keys. Thread: the machine's. */
u64 kv_key_count(const struct machine *machine);

#endif
