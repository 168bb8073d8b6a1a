/* kv_command_table.h - the fields of a command's row. The rows are in table/.
 *
 * One row defines a command for the client port, ACLs, COMMAND, transactions, quotas and apply.
 * Apply reads the flags, cost, categories and keys, so a released command must keep them.
 *
 * Thread: any. */
#ifndef MAILRAFT_KV_COMMAND_TABLE_H
#define MAILRAFT_KV_COMMAND_TABLE_H

#include "common/types.h"
#include "server/kv/kv_opcodes.h"

enum kv_right : u8; /* acl/kv_rules.h */
struct kv_argument;
struct kv_call;

enum kv_flag {
    KV_GROWS = 1 << 0,         /* can enlarge the state: refused while a quota is exceeded */
    KV_MOVES = 1 << 1,         /* moves an element to its second key, also above a quota */
    KV_CONSUMES = 1 << 2,      /* takes elements from a queue, if it changes anything */
    KV_COPIES = 1 << 3,        /* its cost counts as a transaction's copies, not replies */
    KV_NO_MULTI = 1 << 4,      /* not allowed in a transaction */
    KV_SESSIONS = 1 << 5,      /* uses a client session, so its encoding may name the user */
    KV_ALL_KEYS = 1 << 6,      /* needs access to every key */
    KV_CLOCK = 1 << 7,         /* needs the origin server's wall clock */
    KV_SCRIPTING = 1 << 8,     /* compiles or runs a script */
    KV_PUBLISHES = 1 << 9,     /* the first argument is a channel */
    KV_BLOCKS = 1 << 10,       /* the port may make the client wait; the handler never does */
    KV_RETURNS_DATA = 1 << 11, /* a write whose reply can have any size */
    KV_POPS = 1 << 12,         /* likewise, and the reply is the only copy of that data */
    KV_BOUNDED = 1 << 13,      /* optional: its arguments bound its work, so it needs no budget */
    KV_UNLIMITED = 1 << 14,    /* optional: no limit can refuse it, so it needs no journal */
    KV_KEYED_SUBCOMMANDS = 1 << 15, /* its first subcommand's key specs apply to all */
    KV_ONCE_STRICTER = 1 << 16,     /* see kv_level.follows_key_specs; not for new commands */
    KV_AMPLIFIES = 1 << 17,         /* can add far more data than its arguments hold */
};

/* What a command returns or copies beyond its arguments. A transaction has a budget for the sum.
 * Collection commands are SMALL here, and account for themselves (kv_execute_collections.h). */
enum kv_cost {
    KV_COST_SMALL,
    KV_COST_VALUE,  /* the first key's value */
    KV_COST_VALUES, /* every key's value */
    KV_COST_RANGE,  /* part of the first key's value */
    KV_COST_PADDED, /* the first key's value, padded to an offset */
    KV_COST_SET,    /* the first key's value if there is a GET option */
    KV_COST_NAME,   /* one key name */
    KV_COST_SCAN,   /* COUNT key names */
    KV_COST_KEYS,   /* all key names */
    KV_COST_CHUNK   /* KV_STATE_BYTES_MAX of names and values */
};

enum kv_key_search {
    KV_SEARCH_NONE,
    KV_SEARCH_RANGE,   /* every `step`th word from `first` to `last` */
    KV_SEARCH_COUNTED, /* the word at `first` is the number of keys that follow it */
    KV_SEARCH_STREAMS, /* the first half of the words after STREAMS, which is at `first` or later */
    KV_SEARCH_DERIVED, /* no argument: SORT makes the names from its patterns */
    KV_SEARCH_STORE    /* the destination of SORT */
};

/* A group of keys. Positions count from the command's name, which is 0. */
struct kv_key_spec {
    enum kv_key_search search;
    int first;
    int last; /* inclusive; negative: counted from the end, where -1 is the last word */
    int step;
    u32 uses; /* a set of enum kv_key_use */
};

enum { KV_KEY_SPECS_MAX = 3 };

struct kv_command_info {
    /* Every row has these, as Redis reports them. The enums are in kv_traits.h. */
    const char *name; /* lower case; "client|id" for a subcommand */
    u32 categories;   /* a set of enum kv_category, without those that the traits imply */
    u32 traits;       /* a set of enum kv_trait, without those that kv_traits_flags derives */
    u32 tips;         /* a set of enum kv_tip */
    int arity;        /* of a subcommand, with both words; 0 for a command */
    struct kv_key_spec keys[KV_KEY_SPECS_MAX];

    /* The rest is zero for a subcommand, and for a command of the client port. */
    enum kv_command command;
    u32 level;         /* a new command takes the open level, even a read: EXEC can log it */
    int arguments_min; /* after the name */
    int arguments_max; /* -1: unlimited */
    enum kv_right right;
    bool writes; /* the right is not KV_MAY_READ, so it goes through the log */
    u32 flags;   /* a set of enum kv_flag */
    enum kv_cost cost;
    /* Optional: adjusts the level, flags and key uses to the arguments, which may be invalid. */
    void (*refine)(struct kv_call *call);
    /* Optional: returns an error that spares the log an entry, or NULL. The count is valid. */
    const char *(*check)(const struct kv_call *call);
    const char *event;       /* the keyspace event when it stores a flat string; NULL: "set" */
    const char *public_name; /* of an internal command: the row whose ACL rules apply */
    const char *time_error;  /* for an invalid expiry time; derived from the name */
    const char *group;       /* these three are for COMMAND DOCS */
    const char *syntax;
    const char *summary;
};

/* A command with its arguments, which are borrowed and exclude its name. */
struct kv_call {
    const struct kv_command_info *info;
    const struct kv_argument *arguments;
    u32 count;
    u32 level;    /* that the cluster must have reached */
    u32 flags;    /* a set of enum kv_flag */
    u32 key_uses; /* a set of enum kv_key_use, in place of those of a VARIABLE key spec */
};

/* Describes the call, or for a valid RAFT.DO the call inside it. Any `count` will do. */
struct kv_call kv_call_of(const struct kv_command_info *info, const struct kv_argument *arguments,
                          u32 count);

/* Whether it has any of these flags. */
static inline bool kv_call_has(const struct kv_call *call, u32 flags)
{
    return (call->flags & flags) != 0;
}

/* The KV_KEY_SPECS_MAX key specs of a command. Its subcommands are the rows that follow its own. */
static inline const struct kv_key_spec *kv_command_keys(const struct kv_command_info *info)
{
    return (info->flags & KV_KEYED_SUBCOMMANDS) != 0 ? info[1].keys : info->keys;
}

static inline bool kv_command_has_keys(const struct kv_command_info *info)
{
    return kv_command_keys(info)->search != KV_SEARCH_NONE;
}

/* The key spec that covers the argument at this position, or NULL if that is not a key. */
const struct kv_key_spec *kv_command_key_at(const struct kv_command_info *info,
                                            const struct kv_argument *arguments, u32 count,
                                            u32 position);

static inline bool kv_command_is_key(const struct kv_command_info *info,
                                     const struct kv_argument *arguments, u32 count, u32 position)
{
    return kv_command_key_at(info, arguments, count, position) != NULL;
}

#endif
