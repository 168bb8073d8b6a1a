/* check_sessions.c - which writes are executed, decided by the log alone. */
#include "server/rules/requests/sessions.h"

#include "test/unit/support/rules_unit.h"

static struct sessions sessions;
static struct configuration configuration;

/* A configuration of the servers 1 .. count. */
static void begin(u32 count)
{
    struct error error;
    sessions = (struct sessions){0};
    configuration = (struct configuration){0};
    for (server_id id = 1; id <= count; id++)
        ck_assert_int_eq(configuration_add(&configuration, id, "a:1", "a:2", &error), ERROR_NONE);
}

static void registers(u64 index, server_id taker, u64 start_id)
{
    u8 payload[SESSION_PAYLOAD_SIZE];
    session_encode(taker, start_id, payload);
    struct entry entry = {.id = {1, index},
                          .type = ENTRY_SESSION,
                          .payload = payload,
                          .payload_size = sizeof(payload)};
    sessions_register(&sessions, &configuration, &entry);
}

static bool executes(u64 session, u64 serial)
{
    struct entry entry = {.type = ENTRY_COMMAND, .session = session, .serial = serial};
    struct admitted ignored;
    return sessions_admit(&sessions, &entry, &ignored);
}

START_TEST(sessions_admit__each_serial_once_and_none_behind_a_later_one)
{
    begin(3);
    registers(5, 2, 77);
    ck_assert(executes(5, 1));
    ck_assert(!executes(5, 1));
    ck_assert(executes(5, 4));
    ck_assert(!executes(5, 3));
    ck_assert(!executes(5, 4));
    ck_assert(executes(5, 5));
}
END_TEST

START_TEST(sessions_admit__sessions_do_not_know_each_other)
{
    begin(3);
    registers(5, 2, 77);
    registers(6, 3, 78);
    ck_assert(executes(5, 9));
    ck_assert(executes(6, 1));
}
END_TEST

START_TEST(sessions_admit__who_names_no_session_is_always_executed)
{
    begin(3);
    ck_assert(executes(0, 0));
    ck_assert(executes(0, 0));
}
END_TEST

START_TEST(sessions_admit__nothing_of_a_session_that_is_not_in_force)
{
    begin(3);
    ck_assert(!executes(4, 1));
    registers(5, 2, 77);
    registers(9, 2, 79); /* it has started anew */
    ck_assert(!executes(5, 1));
    ck_assert(executes(9, 1));
}
END_TEST

START_TEST(sessions_take_back__a_command_that_is_executed_later)
{
    begin(3);
    registers(5, 2, 77);
    ck_assert(executes(5, 3));
    struct entry entry = {.type = ENTRY_COMMAND, .session = 5, .serial = 4};
    struct admitted admitted;
    ck_assert(sessions_admit(&sessions, &entry, &admitted));
    sessions_take_back(&admitted);
    ck_assert(!executes(5, 3));
    ck_assert(executes(5, 4));
}
END_TEST

START_TEST(sessions_register__a_member_has_one_session_and_it_is_the_newest)
{
    begin(3);
    registers(5, 2, 77);
    registers(6, 3, 78);
    registers(9, 2, 79);
    ck_assert_uint_eq(sessions.count, 2);
    ck_assert_uint_eq(sessions_of(&sessions, 2)->number, 9);
    ck_assert_uint_eq(sessions_of(&sessions, 2)->start_id, 79);
    ck_assert_uint_eq(sessions_of(&sessions, 3)->number, 6);
    ck_assert_ptr_null(sessions_of(&sessions, 1));
}
END_TEST

START_TEST(sessions_register__a_full_table_forgets_who_has_left_the_oldest_first)
{
    begin(3);
    for (u32 i = 0; i < SESSIONS_MAX; i++) /* 1 .. 3 are members, and the oldest */
        registers(10 + i, 1 + i, 1000 + i);
    registers(500, 900, 1);
    ck_assert_uint_eq(sessions.count, SESSIONS_MAX);
    for (server_id id = 1; id <= 3; id++)
        ck_assert_ptr_nonnull(sessions_of(&sessions, id));
    ck_assert_ptr_null(sessions_of(&sessions, 4));
    ck_assert_ptr_nonnull(sessions_of(&sessions, 5));
}
END_TEST

START_TEST(sessions_register__a_payload_that_cannot_be_read_changes_nothing)
{
    begin(3);
    registers(5, 2, 77);
    struct entry entry = {
        .id = {1, 8}, .type = ENTRY_SESSION, .payload = (const u8 *)"abc", .payload_size = 3};
    sessions_register(&sessions, &configuration, &entry);
    ck_assert_uint_eq(sessions_of(&sessions, 2)->number, 5);
}
END_TEST

START_TEST(sessions_decode__what_was_encoded)
{
    struct buffer bytes;
    struct sessions read;
    buffer_init(&bytes);
    begin(3);
    registers(5, 2, 77);
    registers(6, 3, 78);
    ck_assert(executes(5, 41));
    sessions_encode(&sessions, &bytes);
    ck_assert(sessions_decode(bytes.data, bytes.size, &read));
    ck_assert_uint_eq(read.count, 2);
    ck_assert_uint_eq(sessions_digest(&read), sessions_digest(&sessions));
    ck_assert_uint_eq(sessions_of(&read, 2)->last, 41);
    buffer_deinit(&bytes);
}
END_TEST

START_TEST(sessions_decode__refuses_what_is_no_table)
{
    struct buffer bytes;
    struct sessions read;
    buffer_init(&bytes);
    begin(3);
    registers(5, 2, 77);
    registers(6, 3, 78);
    sessions_encode(&sessions, &bytes);
    ck_assert(!sessions_decode(bytes.data, bytes.size - 1, &read));
    store_u64(bytes.data, 6); /* two of the same number */
    ck_assert(!sessions_decode(bytes.data, bytes.size, &read));
    store_u64(bytes.data, 5);
    store_u64(bytes.data + 12, 0); /* no start */
    ck_assert(!sessions_decode(bytes.data, bytes.size, &read));
    buffer_deinit(&bytes);
}
END_TEST

START_TEST(sessions_digest__tells_tables_apart)
{
    begin(3);
    registers(5, 2, 77);
    registers(6, 3, 78);
    u64 before = sessions_digest(&sessions);
    ck_assert(executes(5, 1));
    u64 behind = sessions_digest(&sessions);
    ck_assert_uint_ne(before, behind);
    ck_assert(executes(6, 1));
    ck_assert_uint_ne(sessions_digest(&sessions), behind);
}
END_TEST

UNIT_MAIN("sessions")
