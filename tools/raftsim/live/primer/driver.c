/* driver.c - see driver.h.
 *
 * This file starts and stops the servers, and chooses each next event. */
#include <stdarg.h>
#include <stdlib.h>

#include "tools/raftsim/live/primer/inside.h"

const char *const primer_state_words[] = {"follower", "candidate", "leader"};

void driver_fail(struct driver *driver, const char *property, const char *format, ...)
{
    struct cluster_failure *failure = &driver->status.failure;
    if (failure->property != NULL)
        return;
    failure->property = property;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(failure->text, sizeof(failure->text), format, arguments);
    va_end(arguments);
    view_tell(driver, "Failed", 0, "%s", failure->text);
}

/* ---- processes ---- */

/* Resumes the server with a message, a command, or neither. */
static void wake(struct driver *driver, u32 id, const Message *message, struct call *call)
{
    struct process_state *process = driver->nodes[id].process;
    u64 now_ns = driver->status.now_ns;
    process->message = message;
    process->call = call;
    if (message != NULL || call != NULL)
        *(has_loops(driver) ? &process->posting : &process->holder) =
            message != NULL
                ? (struct arrival){primer_message_words[message->type], message->from, now_ns}
                : (struct arrival){"commands", NOBODY, now_ns};
    if (!process->is_syncing)
        view_begin_turn(process, message, call != NULL, now_ns);
    environment_run(driver, process);
    view_end_turn(process);
    /* The handler's timer may take the lock only to find that its deadline has moved. */
    const struct primer_turn *turn = turn_of(process);
    if (!has_loops(driver) && process->sync_ends_ns != 0 && !process->is_syncing &&
        turn->input == NULL && turn->at_ns == now_ns && !turn->has_output && !turn->has_skipped)
        process->turn_count--;
}

void driver_halt(struct driver *driver, u32 id)
{
    struct node *node = &driver->nodes[id];
    struct process_state *process = node->process;
    u64 now_ns = driver->status.now_ns;
    if (process == NULL || !process->is_up)
        return;
    process->is_up = process->is_paused = process->is_syncing = false;
    process->posted.count = process->taken.count = 0;
    process->timer_since_ns = NEVER;
    marks_add(&node->states, "down", now_ns, NEVER);
    fiber_deinit(&process->fiber, &driver->pool);
    for (u32 i = 0; i < MAILS_MAX; i++)
        free(process->mails[i]);
    for (u32 i = 0; i < driver->call_count; i++) {
        struct call *call = &driver->calls[i];
        if (call->to != id)
            continue;
        if (call->phase == CALL_TRAVELS && call->sent_ns + CLIENT_TRIP_NS < now_ns)
            call->phase = CALL_WAITS; /* it had arrived, and was waiting for the flow */
        call_reply(driver, call, "unknown", "connection lost");
    }
}

void driver_boot(struct driver *driver, u32 id)
{
    struct node *node = &driver->nodes[id];
    driver_halt(driver, id);
    free(node->process);
    struct process_state *process = node->process = calloc(1, sizeof(*process));
    ASSERT(process != NULL);
    process->server = (struct server){.id = id,
                                      .count = driver->count,
                                      .flow = has_loops(driver) ? &per_state_flow : &dispatch_flow,
                                      .storage = node->disk};
    process->server.storage.log =
        memcpy(process->log, node->disk_log, (node->disk.last_index + 1) * sizeof(Entry));
    size_t used = 0; /* between turns, the variables have their initial values */
    for (const struct primer_static *each = primer_statics; each->address != NULL; each++) {
        ASSERT(used + each->size <= STATICS_SIZE);
        memcpy(process->statics + used, each->address, each->size);
        used += each->size;
    }
    process->is_up = true;
    process->timer_since_ns = process->deadline_ms = NEVER;
    fiber_init(&process->fiber, &driver->pool, environment_main, &process->server);
    environment_run(driver, process);
}

/* ---- events ---- */

struct packet *driver_take_packet(struct driver *driver, u32 position)
{
    struct packet *packet = driver->packets[position];
    driver->nodes[packet->message.from].routes[packet->message.to].packet_count--;
    for (driver->packet_count--; position < driver->packet_count; position++)
        driver->packets[position] = driver->packets[position + 1];
    return packet;
}

static void deliver_packet(struct driver *driver, u32 position)
{
    struct packet *packet = driver_take_packet(driver, position);
    u32 from = packet->message.from, to = packet->message.to;
    if (driver->nodes[to].process->is_up && !driver->nodes[from].routes[to].is_cut) {
        if (packet->message.type == APPEND_ENTRIES)
            marks_add(&driver->nodes[to].events, "heard", driver->status.now_ns,
                      driver->status.now_ns);
        wake(driver, to, &packet->message, NULL);
    }
    free(packet);
}

static void deliver_call(struct driver *driver, u32 position)
{
    struct call *call = &driver->calls[position];
    if (++call->phase == CALL_DONE)
        view_tell(driver, "Said", 0, "the client's reply: %s", call->client.reply);
    else if (driver->nodes[call->to].process->is_up)
        wake(driver, call->to, NULL, call);
    else
        call_reply(driver, call, "error", "connection refused");
}

/* Ends the server's sync, or its wait. */
static void deliver_timeout(struct driver *driver, u32 id)
{
    wake(driver, id, NULL, NULL);
}

struct next_event {
    u64 at_ns;
    void (*deliver)(struct driver *driver, u32 which);
    u32 which;
};

/* The input that has been ready for longest comes first. */
static void consider(struct next_event *next, struct next_event event)
{
    if (event.at_ns < next->at_ns)
        *next = event;
}

static bool is_clock_running(const struct driver *driver, const struct process_state *process)
{
    return !driver->timers_off || process->state == LEADER;
}

static bool takes_input(const struct driver *driver, u32 id)
{
    const struct process_state *process = driver->nodes[id].process;
    return !process->is_paused &&
           (!process->is_syncing || (has_loops(driver) && process->posted.count < MAILBOX_MAX));
}

/* When the server's wait ends or has ended, if nothing happens before; otherwise NEVER. */
static u64 timer_due_ns(const struct driver *driver, u32 id)
{
    const struct process_state *process = driver->nodes[id].process;
    if (process->timer_since_ns != NEVER)
        return u64_max(process->timer_since_ns, process->resumed_ns);
    if (!process->is_up || process->deadline_ms == NEVER)
        return NEVER;
    u64 clock_ns = driver->nodes[id].clock_ns;
    u64 left_ns = u64_max(process->deadline_ms * NS_PER_MS, clock_ns) - clock_ns;
    return left_ns == 0 || is_clock_running(driver, process) ? driver->status.now_ns + left_ns
                                                             : NEVER;
}

static struct next_event find_next_event(const struct driver *driver)
{
    struct next_event next = {.at_ns = NEVER};
    for (u32 i = 0; i < driver->packet_count; i++) {
        const struct packet *packet = driver->packets[i];
        if (takes_input(driver, packet->message.to))
            consider(&next,
                     (struct next_event){packet_since_ns(driver, packet), deliver_packet, i});
    }
    for (u32 i = 0; i < driver->call_count; i++) {
        const struct call *call = &driver->calls[i];
        if (call->phase == CALL_RETURNS)
            consider(&next,
                     (struct next_event){call->replied_ns + CLIENT_TRIP_NS, deliver_call, i});
        else if (call->phase == CALL_TRAVELS && takes_input(driver, call->to))
            consider(&next, (struct next_event){call_since_ns(driver, call), deliver_call, i});
    }
    for (u32 id = 1; id <= driver->count; id++) {
        const struct process_state *process = driver->nodes[id].process;
        u64 at_ns = process->is_syncing ? process->sync_ends_ns : timer_due_ns(driver, id);
        if (!process->is_paused)
            consider(&next, (struct next_event){at_ns, deliver_timeout, id});
    }
    return next;
}

bool driver_step(struct driver *driver, u64 limit_ns)
{
    u64 before_ns = driver->status.now_ns;
    if (driver->status.failure.property != NULL)
        return false;
    struct next_event next = find_next_event(driver);
    u64 now_ns = u64_max(before_ns, u64_min(next.at_ns, limit_ns));
    for (u32 id = 1; id <= driver->count; id++) {
        struct process_state *process = driver->nodes[id].process;
        if (process->is_syncing && timer_due_ns(driver, id) <= now_ns)
            process->timer_since_ns = timer_due_ns(driver, id);
        if (is_clock_running(driver, process))
            driver->nodes[id].clock_ns += now_ns - before_ns;
    }
    driver->status.now_ns = now_ns;
    if (next.deliver == NULL || next.at_ns > now_ns)
        return false;
    driver->status.steps++;
    next.deliver(driver, next.which);
    return true;
}
