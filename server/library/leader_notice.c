/* leader_notice.c - see leader_notice.h. */
#include "server/library/leader_notice.h"

void leader_notice_init(struct leader_notice *notice, struct listeners *listeners, server_id self)
{
    *notice = (struct leader_notice){.listeners = listeners, .self = self};
    mutex_init(&notice->lock);
}

void leader_notice_deinit(struct leader_notice *notice)
{
    mutex_deinit(&notice->lock);
}

void leader_notice_tell(struct leader_notice *notice, const struct mailraft_event *event)
{
    if (event->kind != MAILRAFT_EVENT_STATE && event->kind != MAILRAFT_EVENT_LEADER) {
        listeners_tell(notice->listeners, event);
        return;
    }
    struct mailraft_event told = *event;
    mutex_lock(&notice->lock);
    if (event->kind == MAILRAFT_EVENT_STATE) {
        told.before = notice->hides_state ? MAILRAFT_STATE_FOLLOWER : event->before;
        notice->hides_state = false;
        notice->leads = event->now == MAILRAFT_STATE_LEADER;
        notice->term = event->term;
    } else {
        told.before = notice->hides_leader ? SERVER_NONE : event->before;
        notice->hides_leader = false;
    }
    if (told.before != told.now)
        listeners_tell(notice->listeners, &told);
    mutex_unlock(&notice->lock);
}

static void announce(struct leader_notice *notice, bool leads) REQUIRES(notice->lock)
{
    struct mailraft_event event = {.size = sizeof(event),
                                   .kind = MAILRAFT_EVENT_STATE,
                                   .term = notice->term,
                                   .before =
                                       leads ? MAILRAFT_STATE_FOLLOWER : MAILRAFT_STATE_LEADER,
                                   .now = leads ? MAILRAFT_STATE_LEADER : MAILRAFT_STATE_FOLLOWER};
    listeners_tell(notice->listeners, &event);
    event.kind = MAILRAFT_EVENT_LEADER;
    event.before = leads ? SERVER_NONE : notice->self;
    event.now = leads ? notice->self : SERVER_NONE;
    listeners_tell(notice->listeners, &event);
    notice->hides_state = notice->hides_leader = !leads;
}

/* A stall of the log writer does not count: the server thread then runs, and reports by itself. */
static bool is_stuck(const struct liveness *liveness, u64 now_ns)
{
    u64 began_ns = atomic_load(&liveness->round_ns);
    if (began_ns == 0)
        began_ns = atomic_load(&liveness->disk_ns);
    return liveness_stalled_ns(liveness) != 0 && began_ns != 0 &&
           now_ns >= began_ns + atomic_load(&liveness->election_ns_min);
}

void leader_notice_look(struct leader_notice *notice, const struct liveness *liveness, u64 now_ns)
{
    bool stuck = is_stuck(liveness, now_ns);
    mutex_lock(&notice->lock);
    if (stuck)
        notice->stuck_ns = now_ns;
    /* A stall that has not yet lasted long enough to count may have begun since. */
    u64 round_ns = atomic_load(&liveness->round_ns);
    u64 running_ns = round_ns != 0 ? round_ns : now_ns;
    if (stuck && notice->leads && !notice->hides_state)
        announce(notice, false);
    else if (notice->hides_state &&
             running_ns > notice->stuck_ns + atomic_load(&liveness->election_ns_max))
        announce(notice, true);
    mutex_unlock(&notice->lock);
}

bool leader_notice_hides(struct leader_notice *notice)
{
    mutex_lock(&notice->lock);
    bool hides = notice->hides_state;
    mutex_unlock(&notice->lock);
    return hides;
}
