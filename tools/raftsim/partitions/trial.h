/* trial.h - runs one pattern in the simulator, and judges which servers served.
 *
 * The run is a scenario, so `raftsim play` and the playground repeat it exactly. The playground
 * accepts no `repeat`, and no statement that waits except `run`. */
#ifndef MAILRAFT_SIM_PARTITIONS_TRIAL_H
#define MAILRAFT_SIM_PARTITIONS_TRIAL_H

#include "tools/raftsim/partitions/pattern.h"

enum {
    TRIAL_PARTITION_MS = 4000,
    TRIAL_WRITE_EVERY_MS = 50,
    TRIAL_TIMEOUTS_MAX = 10 /* election timeouts without a write, where service is guaranteed */
};

struct trial_options {
    enum cluster_design design;
    u64 seed;
    bool paper;    /* without pre-vote and the quorum check; only safety is judged */
    u64 preferred; /* gets a higher leader-priority during the partition; 0: none */
};

/* Returns a new object: a result as tools/page/README.md describes it. */
json_t *trial_run(const struct pattern *pattern, const struct trial_options *options);

#endif
