/* availability_probe.c - sends the commands that an intact majority must serve. */
#include <string.h>

#include "tools/raftsim/checks/availability.h"
#include "tools/raftsim/checks/checks_see.h"

enum { RETRY_MS = 50 };

static bool succeeds(struct client *client, enum client_op op, server_id via)
{
    struct cluster *cluster = client->cluster;
    const struct guest *guest = cluster->config.guest;
    char value[24];
    (void)snprintf(value, sizeof(value), U64, client->serial);
    struct client_request request = {.op = op, .via = via, .key = "available"};
    if (guest != NULL) {
        request.op = op == CLIENT_GET && guest_answers_questions(guest) ? CLIENT_GET : CLIENT_DO;
        request.drawn = client->serial + 1;
    } else if (op == CLIENT_SET) {
        request.value = value;
    }
    client_send(client, &request);
    cluster_client_wait(cluster, client);
    enum client_answer_kind kind = client_answer(client)->kind;
    return !cluster->failed && (kind == ANSWER_OK || kind == ANSWER_NIL);
}

static bool delete_bulk(struct client *client, server_id via)
{
    char key[16];
    for (u32 i = 0; i < BULK_KEYS; i++) {
        (void)snprintf(key, sizeof(key), "bulk%u", i);
        client_send(client, &(struct client_request){.op = CLIENT_DEL, .via = via, .key = key});
        cluster_client_wait(client->cluster, client);
        if (client->cluster->failed || client_answer(client)->kind != ANSWER_OK)
            return false;
    }
    return true;
}

static bool is_over_disk_quota(struct client *client)
{
    return strstr(client_answer(client)->text, "disk quota") != NULL;
}

/* Whether the quota is a third of what two segments leave, less metadata and the leader's drift. */
static bool has_documented_quota(const struct sim_server *server)
{
    u64 share = sim_disk_share_bytes(server);
    return server->disk.size != 0 &&
           server->cluster->checks.acknowledged.model.quota.disk_bytes >= share / 8 * 7;
}

/* Above a quota only deletes are accepted, and deleting the bulk data must end a refusal that it
 * has caused. The oracle checks each refusal, and what the read returns. */
static bool serves(struct client *client, server_id id)
{
    bool wrote = succeeds(client, CLIENT_SET, id);
    if (!wrote && is_over_disk_quota(client) && delete_bulk(client, id))
        wrote = succeeds(client, CLIENT_SET, id) ||
                (is_over_disk_quota(client) && has_documented_quota(&client->cluster->servers[id]));
    if (!wrote && strncmp(client_answer(client)->text, "OOM", 3) == 0)
        wrote = succeeds(client, CLIENT_DEL, id);
    return wrote && succeeds(client, CLIENT_GET, id);
}

/* Probes the voters that have not served yet, and adds those that do to `*served`. Returns one that
 * keeps the check from passing, or SERVER_NONE. A leader outside the majority may reach only a part
 * of it, and is not replaced while it has a quorum. */
static server_id probe(struct client *client, cluster_set majority, cluster_set *served)
{
    struct cluster *cluster = client->cluster;
    server_id failing = SERVER_NONE;
    for (cluster_set rest = majority & cluster_voters(cluster) & ~*served; rest != 0;
         rest &= rest - 1) {
        server_id id = cluster_set_first(rest);
        if (serves(client, id))
            *served |= cluster_set_of(id);
        else
            failing = id;
    }
    bool led_from_outside = (cluster_leaders(cluster) & ~majority) != 0;
    return led_from_outside && (*served & majority) != 0 ? SERVER_NONE : failing;
}

static void fail(struct client *client, cluster_set majority, server_id failing, u64 since_ns)
{
    struct cluster *cluster = client->cluster;
    char servers[4 * CLUSTER_SERVERS_MAX] = "";
    size_t used = 0;
    for (cluster_set rest = majority; rest != 0; rest &= rest - 1)
        used += (size_t)snprintf(servers + used, sizeof(servers) - used, "%s%u",
                                 used == 0 ? "" : ",", cluster_set_first(rest));
    cluster_fail(cluster, "an intact majority serves", majority,
                 "servers %s have been intact and connected for " U64
                 " ms, but server %u does not serve: %s",
                 servers, (cluster->world.now_ns - since_ns) / NS_PER_MS, failing,
                 client_answer(client)->text);
}

enum availability availability_check(struct cluster *cluster)
{
    cluster_set majority = 0;
    cluster_set served = 0;
    u64 since_ns = 0; /* the majority has been this one */
    for (; !cluster->failed; cluster_run(cluster, RETRY_MS * NS_PER_MS)) {
        cluster_set current = availability_majority(cluster);
        if (current == 0)
            return AVAILABILITY_NO_MAJORITY;
        if (current != majority)
            since_ns = cluster->world.now_ns;
        majority = current;
        struct client *client = cluster_client(cluster, "availability");
        client->unrecorded = true; /* the history expands FLUSHALL to the load's keys only */
        server_id failing = probe(client, majority, &served);
        if (failing == SERVER_NONE)
            return AVAILABILITY_SERVED;
        u64 now_ns = cluster->world.now_ns;
        if (cluster->failed || availability_majority(cluster) != majority)
            continue;
        if (now_ns > since_ns + checks_time_to_settle_ns(cluster))
            fail(client, majority, failing, since_ns);
    }
    return AVAILABILITY_FAILED;
}
