/* cluster_commands.c - CLUSTER: the servers as a Redis Cluster of one shard, whose master is the
 * leader. So cluster clients send to the leader, and find it again after it has changed. While no
 * leader is known this server itself counts as master: it takes any command and forwards it as soon
 * as there is one. */
#include <stdio.h>
#include <stdlib.h>

#include "server/clients/commands/commands.h"
#include "server/clients/requests/peer_health.h"

/* ---- members ---- */

/* A node's name: 40 hexadecimal digits, as cluster clients want it. */
static void write_node_name(server_id id, char *name)
{
    (void)snprintf(name, NODE_NAME_SIZE, "%040x", id);
}

/* The member who counts as master. */
static server_id find_master(const struct clients *clients, const struct server_status *status)
{
    server_id leader = (server_id)status->raft_leader_id;
    const struct member *member = configuration_member(&clients->configuration, leader);
    return member != NULL && member->client_address[0] != '\0' ? leader : clients->options.self;
}

bool cluster_member_is_down(const struct clients *clients, const struct server_status *status,
                            server_id id)
{
    const struct clients_options *options = &clients->options;
    if (id == options->self)
        return false;
    if (peer_health_is_silent(clients, status, id))
        return true;
    /* Once the port is stopping, the peers may have been destroyed. */
    return options->peers.is_connected != NULL && !service_is_stopped(&clients->service) &&
           !options->peers.is_connected(options->peers.judge_context, id);
}

/* A member as the answers show it. */
struct shown {
    const struct member *member;
    char name[NODE_NAME_SIZE];
    char host[ADDRESS_SIZE];
    u32 port;
};

/* Whether there is an n-th member to show, and which: the master is the first. Members that serve
 * no clients are left out. */
static bool show_member(const struct clients *clients, server_id master, u32 n, struct shown *shown)
{
    shown->member = n == 0 ? configuration_member(&clients->configuration, master) : NULL;
    for (u32 i = 0; i < clients->configuration.count && n > 0; i++) {
        const struct member *member = &clients->configuration.members[i];
        if (member->id != master && member->client_address[0] != '\0' && --n == 0)
            shown->member = member;
    }
    if (shown->member == NULL)
        return false;
    address_split(shown->member->client_address, shown->host, &shown->port);
    write_node_name(shown->member->id, shown->name);
    return true;
}

static u32 count_to_show(const struct clients *clients, server_id master)
{
    struct shown shown;
    u32 count = 0;
    while (show_member(clients, master, count, &shown))
        count++;
    return count;
}

/* ---- the answers ---- */

static void put_slots(struct completion *completion)
{
    const struct clients *clients = completion->clients;
    struct reply *reply = &completion->reply;
    server_id master = find_master(clients, completion->status);
    struct shown shown;
    reply_array(reply, 1);
    reply_array(reply, 2 + (size_t)count_to_show(clients, master));
    reply_integer(reply, 0);
    reply_integer(reply, CLUSTER_SLOTS - 1);
    for (u32 n = 0; show_member(clients, master, n, &shown); n++) {
        reply_array(reply, 4);
        reply_string(reply, shown.host);
        reply_integer(reply, shown.port);
        reply_string(reply, shown.name);
        reply_map(reply, 0); /* other names of the node */
    }
}

static void put_shards(struct completion *completion)
{
    const struct clients *clients = completion->clients;
    const struct server_status *status = completion->status;
    struct reply *reply = &completion->reply;
    server_id master = find_master(clients, status);
    struct shown shown;
    reply_array(reply, 1);
    reply_map(reply, 2);
    reply_string(reply, "slots");
    reply_array(reply, 2);
    reply_integer(reply, 0);
    reply_integer(reply, CLUSTER_SLOTS - 1);
    reply_string(reply, "nodes");
    reply_array(reply, count_to_show(clients, master));
    for (u32 n = 0; show_member(clients, master, n, &shown); n++) {
        reply_map(reply, 7);
        reply_string(reply, "id");
        reply_string(reply, shown.name);
        reply_string(reply, "port");
        reply_integer(reply, shown.port);
        reply_string(reply, "ip");
        reply_string(reply, shown.host);
        reply_string(reply, "endpoint");
        reply_string(reply, shown.host);
        reply_string(reply, "role");
        reply_string(reply, n == 0 ? "master" : "replica");
        reply_string(reply, "replication-offset");
        reply_integer(reply, (i64)status->raft_commit_index);
        reply_string(reply, "health");
        bool down = cluster_member_is_down(clients, status, shown.member->id);
        reply_string(reply, down ? "fail" : "online");
    }
}

static void put_nodes(struct completion *completion)
{
    const struct clients *clients = completion->clients;
    const struct server_status *status = completion->status;
    server_id master = find_master(clients, status);
    struct buffer text;
    char master_name[NODE_NAME_SIZE];
    buffer_init(&text);
    write_node_name(master, master_name);
    struct shown shown;
    for (u32 n = 0; show_member(clients, master, n, &shown); n++) {
        char peer_host[ADDRESS_SIZE];
        u32 peer_port;
        address_split(shown.member->peer_address, peer_host, &peer_port);
        bool down = cluster_member_is_down(clients, status, shown.member->id);
        buffer_append_format(
            &text, "%s %s:%u@%u %s%s%s %s 0 0 %llu %s%s\n", shown.name, shown.host, shown.port,
            peer_port, shown.member->id == clients->options.self ? "myself," : "",
            n == 0 ? "master" : "slave", down ? ",fail" : "", n == 0 ? "-" : master_name,
            (unsigned long long)status->raft_current_term, down ? "disconnected" : "connected",
            n == 0 ? " 0-16383" : "");
    }
    reply_text(&completion->reply, text.data, text.size);
    buffer_deinit(&text);
}

static void put_cluster_info(struct completion *completion)
{
    const struct clients *clients = completion->clients;
    const struct server_status *status = completion->status;
    unsigned long long term = status->raft_current_term;
    bool has_leader = status->raft_leader_id != SERVER_NONE;
    struct buffer text;
    buffer_init(&text);
    buffer_append_format(&text,
                         "cluster_enabled:1\r\n"
                         "cluster_state:%s\r\n"
                         "cluster_slots_assigned:16384\r\n"
                         "cluster_slots_ok:%d\r\n"
                         "cluster_slots_pfail:0\r\n"
                         "cluster_slots_fail:%d\r\n"
                         "cluster_known_nodes:%u\r\n"
                         "cluster_size:1\r\n"
                         "cluster_current_epoch:%llu\r\n"
                         "cluster_my_epoch:%llu\r\n",
                         has_leader ? "ok" : "fail", has_leader ? CLUSTER_SLOTS : 0,
                         has_leader ? 0 : CLUSTER_SLOTS, clients->configuration.count, term, term);
    reply_text(&completion->reply, text.data, text.size);
    buffer_deinit(&text);
}

/* ---- the command ---- */

/* Libraries recognise an ordinary Redis by the start of this error. */
static bool is_refused(struct call *call)
{
    struct clients *clients = call->clients;
    char who[WHO_SIZE];
    if (!appears_standalone(clients, call->connection))
        return false;
    reply_error(&call->reply, "ERR This instance has cluster support disabled. Hint: cluster "
                              "clients need redis-mode cluster");
    if (!clients->lines.has_refused_cluster)
        REPORT(clients->report, REPORT_WARN, "clients",
               "%s sent CLUSTER, which redis-mode standalone refuses: if it is a cluster client, "
               "set redis-mode cluster (logged once)",
               call_who(call, who));
    clients->lines.has_refused_cluster = true;
    return true;
}

/* A transaction cannot wait for the server thread, so it gets the latest copy of the status. */
static void describe(struct call *call, const struct continuation *then)
{
    struct clients *clients = call->clients;
    if (is_refused(call))
        return;
    if (call->connection->transaction == nullptr) {
        call_request_status(call, then, 0);
        return;
    }
    struct server_status status = {};
    if (clients->options.liveness != nullptr && !service_is_stopped(&clients->service))
        status_take_stalled(clients->options.liveness, clients->now_ns, &status);
    status.raft_leader_id = atomic_load(&clients->sentinel.leader);
    status.raft_current_term = atomic_load(&clients->sentinel.term);
    dispatch_take_members(clients);
    then->resume(&(struct completion){.clients = clients,
                                      .connection = call->connection,
                                      .status = &status,
                                      .reply = call->reply});
}

static void slots(struct call *call)
{
    static const struct continuation then = {.resume = put_slots};
    describe(call, &then);
}

static void shards(struct call *call)
{
    static const struct continuation then = {.resume = put_shards};
    describe(call, &then);
}

static void nodes(struct call *call)
{
    static const struct continuation then = {.resume = put_nodes};
    describe(call, &then);
}

static void info(struct call *call)
{
    static const struct continuation then = {.resume = put_cluster_info};
    describe(call, &then);
}

static void my_id(struct call *call)
{
    char name[NODE_NAME_SIZE];
    write_node_name(call->clients->options.self, name);
    if (!is_refused(call))
        reply_string(&call->reply, name);
}

static void key_slot(struct call *call)
{
    const struct kv_argument *key = &call->arguments[2];
    if (!is_refused(call))
        reply_integer(&call->reply, cluster_slot(key->data, key->size));
}

void command_run_cluster(struct call *call)
{
    static const struct subcommand subcommands[] = {
        {"info", 2, info, "INFO", "Returns the state of the cluster."},
        {"keyslot", 3, key_slot, "KEYSLOT <key>", "Returns the hash slot of a key."},
        {"myid", 2, my_id, "MYID", "Returns this server's node ID."},
        {"nodes", 2, nodes, "NODES", "Lists the servers, one per line."},
        {"shards", 2, shards, "SHARDS", "Lists the servers by shard."},
        {"slots", 2, slots, "SLOTS", "Lists the servers by slot range."},
    };
    static const struct container container = {"CLUSTER", subcommands, ARRAY_LENGTH(subcommands)};
    call_subcommand(call, &container);
}
