/* check_blocking_steps.c - tests of server/clients/push/blocking_steps.c. */
#include "server/clients/push/blocking_steps.h"

#include <string.h>

#include "test/unit/support/unit.h"

static struct waiters waiters;
static struct blocking_steps steps;

static enum blocking_next reply_to(enum kv_command expected, const char *reply)
{
    struct blocking_request request;
    blocking_steps_request(&steps, &request);
    ck_assert_int_eq(request.command, expected);
    return blocking_steps_take_reply(&steps, &waiters, (const u8 *)reply, strlen(reply), 0);
}

START_TEST(take_reply__resolves_again_when_a_string_has_become_a_stream)
{
    static const char *const words[] = {"BLOCK", "0", "STREAMS", "k", "$"};
    struct kv_argument arguments[ARRAY_LENGTH(words)];
    u32 count = ARRAY_LENGTH(words);
    for (u32 i = 0; i < count; i++)
        arguments[i] = (struct kv_argument){(const u8 *)words[i], (u32)strlen(words[i])};
    const struct kv_command_info *info = kv_command_info(KV_XREAD);
    struct blocking_form form;
    ck_assert(blocking_form_parse(info, arguments, count, &form));
    waiters_init(&waiters);
    (void)blocking_steps_begin(&steps, &waiters, 0, info, arguments, count, &form, 0);

    ck_assert_int_eq(reply_to(KV_XREVRANGE, "-WRONGTYPE a string\r\n"), BLOCKING_SUBMIT);
    ck_assert_int_eq(reply_to(KV_XREAD, "*-1\r\n"), BLOCKING_SUBMIT);
    ck_assert_int_eq(reply_to(KV_XREVRANGE, "*1\r\n*2\r\n$3\r\n7-1\r\n*0\r\n"), BLOCKING_SUBMIT);
    ck_assert(kv_word_is(&steps.words[count], "7-1"));
    ck_assert_int_eq(reply_to(KV_XREAD, "*-1\r\n"), BLOCKING_WAIT);

    blocking_steps_end(&steps, &waiters, false);
    waiters_deinit(&waiters);
}
END_TEST

static void wake(const struct kv_argument *key, bool filled)
{
    bool expired;
    (void)waiters_signal(&waiters, 0, key, KV_TYPE_LIST, filled);
    waiters_deliver(&waiters);
    ck_assert_ptr_eq(waiters_take(&waiters, 0, &expired), &steps.waiter);
}

START_TEST(request__skips_the_probe_only_after_a_push)
{
    const struct kv_argument arguments[] = {{(const u8 *)"k", 1}, {(const u8 *)"0", 1}};
    const struct kv_command_info *info = kv_command_info(KV_BLPOP);
    struct blocking_form form;
    ck_assert(blocking_form_parse(info, arguments, 2, &form));
    waiters_init(&waiters);
    (void)blocking_steps_begin(&steps, &waiters, 0, info, arguments, 2, &form, 0);

    ck_assert_int_eq(reply_to(KV_EXISTS, ":0\r\n"), BLOCKING_WAIT);
    wake(arguments, true);
    ck_assert_int_eq(reply_to(KV_BLPOP, "*-1\r\n"), BLOCKING_WAIT);
    wake(arguments, false);
    ck_assert_int_eq(reply_to(KV_EXISTS, ":0\r\n"), BLOCKING_WAIT);
    (void)waiters_signal(&waiters, 0, arguments, KV_TYPE_LIST, true);
    wake(NULL, false); /* a flush follows the push */
    ck_assert_int_eq(reply_to(KV_EXISTS, ":0\r\n"), BLOCKING_WAIT);

    blocking_steps_end(&steps, &waiters, false);
    waiters_deinit(&waiters);
}
END_TEST

UNIT_MAIN("blocking_steps")
