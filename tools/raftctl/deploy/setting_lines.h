/* setting_lines.h - compares configuration files line by line, with raftd's own parser of words.
 *
 * A host's file may be of another release, so nothing here depends on the values being valid. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_SETTING_LINES_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_SETTING_LINES_H

#include "common/config.h"

/* One line of a text, and its words. */
struct setting {
    const char *start;
    size_t size; /* with the line's end */
    char copy[CONFIG_LINE_SIZE];
    struct config_line line; /* no words: a comment or an empty line */
};

/* `setting` starts as all zeros. */
bool setting_next(const struct buffer *text, struct setting *setting);
/* Whether the line has that key, and a value. */
bool setting_is(const struct setting *setting, const char *key);

/* Appends the lines with that key, or all for NULL, in a form in which equal words are equal text.
 */
void settings_normalise(const struct buffer *text, const char *key, struct buffer *to);

/* Appends the normalised lines of `text` that `other` lacks. */
void settings_subtract(const struct buffer *text, const struct buffer *other, const char *key,
                       struct buffer *to);

/* Appends "KEY: OLD -> NEW" and a newline for each setting that differs. It shows no secret, and of
 * a user only the name. */
void settings_describe_changes(const struct buffer *old, const struct buffer *new,
                               struct buffer *to);

/* Appends a line that ends with a newline, unless `lines` has it. */
void lines_add_once(struct buffer *lines, const char *line, size_t size);

/* The text of a buffer that is empty or was terminated by overrides_text. */
static inline const char *text_of(const struct buffer *buffer)
{
    return buffer->size > 0 ? (const char *)buffer->data : "";
}

static inline bool buffers_equal(const struct buffer *one, const struct buffer *other)
{
    return one->size == other->size &&
           (one->size == 0 || memcmp(one->data, other->data, one->size) == 0);
}

#endif
