/* script.h - scenario text under construction. */
#ifndef MAILRAFT_SIM_EXPLORE_SCRIPT_H
#define MAILRAFT_SIM_EXPLORE_SCRIPT_H

#include "tools/raftsim/explore/path.h"

enum { SCRIPT_SIZE = 16 * 1024 }; /* holds the longest path */

struct script {
    size_t size;
    char text[SCRIPT_SIZE]; /* NUL-terminated */
};

void script_add(struct script *script, const char *format, ...) PRINTF_LIKE(2, 3);

struct server_names {
    char text[2 * EXPLORE_SERVERS_MAX];
};

/* "1,3" */
struct server_names script_servers(cluster_set set);

#endif
