/* series.c - raftctl backup: one file, or a directory in which one follows the other.
 *
 * The name of each says what is in it: cluster, time in UTC, index of the last entry, and the
 * file's checksum, as in `shop-20260131T120000Z-48211-9f3a01c7.snap`. So they sort by age, a file
 * that was damaged or renamed is found out, and nothing is fetched again that is there.
 *
 * Old backups are removed only after a new one is complete, and only those of its incarnation: a
 * cluster that was bootstrapped again under the same name must not rotate out its predecessor. */
#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/backup_date.h"
#include "common/clock.h"
#include "common/memory.h"
#include "common/notify_socket.h"
#include "server/kv/kv.h"
#include "server/kv/snapshot/kv_verify.h"
#include "server/machine/adapter.h"
#include "tools/raftctl/backup/backup.h"
#include "tools/raftctl/backup/log_dates.h"
#include "tools/raftctl/permanent.h"

enum { PATH_SIZE = 4096, STAMP_SIZE = 17 /* "20260131T120000Z" and a NUL */ };

/* After a failure, if it would not be sooner anyway. */
#define AGAIN_NS (60 * NS_PER_S)
/* Between refreshes of the member list: every server may be replaced between two backups. */
#define REFRESH_NS (5 * NS_PER_S)

static const char suffix[] = ".snap";
static const char part_prefix[] = "mailraft.new.";

/* What a name says. */
struct named {
    char cluster_id[CLUSTER_ID_SIZE];
    char stamp[STAMP_SIZE];
    u64 index;
    u32 checksum;
};

/* Cuts `text` at its last '-', and returns what stands behind that; NULL: there is none. */
static char *cut_last(char *text)
{
    char *dash = strrchr(text, '-');
    if (dash == NULL)
        return NULL;
    *dash = '\0';
    return dash + 1;
}

/* Returns false when it is no name that we give. */
static bool read_name(const char *name, struct named *named)
{
    char text[256];
    size_t size = strlen(name);
    if (size >= sizeof(text) || size < sizeof(suffix) ||
        strcmp(name + size - (sizeof(suffix) - 1), suffix) != 0)
        return false;
    memcpy(text, name, size);
    text[size - (sizeof(suffix) - 1)] = '\0';
    const char *checksum = cut_last(text);
    const char *index = checksum != NULL ? cut_last(text) : NULL;
    const char *stamp = index != NULL ? cut_last(text) : NULL;
    if (stamp == NULL || strlen(checksum) != 8 || strspn(checksum, "0123456789abcdef") != 8 ||
        !quantity_parse_u64(index, &named->index) || strlen(stamp) != STAMP_SIZE - 1 ||
        strspn(stamp, "0123456789TZ") != STAMP_SIZE - 1 || strlen(text) >= CLUSTER_ID_SIZE)
        return false;
    named->checksum = (u32)strtoul(checksum, NULL, 16);
    (void)snprintf(named->stamp, sizeof(named->stamp), "%s", stamp);
    (void)snprintf(named->cluster_id, sizeof(named->cluster_id), "%.*s",
                   (int)sizeof(named->cluster_id) - 1, text);
    return true;
}

/* ---- looking at one ---- */

/* The key count of a custom state machine's snapshot, which only its own program can decode. */
#define KEYS_UNKNOWN UINT64_MAX

static bool take_head(void *context, const struct snapshot_head *head)
{
    struct loaded_backup *loaded = context;
    memcpy(loaded->cluster_id, head->cluster_id, sizeof(loaded->cluster_id));
    loaded->time_ns = head->time_ns;
    if (loaded->head != NULL)
        *loaded->head = *head;
    return true;
}

static bool take_piece(void *context, const u8 *data, size_t size)
{
    struct loaded_backup *loaded = context;
    if (!loaded->started)
        loaded->custom = adapter_owns_state(data, size);
    loaded->started = true;
    return loaded->custom || loaded->machine->ops->restore(loaded->machine, data, size);
}

enum error_code backup_read(const char *path, struct loaded_backup *loaded, struct error *error)
{
    const struct snapshot_taker taker = {take_head, take_piece, loaded};
    const struct snapshot_info *info = &loaded->info;
    const char *slash = strrchr(path, '/');
    const char *name = slash == NULL ? path : slash + 1;
    char directory[PATH_SIZE];
    struct named named;
    struct vfs *vfs = NULL;
    (void)snprintf(directory, sizeof(directory), "%.*s", (int)(name - path), path);
    enum error_code code = vfs_posix_create_read_only(slash == NULL ? "." : directory, &vfs, error);
    if (code == ERROR_NONE)
        code = snapshot_load_file(vfs, name, &taker, &loaded->info, error);
    if (code == ERROR_CORRUPT)
        code = snapshot_explain_foreign(vfs, name, error);
    if (code == ERROR_NONE && !loaded->custom &&
        !loaded->machine->ops->restore_end(loaded->machine))
        code = error_set(error, ERROR_CORRUPT, "%s: its state is incomplete", path);
    if (code == ERROR_NONE && read_name(name, &named) &&
        (named.checksum != info->checksum || named.index != info->last.index))
        code =
            error_set(error, ERROR_CORRUPT, "%s: intact, but does not match its file name", path);
    if (vfs != NULL)
        vfs_posix_destroy(vfs);
    return code;
}

enum error_code backup_load(const char *path, struct loaded_backup *loaded, struct error *error)
{
    *loaded = (struct loaded_backup){.machine = kv_create()};
    return backup_read(path, loaded, error);
}

enum error_code backup_check(const char *path, struct error *error)
{
    struct loaded_backup loaded = {.machine = kv_create_verifier()};
    enum error_code code = backup_read(path, &loaded, error);
    loaded.machine->ops->destroy(loaded.machine);
    return code;
}

static enum error_code look_at(const char *path, struct snapshot_info *info, u64 *keys,
                               char cluster_id[CLUSTER_ID_SIZE], struct error *error)
{
    struct loaded_backup loaded;
    enum error_code code = backup_load(path, &loaded, error);
    *info = loaded.info;
    *keys = code == ERROR_NONE && !loaded.custom ? kv_key_count(loaded.machine) : KEYS_UNKNOWN;
    memcpy(cluster_id, loaded.cluster_id, CLUSTER_ID_SIZE);
    loaded.machine->ops->destroy(loaded.machine);
    return code;
}

static enum error_code verify_file(const struct backup_job *job, struct error *error)
{
    struct snapshot_info info;
    char cluster_id[CLUSTER_ID_SIZE];
    u64 keys;
    enum error_code code = look_at(job->file, &info, &keys, cluster_id, error);
    if (code != ERROR_NONE)
        return error_add(error, "verify");
    char contents[48] = "custom state machine (checksums only)";
    if (keys != KEYS_UNKNOWN)
        (void)snprintf(contents, sizeof(contents), "%" PRIu64 " keys", keys);
    struct backup_date date;
    char text[DATE_TEXT_SIZE];
    printf("%s: intact: the state of cluster %s through entry %" PRIu64 ", %s, %" PRIu64 " bytes",
           job->file, cluster_id, info.last.index, contents, info.size);
    if (backup_date_read(job->file, &date) && date.is_stored)
        printf(", as of %s", date_format(date.date_ms, text));
    printf("\n");
    return code;
}

/* ---- a directory of them ---- */

bool series_is_name(const char *name)
{
    struct named named;
    return read_name(name, &named);
}

static int filter(const struct dirent *entry)
{
    return series_is_name(entry->d_name);
}

/* The newest first. Times are as long as each other, so their order is that of the letters. */
static int compare(const struct dirent **one, const struct dirent **other)
{
    struct named a;
    struct named b;
    if (!read_name((*one)->d_name, &a) || !read_name((*other)->d_name, &b))
        return 0;
    int order = strcmp(b.stamp, a.stamp);
    return order != 0 ? order : (a.index < b.index) - (a.index > b.index);
}

static void free_entries(struct dirent **entries, int count)
{
    for (int i = 0; i < count; i++)
        free(entries[i]);
    free(entries);
}

/* What the newest one has, if it is whole. */
static void find_newest(const char *directory, struct snapshot_info *newest)
{
    struct dirent **entries = NULL;
    char path[PATH_SIZE];
    struct loaded_backup loaded = {.machine = kv_create_verifier()};
    struct error error = {0};
    int count = scandir(directory, &entries, filter, compare);
    *newest = (struct snapshot_info){0};
    if (count > 0) {
        (void)snprintf(path, sizeof(path), "%s/%s", directory, entries[0]->d_name);
        if (backup_read(path, &loaded, &error) == ERROR_NONE) {
            *newest = loaded.info;
        } else {
            (void)error_add(&error, "the newest backup is unusable and is kept for inspection");
            error_print("raftctl", &error);
        }
    }
    loaded.machine->ops->destroy(loaded.machine);
    free_entries(entries, count);
}

/* The highest index first: within one incarnation that is the true order, whatever the clock did.
 */
static int compare_indexes(const struct dirent **one, const struct dirent **other)
{
    struct named a;
    struct named b;
    if (!read_name((*one)->d_name, &a) || !read_name((*other)->d_name, &b) || a.index == b.index)
        return compare(one, other);
    return a.index < b.index ? 1 : -1;
}

struct backup_origin {
    bool known; /* false: the file's header is unreadable */
    char cluster_id[CLUSTER_ID_SIZE];
    u64 incarnation;
};

static bool take_origin(void *context, const struct snapshot_head *head)
{
    struct backup_origin *origin = context;
    origin->known = true;
    origin->incarnation = head->configuration.incarnation;
    memcpy(origin->cluster_id, head->cluster_id, sizeof(origin->cluster_id));
    return false; /* stop reading */
}

static struct backup_origin origin_of(struct vfs *vfs, const char *name)
{
    struct backup_origin origin = {0};
    const struct snapshot_taker taker = {.head = take_origin, .context = &origin};
    struct snapshot_info info;
    struct error ignored = {0};
    (void)!snapshot_load_file(vfs, name, &taker, &info, &ignored);
    return origin;
}

static bool same_origin(struct backup_origin a, struct backup_origin b)
{
    return a.known && b.known && a.incarnation == b.incarnation &&
           strcmp(a.cluster_id, b.cluster_id) == 0;
}

/* An archive also takes bases at each start and gap, which must not shorten its recovery window.
 * Returns which of the last `keep` periods of --every the backup is from; 0: none of them. */
static u64 recent_period(const struct backup_job *job, const char *name)
{
    struct named named;
    struct tm utc = {0};
    if (!job->follows_log || job->every_ns == 0 || !read_name(name, &named) ||
        strptime(named.stamp, "%Y%m%dT%H%M%SZ", &utc) == NULL)
        return 0;
    u64 period = (u64)timegm(&utc) * NS_PER_S / job->every_ns;
    u64 current = clock_wall_ns() / job->every_ns;
    return period <= current && current - period < job->keep ? period : 0;
}

/* Keeps job->file, the newest `keep` - 1 other backups of its incarnation, and the first of
 * each recent_period. */
static enum error_code remove_old(const struct backup_job *job, const char *directory,
                                  struct error *error)
{
    const char *made_name = strrchr(job->file, '/') + 1;
    struct dirent **entries = NULL;
    struct vfs *vfs;
    if (job->keep == 0)
        return ERROR_NONE;
    enum error_code code = vfs_posix_create(directory, &vfs, error);
    if (code != ERROR_NONE)
        return code;
    struct backup_origin origin = origin_of(vfs, made_name);
    int count = scandir(directory, &entries, filter, compare_indexes);
    if (count < 0)
        code = error_set_errno(error, vfs_error_code(errno), errno,
                               "cannot remove old backups: read directory %s", directory);
    int newest = 0; /* so many entries contain those that are kept by their number */
    for (u64 kept = 1; newest < count && kept < job->keep; newest++) {
        const char *name = entries[newest]->d_name;
        if (strcmp(name, made_name) != 0 && same_origin(origin, origin_of(vfs, name)))
            kept++;
    }
    u64 kept_period = 0;
    for (int i = count - 1; i >= newest && code == ERROR_NONE; i--) {
        const char *name = entries[i]->d_name;
        if (strcmp(name, made_name) == 0 || !same_origin(origin, origin_of(vfs, name)))
            continue;
        u64 period = recent_period(job, name);
        if (period != 0 && period != kept_period)
            kept_period = period;
        else
            code = error_forgive(error, vfs_remove(vfs, name, error), ERROR_MISSING);
    }
    free_entries(entries, count);
    vfs_posix_destroy(vfs);
    return code;
}

/* Files of a raftctl that was killed. In a container, that had the process ID of this one. */
static void remove_parts(const char *directory)
{
    DIR *opened = opendir(directory);
    const struct dirent *entry;
    while (opened != NULL && (entry = readdir(opened)) != NULL) {
        char path[PATH_SIZE];
        char *end = NULL;
        size_t size = sizeof(part_prefix) - 1;
        if (strncmp(entry->d_name, part_prefix, size) != 0)
            continue;
        long pid = strtol(entry->d_name + size, &end, 10);
        if (pid <= 0 || strcmp(end, ".part") != 0)
            continue;
        if (pid != getpid() && (kill((pid_t)pid, 0) == 0 || errno != ESRCH))
            continue;
        (void)snprintf(path, sizeof(path), "%s/%s", directory, entry->d_name);
        (void)unlink(path);
    }
    if (opened != NULL)
        (void)closedir(opened);
}

/* In place of "DIR/mailraft.new". */
static void name_next(struct backup_job *job, const char *cluster_id,
                      const struct snapshot_info *info)
{
    static char path[PATH_SIZE];
    char stamp[STAMP_SIZE];
    struct tm utc;
    time_t now = (time_t)(clock_wall_ns() / NS_PER_S);
    (void)strftime(stamp, sizeof(stamp), "%Y%m%dT%H%M%SZ", gmtime_r(&now, &utc));
    size_t before = (size_t)(strrchr(job->file, '/') - job->file);
    (void)snprintf(path, sizeof(path), "%.*s/%s-%s-%" PRIu64 "-%08x%s", (int)before, job->file,
                   cluster_id, stamp, info->last.index, info->checksum, suffix);
    job->file = path;
}

/* With --every, an error here is only printed. A retry or a restart would save backups faster than
 * the schedule does, and so rotate the older ones away. */
static enum error_code follow_up(const struct backup_job *job, const char *directory,
                                 const struct backup_metrics *metrics, struct error *error)
{
    enum error_code code = remove_old(job, directory, error);
    if (code == ERROR_NONE)
        code = backup_metrics_write(job, metrics, error);
    if (code == ERROR_NONE || job->every_ns == 0)
        return code;
    error_print("raftctl", error);
    error_clear(error);
    return ERROR_NONE;
}

enum error_code series_make_next(struct backup_job *job, const char *directory, u64 incarnation,
                                 struct backup_metrics *metrics, struct error *error)
{
    char path[PATH_SIZE];
    struct backup_series series = {.incarnation = incarnation, .name = name_next};
    (void)snprintf(path, sizeof(path), "%s/mailraft.new", directory);
    find_newest(directory, &series.newest);
    job->file = path;
    enum error_code code = backup_make(job, &series, metrics, error);
    if (code == ERROR_NONE)
        code = follow_up(job, directory, metrics, error);
    job->file = directory;
    (void)fflush(stdout);
    return code;
}

static void rest_until(struct raftctl *raftctl, u32 named, u64 until_ns)
{
    for (;;) {
        ask_follow_members(raftctl, named);
        u64 now_ns = clock_monotonic_ns();
        if (now_ns >= until_ns)
            return;
        u64 left_ns = u64_min(until_ns - now_ns, REFRESH_NS);
        struct timespec pause = {.tv_sec = (time_t)(left_ns / NS_PER_S),
                                 .tv_nsec = (long)(left_ns % NS_PER_S)};
        (void)nanosleep(&pause, NULL);
    }
}

enum error_code series_prepare(const struct backup_job *job, struct error *error)
{
    const char *directory = job->file;
    if (strlen(directory) > PATH_SIZE / 2)
        return error_set(error, ERROR_USAGE, "the directory's name is too long");
    remove_parts(directory);
    return ERROR_NONE;
}

/* What is wrong at first is the command's fault, or yours to mend; later it may pass. */
static enum error_code make_row(struct backup_job *job, struct error *error)
{
    const char *directory = job->file;
    struct backup_metrics metrics = {0};
    if (series_prepare(job, error) != ERROR_NONE)
        return error->code;
    u32 named = job->raftctl->target_count;
    u64 due_ns = clock_monotonic_ns();
    enum error_code code = series_make_next(job, directory, 0, &metrics, error);
    if (code == ERROR_NONE)
        notify_ready();
    while (code == ERROR_NONE && job->every_ns != 0) {
        due_ns = u64_max(due_ns + job->every_ns, clock_monotonic_ns());
        rest_until(job->raftctl, named, due_ns);
        while (series_make_next(job, directory, 0, &metrics, error) != ERROR_NONE) {
            if (tolerate_if_transient(job->raftctl, error) != ERROR_NONE)
                return error->code;
            rest_until(job->raftctl, named,
                       clock_monotonic_ns() + u64_min(AGAIN_NS, job->every_ns));
        }
    }
    return code;
}

enum error_code backup_run(struct backup_job *job, struct error *error)
{
    if (job->verify)
        return verify_file(job, error);
    if (job->every_ns != 0 || job->keep != 0)
        return make_row(job, error);
    struct backup_metrics metrics = {0};
    enum error_code code = backup_make(job, NULL, &metrics, error);
    return code == ERROR_NONE ? backup_metrics_write(job, &metrics, error) : code;
}
