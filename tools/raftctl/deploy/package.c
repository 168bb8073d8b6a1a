/* package.c - see package.h. */
#include "tools/raftctl/deploy/package.h"

#include <dirent.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>

#include "server/settings/overrides.h"
#include "tools/raftctl/deploy/local.h"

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
    enum error_code code = local_run(show, &output, error);
    if (code == ERROR_NONE &&
        (sscanf(overrides_text(&output), "%63s %63[-+.:~0-9A-Za-z]", name, version) != 2 ||
         strcmp(name, "mailraft") != 0))
        code = error_set(error, ERROR_USAGE, "%s is the package %s", path, name);
    buffer_deinit(&output);
    if (code != ERROR_NONE) {
        error->code = ERROR_USAGE;
        return error_add(error, "expected a file mailraft_VERSION_ARCHITECTURE.deb");
    }
    if (package_is_too_old(version))
        return error_set(error, ERROR_MISMATCH,
                         "%s is release %s, but raftctl deploy needs 0.7.0 or later", path,
                         version);
    const char *const check[] = {"sh", "-c", check_config, "sh", path, NULL};
    code = local_run(check, NULL, error);
    if (code == ERROR_CONFIG)
        return error_add(error, "release %s refuses cluster.conf, so change that first", version);
    return code;
}

bool package_find_tools(const char *path, const char *version, char found[PATH_MAX])
{
    char directory[PATH_MAX];
    char start[PACKAGE_VERSION_SIZE + 32];
    bool exists = false;
    (void)snprintf(directory, sizeof(directory), "%s", path);
    (void)snprintf(start, sizeof(start), "mailraft-tools_%s_", version);
    const char *parent = dirname(directory);
    DIR *listing = opendir(parent);
    for (const struct dirent *entry;
         listing != NULL && !exists && (entry = readdir(listing)) != NULL;) {
        const char *ending = strrchr(entry->d_name, '.');
        exists = strncmp(entry->d_name, start, strlen(start)) == 0 && ending != NULL &&
                 strcmp(ending, ".deb") == 0 &&
                 snprintf(found, PATH_MAX, "%s/%s", parent, entry->d_name) < PATH_MAX;
    }
    if (listing != NULL)
        (void)closedir(listing);
    return exists;
}
