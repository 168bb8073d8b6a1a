/* written_users.c - see written_users.h. */
#include "server/clients/written_users.h"

#include <string.h>

#include "server/clients/access.h"

static struct kv_argument argument_of(const char *word)
{
    return (struct kv_argument){(const u8 *)word, (u32)strlen(word)};
}

/* Returns NULL, or what is wrong with the word. */
static const char *take_word(struct kv_user *user, const char *text)
{
    char formatted[KV_PASSWORD_TEXT_SIZE + 2] = "#";
    struct kv_argument word = argument_of(text);
    if (text[0] == '>' || text[0] == '#') {
        struct kv_password password = {.digest = sha256_of(text + 1, word.size - 1)};
        if (text[0] == '#' && !digest_parse(text + 1, word.size - 1, &password.digest))
            return "a password's SHA-256 has 64 lowercase hexadecimal digits";
        kv_password_format(&password, formatted + 1);
        word = argument_of(formatted);
    }
    return kv_user_change(user, &word);
}

static void put(struct kv_users **users, const struct kv_user *user, u64 revision)
{
    struct kv_users *before = *users;
    *users = kv_users_with(before, user, revision);
    kv_users_release(before);
}

enum error_code written_users_add(struct kv_users **written, const struct config_line *line,
                                  struct error *error)
{
    static const char form[] = "expected: user NAME on >PASSWORD ~PATTERN +@CATEGORY";
    struct kv_user user;
    const struct kv_argument name = argument_of(line->count > 1 ? line->words[1] : "");
    if (line->count == 2 && name.size == 0)
        return ERROR_NONE;
    if (line->count < 3 || !kv_user_name_is_sound(&name))
        return error_set(error, ERROR_CONFIG, "%s", form);
    if (strcmp(line->words[1], "default") == 0)
        return error_set(error, ERROR_CONFIG, "user default is set by requirepass and ACL SETUSER");
    if (kv_users_find(*written, &name) != NULL)
        return error_set(error, ERROR_CONFIG, "duplicate user; expected each once");
    if (*written != NULL && (*written)->count == KV_USERS_MAX - 1)
        return error_set(error, ERROR_CONFIG, "expected at most %d users", KV_USERS_MAX - 1);
    kv_user_new(&user, &name);
    for (size_t i = 2; i < line->count; i++) {
        const char *wrong = take_word(&user, line->words[i]);
        if (wrong != NULL)
            return error_set(error, ERROR_CONFIG, "word %zu: %s; %s", i + 1, wrong, form);
    }
    if (user.is_on && user.password_count == 0 && !user.needs_no_password)
        return error_set(error, ERROR_CONFIG,
                         "no password; expected >PASSWORD, \"#SHA256\" in quotes, or nopass");
    put(written, &user, 0);
    return ERROR_NONE;
}

struct kv_users *written_users_salt(const struct kv_users *written, const char *requirepass,
                                    u64 revision)
{
    const struct password password = {requirepass[0] != '\0',
                                      sha256_of(requirepass, strlen(requirepass))};
    const struct kv_argument name = argument_of("default");
    struct kv_users *users = access_make_administrator(&name, &password);
    for (u32 i = 0; i < written->count; i++) {
        struct kv_user user = *kv_users_at(written, i);
        for (u32 n = 0; n < user.password_count; n++)
            user.passwords[n] = access_salt(&user.passwords[n].digest);
        put(&users, &user, revision);
    }
    return users;
}

bool written_user_matches(const struct kv_user *written, const struct kv_user *actual)
{
    bool same = actual != NULL && kv_user_is_alike(written, actual) &&
                written->is_on == actual->is_on &&
                written->needs_no_password == actual->needs_no_password &&
                written->password_count == actual->password_count;
    for (u32 i = 0; same && i < written->password_count; i++)
        same = access_find_password(actual, &written->passwords[i].digest) != NULL;
    return same;
}
