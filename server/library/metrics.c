/* metrics.c - see metrics.h.
 *
 * Most metrics are rows of status/statistics.def and clients/statistics/statistics.def. */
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

#define MS  1000
#define US  1000000
#define PPM 1000000

static void write_table(const struct status_table *table, const struct status_head *of,
                        struct buffer *to)
{
    static const u64 per[] = {[STATUS_PLAIN] = 1, [STATUS_BYTES] = 1,   [STATUS_US] = US,
                              [STATUS_MS] = MS,   [STATUS_SECONDS] = 1, [STATUS_PPM] = PPM};
    for (size_t i = 0; i < table->count; i++) {
        const struct status_field *field = &table->fields[i];
        if (field->metric[0] == '\0' || !status_has(of, field) ||
            status_number(of, field) == STATUS_UNKNOWN)
            continue;
        begin(to, field->metric, field->kind == STATUS_COUNTER ? counter : gauge, field->help);
        buffer_append_format(to, "mailraft_%s", field->metric);
        value(to, status_number(of, field), per[field->unit]);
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

/* A server without a client port has a certificate too. */
static void write_certificate(u64 expires_s, struct buffer *to)
{
    const struct clients_figures figures = {.head.parts = FIGURES_RAFT_WITH_TLS,
                                            .raft_certificate_expires_s = expires_s};
    write_table(&figures_table, &figures.head, to);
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
    write_table(&status_table, &status->head, to);
    write_health(metrics->health, to);
    write_connections(metrics, to);
    if (metrics->clients != NULL)
        write_table(&figures_table, &metrics->clients->head, to);
    if (metrics->certificate_expires_s != 0)
        write_certificate(metrics->certificate_expires_s, to);
    write_space(metrics->data, to);
    write_process(to);
}
