/* rollout.h - carries out a plan, in an order that keeps the cluster available.
 *
 * Nothing records its progress: after an interruption, a new survey finds what remains. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_ROLLOUT_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_ROLLOUT_H

#include "tools/raftctl/deploy/live.h"
#include "tools/raftctl/deploy/plan.h"

struct departure {
    server_id id;
    server_id successor; /* 0: none */
    struct host host;
};

struct rollout {
    struct plan plan;
    struct live live;
    struct departure departures[SERVERS_MAX];
    u32 departure_count;
    bool backs_up;             /* an upgrade begins */
    bool accepts_downtime;     /* the operator has agreed to it */
    bool has_disturbed_scrape; /* earlier scrapes prove nothing */
};

/* Makes live log in, with the directory's password or else a previous one. `*is_new` tells which.
 * Errors: ERROR_CONFIG (the cluster accepts none). Blocks. */
WARN_UNUSED enum error_code rollout_log_in(struct rollout *rollout, bool *is_new,
                                           struct error *error);

/* Asks the operator if a restart would stop a cluster of one or two voters. */
WARN_UNUSED enum error_code rollout_confirm_downtime(struct rollout *rollout, struct error *error);

/* Changes the hosts, and stops at the first failure. Blocks. */
WARN_UNUSED enum error_code rollout_run(struct rollout *rollout, struct error *error);

/* Checks every server, balancer, the archive and the metrics. Blocks. */
WARN_UNUSED enum error_code rollout_verify(struct rollout *rollout, struct error *error);

/* Probes a balancer for one server, with advice on failure. Blocks. */
WARN_UNUSED enum error_code rollout_probe(const struct rollout *rollout,
                                          const struct task *balancer, server_id id,
                                          struct error *error);

#endif
