/* kv_rules.h - a user's command rules, such as +@all -@dangerous +client|id.
 *
 * The rules are stored as text and evaluated in order; the last one that covers a command decides.
 * Apply checks only their syntax, so its result does not depend on which commands a release has. A
 * name that this release lacks covers nothing, and a category covers the commands that later
 * releases add to it. The client port refuses unknown names (clients/access/rule_names.h).
 *
 * @read, @write and @admin have two meanings. The classic one is the ACL column of the command
 * tables, where commands about the connection need no category. Redis' is that of kv_traits.h.
 *
 * Thread: any. */
#ifndef MAILRAFT_KV_RULES_H
#define MAILRAFT_KV_RULES_H

#include "server/kv/kv_traits.h"

/* The classic categories, as bits. */
enum kv_right : u8 { KV_MAY_READ = 1, KV_MAY_WRITE = 2, KV_MAY_ADMIN = 4, KV_MAY_ALL = 7 };

/* These limits decide what a change does: other values need a feature level. */
enum {
    KV_RULES_SIZE_MAX = 4096, /* bytes; Redis 7.0 saves one rule for each command, at worst */
    KV_RULE_SIZE_MAX = 128
};

struct kv_rules {
    enum kv_right rights; /* the leading rules. With Redis' categories, none or all */
    bool are_redis; /* categories have Redis' meaning; needs FEATURE_REFUSALS, as `text` does */
    u16 size;       /* of `text` */
    u8 text[KV_RULES_SIZE_MAX];      /* the further rules in lower case, each after a space */
    u8 verdicts[KV_TRAITS_ROWS_MAX]; /* by row of kv_traits; not stored. See kv_rules_compile */
};

/* Whether the word of ACL SETUSER is a command rule, and whether it needs FEATURE_REFUSALS. */
bool kv_rules_take(const struct kv_argument *word);
bool kv_rule_is_extended(const struct kv_argument *word);
/* Adds a rule for which kv_rules_take holds. Returns an error message, or NULL. */
const char *kv_rules_change(struct kv_rules *rules, const struct kv_argument *word);
/* Sets the text from a snapshot. Returns false if it is malformed. */
bool kv_rules_restore(struct kv_rules *rules, const u8 *text, size_t size);
/* Derives the verdicts. Extended rules need this after a change and before any check. */
void kv_rules_compile(struct kv_rules *rules);

static inline bool kv_rules_are_extended(const struct kv_rules *rules)
{
    return rules->are_redis || rules->size != 0;
}
static inline bool kv_rules_allow_all(const struct kv_rules *rules)
{
    return rules->rights == KV_MAY_ALL && rules->size == 0;
}
bool kv_rules_are_equal(const struct kv_rules *rules, const struct kv_rules *other);
/* Appends the rules as ACL GETUSER shows them. */
void kv_rules_write(const struct kv_rules *rules, struct buffer *to);

/* Whether the rules allow a call. `right` is its classic category, or 0. `arguments` exclude the
 * name. An internal form, such as RAFT.PUBLISH, is checked as the command that it stands for. */
bool kv_rules_allow(const struct kv_rules *rules, const char *name, u8 right,
                    const struct kv_argument *arguments, u32 count);
/* An administrator may run ACL SETUSER, and so could obtain any other permission. */
bool kv_rules_make_administrator(const struct kv_rules *rules);

/* Whether `now` is certain to allow every command that `before` does. */
bool kv_rules_keep_rights(const struct kv_rules *before, const struct kv_rules *now);

#endif
