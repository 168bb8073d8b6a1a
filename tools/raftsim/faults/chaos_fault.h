/* chaos_fault.h - what the families of faults share. Private to chaos*.c.
 *
 * Faults overlap, and each undoes only its own effect when it ends. To add a fault, add a row to
 * CHAOS_KINDS and handle the kind in its family. */
#ifndef MAILRAFT_SIM_CHAOS_FAULT_H
#define MAILRAFT_SIM_CHAOS_FAULT_H

#include "tools/raftsim/faults/chaos.h"
#include "tools/raftsim/world/inside.h"

struct chaos_family {
    void (*begin)(struct chaos_fault *fault);
    /* May be NULL. Afterwards the fault's links heal, and the servers it struck are restarted if
     * they are down. */
    void (*end)(struct chaos_fault *fault);
};

extern const struct chaos_family chaos_network;
extern const struct chaos_family chaos_reset;
extern const struct chaos_family chaos_outage;
extern const struct chaos_family chaos_at_write;
extern const struct chaos_family chaos_restart;
extern const struct chaos_family chaos_pause;
extern const struct chaos_family chaos_writing;
extern const struct chaos_family chaos_disk;
extern const struct chaos_family chaos_shortage;
extern const struct chaos_family chaos_damage;
extern const struct chaos_family chaos_clock;
extern const struct chaos_family chaos_leadership;
extern const struct chaos_family chaos_loss;
extern const struct chaos_family chaos_mount;
extern const struct chaos_family chaos_readmit;
extern const struct chaos_family chaos_recovery;
extern const struct chaos_family chaos_settings;
extern const struct chaos_family chaos_pressure;
extern const struct chaos_family chaos_long;
extern const struct chaos_family chaos_operator;
extern const struct chaos_family chaos_upgrade;
extern const struct chaos_family chaos_members;

/* ---- chaos_fault.c ---- */

/* Targets are current members; rarely, a running server that is joining or was removed. */
server_id chaos_one(struct chaos_fault *fault);
cluster_set chaos_some(struct chaos_fault *fault); /* never empty */
server_id chaos_leader(struct chaos_fault *fault); /* any member if there is no leader */
/* A member other than `id`, if there is one. */
server_id chaos_other(struct chaos_fault *fault, server_id id);

/* The servers struck by active faults of the kinds first to last. */
cluster_set chaos_struck(const struct chaos_plan *plan, enum chaos_kind first,
                         enum chaos_kind last);
void chaos_each(struct cluster *cluster, cluster_set set,
                void (*act)(struct cluster *cluster, server_id server));
/* Calls action(fault) after that time, unless the fault has ended by then. */
void chaos_later(struct chaos_fault *fault, u64 after_ns, void (*action)(void *fault));
/* Lets time pass until `holds` does. At the deadline, fails with "server ID is not WHAT". */
void chaos_await(struct cluster *cluster, server_id id,
                 bool (*holds)(struct cluster *cluster, server_id id), const char *property,
                 const char *what);
/* Recomputes cluster.constrained from the active faults. */
void chaos_constrain(const struct chaos_fault *fault);
/* Whether no request of this client can still take effect. */
bool chaos_is_answered(struct cluster *cluster, const char *name);
/* Whether a majority stays intact, in every pending configuration, if this server loses data. */
bool chaos_may_damage(struct cluster *cluster, server_id id);

/* ---- chaos_network.c ---- */

void chaos_links_add(struct chaos_fault *fault, cluster_set from, cluster_set to);
/* Cuts the group off from all other servers. */
void chaos_links_isolate(struct chaos_fault *fault, cluster_set group);
/* Recomputes the fault's links from all active faults. */
void chaos_links_update(const struct chaos_fault *fault);

/* ---- chaos_backup.c ---- */

struct chaos_backup {
    struct cluster *cluster;
    struct rng rng;
    struct disk_copy *directory; /* NULL: no backup was taken */
    u64 entry_count;             /* the oracle's at that time */
    struct quota quota;          /* in force then */
    u64 restores;                /* still to do */
};

/* In some seeds, schedules a backup within the run. It does not affect the servers. */
void chaos_backup_init(struct chaos_backup *backup, struct cluster *cluster, u64 duration_ns);
void chaos_backup_deinit(struct chaos_backup *backup);
/* Replaces the cluster with a restore of the backup, if one is due; returns whether it did. Call
 * after cluster_finish, and call that again afterwards. */
bool chaos_backup_restore(struct chaos_backup *backup);

/* ---- chaos_diverge.c ---- */

/* In some seeds, demands that a corrupted state is detected and repaired. Call after
 * cluster_finish, with all clients idle. Lets time pass. */
void chaos_diverge(struct cluster *cluster);

/* ---- chaos_majority.c ---- */

/* In most seeds, takes all but a bare majority away, checks its availability and heals the rest.
 * Call right after chaos_carry_out, before the servers have recovered. Lets time pass. */
void chaos_majority_first(struct cluster *cluster);

/* ---- chaos_placement.c ---- */

/* In some seeds, most servers share a site, and the others are far from all. */
void chaos_placement_draw_sites(struct cluster_config *config);
/* In some seeds, servers get different priorities until healthy_probe has checked their effect. */
void chaos_placement_draw_priorities(struct cluster *cluster);
/* In some seeds, stops a leader that has a near successor, prefers a server that flaps or misses
 * a link, or promotes a small learner; returns whether in this one. Call like chaos_diverge. */
bool chaos_placement(struct cluster *cluster);

/* ---- chaos_supply.c ---- */

/* Kills so many voters that the rest, with `id` and the leader, is a bare majority. Returns them.
 * Lets time pass. */
cluster_set chaos_kill_minority(struct cluster *cluster, server_id id);
/* Writes more than a segment, unless the run has large values. Lets time pass. */
void chaos_fill_a_segment(struct cluster *cluster);
/* Compacts the logs beyond what the killed voters have. A leader keeps entries for a silent
 * follower for ten election timeouts, so this lets time pass. */
void chaos_compact_past(struct cluster *cluster, cluster_set killed);
/* In some seeds, demands that a follower catches up although the leader's reads hang; returns
 * whether in this one. Call like chaos_diverge. */
bool chaos_supply(struct cluster *cluster);
/* The same, for a follower that was full: the leader has its entries, but a corrupt snapshot and no
 * space for another. */
bool chaos_block_snapshot(struct cluster *cluster);

/* ---- chaos_rollback.c ---- */

/* In some seeds, demands that a rolled-back voter is excluded and readmitted; returns whether
 * in this one. Call like chaos_diverge. */
bool chaos_rollback(struct cluster *cluster);

/* ---- chaos_pressure.c ---- */

/* Gives a third of the runs small disks of equal size, for the whole run. If the state outgrows
 * them, they grow once, to the documented size for a load of this many commands. */
void chaos_size_disks(struct cluster *cluster, const struct chaos_plan *plan, u64 commands);
bool chaos_has_sized_disks(const struct cluster *cluster);
/* Thousands of due keys need more space than such disks have, and a model of all keys. */
bool chaos_allows_backlogs(const struct cluster *cluster);
/* Those disks allow for one corrupt segment. If a disk has no space for a segment and its log was
 * corrupted repeatedly in this run, adds a segment for each further corruption. */
void chaos_add_recovery_space(struct cluster *cluster);

/* ---- chaos_settings.c ---- */

/* Draws the settings of the client port, before the cluster is created. */
void chaos_settings_add_port(struct cluster_config *config);
/* Draws the initial settings of all servers, before any has run. */
void chaos_settings_init(struct cluster *cluster);

#endif
