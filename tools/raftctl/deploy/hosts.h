/* hosts.h - host names and IP addresses, in a form that is safe in every generated file. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_HOSTS_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_HOSTS_H

#include "common/error.h"
#include "common/types.h"

enum { HOST_SIZE = 120 }; /* with brackets and a port, it fits a member's address */

struct host {
    enum { HOST_NAME, HOST_IPV4, HOST_IPV6 } kind;
    char text[HOST_SIZE];          /* canonical: equal hosts have equal texts */
    char bracketed[HOST_SIZE + 2]; /* the form to put before ":PORT" */
};

struct hosts {
    u32 count;
    struct host items[SERVERS_MAX];
};

/* IPv6 addresses may have brackets. Errors: ERROR_USAGE. */
WARN_UNUSED enum error_code host_parse(const char *text, struct host *host, struct error *error);

/* The host of a valid HOST:PORT. Errors: ERROR_USAGE. */
WARN_UNUSED enum error_code host_of_address(const char *address, struct host *host,
                                            struct error *error);

/* Appends a comma-separated list. Errors: ERROR_USAGE, also for a repeated host. */
WARN_UNUSED enum error_code hosts_add(struct hosts *hosts, const char *list, struct error *error);

#endif
