/* replicas.c - see replicas.h. */
#include "tools/raftsim/commands/replicas.h"

#include <ctype.h>

#include "server/kv/kv_due_fields.h"
#include "server/kv/kv_transaction.h"
#include "tools/raftsim/checks/tiny_budgets.h"
#include "tools/raftsim/commands/draw.h"

static const char agree[] = "replicas agree";
static const char hidden[] = "due keys are hidden";

constexpr u64 INPUTS_PER_SNAPSHOT = 100;
constexpr size_t QUOTED_REPLY_BYTES = 160;

void replicas_init(struct replicas *replicas, u64 seed, bool has_eager)
{
    *replicas = (struct replicas){.reference = kv_create(),
                                  .follower = kv_create(),
                                  .restored = kv_create(),
                                  .eager = has_eager ? kv_create() : NULL};
    rng_init(&replicas->rng, seed);
    replicas->follower->ops->set_seed(replicas->follower, rng_next(&replicas->rng));
}

static void discard(struct machine **store)
{
    if (*store != NULL)
        (*store)->ops->destroy(*store);
    *store = NULL;
}

void replicas_deinit(struct replicas *replicas)
{
    discard(&replicas->reference);
    discard(&replicas->follower);
    discard(&replicas->restored);
    discard(&replicas->eager);
    discard(&replicas->loading);
    discard(&replicas->verifier);
    buffer_deinit(&replicas->reply);
    buffer_deinit(&replicas->other);
    buffer_deinit(&replicas->replay);
    buffer_deinit(&replicas->why);
}

const struct kv_item *replicas_stored(struct machine *store, u8 database,
                                      const struct kv_argument *key)
{
    struct kv *kv = kv_of(store);
    kv->database = database;
    return kv_find_stored(kv, key, kv_hash(store->seed, key));
}

void replicas_quote(struct buffer *to, const u8 *data, size_t size, size_t size_max)
{
    for (size_t i = 0; i < size && i < size_max; i++)
        buffer_append(to, isprint(data[i]) ? &data[i] : (const u8 *)" ", 1);
    if (size > size_max)
        buffer_append_string(to, "...");
}

/* ---- comparing ---- */

/* Returns whether this is the first failure, whose text the caller may then extend. */
static bool fail(struct replicas *replicas, const char *check, const char *text)
{
    if (replicas->violated != NULL)
        return false;
    replicas->violated = check;
    buffer_append_string(&replicas->why, text);
    return true;
}

static u64 sum_of_lines(const struct buffer *reply)
{
    u64 sum = 0;
    for (size_t at = 0, size; at < reply->size; at += size + 1) {
        const u8 *end = memchr(reply->data + at, '\n', reply->size - at);
        size = end != NULL ? (size_t)(end - reply->data) - at : reply->size - at;
        sum += kv_hash(0, &(struct kv_argument){reply->data + at, (u32)size});
    }
    return sum;
}

static size_t common_prefix(const struct buffer *one, const struct buffer *other)
{
    size_t size = 0;
    while (size < one->size && size < other->size && one->data[size] == other->data[size])
        size++;
    return size;
}

static void compare_replies(struct replicas *replicas, enum likeness likeness, const char *check,
                            const char *store)
{
    const struct buffer *own = &replicas->reply;
    const struct buffer *other = &replicas->other;
    size_t same = common_prefix(own, other);
    if ((same == own->size && same == other->size) || likeness == LIKENESS_NONE ||
        (likeness == LIKENESS_UNORDERED && sum_of_lines(own) == sum_of_lines(other)) ||
        !fail(replicas, check, "the reply is \""))
        return;
    size_t from = same - u64_min(same, QUOTED_REPLY_BYTES / 2);
    replicas_quote(&replicas->why, own->data + from, own->size - from, QUOTED_REPLY_BYTES);
    buffer_append_format(&replicas->why, "\", but %s replies \"", store);
    replicas_quote(&replicas->why, other->data + from, other->size - from, QUOTED_REPLY_BYTES);
    buffer_append_format(&replicas->why, "\" (from byte %zu)", from);
}

static void compare_states(struct replicas *replicas, struct machine *store, const char *name)
{
    struct machine *reference = replicas->reference;
    if ((store->ops->digest(store) != reference->ops->digest(reference) ||
         store->ops->usage(store).used_bytes != reference->ops->usage(reference).used_bytes) &&
        fail(replicas, agree, name))
        buffer_append_string(&replicas->why, " has another state");
}

/* A different charge gives a different state as soon as a limit lies between the two. */
static void compare_charges(struct replicas *replicas, struct machine *store, const char *name)
{
    const struct kv *own = kv_of(replicas->reference);
    const struct kv *other = kv_of(store);
    bool is_logged_read = own->now.id.term == 0;
    if (!is_logged_read &&
        (own->budget.work != other->budget.work ||
         own->budget.memory_left != other->budget.memory_left ||
         own->scripting.budget.steps != other->scripting.budget.steps) &&
        fail(replicas, agree, name))
        buffer_append_string(&replicas->why, " charges another amount");
}

/* ---- backlogs ---- */

/* One of the keys that calls can name, in database 0 or 1. */
struct drawn_key {
    u8 database;
    u8 name[2];
};

constexpr u32 DRAWN_KEYS = 2 * DRAW_KEY_KINDS * DRAW_KEY_DIGITS;

static struct drawn_key drawn_key(u32 number)
{
    return (struct drawn_key){number % 2,
                              {(u8)DRAW_KEY_LETTERS[number / 2 % DRAW_KEY_KINDS],
                               (u8)('0' + number / 2 / DRAW_KEY_KINDS)}};
}

static const struct kv_item *visible_item(struct machine *store, struct drawn_key key)
{
    const struct kv_item *item =
        replicas_stored(store, key.database, &(struct kv_argument){key.name, sizeof(key.name)});
    return item != NULL && !kv_is_due(kv_of(store), item) ? item : NULL;
}

/* 0 for a missing key. The digest of a hash depends on when its due fields were deleted. */
static u64 visible_digest(struct machine *store, struct drawn_key key)
{
    const struct kv_item *item = visible_item(store, key);
    if (item == NULL || item->type != KV_TYPE_HASH)
        return item != NULL ? item->digest : 0;
    const struct kv_collection hash = kv_item_collection(item, &(struct kv_forest){0});
    u64 fields = kv_collection_count(&hash) - kv_due_field_count(kv_of(store), &hash);
    return fields != 0 ? kv_hash_pair(fields, kv_item_due(item)) : 0;
}

/* The number of the first key that the eager store holds differently, or DRAWN_KEYS. */
static u32 first_difference(struct replicas *replicas)
{
    u32 number = 0;
    while (number < DRAWN_KEYS && visible_digest(replicas->reference, drawn_key(number)) ==
                                      visible_digest(replicas->eager, drawn_key(number)))
        number++;
    return number;
}

/* As in Redis, a hash exists until its last due field is deleted. Call this between the deletions
 * of the eager store and the input. A transaction or script can itself delete the other fields. */
static bool may_meet_hollow_hash(struct replicas *replicas, const struct replica_input *input)
{
    for (u32 number = 0; number < DRAWN_KEYS; number++) {
        const struct kv_item *own = visible_item(replicas->reference, drawn_key(number));
        if (own == NULL || own->type != KV_TYPE_HASH)
            continue;
        const struct kv_item *other = visible_item(replicas->eager, drawn_key(number));
        if (other == NULL ||
            (input->is_compound && kv_item_value_size(other) != kv_item_value_size(own)))
            return true;
    }
    return false;
}

/* ---- the stores ---- */

static void give(struct machine *store, const struct replica_input *input, struct buffer *reply)
{
    switch (input->kind) {
    case REPLICA_TICK:
        store->ops->pass_time(store, &input->context);
        break;
    case REPLICA_ENTRY:
        store->ops->apply(store, &input->context, input->data, input->size, reply);
        break;
    case REPLICA_READ:
        store->ops->read(store, &input->context, input->data, input->size, reply);
        break;
    }
}

/* Makes random reads comparable, and clears the charges of an earlier script. */
static void prepare(struct replicas *replicas, struct machine *store, struct buffer *reply)
{
    kv_of(store)->draws = replicas->input_count;
    kv_of(store)->scripting.budget.steps = 0;
    buffer_clear(reply);
}

static void feed_follower(struct replicas *replicas, const struct replica_input *input)
{
    static const char name[] = "a store without a waiting client";
    struct machine *store = replicas->follower;
    prepare(replicas, store, &replicas->other);
    if (input->kind == REPLICA_ENTRY) {
        struct machine_command command = {
            .context = input->context, .data = input->data, .size = input->size};
        store->ops->hint(store->seed, input->data, input->size, &command.hint);
        (void)store->ops->apply_batch(store, &command, 1, UINT64_MAX, &replicas->other);
        compare_charges(replicas, store, name);
    } else if (input->kind == REPLICA_TICK) {
        give(store, input, NULL);
    } else {
        (void)store->ops->tidy(store);
    }
    compare_states(replicas, store, name);
}

static void begin_snapshot(struct replicas *replicas)
{
    struct machine *store = replicas->restored;
    replicas->loading = store->ops->create_empty(store);
    replicas->verifier = store->ops->create_verifier();
    replicas->snapshot_digest = store->ops->digest(store);
    buffer_clear(&replicas->replay);
    store->ops->snapshot_begin(store);
}

static bool load(struct replicas *replicas, struct machine *store, bool is_last)
{
    const struct buffer *chunk = &replicas->other;
    return (chunk->size == 0 || store->ops->restore(store, chunk->data, chunk->size)) &&
           (!is_last || (store->ops->restore_end(store) &&
                         store->ops->digest(store) == replicas->snapshot_digest));
}

static void continue_snapshot(struct replicas *replicas)
{
    struct machine *store = replicas->restored;
    buffer_clear(&replicas->other);
    bool is_last =
        !store->ops->snapshot_next(store, rng_range(&replicas->rng, 1, 64 * KIB), &replicas->other);
    if (!load(replicas, replicas->loading, is_last) || !load(replicas, replicas->verifier, is_last))
        (void)fail(replicas, agree, "a snapshot does not hold the state in which it began");
    if (!is_last || replicas->violated != NULL)
        return;
    struct replica_input input;
    for (size_t at = 0; at < replicas->replay.size; at += sizeof(input) + input.size) {
        memcpy(&input, replicas->replay.data + at, sizeof(input));
        input.data = replicas->replay.data + at + sizeof(input);
        give(replicas->loading, &input, NULL);
    }
    store->ops->snapshot_end(store);
    store->ops->replace(replicas->loading, store);
    replicas->restored = replicas->loading;
    replicas->loading = NULL;
    discard(&replicas->verifier);
}

static void feed_restored(struct replicas *replicas, const struct replica_input *input)
{
    static const char name[] = "a store that was restored from a snapshot";
    if (replicas->loading == NULL && rng_chance(&replicas->rng, 1, INPUTS_PER_SNAPSHOT))
        begin_snapshot(replicas);
    prepare(replicas, replicas->restored, &replicas->other);
    give(replicas->restored, input, &replicas->other);
    compare_replies(replicas, input->when_restored, agree, name);
    if (input->kind == REPLICA_ENTRY)
        compare_charges(replicas, replicas->restored, name);
    if (replicas->loading != NULL && input->kind != REPLICA_READ) {
        buffer_append(&replicas->replay, input, sizeof(*input));
        if (input->size > 0)
            buffer_append(&replicas->replay, input->data, input->size);
    }
    if (replicas->loading != NULL)
        continue_snapshot(replicas);
    compare_states(replicas, replicas->restored, name);
}

static bool begins_with(const struct buffer *reply, const char *text)
{
    return reply->size >= strlen(text) && memcmp(reply->data, text, strlen(text)) == 0;
}

/* Due keys count against budgets, and their deletion can make a WATCH abort or be unsure. */
static bool backlog_has_refused(struct replicas *replicas, const struct replica_input *input)
{
    const struct buffer *own = &replicas->reply;
    const struct buffer *other = &replicas->other;
    return tiny_budget_was_exceeded(replicas->reference) !=
               tiny_budget_was_exceeded(replicas->eager) ||
           begins_with(own, "-" KV_WATCH_UNSURE) != begins_with(other, "-" KV_WATCH_UNSURE) ||
           (input->watches_hash && begins_with(own, "*-1") && !begins_with(other, "*-1"));
}

static void delete_all_due(struct machine *store, const struct machine_context *context)
{
    do
        store->ops->pass_time(store, context);
    while (kv_has_backlog(kv_of(store)));
}

/* After a difference that is documented, the stores cannot be compared any more. */
static void feed_eager(struct replicas *replicas, const struct replica_input *input,
                       bool may_differ)
{
    const struct buffer *own = &replicas->reply;
    prepare(replicas, replicas->eager, &replicas->other);
    give(replicas->eager, input, &replicas->other);
    if (may_differ && input->kind == REPLICA_READ)
        return;
    u32 number = input->kind != REPLICA_READ ? first_difference(replicas) : DRAWN_KEYS;
    if (backlog_has_refused(replicas, input) ||
        (may_differ && (number < DRAWN_KEYS || common_prefix(own, &replicas->other) < own->size))) {
        discard(&replicas->eager);
        return;
    }
    compare_replies(replicas, input->when_eager, hidden, "a store without a backlog");
    if (number < DRAWN_KEYS && fail(replicas, hidden, "a store without a backlog has another ")) {
        const struct drawn_key key = drawn_key(number);
        buffer_append_format(&replicas->why, "value for %c%c in database %u", key.name[0],
                             key.name[1], key.database);
    }
}

void replicas_feed(struct replicas *replicas, const struct replica_input *input)
{
    const struct buffer *reply = &replicas->reply;
    replicas->input_count++;
    if (replicas->eager != NULL && input->kind != REPLICA_READ)
        delete_all_due(replicas->eager, &input->context);
    bool may_differ = replicas->eager != NULL && may_meet_hollow_hash(replicas, input);
    prepare(replicas, replicas->reference, &replicas->reply);
    give(replicas->reference, input, &replicas->reply);
    if (reply->size > 0 &&
        memmem(reply->data, reply->size, DRAW_DUE_MARK, strlen(DRAW_DUE_MARK)) != NULL)
        (void)fail(replicas, hidden, "the reply names a key or field that is due");
    feed_follower(replicas, input);
    feed_restored(replicas, input);
    if (replicas->eager != NULL)
        feed_eager(replicas, input, may_differ);
}
