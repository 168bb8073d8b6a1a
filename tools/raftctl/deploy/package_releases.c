/* package_releases.c - what each release can do; see package.h. */
#include <stdio.h>
#include <string.h>

#include "common/feature.h"
#include "server/include/mailraft.h"
#include "tools/raftctl/deploy/package.h"

bool package_supports_level(const char *version, u64 level)
{
    static_assert(FEATURE_NEWEST == FEATURE_EVICTION, "name the new level's release");
    if (level > FEATURE_NEWEST)
        return package_is_later_release(version);
    return level < FEATURE_EVICTION || strverscmp(version, "0.8") >= 0;
}

bool package_is_too_old(const char *version)
{
    return strverscmp(version, "0.7") < 0;
}

bool package_is_later_release(const char *version)
{
    char release[PACKAGE_VERSION_SIZE];
    (void)snprintf(release, sizeof(release), "%.*s", (int)strspn(version, "0123456789."), version);
    return strverscmp(release, MAILRAFT_VERSION) > 0;
}
