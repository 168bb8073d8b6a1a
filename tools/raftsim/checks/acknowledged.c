/* acknowledged.c - see acknowledged.h. */
#include "tools/raftsim/checks/acknowledged.h"

#include <string.h>

#include "common/crc32c.h"
#include "server/kv/eviction/kv_eviction_entry.h"
#include "server/kv/kv.h"
#include "server/kv/kv_clock.h"
#include "server/rules/membership/lineage.h"
#include "tools/raftsim/checks/checks_see.h"
#include "tools/raftsim/checks/dates.h"
#include "tools/raftsim/checks/tiny_budgets.h"

static const char lost[] = "no acknowledged write is lost";

/* ---- what clients have sent ---- */

u32 acknowledged_crc(const struct cluster *cluster, const u8 *command, size_t size)
{
    if (cluster->config.guest != NULL || kv_clock_get(command, size) == 0)
        return crc32c(0, command, size);
    u8 *copy = memcpy(sim_alloc(size), command, size);
    kv_clock_set(copy, size, 0);
    u32 crc = crc32c(0, copy, size);
    sim_free(copy);
    return crc;
}

static struct sent_command *sent_slot(struct sent_command *table, u32 capacity, u32 crc)
{
    u32 at = crc & (capacity - 1);
    while (table[at].sent != 0 && table[at].crc != crc)
        at = (at + 1) & (capacity - 1);
    return &table[at];
}

u32 acknowledged_sent(struct cluster *cluster, const struct command *command, u64 connection,
                      u64 number)
{
    struct acknowledged *self = &cluster->checks.acknowledged;
    if (self->sent_count * 2 >= self->sent_capacity) {
        u32 capacity = self->sent_capacity == 0 ? 1024 : self->sent_capacity * 2;
        struct sent_command *table = sim_alloc_zero(capacity, sizeof(*table));
        for (u32 i = 0; i < self->sent_capacity; i++) {
            if (self->sent[i].sent != 0)
                *sent_slot(table, capacity, self->sent[i].crc) = self->sent[i];
        }
        sim_free(self->sent);
        self->sent = table;
        self->sent_capacity = capacity;
    }
    u32 crc = acknowledged_crc(cluster, command->body.data, command->body.size);
    struct sent_command *sent = sent_slot(self->sent, self->sent_capacity, crc);
    self->sent_count += sent->sent == 0;
    sent->crc = crc;
    sent->sent++;
    sent->connection = connection;
    sent->number = number;
    return crc;
}

/* The writes of one connection take effect in the order in which they were sent. Which connection's
 * a command is can be told when its bytes were sent only once. */
static void in_sending_order(const struct sim_server *server, u64 index,
                             const struct sent_command *sent)
{
    struct acknowledged *self = &server->cluster->checks.acknowledged;
    if (sent->sent != 1)
        return;
    self->connections = sim_grow(self->connections, &self->connection_capacity, sent->connection,
                                 sizeof(*self->connections));
    struct applied_connection *connection = &self->connections[sent->connection];
    if (sent->number < connection->number)
        cluster_fail(server->cluster, "a connection's writes in order", cluster_set_of(server->id),
                     "server %u applies entry " U64 ", which is command " U64
                     " of its client; command " U64
                     ", sent after it on the same connection, was applied earlier, as entry " U64,
                     server->id, index, sent->number, connection->number, connection->index);
    if (sent->overtaken != 0)
        cluster_fail(server->cluster, "a connection's writes in order", cluster_set_of(server->id),
                     "server %u applies entry " U64 ", which is command " U64
                     " of its client; command " U64
                     ", a read sent after it on the same connection, completed earlier",
                     server->id, index, sent->number, sent->overtaken);
    *connection = (struct applied_connection){sent->number, index};
}

void acknowledged_overtaken(struct cluster *cluster, const struct flight *write, u64 read)
{
    struct acknowledged *self = &cluster->checks.acknowledged;
    if (self->sent_capacity == 0)
        return;
    struct sent_command *sent =
        sent_slot(self->sent, self->sent_capacity, write->request->body_crc);
    if (sent->sent == 1 && sent->applied == 0 && sent->number == write->serial)
        sent->overtaken = read;
}

/* An entry of its own for each command that was sent, at most. */
static void note_applied(const struct sim_server *server, u64 index, u32 crc)
{
    static const struct sent_command none;
    const struct acknowledged *self = &server->cluster->checks.acknowledged;
    struct sent_command *sent =
        self->sent_capacity > 0 ? sent_slot(self->sent, self->sent_capacity, crc) : NULL;
    const struct sent_command *found = sent != NULL ? sent : &none;
    if (found->applied < found->sent) {
        sent->applied++;
        in_sending_order(server, index, sent);
        return;
    }
    cluster_fail(server->cluster, "applied once", cluster_set_of(server->id),
                 "server %u applies entry " U64
                 ": the same command was applied %u times before, and sent by clients %u times",
                 server->id, index, found->applied, found->sent);
}

/* ---- the line of what was applied ---- */

static struct applied_entry *line_at(struct acknowledged *acknowledged, u64 index)
{
    index = checks_slot(CONTAINER_OF(acknowledged, struct checks, acknowledged), index);
    acknowledged->line =
        sim_grow(acknowledged->line, &acknowledged->capacity, index, sizeof(*acknowledged->line));
    return &acknowledged->line[index];
}

static bool came_through_port(const struct cluster *cluster, const u8 *command, size_t size)
{
    const struct acknowledged *self = &cluster->checks.acknowledged;
    if (cluster->ports == NULL || self->sent_capacity == 0)
        return false;
    const struct sent_command *sent =
        sent_slot(self->sent, self->sent_capacity, acknowledged_crc(cluster, command, size));
    return sent->sent > 0 && sent->connection == ACKNOWLEDGED_PORT;
}

/* The first machine to be given this entry. */
static void extend(struct sim_server *server, const struct machine_context *context,
                   const u8 *command, size_t size)
{
    struct cluster *cluster = server->cluster;
    struct acknowledged *acknowledged = &cluster->checks.acknowledged;
    struct entry_id id = context->id;
    struct model_answer answer = {0};
    acknowledged->passed = u64_max(acknowledged->passed, id.index);
    if (cluster->config.guest != NULL)
        answer.number = guest_witness(cluster, context, command, size, &answer.refused);
    else if (came_through_port(cluster, command, size))
        (void)oracle_apply(server, context, NULL, 0); /* apply_for_port passes the command on */
    else
        answer = oracle_apply(server, context, command, size);
    if (cluster->config.guest == NULL)
        checks_stamp(server, context, kv_clock_get(command, size));
    *line_at(acknowledged, id.index) =
        (struct applied_entry){.term = id.term,
                               .previous = acknowledged->last,
                               .answer = answer.number,
                               .refused = answer.refused,
                               .crc = acknowledged_crc(cluster, command, size)};
    acknowledged->last = id.index;
}

/* If a server has applied a log entry at a given index to its state machine, no other server will
 * ever apply a different log entry for the same index (§5.4.3): seen at the machine's door. */
static void compare(const struct sim_server *server, const struct applied_entry *first,
                    struct entry_id id, const u8 *command, size_t size)
{
    if (first->term == id.term && first->crc == acknowledged_crc(server->cluster, command, size))
        return;
    cluster_fail(server->cluster, first->claimed ? lost : "state machine safety",
                 cluster_set_of(server->id),
                 "server %u applies entry " U64 " of term " U64
                 ", where another has applied %s of term " U64 "%s",
                 server->id, id.index, id.term,
                 first->term == 0 ? "no entry, or a non-command entry," : "one", first->term,
                 first->claimed ? ", which was acknowledged to its client" : "");
}

static void see(struct sim_server *server, const struct machine *machine,
                const struct machine_context *context, const u8 *command, size_t size)
{
    struct entry_id id = context->id;
    struct acknowledged *acknowledged = &server->cluster->checks.acknowledged;
    struct witness *witness = &server->witness;
    /* A backup may be from before an earlier recovery, which has cleared the line. */
    if (server->cluster->failed ||
        (server->recovery == CLUSTER_RESTORE && id.index <= server->cluster->checks.base))
        return;
    if (id.index > acknowledged->last) {
        extend(server, context, command, size);
        if (server->cluster->config.guest != NULL || !kv_eviction_is(command, size))
            note_applied(server, id.index, line_at(acknowledged, id.index)->crc);
    } else {
        compare(server, line_at(acknowledged, id.index), id, command, size);
    }
    /* One that came in a snapshot has taken the place of the one before. */
    witness->known = witness->known && witness->machine == machine;
    witness->machine = machine;
    u64 previous = line_at(acknowledged, id.index)->previous;
    if (witness->known && witness->last != previous)
        cluster_fail(server->cluster, "applied in order", cluster_set_of(server->id),
                     "server %u applies entry " U64 " after entry " U64
                     ", and the command before it is entry " U64,
                     server->id, id.index, witness->last, previous);
    witness->last = id.index;
    witness->known = true;
}

/* ---- the machines' doors ---- */

static struct sim_server *server_of(const struct machine *machine)
{
    struct machine_ops *ops = (struct machine_ops *)(uintptr_t)machine->ops;
    struct witness *witness = CONTAINER_OF(ops, struct witness, ops);
    return CONTAINER_OF(witness, struct sim_server, witness);
}

static bool has_tiny_budget(const struct sim_server *server, const u8 *command, size_t size)
{
    return server->cluster->config.guest == NULL && tiny_budget_is_carried(command, size);
}

/* A command with a tiny budget must be the latest that the machine has applied. */
static void see_applied(struct sim_server *server, struct machine *machine,
                        const struct machine_context *context, const u8 *command, size_t size)
{
    server->witness.is_over_budget =
        has_tiny_budget(server, command, size) && tiny_budget_was_exceeded(machine);
    see(server, machine, context, command, size);
    if (server->witness.is_over_budget)
        oracle_over_budget(server, context, command, size);
    server->witness.is_over_budget = false;
}

/* The model lacks the keys of the port's clients, but they count against the quota. */
static void measure_port_keys(struct sim_server *server, const struct machine *machine)
{
    struct checks *checks = &server->cluster->checks;
    if (server->cluster->ports != NULL)
        checks->oracle.port_bytes = server->witness.inner->usage(machine).used_bytes -
                                    checks->acknowledged.model.used_bytes;
}

static bool is_new_from_port(const struct sim_server *server, const struct machine_context *context,
                             const u8 *command, size_t size)
{
    return context->id.index > server->cluster->checks.acknowledged.last &&
           came_through_port(server->cluster, command, size);
}

/* The port's witness needs the reply, whether a client waits for it here or not. */
static void apply_for_port(struct machine *machine, const struct machine_context *context,
                           const u8 *command, size_t size, struct buffer *answer)
{
    struct sim_server *server = server_of(machine);
    struct cluster *cluster = server->cluster;
    struct buffer reply;
    buffer_init(&reply);
    server->witness.inner->apply(machine, context, command, size, &reply);
    if (answer != NULL)
        buffer_append(answer, reply.data, reply.size);
    see(server, machine, context, command, size);
    if (cluster->checks.acknowledged.last == context->id.index) {
        measure_port_keys(server, machine);
        const struct kv_argument bare = kv_unwrap(command, size);
        if (oracle_admits(server, machine, context, command, size, &reply))
            cluster->config.port->applied(cluster, context->id.index, bare.data, bare.size, &reply);
    }
    buffer_deinit(&reply);
}

static void witness_apply(struct machine *machine, const struct machine_context *context,
                          const u8 *command, size_t size, struct buffer *answer)
{
    struct sim_server *server = server_of(machine);
    long_command_apply(server, context);
    if (is_new_from_port(server, context, command, size)) {
        apply_for_port(machine, context, command, size, answer);
        return;
    }
    if (has_tiny_budget(server, command, size)) {
        server->witness.inner->apply(machine, context, command, size, answer);
        see_applied(server, machine, context, command, size);
        return;
    }
    see(server, machine, context, command, size);
    if (server->cluster->config.guest == NULL) {
        server->witness.inner->apply(machine, context, command, size, answer);
        return;
    }
    struct buffer given; /* whether anybody waits for it or not */
    buffer_init(&given);
    server->witness.inner->apply(machine, context, command, size, &given);
    if (machine->refusal == NULL)
        guest_answered(server, context, command, size, &given);
    if (answer != NULL && machine->refusal == NULL)
        buffer_append(answer, given.data, given.size);
    buffer_deinit(&given);
}

static void witness_read(struct machine *machine, const struct machine_context *context,
                         const u8 *question, size_t size, struct buffer *answer)
{
    struct sim_server *server = server_of(machine);
    long_command_read(server, context);
    server->witness.inner->read(machine, context, question, size, answer);
    server->witness.is_over_budget =
        has_tiny_budget(server, question, size) && tiny_budget_was_exceeded(machine);
    if (server->cluster->config.guest != NULL)
        guest_read_note(server->cluster, context, question, size, answer);
    else if (!server->cluster->failed)
        oracle_read(server, context, question, size, answer->size > 0 && answer->data[0] == '-');
    server->witness.is_over_budget = false;
}

static void witness_set_version(struct machine *machine, u64 index, u32 version)
{
    struct sim_server *server = server_of(machine);
    if (!server->stray)
        guest_witness_version(server->cluster, index, version);
    server->witness.inner->set_version(machine, index, version);
}

static void witness_snapshot_begin(struct machine *machine)
{
    struct sim_server *server = server_of(machine);
    guest_state_taken(server->cluster, machine);
    server->witness.inner->snapshot_begin(machine);
}

static u32 witness_apply_batch(struct machine *machine, struct machine_command *commands, u32 count,
                               u64 work_max, struct buffer *answers)
{
    struct sim_server *server = server_of(machine);
    for (u32 i = 0; i < count; i++) {
        if (long_command_is_entry(server, &commands[i].context))
            count = i > 0 ? i : 1; /* it is a batch of its own */
    }
    long_command_apply(server, &commands[0].context);
    u32 done = 0;
    do { /* a batch ends after a tiny budget, but one without a work limit must be applied whole */
        struct machine_command *first = &commands[done];
        if (is_new_from_port(server, &first->context, first->data, first->size)) {
            apply_for_port(machine, &first->context, first->data, first->size,
                           first->waits ? answers : NULL);
            commands[done++].answer_end = answers->size;
            continue;
        }
        u32 end = done + 1;
        while (end < count &&
               !is_new_from_port(server, &commands[end].context, commands[end].data,
                                 commands[end].size) &&
               !has_tiny_budget(server, commands[end - 1].data, commands[end - 1].size))
            end++;
        end = done + server->witness.inner->apply_batch(machine, commands + done, end - done,
                                                        work_max, answers);
        for (; done < end; done++)
            see_applied(server, machine, &commands[done].context, commands[done].data,
                        commands[done].size);
    } while (done < count && (work_max == UINT64_MAX ||
                              is_new_from_port(server, &commands[done].context, commands[done].data,
                                               commands[done].size)));
    return done;
}

static void witness_pass_time(struct machine *machine, const struct machine_context *context)
{
    struct sim_server *server = server_of(machine);
    struct acknowledged *acknowledged = &server->cluster->checks.acknowledged;
    bool is_new = !server->cluster->failed && context->id.index > acknowledged->passed;
    if (is_new) {
        acknowledged->passed = context->id.index;
        (void)oracle_apply(server, context, NULL, 0);
        checks_date(server, context, context->date_ms * NS_PER_MS);
        checks_outage(server, machine, context);
    }
    if (server->witness.inner->pass_time != NULL)
        server->witness.inner->pass_time(machine, context);
    if (is_new)
        measure_port_keys(server, machine);
}

static void witness_set_quota(struct machine *machine, const struct machine_context *context,
                              const struct quota *quota)
{
    struct sim_server *server = server_of(machine);
    struct oracle *oracle = &server->cluster->checks.oracle;
    if (context->id.index > oracle->quota_index && !server->stray) {
        oracle->quota_index = context->id.index;
        oracle->quota = *quota;
    }
    server->witness.inner->set_quota(machine, context, quota);
}

/* From here on a machine may be used whose commands came in a snapshot. */
static bool witness_restore_end(struct machine *machine)
{
    struct sim_server *server = server_of(machine);
    server->witness.known = false;
    server->witness.restored = true;
    server->witness.restored_ns = server->cluster->world.now_ns;
    bool right = server->witness.inner->restore_end(machine);
    if (right && server->cluster->config.guest != NULL)
        guest_state_restored(server, machine);
    return right;
}

static void witness_replace(struct machine *machine, struct machine *old)
{
    struct sim_server *server = server_of(machine);
    if (server->witness.inner->replace != NULL)
        server->witness.inner->replace(machine, old);
    else
        old->ops->destroy(old);
}

static struct machine *witness_create_empty(const struct machine *machine)
{
    struct sim_server *server = server_of(machine);
    struct machine *made = server->witness.inner->create_empty(machine);
    made->ops = &server->witness.ops;
    return made;
}

/* The next command must be the one after the last that the stored state includes. */
static enum error_code witness_reopen(const struct machine *machine, struct machine **stored,
                                      struct machine_position *position, struct error *error)
{
    struct sim_server *server = server_of(machine);
    struct witness *witness = &server->witness;
    enum error_code code = witness->inner->reopen(machine, stored, position, error);
    if (*stored == NULL)
        return code;
    (*stored)->ops = &witness->ops;
    witness->machine = *stored;
    witness->last = server->guest_host.reopened_last;
    witness->known = witness->last != 0;
    return code;
}

/* Another machine may get the address of a reopened one that is not used after all. */
static void witness_destroy(struct machine *machine)
{
    struct witness *witness = &server_of(machine)->witness;
    if (witness->machine == machine)
        witness->machine = NULL;
    witness->inner->destroy(machine);
}

struct machine *acknowledged_watch(struct sim_server *server, struct machine *machine)
{
    struct witness *witness = &server->witness;
    *witness = (struct witness){.ops = *machine->ops, .inner = machine->ops, .known = true};
    witness->ops.apply = witness_apply;
    witness->ops.pass_time = witness_pass_time;
    if (machine->ops->set_quota != NULL)
        witness->ops.set_quota = witness_set_quota;
    if (machine->ops->apply_batch != NULL)
        witness->ops.apply_batch = witness_apply_batch;
    if (machine->ops->restore != NULL) {
        witness->ops.restore_end = witness_restore_end;
        witness->ops.replace = witness_replace;
        witness->ops.create_empty = witness_create_empty;
    }
    if (machine->ops->reopen != NULL) {
        witness->ops.reopen = witness_reopen;
        witness->ops.destroy = witness_destroy;
    }
    witness->ops.read = witness_read;
    if (server->cluster->config.guest != NULL)
        witness->ops.set_version = witness_set_version;
    if (server->cluster->config.guest != NULL && machine->ops->snapshot_begin != NULL)
        witness->ops.snapshot_begin = witness_snapshot_begin;
    if (server->cluster->config.plain_machine) {
        witness->ops.apply_batch = NULL;
        witness->ops.expect = NULL;
        witness->ops.hint = NULL;
        witness->ops.set_seed = NULL;
        witness->ops.items = NULL;
        witness->ops.name = NULL;
        witness->ops.tidy = NULL;
        witness->ops.work = NULL;
        witness->ops.can_grow = NULL;
        witness->ops.set_quota = NULL;
        witness->ops.usage = NULL;
    }
    machine->ops = &witness->ops;
    return machine;
}

/* ---- answers ---- */

void acknowledged_answered(struct sim_server *server, const struct flight *flight)
{
    struct cluster *cluster = server->cluster;
    struct acknowledged *acknowledged = &cluster->checks.acknowledged;
    const struct client_answer *answer = &flight->incoming;
    const struct asked *request = flight->request;
    if (cluster->config.guest != NULL && request->op == CLIENT_GET)
        guest_read_told(server, flight);
    if ((answer->kind != ANSWER_OK && answer->kind != ANSWER_NIL) ||
        request->class != COMMAND_WRITE)
        return;
    i64 number = flight->reply.number;
    for (u64 index = u64_max(flight->sent_after, cluster->checks.base) + 1;
         index <= acknowledged->last; index++) {
        struct applied_entry *entry = line_at(&cluster->checks.acknowledged, index);
        if (entry->term == 0 || entry->claimed || entry->refused ||
            entry->crc != request->body_crc || entry->answer != number)
            continue;
        entry->claimed = true;
        acknowledged->claimed_last = u64_max(acknowledged->claimed_last, index);
        acknowledged->count++;
        return;
    }
    cluster_fail(cluster, "acknowledged after it is applied", cluster_set_of(server->id),
                 "server %u replies \"%s\" to client %s, but no server applied that client's write "
                 "of \"%s\" with that reply",
                 server->id, answer->text, flight->client->name, request->key);
}

/* ---- whether it is still there ---- */

/* Whether the reply that read_item got is the item's value. */
static bool is_value(const struct buffer *answer, const struct model *model,
                     const struct model_item *item)
{
    if (item->type != KV_TYPE_STRING)
        return model_answer_of(answer->data, answer->size, false).number ==
               model_contents(model, item).number;
    if (item->value == NULL)
        return answer->size == 3 && answer->data[0] == '_';
    char head[32];
    int size = snprintf(head, sizeof(head), "$%u\r\n", item->value_size);
    return answer->size == (size_t)size + item->value_size + 2 &&
           memcmp(answer->data, head, (size_t)size) == 0 &&
           memcmp(answer->data + size, item->value, item->value_size) == 0;
}

static void read_item(const struct sim_server *server, const struct model_item *item,
                      struct buffer *command, struct buffer *answer)
{
    const struct kv_limits limits = {UINT32_MAX, UINT32_MAX, UINT32_MAX};
    static const struct {
        enum kv_command code;
        const char *words[3]; /* after the key */
    } reads[] = {[KV_TYPE_STRING] = {KV_GET, {NULL}},
                 [KV_TYPE_LIST] = {KV_LRANGE, {"0", "-1"}},
                 [KV_TYPE_HASH] = {KV_HGETALL, {NULL}},
                 [KV_TYPE_SET] = {KV_SMEMBERS, {NULL}},
                 [KV_TYPE_ZSET] = {KV_ZRANGE, {"0", "-1", "withscores"}},
                 [KV_TYPE_STREAM] = {KV_XRANGE, {"-", "+"}}};
    const char *const *words = reads[item->type].words;
    struct kv_argument arguments[4] = {{item->key, item->key_size}};
    u32 count = 1;
    for (; count < ARRAY_LENGTH(arguments) && *words != NULL; words++)
        arguments[count++] = (struct kv_argument){(const u8 *)*words, (u32)strlen(*words)};
    struct machine *machine = server->server->machine;
    buffer_clear(command);
    buffer_clear(answer);
    size_t size = kv_command_size(arguments, count);
    kv_command_encode(&limits, reads[item->type].code, arguments, count,
                      buffer_reserve(command, size));
    const struct raft *raft = &server->server->raft;
    const struct machine_context context = {.level = lineage_at(raft, raft->last_applied)->feature};
    machine->ops->read(machine, &context, command->data, size, answer);
}

/* The machine was given all that any was. */
static void keeps_values(struct cluster *cluster, const struct sim_server *server)
{
    if (server->corrupted)
        return;
    if (cluster->config.guest != NULL) {
        guest_compare(cluster, server);
        return;
    }
    const struct acknowledged *acknowledged = &cluster->checks.acknowledged;
    const struct model *model = &acknowledged->model;
    struct buffer command;
    struct buffer answer;
    /* What the machine keeps for itself meanwhile is the server's memory. */
    struct process *before = process_enter(&cluster->world, server->process);
    buffer_init(&command);
    buffer_init(&answer);
    for (u32 i = 0; i < model->capacity && !cluster->failed; i++) {
        const struct model_item absent = {model->items[i].key,
                                          .key_size = model->items[i].key_size};
        const struct model_item *item =
            model_is_due(model, &model->items[i]) ? &absent : &model->items[i];
        if (item->key == NULL)
            continue;
        read_item(server, item, &command, &answer);
        if (!is_value(&answer, model, item))
            cluster_fail(cluster, lost, cluster_set_of(server->id),
                         "server %u has applied all through entry " U64
                         ", and \"%.*s\" does not match the writes up to that entry",
                         server->id, server->server->raft.last_applied, (int)item->key_size,
                         (const char *)item->key);
    }
    u64 keys = kv_key_count(server->server->machine);
    if (keys != model->present && cluster->ports == NULL)
        cluster_fail(cluster, lost, cluster_set_of(server->id),
                     "server %u has applied all through entry " U64 " and has " U64
                     " keys, and the writes up to there make %u",
                     server->id, server->server->raft.last_applied, keys, model->present);
    buffer_deinit(&answer);
    buffer_deinit(&command);
    (void)process_enter(&cluster->world, before);
}

static void keeps_entries(struct cluster *cluster, const struct sim_server *server)
{
    const struct acknowledged *acknowledged = &cluster->checks.acknowledged;
    const struct log *log = &server->server->raft.log;
    for (u64 index = u64_max(log->base.index, cluster->checks.base) + 1;
         index <= acknowledged->claimed_last; index++) {
        const struct applied_entry *entry = line_at(&cluster->checks.acknowledged, index);
        /* A leader that was asleep may find its own term settled when a later one is long under
         * way: it knows nothing of that, and commits nothing any more. */
        if (!entry->claimed || entry->term > server->server->raft.current_term)
            continue;
        u64 term = index <= log->last_index ? log_term_at(log, index) : 0;
        bool same = term == entry->term;
        if (same && log_in_memory(log, index)) {
            struct entry held = log_entry(log, index);
            same = acknowledged_crc(cluster, held.payload, held.payload_size) == entry->crc;
        }
        if (same)
            continue;
        cluster_fail(cluster, lost, cluster_set_of(server->id),
                     "server %u, in term " U64 ", does not hold entry " U64 " of term " U64
                     ", which was acknowledged to its client (it holds one of term " U64 ")",
                     server->id, server->server->raft.current_term, index, entry->term, term);
        return;
    }
}

static void keeps(struct cluster *cluster, const struct sim_server *server)
{
    keeps_entries(cluster, server);
    /* To ask a machine takes memory of its server's. */
    if (!cluster->failed && server->shortages[RESOURCE_MEMORY].nth == 0 &&
        server->server->raft.last_applied >= cluster->checks.acknowledged.passed)
        keeps_values(cluster, server);
}

void acknowledged_leader(struct cluster *cluster, const struct sim_server *server)
{
    keeps(cluster, server);
}

void acknowledged_finish(struct cluster *cluster)
{
    const struct acknowledged *acknowledged = &cluster->checks.acknowledged;
    for (server_id id = 1; id <= cluster->count && !cluster->failed; id++) {
        const struct sim_server *server = &cluster->servers[id];
        if (sim_server_is_live(server) && server->server->raft.last_applied >= acknowledged->last)
            keeps(cluster, server);
    }
}

void acknowledged_deinit(struct cluster *cluster)
{
    sim_free(cluster->checks.acknowledged.line);
    sim_free(cluster->checks.acknowledged.sent);
    sim_free(cluster->checks.acknowledged.connections);
    model_deinit(&cluster->checks.acknowledged.model);
}
