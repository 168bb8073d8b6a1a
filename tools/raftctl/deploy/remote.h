/* remote.h - runs local programs, and scripts on a deployment's hosts through the system's ssh.
 *
 * Every function blocks. If the program or script fails, the error has the last lines of its
 * standard error, and the code that matches its exit status (ERROR_UNAVAILABLE if none does). */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_REMOTE_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_REMOTE_H

#include "tools/raftctl/deploy/inventory.h"

/* Files that the Makefile links in. `symbol` is the path below tools/, with underscores. */
#define EMBEDDED(name, symbol)                                                  \
    extern const char name##_start[] __asm__("_binary_tools_" symbol "_start"); \
    extern const char name##_end[] __asm__("_binary_tools_" symbol "_end")
#define APPEND_EMBEDDED(to, name) \
    buffer_append(to, name##_start, (uintptr_t)name##_end - (uintptr_t)name##_start)

enum { SSH_FAILED = 255 };

/* All zeros: no input, and the output is discarded. */
struct run_io {
    const struct buffer *input;
    const char *input_path;  /* instead of `input` */
    struct buffer *output;   /* standard output is appended */
    const char *output_path; /* instead of `output`: a new file, which is synced */
    u64 output_size;         /* set to that file's size */
    struct buffer *errors;   /* standard error is appended */
    int status;              /* set to the exit status; SSH_FAILED: the host is unreachable */
};

/* `words` ends with NULL. The program "raftctl" is this one. `io` may be NULL. */
WARN_UNUSED enum error_code local_run(const char *const *words, struct run_io *io,
                                      struct error *error);

/* Runs `script` with sh -eu, as root, with umask 077. Other users of either host can see the
 * script, so pass secrets as input. `io` may be NULL. */
WARN_UNUSED enum error_code remote_run(const struct roles *roles, const struct host *host,
                                       const char *script, struct run_io *io, struct error *error);

/* As remote_run, but in a temporary copy of the node's bundle, and with the functions and
 * parameters of its install script. The script has no input. */
WARN_UNUSED enum error_code remote_run_in_bundle(const struct roles *roles, const struct node *node,
                                                 const char *script, struct run_io *io,
                                                 struct error *error);

/* Appends `word` quoted for sh. */
void shell_quote(struct buffer *to, const char *word);

/* Asks a question on standard input, unless `yes` is set. Errors: ERROR_USAGE (not confirmed). */
WARN_UNUSED enum error_code confirm(bool yes, const char *question, struct error *error);

#endif
