/* log_file.c - see log_file.h. */
#include "server/raftd/log_file.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "common/permissions.h"

enum error_code log_file_open(const char *path, struct error *error)
{
    int fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_NOCTTY | O_CLOEXEC, 0640);
    int failed = fd < 0 || dup2(fd, STDERR_FILENO) < 0 ? errno : 0;
    if (fd >= 0)
        (void)close(fd);
    error_clear(error);
    if (failed == 0)
        return ERROR_NONE;
    (void)error_set_errno(error, ERROR_IO, failed, "open log file %s", path);
    return permissions_explain(error, failed, path);
}
