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

#include "common/version.h"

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
    {"leader_id", gauge, "raft_leader_id", 1, "Number of the leader it follows or is; 0: none."},
    {"term", gauge, "raft_current_term", 1, "The current term."},
    {"state_age_seconds", gauge, "raft_state_seconds", 1, "Since it leads, follows or campaigns."},
    {"elections_total", counter, "raft_elections_begun", 1, "Terms in which it has campaigned."},
    {"leader_changes_total", counter, "raft_leader_changes", 1,
     "How often another server than before became the leader: fail-overs and hand-overs."},
    {"starts_total", counter, "raft_start_count", 1, "Starts of its data directory."},
    {"committed_index", gauge, "raft_commit_index", 1, "The log is committed through here."},
    {"leader_committed_index", gauge, "raft_known_commit_index", 1,
     "The same, as the leader said last: this server may not hold that yet."},
    {"applied_index", gauge, "raft_last_applied", 1, "The log is applied through here."},
    {"last_index", gauge, "raft_last_index", 1, "The log's last entry."},
    {"apply_lag_seconds", gauge, "raft_trails_ms", MS,
     "For how long it has not applied what was committed then; 0: it keeps up."},
    {"clock_rate_ratio", gauge, "raft_clock_rate_ppm", PPM,
     "How fast its clock goes beside the leader's; 0: not known, or it leads."},
    {"log_segments", gauge, "raft_log_segments", 1, "Files of the log."},
    {"log_bytes", gauge, "raft_log_bytes", 1, "The log's entries on the disk."},
    {"log_memory_bytes", gauge, "raft_memory_bytes", 1, "The log's entries in memory."},
    {"disk_used_bytes", gauge, "raft_disk_bytes", 1, "The log's files and the newest snapshot."},
    {"disk_full", gauge, "raft_full", 1, "1: no space on the disk, writes are refused."},
    {"disk_slowest_seconds", gauge, "raft_disk_us_max_recent", US,
     "The longest wait for the disk within the last minute."},
    {"repairing", gauge, "raft_repairing", 1, "1: its disk has lost entries, and gets them again."},
    {"segment_waits_total", counter, "raft_segment_waits", 1,
     "How often the log had to wait for its next file."},
    {"snapshot_index", gauge, "raft_snapshot_index", 1, "The newest snapshot's last entry."},
    {"snapshot_bytes", gauge, "raft_snapshot_bytes", 1, "The newest snapshot's size."},
    {"snapshot_seconds", gauge, "raft_snapshot_us", US, "How long the last one took to take."},
    {"snapshots_taken_total", counter, "raft_snapshots_taken", 1, "Snapshots taken."},
    {"snapshots_failed_total", counter, "raft_snapshots_failed", 1, "Snapshots that failed."},
    {"snapshots_installed_total", counter, "raft_snapshots_installed", 1,
     "Snapshots of a leader that took the place of the data."},
    {"parked_commands", gauge, "raft_parked_commands", 1, "Commands that wait for a leader."},
    {"waiting_writes", gauge, "raft_waiting_writes", 1, "Leader: writes that are not committed."},
    {"waiting_reads", gauge, "raft_waiting_reads", 1, "Leader: reads that are not confirmed."},
    {"uncommitted_bytes", gauge, "raft_uncommitted_bytes", 1, "Leader: entries not committed."},
    {"answers_lost_total", counter, "raft_answers_lost", 1,
     "Writes that were executed, and whose answer a snapshot has taken away."},
    {"may_vote", gauge, "raft_may_vote", 1, "0: the others do not recognise it."},
    {"unrecognised_servers", gauge, "raft_unrecognised_servers", 1, "Whom it does not recognise."},
    {"members", gauge, "raft_members", 1, "Members of the cluster."},
    {"feature_level", gauge, "raft_feature_level", 1, "Which formats the log may have."},
    {"keys", gauge, "machine_keys", 1, "Keys in the store."},
    {"report_lines_dropped_total", counter, "raft_report_lines_dropped", 1,
     "Lines of its log that nobody read in time."},
    {"voted_for", gauge, "raft_voted_for", 1, "Whom it voted for in this term; 0: nobody."},
    {"election_timeout_seconds", gauge, "raft_election_timeout_ms", MS,
     "Its longest election timeout."},
    {"last_term", gauge, "raft_last_term", 1, "The term of the log's last entry."},
    {"durable_index", gauge, "raft_durable_index", 1, "The log is synced through here."},
    {"log_first_index", gauge, "raft_log_first_index", 1, "The first entry on the disk."},
    {"log_memory_first_index", gauge, "raft_memory_first_index", 1, "The first entry in memory."},
    {"log_files_bytes", gauge, "raft_log_disk_bytes", 1,
     "The log's files, with their reserved space."},
    {"log_room_bytes", gauge, "raft_log_room_bytes", 1, "What the log can take before it is full."},
    {"log_reserved", gauge, "raft_log_reserved", 1, "0: the file system cannot reserve space."},
    {"missing_entries", gauge, "raft_missing_entries", 1, "Entries that a repair still needs."},
    {"start_entries", gauge, "raft_start_entries", 1, "Entries read at the start."},
    {"start_log_seconds", gauge, "raft_start_log_us", US, "How long reading them took."},
    {"start_snapshot_seconds", gauge, "raft_start_snapshot_us", US,
     "How long loading the snapshot took."},
    {"snapshot_term", gauge, "raft_snapshot_term", 1,
     "The term of the newest snapshot's last entry."},
    {"snapshot_in_progress", gauge, "raft_snapshot_going_on", 1, "1: a snapshot is being taken."},
    {"snapshot_written_bytes", gauge, "raft_snapshot_written_bytes", 1,
     "How much of it is written."},
    {"snapshots_received_total", counter, "raft_snapshots_received", 1,
     "Snapshots that came whole from a leader."},
    {"snapshot_incoming_bytes", gauge, "raft_snapshot_incoming_bytes", 1,
     "How much of a leader's snapshot has come."},
    {"snapshot_incoming_size_bytes", gauge, "raft_snapshot_incoming_size", 1,
     "The size of that snapshot; 0: none."},
    {"snapshot_incoming_syncs_total", counter, "raft_snapshot_incoming_syncs", 1,
     "Syncs of snapshots from a leader."},
    {"blank", gauge, "raft_blank", 1, "1: it has not joined a cluster yet."},
    {"joint_change_index", gauge, "raft_change_joint", 1,
     "The change for which two sets of voters count; 0: none."},
    {"transfer_target_id", gauge, "raft_transfer_to", 1,
     "Leader: whom it is handing leadership over to."},
    {"trace_lines_dropped_total", counter, "raft_trace_lines_dropped", 1,
     "Lines of its trace that nobody read in time."},
    {"stalled_seconds", gauge, "raft_stalled_ms", MS,
     "For how long its thread has not gone on; 0: it does."},
    {"status_age_seconds", gauge, "raft_status_age_ms", MS,
     "How old all this is: more than 0 while its thread has stalled."},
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
    [STATUS_HISTOGRAM_SYNC] = {"sync_seconds", "Syncs of the log."},
    [STATUS_HISTOGRAM_METADATA] = {"metadata_seconds", "Changes of term, vote or identities."},
    [STATUS_HISTOGRAM_ROUND] = {"round_seconds",
                                "From one look of the server into its mailbox to the next."},
    [STATUS_HISTOGRAM_COMMIT] = {"commit_seconds",
                                 "Leader: from a write's coming to its commit, by samples."},
    [STATUS_HISTOGRAM_READ] = {"read_seconds",
                               "Leader: from a read's coming to its confirmation, by samples."},
    [STATUS_HISTOGRAM_APPLY] = {"apply_seconds",
                                "Applying what was committed at a time, by samples."},
    [STATUS_HISTOGRAM_SNAPSHOT_SYNC] = {"snapshot_sync_seconds",
                                        "Syncs of snapshots, for which nobody waits."},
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
    begin(to, "info", gauge, "Who it is, and which build; always 1.");
    buffer_append_format(to, "mailraft_info{server=\"%" PRIu64 "\",cluster=", status->raft_id);
    quote(to, status->raft_cluster_id);
    buffer_append_format(to, ",design=\"%s\",version=\"" MAILRAFT_VERSION "\"} 1\n",
                         status->raft_design);
    one(to, "leads", gauge, "1: it is the leader.", status_leads(status));
    begin(to, "transitions_total", counter, "Changes of its state, and why.");
    for (u32 i = 0; i < status->transition_count; i++) {
        const struct status_transition *kind = &status->transitions[i];
        buffer_append_format(to, "mailraft_transitions_total{to=\"%s\",why=", kind->state);
        quote(to, kind->why);
        buffer_append_format(to, "} %" PRIu64 "\n", kind->times);
    }
    begin(to, "member_info", gauge, "The members of the cluster; always 1.");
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
    PEER_METRIC(to, status, "peer_lag_entries", "Leader: by how many entries a peer trails.",
                trails, 1);
    PEER_METRIC(to, status, "peer_silent_seconds", "Leader: since a peer was last heard.",
                contact_ms, MS);
    PEER_METRIC(to, status, "peer_in_flight_bytes", "Leader: entries on their way to a peer.",
                in_flight_bytes, 1);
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
    CONNECTION_METRIC(to, metrics, "peer_connected", gauge, "1: the connection to a peer stands.",
                      connected_to);
    CONNECTION_METRIC(to, metrics, "peer_sent_messages_total", counter, "Messages sent to a peer.",
                      messages_sent);
    CONNECTION_METRIC(to, metrics, "peer_dropped_messages_total", counter,
                      "Messages to a peer that were dropped; they are sent again.",
                      messages_dropped);
    CONNECTION_METRIC(to, metrics, "peer_sent_bytes_total", counter, "Bytes sent to a peer.",
                      bytes_sent);
    CONNECTION_METRIC(to, metrics, "peer_received_bytes_total", counter, "Bytes from a peer.",
                      bytes_received);
    CONNECTION_METRIC(to, metrics, "peer_queue_bytes", gauge, "Messages that wait to be sent.",
                      queue_bytes);
}

/* ---- health, clients, the process ---- */

static void write_health(const struct health *health, struct buffer *to)
{
    one(to, "alive", gauge, "0: its thread is busy with one thing, and a new start may help.",
        health->alive);
    one(to, "ready", gauge, "1: it serves clients as it should.", health->ready);
    begin(to, "check", gauge,
          "What RAFT.HEALTH says of each check: 0 ok, 1 a warning, 2 it fails.");
    for (u32 kind = 0; kind < HEALTH_KINDS; kind++)
        buffer_append_format(to, "mailraft_check{check=\"%s\"} %d\n",
                             health_word((enum health_kind)kind), health->checks[kind].verdict);
}

static void write_clients(const struct clients_figures *clients, struct buffer *to)
{
    one(to, "clients", gauge, "Clients that are connected.", clients->connected);
    one(to, "clients_accepted_total", counter, "Clients that came.", clients->accepted);
    one(to, "clients_rejected_total", counter, "Clients that were too many.", clients->rejected);
    one(to, "clients_hung_up_total", counter, "Clients that held too much, or did not get on.",
        clients->hung_up_on);
    one(to, "clients_memory_bytes", gauge, "What all clients hold.", clients->memory_bytes);
    one(to, "clients_memory_limit_bytes", gauge, "What they may hold.", clients->memory_bytes_max);
    one(to, "commands_total", counter, "Commands of clients.", clients->commands);
    one(to, "protocol_errors_total", counter, "Clients that spoke no RESP.",
        clients->protocol_errors);
    one(to, "received_bytes_total", counter, "Bytes from clients.", clients->input_bytes);
    one(to, "sent_bytes_total", counter, "Bytes to clients.", clients->output_bytes);
    one(to, "watchers", gauge, "Clients that watch keys.", clients->watchers);
}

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

static u64 resident_bytes(void)
{
    unsigned long long pages = 0;
    FILE *file = fopen("/proc/self/statm", "re");
    if (file == NULL)
        return 0;
    if (fscanf(file, "%*u %llu", &pages) != 1)
        pages = 0;
    (void)fclose(file);
    return pages * (u64)sysconf(_SC_PAGESIZE);
}

static u64 us_of(struct timeval time)
{
    return (u64)time.tv_sec * US + (u64)time.tv_usec;
}

/* By the names that Prometheus has for every process. */
static void write_process(struct buffer *to)
{
    struct rlimit descriptors = {0};
    struct rusage usage = {0};
    (void)getrlimit(RLIMIT_NOFILE, &descriptors);
    (void)getrusage(RUSAGE_SELF, &usage);
    buffer_append_format(to,
                         "# HELP process_open_fds Open descriptors.\n"
                         "# TYPE process_open_fds gauge\nprocess_open_fds %" PRIu64 "\n"
                         "# HELP process_max_fds Descriptors that may be open.\n"
                         "# TYPE process_max_fds gauge\nprocess_max_fds %" PRIu64 "\n",
                         count_descriptors(), (u64)descriptors.rlim_cur);
    buffer_append_format(to,
                         "# HELP process_resident_memory_bytes Resident memory.\n"
                         "# TYPE process_resident_memory_bytes gauge\n"
                         "process_resident_memory_bytes %" PRIu64 "\n"
                         "# HELP process_cpu_seconds_total Processor time.\n"
                         "# TYPE process_cpu_seconds_total counter\nprocess_cpu_seconds_total",
                         resident_bytes());
    value(to, us_of(usage.ru_utime) + us_of(usage.ru_stime), US);
}

/* Of the file system that the data directory is in; a local one answers from memory. */
static void write_space(const char *data, struct buffer *to)
{
    struct statvfs space;
    if (data == NULL || statvfs(data, &space) != 0)
        return;
    one(to, "disk_free_bytes", gauge, "Free space where the data directory is.",
        (u64)space.f_bavail * space.f_frsize);
    one(to, "disk_size_bytes", gauge, "Size of the file system where the data directory is.",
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
            "When its certificate, or one that it depends on, is no longer valid.",
            metrics->certificate_expires_s);
    write_space(metrics->data, to);
    write_process(to);
}
