/* restore.c - runs the restoration on the real hosts; see restore.h. */
#include "tools/raftctl/deploy/restore.h"

#include <sys/stat.h>
#include <unistd.h>

#include "server/settings/overrides.h"
#include "tools/raftctl/deploy/fleet.h"

static void append_command(struct buffer *to, const struct restore_options *options)
{
    buffer_append_string(to, "raftctl deploy restore .");
    if (options->file[0] != '\0')
        buffer_append_format(to, " %s", options->file);
    if (options->point != NULL)
        buffer_append_format(to, " %s %s", options->point_option, options->point);
    if (options->age != NULL)
        buffer_append_format(to, " --subtract-age %s", options->age);
    if (options->keeps_users)
        buffer_append_string(to, " --keep-users backup");
}

/* A new restore replaces RESTORE_STATE, and may then have lost the only copy of that state. */
static bool would_delete(const char *file)
{
    struct stat given;
    struct stat kept;
    return stat(file, &given) == 0 && lstat(RESTORE_STATE, &kept) == 0 &&
           given.st_dev == kept.st_dev && given.st_ino == kept.st_ino && kept.st_nlink == 1;
}

/* The state stays while it may be all that is left of the chosen one. */
static void clean_up(const struct survey *survey)
{
    bool is_unfinished = false;
    bool has_read = false;
    FOR_TASKS (task, survey) {
        is_unfinished |= task->has_record[RECORD_JOURNAL];
        has_read |= task_is_member(task) && task->unit.release[0] != '\0';
    }
    if (!is_unfinished && has_read)
        (void)unlink(RESTORE_STATE);
}

enum error_code restore_run(const struct deploy_options *options, struct deployment *deployment,
                            struct error *error)
{
    const struct restore_options *restore = &options->restore;
    struct buffer command = {0};
    struct fleet *fleet = NULL;
    if (would_delete(restore->file))
        return error_set(error, ERROR_USAGE,
                         "a restore overwrites " RESTORE_STATE ": first move that file elsewhere");
    enum error_code code = fleet_create(options, deployment, &fleet, error);
    struct intent *intent = &fleet->run.survey.intent;
    append_command(&command, restore);
    intent->restores = true;
    intent->abandons = restore->abandons;
    intent->source = restore->point != NULL ? SOURCE_POINT : SOURCE_NEWEST;
    intent->source = restore->file[0] != '\0' ? SOURCE_FILE : intent->source;
    intent->keeps_users = restore->keeps_users;
    intent->has_age = restore->age != NULL;
    intent->command = overrides_text(&command);
    intent->fenced = &restore->fenced;
    if (code == ERROR_NONE)
        code = restoration_run(&fleet->run, error);
    if (code == ERROR_NONE && !restore->abandons)
        apply_print_outcome(fleet);
    clean_up(&fleet->run.survey);
    fleet_destroy(fleet);
    buffer_deinit(&command);
    return code;
}
