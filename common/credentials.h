/* credentials.h - as whom a tool shows up at a server, and by which password. Both come from the
 * environment or from a file: what stands on a command line can be read by everybody (ps).
 *
 *   REDISCLI_AUTH           the password, as for redis-cli
 *   MAILRAFT_PASSWORD_FILE  or a file whose first line it is
 *   MAILRAFT_USER           the user; else "default"
 *
 * Thread: any. */
#ifndef MAILRAFT_COMMON_CREDENTIALS_H
#define MAILRAFT_COMMON_CREDENTIALS_H

#include "common/error.h"
#include "common/sha256.h"
#include "common/types.h"

enum { CREDENTIAL_SIZE = 513 /* of a name or a password, with its NUL */ };

struct credentials {
    bool are_given; /* else nothing is to be said */
    bool may_trim;  /* if the password is rejected, try it without trailing white space */
    char user[CREDENTIAL_SIZE];
    char password[CREDENTIAL_SIZE];
};

/* `fallback`: the password when the environment names none; NULL or "": there is none. Errors:
 * ERROR_MISSING, ERROR_IO (the file), ERROR_USAGE (too long). Blocks. */
WARN_UNUSED enum error_code credentials_find(struct credentials *credentials, const char *fallback,
                                             struct error *error);

/* ---- a password that counts once ----
 *
 * When nobody knows an administrator's password any more, whoever may write into a server's data
 * directory can make one that this server takes from its next start on, until it is started again.
 * The file DIR/rescue holds its digest, 64 digits and a line's end, and is gone when it was read.
 */

enum { RESCUE_PASSWORD_SIZE = 33 /* with its NUL */ };

/* Makes one, in place of one that was not used. Errors: ERROR_MISSING (there is no such directory),
 * ERROR_IO. Blocks. */
WARN_UNUSED enum error_code rescue_make(const char *directory, char password[RESCUE_PASSWORD_SIZE],
                                        struct error *error);
/* Whether there is one; then its digest, and the file is gone. Blocks. */
bool rescue_take(const char *directory, struct digest *digest);

#endif
