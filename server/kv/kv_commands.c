/* kv_commands.c - the table of commands, what they may look like, and their encoding.
 *
 * The client port checks a command before it costs a log entry; the machine, which must have an
 * answer to anything that a log can hold, reads options and numbers with the same functions. */
#include "common/value.h"
#include "server/kv/acl/kv_users.h"
#include "server/kv/kv_lives.h"
#include "server/kv/kv_store.h"
#include "server/kv/types/kv_float.h"
#include "server/kv/types/kv_group_arguments.h"

static const struct kv_command_info infos[KV_COMMAND_END] = {[KV_NONE] = {.name = ""},
#define X(NAME, name, min, max, keys, acl, flags, cost, level, handler, group, syntax, summary) \
    [KV_##NAME] = {KV_##NAME,    name,  KV_MAY_##acl != KV_MAY_READ,                            \
                   min,          max,   KV_STEP_##keys,                                         \
                   KV_MAY_##acl, flags, KV_COST_##cost,                                         \
                   level,        group, syntax,                                                 \
                   summary},
                                                             KV_COMMANDS(X)
#undef X
};

/* A one-byte hash that ignores case, so that a lookup compares few names. */
#define NAME_TAG(name, size)                                               \
    (u8)((size) + 11 * ((name)[0] | 32) + 37 * ((name)[(size) / 2] | 32) + \
         101 * ((name)[(size)-1] | 32))

__extension__ static const u8 name_tags[KV_COMMAND_END] = {
#define X(NAME, name, ...) [KV_##NAME] = NAME_TAG(name, (int)sizeof(name) - 1),
    KV_COMMANDS(X)
#undef X
};

const struct kv_command_info *kv_command_find(const u8 *name, size_t size)
{
    if (size == 0 || size > UINT8_MAX)
        return NULL;
    const struct kv_argument word = {name, (u32)size};
    const u8 tag = NAME_TAG(name, (int)size);
    const u8 *end = name_tags + KV_COMMAND_END;
    for (const u8 *at = name_tags + 1; (at = memchr(at, tag, (size_t)(end - at))) != NULL; at++)
        if (kv_word_is(&word, infos[at - name_tags].name))
            return &infos[at - name_tags];
    return NULL;
}

const struct kv_command_info *kv_command_info(enum kv_command command)
{
    ASSERT((u32)command > KV_NONE && (u32)command < KV_COMMAND_END);
    return &infos[command];
}

const struct kv_command_info *kv_command_find_nested(const struct kv_argument *name)
{
    if (kv_word_is(name, "time"))
        return &infos[KV_RAFT_TIME];
    if (kv_word_is(name, "publish"))
        return &infos[KV_RAFT_PUBLISH];
    if (kv_word_is(name, "spublish"))
        return &infos[KV_RAFT_SPUBLISH];
    return kv_command_find(name->data, name->size);
}

bool kv_command_takes(const struct kv_command_info *info, u32 count)
{
    return count >= (u32)info->arguments_min &&
           (info->arguments_max < 0 || count <= (u32)info->arguments_max);
}

/* The time of the wall clock goes with those that answer one. */
static bool count_is_encoded(const struct kv_command_info *info, u32 count, bool extended)
{
    if (!extended && (info->command == KV_EXPIRETIME || info->command == KV_PEXPIRETIME))
        return count == 2;
    return kv_command_takes(info, count);
}

/* Neither what changes nothing, nor what has no keys, but FLUSHALL: so no other RAFT.DO. */
static bool may_be_done(const struct kv_command_info *info)
{
    return info->writes && (info->key_step != 0 || (info->flags & KV_ALL_KEYS) != 0);
}

const char *kv_do_parse(const struct kv_argument *arguments, u32 count, struct kv_do *call)
{
    *call = (struct kv_do){.arguments = arguments + 3, .count = count - 3};
    if (!kv_positive_parse(&arguments[0], &call->session) ||
        !kv_positive_parse(&arguments[1], &call->serial))
        return "ERR RAFT.DO needs a session ID and a sequence number, both positive integers";
    call->info = kv_command_find(arguments[2].data, arguments[2].size);
    if (call->info == NULL || !may_be_done(call->info))
        return "ERR RAFT.DO needs a command that writes keys; a read is safe to retry without it";
    return NULL;
}

static bool is_session_set(const struct kv_command_info *info, const struct kv_argument *arguments,
                           u32 count)
{
    struct kv_set_options options;
    return info->command == KV_SET && count > 3 &&
           kv_set_options_parse(arguments + 2, count - 2, &options) == NULL && options.session != 0;
}

bool kv_command_uses_session(const struct kv_command_info *info,
                             const struct kv_argument *arguments, u32 count)
{
    return (info->flags & KV_SESSIONS) != 0 || is_session_set(info, arguments, count);
}

static bool is_rank_with_option(enum kv_command command, u32 count)
{
    return (command == KV_ZRANK || command == KV_ZREVRANK) && count > 2;
}

/* Whether an older command has an option that FEATURE_REFUSALS added. */
static bool has_new_option(enum kv_command command, const struct kv_argument *arguments, u32 count)
{
    struct kv_scan_options scan;
    if (command == KV_HSCAN && count > 2)
        return kv_hash_scan_options_parse(arguments + 1, count - 1, &scan) == NULL &&
               scan.no_values;
    return command == KV_SET ? kv_set_has_condition(arguments, count)
                             : is_rank_with_option(command, count);
}

u32 kv_command_level(const struct kv_command_info *info, const struct kv_argument *arguments,
                     u32 count)
{
    struct kv_do call;
    if (info->command == KV_RAFT_DO && kv_do_parse(arguments, count, &call) == NULL)
        return (u32)u64_max(info->level, kv_command_level(call.info, call.arguments, call.count));
    if (has_new_option(info->command, arguments, count))
        return FEATURE_REFUSALS;
    struct kv_copy_options copy;
    if (info->command == KV_COPY && count > 2 &&
        kv_copy_options_parse(arguments, count, &copy) == NULL && copy.needs_databases)
        return FEATURE_QUOTAS;
    return is_session_set(info, arguments, count) ? FEATURE_QUOTAS : info->level;
}

bool kv_command_is_script(const struct kv_command_info *info, const struct kv_argument *arguments,
                          u32 count)
{
    struct kv_do call;
    if (info->command == KV_RAFT_DO && kv_do_parse(arguments, count, &call) == NULL)
        info = call.info;
    return (info->flags & KV_SCRIPTING) != 0;
}

bool kv_command_needs_origin(const struct kv_command_info *info,
                             const struct kv_argument *arguments, u32 count)
{
    struct kv_do call;
    if (info->command == KV_RAFT_DO && kv_do_parse(arguments, count, &call) == NULL)
        return kv_command_needs_origin(call.info, call.arguments, call.count);
    if (info->command == KV_EXPIRE || info->command == KV_PEXPIRE)
        return count > 2; /* GT and LT may compare with a date */
    if (info->command == KV_SET || info->command == KV_GETEX) {
        for (u32 i = (u32)info->arguments_min; i < count; i++)
            if (kv_word_is(&arguments[i], "exat") || kv_word_is(&arguments[i], "pxat"))
                return true;
    }
    return (info->flags & (KV_CLOCK | KV_SCRIPTING)) != 0 || (u32)info->command >= KV_SHORT_OPCODES;
}

bool kv_command_needs_budget(const struct kv_command_info *info,
                             const struct kv_argument *arguments, u32 count)
{
    /* Common commands on collections whose work their arguments bound. Omitting one only costs a
     * longer header. */
    static const bool bounded[KV_COMMAND_END] = {
        [KV_LPUSH] = true,      [KV_RPUSH] = true,  [KV_LLEN] = true,      [KV_LTRIM] = true,
        [KV_LINDEX] = true,     [KV_LMOVE] = true,  [KV_RPOPLPUSH] = true, [KV_BLMOVE] = true,
        [KV_BRPOPLPUSH] = true, [KV_BLPOP] = true,  [KV_BRPOP] = true,     [KV_HSET] = true,
        [KV_HMSET] = true,      [KV_HGET] = true,   [KV_HDEL] = true,      [KV_HLEN] = true,
        [KV_HINCRBY] = true,    [KV_SADD] = true,   [KV_SREM] = true,      [KV_SCARD] = true,
        [KV_SISMEMBER] = true,  [KV_ZADD] = true,   [KV_ZINCRBY] = true,   [KV_ZREM] = true,
        [KV_ZCARD] = true,      [KV_ZSCORE] = true, [KV_XACK] = true,      [KV_GETBIT] = true,
        [KV_PFADD] = true,      [KV_DELIFEQ] = true};
    struct kv_do call;
    enum kv_command command = info->command;
    if (count > KV_UNBUDGETED_ARGUMENTS_MAX)
        return true;
    if (command == KV_RAFT_DO && kv_do_parse(arguments, count, &call) == NULL)
        return kv_command_needs_budget(call.info, call.arguments, call.count);
    if (command == KV_LPOP || command == KV_RPOP || command == KV_SPOP)
        return count > 1;
    if (kv_level_at(info->level)->has_quotas)
        return !bounded[command];
    return command == KV_SCAN || command == KV_KEYS || command == KV_STATE ||
           command == KV_INCRBYFLOAT || command == KV_SETRANGE;
}

bool kv_command_grows(const struct kv_command_info *info, const struct kv_argument *arguments,
                      u32 count)
{
    struct kv_do call;
    if (info->command == KV_RAFT_DO && kv_do_parse(arguments, count, &call) == NULL)
        return kv_command_grows(call.info, call.arguments, call.count);
    if (info->command == KV_XGROUP && count > 0)
        return kv_word_is(&arguments[0], "create") || kv_word_is(&arguments[0], "createconsumer");
    if ((info->flags & KV_RENAMES) != 0)
        return count == 2 && arguments[1].size > arguments[0].size;
    return (info->flags & KV_GROWS) != 0;
}

const struct kv_argument *kv_command_move_target(const struct kv_command_info *info,
                                                 const struct kv_argument *arguments, u32 count)
{
    struct kv_do call;
    if (info->command == KV_RAFT_DO && kv_do_parse(arguments, count, &call) == NULL)
        return kv_command_move_target(call.info, call.arguments, call.count);
    return (info->flags & (KV_MOVES | KV_RENAMES)) == KV_MOVES && count >= 2 ? &arguments[1] : NULL;
}

/* ---- what only checking needs ---- */

static bool refuse_size(struct buffer *answer, const char *what, u32 limit, const char *setting)
{
    value_error(answer, "ERR %s is larger than %u bytes (%s)", what, limit, setting);
    return false;
}

/* Whether `position` is among the keys that the argument at `numkeys` counts. */
static bool is_counted(const struct kv_argument *arguments, u32 count, u32 numkeys, u32 position)
{
    u64 keys;
    return position > numkeys && kv_positive_parse(&arguments[numkeys], &keys) &&
           keys < count - numkeys && position - numkeys <= keys;
}

bool kv_command_is_key(const struct kv_command_info *info, const struct kv_argument *arguments,
                       u32 count, u32 position)
{
    switch (info->key_step) {
    case KV_STEP_COUNTED:
        return is_counted(arguments, count, 1, position);
    case KV_STEP_NUMKEYS:
        return is_counted(arguments, count, 0, position);
    case KV_STEP_STORE:
        return position == 0 || is_counted(arguments, count, 1, position);
    case KV_STEP_BUT_LAST:
        return position + 1 < count;
    case KV_STEP_STREAMS: {
        u32 streams = info->command == KV_XREAD ? kv_streams_position(arguments, count)
                                                : kv_group_streams_position(arguments, count);
        return position > streams && position - streams <= (count - streams - 1) / 2;
    }
    case KV_STEP_NONE:
        return false;
    case KV_STEP_FIRST:
        return position == 0;
    case KV_STEP_SECOND:
        return position == 1;
    case KV_STEP_BUT_FIRST:
        return position > 0;
    case KV_STEP_PAIRS:
        return position % 2 == 0;
    case KV_STEP_TWO:
        return position < 2;
    default:
        return true;
    }
}

static bool check_sizes(const struct kv_limits *limits, const struct kv_command_info *info,
                        const struct kv_argument *arguments, u32 count, struct buffer *answer)
{
    for (u32 i = 0; i < count; i++) {
        if (kv_command_is_key(info, arguments, count, i)) {
            if (arguments[i].size > limits->key_bytes_max)
                return refuse_size(answer, "key", limits->key_bytes_max, "max-key-bytes");
        } else if (arguments[i].size > limits->value_bytes_max) {
            return refuse_size(answer, "value", limits->value_bytes_max, "max-value-bytes");
        }
    }
    return true;
}

static const char *number_error(const struct kv_argument *argument, bool negated)
{
    i64 number;
    if (!kv_number_parse(argument->data, argument->size, &number))
        return "ERR value is not an integer or out of range";
    return negated && number == INT64_MIN ? "ERR decrement would overflow" : NULL;
}

const char *kv_user_call_check(const struct kv_argument *arguments, u32 count, u32 level)
{
    bool deletes = kv_word_is(&arguments[0], "delete");
    bool loads = kv_level_at(level)->has_command_rules && kv_word_is(&arguments[0], "load");
    if (!deletes && !loads && !kv_word_is(&arguments[0], "set") &&
        !kv_word_is(&arguments[0], "seed"))
        return "ERR syntax error: RAFT.USER SET|SEED name word..., DELETE name...";
    bool is_name = true;
    for (u32 i = 1; i < count; i++) {
        const struct kv_argument *word = &arguments[i];
        bool separates = loads && !is_name && i + 1 < count && kv_word_is(word, "user");
        if (is_name && !kv_user_name_is_sound(word))
            return "ERR Usernames can't contain spaces or null characters";
        if (!is_name && !separates &&
            (kv_user_check(word) != NULL ||
             (!kv_level_at(level)->has_command_rules && kv_rule_is_extended(word))))
            return "ERR RAFT.USER is internal and accepts only encoded rules; use ACL SETUSER";
        is_name = deletes || separates;
    }
    return NULL;
}

/* The first error that the arguments show without a look at any value, or NULL. */
static const char *options_error(enum kv_command command, const struct kv_argument *arguments,
                                 u32 count)
{
    struct kv_set_options set;
    struct kv_scan_options scan;
    struct kv_range range;
    u64 offset;
    u64 revision;
    struct kv_copy_options copy;
    switch ((int)command) {
    case KV_SET:
        return kv_set_options_parse(arguments + 2, count - 2, &set);
    case KV_SCAN:
        return kv_scan_options_parse(arguments, count, &scan);
    case KV_FLUSHALL:
        return kv_flushall_parse(arguments, count);
    case KV_INCRBY:
        return number_error(&arguments[1], false);
    case KV_DECRBY:
        return number_error(&arguments[1], true);
    case KV_GETRANGE:
    case KV_SUBSTR:
        return kv_range_parse(arguments + 1, &range);
    case KV_SETRANGE:
        return kv_offset_parse(&arguments[1], &offset);
    case KV_RAFT_CAS:
        return kv_revision_parse(&arguments[1], &revision);
    case KV_INCRBYFLOAT:
        return kv_float_is_number(&arguments[1]) ? NULL : KV_NO_FLOAT;
    case KV_COPY:
        return kv_copy_options_parse(arguments, count, &copy);
    case KV_RAFT_USER:
        return kv_user_call_check(arguments, count, FEATURE_NEWEST);
    case KV_MSET:
    case KV_MSETNX:
        return kv_pairs_check(command, count);
    default:
        return NULL; /* nothing but keys and values, or others have looked (kv_lives.h) */
    }
}

bool kv_command_check_sizes(const struct kv_limits *limits, const struct kv_command_info *info,
                            const struct kv_argument *arguments, u32 count, struct buffer *answer)
{
    if (!kv_command_takes(info, count)) {
        value_error(answer, "ERR wrong number of arguments for '%s' command", info->name);
        return false;
    }
    if (count > KV_ARGUMENTS_MAX) {
        value_error(answer, "ERR number of arguments is larger than %d", KV_ARGUMENTS_MAX);
        return false;
    }
    if (info->command == KV_SCRIPT && !kv_script_subcommand_check(arguments, count, answer))
        return false;
    if (info->key_step == KV_STEP_SECOND &&
        kv_stream_subcommand_parse(info->command, arguments, count, answer) > KV_SUBCOMMAND_HELP)
        return false;
    return check_sizes(limits, info, arguments, count, answer);
}

/* What is to be done in a session is checked as if it stood alone. */
static bool check_in_session(const struct kv_limits *limits, enum kv_command command,
                             const struct kv_argument *arguments, u32 count, struct buffer *answer)
{
    struct kv_session_call session;
    struct kv_do done;
    u64 number;
    const char *error = command == KV_RAFT_DO     ? kv_do_parse(arguments, count, &done)
                        : command == KV_RAFT_BIND ? kv_bind_parse(arguments, &number)
                                                  : kv_session_parse(arguments, count, &session);
    if (error != NULL)
        value_error(answer, "%s", error);
    if (error != NULL || command != KV_RAFT_DO)
        return error == NULL;
    return kv_command_check(limits, done.info, done.arguments, done.count, answer);
}

bool kv_command_check(const struct kv_limits *limits, const struct kv_command_info *info,
                      const struct kv_argument *arguments, u32 count, struct buffer *answer)
{
    if (!kv_command_check_sizes(limits, info, arguments, count, answer) ||
        !kv_lives_check(info->command, arguments, count, answer))
        return false;
    if (kv_command_is_of_sessions(info->command))
        return check_in_session(limits, info->command, arguments, count, answer);
    const char *error = (info->flags & KV_BLOCKS) != 0
                            ? kv_blocking_check(info, arguments, count)
                            : options_error(info->command, arguments, count);
    if (error != NULL)
        value_error(answer, "%s", error);
    return error == NULL;
}

/* ---- the encoding ---- */

size_t kv_command_size(const struct kv_argument *arguments, u32 count)
{
    size_t size = KV_ENCODING_HEADER_SIZE;
    for (u32 i = 0; i < count; i++)
        size += sizeof(u32) + arguments[i].size;
    return size;
}

static bool may_name_user(enum kv_command command)
{
    return command == KV_SET || kv_command_is_of_sessions(command);
}

static void encode_head(const struct kv_limits *limits, enum kv_command command, u32 count, u8 *to)
{
    ASSERT((u32)command > KV_NONE && (u32)command < KV_COMMAND_END);
    ASSERT(count <= KV_ARGUMENTS_MAX);
    to[0] = (u8)command;
    to[1] = (u8)(count >> 16);
    store_u16(to + 2, (u16)count);
    store_u32(to + 4, infos[command].writes ? limits->value_bytes_max : limits->answer_bytes_max);
}

static void encode_arguments(const struct kv_argument *arguments, u32 count, u8 *to)
{
    for (u32 i = 0; i < count; i++) {
        store_u32(to, arguments[i].size);
        to += sizeof(u32);
        if (arguments[i].size > 0)
            memcpy(to, arguments[i].data, arguments[i].size);
        to += arguments[i].size;
    }
}

void kv_command_encode(const struct kv_limits *limits, enum kv_command command,
                       const struct kv_argument *arguments, u32 count, u8 *to)
{
    encode_head(limits, command, count, to);
    encode_arguments(arguments, count, to + KV_ENCODING_HEADER_SIZE);
}

void kv_command_encode_of(const struct kv_limits *limits, const struct kv_argument *user,
                          enum kv_command command, const struct kv_argument *arguments, u32 count,
                          u8 *to)
{
    encode_head(limits, command, count, to);
    if (user->size > 0) {
        ASSERT(may_name_user(command));
        to[1] |= KV_NAMES_USER;
        encode_arguments(user, 1, to + KV_ENCODING_HEADER_SIZE);
    }
    encode_arguments(arguments, count, to + KV_ENCODING_HEADER_SIZE + kv_user_name_size(user));
}

size_t kv_origin_encoded_size(const struct kv_origin *origin, const struct kv_argument *arguments,
                              u32 count)
{
    size_t size = kv_command_size(arguments, count) + kv_user_name_size(&origin->user);
    return origin->extended ? size + KV_EXTENDED_HEADER_SIZE - KV_ENCODING_HEADER_SIZE : size;
}

void kv_origin_encode(const struct kv_limits *limits, const struct kv_origin *origin,
                      enum kv_command command, const struct kv_argument *arguments, u32 count,
                      u8 *to)
{
    if (!origin->extended) {
        kv_command_encode_of(limits, &origin->user, command, arguments, count, to);
        return;
    }
    encode_head(limits, command, count, to);
    to[0] = KV_EXTENDED;
    store_u16(to + 8, (u16)command);
    to[10] = origin->database;
    to[11] = origin->any_session;
    store_u64(to + KV_ORIGIN_WALL_OFFSET, origin->wall_us);
    store_u32(to + 20, origin->script.key_bytes);
    store_u32(to + 24, origin->script.reply_bytes);
    store_u32(to + 28, origin->script.steps);
    store_u32(to + 32, origin->script.memory_bytes);
    if (origin->user.size > 0) {
        to[1] |= KV_NAMES_USER;
        encode_arguments(&origin->user, 1, to + KV_EXTENDED_HEADER_SIZE);
    }
    encode_arguments(arguments, count,
                     to + KV_EXTENDED_HEADER_SIZE + kv_user_name_size(&origin->user));
}

struct kv_origin kv_origin_of(const u8 *data)
{
    if (data[0] != KV_EXTENDED)
        return (struct kv_origin){.user = kv_command_user(data)};
    return (struct kv_origin){.user = kv_command_user(data),
                              .extended = true,
                              .database = data[10],
                              .any_session = data[11] != 0,
                              .wall_us = load_u64(data + KV_ORIGIN_WALL_OFFSET),
                              .script = {load_u32(data + 20), load_u32(data + 24),
                                         load_u32(data + 28), load_u32(data + 32)}};
}

static size_t header_size(const u8 *data)
{
    return data[0] == KV_EXTENDED ? KV_EXTENDED_HEADER_SIZE : KV_ENCODING_HEADER_SIZE;
}

static bool header_is_valid(const u8 *data, size_t size)
{
    if (size == 0 || size < header_size(data) || kv_opcode_of(data) == KV_NONE ||
        kv_opcode_of(data) >= KV_COMMAND_END)
        return false;
    return data[0] == KV_EXTENDED ? data[10] < KV_DATABASES && data[11] <= 1
                                  : data[0] < KV_SHORT_OPCODES;
}

struct kv_argument kv_command_user(const u8 *data)
{
    if (!kv_command_names_user(data))
        return (struct kv_argument){0};
    const u8 *name = data + header_size(data);
    return (struct kv_argument){name + sizeof(u32), load_u32(name)};
}

u32 kv_command_count(const u8 *data)
{
    return (u32)(data[1] & ~KV_NAMES_USER) << 16 | load_u16(data + 2);
}

/* Where the arguments begin; 0: who gives it is not said as it should be. */
static size_t first_argument(const u8 *data, size_t size)
{
    size_t at = header_size(data);
    if (!kv_command_names_user(data))
        return at;
    if ((data[0] != KV_EXTENDED && !may_name_user(kv_opcode_of(data))) || size - at < sizeof(u32) ||
        load_u32(data + at) > size - at - sizeof(u32))
        return 0;
    const struct kv_argument user = kv_command_user(data);
    return kv_user_name_is_sound(&user) ? at + kv_user_name_size(&user) : 0;
}

int kv_command_decode(const u8 *data, size_t size, enum kv_command *command,
                      struct kv_argument *arguments, u32 capacity)
{
    if (!header_is_valid(data, size))
        return -1;
    u32 count = kv_command_count(data);
    if (count > KV_ARGUMENTS_MAX ||
        !count_is_encoded(&infos[kv_opcode_of(data)], count, data[0] == KV_EXTENDED))
        return -1;

    size_t at = first_argument(data, size);
    if (at == 0)
        return -1;
    for (u32 i = 0; i < count; i++) {
        if (size - at < sizeof(u32))
            return -1;
        u32 argument_size = load_u32(data + at);
        at += sizeof(u32);
        if (size - at < argument_size)
            return -1;
        if (i < capacity)
            arguments[i] = (struct kv_argument){data + at, argument_size};
        at += argument_size;
    }
    if (at != size)
        return -1;
    *command = kv_opcode_of(data);
    return (int)(count < capacity ? count : capacity);
}

u32 kv_encoding_level(const u8 *data)
{
    if (is_rank_with_option(kv_opcode_of(data), kv_command_count(data)))
        return FEATURE_REFUSALS;
    if (data[0] == KV_EXTENDED)
        return (u32)u64_max(FEATURE_QUOTAS, infos[kv_opcode_of(data)].level);
    return data[0] == KV_SET && kv_command_names_user(data) ? FEATURE_QUOTAS : infos[data[0]].level;
}

bool kv_decode(struct kv *kv, const u8 *data, size_t size, enum kv_command *command, u32 *count)
{
    /* No more than the bytes can hold, whatever they say. */
    u64 fitting = size >= KV_ENCODING_HEADER_SIZE ? (size - KV_ENCODING_HEADER_SIZE) / 4 : 0;
    u32 wanted = fitting > 0 ? (u32)u64_min(fitting, kv_command_count(data)) : 0;
    if (wanted > kv->arguments_capacity) {
        kv->arguments = memory_resize(kv->arguments, wanted * sizeof(*kv->arguments));
        kv->arguments_capacity = wanted;
    }
    int decoded = kv_command_decode(data, size, command, kv->arguments, kv->arguments_capacity);
    *count = decoded < 0 ? 0 : (u32)decoded;
    if (decoded < 0)
        return false;
    kv->origin = kv_origin_of(data);
    kv->database = kv->origin.database;
    kv->user = kv->origin.user;
    if (kv->origin.any_session)
        kv->user = (struct kv_argument){0};
    return true;
}

bool kv_knows(const struct kv *kv, u32 level, struct buffer *answer)
{
    return kv_require(kv_level_includes(kv->now.level, level), answer);
}

bool kv_require(bool is_available, struct buffer *answer)
{
    if (!is_available)
        value_error(answer, KV_LEVEL_ERROR);
    return is_available;
}
