/* kv_access.c - see kv_access.h. */
#include "server/kv/acl/kv_access.h"

#include "common/value.h"
#include "server/kv/types/kv_sort_arguments.h"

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

/* The permission for the keys of a spec. As in Redis, either one suffices for a command that
 * neither returns nor changes the value, such as EXISTS. */
static enum kv_scope scope_of(const struct kv_level *level, const struct kv_command_info *info,
                              const struct kv_key_spec *spec, const struct kv_argument *arguments,
                              u32 count)
{
    if (!level->follows_key_specs && (info->flags & KV_ONCE_STRICTER) != 0)
        return info->writes ? KV_SCOPE_KEYS : KV_SCOPE_READ;
    bool varies = (spec->uses & 1U << KV_USE_VARIABLE) != 0;
    u32 uses = varies ? kv_call_of(info, arguments, count).key_uses : spec->uses;
    bool writes = (uses & (1U << KV_USE_INSERT | 1U << KV_USE_UPDATE | 1U << KV_USE_DELETE)) != 0;
    if ((uses & 1U << KV_USE_ACCESS) != 0)
        return writes ? KV_SCOPE_KEYS : KV_SCOPE_READ;
    return writes ? KV_SCOPE_WRITE : KV_SCOPE_EITHER;
}

static const struct kv_argument *denied_pattern(const struct kv_user *user, enum kv_scope scope,
                                                const struct kv_argument *pattern)
{
    return kv_user_may_match(user, scope, pattern) ? NULL : pattern;
}

const struct kv_argument *kv_access_denied_key(const struct kv_level *level,
                                               const struct kv_user *user,
                                               const struct kv_command_info *info,
                                               const struct kv_argument *arguments, u32 count)
{
    if ((info->flags & KV_PUBLISHES) != 0)
        return count == 0 || kv_access_to_publish(user, &arguments[0]) ? NULL : &arguments[0];
    if ((info->flags & KV_ALL_KEYS) != 0)
        return denied_pattern(user, info->writes ? KV_SCOPE_WRITE : KV_SCOPE_READ, &everything);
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
    for (u32 i = 0; i < count; i++) {
        const struct kv_key_spec *spec = kv_command_key_at(info, arguments, count, i);
        if (spec != NULL &&
            !kv_user_may_touch(user, scope_of(level, info, spec, arguments, count), &arguments[i]))
            return &arguments[i];
    }
    const struct kv_argument *pattern = kv_sort_first_pattern(info->command, arguments, count);
    return pattern == NULL || kv_user_may_match(user, KV_SCOPE_READ, &everything) ? NULL : pattern;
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
