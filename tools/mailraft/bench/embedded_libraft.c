/* embedded_libraft.c - the benchmark's server on libraft, with its libuv storage and transport.
 *
 * Only the event loop's thread may call libraft, so commands always complete by callbacks. */
#include <raft.h>
#include <raft/uv.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tools/mailraft/bench/embedded.h"

struct program {
    struct embedded *run;
    struct raft raft;
    struct raft_apply *requests; /* one for each command in flight */
    uint64_t count;
};

/* ---- the state machine ---- */

static int apply(struct raft_fsm *machine, const struct raft_buffer *command, void **reply)
{
    struct program *program = machine->data;
    (void)embedded_apply(program->run, &program->count, command->base, command->len);
    *reply = &program->count; /* the callback follows at once */
    return 0;
}

static int save(struct raft_fsm *machine, struct raft_buffer *buffers[], unsigned *count)
{
    const struct program *program = machine->data;
    struct raft_buffer *buffer = raft_malloc(sizeof(*buffer));
    void *bytes = raft_malloc(sizeof(program->count));
    if (buffer == nullptr || bytes == nullptr) {
        raft_free(buffer);
        raft_free(bytes);
        return RAFT_NOMEM;
    }
    *buffer = (struct raft_buffer){.base = memcpy(bytes, &program->count, sizeof(program->count)),
                                   .len = sizeof(program->count)};
    *buffers = buffer;
    *count = 1;
    return 0;
}

static int restore(struct raft_fsm *machine, struct raft_buffer *buffer)
{
    struct program *program = machine->data;
    if (buffer->len != sizeof(program->count))
        return RAFT_MALFORMED;
    memcpy(&program->count, buffer->base, buffer->len);
    raft_free(buffer->base);
    return 0;
}

/* ---- the load ---- */

static void take_reply(struct raft_apply *request, int status, void *reply);

/* libraft takes over the command's memory, so each needs a copy, as libmailraft makes by itself. */
static void submit(struct raft_apply *request)
{
    struct program *program = request->data;
    struct embedded *run = program->run;
    const struct raft_buffer command = {.base = raft_malloc(run->size), .len = run->size};
    if (command.base != nullptr)
        memcpy(command.base, run->command, run->size);
    if (command.base == nullptr ||
        raft_apply(&program->raft, request, &command, 1, take_reply) != 0)
        embedded_complete(run, 0);
}

static void take_reply(struct raft_apply *request, int status, void *reply)
{
    const struct program *program = request->data;
    embedded_complete(program->run, status == 0 ? *(const uint64_t *)reply : 0);
    if (status == 0)
        submit(request);
}

static void begin_load_if_leader(uv_timer_t *timer)
{
    struct program *program = timer->data;
    if (raft_state(&program->raft) != RAFT_LEADER)
        return;
    (void)uv_timer_stop(timer);
    for (unsigned i = 0; i < program->run->in_flight; i++) {
        program->requests[i].data = program;
        submit(&program->requests[i]);
    }
    program->run->has_begun = true;
}

/* ---- the server ---- */

static int bootstrap(struct program *program)
{
    struct raft_configuration members;
    int status = 0;
    raft_configuration_init(&members);
    for (unsigned i = 0; i < EMBEDDED_SERVERS && status == 0; i++)
        status = raft_configuration_add(&members, i + 1, program->run->addresses[i], RAFT_VOTER);
    if (status == 0)
        status = raft_bootstrap(&program->raft, &members);
    raft_configuration_close(&members);
    return status;
}

void embedded_run_libraft(struct embedded *run)
{
    constexpr uint64_t POLL_MS = 100;
    struct program program = {.run = run,
                              .requests = calloc(run->in_flight, sizeof(*program.requests))};
    struct raft_fsm machine = {
        .version = 1, .data = &program, .apply = apply, .snapshot = save, .restore = restore};
    struct raft_uv_transport transport = {};
    struct raft_io io = {};
    uv_loop_t *loop = uv_default_loop();
    uv_timer_t timer = {.data = &program};
    int status = program.requests == nullptr ? RAFT_NOMEM : raft_uv_tcp_init(&transport, loop);
    if (status == 0)
        status = raft_uv_init(&io, loop, run->directory, &transport);
    if (status == 0)
        status = raft_init(&program.raft, &io, &machine, run->id, run->addresses[run->id - 1]);
    if (status == 0) {
        raft_set_election_timeout(&program.raft, EMBEDDED_ELECTION_MS);
        status = bootstrap(&program);
    }
    if (status == 0)
        status = raft_start(&program.raft);
    if (status == 0 && uv_timer_init(loop, &timer) == 0 &&
        uv_timer_start(&timer, begin_load_if_leader, POLL_MS, POLL_MS) == 0)
        (void)uv_run(loop, UV_RUN_DEFAULT);
    (void)fprintf(stderr, "embedded: %s: %s\n", raft_strerror(status), raft_errmsg(&program.raft));
    free(program.requests);
}
