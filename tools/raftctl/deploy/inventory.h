/* inventory.h - which hosts a deployment has, and what runs on each. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_INVENTORY_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_INVENTORY_H

#include "server/settings/settings.h"
#include "tools/raftctl/deploy/files.h"
#include "tools/raftctl/deploy/hosts.h"

#define SERVER_BUNDLE "server-%u"

enum {
    BUNDLE_NAME_SIZE = 24,
    BALANCERS_MAX = 64, /* every certificate names them all */
    NODES_MAX = SERVERS_MAX + BALANCERS_MAX + 2,
    SSH_OPTIONS_SIZE = 1024
};

/* What cluster.conf does not say about the hosts. It is stored in state/. */
struct roles {
    struct hosts balancers[BALANCERS_MAX]; /* the names of each; SSH uses the first */
    u32 balancer_count;
    struct host prometheus;     /* empty text: unknown */
    struct host archiver;       /* "localhost": the host of Prometheus */
    char ssh[SSH_OPTIONS_SIZE]; /* options for ssh, separated by spaces */
    bool has_ssh;               /* false: `ssh` was never given */
};

enum node_role { NODE_SERVER, NODE_BALANCER, NODE_ARCHIVER, NODE_PROMETHEUS };

/* One role on one host. */
struct node {
    enum node_role role;
    server_id id; /* 0: not a server */
    char bundle[BUNDLE_NAME_SIZE];
    struct host host; /* the SSH destination */
};

/* `names` is a comma-separated list. Errors: ERROR_USAGE. */
WARN_UNUSED enum error_code roles_add_balancer(struct roles *roles, const char *names,
                                               struct error *error);
/* Errors: ERROR_USAGE. */
WARN_UNUSED enum error_code roles_set_ssh(struct roles *roles, const char *options,
                                          struct error *error);

/* Replaces each part of `roles` that `given` has. */
void roles_override(struct roles *roles, const struct roles *given);

WARN_UNUSED enum error_code roles_load(struct roles *roles, struct error *error);
void roles_save(const struct roles *roles, struct files *files);

/* "balancer" for index 0, then "balancer-2" and so on. */
void balancer_bundle(u32 index, char name[BUNDLE_NAME_SIZE]);

/* Lists the servers, the balancers, the archiver and Prometheus, in this order. A role whose host
 * is unknown is left out. Errors: ERROR_USAGE. */
WARN_UNUSED enum error_code inventory_list(const struct configuration *members,
                                           const struct roles *roles, struct node nodes[NODES_MAX],
                                           u32 *count, struct error *error);

/* Prints a line with the role and host of each node, and a balancer's other names. */
void inventory_print(const struct roles *roles, const struct node *nodes, u32 count);

#endif
