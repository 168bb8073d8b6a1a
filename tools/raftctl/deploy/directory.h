/* directory.h - a deployment, and the working directory that stores it.
 *
 * The directory's sources are cluster.conf, the secrets and state/ (sharing.h says which of them
 * git tracks). Every action derives all
 * bundles from them again, and writes cluster.conf last, so that it can be repeated after a
 * failure. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_DIRECTORY_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_DIRECTORY_H

#include "server/settings/settings.h"
#include "tools/raftctl/deploy/ca.h"
#include "tools/raftctl/deploy/inventory.h"

struct deployment {
    char id[64]; /* random; keeps the bundles off the hosts of other deployments */
    char password[CONFIG_LINE_SIZE];
    char token[CONFIG_LINE_SIZE];
    struct ca ca;             /* its key is read only when a certificate is needed */
    bool adopts_certificates; /* the servers keep theirs, whatever names those have */
    bool is_fetched_for_git;  /* by an adopt that was started in a git work tree */
    struct roles roles;
    struct buffer config;         /* the text that all hosts share: see secret_lines.h */
    struct settings settings;     /* what that text says */
    struct node nodes[NODES_MAX]; /* set by directory_compose */
    u32 node_count;
};

struct deployment *deployment_create(void);
void deployment_destroy(struct deployment *deployment);

/* Reads the sources into a new deployment. */
WARN_UNUSED enum error_code directory_load(struct deployment *to, struct error *error);

/* Takes over the roles that the command line has `given`, parses deployment->config again, and adds
 * state/, all bundles and cluster.conf to `files`. `renew` replaces every certificate. */
WARN_UNUSED enum error_code directory_compose(struct deployment *deployment,
                                              const struct roles *given, bool renew,
                                              struct files *files, struct error *error);

/* Writes what was composed, and removes the bundles of former members. */
WARN_UNUSED enum error_code directory_write(const struct deployment *deployment, bool renew,
                                            const struct files *files, struct error *error);

/* Composes and writes, as raftctl deploy update does. */
WARN_UNUSED enum error_code directory_update(struct deployment *deployment,
                                             const struct roles *given, struct error *error);

#endif
