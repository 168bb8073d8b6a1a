/* adopt_host.c - see adopt_host.h. */
#include "tools/raftctl/deploy/adopt_host.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/config_edit.h"
#include "common/text_file.h"
#include "server/settings/overrides.h"
#include "tools/raftctl/deploy/setting_lines.h"

#define ETC "/etc/mailraft/"

static const char *const directory_paths[][2] = {
    {"requirepass-file", "password"},
    {"http-token-file", "token"},
    {"tls-ca-cert-file", "ca.crt"},
    {"tls-cert-file", "server-{id}/etc/mailraft/tls/server.pem"},
    {"tls-key-file", "server-{id}/etc/mailraft/tls/server.pem"}};

/* Whether the text has a line that starts with the first `count` of these words. */
static bool contains(const struct buffer *text, const struct config_line *wanted, size_t count)
{
    for (struct setting setting = {0}; setting_next(text, &setting);) {
        size_t i = 0;
        while (i < count && i < setting.line.count &&
               strcmp(setting.line.words[i], wanted->words[i]) == 0)
            i++;
        if (i == count)
            return true;
    }
    return false;
}

static void end_line(struct buffer *text)
{
    if (text->size > 0 && text->data[text->size - 1] != '\n')
        buffer_append_string(text, "\n");
}

/* Appends the file that the host's setting names, unless that is `other`'s file. */
static enum error_code read_named(struct ssh_session *session, struct found *found, const char *key,
                                  enum found_part part, struct buffer *other, struct error *error)
{
    struct buffer path = {0};
    struct buffer content = {0};
    enum error_code code = ERROR_NONE;
    for (struct setting setting = {0}; setting_next(&found->parts[FOUND_CONFIG], &setting);) {
        if (!setting_is(&setting, key) || setting.line.words[1][0] == '\0')
            continue;
        struct remote_file file = {settings_expand_id(&path, setting.line.words[1], found->id),
                                   &content, false};
        if (strcmp(file.path, overrides_text(other)) != 0)
            code = ssh_read(session, &file, 1, error);
        buffer_clear(other);
        buffer_append_string(other, file.path);
    }
    buffer_append(&found->parts[part], content.data, content.size);
    buffer_deinit(&path);
    buffer_deinit(&content);
    return code;
}

static enum error_code read_secrets(struct ssh_session *session, struct found *found,
                                    struct error *error)
{
    static const struct {
        const char *key;
        enum found_part part;
    } named[] = {{"requirepass-file", FOUND_PASSWORD},
                 {"http-token-file", FOUND_TOKEN},
                 {"tls-ca-cert-file", FOUND_CA},
                 {"tls-cert-file", FOUND_CERTIFICATE},
                 {"tls-key-file", FOUND_CERTIFICATE}};
    struct buffer previous = {0};
    enum error_code code = ERROR_NONE;
    for (size_t i = 0; i < ARRAY_LENGTH(named) && code == ERROR_NONE; i++) {
        if (i == 0 || named[i].part != named[i - 1].part)
            buffer_clear(&previous);
        code = read_named(session, found, named[i].key, named[i].part, &previous, error);
        end_line(&found->parts[named[i].part]);
    }
    buffer_deinit(&previous);
    for (struct setting setting = {0}; setting_next(&found->parts[FOUND_CONFIG], &setting);) {
        if (setting_is(&setting, "requirepass") && setting.line.words[1][0] != '\0')
            buffer_append_format(&found->parts[FOUND_PASSWORD], "%s\n", setting.line.words[1]);
    }
    return code;
}

/* The records count only on a host that an install has written. */
static enum error_code read_config(struct ssh_session *session, struct found *found,
                                   struct error *error)
{
    struct buffer *parts = found->parts;
    struct remote_file own = {ETC "cluster.conf", &parts[FOUND_CONFIG], false};
    struct remote_file deployed[] = {{ETC "cluster.conf.deployed", &parts[FOUND_CONFIG], false},
                                     {ETC "deployment-id", &parts[FOUND_ID], false},
                                     {ETC "revisions", &parts[FOUND_REVISIONS], false},
                                     {ETC "revisions.balancer", &parts[FOUND_BALANCER], false},
                                     {ETC "revisions.archiver", &parts[FOUND_ARCHIVER], false},
                                     {ETC "revisions.prometheus", &parts[FOUND_PROMETHEUS], false}};
    if (ssh_read(session, deployed, ARRAY_LENGTH(deployed), error) != ERROR_NONE)
        return error->code;
    for (size_t i = 0; i < ARRAY_LENGTH(deployed) && !deployed[0].exists; i++)
        buffer_clear(deployed[i].content);
    if (!deployed[0].exists && ssh_read(session, &own, 1, error) != ERROR_NONE)
        return error->code;
    end_line(&parts[FOUND_CONFIG]);
    if (!deployed[0].exists && !own.exists)
        return error_set(error, ERROR_MISSING, "%s has no %s", found->host.text, own.path);
    return ERROR_NONE;
}

/* The rows of raftctl member list start with an ID, a role and two addresses. */
static void take_members(const struct buffer *list, struct buffer *to)
{
    for (struct setting row = {0}; setting_next(list, &row);) {
        char peer[CONFIG_LINE_SIZE / 16];
        char client[sizeof(peer)];
        char id[16];
        char line[CONFIG_LINE_SIZE];
        (void)snprintf(line, sizeof(line), "%.*s", (int)row.size, row.start);
        if (sscanf(line, " %15[0-9]%*[ ]%*s %255s %255s", id, peer, client) == 3)
            buffer_append_format(to, "server %s %s client=%s\n", id, peer, client);
    }
}

bool found_read(struct found *found, struct ssh_pool *pool)
{
    struct error *error = &found->failure;
    struct ssh_session *session = NULL;
    struct buffer output = {0};
    struct error ignored;
    const struct ssh_request status = {"status", "host", (const char *const[]){"", "", NULL},
                                       .output = &output};
    const struct ssh_request members = {"query", "host", (const char *const[]){"members", NULL},
                                        .output = &output};
    bool is_read = ssh_open(pool, &found->host, &session, error) == ERROR_NONE &&
                   read_config(session, found, error) == ERROR_NONE &&
                   read_secrets(session, found, error) == ERROR_NONE &&
                   ssh_call(session, &status, error) == ERROR_NONE;
    if (strstr(overrides_text(&output), "\nany_data=") != NULL)
        buffer_append_string(&found->parts[FOUND_DATA], "yes\n");
    const char *release = strstr(overrides_text(&output), "\nrelease=");
    if (release != NULL)
        (void)sscanf(release, "\nrelease=%63[^\n]", found->release);
    buffer_clear(&output);
    if (is_read && ssh_call(session, &members, &ignored) == ERROR_NONE)
        take_members(&output, &found->parts[FOUND_MEMBERS]);
    buffer_deinit(&output);
    return is_read;
}

void found_deinit(struct found *found)
{
    for (size_t i = 0; i < FOUND_PARTS; i++)
        buffer_deinit(&found->parts[i]);
}

void found_line(const struct found *found, enum found_part part, char line[CONFIG_LINE_SIZE])
{
    const struct buffer *text = &found->parts[part];
    const char *start = text->size > 0 ? (const char *)text->data : "";
    size_t skipped = text_file_bom_size(start, text->size);
    (void)snprintf(line, CONFIG_LINE_SIZE, "%.*s", (int)(text->size - skipped), start + skipped);
    line[strcspn(line, "\r\n")] = '\0';
}

/* Whether the setting only states an address that the host's bundle gives it anyway. */
static bool binds_by_default(const struct found *found, const struct setting *setting)
{
    char http[sizeof(found->host.bracketed) + 8];
    (void)snprintf(http, sizeof(http), "%s:8001", found->host.bracketed);
    if (found->host.kind == HOST_NAME || found->parts[FOUND_ID].size > 0)
        return false;
    if (setting_is(setting, "http-bind"))
        return strcmp(setting->line.words[1], http) == 0;
    return (setting_is(setting, "peer-bind") || setting_is(setting, "client-bind")) &&
           strcmp(setting->line.words[1], found->host.text) == 0;
}

void found_shared_config(const struct found *found, struct buffer *to)
{
    static const char own_part[] = "# For this host:";
    for (struct setting setting = {0}; setting_next(&found->parts[FOUND_CONFIG], &setting);) {
        if (found->parts[FOUND_ID].size > 0 && setting.size >= strlen(own_part) &&
            memcmp(setting.start, own_part, strlen(own_part)) == 0)
            break;
        if (!setting_is(&setting, "requirepass") && !binds_by_default(found, &setting))
            buffer_append(to, setting.start, setting.size);
    }
    for (size_t i = 0; i < ARRAY_LENGTH(directory_paths); i++) {
        if (!config_has_key(overrides_text(to), directory_paths[i][0]))
            buffer_append_format(to, "%s \"\"\n", directory_paths[i][0]);
        config_edit(to, directory_paths[i][0], directory_paths[i][1]);
    }
    for (struct setting member = {0}; setting_next(&found->parts[FOUND_MEMBERS], &member);) {
        if (setting_is(&member, "server") && !contains(to, &member.line, 2))
            buffer_append(to, member.start, member.size);
    }
}

void found_name_differences(const struct found *one, const struct found *other, struct buffer *to)
{
    struct buffer ones = {0};
    struct buffer others = {0};
    found_shared_config(one, &ones);
    found_shared_config(other, &others);
    for (struct setting setting = {0}; setting_next(&ones, &setting);) {
        char name[64];
        if (setting.line.count == 0 || setting_is(&setting, "server") ||
            contains(&others, &setting.line, setting.line.count))
            continue;
        (void)snprintf(name, sizeof(name), " %s", setting.line.words[0]);
        if (strstr(overrides_text(to), name) == NULL)
            buffer_append_string(to, name);
    }
    buffer_deinit(&ones);
    buffer_deinit(&others);
}
