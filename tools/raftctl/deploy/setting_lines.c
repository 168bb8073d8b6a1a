/* setting_lines.c - see setting_lines.h. */
#include "tools/raftctl/deploy/setting_lines.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#include "common/config_edit.h"
#include "common/text_file.h"
#include "server/settings/overrides.h"
#include "server/settings/settings.h"

bool setting_next(const struct buffer *text, struct setting *setting)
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
    size_t size = u64_min(setting->size, sizeof(setting->copy) - 1);
    memcpy(setting->copy, setting->start, size);
    setting->copy[size] = '\0';
    setting->copy[strcspn(setting->copy, "\r\n")] = '\0';
    if (config_split_line(setting->copy, &setting->line, &ignored) != ERROR_NONE)
        setting->line.count = 0;
    return setting->size > 0;
}

bool setting_is(const struct setting *setting, const char *key)
{
    return setting->line.count > 1 && strcasecmp(setting->line.words[0], key) == 0;
}

static void append_words(const struct config_line *line, size_t first, size_t end,
                         struct buffer *to)
{
    for (size_t i = first; i < end; i++) {
        const char *word = line->words[i];
        bool is_plain = word[0] != '\0' && word[0] != '#' && word[0] != '=';
        for (const char *at = word; *at != '\0'; at++)
            is_plain &= isgraph((u8)*at) && strchr("\"'\\", *at) == NULL;
        buffer_append_string(to, i > first ? " " : "");
        if (is_plain)
            buffer_append_string(to, word);
        else
            config_quote(to, word);
    }
}

void settings_normalise(const struct buffer *text, const char *key, struct buffer *to)
{
    for (struct setting setting = {0}; setting_next(text, &setting);) {
        if (setting.line.count == 0 || (key != NULL && !setting_is(&setting, key)))
            continue;
        for (char *at = setting.line.words[0]; *at != '\0'; at++)
            *at = (char)tolower((u8)*at);
        append_words(&setting.line, 0, setting.line.count, to);
        buffer_append_string(to, "\n");
    }
    (void)overrides_text(to);
}

static bool has_line(const struct buffer *lines, const char *line, size_t size)
{
    const char *first = text_of(lines);
    const char *end = first + lines->size;
    for (const char *at = first; (at = memmem(at, (size_t)(end - at), line, size)) != NULL; at++) {
        if (at == first || at[-1] == '\n')
            return true;
    }
    return false;
}

void lines_add_once(struct buffer *lines, const char *line, size_t size)
{
    if (!has_line(lines, line, size))
        buffer_append(lines, line, size);
    (void)overrides_text(lines);
}

void settings_subtract(const struct buffer *text, const struct buffer *other, const char *key,
                       struct buffer *to)
{
    struct buffer ones = {0};
    struct buffer others = {0};
    settings_normalise(text, key, &ones);
    settings_normalise(other, key, &others);
    size_t size = 0;
    for (const char *line = text_of(&ones); *line != '\0'; line += size) {
        size = strcspn(line, "\n") + 1;
        if (!has_line(&others, line, size))
            lines_add_once(to, line, size);
    }
    buffer_deinit(&ones);
    buffer_deinit(&others);
}

/* Returns whether `lines` has the key. */
static bool append_values(const struct buffer *lines, const char *key, struct buffer *to)
{
    bool is_user = strcmp(key, "user") == 0;
    bool found = false;
    for (struct setting setting = {0}; setting_next(lines, &setting);) {
        if (!setting_is(&setting, key))
            continue;
        buffer_append_string(to, found ? ", " : "");
        append_words(&setting.line, 1, is_user ? 2 : setting.line.count, to);
        buffer_append_string(to, is_user ? " (hidden)" : "");
        found = true;
    }
    return found;
}

/* An unknown key may be another release's secret. */
static void append_side(const struct buffer *lines, const char *name, struct buffer *to)
{
    const struct config_key *key = config_find(settings_table(), name);
    size_t start = to->size;
    if (!append_values(lines, name, to)) {
        bool has_default = key != NULL && key->fallback != NULL && key->fallback[0] != '\0' &&
                           (key->flags & CONFIG_REPEATED) == 0;
        buffer_append_format(to, has_default ? "%s (default)" : "%s",
                             has_default ? key->fallback : "none");
    } else if (key == NULL || (key->flags & CONFIG_SECRET) != 0) {
        to->size = start;
        buffer_append_string(to, "(hidden)");
    }
}

void settings_describe_changes(const struct buffer *old, const struct buffer *new,
                               struct buffer *to)
{
    struct buffer sides[2] = {0};
    struct buffer line = {0};
    if (buffers_equal(old, new))
        return;
    settings_subtract(old, new, NULL, &sides[0]);
    settings_subtract(new, old, NULL, &sides[1]);
    for (size_t i = 0; i < ARRAY_LENGTH(sides); i++) {
        for (struct setting setting = {0}; setting_next(&sides[i], &setting);) {
            if (setting.line.count == 0)
                continue;
            const char *key = setting.line.words[0];
            buffer_clear(&line);
            buffer_append_format(&line, "%s: ", key);
            append_side(&sides[0], key, &line);
            buffer_append_string(&line, " -> ");
            append_side(&sides[1], key, &line);
            buffer_append_string(&line, "\n");
            lines_add_once(to, (const char *)line.data, line.size);
        }
    }
    buffer_deinit(&sides[0]);
    buffer_deinit(&sides[1]);
    buffer_deinit(&line);
}
