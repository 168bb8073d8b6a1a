/* check_entry.c - records: what is written is read back, and nothing else is taken for one. */
#include "server/rules/entry.h"

#include "common/crc32c.h"
#include "test/unit/support/unit.h"

static struct entry sample_entry(const char *payload)
{
    return (struct entry){
        .id = {.term = 3, .index = 7},
        .type = ENTRY_COMMAND,
        .version = ENTRY_VERSION,
        .time_ns = 0x1122334455667788,
        .session = 5,
        .serial = 6,
        .payload = (const u8 *)payload,
        .payload_size = (u32)strlen(payload),
    };
}

START_TEST(record_encode__is_read_back)
{
    u8 bytes[128];
    struct entry entry = sample_entry("hello"), got;
    record_encode(&entry, bytes);
    u32 size = record_decode(bytes, sizeof(bytes), &got);
    ck_assert_uint_eq(size, RECORD_HEADER_SIZE + 5);
    ck_assert_uint_eq(got.id.term, 3);
    ck_assert_uint_eq(got.id.index, 7);
    ck_assert_int_eq(got.type, ENTRY_COMMAND);
    ck_assert_uint_eq(got.version, ENTRY_VERSION);
    ck_assert_uint_eq(got.time_ns, 0x1122334455667788);
    ck_assert_uint_eq(got.session, 5);
    ck_assert_uint_eq(got.serial, 6);
    ck_assert_uint_eq(got.payload_size, 5);
    ck_assert_mem_eq(got.payload, "hello", 5);
    ck_assert_ptr_eq(got.payload, bytes + RECORD_HEADER_SIZE);
}
END_TEST

START_TEST(record_encode__layout_is_as_documented)
{
    u8 bytes[128];
    struct entry entry = sample_entry("x");
    record_encode(&entry, bytes);
    ck_assert_uint_eq(load_u32(bytes + 4), 57);
    ck_assert_uint_eq(load_u64(bytes + 8), 7);
    ck_assert_uint_eq(load_u64(bytes + 16), 3);
    ck_assert_uint_eq(load_u64(bytes + 24), 0x1122334455667788);
    ck_assert_uint_eq(load_u64(bytes + 32), 5);
    ck_assert_uint_eq(load_u64(bytes + 40), 6);
    ck_assert_uint_eq(bytes[48], 3);
    ck_assert_uint_eq(bytes[49], 1);
    ck_assert_mem_eq(bytes + 50, "\0\0\0\0\0\0", 6);
    ck_assert_uint_eq(bytes[56], 'x');
    ck_assert_uint_eq(load_u32(bytes), crc32c(0, bytes + 4, 53));
}
END_TEST

START_TEST(record_encode__payload_may_lie_in_place)
{
    u8 apart[128], in_place[128];
    struct entry entry = sample_entry("same");
    record_encode(&entry, apart);
    memcpy(in_place + RECORD_HEADER_SIZE, "same", 4);
    entry.payload = in_place + RECORD_HEADER_SIZE;
    record_encode(&entry, in_place);
    ck_assert_mem_eq(apart, in_place, RECORD_HEADER_SIZE + 4);
}
END_TEST

START_TEST(record_encode__without_payload)
{
    u8 bytes[RECORD_HEADER_SIZE];
    struct entry entry = {.id = {1, 1}, .type = ENTRY_NOOP, .version = ENTRY_VERSION}, got;
    record_encode(&entry, bytes);
    ck_assert_uint_eq(record_decode(bytes, sizeof(bytes), &got), RECORD_HEADER_SIZE);
    ck_assert_uint_eq(got.payload_size, 0);
}
END_TEST

START_TEST(record_decode__every_flipped_bit_is_found)
{
    u8 bytes[128];
    struct entry entry = sample_entry("payload"), got;
    record_encode(&entry, bytes);
    u32 size = record_size_of(&entry);
    for (u32 bit = 0; bit < size * 8; bit++) {
        bytes[bit / 8] ^= (u8)(1u << bit % 8);
        ck_assert_uint_eq(record_decode(bytes, size, &got), 0);
        bytes[bit / 8] ^= (u8)(1u << bit % 8);
    }
    ck_assert_uint_eq(record_decode(bytes, size, &got), size);
}
END_TEST

START_TEST(record_decode__every_cut_is_found)
{
    u8 bytes[128];
    struct entry entry = sample_entry("payload"), got;
    record_encode(&entry, bytes);
    for (u32 size = 0; size < record_size_of(&entry); size++)
        ck_assert_uint_eq(record_decode(bytes, size, &got), 0);
}
END_TEST

START_TEST(record_decode__padding_that_is_not_zero_is_refused)
{
    u8 bytes[128];
    struct entry entry = sample_entry("x"), got;
    record_encode(&entry, bytes);
    bytes[55] = 1;
    store_u32(bytes, crc32c(0, bytes + 4, record_size_of(&entry) - 4));
    ck_assert_uint_eq(record_decode(bytes, sizeof(bytes), &got), 0);
}
END_TEST

START_TEST(record_decode__size_out_of_bounds_is_refused)
{
    u8 bytes[RECORD_HEADER_SIZE] = {0};
    struct entry got;
    ck_assert_uint_eq(record_decode(bytes, sizeof(bytes), &got), 0);
    store_u32(bytes + 4, RECORD_HEADER_SIZE - 1);
    ck_assert_uint_eq(record_decode(bytes, sizeof(bytes), &got), 0);
    store_u32(bytes + 4, UINT32_MAX);
    ck_assert_uint_eq(record_decode(bytes, SIZE_MAX, &got), 0);
}
END_TEST

START_TEST(record_peek__agrees_with_decode)
{
    u8 bytes[128];
    struct entry entry = sample_entry("peek"), decoded = {0}, peeked = {0};
    record_encode(&entry, bytes);
    ck_assert_uint_eq(record_decode(bytes, sizeof(bytes), &decoded), record_peek(bytes, &peeked));
    ck_assert_uint_eq(decoded.id.index, peeked.id.index);
    ck_assert_ptr_eq(decoded.payload, peeked.payload);
    ck_assert_uint_eq(decoded.payload_size, peeked.payload_size);
}
END_TEST

/* Encodes entries {terms[i], first + i} one after another; returns the bytes used. */
static size_t encode_run(u8 *to, u64 first, const u64 *terms, u32 count)
{
    size_t at = 0;
    for (u32 i = 0; i < count; i++) {
        struct entry entry = sample_entry("run");
        entry.id = (struct entry_id){.term = terms[i], .index = first + i};
        record_encode(&entry, to + at);
        at += record_size_of(&entry);
    }
    return at;
}

START_TEST(records_check__takes_a_run)
{
    u8 bytes[512];
    const char *why;
    size_t size = encode_run(bytes, 4, (u64[]){1, 1, 2}, 3);
    ck_assert(records_check(bytes, size, 4, 3, &why));
    ck_assert(records_check(bytes, 0, 4, 0, &why));
}
END_TEST

START_TEST(records_check__refuses_what_is_no_run)
{
    u8 bytes[512];
    const char *why = NULL;
    size_t size = encode_run(bytes, 4, (u64[]){1, 1, 2}, 3);
    ck_assert(!records_check(bytes, size, 5, 3, &why));
    ck_assert_str_eq(why, "a record's index is not consecutive");
    ck_assert(!records_check(bytes, size, 4, 2, &why));
    ck_assert_str_eq(why, "bytes follow the last record");
    ck_assert(!records_check(bytes, size, 4, 4, &why));
    ck_assert(!records_check(bytes, size - 1, 4, 3, &why));
    ck_assert_str_eq(why, "a record is truncated, out of bounds, or fails its checksum");
    size = encode_run(bytes, 4, (u64[]){1, 3, 2}, 3);
    ck_assert(!records_check(bytes, size, 4, 3, &why));
    ck_assert_str_eq(why, "a record's term is below the one before it");
}
END_TEST

/* Returns the size of four records with these payload sizes. */
static u32 encode_sizes(u8 *to, const u32 sizes[4])
{
    u32 size = 0;
    for (u32 i = 0; i < 4; i++) {
        struct entry entry = sample_entry("");
        u8 *payload = to + size + RECORD_HEADER_SIZE;
        for (u32 at = 0; at < sizes[i]; at++)
            payload[at] = (u8)(at % 251 + i);
        entry.payload = payload;
        entry.payload_size = sizes[i];
        record_encode(&entry, to + size);
        size += record_size_of(&entry);
    }
    return size;
}

START_TEST(records_crc32c__equals_the_checksum_of_the_bytes)
{
    enum { EDGE = 16 * KIB - RECORD_HEADER_SIZE };
    static const u32 sizes[][4] = {{0, 1, 2, 3},
                                   {70001, EDGE, EDGE + 1, 65536},
                                   {70001, EDGE - 1, 65536, 0},
                                   {5, 70001, 65536, 5}};
    static u8 bytes[256 * KIB];
    for (size_t i = 0; i < ARRAY_LENGTH(sizes); i++) {
        u32 size = encode_sizes(bytes, sizes[i]);
        ck_assert_uint_eq(records_crc32c(0, bytes, size), crc32c(0, bytes, size));
        ck_assert_uint_eq(records_crc32c(77, bytes, size), crc32c(77, bytes, size));
    }
    ck_assert_uint_eq(records_crc32c(77, bytes, 0), 77);
}
END_TEST

START_TEST(records_crc32c__does_not_vouch_for_a_corrupt_large_record)
{
    static u8 bytes[256 * KIB];
    u32 size = encode_sizes(bytes, (u32[]){70001, 65536, 5, 5});
    bytes[70000] ^= 1;
    ck_assert_uint_ne(records_crc32c(0, bytes, size), crc32c(0, bytes, size));
    store_u32(bytes + 4, size + 1); /* a corrupt size is not followed out of bounds */
    ck_assert_uint_eq(records_crc32c(0, bytes, size), crc32c(0, bytes, size));
}
END_TEST

START_TEST(entry_type_word__names_all_that_are_known)
{
    ck_assert_str_eq(entry_type_word(ENTRY_NOOP), "noop");
    ck_assert_str_eq(entry_type_word(ENTRY_CONFIGURATION), "configuration");
    ck_assert_str_eq(entry_type_word(ENTRY_COMMAND), "command");
    ck_assert_str_eq(entry_type_word(ENTRY_FEATURE), "feature");
    ck_assert_str_eq(entry_type_word(ENTRY_SESSION), "session");
    ck_assert_str_eq(entry_type_word(ENTRY_QUOTA), "quota");
    ck_assert_str_eq(entry_type_word(ENTRY_MACHINE_VERSION), "version");
    for (u32 type = 0; type < 256; type++)
        ck_assert_int_eq(entry_type_known((u8)type), type >= 1 && type <= 7);
}
END_TEST

UNIT_MAIN("entry")
