/* model_users.c - the model's users, and what their rules let a script do. */
#include "tools/raftsim/checks/model_state.h"

/* The calls of MODEL_SCRIPT_PERMISSIONS, as the bits of its result. */
enum { MAY_DEL = 1, MAY_PING = 2, MAY_LLEN = 4, MAY_GET = 8, MAY_ALL = 15 };

/* Simulated clients name only these. @read and @write cover the same calls in both meanings. */
static const struct {
    const char *name;
    u8 calls;
    bool is_extended;
} names[] = {
    {"@all", MAY_ALL, false},        {"@read", MAY_GET | MAY_LLEN, false},
    {"@write", MAY_DEL, false},      {"@fast", MAY_GET | MAY_LLEN | MAY_PING, true},
    {"@string", MAY_GET, true},      {"@keyspace", MAY_DEL, true},
    {"@connection", MAY_PING, true}, {"get", MAY_GET, true},
    {"llen", MAY_LLEN, true},        {"del", MAY_DEL, true},
    {"ping", MAY_PING, true},
};

static u32 checksum_of(const struct kv_argument *name)
{
    return crc32c(0, name->data, name->size);
}

/* With the classic categories, PING needs no rule. */
static u8 allowed_without_rules(const struct model_user *user)
{
    return user->has_redis_categories ? 0 : MAY_PING;
}

/* Returns whether the word needs FEATURE_REFUSALS. */
static bool change(struct model_user *user, const struct kv_argument *word)
{
    bool is_redis = kv_word_is(word, "redis-categories");
    if (is_redis || kv_word_is(word, "classic-categories")) { /* always follows -@all */
        user->has_redis_categories = is_redis;
        user->allowed = allowed_without_rules(user);
        return true;
    }
    /* Every user is on, and gets its key pattern together with its first rule. */
    if (word->data[0] != '+' && word->data[0] != '-')
        return false;
    const struct kv_argument name = {word->data + 1, word->size - 1};
    size_t i = 0;
    while (i < ARRAY_LENGTH(names) && !kv_word_is(&name, names[i].name))
        i++;
    ASSERT(i < ARRAY_LENGTH(names));
    if (word->data[0] == '+')
        user->allowed |= names[i].calls;
    else if (names[i].calls == MAY_ALL)
        user->allowed = allowed_without_rules(user);
    else
        user->allowed &= (u8)~names[i].calls;
    return names[i].is_extended;
}

static void delete_user(struct model *model, struct model_user *user)
{
    for (u32 i = 0; i < model->session_count; i++)
        if (model->sessions[i].owner == user->name)
            model->sessions[i].end_ns = 0;
    user->name = 0;
}

/* SET or LOAD, of one user. */
static struct model_answer put_user(struct model *model, const struct model_call *call, bool loads)
{
    struct model_user user = {.name = checksum_of(&call->arguments[1]),
                              .has_redis_categories = loads};
    struct model_user *slot = model_user(model, user.name);
    user.allowed = allowed_without_rules(&user);
    if (slot != NULL && !loads)
        user = *slot;
    bool is_extended = loads;
    for (u32 i = 2; i < call->count; i++)
        is_extended |= change(&user, &call->arguments[i]);
    if (is_extended && model->now.level < FEATURE_REFUSALS)
        return model_error("ERR");
    for (u32 i = 0; loads && i < MODEL_USERS_MAX; i++)
        if (model->users[i].name != 0 && model->users[i].name != user.name)
            delete_user(model, &model->users[i]);
    slot = slot != NULL ? slot : model_user(model, 0);
    ASSERT(slot != NULL);
    *slot = user;
    model->has_users = true;
    return model_number(MODEL_OK);
}

struct model_answer model_user_command(struct model *model, const struct model_call *call)
{
    if (model->now.level < FEATURE_USERS)
        return model_error("ERR");
    if (!kv_word_is(&call->arguments[0], "delete"))
        return put_user(model, call, kv_word_is(&call->arguments[0], "load"));
    struct model_user *user = model_user(model, checksum_of(&call->arguments[1]));
    if (user != NULL)
        delete_user(model, user);
    return model_number(user != NULL);
}

struct model_answer model_try_permissions(struct model *model, const struct model_call *call)
{
    u8 allowed = MAY_ALL;
    if (call->user != 0 && model->has_users) {
        const struct model_user *user = model_user(model, call->user);
        allowed = user != NULL ? user->allowed : MAY_PING;
    }
    if ((allowed & MAY_DEL) != 0)
        (void)model_remove(model, model_stored_item(model, &call->arguments[2]));
    return model_number(allowed);
}
