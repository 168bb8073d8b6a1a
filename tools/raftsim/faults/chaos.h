/* chaos.h - random faults from a seed, as a plan that can be cut down.
 *
 * A plan is drawn as a whole before anything happens: a list of faults, each with its time, its
 * duration and a seed of its own. So a fault can be left out without changing the others, which is
 * what shrinking a failure to its causes needs. Whom a fault strikes (the leader, say) is decided
 * when it strikes. */
#ifndef MAILRAFT_TEST_SIM_CHAOS_H
#define MAILRAFT_TEST_SIM_CHAOS_H

#include <stdio.h>

#include "common/rng.h"
#include "tools/raftsim/port/tally.h"
#include "tools/raftsim/world/cluster.h"

/* X(NAME, name in printed plans, weight, family). Kinds of weight 0 are scheduled separately. */
#define CHAOS_KINDS(X)                                      \
    X(PARTITION, "partition", 6, network)                   \
    X(ISOLATE_LEADER, "isolate leader", 5, network)         \
    X(ISOLATE_ANY, "isolate", 3, network)                   \
    X(CUT_ONE_WAY, "cut one way", 4, network)               \
    X(CUT_PAIR, "cut two servers apart", 4, network)        \
    X(BRIDGE, "bridge", 2, network)                         \
    X(RING, "ring", 2, network)                             \
    X(FLAP, "flapping links", 2, network)                   \
    X(DELAY, "delay", 3, network)                           \
    X(LOSS, "loss", 4, network)                             \
    X(QUEUE_FULL, "full send queue", 3, network)            \
    X(DUPLICATE, "duplicate", 3, network)                   \
    X(REORDER, "reorder", 3, network)                       \
    X(CORRUPT, "corrupt", 2, network)                       \
    X(MALFORMED, "malformed messages", 3, network)          \
    X(STALL, "stalled links", 6, network)                   \
    X(RESET, "reset", 3, reset)                             \
    X(RESET_ONE_WAY, "reset one way", 4, reset)             \
    X(LOSE_THEN_RESET, "drop, then reset", 4, network)      \
    X(CRASH_ANY, "crash", 5, outage)                        \
    X(CRASH_LEADER, "crash leader", 5, outage)              \
    X(CRASH_MANY, "crash many", 3, outage)                  \
    X(KILL_ANY, "kill", 3, outage)                          \
    X(KILL_LEADER, "kill leader", 3, outage)                \
    X(STOP_ANY, "stop", 3, outage)                          \
    X(CRASH_AT_WRITE, "crash at write", 8, at_write)        \
    X(KILL_AT_WRITE, "kill at write", 4, at_write)          \
    X(RESTART, "restart", 4, restart)                       \
    X(KILL_THEN_CRASH, "kill, start, crash", 3, restart)    \
    X(PAUSE_ANY, "pause", 3, pause)                         \
    X(PAUSE_WRITING, "pause with a batch", 3, writing)      \
    X(PAUSE_LEADER, "pause leader", 4, pause)               \
    X(DISK_SLOW, "slow syncs", 2, disk)                     \
    X(DISK_SLOW_READS, "slow reads", 2, disk)               \
    X(DISK_STALL, "stalled disk", 3, disk)                  \
    X(DISK_SYNC_EIO, "sync=EIO", 2, disk)                   \
    X(DISK_WRITE_EIO, "write=EIO", 2, disk)                 \
    X(DISK_FULL, "full disk", 6, disk)                      \
    X(EXHAUST, "exhausted", 4, shortage)                    \
    X(DAMAGE_LOG, "corrupt log", 3, damage)                 \
    X(DAMAGE_SNAPSHOT, "corrupt snapshot", 2, damage)       \
    X(DAMAGE_SLOT, "corrupt slot", 1, damage)               \
    X(DAMAGE_SPARE, "corrupt spare", 2, damage)             \
    X(DAMAGE_CUT_OFF, "cut off, corrupt", 3, damage)        \
    X(DAMAGE_NEEDED, "corrupt snapshot, needed", 2, damage) \
    X(CLOCK_RATE, "clock rate", 3, clock)                   \
    X(CLOCK_JUMP, "clock jump", 2, clock)                   \
    X(TIMEOUT, "election timeout", 3, leadership)           \
    X(TRANSFER, "transfer", 5, leadership)                  \
    X(TRANSFER_LATE, "delayed transfer", 3, leadership)     \
    X(TRANSFER_BACK, "leadership returns", 6, leadership)   \
    X(WIPE, "wiped disk", 2, loss)                          \
    X(SET_BACK, "older copy of a disk", 2, loss)            \
    X(STRAY, "another cluster's disk", 2, mount)            \
    X(SWAP, "swapped disks", 1, mount)                      \
    X(EMPTY, "empty directories", 3, mount)                 \
    X(READMIT, "readmit", 3, readmit)                       \
    X(RESTORE, "restore", 1, recovery)                      \
    X(FORCE_NEW, "force new cluster", 1, recovery)          \
    X(SETTINGS, "settings change", 5, settings)             \
    X(LIMITS, "tight limits", 3, settings)                  \
    X(DISK_SMALL, "small disks", 3, pressure)               \
    X(LONG, "long command", 5, long)                        \
    X(BULK, "bulk load", 2, pressure)                       \
    X(OPERATOR, "admin commands", 5, operator)              \
    X(UPGRADE, "rolling upgrade", 0, upgrade)               \
    X(MEMBERS, "membership change", 0, members)

enum chaos_kind {
#define X(name, word, weight, family) CHAOS_##name,
    CHAOS_KINDS(X)
#undef X
        CHAOS_KIND_END
};

/* What one fault does to links. Where faults overlap, the worst value of each field applies. */
struct chaos_links {
    cluster_set to[CLUSTER_SERVERS_MAX + 1]; /* affected receivers, by sender */
    bool cut;
    bool stalled;
    struct cluster_range latency;
    u32 loss_ppm;
    u32 full_ppm;
    u32 duplicate_ppm;
    u32 reorder_ppm;
    u32 corrupt_ppm;
    u32 malformed_ppm;
};

struct chaos_fault {
    enum chaos_kind kind;
    u64 at_ns; /* from the plan's begin */
    u64 for_ns;
    u64 seed;
    bool left_out;

    /* Set while the plan is carried out. */
    struct cluster *cluster;
    const struct chaos_plan *plan;
    struct rng rng;
    bool active;
    u64 ends_ns;        /* cluster time */
    cluster_set struck; /* whom it struck */
    struct chaos_links links;
    u64 synced_index; /* DAMAGE_LOG: an entry that was on the disk at `synced_ns`; 0: none */
    u64 synced_ns;    /* by the server's clock */
    u64 incarnation;  /* of its process then */
};

struct chaos_plan {
    struct chaos_fault *faults; /* in order of time */
    u32 count;
    u64 duration_ns; /* no fault begins later */
    bool is_planned; /* it has only graceful stops and transfers, one at a time */
    u64 victim;      /* selects a member that attracts half of the faults; 0: none */
};

/* What a plan may contain besides the weighted kinds. */
struct chaos_scope {
    bool members; /* needs spares */
    bool upgrade;
    bool settings; /* the values drawn assume the default timeouts */
    bool recovery;
    bool overrun; /* one fault may last a minute, beyond the plan's duration */
    bool absence; /* one server may be away until the plan ends */
    bool lulls; /* most plans leave seconds between faults, and some have none or only planned ones
                 */
};

/* Each seed enables its own subset of the kinds (swarm testing). The plan for a shorter duration is
 * a prefix of the plan for a longer one. */
void chaos_plan_init(struct chaos_plan *plan, u64 seed, u64 duration_ns,
                     const struct chaos_scope *scope);
void chaos_plan_deinit(struct chaos_plan *plan);
/* When the last fault that is not left out ends; at least the plan's duration. */
u64 chaos_plan_end_ns(const struct chaos_plan *plan);

/* Injects the plan's faults until chaos_plan_end_ns, then heals everything and starts all servers.
 */
void chaos_carry_out(struct cluster *cluster, struct chaos_plan *plan);

/* Ends all faults of the network and the hosts, and starts the servers that are down. */
void chaos_heal(struct cluster *cluster);

const char *chaos_kind_word(enum chaos_kind kind);

/* ---- a whole run: load and chaos, then healing, progress and judgement ---- */

/* Whether the servers of a run have the client port (port/port.h), and clients that speak RESP. */
enum chaos_port {
    CHAOS_PORT_BY_SEED,
    CHAOS_PORT_ALWAYS, /* without the gateway */
    CHAOS_PORT_NEVER,
    CHAOS_PORT_GATEWAY /* always, and most clients connect through the gateway */
};
/* The values of --port. */
extern const char *const chaos_port_words[CHAOS_PORT_GATEWAY + 1];

struct chaos_options {
    u32 servers;
    u64 duration_ns; /* of the faults */
    u64 seed;
    u64 load_per_second;
    enum cluster_design design;
    enum chaos_port port;
    const struct guest *guest; /* the machine (guest.h), borrowed; NULL: the key-value store */
    const bool *left_out;      /* faults of the plan by number; NULL: none */
    u32 left_out_count;
    void (*trace)(void *context, const char *line, size_t size);
    void (*story)(void *context, const char *line, size_t size);
    void *trace_context;
    void *story_context;
    FILE *complaints; /* NULL: a failure is not told */
    const char *replay;
    struct cluster_look look;
};

struct chaos_result {
    bool held;
    struct cluster_failure failure;
    u32 faults; /* in the plan */
    u64 events;
    u64 virtual_ns;
    u64 operations; /* of clients */
    struct port_tally tally;
    u64 digest; /* of a guest: changes with all that its machines were told and have answered */
};

void chaos_run(const struct chaos_options *options, struct chaos_result *result);

/* How many faults the plan of such a run has. */
u32 chaos_fault_count(const struct chaos_options *options);

#endif
