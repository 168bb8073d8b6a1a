/* installation.h - how the cluster was installed, which decides the commands that advice names.
 *
 * The process asks about one cluster, so this is set once, before any other thread starts. */
#ifndef MAILRAFT_TOOLS_EXPLAIN_INSTALLATION_H
#define MAILRAFT_TOOLS_EXPLAIN_INSTALLATION_H

#include "common/packaged.h"
#include "common/types.h"

enum installation {
    INSTALLATION_UNKNOWN,  /* there is no configuration file */
    INSTALLATION_PLAIN,    /* raftd is started by hand or by raftcluster */
    INSTALLATION_PACKAGED, /* by the package's unit */
    INSTALLATION_DEPLOYED  /* the same, with files that raftctl deploy writes */
};

/* Looks at the configuration file's surroundings. Blocks. */
void installation_detect(const char *config);

enum installation installation_kind(void);

/* Whether the servers run as units, whose files have fixed paths and belong to one user. */
bool installation_is_packaged(void);

/* What surrounds every change to a deployment. */
#define IN_DEPLOYMENT(change) \
    "in the deployment's directory, " change ", then run raftctl deploy apply ."

#endif
