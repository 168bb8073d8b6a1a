/* adopt_host.c - see adopt_host.h. */
#include "tools/raftctl/deploy/adopt_host.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/config_edit.h"
#include "common/text_file.h"
#include "server/settings/overrides.h"

EMBEDDED(reader, "raftctl_deploy_adopt_read");

static const char *const part_names[FOUND_PARTS] = {
    "config", "id",       "revisions", "balancer", "archiver",    "prometheus",
    "data",   "password", "token",     "ca",       "certificate", "members"};

static const char *const directory_paths[][2] = {
    {"requirepass-file", "password"},
    {"http-token-file", "token"},
    {"tls-ca-cert-file", "ca.crt"},
    {"tls-cert-file", "server-{id}/etc/mailraft/tls/server.pem"},
    {"tls-key-file", "server-{id}/etc/mailraft/tls/server.pem"}};

/* One line of a text, and its words. */
struct setting {
    const char *start;
    size_t size; /* with the line's end */
    char copy[CONFIG_LINE_SIZE];
    struct config_line line; /* no words: a comment or an empty line */
};

/* `setting` starts as all zeros. */
static bool next_setting(const struct buffer *text, struct setting *setting)
{
    if (text->size == 0)
        return false;
    const char *first = (const char *)text->data;
    const char *end = first + text->size;
    struct error ignored;
    setting->start = setting->start != NULL ? setting->start + setting->size
                                            : first + text_file_bom_size(first, text->size);
    const char *newline = memchr(setting->start, '\n', (size_t)(end - setting->start));
    setting->size = (size_t)((newline != NULL ? newline + 1 : end) - setting->start);
    (void)snprintf(setting->copy, sizeof(setting->copy), "%.*s", (int)setting->size,
                   setting->start);
    setting->copy[strcspn(setting->copy, "\r\n")] = '\0';
    if (config_split_line(setting->copy, &setting->line, &ignored) != ERROR_NONE)
        setting->line.count = 0;
    return setting->size > 0;
}

static bool has_key(const struct setting *setting, const char *key)
{
    return setting->line.count > 1 && strcasecmp(setting->line.words[0], key) == 0;
}

/* Whether the text has a line that starts with the first `count` of these words. */
static bool contains(const struct buffer *text, const struct config_line *wanted, size_t count)
{
    for (struct setting setting = {0}; next_setting(text, &setting);) {
        size_t i = 0;
        while (i < count && i < setting.line.count &&
               strcmp(setting.line.words[i], wanted->words[i]) == 0)
            i++;
        if (i == count)
            return true;
    }
    return false;
}

/* Skips whatever a login script has printed. */
static void take_parts(struct found *found, char *text, const char *end)
{
    while (text != NULL && text < end) {
        char *size_text = strsep(&text, "\n");
        const char *name = strsep(&size_text, " ");
        u64 size;
        for (size_t i = 0; i < FOUND_PARTS && text != NULL && size_text != NULL; i++) {
            if (strcmp(name, part_names[i]) == 0 && quantity_parse_u64(size_text, &size) &&
                size <= (u64)(end - text)) {
                buffer_append(&found->parts[i], text, size);
                text += size;
            }
        }
    }
}

bool found_read(struct found *found, const struct roles *roles)
{
    struct buffer script = {0};
    struct buffer output = {0};
    buffer_append_format(&script, "id=%u\n", found->id);
    APPEND_EMBEDDED(&script, reader);
    bool read = remote_run(roles, &found->host, overrides_text(&script),
                           &(struct run_io){.output = &output}, &found->failure) == ERROR_NONE;
    const char *end = overrides_text(&output) + output.size;
    if (read)
        take_parts(found, (char *)output.data, end);
    for (struct setting setting = {0}; next_setting(&found->parts[FOUND_CONFIG], &setting);) {
        if (has_key(&setting, "requirepass") && setting.line.words[1][0] != '\0')
            buffer_append_format(&found->parts[FOUND_PASSWORD], "%s\n", setting.line.words[1]);
    }
    buffer_deinit(&script);
    buffer_deinit(&output);
    return read;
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
    if (has_key(setting, "http-bind"))
        return strcmp(setting->line.words[1], http) == 0;
    return (has_key(setting, "peer-bind") || has_key(setting, "client-bind")) &&
           strcmp(setting->line.words[1], found->host.text) == 0;
}

void found_shared_config(const struct found *found, struct buffer *to)
{
    static const char own_part[] = "# For this host:";
    for (struct setting setting = {0}; next_setting(&found->parts[FOUND_CONFIG], &setting);) {
        if (found->parts[FOUND_ID].size > 0 && setting.size >= strlen(own_part) &&
            memcmp(setting.start, own_part, strlen(own_part)) == 0)
            break;
        if (!has_key(&setting, "requirepass") && !binds_by_default(found, &setting))
            buffer_append(to, setting.start, setting.size);
    }
    for (size_t i = 0; i < ARRAY_LENGTH(directory_paths); i++) {
        if (!config_has_key(overrides_text(to), directory_paths[i][0]))
            buffer_append_format(to, "%s \"\"\n", directory_paths[i][0]);
        config_edit(to, directory_paths[i][0], directory_paths[i][1]);
    }
    for (struct setting member = {0}; next_setting(&found->parts[FOUND_MEMBERS], &member);) {
        if (has_key(&member, "server") && !contains(to, &member.line, 2))
            buffer_append(to, member.start, member.size);
    }
}

void found_name_differences(const struct found *one, const struct found *other, struct buffer *to)
{
    struct buffer ones = {0};
    struct buffer others = {0};
    found_shared_config(one, &ones);
    found_shared_config(other, &others);
    for (struct setting setting = {0}; next_setting(&ones, &setting);) {
        char name[64];
        if (setting.line.count == 0 || has_key(&setting, "server") ||
            contains(&others, &setting.line, setting.line.count))
            continue;
        (void)snprintf(name, sizeof(name), " %s", setting.line.words[0]);
        if (strstr(overrides_text(to), name) == NULL)
            buffer_append_string(to, name);
    }
    buffer_deinit(&ones);
    buffer_deinit(&others);
}
