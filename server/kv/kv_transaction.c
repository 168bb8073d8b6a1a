/* kv_transaction.c - executes several commands as one. */
#include "server/kv/kv_transaction.h"

#include "server/kv/kv_field_schedule.h"
#include "server/kv/kv_key_counts.h"
#include "server/kv/kv_lives.h"
#include "server/kv/types/kv_group_arguments.h"
#include "server/kv/types/kv_string.h"

enum {
    OVERRUN_MAX = 32 * 1024,  /* by which the first value may take the reply beyond its limit */
    SMALL_ANSWER = 128,       /* what a command answers at most that answers no value */
    FLUSH_BYTES = 128 * 1024, /* of the tables that the journal keeps for a flushed database */
    WATCHED_HEAD_SIZE = 13,   /* of a watched key */
    WATCHED_LOOKED_AT = 32    /* keys that a new one is compared with */
};

/* ---- quotas ---- */

static bool encoding_can_grow(const u8 *data, size_t size)
{
    enum kv_command command;
    struct kv_argument arguments[5]; /* enough for a RENAME inside RAFT.DO */
    int count = kv_command_decode(data, size, &command, arguments, ARRAY_LENGTH(arguments));
    if (count < 0)
        return false;
    if (command == KV_SCRIPT) /* SCRIPT FLUSH may be the only way to free the disk */
        return count > 0 && kv_word_is(&arguments[0], "load");
    const struct kv_command_info *info = kv_command_info(command);
    const struct kv_call call = kv_call_of(info, arguments, (u32)count);
    if (kv_call_has(&call, KV_GROWS))
        return !kv_call_has(&call, KV_MOVES);
    /* What a script does is unknown before apply. */
    return info->writes && kv_call_has(&call, KV_SCRIPTING);
}

bool kv_can_grow(const u8 *data, size_t size)
{
    struct kv_argument part = kv_unwrap(data, size);
    data = part.data;
    size = part.size;
    if (!kv_transaction_is(data, size))
        return encoding_can_grow(data, size);
    for (size_t at = kv_transaction_first(data, size); kv_transaction_next(data, size, &at, &part);)
        if (encoding_can_grow(part.data, part.size))
            return true;
    return false;
}

static bool is_refused_by_quota(const struct kv *kv, const u8 *data, size_t size)
{
    struct kv_argument part;
    for (size_t at = kv_transaction_first(data, size);
         kv_transaction_next(data, size, &at, &part);) {
        enum kv_command command;
        struct kv_argument arguments[5];
        int count =
            kv_command_decode(part.data, part.size, &command, arguments, ARRAY_LENGTH(arguments));
        if (count >= 0 && kv_quota_refuses(kv, kv_command_info(command), arguments, (u32)count))
            return true;
    }
    return false;
}

/* ---- watched keys ---- */

struct watched {
    u64 index; /* of the last entry that was applied then */
    bool existed;
    struct kv_argument key;
    u8 database;
};

/* The one that begins at `*at`. Returns false at the end, and where the bytes are wrong. */
static bool next_watched(const u8 *data, size_t size, size_t *at, struct watched *watched)
{
    if (size - *at < WATCHED_HEAD_SIZE)
        return false;
    const u8 *from = data + *at;
    u32 key_size = load_u32(from + 9);
    if (size - *at - WATCHED_HEAD_SIZE < key_size)
        return false;
    *watched = (struct watched){load_u64(from),
                                from[8] % 2 != 0,
                                {from + WATCHED_HEAD_SIZE, key_size},
                                from[8] / 2 % KV_DATABASES};
    *at += WATCHED_HEAD_SIZE + key_size;
    return true;
}

static void append_watched(struct buffer *to, const struct watched *watched)
{
    u8 head[WATCHED_HEAD_SIZE];
    store_u64(head, watched->index);
    head[8] = (u8)(watched->existed + 2 * watched->database);
    store_u32(head + 9, watched->key.size);
    buffer_append(to, head, sizeof(head));
    buffer_append(to, watched->key.data, watched->key.size);
}

/* Whether the key is among the first. What it was then counts, since that was earlier. */
static bool is_watched(const struct buffer *watched, const struct watched *other)
{
    struct watched one;
    size_t at = 0;
    for (u32 i = 0; i < WATCHED_LOOKED_AT; i++) {
        if (!next_watched(watched->data, watched->size, &at, &one))
            return false;
        if (one.database == other->database && kv_argument_equals(&one.key, &other->key))
            return true;
    }
    return false;
}

void kv_watched_add(struct buffer *watched, const u8 *more, size_t size)
{
    struct watched one;
    for (size_t at = 0; next_watched(more, size, &at, &one);)
        if (!is_watched(watched, &one))
            append_watched(watched, &one);
}

bool kv_watched_all(const u8 *data, size_t size,
                    bool (*accepts)(void *context, u8 database, const struct kv_argument *key),
                    void *context)
{
    struct watched one;
    size_t at = 0;
    while (next_watched(data, size, &at, &one))
        if (!accepts(context, one.database, &one.key))
            return false;
    return at == size;
}

bool kv_watched_has_missing(const struct buffer *watched)
{
    struct watched one;
    for (size_t at = 0; next_watched(watched->data, watched->size, &at, &one);)
        if (!one.existed)
            return true;
    return false;
}

enum kv_watch_verdict kv_watched_renew(struct buffer *watched,
                                       enum kv_watch_verdict (*judge)(void *context, u8 database,
                                                                      const struct kv_argument *key,
                                                                      u64 *index),
                                       void *context)
{
    enum kv_watch_verdict verdict = KV_WATCH_UNCHANGED;
    struct watched one;
    for (size_t at = 0, start = 0; next_watched(watched->data, watched->size, &at, &one);
         start = at) {
        if (one.existed)
            continue;
        verdict = (enum kv_watch_verdict)u64_max(
            verdict, judge(context, one.database, &one.key, &one.index));
        store_u64(watched->data + start, one.index);
    }
    return verdict;
}

void kv_execute_watch(struct execution *execution)
{
    const struct kv *kv = execution->kv;
    struct buffer all;
    buffer_init(&all);
    for (u32 i = 0; i < execution->count; i++) {
        const struct kv_place place = kv_place_of(execution, i);
        append_watched(&all, &(struct watched){kv->now.id.index, place.item != NULL, *place.key,
                                               kv->database});
    }
    value_bytes(execution->answer, all.data, all.size);
    buffer_deinit(&all);
}

/* The field may have fallen due after the WATCH. */
static bool has_due_field(const struct kv *kv, const struct kv_item *item)
{
    const struct kv_field_dues dues = kv_field_dues_of(item);
    return kv_has_passed(kv, dues.timed) || kv_has_passed(kv, dues.dated);
}

static bool has_changed(struct kv *kv, struct kv_removal_search *search,
                        const struct watched *watched)
{
    kv->database = watched->database;
    const struct kv_item *item = kv_find_stored(kv, &watched->key, kv_hash_here(kv, &watched->key));
    if (watched->existed != (item != NULL && !kv_is_due(kv, item)))
        return true;
    if (item == NULL)
        return kv_was_removed(kv, search, &watched->key, watched->index);
    return kv_item_modified(item) > watched->index || (watched->existed && has_due_field(kv, item));
}

/* A flush, or a removal that is no longer recorded by name, may have been of another key. */
static enum kv_watch_verdict judge_key(struct kv *kv, struct kv_removal_search *search,
                                       const struct watched *watched)
{
    if (!has_changed(kv, search, watched))
        return KV_WATCH_UNCHANGED;
    bool is_sure =
        !kv_level(kv)->reports_unsure_watch || watched->existed ||
        kv_find_stored(kv, &watched->key, kv_hash_here(kv, &watched->key)) != NULL ||
        kv_recently_removed(&kv->removals, search, kv_removal_name(kv->database, &watched->key),
                            watched->index);
    return is_sure ? KV_WATCH_CHANGED : KV_WATCH_UNKNOWN;
}

/* ---- executing ---- */

/* Bytes of values that a transaction may still use. */
struct allowance {
    u64 left;
    bool is_used; /* until then any size fits, since a value was set in one piece */
};

/* One transaction being executed. */
struct transaction {
    const u8 *data;
    size_t size;
    size_t first;       /* where its first command begins */
    u32 count;          /* of its commands */
    u32 level;          /* the highest that one of them needs */
    u64 names;          /* bytes of keys' names that were answered */
    const u8 *script;   /* its first script, whose limits cover them all; NULL: none */
    const u8 *budgeted; /* otherwise its first command that carries limits; NULL: none */
    const u8 *audience; /* a table for all of its scripts (kv_audience.h); NULL: none */
    u64 arguments;      /* of all commands, and their names */
    u64 small_answers;  /* bytes reserved for replies without values */
    struct allowance replies;
    struct allowance copies; /* before FEATURE_REFUSALS, they count as replies */
    bool writes;
    bool has_limited;   /* a command that counts against a limit */
    bool needs_journal; /* a refusal can follow a change */
};

static bool is_answered(const struct kv_argument *part)
{
    return part->size > 0 && part->data[0] == KV_ANSWERED;
}

static bool is_sound(const struct kv_argument *part)
{
    enum kv_command command;
    if (is_answered(part))
        return value_is_whole(part->data + 1, part->size - 1);
    return kv_command_decode(part->data, part->size, &command, NULL, 0) == 0 &&
           kv_transaction_takes(command);
}

static bool returns_one_value(const struct kv_argument *part)
{
    enum kv_command command = kv_opcode_of(part->data);
    struct kv_argument arguments[2];
    if (command == KV_LPOP || command == KV_RPOP)
        return kv_command_decode(part->data, part->size, &command, arguments, 2) == 1;
    return command == KV_GET || command == KV_GETDEL || command == KV_HGET;
}

static void plan_command(struct transaction *transaction, const struct kv_argument *part)
{
    const struct kv_command_info *info = kv_command_info(kv_opcode_of(part->data));
    transaction->level = (u32)u64_max(transaction->level, kv_encoding_level(part->data));
    if (transaction->script == NULL && (info->flags & KV_SCRIPTING) != 0)
        transaction->script = part->data;
    if ((info->flags & KV_SCRIPTING) != 0 &&
        kv_audience_is_table(kv_origin_of(part->data).audience))
        transaction->audience = kv_origin_of(part->data).audience;
    if (transaction->budgeted == NULL && part->data[0] == KV_EXTENDED &&
        kv_origin_of(part->data).script.steps != 0)
        transaction->budgeted = part->data;
    transaction->arguments += 1 + (u64)kv_command_count(part->data);
    /* These two renew a session before they can be refused. */
    bool follows_change =
        transaction->writes || info->command == KV_SET || info->command == KV_RAFT_BIND;
    if (!transaction->needs_journal && kv_can_be_refused(part)) {
        bool is_exempt = !transaction->has_limited && returns_one_value(part);
        transaction->needs_journal = follows_change && !is_exempt;
        transaction->has_limited = true;
    }
    transaction->writes |= info->writes;
}

/* Looks at all of it before anything is executed. Returns false when it is no transaction. */
static bool begin(struct transaction *transaction, const u8 *data, size_t size)
{
    struct kv_argument part;
    struct watched watched;
    size_t first = kv_transaction_first(data, size);
    size_t at = KV_TRANSACTION_HEAD_SIZE;
    *transaction =
        (struct transaction){.data = data, .size = size, .first = first, .level = FEATURE_LIVES};
    while (next_watched(data, first, &at, &watched))
        continue;
    if (at != first || first != KV_TRANSACTION_HEAD_SIZE + (size_t)load_u32(data + 8))
        return false;
    while (kv_transaction_next(data, size, &at, &part)) {
        if (!is_sound(&part))
            return false;
        transaction->small_answers += is_answered(&part) ? part.size : SMALL_ANSWER;
        if (!is_answered(&part))
            plan_command(transaction, &part);
        transaction->count++;
    }
    if (transaction->small_answers > OVERRUN_MAX) /* the first value is not exempt */
        transaction->needs_journal |= transaction->has_limited;
    u64 max = load_u32(data + 4);
    transaction->replies.left = max - u64_min(max, transaction->small_answers);
    transaction->copies.left = max;
    return at == size && load_u32(data) == KV_TRANSACTION;
}

static enum kv_watch_verdict judge_keys(struct kv *kv, const struct transaction *transaction)
{
    struct watched watched;
    struct kv_removal_search search = {0};
    enum kv_watch_verdict verdict = KV_WATCH_UNCHANGED;
    for (size_t at = KV_TRANSACTION_HEAD_SIZE;
         verdict != KV_WATCH_CHANGED &&
         next_watched(transaction->data, transaction->first, &at, &watched);)
        verdict = (enum kv_watch_verdict)u64_max(verdict, judge_key(kv, &search, &watched));
    kv_note_work(kv, search.visits * sizeof(struct kv_removal));
    kv_removal_search_end(&search);
    return verdict;
}

/* The bytes that the keys' values have together. */
static u64 bytes_of_values(struct kv *kv, const struct kv_argument *keys, u32 count)
{
    u64 size = 0;
    for (u32 i = 0; i < count; i++) {
        const struct kv_item *item = kv_find(kv, &keys[i], kv_hash_here(kv, &keys[i]));
        if (item != NULL && item->type == KV_TYPE_STRING)
            size += VALUE_AROUND_SIZE + (u64)item->size;
    }
    return size;
}

/* A collection is shared, not copied, but the quotas count it twice. */
static u64 bytes_of_copy(struct kv *kv, const struct kv_argument *key)
{
    const struct kv_item *item = kv_find(kv, key, kv_hash_here(kv, key));
    return item == NULL ? 0 : VALUE_AROUND_SIZE + kv_item_value_size(item);
}

/* A negative index counts from the end. */
static u64 offset_in(u64 size, i64 index)
{
    return index >= 0 ? (u64)index : size - u64_min(size, 0 - (u64)index);
}

/* The bytes of a part of one value. */
static u64 bytes_of_range(struct kv *kv, const struct kv_argument *arguments)
{
    struct kv_range range;
    u64 whole = bytes_of_values(kv, arguments, 1);
    if (whole == 0 || kv_range_parse(arguments + 1, &range) != NULL)
        return whole;
    if (kv_level(kv)->charges_exact_ranges) {
        u64 size = whole - VALUE_AROUND_SIZE;
        u64 first = offset_in(size, range.first);
        u64 end = u64_min(size, offset_in(size, range.last) + 1);
        return VALUE_AROUND_SIZE + end - u64_min(first, end);
    }
    if (range.first < 0 || range.last < range.first)
        return whole;
    return u64_min(whole, (u64)(range.last - range.first) + 1 + VALUE_AROUND_SIZE);
}

/* Quotas are checked once per entry, so a transaction must not allocate without limit. */
static u64 bytes_of_padded(struct kv *kv, u32 limit, const struct kv_argument *arguments)
{
    const struct kv_item *item = kv_find(kv, arguments, kv_hash_here(kv, arguments));
    if (kv_setrange_pages(kv, item)) /* kv_string_edit charges the conversion and the padding */
        return 0;
    u64 offset;
    u64 size = bytes_of_values(kv, arguments, 1);
    if (!kv_level(kv)->charges_padding || arguments[2].size == 0 ||
        kv_offset_parse(&arguments[1], &offset) != NULL || offset > limit)
        return size;
    return u64_max(size, offset);
}

static u64 bytes_of_set(struct kv *kv, const struct kv_argument *arguments, u32 count)
{
    struct kv_set_options set;
    /* To an older server SESSION or a condition is a syntax error, which costs nothing. */
    bool valid = kv_set_options_parse(arguments + 2, count - 2, &set) == NULL &&
                 (set.session == 0 || kv_level(kv)->has_set_session) &&
                 (set.condition.operand == NULL || kv_level(kv)->has_set_conditions);
    return valid && set.get ? bytes_of_values(kv, arguments, 1) : 0;
}

/* What it costs to look through so many keys, and a table more. */
static u64 bytes_of_keys(const struct kv *kv, u64 count)
{
    u64 stored = kv_selected(kv)->count;
    return (u64_min(count, stored) + stored / KV_TABLES) * KV_KEY_WORK;
}

static u64 bytes_of_scan(struct kv *kv, const struct kv_argument *arguments, u32 count)
{
    struct kv_scan_options scan;
    return kv_scan_options_parse(arguments, count, &scan) == NULL
               ? bytes_of_keys(kv, u64_min(scan.count, KV_SCAN_KEYS_MAX))
               : 0;
}

/* About how many bytes a command would answer or copy that did not come with it. 0: next to none.
 */
static u64 bytes_wanted(struct kv *kv, enum kv_command command, u32 limit,
                        const struct kv_argument *arguments, u32 count)
{
    switch (kv_command_info(command)->cost) {
    case KV_COST_SMALL:
    case KV_COST_NAME:
        return 0;
    case KV_COST_VALUE:
        return command == KV_COPY ? bytes_of_copy(kv, arguments)
                                  : bytes_of_values(kv, arguments, 1);
    case KV_COST_PADDED:
        return bytes_of_padded(kv, limit, arguments);
    case KV_COST_VALUES:
        return bytes_of_values(kv, arguments, count);
    case KV_COST_RANGE:
        return bytes_of_range(kv, arguments);
    case KV_COST_SET:
        return bytes_of_set(kv, arguments, count);
    case KV_COST_SCAN:
        return kv->budget.charges_listings ? 0 : bytes_of_scan(kv, arguments, count);
    case KV_COST_KEYS:
        return kv->budget.charges_listings ? 0 : bytes_of_keys(kv, KV_KEYS_MAX);
    case KV_COST_CHUNK:
        return kv->budget.charges_listings ? 0 : KV_STATE_BYTES_MAX;
    }
    UNREACHABLE();
}

static void refuse(struct kv *kv, const struct transaction *transaction, struct buffer *answer)
{
    kv_refuse(kv, answer,
              "ERR not executed: this transaction's replies or copies would exceed %u bytes "
              "(max-answer-bytes)",
              load_u32(transaction->data + 4));
}

/* Whether the command may do what it wants so many bytes for. */
static bool may_execute(struct allowance *allowance, u64 size)
{
    if (size > allowance->left && allowance->is_used)
        return false;
    allowance->is_used |= size > 0;
    allowance->left -= u64_min(size, allowance->left);
    return true;
}

static struct allowance *allowance_of(const struct kv *kv, struct transaction *transaction,
                                      enum kv_command command)
{
    bool copies = (kv_command_info(command)->flags & KV_COPIES) != 0;
    return copies && kv_level(kv)->limits_copies_apart ? &transaction->copies
                                                       : &transaction->replies;
}

/* Before FEATURE_REFUSALS, only the server that builds the reply limits the key names in it. That
 * is safe because a refusal then undoes nothing. The command's reply begins at `start`. */
static void bound_names(struct kv *kv, struct transaction *transaction, enum kv_command command,
                        size_t start, struct buffer *answer)
{
    enum kv_cost cost = kv_command_info(command)->cost;
    if (answer == NULL || (cost != KV_COST_NAME && cost != KV_COST_SCAN && cost != KV_COST_KEYS &&
                           cost != KV_COST_CHUNK))
        return;
    transaction->names += answer->size - start;
    if (transaction->names <= load_u32(transaction->data + 4))
        return;
    answer->size = start;
    refuse(kv, transaction, answer);
}

/* The replies of scripts and of other commands share one limit, since together they must fit a
 * message between servers. */
static void execute_script(struct kv *kv, const struct transaction *transaction,
                           enum kv_command command, u32 limit, u32 count, struct buffer *answer)
{
    u64 *left = &kv->scripting.budget.reply_bytes;
    u64 own = *left;
    const struct allowance *replies = &transaction->replies;
    u64 allowed = replies->is_used ? u64_min(own, replies->left + SMALL_ANSWER) : own;
    *left = allowed;
    u64 steps = kv_budget_enter_script(kv);
    kv_execute(kv, command, limit, kv->arguments, count, answer);
    kv_budget_leave_script(kv, steps);
    u64 used = allowed - *left;
    *left = own - used;
    kv->budget.reply_bytes = used - u64_min(used, SMALL_ANSWER);
}

static void execute_part(struct kv *kv, struct transaction *transaction,
                         const struct kv_argument *part, struct buffer *answer)
{
    enum kv_command command;
    u32 count;
    if (is_answered(part)) {
        if (answer != NULL)
            kv_key_counts_complete(kv, part->data + 1, part->size - 1, answer);
        return;
    }
    bool decoded = kv_decode(kv, part->data, part->size, &command, &count);
    ASSERT(decoded);
    u32 limit = load_u32(part->data + 4);
    size_t start = answer == NULL ? 0 : answer->size;
    struct allowance *allowance = allowance_of(kv, transaction, command);
    u32 flushes_before = kv->journal.flushes;
    kv->journal.kept_bytes = 0;
    bool is_script = (kv_command_info(command)->flags & KV_SCRIPTING) != 0;
    if (is_script && transaction->audience != NULL)
        kv->origin.audience = transaction->audience;
    if (may_execute(allowance, bytes_wanted(kv, command, limit, kv->arguments, count))) {
        kv->journal.bytes = 0;
        kv->budget.reply_bytes = 0;
        kv->budget.reply_room = allowance->is_used ? allowance->left : UINT64_MAX;
        if (is_script && kv_level(kv)->limits_all_replies)
            execute_script(kv, transaction, command, limit, count, answer);
        else
            kv_execute(kv, command, limit, kv->arguments, count, answer);
        (void)may_execute(allowance, kv->budget.reply_bytes);
        if (!kv->budget.charges_listings)
            bound_names(kv, transaction, command, start, answer);
    } else {
        refuse(kv, transaction, answer);
    }
    if (kv->journal.active && !is_script) {
        u64 flushes = kv->journal.flushes - flushes_before;
        u64 kept = kv_level(kv)->charges_undo_records ? kv->journal.kept_bytes : 0;
        kv->scripting.consumed |=
            kv->journal.bytes > 0 && (kv_command_info(command)->flags & KV_CONSUMES) != 0;
        (void)kv_afford_memory(&(struct execution){.kv = kv, .answer = answer},
                               flushes * FLUSH_BYTES + kept + kv_journal_copies(kv));
    }
    (void)kv_garbage_free(kv, KV_GARBAGE_EACH_COMMAND);
}

static bool has_stopped(const struct kv *kv, const struct transaction *transaction)
{
    return kv_is_aborted(kv) ||
           (transaction->script != NULL && kv->scripting.budget.exceeded != SCRIPT_WITHIN_LIMITS);
}

static void execute_parts(struct kv *kv, struct transaction *transaction, struct buffer *answer)
{
    struct kv_argument part;
    bool wrote = false;
    kv->budget.charges_listings = kv_level(kv)->charges_listings;
    transaction->replies.is_used =
        kv_level(kv)->limits_all_replies && transaction->small_answers > OVERRUN_MAX;
    value_array(answer, transaction->count);
    for (size_t at = transaction->first;
         !has_stopped(kv, transaction) &&
         kv_transaction_next(transaction->data, transaction->size, &at, &part);) {
        execute_part(kv, transaction, &part, answer);
        ASSERT(!kv_is_aborted(kv) || kv->journal.active || !wrote);
        wrote = wrote || (!is_answered(&part) && kv_command_info(kv_opcode_of(part.data))->writes);
    }
}

/* Executes all commands or, if one aborts the entry, none. */
static void execute_atomically(struct kv *kv, struct transaction *transaction,
                               struct buffer *answer)
{
    size_t start = answer != NULL ? answer->size : 0;
    const u8 *carrier = transaction->script != NULL ? transaction->script : transaction->budgeted;
    const struct kv_script_limits limits =
        carrier != NULL ? kv_origin_of(carrier).script : (struct kv_script_limits){0};
    if (!kv_budget_begin(kv, &limits, transaction->script != NULL, transaction->arguments,
                         answer)) {
        kv_reply_aborted(kv, "transaction", start, answer);
        return;
    }
    if (transaction->script != NULL) {
        kv_scripting_begin(kv, &limits, answer);
        execute_parts(kv, transaction, answer);
        kv_scripting_end(kv, "transaction", answer);
        return;
    }
    if (transaction->needs_journal && kv_level(kv)->undoes_refusals)
        kv_journal_begin(kv);
    execute_parts(kv, transaction, answer);
    if (kv->journal.active)
        kv_journal_end(kv, !kv_is_aborted(kv));
    if (kv_is_aborted(kv))
        kv_reply_aborted(kv, "transaction", start, answer);
}

static void execute_unless_changed(struct kv *kv, struct transaction *transaction,
                                   struct buffer *answer)
{
    /* An older server rejects the whole transaction if it cannot decode one part. */
    if (!kv_knows(kv, transaction->level, answer))
        return;
    const char *error = kv_quota_error(kv);
    if (error != NULL && is_refused_by_quota(kv, transaction->data, transaction->size)) {
        value_error(answer, "%s", error);
        return;
    }
    enum kv_watch_verdict verdict = judge_keys(kv, transaction);
    if (verdict == KV_WATCH_CHANGED)
        value_null_array(answer);
    else if (verdict == KV_WATCH_UNKNOWN)
        value_error(answer, KV_WATCH_UNSURE);
    else
        execute_atomically(kv, transaction, answer);
}

void kv_execute_transaction(struct kv *kv, const u8 *data, size_t size, struct buffer *answer)
{
    struct transaction transaction;
    if (!begin(&transaction, data, size) ||
        (transaction.count > KV_TRANSACTION_COMMANDS_MAX && !kv_level(kv)->has_budgets)) {
        value_error(answer, "ERR the committed entry is not a valid transaction");
        return;
    }
    execute_unless_changed(kv, &transaction, answer);
}

/* ---- transactions that only read ---- */

bool kv_transaction_may_read(const struct kv_command_info *info,
                             const struct kv_argument *arguments, u32 count)
{
    return !kv_command_is_logged(info, arguments, count) && (info->flags & KV_SCRIPTING) == 0 &&
           info->command != KV_RAFT_TIME;
}

void kv_read_transaction(struct kv *kv, const u8 *data, size_t size, struct buffer *answer)
{
    struct transaction transaction;
    if (!begin(&transaction, data, size) || transaction.writes || transaction.script != NULL) {
        value_error(answer, "ERR the request is not a valid read-only transaction");
        return;
    }
    transaction.needs_journal = false;
    execute_unless_changed(kv, &transaction, answer);
}
