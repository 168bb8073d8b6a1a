/* requests.c - see requests.h. */
#include "server/library/requests.h"

#include <errno.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "common/memory.h"
#include "common/sync.h"
#include "common/value.h"
#include "server/status/status.h"

/* Each body has its own block, and a message or a write of the log takes only a few dozen blocks.
 * So the log copies smaller commands, which puts them next to each other. */
constexpr u32 IN_PLACE_BYTES_MIN = 16 * KIB;

/* ---- from an answer to a result ---- */

static enum mailraft_result result_of_failure(enum command_failure why)
{
    switch (why) {
    case COMMAND_NO_LEADER:
    case COMMAND_LEADER_LOST:
        return MAILRAFT_NO_LEADER;
    case COMMAND_BUSY:
    case COMMAND_STALLED:
    case COMMAND_NO_DESCRIPTORS:
    case COMMAND_BEHIND:
    case COMMAND_EXPIRING:
        return MAILRAFT_BUSY;
    case COMMAND_NO_SPACE:
    case COMMAND_OVER_QUOTA:
        return MAILRAFT_NO_SPACE;
    case COMMAND_TOO_LARGE:
        return MAILRAFT_TOO_LARGE;
    case COMMAND_STOPPING:
        return MAILRAFT_STOPPED;
    case COMMAND_DIVERGED:
    case COMMAND_NO_SNAPSHOT:
    case COMMAND_SNAPSHOT_GONE:
    case COMMAND_SNAPSHOT_UNREADABLE:
    case COMMAND_ORDER_FAILED:
        return MAILRAFT_REFUSED;
    case COMMAND_UNKNOWN_OUTCOME:
    case COMMAND_EXPIRING_UNKNOWN:
    case COMMAND_ANSWER_LOST:
        return MAILRAFT_UNKNOWN;
    }
    UNREACHABLE();
}

/* ---- the sink ---- */

struct request {
    mailraft_done *done;
    void *context;
};

static thread_local bool is_telling;

bool requests_are_inside(void)
{
    return is_telling;
}

void requests_call(void (*callback)(void *context), void *context)
{
    is_telling = true;
    callback(context);
    is_telling = false;
}

static void release(struct command *command)
{
    struct requests *requests = CONTAINER_OF(command->sink, struct requests, sink);
    bool counted = command->class != COMMAND_STATUS;
    memory_free(command->owner);
    command_destroy(command);
    if (counted && atomic_fetch_sub(&requests->in_flight, 1) == 1 &&
        atomic_load(&requests->closed)) {
        mutex_lock(&requests->lock);
        condition_signal(&requests->drained);
        mutex_unlock(&requests->lock);
    }
}

static void end(struct command *command, enum mailraft_result result,
                const struct mailraft_answer *answer, const struct value *sentence)
{
    struct mailraft_error error = MAILRAFT_ERROR;
    const struct request *request = command->owner;
    error.result = result;
    if (sentence != NULL)
        (void)snprintf(error.text, sizeof(error.text), "%.*s", (int)sentence->size,
                       (const char *)sentence->data);
    is_telling = true;
    request->done(request->context, result, answer, &error);
    is_telling = false;
    release(command);
}

static void take_answer(struct command_sink *sink, struct command *command, const u8 *bytes,
                        size_t size)
{
    (void)sink;
    struct value value;
    size_t read = value_read(bytes, size, &value);
    if (read > 0 && value.kind == VALUE_ERROR) {
        /* A program's machine replies with bytes, so this error is the library's own. */
        struct failure failure;
        bool is_failure = failure_parse(bytes, size, &failure);
        end(command, is_failure ? result_of_failure(failure.why) : MAILRAFT_REFUSED, NULL, &value);
        return;
    }
    /* What is no simple value is for whoever knows what it asked. */
    bool whole = read == size && value.kind != VALUE_ARRAY && value.kind != VALUE_OTHER;
    char small[256];
    struct mailraft_answer answer = MAILRAFT_ANSWER;
    answer.data_size = whole ? value.size : size;
    char *text = answer.data_size < sizeof(small) ? small : memory_alloc(answer.data_size + 1);
    if (answer.data_size > 0)
        memcpy(text, whole ? value.data : bytes, answer.data_size);
    text[answer.data_size] = '\0';
    answer.data = text;
    end(command, MAILRAFT_OK, &answer, NULL);
    if (text != small)
        memory_free(text);
}

static void take_failure(struct command_sink *sink, struct command *command,
                         const struct failure *failure)
{
    (void)sink;
    struct buffer text;
    struct value value;
    buffer_init(&text);
    failure_value(failure, &text);
    (void)value_read(text.data, text.size, &value);
    end(command, result_of_failure(failure->why), NULL, &value);
    buffer_deinit(&text);
}

/* Its bytes are the answer: see server/status/status.h. */
static void take_status(struct command_sink *sink, struct command *command,
                        const struct server_status *status)
{
    (void)sink;
    struct mailraft_answer answer = MAILRAFT_ANSWER;
    answer.data_size = status_size(status);
    answer.data = memory_alloc(answer.data_size + 1);
    memcpy(answer.data, status, answer.data_size);
    ((char *)answer.data)[answer.data_size] = '\0';
    end(command, MAILRAFT_OK, &answer, NULL);
    mailraft_answer_free(&answer);
}

static void flush(struct command_sink *sink)
{
    (void)sink;
}

static const struct command_sink_ops ops = {
    .answer = take_answer,
    .fail = take_failure,
    .tell_status = take_status,
    .flush = flush,
};

void requests_init(struct requests *requests)
{
    requests->sink.ops = &ops;
    mutex_init(&requests->lock);
    condition_init(&requests->drained);
}

void requests_deinit(struct requests *requests)
{
    condition_deinit(&requests->drained);
    mutex_deinit(&requests->lock);
}

struct span request_body(const void *data, size_t size)
{
    struct block *block = block_create((u32)(RECORD_HEADER_SIZE + size));
    record_room_clear(block->data);
    if (size > 0)
        memcpy(block->data + RECORD_HEADER_SIZE, data, size);
    struct span body = span_of(block, block->data + RECORD_HEADER_SIZE, (u32)size);
    block_release(block);
    return body;
}

enum mailraft_result requests_post(struct requests *requests, struct mailbox *mailbox,
                                   enum command_class class, struct span body, u64 deadline_ns,
                                   mailraft_done *done, void *context)
{
    struct request *request = memory_alloc(sizeof(*request));
    *request = (struct request){done, context};
    struct command *command = command_create(class, body, &requests->sink);
    command->record_room = class == COMMAND_WRITE && body.size >= IN_PLACE_BYTES_MIN;
    command->arrived_ns = clock_monotonic_ns();
    command->owner = request;
    struct mail *mail = mail_create(MAIL_COMMANDS);
    command_list_put(&mail->as.commands, command);
    bool closed = false;
    if (class != COMMAND_STATUS) { /* counted first, so that a drain cannot miss it */
        atomic_fetch_add(&requests->in_flight, 1);
        closed = atomic_load(&requests->closed);
    }
    if (!closed && mailbox_post_until(mailbox, mail, deadline_ns, &closed))
        return MAILRAFT_OK;
    (void)command_list_take(&mail->as.commands);
    mail_destroy(mail);
    release(command);
    return closed ? MAILRAFT_STOPPED : MAILRAFT_BUSY;
}

void requests_set_closed(struct requests *requests, bool closed)
{
    atomic_store(&requests->closed, closed);
}

void requests_drain(struct requests *requests, u64 deadline_ns)
{
    mutex_lock(&requests->lock);
    while (atomic_load(&requests->in_flight) > 0 &&
           condition_wait_until(&requests->drained, &requests->lock, deadline_ns))
        continue;
    mutex_unlock(&requests->lock);
}

/* ---- to wait for an answer ---- */

void answer_put(struct mailraft_answer *answer, const void *data, size_t size)
{
    if (answer == NULL)
        return;
    mailraft_answer_free(answer);
    char *copy = memory_alloc(size + 1);
    if (size > 0)
        memcpy(copy, data, size);
    copy[size] = '\0';
    answer->data = copy;
    answer->data_size = size;
}

/* A semaphore wakes the caller with two system calls in all. A condition would need a third, to
 * unlock its mutex. */
struct wait {
    sem_t wake;
    _Atomic u32 references;
    _Atomic bool answered; /* the fields below are unset until then, and the caller's afterwards */
    enum mailraft_result result;
    struct mailraft_answer answer; /* a copy */
    struct mailraft_error error;
};

struct wait *wait_create(void)
{
    struct wait *wait = memory_alloc(sizeof(*wait));
    int failed = sem_init(&wait->wake, 0, 0);
    ASSERT(!failed);
    atomic_init(&wait->references, 2);
    atomic_init(&wait->answered, false);
    return wait;
}

/* Gives one reference back. wait_done has run before the last one goes. */
static void leave(struct wait *wait)
{
    if (atomic_fetch_sub_explicit(&wait->references, 1, memory_order_acq_rel) != 1)
        return;
    mailraft_answer_free(&wait->answer);
    (void)sem_destroy(&wait->wake);
    memory_free(wait);
}

/* Copies only as much of the text as is used. */
static void copy_error(struct mailraft_error *to, enum mailraft_result result,
                       const struct mailraft_error *from)
{
    to->result = result;
    to->server = from->server;
    memcpy(to->text, from->text, strlen(from->text) + 1);
}

void wait_done(void *context, enum mailraft_result result, const struct mailraft_answer *answer,
               const struct mailraft_error *error)
{
    struct wait *wait = context;
    wait->result = result;
    wait->answer = (struct mailraft_answer)MAILRAFT_ANSWER;
    if (answer != NULL)
        answer_put(&wait->answer, answer->data, answer->data_size);
    copy_error(&wait->error, result, error);
    atomic_store_explicit(&wait->answered, true, memory_order_release);
    int failed = sem_post(&wait->wake);
    ASSERT(!failed);
    leave(wait);
}

bool wait_until(struct wait *wait, u64 deadline_ns)
{
    while (!atomic_load_explicit(&wait->answered, memory_order_acquire)) {
        if (clock_monotonic_ns() >= deadline_ns)
            return false;
        u64 until_ns = clock_kernel_ns(deadline_ns);
        const struct timespec until = {.tv_sec = (time_t)(until_ns / NS_PER_S),
                                       .tv_nsec = (long)(until_ns % NS_PER_S)};
        int failed = sem_clockwait(&wait->wake, CLOCK_MONOTONIC, &until);
        ASSERT(!failed || errno == ETIMEDOUT || errno == EINTR);
    }
    return true;
}

enum mailraft_result wait_end(struct wait *wait, u64 deadline_ns, struct mailraft_answer *answer,
                              struct mailraft_error *error)
{
    static const struct mailraft_error timed_out = {
        .text = "timed out waiting for the server; the request may still complete: check for a "
                "stalled disk"};
    bool answered = wait_until(wait, deadline_ns);
    enum mailraft_result result = answered ? wait->result : MAILRAFT_UNKNOWN;
    mailraft_answer_free(answer);
    if (answered && answer != NULL) {
        answer->data = wait->answer.data;
        answer->data_size = wait->answer.data_size;
        wait->answer.data = NULL;
    }
    if (error != NULL)
        copy_error(error, result, answered ? &wait->error : &timed_out);
    leave(wait);
    return result;
}
