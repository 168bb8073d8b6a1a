/* roles.c - see roles.h. */
#include "tools/raftsim/port/roles.h"

#include "tools/raftsim/port/commands.h"
#include "tools/raftsim/port/gateway_host.h"

static u64 draw(struct actor *actor, u64 low, u64 high)
{
    return rng_range(&actor->rng, low, high);
}

static bool spend(u64 *budget, u64 bytes)
{
    bool has = *budget >= bytes;
    *budget -= has ? bytes : 0;
    return has;
}

static void pause_reading(struct actor *actor, u64 ms)
{
    actor->is_slow = true;
    actor->client.reads_from_ns = actor_now_ns(actor) + ms * NS_PER_MS;
}

static void read_slowly(struct actor *actor, u64 bytes_per_s)
{
    actor->is_slow = true;
    actor->client.read_bytes_per_s = bytes_per_s;
}

static void use_resp3(struct actor *actor)
{
    (void)request_send(actor, REQUEST_HELLO, 0, "HELLO 3");
}

/* ---- ordinary clients ---- */

static void work(struct actor *actor)
{
    if (actor->turn == 0 && draw(actor, 0, 2) == 0)
        use_resp3(actor);
    if (actor->lone_watch != NULL && actor->lone_watch == actor->last)
        (void)send_ok(actor, "UNWATCH");
    for (u64 count = draw(actor, 0, 1) == 0 ? 1 : draw(actor, 2, 6); count > 0; count--)
        send_mixed(actor);
}

/* Some pipelines have only one kind of command, so that nothing but a limit interrupts them. */
static void pipe_deeply(struct actor *actor)
{
    u64 count = draw(actor, 0, 7) == 0 ? draw(actor, 1000, 1400) : draw(actor, 20, 150);
    u64 kind = draw(actor, count >= 1000 ? 0 : 1, count >= 1000 ? 1 : 4);
    if (!spend(&actor->workload->pipeline_budget, count))
        return;
    if (draw(actor, 0, 2) == 0)
        pause_reading(actor, draw(actor, 10, 300));
    for (; count > 0; count--) {
        u8 key = (u8)draw(actor, 0, SMALL_REGISTERS - 1);
        if (kind == 0)
            (void)send_set(actor, key, 0);
        else if (kind == 1)
            (void)send_get(actor, key);
        else
            send_mixed(actor);
    }
    actor->leaves_ns = actor_now_ns(actor) + draw(actor, 0, 100) * NS_PER_MS;
}

static void produce(struct actor *actor)
{
    u64 kind = draw(actor, 0, 3);
    if (kind == 0)
        send_select(actor, 0);
    struct request *multi = kind >= 2 ? send_multi(actor) : NULL;
    u8 queue = actor->workload->queues[QUEUE_SCARCE].length == 0 ? QUEUE_SCARCE : QUEUE_SHARED;
    for (u64 count = multi != NULL ? draw(actor, 2, 3) : 1; count > 0; count--)
        (void)send_push(actor, queue);
    if (multi != NULL)
        (void)send_exec(multi);
    actor->is_leaving = true;
    actor->client.reads_from_ns = TIME_NEVER;
    actor->client.ending = ENDING_CLOSE;
}

/* Waiters at one server must pass their wake-ups on. */
static void bring_company(struct actor *actor, enum role_id role)
{
    if (actor->turn == 0 && draw(actor, 0, 1) == 0)
        (void)actor_start(actor->workload, role, actor->client.socket.port->server->id);
}

static void consume(struct actor *actor)
{
    static const u8 queues[] = {QUEUE_SCARCE, QUEUE_SCARCE, QUEUE_SCARCE, QUEUE_SHARED,
                                QUEUE_EMPTY};
    bool is_pipelined = draw(actor, 0, 2) == 0;
    bring_company(actor, ROLE_CONSUMER);
    if (is_pipelined)
        (void)send_set(actor, 0, 0);
    (void)send_pop(actor, queues[draw(actor, 0, ARRAY_LENGTH(queues) - 1)]);
    if (is_pipelined)
        (void)send_set(actor, 1, 0);
}

/* It takes one job after the other from a long queue, and refills that. */
static void take_jobs(struct actor *actor)
{
    enum { BACKLOG = 12 };
    if (actor->turn == 0)
        actor->leaves_ns += NS_PER_S;
    if (actor->workload->queues[QUEUE_BACKLOG].length >= BACKLOG / 2) {
        (void)send_pop(actor, QUEUE_BACKLOG);
        return;
    }
    struct request *multi = send_multi(actor);
    for (u32 i = 0; i < BACKLOG; i++)
        (void)send_push(actor, QUEUE_BACKLOG);
    (void)send_exec(multi);
}

/* Returns whether the actor has selected the database of the streams. */
static bool uses_streams(struct actor *actor)
{
    if (actor->turn == 0 && actor->has_all_features)
        send_select(actor, STREAM_DATABASE);
    else if (actor->turn == 1 && actor->has_all_features && actor->last->has_succeeded)
        return true;
    else if (actor->turn <= 1)
        actor->leaves_ns = 0;
    return actor->turn > 1;
}

static void consume_stream(struct actor *actor)
{
    bring_company(actor, ROLE_STREAM_CONSUMER);
    if (uses_streams(actor))
        (void)send_pop(actor, draw(actor, 0, 3) == 0 ? QUEUE_EMPTY_STREAM : QUEUE_STREAM);
}

static void produce_stream(struct actor *actor)
{
    if (!uses_streams(actor) || actor->workload->queues[QUEUE_STREAM].length > 1)
        return;
    u8 queue = (u8)draw(actor, QUEUE_STREAM, QUEUE_EMPTY_STREAM);
    u64 kind = draw(actor, 0, 15);
    struct request *multi = send_multi(actor);
    if (actor->workload->queues[queue].has_group && kind > 1) {
        for (u64 count = draw(actor, 1, 3); count > 0; count--)
            (void)send_push(actor, QUEUE_STREAM);
    } else if (!actor->workload->queues[queue].has_group) {
        (void)send_drop_stream(actor, queue);
        request_send(actor, REQUEST_RESET_STREAM, 0, "XGROUP CREATE q%u g 0 MKSTREAM", queue)->key =
            queue;
    } else {
        (void)send_drop_stream(actor, kind == 0 ? queue : QUEUE_EMPTY_STREAM);
        if (kind == 1)
            (void)request_send(actor, REQUEST_FLUSH_STREAMS, 0, "FLUSHDB");
    }
    (void)send_exec(multi);
}

static void sleep_long(struct actor *actor)
{
    if (actor->turn == 0) {
        (void)send_get(actor, 0);
        actor->leaves_ns += 5 * NS_PER_S;
    }
}

/* These all use one key, so that a stale state shows. They stay long enough to outlast the bound.
 */
static void read_locally(struct actor *actor)
{
    if (actor->turn == 0)
        actor->leaves_ns += NS_PER_S;
    u64 kind = draw(actor, 0, 15);
    if (kind <= 1) {
        (void)send_set(actor, kind == 0 ? 0 : (u8)draw(actor, 0, 1), 0);
        return;
    }
    for (u64 count = kind <= 4 ? 3 : 1; count > 0; count--) {
        if (kind <= 3 || !actor->is_readonly)
            send_read_mode(actor, !actor->is_readonly);
        if (kind >= 13)
            (void)send_reading_transaction(actor, 0, 1);
        else
            (void)send_get(actor, 0);
    }
}

/* ---- large values ---- */

static u32 large_size(struct actor *actor)
{
    return (u32)draw(actor, actor->workload->large_bytes / 2, actor->workload->large_bytes);
}

static void upload(struct actor *actor)
{
    struct workload *workload = actor->workload;
    u32 size = large_size(actor);
    u64 kind = draw(actor, 0, 5);
    if (kind == 0 && spend(&workload->read_budget, INPUT_BYTES_MAX)) {
        u32 excess = (draw(actor, 0, 1) == 0 ? VALUE_BYTES_MAX : INPUT_BYTES_MAX) + 1;
        request_send(actor, REQUEST_ERROR, excess, "SET r0 $")->error = "ERR";
    } else if (kind == 1 && spend(&workload->read_budget, 2 * (u64)size)) {
        (void)send_set(actor, 0, 0); /* the echo has to wait for its reply */
        (void)request_send(actor, REQUEST_ECHO, size, "ECHO $");
    } else if (kind == 2 && spend(&workload->write_budget, size)) {
        (void)send_swap(actor, REGISTER_LARGE, size);
    } else if (kind == 3) {
        for (u64 count = draw(actor, 1, 16); count > 0; count--) {
            if (spend(&workload->write_budget, actor->workload->page_bytes))
                (void)send_set(actor, REGISTER_PAGE, actor->workload->page_bytes);
        }
    }
    (void)send_get(actor, 0);
}

/* Reads of a large value, between which a small one changes. */
static void fetch_large(struct actor *actor, u64 count)
{
    struct workload *workload = actor->workload;
    bool is_mixed = draw(actor, 0, 3) == 0;
    for (; count > 0 && spend(&workload->read_budget, workload->large_bytes); count--) {
        (void)send_get(actor, REGISTER_LARGE);
        if (is_mixed)
            send_mixed(actor);
    }
}

static void hog(struct actor *actor)
{
    fetch_large(actor, draw(actor, 1, 4));
    if (draw(actor, 0, 3) == 0)
        (void)send_set(actor, 0, 0);
    pause_reading(actor, 0);
    actor->client.reads_from_ns = TIME_NEVER;
    actor->is_leaving = true;
    actor->leaves_ns += 2 * NS_PER_S;
}

/* A reply that has not been sent yet refers to the stored value, which must outlast any change. */
static void edit_page(struct actor *actor)
{
    u32 size = actor->workload->page_bytes;
    if (actor->turn == 0) { /* the reader goes first */
        (void)send_get(actor, 0);
        return;
    }
    actor->leaves_ns = 0;
    struct request *multi = send_multi(actor);
    u64 kind = actor->has_all_features ? draw(actor, 0, 3) : 3;
    if (kind == 0)
        (void)request_send(actor, REQUEST_EDIT, 0, "APPEND r%u @", REGISTER_PAGE);
    else if (kind == 1)
        (void)request_send(actor, REQUEST_EDIT, 0, "DEL r%u @", REGISTER_PAGE);
    else if (kind == 2)
        (void)request_send(actor, REQUEST_EDIT, 0, "SETRANGE r%u %u @", REGISTER_PAGE,
                           size - TOKEN_SIZE);
    (void)send_set(actor, REGISTER_PAGE, size);
    (void)send_exec(multi);
}

static void leave_pages_unread(struct actor *actor)
{
    pause_reading(actor, draw(actor, 100, 600));
    for (u64 count = draw(actor, 2, 4); count > 0; count--)
        (void)send_get(actor, REGISTER_PAGE);
    (void)actor_start(actor->workload, ROLE_EDITOR, SERVER_NONE);
}

static void download(struct actor *actor)
{
    struct workload *workload = actor->workload;
    if (workload->ports->cluster->config.has_large_values && draw(actor, 0, 3) == 0 &&
        spend(&workload->read_budget, 5 * (u64)workload->page_bytes)) {
        leave_pages_unread(actor);
    } else if (draw(actor, 0, 2) == 0) {
        pause_reading(actor, draw(actor, 10, 400));
        fetch_large(actor, draw(actor, 2, 6));
    } else {
        read_slowly(actor, draw(actor, 170, 260) * KIB);
        fetch_large(actor, 1);
    }
}

static void browse(struct actor *actor)
{
    if (spend(&actor->workload->read_budget, actor->workload->page_bytes / 8))
        (void)send_get(actor, REGISTER_PAGE);
}

/* One transaction that is larger than the change history. */
static void load(struct actor *actor)
{
    enum { COUNT = 300, SIZE = 1000 };
    struct workload *workload = actor->workload;
    if (workload->has_loaded || !actor_is_covered(actor))
        return;
    if (actor->turn == 0) {
        (void)actor_start(workload, ROLE_SUBSCRIBER, SERVER_NONE);
        (void)actor_start(workload, ROLE_SUBSCRIBER, SERVER_NONE);
        return;
    }
    workload->has_loaded = true;
    struct request *multi = send_multi(actor);
    (void)send_event(actor);
    for (u32 i = 0; i < COUNT; i++)
        (void)request_send(actor, REQUEST_TOUCH, SIZE, "SET b%u $", i);
    (void)send_exec(multi);
}

/* ---- pushes ---- */

static void subscribe(struct actor *actor)
{
    static const u8 topics[] = {TOPIC_SMALL, TOPIC_SMALL | TOPIC_LARGE, TOPIC_EVENTS};
    if (actor->turn == 0) {
        if (draw(actor, 0, 1) == 0)
            use_resp3(actor);
        send_subscribe(actor, topics[draw(actor, 0, ARRAY_LENGTH(topics) - 1)]);
        actor->leaves_ns += 2 * NS_PER_S;
    } else if (actor->is_subscribed && draw(actor, 0, 39) == 0) {
        (void)request_send(actor, REQUEST_UNSUBSCRIBE, 0, "%s",
                           actor->topics == TOPIC_SMALL ? "UNSUBSCRIBE" : "PUNSUBSCRIBE");
    } else if (draw(actor, 0, 19) == 0) {
        pause_reading(actor, draw(actor, 10, 600));
    } else if (actor->protocol == 3) {
        send_mixed(actor);
    }
}

/* One in eight stops reading. */
static void listen_to_large(struct actor *actor)
{
    if (actor->turn == 0) {
        send_subscribe(actor, TOPIC_LARGE);
        actor->leaves_ns += NS_PER_S;
    } else if (actor->turn == 1 && draw(actor, 0, 7) == 0) {
        pause_reading(actor, 0);
        actor->client.reads_from_ns = TIME_NEVER;
    }
}

static void broadcast(struct actor *actor)
{
    struct workload *workload = actor->workload;
    u32 size = large_size(actor);
    if (actor->turn == 0) {
        bool is_crowd =
            !workload->has_had_crowd && actor_is_covered(actor) && draw(actor, 0, 3) == 0;
        u64 count = is_crowd ? draw(actor, 24, 32) : 4;
        bool is_affordable = is_crowd || spend(&workload->read_budget, count * size);
        workload->has_had_crowd |= is_crowd;
        for (; is_affordable && count > 0; count--)
            (void)actor_start(workload, ROLE_LISTENER, actor->client.socket.port->server->id);
        actor->leaves_ns = is_affordable ? actor->leaves_ns + NS_PER_S / 2 : 0;
        (void)send_get(actor, 0);
    } else if (actor->turn == 2) {
        u32 count = draw(actor, 0, 1) == 0 ? 1 : 24;
        for (u32 i = 0; i < count; i++)
            (void)send_publish(actor, TOPIC_LARGE, size / count);
        (void)send_publish(actor, TOPIC_SMALL, 0);
    }
}

static void begin_tracking(struct actor *actor)
{
    use_resp3(actor);
    u64 mode = draw(actor, 0, actor->is_light ? 3 : 2);
    actor->opts_in = mode == 3;
    actor->tracking = send_ok(actor, mode == 0        ? "CLIENT TRACKING on BCAST PREFIX r"
                                     : actor->opts_in ? "CLIENT TRACKING on OPTIN"
                                                      : "CLIENT TRACKING on");
    actor->tracks = true;
}

/* Like a real cache, it reads only what it lacks. */
static void fill_cache(struct actor *actor)
{
    if (actor->turn == 0) {
        begin_tracking(actor);
        actor->leaves_ns += draw(actor, 0, 1) * 2 * NS_PER_S; /* long enough to outlast a fault */
        if (actor->role == &roles[ROLE_CACHE] && draw(actor, 0, 2) == 0)
            send_subscribe(actor, TOPIC_SMALL); /* messages must not overtake its invalidations */
    }
    u8 key = (u8)draw(actor, 0, SMALL_REGISTERS - 1);
    u64 kind = draw(actor, 0, 7);
    if (kind == 0)
        (void)send_set(actor, key, 0);
    else if (kind == 1)
        (void)request_send(actor, REQUEST_BARRIER, 0, "RAFT.BARRIER");
    for (key = 0; kind > 1 && key < SMALL_REGISTERS; key++) {
        if (actor->cache[key].is_valid)
            continue;
        if (actor->opts_in)
            (void)send_ok(actor, "CLIENT CACHING yes");
        if (kind == 2)
            (void)send_reading_transaction(actor, key, 1);
        else
            (void)send_get(actor, key);
    }
}

/* Small replies first, so that the port underestimates the large ones. */
static void fill_cache_deeply(struct actor *actor)
{
    if (actor->turn == 0) {
        fill_cache(actor);
    } else if (actor->turn == 1 && spend(&actor->workload->pipeline_budget, 100)) {
        for (u32 i = 0; i < 100; i++)
            (void)send_get(actor, (u8)(i % SMALL_REGISTERS));
        for (u32 i = 0; i < 4; i++) {
            if (spend(&actor->workload->read_budget, actor->workload->large_bytes))
                (void)send_get(actor, REGISTER_LARGE);
        }
        pause_reading(actor, draw(actor, 100, 600));
    }
}

/* ---- clients that close others ---- */

static void kill_another(struct actor *actor)
{
    struct actor *victim = NULL;
    u64 seen = 0;
    for (struct actor *each = actor->workload->active; each != NULL; each = each->next_active) {
        const struct sim_socket *socket = &each->client.socket;
        if (each != actor && socket->port == actor->client.socket.port && socket->is_accepted &&
            !each->client.is_closed && draw(actor, 0, seen++) == 0)
            victim = each;
    }
    if (victim == NULL || actor->turn > 1)
        return;
    victim->may_be_killed = true;
    request_send(actor, REQUEST_KILL, 0, "CLIENT KILL ADDR 127.0.0.1:%u",
                 victim->client.socket.number)
        ->victim = victim;
}

/* ---- clients that break the rules ---- */

static void misbehave(struct actor *actor)
{
    static const char *const garbage[] = {"*2\r\n$3\r\nGET\r\n:1\r\n", "*1\r\n$x\r\n", "*x\r\n",
                                          "GET \"r0\n", "*1\r\n$-1\r\n"};
    struct buffer *unsent = &actor->client.unsent;
    u64 kind = draw(actor, 0, 2);
    if (kind == 0 && actor->workload->has_password) {
        request_send(actor, REQUEST_ERROR, 0, "AUTH wrong")->error = "WRONGPASS";
        send_set(actor, 0, 0)->ban = BAN_DENIED;
        send_get(actor, 0)->ban = BAN_DENIED;
        actor->is_slow = true; /* it is closed after client-stall-timeout */
        actor->leaves_ns = 0;
        return;
    }
    if (actor->workload->has_password)
        (void)send_ok(actor, "AUTH " PORT_PASSWORD);
    work(actor);
    actor->is_leaving = true;
    if (kind == 1) {
        buffer_append_string(unsent, "*3\r\n$3\r\nSET\r\n$2\r\nr0\r\n$20\r\nhalf");
        actor->is_stuck = actor->is_slow = true;
        actor->is_light = false; /* a command that arrives in pieces holds a read buffer */
        actor->leaves_ns += 2 * actor->workload->ports->values.clients.stall_ns_max;
        return;
    }
    buffer_append_string(unsent, garbage[draw(actor, 0, ARRAY_LENGTH(garbage) - 1)]);
    request_send(actor, REQUEST_ERROR, 0, "SET r0 $")->error = "ERR Protocol error";
    actor->is_ending = true;
    (void)send_set(actor, 0, 0);
}

static void attend_and_start_heralds(struct actor *actor)
{
    struct workload *workload = actor->workload;
    gateway_roles_attend(actor);
    if (actor->turn > 0 && draw(actor, 0, 7) == 0) {
        cluster_set members = cluster_members_now(workload->ports->cluster);
        (void)actor_start(workload, ROLE_HERALD,
                          cluster_pick(&actor->rng, members | cluster_set_of(workload->favourite)));
    }
}

const struct actor_role roles[ROLE_COUNT] = {
    [ROLE_WORKER] = {"worker", work, 6, 300, true},
    [ROLE_PIPER] = {"pipelining client", pipe_deeply, 2, 300, false},
    [ROLE_UPLOADER] = {"uploader", upload, 2, 900, false},
    [ROLE_HOG] = {"absent reader", hog, 3, 300, false},
    [ROLE_DOWNLOADER] = {"slow reader", download, 2, 900, false},
    [ROLE_BROWSER] = {"page reader", browse, 2, 400, true},
    [ROLE_PRODUCER] = {"producer", produce, 4, 300, true},
    [ROLE_CONSUMER] = {"consumer", consume, 3, 500, true},
    [ROLE_JOB_WORKER] = {"job worker", take_jobs, 2, 200, true},
    [ROLE_STREAM_PRODUCER] = {"stream producer", produce_stream, 1, 600, true},
    [ROLE_STREAM_CONSUMER] = {"stream consumer", consume_stream, 2, 900, true},
    [ROLE_SUBSCRIBER] = {"subscriber", subscribe, 3, 400, false},
    [ROLE_BROADCASTER] = {"broadcaster", broadcast, 1, 100, false},
    [ROLE_CACHE] = {"cache", fill_cache, 3, 300, true},
    [ROLE_BUSY_CACHE] = {"pipelining cache", fill_cache_deeply, 1, 100, false},
    [ROLE_LOADER] = {"bulk loader", load, 1, 900, false},
    [ROLE_ADMIN] = {"administrator", users_administer, 1, 900, true},
    [ROLE_KILLER] = {"killer", kill_another, 1, 500, true},
    [ROLE_BROKEN] = {"broken client", misbehave, 2, 300, true},
    [ROLE_SLEEPER] = {"idle client", sleep_long, 2, 900, true},
    [ROLE_LISTENER] = {"listener", listen_to_large, 0, 60, false},
    [ROLE_EDITOR] = {"editor", edit_page, 0, 60, false},
    [ROLE_LOGIN] = {"user", users_act, 0, 400, true},
    [ROLE_POOLED] = {"pooled connection", users_change_login, 0, 300, true},
    [ROLE_LOCAL_READER] = {"local reader", read_locally, 0, 60, true},
    [ROLE_OPTIMIST] = {"optimistic writer", gateway_roles_transact, 0, 150, true},
    [ROLE_FOLLOWER] = {"feed reader", gateway_roles_follow, 0, 300, true},
    [ROLE_HERALD] = {"herald", gateway_roles_announce, 0, 400, true},
    [ROLE_AUDIENCE] = {"audience", attend_and_start_heralds, 0, 1000, false},
    [ROLE_SILENT] = {"silent writer", gateway_roles_mute, 0, 200, true}};
