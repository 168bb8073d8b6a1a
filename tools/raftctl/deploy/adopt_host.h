/* adopt_host.h - what raftctl deploy adopt reads from one host, and the shared cluster.conf in it.
 */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_ADOPT_HOST_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_ADOPT_HOST_H

#include "tools/raftctl/deploy/package.h"
#include "tools/raftctl/deploy/session.h"

/* A part that the host lacks is empty. */
enum found_part {
    FOUND_CONFIG,
    FOUND_ID, /* empty: the host was set up by hand */
    FOUND_REVISIONS,
    FOUND_BALANCER,
    FOUND_ARCHIVER,
    FOUND_PROMETHEUS,
    FOUND_DATA,
    FOUND_PASSWORD,
    FOUND_TOKEN,
    FOUND_CA,
    FOUND_CERTIFICATE, /* with its key */
    FOUND_MEMBERS,     /* as "server" lines; empty: the cluster does not serve */
    FOUND_PARTS
};

struct found {
    struct host host;
    server_id id;                       /* 0: unknown, or no server */
    struct error failure;               /* why it could not be read */
    char release[PACKAGE_VERSION_SIZE]; /* of raftd; "": none */
    struct buffer parts[FOUND_PARTS];
};

/* Sets `parts` or `failure`, and returns whether the host was read. Blocks. */
bool found_read(struct found *found, struct ssh_pool *pool);
void found_deinit(struct found *found);

/* The first line of a part. */
void found_line(const struct found *found, enum found_part part, char line[CONFIG_LINE_SIZE]);

/* Appends the host's configuration as the directory keeps it: without a password or the lines for
 * this host, with the directory's paths, and with every current member. */
void found_shared_config(const struct found *found, struct buffer *to);

/* Appends " KEY" for each setting of `one` that `other` lacks or has with another value. */
void found_name_differences(const struct found *one, const struct found *other, struct buffer *to);

#endif
