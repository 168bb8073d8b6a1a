/* ledger.c - see ledger.h. */
#include "tools/raftsim/checks/ledger.h"

#include "tools/raftsim/world/world.h"

u32 ledger_invoke(struct ledger *ledger, const struct ledger_operation *operation)
{
    u32 id = ++ledger->count;
    ledger->operations = sim_grow(ledger->operations, &ledger->capacity, id, sizeof(*operation));
    ledger->operations[id] = *operation;
    ledger->operations[id].completed_before = ledger->completed_count;
    ledger->connection_max = u64_max(ledger->connection_max, operation->connection);
    return id;
}

enum ledger_verdict ledger_execute(struct ledger *ledger, u32 id, u64 index,
                                   struct model_answer expected)
{
    struct ledger_operation *operation = &ledger->operations[id];
    if (!operation->writes && operation->outcome != LEDGER_PENDING)
        return LEDGER_VALID; /* a late retry cannot explain the reply */
    if (operation->writes && operation->execution != 0)
        return LEDGER_EXECUTED_TWICE;
    u32 number = ++ledger->execution_count;
    ledger->executions = sim_grow(ledger->executions, &ledger->execution_capacity, number,
                                  sizeof(*ledger->executions));
    ledger->executions[number] = (struct ledger_execution){index, expected, operation->execution};
    operation->execution = number;
    return operation->outcome == LEDGER_REJECTED ? LEDGER_REJECTED_AND_EXECUTED : LEDGER_VALID;
}

/* Among the executions that explain the reply: the lowest index from `floor` on, or else the
 * highest. Returns 0 if none explains it. */
static u64 best_index(const struct ledger *ledger, const struct ledger_operation *operation,
                      u64 floor)
{
    u64 lowest = UINT64_MAX;
    u64 highest = 0;
    for (u32 at = operation->execution; at != 0; at = ledger->executions[at].previous) {
        const struct ledger_execution *execution = &ledger->executions[at];
        if (execution->expected.refused != operation->reply.refused ||
            execution->expected.number != operation->reply.number)
            continue;
        highest = u64_max(highest, execution->index);
        if (execution->index >= floor)
            lowest = u64_min(lowest, execution->index);
    }
    return u64_min(lowest, highest);
}

enum ledger_verdict ledger_reply(struct ledger *ledger, u32 id, const struct model_answer *reply)
{
    struct ledger_operation *operation = &ledger->operations[id];
    operation->outcome = LEDGER_UNKNOWN;
    if (reply == NULL)
        return LEDGER_VALID;
    operation->reply = *reply;
    if (best_index(ledger, operation, 0) != 0) {
        operation->outcome = LEDGER_COMPLETED;
        ledger->completed = sim_grow(ledger->completed, &ledger->completed_capacity,
                                     ledger->completed_count, sizeof(*ledger->completed));
        ledger->completed[ledger->completed_count++] = id;
        return LEDGER_VALID;
    }
    if (!reply->refused)
        return LEDGER_WRONG_REPLY;
    operation->outcome = LEDGER_REJECTED;
    return operation->writes && operation->execution != 0 ? LEDGER_REJECTED_AND_EXECUTED
                                                          : LEDGER_VALID;
}

/* Slot 0 of the operations is all zeros, so ID 0 precedes everything. */
static u32 later_of(const struct ledger *ledger, u32 a, u32 b)
{
    return ledger->operations[b].index > ledger->operations[a].index ? b : a;
}

/* Chooses the operation's index. `newest` is the last in the order among the operations that
 * completed before this one was invoked; `previous` is the last of its connection that took effect,
 * even if its client never learned that. */
static enum ledger_verdict place(struct ledger *ledger, u32 id, u32 newest, u32 *previous,
                                 u32 *earlier)
{
    struct ledger_operation *operation = &ledger->operations[id];
    bool completed = operation->outcome == LEDGER_COMPLETED;
    if (!completed && (!operation->writes || operation->execution == 0))
        return LEDGER_VALID;
    *earlier = later_of(ledger, newest, *previous);
    u64 floor = ledger->operations[*earlier].index + operation->writes;
    operation->index = operation->writes ? ledger->executions[operation->execution].index
                                         : best_index(ledger, operation, floor);
    if (operation->index < floor)
        return *earlier == newest ? LEDGER_REAL_TIME_ORDER : LEDGER_CONNECTION_ORDER;
    *previous = id;
    return LEDGER_VALID;
}

enum ledger_verdict ledger_verify(struct ledger *ledger, u32 *earlier, u32 *later)
{
    u32 *connections = sim_alloc_zero(ledger->connection_max + 1, sizeof(*connections));
    enum ledger_verdict verdict = LEDGER_VALID;
    u32 newest = 0;
    u32 seen = 0;
    for (u32 id = 1; id <= ledger->count && verdict == LEDGER_VALID; id++) {
        const struct ledger_operation *operation = &ledger->operations[id];
        while (seen < operation->completed_before)
            newest = later_of(ledger, newest, ledger->completed[seen++]);
        *later = id;
        verdict = place(ledger, id, newest, &connections[operation->connection], earlier);
    }
    sim_free(connections);
    return verdict;
}

void ledger_deinit(struct ledger *ledger)
{
    sim_free(ledger->operations);
    sim_free(ledger->executions);
    sim_free(ledger->completed);
    *ledger = (struct ledger){0};
}
