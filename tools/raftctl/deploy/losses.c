/* losses.c - which acknowledged writes a state may lack; see restoration_plan.h.
 *
 * An acknowledged write is in the logs of a majority, and the most up-to-date log of any majority
 * has every such write [§5.4.1]. So a state lacks none if it is as up to date as a majority. */
#include <inttypes.h>

#include "server/settings/overrides.h"
#include "tools/raftctl/deploy/restoration_plan.h"

static bool is_later(struct entry_id one, struct entry_id other)
{
    return one.term != other.term ? one.term > other.term : one.index > other.index;
}

static bool has_joined(const struct task *task)
{
    return task->log.is_read && !task->log.is_blank;
}

bool losses_log_contradicts(const struct log_end *log, const struct snapshot_head *head)
{
    if (!is_later(log->last, head->last)) /* a later leader has replaced its last entries */
        return false;
    return log->last.index < head->last.index ||
           (log->term_at != 0 &&
            (log->term_at != head->last.term || log->time_at_ns != head->time_ns));
}

u64 losses_common_incarnation(const struct survey *survey)
{
    u64 common = 0;
    u32 most = 0;
    FOR_TASKS (task, survey) {
        u32 count = 0;
        FOR_TASKS (other, survey)
            count += has_joined(other) && other->log.incarnation == task->log.incarnation;
        if (count > most) {
            most = count;
            common = task->log.incarnation;
        }
    }
    return common;
}

const struct task *losses_next_source(const struct survey *survey, const struct saved_state *state,
                                      u64 incarnation, const bool *was_tried)
{
    const struct task *best = NULL;
    FOR_TASKS (task, survey) {
        if (has_joined(task) && task->log.incarnation == incarnation && !task->log.has_diverged &&
            !was_tried[task - survey->tasks] &&
            (!state->exists || is_later(task->log.last, state->head.last)) &&
            (best == NULL || is_later(task->log.last, best->log.last)))
            best = task;
    }
    return best;
}

static bool is_contained(const struct task *task, const struct saved_state *state)
{
    return has_joined(task) && task->log.incarnation == state->head.configuration.incarnation &&
           !is_later(task->log.last, state->head.last);
}

static bool contains_majority(const struct survey *survey, const struct saved_state *state)
{
    const struct configuration *members = &state->head.configuration;
    u32 voters = 0;
    u32 contained = 0;
    for (u32 i = 0; i < members->count; i++) {
        server_id id = members->members[i].id;
        bool counts = false;
        FOR_TASKS (task, survey)
            counts |= task->node.id == id && task->log.is_complete && is_contained(task, state);
        voters += configuration_is_voter(members, id);
        contained += configuration_is_voter(members, id) && counts;
    }
    return 2 * contained > voters;
}

static void describe_log(const struct task *task, const struct saved_state *state,
                         struct buffer *to)
{
    buffer_append_format(to, "  %s (%s) ", task->node.bundle, task->node.host.text);
    if (!task->log.is_read)
        buffer_append_string(to, "has a log that cannot be read.\n");
    else if (!state->exists)
        buffer_append_string(to, "cannot give its state.\n");
    else if (task->log.incarnation != state->head.configuration.incarnation)
        buffer_append_format(to, "has %" PRIu64 " entries of another cluster than that state's.\n",
                             task->log.last.index);
    else
        buffer_append_format(to,
                             "has a log through entry %" PRIu64 ", which is corrupt, has diverged, "
                             "or contradicts the archive.\n",
                             task->log.last.index);
}

void losses_describe(const struct survey *survey, const struct saved_state *state,
                     enum harm promise, struct buffer *to)
{
    size_t start = to->size;
    if (promise == HARM_LATER_WRITES || contains_majority(survey, state))
        return;
    FOR_TASKS (task, survey) {
        if (restoration_has_old_data(survey, task, "") && !task->log.is_blank &&
            !is_contained(task, state))
            describe_log(task, state, to);
    }
    if (to->size == start && promise == HARM_DOWNTIME)
        buffer_append_string(to, "  Only a minority of the voters has a complete log.\n");
    (void)overrides_text(to);
}
