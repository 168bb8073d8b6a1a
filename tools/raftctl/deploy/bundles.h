/* bundles.h - derives the files of every host from a deployment.
 *
 * A bundle is a directory with one host's files under etc/, the script "install", and that script's
 * "parameters". The working directory is the deployment's. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_BUNDLES_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_BUNDLES_H

#include "tools/raftctl/deploy/directory.h"

/* Adds all bundles to `files`. A server keeps its certificate, unless `renew` is set or its names
 * have changed. Errors: those of ca_issue, of reading ca.key, and of unusable addresses. */
WARN_UNUSED enum error_code bundles_compose(struct deployment *deployment, bool renew,
                                            struct files *files, struct error *error);

#endif
