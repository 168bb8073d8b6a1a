/* costs.c - see costs.h. The table of keys is the file's description. */
#include "tools/raftsim/world/costs.h"

#include "common/config.h"

#define TIME(name, field, fallback)                                                        \
    {                                                                                      \
        name, CONFIG_DURATION, 0, CONFIG_FIELD(struct costs, field), 0, NS_PER_S, fallback \
    }

static const struct config_key keys[] = {
    TIME("client-turn", client.turn_ns, "7.5us"),       /* a client reads replies and sends again */
    TIME("client-command", client.command_ns, "0.1us"), /* each of its commands */
    TIME("client-kib", client.kib_ns, "0.3us"),         /* each KiB of them */
    TIME("port-turn", port.turn_ns, "2.1us"), /* the client port reads what a connection has sent */
    TIME("port-command", port.command_ns, "0.1us"),         /* each command in it */
    TIME("port-kib", port.kib_ns, "0.4us"),                 /* each KiB of them */
    TIME("leader-turn", leader.turn_ns, "2.7us"),           /* a round of the leader's loop */
    TIME("leader-command", leader.command_ns, "0.5us"),     /* appending, applying, replying */
    TIME("leader-kib", leader.kib_ns, "1.6us"),             /* each KiB of them */
    TIME("follower-turn", follower.turn_ns, "3.8us"),       /* a round of a follower's loop */
    TIME("follower-command", follower.command_ns, "0.5us"), /* appending and applying */
    TIME("follower-kib", follower.kib_ns, "1.1us"),         /* each KiB of them */
    TIME("reader-turn", reader.turn_ns, "4.5us"),           /* a message from a peer is read */
    TIME("reader-command", reader.command_ns, "0.1us"),     /* each command in it */
    TIME("reader-kib", reader.kib_ns, "0.3us"),             /* each KiB of it */
    TIME("send", send_ns, "5.6us"),                         /* a message into a socket */
    TIME("sync-work", sync_work_ns, "40us"),                /* CPU time of a write and its sync */
    /* additional latency of a sync */
    {"sync", CONFIG_DURATION_RANGE, 0, CONFIG_FIELD(struct costs, sync), 0, 10 * NS_PER_S,
     "100us..120us"},
    TIME("sync-apart", sync_apart_ns, "95us"), /* time for which a sync blocks other syncs */
    TIME("wake", wake_ns, "1us"),              /* wake-up latency of a thread */
    TIME("wake-work", wake_work_ns, "15.7us"), /* and the work of waking it */
};

static const struct config_table table = {.keys = keys, .count = ARRAY_LENGTH(keys)};

void costs_init(struct costs *costs)
{
    config_init(&table, costs);
}

enum error_code costs_load(struct costs *costs, const char *path, struct error *error)
{
    return config_load(&table, costs, path, error);
}
