/* locate.c - see locate.h. */
#include "tools/raftctl/locate.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/caller.h"
#include "common/memory.h"
#include "common/text_file.h"
#include "server/settings/overrides.h"
#include "tools/lib/explain/info.h"

#define PROBE_TIMEOUT_NS (2 * NS_PER_S)

/* The example file has the same name and first address as a raftd without arguments, so the number
 * of members is compared too. */
static bool is_packaged_cluster(const char *info)
{
    struct target server = {0};
    struct settings packaged;
    struct error ignored;
    char name[WORD_SIZE];
    target_take_info(&server, info);
    info_value(&server, "raft_cluster_id", name);
    u64 members = info_number(&server, "raft_members");
    settings_init(&packaged);
    packaged.is_tool = true;
    bool is_same = settings_load(&packaged, PACKAGED_CONFIG, &ignored) == ERROR_NONE &&
                   strcmp(name, packaged.values.cluster_id) == 0 &&
                   (members == 0 || members == packaged.values.configuration.count);
    settings_deinit(&packaged);
    memory_free(server.info);
    return is_same;
}

/* Sends no password: any local user could be listening there. */
static bool has_standalone_server(void)
{
    static const char *const words[] = {"INFO", "raft"};
    struct caller *caller = NULL;
    struct answer *reply = NULL;
    struct error ignored;
    if (caller_begin(STANDALONE_CLIENT_ADDRESS, PROBE_TIMEOUT_NS, &caller, &ignored) != ERROR_NONE)
        return false;
    bool found = caller_ask(caller, 2, words, &reply, &ignored) == ERROR_NONE &&
                 reply->kind == VALUE_BYTES && strstr(reply->text, "raft_cluster_id:") != NULL &&
                 !is_packaged_cluster(reply->text);
    answer_free(reply);
    caller_end(caller);
    return found;
}

bool locate_packaged_config(void)
{
    return access(PACKAGED_CONFIG, R_OK) == 0 && !has_standalone_server();
}

void locate_explain_failure(struct error *error)
{
    if (access(PACKAGED_CONFIG, R_OK) != 0 && errno == EACCES)
        (void)error_add(error, "cannot read " PACKAGED_CONFIG " (run as root, or join its group)");
}

/* "{id}" stands for the first server, as in settings_tool_tls. */
static bool exists(const struct settings_values *values, const char *pattern)
{
    struct buffer path;
    bool found =
        access(settings_expand_id(&path, pattern, values->configuration.members[0].id), F_OK) == 0;
    buffer_deinit(&path);
    return found;
}

static bool find_next_to(const struct settings_values *values, const char *config, const char *name,
                         char path[PATH_MAX])
{
    const char *slash = strrchr(config, '/');
    if (slash == NULL || name[0] == '\0' || name[0] == '/' || exists(values, name))
        return false;
    int size = snprintf(path, PATH_MAX, "%.*s/%s", (int)(slash - config), config, name);
    return size < PATH_MAX && exists(values, path);
}

void locate_named_files(struct settings_values *values, const char *config)
{
    char path[PATH_MAX];
    char password[CONFIG_LINE_SIZE];
    struct error ignored; /* the connection reports what is missing, if it needs it */
    if (find_next_to(values, config, values->tls_ca_cert_file, path))
        (void)!config_set(settings_table(), values, "tls-ca-cert-file", path, false, &ignored);
    if (find_next_to(values, config, values->requirepass_file, path) &&
        text_file_first_line(path, password, sizeof(password), &ignored) == ERROR_NONE)
        (void)!config_set(settings_table(), values, "requirepass", password, false, &ignored);
}
