/* rewrite.c - see rewrite.h. */
#include "server/settings/rewrite.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/config_edit.h"
#include "common/memory.h"
#include "common/permissions.h"
#include "server/settings/endpoints.h"

/* ---- what changes ---- */

struct rewriting {
    const char *given;
    struct buffer text;  /* of the file to be */
    struct buffer names; /* of what is written, for the log */
};

static void take_difference(void *context, const struct config_key *key, const char *now,
                            const char *written)
{
    struct rewriting *rewriting = context;
    (void)written;
    if ((key->flags & CONFIG_RUNTIME) == 0 || strcmp(key->name, "fault") == 0 ||
        config_has_key(rewriting->given, key->name))
        return;
    config_edit(&rewriting->text, key->name, now);
    buffer_append_format(&rewriting->names, "%s%s %s", rewriting->names.size == 0 ? "" : ", ",
                         key->name, now[0] == '\0' ? "\"\"" : now);
}

/* ---- the file ---- */

/* Opens the file, for this thread alone among all that rewrite it. Returns -1 on errors. */
static int open_alone(const char *path, struct stat *status, struct error *error)
{
    for (;;) {
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        struct stat named;
        if (fd >= 0 && flock(fd, LOCK_EX) == 0 && fstat(fd, status) == 0 &&
            stat(path, &named) == 0) {
            if (named.st_ino == status->st_ino && named.st_dev == status->st_dev)
                return fd;
            (void)close(fd); /* somebody has replaced it meanwhile */
            continue;
        }
        (void)permissions_fail(error, errno == ENOENT ? ERROR_MISSING : ERROR_IO, "open", path);
        if (fd >= 0)
            (void)close(fd);
        return -1;
    }
}

static bool write_all(int fd, const struct buffer *text)
{
    for (size_t at = 0; at < text->size;) {
        ssize_t written = write(fd, text->data + at, text->size - at);
        if (written < 0 && errno != EINTR)
            return false;
        at += written < 0 ? 0 : (size_t)written;
    }
    return true;
}

/* Who may not give a file away leaves it to its own group or user. */
static bool write_aside(int fd, const struct buffer *text, const struct stat *as)
{
    struct stat made;
    bool is_same_owner =
        fstat(fd, &made) == 0 && made.st_uid == as->st_uid && made.st_gid == as->st_gid;
    return (is_same_owner || fchown(fd, as->st_uid, as->st_gid) == 0) &&
           fchmod(fd, as->st_mode & 07777) == 0 && write_all(fd, text) && fsync(fd) == 0;
}

static bool sync_directory_of(const char *path)
{
    char *copy = memory_copy_string(path);
    int fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool is_good = fd >= 0 && fsync(fd) == 0;
    if (fd >= 0)
        (void)close(fd);
    memory_free(copy);
    return is_good;
}

/* A new line can change the default of another setting, which then needs a line too. */
static enum error_code add_changed_defaults(struct settings *settings, int fd, const char *aside,
                                            struct rewriting *rewriting, struct error *error)
{
    size_t names_size = rewriting->names.size;
    struct error ignored; /* the caller validates the file next */
    (void)!settings_compare(settings, aside, rewriting->given, take_difference, rewriting,
                            &ignored);
    if (rewriting->names.size == names_size)
        return ERROR_NONE;
    if (ftruncate(fd, 0) != 0 || lseek(fd, 0, SEEK_SET) != 0 || !write_all(fd, &rewriting->text) ||
        fsync(fd) != 0)
        return error_set_errno(error, ERROR_IO, errno, "write %s", aside);
    return ERROR_NONE;
}

/* Whether a server could start from the file at `path` and the lines `given` (or NULL). */
static enum error_code settings_check_restart(struct settings *settings, const char *path,
                                              const char *given, struct error *error)
{
    struct settings next;
    char exposed[ADDRESS_SIZE];
    settings_init(&next);
    mutex_lock(&settings->lock);
    next.values.no_clients = settings->values.no_clients;
    memcpy(exposed, settings->values.exposed_address, sizeof(exposed));
    mutex_unlock(&settings->lock);
    next.is_tool = settings->is_tool;
    enum error_code code = settings_load_all(&next, path, given, error);
    if (code == ERROR_NONE)
        code = settings_allow_exposure(&next, exposed, error);
    if (code == ERROR_NONE && next.is_tool)
        code = endpoints_check_all(&next.values, error);
    settings_deinit(&next);
    return code;
}

static enum error_code replace(struct settings *settings, const char *path,
                               struct rewriting *rewriting, const struct stat *as,
                               struct error *error)
{
    size_t size = strlen(path) + sizeof(".XXXXXX");
    char *aside = memory_alloc(size);
    (void)snprintf(aside, size, "%s.XXXXXX", path);
    int fd = mkstemp(aside);
    if (fd < 0) {
        (void)error_set_errno(error, ERROR_IO, errno, "create a temporary file for %s", path);
        memory_free(aside);
        return error->code;
    }
    enum error_code code = ERROR_NONE;
    if (!write_aside(fd, &rewriting->text, as))
        code = error_set_errno(error, ERROR_IO, errno, "write %s", aside);
    if (code == ERROR_NONE && rewriting->names.size > 0)
        code = add_changed_defaults(settings, fd, aside, rewriting, error);
    if (code == ERROR_NONE)
        code = settings_check_restart(settings, aside, rewriting->given, error);
    if (code == ERROR_NONE && rename(aside, path) != 0)
        code = error_set_errno(error, ERROR_IO, errno, "rename %s to %s", aside, path);
    if (code != ERROR_NONE)
        (void)unlink(aside);
    else if (!sync_directory_of(path))
        code = error_set_errno(error, ERROR_IO, errno, "sync the directory of %s", path);
    (void)close(fd);
    memory_free(aside);
    return code;
}

static enum error_code rewrite_locked(struct settings *settings, const char *path,
                                      struct rewriting *rewriting, const struct stat *status,
                                      struct error *error)
{
    enum error_code code = config_read(path, &rewriting->text, error);
    if (code == ERROR_NONE)
        code =
            settings_compare(settings, path, rewriting->given, take_difference, rewriting, error);
    return code == ERROR_NONE && rewriting->names.size > 0
               ? replace(settings, path, rewriting, status, error)
               : code;
}

enum error_code rewrite(struct settings *settings, const char *path, const char *given,
                        const char *who, struct report *report, struct error *error)
{
    struct rewriting rewriting = {.given = given};
    struct stat status;
    char *real = realpath(path, NULL); /* a link stays one */
    if (real == NULL)
        return permissions_fail(error, errno == ENOENT ? ERROR_MISSING : ERROR_IO, "open", path);
    buffer_init(&rewriting.text);
    buffer_init(&rewriting.names);
    int fd = open_alone(real, &status, error);
    enum error_code code =
        fd < 0 ? error->code : rewrite_locked(settings, real, &rewriting, &status, error);
    if (fd >= 0)
        (void)close(fd);
    if (code != ERROR_NONE)
        REPORT(report, REPORT_ERROR, "raftd", "CONFIG REWRITE by %s: %s", who, error->text);
    else
        REPORT(report, REPORT_INFO, "raftd", "CONFIG REWRITE by %s: %s %s%.*s", who, path,
               rewriting.names.size == 0 ? "is already up to date" : "now contains ",
               (int)rewriting.names.size, (const char *)rewriting.names.data);
    buffer_deinit(&rewriting.names);
    buffer_deinit(&rewriting.text);
    free(real);
    return code;
}

enum error_code rewrite_with(struct settings *settings, const char *path, const char *given,
                             rewrite_editor *edit, const void *context, struct error *error)
{
    struct rewriting rewriting = {.given = given};
    struct stat status;
    char *real = realpath(path, NULL);
    int fd = open_alone(real != NULL ? real : path, &status, error);
    if (fd < 0) {
        free(real);
        return error->code;
    }
    buffer_init(&rewriting.text);
    enum error_code code = config_read(path, &rewriting.text, error);
    if (code == ERROR_NONE)
        code = edit(context, &rewriting.text, error);
    if (code == ERROR_NONE)
        code = replace(settings, real != NULL ? real : path, &rewriting, &status, error);
    buffer_deinit(&rewriting.text);
    (void)close(fd);
    free(real);
    return code;
}
