/* elections.c - see elections.h. */
#include "server/replica/elections.h"

#include <inttypes.h>

#include "common/clock.h"
#include "server/replica/identity.h"
#include "server/rules/identity/peer_identity.h"
#include "server/rules/reason_text.h"
#include "server/rules/votes.h"

enum { ELECTION_NEWS_SIZE = 256 };

/* For who asks later why it voted so. */
static void note_vote(struct votes_given *given, const struct election_news *news)
{
    struct vote_given *row = given->to;
    struct vote_given *oldest = given->to;
    while (row < given->to + given->count && row->news.peer != news->peer) {
        if (row->time_ns < oldest->time_ns)
            oldest = row;
        row++;
    }
    if (row == given->to + ARRAY_LENGTH(given->to))
        row = oldest;
    else if (row == given->to + given->count)
        given->count++;
    *row = (struct vote_given){*news, clock_monotonic_ns()};
}

void elections_tell(struct server *server, const struct election_news *news)
{
    char text[ELECTION_NEWS_SIZE];
    if (news->probe)
        return;
    if (news->kind == NEWS_VOTE_GIVEN) {
        note_vote(&server->votes_given, news);
        events_voted(&server->events, news);
    }
    if (news->kind == NEWS_TIMEOUT)
        server->unlogged_timeout_ns = 0;
    if (atomic_load_explicit(&server->world.report->level, memory_order_relaxed) < REPORT_DEBUG)
        return;
    struct election_news shown = *news;
    if (news->kind == NEWS_VOTE_GIVEN)
        shown.why = reason_text(news->why);
    election_tell(&shown, text, sizeof(text));
    report_say_own(server->world.report, REPORT_DEBUG, "server", text);
}

void elections_log_message(struct server *server, const struct message *message)
{
    enum message_kind kind = message->kind;
    bool is_reply = kind == MESSAGE_PRE_VOTE_REPLY || kind == MESSAGE_REQUEST_VOTE_REPLY;
    if (!is_reply && kind != MESSAGE_PRE_VOTE && kind != MESSAGE_REQUEST_VOTE)
        return;
    bool sent = message->from == server->raft.self;
    const char *what = !is_reply ? "request" : message->as.vote_reply.granted ? "yes" : "no";
    REPORT(server->world.report, REPORT_DEBUG, "server",
           "%s server %" PRIu32 ": %s %s, term %" PRIu64, sent ? "sent to" : "received from",
           sent ? message->to : message->from, message_kind_word(kind), what, message->term);
}

bool elections_answer(struct server *server, const struct message *request, bool hears_leader)
{
    struct election_news news;
    bool given = votes_answer(&server->raft, request, hears_leader, &server->outbox, &news);
    elections_tell(server, &news);
    return given;
}

void elections_count(struct server *server, struct election *election, const struct message *reply)
{
    struct election_news news;
    if (votes_count(&server->raft, election, reply, &news))
        elections_tell(server, &news);
}

static u64 tell_timer(struct server *server, u64 now_ns, u64 deadline_ns)
{
    struct election_news news = {.kind = NEWS_TIMEOUT, .timeout_ns = deadline_ns - now_ns};
    elections_tell(server, &news);
    server->shown_deadline_ns = deadline_ns;
    return deadline_ns;
}

void elections_note_timer(struct server *server, u64 deadline_ns, u64 now_ns)
{
    if (deadline_ns == server->shown_deadline_ns)
        return;
    server->shown_deadline_ns = deadline_ns;
    if (deadline_ns < now_ns)
        return;
    if (server->raft.leader_heard_ns != 0)
        server->unlogged_timeout_ns = deadline_ns - now_ns;
    else
        (void)tell_timer(server, now_ns, deadline_ns);
}

u64 elections_follower_timer_ns(struct server *server, u64 kept_ns, u64 now_ns)
{
    u64 deadline_ns = election_first_deadline_ns(&server->raft, &server->rng, kept_ns, now_ns);
    return deadline_ns == kept_ns ? kept_ns : tell_timer(server, now_ns, deadline_ns);
}

u64 elections_candidate_timer_ns(struct server *server, u64 now_ns)
{
    return tell_timer(server, now_ns,
                      election_candidate_deadline_ns(&server->raft, &server->rng, now_ns));
}

void elections_take_settings(struct server *server, u64 *deadline_ns, u64 now_ns)
{
    if (server_take_change(server))
        *deadline_ns =
            u64_min(*deadline_ns, election_timeout_ns(&server->raft, &server->rng, now_ns));
    elections_note_timer(server, *deadline_ns, now_ns);
}

bool elections_time_is_up(struct server *server, bool may_campaign, u64 *deadline_ns, u64 heard_ns,
                          u64 now_ns)
{
    if (heard_ns < *deadline_ns)
        return false;
    if (may_campaign && !server->timers_held)
        return true;
    server->raft.timeouts_skipped += !server->timers_held;
    *deadline_ns = election_timeout_ns(&server->raft, &server->rng, now_ns);
    server->shown_deadline_ns = *deadline_ns;
    return false;
}
