/* check_message_fields.c - compares the field-by-field codec with pb_encode and pb_decode. */
#include <pb_common.h>
#include <pb_decode.h>
#include <pb_encode.h>

#include "common/rng.h"
#include "server/peers/message_fields.h"
#include "test/unit/support/unit.h"

enum { MESSAGES = 2000, DAMAGES = 10 };

struct encoded {
    u8 bytes[2 * mailraft_Message_size];
    size_t size;
};

/* Zero in a quarter of the cases; otherwise of any width. */
static u64 random_value(struct rng *rng)
{
    return rng_chance(rng, 1, 4) ? 0 : rng_next(rng) >> rng_range(rng, 0, 63);
}

/* Walks nanopb's descriptors, so that fields added later are covered too. */
/* NOLINTNEXTLINE(misc-no-recursion): as deep as raft.proto nests */
static void fill(struct rng *rng, const pb_msgdesc_t *type, void *message)
{
    pb_field_iter_t field;
    ck_assert(pb_field_iter_begin(&field, type, message));
    do {
        u64 value = random_value(rng);
        if (PB_LTYPE(field.type) == PB_LTYPE_BOOL) {
            *(bool *)field.pData = value & 1;
        } else if (PB_LTYPE(field.type) != PB_LTYPE_SUBMESSAGE) {
            memcpy(field.pData, &value, field.data_size);
        } else if (PB_HTYPE(field.type) != PB_HTYPE_ONEOF) {
            *(bool *)field.pSize = value != 0;
            fill(rng, field.submsg_desc, field.pData);
        } else if (rng_chance(rng, 1, 5)) {
            *(pb_size_t *)field.pSize = field.tag;
            fill(rng, field.submsg_desc, field.pData);
        }
    } while (pb_field_iter_next(&field));
}

static mailraft_Message random_message(struct rng *rng)
{
    mailraft_Message message = mailraft_Message_init_zero;
    fill(rng, mailraft_Message_fields, &message);
    return message;
}

static void append_reference(struct encoded *to, const mailraft_Message *message)
{
    pb_ostream_t stream =
        pb_ostream_from_buffer(to->bytes + to->size, sizeof(to->bytes) - to->size);
    ck_assert(pb_encode(&stream, mailraft_Message_fields, message));
    to->size += stream.bytes_written;
}

/* Returns whether the input is valid. */
static bool check_decodes_alike(const struct encoded *input)
{
    mailraft_Message ours;
    mailraft_Message theirs = mailraft_Message_init_zero;
    memset(&ours, 0xff, sizeof(ours));
    pb_istream_t reference = pb_istream_from_buffer(input->bytes, input->size);
    bool valid = pb_decode(&reference, mailraft_Message_fields, &theirs);
    const char *why = message_fields_decode(input->bytes, input->size, &ours);
    ck_assert_int_eq(why == NULL, valid);
    if (!valid) {
        ck_assert_str_eq(why, PB_GET_ERROR(&reference));
        return false;
    }
    struct encoded got = {0};
    struct encoded expected = {0};
    append_reference(&got, &ours);
    append_reference(&expected, &theirs);
    ck_assert_mem_eq(&got, &expected, sizeof(got));
    return true;
}

START_TEST(message_fields_encode__same_bytes_as_pb_encode)
{
    struct rng rng;
    rng_init(&rng, 1);
    for (int i = 0; i < MESSAGES; i++) {
        mailraft_Message message = random_message(&rng);
        struct encoded expected = {0};
        append_reference(&expected, &message);
        u8 bytes[mailraft_Message_size];
        ck_assert_uint_eq(message_fields_encode(&message, bytes), expected.size);
        ck_assert_mem_eq(bytes, expected.bytes, expected.size);
    }
}
END_TEST

/* Protobuf merges two messages that follow each other. */
START_TEST(message_fields_decode__single_and_merged_messages)
{
    struct rng rng;
    rng_init(&rng, 2);
    for (int i = 0; i < MESSAGES; i++) {
        struct encoded input = {0};
        for (int part = 0; part < 2; part++) {
            mailraft_Message message = random_message(&rng);
            append_reference(&input, &message);
            ck_assert(check_decodes_alike(&input));
        }
    }
}
END_TEST

START_TEST(message_fields_decode__damaged_and_truncated_input)
{
    struct rng rng;
    rng_init(&rng, 3);
    int outcomes[2] = {0};
    for (int i = 0; i < MESSAGES; i++) {
        mailraft_Message message = random_message(&rng);
        struct encoded whole = {0};
        append_reference(&whole, &message);
        for (int damage = 0; damage < DAMAGES; damage++) {
            struct encoded input = whole;
            u64 at = rng_range(&rng, 0, input.size);
            if (damage == 0)
                input.size = at;
            input.bytes[at] = (u8)random_value(&rng);
            outcomes[check_decodes_alike(&input)]++;
        }
    }
    ck_assert_int_gt(outcomes[false], MESSAGES);
    ck_assert_int_gt(outcomes[true], MESSAGES);
}
END_TEST

/* Every length of a varint, with every last byte, as a key, a size and each type of value. */
START_TEST(message_fields_decode__varints_at_their_limits)
{
    static const char *const starts[] = {"", "\x08", "\x10", "\x20", "\x3a", "\x3a\x0b\x08"};
    for (size_t i = 0; i < ARRAY_LENGTH(starts); i++) {
        for (u32 form = 0; form < 2 * 12 * 256; form++) {
            struct encoded input = {.size = strlen(starts[i])};
            size_t more = form / 256 % 12;
            memcpy(input.bytes, starts[i], input.size);
            memset(input.bytes + input.size, form < 12 * 256 ? 0x80 : 0xff, more);
            input.size += more;
            input.bytes[input.size++] = (u8)form;
            (void)check_decodes_alike(&input);
        }
    }
}
END_TEST

START_TEST(publication_fields__same_as_nanopb)
{
    struct rng rng;
    rng_init(&rng, 4);
    for (int i = 0; i < MESSAGES; i++) {
        mailraft_Publication sent;
        mailraft_Publication received;
        memset(&sent, 0, sizeof(sent));
        fill(&rng, mailraft_Publication_fields, &sent);
        u8 expected[mailraft_Publication_size];
        u8 bytes[mailraft_Publication_size];
        pb_ostream_t stream = pb_ostream_from_buffer(expected, sizeof(expected));
        ck_assert(pb_encode(&stream, mailraft_Publication_fields, &sent));
        ck_assert_uint_eq(publication_fields_encode(&sent, bytes), stream.bytes_written);
        ck_assert_mem_eq(bytes, expected, stream.bytes_written);
        ck_assert_ptr_null(publication_fields_decode(bytes, stream.bytes_written, &received));
        ck_assert_mem_eq(&received, &sent, sizeof(sent));
    }
}
END_TEST

UNIT_MAIN("message_fields")
