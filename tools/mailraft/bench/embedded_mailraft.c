/* embedded_mailraft.c - the benchmark's server on libmailraft, through its public interface. */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "server/include/mailraft.h"
#include "tools/mailraft/bench/embedded.h"

struct program {
    struct embedded *run;
    struct mailraft *server;
};

/* ---- the state machine ---- */

struct counter {
    struct embedded *run;
    uint64_t count;
};

static void *create(void *run)
{
    struct counter *counter = malloc(sizeof(*counter));
    if (counter != nullptr)
        *counter = (struct counter){.run = run};
    return counter;
}

static void apply(void *state, [[maybe_unused]] const struct mailraft_entry *entry,
                  const void *command, size_t size, struct mailraft_writer *reply)
{
    struct counter *counter = state;
    uint64_t count = embedded_apply(counter->run, &counter->count, command, size);
    reply->write(reply, &count, sizeof(count));
}

static void save(void *state, struct mailraft_writer *to)
{
    const struct counter *counter = state;
    to->write(to, &counter->count, sizeof(counter->count));
}

static bool restore(void *state, struct mailraft_reader *from)
{
    struct counter *counter = state;
    return from->read(from, &counter->count, sizeof(counter->count)) == sizeof(counter->count);
}

/* ---- the load ---- */

static void complete(struct embedded *run, enum mailraft_result result,
                     const struct mailraft_answer *reply)
{
    uint64_t count = 0;
    if (result == MAILRAFT_OK && reply->data_size == sizeof(count))
        memcpy(&count, reply->data, sizeof(count));
    embedded_complete(run, count);
}

static mailraft_done take_reply;

static void submit(struct program *program)
{
    struct embedded *run = program->run;
    if (mailraft_submit(program->server, run->command, run->size, take_reply, program) !=
        MAILRAFT_OK)
        embedded_complete(run, 0);
}

static void take_reply(void *context, enum mailraft_result result,
                       const struct mailraft_answer *reply,
                       [[maybe_unused]] const struct mailraft_error *error)
{
    struct program *program = context;
    complete(program->run, result, reply);
    if (result == MAILRAFT_OK)
        submit(program);
}

static void *call_repeatedly(void *context)
{
    const struct program *program = context;
    struct embedded *run = program->run;
    struct mailraft_answer reply = MAILRAFT_ANSWER;
    enum mailraft_result result;
    do {
        result = mailraft_do(program->server, run->command, run->size, &reply, nullptr);
        complete(run, result, &reply);
    } while (result == MAILRAFT_OK);
    mailraft_answer_free(&reply);
    return nullptr;
}

static void begin_load(struct program *program)
{
    for (unsigned i = 0; i < program->run->in_flight; i++) {
        pthread_t thread;
        if (!program->run->by_threads)
            submit(program);
        else if (pthread_create(&thread, nullptr, call_repeatedly, program) != 0)
            embedded_complete(program->run, 0);
    }
    program->run->has_begun = true;
}

/* ---- the server ---- */

/* The barrier also waits until the new leader has committed an entry. */
static bool leads(struct mailraft *server)
{
    struct mailraft_status status = MAILRAFT_STATUS;
    return mailraft_status(server, &status, nullptr) == MAILRAFT_OK &&
           status.state == MAILRAFT_STATE_LEADER &&
           mailraft_barrier(server, nullptr) == MAILRAFT_OK;
}

void embedded_run_mailraft(struct embedded *run)
{
    const struct mailraft_machine machine = {.size = sizeof(machine),
                                             .context = run,
                                             .create = create,
                                             .destroy = free,
                                             .apply = apply,
                                             .save = save,
                                             .restore = restore};
    char config[256];
    (void)snprintf(config, sizeof(config),
                   "server 1 %s\nserver 2 %s\nserver 3 %s\nelection-timeout %ums..%ums\n",
                   run->addresses[0], run->addresses[1], run->addresses[2], EMBEDDED_ELECTION_MS,
                   2 * EMBEDDED_ELECTION_MS);
    struct mailraft_options options = MAILRAFT_OPTIONS;
    options.id = run->id;
    options.config = config;
    options.data = run->directory;
    options.founding = run->id == 1 ? MAILRAFT_FOUND : MAILRAFT_JOIN;
    options.machine = &machine;
    struct program program = {.run = run};
    struct mailraft_error error = MAILRAFT_ERROR;
    if (mailraft_create(&options, &program.server, &error) != MAILRAFT_OK ||
        mailraft_start(program.server, &error) != MAILRAFT_OK) {
        (void)fprintf(stderr, "embedded: %s\n", error.text);
        return;
    }
    while (!leads(program.server))
        (void)usleep(100000);
    begin_load(&program);
    for (;;)
        (void)pause();
}
