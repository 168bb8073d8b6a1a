/* secret_lines.h - secrets.conf, which holds the lines of the configuration that git must not get.
 *
 * The hosts get one text: secrets.conf, a marker line, and cluster.conf. Without secrets.conf, it
 * is cluster.conf alone. Because of the marker, a directory that is rebuilt from a host has the
 * same two files. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_SECRET_LINES_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_SECRET_LINES_H

#include "common/bytes.h"
#include "common/error.h"

#define SECRET_LINES_FILE "secrets.conf"

/* Appends the file's text, if it exists, and checks its lines. Errors: those of config_load. */
WARN_UNUSED enum error_code secret_lines_read(struct buffer *secrets, struct error *error);

/* Puts `secrets`, if there are any, and the marker before `config`. */
void secret_lines_join(const struct buffer *secrets, struct buffer *config);

/* Undoes that: moves what precedes the marker to `secrets`. */
void secret_lines_split(struct buffer *config, struct buffer *secrets);

/* Whether a line has a password, a password's hash or a cluster secret, even as a comment. */
bool secret_lines_exist(const struct buffer *config);

/* Moves those lines to the end of `secrets`. */
void secret_lines_move(struct buffer *config, struct buffer *secrets);

#endif
