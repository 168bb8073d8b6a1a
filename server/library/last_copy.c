/* last_copy.c - see last_copy.h. */
#include "server/library/last_copy.h"

#include <inttypes.h>

#define HOW_TO_KEEP \
    "To keep its data, call mailraft_backup_state, and restore that backup. " HOW_TO_DISCARD
#define HOW_TO_DISCARD "To discard it, set options.rebuild_state"

static enum error_code read_position(const struct machine *empty, bool *exists,
                                     struct machine_position *position, struct error *error)
{
    struct machine *stored;
    if (empty->ops->reopen(empty, &stored, position, error) != ERROR_NONE) {
        const struct error cause = *error;
        return error_set(error, cause.code, "nothing was created, because %s. " HOW_TO_DISCARD,
                         cause.text);
    }
    *exists = stored != NULL;
    if (stored != NULL)
        stored->ops->destroy(stored);
    return ERROR_NONE;
}

/* A cluster from an earlier recovery has another UUID, but higher indexes. */
static bool is_ahead(const struct machine_position *position, const struct salvage *salvage)
{
    const struct entry_id last = salvage->head.last;
    return position->id.index > last.index ||
           (position->cluster == salvage->head.configuration.incarnation &&
            position->id.term > last.term);
}

static enum error_code check_position(const struct machine_position *position,
                                      const struct salvage *salvage, struct error *error)
{
    if (position->id.index == 0)
        return error_set(
            error, ERROR_MISMATCH,
            "nothing was created, because the stored state has no position. " HOW_TO_KEEP);
    if (!is_ahead(position, salvage))
        return ERROR_NONE;
    return error_set(error, ERROR_MISMATCH,
                     "nothing was created, because the stored state is ahead of the log: it "
                     "includes entry %" PRIu64 " of term %" PRIu64
                     ", and the log ends with entry %" PRIu64 " of term %" PRIu64 ". " HOW_TO_KEEP,
                     position->id.index, position->id.term, salvage->head.last.index,
                     salvage->head.last.term);
}

/* A program's reopen may delete the files of its other states, so it runs before the salvage has
 * one. */
enum error_code last_copy_salvage(struct salvage *salvage, const struct machine *empty,
                                  struct vfs *vfs, struct report *report, struct error *error)
{
    struct machine_position position = {0};
    bool exists = false;
    *salvage = (struct salvage){0};
    if (empty->ops->reopen == NULL)
        return salvage_read(salvage, empty, vfs, report, error);
    enum error_code code = read_position(empty, &exists, &position, error);
    if (code == ERROR_NONE)
        code = salvage_read(salvage, empty, vfs, report, error);
    if (code == ERROR_MISSING && exists) {
        const struct error cause = *error;
        return error_set(error, code, "%s. mailraft_backup_state makes one from the stored state",
                         cause.text);
    }
    return code == ERROR_NONE && exists ? check_position(&position, salvage, error) : code;
}
