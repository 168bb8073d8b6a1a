/* refusals.c - the plans that raftctl deploy apply refuses; see plan.h. */
#include <inttypes.h>

#include "tools/raftctl/deploy/plan.h"

enum error_code plan_require_majority(const struct survey *survey, struct error *error)
{
    u32 servers = 0;
    u32 held = 0;
    FOR_TASKS (task, survey) {
        servers += task_is_member(task);
        held += task_is_server(task) && task->is_connected;
    }
    if (2 * held > servers)
        return ERROR_NONE;
    return error_set(error, ERROR_UNAVAILABLE,
                     "a restart needs a majority of the servers' hosts, but this run has only %u "
                     "of %u. Skip fewer servers, and repeat this command",
                     held, servers);
}

static enum error_code check_package(const struct survey *survey, const struct task *task,
                                     struct error *error)
{
    const char *version = survey->intent.version;
    const char *installed = task->unit.version;
    if (task->unit.has_tools && !survey->intent.has_tools)
        return error_set(error, ERROR_MISSING,
                         "%s has the package mailraft-tools, which must have the same version. Put "
                         "mailraft-tools_%s_*.deb beside the package, and repeat this command",
                         task->node.host.text, version);
    /* One server at a time cannot cross releases that refuse each other. */
    if (task->node.role == NODE_SERVER && task->unit.is_active && installed[0] != '\0' &&
        ((package_is_too_old(installed) && package_refuses_old_peers(version)) ||
         (package_is_too_old(version) && package_refuses_old_peers(installed))))
        return error_set(error, ERROR_MISMATCH,
                         "server %" PRIu32 " runs release %s, which cannot share a cluster with "
                         "%s. Apply the package of 0.6.0 first, or stop all servers and repeat "
                         "this command",
                         task->node.id, installed, version);
    return ERROR_NONE;
}

static enum error_code check_members(const struct survey *survey, struct error *error)
{
    for (u32 i = 0; i < survey->cluster.member_count; i++) {
        server_id id = survey->cluster.members[i].id;
        bool is_known = false;
        FOR_TASKS (task, survey)
            is_known |= task->node.id == id && task->standing != STANDING_FORMER;
        if (!is_known)
            return error_set(error, ERROR_CONFIG,
                             "server %u is a member, but cluster.conf lacks its line. Copy that "
                             "from raftctl member list, or run raftctl member remove %u",
                             id, id);
    }
    FOR_TASKS (task, survey) {
        if (task_is_server(task) && task->unit.has_data &&
            survey_member(survey, task->node.id) == NULL &&
            task->node.id <= survey->cluster.highest_id)
            return error_set(error, ERROR_CONFIG,
                             "server %u is no longer a member: run raftctl deploy remove %s %u",
                             task->node.id, survey->intent.directory, task->node.id);
    }
    return ERROR_NONE;
}

enum error_code plan_refuse(const struct survey *survey, struct error *error)
{
    const char *version = survey->intent.version;
    FOR_TASKS (task, survey) {
        const struct needs needs = needs_of(survey, task);
        if ((needs.changes_package && check_package(survey, task, error) != ERROR_NONE) ||
            (needs.work == WORK_RESTART && plan_require_majority(survey, error) != ERROR_NONE))
            return error->code;
    }
    if (version[0] != '\0' && !package_supports_level(version, survey->cluster.level))
        return error_set(error, ERROR_MISMATCH,
                         "release %s cannot run at the cluster's feature level %" PRIu64
                         ". To go back, stop all servers, install that package on their hosts "
                         "yourself, and then restore a backup from before the upgrade",
                         version, survey->cluster.level);
    return survey->cluster.leader != SERVER_NONE ? check_members(survey, error) : ERROR_NONE;
}
