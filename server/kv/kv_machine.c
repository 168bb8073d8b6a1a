/* kv_machine.c - the key-value store as a machine (machine.h): commands in, answers out. */
#include "common/value.h"
#include "server/kv/eviction/kv_eviction.h"
#include "server/kv/eviction/kv_eviction_entry.h"
#include "server/kv/kv_budget.h"
#include "server/kv/kv_clock.h"
#include "server/kv/kv_key_counts.h"
#include "server/kv/kv_transaction.h"
#include "server/kv/lanes/kv_lane_apply.h"
#include "server/kv/snapshot/kv_snapshot.h"
#include "server/kv/snapshot/kv_verify.h"
#include "server/kv/types/kv_group_arguments.h"

enum {
    GARBAGE_EACH_TIDY = 256,
    /* Commands for which memory is asked at once, and cache lines for each. */
    EXPECTED_MAX = 32,
    LINES_MAX = 8,
    LINE_SIZE = 64
};

static void kv_apply(struct machine *machine, const struct machine_context *context,
                     const u8 *command, size_t size, struct buffer *answer);
static u32 kv_apply_batch(struct machine *machine, struct machine_command *commands, u32 count,
                          u64 work_max, struct buffer *answers);
static void kv_expect(const struct machine *machine, const struct machine_command *commands,
                      u32 count);
static void kv_hint(u64 seed, const u8 *command, size_t size, struct machine_hint *hint);
static void kv_set_seed(struct machine *machine, u64 seed);
static void kv_read(struct machine *machine, const struct machine_context *context,
                    const u8 *command, size_t size, struct buffer *answer);
static void kv_pass_time(struct machine *machine, const struct machine_context *context);
static u64 kv_due_ns(const struct machine *machine);
static u64 kv_due_date_ms(const struct machine *machine);
static struct machine_anchor kv_anchor(const struct machine *machine);
static struct machine_save kv_save_request(const struct machine *machine);
static void kv_begin_replay(struct machine *machine);
static void kv_applied(struct machine *machine, u64 index);
static u64 kv_digest(const struct machine *machine);
static void kv_destroy(struct machine *machine);
static struct machine *kv_create_empty(const struct machine *machine);
static bool kv_tidy(struct machine *machine);
static void kv_replace(struct machine *machine, struct machine *old);
static u64 kv_work(struct machine *machine);
static void kv_set_quota(struct machine *machine, const struct machine_context *context,
                         const struct quota *quota);
static struct quota_usage kv_usage(const struct machine *machine);
static const char *kv_name(const u8 *data, size_t size);

static const struct machine_ops kv_ops = {.apply = kv_apply,
                                          .apply_batch = kv_apply_batch,
                                          .expect = kv_expect,
                                          .hint = kv_hint,
                                          .set_seed = kv_set_seed,
                                          .read = kv_read,
                                          .pass_time = kv_pass_time,
                                          .due_ns = kv_due_ns,
                                          .due_date_ms = kv_due_date_ms,
                                          .anchor = kv_anchor,
                                          .save_request = kv_save_request,
                                          .applied = kv_applied,
                                          .digest = kv_digest,
                                          .digest_version = 1,
                                          .destroy = kv_destroy,
                                          .items = kv_key_count,
                                          .name = kv_name,
                                          .can_grow = kv_can_grow,
                                          .get_clock = kv_clock_get,
                                          .set_clock = kv_clock_set,
                                          .set_quota = kv_set_quota,
                                          .usage = kv_usage,
                                          .evict = kv_choose_victims,
                                          .take_hits = kv_take_hits,
                                          .note_hits = kv_note_hits,
                                          .snapshot_begin = kv_snapshot_begin,
                                          .snapshot_next = kv_snapshot_next,
                                          .snapshot_end = kv_snapshot_end,
                                          .restore = kv_restore,
                                          .restore_end = kv_restore_end,
                                          .create_empty = kv_create_empty,
                                          .create_verifier = kv_create_verifier,
                                          .begin_replay = kv_begin_replay,
                                          .tidy = kv_tidy,
                                          .replace = kv_replace,
                                          .work = kv_work};

static const struct kv *kv_of_const(const struct machine *machine)
{
    return (const struct kv *)(const void *)((const char *)machine - offsetof(struct kv, machine));
}

struct machine *kv_create(void)
{
    struct kv *kv = memory_alloc_zero(1, sizeof(*kv));
    kv->machine.ops = &kv_ops;
    for (u32 i = 0; i < KV_DATABASES; i++)
        kv->databases[i].tables = &kv_no_tables;
    buffer_init(&kv->gathered);
    buffer_init(&kv->restoring.pending);
    return &kv->machine;
}

void kv_keep_history(struct machine *machine, struct kv_history *history)
{
    kv_of(machine)->history = NULL;
    kv_of(machine)->history_next = history;
}

void kv_show_quota(struct machine *machine, struct kv_quota_view *view)
{
    kv_of(machine)->quota.view = view;
}

void kv_show_users(struct machine *machine, struct kv_users_board *board)
{
    kv_of(machine)->board = board;
}

void kv_show(struct machine *machine, struct kv_view *view)
{
    kv_of(machine)->view = view;
    kv_of(machine)->lane_replies = view != NULL ? view->lane_replies : NULL;
}

static void update_view(const struct kv *kv)
{
    if (kv->view == NULL)
        return;
    atomic_store_explicit(&kv->view->string_bytes_max, kv->string_bytes_max, memory_order_relaxed);
    atomic_store_explicit(&kv->view->scripts, kv->scripts.count, memory_order_relaxed);
    atomic_store_explicit(&kv->view->script_bytes, kv->scripts.bytes, memory_order_relaxed);
    for (u32 i = 0; i < KV_DATABASES; i++) {
        u64 expires = kv_key_counts_expiring(kv, i);
        atomic_store_explicit(&kv->view->keys[i], kv->databases[i].count, memory_order_relaxed);
        atomic_store_explicit(&kv->view->expires[i], expires, memory_order_relaxed);
    }
}

static void kv_begin_replay(struct machine *machine)
{
    struct kv *kv = kv_of(machine);
    kv->replay = (struct kv_replay){true, kv->view, kv->board, kv->quota.view};
    kv->view = NULL;
    kv->board = NULL;
    kv->quota.view = NULL;
}

static void end_replay(struct kv *kv)
{
    kv->view = kv->replay.view;
    kv->board = kv->replay.board;
    kv->quota.view = kv->replay.quota_view;
    kv->replay.active = false;
}

static void report_skipped_entries(struct kv *kv, u64 index)
{
    struct kv_view *view = kv->view;
    if (view == NULL)
        return;
    if (kv->is_replacement && view->skipped != NULL &&
        index > u64_max(view->applied_index, view->replayed_index))
        view->skipped(view->context);
    kv->is_replacement = false;
    view->applied_index = index;
}

static void kv_applied(struct machine *machine, u64 index)
{
    struct kv *kv = kv_of(machine);
    if (kv->replay.active)
        end_replay(kv);
    kv_users_board_show(kv->board, kv->users);
    kv_quota_publish(kv);
    update_view(kv);
    kv_show_notify(kv, index);
    kv_show_messages(kv);
    report_skipped_entries(kv, index);
    if (!kv->announced && kv->view != NULL && kv->view->ready != NULL) {
        kv->announced = true;
        kv->view->ready(kv->view->context, 0, NULL, KV_TYPE_STRING, false);
    }
    if (kv->history != NULL) {
        kv_history_publish(kv->history, index);
    } else if (kv->history_next != NULL) {
        kv->history = kv->history_next;
        kv_history_begin(kv->history, index);
    }
    if (kv->view != NULL && kv->view->applied != NULL)
        kv->view->applied(kv->view->context, index);
}

static struct machine *kv_create_empty(const struct machine *machine)
{
    struct machine *empty = kv_create();
    kv_of(empty)->is_replacement = true;
    kv_keep_history(empty, kv_of_const(machine)->history_next);
    kv_show_users(empty, kv_of_const(machine)->board);
    kv_show(empty, kv_of_const(machine)->view);
    kv_of(empty)->lane_replies = kv_of_const(machine)->lane_replies;
    kv_of(empty)->lanes.count_max = kv_of_const(machine)->lanes.count_max;
    kv_show_quota(empty, kv_of_const(machine)->quota.view);
    kv_set_seed(empty, kv_of_const(machine)->seed_next);
    return empty;
}

static void kv_set_seed(struct machine *machine, u64 seed)
{
    struct kv *kv = kv_of(machine);
    kv->seed_next = seed;
    if (kv->count == 0)
        kv->machine.seed = seed;
}

static void free_shell(struct kv *kv)
{
    buffer_deinit(&kv->restoring.pending);
    buffer_deinit(&kv->restoring.record);
    buffer_deinit(&kv->gathered);
    buffer_deinit(&kv->recency.hits);
    buffer_deinit(&kv->unheard);
    kv_lanes_deinit(&kv->lanes);
    kv_sessions_deinit(&kv->sessions);
    kv_scripts_clear(&kv->scripts);
    kv_channels_deinit(&kv->messages.channels);
    buffer_deinit(&kv->journal.undo);
    buffer_deinit(&kv->journal.events);
    buffer_deinit(&kv->journal.removed);
    buffer_deinit(&kv->journal.used_scripts);
    kv_removals_deinit(&kv->removals);
    kv_users_release(kv->users);
    memory_free(kv->arguments);
    memory_free(kv->found);
    memory_free(kv);
}

static void kv_destroy(struct machine *machine)
{
    struct kv *kv = kv_of(machine);
    if (kv->taking.active)
        kv_snapshot_end(machine);
    for (u32 i = 0; i < KV_DATABASES; i++)
        kv_garbage_tables(kv, kv->databases[i].tables);
    kv_collection_release(&kv->restoring.collection);
    kv_garbage_free_all(kv);
    free_shell(kv);
}

static void kv_replace(struct machine *machine, struct machine *old_machine)
{
    struct kv *kv = kv_of(machine);
    struct kv *old = kv_of(old_machine);
    if (old->taking.active)
        kv_snapshot_end(old_machine);
    for (u32 i = 0; i < KV_DATABASES; i++)
        kv_garbage_tables(kv, old->databases[i].tables);
    while (old->garbage_tables != NULL) {
        struct kv_tables *tables = old->garbage_tables;
        old->garbage_tables = tables->next;
        kv_garbage_tables(kv, tables);
    }
    kv_garbage_items(kv, &old->garbage);
    kv_collection_release(&old->restoring.collection);
    kv_forest_adopt(&kv->forest, &old->forest);
    free_shell(old);
}

static void begin_entry(struct kv *kv, const struct machine_context *context)
{
    kv->now = *context;
    kv->forest.progress = context->progress;
    kv->budget = KV_BUDGET_UNUSED;
    kv->refusal.aborts = false;
    kv->picks = 0;
    kv->forest.debt_bytes = 0;
    if (!kv_level_at(context->level)->has_quotas)
        kv->quota.logged.advisory = true;
    /* Redis begins with its start time. This date must be the same on every server. */
    if (kv->save.date_s == 0 && kv_level_at(context->level)->dates_first_save)
        kv->save.date_s = context->time_ns / NS_PER_S;
}

static void kv_set_quota(struct machine *machine, const struct machine_context *context,
                         const struct quota *quota)
{
    struct kv *kv = kv_of(machine);
    begin_entry(kv, context);
    kv_quota_set(kv, quota);
}

static struct quota_usage kv_usage(const struct machine *machine)
{
    const struct kv *kv = kv_of_const(machine);
    struct quota_usage usage = kv_quota_usage(kv);
    usage.uncounted_bytes = kv_sections_estimate(kv);
    return usage;
}

static bool begin_budget(struct kv *kv, enum kv_command command, u32 count, struct buffer *answer)
{
    bool is_script =
        kv->origin.extended &&
        (kv_call_of(kv_command_info(command), kv->arguments, count).flags & KV_SCRIPTING) != 0;
    return kv_budget_begin(kv, &kv->origin.script, is_script, count, answer);
}

static void begin_read(struct kv *kv, const struct machine_context *context)
{
    kv->now = *context;
    kv->now.loans = NULL; /* see read_command */
    kv->forest.progress = context->progress;
    kv->budget = KV_BUDGET_UNUSED;
    kv->refusal.aborts = false;
    kv->picks = ++kv->draws << 32;
    kv->forest.debt_bytes = 0;
}

/* A read such as SUNION builds a tree, and leaves it as garbage. */
static void free_scratch(struct kv *kv)
{
    if (kv->forest.debt_bytes > 0)
        (void)kv_garbage_free(kv, 0);
}

/* Runs exactly as an unlogged read would after this entry. So it changes no replicated state, and
 * servers where no client waits can skip it. */
static void apply_read(struct kv *kv, enum kv_command command, const u8 *data, u32 count,
                       struct buffer *answer)
{
    if (answer == NULL)
        return;
    struct machine_context context = kv->now;
    context.id.term = 0;
    context.cluster = 0;
    begin_read(kv, &context);
    if (begin_budget(kv, command, count, answer))
        kv_execute(kv, command, load_u32(data + 4), kv->arguments, count, answer);
    free_scratch(kv);
}

static void execute_command(struct kv *kv, const u8 *data, size_t size, struct buffer *answer)
{
    if (kv_transaction_is(data, size)) {
        kv_execute_transaction(kv, data, size, answer);
        return;
    }
    enum kv_command command;
    u32 count;
    /* It is committed, so every server meets it: all of them must say the same and go on. */
    if (!kv_decode(kv, data, size, &command, &count)) {
        value_error(answer, "ERR the committed entry is not a valid command");
        return;
    }
    if (kv_level(kv)->has_logged_reads &&
        !kv_command_is_logged(kv_command_info(command), kv->arguments, count)) {
        apply_read(kv, command, data, count, answer);
        return;
    }
    /* RAFT.DO checks the quotas itself: a retry must get its cached reply. */
    if (kv_knows(kv, kv_encoding_level(data), answer) &&
        (command == KV_RAFT_DO || kv_admit(kv, command, kv->arguments, count, answer)) &&
        begin_budget(kv, command, count, answer))
        kv_execute(kv, command, load_u32(data + 4), kv->arguments, count, answer);
    (void)kv_garbage_free(kv, KV_GARBAGE_EACH_COMMAND);
}

static void execute_entry(struct kv *kv, const u8 *data, size_t size, struct buffer *answer)
{
    if (kv_lane_envelope_size(data, size) > 0 && kv_level(kv)->has_lanes) {
        kv_lane_apply(kv, data, size, answer, execute_command);
    } else if (kv_eviction_is(data, size) && kv_level(kv)->has_eviction) {
        kv_eviction_apply(kv, data, size);
        value_ok(answer);
    } else {
        execute_command(kv, data, size, answer);
    }
}

static void kv_apply(struct machine *machine, const struct machine_context *context, const u8 *data,
                     size_t size, struct buffer *answer)
{
    struct kv *kv = kv_of(machine);
    begin_entry(kv, context);
    if (kv->anchor_is_stale)
        kv->anchor = (struct machine_anchor){0};
    u64 base_bytes = kv_quota_begin_entry(kv);
    kv_lives_end(kv, KV_END_EACH_COMMAND);
    kv_end_due_sessions(kv);
    size_t start = answer != NULL ? answer->size : 0;
    execute_entry(kv, data, size, answer);
    kv_reads_report(&kv->reads, context->id.index - 1, start, answer); /* it may write them too */
    kv_quota_end_entry(kv, base_bytes);
}

static struct machine_anchor kv_anchor(const struct machine *machine)
{
    return kv_of_const(machine)->anchor;
}

void kv_forget_anchor(struct machine *machine)
{
    kv_of(machine)->anchor = (struct machine_anchor){0};
}

static void kv_pass_time(struct machine *machine, const struct machine_context *context)
{
    struct kv *kv = kv_of(machine);
    begin_entry(kv, context);
    kv->anchor_is_stale = context->anchor_ms == 0;
    if (context->anchor_ms != 0)
        kv->anchor = (struct machine_anchor){context->time_ns, context->anchor_ms};
    kv_sessions_postpone(&kv->sessions, context->skipped_ns);
    u64 base_bytes = kv_quota_begin_entry(kv);
    kv_lives_end(kv, KV_END_EACH_TICK);
    kv_end_due_sessions(kv);
    kv_quota_end_entry(kv, base_bytes);
}

static u64 kv_due_ns(const struct machine *machine)
{
    const struct kv *kv = kv_of_const(machine);
    u64 due_ms = kv_first_due_ms(kv, false);
    const struct kv_session *session = kv_sessions_first_due(&kv->sessions);
    u64 key_ns = due_ms == 0 ? UINT64_MAX : u64_min(due_ms, UINT64_MAX / NS_PER_MS) * NS_PER_MS;
    u64 session_ns = session == NULL ? UINT64_MAX : session->due_ns;
    return due_ms == 0 && session == NULL ? 0 : u64_min(key_ns, session_ns);
}

/* A hidden key needs a tick now, even if the clocks have since been set back before its date. */
static u64 kv_due_date_ms(const struct machine *machine)
{
    const struct kv *kv = kv_of_const(machine);
    u64 due_ms = kv_first_due_ms(kv, true);
    if (kv_has_passed(kv, due_ms))
        return 1;
    return due_ms != 0 ? due_ms - KV_DUE_DATED : 0;
}

/* ---- several commands ---- */

/* The size of the command's header, or 0 if it gets no hint: only database 0 is prefetched. */
static size_t hinted_header_size(const u8 *data, size_t size)
{
    if (size >= KV_EXTENDED_HEADER_SIZE && data[0] == KV_EXTENDED)
        return data[10] == 0 && (data[11] & KV_ORIGIN_AUDIENCE) == 0 ? KV_EXTENDED_HEADER_SIZE : 0;
    return size >= KV_ENCODING_HEADER_SIZE && data[0] < KV_SHORT_OPCODES ? KV_ENCODING_HEADER_SIZE
                                                                         : 0;
}

/* Where the key of such a command is in its bytes, if it is whole there; else 0. */
static u32 key_in(const u8 *data, size_t size)
{
    size_t at = hinted_header_size(data, size);
    enum kv_command command = at != 0 ? kv_opcode_of(data) : KV_NONE;
    if (command == KV_NONE || command >= KV_COMMAND_END)
        return 0;
    const struct kv_command_info *info = kv_command_info(command);
    u32 skipped = kv_command_names_user(data);
    if (command == KV_RAFT_DO)
        skipped += 3; /* a session, a serial and a name */
    else if (!kv_command_has_keys(info))
        return 0;
    else if ((info->flags & KV_SCRIPTING) != 0)
        skipped += 2; /* the script and the number of keys */
    while (size - at >= 4 && load_u32(data + at) <= size - at - 4) {
        if (skipped-- == 0)
            return (u32)at + 4;
        at += 4 + (size_t)load_u32(data + at);
    }
    return 0;
}

/* Only the first command has a hint: a later one may follow a flush, which can change the seed. */
static u32 key_in_transaction(const u8 *data, size_t size)
{
    struct kv_argument first;
    size_t at = kv_transaction_first(data, size);
    u32 key = kv_transaction_next(data, size, &at, &first) ? key_in(first.data, first.size) : 0;
    return key != 0 ? (u32)(first.data - data) + key : 0;
}

static void kv_hint(u64 seed, const u8 *data, size_t size, struct machine_hint *hint)
{
    u32 skipped = kv_lane_envelope_size(data, size);
    u32 key_at = kv_transaction_is(data + skipped, size - skipped)
                     ? key_in_transaction(data + skipped, size - skipped)
                     : key_in(data + skipped, size - skipped);
    *hint = (struct machine_hint){.seed = seed, .key = key_at != 0 ? skipped + key_at : 0};
    if (hint->key == 0)
        return;
    hint->key_size = load_u32(data + hint->key - 4);
    const struct kv_argument key = {data + hint->key, hint->key_size};
    hint->hash = kv_hash(seed, &key);
}

/* Whether the hint says something about this machine as it is now. */
static bool is_of_use(const struct kv *kv, const struct machine_hint *hint)
{
    return hint->key != 0 && hint->seed == kv->machine.seed;
}

/* An item is found by its place, and its value by its size: all places are asked for, then all
 * items, then the rest of each. So most of the cache misses are under way together. */
static void kv_expect(const struct machine *machine, const struct machine_command *commands,
                      u32 count)
{
    const struct kv *kv = kv_of_const(machine);
    const struct kv_item *items[EXPECTED_MAX];
    const struct kv_table *tables = kv->databases[0].tables->tables; /* only it has hints */
    count = count < EXPECTED_MAX ? count : EXPECTED_MAX;
    for (u32 i = 0; i < count; i++) {
        const struct machine_hint *hint = &commands[i].hint;
        if (is_of_use(kv, hint))
            kv_table_prefetch(&tables[kv_table_of(hint->hash)], hint->hash);
    }
    for (u32 i = 0; i < count; i++) {
        const struct machine_hint *hint = &commands[i].hint;
        items[i] = is_of_use(kv, hint)
                       ? kv_table_guess(&tables[kv_table_of(hint->hash)], hint->hash)
                       : NULL;
        __builtin_prefetch(items[i], 1);
    }
    for (u32 i = 0; i < count; i++) {
        if (items[i] == NULL)
            continue;
        u64 size = items[i]->size >= KV_APART_MIN ? 0 : (u64)items[i]->size;
        u64 lines = (size + items[i]->key_size + sizeof(struct kv_item)) / LINE_SIZE + 1;
        for (u64 line = 1; line < lines && line < LINES_MAX; line++)
            __builtin_prefetch((const u8 *)items[i] + line * LINE_SIZE, 1);
    }
}

static u64 total_work(const struct kv *kv)
{
    return kv->work + kv->forest.work;
}

static u32 kv_apply_batch(struct machine *machine, struct machine_command *commands, u32 count,
                          u64 work_max, struct buffer *answers)
{
    struct kv *kv = kv_of(machine);
    u64 work_before = total_work(kv);
    size_t answers_before = answers->size;
    u64 bytes = 0;
    u32 done = 0;
    do {
        struct machine_command *command = &commands[done];
        if (done % EXPECTED_MAX == 0)
            kv_expect(machine, command, count - done);
        if (is_of_use(kv, &command->hint)) {
            kv->hinted =
                (struct kv_argument){command->data + command->hint.key, command->hint.key_size};
            kv->hinted_hash = command->hint.hash;
        }
        kv_apply(machine, &command->context, command->data, command->size,
                 command->waits ? answers : NULL);
        kv->hinted = (struct kv_argument){NULL, 0};
        command->answer_end = answers->size;
        bytes += command->size;
        done++;
    } while (done < count &&
             bytes + (total_work(kv) - work_before) + (answers->size - answers_before) < work_max);
    return done;
}

/* ---- the rest ---- */

static u64 kv_work(struct machine *machine)
{
    struct kv *kv = kv_of(machine);
    u64 work = total_work(kv);
    kv->work = kv->forest.work = 0;
    return work;
}

static bool kv_tidy(struct machine *machine)
{
    kv_of(machine)->forest.debt_bytes = 0; /* loading a snapshot runs up a debt */
    return kv_garbage_free(kv_of(machine), GARBAGE_EACH_TIDY);
}

/* Scripts and transactions measure, parse or move the replies of their commands, so only a command
 * whose reply goes straight to the client may lend. */
static bool may_lend(enum kv_command command)
{
    return command == KV_GET || command == KV_MGET || command == KV_GETRANGE ||
           command == KV_SUBSTR;
}

static void read_command(struct kv *kv, const u8 *data, size_t size, struct buffer *answer,
                         struct loans *loans)
{
    enum kv_command command;
    u32 count;
    if (!kv_decode(kv, data, size, &command, &count))
        value_error(answer, "ERR the request is not a valid command");
    else if (kv_command_info(command)->writes)
        value_error(answer, "ERR a write command was submitted as a read");
    else if (begin_budget(kv, command, count, answer)) {
        kv->now.loans = may_lend(command) ? loans : NULL;
        kv_execute(kv, command, load_u32(data + 4), kv->arguments, count, answer);
        kv->now.loans = NULL;
    }
}

static void kv_read(struct machine *machine, const struct machine_context *context, const u8 *data,
                    size_t size, struct buffer *answer)
{
    struct kv *kv = kv_of(machine);
    begin_read(kv, context);
    if (size == 1 && data[0] == KV_USERS_PROBE) {
        value_integer(answer, kv_users_version(kv->users));
        return;
    }
    size_t start = answer != NULL ? answer->size : 0;
    if (kv_transaction_is(data, size))
        kv_read_transaction(kv, data, size, answer);
    else
        read_command(kv, data, size, answer, context->loans);
    kv_reads_report(&kv->reads, context->id.index, start, answer);
    free_scratch(kv);
}

static const char *kv_name(const u8 *data, size_t size)
{
    enum kv_command command;
    const struct kv_argument bare = kv_unwrap(data, size);
    if (kv_command_decode(bare.data, bare.size, &command, NULL, 0) < 0)
        return NULL;
    return kv_command_info(command)->name;
}

static struct machine_save kv_save_request(const struct machine *machine)
{
    return kv_of_const(machine)->save;
}

static u64 kv_digest(const struct machine *machine)
{
    const struct kv *kv = kv_of_const(machine);
    u64 users = kv->users != NULL ? kv->users->digest : 0;
    return kv_hash_pair(kv->digest_sum + kv->sessions.digest + users + kv->scripts.digest +
                            kv_quota_digest(kv) + kv->notify + kv->passed.date_ms +
                            kv_lanes_digest(&kv->lanes) + kv->messages.count,
                        kv->count);
}

u64 kv_key_count(const struct machine *machine)
{
    return kv_of_const(machine)->count;
}
