/* input.h - mail as Figure 2 sees it. The loops and the dispatch handler switch on these inputs. */
#ifndef MAILRAFT_MAIL_INPUT_H
#define MAILRAFT_MAIL_INPUT_H

#include "server/mail/mail.h"
#include "server/rules/role.h"

enum input {
    INPUT_NEWER_TERM, /* a message with term > currentTerm */
    INPUT_STALE_TERM, /* one with term < currentTerm, or from a server that must not depose anyone
                       */

    /* Messages of the current term. */
    INPUT_APPEND_ENTRIES,
    INPUT_APPEND_REPLY,
    INPUT_INSTALL_SNAPSHOT,
    INPUT_REQUEST_VOTE,
    INPUT_VOTE_REPLY, /* to RequestVote, or to a pre-vote */

    INPUT_COMMANDS, /* from clients */
    INPUT_EXTENSION /* anything that the paper does not cover (replica/extensions.h) */
};

/* Classifies mail, first by its term and then by its kind. Changes nothing. */
enum input input_of(const struct raft *raft, const struct role *role, const struct mail *mail,
                    u64 now_ns);

#endif
