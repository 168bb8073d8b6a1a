/* restore_hosts.c - finds every host on which the old cluster may run, and stops it there. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "server/settings/overrides.h"
#include "tools/raftctl/deploy/login.h"
#include "tools/raftctl/deploy/restore_job.h"

EMBEDDED(restore_steps, "raftctl_deploy_restore_steps");

void restore_stamp(u64 date_ms, char stamp[STAMP_SIZE])
{
    const time_t seconds = (time_t)(date_ms / 1000);
    struct tm parts;
    if (gmtime_r(&seconds, &parts) == NULL ||
        strftime(stamp, STAMP_SIZE, "%Y%m%dT%H%M%SZ", &parts) == 0)
        stamp[0] = '\0';
}

enum error_code restore_step(const struct restore_job *job, const struct restore_host *host,
                             const char *const *call, struct run_io *io, struct error *error)
{
    const struct deployment *deployment = job->deployment;
    struct buffer script = {0};
    APPEND_EMBEDDED(&script, restore_steps);
    buffer_append_format(&script, "id=%u stamp=%s cluster=%s deployment=", host->node.id,
                         job->stamp, deployment->settings.values.cluster_id);
    shell_quote(&script, deployment->id);
    for (size_t i = 0; call[i] != NULL; i++) {
        buffer_append_string(&script, i == 0 ? "\n" : " ");
        shell_quote(&script, call[i]);
    }
    enum error_code code =
        remote_run(&deployment->roles, &host->node.host, overrides_text(&script), io, error);
    buffer_deinit(&script);
    return code;
}

static enum error_code add_former(struct restore_job *job, server_id id, const char *address,
                                  struct error *error)
{
    struct restore_host added = {.node = {.role = NODE_SERVER, .id = id}};
    if (host_of_address(address, &added.node.host, error) != ERROR_NONE)
        return error_add(error, "the former address of server %u", id);
    for (u32 i = 0; i < job->host_count; i++) {
        const struct node *known = &job->hosts[i].node;
        if (known->id == id && strcmp(known->host.text, added.node.host.text) == 0)
            return ERROR_NONE;
    }
    if (job->host_count == RESTORE_HOSTS_MAX)
        return error_set(error, ERROR_CONFIG, "the hosts name too many former servers");
    (void)snprintf(added.node.bundle, sizeof(added.node.bundle), SERVER_BUNDLE, id);
    job->hosts[job->host_count++] = added;
    return ERROR_NONE;
}

static enum error_code take_survey(struct restore_job *job, struct restore_host *host, char *text,
                                   struct error *error)
{
    for (char *line; (line = strsep(&text, "\n")) != NULL;) {
        const char *key = strsep(&line, " ");
        const char *value = line != NULL ? strsep(&line, " ") : "";
        u64 id;
        host->is_ours |= strcmp(key, "ours") == 0;
        host->has_data |= strcmp(key, "data") == 0;
        host->is_replaced |= job->resumes && strcmp(key, "replaced") == 0;
        if (strcmp(key, "release") == 0)
            (void)snprintf(host->release, sizeof(host->release), "%s", value);
        /* A resumed restore has stopped the former servers before it wrote its record. */
        if (strcmp(key, "server") == 0 && !job->resumes && line != NULL &&
            quantity_parse_u64(value, &id) && id <= UINT32_MAX &&
            add_former(job, (server_id)id, line, error) != ERROR_NONE)
            return error->code;
    }
    host->is_ours |= host->is_target; /* unless install refuses the host */
    host->has_data &= host->is_ours;
    return ERROR_NONE;
}

static bool is_fenced(const struct restore_job *job, const struct host *host)
{
    const struct hosts *fenced = &job->options->restore.fenced;
    for (u32 i = 0; i < fenced->count; i++) {
        if (strcmp(fenced->items[i].text, host->text) == 0)
            return true;
    }
    return false;
}

/* Examines the hosts from `first` on, including those that they name. */
static enum error_code survey_from(struct restore_job *job, u32 first, struct error *error)
{
    struct buffer unreachable = {0};
    struct error cause = {0};
    enum error_code code = ERROR_NONE;
    for (u32 i = first; code == ERROR_NONE && i < job->host_count; i++) {
        struct restore_host *host = &job->hosts[i];
        struct buffer output = {0};
        struct run_io io = {.output = &output};
        code = restore_step(job, host, (const char *const[]){"survey", NULL}, &io, error);
        host->is_reachable = code == ERROR_NONE;
        (void)overrides_text(&output);
        if (code == ERROR_NONE)
            code = take_survey(job, host, (char *)output.data, error);
        if (io.status == SSH_FAILED && !is_fenced(job, &host->node.host)) {
            buffer_append_format(&unreachable, ",%s", host->node.host.text);
            cause = *error;
        }
        if (io.status == SSH_FAILED)
            code = error_forgive(error, code, code);
        buffer_deinit(&output);
    }
    if (code == ERROR_NONE && unreachable.size > 0)
        code = error_set(error, ERROR_UNAVAILABLE,
                         "an unreachable host could keep the old cluster running (%.300s). Bring "
                         "it back. If it is off or cut off, and will stay so, add --fenced %s",
                         cause.text, overrides_text(&unreachable) + 1);
    buffer_deinit(&unreachable);
    return code;
}

static enum error_code check_targets(struct restore_job *job, struct error *error)
{
    u32 count = 0;
    u32 reachable = 0;
    for (u32 i = 0; i < job->host_count; i++) {
        struct restore_host *host = &job->hosts[i];
        count += host->is_target;
        if (host->node.role == NODE_ARCHIVER && host->is_reachable)
            job->archiver = host;
        if (!host->is_target || !host->is_reachable)
            continue;
        reachable++;
        /* The new cluster gets the feature level of the server that creates it. */
        if (job->seed == NULL || strverscmp(host->release, job->seed->release) < 0)
            job->seed = host;
        /* Whatever data the host has is moved aside, so first-start is no objection. */
        const char *checks = "rm -f first-start; check_revision; check_server; check_local_edits";
        struct run_io io = {0};
        if (remote_run_in_bundle(&job->deployment->roles, &host->node, checks, &io, error) !=
            ERROR_NONE)
            return io.status == SSH_FAILED ? error_add(error, RESTORE_RETRY) : error->code;
    }
    if (2 * reachable <= count)
        return error_set(error, ERROR_UNAVAILABLE,
                         "only %u of the %u servers can be reached, which is no majority. Write "
                         "the addresses of new hosts in cluster.conf",
                         reachable, count);
    return ERROR_NONE;
}

enum error_code restore_survey(struct restore_job *job, struct error *error)
{
    const struct deployment *deployment = job->deployment;
    for (u32 i = 0; i < deployment->node_count; i++) {
        const struct node *node = &deployment->nodes[i];
        if (node->role == NODE_SERVER || node->role == NODE_ARCHIVER)
            job->hosts[job->host_count++] =
                (struct restore_host){.node = *node, .is_target = node->role == NODE_SERVER};
    }
    if (survey_from(job, 0, error) != ERROR_NONE)
        return error->code;
    return check_targets(job, error);
}

enum error_code restore_survey_former(struct restore_job *job, struct error *error)
{
    const struct settings_values *values = &job->deployment->settings.values;
    const struct configuration *former = &job->state.head.configuration;
    if (strcmp(job->state.head.cluster_id, values->cluster_id) != 0)
        return ERROR_NONE;
    /* A host with data has named the current members. It may rightly lack those of an old state. */
    bool members_are_known = false;
    u32 first = job->host_count;
    for (u32 i = 0; i < first; i++)
        members_are_known |= job->hosts[i].has_data;
    for (u32 i = 0; i < former->count; i++) {
        const struct member *member = &former->members[i];
        bool was_removed = configuration_member(&values->configuration, member->id) == NULL;
        if (!(was_removed && members_are_known) &&
            add_former(job, member->id, member->peer_address, error) != ERROR_NONE)
            return error->code;
    }
    return survey_from(job, first, error);
}

/* Finds a server that runs outside systemd, or on a host that is fenced only for SSH. */
static enum error_code check_silence(const struct restore_job *job,
                                     const struct configuration *members, struct error *error)
{
    for (u32 i = 0; i < members->count; i++) {
        const struct member *member = &members->members[i];
        struct login login = {.values = &job->deployment->settings.values,
                              .address = member->client_address,
                              .user = "default",
                              .password = job->deployment->password};
        struct error ignored;
        (void)!login_ask(&login, (const char *const[]){"PING", NULL}, NULL, &ignored);
        if (login.answered)
            return error_set(error, ERROR_BUSY, "server %u still runs at %s. Stop it", member->id,
                             member->client_address);
    }
    return ERROR_NONE;
}

enum error_code restore_stop(const struct restore_job *job, struct error *error)
{
    const struct settings_values *values = &job->deployment->settings.values;
    for (u32 i = 0; i < job->host_count; i++) {
        const struct restore_host *host = &job->hosts[i];
        char unit[32];
        (void)snprintf(unit, sizeof(unit), "mailraft@%u", host->node.id);
        if (host->node.role != NODE_SERVER || !host->is_ours || host->is_replaced)
            continue;
        if (restore_step(job, host, (const char *const[]){"stop", unit, NULL}, NULL, error) !=
            ERROR_NONE)
            return error->code;
        printf("%s (%s): stopped\n", host->node.bundle, host->node.host.text);
    }
    if (job->resumes)
        return ERROR_NONE;
    if (check_silence(job, &values->configuration, error) != ERROR_NONE)
        return error->code;
    bool has_former = false;
    for (u32 i = 0; i < job->host_count; i++)
        has_former |= job->hosts[i].node.role == NODE_SERVER && !job->hosts[i].is_target;
    return has_former ? check_silence(job, &job->state.head.configuration, error) : ERROR_NONE;
}
