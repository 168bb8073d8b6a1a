/* kv_users.c - see kv_users.h. */
#include "server/kv/acl/kv_users.h"

#include <string.h>
#include <strings.h>

#include "common/memory.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

enum {
    HEAD_SIZE = 12, /* of all users, in a snapshot */
    USER_HEAD_SIZE = 6,
    PASSWORD_SIZE = KV_SALT_SIZE + SHA256_SIZE,
    FLAG_ON = 1,
    FLAG_NO_PASSWORD = 2,
    FLAG_CHANNEL_RULES = 4,
    FLAG_REDIS_CATEGORIES = 8,
    FLAG_COMMAND_RULES = 16,
    FLAGS_END = 32,
    SCOPE_UNIT = 1 << 14, /* in the size of a stored pattern */
    /* Of comparing one key with all patterns. They are an administrator's, and short. */
    MATCH_STEPS_MAX = 1024 * 1024
};

struct kv_user_item {
    _Atomic u32 references;
    struct kv_user user; /* what it borrows is in `data` */
    u8 data[];
};

static const struct kv_argument default_name = {(const u8 *)"default", 7};
static const struct kv_argument everything = {(const u8 *)"*", 1};

static bool equals(const struct kv_argument *one, const struct kv_argument *other)
{
    return one->size == other->size &&
           (one->size == 0 || memcmp(one->data, other->data, one->size) == 0);
}

static bool is_word(const struct kv_argument *argument, const char *word)
{
    return argument->size == strlen(word) &&
           strncasecmp((const char *)argument->data, word, argument->size) == 0;
}

/* ---- one user ---- */

void kv_user_open(struct kv_user *user)
{
    *user = (struct kv_user){.name = default_name,
                             .is_on = true,
                             .needs_no_password = true,
                             .rules.rights = KV_MAY_ALL,
                             .pattern_count = 1,
                             .patterns = {everything}};
}

void kv_user_new(struct kv_user *user, const struct kv_argument *name)
{
    *user = (struct kv_user){.name = *name};
}

void kv_user_new_redis(struct kv_user *user, const struct kv_argument *name)
{
    *user = (struct kv_user){.name = *name, .rules.are_redis = true, .has_channel_rules = true};
}

static bool parse_password(const struct kv_argument *word, struct kv_password *password)
{
    struct digest salt; /* as if there were more of it */
    char text[2 * SHA256_SIZE];
    memset(text, '0', sizeof(text));
    if (word->size != 1 + KV_PASSWORD_TEXT_SIZE)
        return false;
    memcpy(text, word->data + 1, 2 * KV_SALT_SIZE);
    if (!digest_parse(text, sizeof(text), &salt) ||
        !digest_parse(word->data + 1 + 2 * KV_SALT_SIZE, 2 * SHA256_SIZE, &password->digest))
        return false;
    memcpy(password->salt, salt.bytes, KV_SALT_SIZE);
    return true;
}

static const char *add_password(struct kv_user *user, const struct kv_password *password)
{
    if (user->password_count == KV_USER_PASSWORDS_MAX)
        return "a user has at most 8 passwords";
    user->passwords[user->password_count++] = *password;
    user->needs_no_password = false;
    return NULL;
}

static const char *forget_password(struct kv_user *user, const struct kv_password *password)
{
    for (u32 i = 0; i < user->password_count; i++) {
        if (memcmp(&user->passwords[i], password, sizeof(*password)) != 0)
            continue;
        user->passwords[i] = user->passwords[--user->password_count];
        return NULL;
    }
    return "The password you are trying to remove from the user does not exist";
}

static bool includes(enum kv_scope granted, enum kv_scope needed)
{
    return granted == needed || (granted == KV_SCOPE_KEYS && needed != KV_SCOPE_CHANNELS);
}

/* Removes the patterns whose scope is included in this one. */
static void drop_patterns(struct kv_user *user, enum kv_scope scope)
{
    u32 kept = 0;
    for (u32 i = 0; i < user->pattern_count; i++) {
        if (includes(scope, user->scopes[i]))
            continue;
        user->patterns[kept] = user->patterns[i];
        user->scopes[kept++] = user->scopes[i];
    }
    user->pattern_count = kept;
    user->has_channel_rules |= scope == KV_SCOPE_CHANNELS;
}

static const char *add_pattern(struct kv_user *user, enum kv_scope scope,
                               const struct kv_argument *pattern)
{
    if (pattern->size > KV_USER_PATTERN_MAX)
        return "a pattern has at most 256 bytes";
    user->has_channel_rules |= scope == KV_SCOPE_CHANNELS;
    for (u32 i = 0; i < user->pattern_count; i++) {
        bool same = equals(&user->patterns[i], pattern);
        if (same && scope != KV_SCOPE_CHANNELS && user->scopes[i] != KV_SCOPE_CHANNELS &&
            user->scopes[i] != scope)
            user->scopes[i] = KV_SCOPE_KEYS; /* %R~ and %W~ add up */
        if (same ? includes(user->scopes[i], scope)
                 : user->scopes[i] == KV_SCOPE_KEYS && scope != KV_SCOPE_CHANNELS &&
                       equals(&user->patterns[i], &everything))
            return NULL;
    }
    if (equals(pattern, &everything) && (scope == KV_SCOPE_KEYS || scope == KV_SCOPE_CHANNELS))
        drop_patterns(user, scope);
    if (user->pattern_count == KV_USER_PATTERNS_MAX)
        return "a user has at most 32 patterns";
    user->scopes[user->pattern_count] = (u8)scope;
    user->patterns[user->pattern_count++] = *pattern;
    return NULL;
}

static const char *add_prefixed_pattern(struct kv_user *user, const struct kv_argument *word)
{
    static const struct {
        const char *prefix;
        enum kv_scope scope;
    } forms[] = {{"~", KV_SCOPE_KEYS},   {"%RW~", KV_SCOPE_KEYS}, {"%WR~", KV_SCOPE_KEYS},
                 {"%R~", KV_SCOPE_READ}, {"%W~", KV_SCOPE_WRITE}, {"&", KV_SCOPE_CHANNELS}};
    for (size_t i = 0; i < ARRAY_LENGTH(forms); i++) {
        u32 size = (u32)strlen(forms[i].prefix);
        if (word->size >= size && is_word(&(struct kv_argument){word->data, size}, forms[i].prefix))
            return add_pattern(user, forms[i].scope,
                               &(struct kv_argument){word->data + size, word->size - size});
    }
    return "Syntax error";
}

/* Redis' rules about RESTORE and selectors, neither of which exists here. */
static bool has_no_effect(const struct kv_argument *word)
{
    return is_word(word, "sanitize-payload") || is_word(word, "skip-sanitize-payload") ||
           is_word(word, "clearselectors");
}

/* Words without a value. */
static bool change_plainly(struct kv_user *user, const struct kv_argument *word)
{
    bool resets = is_word(word, "reset");
    if (is_word(word, "on"))
        user->is_on = true;
    else if (is_word(word, "off"))
        user->is_on = false;
    else if (is_word(word, "resetkeys"))
        drop_patterns(user, KV_SCOPE_KEYS);
    else if (is_word(word, "resetchannels"))
        drop_patterns(user, KV_SCOPE_CHANNELS);
    else if (is_word(word, "nopass") || is_word(word, "resetpass")) {
        user->password_count = 0;
        user->needs_no_password = is_word(word, "nopass");
    } else if (resets) {
        const struct kv_argument name = user->name;
        (user->rules.are_redis ? kv_user_new_redis : kv_user_new)(user, &name);
    } else {
        return false;
    }
    return true;
}

const char *kv_user_change(struct kv_user *user, const struct kv_argument *word)
{
    struct kv_password password;
    if (change_plainly(user, word) || has_no_effect(word))
        return NULL;
    if (kv_rules_take(word))
        return kv_rules_change(&user->rules, word);
    if (is_word(word, "allkeys"))
        return add_pattern(user, KV_SCOPE_KEYS, &everything);
    if (is_word(word, "allchannels"))
        return add_pattern(user, KV_SCOPE_CHANNELS, &everything);
    switch (word->size > 0 ? word->data[0] : 0) {
    case '~':
    case '%':
    case '&':
        return add_prefixed_pattern(user, word);
    case '(':
        return "selectors are not supported; create a user for each set of permissions";
    case '#':
        return parse_password(word, &password) ? add_password(user, &password)
                                               : "invalid password hash";
    case '!':
        return parse_password(word, &password) ? forget_password(user, &password)
                                               : "invalid password hash";
    default:
        return "Syntax error";
    }
}

const char *kv_user_check(const struct kv_argument *word)
{
    struct kv_user user;
    struct kv_password password;
    kv_user_open(&user);
    bool forgets = word->size > 0 && word->data[0] == '!';
    return forgets && parse_password(word, &password) ? NULL : kv_user_change(&user, word);
}

u32 kv_user_word_level(const struct kv_argument *word)
{
    if (kv_rule_is_extended(word))
        return FEATURE_REFUSALS;
    bool is_new = word->data[0] == '%' || word->data[0] == '&' || has_no_effect(word) ||
                  is_word(word, "allchannels") || is_word(word, "resetchannels");
    return is_new ? FEATURE_QUOTAS : FEATURE_USERS;
}

bool kv_user_repeats_password(const struct kv_user *user, const struct kv_argument *word)
{
    struct kv_password password;
    if (!parse_password(word, &password) || word->data[0] != '#')
        return false;
    for (u32 i = 0; i < user->password_count; i++)
        if (memcmp(&user->passwords[i], &password, sizeof(password)) == 0)
            return true;
    return false;
}

bool kv_user_name_is_sound(const struct kv_argument *name)
{
    for (u32 i = 0; i < name->size; i++)
        if (name->data[i] <= ' ' || name->data[i] == 0x7f)
            return false;
    return name->size > 0 && name->size <= KV_USER_NAME_MAX;
}

/* ---- passwords ---- */

void kv_password_make(const struct digest *of_password, const u8 salt[KV_SALT_SIZE],
                      struct kv_password *password)
{
    struct sha256 sha;
    sha256_begin(&sha);
    sha256_add(&sha, salt, KV_SALT_SIZE);
    sha256_add(&sha, of_password->bytes, sizeof(of_password->bytes));
    password->digest = sha256_end(&sha);
    memmove(password->salt, salt, KV_SALT_SIZE);
}

bool kv_password_fits(const struct kv_password *password, const struct digest *of_password)
{
    struct kv_password other;
    kv_password_make(of_password, password->salt, &other);
    return digest_equal(&other.digest, &password->digest);
}

void kv_password_format(const struct kv_password *password, char text[KV_PASSWORD_TEXT_SIZE + 1])
{
    struct digest salt = {{0}};
    char formatted[SHA256_TEXT_SIZE];
    memcpy(salt.bytes, password->salt, KV_SALT_SIZE);
    digest_format(&salt, formatted);
    memcpy(text, formatted, 2 * KV_SALT_SIZE);
    digest_format(&password->digest, text + 2 * KV_SALT_SIZE);
}

/* ---- what a user may touch ---- */

static bool applies(const struct kv_user *user, u32 position, enum kv_scope scope)
{
    if (scope == KV_SCOPE_EITHER)
        return user->scopes[position] != KV_SCOPE_CHANNELS;
    bool by_keys = scope == KV_SCOPE_CHANNELS && !user->has_channel_rules;
    return includes(user->scopes[position], by_keys ? KV_SCOPE_KEYS : scope);
}

bool kv_user_may_touch(const struct kv_user *user, enum kv_scope scope,
                       const struct kv_argument *key)
{
    u64 steps = MATCH_STEPS_MAX;
    for (u32 i = 0; i < user->pattern_count; i++)
        if (applies(user, i, scope) && (equals(&user->patterns[i], &everything) ||
                                        kv_glob_match(&user->patterns[i], key, &steps)))
            return true;
    return false;
}

/* The first bytes, which every match begins with. */
static u32 literal_size(const struct kv_argument *pattern)
{
    u32 size = 0;
    while (size < pattern->size && memchr("*?[\\", pattern->data[size], 4) == NULL)
        size++;
    return size;
}

bool kv_user_may_touch_all(const struct kv_user *user, enum kv_scope scope,
                           const struct kv_argument *prefix)
{
    for (u32 i = 0; i < user->pattern_count; i++) {
        const struct kv_argument *own = &user->patterns[i];
        u32 begin = literal_size(own);
        if (applies(user, i, scope) && begin + 1 == own->size && own->data[begin] == '*' &&
            begin <= prefix->size && (begin == 0 || memcmp(own->data, prefix->data, begin) == 0))
            return true;
    }
    return false;
}

bool kv_user_may_match(const struct kv_user *user, enum kv_scope scope,
                       const struct kv_argument *pattern)
{
    const struct kv_argument prefix = {pattern->data, literal_size(pattern)};
    for (u32 i = 0; i < user->pattern_count; i++)
        if (applies(user, i, scope) && equals(&user->patterns[i], pattern))
            return true;
    return kv_user_may_touch_all(user, scope, &prefix);
}

bool kv_user_is_alike(const struct kv_user *user, const struct kv_user *other)
{
    if (!kv_rules_are_equal(&user->rules, &other->rules) ||
        user->pattern_count != other->pattern_count ||
        user->has_channel_rules != other->has_channel_rules)
        return false;
    for (u32 i = 0; i < user->pattern_count; i++)
        if (!equals(&user->patterns[i], &other->patterns[i]) || user->scopes[i] != other->scopes[i])
            return false;
    return true;
}

bool kv_user_keeps_rights(const struct kv_user *before, const struct kv_user *now)
{
    if (kv_user_is_alike(before, now))
        return true;
    /* The first channel rule withdraws the keyspace notifications that key patterns have implied.
     */
    if (!before->has_channel_rules && now->has_channel_rules &&
        !kv_user_may_match(now, KV_SCOPE_CHANNELS, &everything))
        return false;
    for (u32 i = 0; i < before->pattern_count; i++)
        if (!kv_user_may_match(now, before->scopes[i], &before->patterns[i]))
            return false;
    return kv_rules_keep_rights(&before->rules, &now->rules);
}

/* ---- as bytes ---- */

static u32 encoded_size(const struct kv_user *user)
{
    u32 size = USER_HEAD_SIZE + user->name.size + user->password_count * PASSWORD_SIZE;
    for (u32 i = 0; i < user->pattern_count; i++)
        size += 2 + user->patterns[i].size;
    return size + (user->rules.size != 0 ? 2U + user->rules.size : 0);
}

static void encode_user(const struct kv_user *user, u8 *to)
{
    to[0] = (u8)((user->is_on ? FLAG_ON : 0) | (user->needs_no_password ? FLAG_NO_PASSWORD : 0) |
                 (user->has_channel_rules ? FLAG_CHANNEL_RULES : 0) |
                 (user->rules.are_redis ? FLAG_REDIS_CATEGORIES : 0) |
                 (user->rules.size != 0 ? FLAG_COMMAND_RULES : 0));
    to[1] = user->rules.rights;
    to[2] = (u8)user->password_count;
    to[3] = (u8)user->pattern_count;
    store_u16(to + 4, (u16)user->name.size);
    to += USER_HEAD_SIZE;
    memcpy(to, user->name.data, user->name.size);
    to += user->name.size;
    for (u32 i = 0; i < user->password_count; i++) {
        memcpy(to, user->passwords[i].salt, KV_SALT_SIZE);
        memcpy(to + KV_SALT_SIZE, user->passwords[i].digest.bytes, SHA256_SIZE);
        to += PASSWORD_SIZE;
    }
    for (u32 i = 0; i < user->pattern_count; i++) {
        const struct kv_argument *pattern = &user->patterns[i];
        store_u16(to, (u16)(pattern->size + (u32)user->scopes[i] * SCOPE_UNIT));
        if (pattern->size > 0)
            memcpy(to + 2, pattern->data, pattern->size);
        to += 2 + pattern->size;
    }
    if (user->rules.size != 0) {
        store_u16(to, user->rules.size);
        memcpy(to + 2, user->rules.text, user->rules.size);
    }
}

static bool head_is_sound(const u8 *data)
{
    u32 name = load_u16(data + 4);
    return data[0] < FLAGS_END && (data[1] & ~KV_MAY_ALL) == 0 &&
           data[2] <= KV_USER_PASSWORDS_MAX && data[3] <= KV_USER_PATTERNS_MAX && name > 0 &&
           name <= KV_USER_NAME_MAX;
}

/* Borrows the bytes. Returns how many they were; 0: this is no user. */
static size_t decode_user(const u8 *data, size_t size, struct kv_user *user)
{
    if (size < USER_HEAD_SIZE || !head_is_sound(data))
        return 0;
    size_t at = USER_HEAD_SIZE + (size_t)load_u16(data + 4);
    if (size < at + (size_t)data[2] * PASSWORD_SIZE)
        return 0;
    *user = (struct kv_user){.name = {data + USER_HEAD_SIZE, load_u16(data + 4)},
                             .is_on = (data[0] & FLAG_ON) != 0,
                             .needs_no_password = (data[0] & FLAG_NO_PASSWORD) != 0,
                             .has_channel_rules = (data[0] & FLAG_CHANNEL_RULES) != 0,
                             .rules.rights = data[1],
                             .rules.are_redis = (data[0] & FLAG_REDIS_CATEGORIES) != 0,
                             .password_count = data[2],
                             .pattern_count = data[3]};
    for (u32 i = 0; i < user->password_count; i++, at += PASSWORD_SIZE) {
        memcpy(user->passwords[i].salt, data + at, KV_SALT_SIZE);
        memcpy(user->passwords[i].digest.bytes, data + at + KV_SALT_SIZE, SHA256_SIZE);
    }
    for (u32 i = 0; i < user->pattern_count; i++) {
        if (size - at < 2)
            return 0;
        u32 length = load_u16(data + at) % SCOPE_UNIT;
        if (length > KV_USER_PATTERN_MAX || length > size - at - 2)
            return 0;
        user->scopes[i] = (u8)(load_u16(data + at) / SCOPE_UNIT);
        user->patterns[i] = (struct kv_argument){data + at + 2, length};
        at += 2 + (size_t)user->patterns[i].size;
    }
    if ((data[0] & FLAG_COMMAND_RULES) == 0)
        return at;
    bool fits = size - at >= 2 && load_u16(data + at) <= size - at - 2;
    return fits && kv_rules_restore(&user->rules, data + at + 2, load_u16(data + at))
               ? at + 2 + user->rules.size
               : 0;
}

/* ---- tables ---- */

static struct kv_user_item *make_item(const struct kv_user *user, u64 since, bool is_restored)
{
    u32 size = encoded_size(user);
    struct kv_user_item *item = memory_alloc(sizeof(*item) + size);
    atomic_init(&item->references, 1);
    encode_user(user, item->data);
    size_t decoded = decode_user(item->data, size, &item->user);
    ASSERT(decoded == size);
    kv_rules_compile(&item->user.rules);
    item->user.messages_before = user->messages_before;
    item->user.since = since;
    item->user.is_restored = is_restored;
    return item;
}

static struct kv_user_item *hold_item(struct kv_user_item *item)
{
    atomic_fetch_add_explicit(&item->references, 1, memory_order_relaxed);
    return item;
}

static void release_item(struct kv_user_item *item)
{
    if (atomic_fetch_sub_explicit(&item->references, 1, memory_order_acq_rel) == 1)
        memory_free(item);
}

struct kv_users *kv_users_hold(struct kv_users *users)
{
    if (users != NULL)
        atomic_fetch_add_explicit(&users->references, 1, memory_order_relaxed);
    return users;
}

void kv_users_release(struct kv_users *users)
{
    if (users == NULL ||
        atomic_fetch_sub_explicit(&users->references, 1, memory_order_acq_rel) != 1)
        return;
    for (u32 i = 0; i < users->count; i++)
        release_item(users->items[i]);
    memory_free(users);
}

const struct kv_user *kv_users_at(const struct kv_users *users, u32 position)
{
    return &users->items[position]->user;
}

/* Where the user is, or would be. */
static u32 place_of(const struct kv_users *users, const struct kv_argument *name, bool *found)
{
    u32 low = 0;
    u32 high = users != NULL ? users->count : 0;
    *found = false;
    while (low < high && !*found) {
        u32 middle = (low + high) / 2;
        const struct kv_argument *other = &users->items[middle]->user.name;
        int order = memcmp(name->data, other->data, u64_min(name->size, other->size));
        if (order == 0)
            order = (name->size > other->size) - (name->size < other->size);
        *found = order == 0;
        if (order <= 0)
            high = middle;
        else
            low = middle + 1;
    }
    return high;
}

const struct kv_user *kv_users_find(const struct kv_users *users, const struct kv_argument *name)
{
    bool found;
    u32 place = place_of(users, name, &found);
    return found ? &users->items[place]->user : NULL;
}

void kv_users_before_change(const struct kv_users *users, const struct kv_argument *name,
                            struct kv_user *user)
{
    const struct kv_user *before = kv_users_find(users, name);
    const struct kv_user *model = kv_users_find(users, &default_name);
    if (before != NULL)
        *user = *before;
    else if (equals(name, &default_name))
        kv_user_open(user);
    else if (model != NULL && model->rules.are_redis)
        kv_user_new_redis(user, name);
    else
        kv_user_new(user, name);
}

static struct kv_users *make_table(u32 count, u64 revision)
{
    struct kv_users *users = memory_alloc_zero(1, sizeof(*users) + count * sizeof(users->items[0]));
    atomic_init(&users->references, 1);
    users->count = count;
    users->revision = revision;
    return users;
}

/* All items are there. */
static struct kv_users *finish_table(struct kv_users *users)
{
    struct buffer bytes;
    buffer_init(&bytes);
    kv_users_encode(users, &bytes);
    users->size = bytes.size;
    users->digest = XXH3_64bits(bytes.data, bytes.size) | 1; /* 0: there is no table */
    buffer_deinit(&bytes);
    return users;
}

struct kv_users *kv_users_with(const struct kv_users *users, const struct kv_user *user,
                               u64 revision)
{
    bool found;
    u32 place = place_of(users, &user->name, &found);
    u32 count = users != NULL ? users->count : 0;
    if (!found && count == KV_USERS_MAX)
        return NULL;
    const struct kv_user *before = kv_users_find(users, &user->name);
    u64 since = before != NULL ? before->since : revision;
    bool is_restored = before != NULL && before->is_restored;
    struct kv_users *made = make_table(count + !found, revision);
    for (u32 i = 0; i < made->count; i++)
        made->items[i] = i == place ? make_item(user, since, is_restored)
                                    : hold_item(users->items[i > place && !found ? i - 1 : i]);
    return finish_table(made);
}

struct kv_users *kv_users_without(const struct kv_users *users, const struct kv_argument *names,
                                  u32 count, u64 revision)
{
    bool removed[KV_USERS_MAX] = {false};
    u32 removals = 0;
    for (u32 i = 0; i < count; i++) {
        bool found;
        u32 place = place_of(users, &names[i], &found);
        if (found && !removed[place]) {
            removed[place] = true;
            removals++;
        }
    }
    if (removals == 0)
        return NULL;
    struct kv_users *made = make_table(users->count - removals, revision);
    for (u32 i = 0, kept = 0; i < users->count; i++) {
        if (!removed[i])
            made->items[kept++] = hold_item(users->items[i]);
    }
    return finish_table(made);
}

void kv_users_encode(const struct kv_users *users, struct buffer *to)
{
    u8 *head = buffer_reserve(to, HEAD_SIZE);
    store_u64(head, users->revision);
    store_u32(head + 8, users->count);
    to->size += HEAD_SIZE;
    for (u32 i = 0; i < users->count; i++) {
        u32 size = encoded_size(&users->items[i]->user);
        buffer_append(to, users->items[i]->data, size);
    }
}

struct kv_users *kv_users_decode(const u8 *data, size_t size)
{
    if (size < HEAD_SIZE || load_u32(data + 8) == 0 || load_u32(data + 8) > KV_USERS_MAX)
        return NULL;
    struct kv_users *users = make_table(load_u32(data + 8), load_u64(data));
    u32 count = users->count;
    size_t at = HEAD_SIZE;
    bool is_sound = true;
    users->count = 0;
    while (users->count < count && is_sound) {
        struct kv_user user;
        bool found;
        size_t user_size = decode_user(data + at, size - at, &user);
        /* They come by their names, each once: what is read is written again the same. */
        is_sound = user_size > 0 && place_of(users, &user.name, &found) == users->count && !found;
        if (is_sound)
            users->items[users->count++] = make_item(&user, users->revision, true);
        at += user_size;
    }
    if (is_sound && at == size && kv_users_find(users, &default_name) != NULL)
        return finish_table(users);
    kv_users_release(users);
    return NULL;
}

static bool any_follows_messages(const struct kv_users *users)
{
    for (u32 i = 0; users != NULL && i < users->count; i++)
        if (users->items[i]->user.messages_before != 0)
            return true;
    return false;
}

void kv_users_encode_messages(const struct kv_users *users, struct buffer *to)
{
    if (!any_follows_messages(users))
        return;
    for (u32 i = 0; i < users->count; i++) {
        store_u64(buffer_reserve(to, sizeof(u64)), users->items[i]->user.messages_before);
        to->size += sizeof(u64);
    }
}

bool kv_users_decode_messages(struct kv_users *users, const u8 *data, size_t size)
{
    if (users == NULL || size != users->count * sizeof(u64))
        return false;
    for (u32 i = 0; i < users->count; i++)
        users->items[i]->user.messages_before = load_u64(data + i * sizeof(u64));
    return any_follows_messages(users);
}

/* ---- the board ---- */

struct kv_users_board *kv_users_board_create(void)
{
    struct kv_users_board *board = memory_alloc_zero(1, sizeof(*board));
    mutex_init(&board->lock);
    return board;
}

void kv_users_board_destroy(struct kv_users_board *board)
{
    if (board == NULL)
        return;
    kv_users_release(board->users);
    mutex_deinit(&board->lock);
    memory_free(board);
}

void kv_users_board_serve(struct kv_users_board *board, void (*wake)(void *context), void *context)
{
    mutex_lock(&board->lock);
    board->wake = wake;
    board->context = context;
    mutex_unlock(&board->lock);
}

struct kv_users *kv_users_board_take(struct kv_users_board *board, u64 *changes)
{
    mutex_lock(&board->lock);
    struct kv_users *users = kv_users_hold(board->users);
    *changes = atomic_load_explicit(&board->changes, memory_order_relaxed);
    mutex_unlock(&board->lock);
    return users;
}

void kv_users_board_show(struct kv_users_board *board, struct kv_users *users)
{
    if (board == NULL || board->users == users)
        return;
    mutex_lock(&board->lock);
    struct kv_users *before = board->users;
    board->users = kv_users_hold(users);
    atomic_fetch_add_explicit(&board->changes, 1, memory_order_release);
    if (board->wake != NULL)
        board->wake(board->context);
    mutex_unlock(&board->lock);
    kv_users_release(before);
}
