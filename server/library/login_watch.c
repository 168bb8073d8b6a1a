/* login_watch.c - see login_watch.h. */
#include "server/library/login_watch.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/clock.h"
#include "common/memory.h"
#include "common/text_file.h"
#include "server/clients/access/acl_file.h"
#include "server/clients/access/written_users.h"

#define INTERVAL_NS (2 * NS_PER_S)

enum { SHOWN_NAME_SIZE = 40 };

/* What the configuration says. */
struct logins {
    u64 reloads; /* before these were taken */
    struct password password;
    struct kv_users *users; /* a reference; NULL: none */
    char password_file[PATH_MAX];
    char acl_file[PATH_MAX];
};

struct login_watch {
    struct kv_users_board *board;
    struct report *report;
    struct thread thread;
    u64 due_ns;                   /* of the watchdog's next look */
    char logged[HEALTH_WHY_SIZE]; /* what its last look found */
    struct mutex lock;            /* a leaf */
    struct condition stopped;
    bool is_stopped;      /* Guarded by lock. */
    struct logins logins; /* Guarded by lock. */
};

/* ---- reading ---- */

/* A pipe can be read only once. */
static bool is_regular_file(const char *path)
{
    struct stat status;
    return path[0] != '\0' && stat(path, &status) == 0 && S_ISREG(status.st_mode);
}

/* A file that cannot be read may be in the middle of an edit, so its last content stands. */
static void read_files(struct logins *logins)
{
    char password[CONFIG_LINE_SIZE];
    struct error ignored;
    if (is_regular_file(logins->password_file) &&
        text_file_secret(logins->password_file, password, sizeof(password), &ignored) ==
            ERROR_NONE &&
        password[0] != '\0')
        logins->password = access_password_of(password, true);
    struct kv_users *users = NULL;
    if (is_regular_file(logins->acl_file) &&
        acl_file_read(logins->acl_file, &users, &ignored) == ERROR_NONE) {
        kv_users_release(logins->users);
        logins->users = kv_users_hold(users);
    }
    kv_users_release(users);
}

/* The settings add "default" to an aclfile's users, so that file is read again. */
static void take_settings(struct logins *logins, const struct settings_values *values)
{
    *logins = (struct logins){.password = settings_password(values)};
    (void)snprintf(logins->password_file, PATH_MAX, "%s", values->requirepass_file);
    (void)snprintf(logins->acl_file, PATH_MAX, "%s", values->acl_file);
    if (values->acl_file[0] == '\0')
        logins->users = kv_users_hold(values->users);
    read_files(logins);
}

/* The caller releases the copy's users. */
static void copy_logins(struct login_watch *watch, struct logins *copy)
{
    mutex_lock(&watch->lock);
    *copy = watch->logins;
    copy->users = kv_users_hold(copy->users);
    mutex_unlock(&watch->lock);
}

/* Consumes `logins`. What the thread has read must not replace a reload that came in between. */
static void put_logins(struct login_watch *watch, struct logins *logins, bool is_reload)
{
    struct kv_users *unused = logins->users;
    mutex_lock(&watch->lock);
    if (is_reload)
        logins->reloads = watch->logins.reloads + 1;
    if (logins->reloads >= watch->logins.reloads) {
        unused = watch->logins.users;
        watch->logins = *logins;
    }
    mutex_unlock(&watch->lock);
    kv_users_release(unused);
}

void login_watch_reload(struct login_watch *watch, const char *path, const char *given)
{
    struct settings settings;
    struct error ignored; /* the reload reports it */
    settings_init(&settings);
    if (settings_load_all(&settings, path, given, &ignored) == ERROR_NONE) {
        struct logins logins;
        take_settings(&logins, &settings.values);
        put_logins(watch, &logins, true);
    }
    settings_deinit(&settings);
}

/* ---- comparing ---- */

/* While "default" has no stored password, the configured one applies. */
static bool accepts(const struct kv_users *stored, const struct password *password)
{
    const struct kv_user *user =
        kv_users_find(stored, &(struct kv_argument){(const u8 *)"default", strlen("default")});
    return !password->is_set || user == NULL || user->needs_no_password ||
           access_find_password(user, &password->digest) != NULL ||
           (password->has_trimmed && access_find_password(user, &password->trimmed) != NULL);
}

static void compare_users(const struct logins *logins, const struct kv_users *stored,
                          char warning[HEALTH_WHY_SIZE])
{
    const struct kv_user *first = NULL;
    u32 count = 0;
    for (u32 i = 0; logins->users != NULL && i < logins->users->count; i++) {
        const struct kv_user *user = kv_users_at(logins->users, i);
        if (written_user_matches(user, kv_users_find(stored, &user->name)))
            continue;
        if (count++ == 0)
            first = user;
    }
    if (first == NULL)
        return;
    char more[32] = "";
    if (count > 1)
        (void)snprintf(more, sizeof(more), " and %u more", count - 1);
    (void)snprintf(warning, HEALTH_WHY_SIZE,
                   "the configuration differs from the cluster in user %.*s%s, and the cluster's "
                   "passwords and rules apply: %s",
                   (int)u64_min(first->name.size, SHOWN_NAME_SIZE), (const char *)first->name.data,
                   more,
                   logins->acl_file[0] != '\0'
                       ? "send ACL LOAD, or correct the aclfile"
                       : "use ACL SETUSER, or correct or delete the user line and reload");
}

void login_watch_warning(struct login_watch *watch, bool has_state, char warning[HEALTH_WHY_SIZE])
{
    struct logins logins;
    u64 changes;
    copy_logins(watch, &logins);
    struct kv_users *stored = kv_users_board_take(watch->board, &changes);
    warning[0] = '\0';
    if (!accepts(stored, &logins.password))
        (void)snprintf(warning, HEALTH_WHY_SIZE,
                       "requirepass is not a password of user default, whose stored passwords "
                       "still work: add it with ACL SETUSER, or correct the setting");
    else if (stored != NULL || has_state)
        compare_users(&logins, stored, warning);
    kv_users_release(stored);
    kv_users_release(logins.users);
}

void login_watch_look(struct login_watch *watch, u64 now_ns)
{
    char warning[HEALTH_WHY_SIZE] = "";
    if (now_ns < watch->due_ns)
        return;
    watch->due_ns = now_ns + INTERVAL_NS;
    login_watch_warning(watch, false, warning);
    if (warning[0] != '\0' && strcmp(warning, watch->logged) != 0)
        REPORT(watch->report, REPORT_WARN, "clients", "%s", warning);
    memcpy(watch->logged, warning, sizeof(warning));
}

/* ---- the thread ---- */

/* False: the watch was stopped. */
static bool pause_between_reads(struct login_watch *watch)
{
    u64 until_ns = clock_monotonic_ns() + INTERVAL_NS;
    mutex_lock(&watch->lock);
    while (!watch->is_stopped && condition_wait_until(&watch->stopped, &watch->lock, until_ns))
        ;
    bool is_stopped = watch->is_stopped;
    mutex_unlock(&watch->lock);
    return !is_stopped;
}

static void run(void *context)
{
    struct login_watch *watch = context;
    while (pause_between_reads(watch)) {
        struct logins logins;
        copy_logins(watch, &logins);
        read_files(&logins);
        put_logins(watch, &logins, false);
    }
}

enum error_code login_watch_start(const struct settings_values *values,
                                  struct kv_users_board *board, struct report *report,
                                  struct login_watch **watch, struct error *error)
{
    struct login_watch *made = memory_alloc_zero(1, sizeof(*made));
    made->board = board;
    made->report = report;
    mutex_init(&made->lock);
    condition_init(&made->stopped);
    take_settings(&made->logins, values);
    *watch = made;
    if (values->requirepass_file[0] == '\0' && values->acl_file[0] == '\0')
        return ERROR_NONE;
    return thread_start(&made->thread, "logins", run, made, error);
}

void login_watch_stop(struct login_watch *watch)
{
    if (watch == NULL)
        return;
    mutex_lock(&watch->lock);
    watch->is_stopped = true;
    condition_broadcast(&watch->stopped);
    mutex_unlock(&watch->lock);
    thread_join(&watch->thread);
    kv_users_release(watch->logins.users);
    condition_deinit(&watch->stopped);
    mutex_deinit(&watch->lock);
    memory_free(watch);
}
