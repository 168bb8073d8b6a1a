/* certificates.c - opens the certificates that the settings name, for a server or for a tool. See
 * settings.h. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "server/settings/settings.h"

enum { PATHS = 4 };

const char *settings_expand_id(struct buffer *path, const char *pattern, server_id id)
{
    static const char mark[] = "{id}";
    buffer_init(path);
    for (const char *at = strstr(pattern, mark); at != NULL; at = strstr(pattern, mark)) {
        buffer_append(path, pattern, (size_t)(at - pattern));
        buffer_append_format(path, "%u", id);
        pattern = at + sizeof(mark) - 1;
    }
    buffer_append(path, pattern, strlen(pattern) + 1);
    return (const char *)path->data;
}

static struct tls_files files_of(const struct settings_values *values, server_id id,
                                 struct buffer paths[PATHS])
{
    return (struct tls_files){
        .certificate = settings_expand_id(&paths[0], values->tls_cert_file, id),
        .key = settings_expand_id(&paths[1], values->tls_key_file, id),
        .authorities = settings_expand_id(&paths[2], values->tls_ca_cert_file, id),
        .client_authorities = settings_expand_id(&paths[3], values->tls_client_ca_cert_file, id)};
}

static void release(struct buffer paths[PATHS])
{
    for (u32 i = 0; i < PATHS; i++)
        buffer_deinit(&paths[i]);
}

enum error_code settings_tls(const struct settings_values *values, server_id id,
                             struct report *report, struct tls **tls, struct error *error)
{
    const struct member *self = configuration_member(&values->configuration, id);
    ASSERT(self != NULL);
    *tls = NULL;
    if (values->tls_cert_file[0] == '\0')
        return ERROR_NONE;
    char name[TLS_NAME_SIZE];
    (void)snprintf(name, sizeof(name), "server-%u.%s", id, values->cluster_id);
    struct buffer paths[PATHS];
    struct tls_files files = files_of(values, id, paths);
    files.own_name = name;
    files.client_address = self->client_address;
    files.peer_address = self->peer_address;
    files.roles = (values->clients.secure.mode != TLS_OFF ? TLS_ROLE_CLIENTS : 0U) |
                  (values->peers.tls_mode != TLS_OFF ? TLS_ROLE_PEERS : 0U);
    enum error_code code = tls_create(&files, report, tls, error);
    release(paths);
    return code;
}

enum error_code settings_tool_tls(const struct settings_values *values, struct tls_files files,
                                  server_id id, bool has_password, struct tool_tls *result,
                                  struct error *error)
{
    struct buffer paths[PATHS];
    const struct tls_files own =
        files_of(values, id != SERVER_NONE ? id : values->configuration.members[0].id, paths);
    tls_files_find(&files);
    bool offered = values->clients.secure.mode == TLS_OFFER;
    bool required = files.authorities != NULL || values->clients.secure.mode == TLS_REQUIRE ||
                    (offered ? has_password : files.server_name != NULL);
    if (files.authorities == NULL)
        files.authorities = own.authorities;
    if (files.certificate == NULL && id != SERVER_NONE && access(own.key, R_OK) == 0) {
        files.certificate = own.certificate;
        files.key = own.key;
    }
    *result = (struct tool_tls){.may_fall_back = !required, .server_name = files.server_name};
    enum error_code code = ERROR_NONE;
    struct error ignored;
    if (required)
        code = tls_create(&files, NULL, &result->tls, error);
    else if (files.authorities[0] != '\0')
        (void)!tls_create(&files, NULL, &result->tls, &ignored);
    bool possible = result->tls != NULL &&
                    (!values->clients.secure.asks_for_certificates || files.certificate != NULL);
    result->at_once = required || (offered && possible);
    release(paths);
    return code;
}
