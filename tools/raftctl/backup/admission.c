/* admission.c - see admission.h. */
#include "tools/raftctl/backup/admission.h"

#include "server/kv/kv_store.h"

void admission_begin(struct admission *admission, const struct snapshot_head *head,
                     struct machine *store)
{
    struct buffer lanes = {};
    admission_deinit(admission);
    admission->head = *head;
    kv_lanes_encode(&kv_of(store)->lanes, &lanes);
    bool is_copied = lanes.size == 0 || kv_lanes_decode(&admission->lanes, lanes.data, lanes.size);
    ASSERT(is_copied);
    buffer_deinit(&lanes);
}

struct beginning {
    struct snapshot_head head;
    struct machine *store;
    bool is_complete;
};

static bool take_head(void *context, const struct snapshot_head *head)
{
    struct beginning *beginning = context;
    beginning->head = *head;
    return true;
}

/* The lanes precede the keys, so it stops there. */
static bool take_piece(void *context, const u8 *data, size_t size)
{
    struct beginning *beginning = context;
    if (!beginning->store->ops->restore(beginning->store, data, size))
        return false;
    beginning->is_complete = kv_of(beginning->store)->restoring.head_read;
    return !beginning->is_complete;
}

void admission_load(struct admission *admission, struct vfs *vfs, const char *path)
{
    struct beginning beginning = {.store = kv_create()};
    const struct snapshot_taker taker = {take_head, take_piece, &beginning};
    struct snapshot_info info;
    struct error ignored;
    (void)!snapshot_load_file(vfs, path, &taker, &info, &ignored);
    if (beginning.is_complete)
        admission_begin(admission, &beginning.head, beginning.store);
    beginning.store->ops->destroy(beginning.store);
}

void admission_deinit(struct admission *admission)
{
    kv_lanes_deinit(&admission->lanes);
}

static bool take_command(struct admission *admission, const struct entry *entry)
{
    struct admitted admitted;
    if (!sessions_admit(&admission->head.sessions, entry, &admitted))
        return false;
    if (kv_lane_envelope_size(entry->payload, entry->payload_size) == 0)
        return true;
    const struct kv_lane_entry envelope = kv_lane_entry_decode(entry->payload);
    struct kv_lane *lane = kv_lanes_admit(&admission->lanes, &envelope, nullptr);
    if (lane == nullptr)
        return false;
    bool executes = kv_lane_executes(lane, &envelope);
    kv_lanes_advance(&admission->lanes, lane, &envelope, entry->id.index,
                     executes && envelope.use == KV_LANE_ONCE);
    return executes;
}

bool admission_take(struct admission *admission, const struct entry *entry)
{
    struct snapshot_head *head = &admission->head;
    struct error ignored;
    if (!admission_expects(admission, entry->id.index))
        return true;
    if (entry->type == ENTRY_CONFIGURATION &&
        configuration_decode(entry->payload, entry->payload_size, entry->id.index,
                             &head->configuration, &ignored) != ERROR_NONE)
        return true;
    if (entry->type == ENTRY_SESSION)
        sessions_register(&head->sessions, &head->configuration, entry);
    head->last = entry->id;
    return entry->type != ENTRY_COMMAND || take_command(admission, entry);
}
