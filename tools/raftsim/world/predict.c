/* predict.c - see predict.h. */
#include "tools/raftsim/world/predict.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tools/raftsim/world/inside.h"

enum { KEYS = 100000, WARM_UP_TRIPS = 4 };
#define WARM_UP_NS      (100 * NS_PER_MS)
#define ELECTION_NS_MIN (150 * NS_PER_MS)
#define ELECTION_TRIPS  10 /* a timeout is at least so many round trips */
#define HEARTBEATS      3  /* in the shortest timeout */

/* One that waits for its answers. */
struct asker {
    struct run *run;
    struct client *client;
    u32 owed; /* answers */
};

struct run {
    const struct predict_options *options;
    struct cluster *cluster;
    struct rng rng;
    struct asker *askers;
    u64 begin_ns, end_ns; /* of what is measured */
    char *value;
    u64 number; /* of values so far */
    u64 *waits_ns;
    u64 count, capacity;
    bool refused;
};

/* ---- clients ---- */

static void ask(struct asker *asker, u32 count)
{
    struct run *run = asker->run;
    char key[32];
    char number[32];
    struct client_request request = {.op = CLIENT_SET, .key = key, .value = run->value};
    asker->owed += count;
    for (; count > 0; count--) {
        (void)snprintf(key, sizeof(key), "key:%012" PRIu64, rng_range(&run->rng, 1, KEYS));
        int digits = snprintf(number, sizeof(number), "%016" PRIu64, ++run->number);
        memcpy(run->value, number, u64_min((u64)digits, run->options->value_bytes));
        client_send(asker->client, &request);
    }
}

/* An open loop: the next write is due, of the next client. */
static void ask_when_due(void *context)
{
    struct run *run = context;
    u64 now_ns = run->cluster->world.now_ns;
    if (now_ns >= run->end_ns || run->refused)
        return;
    ask(&run->askers[run->number % run->options->clients], 1);
    u64 wait_ns = rng_range(&run->rng, 1, 2 * NS_PER_S / run->options->rate);
    cluster_at(run->cluster, now_ns + wait_ns, ask_when_due, run);
}

static void note_wait(struct run *run, u64 ns)
{
    if (run->count == run->capacity) {
        run->capacity = u64_max(4096, 2 * run->capacity);
        run->waits_ns = sim_resize(run->waits_ns, run->capacity * sizeof(*run->waits_ns));
    }
    run->waits_ns[run->count++] = ns;
}

static void told(void *context, struct client *client)
{
    struct asker *asker = context;
    struct run *run = asker->run;
    u64 now_ns = run->cluster->world.now_ns;
    run->refused |= client_answer(client)->kind != ANSWER_OK;
    if (now_ns >= run->begin_ns && now_ns < run->end_ns)
        note_wait(run, now_ns - client_answer(client)->sent_ns);
    bool goes_on = run->options->rate == 0 && now_ns < run->end_ns && !run->refused;
    if (--asker->owed == 0 && goes_on)
        ask(asker, run->options->pipeline);
}

static void let_clients_ask(struct run *run)
{
    const struct predict_options *options = run->options;
    char name[32];
    run->askers = sim_alloc_zero(options->clients, sizeof(*run->askers));
    cluster_keep(run->cluster, run->askers);
    for (u32 i = 0; i < options->clients; i++) {
        struct asker *asker = &run->askers[i];
        (void)snprintf(name, sizeof(name), "asker-%u", i);
        *asker = (struct asker){.run = run, .client = cluster_client(run->cluster, name)};
        client_pipeline(asker->client, options->rate > 0 ? UINT32_MAX : options->pipeline);
        asker->client->told = told;
        asker->client->told_context = asker;
        if (options->rate == 0)
            ask(asker, options->pipeline);
    }
    if (options->rate > 0)
        ask_when_due(run);
}

/* ---- the cluster ---- */

/* As cluster.conf's defaults, and not as the simulator's, which are to be reached often. */
static enum error_code create(const struct predict_options *options, struct cluster **cluster,
                              struct error *error)
{
    char window[QUANTITY_TEXT_SIZE];
    char message[QUANTITY_TEXT_SIZE];
    u64 timeout_ns = u64_max(ELECTION_NS_MIN, ELECTION_TRIPS * options->round_trip_ns);
    u64 way_ns = options->round_trip_ns / 2;
    struct cluster_config config;
    cluster_config_init(&config);
    config.servers = options->servers;
    config.design = options->design;
    config.seed = options->seed;
    config.election_timeout = (struct cluster_range){timeout_ns, 2 * timeout_ns};
    config.heartbeat_ns = timeout_ns / HEARTBEATS;
    config.latency = (struct cluster_range){way_ns, way_ns};
    config.disk_sync = (struct cluster_range){options->costs.sync.low, options->costs.sync.high};
    config.costs = &options->costs;
    config.processors = options->processors;
    config.one_machine = options->one_machine;
    config.client_latency_ns = options->client_trip_ns / 2;
    config.bytes_per_s = options->bytes_per_s;
    const struct cluster_option settings[] = {
        {"window-bytes", quantity_format_bytes(options->window_bytes, window)},
        {"message-bytes", quantity_format_bytes(options->message_bytes, message)},
        {"round-bytes", "1MiB"},
        {"uncommitted-bytes", "64MiB"},
        {"log-memory-bytes", "64MiB"},
        {"segment-bytes", "64MiB"},
        {"peer-mail-bytes", "64MiB"},
        {"client-mail-bytes", "64MiB"},
    };
    memcpy(config.options, settings, sizeof(settings));
    config.option_count = ARRAY_LENGTH(settings);
    return cluster_create(&config, cluster, error);
}

static int compare(const void *a, const void *b)
{
    u64 x = *(const u64 *)a;
    u64 y = *(const u64 *)b;
    return (x > y) - (x < y);
}

static void sum_up(struct run *run, u64 frames, u64 worked_ns, struct prediction *prediction)
{
    double seconds = (double)run->options->duration_ns / (double)NS_PER_S;
    qsort(run->waits_ns, run->count, sizeof(*run->waits_ns), compare);
    *prediction = (struct prediction){
        .rate = (double)run->count / seconds,
        .p50_ns = run->waits_ns[run->count / 2],
        .p99_ns = run->waits_ns[run->count * 99 / 100],
        .p999_ns = run->waits_ns[run->count * 999 / 1000],
        .longest_ns = run->waits_ns[run->count - 1],
        .commands_a_frame = (double)run->count / (double)u64_max(1, frames),
        .busy = (double)worked_ns / (double)run->options->duration_ns,
    };
}

/* AppendEntries that the leader has sent to one follower. */
static u64 frames_to_one(const struct cluster *cluster, server_id leader)
{
    return cluster_messages(cluster, cluster_set_of(leader), cluster_set_of(leader % 3 + 1),
                            (cluster_kinds)1 << MESSAGE_APPEND_ENTRIES);
}

static enum error_code measure(struct run *run, struct prediction *prediction, struct error *error)
{
    struct cluster *cluster = run->cluster;
    const struct predict_options *options = run->options;
    server_id leader = 1;
    if (!cluster_elect(cluster, leader))
        return error_set(error, ERROR_UNAVAILABLE, "there is no leader after 5 s");
    run->begin_ns = cluster_now_ns(cluster) + WARM_UP_NS +
                    WARM_UP_TRIPS * (options->round_trip_ns + options->client_trip_ns);
    run->end_ns = run->begin_ns + options->duration_ns;
    let_clients_ask(run);
    cluster_run(cluster, run->begin_ns - cluster_now_ns(cluster));
    u64 frames = frames_to_one(cluster, leader);
    u64 worked_ns = timed_worked_ns(cluster, leader);
    cluster_run(cluster, options->duration_ns);
    const struct cluster_failure *failure = cluster_failure(cluster);
    if (failure != NULL)
        return error_set(error, ERROR_UNAVAILABLE, "%s: %s", failure->property, failure->text);
    if (run->refused)
        return error_set(error, ERROR_UNAVAILABLE, "a command was refused");
    if (run->count == 0)
        return error_set(error, ERROR_UNAVAILABLE,
                         "no command completed: the measurement period is too short");
    sum_up(run, frames_to_one(cluster, leader) - frames,
           timed_worked_ns(cluster, leader) - worked_ns, prediction);
    return ERROR_NONE;
}

void predict_options_init(struct predict_options *options)
{
    *options = (struct predict_options){
        .servers = 3,
        .design = CLUSTER_PER_STATE,
        .seed = 1,
        .processors = 2,
        .one_machine = true,
        .clients = 64,
        .pipeline = 1,
        .value_bytes = 256,
        .window_bytes = 8 * MIB,
        .message_bytes = 1 * MIB,
        .duration_ns = NS_PER_S / 2,
    };
    costs_init(&options->costs);
}

enum error_code predict(const struct predict_options *options, struct prediction *prediction,
                        struct error *error)
{
    struct run run = {.options = options};
    if (create(options, &run.cluster, error) != ERROR_NONE)
        return error->code;
    rng_init(&run.rng, world_stream(&run.cluster->world, "askers", 0));
    run.value = sim_alloc(options->value_bytes + 1);
    memset(run.value, 'v', options->value_bytes);
    run.value[options->value_bytes] = '\0';
    enum error_code code = measure(&run, prediction, error);
    cluster_destroy(run.cluster);
    sim_free(run.value);
    sim_free(run.waits_ns);
    return code;
}
