/* package.c - see package.h. */
#include "tools/raftctl/deploy/package.h"

#include <stdio.h>
#include <string.h>

#include "common/feature.h"
#include "server/include/mailraft.h"
#include "server/settings/overrides.h"
#include "tools/raftctl/deploy/remote.h"

/* The package's raftctl may not run on this machine. Only status 78 is a verdict. */
static const char check_config[] =
    "copy=$(mktemp -d); trap 'rm -rf \"$copy\"' EXIT\n"
    "dpkg-deb --extract \"$1\" \"$copy\" || exit 65\n"
    "\"$copy/usr/bin/raftctl\" conf get cluster-id -c cluster.conf; [ $? != 78 ] || exit 78";

enum error_code package_inspect(const char *path, char version[PACKAGE_VERSION_SIZE],
                                struct error *error)
{
    struct buffer output = {0};
    char name[64] = "";
    const char *const show[] = {"dpkg-deb", "--show", "--showformat=${Package} ${Version}", path,
                                NULL};
    enum error_code code = local_run(show, &(struct run_io){.output = &output}, error);
    if (code == ERROR_NONE &&
        (sscanf(overrides_text(&output), "%63s %63[-+.:~0-9A-Za-z]", name, version) != 2 ||
         strcmp(name, "mailraft") != 0))
        code = error_set(error, ERROR_USAGE, "%s is the package %s", path, name);
    buffer_deinit(&output);
    if (code != ERROR_NONE) {
        error->code = ERROR_USAGE;
        return error_add(error, "expected a file mailraft_VERSION_ARCHITECTURE.deb");
    }
    const char *const check[] = {"sh", "-c", check_config, "sh", path, NULL};
    code = local_run(check, NULL, error);
    if (code == ERROR_CONFIG)
        return error_add(error, "release %s refuses cluster.conf, so change that first", version);
    return code;
}

bool package_supports_level(const char *version, u64 level)
{
    _Static_assert(FEATURE_NEWEST == FEATURE_DUE_KEYS, "name the new level's release");
    if (level > FEATURE_NEWEST)
        return package_is_later_release(version);
    return level < FEATURE_DUE_KEYS || strverscmp(version, "0.7") >= 0;
}

bool package_refuses_old_peers(const char *version)
{
    return strverscmp(version, "0.7") >= 0;
}

bool package_is_too_old(const char *version)
{
    return strverscmp(version, "0.5") < 0;
}

bool package_is_later_release(const char *version)
{
    char release[PACKAGE_VERSION_SIZE];
    (void)snprintf(release, sizeof(release), "%.*s", (int)strspn(version, "0123456789."), version);
    return strverscmp(release, MAILRAFT_VERSION) > 0;
}
