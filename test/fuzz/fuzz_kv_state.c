/* fuzz_kv_state.c - a taken state, put into a machine (kv/snapshot/kv_restore.c). Of an input the
 * first byte says how the rest is cut into pieces. */
#include "common/rng.h"
#include "server/kv/snapshot/kv_snapshot.h"
#include "server/kv/snapshot/kv_verify.h"
#include "test/fuzz/fuzz.h"

/* A machine from all of the bytes, in pieces whose sizes `rng` draws; NULL: at once. */
static struct machine *restored(const u8 *data, size_t size, struct rng *rng, bool *right)
{
    struct machine *machine = kv_create();
    *right = true;
    for (size_t at = 0; at < size;) {
        size_t piece = rng == NULL ? size : (size_t)u64_min(size - at, rng_range(rng, 1, 40));
        *right = machine->ops->restore(machine, data + at, piece) && *right;
        at += piece;
    }
    *right = machine->ops->restore_end(machine) && *right;
    return machine;
}

static bool verifies(const u8 *data, size_t size)
{
    struct machine *verifier = kv_create_verifier();
    bool right =
        verifier->ops->restore(verifier, data, size) && verifier->ops->restore_end(verifier);
    verifier->ops->destroy(verifier);
    return right;
}

/* What was restored can be taken, and that restored is the same. */
static void check_taken(struct machine *machine)
{
    struct buffer state;
    bool right;
    buffer_init(&state);
    machine->ops->snapshot_begin(machine);
    while (machine->ops->snapshot_next(machine, 64, &state)) {
    }
    machine->ops->snapshot_end(machine);
    struct machine *again = restored(state.data, state.size, NULL, &right);
    ASSERT(right && again->ops->digest(again) == machine->ops->digest(machine));
    ASSERT(kv_key_count(again) == kv_key_count(machine));
    ASSERT(verifies(state.data, state.size));
    again->ops->destroy(again);
    buffer_deinit(&state);
}

static void run(const u8 *data, size_t size)
{
    struct rng rng;
    bool right, right_in_pieces;
    rng_init(&rng, fuzz_take_byte(&data, &size));
    struct machine *whole = restored(data, size, NULL, &right);
    struct machine *pieces = restored(data, size, &rng, &right_in_pieces);
    ASSERT(right == right_in_pieces);
    (void)verifies(data, size); /* it must survive any input */
    if (right) {
        ASSERT(whole->ops->digest(whole) == pieces->ops->digest(pieces));
        check_taken(whole);
    }
    whole->ops->destroy(whole);
    pieces->ops->destroy(pieces);
}

/* The sections' checksum, when all of them are there. */
static void repair_sections(u8 *state, size_t size)
{
    if (size < KV_STATE_HEAD_SIZE || memcmp(state, KV_STATE_MAGIC, KV_STATE_MAGIC_SIZE) != 0 ||
        load_u64(state + 24) > size - KV_STATE_HEAD_SIZE)
        return;
    store_u64(state + 32, kv_sections_checksum(state + KV_STATE_HEAD_SIZE, load_u64(state + 24)));
}

/* Number of keys and sum of digests become those of the records that are there. */
static size_t repair(u8 *data, size_t size, size_t capacity, u32 choice)
{
    (void)capacity;
    if (size < 1 + KV_STATE_OLD_HEAD_SIZE || choice % 4 == 0)
        return size;
    struct machine *machine = kv_create();
    repair_sections(data + 1, size - 1);
    store_u64(data + 1 + 8, UINT64_MAX);
    bool right = machine->ops->restore(machine, data + 1, size - 1);
    if (right) {
        store_u64(data + 1 + 8, kv_of(machine)->count);
        store_u64(data + 1 + 16, kv_of(machine)->digest_sum);
    }
    machine->ops->destroy(machine);
    return size;
}

/* Each record may begin a table, and each table has room for as many keys as the head lets expect,
 * which is bounded (kv_space.c: EXPECTED_MAX). */
const struct fuzz_target fuzz_kv_state = {.name = "kv_state",
                                          .input_max = 2048,
                                          .run = run,
                                          .repair = repair,
                                          .memory_base = 2 * 1024 * 1024,
                                          .memory_each = 32 * 1024};
