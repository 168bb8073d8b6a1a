/* kv_execute_users.c - RAFT.USER: how the log changes who may do what (kv_users.h).
 *
 *   SET name word...      changes a user, or makes one
 *   SEED name word...     the same if nothing was said of any user before, else nothing
 *   DELETE name...        answers how many there were
 *
 * It is what the client port makes of ACL SETUSER, ACL DELUSER and requirepass. */
#include "server/kv/kv_execute.h"
#include "server/kv/kv_users.h"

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

static const char *change(struct kv *kv, const struct kv_argument *arguments, u32 count)
{
    struct kv_user user;
    u64 revision = kv->now.id.index;
    const struct kv_argument *name = &arguments[0];
    const struct kv_user *before = kv_users_find(kv->users, name);
    if (before != NULL)
        user = *before;
    else if (kv_argument_equals(name, &default_name))
        kv_user_open(&user);
    else
        kv_user_new(&user, name);
    for (u32 i = 1; i < count; i++) {
        if (kv->now.level < kv_user_word_level(&arguments[i]))
            return "a rule needs a newer feature level; upgrade every server to this release";
        if (kv->now.level >= FEATURE_QUOTAS && kv_user_repeats_password(&user, &arguments[i]))
            continue;
        const char *error = kv_user_change(&user, &arguments[i]);
        if (error != NULL)
            return error;
    }
    struct kv_users *made = kv_users_with(kv->users, &user, revision);
    if (made == NULL)
        return "there are too many users";
    if (kv_users_find(made, &default_name) == NULL) {
        struct kv_users *first = made;
        kv_user_open(&user);
        made = kv_users_with(first, &user, revision);
        kv_users_release(first);
    }
    take_table(kv, made);
    return NULL;
}

static void delete_users(struct execution *execution)
{
    struct kv *kv = execution->kv;
    i64 count = 0;
    for (u32 i = 1; i < execution->count; i++) {
        const struct kv_argument *name = &execution->arguments[i];
        if (kv_argument_equals(name, &default_name)) {
            value_error(execution->answer, "ERR The 'default' user cannot be removed");
            return;
        }
    }
    struct kv_users *left = kv_users_without(kv->users, execution->arguments + 1,
                                             execution->count - 1, kv->now.id.index);
    for (u32 i = 0; left != NULL && i < kv->users->count; i++) {
        const struct kv_argument *name = &kv_users_at(kv->users, i)->name;
        if (kv_users_find(left, name) != NULL)
            continue;
        (void)kv_sessions_disown(&kv->sessions, name);
        kv_note_work(kv, kv->sessions.count * sizeof(struct kv_session));
        count++;
    }
    if (left != NULL)
        take_table(kv, left);
    value_integer(execution->answer, count);
}

void kv_execute_user(struct execution *execution)
{
    struct kv *kv = execution->kv;
    const char *error = kv_user_call_check(execution->arguments, execution->count);
    if (error != NULL) {
        value_error(execution->answer, "%s", error);
        return;
    }
    if (kv_word_is(&execution->arguments[0], "delete")) {
        delete_users(execution);
        return;
    }
    bool is_late = kv_word_is(&execution->arguments[0], "seed") && kv->users != NULL;
    if (!is_late)
        error = change(kv, execution->arguments + 1, execution->count - 1);
    if (error != NULL)
        value_error(execution->answer, "ERR Error in ACL SETUSER: %s", error);
    else
        value_ok(execution->answer);
}
