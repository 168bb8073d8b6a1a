/* permissions.h - explains "Permission denied": which file is in the way, and who owns it.
 *
 * Thread: any. */
#ifndef MAILRAFT_COMMON_PERMISSIONS_H
#define MAILRAFT_COMMON_PERMISSIONS_H

#include "common/error.h"

/* If `error_number` is EACCES, appends the owner and mode of the file or directory that denies
 * access to `path`. Returns the error's code, which stays unchanged. Blocks. */
enum error_code permissions_explain(struct error *error, int error_number, const char *path);

/* Sets "VERB PATH: REASON" from errno, and explains it as above. */
enum error_code permissions_fail(struct error *error, enum error_code code, const char *verb,
                                 const char *path);

#endif
