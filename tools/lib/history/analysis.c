/* analysis.c - groups a history's operations by transaction and by key; see analysis.h. */
#include "tools/lib/history/analysis.h"

#include <stdlib.h>

#include "common/memory.h"

bool analysis_reject(struct analysis *analysis, u32 operation, const char *why)
{
    analysis->misfit = why;
    analysis->misfit_line = analysis_operation(analysis, operation)->line;
    return false;
}

void analysis_note(struct analysis *analysis, enum anomaly anomaly, struct example example)
{
    if ((analysis->anomalies & 1U << anomaly) == 0)
        analysis->examples[anomaly] = example;
    analysis->anomalies |= 1U << anomaly;
}

bool analysis_rules_out(const struct analysis *analysis, enum isolation level)
{
    for (enum anomaly anomaly = 0; anomaly < ANOMALY_COUNT; anomaly++)
        if ((analysis->anomalies & 1U << anomaly) != 0 && anomaly_level(anomaly) <= level)
            return true;
    return false;
}

/* NULL if the operation is one on a list. */
static const char *misfit_of(const struct operation *operation)
{
    const struct text *value = operation->value, *out = operation->out;
    if (operation->kind == OPERATION_GET)
        return out == NULL || (out->size > 0 && out->data[out->size - 1] == ' ')
                   ? NULL
                   : "the value that was read is not a list (in JSON lines, \"1 2 \" or null)";
    if (operation->kind != OPERATION_APPEND)
        return "the operation is neither a read nor an append";
    if (value->size < 2 || memchr(value->data, ' ', value->size) != &value->data[value->size - 1])
        return "the appended value is not one element (in JSON lines, a space ends it: \"3 \")";
    return operation->number_known ? "the append returns a length" : NULL;
}

struct member {
    u64 transaction;
    u32 operation;
};

static int member_compare(const void *left, const void *right)
{
    const struct member *a = left, *b = right;
    if (a->transaction != b->transaction)
        return a->transaction < b->transaction ? -1 : 1;
    return (a->operation > b->operation) - (a->operation < b->operation);
}

static void sort_by_transaction(struct analysis *analysis, u32 count)
{
    struct member *members = memory_alloc_zero(count + 1, sizeof(*members));
    bool is_sorted = true;
    for (u32 i = 0; i < count; i++) {
        members[i] = (struct member){analysis_operation(analysis, i)->transaction, i};
        is_sorted &= i == 0 || members[i - 1].transaction <= members[i].transaction;
    }
    if (!is_sorted)
        qsort(members, count, sizeof(*members), member_compare);
    analysis->by_transaction = memory_alloc_zero(count + 1, sizeof(u32));
    for (u32 i = 0; i < count; i++)
        analysis->by_transaction[i] = members[i].operation;
    memory_free(members);
}

static bool group_transactions(struct analysis *analysis, u32 count)
{
    const struct operation *head = NULL;
    analysis->transactions = memory_alloc_zero(count + 1, sizeof(struct transaction));
    analysis->steps = memory_alloc_zero(count + 1, sizeof(struct step));
    for (u32 i = 0; i < count; i++) {
        u32 at = analysis->by_transaction[i];
        const struct operation *operation = analysis_operation(analysis, at);
        bool is_ok = operation->status == OPERATION_OK;
        if (head == NULL || head->transaction == 0 || operation->transaction != head->transaction) {
            head = operation;
            analysis->transactions[analysis->transaction_count++] = (struct transaction){
                .first = i, .known_at = is_ok ? operation->t1 : UINT64_MAX, .witness = NONE};
        }
        if (operation->status != head->status || operation->t0 != head->t0 ||
            (is_ok && operation->t1 != head->t1))
            return analysis_reject(analysis, at,
                                   "its status or times differ from those of its transaction");
        u32 index = analysis->transaction_count - 1;
        analysis->transactions[index].count++;
        analysis->steps[at] =
            (struct step){.transaction = index, .place = NONE, .previous = NONE, .next = NONE};
    }
    return true;
}

static void group_keys(struct analysis *analysis, u32 count)
{
    u32 text_count = analysis->history->text_count;
    u32 *cursors = memory_alloc_zero(text_count + 1, sizeof(u32)); /* first, the keys' counts */
    u32 keys = 0;
    for (u32 i = 0; i < count; i++)
        keys += cursors[analysis_operation(analysis, i)->key->id]++ == 0;
    analysis->lists = memory_alloc_zero(keys + 1, sizeof(struct list));
    for (u32 id = 0, first = 0; id < text_count; id++) {
        u32 size = cursors[id];
        if (size > 0)
            analysis->lists[analysis->list_count++] =
                (struct list){.first = first, .count = size, .final = NONE};
        cursors[id] = first;
        first += size;
    }
    analysis->by_key = memory_alloc_zero(count + 1, sizeof(u32));
    for (u32 i = 0; i < count; i++) {
        u32 at = analysis->by_transaction[i];
        analysis->by_key[cursors[analysis_operation(analysis, at)->key->id]++] = at;
    }
    memory_free(cursors);
}

bool analysis_index(struct analysis *analysis)
{
    ASSERT(analysis->history->count < NONE / 8); /* nodes and edges are counted in 32 bits */
    u32 count = (u32)analysis->history->count;
    for (u32 i = 0; i < count; i++) {
        const char *why = misfit_of(analysis_operation(analysis, i));
        if (why != NULL)
            return analysis_reject(analysis, i, why);
    }
    sort_by_transaction(analysis, count);
    if (!group_transactions(analysis, count))
        return false;
    group_keys(analysis, count);
    return true;
}

void analysis_deinit(struct analysis *analysis)
{
    for (enum anomaly anomaly = 0; anomaly < ANOMALY_COUNT; anomaly++)
        buffer_deinit(&analysis->examples[anomaly].cycle);
    buffer_deinit(&analysis->unread);
    buffer_deinit(&analysis->dependencies);
    memory_free(analysis->by_key);
    memory_free(analysis->by_transaction);
    memory_free(analysis->lists);
    memory_free(analysis->transactions);
    memory_free(analysis->steps);
}
