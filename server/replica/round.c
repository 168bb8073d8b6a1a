/* round.c - see round.h. */
#include "server/replica/round.h"
#include "server/replica/reporting/news.h"

#include "common/clock.h"
#include "server/replica/commands/evict.h"
#include "server/replica/commands/logged_reads.h"
#include "server/replica/elections.h"
#include "server/replica/reporting/events.h"
#include "server/replica/reporting/loop_time.h"

static struct loop_time_clocks clocks_at(const struct server *server, u64 now_ns)
{
    return (struct loop_time_clocks){
        .now_ns = now_ns,
        .waited_ns = storage_timing(server->storage)->waited_ns,
        .thread = thread_self(),
        .thread_ns = clock_thread_ns,
    };
}

/* For as long as a round lasts, whatever makes it long, this thread answers nobody. */
static void tell_busy(struct server *server, bool begins)
{
    if (server->transport != NULL && server->transport->ops->busy != NULL)
        server->transport->ops->busy(server->transport, begins);
}

static void begin_round_at(struct server *server, u64 now_ns)
{
    struct loop_time_clocks clocks = clocks_at(server, now_ns);
    if (server->loop_time.began_ns == 0)
        tell_busy(server, true);
    loop_time_begin(&server->loop_time, &clocks);
    server->raft.date_ms = clock_wall_ns() / NS_PER_MS;
    /* Read second, so that a preemption between the readings cannot make raft_date_ms run ahead. */
    server->raft.date_ns = clock_monotonic_ns();
    server->raft.follows_commits =
        atomic_load_explicit(&server->liveness.has_waiters, memory_order_relaxed);
    server->raft.priorities.is_stopping =
        atomic_load_explicit(&server->liveness.is_stopping, memory_order_relaxed);
    server->raft.priorities.is_unhealthy =
        server->observed.log_deleted || server->corruption.streak > 0;
    liveness_begin_round(&server->liveness, server->loop_time.began_ns);
}

u64 server_begin_round(struct server *server)
{
    u64 now_ns = clock_monotonic_ns();
    begin_round_at(server, now_ns);
    return now_ns;
}

void server_pause_round(struct server *server)
{
    events_note_changes(&server->events);
    struct loop_time_clocks clocks = clocks_at(server, clock_monotonic_ns());
    loop_time_pause(&server->loop_time, &clocks);
}

void server_end_round(struct server *server)
{
    events_note_changes(&server->events);
    struct loop_time_clocks clocks = clocks_at(server, clock_monotonic_ns());
    tell_busy(server, false);
    loop_time_end(&server->loop_time, &clocks);
    atomic_store_explicit(&server->liveness.logs_reads, logged_reads_are_allowed(server),
                          memory_order_relaxed);
    liveness_end_round(&server->liveness);
}

u64 server_collect(struct server *server, u64 deadline_ns, u64 *now_ns)
{
    server_end_round(server);
    if (server_has_work_left(server))
        deadline_ns = 0;
    u64 before_ns = server->mailbox.emptied_ns;
    u64 heard_ns =
        mailbox_collect(&server->mailbox, &server->pile, server->raft.round_bytes_max, deadline_ns);
    /* Emptying the box has read the clock; with mail left from before it was not emptied. */
    u64 emptied_ns = server->mailbox.emptied_ns;
    *now_ns = emptied_ns != before_ns ? emptied_ns : clock_monotonic_ns();
    begin_round_at(server, *now_ns);
    return heard_ns;
}

/* Each write has its place in this server's stream from here on, wherever it waits and goes. */
static void number_commands(struct server *server, struct command_list *commands)
{
    for (struct command *command = commands->first; command != NULL; command = command->next) {
        if (command_goes_once(command))
            server->write_serial++;
        command->serial = server->write_serial;
        command->arrival = ++server->arrivals;
    }
}

void server_open_mail(struct server *server, struct mail *mail)
{
    if (mail_is_message(mail) && !mail->opened) {
        events_received(&server->events, &mail->as.message);
        elections_log_message(server, &mail->as.message);
        evict_exchange_hits(server, &mail->as.message);
    }
    if (mail->kind == MAIL_COMMANDS && !mail->opened)
        number_commands(server, &mail->as.commands);
    if (mail->kind == MAIL_DISCONNECTED && !mail->opened) {
        events_disconnected(&server->events, mail->as.peer);
        server->recent.disconnected = mail->as.peer;
        server->recent.disconnected_ns = clock_monotonic_ns();
    }
    if (!mail->opened)
        news_open_mail(server, mail);
    mail->opened = true;
}

struct mail *server_next_mail(struct server *server)
{
    if (server->in_hand != NULL)
        mail_destroy(server->in_hand);
    server->in_hand = mail_pile_take(&server->pile);
    if (server->in_hand != NULL)
        server_open_mail(server, server->in_hand);
    return server->in_hand;
}

void server_put_back(struct server *server)
{
    mail_pile_put_back(&server->pile, server->in_hand);
    server->in_hand = NULL;
}
