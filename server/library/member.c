/* member.c - a new server becomes a member of a cluster that runs: mailraft_join. See mailraft.h.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/credentials.h"
#include "common/memory.h"
#include "server/library/directory.h"
#include "server/library/inside.h"
#include "server/library/join.h"
#include "server/library/misuse.h"

static enum error_code take_access(const struct settings_values *values, struct joining *joining,
                                   struct error *error)
{
    struct credentials credentials;
    enum error_code code = credentials_find(&credentials, values->requirepass, error);
    if (code == ERROR_NONE)
        code = settings_tool_tls(values, (struct tls_files){0}, joining->id, credentials.are_given,
                                 &joining->secure, error);
    joining->password = memory_copy_string(values->requirepass);
    return code;
}

/* Flags and variables apply even if the configuration file does not exist yet. */
static enum error_code read_overrides(const char *given, struct joining *joining,
                                      struct error *error)
{
    struct settings settings;
    settings_init(&settings);
    enum error_code code = settings_load_client(&settings, given, error);
    if (code == ERROR_NONE)
        code = take_access(&settings.values, joining, error);
    settings_deinit(&settings);
    return code;
}

/* Which cluster it is, who may ask it, and where this server is to be, if the file says so already.
 * `*has_line`: it does. `*has_others`: it lists another server. */
static enum error_code read_file(const struct mailraft_options *options, struct joining *joining,
                                 char listen[2 * ADDRESS_SIZE], bool *has_line, bool *has_others,
                                 struct error *error)
{
    struct settings settings;
    settings_init(&settings);
    enum error_code code =
        settings_load_all(&settings, options->config_file, options->config, error);
    if (code == ERROR_NONE) {
        const struct settings_values *values = &settings.values;
        const struct member *self = configuration_member(&values->configuration, options->id);
        *has_line = self != NULL;
        *has_others = values->configuration.count > (self != NULL ? 1U : 0U);
        if (self != NULL) {
            (void)snprintf(listen, 2 * ADDRESS_SIZE, "%s,%s", self->peer_address,
                           self->client_address);
            joining->listen = listen;
        }
        (void)snprintf(joining->cluster_id, sizeof(joining->cluster_id), "%s", values->cluster_id);
        code = take_access(values, joining, error);
    }
    settings_deinit(&settings);
    if (code == ERROR_NONE && !*has_line && options->config_file == NULL)
        return error_set(error, ERROR_CONFIG,
                         "without a configuration file, this server needs its own \"server\" "
                         "setting and its ID");
    if (code == ERROR_NONE && !*has_line && access(options->config_file, W_OK) != 0)
        code = error_set(error, ERROR_CONFIG,
                         "%s cannot be written: add \"server N HOST:PORT client=HOST:PORT\" to it "
                         "manually and pass --id N",
                         options->config_file);
    return code;
}

enum mailraft_result mailraft_join(const struct mailraft_options *options, const char *through,
                                   const char *listen, bool learner, uint32_t *id,
                                   struct mailraft_answer *told, struct mailraft_error *error)
{
    if (MISUSE_NULL(options, error) || MISUSE_NULL(through, error) || MISUSE_NULL(id, error))
        return MAILRAFT_MISUSE;
    char own_line[2 * ADDRESS_SIZE];
    struct joining joining = {
        .through = through, .listen = listen, .learner = learner, .id = options->id};
    joining.may_be_member = options->founding == MAILRAFT_AUTO;
    if (options->size >= offsetof(struct mailraft_options, replaces) + sizeof(options->replaces))
        joining.replaces = options->replaces;
    if (joining.replaces != SERVER_NONE && learner)
        return error_say(
            error, MAILRAFT_MISUSE,
            "a replacement takes over the role of server %u, and cannot join as a learner",
            joining.replaces);
    if (joining.replaces != SERVER_NONE && joining.replaces == joining.id)
        return error_say(error, MAILRAFT_MISUSE,
                         "server %u cannot replace itself: choose an unused ID, or start it empty "
                         "and run raftctl member readmit %u",
                         joining.id, joining.id);
    if (options->config_file == NULL && !config_has_key(options->config, "server"))
        return error_say(error, MAILRAFT_MISUSE, "options.config_file is missing");
    bool is_there =
        options->config_file == NULL || access(options->config_file, F_OK) == 0 || errno != ENOENT;
    bool has_line = false;
    bool has_others = false;
    struct error failure = {0};
    enum error_code code = ERROR_NONE;
    if (is_there)
        code = read_file(options, &joining, own_line, &has_line, &has_others, &failure);
    else
        code = read_overrides(options->config, &joining, &failure);
    if (code == ERROR_NONE && options->data != NULL)
        code = making_check_empty(options->data, &failure);
    if (code == ERROR_NONE)
        code = join_cluster(&joining, &failure);
    memory_free(joining.password);
    tls_destroy(joining.secure.tls);
    if (code == ERROR_NONE) {
        *id = joining.id;
        answer_say(told, "server %u is a member of cluster %s%s%s", joining.id, joining.cluster_id,
                   joining.warning[0] != '\0' ? "\n" : "", joining.warning);
    }
    if (code == ERROR_NONE && !is_there)
        code = join_write_config(&joining, options->config_file, &failure);
    else if (code == ERROR_NONE && options->config_file != NULL && !(has_line && has_others))
        code = join_add_lines(&joining, options->config_file, !has_line, !has_others, &failure);
    return error_give(error, code, &failure);
}
