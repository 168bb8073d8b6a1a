/* bundles.c - see bundles.h. */
#include "tools/raftctl/deploy/bundles.h"

#include <openssl/sha.h>
#include <stdio.h>
#include <string.h>

#include "common/config_edit.h"
#include "server/settings/endpoints.h"
#include "server/settings/overrides.h"
#include "tools/raftctl/deploy/haproxy.h"

#define ETC             "etc/mailraft/"
#define SERVER_PEM      ETC "tls/server.pem"
#define PROMETHEUS      "etc/prometheus/mailraft/"
#define HAPROXY_DROP_IN "etc/systemd/system/haproxy.service.d/mailraft.conf"
#define ADOPTED_NAMES   "adopted-names"

static const u8 installer[] = {
#embed "install"
};
static const u8 scrape_config[] = {
#embed "prometheus.yml"
};
static const u8 server_rules[] = {
#embed "../../package/prometheus/mailraft.rules.yml"
};
static const u8 backup_rules[] = {
#embed "../../package/prometheus/mailraft-backup.rules.yml"
};

static const char *http_port(const struct deployment *deployment)
{
    const char *colon = strrchr(deployment->settings.values.http_bind, ':');
    return colon != NULL ? colon + 1 : "8001";
}

/* Comes last in a bundle, so that the installer can tell a complete one by the checksum of the
 * shared configuration. Returns the parameters. */
static struct buffer *add_installer(const struct deployment *deployment, const char *bundle,
                                    struct files *files)
{
    u8 digest[SHA256_DIGEST_LENGTH] = {0};
    (void)SHA256(deployment->config.data, deployment->config.size, digest);
    buffer_append(files_add(files, bundle, "install"), installer, sizeof(installer));
    struct buffer *text = files_add(files, bundle, "parameters");
    buffer_append_format(text, "bundle=%s\ndeployment=%s\nchecksum=", bundle, deployment->id);
    for (size_t i = 0; i < sizeof(digest); i++)
        buffer_append_format(text, "%02x", digest[i]);
    buffer_append_format(text, "\ncluster=%s\nholds_level=%s\n",
                         deployment->settings.values.cluster_id,
                         deployment->settings.values.server.holds_feature_level ? "yes" : "");
    return text;
}

/* What raftctl needs on a host. Returns the host's cluster.conf. */
static struct buffer *add_client_files(const struct deployment *deployment, const char *bundle,
                                       struct files *files)
{
    const struct buffer *trusted = &deployment->ca.certificates;
    buffer_append(files_add(files, bundle, ETC "tls/ca.crt"), trusted->data, trusted->size);
    buffer_append_format(files_add(files, bundle, ETC "password"), "%s\n", deployment->password);
    struct buffer *config = files_add(files, bundle, ETC "cluster.conf");
    buffer_append(config, deployment->config.data, deployment->config.size);
    config_edit(config, "tls-ca-cert-file", "/" ETC "tls/ca.crt");
    config_edit(config, "requirepass-file", "/" ETC "password");
    return config;
}

static void append_name(struct buffer *names, const struct host *host)
{
    char name[HOST_SIZE + sizeof(",DNS:,")];
    int size =
        snprintf(name, sizeof(name), ",%s:%s,", host->kind == HOST_NAME ? "DNS" : "IP", host->text);
    if (strstr(overrides_text(names), name) == NULL) /* balancers can share a name */
        buffer_append(names, name, (size_t)size - 1);
}

struct server_bundle {
    server_id id;
    char name[BUNDLE_NAME_SIZE];
    struct host peer;
    struct host client;
};

/* An adopted certificate stays until the server needs other names than it did then. `names` may be
 * NULL, for any. */
static bool was_adopted_for(const char *bundle, const char *names)
{
    char path[BUNDLE_NAME_SIZE + sizeof(ADOPTED_NAMES)];
    struct buffer stored = {0};
    struct error ignored;
    (void)snprintf(path, sizeof(path), "%.*s/" ADOPTED_NAMES, BUNDLE_NAME_SIZE - 1, bundle);
    bool same = config_read(path, &stored, &ignored) == ERROR_NONE &&
                (names == NULL || strcmp(overrides_text(&stored), names) == 0);
    buffer_deinit(&stored);
    return same;
}

static enum error_code add_certificate(struct deployment *deployment,
                                       const struct server_bundle *server, bool renew,
                                       struct files *files, struct error *error)
{
    char path[BUNDLE_NAME_SIZE + sizeof(SERVER_PEM)];
    struct buffer names = {0};
    enum error_code code = ERROR_NONE;
    buffer_append_format(&names, "DNS:server-%u.%s", server->id,
                         deployment->settings.values.cluster_id);
    append_name(&names, &server->client);
    for (u32 i = 0; i < deployment->roles.balancer_count; i++) {
        const struct hosts *balancer = &deployment->roles.balancers[i];
        for (u32 j = 0; j < balancer->count; j++)
            append_name(&names, &balancer->items[j]);
    }
    const char *text = overrides_text(&names);
    (void)snprintf(path, sizeof(path), "%.*s/" SERVER_PEM, BUNDLE_NAME_SIZE - 1, server->name);
    bool fits = ca_file_has_names(path, text);
    if (!fits && deployment->adopts_certificates) {
        buffer_append_string(files_add(files, server->name, ADOPTED_NAMES), text);
    } else if (renew || !(fits || was_adopted_for(server->name, text))) {
        if (was_adopted_for(server->name, NULL))
            (void)files_add(files, server->name, ADOPTED_NAMES);
        if (deployment->ca.key.size == 0 &&
            config_read("ca.key", &deployment->ca.key, error) != ERROR_NONE)
            code = error_add(error, "that needs the CA's key, which git does not hold: copy ca.key "
                                    "from a colleague (if it is lost, see "
                                    "runbooks.md#the-cas-key-is-lost)");
        if (code == ERROR_NONE)
            code = ca_issue(&deployment->ca, server->name, text,
                            files_add(files, server->name, SERVER_PEM), error);
    }
    buffer_deinit(&names);
    return code;
}

/* A host often resolves its own name to a loopback address, so a named one listens on all. */
static void add_server(const struct deployment *deployment, const struct server_bundle *server,
                       struct files *files)
{
    const struct settings_values *values = &deployment->settings.values;
    bool peer_is_bound = values->peer_bind[0] != '\0';
    bool client_is_bound = values->client_bind[0] != '\0';
    bool client_is_named = server->client.kind == HOST_NAME;
    buffer_append_format(files_add(files, server->name, ETC "token"), "%s\n", deployment->token);
    struct buffer *config = add_client_files(deployment, server->name, files);
    config_edit(config, "tls-cert-file", "/" SERVER_PEM);
    config_edit(config, "tls-key-file", "/" SERVER_PEM);
    config_edit(config, "http-token-file", "/" ETC "token");
    config_append_line(config, "# For this host:");
    if (!peer_is_bound && server->peer.kind == HOST_NAME)
        config_append_line(config, "peer-bind ::");
    if (!client_is_bound && client_is_named)
        config_append_line(config, "client-bind ::");
    if (values->http_bind[0] == '\0')
        buffer_append_format(config, "http-bind %s:%s\n",
                             client_is_bound || client_is_named ? "[::]" : server->client.bracketed,
                             http_port(deployment));

    struct buffer *parameters = add_installer(deployment, server->name, files);
    buffer_append_format(parameters, "host=%s\nhas_peer_bind=%s\n", server->peer.text,
                         peer_is_bound ? "yes" : "");
    buffer_append_format(parameters, "address=%s\nothers='",
                         peer_is_bound || server->peer.kind == HOST_NAME ? "" : server->peer.text);
    const char *separator = "";
    for (u32 i = 0; i < values->configuration.count; i++) {
        const struct member *other = &values->configuration.members[i];
        if (other->id != server->id) {
            buffer_append_format(parameters, "%s%s", separator, other->client_address);
            separator = ",";
        }
    }
    buffer_append_string(parameters, "'\n");
}

static void add_balancer(const struct deployment *deployment, u32 index,
                         const struct server_bundle *servers, struct files *files)
{
    const struct hosts *names = &deployment->roles.balancers[index];
    const struct host *own = &names->items[0];
    bool has_one_address = names->count == 1 && own->kind != HOST_NAME;
    const struct haproxy haproxy = {.values = &deployment->settings.values,
                                    .address = has_one_address ? own : NULL,
                                    .check_port = http_port(deployment),
                                    .token = deployment->token};
    char bundle[BUNDLE_NAME_SIZE];
    balancer_bundle(index, bundle);
    haproxy_write_config(&haproxy, files_add(files, bundle, "etc/haproxy/mailraft.cfg"));
    haproxy_write_drop_in(&haproxy, files_add(files, bundle, HAPROXY_DROP_IN));
    struct buffer *parameters = add_installer(deployment, bundle, files);
    buffer_append_format(parameters, "address=%s\nserver_names='",
                         has_one_address ? own->text : "");
    (void)haproxy_write_names(&haproxy, parameters);
    buffer_append_format(parameters, "'\ncheck_port=%s\nserver_hosts='", haproxy.check_port);
    for (u32 i = 0; i < haproxy.values->configuration.count; i++)
        buffer_append_format(parameters, " %s", servers[i].client.text);
    buffer_append_string(parameters, "'\n");
}

static void add_prometheus(const struct deployment *deployment, const struct server_bundle *servers,
                           struct files *files)
{
    const char *bundle = "prometheus";
    buffer_append(files_add(files, bundle, PROMETHEUS "prometheus.yml"), scrape_config,
                  sizeof(scrape_config));
    buffer_append(files_add(files, bundle, PROMETHEUS "mailraft.rules.yml"), server_rules,
                  sizeof(server_rules));
    buffer_append(files_add(files, bundle, PROMETHEUS "mailraft-backup.rules.yml"), backup_rules,
                  sizeof(backup_rules));
    buffer_append_format(files_add(files, bundle, PROMETHEUS "token"), "%s\n", deployment->token);
    buffer_append_format(files_add(files, bundle, PROMETHEUS "archiver.yml"),
                         "- targets: [\"%s:9100\"]\n", deployment->roles.archiver.bracketed);
    struct buffer *targets = files_add(files, bundle, PROMETHEUS "servers.yml");
    for (u32 i = 0; i < deployment->settings.values.configuration.count; i++)
        buffer_append_format(targets, "- targets: [\"%s:%s\"]\n", servers[i].client.bracketed,
                             http_port(deployment));
    targets = files_add(files, bundle, PROMETHEUS "balancers.yml");
    if (deployment->roles.balancer_count == 0)
        buffer_append_string(targets, "[]\n");
    for (u32 i = 0; i < deployment->roles.balancer_count; i++)
        buffer_append_format(targets, "- targets: [\"%s:" HAPROXY_METRICS_PORT "\"]\n",
                             deployment->roles.balancers[i].items[0].bracketed);
    (void)add_installer(deployment, bundle, files);
}

/* Rejects what a tool accepts, but every server would refuse. Each host gets a password file. */
static enum error_code check_settings(struct deployment *deployment, struct error *error)
{
    static const char *const exclusive[][2] = {{"cluster-secret", "cluster-secret-file"},
                                               {"user", "aclfile"}};
    struct settings_values values = deployment->settings.values; /* a shallow copy */
    const char *text = overrides_text(&deployment->config);
    char http[ADDRESS_SIZE];
    if (config_has_key(text, "requirepass"))
        return error_set(error, ERROR_CONFIG, "remove requirepass: the file \"password\" sets it");
    for (size_t i = 0; i < ARRAY_LENGTH(exclusive); i++) {
        if (config_has_key(text, exclusive[i][0]) && config_has_key(text, exclusive[i][1]))
            return error_set(error, ERROR_CONFIG, "%s and %s are both set; remove one",
                             exclusive[i][0], exclusive[i][1]);
    }
    (void)snprintf(http, sizeof(http), "[::]:%s", http_port(deployment));
    if (values.http_bind[0] == '\0')
        values.http_bind = http;
    return endpoints_check_all(&values, error);
}

enum error_code bundles_compose(struct deployment *deployment, bool renew, struct files *files,
                                struct error *error)
{
    const struct configuration *members = &deployment->settings.values.configuration;
    struct server_bundle servers[SERVERS_MAX] = {0};
    if (check_settings(deployment, error) != ERROR_NONE)
        return error_add(error, "cluster.conf");
    for (u32 i = 0; i < members->count; i++) {
        const struct member *member = &members->members[i];
        struct server_bundle *server = &servers[i];
        server->id = member->id;
        (void)snprintf(server->name, sizeof(server->name), SERVER_BUNDLE, member->id);
        if (host_of_address(member->peer_address, &server->peer, error) != ERROR_NONE ||
            host_of_address(member->client_address, &server->client, error) != ERROR_NONE)
            return error_add(error, "cluster.conf: the addresses of server %u", member->id);
        if (add_certificate(deployment, server, renew, files, error) != ERROR_NONE)
            return error_add(error, "issue a certificate for server %u", member->id);
        add_server(deployment, server, files);
    }
    for (u32 i = 0; i == 0 || i < deployment->roles.balancer_count; i++)
        add_balancer(deployment, i, servers, files);
    add_prometheus(deployment, servers, files);
    (void)add_client_files(deployment, "archiver", files);
    (void)add_installer(deployment, "archiver", files);
    return ERROR_NONE;
}
