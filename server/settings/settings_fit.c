/* settings_fit.c - the one validation of settings: for start-up, SIGHUP, CONFIG SET, CONFIG REWRITE
 * and the library. See settings.h. */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/text.h"
#include "server/settings/settings.h"

static enum error_code check_tls(const struct settings_values *values, struct error *error)
{
    bool has_certificate = values->tls_cert_file[0] != '\0';
    if (has_certificate != (values->tls_key_file[0] != '\0'))
        return error_set(error, ERROR_CONFIG,
                         "tls-cert-file and tls-key-file must be set together");
    if (values->clients.secure.mode != TLS_OFF && !has_certificate)
        return error_set(error, ERROR_CONFIG,
                         "client-tls needs a certificate: tls-cert-file and tls-key-file");
    if (values->peers.tls_mode != TLS_OFF &&
        (!has_certificate || values->tls_ca_cert_file[0] == '\0'))
        return error_set(error, ERROR_CONFIG,
                         "peer-tls needs tls-cert-file, tls-key-file and tls-ca-cert-file for "
                         "mutual authentication");
    if (values->clients.secure.asks_for_certificates && values->tls_ca_cert_file[0] == '\0' &&
        values->tls_client_ca_cert_file[0] == '\0')
        return error_set(error, ERROR_CONFIG,
                         "tls-auth-clients needs tls-ca-cert-file to verify client certificates");
    return ERROR_NONE;
}

static enum error_code check_exposure(const struct settings_values *values, struct error *error)
{
    if (values->exposed_address[0] == '\0' || values->is_insecure ||
        values->peers.secrets.count > 0 || values->peers.tls_mode == TLS_REQUIRE)
        return ERROR_NONE;
    return error_set(error, ERROR_CONFIG,
                     "other hosts can reach the peer port %s and could act as any server: set "
                     "cluster-secret, or peer-tls require; or insecure yes, on a trusted network",
                     values->exposed_address);
}

enum error_code settings_check_fit(const struct settings_values *values, struct error *error)
{
    if (values->server.heartbeat_ns * 2 > values->server.election_timeout_ns_min)
        return error_set(error, ERROR_CONFIG,
                         "heartbeat must be at most half of the shortest election-timeout, or "
                         "followers time out on a healthy leader");
    if (values->clients.input_bytes_max <
        values->clients.limits.value_bytes_max + values->clients.limits.key_bytes_max + KIB)
        return error_set(error, ERROR_CONFIG,
                         "client-input-bytes must hold max-value-bytes and max-key-bytes together "
                         "and 1KiB more, or the largest values could not be sent");
    if (values->clients.memory_bytes_max / 2 < values->clients.input_bytes_max ||
        values->clients.memory_bytes_max / 2 < values->clients.output_bytes_max)
        return error_set(error, ERROR_CONFIG,
                         "clients-memory-bytes must be at least twice client-input-bytes and twice "
                         "client-output-bytes, or one client could exhaust it");
    if (values->clients.keyspace_classes != 0 && values->watch_history_bytes == 0)
        return error_set(error, ERROR_CONFIG,
                         "notify-keyspace-events needs watch-history-bytes above 0");
    if (check_tls(values, error) != ERROR_NONE || check_exposure(values, error) != ERROR_NONE)
        return error->code;
    u64 record = values->clients.input_bytes_max + 64 * KIB;
    if (values->server.segment_bytes < record)
        return error_set(error, ERROR_CONFIG,
                         "segment-bytes must exceed client-input-bytes by 64KiB, or the largest "
                         "command would not fit into a log segment");
    if (values->server.message_bytes_max > values->clients.input_bytes_max)
        return error_set(error, ERROR_CONFIG,
                         "message-bytes must be at most client-input-bytes, or peers would refuse "
                         "the largest messages");
    if (values->peers.queue_bytes_max <
        values->server.window_bytes_max + values->server.message_bytes_max)
        return error_set(error, ERROR_CONFIG,
                         "peer-queue-bytes must be at least window-bytes and message-bytes "
                         "together, or messages that the window allows would be dropped");
    if (values->clients.mode == REDIS_MODE_STANDALONE && values->clients.redirect)
        return error_set(error, ERROR_CONFIG,
                         "redirect yes needs redis-mode cluster: standalone clients do not follow "
                         "-MOVED");
    if (!text_is_plain_word(values->sentinel_name))
        return error_set(error, ERROR_CONFIG, "sentinel-name " TEXT_PLAIN_WORD_RULE);
    for (const char *c = values->cluster_id; *c != '\0'; c++) {
        if (strchr("._-", *c) == NULL && !(*c >= '0' && *c <= '9') && !(*c >= 'a' && *c <= 'z') &&
            !(*c >= 'A' && *c <= 'Z'))
            return error_set(error, ERROR_CONFIG,
                             "cluster-id may have letters, digits, '.', '_' and '-' only");
    }
    return ERROR_NONE;
}

enum error_code settings_allow_exposure(void *context, const char *address, struct error *error)
{
    struct settings *settings = context;
    mutex_lock(&settings->lock);
    (void)snprintf(settings->values.exposed_address, ADDRESS_SIZE, "%s", address);
    enum error_code code = settings_check_fit(&settings->values, error);
    mutex_unlock(&settings->lock);
    return code;
}

void settings_warn_of_secrets(const struct settings_values *values, const char *path,
                              struct report *report)
{
    struct stat file;
    if (values->has_short_secret)
        REPORT(report, REPORT_WARN, "raftd",
               "cluster-secret is shorter than %d bytes and can be guessed from one handshake; "
               "generate one with openssl rand -hex 32",
               SECRET_SIZE_ADVISED);
    if (values->has_empty_secret)
        REPORT(report, REPORT_WARN, "raftd",
               "cluster-secret is empty, so peers need no secret; generate one with "
               "openssl rand -hex 32, or remove the line");
    if (values->peers.secrets.is_optional)
        REPORT(report, REPORT_WARN, "raftd",
               "cluster-secret also admits peers without a secret; remove the empty one once "
               "every server has the new one");
    const char *const paths[] = {values->file_has_secrets ? path : NULL, values->requirepass_file,
                                 values->cluster_secret_file, values->http_token_file,
                                 values->acl_file};
    for (size_t i = 0; i < ARRAY_LENGTH(paths); i++) {
        if (paths[i] != NULL && stat(paths[i], &file) == 0 && (file.st_mode & S_IROTH) != 0)
            REPORT(report, REPORT_WARN, "raftd",
                   "%s holds a secret or password and is world-readable; run chmod o-r on it",
                   paths[i]);
    }
}
