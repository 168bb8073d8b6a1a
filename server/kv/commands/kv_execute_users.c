/* kv_execute_users.c - RAFT.USER: how the log changes who may do what (kv_users.h).
 *
 *   SET name word...      changes a user, or makes one
 *   SEED name word...     the same if nothing was said of any user before, else nothing
 *   DELETE name...        answers how many there were
 *   LOAD name word... [USER name word...]...
 *                         replaces all users, or none; "default" stays unless it is named
 *
 * It is what the client port makes of ACL SETUSER, ACL DELUSER, ACL LOAD and requirepass. */
#include "common/memory.h"
#include "server/kv/acl/kv_users.h"
#include "server/kv/kv_execute.h"

static const struct kv_argument default_name = {(const u8 *)"default", 7};

/* Puts another table in the place of the one in force; its reference is taken over. */
static void take_table(struct kv *kv, struct kv_users *users)
{
    kv_users_release(kv->users);
    kv->users = users;
    kv_note_work(kv, users->size);
    kv_users_board_show(kv->board, users);
}

void kv_give_users(struct machine *machine, struct kv_users *users)
{
    take_table(kv_of(machine), users);
}

const struct kv_users *kv_users_of(struct machine *machine)
{
    return kv_of(machine)->users;
}

/* A subscriber that moves gets no message that is older than its user's rights. */
static u64 messages_before(const struct kv *kv, const struct kv_user *user)
{
    struct kv_user before;
    kv_users_before_change(kv->users, &user->name, &before);
    return before.is_on == user->is_on && kv_user_is_alike(&before, user) ? before.messages_before
                                                                          : kv->messages.count;
}

/* Replaces `*users` by a table that has the user after these words, and "default". */
static const char *put_user(const struct kv *kv, struct kv_users **users, struct kv_user *user,
                            const struct kv_argument *words, u32 count)
{
    for (u32 i = 0; i < count; i++) {
        if (!kv_level_includes(kv->now.level, kv_user_word_level(&words[i])))
            return "a rule needs a newer feature level; upgrade every server to this release";
        if (kv_level(kv)->skips_known_passwords && kv_user_repeats_password(user, &words[i]))
            continue;
        const char *error = kv_user_change(user, &words[i]);
        if (error != NULL)
            return error;
        if (kv_level(kv)->denies_new_channels && kv_word_is(&words[i], "reset"))
            user->has_channel_rules = true;
    }
    user->messages_before = messages_before(kv, user);
    struct kv_users *made = kv_users_with(*users, user, kv->now.id.index);
    if (made == NULL)
        return "there are too many users";
    kv_users_release(*users);
    *users = made;
    if (kv_users_find(made, &default_name) != NULL)
        return NULL;
    kv_user_open(user);
    *users = kv_users_with(made, user, kv->now.id.index);
    kv_users_release(made);
    return NULL;
}

static const char *change(struct kv *kv, const struct kv_argument *arguments, u32 count)
{
    struct kv_user user;
    struct kv_users *users = kv_users_hold(kv->users);
    kv_users_before_change(users, &arguments[0], &user);
    if (kv_level(kv)->denies_new_channels && kv_users_find(users, &user.name) == NULL &&
        !kv_argument_equals(&user.name, &default_name))
        user.has_channel_rules = true;
    const char *error = put_user(kv, &users, &user, arguments + 1, count - 1);
    if (error == NULL)
        take_table(kv, users);
    else
        kv_users_release(users);
    return error;
}

/* Closes the sessions of the users that the next table lacks, and returns how many users that is.
 */
static i64 disown(struct kv *kv, const struct kv_users *next)
{
    i64 count = 0;
    for (u32 i = 0; kv->users != NULL && i < kv->users->count; i++) {
        const struct kv_argument *name = &kv_users_at(kv->users, i)->name;
        if (kv_users_find(next, name) != NULL)
            continue;
        (void)kv_sessions_disown(&kv->sessions, name);
        kv_note_work(kv, kv->sessions.count * sizeof(struct kv_session));
        count++;
    }
    return count;
}

/* The position of the USER that follows the name at `at` and its words, or `count`. */
static u32 end_of_user(const struct kv_argument *arguments, u32 count, u32 at)
{
    while (++at < count && !kv_word_is(&arguments[at], "user"))
        continue;
    return at;
}

/* The users that LOAD names, and "default". The others go first, to make room for new ones. */
static struct kv_users *users_kept(const struct kv *kv, const struct kv_argument *arguments,
                                   u32 count)
{
    if (kv->users == NULL)
        return NULL;
    struct kv_argument *absent = memory_alloc_zero(kv->users->count, sizeof(*absent));
    u32 absent_count = 0;
    for (u32 i = 0; i < kv->users->count; i++) {
        const struct kv_argument *name = &kv_users_at(kv->users, i)->name;
        u32 at = 0;
        while (at < count && !kv_argument_equals(&arguments[at], name))
            at = end_of_user(arguments, count, at) + 1;
        if (at >= count && !kv_argument_equals(name, &default_name))
            absent[absent_count++] = *name;
    }
    struct kv_users *kept = kv_users_without(kv->users, absent, absent_count, kv->now.id.index);
    memory_free(absent);
    return kept != NULL ? kept : kv_users_hold(kv->users);
}

static const char *load(struct kv *kv, const struct kv_argument *arguments, u32 count)
{
    struct kv_users *users = users_kept(kv, arguments, count);
    for (u32 at = 0, loaded = 0; at < count; loaded++) {
        struct kv_user user;
        u32 end = end_of_user(arguments, count, at);
        kv_user_new_redis(&user, &arguments[at]);
        const char *error = loaded == KV_USERS_MAX
                                ? "there are too many users"
                                : put_user(kv, &users, &user, arguments + at + 1, end - at - 1);
        if (error != NULL) {
            kv_users_release(users);
            return error;
        }
        kv_note_work(kv, users->size);
        at = end + 1;
    }
    ASSERT(users != NULL); /* LOAD names at least one user */
    (void)disown(kv, users);
    take_table(kv, users);
    return NULL;
}

static void delete_users(struct execution *execution)
{
    struct kv *kv = execution->kv;
    for (u32 i = 1; i < execution->count; i++) {
        const struct kv_argument *name = &execution->arguments[i];
        if (kv_argument_equals(name, &default_name)) {
            value_error(execution->answer, "ERR The 'default' user cannot be removed");
            return;
        }
    }
    struct kv_users *left = kv_users_without(kv->users, execution->arguments + 1,
                                             execution->count - 1, kv->now.id.index);
    i64 count = left != NULL ? disown(kv, left) : 0;
    if (left != NULL)
        take_table(kv, left);
    value_integer(execution->answer, count);
}

void kv_execute_user(struct execution *execution)
{
    struct kv *kv = execution->kv;
    const char *error = kv_user_call_check(execution->arguments, execution->count, kv->now.level);
    if (error != NULL) {
        value_error(execution->answer, "%s", error);
        return;
    }
    if (kv_word_is(&execution->arguments[0], "delete")) {
        delete_users(execution);
        return;
    }
    bool is_late = kv_word_is(&execution->arguments[0], "seed") && kv->users != NULL;
    bool loads = kv_word_is(&execution->arguments[0], "load");
    if (loads)
        error = load(kv, execution->arguments + 1, execution->count - 1);
    else if (!is_late)
        error = change(kv, execution->arguments + 1, execution->count - 1);
    if (error != NULL)
        value_error(execution->answer, "ERR Error in ACL %s: %s", loads ? "LOAD" : "SETUSER",
                    error);
    else
        value_ok(execution->answer);
}
