/* check_gateway_protocol.c - the bytes of a link's frames, and which ones are refused. */
#include "common/gateway_protocol.h"
#include "test/unit/support/unit.h"

static const struct gateway_attach usual_attach = {.lane = 1,
                                                   .epoch = 2,
                                                   .preamble_size = 3,
                                                   .start = GATEWAY_FIRST_OFFSET + 4,
                                                   .resent_end = GATEWAY_FIRST_OFFSET + 6,
                                                   .progress = {GATEWAY_FIRST_OFFSET + 5, 7},
                                                   .message_position = 8,
                                                   .waited_ms = 9,
                                                   .address = "h:1"};

#define BYTES(text) (const u8 *)(text), sizeof(text) - 1

static enum gateway_decoded decode(const u8 *data, size_t size)
{
    struct gateway_frame frame;
    size_t used = 0;
    return gateway_frame_decode(data, size, &frame, &used);
}

/* Both directions, and that each shorter prefix is incomplete. */
static void check_bytes(struct gateway_frame frame, const u8 *bytes, size_t size)
{
    for (int pass = 0; pass < 2; pass++) {
        struct buffer encoded = {};
        gateway_frame_encode(&frame, &encoded);
        ck_assert_uint_eq(encoded.size, size);
        ck_assert_mem_eq(encoded.data, bytes, size);
        buffer_deinit(&encoded);
        size_t used = 0;
        frame = (struct gateway_frame){};
        ck_assert_int_eq(gateway_frame_decode(bytes, size, &frame, &used), GATEWAY_WHOLE);
        ck_assert_uint_eq(used, size);
    }
    for (size_t cut = 0; cut < size; cut++)
        ck_assert_int_eq(decode(bytes, cut), GATEWAY_INCOMPLETE);
}

START_TEST(frames__have_their_bytes)
{
    check_bytes((struct gateway_frame){.kind = GATEWAY_PING, .ping = 0x201},
                BYTES("\1\10\0\0\0\0\0\0\1\2\0\0\0\0\0\0"));
    check_bytes((struct gateway_frame){.kind = GATEWAY_DRAIN}, BYTES("\2\0\0\0\0\0\0\0"));
    check_bytes((struct gateway_frame){.kind = GATEWAY_ATTACH, .number = 1, .attach = usual_attach},
                BYTES("\3\77\0\0\1\0\0\0"
                      "\1\0\0\0\0\0\0\0\2\0\0\0\3\0\0\0"
                      "\4\0\0\0\1\0\0\0\6\0\0\0\1\0\0\0"
                      "\5\0\0\0\1\0\0\0\7\0\0\0\0\0\0\0"
                      "\10\0\0\0\0\0\0\0\11\0\0\0h:1"));
    check_bytes((struct gateway_frame){.kind = GATEWAY_INPUT,
                                       .number = GATEWAY_ATTACHMENTS_MAX,
                                       .progress = {1, 2},
                                       .payload = (const u8 *)"in",
                                       .payload_size = 2},
                BYTES("\4\22\0\0\0\0\1\0\1\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0in"));
    check_bytes((struct gateway_frame){.kind = GATEWAY_LEAVE, .number = 2},
                BYTES("\5\0\0\0\2\0\0\0"));
    check_bytes((struct gateway_frame){.kind = GATEWAY_ABANDON, .number = 2},
                BYTES("\6\0\0\0\2\0\0\0"));
    check_bytes((struct gateway_frame){.kind = GATEWAY_CREDIT, .number = 2, .credit = 65536},
                BYTES("\7\4\0\0\2\0\0\0\0\0\1\0"));
    check_bytes(
        (struct gateway_frame){.kind = GATEWAY_STATUS, .status = {1, 2, 3, 13, false, true}},
        BYTES("\10\35\0\0\0\0\0\0"
              "\1\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0\3\0\0\0\0\0\0\0\15\0\0\0\2"));
    check_bytes(
        (struct gateway_frame){
            .kind = GATEWAY_OUTPUT, .number = 2, .payload = (const u8 *)"out", .payload_size = 3},
        BYTES("\11\3\0\0\2\0\0\0out"));
    check_bytes((struct gateway_frame){.kind = GATEWAY_DETACH, .number = 2, .detach = DETACH_LOST},
                BYTES("\12\1\0\0\2\0\0\0\3"));
}
END_TEST

START_TEST(decode__accepts_a_longer_status)
{
    ck_assert_int_eq(decode(BYTES("\10\36\0\0\0\0\0\0"
                                  "\1\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0\3\0\0\0\0\0\0\0\15\0\0\0\2x")),
                     GATEWAY_WHOLE);
}
END_TEST

START_TEST(decode__refuses_a_bad_frame)
{
    static const struct {
        const u8 *bytes;
        size_t size;
    } cases[] = {{BYTES("\0\0\0\0\1\0\0\0")},     /* no such kind */
                 {BYTES("\13\0\0\0\1\0\0\0")},    /* the same */
                 {BYTES("\4\21\0\1\1\0\0\0")},    /* too large, before its body has come */
                 {BYTES("\5\0\0\0\1\0\1\0")},     /* too high a number */
                 {BYTES("\5\0\0\0\0\0\0\0")},     /* LEAVE for the link */
                 {BYTES("\2\0\0\0\1\0\0\0")},     /* DRAIN for an attachment */
                 {BYTES("\1\1\0\0\0\0\0\0x")},    /* a short PING */
                 {BYTES("\3\1\0\0\1\0\0\0x")},    /* ATTACH */
                 {BYTES("\4\1\0\0\1\0\0\0x")},    /* INPUT */
                 {BYTES("\7\1\0\0\1\0\0\0x")},    /* CREDIT */
                 {BYTES("\10\1\0\0\0\0\0\0x")},   /* STATUS */
                 {BYTES("\11\0\0\0\1\0\0\0")},    /* OUTPUT */
                 {BYTES("\6\1\0\0\1\0\0\0x")},    /* ABANDON with a body */
                 {BYTES("\12\1\0\0\1\0\0\0\4")}}; /* no such DETACH */
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++)
        ck_assert_msg(decode(cases[i].bytes, cases[i].size) == GATEWAY_MALFORMED, "case %zu", i);
}
END_TEST

START_TEST(decode__refuses_an_impossible_attach)
{
    struct gateway_attach cases[8];
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++)
        cases[i] = usual_attach;
    cases[0].lane = 0;
    cases[1].epoch = 0;
    cases[2].start = GATEWAY_FIRST_OFFSET - 1;
    cases[3].progress.delivered = usual_attach.start - 1;
    cases[4].progress.delivered = usual_attach.resent_end + 1;
    cases[5].resent_end = UINT64_MAX;
    cases[6].preamble_size = 0; /* a new client has sent nothing before */
    cases[7].address[1] = '\n'; /* it would forge a line of CLIENT LIST */
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        struct buffer bytes = {};
        gateway_frame_encode(
            &(struct gateway_frame){.kind = GATEWAY_ATTACH, .number = 1, .attach = cases[i]},
            &bytes);
        ck_assert_msg(decode(bytes.data, bytes.size) == GATEWAY_MALFORMED, "case %zu", i);
        buffer_deinit(&bytes);
    }
}
END_TEST

UNIT_MAIN("gateway_protocol")
