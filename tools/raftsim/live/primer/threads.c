/* threads.c - which inputs wait for a server's flow, and the page's drawing of them. */
#include "tools/raftsim/live/primer/inside.h"

#define SHOWN_NS NS_PER_S

/* A peer has one reader, which joins the queue again only after it has released the lock. */
u64 packet_since_ns(const struct driver *driver, const struct packet *packet)
{
    const struct process_state *process = driver->nodes[packet->message.to].process;
    return u64_max(u64_max(packet->arrives_ns, process->resumed_ns),
                   process->reader_free_ns[packet->message.from]);
}

u64 call_since_ns(const struct driver *driver, const struct call *call)
{
    return u64_max(call->sent_ns + CLIENT_TRIP_NS, driver->nodes[call->to].process->resumed_ns);
}

static void insert(struct arrivals *waiters, struct arrival arrival)
{
    u32 position = waiters->count++;
    for (; position > 0 && waiters->list[position - 1].since_ns > arrival.since_ns; position--)
        waiters->list[position] = waiters->list[position - 1];
    waiters->list[position] = arrival;
}

void waiters_list(const struct driver *driver, u32 id, u64 before_ns, struct arrivals *waiters)
{
    const struct process_state *process = driver->nodes[id].process;
    bool is_busy[SERVERS_MAX + 1] = {false}; /* a reader's further messages are in its socket */
    is_busy[process->holder.from] = process->is_syncing;
    waiters->count = 0;
    for (u32 i = 0; i < driver->packet_count; i++) {
        const Message *message = &driver->packets[i]->message;
        u64 since_ns = message->to == id ? packet_since_ns(driver, driver->packets[i]) : NEVER;
        if (since_ns >= before_ns || is_busy[message->from])
            continue;
        is_busy[message->from] = true;
        insert(waiters,
               (struct arrival){primer_message_words[message->type], message->from, since_ns});
    }
    for (u32 i = 0; i < driver->call_count; i++) {
        const struct call *call = &driver->calls[i];
        if (call->to == id && call->phase == CALL_TRAVELS &&
            call_since_ns(driver, call) < before_ns)
            insert(waiters, (struct arrival){"commands", NOBODY, call_since_ns(driver, call)});
    }
}

void marks_add(struct marks *marks, const char *kind, u64 at_ns, u64 until_ns)
{
    struct mark *last = &marks->ring[(marks->count + MARKS - 1) % MARKS];
    if (marks->count > 0 && last->until_ns == NEVER)
        last->until_ns = at_ns;
    marks->ring[marks->count++ % MARKS] = (struct mark){kind, at_ns, until_ns};
}

/* ---- for the page ---- */

static void write_arrivals(const char *name, const struct arrival *list, u32 count,
                           struct trace_line *to)
{
    trace_array_begin(to, name);
    for (u32 i = 0; i < count; i++) {
        trace_object_begin(to, NULL);
        trace_string(to, "kind", list[i].kind);
        trace_u64(to, "from", list[i].from);
        trace_u64(to, "since", list[i].since_ns);
        trace_object_end(to);
    }
    trace_array_end(to);
}

static void write_queues(const struct driver *driver, u32 id, struct trace_line *to)
{
    static struct arrivals waiters; /* large */
    const struct process_state *process = driver->nodes[id].process;
    if (has_loops(driver)) {
        write_arrivals("queue", process->posted.list, process->posted.count, to);
        write_arrivals("taken", process->taken.list, process->taken.count, to);
        return;
    }
    waiters_list(driver, id, process->is_syncing ? driver->status.now_ns + 1 : 0, &waiters);
    if (process->timer_since_ns != NEVER) {
        bool is_heartbeat = process->state == LEADER &&
                            driver->nodes[id].clock_ns >= process->deadline_ms * NS_PER_MS;
        insert(&waiters, (struct arrival){is_heartbeat ? "heartbeat" : "timer", NOBODY,
                                          process->timer_since_ns});
    }
    write_arrivals("queue", waiters.list, waiters.count, to);
    write_arrivals("taken", &process->holder, process->is_syncing, to);
}

static void write_marks(const struct marks *marks, u64 now_ns, struct trace_line *to)
{
    for (u64 i = u64_max(marks->count, MARKS) - MARKS; i < marks->count; i++) {
        const struct mark *mark = &marks->ring[i % MARKS];
        u64 until_ns = u64_min(mark->until_ns, now_ns);
        if (until_ns + SHOWN_NS < now_ns)
            continue;
        trace_array_begin(to, NULL);
        trace_string(to, NULL, mark->kind);
        trace_u64(to, NULL, mark->at_ns);
        trace_u64(to, NULL, until_ns);
        trace_array_end(to);
    }
}

static void write_lanes(const struct driver *driver, struct trace_line *to)
{
    trace_u64(to, "span", SHOWN_NS);
    trace_array_begin(to, "lanes");
    for (u32 id = 1; id <= driver->count; id++) {
        trace_array_begin(to, NULL);
        write_marks(&driver->nodes[id].states, driver->status.now_ns, to);
        write_marks(&driver->nodes[id].events, driver->status.now_ns, to);
        trace_array_end(to);
    }
    trace_array_end(to);
}

static void write_clients(const struct driver *driver, struct trace_line *to)
{
    u32 sending = 0, waiting = 0, served = 0, failed = 0;
    for (u32 i = 0; i < driver->call_count; i++) {
        const struct call *call = &driver->calls[i];
        if (call->phase == CALL_TRAVELS && call->sent_ns + CLIENT_TRIP_NS > driver->status.now_ns)
            sending += call->sent_ns <= driver->status.now_ns;
        else if (call->phase != CALL_DONE)
            waiting++;
        else if (strcmp(call->kind, "ok") == 0 || strcmp(call->kind, "nil") == 0)
            served++;
        else
            failed++;
    }
    trace_u64(to, "sending", sending);
    trace_u64(to, "waiting", waiting);
    trace_u64(to, "served", served);
    trace_u64(to, "failed", failed);
}

void driver_write_threads(const struct driver *driver, server_id id, struct trace_line *to)
{
    const struct process_state *process = driver->nodes[id].process;
    trace_object_begin(to, "threads");
    trace_string(to, "state",
                 !process->is_up      ? "down"
                 : process->is_paused ? "paused"
                                      : primer_state_words[process->state]);
    trace_u64(to, "leader", driver_leader(driver));
    trace_u64(to, "syncTime", driver->nodes[id].sync_ns);
    trace_u64(to, "syncs", process->sync_count);
    if (process->is_syncing) {
        trace_u64(to, "began", process->sync_began_ns);
        trace_u64(to, "ends", process->sync_ends_ns);
        trace_u64(to, "records", process->sync_records);
    }
    write_queues(driver, id, to);
    write_lanes(driver, to);
    write_clients(driver, to);
    trace_object_end(to);
}
