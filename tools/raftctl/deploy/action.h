/* action.h - the command line of raftctl deploy, as its actions receive it. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_ACTION_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_ACTION_H

#include <limits.h>

#include "tools/raftctl/deploy/directory.h"
#include "tools/raftctl/subcommand.h"

enum deploy_verb { CREATE, ADD, REMOVE, RENEW, UPDATE, APPLY, RESTORE, ADOPT };

struct restore_options {
    char file[PATH_MAX];      /* absolute; empty: the archive */
    const char *point;        /* NULL: the newest state */
    const char *point_option; /* "--before" or "--through" */
    const char *age;          /* NULL: none is subtracted */
    struct hosts fenced;
    bool keeps_users; /* those of the restored state */
    bool abandons;
};

struct deploy_options {
    enum deploy_verb action;
    const char *directory;
    const char *name; /* NULL: that of the directory */
    struct hosts servers;
    struct roles roles;
    struct server_ids leaving;
    bool replaces;
    bool learner;
    const char *package;            /* an absolute path; NULL: none */
    const char *skipped[NODES_MAX]; /* hosts, or names of bundles */
    u32 skipped_count;
    bool dry_run;
    bool checks; /* a dry run whose exit status shows pending changes */
    bool force;
    bool retires_password;
    struct restore_options restore;
    bool yes; /* ask no question */
};

/* Runs in the deployment's directory, which is locked. `deployment` is new, and the caller's. */
typedef enum error_code deploy_action(const struct deploy_options *options,
                                      struct deployment *deployment, struct error *error);

/* Brings every host to the directory's state, and checks the result. */
deploy_action apply_run;

/* deploy remove and deploy add --replace leave this file, with the server's host. Only it lets
 * apply remove a member: a line that is missing by mistake must not. */
#define LEAVING_FILE "state/leaving-%u"

#endif
