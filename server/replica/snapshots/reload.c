/* reload.c - see reload.h. */
#include "server/replica/snapshots/reload.h"

#include <inttypes.h>

#include "common/clock.h"
#include "server/replica/persist.h"
#include "server/replica/snapshots/snapshot.h"

/* Small keys take several times as much memory as snapshot space. */
enum { MEMORY_PER_FILE_BYTE = 4 };
#define BUFFER_BYTES (256 * MIB)

struct reload {
    struct server *server;
    struct machine *machine;
};

bool reload_is_needed(const struct server *server, u64 snapshot_bytes)
{
    const struct raft *raft = &server->raft;
    u64 limit = raft->capacity.memory_bytes;
    u64 own_bytes = raft->usage.supported ? raft->usage.used_bytes
                                          : raft->snapshot.size + server->snapshot.log_bytes;
    u64 usable = limit - u64_min(limit, BUFFER_BYTES);
    return limit != 0 && own_bytes + snapshot_bytes > usable / MEMORY_PER_FILE_BYTE;
}

static bool free_state(void *context, const struct snapshot_head *head)
{
    struct reload *reload = context;
    struct server *server = reload->server;
    struct machine *old = server->machine;
    (void)head;
    server_snapshot_abandon(server);
    server->snapshot.state_freed = true;
    server->machine = old->ops->create_empty(old);
    machine_destroy_bit_by_bit(old);
    return true;
}

static bool load_chunk(void *context, const u8 *data, size_t size)
{
    struct reload *reload = context;
    return reload->machine->ops->restore(reload->machine, data, size);
}

bool reload_state(struct server *server, struct entry_id last, struct machine *empty)
{
    struct reload reload = {.server = server, .machine = empty};
    const struct snapshot_taker taker = {free_state, load_chunk, &reload};
    struct snapshot_info info;
    struct error error = {0};
    REPORT(server->world.report, REPORT_INFO, "server",
           "memory is short: pausing to free the state and load the snapshot of entry %" PRIu64,
           last.index);
    liveness_begin_load(&server->liveness, clock_monotonic_ns());
    enum error_code code = snapshot_load(server->world.vfs, last, &taker, &info, &error);
    liveness_end_wait(&server->liveness);
    if (code == ERROR_NONE && !empty->ops->restore_end(empty))
        code = error_set(&error, ERROR_CORRUPT, "the state in it is incomplete");
    if (code == ERROR_NONE)
        return true;
    if (!server->snapshot.state_freed) {
        REPORT(server->world.report, REPORT_WARN, "server",
               "cannot load the received snapshot, requesting it again: %s", error.text);
        return false;
    }
    server->failure = error;
    return server_disk_failed(server, "load the received snapshot");
}
