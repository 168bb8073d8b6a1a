/* rewrite.h - CONFIG REWRITE: what was changed at run time goes into the file that the server was
 * started with, so that it holds after the next start, too.
 *
 * Of all settings that may change at run time those are written of which the file says something
 * else than holds now. The rest stays as people have written it. Secrets and what only a start can
 * change are never touched, nor what the command line says, nor faults (raftctl fault), which are
 * trials.
 *
 * Several servers of one machine may share a file: whoever rewrites it speaks for all that read it,
 * who take it at SIGHUP or at their next start. */
#ifndef MAILRAFT_SETTINGS_REWRITE_H
#define MAILRAFT_SETTINGS_REWRITE_H

#include "server/settings/settings.h"

/* Rewrites the file at `path`, all of it or nothing, also after a crash: it gets its old owner and
 * mode, and is replaced in one step. `given`: as for reread. `who` wants it, for the log. Errors:
 * ERROR_IO, ERROR_MISSING, ERROR_CONFIG (what stands there is no configuration). Thread: any,
 * several at a time, of several servers. Blocks for the disk. */
WARN_UNUSED enum error_code rewrite(struct settings *settings, const char *path, const char *given,
                                    const char *who, struct report *report, struct error *error);

typedef enum error_code rewrite_editor(const void *context, struct buffer *text,
                                       struct error *error);

/* As rewrite, but `edit` changes the text. The file stays as it is unless the result loads. */
WARN_UNUSED enum error_code rewrite_with(struct settings *settings, const char *path,
                                         const char *given, rewrite_editor *edit,
                                         const void *context, struct error *error);

#endif
