/* package.h - the Debian package that raftctl deploy apply installs. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_PACKAGE_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_PACKAGE_H

#include <limits.h>

#include "common/error.h"
#include "common/types.h"

enum { PACKAGE_VERSION_SIZE = 64 };

/* Reads the version, and checks that the file is the package mailraft, and that its release accepts
 * the cluster.conf of the working directory. Errors: ERROR_USAGE, ERROR_CONFIG, ERROR_MISMATCH (too
 * old). Blocks. */
WARN_UNUSED enum error_code package_inspect(const char *path, char version[PACKAGE_VERSION_SIZE],
                                            struct error *error);

/* Finds the package mailraft-tools of that version in the directory of `path`. Blocks. */
bool package_find_tools(const char *path, const char *version, char found[PATH_MAX]);

/* Whether servers of that version, which is not too old, can run at this feature level. */
bool package_supports_level(const char *version, u64 level);

/* Whether its servers lack FEATURE_OLDEST_PEER. raftctl deploy neither installs nor operates them.
 */
bool package_is_too_old(const char *version);

/* Ends a message that names such a release. */
#define PACKAGE_TOO_OLD \
    "but raftctl deploy needs 0.7.0 or later. To upgrade from it, see upgrades.md"

/* Whether it is a later release than this program. */
bool package_is_later_release(const char *version);

#endif
