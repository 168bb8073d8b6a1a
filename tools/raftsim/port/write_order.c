/* write_order.c - see write_order.h. */
#include "tools/raftsim/port/write_order.h"

static const char property[] = "port: messages follow completed writes";

static bool precedes(const struct request *write, const struct request *message)
{
    const struct request *sender = write->exec != nullptr ? write->exec : write;
    if (write->actor == message->actor)
        return write->id < message->id;
    return write->actor->client.socket.port == message->actor->client.socket.port &&
           sender->has_succeeded && sender->settled_ns < message->created_ns;
}

/* A server stops waiting for an entry after an election timeout, which a slow disk can outlast. */
static bool is_promised(const struct actor *subscriber, const struct request *message)
{
    const struct cluster_config *config = &subscriber->workload->ports->cluster->config;
    u64 lag_ns = 4 * (config->latency.max_ns + config->disk_sync.max_ns + config->disk_read_ns);
    return actor_is_covered(subscriber) && actor_is_covered(message->actor) &&
           message->actor->has_all_features && lag_ns < config->election_timeout.max_ns;
}

void write_order_take_logged(const struct actor *subscriber, const struct request *write)
{
    for (u64 publisher = 0; publisher < subscriber->last_message_capacity; publisher++) {
        u32 id = subscriber->last_message[publisher];
        const struct request *message = id != 0 ? subscriber->workload->requests[id] : nullptr;
        if (message != nullptr && precedes(write, message) && is_promised(subscriber, message))
            actor_fail(subscriber, message, property,
                       "a direct message overtook a message of entry %" PRIu64, write->index);
    }
}

void write_order_take_direct(const struct actor *subscriber, const struct request *message)
{
    /* An invalidation may follow the replies that are still owed. */
    if (!subscriber->tracks || subscriber->pending != nullptr || !is_promised(subscriber, message))
        return;
    for (u8 key = 0; key < (u8)SMALL_REGISTERS; key++) {
        const struct cached *cached = &subscriber->cache[key];
        const struct request *write = subscriber->workload->registers[0][key].current;
        for (; cached->is_valid && write != nullptr && write != cached->write;
             write = write->result) {
            if (precedes(write, message))
                actor_fail(subscriber, message, property,
                           "a direct message overtook the invalidation of r%u at entry %" PRIu64,
                           key, write->index);
        }
    }
}
