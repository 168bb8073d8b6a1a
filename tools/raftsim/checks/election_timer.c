/* election_timer.c - see election_timer.h. */
#include "tools/raftsim/checks/election_timer.h"

#include "tools/raftsim/checks/checks_see.h"

void election_timer_note_mail(struct election_timer *timer, const struct mail *mail)
{
    timer->mail_count++;
    timer->kind = mail->kind;
    timer->from = mail_is_message(mail) ? mail->as.message.from : SERVER_NONE;
    timer->message_term = mail_is_message(mail) ? mail->as.message.term : 0;
}

static bool mail_allows_restart(const struct election_timer *timer, const struct raft *raft)
{
    if (timer->mail_count != 1)
        return timer->mail_count > 1;
    bool is_current = timer->message_term == raft->current_term;
    if (timer->kind == MAIL_APPEND_ENTRIES || timer->kind == MAIL_INSTALL_SNAPSHOT)
        return is_current;
    if (timer->kind == MAIL_REQUEST_VOTE)
        return is_current && raft->voted_for == timer->from;
    return timer->kind == MAIL_ELECTION_TIMEOUT;
}

static bool may_restart(const struct election_timer *timer, const struct sim_server *server)
{
    const struct raft *raft = &server->server->raft;
    u64 now_ns = skewed_clock_local_ns(&server->clock, server->cluster->world.now_ns);
    bool has_withdrawn = timer->was_candidate && server->server->state == RAFT_FOLLOWER &&
                         raft->current_term == timer->term;
    return timer->process != server->incarnation || now_ns >= timer->deadline_ns ||
           raft->elections != timer->elections || timer->became_candidate || has_withdrawn ||
           mail_allows_restart(timer, raft);
}

/* In the dispatch design, a reader can hold mail for which no round has begun yet. */
static bool has_busy_reader(const struct sim_server *server)
{
    for (server_id source = 0; source <= server->cluster->count; source++) {
        if (server->readers[source].coroutine != NULL && !server->readers[source].idle)
            return true;
    }
    return false;
}

void election_timer_check(struct election_timer *timer, const struct sim_server *server)
{
    if (has_busy_reader(server))
        return;
    const struct server *replica = server->server;
    bool has_timer = replica->state == RAFT_FOLLOWER || replica->state == RAFT_CANDIDATE;
    u64 deadline_ns = has_timer ? replica->shown_deadline_ns : 0;
    if (deadline_ns > timer->deadline_ns && !may_restart(timer, server))
        cluster_fail(server->cluster, "no needless timer restart", cluster_set_of(server->id),
                     "server %u postponed its election timeout by " U64
                     " us, but has not heard its leader, granted a vote or begun an election",
                     server->id, (deadline_ns - timer->deadline_ns) / NS_PER_US);
    *timer = (struct election_timer){.deadline_ns = deadline_ns,
                                     .process = server->incarnation,
                                     .term = replica->raft.current_term,
                                     .elections = replica->raft.elections,
                                     .was_candidate = replica->state == RAFT_CANDIDATE};
}
