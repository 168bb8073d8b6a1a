/* guest_store.c - see guest_store.h. */
#include "tools/raftsim/world/guest_store.h"

#include "server/machine/adapter_format.h"
#include "tools/raftsim/world/inside.h"

/* ---- journals ---- */

/* Precedes the bytes of a command, or of a chunk of the snapshot. Chunks come first. */
struct record {
    struct mailraft_entry entry; /* index 0: a chunk */
    size_t size;
};

static void append(struct guest_journal *journal, const void *data, size_t size)
{
    if (size == 0)
        return;
    journal->bytes = sim_grow(journal->bytes, &journal->capacity, journal->size + size, 1);
    memcpy(journal->bytes + journal->size, data, size);
    journal->size += size;
}

void guest_journal_add_command(struct guest_journal *journal, const struct mailraft_entry *entry,
                               const void *command, size_t size)
{
    const struct record record = {*entry, size};
    append(journal, &record, sizeof(record));
    append(journal, command, size);
}

void guest_journal_add_chunk(struct guest_journal *journal, const void *data, size_t size)
{
    guest_journal_add_command(journal, &(struct mailraft_entry){0}, data, size);
}

void guest_journal_deinit(struct guest_journal *journal)
{
    sim_free(journal->bytes);
    *journal = (struct guest_journal){0};
}

/* Returns the bytes of the record at `*at`, and moves past them. */
static const u8 *next_record(const struct guest_journal *journal, u64 *at, struct record *record)
{
    memcpy(record, journal->bytes + *at, sizeof(*record));
    const u8 *data = journal->bytes + *at + sizeof(*record);
    *at += sizeof(*record) + record->size;
    return data;
}

/* ---- storing ---- */

static void pass_crash_point(struct disk *disk)
{
    if (disk->crash_at != 0 && --disk->crash_at == 0)
        disk->crash(disk->context);
}

bool guest_store_sync(struct sim_server *server, struct guest_journal *changes, bool is_first,
                      const void *position, size_t size)
{
    struct guest_store *store = &server->guest_host.store;
    pass_crash_point(&server->disk);
    if (server->disk.write_fails)
        return false;
    if (is_first) {
        store->journal.size = store->sync_count = 0;
        /* The operator discards a state that came from another cluster's directory. */
        store->policy = server->stray ? STORED_STATE_REBUILD : STORED_STATE_REOPEN;
        store->replacements++;
    }
    append(&store->journal, changes->bytes, changes->size);
    changes->size = 0;
    store->syncs =
        sim_grow(store->syncs, &store->sync_capacity, store->sync_count, sizeof(*store->syncs));
    struct guest_sync *sync = &store->syncs[store->sync_count++];
    struct machine_position decoded;
    struct adapter_head head;
    ASSERT(size <= sizeof(sync->position));
    ASSERT(adapter_position_decode(position, size, &decoded, &head));
    *sync = (struct guest_sync){
        .journal_size = store->journal.size, .last_index = decoded.id.index, .position_size = size};
    memcpy(sync->position, position, size);
    pass_crash_point(&server->disk);
    return !server->disk.sync_fails;
}

/* A failed disk lets some commands pass, so that a refusal can come in the middle of a batch. */
bool guest_store_refuses(const struct sim_server *server, u64 index)
{
    return server->guest_host.store.refuses || (server->disk.write_fails && index % 2 == 0);
}

u64 guest_store_last_index(const struct guest_store *store)
{
    return store->sync_count != 0 ? store->syncs[store->sync_count - 1].last_index : 0;
}

/* Mostly a few syncs are lost, so that the state stays close to the log and the snapshot. */
void guest_store_power_cut(struct sim_server *server)
{
    static const u64 lost_max[] = {0, 1, 8, UINT64_MAX};
    struct guest_store *store = &server->guest_host.store;
    struct rng rng;
    if (store->sync_count == 0)
        return;
    rng_init(&rng, world_stream(&server->cluster->world, "store",
                                server->id * 1000003ULL + store->power_cuts++));
    u64 most = lost_max[rng_range(&rng, 0, ARRAY_LENGTH(lost_max) - 1)];
    u64 kept = store->sync_count - 1 - rng_range(&rng, 0, u64_min(most, store->sync_count - 1));
    store->syncs[0] = store->syncs[kept];
    store->sync_count = 1;
    store->journal.size = store->syncs[0].journal_size;
}

void guest_store_deinit(struct guest_store *store)
{
    guest_journal_deinit(&store->journal);
    sim_free(store->syncs);
    *store = (struct guest_store){0};
}

/* ---- reopening ---- */

struct snapshot_reader {
    struct mailraft_reader reader;
    struct guest_journal bytes;
    u64 at;
};

static size_t read_snapshot(struct mailraft_reader *reader, void *data, size_t size)
{
    struct snapshot_reader *self = CONTAINER_OF(reader, struct snapshot_reader, reader);
    size_t count = u64_min(size, self->bytes.size - self->at);
    if (count > 0)
        memcpy(data, self->bytes.bytes + self->at, count);
    self->at += count;
    return count;
}

/* Returns where the commands begin. The guest has accepted the same bytes before. */
static u64 replay_snapshot(const struct guest_journal *journal,
                           const struct mailraft_machine *machine, void *state)
{
    struct snapshot_reader from = {.reader = {sizeof(from.reader), read_snapshot}};
    u64 end = 0;
    for (u64 at = 0; at < journal->size; end = at) {
        struct record record;
        const u8 *data = next_record(journal, &at, &record);
        if (record.entry.index != 0)
            break;
        if (machine->restore_next != NULL)
            (void)machine->restore_next(state, record.size > 0 ? data : NULL, record.size);
        else
            append(&from.bytes, data, record.size);
    }
    if (end > 0 && machine->restore_next == NULL)
        (void)machine->restore(state, &from.reader);
    guest_journal_deinit(&from.bytes);
    return end;
}

static void ignore_reply(struct mailraft_writer *writer, const void *data, size_t size)
{
    (void)writer, (void)data, (void)size;
}

static void ignore_progress(struct mailraft_progress *progress)
{
    (void)progress;
}

/* The guest has accepted the same commands before. */
static void ignore_refusal(const struct mailraft_entry *entry, const char *why)
{
    (void)entry, (void)why;
}

u64 guest_store_replay(const struct guest_store *store, const struct mailraft_machine *machine,
                       void *state, struct mailraft_writer *position)
{
    struct mailraft_writer nowhere = {sizeof(nowhere), ignore_reply};
    struct mailraft_progress progress = {sizeof(progress), ignore_progress};
    struct record record = {0};
    for (u64 at = replay_snapshot(&store->journal, machine, state); at < store->journal.size;) {
        const u8 *command = next_record(&store->journal, &at, &record);
        record.entry.progress = &progress;
        record.entry.refuse = ignore_refusal;
        machine->apply(state, &record.entry, command, record.size, &nowhere);
    }
    const struct guest_sync *newest = &store->syncs[store->sync_count - 1];
    position->write(position, newest->position, newest->position_size);
    return record.entry.index;
}
