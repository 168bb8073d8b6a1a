/* metrics.c - see metrics.h.
 *
 * Most metrics are a key of the status with another name and unit: a row of a table. */
#include "server/library/metrics.h"

#include <dirent.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/memory_limit.h"
#include "server/include/mailraft.h"

static const char gauge[] = "gauge";
static const char counter[] = "counter";

/* ---- the format ---- */

static void begin(struct buffer *to, const char *name, const char *type, const char *help)
{
    buffer_append_format(to, "# HELP mailraft_%s %s\n# TYPE mailraft_%s %s\n", name, help, name,
                         type);
}

/* `value` goes `per` times into what is shown: microseconds, shown as seconds. */
static void value(struct buffer *to, u64 number, u64 per)
{
    if (per == 1)
        buffer_append_format(to, " %" PRIu64 "\n", number);
    else
        buffer_append_format(to, " %.9g\n", (double)number / (double)per);
}

static void one(struct buffer *to, const char *name, const char *type, const char *help, u64 number)
{
    begin(to, name, type, help);
    buffer_append_format(to, "mailraft_%s", name);
    value(to, number, 1);
}

/* A label's value, in quotes. */
static void quote(struct buffer *to, const char *text)
{
    buffer_append_string(to, "\"");
    for (; *text != '\0'; text++) {
        if (*text == '\n')
            buffer_append_string(to, "\\n");
        else
            buffer_append_format(to, *text == '"' || *text == '\\' ? "\\%c" : "%c", *text);
    }
    buffer_append_string(to, "\"");
}

/* ---- what the status has ---- */

struct row {
    const char *name;
    const char *type;
    const char *key;
    u64 per;
    const char *help;
};

#define MS  1000
#define US  1000000
#define PPM 1000000

static const struct row rows[] = {
    {"leader_id", gauge, "raft_leader_id", 1, "ID of the current leader; 0 if unknown."},
    {"term", gauge, "raft_current_term", 1, "Current Raft term."},
    {"state_age_seconds", gauge, "raft_state_seconds", 1, "Time in the current Raft state."},
    {"elections_total", counter, "raft_elections_begun", 1, "Elections started by this server."},
    {"leader_changes_total", counter, "raft_leader_changes", 1,
     "Leader changes observed, including failovers and transfers."},
    {"starts_total", counter, "raft_start_count", 1, "Server starts on this data directory."},
    {"committed_index", gauge, "raft_commit_index", 1, "Highest committed log index."},
    {"leader_committed_index", gauge, "raft_known_commit_index", 1,
     "Commit index last reported by the leader; may be ahead of the local log."},
    {"applied_index", gauge, "raft_last_applied", 1, "Highest applied log index."},
    {"last_index", gauge, "raft_last_index", 1, "Index of the last log entry."},
    {"apply_lag_seconds", gauge, "raft_trails_ms", MS,
     "How long committed entries have waited to be applied; 0 if caught up."},
    {"clock_rate_ratio", gauge, "raft_clock_rate_ppm", PPM,
     "Local clock rate relative to the leader's; 0 if unknown or on the leader."},
    {"clock_ahead_seconds", gauge, "raft_clock_ahead_ms", MS,
     "How far the wall clock is ahead of the majority's; 0 if unknown or under 250 ms."},
    {"clock_behind_seconds", gauge, "raft_clock_behind_ms", MS,
     "How far the wall clock is behind the majority's; 0 if unknown or under 250 ms."},
    {"log_segments", gauge, "raft_log_segments", 1, "Number of log segment files."},
    {"log_bytes", gauge, "raft_log_bytes", 1, "Size of the log entries on disk."},
    {"log_memory_bytes", gauge, "raft_memory_bytes", 1, "Size of the log entries in memory."},
    {"disk_used_bytes", gauge, "raft_disk_bytes", 1,
     "Disk space used by the log and the latest snapshot."},
    {"disk_full", gauge, "raft_full", 1, "1 if the log has no disk space for new writes."},
    {"out_of_descriptors", gauge, "raft_out_of_descriptors", 1,
     "1 if the next log segment cannot be opened for lack of file descriptors."},
    {"writes_blocked", gauge, "raft_writes_blocked", 1,
     "1 if the leader or a quorum cannot extend its log (leader only)."},
    {"disk_slowest_seconds", gauge, "raft_disk_us_max_recent", US,
     "Longest disk wait in the last minute."},
    {"repairing", gauge, "raft_repairing", 1,
     "1 while lost log entries are being recovered from the leader."},
    {"segment_waits_total", counter, "raft_segment_waits", 1,
     "Waits for the next log segment to be allocated."},
    {"snapshot_index", gauge, "raft_snapshot_index", 1, "Last log index in the latest snapshot."},
    {"snapshot_bytes", gauge, "raft_snapshot_bytes", 1, "Size of the latest snapshot."},
    {"snapshot_seconds", gauge, "raft_snapshot_us", US, "Time taken to write the last snapshot."},
    {"snapshots_taken_total", counter, "raft_snapshots_taken", 1, "Snapshots taken."},
    {"snapshots_failed_total", counter, "raft_snapshots_failed", 1, "Snapshots that failed."},
    {"snapshot_mismatches_total", counter, "raft_snapshot_mismatches", 1,
     "Snapshots that were discarded because the data in memory did not match its digest."},
    {"snapshots_installed_total", counter, "raft_snapshots_installed", 1,
     "Snapshots installed from a leader."},
    {"parked_commands", gauge, "raft_parked_commands", 1, "Commands waiting for a leader."},
    {"waiting_writes", gauge, "raft_waiting_writes", 1, "Writes waiting for commit (leader only)."},
    {"waiting_reads", gauge, "raft_waiting_reads", 1,
     "Reads waiting for confirmation or reply queue space (leader only)."},
    {"uncommitted_bytes", gauge, "raft_uncommitted_bytes", 1,
     "Size of uncommitted entries (leader only)."},
    {"follower_reads_total", counter, "raft_follower_reads", 1,
     "Reads that this server executed as a follower, without forwarding them."},
    {"answers_lost_total", counter, "raft_answers_lost", 1,
     "Executed writes whose reply was lost to a snapshot installation."},
    {"diverged", gauge, "raft_diverged", 1,
     "1 if this server's state differs from that of an agreeing majority."},
    {"disputed", gauge, "raft_disputed", 1, "1 if state digests differ and no majority agrees."},
    {"state_corrupt", gauge, "raft_state_corrupt", 1,
     "1 from a snapshot that failed verification until one passes or is installed."},
    {"may_vote", gauge, "raft_may_vote", 1,
     "0 if an identity mismatch bars this server from voting."},
    {"voting", gauge, "raft_voting", 1, "1 if this server is a caught-up voter whose vote counts."},
    {"failures_tolerated", gauge, "raft_failures_tolerated", 1,
     "Further voter failures that the cluster tolerates (leader only)."},
    {"unrecognised_servers", gauge, "raft_unrecognised_servers", 1,
     "Peers with an identity mismatch."},
    {"members", gauge, "raft_members", 1, "Number of cluster members."},
    {"feature_level", gauge, "raft_feature_level", 1, "Feature level in effect in the cluster."},
    {"feature_level_max", gauge, "raft_feature_level_max", 1,
     "Highest feature level that this server supports."},
    {"keys", gauge, "machine_keys", 1, "Keys in the store."},
    {"state_bytes", gauge, "raft_state_bytes", 1, "Size of the data, as counted against quotas."},
    {"maxmemory_bytes", gauge, "raft_memory_quota_bytes", 1,
     "Memory quota for the data, enforced or advisory; 0 if there is none."},
    {"disk_quota_bytes", gauge, "raft_disk_quota_bytes", 1,
     "Disk quota for the data; 0 if there is none."},
    {"report_lines_dropped_total", counter, "raft_report_lines_dropped", 1,
     "Log messages dropped because the output was blocked."},
    {"voted_for", gauge, "raft_voted_for", 1, "Server voted for in this term; 0 if none."},
    {"election_timeout_seconds", gauge, "raft_election_timeout_ms", MS,
     "Upper end of the election timeout range."},
    {"last_term", gauge, "raft_last_term", 1, "Term of the last log entry."},
    {"durable_index", gauge, "raft_durable_index", 1, "Highest log index synced to disk."},
    {"log_first_index", gauge, "raft_log_first_index", 1, "First log index on disk."},
    {"log_memory_first_index", gauge, "raft_memory_first_index", 1, "First log index in memory."},
    {"log_files_bytes", gauge, "raft_log_disk_bytes", 1,
     "Size of the log segments, including preallocated space."},
    {"log_room_bytes", gauge, "raft_log_room_bytes", 1, "Free space available to the log."},
    {"log_reserved", gauge, "raft_log_reserved", 1, "1 if the file system supports preallocation."},
    {"missing_entries", gauge, "raft_missing_entries", 1, "Log entries still to be repaired."},
    {"start_entries", gauge, "raft_start_entries", 1, "Log entries read at startup."},
    {"start_log_seconds", gauge, "raft_start_log_us", US, "Time spent reading the log at startup."},
    {"start_snapshot_seconds", gauge, "raft_start_snapshot_us", US,
     "Time spent loading the snapshot at startup."},
    {"snapshot_term", gauge, "raft_snapshot_term", 1,
     "Term of the last entry in the latest snapshot."},
    {"snapshot_in_progress", gauge, "raft_snapshot_going_on", 1,
     "1 while a snapshot is being taken."},
    {"snapshot_written_bytes", gauge, "raft_snapshot_written_bytes", 1,
     "Bytes written of the snapshot in progress."},
    {"snapshots_received_total", counter, "raft_snapshots_received", 1,
     "Complete snapshots received from a leader."},
    {"snapshot_incoming_bytes", gauge, "raft_snapshot_incoming_bytes", 1,
     "Bytes received of the incoming snapshot."},
    {"snapshot_incoming_size_bytes", gauge, "raft_snapshot_incoming_size", 1,
     "Total size of the incoming snapshot; 0 if none."},
    {"snapshot_incoming_syncs_total", counter, "raft_snapshot_incoming_syncs", 1,
     "Disk syncs of incoming snapshots."},
    {"blank", gauge, "raft_blank", 1, "1 if this server has not joined a cluster yet."},
    {"joint_change_index", gauge, "raft_change_joint", 1,
     "Log index of the membership change in joint consensus; 0 if none."},
    {"transfer_target_id", gauge, "raft_transfer_to", 1,
     "Target of the leadership transfer in progress (leader only)."},
    {"trace_lines_dropped_total", counter, "raft_trace_lines_dropped", 1,
     "Trace events dropped because the output was blocked."},
    {"stalled_seconds", gauge, "raft_stalled_ms", MS,
     "Duration of the server thread's current stall; 0 if none."},
    {"status_age_seconds", gauge, "raft_status_age_ms", MS,
     "Age of the reported status; above 0 while the server thread is stalled."},
};

static void write_rows(const struct server_status *status, struct buffer *to)
{
    for (size_t i = 0; i < ARRAY_LENGTH(rows); i++) {
        const struct row *row = &rows[i];
        const struct status_field *field = status_find(row->key);
        ASSERT(field != NULL);
        if (!status_has(&status->head, field) ||
            status_number(&status->head, field) == STATUS_UNKNOWN)
            continue;
        begin(to, row->name, row->type, row->help);
        buffer_append_format(to, "mailraft_%s", row->name);
        value(to, status_number(&status->head, field), row->per);
    }
}

/* ---- durations ---- */

static const struct {
    const char *name;
    const char *help;
} histograms[STATUS_HISTOGRAMS] = {
    [STATUS_HISTOGRAM_SYNC] = {"sync_seconds", "Duration of log syncs."},
    [STATUS_HISTOGRAM_METADATA] = {"metadata_seconds",
                                   "Time to persist a term, vote or peer identity."},
    [STATUS_HISTOGRAM_ROUND] = {"round_seconds", "Duration of one iteration of the server loop."},
    [STATUS_HISTOGRAM_COMMIT] = {"commit_seconds",
                                 "Time from receiving a write to its commit (leader, sampled)."},
    [STATUS_HISTOGRAM_READ] = {"read_seconds",
                               "Time from receiving a read to confirming it (leader, sampled)."},
    [STATUS_HISTOGRAM_APPLY] = {"apply_seconds",
                                "Time to apply one batch of committed entries (sampled)."},
    [STATUS_HISTOGRAM_SNAPSHOT_SYNC] = {"snapshot_sync_seconds",
                                        "Duration of background snapshot syncs."},
};

static void write_histograms(const struct server_status *status, struct buffer *to)
{
    for (u32 kind = 0; kind < STATUS_HISTOGRAMS; kind++) {
        const struct status_histogram *of = &status->histograms[kind];
        const char *name = histograms[kind].name;
        begin(to, name, "histogram", histograms[kind].help);
        for (u32 bound = 0; bound < HISTOGRAM_BOUNDS; bound++)
            buffer_append_format(to, "mailraft_%s_bucket{le=\"%.6f\"} %" PRIu64 "\n", name,
                                 (double)((u64)HISTOGRAM_BOUND_US << bound) / US, of->below[bound]);
        buffer_append_format(to, "mailraft_%s_bucket{le=\"+Inf\"} %" PRIu64 "\n", name, of->count);
        buffer_append_format(to, "mailraft_%s_sum", name);
        value(to, of->total_ns, NS_PER_S);
        buffer_append_format(to, "mailraft_%s_count %" PRIu64 "\n", name, of->count);
    }
}

/* ---- states, members, peers ---- */

static void write_identity(const struct server_status *status, struct buffer *to)
{
    begin(to, "info", gauge, "Server ID, cluster, design and version; always 1.");
    buffer_append_format(to, "mailraft_info{server=\"%" PRIu64 "\",cluster=", status->raft_id);
    quote(to, status->raft_cluster_id);
    buffer_append_format(to, ",design=\"%s\",version=\"" MAILRAFT_VERSION "\"} 1\n",
                         status->raft_design);
    one(to, "leads", gauge, "1 if this server is the leader.", status_leads(status));
    begin(to, "transitions_total", counter, "Raft state transitions by new state and reason.");
    for (u32 i = 0; i < status->transition_count; i++) {
        const struct status_transition *kind = &status->transitions[i];
        buffer_append_format(to, "mailraft_transitions_total{to=\"%s\",why=", kind->state);
        quote(to, kind->why);
        buffer_append_format(to, "} %" PRIu64 "\n", kind->times);
    }
    begin(to, "member_info", gauge, "Role and peer address of each member; always 1.");
    for (u32 i = 0; i < status->raft_members; i++) {
        const struct status_member *member = &status->member[i];
        buffer_append_format(to, "mailraft_member_info{member=\"%" PRIu32 "\",role=\"%s\",address=",
                             member->head.server, member->voter ? "voter" : "learner");
        quote(to, member->peer);
        buffer_append_string(to, "} 1\n");
    }
}

#define PEER_METRIC(to, status, name, help, field, per)                           \
    do {                                                                          \
        begin((to), name, gauge, help);                                           \
        for (u32 n = 0; n < (status)->peer_count; n++) {                          \
            buffer_append_format((to), "mailraft_" name "{peer=\"%" PRIu32 "\"}", \
                                 (status)->peers[n].head.server);                 \
            value((to), (status)->peers[n].field, (per));                         \
        }                                                                         \
    } while (0)

/* The leader's view. */
static void write_peers(const struct server_status *status, struct buffer *to)
{
    if (!status_leads(status))
        return;
    PEER_METRIC(to, status, "peer_lag_entries", "Entries by which a peer lags (leader only).",
                trails, 1);
    PEER_METRIC(to, status, "peer_silent_seconds",
                "Time since the last message from a peer (leader only).", contact_ms, MS);
    PEER_METRIC(to, status, "peer_in_flight_bytes",
                "Unacknowledged bytes sent to a peer (leader only).", in_flight_bytes, 1);
}

#define CONNECTION_METRIC(to, metrics, name, type, help, field)                                 \
    do {                                                                                        \
        begin((to), name, type, help);                                                          \
        for (u32 n = 0; n < (metrics)->peer_count; n++)                                         \
            buffer_append_format((to), "mailraft_" name "{peer=\"%" PRIu32 "\"} %" PRIu64 "\n", \
                                 (metrics)->peers[n].id, (u64)(metrics)->peers[n].field);       \
    } while (0)

static void write_connections(const struct metrics *metrics, struct buffer *to)
{
    CONNECTION_METRIC(to, metrics, "peer_connected", gauge,
                      "1 if the connection to a peer is established.", connected_to);
    CONNECTION_METRIC(to, metrics, "peer_sent_messages_total", counter, "Messages sent to a peer.",
                      messages_sent);
    CONNECTION_METRIC(to, metrics, "peer_dropped_messages_total", counter,
                      "Messages to a peer that were dropped before sending.", messages_dropped);
    CONNECTION_METRIC(to, metrics, "peer_sent_bytes_total", counter, "Bytes sent to a peer.",
                      bytes_sent);
    CONNECTION_METRIC(to, metrics, "peer_received_bytes_total", counter,
                      "Bytes received from a peer.", bytes_received);
    CONNECTION_METRIC(to, metrics, "peer_queue_bytes", gauge, "Bytes in the send queue to a peer.",
                      queue_bytes);
}

/* ---- health, clients, the process ---- */

static void write_health(const struct health *health, struct buffer *to)
{
    one(to, "alive", gauge, "0 if the server thread is stuck and a restart may help.",
        health->alive);
    one(to, "ready", gauge, "1 if this server is ready to serve clients.", health->ready);
    begin(to, "check", gauge, "Result of each RAFT.HEALTH check: 0 ok, 1 warning, 2 failing.");
    for (u32 kind = 0; kind < HEALTH_KINDS; kind++)
        buffer_append_format(to, "mailraft_check{check=\"%s\"} %d\n",
                             health_word((enum health_kind)kind), health->checks[kind].verdict);
}

static void write_clients(const struct clients_figures *clients, struct buffer *to)
{
    one(to, "clients", gauge, "Connected clients.", clients->connected);
    one(to, "clients_accepted_total", counter, "Client connections accepted.", clients->accepted);
    one(to, "clients_rejected_total", counter, "Client connections rejected by a connection limit.",
        clients->rejected);
    one(to, "clients_hung_up_total", counter,
        "Clients disconnected for exceeding a memory limit or stalling.", clients->hung_up_on);
    one(to, "clients_memory_bytes", gauge, "Memory used by all clients.", clients->memory_bytes);
    one(to, "clients_memory_limit_bytes", gauge,
        "Memory limit for all clients (clients-memory-bytes).", clients->memory_bytes_max);
    one(to, "commands_total", counter, "Client commands received.", clients->commands);
    one(to, "protocol_errors_total", counter, "Malformed RESP requests.", clients->protocol_errors);
    one(to, "received_bytes_total", counter, "Bytes received from clients.", clients->input_bytes);
    one(to, "sent_bytes_total", counter, "Bytes sent to clients.", clients->output_bytes);
    one(to, "clients_blocked", gauge, "Clients waiting in a blocking command.", clients->blocked);
    one(to, "watchers", gauge, "Clients with an active RAFT.WATCH.", clients->watchers);
}

/* 0: unknown. */
static u64 count_descriptors(void)
{
    u64 count = 0;
    DIR *directory = opendir("/proc/self/fd");
    if (directory == NULL)
        return 0;
    while (readdir(directory) != NULL)
        count++;
    (void)closedir(directory);
    return count > 3 ? count - 3 : 0; /* ".", "..", and its own */
}

static u64 us_of(struct timeval time)
{
    return (u64)time.tv_sec * US + (u64)time.tv_usec;
}

/* Omits a value of 0, which means that it could not be measured. */
static void write_process_gauge(struct buffer *to, const char *name, const char *help, u64 amount)
{
    if (amount != 0)
        buffer_append_format(to, "# HELP %s %s\n# TYPE %s gauge\n%s %" PRIu64 "\n", name, help,
                             name, name, amount);
}

/* By the names that Prometheus has for every process. */
static void write_process(struct buffer *to)
{
    struct rlimit descriptors = {0};
    struct rusage usage = {0};
    (void)getrlimit(RLIMIT_NOFILE, &descriptors);
    write_process_gauge(to, "process_open_fds", "Open file descriptors.", count_descriptors());
    write_process_gauge(to, "process_max_fds", "File descriptor limit.", descriptors.rlim_cur);
    write_process_gauge(to, "process_resident_memory_bytes", "Resident memory.",
                        memory_resident_bytes());
    if (getrusage(RUSAGE_SELF, &usage) != 0)
        return;
    buffer_append_format(to, "# HELP process_cpu_seconds_total User and system CPU time.\n"
                             "# TYPE process_cpu_seconds_total counter\nprocess_cpu_seconds_total");
    value(to, us_of(usage.ru_utime) + us_of(usage.ru_stime), US);
}

/* Of the file system that the data directory is in; a local one answers from memory. */
static void write_space(const char *data, struct buffer *to)
{
    struct statvfs space;
    if (data == NULL || statvfs(data, &space) != 0)
        return;
    one(to, "disk_free_bytes", gauge, "Free space on the data directory's file system.",
        (u64)space.f_bavail * space.f_frsize);
    one(to, "disk_size_bytes", gauge, "Size of the data directory's file system.",
        (u64)space.f_blocks * space.f_frsize);
}

void metrics_write(const struct metrics *metrics, struct buffer *to)
{
    const struct server_status *status = metrics->status;
    if ((status->head.parts & STATUS_SERVER) != 0) {
        write_identity(status, to);
        write_histograms(status, to);
        write_peers(status, to);
    }
    write_rows(status, to);
    write_health(metrics->health, to);
    write_connections(metrics, to);
    if (metrics->clients != NULL)
        write_clients(metrics->clients, to);
    if (metrics->certificate_expires_s != 0)
        one(to, "certificate_expiry_timestamp_seconds", gauge,
            "Earliest expiry time in this server's certificate chain.",
            metrics->certificate_expires_s);
    write_space(metrics->data, to);
    write_process(to);
}
