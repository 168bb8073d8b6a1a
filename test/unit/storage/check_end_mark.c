/* check_end_mark.c - a start notices that the end of its log is gone, and only then. */
#include "server/storage/inside.h"
#include "server/storage/remains.h"
#include "test/unit/support/storage_world.h"

enum { TERM = 3, ENTRY_BYTES = 3000 };

static bool discard_mail(struct mail_slot *slot, struct mail *mail)
{
    (void)slot;
    mail_destroy(mail);
    return true;
}

static void append_in_background(struct world *world)
{
    static const struct mail_slot_ops ops = {.post = discard_mail};
    static struct mail_slot slot = {&ops};
    u64 first = story.count + 1;
    struct span span = story_write(&story, first, 1, TERM, ENTRY_BYTES);
    bool synced;
    while (storage_room(world->storage) < span.size) /* the next segment is being made */
        continue;
    ck_assert(storage_begin_append(world->storage, &span, 1, first, story_committed, &slot));
    ck_assert_int_eq(storage_finish_append(world->storage, true, &synced, &world->error),
                     ERROR_NONE);
    span_release(&span);
}

/* The log ends with two batches in segment 2. */
static struct world two_segments(bool in_background)
{
    struct world world = world_of(SMALL_SEGMENT);
    world_open(&world);
    ck_assert_int_eq(storage_save_metadata(world.storage, TERM, 0, &world.error), ERROR_NONE);
    for (int in_second = 0; in_second < 2; in_second += world.storage->segment.id == 2) {
        if (in_background)
            append_in_background(&world);
        else
            must_append(&world, story.count + 1, 1, TERM, ENTRY_BYTES);
    }
    return world;
}

static void stop(struct world *world, bool cleanly)
{
    if (cleanly)
        ck_assert_int_eq(storage_save_end(world->storage, &world->error), ERROR_NONE);
    storage_close(world->storage);
    world->storage = NULL;
    world->memory->locked = false;
}

static void zero_from(struct world *world, u64 offset)
{
    struct memory_content *content =
        memory_content_of(world->memory, "log/00000000000000000002.seg");
    memset(content->data + offset, 0, content->size - offset);
}

static void delete_newest_segments(struct world *world)
{
    for (u64 id = 2; id <= 4; id++) {
        char path[SEGMENT_PATH_SIZE];
        segment_path(id, path);
        enum error_code code = vfs_remove(&world->memory->vfs, path, &world->error);
        ck_assert(code == ERROR_NONE || (id > 2 && code == ERROR_MISSING));
    }
}

/* Starts, and returns what the server has promised. */
static struct entry_id start(struct world *world)
{
    struct storage_recovery recovery;
    enum error_code code =
        open_found(world->memory, SMALL_SEGMENT, &world->storage, &recovery, &world->error);
    ck_assert_msg(code == ERROR_NONE, "%s", world->error.text);
    return recovery.metadata.acked_through;
}

START_TEST(storage_open__notices_a_lost_newest_segment)
{
    for (int variant = 0; variant < 8; variant++) {
        bool cleanly = (variant & 1) != 0;
        struct world world = two_segments((variant & 2) != 0);
        stop(&world, cleanly);
        if ((variant & 4) != 0)
            delete_newest_segments(&world);
        else
            zero_from(&world, SEGMENT_HEADER_SIZE);
        for (int starts = 0; starts < 2; starts++) {
            struct entry_id promised = start(&world);
            ck_assert_uint_eq(promised.term, TERM);
            ck_assert_uint_eq(promised.index, cleanly ? story.count : LOST_INDEX);
            ck_assert(starts > 0 || strstr(found_lines, "the end of the log is missing") != NULL);
            stop(&world, true);
        }
        world_end(&world);
    }
}
END_TEST

START_TEST(storage_open__notices_any_zeroed_tail_after_a_clean_stop)
{
    for (u64 lost = 8; lost < 2 * ENTRY_BYTES; lost += 499) {
        struct world world = two_segments(false);
        u64 end = world.storage->offset;
        stop(&world, true);
        zero_from(&world, end - lost);
        ck_assert_uint_eq(start(&world).index, story.count);
        world_end(&world);
    }
}
END_TEST

/* The first stop's last entry is no longer the end. */
START_TEST(storage_open__a_start_makes_the_end_unknown_again)
{
    struct world world = two_segments(false);
    stop(&world, true);
    ck_assert_uint_eq(start(&world).index, 0);
    must_append(&world, story.count + 1, 1, TERM, 8);
    stop(&world, false);
    zero_from(&world, SEGMENT_HEADER_SIZE);
    ck_assert_uint_eq(start(&world).index, LOST_INDEX);
    world_end(&world);
}
END_TEST

START_TEST(storage_open__a_truncation_is_no_loss)
{
    struct world world = two_segments(false);
    must_append(&world, 2, 1, TERM, 8);
    stop(&world, true);
    ck_assert_uint_eq(start(&world).index, 0);
    ck_assert_uint_eq(found.count, 2);
    world_end(&world);
}
END_TEST

START_TEST(storage_open__a_repaired_log_raises_no_second_alarm)
{
    struct world world = two_segments(false);
    stop(&world, true);
    delete_newest_segments(&world);
    ck_assert_uint_ne(start(&world).index, 0);
    must_append(&world, found.count + 1, 9, TERM, 8);
    ck_assert_int_eq(storage_save_acked_through(world.storage, (struct entry_id){0}, &world.error),
                     ERROR_NONE);
    stop(&world, false);
    ck_assert_uint_eq(start(&world).index, 0);
    ck_assert(story_same(&found, &story));
    world_end(&world);
}
END_TEST

START_TEST(storage_open__one_intact_mark_is_enough)
{
    for (size_t slot = 0; slot < METADATA_SLOTS; slot++) {
        struct world world = two_segments(false);
        stop(&world, true);
        u8 *slots = memory_content_of(world.memory, "metadata")->data;
        slots[slot * METADATA_SLOT_PLACE + END_MARK_LIMIT - 1] ^= 1;
        delete_newest_segments(&world);
        ck_assert_uint_eq(start(&world).index, story.count);
        world_end(&world);
    }
}
END_TEST

START_TEST(storage_append__saves_the_mark_once_per_segment)
{
    struct world world = two_segments(false);
    struct metadata saved;
    ck_assert_int_eq(metadata_read(&world.memory->vfs, &world.report, &saved, &world.error),
                     ERROR_NONE);
    ck_assert_uint_eq(saved.end_mark.sequence, world.storage->sequence - 1);
    world_end(&world);
}
END_TEST

static u64 saved_mark(struct world *world)
{
    struct metadata saved;
    end_marker_hold(&world->storage->marker);
    ck_assert_int_eq(metadata_read(&world->memory->vfs, &world->report, &saved, &world->error),
                     ERROR_NONE);
    end_marker_release(&world->storage->marker, &world->storage->marker.saved);
    return saved.end_mark.sequence;
}

START_TEST(end_marker__marks_the_last_write_before_a_pause)
{
    for (int variant = 0; variant < 4; variant++) {
        struct world world = two_segments(false);
        storage_enable_marker(world.storage, NS_PER_MS);
        u64 offset = world.storage->offset;
        if ((variant & 1) != 0)
            append_in_background(&world);
        else
            must_append(&world, story.count + 1, 1, TERM, 8);
        while (saved_mark(&world) < world.storage->sequence)
            continue;
        if ((variant & 2) != 0)
            ck_assert_int_eq(storage_save_metadata(world.storage, TERM, 2, &world.error),
                             ERROR_NONE);
        stop(&world, false);
        zero_from(&world, offset);
        ck_assert_uint_eq(start(&world).index, LOST_INDEX);
        world_end(&world);
    }
}
END_TEST

START_TEST(storage_salvage__reports_a_lost_end)
{
    for (int cleanly = 0; cleanly < 2; cleanly++) {
        struct world world = two_segments(false);
        const struct storage_loader loader = {.each = story_take, .context = &found};
        struct remains remains;
        stop(&world, cleanly != 0);
        delete_newest_segments(&world);
        found.count = 0;
        ck_assert_int_eq(
            storage_salvage(&world.memory->vfs, &world.report, &loader, &remains, &world.error),
            ERROR_NONE);
        ck_assert_uint_eq(remains.last_index, story.count - 2);
        ck_assert_uint_eq(remains.reached_index, cleanly ? story.count : story.count - 2);
        ck_assert(remains.end_unknown == !cleanly);
        world_end(&world);
    }
}
END_TEST

UNIT_MAIN("end_mark")
