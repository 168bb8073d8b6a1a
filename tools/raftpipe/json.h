/* json.h - raftpipe --json: each frame is a JSON object on a line of its own, with bytes in base64.
 *
 * Lines are translated to and from binary frames, so the rest of raftpipe knows only those.
 * Thread: any. */
#ifndef MAILRAFT_TOOLS_RAFTPIPE_JSON_H
#define MAILRAFT_TOOLS_RAFTPIPE_JSON_H

#include "tools/raftpipe/input.h"

/* As pipe_frame_read, for one line. Unknown fields are ignored. Errors: ERROR_FORMAT. */
WARN_UNUSED enum error_code pipe_json_read(const struct pipe_source *source,
                                           struct pipe_frame *frame, bool *any,
                                           struct error *error);

/* Replaces a whole binary frame, which must be well formed, with its line. */
void pipe_json_convert(struct buffer *frame);

#endif
