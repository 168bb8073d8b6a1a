/* salvage.c - see salvage.h. */
#include "server/library/salvage.h"

#include <inttypes.h>

#include "server/replica/apply.h"
#include "server/storage/diverged.h"
#include "server/storage/remains.h"

/* ---- what storage_salvage finds ---- */

/* Nothing of a snapshot that turned out damaged may stay. */
static void begin_anew(struct salvage *salvage)
{
    struct machine *machine = salvage->machine->ops->create_empty(salvage->machine);
    salvage->machine->ops->destroy(salvage->machine);
    salvage->machine = machine;
    salvage->head = (struct snapshot_head){0};
    salvage->in_snapshot = 0;
    salvage->refused = false;
}

static bool take_snapshot(void *context, const struct snapshot_head *head)
{
    struct salvage *salvage = context;
    begin_anew(salvage);
    salvage->head = *head;
    salvage->in_snapshot = head->last.index;
    return true;
}

static bool take_piece(void *context, const u8 *data, size_t size)
{
    struct salvage *salvage = context;
    salvage->refused = !salvage->machine->ops->restore(salvage->machine, data, size);
    return !salvage->refused;
}

static bool take_snapshot_end(void *context)
{
    struct salvage *salvage = context;
    salvage->refused = !salvage->machine->ops->restore_end(salvage->machine);
    return !salvage->refused;
}

static bool insists(void *context)
{
    const struct salvage *salvage = context;
    return salvage->refused && salvage->machine->ops->insists;
}

static void take_no_snapshot(void *context)
{
    begin_anew(context);
}

static enum error_code apply(struct salvage *salvage, const struct entry *entry)
{
    struct configuration *members = &salvage->head.configuration;
    switch (entry->type) {
    case ENTRY_NOOP:
    case ENTRY_COMMAND:
    case ENTRY_SESSION:
    case ENTRY_QUOTA:
    case ENTRY_MACHINE_VERSION:
        apply_unheard(salvage->machine, &salvage->head.sessions, members, entry);
        return ERROR_NONE;
    case ENTRY_CONFIGURATION:
        return configuration_decode(entry->payload, entry->payload_size, entry->id.index, members,
                                    &salvage->error);
    case ENTRY_FEATURE:
        return feature_decode(entry->payload, entry->payload_size, entry->id.index, members,
                              &salvage->error);
    }
    return error_set(&salvage->error, ERROR_MISMATCH,
                     "entry type %d is not supported by this version: use a newer one",
                     (int)entry->type);
}

void salvage_apply(struct salvage *salvage, const struct entry *entry)
{
    if (salvage->error.code != ERROR_NONE || entry->id.index <= salvage->in_snapshot)
        return;
    if (apply(salvage, entry) != ERROR_NONE)
        (void)error_add(&salvage->error, "entry %" PRIu64, entry->id.index);
    if (salvage->machine->refusal != NULL)
        salvage->error = *salvage->machine->refusal;
    salvage->head.last = entry->id;
    salvage->head.time_ns = entry->time_ns;
}

static void take_entry(void *context, const struct entry *entry, const u8 *record, u32 size)
{
    (void)record, (void)size;
    salvage_apply(context, entry);
}

enum error_code salvage_load_file(struct salvage *salvage, const struct machine *empty,
                                  struct vfs *vfs, const char *path, struct snapshot_info *info,
                                  struct error *error)
{
    *salvage = (struct salvage){.machine = empty->ops->create_empty(empty)};
    const struct snapshot_taker taker = {take_snapshot, take_piece, salvage};
    if (path == NULL)
        return ERROR_NONE;
    enum error_code code = snapshot_load_file(vfs, path, &taker, info, error);
    if (code == ERROR_NONE && !take_snapshot_end(salvage))
        return error_set(error, ERROR_CORRUPT, "%s: its state is incomplete", path);
    return code;
}

/* ---- what it is worth ---- */

/* Who has no vote is in no majority: what was committed need not have reached it. */
static const char *what_it_lacks(const struct salvage *salvage)
{
    const struct metadata *metadata = &salvage->metadata;
    const struct configuration *members = &salvage->head.configuration;
    const struct member *self = configuration_member(members, metadata->self);
    if (salvage->reached_index > salvage->head.last.index)
        return "its disk has lost entries that it had acknowledged";
    if (salvage->end_unknown ||
        !entry_id_is_up_to_date(salvage->head.last, metadata->acked_through))
        return "its log is corrupt, and may have lost entries that it had acknowledged";
    if (salvage->metadata_lost)
        return "its metadata is lost, so it is unknown whether its server was a voter";
    if (metadata->removed != 0 || self == NULL)
        return "its server had been removed from the cluster";
    const struct identity own = {.directory_id = metadata->directory_id,
                                 .readmitted = metadata->readmitted,
                                 .voter_id = metadata->voter_id};
    if (metadata->non_voter || (self->directory_id != 0 && !identity_is_named(&own, self)))
        return "its server had been wiped or rolled back, and its vote did not count";
    if (!configuration_is_voter(members, metadata->self))
        return "its server was a learner, and may have been far behind";
    return NULL;
}

enum error_code salvage_read(struct salvage *salvage, const struct machine *empty, struct vfs *vfs,
                             struct report *report, struct error *error)
{
    *salvage = (struct salvage){.machine = empty->ops->create_empty(empty)};
    const struct storage_loader loader = {.snapshot = take_snapshot,
                                          .piece = take_piece,
                                          .snapshot_end = take_snapshot_end,
                                          .no_snapshot = take_no_snapshot,
                                          .each = take_entry,
                                          .insists = insists,
                                          .context = salvage};
    struct remains remains;
    enum error_code code = storage_salvage(vfs, report, &loader, &remains, error);
    if (code != ERROR_NONE)
        return code;
    salvage->metadata = remains.metadata;
    salvage->metadata_lost = remains.metadata_lost;
    salvage->end_unknown = remains.end_unknown;
    salvage->reached_index = remains.reached_index;
    salvage->commit_hint = remains.commit_hint;
    if (salvage->error.code != ERROR_NONE) {
        *error = salvage->error;
        return error->code;
    }
    if (salvage->head.last.index == 0 && (remains.reached_index != 0 || remains.end_unknown) &&
        !remains.metadata.blank)
        return error_set(error, ERROR_MISSING,
                         "%s has neither an intact snapshot nor the beginning of its log: nothing "
                         "to recover. Use another server's directory, or restore a backup",
                         vfs->root);
    if (salvage->head.last.index == 0)
        return error_set(error, ERROR_MISSING, "%s contains no entries: nothing to recover",
                         vfs->root);
    enum diverged_mark mark;
    code = diverged_load_mark(vfs, &mark, error);
    salvage->lacks = mark == MARK_DIVERGED ? "its state has diverged from the majority's"
                                           : what_it_lacks(salvage);
    return code;
}

void salvage_deinit(struct salvage *salvage)
{
    if (salvage->machine != NULL)
        salvage->machine->ops->destroy(salvage->machine);
    salvage->machine = NULL;
}
