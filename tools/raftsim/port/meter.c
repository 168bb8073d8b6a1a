/* meter.c - measures the memory that a port holds, and compares it with the port's own account.
 *
 * The simulator's heap counts what the port's thread allocates, and what the server thread
 * allocates while it is in the port's sink. A submitted command is the server's, so it leaves that
 * count, and is counted by its size until it is answered. For that it passes through a slot and a
 * sink of the simulator. A block that the store has lent counts while the port refers to it. */
#include "common/loans.h"
#include "tools/raftsim/port/workload.h"

enum {
    SCRATCH_BYTES = 160 * 1024,     /* buffers and tables that belong to no connection */
    LINKS_BYTES = 384 * 1024,       /* the buffer that all links of gateways share */
    CONNECTION_SLACK = 4 * 1024,    /* the account follows each connection in such steps */
    UNSUBMITTED_BYTES = 320 * 1024, /* blocks for commands that a stalled server was not given */
    CONNECTION_FLOOR = 16 * 1024,   /* a connection is not evicted for less */
    LARGE_BYTES = 16 * 1024,        /* a few such commands or replies fill a window */
    UNWINDOWED_BYTES = 16 * 1024    /* steps of blocked clients, logins and admin commands */
};

static u64 scratch_bytes(const struct sim_port *port)
{
    return SCRATCH_BYTES + (port->ports->cluster->config.lanes.is_used ? LINKS_BYTES : 0);
}

static u64 size_of(const struct command *command)
{
    return (u64)COMMAND_SIZE + command->body.size;
}

/* The server may release a command's body before it replies. */
struct flying_command {
    const struct command *command;
    u64 size;
    bool is_write;
    const struct request *pop; /* of which it is a step; may be NULL */
};

static void begin_flight(struct sim_port *port, const struct command *command)
{
    const struct flying_command flight = {
        command, size_of(command), command->class == COMMAND_WRITE, jobs_note_step(port, command)};
    port->flying =
        sim_grow(port->flying, &port->flying_capacity, port->flying_count, sizeof(flight));
    port->flying[port->flying_count++] = flight;
    port->flying_bytes[flight.is_write] += flight.size;
    if (flight.size + command->answer_size >= LARGE_BYTES && sim_port_is_remote(port))
        port->crowded_ns = ports_now_ns(port->ports);
}

static void end_flight(struct sim_port *port, const struct command *command)
{
    struct flying_command *flight = port->flying;
    while (flight->command != command)
        flight++;
    port->flying_bytes[flight->is_write] -= flight->size;
    if (flight->pop != NULL)
        jobs_note_step_end(port, flight->pop);
    *flight = port->flying[--port->flying_count];
}

static bool set_metered(bool is_metered)
{
    struct coroutine *running = world_current()->running;
    bool before = running->is_metered;
    running->is_metered = is_metered;
    return before;
}

/* ---- replies ---- */

/* Returns the port's own sink, which the command has again. */
static struct command_sink *give_back(struct command *command)
{
    struct sim_port *port = CONTAINER_OF(command->sink, struct sim_port, sink);
    end_flight(port, command);
    command->sink = port->inner_sink;
    return command->sink;
}

static void answer(struct command_sink *sink, struct command *command, const u8 *value, size_t size)
{
    bool before = set_metered(true);
    sink = give_back(command);
    sink->ops->answer(sink, command, value, size);
    (void)set_metered(before);
}

static void note_block(void *block, struct reply_part part)
{
    ASSERT(part.block == nullptr || *(struct block **)block == nullptr); /* no actor sends MGET */
    if (part.block != nullptr)
        *(struct block **)block = part.block;
}

/* No other thread runs during the call, so a new reference to the block is the port's. */
static void answer_large(struct command_sink *sink, struct command *command, struct buffer *text,
                         bool may_take, const struct loans *loans)
{
    struct sim_port *port = CONTAINER_OF(sink, struct sim_port, sink);
    struct block *block = nullptr;
    loans_visit(loans, text->data, text->size, note_block, (void *)&block);
    u32 references = block != nullptr ? block->references : 0;
    bool before = set_metered(true);
    sink = give_back(command);
    sink->ops->answer_large(sink, command, text, may_take, loans);
    (void)set_metered(before);
    if (block != nullptr && block->references > references &&
        !memory_meter_holder(block, block->size))
        PORT_FAIL(port, "port: the account is what is held",
                  "server %u keeps a lent block that no reply refers to", port->server->id);
}

static void answer_all(struct command_sink *sink, struct command_list *commands, const u8 *answers)
{
    bool before = set_metered(true);
    sink = CONTAINER_OF(sink, struct sim_port, sink)->inner_sink;
    for (struct command *each = commands->first; each != NULL; each = each->next)
        (void)give_back(each);
    sink->ops->answer_all(sink, commands, answers);
    (void)set_metered(before);
}

static void fail(struct command_sink *sink, struct command *command, const struct failure *failure)
{
    bool before = set_metered(true);
    sink = give_back(command);
    sink->ops->fail(sink, command, failure);
    (void)set_metered(before);
}

static void redirect(struct command_sink *sink, struct command *command, server_id leader)
{
    bool before = set_metered(true);
    sink = give_back(command);
    sink->ops->redirect(sink, command, leader);
    (void)set_metered(before);
}

static void tell_status(struct command_sink *sink, struct command *command,
                        const struct server_status *status)
{
    bool before = set_metered(true);
    sink = give_back(command);
    sink->ops->tell_status(sink, command, status);
    (void)set_metered(before);
}

static void flush(struct command_sink *sink)
{
    struct sim_port *port = CONTAINER_OF(sink, struct sim_port, sink);
    bool before = set_metered(true);
    meter_sample(port);
    port->inner_sink->ops->flush(port->inner_sink);
    (void)set_metered(before);
    sim_poller_probe_soon(port);
}

static bool is_abandoned(struct command_sink *sink, const struct command *command)
{
    sink = CONTAINER_OF(sink, struct sim_port, sink)->inner_sink;
    return sink->ops->is_abandoned(sink, command);
}

/* The server must find the same optional functions as in the port's sink. */
static void wrap_sink(struct sim_port *port, struct command_sink *inner)
{
    const struct command_sink_ops *ops = inner->ops;
    port->inner_sink = inner;
    port->sink.ops = &port->sink_ops;
    port->sink_ops =
        (struct command_sink_ops){.answer = answer,
                                  .answer_all = answer_all,
                                  .answer_large = ops->answer_large ? answer_large : NULL,
                                  .fail = ops->fail ? fail : NULL,
                                  .redirect = ops->redirect ? redirect : NULL,
                                  .tell_status = ops->tell_status ? tell_status : NULL,
                                  .is_abandoned = ops->is_abandoned ? is_abandoned : NULL,
                                  .flush = flush};
}

/* ---- commands ---- */

static void check_windows(struct sim_port *port)
{
    u64 limit = u64_min(port->server->options.client_mail_bytes_max / 4,
                        port->ports->values.clients.memory_bytes_max / 8);
    for (u32 writes = 0; writes < 2 && !port->has_stalled; writes++) {
        if (port->flying_bytes[writes] > limit + port->largest_command + UNWINDOWED_BYTES)
            PORT_FAIL(port, "port: commands fit their window",
                      "server %u has %" PRIu64 " bytes of %s in flight, and a window of %" PRIu64,
                      port->server->id, port->flying_bytes[writes], writes ? "writes" : "reads",
                      limit);
    }
}

static void take(struct sim_port *port, struct command *command)
{
    /* The port's own commands, such as the one that stores requirepass, have a simpler sink. */
    if (port->inner_sink == NULL && command->sink->ops->answer_all != NULL)
        wrap_sink(port, command->sink);
    if (command->sink == port->inner_sink) {
        command->sink = &port->sink;
        begin_flight(port, command);
    }
    port->largest_command = u64_max(port->largest_command, size_of(command));
    memory_unmeter(command->block);
    memory_unmeter(command->body.block);
    port->may_have_refused &= command->class != COMMAND_WRITE;
    if (command->class == COMMAND_WRITE)
        (void)acknowledged_sent(port->ports->cluster, command, ACKNOWLEDGED_PORT, 0);
}

static bool try_post(struct mail_slot *slot, struct mail *mail)
{
    struct sim_port *port = CONTAINER_OF(slot, struct sim_port, slot);
    ASSERT(mail->kind == MAIL_COMMANDS && !port->is_stopping);
    if (mail->as.commands.first->sink->ops->answer_all != NULL) /* the port's own follow timers */
        sim_poller_note_work(port, "submitted a command");
    memory_unmeter(mail);
    for (struct command *each = mail->as.commands.first; each != NULL; each = each->next)
        take(port, each);
    check_windows(port);
    bool before = set_metered(false);
    bool posted = mail_try_post(server_slot(port->live), mail);
    (void)set_metered(before);
    if (posted)
        return true;
    for (struct command *each = mail->as.commands.first; each != NULL; each = each->next) {
        if (each->sink == &port->sink)
            (void)give_back(each);
    }
    return false;
}

struct mail_slot *meter_slot(struct sim_port *port)
{
    static const struct mail_slot_ops ops = {.try_post = try_post}; /* the port must not wait */
    port->slot.ops = &ops;
    return &port->slot;
}

/* ---- the account ---- */

void meter_sample(struct sim_port *port)
{
    if (port->clients == NULL)
        return;
    u64 account = port->read_account(port->clients);
    u64 limit = port->ports->values.clients.memory_bytes_max;
    u64 now_ns = ports_now_ns(port->ports);
    if (account > limit / 2)
        port->short_ns = now_ns;
    if (account > limit - limit / 8)
        port->limit_ns = now_ns;
}

/* Between two evictions, the limit can be passed by what one round reads and one pile answers. */
static void check_peak(struct sim_port *port, u64 slack)
{
    const struct clients_options *options = &port->ports->values.clients;
    u64 peak = port->server->process->metered_peak;
    u64 limit = options->memory_bytes_max;
    if (peak > limit + limit / 2 + 3 * options->input_bytes_max + slack)
        PORT_FAIL(port, "port: memory stays within its limit",
                  "the port of server %u held %" PRIu64 " bytes for %u connections, and "
                  "clients-memory-bytes is %" PRIu64,
                  port->server->id, peak, port->socket_count, limit);
    /* The eviction of a lane closes no socket, at which the account would be sampled. */
    u64 flying = port->flying_bytes[0] + port->flying_bytes[1];
    if (port->ports->cluster->config.lanes.is_used &&
        peak + flying > limit - limit / 8 + LINKS_BYTES)
        port->limit_ns = ports_now_ns(port->ports);
    port->server->process->metered_peak = 0;
}

/* Values that clients have popped or swapped out and not yet read. They have no other copy, so the
 * port evicts nobody for them. */
static u64 popped_bytes(const struct sim_port *port)
{
    const struct workload *workload = port->ports->workload;
    u64 bytes = 0;
    for (const struct actor *actor = workload != NULL ? workload->active : NULL; actor != NULL;
         actor = actor->next_active) {
        if (actor->client.socket.port != port && !actor_has_gateway(actor))
            continue;
        for (const struct request *each = actor->pending; each != NULL; each = each->next) {
            if ((each->kind == REQUEST_POP || each->kind == REQUEST_SWAP) && each->result != NULL)
                bytes += each->result->size;
        }
    }
    return bytes;
}

void meter_check(struct sim_port *port, bool sleeps)
{
    if (port->clients == NULL)
        return;
    u64 slack = (u64)port->socket_count * CONNECTION_SLACK +
                (port->has_stalled || port->is_draining ? UNSUBMITTED_BYTES : 0);
    /* A refused write can begin a shared block, which is the port's until it submits another. */
    port->may_have_refused |= sim_port_healthy_since_ns(port) == TIME_NEVER ||
                              port->live->raft.configuration.feature < FEATURE_NEWEST;
    u64 scratch = scratch_bytes(port) + (port->may_have_refused ? UNSUBMITTED_BYTES : 0);
    u64 account = port->read_account(port->clients);
    u64 held = port->server->process->metered_bytes;
    u64 flying = port->flying_bytes[0] + port->flying_bytes[1];
    u64 limit = port->ports->values.clients.memory_bytes_max;
    meter_sample(port);
    check_peak(port, slack + scratch_bytes(port));
    if (!sleeps || port->is_stopping)
        return;
    /* The port stops counting a command that it has given up during a stall. */
    if (held + (port->has_stalled ? 0 : flying) > account + slack + scratch ||
        account > held + flying + slack + CONNECTION_FLOOR)
        PORT_FAIL(port, "port: the account is what is held",
                  "the account of server %u has %" PRIu64 " bytes, but its %u connections hold "
                  "%" PRIu64 ", and %" PRIu64 " are in flight",
                  port->server->id, account, port->socket_count, held, flying);
    /* A reply may have come since the port looked. Within its connection's share it wakes nobody.
     */
    u64 late = port->was_preempted ? port->ports->values.clients.input_bytes_max : 0;
    u64 allowed = limit + flying + late + (u64)port->socket_count * CONNECTION_FLOOR;
    if (account > allowed && account > allowed + popped_bytes(port))
        PORT_FAIL(port, "port: memory stays within its limit",
                  "the port of server %u sleeps with an account of %" PRIu64 " bytes, and "
                  "clients-memory-bytes is %" PRIu64,
                  port->server->id, account, limit);
}
