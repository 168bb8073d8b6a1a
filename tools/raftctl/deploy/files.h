/* files.h - a set of files that is composed in memory and then written, so that bad input changes
 * nothing. Paths are relative to the working directory. Only the owner can read the result. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_FILES_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_FILES_H

#include "common/bytes.h"
#include "common/error.h"

/* All zeros is the empty set. */
struct files {
    struct planned_file *first;
    struct planned_file *last;
};

/* Returns the new file's content, valid until files_deinit. One named "install" is executable. */
struct buffer *files_add(struct files *files, const char *directory, const char *name);

/* The content that was added for DIRECTORY/NAME, or NULL. */
const struct buffer *files_find(const struct files *files, const char *path);

/* Writes the files in order, each atomically and durably. Errors: ERROR_IO. */
WARN_UNUSED enum error_code files_write(const struct files *files, struct error *error);

void files_deinit(struct files *files);

/* Removes a byte order mark, and turns CRLF into LF. Git and editors add them, and they must not
 * make two copies of a directory differ. */
void files_normalise_text(struct buffer *text);

/* Removes a file or a tree, if it exists; of "." only the contents. Errors: ERROR_IO. */
WARN_UNUSED enum error_code files_remove(const char *path, struct error *error);

#endif
