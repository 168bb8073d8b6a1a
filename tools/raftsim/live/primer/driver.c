/* driver.c - see driver.h.
 *
 * Each flow waits only in wait_until, so a server needs one fiber and no threads: the wait delivers
 * one input, as a reader thread would. A sync takes no time. Each server has its own copy of the
 * flows' static variables, which is swapped in while it runs. */
#include <stdarg.h>
#include <stdlib.h>

#include "tools/raftsim/live/primer/inside.h"

enum { LINES_WITHOUT_WAIT_MAX = 50000 };

const char *const primer_state_words[] = {"follower", "candidate", "leader"};

static struct driver *running_driver;
static struct process_state *running;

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

/* ---- the primer's environment. These functions run on a server's fiber. ---- */

static struct node *running_node(void)
{
    return &running_driver->nodes[running->server.id];
}

static _Noreturn void stop_running(const char *property, const char *what, const char *detail)
{
    driver_fail(running_driver, property, "S%u %s%s.", running->server.id, what, detail);
    for (;;)
        fiber_switch(&running->fiber, &running_driver->fiber, false);
}

void seam_abort(const char *why)
{
    stop_running("assertion", "aborts: ", why);
}

bool seam_line(unsigned file, unsigned line)
{
    if (++running->line_count > LINES_WITHOUT_WAIT_MAX)
        stop_running("endless loop", "is in an endless loop: it never waits for mail again", "");
    bool is_struck = file == running_driver->struck_file && line == running_driver->struck_line;
    turn_of(running)->has_skipped |= is_struck;
    turn_of(running)->ran[file][line % LINES_MAX] = true;
    return !is_struck;
}

void seam_announce(enum state state)
{
    running->state = state;
    view_tell(running_driver, "Said", running->server.id, "is %s in term %u",
              primer_state_words[state], (unsigned)running->server.storage.current_term);
}

void seam_progress(const struct progress *progress)
{
    running->own = progress;
}

void seam_signal(void)
{
    running->is_signalled = true;
}

long seam_random(void)
{
    return (long)(rng_next(&running_node()->rng) >> 33);
}

void *seam_malloc(void)
{
    bool *unused = memchr(running->is_mail_used, false, MAILS_MAX);
    if (unused == NULL)
        stop_running("endless loop", "adds messages to its outbox without ever sending them", "");
    *unused = true;
    return &running->mails[unused - running->is_mail_used];
}

void seam_free(void *mail)
{
    running->is_mail_used[(struct mail *)mail - running->mails] = false;
}

uint64_t clock_ms(void)
{
    return running_node()->clock_ns / NS_PER_MS;
}

void wait_until(pthread_cond_t *condition, pthread_mutex_t *lock, uint64_t deadline_ms)
{
    (void)condition, (void)lock;
    struct server *server = &running->server;
    running->deadline_ms = deadline_ms;
    running->is_signalled = false;
    while (!running->is_signalled && clock_ms() < deadline_ms) {
        if (running->state == LEADER && running->own != NULL)
            running->progress = *running->own;
        fiber_switch(&running->fiber, &running_driver->fiber, false);
        if (running->message != NULL)
            server->flow->on_message(server, running->message);
        else if (running->call != NULL)
            server->flow->on_command(server, &running->call->client);
    }
}

void storage_set_term_and_vote(struct storage *storage, uint64_t term, uint32_t voted_for)
{
    storage->current_term = term;
    storage->voted_for = voted_for;
}

void storage_set_last_entry(struct storage *storage, uint64_t index, const Entry *entry)
{
    if (index == 0 || index > storage->last_index + 1 || index >= LOG_MAX)
        seam_abort("it tries to store an entry at an index that does not continue its log");
    storage->log[index] = *entry;
    storage->last_index = index;
    storage->written_count++;
}

void storage_sync(struct storage *storage)
{
    if (storage->synced_count < storage->written_count)
        memcpy(running_node()->disk_log, storage->log, (storage->last_index + 1) * sizeof(Entry));
    storage->synced_count = storage->written_count;
    running_node()->disk = *storage;
}

const char *driver_value(const struct process_state *process, const char *key)
{
    for (u64 index = process->server.last_applied; index > 0; index--) {
        const Command *command = &process->applied[index];
        if (command->operation == SET && strcmp(command->key, key) == 0)
            return command->value;
    }
    return NULL;
}

const char *store_apply(struct store *store, const Command *command)
{
    (void)store;
    u64 index = running->server.last_applied;
    if (index > running->server.storage.last_index) {
        running->server.last_applied--;
        seam_abort("it tries to apply an entry that is not in its log");
    }
    running->applied[index] = *command;
    view_tell(running_driver, "Said", running->server.id, "applies entry %u", (unsigned)index);
    return driver_value(running, command->key);
}

void network_send(const Message *message)
{
    struct driver *driver = running_driver;
    struct route *route = &running_node()->routes[message->to];
    struct primer_turn *turn = turn_of(running);
    turn->is_answered |= message->to == turn->from;
    turn->is_yes |= message->vote_granted || message->success;
    char words[WORDS_SIZE];
    view_words(message, words);
    for (const char *letter = words; *letter != '\0'; letter++)
        driver->status.sent_digest = 31 * driver->status.sent_digest + (u8)*letter;
    driver->status.sent_digest += driver->status.now_ns;
    driver->status.sent++;
    if (route->is_cut || message->from == NOBODY || message->to == NOBODY ||
        message->to == message->from || rng_chance(&route->rng, route->loss_ppm, 1000000))
        return;
    int copies = 1 + rng_chance(&route->rng, route->duplicate_ppm, 1000000);
    for (; copies > 0 && driver->packet_count < PACKETS_MAX; copies--) {
        u64 now_ns = driver->status.now_ns;
        u64 latency_ns = rng_range(&route->rng, route->latency.min_ns, route->latency.max_ns);
        route->last_arrival_ns = u64_max(route->last_arrival_ns, now_ns + latency_ns);
        struct packet *packet = driver->packets[driver->packet_count++] = malloc(sizeof(*packet));
        ASSERT(packet != NULL);
        *packet = (struct packet){driver->status.sent, now_ns, route->last_arrival_ns, *message};
    }
}

static void reply(struct driver *driver, struct call *call, const char *kind, const char *text)
{
    if (call->phase != CALL_WAITS)
        return;
    call->phase = CALL_RETURNS;
    call->replied_ns = driver->status.now_ns;
    call->kind = kind;
    (void)snprintf(call->client.reply, sizeof(call->client.reply), "%s", text);
}

void client_answer(struct client *client, enum outcome outcome, const char *value)
{
    if (client == NULL)
        seam_abort("it takes a message for a command, and follows a null pointer");
    struct call *call = CONTAINER_OF(client, struct call, client);
    if (outcome != EXECUTED)
        reply(running_driver, call, outcome == UNKNOWN ? "unknown" : "error",
              outcome == UNKNOWN ? "UNKNOWN" : "NOTLEADER");
    else if (client->command.operation == SET)
        reply(running_driver, call, "ok", "OK");
    else
        reply(running_driver, call, value != NULL ? "ok" : "nil", value != NULL ? value : "nil");
}

static void run_server(void *argument)
{
    struct server *server = argument;
    reset_election_timer(server);
    server->flow->run(server);
}

/* ---- processes and time ---- */

static void swap_statics(u8 *saved)
{
    for (const struct primer_static *each = primer_statics; each->address != NULL; each++) {
        for (u8 *byte = each->address; byte < (u8 *)each->address + each->size; byte++) {
            u8 other = *saved;
            *saved++ = *byte;
            *byte = other;
        }
    }
}

static void run_until_wait(struct driver *driver, struct process_state *process)
{
    running_driver = driver;
    running = process;
    process->line_count = 0;
    swap_statics(process->statics);
    fiber_switch(&driver->fiber, &process->fiber, false);
    swap_statics(process->statics);
}

static void wake(struct driver *driver, u32 id, const Message *message, struct call *call)
{
    struct process_state *process = driver->nodes[id].process;
    process->message = message;
    process->call = call;
    view_begin_turn(process, driver->status.now_ns);
    run_until_wait(driver, process);
    view_end_turn(process);
}

void driver_halt(struct driver *driver, u32 id)
{
    struct process_state *process = driver->nodes[id].process;
    if (process == NULL || !process->is_up)
        return;
    process->is_up = process->is_paused = false;
    fiber_deinit(&process->fiber, &driver->pool);
    for (u32 i = 0; i < driver->call_count; i++) {
        if (driver->calls[i].to == id)
            reply(driver, &driver->calls[i], "unknown", "connection lost");
    }
}

void driver_boot(struct driver *driver, u32 id)
{
    struct node *node = &driver->nodes[id];
    driver_halt(driver, id);
    free(node->process);
    struct process_state *process = node->process = calloc(1, sizeof(*process));
    ASSERT(process != NULL);
    bool has_loops = driver->options.design == CLUSTER_PER_STATE;
    process->server = (struct server){.id = id,
                                      .count = driver->count,
                                      .flow = has_loops ? &per_state_flow : &dispatch_flow,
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
    fiber_init(&process->fiber, &driver->pool, run_server, &process->server);
    run_until_wait(driver, process);
}

struct packet *driver_take_packet(struct driver *driver, u32 position)
{
    struct packet *packet = driver->packets[position];
    for (driver->packet_count--; position < driver->packet_count; position++)
        driver->packets[position] = driver->packets[position + 1];
    return packet;
}

static void deliver_packet(struct driver *driver, u32 position)
{
    struct packet *packet = driver_take_packet(driver, position);
    u32 from = packet->message.from, to = packet->message.to;
    if (driver->nodes[to].process->is_up && !driver->nodes[from].routes[to].is_cut)
        wake(driver, to, &packet->message, NULL);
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
        reply(driver, call, "error", "connection refused");
}

static void deliver_timeout(struct driver *driver, u32 id)
{
    wake(driver, id, NULL, NULL);
}

struct next_event {
    u64 at_ns;
    void (*deliver)(struct driver *driver, u32 which);
    u32 which;
};

static void consider(struct next_event *next, u64 now_ns, struct next_event event)
{
    event.at_ns = u64_max(event.at_ns, now_ns); /* it has waited for a paused server */
    if (event.at_ns < next->at_ns)
        *next = event;
}

static bool is_clock_running(const struct driver *driver, const struct process_state *process)
{
    return !driver->timers_off || process->state == LEADER;
}

bool driver_step(struct driver *driver, u64 limit_ns)
{
    u64 now_ns = driver->status.now_ns;
    if (driver->status.failure.property != NULL)
        return false;
    struct next_event next = {.at_ns = UINT64_MAX};
    for (u32 i = 0; i < driver->packet_count; i++) {
        const struct packet *packet = driver->packets[i];
        if (!driver->nodes[packet->message.to].process->is_paused)
            consider(&next, now_ns, (struct next_event){packet->arrives_ns, deliver_packet, i});
    }
    for (u32 i = 0; i < driver->call_count; i++) {
        const struct call *call = &driver->calls[i];
        u64 at_ns = CLIENT_TRIP_NS + u64_max(call->sent_ns, call->replied_ns);
        if (call->phase == CALL_RETURNS ||
            (call->phase == CALL_TRAVELS && !driver->nodes[call->to].process->is_paused))
            consider(&next, now_ns, (struct next_event){at_ns, deliver_call, i});
    }
    for (u32 id = 1; id <= driver->count; id++) {
        const struct process_state *process = driver->nodes[id].process;
        u64 clock_ns = driver->nodes[id].clock_ns;
        u64 left_ns = u64_max(process->deadline_ms * NS_PER_MS, clock_ns) - clock_ns;
        if (process->is_up && !process->is_paused &&
            (left_ns == 0 || is_clock_running(driver, process)))
            consider(&next, now_ns, (struct next_event){now_ns + left_ns, deliver_timeout, id});
    }
    driver->status.now_ns = u64_max(now_ns, u64_min(next.at_ns, limit_ns));
    for (u32 id = 1; id <= driver->count; id++) {
        if (is_clock_running(driver, driver->nodes[id].process))
            driver->nodes[id].clock_ns += driver->status.now_ns - now_ns;
    }
    if (next.deliver == NULL || next.at_ns > driver->status.now_ns)
        return false;
    driver->status.steps++;
    next.deliver(driver, next.which);
    return true;
}
