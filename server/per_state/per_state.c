/* per_state.c - runs one loop after another, and holds the few steps that the loops share. */
#include "server/per_state/per_state.h"

#include "server/replica/commands/follow.h"
#include "server/replica/commands/hold.h"

static struct next_state run_loop(struct server *server, struct next_state current)
{
    switch (current.state) {
    case RAFT_FOLLOWER:
        return follower_run(server, current.deadline_ns);
    case RAFT_CANDIDATE:
        return candidate_run(server, current.campaign);
    case RAFT_LEADER:
        return leader_run(server);
    case RAFT_STOPPED:
        break;
    }
    UNREACHABLE();
}

void per_state_advance(struct server *server, struct next_state *next)
{
    enum raft_state left = next->state;
    *next = run_loop(server, *next);
    if (left == RAFT_FOLLOWER)
        follow_end(server, next->state, clock_monotonic_ns());
    if (next->state == RAFT_STOPPED)
        return;
    server_enter(server, next->state, next->why);
    /* A former leader owes its clients replies, and without mail the follower would wait first. */
    if (left == RAFT_LEADER && mail_pile_is_empty(&server->pile) && !server_flush(server, NULL))
        *next = DISK_FAILED;
}

static void run(struct server *server)
{
    struct next_state next = {.state = RAFT_FOLLOWER}; /* §5.2: servers start as followers */
    while (next.state != RAFT_STOPPED)
        per_state_advance(server, &next);
    server_enter(server, RAFT_STOPPED,
                 server->failure.code == ERROR_NONE ? STOP_REQUESTED.why : "an error");
}

const struct design per_state_design = {.run = run};

/* ---- one pass of a loop ---- */

struct round round_collect(struct server *server, const struct role *role)
{
    /* Mail left by the previous state may name a leader, so no command times out before it is read.
     */
    bool has_old_mail = !mail_pile_is_empty(&server->pile);
    u64 wake_ns = server_wake_ns(server, role);
    struct round round;
    round.heard_ns = server_collect(server, wake_ns, &round.now_ns);
    round.has_mail = !mail_pile_is_empty(&server->pile);
    round.is_due = !has_old_mail && round.heard_ns >= wake_ns;
    return round;
}

struct mail *round_next_mail(struct server *server, const struct role *role, u64 now_ns)
{
    struct mail *mail = server_next_mail(server);
    if (mail != NULL)
        extensions_observe(server, role, mail, now_ns);
    return mail;
}

void round_end(struct server *server, const struct round *round, u64 *deadline_ns)
{
    if (round->is_due)
        (void)hold_expire(server, round->heard_ns);
    elections_take_settings(server, deadline_ns, round->now_ns);
}
