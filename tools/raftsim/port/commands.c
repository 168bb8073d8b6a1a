/* commands.c - see commands.h. */
#include "tools/raftsim/port/commands.h"

static u64 draw(struct actor *actor, u64 low, u64 high)
{
    return rng_range(&actor->rng, low, high);
}

static struct request *with_key(struct request *request, u8 key)
{
    request->key = key;
    if (request->kind != REQUEST_GET && request->kind != REQUEST_POP)
        request->actor->last_write = request;
    return request;
}

struct request *send_ok(struct actor *actor, const char *line)
{
    return request_send(actor, REQUEST_OK, 0, "%s", line);
}

struct request *send_get(struct actor *actor, u8 key)
{
    struct request *request = request_send(actor, REQUEST_GET, 0, "GET r%u", key);
    request->may_be_local = actor->is_readonly && !actor->tracks;
    return with_key(request, key);
}

struct request *send_set(struct actor *actor, u8 key, u32 size)
{
    return with_key(request_send(actor, REQUEST_SET, size, "SET r%u $", key), key);
}

struct request *send_swap(struct actor *actor, u8 key, u32 size)
{
    const char *command = size > KIB || draw(actor, 0, 7) != 0
                              ? "GETSET"
                              : "EVAL return_redis.call('getset',KEYS[1],ARGV[1]) 1";
    return with_key(request_send(actor, REQUEST_SWAP, size, "%s r%u $", command, key), key);
}

struct request *send_failing_script(struct actor *actor, u8 key)
{
    static const char *const errors[] = {"CLUSTERDOWN_upstream;_nothing_was_executed",
                                         "TIMEOUT_upstream", "BUSY_upstream"};
    return with_key(request_send(actor, REQUEST_SET_THEN_FAIL, 0,
                                 "EVAL redis.call('set',KEYS[1],ARGV[1])_return_{err='%s'} 1 r%u $",
                                 errors[draw(actor, 0, ARRAY_LENGTH(errors) - 1)], key),
                    key);
}

struct request *send_event(struct actor *actor)
{
    struct request *request = with_key(request_send(actor, REQUEST_TOUCH, 0, "SET e@ 1"), 0);
    request->topic = actor->database == 0 ? TOPIC_EVENTS : 0;
    return request;
}

struct request *send_push(struct actor *actor, u8 queue)
{
    if (queue >= QUEUE_STREAM)
        return with_key(request_send(actor, REQUEST_PUSH, 0, "XADD q%u NOMKSTREAM * f $", queue),
                        queue);
    return with_key(request_send(actor, REQUEST_PUSH, 0, "RPUSH q%u $", queue), queue);
}

/* The token is the name of the consumer, or a second key that never exists. */
struct request *send_pop(struct actor *actor, u8 queue)
{
    u32 ms = draw(actor, 0, 3) == 0 ? 0 : (u32)draw(actor, 1, 900);
    struct request *request =
        queue >= QUEUE_STREAM
            ? request_send(actor, REQUEST_POP, 0,
                           "XREADGROUP GROUP g @ COUNT 1 NOACK BLOCK %u STREAMS q%u >", ms, queue)
            : request_send(actor, REQUEST_POP, 0, "BLPOP q%u @ 0.%03u", queue, ms);
    request->timeout_ns = ms * NS_PER_MS;
    return with_key(request, queue);
}

struct request *send_drop_stream(struct actor *actor, u8 queue)
{
    return with_key(request_send(actor, REQUEST_DROP_STREAM, 0, "DEL q%u @", queue), queue);
}

struct request *send_publish(struct actor *actor, u8 topic, u32 size)
{
    struct request *request = request_send(actor, REQUEST_PUBLISH, size, "PUBLISH %s $",
                                           topic == TOPIC_LARGE  ? "c-large"
                                           : topic == TOPIC_RARE ? "rare"
                                                                 : "c-small");
    request->topic = topic;
    request->guard = actor->last_write;
    return request;
}

void send_subscribe(struct actor *actor, u8 topics)
{
    actor->topics = topics;
    (void)request_send(actor, REQUEST_SUBSCRIBE, 0, "%s",
                       topics == TOPIC_SMALL    ? "SUBSCRIBE c-small"
                       : topics == TOPIC_LARGE  ? "SUBSCRIBE c-large"
                       : topics == TOPIC_RARE   ? "SUBSCRIBE rare"
                       : topics == TOPIC_EVENTS ? "PSUBSCRIBE \\_\\_keyspace\\@0\\_\\_:e*"
                                                : "PSUBSCRIBE c-*");
}

void send_read_mode(struct actor *actor, bool is_readonly)
{
    actor->is_readonly = is_readonly;
    (void)send_ok(actor, is_readonly ? "READONLY" : "READWRITE");
}

void send_select(struct actor *actor, u8 database)
{
    actor->database = database;
    (void)request_send(actor, REQUEST_OK, 0, "SELECT %u", database);
}

/* ---- transactions ---- */

struct request *send_multi(struct actor *actor)
{
    return send_ok(actor, "MULTI");
}

struct request *send_exec(struct request *multi)
{
    struct request *exec = request_send(multi->actor, REQUEST_EXEC, 0, "EXEC");
    exec->first = multi->next;
    for (struct request *each = exec->first; each != exec; each = each->next)
        each->exec = exec;
    multi->actor->last_write = exec;
    return exec;
}

struct request *send_reading_transaction(struct actor *actor, u8 key, u32 count)
{
    struct request *multi = send_multi(actor);
    for (u32 i = 0; i < count; i++)
        (void)send_get(actor, (u8)((key + i) % SMALL_REGISTERS));
    struct request *exec = send_exec(multi);
    exec->kind = REQUEST_READ_EXEC;
    return exec;
}

static u8 small_key(struct actor *actor)
{
    return (u8)draw(actor, 0, SMALL_REGISTERS - 1);
}

static u32 small_size(struct actor *actor)
{
    return draw(actor, 0, 2) == 0 ? (u32)draw(actor, 0, actor->is_light ? 1500 : 200) : 0;
}

/* One in four changes a key that it watches, and so must abort. */
static void send_transaction(struct actor *actor)
{
    struct request *guard = NULL;
    if (draw(actor, 0, 3) == 0) {
        u32 number = actor->client.socket.number;
        (void)request_send(actor, REQUEST_OK, 0, "WATCH w%u", number);
        guard = request_send(actor, REQUEST_TOUCH, 0, "SET w%u $", number);
    }
    if (draw(actor, 0, 2) == 0) {
        u8 key = small_key(actor);
        send_reading_transaction(actor, key, (u32)draw(actor, 1, 4))->guard = guard;
        return;
    }
    struct request *multi = send_multi(actor);
    (void)send_set(actor, small_key(actor), small_size(actor));
    for (u64 more = draw(actor, 0, 3); more > 0; more--) {
        u64 kind = draw(actor, 0, 3);
        if (kind == 0)
            (void)send_publish(actor, TOPIC_SMALL, 0);
        else if (kind == 1)
            (void)send_event(actor);
        else
            (void)send_get(actor, small_key(actor));
    }
    send_exec(multi)->guard = guard;
}

/* ---- the mix ---- */

static void send_mistake(struct actor *actor)
{
    u64 kind = draw(actor, 0, 3);
    if (kind == 0)
        request_send(actor, REQUEST_ERROR, 0, "NOSUCH $")->error = "ERR unknown command";
    else if (kind == 1)
        request_send(actor, REQUEST_ERROR, 0, "SET $")->error = "ERR wrong number";
    else /* an empty command has no reply */
        buffer_append_string(&actor->client.unsent, kind == 2 ? "*0\r\n" : "\r\n");
}

/* A later reply tells the client that those without one are over. */
static void send_muted(struct actor *actor)
{
    send_ok(actor, "CLIENT REPLY SKIP")->is_muted = true;
    send_set(actor, small_key(actor), 0)->is_muted = true;
    (void)send_get(actor, small_key(actor));
}

static void send_rare(struct actor *actor)
{
    u64 kind = draw(actor, 0, 7);
    if (kind == 0 && actor->has_all_features)
        send_select(actor, (u8)draw(actor, 0, DATABASES - 1));
    else if (kind == 1)
        send_mistake(actor);
    else if (kind == 2 && actor->is_served)
        send_muted(actor);
    else if (kind == 3)
        (void)request_send(actor, REQUEST_ROLE, 0, "ROLE");
    else if (kind == 4 && actor->workload->has_failing_scripts && actor->has_all_features)
        (void)send_failing_script(actor, small_key(actor));
    else if (kind == 5 && actor->database == 0 && actor->is_light)
        (void)send_push(actor, QUEUE_SHARED);
    else
        (void)request_send(actor, REQUEST_ECHO, small_size(actor), "ECHO $");
}

void send_mixed(struct actor *actor)
{
    u64 dice = draw(actor, 0, 99);
    if (dice < 36)
        (void)send_get(actor, small_key(actor));
    else if (dice < 58)
        (void)send_set(actor, small_key(actor), small_size(actor));
    else if (dice < 66)
        (void)send_swap(actor, small_key(actor), small_size(actor));
    else if (dice < 73)
        (void)send_publish(actor, TOPIC_SMALL, small_size(actor));
    else if (dice < 77)
        (void)send_event(actor);
    else if (dice < 84)
        send_transaction(actor);
    else
        send_rare(actor);
}
