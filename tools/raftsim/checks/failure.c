/* failure.c - records the first failure of a run. See cluster.h. */
#include <stdarg.h>

#include "tools/raftsim/world/inside.h"

const struct cluster_failure *cluster_failure(const struct cluster *cluster)
{
    return cluster->failed ? &cluster->failure : NULL;
}

void cluster_play_on(struct cluster *cluster, u64 until_ns)
{
    cluster->plays_on_until_ns = until_ns;
}

bool cluster_has_stopped(const struct cluster *cluster)
{
    return cluster->failed && cluster->world.now_ns >= cluster->plays_on_until_ns;
}

void cluster_fail(struct cluster *cluster, const char *property, cluster_set servers,
                  const char *format, ...)
{
    if (cluster->failed)
        return;
    cluster->failed = true;
    cluster->failure.property = property;
    cluster->failure.time_ns = cluster->world.now_ns;
    cluster->failure.servers = servers;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(cluster->failure.text, sizeof(cluster->failure.text), format, arguments);
    va_end(arguments);
    story_failure(cluster, &cluster->failure);
}
