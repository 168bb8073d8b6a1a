/* access.c - see access.h. */
#include "server/clients/access/access.h"

#include <string.h>

#include "common/seed.h"
#include "common/text_file.h"
#include "server/kv/acl/kv_access.h"

static const struct kv_argument default_name = {(const u8 *)"default", 7};
static const struct kv_argument everything = {(const u8 *)"*", 1};
static const struct access_verdict granted = {.answer = ACCESS_GRANTED};

/* ---- who ---- */

static bool may_do_all(const struct kv_user *user)
{
    return kv_rules_allow_all(&user->rules) &&
           kv_user_may_match(user, KV_SCOPE_CHANNELS, &everything) &&
           kv_user_may_match(user, KV_SCOPE_KEYS, &everything);
}

/* The table is in place. */
static void look(struct access *access)
{
    const struct kv_user *user = kv_users_find(access->users, &default_name);
    access->is_open = user->is_on && user->needs_no_password && !access->password.is_set;
    access->first = access->is_open ? user : NULL;
    access->guarded = !access->is_open || !may_do_all(user) || access->users->count > 1;
}

const struct kv_password *access_find_password(const struct kv_user *user,
                                               const struct digest *digest)
{
    for (u32 i = 0; i < user->password_count; i++)
        if (kv_password_fits(&user->passwords[i], digest))
            return &user->passwords[i];
    return NULL;
}

struct password access_password_of(const char *text, bool is_from_file)
{
    size_t size = strlen(text);
    size_t trimmed_size = text_file_trimmed_size(text);
    return (struct password){.is_set = size > 0,
                             .digest = sha256_of(text, size),
                             .has_trimmed = is_from_file && trimmed_size > 0 && trimmed_size < size,
                             .trimmed = sha256_of(text, trimmed_size)};
}

struct kv_password access_salt(const struct digest *digest)
{
    struct kv_password password;
    u8 salt[KV_SALT_SIZE];
    store_u64(salt, seed_draw());
    store_u64(salt + 8, seed_draw());
    kv_password_make(digest, salt, &password);
    return password;
}

struct kv_users *access_make_administrator(const struct kv_argument *name,
                                           const struct password *password)
{
    struct kv_user user;
    kv_user_open(&user);
    user.name = *name;
    if (password->is_set) {
        user.passwords[user.password_count++] = access_salt(&password->digest);
        user.needs_no_password = false;
    }
    if (password->has_trimmed)
        user.passwords[user.password_count++] = access_salt(&password->trimmed);
    return kv_users_with(NULL, &user, 0);
}

/* PSUBSCRIBE * needs the right to read all keys. The Sentinel port has its own channels, and only
 * tracking could reveal a key there. */
static struct kv_users *make_guest(void)
{
    static const char *const rules[] = {"on", "+@read", "-client|tracking", "&*", "%R~*"};
    struct kv_user user;
    kv_user_new(&user, &(struct kv_argument){(const u8 *)"(guest)", 7});
    for (size_t i = 0; i < ARRAY_LENGTH(rules); i++) {
        const struct kv_argument rule = {(const u8 *)rules[i], (u32)strlen(rules[i])};
        const char *error = kv_user_change(&user, &rule);
        ASSERT(error == NULL);
    }
    return kv_users_with(NULL, &user, 0);
}

const struct kv_user *access_guest(const struct access *access)
{
    return kv_users_at(access->guest, 0);
}

void access_init(struct access *access, const struct password *password,
                 const struct password *rescue)
{
    static const struct kv_argument rescuer = {(const u8 *)"rescue", 6};
    *access = (struct access){
        .users = access_make_administrator(&default_name, password),
        .password = *password,
        .guest = make_guest(),
        .rescuer = rescue->is_set ? access_make_administrator(&rescuer, rescue) : NULL};
    look(access);
}

void access_deinit(struct access *access)
{
    kv_users_release(access->users);
    kv_users_release(access->rescuer);
    kv_users_release(access->guest);
}

struct kv_users *access_take(struct access *access, struct kv_users_board *board)
{
    struct kv_users *users = kv_users_board_take(board, &access->changes);
    if (users == NULL)
        return NULL; /* nothing was ever shown */
    struct kv_users *before = access->users;
    access->users = users;
    access->is_of_log = true;
    look(access);
    return before;
}

bool access_is_rescuer(const struct access *access, const struct kv_user *user)
{
    return access->rescuer != NULL && user == kv_users_at(access->rescuer, 0);
}

const struct kv_user *access_follow(const struct access *access, const struct kv_user *before,
                                    const struct digest *password)
{
    if (access_is_rescuer(access, before))
        return before;
    const struct kv_user *user = kv_users_find(access->users, &before->name);
    if (user == NULL || !user->is_on)
        return NULL;
    if (user->since == before->since || user == kv_users_find(access->users, &default_name))
        return user;
    /* A snapshot does not say whether the user was deleted in between: the password decides. */
    return user->is_restored && access_admit(access, &user->name, password) == user ? user : NULL;
}

const struct kv_user *access_admit(const struct access *access, const struct kv_argument *name,
                                   const struct digest *digest)
{
    const struct kv_user *user = kv_users_find(access->rescuer, name);
    if (user == NULL)
        user = kv_users_find(access->users, name);
    if (user == NULL || !user->is_on)
        return NULL;
    for (u32 i = 0; i < user->password_count; i++)
        if (kv_password_fits(&user->passwords[i], digest))
            return user;
    /* Whoever has written a password into the file does not mean to let everybody in, whatever the
     * log has said of "default" before. */
    bool is_asked = access->password.is_set && user == kv_users_find(access->users, &default_name);
    bool is_right =
        digest_equal(digest, &access->password.digest) ||
        (access->password.has_trimmed && digest_equal(digest, &access->password.trimmed));
    return user->needs_no_password && (!is_asked || is_right) ? user : NULL;
}

/* ---- commands of the machine ---- */

/* A session holds answers about keys, and its end removes those that are bound to it: so it is its
 * owner's, and the administrators'. An administrator's name says only whose a new one is. */
struct kv_argument access_name(const struct access *access, const struct kv_user *user,
                               const struct kv_command_info *info,
                               const struct kv_argument *arguments, u32 count)
{
    static const struct kv_argument none = {0};
    if (!access->guarded || !access->knows_owners || user == NULL ||
        !kv_command_uses_session(info, arguments, count))
        return none;
    bool is_rescuer = access_is_rescuer(access, user);
    bool opens = info->command == KV_RAFT_SESSION && kv_word_is(&arguments[0], "open");
    return is_rescuer || (!opens && kv_rules_make_administrator(&user->rules)) ? none : user->name;
}

static struct access_verdict deny_command(const char *name, const struct kv_argument *arguments,
                                          u32 count)
{
    const struct kv_command_info *row = kv_traits_of_call(name, arguments, count);
    const char *whole = row != NULL ? row->name : name;
    return (struct access_verdict){ACCESS_NO_COMMAND, {(const u8 *)whole, (u32)strlen(whole)}};
}

static struct access_verdict verdict_on(bool is_allowed, enum access_answer otherwise,
                                        const struct kv_argument *name)
{
    return is_allowed ? granted : (struct access_verdict){otherwise, *name};
}

struct access_verdict access_to_machine(const struct access *access, const struct kv_user *user,
                                        const struct kv_command_info *info,
                                        const struct kv_argument *arguments, u32 count)
{
    if (!kv_rules_allow(&user->rules, info->name, info->right, arguments, count))
        return deny_command(info->name, arguments, count);
    if (info->command == KV_RAFT_DO && count >= 3) { /* session, serial, and a command */
        const struct kv_command_info *done = kv_command_find(arguments[2].data, arguments[2].size);
        struct access_verdict verdict = granted;
        if (done != NULL && done->command != KV_RAFT_DO)
            verdict = access_to_machine(access, user, done, arguments + 3, count - 3);
        if (verdict.answer != ACCESS_GRANTED)
            return verdict;
    }
    if (!access->knows_owners && kv_command_uses_session(info, arguments, count) &&
        !kv_user_may_match(user, KV_SCOPE_KEYS,
                           &everything)) /* older servers would let him use any */
        return (struct access_verdict){ACCESS_NO_KEY, everything};
    const struct kv_argument *denied =
        kv_access_denied_key(kv_level_at(FEATURE_NEWEST), user, info, arguments, count);
    return denied == NULL ? granted : (struct access_verdict){ACCESS_NO_KEY, *denied};
}

/* ---- commands of the port ---- */

u8 access_right_of(const struct port_access *rule, const struct kv_argument *arguments, u32 count)
{
    for (const char *const *name = rule->except; count > 0 && name != NULL && *name != NULL; name++)
        if (kv_word_is(&arguments[0], *name))
            return 0;
    return rule->right;
}

struct access_verdict access_to_port(const struct kv_user *user, const char *name,
                                     const struct port_access *rule,
                                     const struct kv_argument *arguments, u32 count)
{
    u8 right = access_right_of(rule, arguments, count);
    if (!kv_rules_allow(&user->rules, name, right, arguments, count))
        return deny_command(name, arguments, count);
    if (rule->keys == PORT_KEYS_ALL)
        return verdict_on(kv_rules_make_administrator(&user->rules) ||
                              kv_user_may_match(user, KV_SCOPE_READ, &everything),
                          ACCESS_NO_KEY, &everything);
    if (rule->keys == PORT_KEYS_SECOND && count > 1)
        return verdict_on(kv_user_may_touch(user, KV_SCOPE_EITHER, &arguments[1]), ACCESS_NO_KEY,
                          &arguments[1]);
    if (rule->keys == PORT_KEYS_PREFIX && count > 0)
        return verdict_on(kv_user_may_touch_all(user, KV_SCOPE_READ, &arguments[0]), ACCESS_NO_KEY,
                          &arguments[0]);
    bool is_pattern = rule->keys == PORT_KEYS_PATTERNS;
    bool publishes = rule->keys == PORT_KEYS_CHANNEL;
    if (!is_pattern && !publishes && rule->keys != PORT_KEYS_CHANNELS)
        return granted;
    if (publishes && count > 0)
        return verdict_on(kv_access_to_publish(user, &arguments[0]), ACCESS_NO_CHANNEL,
                          &arguments[0]);
    /* Any user may query the facts in Sentinel's topics with SENTINEL. */
    for (u32 i = 0; i < count; i++)
        if (!kv_access_to_channel(user, &arguments[i], is_pattern) &&
            !kv_is_sentinel_topic(&arguments[i]))
            return (struct access_verdict){ACCESS_NO_CHANNEL, arguments[i]};
    return granted;
}
