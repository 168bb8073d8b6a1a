/* journal.c - see journal.h. The format is that of cluster.conf. */
#include "tools/raftctl/deploy/journal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/config_edit.h"
#include "server/settings/overrides.h"

struct journal journal_of(const struct task *task)
{
    struct journal journal = {0};
    for (struct setting setting = {0}; setting_next(&task->records[RECORD_JOURNAL], &setting);) {
        const char *value = setting.line.count > 1 ? setting.line.words[1] : "";
        u64 number = strtoull(value, NULL, 10);
        if (setting_is(&setting, "command"))
            (void)snprintf(journal.command, sizeof(journal.command), "%s", value);
        else if (setting_is(&setting, "was-running"))
            journal.was_running = number != 0;
        else if (setting_is(&setting, "stamp") && strspn(value, "0123456789TZ") == STAMP_SIZE - 1)
            memcpy(journal.stamp, value, STAMP_SIZE - 1);
        else if (setting_is(&setting, "seed"))
            journal.seed = (server_id)number;
        else if (setting_is(&setting, "last-term"))
            journal.last.term = number;
        else if (setting_is(&setting, "last-index"))
            journal.last.index = number;
        else if (setting_is(&setting, "learner") && journal.learner_count < SERVERS_MAX)
            journal.learners[journal.learner_count++] = (server_id)number;
    }
    return journal;
}

void journal_write(const struct survey *survey, const struct journal *journal, struct buffer *to)
{
    buffer_append_string(to, "# raftctl deploy restore is unfinished.\ncommand ");
    config_quote(to, journal->command);
    buffer_append_format(to, "\nwas-running %d\n", journal->was_running);
    if (journal->stamp[0] != '\0')
        buffer_append_format(
            to, "stamp %s\nseed %u\nlast-term %" PRIu64 "\nlast-index %" PRIu64 "\n",
            journal->stamp, journal->seed, journal->last.term, journal->last.index);
    for (u32 i = 0; i < journal->learner_count; i++)
        buffer_append_format(to, "learner %u\n", journal->learners[i]);
    FOR_TASKS (task, survey) {
        if (task->standing != STANDING_CURRENT && task->is_connected)
            buffer_append_format(to, "server %u %s:0\n", task->node.id, task->node.host.bracketed);
    }
    (void)overrides_text(to);
}

bool journal_has_moved(const struct task *task, const char *stamp)
{
    return task_record_is(task, RECORD_RESTORING, stamp) ||
           task_record_is(task, RECORD_RESTORED, stamp);
}

static bool is_in_force(const struct survey *survey, const char *stamp)
{
    u32 servers = 0;
    u32 unaware = 0;
    bool has_moved = false;
    FOR_TASKS (task, survey) {
        if (!task_is_member(task))
            continue;
        servers++;
        has_moved |= journal_has_moved(task, stamp);
        unaware += task->is_connected && !journal_has_moved(task, stamp) &&
                   strcmp(journal_of(task).stamp, stamp) != 0;
    }
    return has_moved && 2 * unaware <= servers;
}

const struct task *journal_in_force(const struct survey *survey)
{
    FOR_TASKS (task, survey) {
        const struct journal journal = journal_of(task);
        if (task_is_member(task) && journal.stamp[0] != '\0' && is_in_force(survey, journal.stamp))
            return task;
    }
    return NULL;
}

static bool is_affected(const struct task *task)
{
    return task->has_record[RECORD_JOURNAL] || task->unit.is_marked;
}

static bool majority_runs_unaffected(const struct survey *survey)
{
    u32 servers = 0;
    u32 running = 0;
    FOR_TASKS (task, survey) {
        servers += task_is_member(task);
        running += task_is_server(task) && task->unit.is_active && !is_affected(task);
    }
    return 2 * running > servers;
}

enum error_code journal_refuse_apply(const struct survey *survey, struct error *error)
{
    const struct task *holder = journal_in_force(survey);
    if (holder != NULL)
        return error_set(error, ERROR_BUSY, "a restore is unfinished. Finish it with: %.600s",
                         journal_of(holder).command);
    FOR_TASKS (task, survey) {
        if (!task_is_server(task) || !is_affected(task))
            continue;
        /* The restore may have been completed while this host was fenced. */
        if (majority_runs_unaffected(survey))
            return error_set(error, ERROR_BUSY,
                             "%s has a restore's record, but the cluster runs without it. Abandon "
                             "it there, which changes no data: raftctl deploy restore . --abandon",
                             task->node.host.text);
        return error_set(error, ERROR_BUSY,
                         "a restore is unfinished on %s. Abandon it with raftctl deploy restore "
                         ". --abandon, or begin it again with: %.400s",
                         task->node.host.text, journal_of(task).command);
    }
    return ERROR_NONE;
}
