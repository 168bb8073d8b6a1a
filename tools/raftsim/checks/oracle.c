/* oracle.c - see oracle.h. */
#include "tools/raftsim/checks/oracle.h"

#include "server/kv/eviction/kv_eviction_entry.h"
#include "server/kv/kv_store.h"
#include "tools/raftsim/checks/checks_see.h"
#include "tools/raftsim/checks/model_state.h"
#include "tools/raftsim/checks/overdue.h"

static const struct {
    const char *property;
    const char *text;
} violations[] = {
    [LEDGER_WRONG_REPLY] = {"linearizability", "got a reply that no execution explains"},
    [LEDGER_EXECUTED_TWICE] = {"applied once", "was executed twice"},
    [LEDGER_REJECTED_AND_EXECUTED] = {"definite errors", "was both rejected and executed"},
    [LEDGER_REAL_TIME_ORDER] = {"linearizability", "had completed before it arrived"},
    [LEDGER_CONNECTION_ORDER] = {"connection order", "precedes it on the same connection"},
};

enum { DESCRIPTION_SIZE = 160 };

static const char *describe(const struct ledger *ledger, u32 id, char text[DESCRIPTION_SIZE])
{
    const struct ledger_operation *operation = &ledger->operations[id];
    (void)snprintf(text, DESCRIPTION_SIZE, "%s %u (client %s, server %u, " U64 ".%06" PRIu64 " s)",
                   operation->writes ? "write" : "read", id, operation->client, operation->server,
                   operation->invoked_ns / NS_PER_S, operation->invoked_ns % NS_PER_S / NS_PER_US);
    return text;
}

static void report(struct sim_server *server, enum ledger_verdict verdict, u32 id,
                   const char *reply)
{
    if (verdict == LEDGER_VALID)
        return;
    const struct ledger *ledger = &server->cluster->checks.oracle.ledger;
    char text[DESCRIPTION_SIZE];
    cluster_fail(server->cluster, violations[verdict].property,
                 cluster_set_of(server->id) | cluster_set_of(ledger->operations[id].server),
                 "%s %s%s%s", describe(ledger, id, text), violations[verdict].text,
                 reply[0] != '\0' ? ": " : "", reply);
}

/* Returns 0 for a command that no simulated client sent, such as a checker's own read. */
static u32 operation_of(const struct oracle *oracle, const u8 *command, size_t size)
{
    if (kv_eviction_is(command, size) || kv_lane_envelope_size(command, size) > 0)
        return 0;
    u32 id = size >= KV_ENCODING_HEADER_SIZE ? load_u32(command + 4) - ORACLE_LIMIT_BASE : 0;
    return id <= oracle->ledger.count ? id : 0;
}

static struct model_answer replay(const struct oracle *oracle, const struct oracle_entry *entry,
                                  struct model *model)
{
    model->quota = entry->quota;
    if (model->quota_index != entry->quota_index)
        model_settle_eviction(model);
    model->quota_index = entry->quota_index;
    model->port_bytes = entry->port_bytes;
    model_pass_time(model, &entry->context, entry->size == 0);
    if (entry->size == 0)
        return (struct model_answer){0};
    if (entry->is_over_budget)
        return model_error("ERR");
    return model_apply(model, oracle->commands + entry->offset, entry->size);
}

struct model_answer oracle_apply(struct sim_server *server, const struct machine_context *context,
                                 const u8 *command, size_t size)
{
    struct oracle *oracle = &server->cluster->checks.oracle;
    struct model *model = &server->cluster->checks.acknowledged.model;
    oracle->entries = sim_grow(oracle->entries, &oracle->entry_capacity, oracle->entry_count,
                               sizeof(*oracle->entries));
    struct oracle_entry *entry = &oracle->entries[oracle->entry_count++];
    *entry = (struct oracle_entry){.context = *context,
                                   .quota = oracle->quota,
                                   .quota_index = oracle->quota_index,
                                   .offset = oracle->commands_size,
                                   .size = size,
                                   .port_bytes = oracle->port_bytes,
                                   .is_over_budget = server->witness.is_over_budget};
    oracle->commands_size += size;
    oracle->commands =
        sim_grow(oracle->commands, &oracle->commands_capacity, oracle->commands_size, 1);
    if (size > 0)
        memcpy(oracle->commands + entry->offset, command, size);
    if (size > 0)
        overdue_check(server, context, model);
    struct model_answer answer = replay(oracle, entry, model);
    entry->changes = model->changes;
    u32 id = operation_of(oracle, command, size);
    if (id != 0)
        report(server, ledger_execute(&oracle->ledger, id, context->id.index, answer), id, "");
    return answer;
}

bool oracle_admits(struct sim_server *server, struct machine *machine,
                   const struct machine_context *context, const u8 *command, size_t size,
                   const struct buffer *reply)
{
    static const char property[] = "a lane's entries run once and in order";
    if (size == 0 || command[0] != KV_LANE)
        return true;
    if (kv_lane_envelope_size(command, size) == 0 || context->level < FEATURE_EVICTION) {
        cluster_fail(server->cluster, property, cluster_set_of(server->id),
                     "entry " U64 " has an envelope that is invalid at level %u", context->id.index,
                     context->level);
        return false;
    }
    struct lane_model *lanes = &server->cluster->checks.oracle.lanes;
    const struct kv_lane_entry entry = kv_lane_entry_decode(command);
    lanes->lanes_max = kv_of(machine)->lanes.count_max;
    const struct lane_outcome outcome = lane_model_apply(lanes, &entry, context->id.index, reply);
    if (!outcome.reply_agrees)
        cluster_fail(server->cluster, property, cluster_set_of(server->id),
                     "entry " U64 " (lane %016" PRIx64 ", epoch %u, position %u, offset " U64
                     ") must be %s, but server %u replies %.*s",
                     context->id.index, entry.lane, entry.epoch, entry.position, entry.offset,
                     outcome.expected, server->id, (int)u64_min(reply->size - 2, 80),
                     (const char *)reply->data);
    return outcome.verdict == LANE_EXECUTES;
}

/* Callers ask about recent indexes, so the search starts at the end. */
static u64 entries_through(const struct oracle *oracle, u64 index)
{
    u64 count = oracle->entry_count;
    while (count > 0 && oracle->entries[count - 1].context.id.index > index)
        count--;
    return count;
}

u64 oracle_changes(const struct oracle *oracle, u64 index)
{
    u64 count = entries_through(oracle, index);
    return count > 0 ? oracle->entries[count - 1].changes : 0;
}

static struct model *model_at(struct checks *checks, u64 index)
{
    struct oracle *oracle = &checks->oracle;
    u64 count = entries_through(oracle, index);
    if (count == oracle->entry_count)
        return &checks->acknowledged.model;
    if (count < oracle->past_count) {
        model_deinit(&oracle->past);
        oracle->past_count = 0;
    }
    while (oracle->past_count < count)
        (void)replay(oracle, &oracle->entries[oracle->past_count++], &oracle->past);
    return &oracle->past;
}

u32 oracle_invoke(struct cluster *cluster, struct ledger_operation *operation)
{
    for (server_id id = 1; id <= cluster->count; id++) {
        const struct sim_server *other = &cluster->servers[id];
        if (!sim_server_is_live(other) || other->stray || other->server->lead == NULL ||
            other->server->raft.current_term < operation->term)
            continue;
        operation->term = other->server->raft.current_term;
        operation->log_time_ns = leadership_time_ns(&other->server->lead->leadership);
    }
    return ledger_invoke(&cluster->checks.oracle.ledger, operation);
}

/* A read with too early a time overstates TTLs. Log times of different leaders are not comparable,
 * unless they are in one log. */
static void check_read_time(struct sim_server *server, const struct machine_context *context,
                            const struct ledger_operation *read)
{
    const struct raft *raft = &server->server->raft;
    u64 earliest_ns = log_time_at(&raft->log, context->id.index);
    if (raft->current_term == read->term &&
        log_term_at(&raft->log, context->id.index) == read->term)
        earliest_ns = u64_max(earliest_ns, read->log_time_ns);
    if (context->time_ns < earliest_ns)
        cluster_fail(server->cluster, "reads use the current log time", cluster_set_of(server->id),
                     "server %u executes a read of client %s with a log time that is " U64
                     " ns too early",
                     server->id, read->client, earliest_ns - context->time_ns);
}

void oracle_read(struct sim_server *server, const struct machine_context *context,
                 const u8 *command, size_t size, bool refused)
{
    struct checks *checks = &server->cluster->checks;
    struct ledger *ledger = &checks->oracle.ledger;
    u32 id = operation_of(&checks->oracle, command, size);
    if (id == 0)
        return;
    check_read_time(server, context, &ledger->operations[id]);
    causes_read(server, ledger->operations[id].invoked_ns);
    overdue_check(server, context, model_at(checks, context->id.index));
    struct model_answer expected =
        server->witness.is_over_budget
            ? model_error("ERR")
            : model_read(model_at(checks, context->id.index), context, command, size);
    if (refused && !expected.refused) /* the ledger would take it for a definite error */
        report(server, LEDGER_WRONG_REPLY, id, "an error from the state machine");
    report(server, ledger_execute(ledger, id, context->id.index, expected), id, "");
}

void oracle_over_budget(struct sim_server *server, const struct machine_context *context,
                        const u8 *command, size_t size)
{
    struct oracle *oracle = &server->cluster->checks.oracle;
    u32 id = operation_of(oracle, command, size);
    if (id != 0 && !oracle->ledger.operations[id].writes)
        (void)ledger_execute(&oracle->ledger, id, context->id.index, model_error("ERR"));
}

void oracle_reply(struct sim_server *server, u32 id, const struct model_answer *reply,
                  const char *text)
{
    struct ledger *ledger = &server->cluster->checks.oracle.ledger;
    report(server, ledger_reply(ledger, id, reply), id, text);
    if (ledger->operations[id].outcome != LEDGER_COMPLETED)
        healthy_error(server->cluster, &ledger->operations[id], text);
}

void oracle_rewind(struct cluster *cluster, u64 entry_count, const struct quota *quota)
{
    struct oracle *oracle = &cluster->checks.oracle;
    struct model *model = &cluster->checks.acknowledged.model;
    model_deinit(model);
    model_deinit(&oracle->past);
    oracle->past_count = 0;
    oracle->entry_count = entry_count;
    oracle->quota = *quota;
    lane_model_rewind(&oracle->lanes,
                      entry_count > 0 ? oracle->entries[entry_count - 1].context.id.index : 0);
    for (u64 i = 0; i < entry_count; i++)
        (void)replay(oracle, &oracle->entries[i], model);
}

const char *oracle_verify(struct oracle *oracle, struct buffer *why)
{
    struct ledger *ledger = &oracle->ledger;
    u32 earlier = 0;
    u32 later = 0;
    enum ledger_verdict verdict = ledger_verify(ledger, &earlier, &later);
    if (verdict == LEDGER_VALID)
        return NULL;
    char texts[2][DESCRIPTION_SIZE];
    buffer_append_format(why, "%s took effect at index " U64 ", but %s at index " U64 " %s\n",
                         describe(ledger, later, texts[0]), ledger->operations[later].index,
                         describe(ledger, earlier, texts[1]), ledger->operations[earlier].index,
                         violations[verdict].text);
    return violations[verdict].property;
}

void oracle_deinit(struct oracle *oracle)
{
    lane_model_deinit(&oracle->lanes);
    ledger_deinit(&oracle->ledger);
    model_deinit(&oracle->past);
    sim_free(oracle->entries);
    sim_free(oracle->commands);
}
