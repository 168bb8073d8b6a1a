/* model_host.h - a model of one host of a deployment: what each verb of the agent does to it.
 *
 * deploy_verbs.c holds it against a real host. Of the settings it knows that REFUSED_SETTING keeps
 * a server from reloading or starting, and which ones need a restart. */
#ifndef MAILRAFT_TEST_UNIT_DEPLOY_MODEL_HOST_H
#define MAILRAFT_TEST_UNIT_DEPLOY_MODEL_HOST_H

#include "tools/raftctl/deploy/step.h"

#define REFUSED_SETTING "aclfile /missing.acl\n"

enum { MODEL_FILES_MAX = 24 };

struct model_files {
    struct {
        char path[96];
        struct buffer content;
    } items[MODEL_FILES_MAX];
};

/* A data directory, an archive or a backup. */
struct model_data {
    bool exists;
    bool is_corrupt;
    u64 incarnation; /* 0: blank */
    u64 index;
    u64 writes;        /* a bit for each write of the client */
    u32 members;       /* a bit for each server ID */
    u32 joined;        /* the members whose data directory the log records */
    u32 passwords;     /* a bit for each that the user default has */
    u32 users;         /* counts the changes of users */
    u32 user_lines[2]; /* as in a directory: those that the users follow */
    u32 peer_ports[8]; /* by server ID, as in a directory */
};

struct model_host {
    struct model_files files;
    struct model_files kept;    /* from before the session's first change */
    struct model_files started; /* with which the service has started */
    struct model_files loaded;  /* as of its last reload */
    bool has_kept;
    u32 peer_port;      /* in every server line of `started`, as in a directory */
    u32 announced_port; /* the last one that its server has had the cluster record */
    char version[PACKAGE_VERSION_SIZE];
    bool is_active;
    bool is_enabled;
    bool is_marked;
    bool is_full; /* its system disk */
    struct model_data data;
    struct model_data incoming; /* STEP_REPLACE installs it */
    bool loses_power;           /* STEP_REPLACE ends after its point of no return */
};

/* NULL: there is no such file. */
const struct buffer *model_file(const struct model_files *files, const char *path);
/* NULL removes it. */
void model_put(struct model_files *files, const char *path, const struct buffer *content);

void model_host_deinit(struct model_host *host);

/* As systemctl start. Returns whether the service then runs. */
bool model_host_start(struct model_host *host);

/* Performs STEP_READ, STEP_CHECK, or a step that changes the host. */
enum error_code model_host_perform(struct model_host *host, const struct survey *survey,
                                   const struct step *step, struct task *task, struct error *error);

#endif
