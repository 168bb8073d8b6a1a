/* adopt.c - see adopt.h. */
#include "tools/raftctl/deploy/adopt.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/memory.h"
#include "server/settings/overrides.h"
#include "tools/raftctl/deploy/adopt_host.h"
#include "tools/raftctl/deploy/login.h"
#include "tools/raftctl/deploy/setting_lines.h"

enum { FOUND_MAX = 3 * SERVERS_MAX + 1 };

struct adoption {
    const struct deploy_options *options;
    struct deployment *deployment;
    struct found found[FOUND_MAX];
    u32 count;
    struct ssh_pool *pool;
    const struct found *best; /* has the newest files */
    struct buffer notes;      /* printed at the end */
};

static bool was_read(const struct found *found)
{
    return found != NULL && found->failure.code == ERROR_NONE;
}

static bool is_deployed(const struct found *found)
{
    return found->parts[FOUND_ID].size > 0;
}

static struct found *find_server(struct adoption *adoption, server_id id)
{
    for (u32 i = 0; i < adoption->count; i++) {
        if (adoption->found[i].id == id)
            return &adoption->found[i];
    }
    return NULL;
}

static struct found *read_host(struct adoption *adoption, const struct host *host, server_id id)
{
    ASSERT(adoption->count < FOUND_MAX);
    struct found *found = &adoption->found[adoption->count++];
    *found = (struct found){.host = *host, .id = id};
    (void)found_read(found, adoption->pool);
    return found;
}

/* ---- reading the hosts ---- */

static enum error_code take_config(struct adoption *adoption, const struct found *found,
                                   struct error *error)
{
    struct deployment *deployment = adoption->deployment;
    adoption->best = found;
    buffer_clear(&deployment->config);
    found_shared_config(found, &deployment->config);
    settings_deinit(&deployment->settings);
    settings_init(&deployment->settings);
    deployment->settings.is_tool = true;
    if (settings_load_all(&deployment->settings, NULL, overrides_text(&deployment->config),
                          error) != ERROR_NONE)
        return error_add(error, "the configuration of %s", found->host.text);
    return ERROR_NONE;
}

/* A host that the user named may be the archiver's, which lacks a server's files. */
static bool is_better(const struct found *found, const struct found *best)
{
    if (best->id == SERVER_NONE || is_deployed(found) != is_deployed(best))
        return best->id == SERVER_NONE || is_deployed(found);
    return found->parts[FOUND_REVISIONS].size > best->parts[FOUND_REVISIONS].size;
}

static bool holds_server(const struct found *found)
{
    return was_read(found) && (is_deployed(found) || found->parts[FOUND_DATA].size > 0);
}

static enum error_code read_first(struct adoption *adoption, struct error *error)
{
    const struct hosts *named = &adoption->options->servers;
    for (u32 i = 0; i < named->count; i++) {
        const struct found *found = read_host(adoption, &named->items[i], SERVER_NONE);
        if (holds_server(found))
            return take_config(adoption, found, error);
    }
    *error = adoption->found[0].failure;
    if (error->code == ERROR_NONE)
        (void)error_set(error, ERROR_MISSING, "%s has no data in /var/lib/mailraft",
                        named->items[0].text);
    return error_add(error, "name a reachable host of one of the cluster's servers");
}

/* Reads the servers of the best configuration so far. A better one may name further servers. */
static enum error_code read_servers(struct adoption *adoption, struct error *error)
{
    const struct configuration *members = &adoption->deployment->settings.values.configuration;
    for (u32 i = 0; i < members->count && adoption->count < FOUND_MAX - 1;) {
        const struct member *member = &members->members[i++];
        struct host host;
        if (find_server(adoption, member->id) != NULL)
            continue;
        if (host_of_address(member->peer_address, &host, error) != ERROR_NONE)
            return error_add(error, "the address of server %u", member->id);
        struct found *found = read_host(adoption, &host, member->id);
        if (was_read(found) && !holds_server(found))
            (void)error_set(&found->failure, ERROR_MISSING, "%s has no data", host.text);
        if (!was_read(found))
            continue;
        if (is_deployed(found) && is_deployed(adoption->best) &&
            !buffers_equal(&found->parts[FOUND_ID], &adoption->best->parts[FOUND_ID]))
            return error_set(error, ERROR_MISMATCH,
                             "%s and %s belong to different deployments. Correct the server lines",
                             host.text, adoption->best->host.text);
        if (!is_better(found, adoption->best))
            continue;
        if (take_config(adoption, found, error) != ERROR_NONE)
            return error->code;
        i = 0;
    }
    if (adoption->best->id != SERVER_NONE)
        return ERROR_NONE;
    *error = adoption->found[adoption->count - 1].failure;
    return error_add(error, "no server can be read at the address in its server line");
}

static enum error_code check_releases(const struct adoption *adoption, struct error *error)
{
    for (const struct found *found = adoption->found; found < adoption->found + adoption->count;
         found++) {
        if (found->release[0] != '\0' && package_is_too_old(found->release))
            return error_set(error, ERROR_MISMATCH, "%s has release %s, " PACKAGE_TOO_OLD,
                             found->host.text, found->release);
    }
    return ERROR_NONE;
}

/* One cluster.conf is to replace all, so settings that were made by hand must not get lost. */
static enum error_code compare_servers(struct adoption *adoption, struct error *error)
{
    const struct configuration *members = &adoption->deployment->settings.values.configuration;
    const struct found *best = adoption->best;
    for (u32 i = 0; i < members->count; i++) {
        const struct found *found = find_server(adoption, members->members[i].id);
        struct buffer keys = {0};
        if (!was_read(found)) {
            buffer_append_format(&adoption->notes,
                                 "Not recovered: the certificate of server %u (%s). If that host "
                                 "returns, adopt again; otherwise replace the server.\n",
                                 members->members[i].id, found != NULL ? found->failure.text : "");
            continue;
        }
        found_name_differences(found, best, &keys);
        found_name_differences(best, found, &keys);
        if (keys.size > 0 && !is_deployed(best))
            (void)error_set(error, ERROR_CONFIG,
                            "these settings differ between %s and %s:%s. Make them equal, and "
                            "repeat this command. A host can keep a value of its own as a variable "
                            "of its unit, such as MAILRAFT_HTTP_BIND",
                            best->host.text, found->host.text, overrides_text(&keys));
        else if (keys.size > 0)
            buffer_append_format(
                &adoption->notes,
                "Warning: %s has other values than %s, whose files were taken:%s\n",
                found->host.text, best->host.text, overrides_text(&keys));
        buffer_deinit(&keys);
    }
    return error->code;
}

/* ---- the secrets ---- */

static enum error_code random_secret(char *text, size_t byte_count, struct error *error)
{
    return ca_random_hex(text, byte_count)
               ? ERROR_NONE
               : error_set(error, ERROR_SYSTEM, "OpenSSL has no source of random numbers");
}

static enum error_code take_tls(struct adoption *adoption, struct files *files, struct error *error)
{
    struct deployment *deployment = adoption->deployment;
    const struct buffer *ca = &adoption->best->parts[FOUND_CA];
    if (adoption->best->parts[FOUND_CERTIFICATE].size == 0 && ca->size == 0) {
        char subject[sizeof(deployment->id) + 16];
        (void)snprintf(subject, sizeof(subject), "mailraft CA %s", deployment->id);
        if (ca_generate(&deployment->ca, subject, error) != ERROR_NONE)
            return error->code;
        buffer_append(files_add(files, ".", "ca.key"), deployment->ca.key.data,
                      deployment->ca.key.size);
        buffer_append_string(
            &adoption->notes,
            "New: a CA and certificates. They stay unused until you turn TLS on.\n");
    } else if (ca->size == 0 || memmem(ca->data, ca->size, "PRIVATE KEY", 11) != NULL) {
        return error_set(error, ERROR_CONFIG,
                         "%s needs a tls-ca-cert-file with only the CA's certificates",
                         adoption->best->host.text);
    } else {
        buffer_append(&deployment->ca.certificates, ca->data, ca->size);
        deployment->adopts_certificates = true;
        buffer_append_string(
            &adoption->notes,
            "Not recovered: the CA's key, which no host has. Only new certificates "
            "need it. If you have it, copy it to ca.key; otherwise see "
            "runbooks.md#the-cas-key-is-lost\n");
    }
    buffer_append(files_add(files, ".", "ca.crt"), deployment->ca.certificates.data,
                  deployment->ca.certificates.size);
    return ERROR_NONE;
}

enum verdict { PASSWORD_WORKS, PASSWORD_FAILS, PASSWORD_UNCHECKED };

static enum verdict try_password(struct adoption *adoption, const char *password,
                                 struct error *cause)
{
    const struct settings_values *values = &adoption->deployment->settings.values;
    for (u32 i = 0; i < values->configuration.count; i++) {
        const struct member *member = &values->configuration.members[i];
        struct login login = {.values = values,
                              .address = member->client_address,
                              .user = "default",
                              .password = password};
        if (!was_read(find_server(adoption, member->id)))
            continue;
        if (login_ask(&login, (const char *const[]){"PING", NULL}, NULL, cause) == ERROR_NONE)
            return PASSWORD_WORKS;
        if (login.denied)
            return PASSWORD_FAILS;
    }
    return PASSWORD_UNCHECKED;
}

/* The hosts' files may be outdated, because ACL SETUSER does not change them. */
static enum error_code choose_password(struct adoption *adoption, struct error *error)
{
    char *password = adoption->deployment->password;
    struct credentials given;
    struct error cause = {0};
    enum verdict verdict = PASSWORD_FAILS;
    if (credentials_find(&given, NULL, error) != ERROR_NONE ||
        random_secret(password, 24, error) != ERROR_NONE)
        return error->code;
    if (try_password(adoption, password, &cause) == PASSWORD_WORKS)
        return error_set(error, ERROR_CONFIG,
                         "the user default has no password, and a deployment needs one. Set it "
                         "first, as in security.md#passwords");
    /* First the best host's, then the others', and last the environment's. */
    for (u32 i = 0; i <= adoption->count + 1 && verdict == PASSWORD_FAILS; i++) {
        const struct found *found = i == 0 ? adoption->best : &adoption->found[i - 1];
        if (i <= adoption->count)
            found_line(found, FOUND_PASSWORD, password);
        else
            (void)snprintf(password, CONFIG_LINE_SIZE, "%s", given.are_given ? given.password : "");
        if (password[0] != '\0')
            verdict = try_password(adoption, password, &cause);
    }
    if (verdict == PASSWORD_FAILS)
        return error_set(error, ERROR_CONFIG,
                         "no working password of the user default was found on the hosts. Give it "
                         "in REDISCLI_AUTH, or see security.md#lost-administrator-password");
    if (verdict == PASSWORD_UNCHECKED)
        buffer_append_format(
            &adoption->notes,
            "Warning: the password is unchecked, because no server answered (%s)\n", cause.text);
    return ERROR_NONE;
}

static enum error_code take_secrets(struct adoption *adoption, struct files *files,
                                    struct error *error)
{
    struct deployment *deployment = adoption->deployment;
    struct files trusted = {0};
    char id[CONFIG_LINE_SIZE];
    found_line(adoption->best, FOUND_ID, id);
    found_line(adoption->best, FOUND_TOKEN, deployment->token);
    if (strlen(id) >= sizeof(deployment->id) || id[strspn(id, "0123456789abcdef")] != '\0')
        return error_set(error, ERROR_CONFIG, "/etc/mailraft/deployment-id on %s is corrupt",
                         adoption->best->host.text);
    memcpy(deployment->id, id, sizeof(deployment->id));
    if (deployment->token[0] == '\0')
        buffer_append_string(&adoption->notes, "New: a token, which /metrics will require.\n");
    if ((id[0] == '\0' && random_secret(deployment->id, 8, error) != ERROR_NONE) ||
        (deployment->token[0] == '\0' && random_secret(deployment->token, 24, error) != ERROR_NONE))
        return error->code;
    enum error_code code = take_tls(adoption, &trusted, error);
    if (code == ERROR_NONE) /* the login needs ca.crt */
        code = files_write(&trusted, error);
    files_deinit(&trusted);
    if (code != ERROR_NONE || choose_password(adoption, error) != ERROR_NONE)
        return error->code;
    buffer_append_format(files_add(files, ".", "password"), "%s\n", deployment->password);
    buffer_append_format(files_add(files, ".", "token"), "%s\n", deployment->token);
    buffer_append_format(files_add(files, "state", "id"), "%s\n", deployment->id);
    return ERROR_NONE;
}

/* ---- the other hosts ---- */

static void add_part(struct files *files, const char *directory, const char *name,
                     const struct buffer *part)
{
    if (part->size > 0)
        buffer_append(files_add(files, directory, name), part->data, part->size);
}

/* A host that was set up by hand has no record of the roles. */
static void add_roles(const struct found *best, struct files *files)
{
    const struct buffer *balancers = &best->parts[FOUND_BALANCER];
    buffer_append(files_add(files, "state", "balancer"), balancers->data, balancers->size);
    add_part(files, "state", "prometheus", &best->parts[FOUND_PROMETHEUS]);
    add_part(files, "state", "archiver", &best->parts[FOUND_ARCHIVER]);
    if (best->parts[FOUND_ARCHIVER].size == 0)
        buffer_append_string(files_add(files, "state", "archiver"), "localhost\n");
}

/* Writes what directory_compose reads. A bundle's file "adopted" is the cluster.conf that its
 * install may replace. */
static enum error_code write_sources(struct adoption *adoption, struct error *error)
{
    struct deployment *deployment = adoption->deployment;
    const struct configuration *members = &deployment->settings.values.configuration;
    struct files files = {0};
    enum error_code code = take_secrets(adoption, &files, error);
    add_roles(adoption->best, &files);
    add_part(&files, "state", "revisions", &adoption->best->parts[FOUND_REVISIONS]);
    for (u32 i = 0; i < members->count; i++) {
        const struct found *found = find_server(adoption, members->members[i].id);
        char bundle[BUNDLE_NAME_SIZE];
        (void)snprintf(bundle, sizeof(bundle), SERVER_BUNDLE, members->members[i].id);
        if (was_read(found))
            add_part(&files, bundle, "etc/mailraft/tls/server.pem",
                     &found->parts[FOUND_CERTIFICATE]);
        if (was_read(found) && !is_deployed(found))
            add_part(&files, bundle, "adopted", &found->parts[FOUND_CONFIG]);
    }
    if (code == ERROR_NONE)
        code = files_write(&files, error);
    files_deinit(&files);
    return code == ERROR_NONE ? roles_load(&deployment->roles, error) : code;
}

static enum error_code write_bundles(struct adoption *adoption, struct error *error)
{
    struct deployment *deployment = adoption->deployment;
    struct files files = {0};
    enum error_code code =
        directory_compose(deployment, &adoption->options->roles, false, &files, error);
    for (u32 i = 0; code == ERROR_NONE && i < deployment->node_count; i++) {
        const struct node *node = &deployment->nodes[i];
        if (node->role != NODE_ARCHIVER || is_deployed(adoption->best))
            continue;
        const struct found *found = read_host(adoption, &node->host, SERVER_NONE);
        add_part(&files, node->bundle, "adopted", &found->parts[FOUND_CONFIG]);
    }
    if (code == ERROR_NONE)
        code = directory_write(deployment, false, &files, error);
    files_deinit(&files);
    return code;
}

static void print_result(struct adoption *adoption)
{
    const struct deployment *deployment = adoption->deployment;
    const struct settings_values *values = &deployment->settings.values;
    const char *const own_files[] = {values->acl_file, values->cluster_secret_file,
                                     values->tls_client_ca_cert_file};
    printf("Adopted cluster %s, with the settings of %s. No host has changed.\n",
           values->cluster_id, adoption->best->host.text);
    for (u32 i = 0; i < deployment->node_count; i++)
        printf("  %s: %s\n", deployment->nodes[i].bundle, deployment->nodes[i].host.text);
    printf("%s", overrides_text(&adoption->notes));
    for (size_t i = 0; i < ARRAY_LENGTH(own_files); i++) {
        if (own_files[i][0] != '\0')
            printf("Not copied: %s. Put it on any new host yourself.\n", own_files[i]);
    }
    if (deployment->roles.prometheus.text[0] == '\0')
        printf("Not recovered: the hosts of Prometheus and the archiver. If you have them, give "
               "--prometheus HOST and perhaps --archiver HOST to the next command.\n");
    if (!is_deployed(adoption->best))
        printf("The first apply restarts the servers one at a time. They will listen as the end of "
               "server-N/etc/mailraft/cluster.conf says, also for HTTP: check that first.\n");
    printf("Next: raftctl deploy apply %s --dry-run\n", adoption->options->directory);
}

enum error_code adopt_run(const struct deploy_options *options, struct deployment *deployment,
                          struct error *error)
{
    struct error ignored;
    if (files_remove(".", error) != ERROR_NONE)
        return error->code;
    if (mkdir(ADOPT_MARKER, 0700) != 0)
        return error_set_errno(error, ERROR_IO, errno, "write " ADOPT_MARKER);
    struct adoption *adoption = memory_alloc_zero(1, sizeof(*adoption));
    adoption->options = options;
    adoption->deployment = deployment;
    adoption->pool = ssh_pool_create(options->roles.ssh);
    bool done = read_first(adoption, error) == ERROR_NONE &&
                read_servers(adoption, error) == ERROR_NONE &&
                check_releases(adoption, error) == ERROR_NONE &&
                compare_servers(adoption, error) == ERROR_NONE &&
                write_sources(adoption, error) == ERROR_NONE &&
                write_bundles(adoption, error) == ERROR_NONE &&
                files_remove(ADOPT_MARKER, error) == ERROR_NONE;
    if (done)
        print_result(adoption);
    else
        (void)!files_remove(".", &ignored);
    for (u32 i = 0; i < adoption->count; i++)
        found_deinit(&adoption->found[i]);
    ssh_pool_destroy(adoption->pool);
    buffer_deinit(&adoption->notes);
    memory_free(adoption);
    return done ? ERROR_NONE : error->code;
}
