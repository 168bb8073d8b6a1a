/* backup_command.c - the command line of raftctl backup, and the choice among its forms. */
#include <sys/stat.h>

#include "tools/raftctl/backup/archiver.h"
#include "tools/raftctl/backup/backup.h"
#include "tools/raftctl/backup/coverage.h"
#include "tools/raftctl/backup/log_dates.h"
#include "tools/raftctl/backup/recover.h"
#include "tools/raftctl/subcommand.h"

enum {
    OPTION_EVERY = 256,
    OPTION_KEEP,
    OPTION_METRICS,
    OPTION_VERIFY,
    OPTION_FOLLOW,
    OPTION_FROM,
    OPTION_BEFORE,
    OPTION_THROUGH
};

static const struct argp_option option_table[] = {
    {"force", 'f', NULL, 0, "overwrite FILE", 0},
    {"every", OPTION_EVERY, "TIME", 0, "back up into the existing DIR now and at this interval", 0},
    {"keep", OPTION_KEEP, "N", 0, "keep only the newest N backups in DIR", 0},
    {"metrics", OPTION_METRICS, "PATH", 0,
     "write the time of the last backup to PATH, for node_exporter's textfile collector", 0},
    {"verify", OPTION_VERIFY, NULL, 0,
     "verify FILE offline by restoring it in memory, or list what DIR can recover", 0},
    {"follow", OPTION_FOLLOW, NULL, 0,
     "also archive every committed write in the existing DIR, until stopped", 0},
    {"from", OPTION_FROM, "DIR", 0,
     "make FILE offline, from an archive or a stopped server's data directory", 0},
    {"before", OPTION_BEFORE, "POINT", 0, "with --from: stop before this log index or time", 0},
    {"through", OPTION_THROUGH, "POINT", 0, "with --from: stop after this log index or time", 0},
    {0}};

static struct backup_job job;

static void check_backup_options(const struct raftctl *raftctl, struct argp_state *state)
{
    if (job.point.text != NULL && job.from == NULL)
        argp_error(state, "--before and --through need --from DIR");
    if (job.follows_log && (job.verify || job.force))
        argp_error(state, "--follow cannot be combined with --verify or --force");
    if (job.from != NULL && (job.follows_log || job.verify || job.every_ns != 0 || job.keep != 0 ||
                             job.metrics_file != NULL || raftctl->where != NULL))
        argp_error(state, "--from takes one FILE, and only --before, --through and --force");
}

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    struct raftctl *raftctl = state->input;
    if (key == OPTION_FOLLOW) {
        job.follows_log = true;
        return 0;
    }
    if (key == OPTION_FROM) {
        job.from = value;
        return 0;
    }
    if (key == OPTION_BEFORE || key == OPTION_THROUGH) {
        recover_set_point(&job, key == OPTION_BEFORE, value, state);
        return 0;
    }
    if (key == ARGP_KEY_END)
        check_backup_options(raftctl, state);
    if (key == 'f') {
        job.force = true;
        return 0;
    }
    if (key == OPTION_VERIFY) {
        job.verify = true;
        return 0;
    }
    if (key == OPTION_METRICS) {
        job.metrics_file = value;
        return 0;
    }
    if (key == OPTION_EVERY) {
        if (!quantity_parse_duration(value, &job.every_ns) || job.every_ns < NS_PER_S)
            argp_error(state, "--every %s: expected a duration of at least 1s, such as 1h", value);
        return 0;
    }
    if (key == OPTION_KEEP) {
        if (!quantity_parse_u64(value, &job.keep) || job.keep == 0)
            argp_error(state, "--keep %s: expected a positive number", value);
        return 0;
    }
    if (key == ARGP_KEY_ARG && job.file == NULL) {
        job.file = value;
        return 0;
    }
    if (key == ARGP_KEY_NO_ARGS)
        argp_error(state, "FILE is missing: the backup destination");
    if (key == ARGP_KEY_END && job.verify && raftctl->where != NULL)
        argp_error(state, "%s: --verify takes one FILE; run it once for each", raftctl->where);
    return parse_server_argument(key, value, state);
}

static bool is_offline(void)
{
    return job.verify || job.from != NULL;
}

static enum error_code run_backup(struct raftctl *raftctl, struct error *error)
{
    struct stat file;
    job.raftctl = raftctl;
    if (job.follows_log)
        return archiver_run(&job, error);
    if (job.from != NULL)
        return recover_run(&job, error);
    if (job.verify && stat(job.file, &file) == 0 && S_ISDIR(file.st_mode))
        return coverage_run(&job, error);
    return backup_run(&job, error);
}

const struct subcommand backup_command = {
    .name = "backup",
    .summary = "create or verify a backup, archive the log, or recover",
    .run = run_backup,
    .is_offline = is_offline,
    .argp = {
        .options = option_table,
        .parser = parse_option,
        .args_doc =
            "FILE [SERVER]\n--every TIME [--keep N] DIR [SERVER]\n"
            "--follow [--every TIME] [--keep N] DIR [SERVER]\n"
            "--from DIR [--before POINT | --through POINT] FILE\n--verify FILE\n--verify DIR",
        .doc =
            "Back up a running cluster, including every write acknowledged so far.\v"
            "FILE - is standard output. "
            "SERVER is an ID or HOST:PORT (default: the leader). Backups in DIR are named by time, "
            "index "
            "and checksum, and are skipped while nothing changes. Restore with \"raftd --restore "
            "FILE\". After its first backup, --every retries while the cluster is unavailable or "
            "the "
            "disk is full, and exits on other errors.\n\n"
            "--follow allows point-in-time recovery with --from. POINT is a log index from "
            "\"raftctl "
            "writes\", or a time such as " DATE_EXAMPLE ". The default is the last entry.\n\n"
            "Examples:\n"
            "  $ raftctl backup backup.snap\n"
            "  $ raftctl backup --every 1h --keep 24 backups\n"
            "  $ raftctl backup --follow --every 1h --keep 24 archive\n"
            "  $ raftctl backup --from archive --before 48211 undo.snap\n\n"
            "Exit status: 0 the backup is complete and synced; 65 corrupt data; 66 no such file or "
            "directory, or DIR does not cover POINT; 69 no leader, or server unreachable; 73 FILE "
            "exists; 74 disk failed or full; 75 DIR is in use; 64 usage error; 78 invalid "
            "configuration, "
            "or DIR belongs to another cluster.",
        .children = connection_options}};
