/* dependencies.c - derives the dependencies between committed transactions from the order of each
 * key's appends, and from real time. Those that follow from others are left out. */
#include <stdlib.h>

#include "common/memory.h"
#include "tools/lib/history/analysis.h"

static void add(struct analysis *analysis, struct dependency dependency)
{
    if (dependency.from != dependency.to)
        buffer_append(&analysis->dependencies, &dependency, sizeof(dependency));
}

static struct dependency between(const struct analysis *analysis, enum dependency_kind kind,
                                 u32 from, u32 to)
{
    return (struct dependency){kind, analysis->steps[from].transaction,
                               analysis->steps[to].transaction, from, to};
}

/* One key's committed appends. Those that were not read follow the others, in an unknown order. */
struct appends {
    u32 *order;
    u32 length;
    u32 *unread; /* one for each transaction */
    u32 unread_count;
    u32 junction; /* leads to all of `unread` */
};

static void collect_appends(struct analysis *analysis, const struct list *list,
                            struct appends *appends)
{
    for (u32 i = 0; i < list->count; i++) {
        u32 at = analysis->by_key[list->first + i];
        const struct step *step = &analysis->steps[at];
        if (analysis_operation(analysis, at)->kind != OPERATION_APPEND)
            continue;
        if (step->place != NONE)
            appends->order[step->place] = at;
        else if (step->next == NONE &&
                 analysis->transactions[step->transaction].known_at != UINT64_MAX)
            appends->unread[appends->unread_count++] = at;
    }
}

static void add_writes(struct analysis *analysis, struct appends *appends)
{
    for (u32 i = 1; i < appends->length; i++)
        add(analysis, between(analysis, WRITE_WRITE, appends->order[i - 1], appends->order[i]));
    if (appends->unread_count == 0)
        return;
    appends->junction = analysis->node_count++;
    buffer_append(&analysis->unread, appends->unread, appends->unread_count * sizeof(u32));
    for (u32 i = 0; i < appends->unread_count; i++) {
        u32 at = appends->unread[i];
        if (appends->length > 0)
            add(analysis, between(analysis, WRITE_WRITE, appends->order[appends->length - 1], at));
        add(analysis, (struct dependency){READ_WRITE, appends->junction,
                                          analysis->steps[at].transaction, NONE, at});
    }
}

/* The reads of the longest version precede all unread appends. The junction would lead a reader
 * that has such an append back to itself, so it gets edges of its own. Two of them are a lost
 * update. */
static void add_last_reads(struct analysis *analysis, const struct list *list,
                           const struct appends *appends)
{
    u32 updater = NONE, update = NONE; /* the first such read, and its transaction's append */
    for (u32 i = 0, cursor = 0; i < list->count; i++) {
        u32 at = analysis->by_key[list->first + i], reader = analysis->steps[at].transaction;
        if (analysis_operation(analysis, at)->kind != OPERATION_GET ||
            analysis->steps[at].place != appends->length)
            continue;
        while (cursor + 1 < appends->unread_count &&
               analysis->steps[appends->unread[cursor]].transaction < reader)
            cursor++;
        u32 own = appends->unread[cursor];
        if (analysis->steps[own].transaction != reader) {
            add(analysis, (struct dependency){READ_WRITE, reader, appends->junction, at, NONE});
        } else if (updater == NONE) {
            updater = at;
            update = own;
            for (u32 j = 0; j < appends->unread_count; j++)
                add(analysis, between(analysis, UPDATE_WRITE, at, appends->unread[j]));
        } else if (own != update) {
            struct dependency cycle[] = {between(analysis, UPDATE_WRITE, updater, own),
                                         between(analysis, UPDATE_WRITE, at, update)};
            cycles_note(analysis, ANOMALY_LOST_UPDATE, cycle, 2);
        }
    }
}

static void add_list(struct analysis *analysis, const struct list *list)
{
    struct appends appends = {.order = memory_alloc_zero(list->count, sizeof(u32)),
                              .length = list->length,
                              .unread = memory_alloc_zero(list->count, sizeof(u32))};
    collect_appends(analysis, list, &appends);
    add_writes(analysis, &appends);
    for (u32 i = 0; i < list->count; i++) {
        u32 at = analysis->by_key[list->first + i], length = analysis->steps[at].place;
        if (analysis_operation(analysis, at)->kind != OPERATION_GET || length == NONE)
            continue;
        if (length > 0)
            add(analysis, between(analysis, WRITE_READ, appends.order[length - 1], at));
        if (length < appends.length)
            add(analysis, between(analysis, READ_WRITE, at, appends.order[length]));
    }
    if (appends.unread_count > 0)
        add_last_reads(analysis, list, &appends);
    memory_free(appends.unread);
    memory_free(appends.order);
}

struct event {
    u64 time;
    u32 transaction;
    bool is_reply;
};

/* At the same time, a request comes first: the two are concurrent. */
static int event_compare(const void *left, const void *right)
{
    const struct event *a = left, *b = right;
    return a->time != b->time ? (a->time < b->time ? -1 : 1) : a->is_reply - b->is_reply;
}

/* A chain of junctions is the time axis. A reply leads onto it, and it leads to later requests. */
static void add_real_time(struct analysis *analysis)
{
    struct event *events = memory_alloc_zero(2 * analysis->transaction_count + 1, sizeof(*events));
    u32 count = 0, now = NONE;
    for (u32 i = 0; i < analysis->transaction_count; i++) {
        const struct operation *head = analysis_head(analysis, i);
        if (analysis->transactions[i].known_at != UINT64_MAX)
            events[count++] = (struct event){head->t0, i, false};
        if (head->status == OPERATION_OK)
            events[count++] = (struct event){head->t1, i, true};
    }
    qsort(events, count, sizeof(*events), event_compare);
    for (u32 i = 0; i < count; i++) {
        if (events[i].is_reply && !events[i - 1].is_reply) {
            if (now != NONE)
                add(analysis, (struct dependency){REAL_TIME, now, now + 1, NONE, NONE});
            now = analysis->node_count++;
        }
        if (events[i].is_reply)
            add(analysis, (struct dependency){REAL_TIME, events[i].transaction, now, NONE, NONE});
        else if (now != NONE)
            add(analysis, (struct dependency){REAL_TIME, now, events[i].transaction, NONE, NONE});
    }
    memory_free(events);
}

void dependencies_infer(struct analysis *analysis)
{
    analysis->node_count = analysis->transaction_count;
    for (u32 i = 0; i < analysis->list_count; i++)
        if (!analysis->lists[i].is_broken)
            add_list(analysis, &analysis->lists[i]);
    add_real_time(analysis);
}

void dependencies_graph(const struct analysis *analysis, enum dependency_kind last, bool split,
                        struct digraph *graph)
{
    u32 count, transactions = analysis->transaction_count;
    const struct dependency *all = dependencies_in(&analysis->dependencies, &count);
    digraph_init(graph, analysis->node_count << split);
    do {
        for (u32 i = 0; split && i < transactions; i++)
            digraph_add(graph, 2 * i, (struct arc){.to = 2 * i + 1, .label = NONE});
        for (u32 i = 0; i < count; i++) {
            const struct dependency *one = &all[i];
            if (one->kind > last)
                continue;
            bool is_anti = one->kind == READ_WRITE;
            u32 from = split ? 2 * one->from + !is_anti : one->from;
            u32 to = split ? 2 * one->to + (is_anti && one->to < transactions) : one->to;
            digraph_add(graph, from,
                        (struct arc){.to = to, .label = i, .costs = one->from < transactions});
        }
    } while (digraph_needs_repeat(graph));
}
