/* user_lines.c - see user_lines.h. */
#include "tools/raftctl/deploy/user_lines.h"

#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>

#define NOTE_START "# apply "

struct baseline {
    const struct buffer *wanted;  /* NULL: every server is skipped */
    const struct buffer *applied; /* NULL: no server has run */
    u64 number;
};

/* Among notes without a number, the oldest revision is the one from before the change. */
static struct baseline find_baseline(const struct survey *survey)
{
    struct baseline best = {0};
    size_t best_revisions = 0;
    FOR_TASKS (task, survey) {
        const struct task_file *config = task_file(task, CONFIG_PATH);
        if (!task_is_server(task) || config == NULL)
            continue;
        best.wanted = &config->wanted;
        bool has_note = task->has_record[RECORD_USERS];
        const struct buffer *applied = has_note ? &task->records[RECORD_USERS] : &config->found;
        u64 number = 0;
        if (has_note && strncmp(text_of(applied), NOTE_START, strlen(NOTE_START)) == 0)
            number = strtoull(text_of(applied) + strlen(NOTE_START), NULL, 10);
        size_t revisions = has_note ? 0 : task->records[RECORD_REVISIONS].size;
        if (task->unit.has_data && (best.applied == NULL || number > best.number ||
                                    (number == best.number && revisions < best_revisions))) {
            best.applied = applied;
            best.number = number;
            best_revisions = revisions;
        }
    }
    return best;
}

void user_lines_changed(const struct survey *survey, struct buffer *to)
{
    const struct baseline baseline = find_baseline(survey);
    if (baseline.applied != NULL)
        settings_subtract(baseline.wanted, baseline.applied, "user", to);
}

static bool names_user(const struct buffer *text, const char *name)
{
    for (struct setting setting = {0}; setting_next(text, &setting);) {
        if (setting_is(&setting, "user") && strcmp(setting.line.words[1], name) == 0)
            return true;
    }
    return false;
}

void user_lines_removed(const struct survey *survey, struct buffer *to)
{
    const struct baseline baseline = find_baseline(survey);
    struct buffer gone = {0};
    if (baseline.applied != NULL)
        settings_subtract(baseline.applied, baseline.wanted, "user", &gone);
    for (struct setting setting = {0}; setting_next(&gone, &setting);) {
        if (setting.line.count > 2 && !names_user(baseline.wanted, setting.line.words[1]))
            lines_add_once(to, setting.start, setting.size);
    }
    buffer_deinit(&gone);
}

bool user_line_names_channels(const struct config_line *line)
{
    for (size_t i = 2; i < line->count; i++) {
        const char *rule = line->words[i];
        if (rule[0] == '&' || strcasecmp(rule, "allchannels") == 0 ||
            strcasecmp(rule, "resetchannels") == 0)
            return true;
    }
    return false;
}

void user_lines_note(const struct survey *survey, struct buffer *to)
{
    const struct baseline baseline = find_baseline(survey);
    struct buffer differences = {0};
    if (baseline.applied == NULL)
        return;
    settings_subtract(baseline.wanted, baseline.applied, "user", &differences);
    settings_subtract(baseline.applied, baseline.wanted, "user", &differences);
    buffer_append_format(to, NOTE_START "%" PRIu64 "\n",
                         baseline.number + (baseline.number == 0 || differences.size > 0));
    settings_normalise(baseline.wanted, "user", to);
    buffer_deinit(&differences);
}
