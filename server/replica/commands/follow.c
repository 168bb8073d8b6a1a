/* follow.c - see follow.h. */
#include "server/replica/commands/follow.h"

#include "common/clock.h"
#include "server/replica/commands/answers.h"
#include "server/replica/commands/barrier.h"
#include "server/replica/commands/hold.h"
#include "server/replica/commands/own_writes.h"
#include "server/replica/commands/probe.h"
#include "server/replica/long_work.h"
#include "server/rules/requests/serve.h"
#include "server/rules/safeguards/keep_alive.h"

static void outcome_answer(void *context, struct command *command, const u8 *answer, size_t size)
{
    const struct server *server = context;
    command->is_relayed = true;
    command->wait_round = server->relayed_ns;
    if (server_relay_failure(context, command, answer, size))
        return;
    if (barrier_is(command))
        barrier_hold(context, command, answer, size);
    else
        server_answer(context, command, answer, size);
}

static void outcome_fail(void *context, struct command *command, enum command_failure failure)
{
    server_fail(context, command, failure);
}

/* Names the cause of a timeout, if the leader has reported one. */
static void outcome_time_out(void *context, struct command *command, enum command_failure failure)
{
    const struct raft *raft = &((const struct server *)context)->raft;
    if (raft->leader_hold == HOLD_EXPIRING && raft_hears_leader(raft, clock_monotonic_ns()))
        failure = failure_is_definite(failure) ? COMMAND_EXPIRING : COMMAND_EXPIRING_UNKNOWN;
    server_fail(context, command, failure);
}

static struct forwarding_outcome outcome_of(struct server *server)
{
    return (struct forwarding_outcome){outcome_answer, outcome_fail, server, &server->parked};
}

/* Below level 13, the leader may be of a release that cannot decode this order. */
static bool is_only_for_the_leader(const struct server *server, const struct command *command)
{
    struct membership_order order;
    return command->class == COMMAND_TRANSFER &&
           server->raft.configuration.feature < FEATURE_EVICTION &&
           command_member_order(command, &order) && order.settles_dispute;
}

void follow_take_command(struct server *server, struct command *command)
{
    bool concluded = command->class == COMMAND_TRANSFER && !hold_waits_for_leader(server, command);
    if (command_is_local(command) || concluded || server->raft.leader == SERVER_NONE)
        hold_command(server, command);
    else if (own_writes_end_passed(server, command) || own_writes_end_abandoned(server, command))
        return;
    else if (is_only_for_the_leader(server, command))
        server_fail_order(server, command, TRANSFER_NOT_LEADER, server->raft.leader);
    else if (command->may_redirect && !command->again)
        server_redirect(server, command);
    else if (!command->is_probe || !probe_reply_early(server, NULL, command))
        forwarding_put(&server->forwarding, command);
}

void follow_take_commands(struct server *server, struct command_list *commands)
{
    for (struct command *command; (command = server_next_command(server, commands)) != NULL;)
        follow_take_command(server, command);
}

static void take_whole_reply(struct server *server, const struct message *reply)
{
    struct forwarding_outcome outcome = outcome_of(server);
    server->relayed_ns = clock_monotonic_ns();
    server_acknowledge(server, reply->as.forward_reply.commit_index);
    if (forwarding_replied(&server->forwarding, reply, &outcome))
        serve_take_refusal(&server->raft, reply);
}

void follow_take_forward_reply(struct server *server, const struct message *reply, u64 now_ns)
{
    if (reply->as.forward_reply.chunked_size == 0) {
        take_whole_reply(server, reply);
        return;
    }
    struct reply_assembly *assembly = &server->assembly;
    struct message whole;
    if (reply_assembly_add(assembly, reply, now_ns, &whole)) {
        take_whole_reply(server, &whole);
        message_release(&whole);
    } else {
        long_work_pause_clients(server, now_ns - u64_min(now_ns, assembly->began_ns), now_ns);
    }
}

/* What this server's log was to tell of, and a snapshot has passed over. */
static void end_passed(struct server *server)
{
    struct forwarding *forwarding = &server->forwarding;
    struct command *first;
    while ((first = forwarding->open.first) != NULL && own_writes_is_passed(server, first)) {
        first = command_list_take(&forwarding->open);
        if (!own_writes_end_passed(server, first))
            UNREACHABLE();
    }
}

/* A lagging or unverified follower leaves its reads to the leader. */
static void choose_read_path(struct server *server)
{
    struct forwarding *forwarding = &server->forwarding;
    read_index_commit(&server->raft, &forwarding->read_index);
    bool serves =
        read_index_may_serve(&server->raft, &forwarding->read_index) && !server->apply_lags;
    forwarding_choose_path(forwarding, serves, &server->parked);
}

static void take_parked(struct server *server, u64 now_ns)
{
    if (server_parked_count(server) == 0)
        return;
    hold_expire_retries(server, now_ns);
    struct command_list waiting = hold_release(server);
    forwarding_take_back(&server->forwarding, &waiting); /* they came later, and go later */
    struct command *command;
    while ((command = command_list_take(&waiting)) != NULL)
        follow_take_command(server, command);
}

void follow_forward(struct server *server, u64 now_ns)
{
    struct forwarding *forwarding = &server->forwarding;
    if (forwarding_has_outlived(forwarding, now_ns))
        follow_forwarding_lost(server);
    end_passed(server);
    choose_read_path(server);
    forwarding_retry_deferred(forwarding, &server->raft, now_ns, &server->parked);
    bool holds = forwarding_awaits_session(forwarding, &server->raft, now_ns) ||
                 server->raft.leader == SERVER_NONE || forwarding_is_closed(forwarding);
    if (!holds)
        take_parked(server, now_ns);
    struct forwarding_outcome outcome = outcome_of(server);
    outcome.fail = outcome_time_out;
    bool resends = forwarding_expire(forwarding, now_ns, &outcome);
    if (holds) {
        /* It was known when they came, and later mail of the same pile has said otherwise; or it
         * takes nothing any more. */
        forwarding_take_back(forwarding, &server->parked);
        return;
    }
    if (resends)
        take_parked(server, now_ns);
    struct message message;
    while (forwarding_next(forwarding, &server->raft, server->options.message_bytes_max,
                           now_ns + server->options.forward_timeout_ns, &message))
        outbox_put(&server->outbox, &message);
}

bool follow_begin_takeover(struct server *server, u64 now_ns)
{
    if (server->forwarding.first == NULL)
        return true;
    forwarding_close(&server->forwarding, &server->raft, now_ns);
    return false;
}

bool follow_finish_takeover(struct server *server, u64 heard_ns)
{
    return forwarding_settle(&server->forwarding, heard_ns) && raft_may_campaign(&server->raft);
}

void follow_end(struct server *server, enum raft_state next, u64 now_ns)
{
    if (next != RAFT_FOLLOWER ||
        !forwarding_outlives_term(&server->forwarding, &server->raft, now_ns))
        follow_forwarding_lost(server);
}

void follow_forwarding_lost(struct server *server)
{
    struct forwarding_outcome outcome = outcome_of(server);
    forwarding_lost(&server->forwarding, &outcome);
    reply_assembly_clear(&server->assembly);
}

void follow_note_mail(struct server *server, const struct mail *mail, u64 now_ns)
{
    struct forwarding *forwarding = &server->forwarding;
    u64 busy_ns = mail_is_message(mail) ? keep_alive_busy_ns(&server->raft, &mail->as.message) : 0;
    if (busy_ns != 0)
        long_work_pause_clients(server, busy_ns, now_ns);
    if (mail->kind == MAIL_CONNECTED && mail->as.peer == server->raft.leader)
        follow_forwarding_lost(server);
    if (mail->kind == MAIL_DISCONNECTED && mail->as.peer == server->raft.leader)
        forwarding_wait_no_longer(forwarding, now_ns);
    if (mail->kind == MAIL_MET && mail->as.met.peer == server->raft.leader)
        forwarding->reconnected = mail->as.met.peer;
    if (!mail_is_message(mail) || mail->as.message.from != forwarding->reconnected)
        return;
    if (forwarding->first != NULL && forwarding->reconnected == server->raft.leader)
        follow_forwarding_lost(server);
    forwarding->reconnected = SERVER_NONE;
}

void follow_forward_unsent(void *context, u64 call)
{
    struct server *server = context;
    struct forwarding_outcome outcome = outcome_of(server);
    forwarding_unsent(&server->forwarding, call, &outcome);
}
