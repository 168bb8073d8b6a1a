/* haproxy.h - the files that make HAProxy a deployment's balancer. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_HAPROXY_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_HAPROXY_H

#include "server/settings/settings.h"
#include "tools/raftctl/deploy/hosts.h"

#define HAPROXY_METRICS_PORT "8379"

struct haproxy {
    const struct settings_values *values;
    const struct host *address; /* the only one on which it listens; NULL: it listens on all */
    const char *check_port;     /* the servers' HTTP port */
    const char *token;          /* for the metrics; only its hash is written */
};

/* Appends the deployment's sections of haproxy.cfg. */
void haproxy_write_config(const struct haproxy *haproxy, struct buffer *text);

/* Appends the drop-in for haproxy.service. */
void haproxy_write_drop_in(const struct haproxy *haproxy, struct buffer *text);

/* Appends the hosts of the servers that are given by name, each after a space. */
u32 haproxy_write_names(const struct haproxy *haproxy, struct buffer *text);

#endif
