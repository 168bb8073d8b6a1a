/* step.c - see step.h: one call, from the event to the list of actions.
 *
 * First the term, then what the state makes of the event, and at the end what every event may have
 * led to: something to apply or to store, messages that wait for nothing, another alarm. */
#include "server/rules/identity/peer_identity.h"
#include "server/rules/placement/reach.h"
#include "server/rules/term.h"
#include "server/step/inside.h"

void step_init(struct step *step, struct raft *raft, struct leadership *leadership,
               struct transfer *transfer, u64 seed)
{
    *step = (struct step){.raft = raft,
                          .leadership = leadership,
                          .transfer = transfer,
                          .state = RAFT_FOLLOWER,
                          .commit_told = raft->commit_index};
    rng_init(&step->rng, seed);
    step->stores.asked_term = raft->current_term;
    step->stores.asked_vote = raft->voted_for;
    step->stores.next_index = raft->log.last_index + 1;
    step->stores.rewrite_first = UINT64_MAX;
}

void step_deinit(struct step *step)
{
    outbox_deinit(&step->outbox);
    struct outbox_item *staged;
    while ((staged = step->held) != NULL) {
        step->held = staged->next;
        outbox_item_destroy(staged);
    }
}

u64 step_begin(struct step *step, u64 now_ns)
{
    step->now_ns = now_ns;
    step->deadline_ns = election_follower_deadline_ns(step->raft, &step->rng, now_ns);
    step->alarm_ns = step->deadline_ns;
    return step->alarm_ns;
}

/* Returns whether the message is to be handled, in the state that the server is in then. */
static bool check_term_or_refuse(struct step *step, const struct message *message)
{
    struct raft *raft = step->raft;
    const struct role role = step_role(step);
    role_note_sender(raft, &role, message, step->now_ns);
    switch (check_term(raft, message, role_hears_leader(raft, &role, step->now_ns))) {
    case TERM_NEWER: /* [All Servers 2, §5.1] */
        adopt_term(raft, message->term);
        step_become(step, keep_timer(&role, to_follower("a newer term has begun")));
        return true;
    case TERM_STALE: /* [AppendEntries 1, §5.1] [RequestVote 1, §5.1] */
    case TERM_IGNORE:
        term_refuse(raft, message, &step->outbox);
        return false;
    case TERM_CURRENT:
        return true;
    }
    UNREACHABLE();
}

static void step_in_state(struct step *step, const struct step_event *event)
{
    switch (step->state) {
    case RAFT_FOLLOWER:
        follower_step(step, event);
        return;
    case RAFT_CANDIDATE:
        candidate_step(step, event);
        return;
    case RAFT_LEADER:
        leader_step(step, event);
        return;
    case RAFT_STOPPED:
        return;
    }
}

/* §7: the log forgets what a snapshot stands for, and nobody is about to be sent. */
static void compact(struct step *step, const struct step_batch_end *end)
{
    u64 index = compaction_index(step->raft, step->state == RAFT_LEADER ? step->leadership : NULL,
                                 &end->compaction, end->log_bytes, step->now_ns);
    if (index == 0)
        return;
    log_compact(&step->raft->log, index);
    step_do(step, DO_COMPACT)->as.index = index;
}

static u64 next_deadline_ns(const struct step *step)
{
    if (step->state != RAFT_LEADER)
        return step->deadline_ns;
    return serve_next_ns(step->raft, step->leadership, step->transfer);
}

static void set_alarm(struct step *step)
{
    u64 at_ns = u64_min(next_deadline_ns(step), trust_next_report_ns(step->raft));
    if (at_ns == step->alarm_ns)
        return;
    step->alarm_ns = at_ns;
    step_do(step, DO_ALARM)->as.at_ns = at_ns;
}

void step(struct step *step, const struct step_event *event, struct step_actions *actions)
{
    ASSERT(step->actions == NULL);
    if (step->state == RAFT_STOPPED)
        return;
    step->actions = actions;
    step->now_ns = event->now_ns;
    if (step->state == RAFT_LEADER)
        leadership_note_poll(step->raft, step->leadership, step->now_ns);
    bool handled =
        !step_event_is_message(event->kind) || check_term_or_refuse(step, event->as.message);
    if (handled && !step_extension(step, event))
        step_in_state(step, event);
    if (step->state != RAFT_STOPPED) {
        step_commit(step);
        if (event->kind == ON_BATCH_END)
            compact(step, &event->as.batch_end);
        step_settle_trust(step);
        if (event->kind == ON_BATCH_END) {
            identity_report(step->raft, step->now_ns, &step->outbox);
            reach_probe(step->raft, &step->outbox);
        }
        step_store(step);
        step_speak(step);
        set_alarm(step);
    }
    step->actions = NULL;
}
