/* ahead.c - see ahead.h. */
#include "server/replica/ahead.h"

#include <inttypes.h>

#include "server/status/health.h"
#include "server/storage/data_files.h"
#include "server/storage/marker.h"

void ahead_stop(struct vfs *vfs, struct report *report, const char *what, server_id leader,
                struct error *failure)
{
    struct error error = {0};
    if (marker_save(vfs, DATA_AHEAD, true, &error) != ERROR_NONE)
        REPORT(report, REPORT_ERROR, "server",
               "cannot create the file " DATA_AHEAD ", so do not restart this server: %s",
               error.text);
    (void)error_set(failure, ERROR_MISMATCH,
                    "server %" PRIu32 ": %s. Keep this data directory; " HEALTH_LOST_COMMIT, leader,
                    what);
}

enum error_code ahead_check_start(struct vfs *vfs, struct error *error)
{
    bool ahead;
    enum error_code code = marker_load(vfs, DATA_AHEAD, &ahead, error);
    if (code != ERROR_NONE || !ahead)
        return code;
    return error_set(error, ERROR_MISMATCH,
                     "%s/" DATA_AHEAD ": this server has committed entries that its leader lacked. "
                     "Keep this data directory; " HEALTH_LOST_COMMIT,
                     vfs->root);
}
