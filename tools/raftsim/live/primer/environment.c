/* environment.c - what the primer calls in place of its threads, network, disk and store.
 *
 * A server needs one fiber and no threads. Its waits deliver the inputs, as a reader thread would.
 * The loops' readers also post mail during a sync. The handler holds its lock then, so driver.c
 * keeps its inputs waiting. Each server has its own copy of the flows' static variables, which is
 * swapped in while it runs.
 *
 * Thread: the fiber of the running server, except for environment_run and call_reply. */
#include <stdlib.h>

#include "tools/raftsim/live/primer/inside.h"

enum { LINES_WITHOUT_WAIT_MAX = 50000, LINES_PER_PAIR_OF_COMMANDS = 30 };

static struct driver *running_driver;
static struct process_state *running;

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

void environment_run(struct driver *driver, struct process_state *process)
{
    running_driver = driver;
    running = process;
    process->line_count = 0;
    swap_statics(process->statics);
    fiber_switch(&driver->fiber, &process->fiber, false);
    swap_statics(process->statics);
}

static struct node *running_node(void)
{
    return &running_driver->nodes[running->server.id];
}

[[noreturn]] static void stop_running(const char *property, const char *what, const char *detail)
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
    /* Each command of a pile is checked against all that are uncommitted. */
    u32 calls = running_driver->call_count;
    if (++running->line_count > LINES_WITHOUT_WAIT_MAX + LINES_PER_PAIR_OF_COMMANDS * calls * calls)
        stop_running("endless loop", "is in an endless loop: it never waits for mail again", "");
    bool is_struck = file == running_driver->struck_file && line == running_driver->struck_line;
    turn_of(running)->has_skipped |= is_struck;
    turn_of(running)->ran[file][line % LINES_MAX] = true;
    return !is_struck;
}

void seam_announce(enum state state)
{
    running->state = state;
    marks_add(&running_node()->states, primer_state_words[state], running_driver->status.now_ns,
              NEVER);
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

static void copy_progress(void)
{
    if (running->state == LEADER && running->own != NULL)
        running->progress = *running->own;
}

/* Mail that was posted during a sync gets its turn when it reaches the front of the pile. */
static void begin_turn_of(struct mail *first)
{
    struct mail_slot *slot = CONTAINER_OF(first, struct mail_slot, mail);
    if (slot->turn != 0)
        return;
    copy_progress();
    view_end_turn(running);
    view_begin_turn(running, first->client == NULL ? &first->message : NULL, first->client != NULL,
                    running_driver->status.now_ns);
    slot->turn = running->turn_count;
}

void seam_collected(const struct pile *pile)
{
    u64 now_ns = running_driver->status.now_ns;
    running->pile = pile;
    running->posted.count = running->taken.count = 0;
    for (struct mail *mail = pile->first; mail != NULL; mail = mail->next)
        running->taken.list[running->taken.count++] =
            CONTAINER_OF(mail, struct mail_slot, mail)->arrival;
    if (pile->first != NULL) {
        begin_turn_of(pile->first);
    } else if (turn_of(running)->at_ns < now_ns) { /* the deadline has passed during a sync */
        view_end_turn(running);
        view_begin_turn(running, NULL, false, now_ns);
    }
}

void *seam_malloc(void)
{
    u32 position = 0;
    while (position < MAILS_MAX && running->mails[position] != NULL &&
           running->mails[position]->is_used)
        position++;
    if (position == MAILS_MAX)
        stop_running("endless loop", "adds messages to its outbox without ever sending them", "");
    if (running->mails[position] == NULL)
        running->mails[position] = malloc(sizeof(struct mail_slot));
    struct mail_slot *slot = running->mails[position];
    ASSERT(slot != NULL);
    slot->is_used = true;
    slot->arrival = running->posting;
    slot->turn = running->is_syncing ? 0 : running->turn_count;
    if (slot->arrival.kind != NULL)
        running->posted.list[running->posted.count++] = slot->arrival;
    else
        turn_of(running)->has_output = true;
    return &slot->mail;
}

void seam_free(void *mail)
{
    struct mail_slot *slot = CONTAINER_OF((struct mail *)mail, struct mail_slot, mail);
    slot->is_used = false;
    if (slot->arrival.kind != NULL && running->pile->first != NULL)
        begin_turn_of(running->pile->first);
}

uint64_t clock_ms(void)
{
    return running_node()->clock_ns / NS_PER_MS;
}

/* Waits until the driver resumes the server, and passes on the input that it brings, if any. */
static void take_input(void)
{
    struct server *server = &running->server;
    copy_progress();
    fiber_switch(&running->fiber, &running_driver->fiber, false);
    if (running->message != NULL) {
        const Message message = *running->message; /* the handler's sync outlasts the packet */
        server->flow->on_message(server, &message);
    } else if (running->call != NULL) {
        server->flow->on_command(server, &running->call->client);
    }
    running->posting.kind = NULL;
}

/* The handler's timer needs the lock again, and queues for it like any other thread. */
static bool is_wait_over(void)
{
    static struct arrivals ahead; /* large */
    if (running->timer_since_ns == NEVER &&
        (running->is_signalled || clock_ms() >= running->deadline_ms))
        running->timer_since_ns = running_driver->status.now_ns;
    if (running->timer_since_ns == NEVER || has_loops(running_driver))
        return running->timer_since_ns != NEVER;
    waiters_list(running_driver, running->server.id, running->timer_since_ns, &ahead);
    return ahead.count == 0;
}

void wait_until(pthread_cond_t *condition, pthread_mutex_t *lock, uint64_t deadline_ms)
{
    (void)condition, (void)lock;
    running->deadline_ms = deadline_ms;
    running->is_signalled = false;
    running->taken.count = 0;
    while (!is_wait_over())
        take_input();
    u64 now_ns = running_driver->status.now_ns;
    if (!has_loops(running_driver))
        running->holder = (struct arrival){"timer", NOBODY, now_ns};
    if (!has_loops(running_driver) && turn_of(running)->at_ns < now_ns) { /* after another's sync */
        view_end_turn(running);
        view_begin_turn(running, NULL, false, now_ns);
    }
    running->timer_since_ns = running->deadline_ms = NEVER;
}

void storage_set_term_and_vote(struct storage *storage, uint64_t term, uint32_t voted_for)
{
    storage->current_term = term;
    storage->voted_for = voted_for;
    storage->written_count++;
}

void storage_set_last_entry(struct storage *storage, uint64_t index, const Entry *entry)
{
    if (index == 0 || index > storage->last_index + 1 || index >= LOG_MAX)
        seam_abort("it tries to store an entry at an index that does not continue its log");
    storage->log[index] = *entry;
    storage->last_index = index;
    storage->written_count++;
}

static void wait_for_disk(u64 records)
{
    u64 now_ns = running_driver->status.now_ns;
    running->is_syncing = true;
    running->sync_records = records;
    running->sync_began_ns = now_ns;
    running->sync_ends_ns = now_ns + running_node()->sync_ns;
    marks_add(&running_node()->events, "sync", now_ns, running->sync_ends_ns);
    while (running_driver->status.now_ns < running->sync_ends_ns)
        take_input();
    running->is_syncing = false;
    running->reader_free_ns[running->holder.from] = running_driver->status.now_ns;
}

void storage_sync(struct storage *storage)
{
    if (storage->synced_count == storage->written_count)
        return;
    if (running_node()->sync_ns > 0)
        wait_for_disk(storage->written_count - storage->synced_count);
    memcpy(running_node()->disk_log, storage->log, (storage->last_index + 1) * sizeof(Entry));
    storage->synced_count = storage->written_count;
    running_node()->disk = *storage;
    running->sync_count++;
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

/* One flush sends the replies of a whole pile, so each counts for the turn that has made it. */
static void note_in_turn(const Message *message)
{
    const struct mail_slot *slot =
        (const void *)((const char *)message - offsetof(struct mail_slot, mail.message));
    if (running->turn_count - slot->turn >= TURNS)
        return;
    struct primer_turn *turn = &running->turns[slot->turn % TURNS];
    turn->is_answered |= message->to == turn->from;
    turn->is_yes |= message->vote_granted || message->success;
}

void network_send(const Message *message)
{
    struct driver *driver = running_driver;
    struct route *route = &running_node()->routes[message->to];
    note_in_turn(message);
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
    for (; copies > 0 && route->packet_count < ROUTE_PACKETS_MAX; copies--) {
        route->packet_count++;
        u64 now_ns = driver->status.now_ns;
        u64 latency_ns = rng_range(&route->rng, route->latency.min_ns, route->latency.max_ns);
        route->last_arrival_ns = u64_max(route->last_arrival_ns, now_ns + latency_ns);
        struct packet *packet = driver->packets[driver->packet_count++] = malloc(sizeof(*packet));
        ASSERT(packet != NULL);
        *packet = (struct packet){driver->status.sent, now_ns, route->last_arrival_ns, *message};
    }
}

void call_reply(struct driver *driver, struct call *call, const char *kind, const char *text)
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
        call_reply(running_driver, call, outcome == UNKNOWN ? "unknown" : "error",
                   outcome == UNKNOWN ? "UNKNOWN" : "NOTLEADER");
    else if (client->command.operation == SET)
        call_reply(running_driver, call, "ok", "OK");
    else
        call_reply(running_driver, call, value != NULL ? "ok" : "nil",
                   value != NULL ? value : "nil");
}

void environment_main(void *argument)
{
    struct server *server = argument;
    reset_election_timer(server);
    server->flow->run(server);
}
