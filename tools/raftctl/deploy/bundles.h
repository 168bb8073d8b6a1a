/* bundles.h - derives the files of every host from a deployment.
 *
 * A bundle is a directory with one host's files under etc/, the script "install", and that script's
 * "parameters". The working directory is the deployment's. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_BUNDLES_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_BUNDLES_H

#include "server/settings/settings.h"
#include "tools/raftctl/deploy/ca.h"
#include "tools/raftctl/deploy/files.h"
#include "tools/raftctl/deploy/hosts.h"

#define SERVER_BUNDLE "server-%u"

enum { BUNDLE_NAME_SIZE = 24 };

struct deployment {
    char id[64]; /* random; keeps the bundles off the hosts of other deployments */
    char password[CONFIG_LINE_SIZE];
    char token[CONFIG_LINE_SIZE];
    struct ca ca; /* its key is read only when a certificate is needed */
    struct hosts balancers;
    struct host archiver;
    struct buffer config;     /* the text of the shared cluster.conf */
    struct settings settings; /* what that text says */
};

/* Adds all bundles to `files`. A server keeps its certificate, unless `renew` is set or its names
 * have changed. Errors: those of ca_issue, of reading ca.key, and of unusable addresses. */
WARN_UNUSED enum error_code bundles_compose(struct deployment *deployment, bool renew,
                                            struct files *files, struct error *error);

#endif
