/* check_kv_streams.c - streams. test_redis_collections.py compares all commands with Redis. */
#include "server/kv/types/kv_stream.h"
#include "test/unit/support/kv_collection_story.h"

#define TOP "18446744073709551615"

START_TEST(kv_stream_id_store__keeps_value_and_order)
{
    static const u64 numbers[] = {0, 1, 255, 256, 65535, 65536, (u64)1 << 56, UINT64_MAX};
    const size_t count = ARRAY_LENGTH(numbers);
    u8 stored[2][KV_STREAM_ID_SIZE_MAX] = {{0}};
    for (size_t i = 0; i < count * count; i++) {
        const struct kv_stream_id id = {numbers[i / count], numbers[i % count]};
        const struct kv_argument key = kv_stream_id_store(id, stored[i % 2]);
        const struct kv_stream_id loaded = kv_stream_id_load(&key);
        ck_assert(loaded.ms == id.ms && loaded.sequence == id.sequence);
        ck_assert(i == 0 || memcmp(stored[1 - i % 2], key.data, key.size) < 0);
    }
}
END_TEST

#define BYTES(text) (&(const struct kv_argument){(const u8 *)(text), sizeof(text) - 1})

START_TEST(kv_stream_entry_is_valid__rejects_malformed_entries)
{
    ck_assert(kv_stream_entry_is_valid(BYTES("\1\7\0"), BYTES("\1f\0")));
    const struct kv_argument *ids[] = {BYTES(""),         BYTES("\0\0"),
                                       BYTES("\1\7"),     BYTES("\2\0\7\0"),
                                       BYTES("\1\7\0\0"), BYTES("\011abcdefghi\0")};
    const struct kv_argument *entries[] = {BYTES(""), BYTES("\1f"), BYTES("\1f\2v"),
                                           BYTES("\0\0\200"), BYTES("\0\200\200\200\200\200\0")};
    for (size_t i = 0; i < ARRAY_LENGTH(ids); i++)
        ck_assert_msg(!kv_stream_entry_is_valid(ids[i], BYTES("\1f\0")), "ID %zu", i);
    for (size_t i = 0; i < ARRAY_LENGTH(entries); i++)
        ck_assert_msg(!kv_stream_entry_is_valid(BYTES("\1\7\0"), entries[i]), "entry %zu", i);
}
END_TEST

START_TEST(xadd__ids_rise_although_clocks_differ)
{
    struct machine *machine = collection_machine();
    origin_wall_us = 5000999;
    ck_assert_str_eq(run_extended(machine, "xadd s * f v"), "$6 5000-0");
    origin_wall_us = 4000000;
    ck_assert_str_eq(run_extended(machine, "xadd s maxlen 0 * f v"), "$6 5000-1");
    ck_assert_str_eq(run_extended(machine, "xlen s"), ":0");
    ck_assert_str_eq(run_extended(machine, "xadd s * f v"), "$6 5000-2");
    (void)run_extended(machine, "xadd s 5000-" TOP " f v");
    ck_assert_ptr_nonnull(strstr(run_extended(machine, "xadd s 5000-* f v"), "equal or smaller"));
    ck_assert_str_eq(run_extended(machine, "xadd s * f v"), "$6 5001-0");
    (void)run_extended(machine, "xadd s " TOP "-" TOP " f v");
    ck_assert_ptr_nonnull(strstr(run_extended(machine, "xadd s * f v"), "exhausted"));
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(commands__ranges_trimming_and_reading)
{
    COLLECTION_STORY({"xadd s nomkstream 1 f v", "_"}, {"xadd s 0-* a 1", "$3 0-1"},
                     {"xadd s 1 b _", "$3 1-0"}, {"xadd s 1-* c 3", "$3 1-1"},
                     {"xadd s 2 d 4", "$3 2-0"},
                     {"xrange s (0-1 1 count 1", "*1 *2 $3 1-0 *2 $1 b $0 "},
                     {"xrevrange s 1 - count 1", "*1 *2 $3 1-1 *2 $1 c $1 3"},
                     {"xread block 0 streams s $", "*-1"},
                     {"xread streams none s 0 1-1", "@1 $1 s *1 *2 $3 2-0 *2 $1 d $1 4"},
                     {"xtrim s maxlen ~ 0 limit 1", ":1"}, {"xtrim s minid ~ 1-1", ":1"},
                     {"xdel s 1-1 2 2", ":2"}, {"type s", "+stream"});
}
END_TEST

START_TEST(xadd__shares_field_names_by_position)
{
    COLLECTION_STORY({"xadd s 1 a 1 _ 2", "$3 1-0"}, {"xadd s 2 _ 3 a 4 a 5", "$3 2-0"},
                     {"xadd s 3 b 6", "$3 3-0"}, {"xadd s 4 a 7", "$3 4-0"},
                     {"xrange s 1 1", "*1 *2 $3 1-0 *4 $1 a $1 1 $0  $1 2"}, {"xdel s 1", ":1"},
                     {"xrange s 2 2", "*1 *2 $3 2-0 *6 $0  $1 3 $1 a $1 4 $1 a $1 5"},
                     {"xrevrange s + 3", "*2 *2 $3 4-0 *2 $1 a $1 7 *2 $3 3-0 *2 $1 b $1 6"});
}
END_TEST

UNIT_MAIN("kv_streams")
