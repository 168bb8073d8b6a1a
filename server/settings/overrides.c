/* overrides.c - see overrides.h. */
#include "server/settings/overrides.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/config_edit.h"
#include "common/redis_hints.h"
#include "server/settings/settings.h"

#define PREFIX "MAILRAFT_"

enum { VARIABLE_SIZE = 96 };

const char *overrides_text(struct buffer *lines)
{
    *buffer_reserve(lines, 1) = '\0';
    return (const char *)lines->data;
}

static void format_lines(const struct config_key *key, const char *value, struct buffer *to)
{
    bool is_list = strcmp(key->name, "server") == 0 || strcmp(key->name, "dial") == 0 ||
                   strcmp(key->name, "announce") == 0;
    const char *separators = is_list ? ",\n" : "\n";
    if (key->type == CONFIG_LINE && (key->flags & CONFIG_REPEATED) == 0)
        value += strspn(value, " \t\r\n"); /* a blank value is empty, not absent */
    if (key->type != CONFIG_LINE || value[0] == '\0') {
        buffer_append_format(to, "%s ", key->name);
        config_quote(to, value);
        buffer_append_string(to, "\n");
        return;
    }
    for (const char *at = value; *at != '\0'; at += strspn(at, separators)) {
        size_t size = strcspn(at, separators);
        if (strspn(at, " \t\r") < size)
            buffer_append_format(to, "%s %.*s\n", key->name, (int)size, at);
        at += size;
    }
}

static void remove_line(struct buffer *lines, const char *key)
{
    (void)overrides_text(lines);
    for (char *line = (char *)lines->data; *line != '\0'; line += strcspn(line, "\n") + 1) {
        if (strncmp(line, key, strlen(key)) == 0 && line[strlen(key)] == ' ')
            line[0] = '#';
    }
}

enum error_code overrides_add(struct buffer *lines, const struct config_key *key, const char *value,
                              const char *source, struct error *error)
{
    struct settings scratch;
    if ((key->flags & CONFIG_REPEATED) == 0)
        remove_line(lines, key->name);
    size_t start = lines->size;
    format_lines(key, value, lines);
    settings_init(&scratch);
    enum error_code code =
        config_parse_more(settings_table(), &scratch.values, source, overrides_text(lines) + start,
                          lines->size - start, error);
    settings_deinit(&scratch);
    return code;
}

static void variable_of(const struct config_key *key, char name[VARIABLE_SIZE])
{
    (void)snprintf(name, VARIABLE_SIZE, PREFIX "%s%s", key->name,
                   (key->flags & CONFIG_REPEATED) != 0 ? "S" : "");
    for (char *at = name; *at != '\0'; at++)
        *at = (char)(*at == '-' ? '_' : toupper((u8)*at));
}

/* For a Service named mailraft-admin, Kubernetes sets MAILRAFT_ADMIN_PORT=tcp://HOST:PORT,
 * MAILRAFT_ADMIN_PORT_80_TCP and others like it, and MAILRAFT_ADMIN_SERVICE_HOST and _PORT. */
static bool describes_service(const char *name)
{
    static const char *const schemes[] = {"tcp://", "udp://", "sctp://"};
    const char *value = getenv(name);
    for (const char *at = name; value != NULL && (at = strstr(at, "_PORT")) != NULL; at++) {
        const char *rest = at + strlen("_PORT");
        if (rest[0] == '_' && isdigit((u8)rest[1]))
            return true;
        for (size_t i = 0; rest[0] == '\0' && i < ARRAY_LENGTH(schemes); i++) {
            if (strncmp(value, schemes[i], strlen(schemes[i])) == 0)
                return true;
        }
    }
    return strstr(name, "_SERVICE_HOST") != NULL || strstr(name, "_SERVICE_PORT") != NULL;
}

enum error_code overrides_add_environment(struct buffer *lines, struct error *error)
{
    const struct config_table *table = settings_table();
    enum error_code code = ERROR_NONE;
    for (size_t i = 0; i < table->count && code == ERROR_NONE; i++) {
        const struct config_key *key = &table->keys[i];
        char name[VARIABLE_SIZE];
        variable_of(key, name);
        const char *value = getenv(name);
        if (value != NULL && value[0] != '\0' && !describes_service(name) &&
            !config_has_key(overrides_text(lines), key->name))
            code = overrides_add(lines, key, value, name, error);
    }
    return code;
}

void overrides_warn_of_typos(const char *program)
{
    for (char **entry = environ; *entry != NULL; entry++) {
        char name[VARIABLE_SIZE];
        char meant[VARIABLE_SIZE];
        (void)snprintf(name, sizeof(name), "%.*s", (int)strcspn(*entry, "="), *entry);
        if (strncmp(name, PREFIX, strlen(PREFIX)) != 0 || strcmp(name, PREFIX "USER") == 0 ||
            describes_service(name))
            continue;
        (void)snprintf(meant, sizeof(meant), "%s", name + strlen(PREFIX));
        for (char *at = meant; (at = strchr(at, '_')) != NULL; at++)
            *at = '-';
        const struct config_key *key = config_nearest(settings_table(), meant);
        const char *advice = redis_hint_for_setting(meant);
        if (key == NULL && advice != NULL)
            (void)fprintf(stderr, "%s: ignoring %s; %s\n", program, name, advice);
        if (key == NULL)
            continue;
        variable_of(key, meant);
        if (strcmp(name, meant) != 0)
            (void)fprintf(stderr, "%s: ignoring %s; did you mean %s?\n", program, name, meant);
    }
}
