/* admin.c - what an operator or an embedding program asks of one server, outside the history. */
#include <inttypes.h>

#include "server/include/mailraft.h"
#include "server/rules/membership/bootstrap.h"
#include "server/status/status.h"
#include "tools/raftsim/world/inside.h"

/* A barrier's `slot` is the newest index acknowledged to any client before it was sent. */
static void take_reply(struct command_sink *sink, struct command *command, const u8 *data,
                       size_t size)
{
    struct sim_server *server = CONTAINER_OF(sink, struct sim_server, admin_sink);
    if (command->class == COMMAND_READ && size > 3 && data[0] == ':' && server->server != NULL &&
        server->server->raft.last_applied < command->slot)
        cluster_fail(server->cluster, "barriers wait", cluster_set_of(server->id),
                     "server %u passed a barrier without applying acknowledged entry %" PRIu64,
                     server->id, command->slot);
    command_destroy(command);
}

static void take_replies(struct command_sink *sink, struct command_list *commands, const u8 *data)
{
    struct command *command;
    while ((command = command_list_take(commands)) != NULL) {
        u32 size = command->answer_size;
        take_reply(sink, command, data, size);
        data += size;
    }
}

static void take_status(struct command_sink *sink, struct command *command,
                        const struct server_status *status)
{
    struct sim_server *server = CONTAINER_OF(sink, struct sim_server, admin_sink);
    if (status->raft_last_applied > status->raft_commit_index)
        cluster_fail(server->cluster, "status", cluster_set_of(server->id),
                     "server %u reports more entries applied than committed", server->id);
    command_destroy(command);
}

static void take_redirect(struct command_sink *sink, struct command *command, server_id leader)
{
    struct sim_server *server = CONTAINER_OF(sink, struct sim_server, admin_sink);
    if (leader == SERVER_NONE || leader == server->id)
        cluster_fail(server->cluster, "redirects", cluster_set_of(server->id),
                     "server %u redirects a client to server %u", server->id, leader);
    command_destroy(command);
}

static void flush(struct command_sink *sink)
{
    (void)sink;
}

static const struct command_sink_ops sink_ops = {.answer = take_reply,
                                                 .answer_all = take_replies,
                                                 .tell_status = take_status,
                                                 .redirect = take_redirect,
                                                 .flush = flush};

/* A chunk of the newest snapshot, or log entries from around its end. */
static struct span backup_body(const struct raft *raft, struct rng *rng)
{
    struct backup_order order = {.bytes_max = KIB};
    if (raft->snapshot.last.index != 0 && rng_chance(rng, 1, 2)) {
        order.last = raft->snapshot.last;
        order.size = raft->snapshot.size;
        order.checksum = raft->snapshot.checksum + rng_chance(rng, 1, 4); /* or a stale name */
    } else {
        order.offset = rng_range(rng, u64_max(raft->log.base.index, 1), raft->log.last_index + 1);
    }
    return command_backup_body(&order);
}

static void post(struct sim_server *server, enum command_class class, struct rng *rng)
{
    if (server->server == NULL)
        return;
    struct process *before;
    struct mail *mail = sim_mail_begin(server, MAIL_COMMANDS, &before);
    struct span body =
        class == COMMAND_BACKUP ? backup_body(&server->server->raft, rng) : (struct span){0};
    struct command *command = command_create(class, body, &server->admin_sink);
    command->may_redirect = class == COMMAND_READ && rng_chance(rng, 1, 4);
    command->slot = server->cluster->checks.acknowledged.claimed_last;
    command->arrived_ns = skewed_clock_local_ns(&server->clock, server->cluster->world.now_ns);
    command_list_put(&mail->as.commands, command);
    (void)sim_mail_post(server, mail, SERVER_NONE, before);
}

void admin_send_random(struct sim_server *server, struct rng *rng)
{
    /* A read without a body is a barrier. */
    static const enum command_class classes[] = {
        COMMAND_STATUS, COMMAND_STATUS, COMMAND_SNAPSHOT,        COMMAND_BACKUP,
        COMMAND_READ,   COMMAND_READ,   COMMAND_RESET_STATISTICS};
    if (!server->stray)
        post(server, classes[rng_range(rng, 0, ARRAY_LENGTH(classes) - 1)], rng);
}

void admin_send_repair(struct sim_server *server)
{
    post(server, COMMAND_REPAIR, &server->cluster->fault_rng);
}

enum error_code cluster_configure(struct cluster *cluster, server_id server, const char *key,
                                  const char *value, struct error *error)
{
    struct sim_server *target = &cluster->servers[server];
    if (options_change(&target->options, key, value, error) != ERROR_NONE)
        return error->code;
    /* The liveness checks allow for the longest timeout in use. */
    u64 *bound_ns = &cluster->config.election_timeout.max_ns;
    *bound_ns = u64_max(*bound_ns, target->options.election_timeout_ns_max);
    post(target, COMMAND_SETTING, &cluster->fault_rng);
    return ERROR_NONE;
}

static enum error_code reload(void *context, const char *change, size_t size,
                              struct server_options *options, struct error *error)
{
    const struct sim_server *server = context;
    (void)change, (void)size, (void)error;
    options_reload(options, &server->options);
    return ERROR_NONE;
}

static void check_event(void *context, const struct mailraft_event *event)
{
    const struct sim_server *server = context;
    bool rises = event->kind == MAILRAFT_EVENT_TERM || event->kind == MAILRAFT_EVENT_COMMIT;
    if (rises && event->now <= event->before)
        cluster_fail(server->cluster, "events", cluster_set_of(server->id),
                     "server %u reports a term or commit index going from %" PRIu64 " to %" PRIu64,
                     server->id, event->before, event->now);
}

static void check_members(void *context, const struct configuration *configuration)
{
    const struct sim_server *server = context;
    if (configuration->voters == 0)
        cluster_fail(server->cluster, "events", cluster_set_of(server->id),
                     "server %u reports a configuration without voters", server->id);
}

void admin_attach(struct sim_server *server, struct server_world *world)
{
    server->admin_sink.ops = &sink_ops;
    world->set = reload;
    world->set_context = server;
    world->tell = server->cluster->config.observe_events ? check_event : NULL;
    world->tell_context = server;
    world->follow_members = check_members;
    world->follow_context = server;
    struct configuration line;
    members_configuration(cluster_set_of(server->id), &line);
    if (server->cluster->config.saves_address)
        world->address_crc = bootstrap_address_crc(&line.members[0]);
}
