/* kv_access.c - see kv_access.h. */
#include "server/kv/acl/kv_access.h"

#include "common/value.h"
#include "server/kv/kv_lives.h"

static const struct kv_argument everything = {(const u8 *)"*", 1};

/* SCAN cursor [MATCH pattern] ...: the last pattern counts. */
static const struct kv_argument *scanned(const struct kv_argument *arguments, u32 count)
{
    const struct kv_argument *pattern = &everything;
    for (u32 i = 1; i + 1 < count; i += 2)
        if (kv_word_is(&arguments[i], "match"))
            pattern = &arguments[i + 1];
    return pattern;
}

static bool has_word(const struct kv_argument *arguments, u32 first, u32 count, const char *word)
{
    for (u32 i = first; i < count; i++)
        if (kv_word_is(&arguments[i], word))
            return true;
    return false;
}

/* Whether a write that otherwise needs no read access returns or compares the value. */
static bool examines_value(enum kv_command command, const struct kv_argument *arguments, u32 count)
{
    if (command == KV_SET)
        return has_word(arguments, 2, count, "get") || kv_set_has_condition(arguments, count);
    return command == KV_DELEX && count > 1;
}

/* What a command needs of the key at `position`. As in Redis, a write needs read access too if it
 * returns, compares or moves the value; so does every write whose row has no flag for it. */
static enum kv_scope scope_of(const struct kv_command_info *info,
                              const struct kv_argument *arguments, u32 count, u32 position)
{
    if (!info->writes || (info->command == KV_COPY && position == 0))
        return KV_SCOPE_READ;
    if (info->command == KV_BITFIELD && !has_word(arguments, 1, count, "set") &&
        !has_word(arguments, 1, count, "incrby"))
        return KV_SCOPE_READ;
    if (info->command == KV_PFMERGE && position == 0)
        return KV_SCOPE_KEYS;
    if ((info->flags & KV_STORES) != 0)
        return position == (info->command == KV_BITOP ? 1U : 0U) ? KV_SCOPE_WRITE : KV_SCOPE_READ;
    if (examines_value(info->command, arguments, count))
        return KV_SCOPE_KEYS;
    bool is_target = position == 1 && ((info->flags & KV_MOVES) != 0 || info->command == KV_COPY);
    return is_target || (info->flags & KV_BLIND) != 0 ? KV_SCOPE_WRITE : KV_SCOPE_KEYS;
}

static const struct kv_argument *denied_pattern(const struct kv_user *user, enum kv_scope scope,
                                                const struct kv_argument *pattern)
{
    return kv_user_may_match(user, scope, pattern) ? NULL : pattern;
}

const struct kv_argument *kv_access_denied_key(const struct kv_user *user,
                                               const struct kv_command_info *info,
                                               const struct kv_argument *arguments, u32 count)
{
    if ((info->flags & KV_PUBLISHES) != 0)
        return count == 0 || kv_access_to_publish(user, &arguments[0]) ? NULL : &arguments[0];
    if ((info->flags & KV_ALL_KEYS) != 0)
        return denied_pattern(user, scope_of(info, arguments, count, 0), &everything);
    switch ((int)info->command) {
    case KV_KEYS:
        return count == 0 ? NULL : denied_pattern(user, KV_SCOPE_READ, &arguments[0]);
    case KV_SCAN:
        return denied_pattern(user, KV_SCOPE_READ, scanned(arguments, count));
    case KV_STATE:
        return count < 2 || kv_user_may_touch_all(user, KV_SCOPE_READ, &arguments[1])
                   ? NULL
                   : &arguments[1];
    default:
        break;
    }
    for (u32 i = 0; i < count; i++)
        if (kv_command_is_key(info, arguments, count, i) &&
            !kv_user_may_touch(user, scope_of(info, arguments, count, i), &arguments[i]))
            return &arguments[i];
    return NULL;
}

static bool may_use(const struct kv_user *user, enum kv_scope scope, const struct kv_argument *name,
                    bool is_pattern)
{
    return is_pattern ? kv_user_may_match(user, scope, name) : kv_user_may_touch(user, scope, name);
}

/* The size of a prefix of notification channels, "STEM<database>__:", that agrees with `text` as
 * far as both go; 0 if there is none. */
static u32 notification_prefix(const struct kv_argument *text, const char *stem)
{
    u8 prefix[16 + VALUE_NUMBER_SIZE];
    u32 stem_size = (u32)(stpcpy((char *)prefix, stem) - (char *)prefix);
    if (text->size > 0 && text->data[0] != prefix[0])
        return 0;
    for (u32 database = 0; database < KV_DATABASES; database++) {
        char *end = (char *)prefix + stem_size + value_format_number(database, prefix + stem_size);
        u32 size = (u32)(stpcpy(end, "__:") - (char *)prefix);
        if (text->size == 0 || memcmp(text->data, prefix, u64_min(text->size, size)) == 0)
            return size;
    }
    return 0;
}

static bool is_special(u8 c)
{
    return c == '*' || c == '?' || c == '[' || c == '\\';
}

/* Notifications name keys, in the channel or in the message, so they need read access to those. */
bool kv_access_to_channel(const struct kv_user *user, const struct kv_argument *channel,
                          bool is_pattern)
{
    struct kv_argument literal = {channel->data, is_pattern ? 0 : channel->size};
    while (literal.size < channel->size && !is_special(channel->data[literal.size]))
        literal.size++;
    u32 keyspace = notification_prefix(&literal, "__keyspace@");
    u32 prefix = keyspace != 0 ? keyspace : notification_prefix(&literal, "__keyevent@");
    bool only_notifications = prefix != 0 && literal.size >= prefix;
    bool by_channel = may_use(user, KV_SCOPE_CHANNELS, channel, is_pattern);
    if (prefix == 0 || (!only_notifications && literal.size == channel->size))
        return by_channel;
    if (!by_channel && (!only_notifications || user->has_channel_rules))
        return false;
    if (!only_notifications || keyspace == 0)
        return kv_user_may_match(user, KV_SCOPE_READ, &everything);
    const struct kv_argument key = {channel->data + prefix, channel->size - prefix};
    return may_use(user, KV_SCOPE_READ, &key, is_pattern);
}

bool kv_is_sentinel_topic(const struct kv_argument *topic)
{
    static const char *const topics[] = {
        "+switch-master",     "switch-master",       "+sdown", "-sdown",
        "[-+]sdown",          "[-+]odown",           "+slave", "+sentinel",
        "+slave-reconf-done", "+replica-reconf-done"};
    for (size_t i = 0; i < ARRAY_LENGTH(topics); i++)
        if (topic->size == strlen(topics[i]) && memcmp(topic->data, topics[i], topic->size) == 0)
            return true;
    return false;
}

/* Sentinel clients send their password to the address that a message in such a topic names. */
bool kv_access_to_publish(const struct kv_user *user, const struct kv_argument *channel)
{
    return (!kv_is_sentinel_topic(channel) || kv_rules_make_administrator(&user->rules)) &&
           kv_access_to_channel(user, channel, false);
}
