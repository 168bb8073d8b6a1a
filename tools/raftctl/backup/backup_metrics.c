/* backup_metrics.c - see backup_metrics.h. */
#include "tools/raftctl/backup/backup_metrics.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/text.h"
#include "common/vfs.h"

static void add_gauge(struct buffer *text, const struct backup_metrics *metrics, const char *name,
                      const char *help, u64 value)
{
    char cluster[CLUSTER_ID_SIZE * TEXT_ESCAPE_FACTOR];
    size_t size = text_escape(cluster, metrics->cluster_id, strlen(metrics->cluster_id));
    buffer_append_format(text, "# HELP %s %s\n# TYPE %s gauge\n", name, help, name);
    buffer_append_format(text, "%s{cluster_id=\"%.*s\"} %" PRIu64 "\n", name, (int)size, cluster,
                         value);
}

/* The collector usually runs as another user, hence the mode. Returns an errno, or 0. */
static int replace_file(const char *path, const struct buffer *text)
{
    char part[PATH_MAX];
    if (snprintf(part, sizeof(part), "%s.XXXXXX", path) >= (int)sizeof(part))
        return ENAMETOOLONG;
    int file = mkostemp(part, O_CLOEXEC);
    if (file < 0)
        return errno;
    errno = ENOSPC; /* a short write sets none */
    bool done = write(file, text->data, text->size) == (ssize_t)text->size &&
                fchmod(file, S_IRUSR | S_IWUSR | S_IRGRP | S_IROTH) == 0 && rename(part, path) == 0;
    int failure = done ? 0 : errno;
    (void)close(file);
    if (!done)
        (void)unlink(part);
    return failure;
}

enum error_code backup_metrics_write(const struct backup_job *job,
                                     const struct backup_metrics *metrics, struct error *error)
{
    const char *path = job->metrics_file;
    struct stat existing;
    if (path == NULL)
        return ERROR_NONE;
    if (lstat(path, &existing) == 0 && !S_ISREG(existing.st_mode))
        return error_set(error, ERROR_EXISTS, "--metrics %s: not a regular file", path);
    struct buffer text;
    buffer_init(&text);
    add_gauge(&text, metrics, "mailraft_backup_last_success_timestamp_seconds",
              "Unix time before which every acknowledged write is in a backup.",
              metrics->backup_wall_ns / NS_PER_S);
    if (job->every_ns != 0)
        add_gauge(&text, metrics, "mailraft_backup_interval_seconds",
                  "Time between scheduled backups.", job->every_ns / NS_PER_S);
    if (metrics->archive_wall_ns != 0)
        add_gauge(&text, metrics, "mailraft_archive_last_success_timestamp_seconds",
                  "Unix time before which every acknowledged write can be recovered.",
                  metrics->archive_wall_ns / NS_PER_S);
    int failure = replace_file(path, &text);
    buffer_deinit(&text);
    if (failure != 0)
        return error_set_errno(error, vfs_error_code(failure), failure, "--metrics %s", path);
    return ERROR_NONE;
}
