/* locate.h - finds raftctl's configuration, and the files that it names, from any directory.
 *
 * Thread: main. */
#ifndef MAILRAFT_RAFTCTL_LOCATE_H
#define MAILRAFT_RAFTCTL_LOCATE_H

#include "common/packaged.h"
#include "server/settings/settings.h"

/* Whether PACKAGED_CONFIG applies when nothing else is configured. It does if it is readable,
 * unless another cluster answers at the address of a raftd without arguments. Blocks. */
bool locate_packaged_config(void);

/* Adds to a failure that PACKAGED_CONFIG was skipped, if this user may not read it. */
void locate_explain_failure(struct error *error);

/* Looks next to `config` for the CA file and the password file, if their paths are relative and not
 * found from the working directory. Blocks. */
void locate_named_files(struct settings_values *values, const char *config);

#endif
