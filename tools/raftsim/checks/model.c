/* model.c - the model's entry points, with sessions and transactions. See model.h. */
#include "tools/raftsim/checks/model.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "common/value.h"
#include "server/kv/eviction/kv_eviction_entry.h"
#include "server/kv/kv_origin.h"
#include "server/kv/kv_transaction.h"
#include "tools/raftsim/checks/model_scripts.h"
#include "tools/raftsim/checks/model_state.h"
#include "tools/raftsim/world/world.h"

/* A watched key as kv_transaction.h encodes it: index, existence, key size, key. */
enum { WATCH_EXISTED = 8, WATCH_KEY_SIZE = 9, WATCH_KEY = 13 };

/* ---- quotas ---- */

/* Simulated clients store too little to notice what a derived quota deducts for each key. */
struct model_answer model_quota_error(const struct model *model)
{
    if (model_exceeds(model, model_memory_quota(model)))
        return model_error("OOM");
    if (model_exceeds(model, model_disk_quota(model)))
        return model_error("NOSPACE");
    return model_number(MODEL_OK);
}

/* Returns the error if a quota refuses this command, else OK. RENAME is missing because simulated
 * clients never rename a key to a longer name. */
static struct model_answer admit(const struct model *model, enum kv_command code)
{
    static const bool grows[KV_COMMAND_END] = {
        [KV_SET] = true,     [KV_MSET] = true,      [KV_GETSET] = true,     [KV_APPEND] = true,
        [KV_INCR] = true,    [KV_CAS] = true,       [KV_RAFT_CAS] = true,   [KV_LPUSH] = true,
        [KV_RPUSH] = true,   [KV_RPOPLPUSH] = true, [KV_HSET] = true,       [KV_SADD] = true,
        [KV_ZINCRBY] = true, [KV_XADD] = true,      [KV_BRPOPLPUSH] = true, [KV_SETRANGE] = true,
        [KV_XGROUP] = true,  [KV_SETBIT] = true,    [KV_BITFIELD] = true,   [KV_BITOP] = true,
        [KV_PFADD] = true,   [KV_HSETEX] = true,    [KV_HPEXPIRE] = true,   [KV_HPEXPIREAT] = true,
        [KV_SORT] = true};
    /* Simulated clients store too little to use up the overdraft of consumers. */
    if ((code == KV_RPOPLPUSH || code == KV_BRPOPLPUSH) && model->now.level >= FEATURE_REFUSALS)
        return model_number(MODEL_OK);
    if (!grows[code])
        return model_number(MODEL_OK);
    const struct model_answer error = model_quota_error(model);
    bool amplifies = code == KV_SETRANGE || code == KV_SETBIT || code == KV_BITFIELD ||
                     code == KV_BITOP || code == KV_SORT;
    return error.refused || !amplifies ? error : model_amplifier_error(model);
}

static struct model_answer raft_maxmemory(struct model *model, const struct model_call *call)
{
    if (model->now.level < FEATURE_QUOTAS)
        return model_error("ERR");
    bool automatic = kv_word_is(&call->arguments[0], "auto");
    model->maxmemory = automatic ? MAXMEMORY_AUTO : model_argument(call, 0);
    model_settle_eviction(model);
    return model_number(MODEL_OK);
}

/* ---- sessions ---- */

static struct model_answer open_session(struct model *model, const struct model_call *call)
{
    struct model_answer answer = model_number((i64)model->now.id.index);
    if (!model_knows_user(model, call->user, &answer))
        return answer;
    u64 ttl_ns = model_argument(call, 2) * NS_PER_MS;
    model->sessions = sim_grow(model->sessions, &model->session_capacity, model->session_count,
                               sizeof(*model->sessions));
    model->sessions[model->session_count++] =
        (struct model_session){.id = model->now.id.index,
                               .owner = call->user,
                               .ttl_ns = ttl_ns,
                               .end_ns = model->now.time_ns + ttl_ns};
    return answer;
}

static struct model_answer raft_session(struct model *model, const struct model_call *call)
{
    if (kv_word_is(&call->arguments[0], "open"))
        return open_session(model, call);
    struct model_answer answer = model_number(MODEL_OK);
    struct model_session *session =
        model_use_session(model, call->user, model_argument(call, 1), &answer);
    if (session != NULL && kv_word_is(&call->arguments[0], "close"))
        model_end_session(model, session);
    else if (session != NULL && call->count == 4)
        session->acknowledged = u64_max(session->acknowledged, model_argument(call, 3));
    return answer;
}

static struct model_answer raft_do(struct model *model, const struct model_call *call)
{
    struct model_answer error = model_error("ERR");
    struct model_call inner = *call;
    inner.code = kv_command_find(call->arguments[2].data, call->arguments[2].size)->command;
    inner.arguments += 3;
    inner.count -= 3;
    if (model_is_too_new(model, inner.code))
        return error;
    struct model_session *session =
        model_use_session(model, call->user, model_argument(call, 0), &error);
    u64 sequence = model_argument(call, 1);
    if (session == NULL)
        return error;
    if (sequence <= session->acknowledged)
        return model_error("FORGOTTEN");
    session->replies =
        sim_grow(session->replies, &session->reply_capacity, sequence, sizeof(*session->replies));
    struct model_reply *reply = &session->replies[sequence];
    if (reply->executed)
        return reply->answer;
    error = admit(model, inner.code);
    if (error.refused)
        return error;
    struct model_answer answer = model_key_command(model, &inner);
    /* Consumer groups check the quota themselves. Such a refusal can be retried, too. */
    bool is_over_quota = answer.refused && (answer.number == model_error("OOM").number ||
                                            answer.number == model_error("NOSPACE").number);
    *reply = (struct model_reply){!is_over_quota, answer};
    return answer;
}

/* ---- commands and transactions ---- */

static struct model_answer watch(struct model *model, const struct model_call *call)
{
    u32 crc = 0;
    for (u32 i = 0; i < call->count; i++) {
        const struct kv_argument *key = &call->arguments[i];
        u8 head[WATCH_KEY];
        store_u64(head, model->now.id.index);
        head[WATCH_EXISTED] = model_item(model, key)->value != NULL;
        store_u32(head + WATCH_KEY_SIZE, key->size);
        crc = crc32c(crc32c(crc, head, sizeof(head)), key->data, key->size);
    }
    return model_number(crc);
}

/* Sets `*is_unsure` if only a flush or an old removal may have affected a missing key. */
static bool watched_key_changed(struct model *model, const u8 *at, const u8 *end, bool *is_unsure)
{
    while (at < end) {
        const struct kv_argument key = {at + WATCH_KEY, load_u32(at + WATCH_KEY_SIZE)};
        model_reserve(model);
        const struct model_item *item = model_stored_item(model, &key);
        bool exists = item->value != NULL && !model_is_due(model, item);
        bool has_due_field = model_has_passed(model, model_first_field_ms(item, false, 0), false) ||
                             model_has_passed(model, model_first_field_ms(item, true, 0), true);
        if (at[WATCH_EXISTED] != 0 && (!exists || has_due_field))
            return true;
        u64 removed = u64_max(item->removal.written, model->removed[model_group(item)]);
        u64 modified = item->value != NULL ? item->modified : u64_max(model->cleared, removed);
        bool is_named = model->named_count - item->removal.number <= MODEL_NAMED_REMOVALS;
        bool is_sure = model->now.level < FEATURE_DUE_KEYS || item->value != NULL ||
                       (is_named && item->removal.written > load_u64(at));
        if (modified > load_u64(at) && is_sure)
            return true;
        *is_unsure |= modified > load_u64(at);
        at += WATCH_KEY + key.size;
    }
    return false;
}

static bool is_script(const struct model_call *call, enum model_script script)
{
    const struct kv_argument source = model_script_source(script);
    return kv_argument_equals(&call->arguments[0], &source);
}

/* Stores the value after its big-endian size, and returns that size read as little-endian. */
static struct model_answer eval_pack(struct model *model, const struct model_call *call)
{
    if (model->now.level < FEATURE_LIBRARIES)
        return model_error("ERR");
    struct model_answer admitted = admit(model, KV_SET);
    if (admitted.refused)
        return admitted;
    const struct kv_argument *value = &call->arguments[3];
    u8 *packed = sim_alloc(2 + value->size);
    packed[0] = (u8)(value->size >> 8);
    packed[1] = (u8)value->size;
    memcpy(packed + 2, value->data, value->size);
    const struct kv_argument arguments[] = {call->arguments[2], {packed, 2 + value->size}};
    (void)model_key_command(
        model, &(const struct model_call){.code = KV_SET, .arguments = arguments, .count = 2});
    i64 size = packed[0] + 256 * packed[1];
    sim_free(packed);
    return model_number(size);
}

/* The estimate itself is not specified, but it is at least the size of the value. */
static struct model_answer eval_usage(struct model *model, const struct model_call *call)
{
    if (model->now.level < FEATURE_LIBRARIES)
        return model_error("ERR");
    const struct model_item *item = model_item(model, &call->arguments[2]);
    return model_number(item->value != NULL ? (i64)item->value_size : MODEL_NULL);
}

/* The last page: keys whose hash has its top bit set. Earlier levels ignore the cursor. */
static struct model_answer eval_scan(struct model *model)
{
    i64 keys = 0;
    for (u8 name[] = "api1"; name[3] <= '9'; name[3]++) {
        const struct model_item *item = model_item(model, &(const struct kv_argument){name, 4});
        bool is_on_page = XXH3_64bits(item->key, item->key_size) >> 63 != 0;
        if (item->value != NULL && (is_on_page || model->now.level < FEATURE_LIBRARIES))
            keys = model_answer_add(keys, crc32c(0, item->key, item->key_size));
    }
    return model_number(model_answer_add(model_answer_add(0, crc32c(0, "0", 1)), keys));
}

/* Earlier levels let the script catch the refusal. */
static struct model_answer eval_oversized_key(struct model *model, const struct model_call *call)
{
    if (model->now.level >= FEATURE_REFUSALS)
        return model_error("ERR");
    return model_key_command(
        model,
        &(const struct model_call){.code = KV_DEL, .arguments = &call->arguments[2], .count = 1});
}

/* ARGV: the number of keys or fields, "px" or "pxat", and the time. */
static struct model_answer eval_backlog(struct model *model, const struct model_call *call,
                                        bool of_fields)
{
    struct model_call inner = *call;
    inner.code = of_fields ? KV_HSETEX : KV_SET;
    struct model_answer answer =
        model_is_too_new(model, inner.code) ? model_error("ERR") : model_number(MODEL_NULL);
    for (u64 i = 1; !answer.refused && i <= model_argument(call, 2); i++) {
        u8 name[1 + VALUE_NUMBER_SIZE] = "a";
        const u8 map[] = {'a', '-', (u8)('0' + i % 4)};
        const struct kv_argument one = {(const u8 *)"1", 1};
        const struct kv_argument key = {name, 1 + value_format_number((i64)i, name + 1)};
        const struct kv_argument *due = &call->arguments[3];
        const struct kv_argument set[] = {key, one, due[0], due[1]};
        const struct kv_argument hsetex[] = {
            {map, sizeof(map)}, due[0], due[1], {(const u8 *)"fields", 6}, one, key, one};
        inner.arguments = of_fields ? hsetex : set;
        inner.count = of_fields ? ARRAY_LENGTH(hsetex) : ARRAY_LENGTH(set);
        model_reserve(model);
        (void)model_key_command(model, &inner);
    }
    return answer;
}

static struct model_answer eval(struct model *model, const struct model_call *call)
{
    if (is_script(call, MODEL_SCRIPT_PUBLISH))
        return model_number(100 * MODEL_NEWS_SUBSCRIBERS + 10);
    if (is_script(call, MODEL_SCRIPT_DUE_KEYS) || is_script(call, MODEL_SCRIPT_DUE_FIELDS))
        return eval_backlog(model, call, is_script(call, MODEL_SCRIPT_DUE_FIELDS));
    if (is_script(call, MODEL_SCRIPT_STRINGS))
        return model_number((i64)model_argument(call, 2));
    if (is_script(call, MODEL_SCRIPT_CONSTANTS))
        return model_number((i64)u64_min(model_argument(call, 2), MODEL_CONSTANTS));
    if (is_script(call, MODEL_SCRIPT_PACK))
        return eval_pack(model, call);
    if (is_script(call, MODEL_SCRIPT_USAGE))
        return eval_usage(model, call);
    if (is_script(call, MODEL_SCRIPT_SCAN))
        return eval_scan(model);
    if (is_script(call, MODEL_SCRIPT_OVERSIZED_KEY))
        return eval_oversized_key(model, call);
    if (is_script(call, MODEL_SCRIPT_PERMISSIONS))
        return model_try_permissions(model, call);
    if (is_script(call, MODEL_SCRIPT_RUNAWAY) || is_script(call, MODEL_SCRIPT_RUNAWAY_LISTS))
        return model_error("ERR"); /* and its writes are undone */
    struct model_call inner = *call;
    inner.code = is_script(call, MODEL_SCRIPT_SWAP) ? KV_GETSET : KV_GETDEL;
    inner.arguments += 2;
    inner.count -= 2;
    if (inner.code == KV_GETDEL && model_item(model, inner.arguments)->value == NULL)
        return model_number(MODEL_NULL); /* it has only read the key */
    struct model_answer admitted = admit(model, inner.code);
    return admitted.refused ? admitted : model_key_command(model, &inner);
}

/* Simulated clients send SETRANGE only for a missing key, with an offset above max-value-bytes. */
static bool is_oversized(const u8 *command)
{
    return kv_opcode_of(command) == KV_SETRANGE;
}

static struct model_answer execute(struct model *model, const u8 *command, size_t size)
{
    struct kv_argument arguments[MODEL_ARGUMENTS_MAX];
    struct model_call call = {.arguments = arguments, .value_bytes_max = load_u32(command + 4)};
    int count = kv_command_decode(command, size, &call.code, arguments, MODEL_ARGUMENTS_MAX);
    ASSERT(count >= 0);
    const struct kv_argument user = kv_command_user(command);
    call.count = (u32)count;
    call.wall_us = kv_origin_of(command).wall_us;
    call.has_clock = kv_origin_of(command).extended;
    call.user = user.size > 0 ? crc32c(0, user.data, user.size) : 0;
    model_reserve(model);
    if (model->now.level < FEATURE_LIVES && call.code > KV_FLUSHALL &&
        (call.code == KV_WATCH || kv_command_info(call.code)->writes))
        return model_error("ERR");
    if (is_oversized(command))
        return model_error("ERR");
    if (call.code == KV_EVAL)
        return eval(model, &call);
    if (call.code == KV_WATCH)
        return watch(model, &call);
    if (call.code == KV_RAFT_SESSION)
        return raft_session(model, &call);
    if (call.code == KV_RAFT_DO)
        return raft_do(model, &call);
    if (call.code == KV_RAFT_USER)
        return model_user_command(model, &call);
    if (call.code == KV_RAFT_MAXMEMORY)
        return raft_maxmemory(model, &call);
    if (call.code == KV_RAFT_EVICTION)
        return model_set_eviction(model, &call);
    if (call.code == KV_RAFT_SAVE || call.code == KV_RAFT_NOTIFY)
        return model_is_too_new(model, call.code) ? model_error("ERR") : model_number(MODEL_OK);
    return model_key_command(model, &call);
}

static bool is_too_new(const struct model *model, const u8 *command)
{
    return (command[0] == KV_EXTENDED && model->now.level < FEATURE_QUOTAS) ||
           (kv_origin_of(command).audience != NULL && model->now.level < FEATURE_VOLUME) ||
           model_is_too_new(model, kv_opcode_of(command));
}

struct model_answer model_apply(struct model *model, const u8 *command, size_t size)
{
    if (kv_eviction_is(command, size))
        return model_evict(model, command, size);
    if (!kv_transaction_is(command, size)) {
        if (is_too_new(model, command))
            return model_error("ERR");
        struct model_answer admitted = admit(model, kv_opcode_of(command));
        return admitted.refused ? admitted : execute(model, command, size);
    }
    if (model->now.level < FEATURE_LIVES)
        return model_error("ERR");
    size_t at = kv_transaction_first(command, size);
    struct kv_argument part;
    for (size_t next = at; kv_transaction_next(command, size, &next, &part);)
        if (is_too_new(model, part.data))
            return model_error("ERR");
    for (size_t next = at; kv_transaction_next(command, size, &next, &part);) {
        struct model_answer admitted = admit(model, kv_opcode_of(part.data));
        if (admitted.refused)
            return admitted;
    }
    bool is_unsure = false;
    if (watched_key_changed(model, command + KV_TRANSACTION_HEAD_SIZE, command + at, &is_unsure))
        return model_number(MODEL_ABORTED);
    if (is_unsure)
        return model_error("EXECABORT");
    for (size_t next = at; kv_transaction_next(command, size, &next, &part);)
        if (is_oversized(part.data) && model->now.level >= FEATURE_REFUSALS)
            return model_error("ERR");
    i64 all = 0;
    while (kv_transaction_next(command, size, &at, &part))
        all = model_answer_add(all, execute(model, part.data, part.size).number);
    return model_number(all);
}

struct model_answer model_read(struct model *model, const struct machine_context *context,
                               const u8 *command, size_t size)
{
    model->now = *context;
    return kv_transaction_is(command, size) ? model_apply(model, command, size)
                                            : execute(model, command, size);
}

/* ---- servers' replies ---- */

static i64 fingerprint(const u8 **at, const u8 *end, bool unordered);

/* Consumes the elements of a set or a map, in any order, or of a list of pairs. */
static i64 fingerprint_of_group(const u8 **at, const u8 *end, u8 type, u64 values)
{
    i64 all = 0;
    for (u64 i = 0; i < values; i += type == '~' ? 1 : 2) {
        i64 element = fingerprint(at, end, false);
        if (type != '~')
            element = model_answer_add(model_answer_add(0, element), fingerprint(at, end, false));
        all = type == VALUE_TYPE_PAIRS ? model_answer_add(all, element) : all + element;
    }
    return all;
}

/* Consumes one value with all its elements. */
static i64 fingerprint(const u8 **at, const u8 *end, bool unordered)
{
    struct value value;
    u8 type = *at < end ? **at : 0;
    *at += value_read(*at, (size_t)(end - *at), &value);
    const struct kv_argument text = {value.data, (u32)value.size};
    i64 number = 0;
    switch (value.kind) {
    case VALUE_WORD:
        return kv_word_is(&text, "ok") || kv_word_is(&text, "background saving started")
                   ? MODEL_OK
                   : INT64_MIN;
    case VALUE_NULL:
        return type == '*' ? MODEL_ABORTED : MODEL_NULL;
    case VALUE_INTEGER:
        return model_parse(&text, &number) ? number : INT64_MIN;
    case VALUE_BYTES:
        return crc32c(0, text.data, text.size);
    case VALUE_ERROR: {
        const u8 *space = memchr(text.data, ' ', text.size);
        return crc32c(0, text.data, space != NULL ? (size_t)(space - text.data) : text.size);
    }
    case VALUE_ARRAY:
        for (u64 i = 0; i < value.count; i++) {
            i64 element = fingerprint(at, end, unordered);
            number = unordered ? number + element : model_answer_add(number, element);
        }
        return number;
    case VALUE_OTHER:
        return type == ',' ? crc32c(0, text.data, text.size)
                           : fingerprint_of_group(at, end, type, value.count);
    case VALUE_NONE:
        break;
    }
    return INT64_MIN;
}

struct model_answer model_answer_of(const u8 *reply, size_t size, bool unordered)
{
    const u8 *at = reply;
    return (struct model_answer){size > 0 && reply[0] == '-',
                                 fingerprint(&at, reply + size, unordered)};
}
