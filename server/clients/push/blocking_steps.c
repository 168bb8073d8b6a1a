/* blocking_steps.c - see blocking_steps.h. */
#include "server/clients/push/blocking_steps.h"

#include <string.h>

#include "common/memory.h"
#include "common/sockets.h"
#include "common/value.h"

enum {
    STREAM_ID_SIZE = 2 * VALUE_NUMBER_SIZE + 1,
    STEPS_PER_ROUND = 1024,  /* then other clients get their turn */
    CHECK_INTERVAL_MS = 1000 /* a new setting or member can move the time at which state is stale */
};

static struct kv_argument *keys_of(struct blocking_steps *steps)
{
    return &steps->words[1 + steps->form.first_key];
}

static struct kv_argument *unresolved_id(struct blocking_steps *steps)
{
    return &keys_of(steps)[steps->form.key_count + steps->resolved];
}

static enum blocking_step first_step(struct blocking_steps *steps)
{
    if (steps->info->command != KV_XREAD)
        return STEP_PROBE;
    for (; steps->resolved < steps->form.key_count; steps->resolved++) {
        if (kv_word_is(unresolved_id(steps), "$"))
            return STEP_RESOLVE;
    }
    return STEP_EXECUTE;
}

static size_t room_for(const struct kv_argument *argument)
{
    return kv_word_is(argument, "$") ? STREAM_ID_SIZE : argument->size;
}

u64 blocking_steps_begin(struct blocking_steps *steps, struct waiters *waiters, u8 database,
                         const struct kv_command_info *info, const struct kv_argument *arguments,
                         u32 count, const struct blocking_form *form, u64 now_ns)
{
    size_t size = (count + 1) * sizeof(*arguments);
    for (u32 i = 0; i < count; i++)
        size += room_for(&arguments[i]);
    *steps = (struct blocking_steps){
        .info = info, .form = *form, .count = count, .words = memory_alloc(size)};
    steps->words[0] = (struct kv_argument){(const u8 *)info->name, (u32)strlen(info->name)};
    u8 *to = (u8 *)&steps->words[count + 1];
    for (u32 i = 0; i < count; i++) {
        if (arguments[i].size > 0)
            memcpy(to, arguments[i].data, arguments[i].size);
        steps->words[i + 1] = (struct kv_argument){to, arguments[i].size};
        to += room_for(&arguments[i]);
    }
    const struct waiter_keys keys = {database, form->type, keys_of(steps), form->key_count,
                                     form->group != 0 ? &steps->words[1 + form->group] : NULL};
    u64 deadline_ns = form->timeout_ns == 0 ? UINT64_MAX : now_ns + form->timeout_ns;
    steps->step = first_step(steps);
    return size + waiters_add(waiters, &steps->waiter, &keys, deadline_ns);
}

void blocking_steps_end(struct blocking_steps *steps, struct waiters *waiters, bool served)
{
    waiters_remove(waiters, &steps->waiter, served);
    memory_free(steps->words);
}

/* `word` is a `$`, which has room for any ID. */
static void replace_id(struct blocking_steps *steps, struct kv_argument *word, const u8 *id,
                       size_t size)
{
    u8 *bytes = (u8 *)steps->words;
    memcpy(bytes + (word->data - bytes), id, size);
    word->size = (u32)size;
}

void blocking_steps_write_ids(struct blocking_steps *steps, struct buffer *to)
{
    const struct kv_argument *ids = keys_of(steps) + steps->form.key_count;
    for (u32 i = 0; i < steps->form.key_count; i++) {
        buffer_append(to, ids[i].data, ids[i].size);
        buffer_append_string(to, " ");
    }
}

void blocking_steps_take_ids(struct blocking_steps *steps, const u8 *ids, size_t size)
{
    if (steps->step != STEP_RESOLVE)
        return;
    const u8 *end = ids + size;
    for (u32 i = 0; i < steps->form.key_count; i++) {
        struct kv_argument *word = &keys_of(steps)[steps->form.key_count + i];
        const u8 *space = memchr(ids, ' ', (size_t)(end - ids));
        if (space == NULL)
            break;
        if (kv_word_is(word, "$") && space - ids <= STREAM_ID_SIZE)
            replace_id(steps, word, ids, (size_t)(space - ids));
        ids = space + 1;
    }
    steps->step = first_step(steps);
}

void blocking_steps_request(struct blocking_steps *steps, struct blocking_request *request)
{
    const struct kv_argument *keys = keys_of(steps);
    if (steps->step == STEP_PROBE && steps->waiter.is_offered)
        steps->step = STEP_EXECUTE;
    steps->waiter.is_offered = false;
    if (steps->step == STEP_RESOLVE) {
        *request = (struct blocking_request){.command = KV_XREVRANGE,
                                             .arguments = request->storage,
                                             .count = ARRAY_LENGTH(request->storage),
                                             .storage = {keys[steps->resolved],
                                                         {(const u8 *)"+", 1},
                                                         {(const u8 *)"-", 1},
                                                         {(const u8 *)"count", 5},
                                                         {(const u8 *)"1", 1}}};
    } else if (steps->step == STEP_PROBE && steps->form.group != 0) {
        *request = (struct blocking_request){
            .command = KV_RAFT_XREADY, .arguments = steps->words + 1, .count = steps->count};
    } else if (steps->step == STEP_PROBE) {
        *request = (struct blocking_request){
            .command = KV_EXISTS, .arguments = keys, .count = steps->form.key_count};
    } else {
        *request = (struct blocking_request){
            .command = steps->info->command, .arguments = steps->words + 1, .count = steps->count};
    }
    request->may_be_stale = steps->step == STEP_PROBE && !waiters_are_blocked(&steps->waiter);
}

/* ---- replies from the server ---- */

/* Any later entry has a higher ID than the newest that exists, even if newer ones were deleted. */
static bool take_newest_id(struct blocking_steps *steps, const u8 *value, size_t size)
{
    struct value id;
    size_t at = value_read(value, size, &id);
    if (id.kind == VALUE_ARRAY && id.count == 0) {
        id = (struct value){.kind = VALUE_BYTES, .data = (const u8 *)"0-0", .size = 3};
    } else if (id.kind == VALUE_ARRAY) {
        at += value_read(value + at, size - at, &id); /* the head of the entry */
        (void)value_read(value + at, size - at, &id);
    }
    if (id.kind != VALUE_BYTES || id.size == 0 || id.size > STREAM_ID_SIZE)
        return false;
    replace_id(steps, unresolved_id(steps), id.data, id.size);
    steps->resolved++;
    return true;
}

static bool is_wrong_type(const struct value *reply)
{
    static const char code[] = "WRONGTYPE ";
    return reply->kind == VALUE_ERROR && reply->size >= strlen(code) &&
           memcmp(reply->data, code, strlen(code)) == 0;
}

enum result { RESULT_NOTHING, RESULT_NEXT_STEP, RESULT_FINAL };

static enum result advance(struct blocking_steps *steps, const u8 *value, size_t size)
{
    struct value head;
    (void)value_read(value, size, &head);
    if (steps->step == STEP_PROBE && head.kind == VALUE_INTEGER) {
        if (head.data[0] == '0')
            return RESULT_NOTHING;
        steps->step = STEP_EXECUTE;
        return RESULT_NEXT_STEP;
    }
    bool resolves = steps->step == STEP_RESOLVE;
    if (resolves && is_wrong_type(&head)) {
        steps->step = STEP_EXECUTE; /* an error in an earlier argument takes precedence */
        return RESULT_NEXT_STEP;
    }
    if (resolves ? !take_newest_id(steps, value, size) : head.kind != VALUE_NULL)
        return RESULT_FINAL;
    steps->step = first_step(steps);
    /* Waiting with an unresolved `$` would skip the entry that ends the wait. */
    return resolves || steps->step == STEP_RESOLVE ? RESULT_NEXT_STEP : RESULT_NOTHING;
}

enum blocking_next blocking_steps_take_reply(struct blocking_steps *steps, struct waiters *waiters,
                                             const u8 *value, size_t size, u64 now_ns)
{
    enum result result = advance(steps, value, size);
    if (result == RESULT_FINAL)
        return BLOCKING_REPLY;
    if (result == RESULT_NOTHING)
        waiters_park(waiters, &steps->waiter, now_ns);
    else if (steps->waiter.has_waited)
        waiters_continue(waiters, &steps->waiter); /* in order of arrival */
    else
        return BLOCKING_SUBMIT;
    return BLOCKING_WAIT;
}

/* ---- rounds ---- */

static u64 stale_due_ns(const struct waiters *waiters, struct blocking_clock clock)
{
    return clock.is_failing ? clock.stale_from_ns : u64_max(clock.stale_from_ns, waiters->polls_ns);
}

void blocking_steps_round(struct waiters *waiters, struct blocking_clock clock,
                          void (*resume)(void *context, struct blocking_steps *steps,
                                         enum blocking_wake why),
                          void *context)
{
    u64 now_ns = clock.now_ns;
    for (u32 i = 0; i < STEPS_PER_ROUND; i++) {
        bool expired;
        struct waiter *waiter = waiters_take(waiters, now_ns, &expired);
        if (waiter == NULL)
            break;
        resume(context, CONTAINER_OF(waiter, struct blocking_steps, waiter),
               expired ? BLOCKING_EXPIRED : BLOCKING_DUE);
    }
    if (now_ns < stale_due_ns(waiters, clock))
        return;
    /* A server that applies nothing would never wake them, but its leader knows their keys. */
    waiters->polls_ns = now_ns + (CHECK_INTERVAL_MS * NS_PER_MS);
    if (!clock.is_failing)
        (void)waiters_signal(waiters, 0, NULL, KV_TYPE_STRING, false);
    while (clock.is_failing && waiters->heap_count > 0)
        resume(context, CONTAINER_OF(waiters->heap[0], struct blocking_steps, waiter),
               BLOCKING_STALE);
}

int blocking_steps_timeout_ms(struct waiters *waiters, struct blocking_clock clock)
{
    u64 now_ns = clock.now_ns;
    if (waiters->count == 0)
        return -1;
    u64 due_ns = u64_min(waiters_due_ns(waiters), now_ns + CHECK_INTERVAL_MS * NS_PER_MS);
    if (waiters->heap_count > 0)
        due_ns = u64_min(due_ns, stale_due_ns(waiters, clock));
    return poller_timeout_ms(due_ns, now_ns);
}
