/* written_users.c - see written_users.h. */
#include "server/clients/access/written_users.h"

#include <string.h>

#include "server/clients/access/rule_names.h"

static const char form[] = "expected: user NAME on >PASSWORD ~PATTERN +@CATEGORY";

static struct kv_argument argument_of(const char *word)
{
    return (struct kv_argument){(const u8 *)word, (u32)strlen(word)};
}

/* Returns NULL, or what is wrong with the word. */
static const char *take_word(struct kv_user *user, const char *text)
{
    char formatted[KV_PASSWORD_TEXT_SIZE + 2] = "#";
    struct kv_argument word = argument_of(text);
    if (rule_is_implied(&word))
        return NULL;
    bool is_hash = text[0] == '#' || text[0] == '!';
    if (is_hash || text[0] == '>' || text[0] == '<') {
        struct kv_password password = {.digest = sha256_of(text + 1, word.size - 1)};
        if (is_hash && !digest_parse(text + 1, word.size - 1, &password.digest))
            return "a password's SHA-256 has 64 lowercase hexadecimal digits";
        formatted[0] = text[0] == '>' || text[0] == '#' ? '#' : '!';
        kv_password_format(&password, formatted + 1);
        word = argument_of(formatted);
    }
    const char *wrong = rule_names_check(&word);
    if (kv_user_repeats_password(user, &word))
        return NULL;
    return wrong != NULL ? wrong : kv_user_change(user, &word);
}

static void put(struct kv_users **users, const struct kv_user *user, u64 revision)
{
    struct kv_users *before = *users;
    *users = kv_users_with(before, user, revision);
    kv_users_release(before);
}

static enum error_code take_words(const struct kv_users *written, struct kv_user *user,
                                  char *const *words, size_t count, struct error *error)
{
    const struct kv_argument default_name = argument_of("default");
    bool has_default = kv_users_find(written, &default_name) != NULL ||
                       kv_argument_equals(&user->name, &default_name);
    if (kv_users_find(written, &user->name) != NULL)
        return error_set(error, ERROR_CONFIG, "duplicate user; expected each once");
    if (written != NULL && written->count + !has_default == KV_USERS_MAX)
        return error_set(error, ERROR_CONFIG, "expected at most %d users", KV_USERS_MAX - 1);
    for (size_t i = 2; i < count; i++) {
        const char *wrong = take_word(user, words[i]);
        /* In cluster.conf, such a word may be the rest of a password that lacks its quotes. */
        if (wrong != NULL && user->rules.are_redis && strchr("+-", words[i][0]) != NULL)
            return error_set(error, ERROR_CONFIG, "word %zu, %.64s: %s", i + 1, words[i], wrong);
        if (wrong != NULL)
            return error_set(error, ERROR_CONFIG, "word %zu: %s; %s", i + 1, wrong, form);
    }
    return ERROR_NONE;
}

enum error_code written_users_add(struct kv_users **written, const struct config_line *line,
                                  struct error *error)
{
    struct kv_user user;
    const struct kv_argument name = argument_of(line->count > 1 ? line->words[1] : "");
    if (line->count == 2 && name.size == 0)
        return ERROR_NONE;
    if (line->count < 3 || !kv_user_name_is_sound(&name))
        return error_set(error, ERROR_CONFIG, "%s", form);
    kv_user_new(&user, &name);
    if (take_words(*written, &user, line->words, line->count, error) != ERROR_NONE)
        return error->code;
    if (user.is_on && user.password_count == 0 && !user.needs_no_password)
        return error_set(error, ERROR_CONFIG, "no password; expected >PASSWORD, #SHA256 or nopass");
    put(written, &user, 0);
    return ERROR_NONE;
}

enum error_code written_users_add_redis(struct kv_users **written, char *const *words, size_t count,
                                        struct error *error)
{
    struct kv_user user;
    const struct kv_argument name = argument_of(words[1]);
    if (!kv_user_name_is_sound(&name))
        return error_set(error, ERROR_CONFIG,
                         "expected a user name of at most %d bytes, without control characters",
                         KV_USER_NAME_MAX);
    kv_user_new_redis(&user, &name);
    if (take_words(*written, &user, words, count, error) != ERROR_NONE)
        return error->code;
    put(written, &user, 0);
    return ERROR_NONE;
}

void written_users_add_default(struct kv_users **written, const struct password *password)
{
    struct kv_user user;
    kv_user_open(&user);
    user.rules.are_redis = true;
    (void)take_word(&user, "allchannels");
    user.needs_no_password = !password->is_set;
    if (password->is_set)
        user.passwords[user.password_count++].digest = password->digest;
    if (password->has_trimmed)
        user.passwords[user.password_count++].digest = password->trimmed;
    if (kv_users_find(*written, &user.name) == NULL)
        put(written, &user, 0);
}

struct kv_users *written_users_salt(const struct kv_users *written, const struct password *password,
                                    const struct machine_context *entry)
{
    const struct kv_argument name = argument_of("default");
    struct kv_users *users = access_make_administrator(&name, password);
    for (u32 i = 0; written != NULL && i < written->count; i++) {
        struct kv_user user = *kv_users_at(written, i);
        for (u32 n = 0; n < user.password_count; n++)
            user.passwords[n] = access_salt(&user.passwords[n].digest);
        user.has_channel_rules |= kv_level_at(entry->level)->denies_new_channels;
        put(&users, &user, entry->id.index);
    }
    return users;
}

bool written_user_matches(const struct kv_user *written, const struct kv_user *actual)
{
    struct kv_user closed = *written;
    closed.has_channel_rules = true;
    bool same = actual != NULL &&
                (kv_user_is_alike(written, actual) || kv_user_is_alike(&closed, actual)) &&
                written->is_on == actual->is_on &&
                written->needs_no_password == actual->needs_no_password &&
                written->password_count == actual->password_count;
    for (u32 i = 0; same && i < written->password_count; i++)
        same = access_find_password(actual, &written->passwords[i].digest) != NULL;
    return same;
}
