/* source_file.h - the kind and the age of a Redis data file. All functions block. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_SOURCE_FILE_H
#define MAILRAFT_TOOLS_RAFTCTL_SOURCE_FILE_H

#include "common/error.h"
#include "common/types.h"

struct source_file {
    enum { SOURCE_AOF_DIRECTORY, SOURCE_AOF, SOURCE_RDB } kind;
    u64 saved_s; /* the date in an RDB file; 0: none */
};

/* Reads the start of `copy`, a copy of the single file `path`. Errors: ERROR_FORMAT if it is
 * neither an RDB nor an AOF file, and those of files. */
WARN_UNUSED enum error_code source_file_identify(struct source_file *file, const char *copy,
                                                 const char *path, struct error *error);

/* Prints the kind and the age, and warns of newer data files in the same directory. */
void source_file_print(const struct source_file *file, const char *path);

#endif
