/* directory.c - see directory.h. */
#include "tools/raftctl/deploy/directory.h"

#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/memory.h"
#include "common/text_file.h"
#include "server/settings/overrides.h"
#include "tools/raftctl/deploy/bundles.h"
#include "tools/raftctl/deploy/revisions.h"

struct deployment *deployment_create(void)
{
    struct deployment *deployment = memory_alloc_zero(1, sizeof(*deployment));
    settings_init(&deployment->settings);
    deployment->settings.is_tool = true;
    return deployment;
}

void deployment_destroy(struct deployment *deployment)
{
    settings_deinit(&deployment->settings);
    buffer_deinit(&deployment->config);
    buffer_deinit(&deployment->ca.certificates);
    buffer_deinit(&deployment->ca.key);
    memory_free(deployment);
}

static enum error_code read_line(const char *path, char *line, size_t size, struct error *error)
{
    if (text_file_first_line(path, line, size, error) != ERROR_NONE)
        return error->code;
    return line[0] != '\0' ? ERROR_NONE : error_set(error, ERROR_CONFIG, "%s is empty", path);
}

static enum error_code list_nodes(struct deployment *deployment, struct error *error)
{
    return inventory_list(&deployment->settings.values.configuration, &deployment->roles,
                          deployment->nodes, &deployment->node_count, error);
}

enum error_code directory_load(struct deployment *to, struct error *error)
{
    if (read_line("state/id", to->id, sizeof(to->id), error) != ERROR_NONE)
        return error_add(error, "not a directory of raftctl deploy create");
    if (to->id[strspn(to->id, "0123456789abcdef")] != '\0') /* the hosts' shells read it */
        return error_set(error, ERROR_CONFIG,
                         "state/id is corrupt: copy /etc/mailraft/deployment-id from a server");
    if (settings_load(&to->settings, "cluster.conf", error) != ERROR_NONE ||
        config_read("cluster.conf", &to->config, error) != ERROR_NONE ||
        config_read("ca.crt", &to->ca.certificates, error) != ERROR_NONE ||
        read_line("password", to->password, sizeof(to->password), error) != ERROR_NONE ||
        read_line("token", to->token, sizeof(to->token), error) != ERROR_NONE ||
        roles_load(&to->roles, error) != ERROR_NONE)
        return error->code;
    if (strstr(overrides_text(&to->ca.certificates), "PRIVATE KEY") != NULL)
        return error_set(error, ERROR_CONFIG,
                         "ca.crt goes to every host: remove the private key from it");
    buffer_drop_front(&to->config,
                      text_file_bom_size(overrides_text(&to->config), to->config.size));
    return ERROR_NONE;
}

enum error_code directory_compose(struct deployment *deployment, const struct roles *given,
                                  bool renew, struct files *files, struct error *error)
{
    struct buffer *history = revisions_begin(files);
    roles_override(&deployment->roles, given);
    roles_save(&deployment->roles, files);
    settings_deinit(&deployment->settings);
    settings_init(&deployment->settings);
    deployment->settings.is_tool = true;
    const char *text = overrides_text(&deployment->config);
    if (settings_load_all(&deployment->settings, NULL, text, error) != ERROR_NONE ||
        bundles_compose(deployment, renew, files, error) != ERROR_NONE ||
        list_nodes(deployment, error) != ERROR_NONE ||
        revisions_finish(deployment, history, files, error) != ERROR_NONE)
        return error->code;
    buffer_append(files_add(files, ".", "cluster.conf"), deployment->config.data,
                  deployment->config.size);
    return ERROR_NONE;
}

/* Removes the bundles of former members, and for a renewal every permission to create the cluster.
 * An added server keeps its first start, which can only join. */
static enum error_code prune(const struct configuration *members, bool renew, struct error *error)
{
    glob_t found = {0};
    enum error_code code = ERROR_NONE;
    (void)glob("server-*", 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc && code == ERROR_NONE; i++) {
        char path[PATH_MAX];
        const char *bundle = found.gl_pathv[i];
        u64 id;
        if (!quantity_parse_u64(bundle + strlen("server-"), &id) || id > UINT32_MAX)
            continue;
        (void)snprintf(path, sizeof(path), "%s/join", bundle);
        bool joins = access(path, F_OK) == 0;
        (void)snprintf(path, sizeof(path), "%s/first-start", bundle);
        if (configuration_member(members, (server_id)id) == NULL)
            code = files_remove(bundle, error);
        else if (renew && !joins)
            code = files_remove(path, error);
    }
    globfree(&found);
    return code;
}

enum error_code directory_write(const struct deployment *deployment, bool renew,
                                const struct files *files, struct error *error)
{
    if (prune(&deployment->settings.values.configuration, renew, error) != ERROR_NONE)
        return error->code;
    return files_write(files, error);
}

enum error_code directory_update(struct deployment *deployment, const struct roles *given,
                                 struct error *error)
{
    struct files files = {0};
    enum error_code code = directory_compose(deployment, given, false, &files, error);
    if (code == ERROR_NONE)
        code = directory_write(deployment, false, &files, error);
    files_deinit(&files);
    return code;
}
