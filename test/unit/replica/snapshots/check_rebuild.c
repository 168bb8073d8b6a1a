/* check_rebuild.c - what a reload of a corrupt state tells the state machine. */
#include "server/replica/snapshots/rebuild.h"

#include "test/unit/support/server_unit.h"

static struct machine_ops ops;

static struct machine *create_verifier(void)
{
    struct machine *machine = calloc(1, sizeof(*machine));
    ck_assert_ptr_nonnull(machine);
    machine->ops = &ops;
    return machine;
}

static struct machine *create_empty(const struct machine *old)
{
    (void)old;
    return create_verifier();
}

static void note_replay(struct machine *machine)
{
    (void)machine;
    note("replay");
}

static void note_apply(struct machine *machine, const struct machine_context *context,
                       const u8 *command, size_t size, struct buffer *answer)
{
    (void)machine, (void)command, (void)size, (void)answer;
    note("apply %u at level %u", (u32)context->id.index, context->level);
}

static void note_applied(struct machine *machine, u64 index)
{
    (void)machine;
    note("applied %u", (u32)index);
}

static void append_level(u32 level)
{
    struct buffer payload = {0};
    feature_encode(level, &payload);
    struct entry entry = command_entry(1, "");
    entry.type = ENTRY_FEATURE;
    entry.payload = payload.data;
    entry.payload_size = (u32)payload.size;
    log_append(&server->raft.log, &entry, NULL, 0);
    buffer_deinit(&payload);
}

/* Entry 3 raises the feature level. Entries 2 to 5 are on the disk, and entry 5 is not applied. */
static void begin_with_a_corrupt_state(void)
{
    begin("1 1");
    append_level(FEATURE_IDENTITY);
    log_add(&server->raft.log, "1 1");
    ck_assert(server_save(server));
    server->raft.last_applied = server->raft.commit_index = 4;
    ops = machine_ops;
    ops.apply = note_apply;
    ops.applied = note_applied;
    ops.begin_replay = note_replay;
    ops.create_empty = create_empty;
    ops.create_verifier = create_verifier;
    server->machine->ops = &ops;
    server->corruption.reload_ns = UINT64_MAX;
    tape[0] = '\0';
}

/* The replay must not notify clients again, and the entries after it must. */
START_TEST(rebuild_work__replays_exactly_the_applied_entries_at_their_levels)
{
    begin_with_a_corrupt_state();
    server->raft.leader = 2;
    ck_assert(rebuild_work(server, NULL));
    CK_TAPE("replay, apply 2 at level 0, apply 4 at level 1, applied 4");
    end();
}
END_TEST

/* A reload blocks, and an election may need this server's vote. */
START_TEST(rebuild_work__waits_for_a_leader_until_its_deadline)
{
    begin_with_a_corrupt_state();
    ck_assert(rebuild_work(server, NULL));
    CK_TAPE("");
    server->corruption.reload_ns = 1;
    ck_assert(rebuild_work(server, NULL));
    CK_SAID("event=state_reloaded");
    end();
}
END_TEST

/* Only another snapshot ends the alarm. */
START_TEST(rebuild_work__asks_for_a_snapshot_even_without_new_entries)
{
    begin_with_a_corrupt_state();
    server->raft.leader = 2;
    server->raft.snapshot.last = (struct entry_id){.term = 1, .index = 4};
    ck_assert(rebuild_work(server, NULL));
    ck_assert(server->snapshot.wanted && server->raft.snapshot_unusable);
    end();
}
END_TEST

UNIT_MAIN("rebuild")
