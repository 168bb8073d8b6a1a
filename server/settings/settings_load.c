/* settings_load.c - combines the file, overrides and secret files into checked settings. */
#include <string.h>

#include "common/address.h"
#include "common/text_file.h"
#include "server/clients/access/acl_file.h"
#include "server/clients/access/written_users.h"
#include "server/settings/settings.h"

/* While the settings are read: none of them has named a mode. */
static const enum redis_mode MODE_NOT_GIVEN = REDIS_MODE_CLUSTER + 1;

static enum error_code parse_file(struct settings_values *values, const char *path,
                                  const char *given, struct error *error)
{
    struct buffer text;
    buffer_init(&text);
    bool may_be_partial = config_has_key(given, "server") || config_has_key(given, "cluster-id");
    enum error_code code = config_read(path, &text, error);
    if (code == ERROR_NONE)
        code = (may_be_partial ? config_parse_more : config_parse)(
            settings_table(), values, path, (const char *)text.data, text.size, error);
    buffer_deinit(&text);
    values->file_has_secrets =
        values->peers.secrets.count > 0 || values->requirepass[0] != '\0' || values->users != NULL;
    for (u32 p = 0; p < values->configuration.count; p++)
        values->replaceable[p] = values->configuration.members[p].id;
    return code;
}

/* Sets `key` from the file that "KEY-file" names, if any. */
static enum error_code read_secret(struct settings_values *values, const char *key,
                                   const char *path, bool is_set, struct error *error)
{
    const struct config_key *found = config_find(settings_table(), key);
    char secret[CONFIG_LINE_SIZE];
    struct config_line line = {.file = path, .number = 1};
    if (path[0] == '\0')
        return ERROR_NONE;
    if (is_set)
        return error_set(error, ERROR_CONFIG, "%s and %s-file are both set; remove one", key, key);
    /* A line of words has the syntax of cluster.conf, with its quotes and comments. */
    enum error_code code = found->type == CONFIG_LINE
                               ? text_file_first_line(path, secret, sizeof(secret), error)
                               : text_file_secret(path, secret, sizeof(secret), error);
    if (code == ERROR_NONE && secret[0] == '\0')
        code = error_set(error, ERROR_CONFIG, "the first line of %s is empty", path);
    if (code == ERROR_NONE && found->type != CONFIG_LINE) {
        code = config_set(settings_table(), values, key, secret, false, error);
    } else if (code == ERROR_NONE) {
        code = config_split_words(secret, line.words + 1, CONFIG_WORDS_MAX - 1, &line.count, error);
        line.count++;
        if (code == ERROR_NONE)
            code = found->syntax->parse((u8 *)values + found->offset, &line, error);
    }
    if (code == ERROR_NONE)
        return code;
    error->code = ERROR_CONFIG;
    return error_add(error, "%s-file", key);
}

struct password settings_password(const struct settings_values *values)
{
    return access_password_of(values->requirepass, values->requirepass_file[0] != '\0');
}

static enum error_code read_acl_file(struct settings_values *values, struct error *error)
{
    if (values->acl_file[0] == '\0')
        return ERROR_NONE;
    if (values->users != NULL)
        return error_set(error, ERROR_CONFIG,
                         "aclfile and user lines are both set; move the lines into the aclfile");
    enum error_code code = acl_file_read(values->acl_file, &values->users, error);
    const struct password password = settings_password(values);
    if (code == ERROR_NONE)
        written_users_add_default(&values->users, &password);
    return code;
}

static enum error_code complete(struct settings *settings, struct error *error)
{
    struct settings_values *values = &settings->values;
    if (values->configuration.count == 0)
        return error_set(error, ERROR_CONFIG, "required setting \"server\" is missing");
    enum error_code code = read_secret(values, "requirepass", values->requirepass_file,
                                       values->requirepass[0] != '\0', error);
    if (settings->is_tool) /* its user may have a password of their own */
        return error_forgive(error, code, ERROR_CONFIG);
    if (code == ERROR_NONE)
        code = read_secret(values, "cluster-secret", values->cluster_secret_file,
                           values->peers.secrets.count > 0, error);
    if (code == ERROR_NONE)
        code = read_acl_file(values, error);
    settings->written = values->configuration;
    for (u32 p = 0; code == ERROR_NONE && p < values->configuration.count; p++) {
        struct member *member = &values->configuration.members[p];
        code = address_replace_wildcards(member->peer_address, member->client_address, ADDRESS_SIZE,
                                         error);
    }
    return code;
}

enum error_code settings_load_all(struct settings *settings, const char *path, const char *given,
                                  struct error *error)
{
    struct settings_values *values = &settings->values;
    struct size_defaults *defaults = &values->size_defaults;
    u64 default_memory = values->clients.memory_bytes_max;
    u64 default_output = values->clients.output_bytes_max;
    values->clients.output_bytes_max = 0;
    values->clients.memory_bytes_max = 0;
    values->clients.input_bytes_max = 0;
    values->clients.limits.value_bytes_max = 0;
    values->clients.mode = MODE_NOT_GIVEN;
    enum error_code code = path != NULL ? parse_file(values, path, given, error) : ERROR_NONE;
    if (code == ERROR_NONE && given != NULL)
        code = config_parse_more(settings_table(), values, "config", given, strlen(given), error);
    defaults->memory_bytes = values->clients.memory_bytes_max == 0 ? default_memory : 0;
    defaults->output_bytes = values->clients.output_bytes_max == 0 ? default_output : 0;
    defaults->for_input = values->clients.input_bytes_max == 0;
    defaults->for_value = values->clients.limits.value_bytes_max == 0;
    size_defaults_apply(values);
    if (values->clients.mode == MODE_NOT_GIVEN) /* only cluster clients follow redirects */
        values->clients.mode =
            values->clients.redirect ? REDIS_MODE_CLUSTER : REDIS_MODE_STANDALONE;
    if (code != ERROR_NONE)
        return code;
    code = complete(settings, error);
    if (code == ERROR_NONE)
        code = settings_check_fit(values, error);
    return code == ERROR_NONE ? code : error_add(error, "%s", path != NULL ? path : "config");
}

enum error_code settings_load_client(struct settings *settings, const char *given,
                                     struct error *error)
{
    struct settings_values *values = &settings->values;
    if (given != NULL && config_parse_more(settings_table(), values, "config", given, strlen(given),
                                           error) != ERROR_NONE)
        return error->code;
    values->configuration = (struct configuration){0};
    enum error_code code = read_secret(values, "requirepass", values->requirepass_file,
                                       values->requirepass[0] != '\0', error);
    return settings->is_tool ? error_forgive(error, code, ERROR_CONFIG) : code;
}

enum error_code settings_load(struct settings *settings, const char *path, struct error *error)
{
    return settings_load_all(settings, path, NULL, error);
}
