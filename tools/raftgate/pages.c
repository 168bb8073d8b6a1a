/* pages.c - see pages.h. */
#include "tools/raftgate/pages.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/clock.h"
#include "common/memory.h"
#include "common/sync.h"

constexpr u64 TIMEOUT_NS = NS_PER_S;

enum : unsigned { HTTP_OK = 200, HTTP_NOT_FOUND = 404, HTTP_UNAVAILABLE = 503 };

struct snapshot {
    struct gateway_counters counters;
    char trouble[ERROR_TEXT_SIZE];
};

struct pages {
    struct gateway *gateway;
    u64 memory_limit_bytes;
    atomic_bool is_wanted;
    struct mutex lock;
    struct condition updated;
    /* Guarded by lock. */
    u64 updates;
    struct snapshot snapshot;
};

struct pages *pages_create(struct gateway *gateway, u64 memory_limit_bytes)
{
    struct pages *pages = memory_alloc_zero(1, sizeof(*pages));
    pages->gateway = gateway;
    pages->memory_limit_bytes = memory_limit_bytes;
    mutex_init(&pages->lock);
    condition_init(&pages->updated);
    return pages;
}

void pages_destroy(struct pages *pages)
{
    condition_deinit(&pages->updated);
    mutex_deinit(&pages->lock);
    memory_free(pages);
}

void pages_update(struct pages *pages)
{
    if (!atomic_load(&pages->is_wanted))
        return;
    const char *trouble = gateway_trouble(pages->gateway);
    mutex_lock(&pages->lock);
    atomic_store(&pages->is_wanted, false);
    gateway_count(pages->gateway, &pages->snapshot.counters);
    (void)snprintf(pages->snapshot.trouble, sizeof(pages->snapshot.trouble), "%s",
                   trouble != nullptr ? trouble : "raftgate is stopping");
    pages->updates++;
    condition_broadcast(&pages->updated);
    mutex_unlock(&pages->lock);
}

static bool take_snapshot(struct pages *pages, struct snapshot *snapshot)
{
    u64 deadline_ns = clock_monotonic_ns() + TIMEOUT_NS;
    mutex_lock(&pages->lock);
    u64 before = pages->updates;
    atomic_store(&pages->is_wanted, true);
    gateway_wake(pages->gateway);
    while (pages->updates == before &&
           condition_wait_until(&pages->updated, &pages->lock, deadline_ns))
        continue;
    bool is_fresh = pages->updates != before;
    *snapshot = pages->snapshot;
    mutex_unlock(&pages->lock);
    return is_fresh;
}

/* ---- metrics ---- */

static void write_head(struct buffer *text, const char *name, const char *help)
{
    buffer_append_format(text, "# HELP %s %s\n# TYPE %s %s\n", name, help, name,
                         strstr(name, "_total") != nullptr ? "counter" : "gauge");
}

static void write_causes(struct buffer *text, const char *name, const char *help,
                         const char *const *labels, const u64 *values, size_t count)
{
    write_head(text, name, help);
    for (size_t i = 0; i < count; i++)
        buffer_append_format(text, "%s{cause=\"%s\"} %" PRIu64 "\n", name, labels[i], values[i]);
}

static void write_metrics(const struct pages *pages, const struct gateway_counters *counters,
                          struct buffer *text)
{
#define X(name, label, words) [name] = (label),
    static const char *const move_labels[] = {GATEWAY_MOVE_CAUSES(X)};
    static const char *const drop_labels[] = {GATEWAY_DROP_CAUSES(X)};
#undef X
    const struct {
        const char *name;
        u64 value;
        const char *help;
    } metrics[] = {
        {"raftgate_ready", counters->is_ready,
         "1 if a server is ready and the gateway is not stopping."},
        {"raftgate_clients", counters->clients, "Connected clients."},
        {"raftgate_clients_waiting", counters->clients_waiting, "Clients that wait for a server."},
        {"raftgate_servers", counters->servers, "Known server addresses."},
        {"raftgate_servers_connected", counters->servers_connected,
         "Server addresses with an open connection."},
        {"raftgate_servers_ready", counters->servers_ready,
         "Server addresses that can take clients."},
        {"raftgate_memory_bytes", counters->memory_bytes, "Memory held for clients."},
        {"raftgate_memory_limit_bytes", pages->memory_limit_bytes,
         "Memory above which the largest client is disconnected."},
        {"raftgate_clients_accepted_total", counters->accepted, "Client connections accepted."},
        {"raftgate_clients_resumed_total", counters->resumed,
         "Attempts to resume a client at a server."},
        {"raftgate_resent_bytes_total", counters->resent_bytes,
         "Bytes of commands that were sent again after a move."},
        {"raftgate_input_bytes_total", counters->input_bytes, "Bytes received from clients."},
        {"raftgate_output_bytes_total", counters->output_bytes, "Bytes sent to clients."},
        {"raftgate_protocol_errors_total", counters->protocol_errors,
         "Server connections closed because the server sent invalid data."}};
    for (size_t i = 0; i < ARRAY_LENGTH(metrics); i++) {
        write_head(text, metrics[i].name, metrics[i].help);
        buffer_append_format(text, "%s %" PRIu64 "\n", metrics[i].name, metrics[i].value);
    }
    write_causes(text, "raftgate_moves_total", "Moves of all clients away from a server.",
                 move_labels, counters->moves, MOVE_CAUSES);
    write_causes(text, "raftgate_clients_dropped_total", "Clients that the gateway disconnected.",
                 drop_labels, counters->dropped, DROP_CAUSES);
}

struct page pages_get(struct pages *pages, const char *path)
{
    struct page page = {.status = HTTP_OK, .type = "text/plain; charset=utf-8"};
    struct snapshot snapshot;
    bool wants_live = strcmp(path, "/livez") == 0;
    bool wants_metrics = strcmp(path, "/metrics") == 0;
    if (!wants_live && !wants_metrics && strcmp(path, "/readyz") != 0) {
        page.status = HTTP_NOT_FOUND;
        buffer_append_string(&page.text, "Not found. Try /livez, /readyz or /metrics.\n");
    } else if (!take_snapshot(pages, &snapshot)) {
        page.status = HTTP_UNAVAILABLE;
        buffer_append_string(&page.text, "the event loop is stalled\n");
    } else if (wants_metrics) {
        page.type = "text/plain; version=0.0.4; charset=utf-8";
        write_metrics(pages, &snapshot.counters, &page.text);
    } else if (wants_live || snapshot.counters.is_ready) {
        buffer_append_string(&page.text, wants_live ? "ok\n" : "ready\n");
    } else {
        page.status = HTTP_UNAVAILABLE;
        buffer_append_format(&page.text, "%s\nnot ready\n", snapshot.trouble);
    }
    return page;
}
