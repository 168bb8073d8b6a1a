/* flip.c - see flip.h. */
#include "tools/raftsim/faults/flip.h"

#include <limits.h>

#include "server/kv/kv_store.h"
#include "tools/raftsim/faults/chaos_fault.h"

static const char property[] = "a flipped bit is repaired";
static const char intact[] = "intact value";

static struct kv_item *find_string(const struct cluster *cluster, server_id id)
{
    const struct server *server = cluster->servers[id].server;
    const struct kv_argument key = {(const u8 *)FLIP_KEY, sizeof(FLIP_KEY) - 1};
    if (server == NULL || cluster_has_guest(cluster))
        return NULL;
    u64 hash = kv_hash(server->machine->seed, &key);
    struct kv_tables *tables = kv_of(server->machine)->databases[0].tables;
    struct kv_item *item = kv_table_find(&tables->tables[kv_table_of(hash)], hash, &key);
    return item != NULL && kv_item_flat_size(item) > 0 ? item : NULL;
}

bool cluster_flip(struct cluster *cluster, server_id id, u64 bit)
{
    struct kv_item *item = find_string(cluster, id);
    if (item == NULL)
        return false;
    u8 *value = kv_item_is_apart(item) ? kv_item_block(item)->data : item->data + item->key_size;
    value[bit / CHAR_BIT % item->size] ^= (u8)(1U << bit % CHAR_BIT);
    story_note(cluster, id, "BitFlipped");
    return true;
}

static bool has_recovered(struct cluster *cluster, server_id id)
{
    const struct kv_item *item = find_string(cluster, id);
    if (item == NULL || memcmp(kv_value_data(item), intact, item->size) != 0)
        return false;
    const struct server *server = cluster->servers[id].server;
    return server->corruption.streak == 0 && server->raft.snapshot.last.index >= item->revision;
}

static void write_key(struct cluster *cluster, const char *key)
{
    struct client *client = cluster_client(cluster, "flipper");
    client->unrecorded = true;
    client_send(client, &(struct client_request){.op = CLIENT_SET, .key = key, .value = intact});
    cluster_client_wait(cluster, client);
}

static bool is_drawn(struct cluster *cluster)
{
    for (server_id id = 1; id <= cluster->count; id++) {
        if (cluster->servers[id].corrupted)
            return false;
    }
    return !cluster->failed && !cluster_has_guest(cluster) && cluster_lost(cluster) == 0 &&
           world_stream(&cluster->world, "flipped bit", 0) % 2 == 0;
}

void chaos_flip(struct cluster *cluster)
{
    struct rng *rng = &cluster->fault_rng;
    if (!is_drawn(cluster))
        return;
    server_id id = cluster_pick(rng, cluster_voters(cluster));
    write_key(cluster, FLIP_KEY);
    cluster_run(cluster, NS_PER_S);
    /* Chaos may have corrupted the files that the reload needs. */
    cluster_take_snapshot(cluster, id);
    cluster_run(cluster, NS_PER_S);
    if (!has_recovered(cluster, id)) /* a quota refused the write, or the disk is full */
        return;
    write_key(cluster, "replayed");
    cluster_run(cluster, NS_PER_S);
    const struct server *server = cluster->servers[id].server;
    if (server == NULL || server->snapshot.order != 0 ||
        server->raft.last_applied == server->raft.snapshot.last.index ||
        !cluster_flip(cluster, id, rng_next(rng)))
        return;
    cluster_take_snapshot(cluster, id);
    for (u64 writes = rng_range(rng, 0, 4); writes > 0; writes--)
        write_key(cluster, "concurrent");
    chaos_await(cluster, id, has_recovered, property, "intact after a bit flipped");
}
