/* check_failure.c - the sentences that clients are told, each of which is one value. */
#include "server/mail/failure.h"

#include "common/value.h"
#include "test/unit/support/unit.h"

static char words[256];

/* The failure's sentence, in `words`. */
static void say(const struct failure *failure)
{
    struct buffer text;
    struct value value;
    buffer_init(&text);
    failure_value(failure, &text);
    ck_assert_uint_eq(value_read(text.data, text.size, &value), text.size);
    ck_assert_int_eq(value.kind, VALUE_ERROR);
    ck_assert_uint_lt(value.size, sizeof(words));
    memcpy(words, value.data, value.size);
    words[value.size] = '\0';
    buffer_deinit(&text);
}

/* The two kinds are told apart by their words: a definite one says so, and only the indefinite one
 * begins with TIMEOUT. */
START_TEST(failure_value__says_whether_anything_was_executed)
{
    static const enum command_failure failures[] = {
#define X(name, definite, text) name,
        COMMAND_FAILURES(X)
#undef X
    };
    for (u32 i = 0; i < ARRAY_LENGTH(failures); i++) {
        if (failures[i] == COMMAND_ORDER_FAILED)
            continue;
        say(&(struct failure){.why = failures[i]});
        ck_assert_str_eq(words, failure_words(failures[i]));
        bool timeout = strncmp(words, "TIMEOUT ", 8) == 0;
        ck_assert_int_eq(failure_is_definite(failures[i]), !timeout);
        ck_assert_int_eq(strstr(words, "nothing was executed") != NULL, !timeout);
    }
}
END_TEST

START_TEST(failure_value__of_an_order_names_the_server)
{
    for (u32 i = TRANSFER_BEGUN; i <= MEMBER_TOO_OLD; i++) {
        say(&(struct failure){
            .why = COMMAND_ORDER_FAILED, .result = (enum transfer_result)i, .about = UINT32_MAX});
        ck_assert_ptr_nonnull(strstr(words, "server"));
        ck_assert_ptr_nonnull(strstr(words, "4294967295"));
    }
}
END_TEST

UNIT_MAIN("failure")
