/* secret_lines.c - see secret_lines.h. */
#include "tools/raftctl/deploy/secret_lines.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "common/text_file.h"
#include "server/settings/overrides.h"
#include "server/settings/settings.h"

#define MARKER "# End of " SECRET_LINES_FILE "\n"
#define BLANKS " \t\r\n"

/* Copies the line at `*at`, and advances past it. Returns its size with the line ending, or 0. */
static size_t next_line(const struct buffer *text, size_t *at, char line[CONFIG_LINE_SIZE])
{
    if (*at == text->size)
        return 0;
    const u8 *start = text->data + *at;
    const u8 *end = memchr(start, '\n', text->size - *at);
    size_t size = end != NULL ? (size_t)(end + 1 - start) : text->size - *at;
    (void)snprintf(line, CONFIG_LINE_SIZE, "%.*s", (int)size, (const char *)start);
    *at += size;
    return size;
}

/* The setting that the line names, even as a comment, if that can hold a secret. Otherwise NULL. */
static const struct config_key *secret_key(const char *line, const char **value)
{
    char name[64];
    line += strspn(line, "#" BLANKS);
    *value = line + strcspn(line, "=" BLANKS);
    (void)snprintf(name, sizeof(name), "%.*s", (int)(*value - line), line);
    const struct config_key *key = config_find(settings_table(), name);
    return key != NULL && ((key->flags & CONFIG_SECRET) != 0 || strcmp(key->name, "user") == 0)
               ? key
               : NULL;
}

/* In a user's rules, these characters begin a password or its hash, or an escape that may. */
static bool has_secret(const char *line)
{
    const char *value;
    const struct config_key *key = secret_key(line, &value);
    return key != NULL && ((key->flags & CONFIG_SECRET) != 0 || strpbrk(value, "><#!\\") != NULL);
}

static void end_line(struct buffer *text)
{
    if (text->size > 0 && text->data[text->size - 1] != '\n')
        buffer_append_string(text, "\n");
}

/* raftctl reads only cluster.conf when it is run in the directory, so other settings stay there. */
static enum error_code check_keys(const struct buffer *secrets, struct error *error)
{
    char line[CONFIG_LINE_SIZE];
    const char *value;
    size_t at = 0;
    for (u32 number = 1; next_line(secrets, &at, line) > 0; number++) {
        char first = line[strspn(line, BLANKS)];
        if (strcmp(line, MARKER) == 0 ||
            (first != '\0' && first != '#' && secret_key(line, &value) == NULL))
            return error_set(error, ERROR_CONFIG,
                             SECRET_LINES_FILE ":%u: expected user or cluster-secret. Other lines "
                                               "belong in cluster.conf",
                             number);
    }
    return ERROR_NONE;
}

enum error_code secret_lines_read(struct buffer *secrets, struct error *error)
{
    if (access(SECRET_LINES_FILE, F_OK) != 0)
        return ERROR_NONE;
    if (config_read(SECRET_LINES_FILE, secrets, error) != ERROR_NONE)
        return error->code;
    buffer_drop_front(secrets, text_file_bom_size(overrides_text(secrets), secrets->size));
    end_line(secrets);
    struct settings parsed;
    settings_init(&parsed);
    enum error_code code = config_parse_more(settings_table(), &parsed.values, SECRET_LINES_FILE,
                                             overrides_text(secrets), secrets->size, error);
    settings_deinit(&parsed);
    return code == ERROR_NONE ? check_keys(secrets, error) : code;
}

void secret_lines_join(const struct buffer *secrets, struct buffer *config)
{
    struct buffer joined = {0};
    if (secrets->size == 0)
        return;
    buffer_append(&joined, secrets->data, secrets->size);
    buffer_append_string(&joined, MARKER);
    buffer_append(&joined, config->data, config->size);
    buffer_deinit(config);
    *config = joined;
}

void secret_lines_split(struct buffer *config, struct buffer *secrets)
{
    char line[CONFIG_LINE_SIZE];
    for (size_t at = 0, size; (size = next_line(config, &at, line)) > 0;) {
        if (strcmp(line, MARKER) == 0) {
            buffer_append(secrets, config->data, at - size);
            buffer_drop_front(config, at);
            return;
        }
    }
}

bool secret_lines_exist(const struct buffer *config)
{
    char line[CONFIG_LINE_SIZE];
    for (size_t at = 0; next_line(config, &at, line) > 0;) {
        if (has_secret(line))
            return true;
    }
    return false;
}

static bool has_line(const struct buffer *text, const char *wanted)
{
    char line[CONFIG_LINE_SIZE];
    for (size_t at = 0; next_line(text, &at, line) > 0;) {
        if (strcmp(line, wanted) == 0)
            return true;
    }
    return false;
}

void secret_lines_move(struct buffer *config, struct buffer *secrets)
{
    char line[CONFIG_LINE_SIZE];
    struct buffer rest = {0};
    end_line(config);
    for (size_t at = 0, size; (size = next_line(config, &at, line)) > 0;) {
        if (!has_secret(line))
            buffer_append(&rest, config->data + at - size, size);
        else if (!has_line(secrets, line)) /* an interrupted run may have copied it */
            buffer_append(secrets, config->data + at - size, size);
    }
    buffer_deinit(config);
    *config = rest;
}
