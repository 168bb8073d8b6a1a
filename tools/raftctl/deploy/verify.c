/* verify.c - the checks with which raftctl deploy apply ends; see rollout.h. */
#include <poll.h>
#include <stdio.h>

#include "common/clock.h"
#include "server/settings/overrides.h"
#include "tools/raftctl/deploy/remote.h"
#include "tools/raftctl/deploy/rollout.h"

enum { HEALTH_WAIT_S = 30, RETRY_MS = 250, RECENT_SCRAPE_S = 30 };

enum error_code rollout_probe(const struct rollout *rollout, const struct task *balancer,
                              server_id id, struct error *error)
{
    char address[ADDRESS_SIZE];
    (void)snprintf(address, sizeof(address), "%s:6379", balancer->node.host.bracketed);
    if (live_probe(&rollout->live, address, id, error) == ERROR_NONE)
        return ERROR_NONE;
    return error_add(error,
                     "the probe through %s failed. Check that this machine reaches it, and that it "
                     "reaches each server's client and HTTP ports; then repeat this command",
                     balancer->node.bundle);
}

/* Prints the warnings and failures. */
static enum error_code check_health(struct rollout *rollout, server_id id, struct error *error)
{
    char word[16];
    struct buffer output = {0};
    u64 deadline_ns = clock_monotonic_ns() + HEALTH_WAIT_S * NS_PER_S;
    enum error_code code;
    (void)snprintf(word, sizeof(word), "%u", id);
    const char *const words[] = {
        "raftctl", "-c", "cluster.conf",
        "health",  word, live_is_voter(&rollout->live, id) ? "--voter" : NULL,
        NULL};
    while ((code = local_run(words, &(struct run_io){.output = &output}, error)) != ERROR_NONE &&
           clock_monotonic_ns() < deadline_ns) {
        buffer_clear(&output);
        (void)poll(NULL, 0, RETRY_MS);
    }
    const char *text = overrides_text(&output);
    if (strchr(text, '\n') != strrchr(text, '\n'))
        printf("%s", text);
    buffer_deinit(&output);
    if (code == ERROR_NONE)
        return code;
    return error_set(error, ERROR_UNAVAILABLE,
                     "the files are installed, but server %u is unhealthy. See raftctl why, and "
                     "then repeat this command",
                     id);
}

static enum error_code check_balancer(const struct rollout *rollout, const struct task *balancer,
                                      struct error *error)
{
    for (u32 i = 0; i < rollout->plan.count; i++) {
        const struct task *task = &rollout->plan.tasks[i];
        if (task->node.role == NODE_SERVER && task->work != WORK_SKIP &&
            rollout_probe(rollout, balancer, task->node.id, error) != ERROR_NONE)
            return error->code;
    }
    return ERROR_NONE;
}

static enum error_code check_metrics(struct rollout *rollout, struct task *prometheus,
                                     struct error *error)
{
    struct buffer skipped = {0};
    bool has_archiver = false;
    for (u32 i = 0; i < rollout->plan.count; i++) {
        const struct task *task = &rollout->plan.tasks[i];
        has_archiver |= task->node.role == NODE_ARCHIVER && task->work != WORK_SKIP;
        if (task->work == WORK_SKIP)
            buffer_append_format(&skipped, " '%s'", task->node.host.bracketed);
    }
    if (!has_archiver)
        buffer_append_format(&skipped, " '%s'", rollout->plan.deployment->roles.archiver.bracketed);
    enum error_code code =
        task_run(&rollout->plan, prometheus, error, "check_metrics %d%s",
                 rollout->has_disturbed_scrape ? 0 : RECENT_SCRAPE_S, overrides_text(&skipped));
    buffer_deinit(&skipped);
    return code;
}

static enum error_code check(struct rollout *rollout, u32 position, const char **result,
                             struct error *error)
{
    struct task *task = &rollout->plan.tasks[position];
    switch (task->node.role) {
    case NODE_SERVER:
        *result = "is healthy";
        return check_health(rollout, task->node.id, error);
    case NODE_BALANCER:
        *result = "passes writes and reads to every server";
        return check_balancer(rollout, task, error);
    case NODE_ARCHIVER:
        *result = "has archived every write";
        return task_run(&rollout->plan, task, error, "check_archiver");
    case NODE_PROMETHEUS:
        *result = "scrapes every target";
        return check_metrics(rollout, task, error);
    }
    return ERROR_NONE;
}

enum error_code rollout_verify(struct rollout *rollout, struct error *error)
{
    if (live_await_leader(&rollout->live, error) != ERROR_NONE)
        return error->code;
    for (u32 i = 0; i < rollout->plan.count; i++) {
        const struct task *task = &rollout->plan.tasks[i];
        const char *result = "was skipped";
        if (task->work != WORK_SKIP && check(rollout, i, &result, error) != ERROR_NONE)
            return error->code;
        printf("  %-11s %-15s %s\n", task->node.bundle, task->node.host.text, result);
    }
    if (live_await_leader(&rollout->live, error) != ERROR_NONE ||
        live_probe(&rollout->live, rollout->live.leader->address, SERVER_NONE, error) != ERROR_NONE)
        return error_add(error, "the cluster accepts no write; see raftctl why");
    return ERROR_NONE;
}
