/* text_file.h - text files as editors save them. Thread: any. */
#ifndef MAILRAFT_COMMON_TEXT_FILE_H
#define MAILRAFT_COMMON_TEXT_FILE_H

#include <stdio.h>

#include "common/error.h"
#include "common/types.h"

/* The size of the UTF-8 byte order mark at the start of the text, or 0. */
size_t text_file_bom_size(const char *text, size_t size);

/* Consumes the UTF-8 byte order mark at the start of a stream, if it has one. */
void text_file_skip_bom(FILE *file);

/* Rejects what a line-based reader would misread: UTF-16, and a CR that ends a line by itself,
 * which would extend a comment over the next line. Errors: ERROR_FORMAT, with name and line. */
WARN_UNUSED enum error_code text_file_check(const char *name, const char *text, size_t size,
                                            struct error *error);

/* The size of a line without its trailing spaces and tabs. */
size_t text_file_trimmed_size(const char *line);

/* Reads the first line of a file that holds a secret, without byte order mark and line ending.
 * Errors: ERROR_MISSING, ERROR_IO, ERROR_USAGE (too long, or not UTF-8), ERROR_CONFIG (the line is
 * a merge marker or an encrypted file's header, which anyone could guess). Blocks. */
WARN_UNUSED enum error_code text_file_first_line(const char *path, char *line, size_t line_size,
                                                 struct error *error);

/* The same for a password or token that a server will require. Errors: also ERROR_CONFIG if the
 * line has a comment or is in quotes, since its writer hardly meant those to be part of it. */
WARN_UNUSED enum error_code text_file_secret(const char *path, char *secret, size_t secret_size,
                                             struct error *error);

/* Whether the text begins with a quotation mark that a word processor has put for " or '. */
bool text_file_is_curly_quote(const char *at);

#endif
