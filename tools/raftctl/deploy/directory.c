/* directory.c - see directory.h. */
#include "tools/raftctl/deploy/directory.h"

#include <ctype.h>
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
#include "tools/raftctl/deploy/secret_lines.h"
#include "tools/raftctl/deploy/sharing.h"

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

static enum error_code read_id(struct deployment *to, struct error *error)
{
    if (text_file_first_line("state/id", to->id, sizeof(to->id), error) != ERROR_NONE)
        return error_add(error, "not a directory of raftctl deploy create");
    if (to->id[0] == '\0' || to->id[strspn(to->id, "0123456789abcdef")] != '\0') /* for shells */
        return error_set(error, ERROR_CONFIG,
                         "state/id is corrupt: copy /etc/mailraft/deployment-id from a server");
    return ERROR_NONE;
}

/* With a second line, it is unknown which one is the secret and which a comment. */
static enum error_code read_secret(const char *path, char secret[CONFIG_LINE_SIZE],
                                   struct error *error)
{
    struct buffer text = {0};
    enum error_code code = text_file_secret(path, secret, CONFIG_LINE_SIZE, error);
    if (code == ERROR_NONE)
        code = config_read(path, &text, error);
    bool is_first = true;
    for (size_t i = 0; i < text.size && code == ERROR_NONE; i++) {
        is_first &= text.data[i] != '\r' && text.data[i] != '\n';
        if (!is_first && !isspace(text.data[i]))
            code = error_set(error, ERROR_CONFIG,
                             "%s has more than one line. Keep only the secret in it, without "
                             "comments, and decrypt the file if it is encrypted",
                             path);
    }
    buffer_deinit(&text);
    if (code == ERROR_NONE && text_file_trimmed_size(secret) == 0)
        code = error_set(error, ERROR_CONFIG, "%s is empty", path);
    return code;
}

static enum error_code list_nodes(struct deployment *deployment, struct error *error)
{
    return inventory_list(&deployment->settings.values.configuration, &deployment->roles,
                          deployment->nodes, &deployment->node_count, error);
}

static enum error_code parse_config(struct deployment *deployment, struct error *error)
{
    settings_deinit(&deployment->settings);
    settings_init(&deployment->settings);
    deployment->settings.is_tool = true;
    return settings_load_all(&deployment->settings, NULL, overrides_text(&deployment->config),
                             error);
}

/* Each file is first parsed alone, so that an error names its line. */
static enum error_code load_config(struct deployment *to, struct error *error)
{
    struct buffer secrets = {0};
    if (settings_load(&to->settings, "cluster.conf", error) != ERROR_NONE ||
        config_read("cluster.conf", &to->config, error) != ERROR_NONE)
        return error->code;
    buffer_drop_front(&to->config,
                      text_file_bom_size(overrides_text(&to->config), to->config.size));
    enum error_code code = secret_lines_read(&secrets, error);
    secret_lines_join(&secrets, &to->config);
    if (code == ERROR_NONE && secrets.size > 0 && parse_config(to, error) != ERROR_NONE)
        code = error_add(error, "cluster.conf contradicts " SECRET_LINES_FILE);
    buffer_deinit(&secrets);
    return code;
}

enum error_code directory_load(struct deployment *to, struct error *error)
{
    if (read_id(to, error) != ERROR_NONE || sharing_check_index(error) != ERROR_NONE ||
        sharing_check_secrets(error) != ERROR_NONE || load_config(to, error) != ERROR_NONE ||
        config_read("ca.crt", &to->ca.certificates, error) != ERROR_NONE ||
        read_secret("password", to->password, error) != ERROR_NONE ||
        read_secret("token", to->token, error) != ERROR_NONE ||
        roles_load(&to->roles, error) != ERROR_NONE)
        return error->code;
    if (strstr(overrides_text(&to->ca.certificates), "PRIVATE KEY") != NULL)
        return error_set(error, ERROR_CONFIG,
                         "ca.crt goes to every host: remove the private key from it");
    return ERROR_NONE;
}

/* Fills the two files. Outside git, cluster.conf keeps its secrets, because scripts may edit them
 * there. */
static void divide_config(struct deployment *deployment, struct buffer *config,
                          struct buffer *secrets)
{
    secret_lines_split(&deployment->config, secrets);
    if (deployment->is_fetched_for_git) {
        secret_lines_move(&deployment->config, secrets);
    } else if (secret_lines_exist(&deployment->config) && sharing_uses_git()) {
        secret_lines_move(&deployment->config, secrets);
        printf("This directory is in git, so the lines with secrets move from cluster.conf to "
               "%s. If you have committed them, change those secrets.\n",
               SECRET_LINES_FILE);
    }
    buffer_append(config, deployment->config.data, deployment->config.size);
    secret_lines_join(secrets, &deployment->config);
}

static enum error_code derive(struct deployment *deployment, const struct roles *given, bool renew,
                              struct files *files, struct error *error)
{
    struct buffer *history = revisions_begin(files);
    roles_override(&deployment->roles, given);
    roles_save(&deployment->roles, files);
    if (parse_config(deployment, error) != ERROR_NONE ||
        bundles_compose(deployment, renew, files, error) != ERROR_NONE ||
        list_nodes(deployment, error) != ERROR_NONE)
        return error->code;
    return revisions_finish(deployment, history, files, error);
}

enum error_code directory_compose(struct deployment *deployment, const struct roles *given,
                                  bool renew, struct files *files, struct error *error)
{
    struct buffer config = {0};
    struct buffer secrets = {0};
    files_normalise_text(&deployment->config);
    files_normalise_text(&deployment->ca.certificates);
    divide_config(deployment, &config, &secrets);
    sharing_begin(secret_lines_exist(&config), files);
    enum error_code code = derive(deployment, given, renew, files, error);
    if (code == ERROR_NONE) {
        if (secrets.size > 0)
            buffer_append(files_add(files, ".", SECRET_LINES_FILE), secrets.data, secrets.size);
        sharing_finish(deployment, files);
        buffer_append(files_add(files, ".", "cluster.conf"), config.data, config.size);
    }
    buffer_deinit(&secrets);
    buffer_deinit(&config);
    return code;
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
