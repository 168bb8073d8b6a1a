/* check_salvage.c - a directory as one state: every entry of its log counts, and what speaks
 * against the directory is named. */
#include "server/library/salvage.h"
#include "server/storage/inside.h"

#include "server/kv/kv.h"
#include "test/unit/support/storage_story.h"

enum { SELF = 2, HIGHEST = 5 };

static const struct kv_limits limits = {1024, 4096, 4096};

/* The storage keeps its address, so it cannot be in `struct old`, which is copied. */
static struct report report;

/* A directory of server 2 of 1, 2 and 3, and an empty machine. */
struct old {
    struct memory_vfs *memory;
    struct storage *storage;
    struct metadata metadata;
    u64 last;
    u64 term;
    u64 session; /* of the entries that are appended from now on; 0: none */
    u64 serial;
    struct machine *empty;
    struct error error;
};

static struct configuration members_of_three(void)
{
    struct configuration members = {.incarnation = 7, .feature = FEATURE_NEWEST};
    struct error error;
    for (server_id id = 1; id <= 3; id++)
        ck_assert_int_eq(configuration_add(&members, id, "a:1", "a:2", &error), ERROR_NONE);
    members.highest_id = HIGHEST;
    return members;
}

static void nothing(void *context, const struct entry *entry, const u8 *record, u32 size)
{
    (void)context, (void)entry, (void)record, (void)size;
}

static void old_open(struct old *old)
{
    struct storage_options options = {.segment_bytes = SMALL_SEGMENT};
    const struct storage_loader loader = {.each = nothing};
    struct storage_recovery recovery;
    old->memory->locked = false;
    ck_assert_int_eq(storage_open(&old->memory->vfs, &options, &report, &loader, &recovery,
                                  &old->storage, &old->error),
                     ERROR_NONE);
}

static struct old old_directory(void)
{
    struct old old = {.memory = memory_create(), .last = 1, .term = 3, .empty = kv_create()};
    struct storage_options options = {.segment_bytes = SMALL_SEGMENT};
    struct configuration members = members_of_three();
    report = story_report(NULL);
    old.metadata = (struct metadata){.cluster_id = "old", .self = SELF, .directory_id = 70};
    ck_assert_int_eq(storage_init(&old.memory->vfs, &options, &old.metadata, &members, &old.error),
                     ERROR_NONE);
    old_open(&old);
    return old;
}

static void old_end(struct old *old)
{
    memory_destroy(old->memory);
    old->empty->ops->destroy(old->empty);
}

static void append(struct old *old, enum entry_type type, u64 commit, const struct buffer *payload)
{
    struct entry entry = {.id = {.term = old->term, .index = ++old->last},
                          .type = type,
                          .version = ENTRY_VERSION,
                          .time_ns = 1000 * old->last,
                          .session = old->session,
                          .serial = old->serial,
                          .payload = payload->data,
                          .payload_size = (u32)payload->size};
    struct block *block = block_create(record_size_of(&entry));
    record_encode(&entry, block->data);
    struct span span = {block, block->data, record_size_of(&entry)};
    ck_assert_int_eq(
        storage_append(old->storage, &span, 1, old->last, 1, entry.id, commit, &old->error),
        ERROR_NONE);
    block_release(block);
}

/* APPEND to key "k": each time counts, and so does the order. */
static void append_word(struct old *old, const char *word, u64 commit)
{
    struct kv_argument arguments[] = {{(const u8 *)"k", 1}, {(const u8 *)word, (u32)strlen(word)}};
    struct buffer payload;
    buffer_init(&payload);
    size_t size = kv_command_size(arguments, 2);
    kv_command_encode(&limits, KV_APPEND, arguments, 2, buffer_reserve(&payload, size));
    payload.size += size;
    append(old, ENTRY_COMMAND, commit, &payload);
    buffer_deinit(&payload);
}

static void append_members(struct old *old, const struct configuration *members)
{
    struct buffer payload;
    buffer_init(&payload);
    configuration_encode(members, &payload);
    append(old, ENTRY_CONFIGURATION, 0, &payload);
    buffer_deinit(&payload);
}

static enum error_code read_all(struct old *old, struct salvage *salvage)
{
    storage_close(old->storage);
    old->memory->locked = false;
    u64 changes = old->memory->changes;
    enum error_code code =
        salvage_read(salvage, old->empty, &old->memory->vfs, &report, &old->error);
    ck_assert_uint_eq(old->memory->changes, changes);
    return code;
}

static void must_hold(const struct salvage *salvage, const char *value)
{
    struct kv_argument key = {(const u8 *)"k", 1};
    struct buffer command, answer;
    char expected[64];
    buffer_init(&command);
    buffer_init(&answer);
    size_t size = kv_command_size(&key, 1);
    kv_command_encode(&limits, KV_GET, &key, 1, buffer_reserve(&command, size));
    const struct machine_context context = {.level = FEATURE_LIVES};
    salvage->machine->ops->read(salvage->machine, &context, command.data, size, &answer);
    int length = snprintf(expected, sizeof(expected), "$%zu\r\n%s\r\n", strlen(value), value);
    ck_assert_uint_eq(answer.size, (size_t)length);
    ck_assert_mem_eq(answer.data, expected, answer.size);
    buffer_deinit(&command);
    buffer_deinit(&answer);
}

START_TEST(salvage_read__every_entry_counts)
{
    struct old old = old_directory();
    struct salvage salvage;
    append_word(&old, "a", 1);
    append_word(&old, "b", 2);
    append_word(&old, "c", 2); /* nobody knows whether this and the one before are committed */
    ck_assert_int_eq(read_all(&old, &salvage), ERROR_NONE);
    must_hold(&salvage, "abc");
    ck_assert_uint_eq(salvage.head.last.index, 4);
    ck_assert_uint_eq(salvage.head.last.term, 3);
    ck_assert_uint_eq(salvage.head.time_ns, 4000);
    ck_assert_uint_eq(salvage.commit_hint, 2);
    ck_assert_uint_eq(salvage.head.configuration.count, 3);
    ck_assert_uint_eq(salvage.head.configuration.highest_id, HIGHEST);
    ck_assert_uint_eq(salvage.metadata.self, SELF);
    ck_assert_ptr_null(salvage.lacks);
    salvage_deinit(&salvage);
    old_end(&old);
}
END_TEST

START_TEST(salvage_read__never_joins_the_entries_of_two_leaders)
{
    struct old old = old_directory();
    struct salvage salvage;
    u8 zeros[512] = {0};
    append_word(&old, "a", 1);
    append_word(&old, "b", 2);
    u64 offset = old.storage->offset;
    old.term++;
    old.last--;
    append_word(&old, "B", 2); /* replaces "b", and is then lost without a trace */
    const struct iovec lost = {zeros, (size_t)(old.storage->offset - offset)};
    append_word(&old, "C", 3);
    ck_assert_int_eq(vfs_write_at(old.storage->file, &lost, 1, offset, &old.error), ERROR_NONE);
    ck_assert_int_eq(read_all(&old, &salvage), ERROR_NONE);
    must_hold(&salvage, "ab");
    ck_assert_uint_eq(salvage.commit_hint, 2);
    ck_assert_uint_eq(salvage.reached_index, 4);
    ck_assert_ptr_nonnull(salvage.lacks);
    salvage_deinit(&salvage);
    old_end(&old);
}
END_TEST

START_TEST(salvage_read__a_write_that_comes_twice_counts_once)
{
    struct old old = old_directory();
    struct salvage salvage;
    u8 start[SESSION_PAYLOAD_SIZE];
    const struct buffer payload = {.data = start, .size = sizeof(start)};
    session_encode(SELF, 99, start);
    append(&old, ENTRY_SESSION, 1, &payload);
    old.session = old.last;
    old.serial = 5;
    append_word(&old, "a", 1);
    append_word(&old, "a", 1); /* handed to a second leader */
    old.serial = 6;
    append_word(&old, "b", 1);
    old.session = old.last; /* there is none */
    append_word(&old, "c", 1);
    ck_assert_int_eq(read_all(&old, &salvage), ERROR_NONE);
    must_hold(&salvage, "ab");
    ck_assert_uint_eq(salvage.head.last.index, 6);
    salvage_deinit(&salvage);
    old_end(&old);
}
END_TEST

START_TEST(salvage_read__a_snapshot_and_what_is_behind_it)
{
    struct old old = old_directory();
    struct salvage salvage;
    for (int i = 0; i < 3; i++)
        append_word(&old, "x", 1);
    /* What it holds now is written as the snapshot through entry 3: so 2 and 3 are seen not to be
     * applied again, and 4 is. */
    ck_assert_int_eq(read_all(&old, &salvage), ERROR_NONE);
    struct snapshot_head head = {.last = {.term = 3, .index = 3},
                                 .time_ns = 3000,
                                 .cluster_id = "old",
                                 .configuration = members_of_three()};
    head.configuration.index = 1;
    struct snapshot_writer *writer;
    struct snapshot_info info;
    struct buffer piece;
    buffer_init(&piece);
    ck_assert_int_eq(snapshot_writer_create(&old.memory->vfs, &head, &writer, &old.error),
                     ERROR_NONE);
    salvage.machine->ops->snapshot_begin(salvage.machine);
    while (salvage.machine->ops->snapshot_next(salvage.machine, 4096, &piece))
        ;
    salvage.machine->ops->snapshot_end(salvage.machine);
    ck_assert_int_eq(snapshot_writer_add(writer, piece.data, piece.size, &old.error), ERROR_NONE);
    ck_assert_int_eq(snapshot_writer_finish(writer, &info, &old.error), ERROR_NONE);
    buffer_deinit(&piece);
    salvage_deinit(&salvage);
    old_open(&old);
    ck_assert_int_eq(read_all(&old, &salvage), ERROR_NONE);
    must_hold(&salvage, "xxxx");
    ck_assert_uint_eq(salvage.head.last.index, 4);
    ck_assert_uint_eq(salvage.in_snapshot, 3);
    salvage_deinit(&salvage);
    old_end(&old);
}
END_TEST

static void must_lack(struct old *old, const char *why)
{
    struct salvage salvage;
    ck_assert_int_eq(read_all(old, &salvage), ERROR_NONE);
    ck_assert_ptr_nonnull(salvage.lacks);
    ck_assert_msg(strstr(salvage.lacks, why) != NULL, "%s", salvage.lacks);
    salvage_deinit(&salvage);
    old_end(old);
}

START_TEST(salvage_read__names_what_speaks_against_it)
{
    struct old old = old_directory();
    struct configuration members = members_of_three();
    members.voters = 1U << 0 | 1U << 2;
    append_members(&old, &members);
    must_lack(&old, "was a learner");

    old = old_directory();
    members = members_of_three();
    configuration_remove(&members, 1);
    append_members(&old, &members);
    must_lack(&old, "removed");

    old = old_directory();
    members = members_of_three();
    members.members[1].directory_id = 71;
    append_members(&old, &members);
    must_lack(&old, "wiped");

    old = old_directory();
    const struct identity told = {.non_voter = true, .incarnation = 7};
    ck_assert_int_eq(storage_save_own(old.storage, &told, 3, SERVER_NONE, &old.error), ERROR_NONE);
    must_lack(&old, "wiped");

    old = old_directory();
    const struct entry_id acked = {.term = 3, .index = 9};
    ck_assert_int_eq(storage_save_acked_through(old.storage, acked, &old.error), ERROR_NONE);
    must_lack(&old, "lost entries");
}
END_TEST

START_TEST(salvage_read__refuses_what_it_cannot_take)
{
    struct old old = old_directory();
    struct salvage salvage;
    struct buffer payload = {0};
    append(&old, (enum entry_type)99, 1, &payload);
    append_word(&old, "a", 1);
    ck_assert_int_eq(read_all(&old, &salvage), ERROR_MISMATCH);
    ck_assert_ptr_nonnull(strstr(old.error.text, "entry 2: entry type 99"));
    salvage_deinit(&salvage);
    old_end(&old);

    struct storage_options options = {.segment_bytes = SMALL_SEGMENT};
    struct memory_vfs *memory = memory_create();
    struct machine *empty = kv_create();
    struct metadata metadata = {.cluster_id = "old", .self = SELF, .directory_id = 70};
    struct error error;
    ck_assert_int_eq(storage_init(&memory->vfs, &options, &metadata, NULL, &error), ERROR_NONE);
    ck_assert_int_eq(salvage_read(&salvage, empty, &memory->vfs, &report, &error), ERROR_MISSING);
    salvage_deinit(&salvage);
    memory_destroy(memory);
    empty->ops->destroy(empty);
}
END_TEST

UNIT_MAIN("salvage")
