/* replies.c - checks each reply against the oldest request that has none. */
#include "tools/raftsim/port/gateway_host.h"
#include "tools/raftsim/port/roles.h"

static const char one_reply[] = "port: one reply per command";

static bool contains(const struct resp_value *value, const char *text)
{
    return memmem(value->text, value->size, text, strlen(text)) != NULL;
}

static int shown(const struct resp_value *value)
{
    const u8 *end = memchr(value->text, '\n', u64_min(value->size, 100));
    return (int)(end != NULL ? (size_t)(end - value->text) : u64_min(value->size, 100));
}

/* ---- errors ---- */

/* Errors that follow from the state of the store, or from settings. */
static bool is_caused_by_state(const struct request *request, const struct resp_value *error)
{
    const struct workload *workload = request->actor->workload;
    const struct cluster *cluster = workload->ports->cluster;
    u64 since_ns =
        request->created_ns - u64_min(request->created_ns, actor_patience_ns(request->actor));
    if (resp_begins(error, "EXECABORT") && request->first != NULL) {
        if (request->guard != NULL && request->actor->has_had_error) /* its WATCH may have failed */
            return true;
        if (request->watch != NULL && !request->watch->has_succeeded)
            return true;
        for (const struct request *each = request->first; each != request; each = each->next) {
            if (!each->has_succeeded) /* that error has been checked */
                return true;
        }
    }
    if (contains(error, "OOM ") || contains(error, "NOSPACE "))
        return workload->over_quota_ns > since_ns;
    if (resp_begins(error, "BUSY requirepass")) /* it is stored after an upgrade */
        return cluster->config.feature != 0;
    if (contains(error, KV_LEVEL_ERROR) || contains(error, "upgrade"))
        return !request->actor->has_all_features;
    if (request->kind == REQUEST_POP && request->key >= QUEUE_STREAM &&
        (resp_begins(error, "NOGROUP") || resp_begins(error, "UNBLOCKED the stream")))
        return !workload->queues[request->key].has_group ||
               workload->queues[request->key].dropped_ns > since_ns;
    /* Under writes, such a follower can need one snapshot after another, and never catch up. */
    return healthy_may_lose_replies(cluster) && !actor_has_gateway(request->actor) &&
           (resp_is(error, failure_words(COMMAND_ANSWER_LOST)) ||
            resp_is(error, failure_words(COMMAND_BEHIND)));
}

static bool is_excused(const struct request *request, const struct resp_value *error)
{
    const struct actor *actor = request->actor;
    const struct sim_port *port = actor->client.socket.port;
    if (resp_begins(error, "ERR max number of clients"))
        return port->full_ns >= actor->opened_ns ||
               port->socket_count > port->ports->values.clients.connections_max;
    if (resp_begins(error, "BUSY unread replies"))
        return !actor->is_light && port->limit_ns >= request->created_ns;
    /* A client would repeat the write before its blocking pop if the drain closed it instead. */
    if (resp_begins(error, "UNBLOCKED this server is stopping"))
        return port->drain_ends_ns != 0 && (actor->last_write != NULL || actor_has_gateway(actor));
    if (is_caused_by_state(request, error))
        return true;
    bool is_denial = resp_begins(error, "NOAUTH") || resp_begins(error, "NOPERM") ||
                     resp_begins(error, "WRONGPASS") || resp_begins(error, "EXECABORT");
    if (is_denial && request->ban == BAN_DENIED)
        return true;
    return is_denial && actor->user != NULL && actor->user->revoking_ns != 0;
}

/* go-redis sends a whole pipeline again after -CLUSTERDOWN or -LOADING. */
static void ban_pipeline(const struct request *refused)
{
    for (struct request *later = refused->next; later != NULL && later->packet == refused->packet;
         later = later->next)
        request_ban(later, BAN_PIPELINE);
}

static void forget_tracking(struct actor *actor)
{
    actor->tracks = false;
    actor->leaves_ns = 0;
    for (struct request *each = actor->pending; each != NULL; each = each->next)
        each->may_be_local = actor->is_readonly;
}

static void take_error(struct request *request, const struct resp_value *error)
{
    struct actor *actor = request->actor;
    /* The reply to a write can be dropped for lack of memory, too. Its connection then ends. */
    bool is_definite = !resp_begins(error, "TIMEOUT") &&
                       (!resp_begins(error, "BUSY unread replies") || request->kind == REQUEST_GET);
    if (actor_has_gateway(actor) && !is_excused(request, error))
        is_definite &= !gateway_checks_error(request, error);
    else if (actor_is_covered(actor) && !is_excused(request, error))
        actor_fail(actor, request,
                   request->kind == REQUEST_LOGIN ? "port: a new user can log in"
                                                  : "port: no error without faults",
                   "the reply is -%.*s", shown(error), (const char *)error->text);
    if (!is_excused(request, error) && !actor_has_gateway(actor))
        stops_check_error(request, error);
    if (is_definite)
        request_ban(request, BAN_REJECTED);
    else
        witness_abandon(request);
    jobs_check_loss(request);
    actor->has_had_error = true;
    if (resp_begins(error, "CLUSTERDOWN") || resp_begins(error, "LOADING"))
        ban_pipeline(request);
    if (resp_begins(error, "ERR max number of clients"))
        actor->is_ending = true;
    if (request == actor->tracking)
        forget_tracking(actor);
    /* Its later commands would not do what they say. */
    if (request->kind == REQUEST_LOGIN)
        actor->leaves_ns = 0;
}

/* ---- values ---- */

static bool is_ok(const struct resp_value *value)
{
    return value->type == '+' && resp_is(value, "OK");
}

static bool is_value(const struct actor *actor, const struct request *write,
                     const struct resp_value *value)
{
    return request_has_value(write, value) &&
           (!value->is_null || (value->type == '_') == (actor->protocol == 3));
}

static bool is_element(const struct request *request, struct resp_value head,
                       struct resp_cursor *reply)
{
    /* Before the element come its key, or the heads, key, ID and field of a stream's entry. */
    bool is_stream = request->key >= QUEUE_STREAM;
    if (head.type != '*' || head.number != (is_stream ? 1 : 2))
        return false;
    for (u32 count = is_stream ? 7 : 1; count > 0; count--)
        (void)resp_next(reply);
    struct resp_value element = resp_next(reply);
    return request->result != NULL && request_has_value(request->result, &element);
}

static bool is_feed_id(const struct resp_value *value, u32 position)
{
    char id[16];
    (void)snprintf(id, sizeof(id), "1-%u", position);
    return resp_is(value, id);
}

/* Whether the next value is what the witness has found for an applied command. */
static bool is_result(const struct request *request, struct resp_cursor *reply)
{
    struct resp_value value = resp_next(reply);
    switch ((int)request->kind) {
    case REQUEST_GET:
    case REQUEST_SWAP:
        return is_value(request->actor, request->result, &value);
    case REQUEST_SET_THEN_FAIL:
        return value.type == '-' && contains(&value, "upstream");
    case REQUEST_PUSH:
        if (request->key >= QUEUE_STREAM)
            return request->length > 0 ? value.type == '$' && !value.is_null : value.is_null;
        return value.type == ':' && value.number == request->length;
    case REQUEST_POP:
        return is_element(request, value, reply);
    case REQUEST_APPEND:
        return is_feed_id(&value, request->length - 1);
    case REQUEST_PUBLISH:
    case REQUEST_EDIT:
    case REQUEST_DROP_STREAM:
        return value.type == ':';
    default:
        return is_ok(&value);
    }
}

static bool is_transaction(const struct request *exec, struct resp_cursor *reply)
{
    struct resp_value head = resp_next(reply);
    if (exec->is_aborted || head.is_null)
        return exec->is_aborted && head.is_null;
    bool fits = head.type == '*';
    for (const struct request *each = exec->first; fits && each != exec; each = each->next)
        fits = is_result(each, reply);
    return fits && reply->at == reply->end;
}

static void note_served(struct request *request)
{
    struct actor *actor = request->actor;
    const struct sim_port *port = actor->client.socket.port;
    if (actor->is_served)
        return;
    actor->is_served = true;
    if (port->is_gateway)
        return;
    u32 served = 0;
    for (const struct actor *each = actor->workload->active; each != NULL; each = each->next_active)
        served += each->is_served && each->client.socket.port == port &&
                  each->client.socket.closer == CLOSED_BY_NOBODY;
    if (served > port->ports->values.clients.connections_max)
        actor_fail(actor, request, "port: max-clients holds", "%u clients are being served",
                   served);
}

static bool take_write(struct request *request, struct resp_cursor *reply)
{
    witness_complete_write(request);
    if (actor_has_gateway(request->actor))
        gateway_checks_write(request);
    note_served(request);
    if (request->kind == REQUEST_EXEC)
        return is_transaction(request, reply);
    if (request->kind == REQUEST_SET && request->database == 0)
        pushes_check_cache(request->actor, request->key, request->index, "its own write's reply");
    return is_result(request, reply);
}

static bool take_read(struct request *request, const struct resp_value *value)
{
    struct actor *actor = request->actor;
    struct request *write =
        value->type == '$' && !value->is_null
            ? request_find(actor->workload, value->text, u64_min(value->size, TOKEN_SIZE))
            : NULL;
    if (!is_value(actor, write, value))
        return false;
    if (request->ban == BAN_DENIED)
        request_check_ban(request);
    witness_complete_read(request, write);
    request->result = write;
    note_served(request);
    if (actor->tracks)
        actor->cache[request->key] = (struct cached){true, write, actor_now_ns(actor)};
    return true;
}

/* The first pass moves the connection's position to the newest value. So the second fails unless
 * all values were current at one index. */
static bool take_reading_transaction(struct request *exec, struct resp_cursor reply)
{
    struct resp_value head = resp_next(&reply);
    bool must_abort = exec->guard != NULL && exec->guard->index != 0;
    if (must_abort || head.is_null)
        return must_abort && head.is_null;
    bool fits = head.type == '*';
    for (u32 pass = 0; pass < 2; pass++) {
        struct resp_cursor values = reply;
        for (struct request *get = exec->first; fits && get != exec; get = get->next) {
            const struct resp_value value = resp_next(&values);
            get->may_be_local = false;
            get->floor = exec->floor;
            fits = take_read(get, &value);
        }
        fits = fits && values.at == values.end;
    }
    return fits;
}

static bool take_timeout(struct request *request)
{
    const struct actor *actor = request->actor;
    u64 waited_ns = actor_now_ns(actor) - request->created_ns;
    /* The server measures the timeout, and a healthy server's clock may be 10% fast. */
    bool may_be_fast = actor->client.socket.port->unwell_ns >= request->created_ns;
    u64 tolerance_ns = NS_PER_MS + (may_be_fast ? waited_ns / 10 : 0);
    if (request->timeout_ns == 0 ||
        (actor_is_covered(actor) && waited_ns + tolerance_ns < request->timeout_ns))
        actor_fail(actor, request, "port: blocked clients wait",
                   "a blocking pop timed out after %" PRIu64 " ms", waited_ns / NS_PER_MS);
    request_ban(request, BAN_REJECTED);
    return true;
}

static bool take_feed(struct request *request, struct resp_cursor reply)
{
    struct resp_value value = resp_next(&reply);
    if (value.is_null) {
        witness_complete_follow(request, NULL);
        return take_timeout(request);
    }
    for (u32 count = 8; count > 0; count--) /* heads, the key, the ID and the field come first */
        value = resp_next(&reply);
    const struct request *entry = request_find(request->actor->workload, value.text, value.size);
    witness_complete_follow(request, entry);
    return entry != NULL && request_has_value(entry, &value);
}

static bool take_kill(const struct request *request, const struct resp_value *value)
{
    const struct sim_socket *victim = &request->victim->client.socket;
    /* After a reset, the server can no longer find the client's address. */
    if (value->type == ':' && victim->closer == CLOSED_BY_NOBODY && !victim->out.is_ended &&
        !request->victim->client.is_closed && victim->port == request->actor->client.socket.port)
        actor_fail(request->actor, request, "port: killed clients are closed",
                   "client %u is still connected after CLIENT KILL", victim->number);
    return value->type == ':';
}

static bool take_subscription(struct request *request, struct resp_cursor reply)
{
    struct actor *actor = request->actor;
    struct resp_value head = resp_next(&reply);
    struct resp_value kind = resp_next(&reply);
    actor->is_subscribed = request->kind == REQUEST_SUBSCRIBE;
    actor->subscribed_ns = actor_now_ns(actor);
    actor->checked_id = actor->directs_seen = actor->workload->request_count;
    actor->messages_seen = actor->workload->message_count;
    if (!actor->is_subscribed)
        actor->topics = 0;
    return head.type == (actor->protocol == 3 ? '>' : '*') && contains(&kind, "subscribe") &&
           contains(&kind, "unsubscribe") != actor->is_subscribed;
}

/* Returns whether the reply, which is no unexpected error, has the request's form. */
static bool take_success(struct request *request, struct resp_cursor reply)
{
    struct actor *actor = request->actor;
    struct resp_value value = resp_next(&(struct resp_cursor){reply.at, reply.end});
    if (request->exec != NULL)
        return value.type == '+' && resp_is(&value, "QUEUED");
    switch (request->kind) {
    case REQUEST_OK:
    case REQUEST_LOGIN:
        return is_ok(&value);
    case REQUEST_ERROR:
        request_ban(request, BAN_REJECTED);
        return value.type == '-';
    case REQUEST_HELLO:
        actor->protocol = 3;
        return value.type == '%';
    case REQUEST_ECHO:
        return request_has_value(request, &value);
    case REQUEST_ROLE:
        return value.type == '*';
    case REQUEST_BARRIER:
        pushes_check_cache(actor, REGISTERS, request->floor, "the reply to RAFT.BARRIER");
        return value.type == ':' || is_ok(&value);
    case REQUEST_GET:
        return take_read(request, &value);
    case REQUEST_READ_EXEC:
        return take_reading_transaction(request, reply);
    case REQUEST_POP:
        return value.is_null ? take_timeout(request) : take_write(request, &reply);
    case REQUEST_FOLLOW:
        return take_feed(request, reply);
    case REQUEST_SET:
    case REQUEST_SWAP:
    case REQUEST_SET_THEN_FAIL:
    case REQUEST_TOUCH:
    case REQUEST_EDIT:
    case REQUEST_PUSH:
    case REQUEST_APPEND:
    case REQUEST_RESET_STREAM:
    case REQUEST_DROP_STREAM:
    case REQUEST_FLUSH_STREAMS:
    case REQUEST_EXEC:
        return take_write(request, &reply);
    case REQUEST_PUBLISH:
        request_check_ban(request);
        return value.type == ':';
    case REQUEST_SUBSCRIBE:
    case REQUEST_UNSUBSCRIBE:
        return take_subscription(request, reply);
    case REQUEST_KILL:
        return take_kill(request, &value);
    case REQUEST_CREATE_USER:
    case REQUEST_REVOKE_USER:
        users_note_change(request);
        return is_ok(&value) || value.type == ':';
    }
    UNREACHABLE();
}

/* ---- the stream ---- */

static struct request *take_pending(struct actor *actor)
{
    struct request *request = actor->pending;
    for (; request != NULL && request->is_muted; request = request->next) {
        request->settled_ns = actor_now_ns(actor);
        witness_abandon(request);
    }
    actor->pending = request != NULL ? request->next : NULL;
    actor->progress_ns = actor_now_ns(actor);
    return request;
}

void replies_take(struct resp_client *client, struct resp_cursor reply)
{
    struct actor *actor = CONTAINER_OF(client, struct actor, client);
    if (resp_is_push(reply)) {
        pushes_take(actor, reply);
        return;
    }
    struct resp_value head = resp_next(&(struct resp_cursor){reply.at, reply.end});
    struct request *request = take_pending(actor);
    if (head.type == '-' && resp_begins(&head, "ERR max number of clients") && request == NULL) {
        actor->is_ending = true;
        return;
    }
    /* All commands that arrive with a refused transaction get -LOADING, even QUIT. */
    bool is_interrupted = actor->is_interrupted && resp_begins(&head, "LOADING");
    actor->is_interrupted = head.type == '-' && resp_begins(&head, "LOADING");
    if (request == NULL || (request->ban == BAN_AFTER_END && !is_interrupted)) {
        actor_fail(actor, request, one_reply, "no command awaits the reply %c%.*s", head.type,
                   shown(&head), (const char *)head.text);
        return;
    }
    request->settled_ns = actor_now_ns(actor);
    bool is_expected = request->kind == REQUEST_ERROR
                           ? resp_begins(&head, request->error)
                           : request->kind == REQUEST_SET_THEN_FAIL && contains(&head, "upstream");
    if (head.type == '-' && !is_expected)
        take_error(request, &head);
    else if (take_success(request, reply))
        request->has_succeeded = true;
    else
        actor_fail(actor, request, one_reply, "the reply %c%.*s does not fit its command",
                   head.type, (int)u64_min((u64)shown(&head), head.type == '$' ? TOKEN_SIZE : 100),
                   (const char *)head.text);
}
