/* blocking.c - see blocking.h. */
#include "server/clients/requests/blocking.h"

#include "common/memory.h"
#include "common/value.h"
#include "server/clients/requests/blocked.h"
#include "server/clients/requests/gateway_marks.h"

#define PROMPT_MIN_NS (100 * NS_PER_MS)
/* An outage that begins this soon after a worker's previous command can cost its next job. */
#define QUORUM_RECENT_NS (10 * NS_PER_MS)

static const char closing_error[] = "UNBLOCKED the connection is closing; nothing was executed";

/* ---- commands to the server ---- */

static void take_reply(struct completion *completion);

/* A pop that enters the log without a quorum is executed later, when nobody waits for its job. */
static bool has_recent_quorum(const struct clients *clients, struct connection *connection)
{
    u64 quorum_ns = replies_measure(&connection->replies).quorum_ns;
    return quorum_ns != 0 && clients->now_ns < quorum_ns + QUORUM_RECENT_NS;
}

static void submit_step(struct clients *clients, struct blocked *blocked)
{
    static const struct continuation then = {.resume = take_reply, .relays = true};
    struct blocking_request request;
    blocking_steps_request(&blocked->steps, &request);
    struct connection *connection = blocked->connection;
    struct submission step = submission_of(clients, connection, connection->database,
                                           request.command, request.arguments, request.count);
    step.then = &then;
    step.is_probe = request.may_be_stale && has_recent_quorum(clients, connection);
    step.is_patient = step.class == COMMAND_WRITE;
    submit(clients, connection, &step);
    blocked->active_ns = clients->now_ns;
}

/* Whether the command is older than an election timeout. It may have waited unread, while this
 * process was frozen or an earlier command was suspended. */
static bool is_late(const struct clients *clients, const struct blocked *blocked)
{
    u64 elapsed_ns = u64_max(clients->now_ns - blocked->received_ns,
                             connection_input_age_ns(blocked->connection, clients->now_ns));
    if (elapsed_ns <= PROMPT_MIN_NS || clients->options.liveness == NULL)
        return false;
    struct server_status status;
    status_take_stalled(clients->options.liveness, clients->now_ns, &status);
    return elapsed_ns > status.raft_election_timeout_ms * NS_PER_MS;
}

/* A client that has closed only its sending side looks like one that has left. It is served if the
 * first attempt is prompt, and it has never waited for a reply. */
static bool is_abandoned(const struct clients *clients, const struct blocked *blocked)
{
    return connection_has_left(blocked->connection) &&
           (blocked->steps.waiter.has_waited || blocked->connection->input.takes_turns ||
            is_late(clients, blocked));
}

/* Submits the next step, unless permissions or the server's condition have changed since the
 * command was accepted. Then `reply` says why. */
static bool proceed(struct clients *clients, struct blocked *blocked, struct reply *reply,
                    struct command_outcome *outcome)
{
    if (clients->service.refusal.failed) {
        *outcome = slot_reply_of_failure(reply->to, clients->service.refusal.why).outcome;
        return false;
    }
    if (!command_is_allowed(clients, blocked->connection, blocked->steps.info, NULL,
                            blocked->steps.words, blocked->steps.count + 1, reply))
        return false;
    submit_step(clients, blocked);
    return true;
}

/* ---- the beginning ---- */

/* After a retransmission, the client's host sends the end of its stream only once it has an ACK.
 * Corking sends that at once. */
static void prompt_for_close(const struct connection *connection)
{
    if (connection->input.follows_silence && connection->input.takes_turns &&
        connection->departure.held_at == 0 && connection_cork(connection, true))
        (void)connection_cork(connection, false);
}

/* A command that was sent to another server first continues where it was. */
static void continue_moved(struct blocked *blocked)
{
    const struct gateway_lane *lane = blocked->connection->replies.gateway;
    if (lane->stream_ids.size > 0)
        blocking_steps_take_ids(&blocked->steps, lane->stream_ids.data, lane->stream_ids.size);
}

void blocking_begin(struct clients *clients, struct connection *connection,
                    const struct kv_command_info *info, const struct kv_argument *arguments,
                    u32 count, const struct blocking_form *form)
{
    struct blocked *blocked = memory_alloc(sizeof(*blocked));
    *blocked = (struct blocked){.connection = connection,
                                .received_ns = connection->input.heard_ns,
                                .muted = connection_is_muted(connection)};
    connection->blocked = blocked;
    prompt_for_close(connection);
    struct blocking_form rest = *form;
    if (connection_is_lane(connection) && rest.timeout_ns != 0)
        rest.timeout_ns -=
            u64_min(connection->replies.gateway->attach.waited_ms * NS_PER_MS, rest.timeout_ns - 1);
    connection->holdings.blocked =
        sizeof(*blocked) + blocking_steps_begin(&blocked->steps, &clients->feeds.waiters,
                                                connection->database, info, arguments, count, &rest,
                                                clients->now_ns);
    if (connection_is_lane(connection))
        continue_moved(blocked);
    submit_step(clients, blocked);
}

/* ---- replies from the server ---- */

static void share_stream_ids(struct blocked *blocked)
{
    struct buffer ids = {0};
    blocking_steps_write_ids(&blocked->steps, &ids);
    gateway_note_stream_ids(blocked->connection, &ids);
    buffer_deinit(&ids);
}

/* Writes the client's reply only if the blocking command ends with this step. */
static void take_reply(struct completion *completion)
{
    struct clients *clients = completion->clients;
    struct connection *connection = completion->connection;
    struct reply *reply = &completion->reply;
    const u8 *value = completion->result.value;
    size_t size = completion->result.size;
    struct blocked *blocked = connection->blocked;
    if (blocked == NULL) /* the connection was closed in this round */
        return;
    bool resolves = blocked->steps.step == STEP_RESOLVE;
    enum blocking_next next = blocking_steps_take_reply(&blocked->steps, &clients->feeds.waiters,
                                                        value, size, clients->now_ns);
    if (resolves && blocked->steps.step != STEP_RESOLVE && connection_is_lane(connection))
        share_stream_ids(blocked);
    if (next == BLOCKING_REPLY) {
        completion_relay(completion);
        blocked_finish(clients, blocked, reply->to, value[0] != '-');
    } else if (is_abandoned(clients, blocked)) {
        reply_error(reply, "%s", closing_error);
        blocked_finish(clients, blocked, reply->to, false);
        connection_end(connection, END_CLIENT_LEFT);
    } else if (next == BLOCKING_SUBMIT && !proceed(clients, blocked, reply, &completion->outcome)) {
        blocked_finish(clients, blocked, reply->to, false);
    }
}

/* ---- the port's rounds ---- */

static void resume(void *context, struct blocking_steps *steps, enum blocking_wake why)
{
    struct clients *clients = context;
    struct blocked *blocked = CONTAINER_OF(steps, struct blocked, steps);
    if (why == BLOCKING_STALE) {
        blocked_fail_stale(clients, blocked->connection);
        return;
    }
    bool expired = why == BLOCKING_EXPIRED;
    struct command_outcome outcome = {0};
    struct reply reply = {&clients->reply, blocked->connection->replies.protocol};
    buffer_clear(reply.to);
    if (expired && blocked->unblock_with_error) {
        reply_error(&reply, "UNBLOCKED client unblocked via CLIENT UNBLOCK");
    } else if (expired) {
        reply_null_array(&reply);
    } else if (is_abandoned(clients, blocked)) {
        reply_error(&reply, "%s", closing_error);
        connection_end(blocked->connection, END_CLIENT_LEFT);
    } else if (proceed(clients, blocked, &reply, &outcome)) {
        return;
    }
    blocked_finish_idle(clients, blocked, outcome);
}

static struct blocking_clock clock_of(const struct clients *clients)
{
    const struct service *service = &clients->service;
    return (struct blocking_clock){clients->now_ns, service->stale_from_ns,
                                   service->failure.failed};
}

void blocking_work(struct clients *clients)
{
    struct waiters *waiters = &clients->feeds.waiters;
    if (waiters->count == 0)
        return;
    blocking_steps_round(waiters, clock_of(clients), resume, clients);
}

int blocking_timeout_ms(struct clients *clients)
{
    return blocking_steps_timeout_ms(&clients->feeds.waiters, clock_of(clients));
}
