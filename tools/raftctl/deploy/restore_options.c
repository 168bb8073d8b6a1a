/* restore_options.c - the command line of raftctl deploy restore. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sysexits.h>

#include "tools/raftctl/backup/log_dates.h"
#include "tools/raftctl/deploy/restore.h"

enum {
    OPTION_BEFORE = 512,
    OPTION_THROUGH,
    OPTION_AGE,
    OPTION_FENCED,
    OPTION_USERS,
    OPTION_ABANDON
};

static const struct argp_option option_table[] = {
    {"before", OPTION_BEFORE, "POINT", 0,
     "restore the archive's state before this log index or time, such as " DATE_EXAMPLE, 0},
    {"through", OPTION_THROUGH, "POINT", 0, "the same, but including that point", 0},
    {"subtract-age", OPTION_AGE, "AGE", 0,
     "shorten every TTL by this duration, such as 36h or 0s (default: by the age of the state)", 0},
    {"fenced", OPTION_FENCED, "HOST,...", 0,
     "go on without these unreachable hosts, which you keep off or cut off", 0},
    {"keep-users", OPTION_USERS, "SOURCE", 0,
     "take the users from the cluster's 'newest' state (default), or from the 'backup'", 0},
    {"abandon", OPTION_ABANDON, NULL, 0, "end an unfinished restore that has moved no data", 0},
    {0}};

void restore_set_file(struct restore_options *options, const char *path, struct argp_state *state)
{
    struct stat status;
    /* An unfinished restore names its file by such a path, but can be finished without the file. */
    if (path[0] == '/' && stat(path, &status) != 0 && errno == ENOENT)
        (void)snprintf(options->file, sizeof(options->file), "%s", path);
    else if (realpath(path, options->file) == NULL || stat(options->file, &status) != 0)
        argp_failure(state, EX_NOINPUT, errno, "%s", path);
    else if (!S_ISREG(status.st_mode))
        argp_error(state,
                   "%s: expected a backup file. To make one from an archive or a data directory, "
                   "use raftctl backup --from",
                   path);
}

static void set_point(struct restore_options *options, const char *name, const char *text,
                      struct argp_state *state)
{
    u64 number;
    if (options->point != NULL)
        argp_error(state, "expected only one of --before and --through");
    if (quantity_parse_u64(text, &number) ? number == 0 : !date_parse(text, &number))
        argp_error(state, "%s %s: expected a log index, or a time with a zone such as %s", name,
                   text, DATE_EXAMPLE);
    options->point_option = name;
    options->point = text;
}

static void check_options(const struct deploy_options *deploy, const struct argp_state *state)
{
    const struct restore_options *options = &deploy->restore;
    if (deploy->action != RESTORE &&
        (options->point != NULL || options->age != NULL || options->fenced.count > 0 ||
         options->keeps_users || options->abandons))
        argp_error(state, "--before, --through, --subtract-age, --fenced, --keep-users and "
                          "--abandon are only for restore");
    if (options->point != NULL && options->file[0] != '\0')
        argp_error(state, "%s applies to the archive, not to a file", options->point_option);
    if (options->abandons && deploy->force)
        argp_error(state, "--abandon excludes --force");
}

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    struct deploy_options *deploy = state->input;
    struct restore_options *options = &deploy->restore;
    struct error error;
    u64 ns;
    switch (key) {
    case OPTION_BEFORE:
    case OPTION_THROUGH:
        set_point(options, key == OPTION_BEFORE ? "--before" : "--through", value, state);
        return 0;
    case OPTION_AGE:
        if (strcmp(value, "file") != 0 && !quantity_parse_duration(value, &ns))
            argp_error(state, "--subtract-age %s: expected a duration such as 36h, or 'file'",
                       value);
        options->age = value;
        return 0;
    case OPTION_FENCED:
        if (hosts_add(&options->fenced, value, &error) != ERROR_NONE)
            argp_error(state, "--fenced: %s", error.text);
        return 0;
    case OPTION_USERS:
        options->keeps_users = strcmp(value, "backup") == 0;
        if (!options->keeps_users && strcmp(value, "newest") != 0)
            argp_error(state, "--keep-users %s: expected newest or backup", value);
        return 0;
    case OPTION_ABANDON:
        options->abandons = true;
        return 0;
    case ARGP_KEY_END:
        check_options(deploy, state);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp group = {.options = option_table, .parser = parse_option};
const struct argp_child restore_option_group[] = {{&group, 0, "restore:", 1}, {0}};
