/* status.c - see status.h. */
#include "server/replica/reporting/status.h"

#include <stddef.h>
#include <stdio.h>

#include "common/clock.h"
#include "common/text.h"
#include "server/replica/apply.h"
#include "server/replica/founding.h"
#include "server/replica/freshness.h"
#include "server/replica/identity.h"
#include "server/replica/reporting/operator_log.h"
#include "server/replica/reporting/tolerance.h"
#include "server/replica/snapshots/snapshot.h"
#include "server/rules/identity/trust.h"
#include "server/rules/membership/membership.h"
#include "server/rules/placement/priority.h"
#include "server/rules/placement/successor.h"
#include "server/rules/reason_text.h"
#include "server/rules/requests/read_lease.h"
#include "server/rules/time/dates.h"
#include "server/rules/time/overdue.h"

/* ---- the server itself ---- */

/* The eviction setting whose value in this server's file is not in force, or NULL. */
static const char *eviction_conflict(const struct raft *raft)
{
    const struct quota_usage *usage = &raft->usage;
    const struct eviction_rule own = raft->capacity.eviction;
    if (!usage->supported || raft->last_applied == 0)
        return nullptr;
    if (!usage->has_policy && own.policy != usage->eviction.policy)
        return "maxmemory-policy";
    bool differs = !usage->has_databases && own.spared != usage->eviction.spared;
    return differs && usage->eviction.policy != EVICTION_NONE ? "eviction-databases" : nullptr;
}

static void take_server(const struct server *server, struct server_status *status)
{
    const struct raft *raft = &server->raft;
    const struct machine_ops *machine = server->machine->ops;
    memcpy(status->raft_cluster_id, server->metadata.cluster_id,
           sizeof(server->metadata.cluster_id));
    status->raft_id = raft->self;
    status->raft_lines_unmatched = founding_lines_are_unmatched(server);
    status->raft_design = server_design_word(server->options.design);
    status->raft_state = raft_state_word(server->state);
    status->raft_state_seconds = (clock_monotonic_ns() - server->state_since_ns) / NS_PER_S;
    status->raft_state_why =
        server->state_why != NULL ? reason_text(server->state_why) : "it has just started";
    status->raft_current_term = raft->current_term;
    status->raft_voted_for = raft->voted_for;
    status->raft_leader_id = observed_leader(raft);
    status->leader_heard_ns = raft->leader_heard_ns;
    status->raft_elections_begun = raft->elections;
    status->raft_priority = priority_of(raft, raft->self);
    status->raft_priority_transfers = raft->priorities.transfers;
    status->raft_leader_changes = server->news.leader_changes;
    status->raft_election_timeout_ms = raft->election_timeout_ns_max / NS_PER_MS;
    status->raft_directory_id = server->metadata.directory_id;
    status->raft_start_count = server->metadata.start_count;
    status->raft_parked_commands = server_parked_count(server);
    status->raft_follower_reads = server->follower_reads;
    status->raft_local_reads = server->local_reads.count;
    status->raft_answers_lost = server->answers_lost;
    status->raft_machine_digest = server_has_digest(server) ? machine->digest(server->machine) : 0;
    status->raft_digest_paused = raft->version.state.paused;
    status->machine_keys = machine->items != NULL ? machine->items(server->machine) : 0;
    const struct quota_usage *usage = &server->raft.usage;
    status->raft_state_bytes = usage->used_bytes;
    status->raft_evictable_bytes = usage->evictable.bytes;
    status->eviction_conflict = eviction_conflict(raft);
    status->raft_memory_quota_bytes = usage->memory_bytes;
    status->raft_memory_quota_source = usage->supported ? usage->memory_source : "none";
    status->raft_disk_quota_bytes = usage->quota.disk_bytes;
    status->raft_quota_exceeded = server->observed.refusal != NULL;
}

static void take_divergence(const struct server *server, struct server_status *status)
{
    static const char *const phases[] = {[REPAIR_NONE] = "none",
                                         [REPAIR_SAVING] = "saving",
                                         [REPAIR_COPYING] = "saving",
                                         [REPAIR_RECEIVING] = "receiving",
                                         [REPAIR_FAILED] = "failed"};
    const struct divergence *divergence = &server->raft.divergence;
    status->raft_diverged = divergence->own.verdict == DIGEST_DIVERGED;
    status->raft_disputed = divergence->own.verdict == DIGEST_DISPUTED;
    status->raft_state_copied = divergence->own.copied;
    status->raft_quarantined = divergence_is_quarantined(divergence);
    status->raft_state_repair = phases[server->repair.phase];
}

/* Lines for people and of the trace that nobody took in time. */
static void take_outlets(const struct server_world *world, struct server_status *status)
{
    const struct trace *trace = world->trace;
    bool counts = trace != NULL && trace->dropped != NULL;
    status->raft_report_lines_dropped = report_dropped(world->report);
    status->raft_trace_lines_dropped = counts ? trace->dropped(trace->context) : 0;
}

/* ---- the log and its disk ---- */

/* What the disk has lost, and has not got again. */
static void take_repair(const struct raft *raft, struct server_status *status)
{
    struct entry_id acked = raft->acked_through;
    u64 last = raft->log.last_index;
    status->raft_repairing = acked.index != 0;
    if (acked.index == 0)
        return;
    bool known = acked.index != LOST_INDEX;
    status->head.parts |= STATUS_REPAIR;
    status->raft_acked_through_term = acked.term;
    status->raft_acked_through_index = known ? acked.index : STATUS_UNKNOWN;
    status->raft_missing_entries = !known               ? STATUS_UNKNOWN
                                   : acked.index > last ? acked.index - last
                                                        : 0;
}

/* "set", "noop"; "-": there is none, or it is not in memory. */
static const char *last_entry(const struct server *server)
{
    const struct log *log = &server->raft.log;
    const struct machine_ops *machine = server->machine->ops;
    if (log->last_index < log->memory_first)
        return "-";
    struct entry entry = log_entry(log, log->last_index);
    const char *name = entry.type == ENTRY_COMMAND && machine->name != NULL
                           ? machine->name(entry.payload, entry.payload_size)
                           : NULL;
    return name != NULL ? name : entry_type_word(entry.type);
}

static void take_log(const struct server *server, struct server_status *status)
{
    const struct raft *raft = &server->raft;
    struct entry_id last = log_last(&raft->log);
    struct storage_status storage;
    storage_status(server->storage, &storage);
    status->raft_commit_index = raft->commit_index;
    status->raft_last_applied = raft->last_applied;
    status->raft_last_index = last.index;
    status->raft_last_term = last.term;
    status->raft_last_entry = last_entry(server);
    status->raft_durable_index = raft->log.durable_index;
    status->raft_memory_first_index = raft->log.memory_first;
    status->raft_memory_bytes = raft->log.memory_bytes;
    status->raft_log_segments = storage.segments;
    status->raft_log_disk_bytes = storage.disk_bytes;
    status->raft_log_room_bytes = storage_room_soon(server->storage);
    status->raft_log_first_index = storage.first_index;
    status->raft_log_bytes = storage.log_bytes;
    status->raft_log_reserved = !storage.fills;
    status->raft_disk_bytes = storage.disk_bytes + raft->snapshot.size;
    status->raft_out_of_descriptors = raft->shortage == SHORTAGE_DESCRIPTORS;
    status->raft_full = server_disk_is_full(server);
    status->leader_lacks_space = raft->leader_lacks_space || quota_lacks_disk(&raft->usage);
    status->raft_log_deleted = server->observed.log_deleted;
    status->raft_snapshot_deleted = server->observed.snapshot_deleted;
    take_repair(raft, status);
}

/* How far this server is from what it knows to be committed. To trail by some entries is usual
 * while many are written: what counts is for how long those are not applied that were committed
 * once. */
static void take_trailing(struct server *server, struct server_status *status)
{
    const struct raft *raft = &server->raft;
    struct latency_mark *mark = &server->trails;
    u64 now_ns = clock_monotonic_ns();
    u64 known = u64_max(raft->commit_index, raft->heard_commit_index);
    if (raft->last_applied >= mark->number)
        *mark = (struct latency_mark){known, now_ns};
    status->raft_known_commit_index = known;
    status->raft_trails_ms = raft->last_applied < known ? (now_ns - mark->time_ns) / NS_PER_MS : 0;
    status->raft_clock_rate_ppm =
        raft->clock_rate.term == raft->current_term ? raft->clock_rate.rate_ppm : 0;
}

static void take_snapshots(const struct server *server, struct server_status *status)
{
    const struct raft *raft = &server->raft;
    const struct server_snapshot *self = &server->snapshot;
    bool going_on = server_snapshot_is_going_on(server);
    status->raft_snapshot_index = raft->snapshot.last.index;
    status->raft_snapshot_term = raft->snapshot.last.term;
    status->raft_snapshot_bytes = raft->snapshot.size;
    status->raft_snapshot_checksum = raft->snapshot.checksum;
    status->raft_snapshot_going_on = going_on;
    status->raft_snapshots_taken = self->taken;
    status->raft_state_corrupt = server->corruption.streak > 0;
    status->raft_snapshot_mismatches = server->corruption.mismatches;
    status->raft_snapshots_failed = self->failed;
    status->raft_snapshots_received = self->received;
    status->raft_snapshots_installed = self->installed;
    status->raft_snapshot_incoming_bytes = raft->incoming.received;
    status->raft_snapshot_incoming_size = raft->incoming.name.size;
    status->raft_snapshot_written_bytes = going_on ? self->pace.handed_bytes : 0;
    status->raft_snapshot_us = self->took_ns / NS_PER_US;
    status->last_save_s = self->saved_s;
    status->snapshot_taken_ns = self->taken_ns;
    status->snapshot_failed_ns = self->failed_ns;
}

/* ---- durations ---- */

#define TAKE_DURATIONS(status, what, durations)                                                    \
    do {                                                                                           \
        const struct histogram *from = (durations);                                                \
        (status)->what##_us_mean = from->count > 0 ? from->total_ns / from->count / NS_PER_US : 0; \
        (status)->what##_us_p50 = histogram_quantile(from, 500) / NS_PER_US;                       \
        (status)->what##_us_p99 = histogram_quantile(from, 990) / NS_PER_US;                       \
        (status)->what##_us_p999 = histogram_quantile(from, 999) / NS_PER_US;                      \
        (status)->what##_us_max = from->max_ns / NS_PER_US;                                        \
    } while (0)

/* What CONFIG RESETSTAT sets back, and the start. */
static void take_durations(struct server *server, struct server_status *status)
{
    const struct storage_timing *timing = storage_timing(server->storage);
    const struct snapshot_syncs *syncs = server_snapshot_syncs(server);
    const struct loop_time *loop = &server->loop_time;
    status->raft_syncs = timing->syncs.count;
    status->raft_disk_us_max_recent =
        recent_max_get(&timing->recent, clock_monotonic_ns()) / NS_PER_US;
    status->raft_metadata_changes = timing->metadata.count;
    status->raft_segment_waits = timing->segments.count;
    status->raft_snapshot_syncs = syncs->taken.count;
    status->raft_snapshot_incoming_syncs = syncs->received.count;
    status->raft_loop_rounds = loop->rounds.count;
    TAKE_DURATIONS(status, raft_sync, &timing->syncs);
    TAKE_DURATIONS(status, raft_metadata, &timing->metadata);
    TAKE_DURATIONS(status, raft_write, &timing->writes);
    TAKE_DURATIONS(status, raft_segment_wait, &timing->segments);
    TAKE_DURATIONS(status, raft_snapshot_sync, &syncs->taken);
    TAKE_DURATIONS(status, raft_snapshot_incoming_sync, &syncs->received);
    TAKE_DURATIONS(status, raft_loop, &loop->rounds);
    TAKE_DURATIONS(status, raft_loop_nodisk, &loop->rounds_without_disk);
    TAKE_DURATIONS(status, raft_loop_cpu, &loop->rounds_of_work);
    status->raft_start_entries = server->opening.entries;
    status->raft_start_log_us = server->opening.log_ns / NS_PER_US;
    status->raft_start_snapshot_us = server->opening.snapshot_ns / NS_PER_US;
}

/* Moves the window on if that is due, and returns the totals of now. */
static struct recent_totals advance_recent(struct server *server, u64 now_ns)
{
    const struct histogram *syncs = &storage_timing(server->storage)->syncs;
    const struct loop_time *loop = &server->loop_time;
    struct recent *recent = &server->recent;
    struct recent_totals now = {
        .time_ns = now_ns,
        .syncs = syncs->count,
        .sync_ns = syncs->total_ns,
        .off_cpu_ns = loop->rounds_without_disk.total_ns - loop->rounds_of_work.total_ns,
    };
    bool was_reset = now.syncs < recent->newer.syncs || now.sync_ns < recent->newer.sync_ns ||
                     now.off_cpu_ns < recent->newer.off_cpu_ns;
    if (was_reset || recent->newer.time_ns == 0)
        recent->older = recent->newer = now;
    if (now_ns >= recent->newer.time_ns + RECENT_COPY_NS) {
        recent->older = recent->newer;
        recent->newer = now;
    }
    return now;
}

static void take_recent(struct server *server, struct server_status *status)
{
    const struct recent *recent = &server->recent;
    struct recent_totals now = advance_recent(server, clock_monotonic_ns());
    const struct recent_totals *then = &recent->older;
    status->raft_recent_ms = (now.time_ns - then->time_ns) / NS_PER_MS;
    status->raft_recent_sync_us =
        (now.sync_ns - then->sync_ns) / u64_max(now.syncs - then->syncs, 1) / NS_PER_US;
    status->raft_recent_off_cpu_us = (now.off_cpu_ns - then->off_cpu_ns) / NS_PER_US;
    status->raft_disconnected_peer = recent->disconnected;
    if (recent->disconnected != SERVER_NONE)
        status->raft_disconnected_ms = (now.time_ns - recent->disconnected_ns) / NS_PER_MS;
}

static void take_histogram(const struct histogram *from, struct status_histogram *to)
{
    to->count = from->count;
    to->total_ns = from->total_ns;
    histogram_below(from, to->below);
}

static void take_histograms(struct server *server, struct server_status *status)
{
    const struct storage_timing *timing = storage_timing(server->storage);
    const struct latency *latency = &server->latency;
    struct status_histogram *to = status->histograms;
    take_histogram(&timing->syncs, &to[STATUS_HISTOGRAM_SYNC]);
    take_histogram(&timing->metadata, &to[STATUS_HISTOGRAM_METADATA]);
    take_histogram(&server->loop_time.rounds, &to[STATUS_HISTOGRAM_ROUND]);
    take_histogram(&latency->writes, &to[STATUS_HISTOGRAM_COMMIT]);
    take_histogram(&latency->reads, &to[STATUS_HISTOGRAM_READ]);
    take_histogram(&latency->applying, &to[STATUS_HISTOGRAM_APPLY]);
    take_histogram(&server_snapshot_syncs(server)->taken, &to[STATUS_HISTOGRAM_SNAPSHOT_SYNC]);
}

static void take_transitions(const struct transitions *from, struct server_status *status)
{
    static_assert((int)STATUS_TRANSITIONS >= (int)TRANSITIONS_MAX, "there is room for all");
    status->transition_count = from->count;
    for (u32 i = 0; i < from->count; i++)
        status->transitions[i] = (struct status_transition){
            raft_state_word(from->kinds[i].state), from->kinds[i].why, from->kinds[i].times};
}

/* ---- the others ---- */

static const char *const goal_words[] = {
    [GOAL_NONE] = "-", [GOAL_VOTER] = "voter", [GOAL_LEARNER] = "learner", [GOAL_GONE] = "gone"};

static const char *const end_words[] = {[CHANGE_NONE] = "none",
                                        [CHANGE_DONE] = "done",
                                        [CHANGE_LATE] = "late",
                                        [CHANGE_TOO_SLOW] = "too-slow",
                                        [CHANGE_CANCELLED] = "cancelled"};

static void take_members(const struct server *server, struct server_status *status)
{
    const struct configuration *configuration = &server->raft.configuration;
    status->raft_members = configuration->count;
    status->raft_highest_id = configuration->highest_id;
    status->raft_change_joint = configuration->joint;
    status->raft_change_ended = configuration->ended.change;
    status->raft_change_end = end_words[configuration->ended.how];
    status->raft_change_end_server = configuration->ended.who;
    status->raft_change_end_reached = configuration->ended.reached;
    for (u32 position = 0; position < configuration->count; position++) {
        const struct member *member = &configuration->members[position];
        struct status_member *to = &status->member[position];
        *to = (struct status_member){.head = {.server = member->id},
                                     .voter = configuration_is_voter(configuration, member->id),
                                     .directory = member->directory_id,
                                     .readmitted = member->readmission.entry.index,
                                     .change = member->plan.change,
                                     .becomes = goal_words[member->plan.goal]};
        memcpy(to->peer, member->peer_address, sizeof(to->peer));
        (void)snprintf(to->client, sizeof(to->client), "%s",
                       identity_client_address(server, member));
        text_mask_controls(to->peer);
        text_mask_controls(to->client);
    }
}

static void take_quota_drops(const struct raft *raft, const struct leadership *leadership,
                             struct server_status *status)
{
    for (u32 position = 0; position < raft->configuration.count; position++) {
        struct status_member *member = &status->member[position];
        struct quota_drop drop = membership_quota_drop(raft, leadership, position);
        if (drop.quota == NULL)
            continue;
        member->head.parts |= STATUS_LOWERS;
        member->lowers = drop.quota;
        member->quota_from = drop.from_bytes;
        member->quota_to = drop.to_bytes;
        member->held = membership_is_held(raft, leadership, position);
    }
    if (leadership != NULL)
        status->raft_memory_quota_server = voter_quota_smallest(raft, leadership);
}

/* Whom this server does not recognise, and whether the others recognise it. */
static void take_trust(const struct raft *raft, struct server_status *status)
{
    const struct trust *trust = &raft->trust;
    status->raft_incarnation = trust->own.incarnation;
    status->raft_blank = trust->own.blank;
    status->raft_feature_level = raft->configuration.feature;
    status->raft_feature_level_max = raft->trust.own.feature;
    status->raft_readmitted = trust_may_vote(raft) ? trust->own.readmitted : 0;
    status->raft_session = raft_own_session(raft);
    status->raft_may_vote = trust_may_vote(raft);
    status->raft_voting = tolerance_is_voting(raft);
    for (u32 i = 0; i < trust->peer_count; i++) {
        server_id id = trust->peers[i].id;
        enum distrust mismatch = trust_mismatch(raft, id);
        if (mismatch != DISTRUST_NONE)
            status->strangers[status->stranger_count++] =
                (struct status_stranger){.head = {.server = id}, .why = distrust_words(mismatch)};
    }
    status->raft_unrecognised_servers = status->stranger_count;
}

static void take_votes(const struct votes_given *given, struct server_status *status)
{
    u64 now_ns = clock_monotonic_ns();
    status->vote_count = given->count;
    for (u32 i = 0; i < given->count; i++) {
        const struct election_news *news = &given->to[i].news;
        status->votes[i] =
            (struct status_vote){.head = {.server = news->peer},
                                 .term = news->term,
                                 .pre_vote = news->pre_vote,
                                 .granted = news->granted,
                                 .ago_ms = (now_ns - given->to[i].time_ns) / NS_PER_MS,
                                 .why = news->why};
    }
}

static const char *const mode_words[] = {
    [PROGRESS_PROBE] = "probe",
    [PROGRESS_PIPELINE] = "pipeline",
    [PROGRESS_SNAPSHOT] = "snapshot",
};

/* While the peer's position is unknown, compacted entries count as one: the index of a restored
 * cluster is no measure of their number. */
static u64 lag_of(const struct raft *raft, const struct progress *progress)
{
    if (progress->match_index == 0 && raft->log.base.index != 0)
        return raft->log.last_index - raft->log.base.index + 1;
    return raft->log.last_index - progress->match_index;
}

/* A follower that has received a whole snapshot is loading it, which can take long. */
static u64 stuck_ms_of(const struct raft *raft, const struct progress *progress,
                       struct observed_progress *seen, u64 now_ns)
{
    bool snapshot = progress->mode == PROGRESS_SNAPSHOT;
    u64 held = snapshot ? progress->snapshot_held : 0;
    if (progress->match_index >= raft->log.last_index ||
        (held != 0 && held >= progress->snapshot.size)) {
        seen->id = SERVER_NONE;
        return 0;
    }
    if (seen->id != progress->id || seen->term != raft->current_term ||
        seen->match_index != progress->match_index || seen->snapshot_bytes != held)
        *seen = (struct observed_progress){progress->id, raft->current_term, progress->match_index,
                                           held, now_ns};
    return (now_ns - seen->since_ns) / NS_PER_MS;
}

static struct status_peer peer_of(const struct raft *raft, const struct progress *progress,
                                  struct observed_progress *seen, u64 now_ns)
{
    enum distrust distrust = trust_mismatch(raft, progress->id);
    bool snapshot = progress->mode == PROGRESS_SNAPSHOT;
    return (struct status_peer){
        .head = {.server = progress->id, .parts = snapshot ? STATUS_SNAPSHOT : 0},
        .mode = mode_words[progress->mode],
        .match = progress->match_index,
        .next = progress->next_index,
        .trails = lag_of(raft, progress),
        .in_flight_bytes = progress->flight_bytes,
        .contact_ms = (now_ns - progress->contact_ns) / NS_PER_MS,
        .trip_us = progress->trip_ns / NS_PER_US,
        .stuck_ms = stuck_ms_of(raft, progress, seen, now_ns),
        .gone = progress->gone,
        .priority = priority_of(raft, progress->id),
        .no_space = progress->no_space,
        .full = progress->full,
        .set_back = distrust == DISTRUST_SET_BACK || distrust == DISTRUST_LOST_ENTRIES,
        .recognised = distrust == DISTRUST_NONE,
        .snapshot_offset = progress->snapshot_offset,
        .snapshot_bytes = progress->snapshot.size,
    };
}

/* Why each member with a higher priority does not lead. */
static void take_preferences(const struct raft *raft, const struct leadership *leadership,
                             struct server_status *status, u64 now_ns)
{
    u64 highest = 0;
    for (u32 i = 0; i < status->peer_count; i++) {
        struct status_peer *peer = &status->peers[i];
        const struct progress *progress = leadership_find_peer(leadership, peer->head.server);
        if (progress == NULL || !successor_outranks(raft, progress))
            continue;
        struct preference preference = successor_preference(raft, leadership, progress, now_ns);
        peer->head.parts |= STATUS_PREFERRED;
        peer->obstacle = obstacle_word(preference.obstacle);
        peer->unreached = preference.unreached;
        peer->wait_ms = preference.wait_ns / NS_PER_MS;
        if (preference.obstacle != OBSTACLE_LEARNER && peer->priority > highest) {
            highest = peer->priority;
            status->raft_preferred_id = progress->id;
        }
    }
}

static void take_leadership(struct server *server, const struct leader_pending *lead,
                            struct server_status *status)
{
    u64 now_ns = clock_monotonic_ns();
    status->head.parts |= STATUS_LEADER;
    for (u32 position = 0; position < lead->leadership.count; position++) {
        const struct progress *progress = &lead->leadership.peers[position];
        if (progress->id != server->raft.self)
            status->peers[status->peer_count++] =
                peer_of(&server->raft, progress, &server->observed.peers[position], now_ns);
        if (progress->ahead.index != 0)
            status->raft_follower_ahead = progress->id;
    }
    take_preferences(&server->raft, &lead->leadership, status, now_ns);
    if (transfer_goes_on(&lead->transfer)) {
        status->head.parts |= STATUS_TRANSFER;
        status->raft_transfer_to = lead->transfer.target;
    }
    status->raft_failures_tolerated =
        tolerance_of_cluster(&server->raft, &lead->leadership, now_ns);
    enum command_failure why;
    status->raft_writes_blocked = pending_lacks_space(&server->raft, lead, 0, true, &why);
    status->raft_expiry_hold_ms = overdue_expiring_ms(&server->raft, &lead->leadership);
    status->raft_waiting_writes = lead->writes.count;
    status->raft_waiting_reads = lead->reads.count + ways_back_waiting(&server->ways_back);
    status->raft_read_lease = read_lease_state(&server->raft, &lead->leadership, now_ns);
    status->raft_uncommitted_bytes = lead->leadership.uncommitted_bytes;
}

/* ---- all of it ---- */

void server_take_status(struct server *server, const struct leader_pending *lead,
                        struct server_status *status)
{
    /* Behind that are the members, which are written as they are counted. */
    memset(status, 0, offsetof(struct server_status, member));
    status->head = (struct status_head){server->raft.self, STATUS_SERVER};
    operator_log_look(server, clock_monotonic_ns());
    take_server(server, status);
    take_divergence(server, status);
    take_log(server, status);
    take_trailing(server, status);
    take_durations(server, status);
    take_recent(server, status);
    take_histograms(server, status);
    take_transitions(&server->transitions, status);
    take_outlets(&server->world, status);
    take_snapshots(server, status);
    take_members(server, status);
    take_quota_drops(&server->raft, lead != NULL ? &lead->leadership : NULL, status);
    take_trust(&server->raft, status);
    take_votes(&server->votes_given, status);
    struct clock_offset offset =
        dates_own_offset(&server->raft, lead != NULL ? &lead->leadership : NULL);
    status->raft_clock_ahead_ms = offset.ahead_ms;
    status->raft_clock_behind_ms = offset.behind_ms;
    if (lead != NULL)
        take_leadership(server, lead, status);
}

void server_note_status(struct server *server, const struct leader_pending *lead)
{
    latency_look(&server->latency, &server->raft, lead != NULL ? &lead->leadership : NULL,
                 server->loop_time.began_ns);
    u64 now_ns = server->loop_time.began_ns; /* of the round: no clock is read for this */
    if (now_ns == 0)
        now_ns = clock_monotonic_ns();
    operator_log_look(server, now_ns);
    freshness_note_round(server, lead != NULL, now_ns);
    if (now_ns >= server->recent.newer.time_ns + RECENT_COPY_NS)
        (void)advance_recent(server, now_ns);
    if (!liveness_wants_status(&server->liveness, now_ns))
        return;
    struct server_status status;
    server_take_status(server, lead, &status);
    liveness_put_status(&server->liveness, &status, status_size(&status), now_ns);
    /* The client port learns from the session that this server has caught up. */
    if (status.raft_session == 0 && status.raft_feature_level == FEATURE_NEWEST)
        liveness_outdate_status(&server->liveness);
}
