/* check_value.c - values, there and back. */
#include "common/value.h"
#include "common/value_scan.h"

#include "test/unit/support/unit.h"

static struct buffer bytes;

/* Reads the one value in `bytes`, and begins anew. */
static struct value read_one(void)
{
    struct value value;
    ck_assert(value_is_whole(bytes.data, bytes.size));
    ck_assert_uint_eq(value_read(bytes.data, bytes.size, &value), bytes.size);
    buffer_clear(&bytes);
    return value;
}

#define CK_VALUE(expected_kind, text)                       \
    do {                                                    \
        struct value got = read_one();                      \
        ck_assert_int_eq(got.kind, expected_kind);          \
        ck_assert_uint_eq(got.size, sizeof(text) - 1);      \
        ck_assert_mem_eq(got.data, text, sizeof(text) - 1); \
    } while (0)

START_TEST(value_read__gives_back_what_was_made)
{
    value_ok(&bytes);
    CK_VALUE(VALUE_WORD, "OK");
    value_word(&bytes, "string");
    CK_VALUE(VALUE_WORD, "string");
    value_integer(&bytes, INT64_MIN);
    CK_VALUE(VALUE_INTEGER, "-9223372036854775808");
    value_bytes(&bytes, "a\r\n\0b", 5);
    CK_VALUE(VALUE_BYTES, "a\r\n\0b");
    value_bytes(&bytes, NULL, 0);
    CK_VALUE(VALUE_BYTES, "");
    value_string(&bytes, "text");
    CK_VALUE(VALUE_BYTES, "text");
    value_null(&bytes);
    ck_assert_int_eq(read_one().kind, VALUE_NULL);
    value_array(&bytes, 0);
    struct value list = read_one();
    ck_assert_int_eq(list.kind, VALUE_ARRAY);
    ck_assert_uint_eq(list.count, 0);
    buffer_deinit(&bytes);
}
END_TEST

/* What comes from elsewhere into a sentence must not end it. */
START_TEST(value_error__is_one_line_and_bounded)
{
    static char many[3000];
    memset(many, 'x', sizeof(many) - 1);
    value_error(&bytes, "ERR no %s", "a\r\n+OK");
    CK_VALUE(VALUE_ERROR, "ERR no a  +OK");
    value_error(&bytes, "ERR no %s", "a\r\n");
    CK_VALUE(VALUE_ERROR, "ERR no a");
    value_error(&bytes, "ERR %s", many);
    ck_assert_uint_eq(read_one().size, 1023);
    buffer_deinit(&bytes);
}
END_TEST

/* What servers have sent each other from the beginning. */
START_TEST(value__stands_as_other_versions_expect)
{
    static const char expected[] = "*6\r\n+OK\r\n_\r\n:-7\r\n$1\r\nx\r\n*0\r\n-BUSY later\r\n";
    value_array(&bytes, 6);
    value_ok(&bytes);
    value_null(&bytes);
    value_integer(&bytes, -7);
    value_string(&bytes, "x");
    value_array(&bytes, 0);
    value_error(&bytes, "BUSY later");
    ck_assert_uint_eq(bytes.size, sizeof(expected) - 1);
    ck_assert_mem_eq(bytes.data, expected, bytes.size);
    buffer_deinit(&bytes);
}
END_TEST

START_TEST(value_short_string_size__accepts_only_what_value_read_does)
{
    static const char *const strings[] = {"$0\r\n\r\n", "$2\r\n\r\n\r\n",
                                          "$0010\r\n0123456789\r\n"};
    for (size_t i = 0; i < ARRAY_LENGTH(strings); i++) {
        const u8 *valid = (const u8 *)strings[i];
        size_t size = strlen(strings[i]);
        ck_assert_uint_eq(value_short_string_size(valid, size), size);
        for (size_t at = 0; at < size; at++) {
            ck_assert_uint_eq(value_short_string_size(valid, at), 0);
            for (u32 byte = 0; byte <= UINT8_MAX; byte++) {
                u8 changed[32];
                struct value part;
                memcpy(changed, valid, size);
                changed[at] = (u8)byte;
                size_t found = value_short_string_size(changed, size);
                ck_assert(found == 0 ||
                          (found == value_read(changed, size, &part) && part.kind == VALUE_BYTES));
            }
        }
    }
}
END_TEST

START_TEST(value_is_whole__neither_less_nor_more)
{
    value_array(&bytes, 2);
    value_string(&bytes, "x");
    for (size_t size = 0; size <= bytes.size; size++)
        ck_assert(!value_is_whole(bytes.data, size));
    value_integer(&bytes, 1);
    ck_assert(value_is_whole(bytes.data, bytes.size));
    value_ok(&bytes);
    ck_assert(!value_is_whole(bytes.data, bytes.size));
    buffer_deinit(&bytes);
}
END_TEST

START_TEST(value__nobody_waits)
{
    value_ok(NULL);
    value_null(NULL);
    value_word(NULL, "OK");
    value_integer(NULL, 1);
    value_bytes(NULL, "x", 1);
    value_array(NULL, 1);
    value_error(NULL, "ERR");
}
END_TEST

UNIT_MAIN("value")
