/* server.c - see server.h: a server is built here, and the rooms are wired together. */
#include "server/server.h"

#include <inttypes.h>

#include "common/clock.h"
#include "common/memory.h"
#include "server/dispatch/dispatch.h"
#include "server/per_state/per_state.h"
#include "server/replica/commands/answers.h"
#include "server/replica/commands/barrier.h"
#include "server/replica/commands/follow.h"
#include "server/replica/commands/local_reads.h"
#include "server/replica/elections.h"
#include "server/replica/identity.h"
#include "server/replica/load.h"
#include "server/replica/persist.h"
#include "server/replica/replica.h"
#include "server/replica/reporting/events.h"
#include "server/replica/reporting/news.h"
#include "server/replica/reporting/status.h"
#include "server/replica/snapshots/snapshot.h"
#include "server/replica/stored_state.h"
#include "server/step/node/node.h"

static const struct design *const designs[] = {
    [DESIGN_PER_STATE] = &per_state_design,
    [DESIGN_DISPATCH] = &dispatch_design,
    [DESIGN_STEP] = &step_design,
    [DESIGN_DISPATCH_MAILBOX] = &dispatch_mailbox_design,
};

/* ---- building ---- */

static void note_sent(void *context, const struct message *message)
{
    struct server *server = context;
    events_sent(&server->events, message);
    elections_log_message(server, message);
}

enum error_code server_create(const struct server_options *options,
                              const struct server_world *world, struct machine *machine,
                              struct server **server, struct error *error)
{
    ASSERT(options->answer_bytes_max > 0 && options->round_bytes_max > 0);
    struct server *made = memory_alloc_zero(1, sizeof(*made));
    made->options = *options;
    made->world = *world;
    made->machine = machine;
    made->state = RAFT_FOLLOWER;
    made->state_since_ns = clock_monotonic_ns();
    liveness_init(&made->liveness);
    raft_init(&made->raft, SERVER_NONE, options->log_memory_bytes_max);
    server_apply_options(made);
    made->raft.capacity.lua_fingerprint = world->lua_fingerprint;
    rng_init(&made->rng, options->seed);
    forwarding_init(&made->forwarding, &made->taker);
    made->forwarding.pauses = &made->pauses;
    mailbox_init(&made->mailbox, options->peer_mail_bytes_max, options->client_mail_bytes_max);
    outbox_init(&made->outbox);
    buffer_init(&made->answer);
    events_init(&made->events, world->trace, &made->raft, &made->state);
    made->outbox.leaves = note_sent;
    made->outbox.unsent_forward = follow_forward_unsent;
    made->outbox.context = made;
    made->note_status = server_note_status;
    made->design = designs[options->design];
    if (made->design->create != NULL)
        made->design->create(made);
    made->slot = server_slot(made);
    enum error_code code = server_load(made, error);
    fetcher_init(&made->fetcher, made->storage, server_slot(made), world->report);
    server_snapshot_init(made, server_slot(made));
    if (code != ERROR_NONE) {
        server_destroy(made);
        return code;
    }
    *server = made;
    return ERROR_NONE;
}

void server_close(struct server *server)
{
    mailbox_close(&server->mailbox);
    if (server->design->close != NULL)
        server->design->close(server);
}

static void end_parked(struct server *server)
{
    struct command *command;
    command_list_merge(&server->parked, &server->patient);
    while ((command = command_list_take(&server->parked)) != NULL)
        server_fail(server, command, COMMAND_STOPPING);
    barrier_end(server);
    local_reads_end(server);
}

void server_fail_waiting(struct server *server)
{
    command_list_fail(&server->snapshot.waiting, COMMAND_STOPPING);
    if (server->in_hand != NULL)
        mail_destroy(server->in_hand);
    server->in_hand = NULL;
    mail_pile_clear(&server->pile);
    mailbox_clear(&server->mailbox);
}

void server_destroy(struct server *server)
{
    server_close(server);
    fetcher_deinit(&server->fetcher);
    server_snapshot_deinit(server);
    /* The log writer may still be posting its last mail, so it must end before the slot does. */
    storage_close(server->storage);
    server->storage = NULL;
    struct command *command;
    end_parked(server);
    while ((command = ways_back_take(&server->ways_back)) != NULL)
        server_fail(server, command, COMMAND_STOPPING);
    if (server->design->destroy != NULL)
        server->design->destroy(server);
    server_flush_answers(server);
    server_fail_waiting(server);
    mailbox_deinit(&server->mailbox);
    outbox_deinit(&server->outbox);
    stored_state_deinit(server);
    server->machine->ops->destroy(server->machine);
    raft_deinit(&server->raft);
    events_deinit(&server->events);
    liveness_deinit(&server->liveness);
    buffer_deinit(&server->answer);
    reply_assembly_clear(&server->assembly);
    buffer_deinit(&server->gathered.bytes);
    memory_free(server->save_spans);
    memory_free(server);
}

struct mail_slot *server_slot(struct server *server)
{
    return server->design->slot != NULL ? server->design->slot(server) : &server->mailbox.slot;
}

/* ---- running ---- */

enum error_code server_run(struct server *server, struct transport *transport, struct error *error)
{
    server->transport = transport;
    server->raft.room_bytes = storage_room_to_lead(server->storage);
    events_started(&server->events, server_design_word(server->options.design));
    news_begin(server);
    identity_log(server);
    server_note_status(server, NULL);
    server->design->run(server);
    end_parked(server);
    server_flush_answers(server);
    server_close(server);
    server_await_writer(server); /* here the watchdog still runs, and can give up */
    enum error_code code = server->failure.code;
    if (code == ERROR_NONE)
        code = storage_save_end(server->storage, &server->failure);
    if (code == ERROR_NONE)
        code = identity_check_removed(server, &server->failure);
    *error = server->failure;
    return code;
}
