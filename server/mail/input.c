/* input.c - see input.h. */
#include "server/mail/input.h"

#include "server/rules/extensions.h"

enum input input_of(const struct raft *raft, const struct role *role, const struct mail *mail,
                    u64 now_ns)
{
    if (mail_is_message(mail)) {
        /* It matters only for a vote, and costs a leader a pass over its peers. */
        bool hears_leader =
            mail->kind == MAIL_REQUEST_VOTE && role_hears_leader(raft, role, now_ns);
        enum term_verdict term = check_term(raft, &mail->as.message, hears_leader);
        if (term != TERM_CURRENT)
            return term == TERM_NEWER ? INPUT_NEWER_TERM : INPUT_STALE_TERM;
    }
    switch ((int)mail->kind) {
    case MAIL_APPEND_ENTRIES:
        return INPUT_APPEND_ENTRIES;
    case MAIL_APPEND_ENTRIES_REPLY:
        return INPUT_APPEND_REPLY;
    case MAIL_INSTALL_SNAPSHOT:
        return INPUT_INSTALL_SNAPSHOT;
    case MAIL_REQUEST_VOTE:
        return INPUT_REQUEST_VOTE;
    case MAIL_REQUEST_VOTE_REPLY:
    case MAIL_PRE_VOTE_REPLY:
        return INPUT_VOTE_REPLY;
    case MAIL_COMMANDS:
        return INPUT_COMMANDS;
    default: /* extensions_handle names every kind, so the compiler reports a new one there */
        return INPUT_EXTENSION;
    }
}
