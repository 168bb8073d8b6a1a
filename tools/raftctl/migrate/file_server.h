/* file_server.h - a private redis-server or valkey-server that loads a file for raftctl import.
 *
 * It runs on a copy in a directory that only this user can enter, and listens only on a Unix socket
 * there. However raftctl exits, the kernel kills the server, and a small process removes the
 * directory.
 *
 * Thread: main. Both functions block. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_FILE_SERVER_H
#define MAILRAFT_TOOLS_RAFTCTL_FILE_SERVER_H

#include <limits.h>
#include <sys/types.h>

#include "tools/raftctl/migrate/import_source.h"

enum { FILE_SERVER_DIRECTORY_SIZE = 96 }; /* a socket's path has at most 107 bytes */

/* All zeros: stopped. */
struct file_server {
    char directory[FILE_SERVER_DIRECTORY_SIZE];
    char socket_path[FILE_SERVER_DIRECTORY_SIZE + 8];
    char aof_name[NAME_MAX + 1]; /* "": it loads an RDB file */
    bool lacks_module;           /* according to the log of a server that failed */
    pid_t server;
    pid_t cleaner;
    int lifeline; /* the cleaner acts when raftctl and the server have closed this pipe */
};

/* Loads an RDB file, an AOF file or an AOF directory, and points `source` at the server. `program`
 * may be NULL. The caller calls file_server_stop, also after an error. Errors: ERROR_USAGE,
 * ERROR_FORMAT (no server can load it), ERROR_UNAVAILABLE (none is installed), and those of files.
 */
WARN_UNUSED enum error_code file_server_start(struct file_server *server, const char *path,
                                              const char *program, struct server_url *source,
                                              struct error *error);
void file_server_stop(struct file_server *server);

#endif
