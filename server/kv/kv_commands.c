/* kv_commands.c - validates, encodes and decodes commands.
 *
 * The client port checks a command before it costs a log entry; the machine, which must have an
 * answer to anything that a log can hold, reads options and numbers with the same functions. */
#include "common/value.h"
#include "server/kv/acl/kv_users.h"
#include "server/kv/kv_lives.h"
#include "server/kv/kv_store.h"
#include "server/kv/types/kv_group_arguments.h"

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

static bool is_rank_with_option(enum kv_command command, u32 count)
{
    return (command == KV_ZRANK || command == KV_ZREVRANK) && count > 2;
}

/* ---- what only checking needs ---- */

static bool refuse_size(struct buffer *answer, const char *what, u32 limit, const char *setting)
{
    value_error(answer, "ERR %s is larger than %u bytes (%s)", what, limit, setting);
    return false;
}

static bool check_sizes(const struct kv_limits *limits, const struct kv_command_info *info,
                        const struct kv_argument *arguments, u32 count, struct buffer *answer)
{
    u64 small = u64_min(limits->key_bytes_max, limits->value_bytes_max);
    for (u32 i = 0; i < count; i++) {
        if (arguments[i].size <= small)
            continue;
        if (kv_command_is_key(info, arguments, count, i)) {
            if (arguments[i].size > limits->key_bytes_max)
                return refuse_size(answer, "key", limits->key_bytes_max, "max-key-bytes");
        } else if (arguments[i].size > limits->value_bytes_max) {
            return refuse_size(answer, "value", limits->value_bytes_max, "max-value-bytes");
        }
    }
    return true;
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
static const char *options_error(const struct kv_command_info *info,
                                 const struct kv_argument *arguments, u32 count)
{
    if (info->command == KV_RAFT_USER) /* not a hook, because ACL rules depend on the table */
        return kv_user_call_check(arguments, count, FEATURE_NEWEST);
    const struct kv_call call = {.info = info, .arguments = arguments, .count = count};
    return info->check != NULL ? info->check(&call) : NULL;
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
    if ((info->flags & KV_KEYED_SUBCOMMANDS) != 0 &&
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
    const char *error = (info->flags & KV_BLOCKS) != 0 ? kv_blocking_check(info, arguments, count)
                                                       : options_error(info, arguments, count);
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
    store_u32(to + 4, kv_command_info(command)->writes ? limits->value_bytes_max
                                                       : limits->answer_bytes_max);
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

static u32 audience_size(const u8 *audience)
{
    return audience != NULL ? kv_audience_size(audience) : 0;
}

static const u8 *audience_of(const u8 *data)
{
    return data[0] == KV_EXTENDED && (data[11] & KV_ORIGIN_AUDIENCE) != 0
               ? data + KV_EXTENDED_HEADER_SIZE
               : NULL;
}

size_t kv_origin_encoded_size(const struct kv_origin *origin, const struct kv_argument *arguments,
                              u32 count)
{
    size_t size = kv_command_size(arguments, count) + kv_user_name_size(&origin->user) +
                  audience_size(origin->audience);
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
    to[11] = origin->any_session | (origin->reports_reads ? KV_ORIGIN_REPORTS_READS : 0);
    store_u64(to + KV_ORIGIN_WALL_OFFSET, origin->wall_us);
    store_u32(to + 20, origin->script.key_bytes);
    store_u32(to + 24, origin->script.reply_bytes);
    store_u32(to + 28, origin->script.steps);
    store_u32(to + 32, origin->script.memory_bytes);
    u8 *rest = to + KV_EXTENDED_HEADER_SIZE + audience_size(origin->audience);
    if (origin->audience != NULL) {
        to[11] |= KV_ORIGIN_AUDIENCE;
        memcpy(to + KV_EXTENDED_HEADER_SIZE, origin->audience, audience_size(origin->audience));
    }
    if (origin->user.size > 0) {
        to[1] |= KV_NAMES_USER;
        encode_arguments(&origin->user, 1, rest);
    }
    encode_arguments(arguments, count, rest + kv_user_name_size(&origin->user));
}

struct kv_origin kv_origin_of(const u8 *data)
{
    if (data[0] != KV_EXTENDED)
        return (struct kv_origin){.user = kv_command_user(data)};
    return (struct kv_origin){.user = kv_command_user(data),
                              .extended = true,
                              .database = data[10],
                              .any_session = (data[11] & KV_ORIGIN_ANY_SESSION) != 0,
                              .reports_reads = (data[11] & KV_ORIGIN_REPORTS_READS) != 0,
                              .audience = audience_of(data),
                              .wall_us = load_u64(data + KV_ORIGIN_WALL_OFFSET),
                              .script = {load_u32(data + 20), load_u32(data + 24),
                                         load_u32(data + 28), load_u32(data + 32)}};
}

static size_t header_size(const u8 *data)
{
    return data[0] == KV_EXTENDED ? KV_EXTENDED_HEADER_SIZE + audience_size(audience_of(data))
                                  : KV_ENCODING_HEADER_SIZE;
}

static bool header_is_valid(const u8 *data, size_t size)
{
    if (size == 0 || (data[0] == KV_EXTENDED && size < KV_EXTENDED_HEADER_SIZE) ||
        (audience_of(data) != NULL &&
         !kv_audience_is_valid(audience_of(data), size - KV_EXTENDED_HEADER_SIZE)))
        return false;
    if (size < header_size(data) || kv_opcode_of(data) == KV_NONE ||
        kv_opcode_of(data) >= KV_COMMAND_END)
        return false;
    return data[0] == KV_EXTENDED
               ? data[10] < KV_DATABASES && data[11] < 2 * KV_ORIGIN_REPORTS_READS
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
        !count_is_encoded(kv_command_info(kv_opcode_of(data)), count, data[0] == KV_EXTENDED))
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

struct kv_argument kv_unwrap(const u8 *data, size_t size)
{
    u32 skipped = kv_lane_envelope_size(data, size);
    return (struct kv_argument){skipped > 0 ? data + skipped : data, (u32)(size - skipped)};
}

u32 kv_encoding_level(const u8 *data)
{
    if (kv_audience_is_table(audience_of(data)))
        return FEATURE_EVICTION;
    if (data[0] == KV_EXTENDED && (data[11] & KV_ORIGIN_REPORTS_READS) != 0)
        return FEATURE_DUE_KEYS;
    if (audience_of(data) != NULL)
        return FEATURE_VOLUME;
    if (is_rank_with_option(kv_opcode_of(data), kv_command_count(data)))
        return FEATURE_REFUSALS;
    if (data[0] == KV_EXTENDED)
        return (u32)u64_max(FEATURE_QUOTAS, kv_command_info(kv_opcode_of(data))->level);
    return data[0] == KV_SET && kv_command_names_user(data) ? FEATURE_QUOTAS
                                                            : kv_command_info(data[0])->level;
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
