/* config_edit.h - putting other values into the text of a configuration file (config.h), and
 * leaving all else of it as people have written it: order, comments, blanks. Thread: any. */
#ifndef MAILRAFT_COMMON_CONFIG_EDIT_H
#define MAILRAFT_COMMON_CONFIG_EDIT_H

#include "common/bytes.h"

/* Gives the key this value, in the form that config_format has, words and all; "" is written as
 * such. It goes into the key's line, and further lines of the same key go; when there is none it
 * gets one at the end, below a line that says whence it came. `text` has no zero bytes. */
void config_edit(struct buffer *text, const char *key, const char *value);

/* Appends a line, with the line ending that the text uses. */
void config_append_line(struct buffer *text, const char *line);

/* Appends `value` as one quoted word. */
void config_quote(struct buffer *to, const char *value);

/* Turns the line "key NUMBER ..." into a comment; `number` is above 0. False: there is none. */
bool config_comment_out(struct buffer *text, const char *key, u64 number);

/* The highest number in such lines, including those that are commented out; 0: there is none. */
u64 config_highest_number(const struct buffer *text, const char *key);

#endif
