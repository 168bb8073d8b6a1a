/* settings_tls.c - what the settings say of TLS, and what has to fit together there; see
 * settings.h. */
#include "server/settings/settings.h"

#include <stdio.h>
#include <string.h>

enum error_code settings_check_tls(const struct settings_values *values, struct error *error)
{
    bool has_certificate = values->tls_cert_file[0] != '\0';
    if (has_certificate != (values->tls_key_file[0] != '\0'))
        return error_set(error, ERROR_CONFIG,
                         "tls-cert-file and tls-key-file belong together: one of them is missing");
    if (values->client_tls != TLS_OFF && !has_certificate)
        return error_set(error, ERROR_CONFIG,
                         "client-tls needs a certificate: tls-cert-file and tls-key-file");
    if (values->peer_tls != TLS_OFF && (!has_certificate || values->tls_ca_cert_file[0] == '\0'))
        return error_set(error, ERROR_CONFIG,
                         "peer-tls needs tls-cert-file, tls-key-file and tls-ca-cert-file: servers "
                         "show each other certificates");
    if (values->tls_auth_clients && values->tls_ca_cert_file[0] == '\0')
        return error_set(error, ERROR_CONFIG,
                         "tls-auth-clients needs tls-ca-cert-file: who signs their certificates");
    return ERROR_NONE;
}

/* One cluster.conf may serve all servers: "{id}" in a path is the own number. */
static void fill_in(struct buffer *path, const char *pattern, server_id id)
{
    static const char mark[] = "{id}";
    buffer_init(path);
    for (const char *at; (at = strstr(pattern, mark)) != NULL; pattern = at + sizeof(mark) - 1) {
        buffer_append(path, pattern, (size_t)(at - pattern));
        buffer_append_format(path, "%u", id);
    }
    buffer_append(path, pattern, strlen(pattern) + 1);
}

enum error_code settings_tls(const struct settings_values *values, server_id id,
                             struct report *report, struct tls **tls, struct error *error)
{
    struct buffer certificate;
    struct buffer key;
    struct buffer authorities;
    char name[TLS_NAME_SIZE];
    *tls = NULL;
    if (values->tls_cert_file[0] == '\0')
        return ERROR_NONE;
    fill_in(&certificate, values->tls_cert_file, id);
    fill_in(&key, values->tls_key_file, id);
    fill_in(&authorities, values->tls_ca_cert_file, id);
    (void)snprintf(name, sizeof(name), "server-%u.%s", id, values->cluster_id);
    const struct tls_files files = {(const char *)certificate.data, (const char *)key.data,
                                    (const char *)authorities.data, name};
    enum error_code code = tls_create(&files, report, tls, error);
    buffer_deinit(&certificate);
    buffer_deinit(&key);
    buffer_deinit(&authorities);
    return code;
}
