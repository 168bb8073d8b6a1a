/* permissions.c - see permissions.h. */
#include "common/permissions.h"

#include <errno.h>

#ifdef __linux__
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { USER_NAME_SIZE = 64, USER_RECORD_SIZE = 4096 };

static const char *user_name(uid_t user, char name[USER_NAME_SIZE])
{
    struct passwd record;
    struct passwd *found = NULL;
    char strings[USER_RECORD_SIZE];
    if (getpwuid_r(user, &record, strings, sizeof(strings), &found) == 0 && found != NULL)
        (void)snprintf(name, USER_NAME_SIZE, "%s", found->pw_name);
    else
        (void)snprintf(name, USER_NAME_SIZE, "%u", (unsigned)user);
    return name;
}

/* Shortens `path` to its parent directory. Returns false if it has none. */
static bool move_to_parent(char *path)
{
    if (strcmp(path, "/") == 0 || strcmp(path, ".") == 0)
        return false;
    const char *parent = dirname(path);
    memmove(path, parent, strlen(parent) + 1);
    return true;
}

/* Shortens `path` to what denies access: the file itself, or else the nearest visible directory.
 * Returns false if their modes allow everything, as when a security module has refused. */
static bool find_obstacle(char *path, struct stat *status)
{
    for (bool is_parent = false;; is_parent = true) {
        if (stat(path, status) == 0) {
            int rights = R_OK | W_OK | (S_ISDIR(status->st_mode) ? X_OK : 0);
            if (faccessat(AT_FDCWD, path, rights, AT_EACCESS) != 0)
                return true;
            if (is_parent)
                return false;
        }
        if (!move_to_parent(path))
            return false;
    }
}

enum error_code permissions_explain(struct error *error, int error_number, const char *path)
{
    char obstacle[PATH_MAX];
    char owner[USER_NAME_SIZE];
    char user[USER_NAME_SIZE];
    struct stat status;
    (void)snprintf(obstacle, sizeof(obstacle), "%s", path);
    if (error_number != EACCES || !find_obstacle(obstacle, &status))
        return error->code;
    unsigned mode = status.st_mode & ACCESSPERMS;
    if (status.st_uid == geteuid())
        return error_set(error, error->code, "%s; %s has mode %03o: correct it with chmod",
                         error->text, obstacle, mode);
    return error_set(error, error->code,
                     "%s; the owner of %s is %s (mode %03o), but this process runs as %s: give "
                     "that user access, for example with chown",
                     error->text, obstacle, user_name(status.st_uid, owner), mode,
                     user_name(geteuid(), user));
}
#else /* WebAssembly has no users */
enum error_code permissions_explain(struct error *error, int error_number, const char *path)
{
    (void)error_number;
    (void)path;
    return error->code;
}
#endif

enum error_code permissions_fail(struct error *error, enum error_code code, const char *verb,
                                 const char *path)
{
    int number = errno;
    (void)error_set_errno(error, code, number, "%s %s", verb, path);
    return permissions_explain(error, number, path);
}
