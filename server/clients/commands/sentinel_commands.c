/* sentinel_commands.c - SENTINEL and ROLE. See ../sentinel.c.
 *
 * A query for the master first sends a linearizable read. Its result is ignored: it only delays the
 * reply until an election in progress has ended. Otherwise a client that lost its connection would
 * be sent back to the dead leader, and then back off for much longer than the election takes. */
#include <inttypes.h>
#include <stdio.h>

#include "server/clients/commands/commands.h"
#include "server/clients/requests/peer_health.h"

enum query { QUERY_MASTERS, QUERY_MASTER, QUERY_ADDRESS, QUERY_REPLICAS, QUERY_SENTINELS };

enum { INSTANCE_FIELDS = 5 };

/* Sentinel sends every value as a string. */
static void put_text(struct reply *reply, const char *key, const char *value)
{
    reply_string(reply, key);
    reply_string(reply, value);
}

static void put_number(struct reply *reply, const char *key, u64 value)
{
    reply_string(reply, key);
    reply_format(reply, "%" PRIu64, value);
}

static void put_instance(struct reply *reply, const char *name, server_id id, const char *address,
                         const char *role, bool down)
{
    char host[ADDRESS_SIZE];
    u32 port = 0;
    address_split(address, host, &port);
    put_text(reply, "name", name);
    put_text(reply, "ip", host);
    put_number(reply, "port", port);
    reply_string(reply, "runid");
    reply_format(reply, "%040x", id);
    reply_string(reply, "flags");
    reply_format(reply, "%s%s%s", down ? "s_down," : "", role, down ? ",disconnected" : "");
}

static bool is_other(const struct member *member, server_id except)
{
    return member->id != except && member->client_address[0] != '\0';
}

static u32 count_others(const struct clients *clients, server_id except)
{
    u32 count = 0;
    for (u32 i = 0; i < clients->configuration.count; i++)
        count += is_other(&clients->configuration.members[i], except);
    return count;
}

static void put_master(const struct clients *clients, struct reply *reply)
{
    const struct sentinel *sentinel = &clients->sentinel;
    u32 voters = (u32)__builtin_popcountll(clients->configuration.voters);
    reply_map(reply, INSTANCE_FIELDS + 5);
    put_instance(reply, clients->options.sentinel.name, sentinel->master, sentinel->address,
                 "master", sentinel->down_since_ns != 0);
    put_text(reply, "role-reported", "master");
    put_number(reply, "config-epoch", atomic_load(&sentinel->term));
    put_number(reply, "num-slaves", count_others(clients, sentinel->master));
    put_number(reply, "num-other-sentinels", count_others(clients, clients->options.self));
    put_number(reply, "quorum", voters / 2 + 1);
}

/* Without a leader, each query gets the reply that makes its callers try the next sentinel: s_down
 * for redis-py, null for ioredis, and an error for node-redis. */
static void write_master(struct clients *clients, u32 query, struct reply *reply,
                         struct command_outcome *outcome)
{
    const struct sentinel *sentinel = &clients->sentinel;
    sentinel_refresh(clients);
    bool down = sentinel->down_since_ns != 0;
    if (query == QUERY_MASTERS) {
        reply_array(reply, sentinel->master != SERVER_NONE ? 1 : 0);
        if (sentinel->master != SERVER_NONE)
            put_master(clients, reply);
    } else if (query == QUERY_MASTER && down) {
        *outcome = slot_reply_of_failure(reply->to, COMMAND_NO_LEADER).outcome;
    } else if (query == QUERY_MASTER) {
        put_master(clients, reply);
    } else if (down) {
        reply_null_array(reply);
    } else {
        char host[ADDRESS_SIZE];
        u32 port = 0;
        address_split(sentinel->address, host, &port);
        reply_array(reply, 2);
        reply_string(reply, host);
        reply_format(reply, "%u", port);
    }
    sentinel_greet_peers(clients);
}

static void resume_master(struct completion *completion)
{
    completion->connection->input.asks_master = false;
    write_master(completion->clients, completion->argument, &completion->reply,
                 &completion->outcome);
}

/* Assumes that all servers have the same distance between their client and Sentinel ports. */
static void sentinel_address(const struct clients *clients, const struct member *member,
                             char to[ADDRESS_SIZE])
{
    const char *address = member->client_address;
    const char *colon = strrchr(address, ':');
    char host[ADDRESS_SIZE];
    u32 port = 0;
    address_split(address, host, &port);
    (void)snprintf(to, ADDRESS_SIZE, "%.*s:%u", colon != NULL ? (int)(colon - address) : 0, address,
                   (u16)(port + clients->sentinel_port - clients->tcp_port));
}

static void write_members(struct completion *completion)
{
    struct clients *clients = completion->clients;
    struct reply *reply = &completion->reply;
    const struct sentinel *sentinel = &clients->sentinel;
    sentinel_refresh(clients);
    bool replicas = completion->argument == QUERY_REPLICAS;
    server_id except = replicas ? sentinel->master : clients->options.self;
    char host[ADDRESS_SIZE];
    u32 port = 0;
    address_split(sentinel->address, host, &port);
    reply_array(reply, count_others(clients, except));
    for (u32 i = 0; i < clients->configuration.count; i++) {
        const struct member *member = &clients->configuration.members[i];
        if (!is_other(member, except))
            continue;
        /* A follower serves nothing without a leader. */
        bool down =
            cluster_member_is_down(clients, completion->status, member->id) ||
            (replicas && (sentinel->down_since_ns != 0 || peer_health_is_bad(clients, member->id)));
        reply_map(reply, INSTANCE_FIELDS + (replicas ? 4U : 0U));
        char address[ADDRESS_SIZE];
        memcpy(address, member->client_address, ADDRESS_SIZE);
        if (!replicas)
            sentinel_address(clients, member, address);
        put_instance(reply, address, member->id, address, replicas ? "slave" : "sentinel", down);
        if (!replicas)
            continue;
        put_text(reply, "role-reported", "slave");
        put_text(reply, "master-link-status", down ? "err" : "ok");
        put_text(reply, "master-host", host);
        put_number(reply, "master-port", port);
    }
}

static bool check_name(struct call *call, enum query query)
{
    const char *name = call->clients->options.sentinel.name;
    const struct kv_argument *given = &call->arguments[2];
    if (given->size == strlen(name) && memcmp(given->data, name, given->size) == 0)
        return true;
    if (query == QUERY_ADDRESS)
        reply_null_array(&call->reply);
    else
        reply_error(&call->reply,
                    "ERR No such master with that name; use '%s', or change sentinel-name", name);
    return false;
}

static void ask_for_master(struct call *call, enum query query)
{
    static const struct continuation master = {.resume = resume_master};
    call->connection->input.asks_master = true;
    call_submit(call, (struct submission){.class = COMMAND_READ,
                                          .body = submit_probe_body(call->clients),
                                          .then = &master,
                                          .argument = query});
}

static void submit_query(struct call *call, enum query query)
{
    struct clients *clients = call->clients;
    if (query != QUERY_MASTERS && !check_name(call, query))
        return;
    sentinel_refresh(clients);
    clients->sentinel.in_use = true;
    static const struct continuation members = {.resume = write_members};
    if (query == QUERY_REPLICAS || query == QUERY_SENTINELS)
        call_request_status(call, &members, query);
    else if (service_is_stalled(&clients->service) || service_is_cut_off(&clients->service) ||
             dispatch_refuses(clients, call->connection, NULL))
        write_master(clients, query, &call->reply, &call->outcome);
    else
        ask_for_master(call, query);
}

static void query_masters(struct call *call)
{
    submit_query(call, QUERY_MASTERS);
}

static void query_master(struct call *call)
{
    submit_query(call, QUERY_MASTER);
}

static void query_address(struct call *call)
{
    submit_query(call, QUERY_ADDRESS);
}

static void query_replicas(struct call *call)
{
    submit_query(call, QUERY_REPLICAS);
}

static void query_sentinels(struct call *call)
{
    submit_query(call, QUERY_SENTINELS);
}

/* Monitoring scripts match the start of these replies. Only voters take part in a failover. */
static void write_quorum(struct completion *completion)
{
    const struct server_status *status = completion->status;
    u32 voters = 0;
    u32 usable = 0;
    for (u32 i = 0; i < status->raft_members; i++) {
        const struct status_member *member = &status->member[i];
        if (!member->voter)
            continue;
        voters++;
        usable += !cluster_member_is_down(completion->clients, status, member->head.server);
    }
    if (2 * usable <= voters)
        reply_error(&completion->reply,
                    "NOQUORUM %u usable Sentinels. A failover needs %u of the %u voters", usable,
                    voters / 2 + 1, voters);
    else if (service_is_cut_off(&completion->clients->service))
        reply_error(&completion->reply,
                    "NOQUORUM %u usable Sentinels. This server is leaderless, stalled or diverged",
                    usable);
    else
        reply_status(&completion->reply,
                     "OK %u usable Sentinels. Quorum and failover authorization can be reached",
                     usable);
}

static void check_quorum(struct call *call)
{
    static const struct continuation then = {.resume = write_quorum};
    if (check_name(call, QUERY_SENTINELS))
        call_request_status(call, &then, 0);
}

/* Libraries recognise an ordinary Redis by the start of this error. */
static void refuse_on_client_port(struct call *call)
{
    struct clients *clients = call->clients;
    char who[WHO_SIZE];
    call->rejected = true;
    command_write_unknown(call->arguments, call->count, &call->reply);
    if (!clients->lines.has_refused_sentinel)
        REPORT(clients->report, REPORT_WARN, "clients",
               "%s sent SENTINEL to the client port, which refuses it: Sentinel clients must "
               "connect to a sentinel-port (logged once)",
               call_who(call, who));
    clients->lines.has_refused_sentinel = true;
}

void command_run_sentinel(struct call *call)
{
    static const struct subcommand subcommands[] = {
        {"ckquorum", 3, check_quorum, "CKQUORUM <name>",
         "Checks that this server reaches a majority of the voters."},
        {"get-master-addr-by-name", 3, query_address, "GET-MASTER-ADDR-BY-NAME <name>",
         "Returns the leader's host and port, or null if no leader is known."},
        {"master", 3, query_master, "MASTER <name>", "Describes the leader."},
        {"masters", 2, query_masters, "MASTERS", "Lists the leader under its master name."},
        {"replicas", 3, query_replicas, "REPLICAS <name>", "Lists the followers."},
        {"sentinels", 3, query_sentinels, "SENTINELS <name>", "Lists the other servers."},
        {"slaves", 3, query_replicas, "SLAVES <name>", "Alias of REPLICAS."},
    };
    static const struct container container = {"SENTINEL", subcommands, ARRAY_LENGTH(subcommands)};
    if (call->connection->is_sentinel)
        call_subcommand(call, &container);
    else
        refuse_on_client_port(call);
}

void sentinel_write_info(struct clients *clients, struct buffer *to)
{
    const struct sentinel *sentinel = &clients->sentinel;
    bool has_master = sentinel->master != SERVER_NONE;
    buffer_append_format(to, "sentinel_masters:%d\r\n", has_master);
    if (has_master)
        buffer_append_format(to, "master0:name=%s,status=%s,address=%s,slaves=%u,sentinels=%u\r\n",
                             clients->options.sentinel.name,
                             sentinel->down_since_ns != 0 ? "sdown" : "ok", sentinel->address,
                             count_others(clients, sentinel->master),
                             count_others(clients, SERVER_NONE));
}

/* ---- ROLE ---- */

static void put_followers(const struct clients *clients, const struct server_status *status,
                          struct reply *reply)
{
    struct buffer rows;
    buffer_init(&rows);
    struct reply row = {&rows, reply->protocol};
    u32 count = 0;
    for (u32 i = 0; i < status->peer_count; i++) {
        const struct member *member =
            configuration_member(&clients->configuration, status->peers[i].head.server);
        if (member == NULL || !is_other(member, clients->options.self) ||
            cluster_member_is_down(clients, status, member->id))
            continue;
        char host[ADDRESS_SIZE];
        u32 port = 0;
        address_split(member->client_address, host, &port);
        reply_array(&row, 3);
        reply_string(&row, host);
        reply_format(&row, "%u", port);
        reply_format(&row, "%" PRIu64, status->peers[i].match);
        count++;
    }
    reply_array(reply, count);
    buffer_append(reply->to, rows.data, rows.size);
    buffer_deinit(&rows);
}

static void write_role(struct completion *completion)
{
    const struct clients *clients = completion->clients;
    const struct server_status *status = completion->status;
    struct reply *reply = &completion->reply;
    bool is_standalone = appears_standalone(clients, completion->connection);
    bool is_cut_off = service_is_cut_off(&clients->service);
    if ((is_standalone || status_leads(status)) && !is_cut_off) {
        reply_array(reply, 3);
        reply_string(reply, "master");
        reply_integer(reply, (i64)status->raft_last_index);
        if (is_standalone)
            reply_array(reply, 0);
        else
            put_followers(clients, status, reply);
        return;
    }
    const struct member *leader = configuration_member(
        &clients->configuration, is_cut_off ? SERVER_NONE : (server_id)status->raft_leader_id);
    char host[ADDRESS_SIZE] = "?";
    u32 port = 0;
    if (leader != NULL)
        address_split(leader->client_address, host, &port);
    reply_array(reply, 5);
    reply_string(reply, "slave");
    reply_string(reply, host);
    reply_integer(reply, port);
    reply_string(reply, leader != NULL ? "connected" : "connect");
    reply_integer(reply, (i64)status->raft_last_index);
}

void command_run_role(struct call *call)
{
    static const struct continuation then = {.resume = write_role};
    if (!call->connection->is_sentinel) {
        call_request_status(call, &then, 0);
        return;
    }
    reply_array(&call->reply, 2);
    reply_string(&call->reply, "sentinel");
    reply_array(&call->reply, 1);
    reply_string(&call->reply, call->clients->options.sentinel.name);
}
