/* credentials.c - see credentials.h. */
#include "common/credentials.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/permissions.h"
#include "common/rng.h"
#include "common/text_file.h"

static enum error_code copy(char to[CREDENTIAL_SIZE], const char *from, const char *what,
                            struct error *error)
{
    size_t size = strlen(from);
    if (size >= CREDENTIAL_SIZE)
        return error_set(error, ERROR_USAGE, "%s: longer than %d bytes", what, CREDENTIAL_SIZE - 1);
    memcpy(to, from, size + 1);
    return ERROR_NONE;
}

/* The first line, without its end. */
static enum error_code read_password(const char *path, char to[CREDENTIAL_SIZE],
                                     struct error *error)
{
    if (text_file_first_line(path, to, CREDENTIAL_SIZE, error) != ERROR_NONE)
        return error_add(error, "MAILRAFT_PASSWORD_FILE");
    return to[0] != '\0'
               ? ERROR_NONE
               : error_set(error, ERROR_IO, "MAILRAFT_PASSWORD_FILE: no password in %s", path);
}

enum error_code credentials_find(struct credentials *credentials, const char *fallback,
                                 struct error *error)
{
    const char *user = getenv("MAILRAFT_USER");
    const char *password = getenv("REDISCLI_AUTH");
    const char *path = getenv("MAILRAFT_PASSWORD_FILE");
    *credentials = (struct credentials){0};
    enum error_code code =
        copy(credentials->user, user != NULL ? user : "default", "MAILRAFT_USER", error);
    if (code != ERROR_NONE)
        return code;
    if (password != NULL)
        code = copy(credentials->password, password, "REDISCLI_AUTH", error);
    else if (path != NULL)
        code = read_password(path, credentials->password, error);
    else if (fallback != NULL)
        code = copy(credentials->password, fallback, "requirepass", error);
    credentials->may_trim = password == NULL;
    credentials->are_given = credentials->password[0] != '\0';
    return code;
}

/* ---- a password that counts once ---- */

static bool path_of(const char *directory, char *path, size_t size)
{
    return (size_t)snprintf(path, size, "%s/rescue", directory) < size;
}

/* A file that root makes must be readable by the user who runs the server. */
static bool give_to_owner(int file, const char *directory)
{
    struct stat found;
    return geteuid() != 0 ||
           (stat(directory, &found) == 0 && fchown(file, found.st_uid, (gid_t)-1) == 0);
}

enum error_code rescue_make(const char *directory, char password[RESCUE_PASSWORD_SIZE],
                            struct error *error)
{
    char path[4096 + 16];
    char text[SHA256_TEXT_SIZE];
    (void)snprintf(password, RESCUE_PASSWORD_SIZE, "%016llx%016llx",
                   (unsigned long long)rng_entropy(), (unsigned long long)rng_entropy());
    struct digest digest = sha256_of(password, RESCUE_PASSWORD_SIZE - 1);
    digest_format(&digest, text);
    if (!path_of(directory, path, sizeof(path)))
        return error_set(error, ERROR_USAGE, "%s: the name is too long", directory);
    (void)unlink(path);
    int file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (file < 0)
        return permissions_fail(error, errno == ENOENT ? ERROR_MISSING : ERROR_IO, "make", path);
    bool is_written = give_to_owner(file, directory) &&
                      dprintf(file, "%s\n", text) == SHA256_TEXT_SIZE && fsync(file) == 0;
    int why = errno;
    is_written = close(file) == 0 && is_written;
    return is_written ? ERROR_NONE : error_set_errno(error, ERROR_IO, why, "write %s", path);
}

bool rescue_take(const char *directory, struct digest *digest)
{
    char path[4096 + 16];
    char text[SHA256_TEXT_SIZE] = "";
    FILE *file = path_of(directory, path, sizeof(path)) ? fopen(path, "re") : NULL;
    if (file == NULL)
        return false;
    bool is_read = fgets(text, sizeof(text), file) != NULL;
    (void)fclose(file);
    return unlink(path) == 0 && is_read && digest_parse(text, strlen(text), digest);
}
