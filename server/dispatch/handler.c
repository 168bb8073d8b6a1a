/* handler.c - Figure 2, message by message: first the term, then the kind, then the state.
 *
 * The rules that no message triggers are in other files. timers.c has [Followers 2, §5.2] and
 * [Candidates 4, §5.2]; transitions.c has [Candidates 1-2, §5.2]; flush.c has [Leaders 1, §5.2],
 * [Leaders 4, §5.3, §5.4.2] and [All Servers 1, §5.3]. */
#include "server/dispatch/dispatch.h"
#include "server/mail/input.h"
#include "server/replica/commands/follow.h"
#include "server/replica/commands/hold.h"
#include "server/replica/commands/lead.h"
#include "server/replica/elections.h"
#include "server/replica/persist.h"
#include "server/replica/snapshots/install.h"
#include "server/rules/term.h"

/* AppendEntries or InstallSnapshot of the current term: the sender is its leader. */
static void take_from_leader(struct dispatch *dispatch, const struct message *request)
{
    struct server *server = dispatch->server;
    struct raft *raft = &server->raft;
    u64 now_ns = dispatch->now_ns;
    if (server->state == RAFT_CANDIDATE) /* [Candidates 3, §5.2] */
        dispatch_become(dispatch, to_follower("there is a leader"));

    struct message reply;
    const char *why;
    bool is_valid = false;
    if (server->state == RAFT_LEADER)
        why = "a second leader of the same term";
    else if (request->kind == MESSAGE_INSTALL_SNAPSHOT) /* §7 */
        is_valid = server_take_piece(server, request, now_ns, &why);
    else /* [AppendEntries 2-5, §5.3] */
        is_valid = append_entries(raft, request, server_room(server), now_ns, &reply, &why);
    if (!is_valid) {
        dispatch_become(dispatch, protocol_violation(server, request->from, why));
        return;
    }
    if (request->kind == MESSAGE_APPEND_ENTRIES)
        outbox_put(&server->outbox, &reply);
    dispatch->deadline_ns = election_timeout_ns(raft, &server->rng, now_ns);
}

void dispatch_handle(struct dispatch *dispatch, struct mail *mail)
{
    struct server *server = dispatch->server;
    struct raft *raft = &server->raft;
    const struct message *message = &mail->as.message;
    u64 now_ns = dispatch->now_ns;
    struct role role = dispatch_role(dispatch);
    extensions_observe(server, &role, mail, now_ns);
    enum input input = input_of(raft, &role, mail, now_ns);
    if (input == INPUT_NEWER_TERM) { /* [All Servers 2, §5.1] */
        adopt_term(raft, message->term);
        dispatch_become(dispatch, keep_timer(&role, to_follower("a newer term has begun")));
        role = dispatch_role(dispatch);
        input = input_of(raft, &role, mail, now_ns);
    }

    /* [Followers 1, §5.2] Respond to RPCs from candidates and leaders. */
    switch (input) {
    case INPUT_NEWER_TERM: /* handled above */
        break;
    case INPUT_STALE_TERM: /* [AppendEntries 1, §5.1] [RequestVote 1, §5.1] */
        term_refuse(raft, message, &server->outbox);
        break;
    case INPUT_APPEND_ENTRIES:
    case INPUT_INSTALL_SNAPSHOT:
        take_from_leader(dispatch, message);
        break;
    case INPUT_APPEND_REPLY: /* [Leaders 3, §5.3] */
        if (server->state == RAFT_LEADER)
            lead_take_append_reply(server, &dispatch->lead, message, now_ns);
        break;
    case INPUT_REQUEST_VOTE: /* [RequestVote 2, §5.2, §5.4] */
        if (elections_answer(server, message, role_hears_leader(raft, &role, now_ns)) &&
            server->state == RAFT_FOLLOWER)
            dispatch->deadline_ns = election_timeout_ns(raft, &server->rng, now_ns);
        break;
    case INPUT_VOTE_REPLY:
        if (server->state == RAFT_CANDIDATE)
            elections_count(server, &dispatch->election, message);
        break;
    case INPUT_COMMANDS:
        if (server->state == RAFT_LEADER) /* [Leaders 2, §5.3] */
            lead_take_commands(server, &dispatch->lead, &mail->as.commands, now_ns);
        else if (server->state == RAFT_FOLLOWER)
            follow_take_commands(server, &mail->as.commands);
        else
            hold_commands(server, &mail->as.commands);
        break;
    case INPUT_EXTENSION:
        dispatch_become(dispatch, extensions_handle(server, &role, mail, now_ns));
        break;
    }
}
