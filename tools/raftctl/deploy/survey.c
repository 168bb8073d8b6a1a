/* survey.c - see survey.h. */
#include "tools/raftctl/deploy/survey.h"

#include <stdio.h>

void survey_deinit(struct survey *survey)
{
    FOR_TASKS (task, survey) {
        for (u32 i = 0; i < TASK_FILES_MAX; i++) {
            buffer_deinit(&task->files[i].wanted);
            buffer_deinit(&task->files[i].found);
        }
        for (u32 i = 0; i < RECORD_COUNT; i++)
            buffer_deinit(&task->records[i]);
        buffer_deinit(&task->revisions);
    }
    survey->count = 0;
}

struct task *survey_add(struct survey *survey, const struct node *node, enum standing standing)
{
    if (survey->count == TASKS_MAX)
        return NULL;
    struct task *task = &survey->tasks[survey->count++];
    *task = (struct task){.node = *node, .standing = standing};
    task->is_optional = standing == STANDING_LEAVING;
    return task;
}

struct task *survey_add_server(struct survey *survey, server_id id, const struct host *host,
                               enum standing standing)
{
    struct node node = {.role = NODE_SERVER, .id = id, .host = *host};
    (void)snprintf(node.bundle, sizeof(node.bundle), SERVER_BUNDLE, id);
    return survey_add(survey, &node, standing);
}

const struct task *survey_server(const struct survey *survey, server_id id)
{
    FOR_TASKS (task, survey) {
        if (task_is_member(task) && task->node.id == id)
            return task;
    }
    return NULL;
}

const struct task *survey_archiver(const struct survey *survey)
{
    FOR_TASKS (task, survey) {
        if (task->node.role == NODE_ARCHIVER && !task->is_skipped)
            return task;
    }
    return NULL;
}

const struct task_file *task_file(const struct task *task, const char *path)
{
    for (u32 i = 0; i < task->file_count; i++) {
        if (strcmp(task->files[i].path, path) == 0)
            return &task->files[i];
    }
    return NULL;
}

const struct member_view *survey_member(const struct survey *survey, server_id id)
{
    for (u32 i = 0; i < survey->cluster.member_count; i++) {
        if (survey->cluster.members[i].id == id)
            return &survey->cluster.members[i];
    }
    return NULL;
}

bool survey_is_voter(const struct survey *survey, server_id id)
{
    const struct member_view *member = survey_member(survey, id);
    return member != NULL && member->is_voter;
}

bool task_is_member(const struct task *task)
{
    return task->node.role == NODE_SERVER && task->standing == STANDING_CURRENT;
}

bool task_is_server(const struct task *task)
{
    return task_is_member(task) && !task->is_skipped;
}

bool task_record_is(const struct task *task, enum record record, const char *line)
{
    const char *text = text_of(&task->records[record]);
    size_t size = strlen(line);
    return size > 0 && strcspn(text, "\r\n") == size && memcmp(text, line, size) == 0;
}
