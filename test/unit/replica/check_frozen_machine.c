/* check_frozen_machine.c - pins what is stored for a custom state machine: version entries,
 * digests, snapshot heads and the position of a state on disk (adapter_format.h).
 *
 * The data fixtures hold only the key-value store, and a round trip misses a change to both the
 * writer and the reader. Never edit the bytes of a frozen level. */
#include "common/feature.h"
#include "server/machine/adapter.h"
#include "server/machine/adapter_format.h"
#include "server/replica/apply.h"
#include "test/unit/support/unit.h"

enum { VERSION = 0x11121314, VERSION_ENTRY_TYPE = 7 };

#define VERSION_INDEX UINT64_C(0x0102030405060708)
#define VERSION_BYTES "\x14\x13\x12\x11"
#define FLAG_CLEAR    "\0\0\0\0"
#define FLAG_SET      "\x01\0\0\0"

/* The heads after one command. The last two lack their final flag, which pauses the digest. */
#define PLAIN_HEAD \
    "ownstat1"     \
    "\x61\x37\xbc\x9d\x65\x97\x40\x76"
#define UNLOGGED_HEAD                  \
    "ownstat2"                         \
    "\x61\x37\xbc\x9d\x65\x97\x40\x76" \
    "\0\0\0\0\0\0\0\0"                 \
    "\0\0\0\0"
#define LOGGED_HEAD                    \
    "ownstat2"                         \
    "\x55\x9f\x62\xb5\x1e\xe9\xe1\x60" \
    "\x08\x07\x06\x05\x04\x03\x02\x01" VERSION_BYTES

#define POSITION_FIELDS                \
    "\x28\x27\x26\x25\x24\x23\x22\x21" \
    "\x38\x37\x36\x35\x34\x33\x32\x31" \
    "\x48\x47\x46\x45\x44\x43\x42\x41" \
    "\x58\x57\x56\x55\x54\x53\x52\x51" \
    "\x68\x67\x66\x65\x64\x63\x62\x61"

#define BYTES(literal) (const u8 *)(literal), sizeof(literal) - 1

/* ---- a state machine that stores only its position ---- */

static u8 disk[MAILRAFT_POSITION_SIZE_MAX];
static size_t disk_size;

static void *stateless_create(void *context)
{
    return context;
}

static void stateless_destroy(void *state)
{
    (void)state;
}

static void stateless_apply(void *state, const struct mailraft_entry *entry, const void *command,
                            size_t size, struct mailraft_writer *reply)
{
    (void)state, (void)entry, (void)command, (void)size;
    reply->write(reply, BYTES("reply"));
}

static void stateless_save(void *state, struct mailraft_writer *to)
{
    (void)state, (void)to;
}

static bool stateless_restore(void *state, struct mailraft_reader *from)
{
    (void)state, (void)from;
    return true;
}

static bool stateless_sync(void *state, const void *position, size_t size)
{
    memcpy(state, position, size);
    disk_size = size;
    return true;
}

static bool stateless_reopen(void *context, void **state, struct mailraft_writer *position)
{
    *state = context;
    position->write(position, context, disk_size);
    return true;
}

/* A program of version `running` applies one command, after an entry for VERSION if `is_logged`. */
static struct machine *after_command(u32 level, u32 running, bool is_logged)
{
    const struct mailraft_machine program = {.size = sizeof(program),
                                             .context = disk,
                                             .create = stateless_create,
                                             .destroy = stateless_destroy,
                                             .apply = stateless_apply,
                                             .save = stateless_save,
                                             .restore = stateless_restore,
                                             .version = running,
                                             .sync = stateless_sync,
                                             .reopen = stateless_reopen};
    const struct entry entry = {.id = {.term = 1, .index = VERSION_INDEX},
                                .type = (enum entry_type)VERSION_ENTRY_TYPE,
                                .payload = (const u8 *)VERSION_BYTES,
                                .payload_size = sizeof(VERSION_BYTES) - 1};
    struct machine *machine = adapter_create(&program);
    if (is_logged)
        apply_unheard(machine, NULL, &(struct configuration){.feature = level}, &entry);
    machine->ops->apply(machine, &(struct machine_context){.level = level}, BYTES("command"), NULL);
    return machine;
}

/* ---- checks, which destroy their machines ---- */

static void check_same_state(struct machine *machine, struct machine *loaded)
{
    const struct machine_version expected = machine->ops->version(machine);
    const struct machine_version found = loaded->ops->version(loaded);
    ck_assert_uint_eq(loaded->ops->digest(loaded), machine->ops->digest(machine));
    ck_assert_uint_eq(found.logged, expected.logged);
    ck_assert_uint_eq(found.logged_index, expected.logged_index);
    ck_assert_uint_eq(found.paused, expected.paused);
    loaded->ops->destroy(loaded);
    machine->ops->destroy(machine);
}

static void check_head(struct machine *machine, const u8 *bytes, size_t size)
{
    struct buffer written = {0};
    machine->ops->snapshot_begin(machine);
    ck_assert(!machine->ops->snapshot_next(machine, ADAPTER_HEAD_SIZE_MAX, &written));
    ck_assert_uint_eq(written.size, size);
    ck_assert_mem_eq(written.data, bytes, size);
    buffer_deinit(&written);

    struct machine *loaded = machine->ops->create_empty(machine);
    ck_assert(loaded->ops->restore(loaded, bytes, size));
    ck_assert(loaded->ops->restore_end(loaded));
    check_same_state(machine, loaded);
}

static void check_position(struct machine *machine, bool is_invalid, const u8 *bytes, size_t size)
{
    const struct machine_position position = {
        .cluster = 0x2122232425262728,
        .directory = 0x3132333435363738,
        .id = {.index = 0x4142434445464748, .term = 0x5152535455565758},
        .time_ns = 0x6162636465666768,
        .is_invalid = is_invalid};
    ck_assert(machine->ops->sync(machine, &position));
    ck_assert_uint_eq(disk_size, size);
    ck_assert_mem_eq(disk, bytes, size);

    struct machine *loaded;
    struct machine_position found;
    struct error error;
    ck_assert_int_eq(machine->ops->reopen(machine, &loaded, &found, &error), ERROR_NONE);
    ck_assert_uint_eq(found.cluster, position.cluster);
    ck_assert_uint_eq(found.directory, position.directory);
    ck_assert_uint_eq(found.id.index, position.id.index);
    ck_assert_uint_eq(found.id.term, position.id.term);
    ck_assert_uint_eq(found.time_ns, position.time_ns);
    ck_assert_uint_eq(found.is_invalid, is_invalid);
    check_same_state(machine, loaded);
}

START_TEST(head__is_plain_without_a_version_or_below_level_11)
{
    check_head(after_command(FEATURE_VERSIONS, 0, false), BYTES(PLAIN_HEAD));
    check_head(after_command(FEATURE_VOLUME, VERSION, false), BYTES(PLAIN_HEAD));
}
END_TEST

START_TEST(head__has_the_bytes_of_level_11)
{
    check_head(after_command(FEATURE_VERSIONS, VERSION, true), BYTES(LOGGED_HEAD FLAG_CLEAR));
    check_head(after_command(FEATURE_VERSIONS, VERSION + 1, true), BYTES(LOGGED_HEAD FLAG_SET));
    check_head(after_command(FEATURE_VERSIONS, VERSION, false), BYTES(UNLOGGED_HEAD FLAG_SET));
}
END_TEST

START_TEST(position__has_the_bytes_of_level_11)
{
    check_position(
        after_command(FEATURE_VERSIONS, VERSION, true), false,
        BYTES("mrPOSIT1\xea\x15\xae\x92" FLAG_CLEAR POSITION_FIELDS LOGGED_HEAD FLAG_CLEAR));
    check_position(after_command(FEATURE_VERSIONS, 0, false), true,
                   BYTES("mrPOSIT1\x05\x02\x99\x06" FLAG_SET POSITION_FIELDS PLAIN_HEAD));
}
END_TEST

UNIT_MAIN("frozen_machine")
