/* info.c - INFO: what the server is doing, in Redis' sections and one of our own, "raft".
 *
 * What concerns clients and the process is known here. The rest is in the status that the
 * server thread gives; INFO asks for that only when a wanted section needs it. Inside MULTI it
 * cannot wait for the status: it reports what the port knows, and omits the section "raft". The
 * store then adds the counts of keys (kv_key_counts.h). */
#include <stdio.h>
#include <sys/resource.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/memory_limit.h"
#include "server/clients/commands/commands.h"
#include "server/clients/commands/status_text.h"
#include "server/clients/figures.h"
#include "server/include/mailraft.h"
#include "server/kv/kv_key_counts.h"

typedef void section_function(struct clients *clients, const struct server_status *status,
                              struct buffer *to);

static section_function write_server, write_clients, write_memory, write_persistence, write_stats,
    write_replication, write_cpu, write_command_times, write_cluster, write_keyspace, write_raft,
    write_sentinel, write_errors, write_quantiles, write_lone_master, write_no_cluster;

static const struct {
    const char *name;
    const char *title;
    section_function *write;
    bool needs_status;
    bool by_name; /* not there unless it is asked for, or everything is */
} sections[] = {
    {"server", "Server", write_server, false, false},
    {"clients", "Clients", write_clients, false, false},
    {"memory", "Memory", write_memory, false, false},
    {"persistence", "Persistence", write_persistence, true, false},
    {"stats", "Stats", write_stats, false, false},
    {"replication", "Replication", write_replication, true, false},
    {"cpu", "CPU", write_cpu, false, false},
    {"commandstats", "Commandstats", write_command_times, false, true},
    {"errorstats", "Errorstats", write_errors, false, false},
    {"latencystats", "Latencystats", write_quantiles, false, true},
    {"cluster", "Cluster", write_cluster, false, false},
    {"keyspace", "Keyspace", write_keyspace, true, false},
    {"raft", "Raft", write_raft, true, false},
    {"sentinel", "Sentinel", write_sentinel, false, false},
};

static u32 many_sections(bool all)
{
    u32 wanted = 0;
    for (u32 s = 0; s < ARRAY_LENGTH(sections); s++)
        if (all || !sections[s].by_name)
            wanted |= 1U << s;
    return wanted;
}

static bool has_section(const struct connection *connection, section_function *write)
{
    if (!connection->is_sentinel)
        return write != write_sentinel;
    return write == write_server || write == write_clients || write == write_stats ||
           write == write_cpu || write == write_sentinel;
}

/* A gateway's clients always see a standalone server. */
static section_function *writer_for(const struct connection *connection, section_function *write)
{
    if (!connection_is_lane(connection))
        return write;
    return write == write_replication ? write_lone_master
           : write == write_cluster   ? write_no_cluster
                                      : write;
}

/* `status` is NULL if the server was not asked. */
static void write_sections(struct clients *clients, const struct connection *connection, u32 wanted,
                           const struct server_status *status, struct reply *reply)
{
    struct buffer text;
    buffer_init(&text);
    (void)buffer_reserve(&text, 8 * KIB); /* the usual sections */
    bool defers_counts = false;
    for (u32 s = 0; s < ARRAY_LENGTH(sections); s++) {
        if ((wanted & 1U << s) == 0 || !has_section(connection, sections[s].write) ||
            (status == NULL && sections[s].write == write_raft))
            continue;
        buffer_append_string(&text, text.size > 0 ? "\r\n# " : "# ");
        buffer_append_string(&text, sections[s].title);
        buffer_append_string(&text, "\r\n");
        /* Without a status, no section follows this one. */
        defers_counts = sections[s].write == write_keyspace && status == NULL &&
                        connection->transaction != NULL &&
                        clients->configuration.feature >= FEATURE_DUE_KEYS;
        if (!defers_counts)
            writer_for(connection, sections[s].write)(clients, status, &text);
        if (sections[s].write == write_server)
            buffer_append_format(&text, "redis_mode:%s\r\n", mode_name(clients, connection));
    }
    if (defers_counts)
        kv_key_counts_defer(reply->to, &text);
    else
        reply_text(reply, text.data, text.size);
    buffer_deinit(&text);
}

static void resume_info(struct completion *completion)
{
    write_sections(completion->clients, completion->connection, completion->argument,
                   completion->status, &completion->reply);
}

void command_run_info(struct call *call)
{
    u32 wanted = call->count == 1 ? many_sections(false) : 0;
    bool needs_status = false;
    for (u32 i = 1; i < call->count; i++) {
        const struct kv_argument *name = &call->arguments[i];
        if (kv_word_is(name, "default"))
            wanted |= many_sections(false);
        if (kv_word_is(name, "all") || kv_word_is(name, "everything"))
            wanted |= many_sections(true);
        for (u32 s = 0; s < ARRAY_LENGTH(sections); s++)
            if (kv_word_is(name, sections[s].name))
                wanted |= 1U << s;
    }
    for (u32 s = 0; s < ARRAY_LENGTH(sections); s++)
        needs_status |= (wanted & 1U << s) != 0 && sections[s].needs_status;
    static const struct continuation then = {.resume = resume_info};
    if (needs_status && call->connection->transaction == NULL)
        call_request_status(call, &then, wanted);
    else
        write_sections(call->clients, call->connection, wanted, NULL, &call->reply);
}

void info_note_rate(struct clients *clients)
{
    struct clients_counters *counters = &clients->counters;
    u64 passed_ns = clients->now_ns - counters->rate_from_ns;
    if (passed_ns < NS_PER_S)
        return;
    counters->rate =
        (counters->commands - counters->rate_commands) * 1000 / (passed_ns / NS_PER_MS);
    counters->rate_from_ns = clients->now_ns;
    counters->rate_commands = counters->commands;
}

/* ---- the sections ---- */

static void put_number(struct buffer *to, const char *name, u64 number)
{
    status_write_number(name, number, to);
}

/* Writes NAME, the suffix, and the quotient as "%.2f" would, at a tenth of its cost. */
static void put_quotient(struct buffer *to, const char *name, const char *suffix, u64 dividend,
                         u64 divisor, char unit)
{
    u64 rest = dividend % divisor * 100; /* no divisor here reaches 2^57 */
    u64 hundredths = (dividend / divisor * 100) + (rest / divisor);
    hundredths += (2 * (rest % divisor)) + (hundredths % 2) > divisor; /* half to even */
    buffer_append_string(to, name);
    buffer_append_string(to, suffix);
    status_write_decimal(hundredths / 100, to);
    const char end[] = {
        '.', (char)('0' + (hundredths / 10 % 10)), (char)('0' + (hundredths % 10)), unit, '\r',
        '\n'};
    buffer_append(to, end, sizeof(end));
}

/* NAME, and NAME_human in Redis' notation. */
static void put_bytes(struct buffer *to, const char *name, u64 bytes)
{
    const char *unit = "BKMGTP";
    u64 divisor = 1;
    for (; bytes / 1024 >= divisor && unit[1] != '\0'; unit++)
        divisor *= 1024;
    put_number(to, name, bytes);
    if (divisor == 1)
        buffer_append_format(to, "%s_human:%uB\r\n", name, (unsigned)bytes);
    else
        put_quotient(to, name, "_human:", bytes, divisor, *unit);
}

static void put_percent(struct buffer *to, const char *name, u64 part, u64 whole)
{
    put_quotient(to, name, ":", 100 * part, u64_max(whole, 1), '%');
}

static void put_figures(struct clients *clients, enum figures_part part, struct buffer *to)
{
    struct clients_figures figures = figures_measure(clients, part);
    status_write_table(&figures_table, &figures.head, to);
}

static u64 age_ns(u64 monotonic_ns)
{
    return clock_monotonic_ns() - monotonic_ns;
}

/* Inside MULTI there is no status, and a server that stalls at its start has given none. */
static bool is_known(const struct server_status *status)
{
    return status != NULL && (status->head.parts & STATUS_SERVER) != 0;
}

static void write_server(struct clients *clients, const struct server_status *status,
                         struct buffer *to)
{
    (void)status;
    struct utsname name = {0};
    (void)uname(&name);
    u64 uptime_s = (clients->now_ns - clients->started_ns) / NS_PER_S;
    buffer_append_format(to,
                         "redis_version:%s\r\n"
                         "mailraft_version:" MAILRAFT_VERSION "\r\n"
                         "os:%s %s %s\r\n"
                         "arch_bits:%zu\r\n"
                         "multiplexing_api:epoll\r\n"
                         "gcc_version:%d.%d.%d\r\n"
                         "process_id:%ld\r\n",
                         reported_version(clients), name.sysname, name.release, name.machine,
                         sizeof(void *) * 8, __GNUC__, __GNUC_MINOR__, __GNUC_PATCHLEVEL__,
                         (long)getpid());
    buffer_append_format(to,
                         "run_id:%040x\r\n"
                         "tcp_port:%u\r\n"
                         "server_time_usec:%llu\r\n"
                         "uptime_in_seconds:%llu\r\n"
                         "uptime_in_days:%llu\r\n"
                         "server_id:%u\r\n",
                         clients->options.self, clients->tcp_port,
                         (unsigned long long)(clock_wall_ns() / NS_PER_US),
                         (unsigned long long)uptime_s, (unsigned long long)(uptime_s / 86400),
                         clients->options.self);
}

static void write_clients(struct clients *clients, const struct server_status *status,
                          struct buffer *to)
{
    (void)status;
    put_figures(clients, FIGURES_CLIENTS, to);
}

/* Some libraries send INFO on every new connection, and reading /proc is a sixth of its cost. Redis
 * samples the resident size at the same interval. */
static struct memory_residency recent_residency(struct clients *clients)
{
    constexpr u64 SAMPLE_NS = 100 * NS_PER_MS;
    if (clients->residency_ns == 0 || clients->now_ns - clients->residency_ns >= SAMPLE_NS) {
        clients->residency = memory_residency();
        clients->residency_ns = clients->now_ns;
    }
    return clients->residency;
}

static void write_memory(struct clients *clients, const struct server_status *status,
                         struct buffer *to)
{
    (void)status;
    const struct memory_residency residency = recent_residency(clients);
    u64 resident = residency.bytes;
    const struct account *account = &clients->account;
    u64 input = account->input_memory - account->connections * sizeof(struct connection);
    u64 peak = u64_max(residency.peak_bytes, resident);
    u64 dataset =
        clients->options.quota != NULL ? atomic_load(&clients->options.quota->used_bytes) : 0;
    put_bytes(to, "used_memory", dataset); /* alerts compare it with maxmemory */
    put_bytes(to, "used_memory_rss", resident);
    put_number(to, "client_input_bytes", input);
    put_number(to, "client_output_bytes", account->reply_memory);
    put_figures(clients, FIGURES_MEMORY, to);
    put_number(to, "used_memory_dataset", dataset);
    put_percent(to, "used_memory_dataset_perc", dataset, resident);
    put_number(to, "used_memory_overhead", resident - u64_min(resident, dataset));
    put_bytes(to, "maxmemory", quota_maxmemory(clients));
    buffer_append_format(to, "maxmemory_policy:%s\r\n",
                         eviction_policy_name(quota_eviction(clients).policy));
    put_bytes(to, "used_memory_peak", peak);
    put_percent(to, "used_memory_peak_perc", resident, peak);
    put_bytes(to, "total_system_memory", (u64)sysconf(_SC_PHYS_PAGES) * (u64)sysconf(_SC_PAGESIZE));
    /* Fragmentation is not measured. The ratio of the two sizes would raise false alerts. */
    buffer_append_string(to, "mem_fragmentation_ratio:1.00\r\nmem_fragmentation_bytes:0\r\n");
    buffer_append_string(to, "mem_allocator:libc\r\n");
    put_number(to, "mem_clients_normal", clients->account.memory);
    const struct kv_view *store = clients->options.store;
    if (store != NULL) {
        put_bytes(to, "used_memory_scripts", store->script_bytes);
        put_number(to, "number_of_cached_scripts", store->scripts);
    }
}

/* Snapshots are reported as RDB files and the log as the AOF. Some client libraries do not speak
 * before "loading" is 0. */
static void write_persistence(struct clients *clients, const struct server_status *status,
                              struct buffer *to)
{
    (void)clients;
    buffer_append_string(to, "loading:0\r\naof_enabled:1\r\n");
    if (!is_known(status))
        return;
    u64 applied = status->raft_last_applied;
    put_number(to, "rdb_changes_since_last_save",
               applied - u64_min(applied, status->raft_snapshot_index));
    put_number(to, "rdb_bgsave_in_progress", status->raft_snapshot_going_on);
    if (status->snapshot_taken_ns != 0) {
        u64 age = age_ns(status->snapshot_taken_ns);
        put_number(to, "rdb_last_save_time", (clock_wall_ns() - age) / NS_PER_S);
        put_number(to, "rdb_last_bgsave_time_sec", status->raft_snapshot_us * NS_PER_US / NS_PER_S);
    }
    buffer_append_format(to, "rdb_last_bgsave_status:%s\r\naof_last_write_status:%s\r\n",
                         status->snapshot_failed_ns > status->snapshot_taken_ns ? "err" : "ok",
                         status->raft_full ? "err" : "ok");
    put_number(to, "aof_current_size", status->raft_disk_bytes);
    put_number(to, "aof_base_size", status->raft_snapshot_bytes);
}

static void write_stats(struct clients *clients, const struct server_status *status,
                        struct buffer *to)
{
    (void)status;
    put_figures(clients, FIGURES_STATS, to);
}

/* Connected followers. As in ROLE, one without a client address is not listed. */
static void write_followers(const struct clients *clients, const struct server_status *status,
                            struct buffer *to)
{
    struct buffer lines = {0};
    u32 count = 0;
    u32 listed = 0;
    for (u32 i = 0; i < status->peer_count; i++) {
        const struct status_peer *peer = &status->peers[i];
        const struct member *member =
            configuration_member(&clients->configuration, peer->head.server);
        if (member == NULL || cluster_member_is_down(clients, status, member->id))
            continue;
        count++;
        if (member->client_address[0] == '\0')
            continue;
        char host[ADDRESS_SIZE];
        u32 port = 0;
        address_split(member->client_address, host, &port);
        buffer_append_format(
            &lines, "slave%u:ip=%s,port=%u,state=%s,offset=%llu,lag=%llu\r\n", listed++, host, port,
            peer->head.parts & STATUS_SNAPSHOT ? "send_bulk" : "online",
            (unsigned long long)peer->match, (unsigned long long)(peer->contact_ms / 1000));
    }
    put_number(to, "connected_slaves", count);
    if (listed > 0)
        buffer_append(to, lines.data, lines.size);
    buffer_deinit(&lines);
}

static void write_role(const struct clients *clients, const struct server_status *status,
                       struct buffer *to)
{
    bool is_cut_off = service_is_cut_off(&clients->service);
    server_id leader =
        status != NULL ? (server_id)status->raft_leader_id : atomic_load(&clients->sentinel.leader);
    if (is_cut_off)
        leader = SERVER_NONE;
    if (status != NULL && status_leads(status) && !is_cut_off) {
        buffer_append_string(to, "role:master\r\n");
        write_followers(clients, status, to);
        return;
    }
    if (status == NULL && leader == clients->options.self) {
        buffer_append_format(to, "role:master\r\nconnected_slaves:%u\r\n",
                             clients->configuration.count > 0 ? clients->configuration.count - 1
                                                              : 0);
        return;
    }
    const struct member *member = configuration_member(&clients->configuration, leader);
    char host[ADDRESS_SIZE] = "?";
    u32 port = 0;
    if (member != NULL)
        address_split(member->client_address, host, &port);
    buffer_append_format(to,
                         "role:slave\r\n"
                         "master_host:%s\r\n"
                         "master_port:%u\r\n"
                         "master_link_status:%s\r\n"
                         "slave_read_only:0\r\n"
                         "connected_slaves:0\r\n",
                         host, port, member != NULL ? "up" : "down");
    if (!is_known(status))
        return;
    if (status->leader_heard_ns != 0)
        put_number(to, "master_last_io_seconds_ago", age_ns(status->leader_heard_ns) / NS_PER_S);
    put_number(to, "master_sync_in_progress", status->raft_snapshot_incoming_size != 0);
    put_number(to, "slave_repl_offset", status->raft_last_index);
}

static void write_lone_master(struct clients *clients, const struct server_status *status,
                              struct buffer *to)
{
    (void)clients;
    buffer_append_string(to, "role:master\r\nconnected_slaves:0\r\n");
    if (is_known(status))
        put_number(to, "master_repl_offset", status->raft_last_index);
}

static void write_replication(struct clients *clients, const struct server_status *status,
                              struct buffer *to)
{
    if (clients->options.mode == REDIS_MODE_STANDALONE && !service_is_cut_off(&clients->service)) {
        write_lone_master(clients, status, to);
        return;
    }
    write_role(clients, status, to);
    if (is_known(status))
        put_number(to, "master_repl_offset", status->raft_last_index);
}

static void write_cpu(struct clients *clients, const struct server_status *status,
                      struct buffer *to)
{
    (void)clients;
    (void)status;
    struct rusage usage = {0};
    (void)getrusage(RUSAGE_SELF, &usage);
    buffer_append_format(to, "used_cpu_sys:%ld.%06ld\r\nused_cpu_user:%ld.%06ld\r\n",
                         (long)usage.ru_stime.tv_sec, (long)usage.ru_stime.tv_usec,
                         (long)usage.ru_utime.tv_sec, (long)usage.ru_utime.tv_usec);
}

static void write_command_times(struct clients *clients, const struct server_status *status,
                                struct buffer *to)
{
    (void)status;
    command_times_write(&clients->times, to);
}

static void write_quantiles(struct clients *clients, const struct server_status *status,
                            struct buffer *to)
{
    (void)status;
    command_times_write_quantiles(&clients->times, to);
}

static void write_errors(struct clients *clients, const struct server_status *status,
                         struct buffer *to)
{
    (void)status;
    error_counts_write(&clients->account.errors, to);
}

static void write_no_cluster(struct clients *clients, const struct server_status *status,
                             struct buffer *to)
{
    (void)clients;
    (void)status;
    buffer_append_string(to, "cluster_enabled:0\r\n");
}

static void write_cluster(struct clients *clients, const struct server_status *status,
                          struct buffer *to)
{
    (void)status;
    buffer_append_format(to, "cluster_enabled:%d\r\n",
                         clients->options.mode != REDIS_MODE_STANDALONE);
}

static void write_sentinel(struct clients *clients, const struct server_status *status,
                           struct buffer *to)
{
    (void)status;
    sentinel_write_info(clients, to);
}

static void write_keyspace(struct clients *clients, const struct server_status *status,
                           struct buffer *to)
{
    const struct kv_view totals = {.keys = {status != NULL ? status->machine_keys : 0}};
    const struct kv_view *store = clients->options.store != NULL ? clients->options.store : &totals;
    for (u32 i = 0; i < KV_DATABASES; i++)
        kv_key_counts_write(to, i, store->keys[i], store->expires[i]);
}

static void write_raft(struct clients *clients, const struct server_status *status,
                       struct buffer *to)
{
    const struct clients_options *options = &clients->options;
    status_write(status, to);
    for (u32 i = 0;
         options->peers.is_unreachable != NULL && is_known(status) && i < status->raft_members;
         i++) {
        server_id id = status->member[i].head.server;
        if (options->peers.is_unreachable(options->peers.judge_context, id))
            buffer_append_format(to, "raft_unreachable_%u:1\r\n", id);
    }
    char why[ERROR_TEXT_SIZE];
    if (clients->options.secure.tls == NULL)
        return;
    put_figures(clients, FIGURES_RAFT_WITH_TLS, to);
    if (tls_has_trouble(clients->options.secure.tls, why, sizeof(why)))
        buffer_append_format(to, "raft_certificate_warning:%s\r\n", why);
}
