/* defaults.c - see defaults.h. */
#include "server/raftd/defaults.h"

#include <errno.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/address.h"
#include "server/settings/overrides.h"
#include "server/settings/settings.h"

static void choose_configuration(struct arguments *arguments)
{
    struct stat file;
    if (arguments->config != NULL)
        return;
    bool has_file = lstat("cluster.conf", &file) == 0 || errno != ENOENT;
    if (!has_file && config_has_key(overrides_text(&arguments->settings), "server"))
        return;
    /* An ID refers to a configuration: without one, this is probably the wrong directory. */
    if (has_file || arguments->id != 0 || arguments->join != NULL) {
        arguments->config = "cluster.conf";
        return;
    }
    buffer_append_string(&arguments->settings, STANDALONE_LINE);
    arguments->standalone = true;
    arguments->auto_init |= !arguments->init && !arguments->bootstrap &&
                            arguments->restore == NULL && arguments->force_new_cluster == NULL;
}

static enum error_code choose_id(struct arguments *arguments, const struct configuration *members,
                                 struct error *error)
{
    char name[HOST_NAME_MAX + 1] = "";
    u32 matches = 0;
    int failure = gethostname(name, sizeof(name)) == 0 ? 0 : errno;
    for (u32 p = 0; p < members->count; p++) {
        bool is_only = members->count == 1 && arguments->join == NULL;
        if (is_only || address_has_name(members->members[p].peer_address, name)) {
            arguments->id = members->members[p].id;
            matches++;
        }
    }
    if (matches == 1)
        return ERROR_NONE;
    if (failure != 0)
        return error_set_errno(error, ERROR_SYSTEM, failure,
                               "--id N is missing: read the host name");
    return error_set(error, ERROR_USAGE,
                     "--id N is missing, and %s configured server has the host name \"%s\": run "
                     "raftd --id N --auto-init for each server, or raftcluster start",
                     matches == 0 ? "no" : "more than one", name);
}

enum error_code defaults_apply(struct arguments *arguments, struct error *error)
{
    overrides_warn_of_typos("raftd");
    if (overrides_add_environment(&arguments->settings, error) != ERROR_NONE)
        return error->code;
    choose_configuration(arguments);
    bool needs_id = arguments->id == 0 && (arguments->join == NULL || arguments->auto_init);
    bool must_be_alone = arguments->auto_init && arguments->bootstrap;
    if (!needs_id && !must_be_alone)
        return ERROR_NONE;
    struct settings settings;
    settings_init(&settings);
    const struct configuration *members = &settings.values.configuration;
    enum error_code code = settings_load_all(&settings, arguments->config,
                                             overrides_text(&arguments->settings), error);
    if (code == ERROR_MISSING && arguments->join != NULL)
        code = error_set(error, ERROR_USAGE,
                         "--auto-init --join needs --id N, to find its data at the next start");
    if (code == ERROR_NONE && needs_id)
        code = choose_id(arguments, members, error);
    if (code == ERROR_NONE && must_be_alone && members->count > 1)
        code = error_set(error, ERROR_USAGE,
                         "--auto-init --bootstrap would create a second cluster after a lost disk; "
                         "with several servers, use --auto-init alone");
    settings_deinit(&settings);
    return code;
}
