/* text.h - what is common to all that writes lines: escaping.
 *
 * Reports and traces carry text from outside: a client's key, a peer's name, a path. Escaped here,
 * none of it can end a line, a string or a terminal's patience. Thread: any. Never allocates. */
#ifndef MAILRAFT_COMMON_TEXT_H
#define MAILRAFT_COMMON_TEXT_H

#include "common/types.h"

enum { TEXT_ESCAPE_FACTOR = 6 }; /* one byte becomes at most "\u0000" */

/* Writes `size` bytes of `from` as the inside of a JSON string to `to`, which has room for
 * TEXT_ESCAPE_FACTOR * size, and returns how many bytes that took (no NUL). What is not valid
 * UTF-8 becomes U+FFFD, a byte at a time. */
size_t text_escape(char *to, const void *from, size_t size);

/* The length of the valid UTF-8 sequence at `from`: 1 to 4, or 0 when the bytes there are none. */
size_t text_utf8_length(const u8 *from, size_t size);

/* The length of the control character (C0, DEL, or C1 in UTF-8) at `from`; 0 if there is none. */
size_t text_control_length(const u8 *from, size_t size);

bool text_has_controls(const char *text);

/* Replaces control characters with '?', so that `text` is safe in a reply line or a terminal. */
void text_mask_controls(char *text);

/* Whether `text` can be one unquoted word of cluster.conf and one field of an INFO line. */
bool text_is_plain_word(const char *text);
#define TEXT_PLAIN_WORD_RULE "must not contain control characters, blanks, quotes, ',' or '#'"

#endif
