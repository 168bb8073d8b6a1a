/* lane_model.h - a specification of which entries of a gateway's lanes are executed.
 *
 * It shares only the envelope's encoding and the error texts with server/kv/lanes. All that it
 * takes from a server's reply is whether an attempt found something, which the port's witness
 * checks against its own queues. Memory comes from the simulator. */
#ifndef MAILRAFT_SIM_LANE_MODEL_H
#define MAILRAFT_SIM_LANE_MODEL_H

#include "server/kv/lanes/kv_lane_entry.h"

enum lane_verdict : u8 {
    LANE_EXECUTES,
    LANE_OPENS,
    LANE_WAS_EXECUTED,
    LANE_IS_STALE,
    LANE_IS_FORGOTTEN,
    LANE_VERDICTS
};

/* A lane after one of its admitted entries. */
struct lane_step {
    u64 lane;
    u32 epoch;
    u32 position; /* of that entry */
    u64 executed;
    u64 index;
};

/* All zeros: no lanes. */
struct lane_model {
    struct lane_step *steps; /* of all admitted entries, by rising index */
    u64 step_count, step_capacity;
    struct lane_step *lanes; /* the last step of each remembered lane, by rising index */
    u64 lane_count, lane_capacity;
    u64 horizon;
    u64 lanes_max;               /* 0: the bound of the feature level */
    u64 verdicts[LANE_VERDICTS]; /* how often each was given */
};

struct lane_outcome {
    enum lane_verdict verdict;
    bool reply_agrees;
    const char *expected; /* describes the verdict; a constant */
};

void lane_model_deinit(struct lane_model *model);

/* Applies the entry with this index, and compares a server's reply with the verdict. */
struct lane_outcome lane_model_apply(struct lane_model *model, const struct kv_lane_entry *entry,
                                     u64 index, const struct buffer *reply);
/* A restore has lost the entries after this index. */
void lane_model_rewind(struct lane_model *model, u64 index);

#endif
