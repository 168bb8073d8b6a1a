/* installation.c - see installation.h. */
#include "tools/lib/explain/installation.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static enum installation kind;

static bool is_beside(const char *path, const char *name)
{
    char other[PATH_MAX + NAME_MAX];
    (void)snprintf(other, sizeof(other), "%.*s/%s", (int)(strrchr(path, '/') - path), path, name);
    return access(other, F_OK) == 0;
}

void installation_detect(const char *config)
{
    char path[PATH_MAX];
    char packaged[PATH_MAX];
    if (realpath(config, path) == NULL)
        kind = INSTALLATION_UNKNOWN;
    else if (is_beside(path, "state/id") || is_beside(path, "deployment-id"))
        kind = INSTALLATION_DEPLOYED;
    else if (realpath(PACKAGED_CONFIG, packaged) != NULL && strcmp(path, packaged) == 0)
        kind = INSTALLATION_PACKAGED;
    else
        kind = INSTALLATION_PLAIN;
}

enum installation installation_kind(void)
{
    return kind;
}

bool installation_is_packaged(void)
{
    return kind == INSTALLATION_PACKAGED || kind == INSTALLATION_DEPLOYED;
}
