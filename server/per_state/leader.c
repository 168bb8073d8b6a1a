/* leader.c - "Leaders" in Figure 2 (§5.3, §5.4).
 *
 * A leader appends its clients' commands, replicates them, and commits what a majority has stored.
 * Its data is nextIndex and matchIndex for each server, and the clients that wait for replies. */
#include "server/per_state/per_state.h"
#include "server/replica/commands/lead.h"

/* Returns false if the disk has failed. */
static bool replicate_and_commit(struct server *server, struct leader_pending *lead, u64 now_ns)
{
    do {
        lead_hand_over(server, lead, now_ns); /* thesis §3.10 */
        /* [Leaders 1, §5.2] Send heartbeats. [Leaders 3, §5.3] Send entries from nextIndex on. */
        lead_replicate(server, lead, now_ns);
        /* Persist. [Leaders 4, §5.3, §5.4.2] Commit. [All Servers 1, §5.3] Apply, and reply. */
        if (!server_flush(server, lead))
            return false;
    } while (lead_must_hand_over(server, lead, now_ns));
    return true;
}

static struct next_state leader_serve(struct server *server, struct leader_pending *lead,
                                      u64 now_ns)
{
    struct raft *raft = &server->raft;
    const struct role role = {RAFT_LEADER, .leadership = &lead->leadership};
    for (;;) {
        if (!replicate_and_commit(server, lead, now_ns))
            return DISK_FAILED;
        if (lead->transfer.over) /* §6: the new configuration excludes this server */
            return to_follower("it has no vote any more");

        struct round round = round_collect(server, &role);
        now_ns = round.now_ns;
        leadership_note_poll(raft, &lead->leadership, now_ns);
        lead_begin_pile(server, lead);
        for (struct mail *mail; (mail = round_next_mail(server, &role, now_ns)) != NULL;) {
            const struct message *message = &mail->as.message;
            struct next_state next;
            switch (input_of(raft, &role, mail, now_ns)) {
            case INPUT_NEWER_TERM: /* [All Servers 2, §5.1] */
                adopt_term(raft, message->term);
                server_put_back(server); /* the follower handles it */
                return to_follower("a newer term has begun");
            case INPUT_STALE_TERM:   /* [AppendEntries 1, §5.1] [RequestVote 1, §5.1] */
            case INPUT_REQUEST_VOTE: /* [RequestVote 2, §5.2] it has voted for itself */
                term_refuse(raft, message, &server->outbox);
                break;
            case INPUT_COMMANDS: /* [Leaders 2, §5.3] append them to the log */
                lead_take_commands(server, lead, &mail->as.commands, now_ns);
                break;
            case INPUT_APPEND_REPLY: /* [Leaders 3, §5.3] update nextIndex and matchIndex */
                lead_take_append_reply(server, lead, message, now_ns);
                break;
            case INPUT_APPEND_ENTRIES: /* Election Safety (Figure 3) rules this out */
            case INPUT_INSTALL_SNAPSHOT:
                return protocol_violation(server, message->from,
                                          "a second leader of the same term");
            case INPUT_VOTE_REPLY: /* more votes than were needed */
                break;
            case INPUT_EXTENSION:
                next = extensions_handle(server, &role, mail, now_ns);
                if (is_transition(next))
                    return next;
                break;
            }
        }

        /* Thesis §6.2: step down if no majority has replied for an election timeout. */
        if (round.heard_ns >= leadership_quorum_until_ns(raft, &lead->leadership)) {
            if (round.has_mail && !replicate_and_commit(server, lead, now_ns))
                return DISK_FAILED;
            return to_follower("no contact with a quorum");
        }
    }
}

struct next_state leader_run(struct server *server)
{
    struct leader_pending lead;
    u64 now_ns = clock_monotonic_ns();
    lead_begin(server, &lead, now_ns);
    struct next_state next = leader_serve(server, &lead, now_ns);
    lead_stop(server, &lead); /* clients that still wait are passed on to the next leader */
    return next;
}
