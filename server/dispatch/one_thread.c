/* one_thread.c - the same handler on one thread, behind the mailbox: `--design dispatch-mailbox`.
 *
 * This replaces dispatch.c, and needs no lock. It differs from the per-state design only in that it
 * switches on the message first, and from plain dispatch only in its threads. */
#include "common/clock.h"
#include "server/dispatch/dispatch.h"
#include "server/replica/commands/lead.h"
#include "server/replica/elections.h"
#include "server/replica/round.h"

static void serve_mailbox(struct server *server)
{
    struct dispatch dispatch = {.server = server};
    dispatch.deadline_ns = elections_follower_timer_ns(server, 0, clock_monotonic_ns());
    while (server->state != RAFT_STOPPED) {
        u64 term = server->raft.current_term;
        u64 wake_ns = dispatch_next_deadline_ns(&dispatch);
        u64 heard_ns = server_collect(server, wake_ns, &dispatch.now_ns);
        if (server->state == RAFT_LEADER) {
            leadership_note_poll(&server->raft, &dispatch.lead.leadership, dispatch.now_ns);
            lead_begin_pile(server, &dispatch.lead);
        }
        struct mail *mail;
        while (server->state != RAFT_STOPPED && (mail = server_next_mail(server)) != NULL)
            dispatch_handle(&dispatch, mail);
        /* The leader of a new term gets the waiting commands before any of them times out. */
        if (heard_ns >= wake_ns && server->raft.current_term == term)
            dispatch_timers(&dispatch, heard_ns);
        if (server->state != RAFT_STOPPED)
            dispatch_flush(&dispatch);
        elections_take_settings(server, &dispatch.deadline_ns, dispatch.now_ns);
    }
}

const struct design dispatch_mailbox_design = {.run = serve_mailbox};
