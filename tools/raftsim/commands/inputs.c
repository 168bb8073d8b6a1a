/* inputs.c - see inputs.h. */
#include "tools/raftsim/commands/inputs.h"

#include <inttypes.h>

#include "common/value.h"
#include "server/kv/kv_store.h"
#include "server/kv/kv_transaction.h"
#include "tools/raftsim/checks/tiny_budgets.h"

constexpr u64 EPOCH_US = 1800000000000000;
constexpr u64 LARGE_VALUE_BYTES = 4096;
constexpr size_t LINE_BYTES_MAX = 400;
constexpr size_t WORD_BYTES_MAX = 24;

static const struct kv_limits limits = {
    .key_bytes_max = KIB, .value_bytes_max = 96 * KIB, .answer_bytes_max = MIB};

void inputs_deinit(struct inputs *inputs)
{
    replicas_deinit(&inputs->replicas);
    buffer_deinit(&inputs->queued);
    buffer_deinit(&inputs->body);
    buffer_deinit(&inputs->watched);
    buffer_deinit(&inputs->story);
}

static u64 wall_us(const struct inputs *inputs)
{
    return EPOCH_US + inputs->now.time_ns / NS_PER_US;
}

void inputs_wait(struct inputs *inputs, u64 duration_ns)
{
    inputs->now.time_ns += duration_ns;
    inputs->drawer.date_ms = wall_us(inputs) / 1000;
}

/* ---- what may differ between the stores ---- */

static void loosen(enum likeness *likeness, enum likeness least)
{
    if (*likeness < least)
        *likeness = least;
}

/* A command that is not named here must give the same reply on all stores. */
static void note_command(struct inputs *inputs, const struct kv_command_info *info, bool in_script,
                         bool may_meet_hash)
{
    enum kv_command command = info->command;
    struct replica_input *next = &inputs->next;
    bool lists_some = command == KV_SCAN || command == KV_STATE || command == KV_RANDOMKEY;
    /* Outside scripts, the order of keys is that of the hash tables. */
    if (!in_script && (lists_some || command == KV_KEYS)) {
        loosen(&next->when_restored, lists_some ? LIKENESS_NONE : LIKENESS_UNORDERED);
        loosen(&next->when_eager, next->when_restored);
    }
    /* These count due keys. */
    if (command == KV_DBSIZE || command == KV_SCAN)
        loosen(&next->when_eager, LIKENESS_NONE);
    /* Due fields count towards the size of a hash, which decides its encoding and its order. */
    if (may_meet_hash && (command == KV_HGETALL || command == KV_HKEYS || command == KV_HVALS))
        loosen(&next->when_eager, LIKENESS_UNORDERED);
    if (may_meet_hash && (command == KV_HLEN || command == KV_HRANDFIELD || command == KV_HSCAN ||
                          command == KV_OBJECT || command == KV_RAFT_USAGE))
        loosen(&next->when_eager, LIKENESS_NONE);
}

void inputs_note_nested(struct inputs *inputs, const struct kv_command_info *info)
{
    inputs->next.is_compound = true;
    note_command(inputs, info, true, true);
}

/* ---- feeding ---- */

static void feed(struct inputs *inputs, enum replica_input_kind kind)
{
    struct replicas *replicas = &inputs->replicas;
    struct replica_input *next = &inputs->next;
    inputs->drawer.index = inputs->now.id.index += kind != REPLICA_READ;
    next->kind = kind;
    next->context = inputs->now;
    if (kind == REPLICA_READ)
        next->context.id.term = 0;
    if (kind != REPLICA_ENTRY)
        next->context.date_ms = inputs->drawer.date_ms;
    if (kind != REPLICA_TICK) {
        next->data = inputs->body.data;
        next->size = inputs->body.size;
    }
    if (replicas->violated == NULL) {
        struct buffer *story = &inputs->story;
        replicas_feed(replicas, next);
        buffer_append_format(story, "(%s %" PRIu64 ", database %u, %" PRIu64 " us) -> ",
                             kind == REPLICA_READ ? "read after entry" : "entry",
                             inputs->now.id.index, inputs->database,
                             inputs->now.time_ns / NS_PER_US);
        replicas_quote(story, replicas->reply.data, replicas->reply.size, 2 * WORD_BYTES_MAX);
        if (replicas->violated != NULL) {
            buffer_append_string(&replicas->why, ", in: ");
            buffer_append(&replicas->why, story->data + inputs->line_start,
                          story->size - inputs->line_start);
        }
        buffer_append_string(story, "\n");
        inputs->line_start = story->size;
    }
    *next = (struct replica_input){0};
    inputs->database = 0;
    inputs->has_tiny_budget = false;
}

void inputs_tick(struct inputs *inputs)
{
    if (inputs->replicas.violated == NULL)
        buffer_append_string(&inputs->story, "tick ");
    feed(inputs, REPLICA_TICK);
}

/* Takes the drawer's words, which stay valid until the next draw. Returns false if the client port
 * would refuse them. */
static bool take_call(struct inputs *inputs, struct command_sample *call)
{
    struct drawer *drawer = &inputs->drawer;
    const struct kv_argument *words = drawer->words;
    u32 count = drawer->count;
    draw_clear(drawer);
    *call = (struct command_sample){.info = kv_command_find(words->data, words->size),
                                    .arguments = words + 1,
                                    .count = count - 1};
    buffer_clear(&inputs->body);
    return inputs->replicas.violated == NULL &&
           kv_command_check_sizes(&limits, call->info, call->arguments, call->count, &inputs->body);
}

static void describe(struct inputs *inputs, const struct command_sample *call)
{
    struct buffer *story = &inputs->story;
    const struct kv_argument *words = call->arguments - 1;
    for (u32 i = 0; i <= call->count && story->size < inputs->line_start + LINE_BYTES_MAX; i++) {
        replicas_quote(story, words[i].data, words[i].size, WORD_BYTES_MAX);
        buffer_append_string(story, i < call->count ? " " : "; ");
    }
}

/* Like the client port, this uses the short header where that will do. */
static struct kv_origin origin_of(struct inputs *inputs, const struct command_sample *sample,
                                  bool may_be_short)
{
    const struct kv_call call = kv_call_of(sample->info, sample->arguments, sample->count);
    if (may_be_short && inputs->database == 0 && !inputs->has_tiny_budget &&
        kv_call_has(&call, KV_BOUNDED) && !kv_call_needs_origin(&call) &&
        sample->count <= KV_UNBUDGETED_ARGUMENTS_MAX)
        return (struct kv_origin){0};
    struct kv_origin origin = {.extended = true,
                               .database = inputs->database,
                               .wall_us = wall_us(inputs),
                               .script = {KIB, MIB, 400000, 16 * MIB}};
    if (inputs->has_tiny_budget)
        tiny_budget_draw(rng_next(&inputs->drawer.rng), &origin.script);
    return origin;
}

/* Notes the states of the call's keys, and returns a digest of their values. */
static u64 examine_keys(struct inputs *inputs, u8 database, struct command_sample *sample)
{
    struct machine *store = inputs->replicas.reference;
    u64 digest = 0;
    for (u32 i = 0; i < sample->count; i++) {
        if (!kv_command_is_key(sample->info, sample->arguments, sample->count, i))
            continue;
        const struct kv_item *item = replicas_stored(store, database, &sample->arguments[i]);
        if (item != NULL && kv_is_due(kv_of(store), item)) {
            sample->met_due = true;
        } else if (item != NULL) {
            bool is_large = kv_item_value_size(item) >= LARGE_VALUE_BYTES;
            sample->met_large |= is_large;
            sample->met_small |= !is_large;
            sample->met_hash |= item->type == KV_TYPE_HASH;
            digest += item->digest;
        }
    }
    return digest;
}

/* Remembers what later calls can refer to. */
static void learn(struct inputs *inputs, const struct command_sample *call)
{
    const struct buffer *reply = &inputs->replicas.reply;
    struct drawer *drawer = &inputs->drawer;
    if (call->info->command == KV_WATCH) {
        struct value keys;
        (void)value_read(reply->data, reply->size, &keys);
        kv_watched_add(&inputs->watched, keys.data, keys.size);
        inputs->watches_hash |= call->met_hash;
    } else if (call->info->command == KV_RAFT_SESSION && kv_word_is(call->arguments, "open")) {
        drawer->sessions[1] = drawer->sessions[0];
        drawer->sessions[0] = inputs->now.id.index;
        drawer->serial = 0;
    }
}

void inputs_send(struct inputs *inputs, bool logs_read)
{
    struct replicas *replicas = &inputs->replicas;
    struct command_sample call;
    if (!take_call(inputs, &call))
        return;
    u8 database = inputs->database;
    u64 digest = examine_keys(inputs, database, &call);
    note_command(inputs, call.info, false, call.met_hash);
    describe(inputs, &call);
    const struct kv_origin origin = origin_of(inputs, &call, true);
    size_t size = kv_origin_encoded_size(&origin, call.arguments, call.count);
    kv_origin_encode(&limits, &origin, call.info->command, call.arguments, call.count,
                     buffer_reserve(&inputs->body, size));
    inputs->body.size = size;
    feed(inputs, call.info->writes || logs_read ? REPLICA_ENTRY : REPLICA_READ);
    call.has_succeeded = replicas->reply.size > 0 && replicas->reply.data[0] != '-';
    if (call.has_succeeded)
        learn(inputs, &call);
    if (inputs->options->observe == NULL)
        return;
    struct command_sample after = call;
    call.has_changed_key = examine_keys(inputs, database, &after) != digest;
    call.met_due &= replicas->eager != NULL && kv_has_backlog(kv_of(replicas->reference));
    inputs->options->observe(inputs->options->context, &call);
}

void inputs_queue(struct inputs *inputs)
{
    struct command_sample call;
    if (!take_call(inputs, &call) || !kv_transaction_takes(call.info->command))
        return;
    inputs->next.is_compound = true;
    note_command(inputs, call.info, false, true);
    describe(inputs, &call);
    const struct kv_origin origin = origin_of(inputs, &call, inputs->queued.size > 0);
    kv_transaction_add_from(&inputs->queued, &limits, &origin, call.info->command, call.arguments,
                            call.count);
}

void inputs_exec(struct inputs *inputs, bool is_conditional)
{
    const struct buffer *watched = is_conditional ? &inputs->watched : &(struct buffer){0};
    if (inputs->queued.size == 0)
        return;
    size_t size = kv_transaction_size(watched, &inputs->queued);
    buffer_clear(&inputs->body);
    kv_transaction_encode(&limits, watched, &inputs->queued, buffer_reserve(&inputs->body, size));
    inputs->body.size = size;
    buffer_clear(&inputs->queued);
    if (inputs->replicas.violated == NULL)
        buffer_append_string(&inputs->story, watched->size > 0 ? "exec after watch " : "exec ");
    if (is_conditional) {
        inputs->next.watches_hash = inputs->watches_hash;
        inputs->watches_hash = false;
        buffer_clear(&inputs->watched);
    }
    feed(inputs, REPLICA_ENTRY);
}
