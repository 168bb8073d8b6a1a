/* local.h - runs programs on the workstation, and asks its user. Every function may block. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_LOCAL_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_LOCAL_H

#include <sys/types.h>

#include "common/bytes.h"
#include "common/error.h"

enum { SSH_FAILED = 255 };

/* Starts a program with these standard streams. `words` ends with NULL, and the program "raftctl"
 * is this one. Returns 0 or an error number. */
int local_start(const char *const *words, const int files[3], pid_t *child);

/* Runs a program without input, and appends to `output`, which may be NULL. Errors: ERROR_SYSTEM,
 * and those of explain_exit. */
WARN_UNUSED enum error_code local_run(const char *const *words, struct buffer *output,
                                      struct error *error);

/* Sets the code that matches an exit status, or else ERROR_UNAVAILABLE, and the last lines of
 * `text`, which it changes. */
enum error_code explain_exit(const char *program, int status, struct buffer *text,
                             struct error *error);

/* Appends a whole file. */
void append_file(struct buffer *to, int file);

/* Asks a question on standard input. Errors: ERROR_USAGE (not confirmed). */
WARN_UNUSED enum error_code confirm(const char *question, struct error *error);

#endif
