/* witness.c - decides whether the actors' history is linearizable, with the log as a witness.
 *
 * The argument is that of checks/ledger.h. A write stands at its log index, and a read at the
 * earliest index that has its value and respects real time and its connection's order. The model
 * applies each request as its client sent it, not as the port encoded it.
 *
 * A local read respects its connection's order too, but real time only up to the documented bound.
 */
#include "server/kv/kv_transaction.h"
#include "tools/raftsim/checks/model_state.h"
#include "tools/raftsim/port/workload.h"

#define STALENESS_NS_MAX NS_PER_S

static const char linearizability[] = "port: linearizability";
static const char order[] = "port: connection order";

/* ---- the log ---- */

static void write_register(struct workload *workload, struct request *request)
{
    struct model_register *model = &workload->registers[request->database][request->key];
    if (model->current != NULL)
        model->current->replaced_index = request->index;
    else
        model->first = request;
    request->result = model->current;
    model->current = request;
}

static void push(struct workload *workload, struct request *request)
{
    struct model_queue *queue = &workload->queues[request->key];
    if (request->key >= QUEUE_STREAM && !queue->has_group)
        return;
    if (queue->length == 0) {
        queue->filled_ns = ports_now_ns(workload->ports);
        queue->changed_index = request->index;
    }
    *(queue->length > 0 ? &queue->tail->behind : &queue->head) = request;
    queue->tail = request;
    request->length = ++queue->length;
}

static void pop(struct workload *workload, struct request *request)
{
    struct model_queue *queue = &workload->queues[request->key];
    request->result = queue->head;
    queue->head = queue->head->behind;
    queue->length--;
    if (request->settled_ns != 0)
        jobs_check_loss(request);
}

static void reset_stream(struct workload *workload, u8 key, bool has_group, u64 index)
{
    workload->queues[key] = (struct model_queue){.changed_index = index,
                                                 .has_group = has_group,
                                                 .dropped_ns = ports_now_ns(workload->ports)};
}

static void append(struct request ***list, u64 *capacity, u32 *count, struct request *request)
{
    *list = sim_grow(*list, capacity, *count, sizeof(request));
    (*list)[(*count)++] = request;
}

static void execute(struct workload *workload, struct request *request, u64 index)
{
    enum request_kind kind = request->kind;
    request->index = index;
    request->applied_ns = ports_now_ns(workload->ports);
    if (request->topic != 0)
        append(&workload->messages, &workload->message_capacity, &workload->message_count, request);
    if (kind == REQUEST_APPEND) {
        append(&workload->feed, &workload->feed_capacity, &workload->feed_length, request);
        request->length = workload->feed_length;
    }
    if (kind == REQUEST_SET || kind == REQUEST_SWAP || kind == REQUEST_SET_THEN_FAIL)
        write_register(workload, request);
    else if (kind == REQUEST_GET)
        request->result = workload->registers[request->database][request->key].current;
    else if (kind == REQUEST_PUSH)
        push(workload, request);
    else if (kind == REQUEST_POP)
        pop(workload, request);
    else if (kind == REQUEST_RESET_STREAM || kind == REQUEST_DROP_STREAM)
        reset_stream(workload, request->key, kind == REQUEST_RESET_STREAM, index);
    for (u8 key = QUEUE_STREAM; kind == REQUEST_FLUSH_STREAMS && key < QUEUES; key++)
        reset_stream(workload, key, false, index);
}

/* The WATCH took effect after it was sent, and before the read that followed it. */
static void check_watch(const struct workload *workload, const struct request *exec)
{
    const struct request *watch = exec->watch;
    const struct request *current = workload->registers[watch->database][watch->key].current;
    if (!watch->has_succeeded || !watch->next->has_succeeded)
        return;
    if (!exec->is_aborted && watch->next->result != current)
        actor_fail(exec->actor, exec, "port: WATCH holds",
                   "a transaction ran although its watched key had changed");
    else if (exec->is_aborted && (current == NULL || current->index <= watch->floor))
        actor_fail(exec->actor, exec, "port: WATCH holds",
                   "a transaction was aborted although its watched key had not changed");
}

static void execute_transaction(struct workload *workload, struct request *exec, u64 index,
                                const u8 *command, size_t size)
{
    u32 count = 0;
    struct kv_argument part;
    if (kv_transaction_is(command, size)) {
        for (size_t at = kv_transaction_first(command, size);
             kv_transaction_next(command, size, &at, &part);)
            count++;
    }
    u32 queued = 0;
    if (exec->watch != NULL)
        check_watch(workload, exec);
    else
        exec->is_aborted = exec->guard != NULL && exec->guard->index != 0;
    for (struct request *each = exec->first; each != exec; each = each->next, queued++) {
        if (!exec->is_aborted)
            execute(workload, each, index);
    }
    if (count != queued)
        actor_fail(exec->actor, exec, "port: transactions are whole",
                   "%u of %u queued commands were logged as a transaction", count, queued);
}

static void check_order(struct request *request)
{
    struct actor *actor = request->actor;
    if (request->id < actor->effect_id)
        actor_fail(actor, request, order, "a write took effect after request %u, which followed it",
                   actor->effect_id);
    actor->effect_id = request->id;
    /* The gateway, like Redis, reads what has arrived before a reset. */
    if (request->end > actor->client.socket.read_before_reset && !actor_has_gateway(actor))
        actor_fail(actor, request, "port: nothing runs after the end",
                   "a command was executed that the port read after the connection was reset");
}

/* By a quota, a feature level or a rule. Scripts that fail on purpose have written first. */
static bool is_refusal(const struct buffer *reply)
{
    return reply->data[0] == '-' && memmem(reply->data, reply->size, "upstream", 8) == NULL;
}

void witness_port_applied(struct cluster *cluster, u64 index, const u8 *command, size_t size,
                          const struct buffer *reply)
{
    struct workload *workload = cluster->ports->workload;
    if (workload == NULL)
        return;
    if (model_quota_error(&cluster->checks.acknowledged.model).refused)
        workload->over_quota_ns = cluster->world.now_ns;
    struct request *request = request_find(workload, command, size);
    if (request == NULL ||
        (request->kind == REQUEST_POP && workload->queues[request->key].length == 0))
        return;
    if (request->exec != NULL)
        request = request->exec;
    request->is_refused = is_refusal(reply);
    if (request->is_refused)
        return;
    bool is_null = reply->data[0] == '_' || memcmp(reply->data, "*-1", 3) == 0;
    if (request->is_aborted && is_null && actor_has_gateway(request->actor))
        return; /* a lane repeats an attempt that has done nothing */
    if (request->index != 0) {
        actor_fail(request->actor, request, "port: applied once",
                   "entries %" PRIu64 " and %" PRIu64 " have the same command", request->index,
                   index);
        return;
    }
    if (request->watch != NULL)
        request->is_aborted = is_null;
    if (request->kind == REQUEST_EXEC)
        execute_transaction(workload, request, index, command, size);
    execute(workload, request, index);
    if (!request->is_aborted)
        request_check_ban(request);
    check_order(request);
    if (request->settled_ns != 0)
        witness_abandon(request);
}

/* ---- replies ---- */

static void complete(struct request *request, u64 index)
{
    struct actor *actor = request->actor;
    actor->floor = u64_max(actor->floor, index);
    actor->workload->floor = u64_max(actor->workload->floor, index);
    actor->effect_id = (u32)u64_max(actor->effect_id, request->id);
}

void witness_abandon(struct request *request)
{
    request->actor->floor = u64_max(request->actor->floor, request->index);
}

void witness_complete_write(struct request *request)
{
    const struct actor *actor = request->actor;
    if (request->index == 0)
        actor_fail(actor, request, linearizability, "a write succeeded that no server has applied");
    else if (request->index <= actor->floor)
        actor_fail(actor, request, order,
                   "an earlier command of the connection saw this write, at index %" PRIu64,
                   request->index);
    else if (request->is_overtaken)
        actor_fail(actor, request, order, "a later PUBLISH was delivered before this write");
    complete(request, request->index);
}

void witness_complete_follow(struct request *request, const struct request *entry)
{
    const struct workload *workload = request->actor->workload;
    const struct request *wanted =
        request->length < workload->feed_length ? workload->feed[request->length] : NULL;
    u64 index = u64_max(request->floor, request->actor->floor);
    if (entry != NULL ? entry != wanted : wanted != NULL && wanted->index <= index)
        actor_fail(request->actor, request, linearizability,
                   "XREAD did not return the feed's entry at position %u", request->length);
    complete(request, entry != NULL ? u64_max(index, entry->index) : index);
}

static u64 replaced_index(const struct model_register *model, const struct request *write)
{
    if (write != NULL)
        return write->replaced_index;
    return model->first != NULL ? model->first->index : 0;
}

u64 witness_replaced_index(const struct workload *workload, u8 key, const struct request *write)
{
    return replaced_index(&workload->registers[0][key], write);
}

/* The read has returned `write`, and so has missed the later writes to its register. */
static void check_local_read(const struct request *read, const struct model_register *model,
                             const struct request *write)
{
    const struct actor *actor = read->actor;
    for (const struct request *missed = model->current; missed != write; missed = missed->result) {
        if (missed->actor == actor && missed->id < read->id)
            actor_fail(actor, read, "port: local reads see own writes",
                       "a read missed request %u of its connection", missed->id);
        else if (missed->index <= actor->floor)
            actor_fail(actor, read, "port: local reads never go back",
                       "a read missed index %" PRIu64
                       ", but its connection has seen index %" PRIu64,
                       missed->index, actor->floor);
        else if (missed->applied_ns + STALENESS_NS_MAX < read->created_ns)
            actor_fail(actor, read, "port: local reads are recent",
                       "a read missed a write that was applied %" PRIu64 " ms earlier",
                       (read->created_ns - missed->applied_ns) / NS_PER_MS);
    }
}

void witness_complete_read(struct request *request, const struct request *write)
{
    const struct actor *actor = request->actor;
    const struct model_register *model =
        &actor->workload->registers[request->database][request->key];
    bool is_known = write == NULL || (write->index != 0 && write->key == request->key &&
                                      write->database == request->database &&
                                      (write == model->current || write->replaced_index != 0));
    if (!is_known) {
        actor_fail(actor, request, linearizability,
                   "a read returned the value of request %u, which never was in that key",
                   write->id);
        return;
    }
    if (request->may_be_local) {
        check_local_read(request, model, write);
        complete(request, write != NULL ? write->index : 0);
        return;
    }
    u64 replaced = replaced_index(model, write);
    u64 index = u64_max(u64_max(request->floor, actor->floor), write != NULL ? write->index : 0);
    if (replaced != 0 && index >= replaced)
        actor_fail(actor, request, actor->floor >= replaced ? order : linearizability,
                   "a read returned a value that was replaced at index %" PRIu64
                   ", but must see index %" PRIu64,
                   replaced, index);
    complete(request, index);
}
