/* rule_names.h - checks the names in ACL command rules, so that a misspelt rule is refused.
 *
 * Redis' commands that mailraft lacks are accepted: Redis writes them into users.acl, and a rule
 * about a command that nobody can run is enforced.
 *
 * Thread: any. */
#ifndef MAILRAFT_CLIENTS_RULE_NAMES_H
#define MAILRAFT_CLIENTS_RULE_NAMES_H

#include "server/kv/kv.h"

/* Takes any word of ACL SETUSER. Returns an error message, or NULL. */
const char *rule_names_check(const struct kv_argument *word);

/* Valkey's "alldbs" holds for every user, so it is accepted and never logged. */
static inline bool rule_is_implied(const struct kv_argument *word)
{
    return kv_word_is(word, "alldbs");
}

#endif
