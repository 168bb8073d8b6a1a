/* restore_users.c - a restored state has the users of its time, so the directory's password may not
 * be among them, and retired ones may be. */
#include <stdio.h>
#include <time.h>

#include "common/clock.h"
#include "server/settings/overrides.h"
#include "tools/raftctl/deploy/login.h"
#include "tools/raftctl/deploy/restore_job.h"

#define LEADER_TIMEOUT_NS (120 * NS_PER_S)

/* Repeats the command until the new cluster has a leader. */
static enum error_code ask_leader_of(struct login *login, const char *const *words,
                                     struct answer **reply, struct error *error)
{
    const struct timespec pause = {.tv_nsec = 100 * NS_PER_MS};
    u64 deadline_ns = clock_monotonic_ns() + LEADER_TIMEOUT_NS;
    while (login_ask(login, words, reply, error) != ERROR_NONE) {
        if (login->denied || error->code != ERROR_UNAVAILABLE)
            return error->code;
        if (clock_monotonic_ns() >= deadline_ns)
            return error_add(error, "the servers run, but do not serve yet. They may still be "
                                    "copying the data: see raftctl why");
        error_clear(error);
        (void)nanosleep(&pause, NULL);
    }
    return ERROR_NONE;
}

static enum error_code set_password(const struct restore_job *job, struct login *login,
                                    struct error *error)
{
    char rule[CONFIG_LINE_SIZE + 1];
    (void)snprintf(rule, sizeof(rule), ">%s", job->deployment->password);
    const char *const words[] = {"ACL", "SETUSER", "default", "on", "resetpass", rule, NULL};
    enum error_code code = ask_leader_of(login, words, NULL, error);
    if (!login->denied)
        return code;
    error_clear(error);
    struct buffer password = {0};
    struct login rescue = *login;
    code = restore_step(job, job->seed, (const char *const[]){"begin_rescue", NULL},
                        &(struct run_io){.output = &password}, error);
    rescue.user = "rescue";
    rescue.password = overrides_text(&password);
    if (code == ERROR_NONE)
        code = ask_leader_of(&rescue, words, NULL, error);
    buffer_deinit(&password);
    return code;
}

enum error_code restore_users(const struct restore_job *job, struct error *error)
{
    const struct settings_values *values = &job->deployment->settings.values;
    struct login login = {
        .values = values,
        .address = configuration_member(&values->configuration, job->seed->node.id)->client_address,
        .user = "default",
        .password = job->deployment->password};
    struct answer *users;
    if (set_password(job, &login, error) != ERROR_NONE ||
        restore_step(job, job->seed, (const char *const[]){"end_rescue", NULL}, NULL, error) !=
            ERROR_NONE ||
        ask_leader_of(&login, (const char *const[]){"DBSIZE", NULL}, NULL, error) != ERROR_NONE ||
        ask_leader_of(&login, (const char *const[]){"ACL", "USERS", NULL}, &users, error) !=
            ERROR_NONE)
        return error_add(error, "set the password of the user default");
    printf("Restored users:");
    for (u32 i = 0; i < users->count; i++)
        printf(" %s", users->items[i].text);
    printf("\nThe user default has this directory's password.%s\n",
           users->count > 1 ? " The others have the passwords and rights of the restored state, so "
                              "repeat any later change to them."
                            : "");
    answer_free(users);
    return ERROR_NONE;
}
