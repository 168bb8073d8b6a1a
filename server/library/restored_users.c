/* restored_users.c - see restored_users.h. */
#include "server/library/restored_users.h"

#include "server/clients/access/written_users.h"

static const struct kv_argument default_name = {(const u8 *)"default", 7};

static void append_name(struct buffer *names, const struct kv_argument *name)
{
    buffer_append_format(names, "%s%.*s", names->size > 0 ? ", " : "", (int)name->size,
                         (const char *)name->data);
}

static void list_users(const char *title, const struct kv_users *users, struct buffer *told)
{
    struct buffer names = {0};
    for (u32 i = 0; i < users->count; i++)
        append_name(&names, &kv_users_at(users, i)->name);
    buffer_append_format(told, "%s: %.*s.\n", title, (int)names.size, (const char *)names.data);
    buffer_deinit(&names);
}

/* Whether the user has that password and no other. */
static bool has_only(const struct kv_user *user, const struct password *password)
{
    for (u32 i = 0; i < user->password_count; i++) {
        if (!kv_password_fits(&user->passwords[i], &password->digest) &&
            !(password->has_trimmed && kv_password_fits(&user->passwords[i], &password->trimmed)))
            return false;
    }
    return user->is_on && !user->needs_no_password && user->password_count > 0;
}

/* A configuration without `user` lines says nothing about the other users, and one without a
 * password nothing about "default". A backup without users leaves "default" to the password. */
static void find_differences(const struct kv_users *stored, const struct kv_users *written,
                             const struct password *password, struct buffer *names)
{
    for (u32 i = 0; written != NULL && i < written->count; i++) {
        const struct kv_user *user = kv_users_at(written, i);
        if (!written_user_matches(user, kv_users_find(stored, &user->name)))
            append_name(names, &user->name);
    }
    for (u32 i = 0; stored != NULL && i < stored->count; i++) {
        const struct kv_user *user = kv_users_at(stored, i);
        if (kv_users_find(written, &user->name) != NULL)
            continue;
        if (kv_argument_equals(&user->name, &default_name)
                ? password->is_set && !has_only(user, password)
                : written != NULL)
            append_name(names, &user->name);
    }
}

static enum error_code check_agreement(const struct kv_users *stored,
                                       const struct kv_users *written,
                                       const struct password *password, struct error *error)
{
    struct buffer names = {0};
    enum error_code code = ERROR_NONE;
    find_differences(stored, written, password, &names);
    if (names.size > 0)
        code = error_set(
            error, ERROR_USAGE,
            "nothing was created, because the backup and the configuration differ in "
            "these users: %.*s. Keep the newer ones: add --keep-users backup, or --keep-users "
            "config, which drops all users that are not configured "
            "(MAILRAFT_BACKUP_USERS or MAILRAFT_CONFIG_USERS in options.consent)",
            (int)u64_min(names.size, 120), (const char *)names.data);
    buffer_deinit(&names);
    return code;
}

enum error_code restored_users_choose(struct machine *machine, const struct settings_values *values,
                                      enum users_source source, u64 index, struct buffer *told,
                                      struct error *error)
{
    const struct kv_users *stored = kv_users_of(machine);
    const struct password password = settings_password(values);
    if (stored != NULL)
        list_users("Users in the backup", stored, told);
    if (source == USERS_UNDECIDED)
        return check_agreement(stored, values->users, &password, error);
    if (source == USERS_OF_BACKUP || (stored == NULL && values->users == NULL))
        return ERROR_NONE;
    const struct machine_context entry = {.id.index = index, .level = FEATURE_NEWEST};
    struct kv_users *configured = written_users_salt(values->users, &password, &entry);
    list_users("Configured users, which replace all others", configured, told);
    kv_give_users(machine, configured);
    return ERROR_NONE;
}
