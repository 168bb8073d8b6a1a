/* refusals.c - the plans that raftctl deploy apply refuses; see plan.h. */
#include <inttypes.h>
#include <strings.h>

#include "common/quantity.h"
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

enum error_code plan_refuse_old_builds(const struct survey *survey, struct error *error)
{
    FOR_TASKS (task, survey) {
        const struct unit_state *unit = &task->unit;
        bool is_server = task->node.role == NODE_SERVER;
        if (task->standing != STANDING_CURRENT ||
            (!is_server && task->node.role != NODE_ARCHIVER) || unit->release[0] == '\0' ||
            !package_is_too_old(unit->release))
            continue;
        /* A cold upgrade never runs the old server. */
        if (!unit->gets_newer || (is_server && unit->is_active))
            return error_set(error, ERROR_MISMATCH, "%s on %s has release %s, " PACKAGE_TOO_OLD,
                             task->node.bundle, task->node.host.text, unit->release);
    }
    return ERROR_NONE;
}

static enum error_code check_package(const struct survey *survey, const struct task *task,
                                     struct error *error)
{
    const char *version = survey->intent.version;
    if (task->unit.has_tools && !survey->intent.has_tools)
        return error_set(error, ERROR_MISSING,
                         "%s has the package mailraft-tools, which must have the same version. Put "
                         "mailraft-tools_%s_*.deb beside the package, and repeat this command",
                         task->node.host.text, version);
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

/* Below this, a size without a unit is suspect: it is at most a thousandth of the default. */
static u64 plausible_bytes_min(const struct config_key *key, const struct buffer *config)
{
    constexpr u64 limit = 64 * KIB;
    u64 usual = 0;
    if (key->type == CONFIG_BYTES)
        return quantity_parse_bytes(key->fallback, &usual) ? u64_min(usual / KIB + 1, limit)
                                                           : limit;
    /* Too little memory fails the probe, and is put back. Evicted keys would not come back. */
    for (struct setting setting = {0}; setting_next(config, &setting);) {
        if (strcmp(key->name, "maxmemory") == 0 && setting_is(&setting, "maxmemory-policy") &&
            strcasecmp(setting.line.words[1], "noeviction") != 0)
            return limit;
    }
    return 0;
}

static bool is_on_a_server(const struct survey *survey, const struct setting *wanted)
{
    FOR_TASKS (task, survey) {
        for (struct setting found = {0};
             task_is_server(task) && setting_next(&task->records[RECORD_CONFIG], &found);) {
            if (setting_is(&found, wanted->line.words[0]) &&
                strcmp(found.line.words[1], wanted->line.words[1]) == 0)
                return true;
        }
    }
    return false;
}

/* No probe can know how large the clients' keys, values and replies are. */
static enum error_code check_units(const struct survey *survey, const struct buffer *config,
                                   struct error *error)
{
    for (struct setting setting = {0}; setting_next(config, &setting);) {
        const struct config_key *key =
            setting.line.count == 2 ? config_find(settings_table(), setting.line.words[0]) : NULL;
        u64 size = 0;
        if (key != NULL && quantity_parse_u64(setting.line.words[1], &size) && size > 0 &&
            size < plausible_bytes_min(key, config) && !is_on_a_server(survey, &setting))
            return error_set(error, ERROR_CONFIG,
                             "cluster.conf: %s %" PRIu64 " has no unit, and would mean bytes. Add "
                             "KiB, MiB or GiB; if you mean bytes, write %" PRIu64 "B. No host was "
                             "changed",
                             key->name, size, size);
    }
    return ERROR_NONE;
}

enum error_code plan_refuse(const struct survey *survey, struct error *error)
{
    const char *version = survey->intent.version;
    FOR_TASKS (task, survey) {
        const struct needs needs = needs_of(survey, task);
        const struct task_file *config = task_is_server(task) ? task_file(task, CONFIG_PATH) : NULL;
        if ((config != NULL && needs.work != WORK_NONE &&
             check_units(survey, &config->wanted, error) != ERROR_NONE) ||
            (needs.changes_package && check_package(survey, task, error) != ERROR_NONE) ||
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
