/* check_output.c - the queue of bytes on their way to a client: nothing is lost, moved or kept. */
#include "server/clients/connection/output.h"

#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/loans.h"
#include "common/memory.h"
#include "common/rng.h"
#include "common/value.h"
#include "test/unit/support/unit.h"

enum { LARGE = 1024 * 1024 };

/* Sends and hears until nothing is left; what is heard must go on as the bytes went in. */
static void drain(struct output *output, int *ends, u64 *heard)
{
    u8 got[8192];
    while (output->size > 0) {
        ssize_t sent = output_send(output, ends[0]);
        ck_assert(sent > 0 || (sent < 0 && errno == EAGAIN));
        ssize_t size = recv(ends[1], got, sizeof(got), MSG_DONTWAIT);
        for (ssize_t i = 0; i < size; i++)
            ck_assert_uint_eq(got[i], (u8)(*heard)++ % 251);
    }
}

START_TEST(output__what_goes_in_comes_out)
{
    int ends[2];
    u64 said = 0;
    u64 heard = 0;
    u8 *bytes = memory_alloc(3 * OUTPUT_PIECE_MAX);
    struct rng rng;
    struct output output;
    rng_init(&rng, 7);
    output_init(&output);
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    for (int round = 0; round < 300; round++) {
        size_t size = (size_t)rng_range(&rng, 0, round % 10 == 0 ? 3 * OUTPUT_PIECE_MAX : 600);
        for (size_t i = 0; i < size; i++)
            bytes[i] = (u8)said++ % 251;
        output_append(&output, bytes, size);
        ck_assert_uint_le(output.size, output.memory);
        if (round % 7 == 0)
            drain(&output, ends, &heard);
    }
    drain(&output, ends, &heard);
    u8 rest[8192];
    ssize_t size;
    while ((size = recv(ends[1], rest, sizeof(rest), MSG_DONTWAIT)) > 0)
        heard += (u64)size;
    ck_assert_uint_eq(heard, said);
    ck_assert_uint_eq(output.memory, 0);
    ck_assert_ptr_null(output.first);
    ck_assert_ptr_null(output.last);
    close(ends[0]);
    close(ends[1]);
    memory_free(bytes);
}
END_TEST

START_TEST(output__costs_little_more_than_it_holds)
{
    struct output output;
    u8 *bytes = memory_alloc_zero(1, LARGE);
    output_init(&output);
    output_append(&output, bytes, 5);
    ck_assert_uint_le(output.memory, OUTPUT_PIECE_MIN);
    for (int i = 0; i < 20000; i++) {
        output_append(&output, bytes, 100);
        ck_assert_uint_le(output.memory, 2 * output.size + OUTPUT_PIECE_MIN);
        ck_assert_uint_le(output.memory, output.size + output.size / 1000 + 2 * OUTPUT_PIECE_MAX);
    }
    u64 before = output.memory;
    output_append(&output, bytes, LARGE);
    ck_assert_uint_le(output.memory, before + LARGE + 64);
    output_deinit(&output);
    ck_assert_uint_eq(output.memory, 0);
    memory_free(bytes);
}
END_TEST

START_TEST(output__what_is_sent_is_given_back)
{
    int ends[2];
    struct output output;
    u8 *bytes = memory_alloc_zero(1, LARGE);
    output_init(&output);
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    for (int i = 0; i < 1000; i++)
        output_append(&output, bytes, 2000);
    while (output.size > 100000) {
        if (output_send(&output, ends[0]) < 0)
            ck_assert_int_eq(errno, EAGAIN);
        while (recv(ends[1], bytes, LARGE, MSG_DONTWAIT) > 0)
            continue;
        ck_assert_uint_le(output.memory, output.size + 2 * OUTPUT_PIECE_MAX + 4096);
    }
    output_deinit(&output);
    close(ends[0]);
    close(ends[1]);
    memory_free(bytes);
}
END_TEST

START_TEST(output__shares_a_large_message_and_counts_pushes_apart)
{
    static u8 text[5000];
    struct account account = {0};
    struct output outputs[2] = {0};
    struct shared_bytes *shared = shared_bytes_create(&account, text, sizeof(text));
    for (size_t i = 0; i < ARRAY_LENGTH(outputs); i++) {
        output_append(&outputs[i], "+OK\r\n", 5);
        for (int n = 0; n < 100; n++)
            output_push(&outputs[i], ">", 1, shared);
        output_audit(&outputs[i]);
        ck_assert_uint_eq(outputs[i].size - outputs[i].pushed, 5);
        ck_assert_uint_lt(outputs[i].memory, 100 * 200);
    }
    shared_bytes_release(shared);
    output_drop(&outputs[0], outputs[0].size - 1);
    output_audit(&outputs[0]);
    output_deinit(&outputs[1]);
    ck_assert_uint_eq(account.memory, sizeof(*shared) + sizeof(text));
    output_drop(&outputs[0], 1);
    ck_assert_uint_eq(account.memory, 0);
}
END_TEST

/* Takes everything out of the output, in steps that end inside its pieces. */
static void assert_holds(struct output *output, const struct buffer *expected)
{
    ck_assert_uint_eq(output->size, expected->size);
    for (size_t at = 0, size; output->size > 0; at += size) {
        const u8 *bytes = output_peek(output, &size);
        size = u64_min(size, 7001);
        ck_assert_mem_eq(bytes, expected->data + at, size);
        output_drop(output, size);
        output_audit(output);
    }
    ck_assert_uint_eq(output->memory, 0);
}

START_TEST(output__keeps_lent_blocks_and_is_charged_for_them)
{
    struct block *block = block_create(4 * LOAN_BYTES_MIN);
    for (u32 i = 0; i < block->size; i++)
        block->data[i] = (u8)(i % 251);
    /* All of it, too small a share, an empty string, and a large enough share. */
    const u32 sizes[] = {block->size, block->size / 2 - 1, 0, block->size / 2};
    struct loans loans = {0};
    struct buffer text = {0}, expected = {0}, copy = {0};
    struct output output = {0};
    value_array(&text, ARRAY_LENGTH(sizes));
    value_array(&expected, ARRAY_LENGTH(sizes));
    for (size_t i = 0; i < ARRAY_LENGTH(sizes); i++) {
        const u8 *data = block->data + block->size - sizes[i];
        loans_reply(&loans, &text, block, data, sizes[i]);
        value_bytes(&expected, data, sizes[i]);
    }
    ck_assert(value_is_whole(text.data, text.size));
    ck_assert_uint_eq(text.size + loans.bytes, expected.size);
    loans_copy(&loans, text.data, text.size, &copy);
    ck_assert_uint_eq(copy.size, expected.size);
    ck_assert_mem_eq(copy.data, expected.data, copy.size);

    output_append_lent(&output, text.data, text.size, &loans);
    ck_assert_uint_eq(block->references, 3);
    ck_assert_uint_ge(output.memory, 2 * (u64)block->size + sizes[1]);
    loans_clear(&loans);
    buffer_deinit(&text);
    assert_holds(&output, &expected);
    ck_assert_uint_eq(block->references, 1);
    block_release(block);
    buffer_deinit(&expected);
    buffer_deinit(&copy);
}
END_TEST

START_TEST(output__takes_a_buffer_between_other_bytes)
{
    struct buffer taken = {0}, expected = {0};
    struct output output = {0};
    for (int i = 0; i < 20000; i++)
        value_integer(&taken, i);
    value_ok(&expected);
    buffer_append(&expected, taken.data, taken.size);
    value_ok(&expected);
    output_append(&output, "+OK\r\n", 5);
    output_append_taken(&output, &taken);
    output_append(&output, "+OK\r\n", 5);
    ck_assert_ptr_null(taken.data);
    ck_assert_uint_ge(output.memory, expected.size);
    ck_assert_uint_le(output.memory, expected.size + 2 * OUTPUT_PIECE_MIN);
    assert_holds(&output, &expected);
    buffer_deinit(&expected);
}
END_TEST

UNIT_MAIN("output")
