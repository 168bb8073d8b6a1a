/* speak.c - actions, and contract 4: "a message waits only for what it promises".
 *
 * Each store that is asked for has a number. A message carries the number of the newest store at
 * the end of the call that wrote it, and may leave when that store is synced: whatever it promises
 * was in one of the stores up to there. After ON_WRITING it leaves at once, and promises only what
 * is durable. */
#include "server/rules/acknowledge.h"
#include "server/rules/votes.h"
#include "server/step/inside.h"

struct step_action *step_do(struct step *step, enum step_action_kind kind)
{
    return step_actions_add(step->actions, kind);
}

/* ---- messages ---- */

void step_speak_early(struct step *step)
{
    struct outbox_item *item;
    while (!step->raft->metadata_unsaved && (item = outbox_take_early(&step->outbox)) != NULL)
        step_do(step, DO_SEND)->as.send.staged = item;
}

static void hold(struct step *step, struct outbox_item *item, u64 store)
{
    item->store = store;
    if (step->held == NULL)
        step->held = item;
    else
        step->last_held->next = item;
    step->last_held = item;
}

/* The messages that are about to leave promise only what is durable. */
static void limit_to_durable(struct step *step)
{
    struct message more;
    struct outbox_item *item = step->held;
    for (; item != NULL && item->store <= step->stores.synced; item = item->next)
        acknowledge_limit(step->raft, &item->message);
    if (item == NULL && acknowledge_more(step->raft, &more)) {
        outbox_put(&step->outbox, &more);
        hold(step, outbox_take(&step->outbox), step->stores.synced);
    }
}

void step_speak(struct step *step)
{
    struct outbox_item *item;
    step_speak_early(step);
    while ((item = outbox_take(&step->outbox)) != NULL)
        hold(step, item, step->stores.asked);
    limit_to_durable(step);
    while ((item = step->held) != NULL && item->store <= step->stores.synced) {
        step->held = item->next;
        item->next = NULL;
        step_do(step, DO_SEND)->as.send.staged = item;
    }
}

void step_stop_waiting(struct step *step)
{
    if (step->raft->metadata_unsaved)
        return;
    for (struct outbox_item *item = step->held; item != NULL; item = item->next)
        item->store = step->stores.synced;
}

bool step_answer_vote(struct step *step, const struct message *request)
{
    struct election_news news;
    const struct role role = step_role(step);
    bool hears_leader = role_hears_leader(step->raft, &role, step->now_ns);
    bool given = votes_answer(step->raft, request, hears_leader, &step->outbox, &news);
    step_do(step, DO_TELL_ELECTION)->as.news = news;
    return given;
}

/* ---- stores ---- */

static void store_state(struct step *step)
{
    struct step_stores *stores = &step->stores;
    const struct raft *raft = step->raft;
    if (!raft->metadata_unsaved ||
        (raft->current_term == stores->asked_term && raft->voted_for == stores->asked_vote))
        return;
    stores->state = ++stores->asked;
    stores->asked_term = raft->current_term;
    stores->asked_vote = raft->voted_for;
    struct step_action *action = step_do(step, DO_STATE_STORE);
    action->as.state_store =
        (struct step_state_store){stores->asked, raft->current_term, raft->voted_for};
}

static void store_log(struct step *step)
{
    struct step_stores *stores = &step->stores;
    struct log *log = &step->raft->log;
    u64 first = log->unsaved_index;
    if (first > log->last_index)
        return;
    stores->asked++;
    if (first < stores->next_index) {
        stores->rewrite = stores->asked;
        stores->rewrite_first = u64_min(stores->rewrite_first, first);
    }
    stores->next_index = log->last_index + 1;
    step->room.bytes -= u64_min(step->room.bytes, log_bytes(log, first, log->last_index));
    log_handed_over(log);
    struct step_action *action = step_do(step, DO_LOG_STORE);
    action->as.log_store = (struct step_log_store){stores->asked, first, log_last(log)};
}

/* What the disk once lost has come again. */
static void forget_loss(struct step *step)
{
    if (!raft_is_repaired(step->raft))
        return;
    step->raft->acked_through = (struct entry_id){0, 0};
    (void)step_do(step, DO_FORGET_LOSS);
}

/* Term and vote come first: no entry of a term reaches the disk before the term. A server that
 * ended when all that was lost had come again, and was not yet forgotten, forgets it with the first
 * event of its next life. */
void step_store(struct step *step)
{
    store_state(step);
    store_log(step);
    forget_loss(step);
}

void step_persisted(struct step *step, const struct step_persisted *persisted)
{
    struct step_stores *stores = &step->stores;
    struct raft *raft = step->raft;
    ASSERT(persisted->store <= stores->asked && persisted->store >= stores->synced);
    stores->synced = persisted->store;
    if (persisted->store >= stores->state)
        raft->metadata_unsaved = false;
    if (persisted->store >= stores->rewrite)
        stores->rewrite_first = UINT64_MAX;
    /* What a later store, not yet synced, replaces is not counted, though it may be there. */
    u64 index = u64_min(persisted->last.index, stores->rewrite_first - 1);
    if (index > raft->log.durable_index)
        log_synced(&raft->log, index);
}

void step_install(struct step *step, const struct snapshot_point *point)
{
    struct step_stores *stores = &step->stores;
    /* A leader knows every entry that is committed: it needs nobody's snapshot. */
    enum installed installed =
        step->state == RAFT_LEADER ? INSTALLED_OLD : install_swap_state(step->raft, point);
    if (installed == INSTALLED_RESETS_LOG) {
        /* What was asked for before is not in the log any more, and so is not counted. */
        stores->next_index = point->name.last.index + 1;
        stores->rewrite_first = UINT64_MAX;
    }
    step->commit_told = u64_max(step->commit_told, step->raft->commit_index);
    step_do(step, DO_INSTALL)->as.install = (struct step_install){installed, point};
}

void step_commit(struct step *step)
{
    struct raft *raft = step->raft;
    if (step->state == RAFT_LEADER)
        (void)commit_advance(raft, step->leadership);
    if (raft->commit_index <= step->commit_told)
        return;
    RULE("[All Servers 1, §5.3]");
    step->commit_told = raft->commit_index;
    step_do(step, DO_APPLY)->as.index = step->commit_told;
}
