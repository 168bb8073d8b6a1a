/* check_kv_owners.c - whose a client's session is, and who else may use it. */
#include "server/kv/sessions/kv_sessions.h"

#include "test/unit/support/kv_snapshot_unit.h"

#define FOREIGN(session) "-NOPERM session " session " is not this user's"
#define GONE(session)    "-NOSESSION session " session " has ended, or never was"

static struct machine *create(void)
{
    context = (struct machine_context){.id = {1, 1}, .time_ns = 1, .level = FEATURE_OWNERS};
    return kv_create();
}

/* The next entry of the log, given by this user; "": one who may use all. */
static const char *tell(struct machine *machine, const char *user, const char *text)
{
    context.id.index++;
    context.time_ns += NS_PER_MS;
    return run_as(machine, user, text);
}

struct told {
    const char *user;
    const char *text;
    const char *answer;
};

/* Two users who may touch some keys, one who may touch all. */
static struct machine *create_with_users(void)
{
    struct machine *machine = create();
    ck_assert_str_eq(tell(machine, "", "raft.user set ann on ~a* +@read +@write"), "+OK");
    ck_assert_str_eq(tell(machine, "", "raft.user set bob on ~b* +@read +@write"), "+OK");
    ck_assert_str_eq(tell(machine, "", "raft.user set eve on ~* +@read +@write"), "+OK");
    return machine; /* the next entry is 5 */
}

static void assert_told(struct machine *machine, const struct told *story, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const char *answer = tell(machine, story[i].user, story[i].text);
        ck_assert_msg(strcmp(answer, story[i].answer) == 0, "%s: %s: \"%s\", not \"%s\"",
                      story[i].user, story[i].text, answer, story[i].answer);
    }
}

#define TOLD(machine, ...)                                \
    do {                                                  \
        const struct told story[] = {__VA_ARGS__};        \
        assert_told(machine, story, ARRAY_LENGTH(story)); \
    } while (0)

START_TEST(session__is_its_owners)
{
    struct machine *machine = create_with_users();
    TOLD(machine, {"ann", "raft.session open", ":5"}, {"ann", "raft.do 5 1 incr a", ":1"},
         {"bob", "raft.do 5 1 incr b", FOREIGN("5")}, /* else he would be told of a */
         {"bob", "raft.do 5 2 incr b", FOREIGN("5")}, {"bob", "get b", "_"},
         {"bob", "raft.session keepalive 5 acked 1", FOREIGN("5")},
         {"bob", "raft.session close 5", FOREIGN("5")}, {"bob", "set b 1", "+OK"},
         {"bob", "raft.bind b 5", FOREIGN("5")},
         {"eve", "raft.do 5 1 incr a", FOREIGN("5")}, /* all keys are not all sessions */
         {"ann", "raft.do 5 1 incr a", ":1"}, {"ann", "raft.bind a 5", ":1"},
         {"ann", "raft.session keepalive 5 acked 1", "+OK"}, {"ann", "raft.session close 5", "+OK"},
         {"", "get a", "_"}, {"bob", "raft.session close 5", GONE("5")});
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(session__administrators_may_use_all)
{
    struct machine *machine = create_with_users();
    TOLD(machine, {"ann", "raft.session open", ":5"}, {"", "raft.do 5 1 incr a", ":1"},
         {"", "raft.session keepalive 5", "+OK"}, {"", "raft.session close 5", "+OK"});
    machine->ops->destroy(machine);
}
END_TEST

/* As it was for all sessions before they had owners. */
START_TEST(session__of_nobody_is_for_who_may_touch_all_keys)
{
    struct machine *machine = create_with_users();
    TOLD(machine, {"", "raft.session open", ":5"}, {"eve", "raft.do 5 1 incr a", ":1"},
         {"ann", "raft.do 5 1 incr a", FOREIGN("5")}, {"ann", "raft.session list", "*0"},
         {"eve", "raft.session close 5", "+OK"});
    machine->ops->destroy(machine);
}
END_TEST

#define LISTED(number, left, user)                                      \
    "*14 $7 session :" number " $6 ttl-ms :60000 $10 ends-in-ms :" left \
    " $15 forgotten-up-to :0 $7 answers :0 $4 keys :0 $4 user " user

START_TEST(list__ones_own)
{
    struct machine *machine = create_with_users();
    TOLD(machine, {"ann", "raft.session open", ":5"}, {"bob", "raft.session open", ":6"},
         {"ann", "raft.session list", "*1 " LISTED("5", "59998", "$3 ann")},
         {"bob", "raft.session list", "*1 " LISTED("6", "59998", "$3 bob")},
         {"", "raft.session list",
          "*2 " LISTED("5", "59996", "$3 ann") " " LISTED("6", "59997", "$3 bob")},
         {"ann", "raft.session list after 5", "*0"}, {"eve", "raft.session list", "*0"});
    for (u32 i = 0; i < 150; i++)
        tell(machine, i % 2 == 0 ? "ann" : "bob", "raft.session open");
    ck_assert_int_eq(strncmp(tell(machine, "bob", "raft.session list after 150"), "*6 ", 3), 0);
    machine->ops->destroy(machine);
}
END_TEST

/* Whoever gets the name of a user who is gone gets neither his answers nor his locks. */
START_TEST(delete__ends_the_users_sessions)
{
    struct machine *machine = create_with_users();
    for (u32 i = 0; i < 40; i++) /* numbers 5 to 44 */
        tell(machine, "ann", "raft.session open");
    TOLD(machine, {"bob", "raft.session open", ":45"}, {"ann", "mset a1 1 a2 2", "+OK"},
         {"ann", "raft.bind a1 5", ":1"}, {"ann", "raft.bind a2 44", ":1"},
         {"", "raft.user delete ann", ":1"}, {"", "raft.user set ann on ~a*", "+OK"},
         {"ann", "raft.do 44 1 incr a",
          "-NOSESSION session 44 has expired, was closed or never existed; the outcome of sequence "
          "number 1 is unknown"},
         {"ann", "raft.session keepalive 44", GONE("44")},
         {"", "raft.session close 44", GONE("44")}, {"bob", "raft.session keepalive 45", "+OK"},
         {"", "mget a1 a2", "*2 _ _"});
    struct buffer answer;
    buffer_init(&answer);
    ck_assert_int_eq(strncmp(tell(machine, "", "raft.session list"), "*1 ", 3), 0);
    buffer_deinit(&answer);
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(delete__leaves_it_to_time_to_take_them_away)
{
    struct machine *machine = create_with_users();
    u64 without = machine->ops->digest(machine);
    for (u32 i = 0; i < 40; i++)
        tell(machine, "ann", "raft.session open");
    tell(machine, "", "raft.user delete ann");
    tell(machine, "", "raft.user set ann on ~a* +@read +@write");
    u32 ticks = 0;
    for (; machine->ops->due_ns(machine) != 0 && ticks < 10; ticks++)
        machine->ops->pass_time(machine, &context);
    ck_assert_uint_eq(ticks, 2); /* 16 each, and 16 with the entry before */
    ck_assert_str_eq(tell(machine, "", "raft.session list"), "*0");
    ck_assert_uint_ne(without, 0);
    machine->ops->destroy(machine);
}
END_TEST

/* Between the port, which has let him in, and the entry. */
START_TEST(session__not_for_who_was_deleted_meanwhile)
{
    struct machine *machine = create_with_users();
    TOLD(machine, {"ann", "raft.session open", ":5"}, {"", "raft.user delete ann", ":1"},
         {"ann", "raft.session open", "-NOPERM this user has been deleted"},
         {"ann", "raft.do 5 1 incr a", "-NOPERM this user has been deleted"},
         {"ann", "raft.bind a 5", "-NOPERM this user has been deleted"});
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(session__nothing_by_name_before_all_servers_know)
{
    struct machine *machine = create_with_users();
    u64 digest = machine->ops->digest(machine);
    context.level = FEATURE_OWNERS - 1;
    TOLD(machine,
         {"ann", "raft.session open", "-ERR not all servers of this cluster know this command yet"},
         {"ann", "raft.do 5 1 incr a",
          "-ERR not all servers of this cluster know this command yet"});
    ck_assert_uint_eq(machine->ops->digest(machine), digest);
    TOLD(machine, {"", "raft.session open", ":7"});
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(owner__is_in_a_snapshot)
{
    struct machine *machine = create_with_users();
    struct buffer state;
    buffer_init(&state);
    TOLD(machine, {"ann", "raft.session open", ":5"}, {"", "raft.session open", ":6"},
         {"bob", "raft.session open", ":7"}, {"ann", "raft.session open", ":8"},
         {"", "raft.user delete bob", ":1"}, {"", "raft.user set bob on ~b*", "+OK"},
         {"bob", "raft.session open", ":11"});
    take_state(machine, 7, &state);
    struct machine *other = restored(state.data, state.size, 5);
    ck_assert_ptr_nonnull(other);
    ck_assert_uint_eq(other->ops->digest(other), machine->ops->digest(machine));
    TOLD(other, {"bob", "raft.session close 5", FOREIGN("5")},
         {"bob", "raft.session close 6", FOREIGN("6")}, {"bob", "raft.session close 7", GONE("7")},
         {"bob", "raft.session close 11", "+OK"}, {"ann", "raft.session close 5", "+OK"},
         {"ann", "raft.session close 8", "+OK"});
    buffer_deinit(&state);
    other->ops->destroy(other);
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(digest__tells_owners_apart)
{
    struct machine *machines[2] = {create_with_users(), create_with_users()};
    for (u32 i = 0; i < 2; i++) {
        context.id.index = 9;
        context.time_ns = 10 * NS_PER_MS;
        ck_assert_str_eq(tell(machines[i], i == 0 ? "ann" : "bob", "raft.session open"), ":10");
    }
    ck_assert_uint_ne(machines[0]->ops->digest(machines[0]), machines[1]->ops->digest(machines[1]));
    machines[0]->ops->destroy(machines[0]);
    machines[1]->ops->destroy(machines[1]);
}
END_TEST

START_TEST(decode_owners__believes_nothing)
{
    struct kv_sessions sessions = {0};
    struct buffer bytes;
    buffer_init(&bytes);
    const struct kv_argument owners[] = {{(const u8 *)"ann", 3}, {0}, {(const u8 *)"bob", 3}};
    for (u32 i = 0; i < 3; i++)
        (void)kv_sessions_open(&sessions, 5 + i, &owners[i], 100, 1);
    kv_sessions_encode_owners(&sessions, &bytes);
    ck_assert_uint_eq(bytes.size, 2 * (9 + 3));
    u64 digest = sessions.digest;
    ck_assert(kv_sessions_decode_owners(&sessions, bytes.data, bytes.size));
    ck_assert_uint_eq(sessions.digest, digest);
    for (size_t size = 1; size < bytes.size; size++)
        ck_assert(size == 12 || !kv_sessions_decode_owners(&sessions, bytes.data, size));
    for (size_t at = 0; at < 9; at++) { /* neither another session, nor another size */
        bytes.data[at] ^= 0x80;
        ck_assert(!kv_sessions_decode_owners(&sessions, bytes.data, bytes.size));
        bytes.data[at] ^= 0x80;
    }
    store_u64(bytes.data, 7); /* the same twice */
    ck_assert(!kv_sessions_decode_owners(&sessions, bytes.data, bytes.size));
    store_u64(bytes.data, 5);
    bytes.data[9] = ' ';
    ck_assert(!kv_sessions_decode_owners(&sessions, bytes.data, bytes.size));
    kv_sessions_deinit(&sessions);
    buffer_deinit(&bytes);
}
END_TEST

/* ---- the encoding ---- */

START_TEST(encode__with_a_user)
{
    static const struct kv_argument ann = {(const u8 *)"ann", 3};
    const struct kv_argument arguments[] = {{(const u8 *)"key", 3}, {(const u8 *)"5", 1}};
    u8 bytes[64];
    size_t size = kv_command_size(arguments, 2) + kv_user_name_size(&ann);
    ck_assert_uint_eq(size, 8 + 7 + 7 + 5);
    kv_command_encode_of(&limits, &ann, KV_RAFT_BIND, arguments, 2, bytes);
    enum kv_command command;
    struct kv_argument got[4];
    ck_assert_uint_eq(kv_command_count(bytes), 2);
    ck_assert_int_eq(kv_command_decode(bytes, size, &command, got, 4), 2);
    ck_assert_int_eq(command, KV_RAFT_BIND);
    ck_assert(kv_argument_equals(&got[0], &arguments[0]));
    ck_assert(kv_argument_equals(&got[1], &arguments[1]));
    const struct kv_argument user = kv_command_user(bytes);
    ck_assert(kv_argument_equals(&user, &ann));
    for (size_t cut = 0; cut < size; cut++)
        ck_assert_int_eq(kv_command_decode(bytes, cut, &command, got, 4), -1);
    bytes[12] = ' '; /* no name */
    ck_assert_int_eq(kv_command_decode(bytes, size, &command, got, 4), -1);
    bytes[12] = 'a';
    bytes[0] = KV_GETSET; /* as many arguments, and no session */
    ck_assert_int_eq(kv_command_decode(bytes, size, &command, got, 4), -1);
    bytes[0] = KV_RAFT_BIND;
    bytes[1] = 0;
    ck_assert_int_eq(kv_command_decode(bytes, size, &command, got, 4), -1);
}
END_TEST

/* Where the key is that will be looked up. */
START_TEST(hint__finds_the_key_behind_the_user)
{
    static const struct kv_argument ann = {(const u8 *)"ann", 3};
    const struct kv_argument arguments[] = {{(const u8 *)"5", 1},
                                            {(const u8 *)"1", 1},
                                            {(const u8 *)"incr", 4},
                                            {(const u8 *)"key", 3}};
    struct machine *machine = create();
    struct machine_hint hints[2];
    u8 bytes[2][64];
    kv_command_encode_of(&limits, &ann, KV_RAFT_DO, arguments, 4, bytes[0]);
    kv_command_encode(&limits, KV_RAFT_DO, arguments, 4, bytes[1]);
    size_t size = kv_command_size(arguments, 4);
    machine->ops->hint(0, bytes[0], size + kv_user_name_size(&ann), &hints[0]);
    machine->ops->hint(0, bytes[1], size, &hints[1]);
    ck_assert_uint_eq(hints[0].key_size, 3);
    ck_assert_mem_eq(bytes[0] + hints[0].key, "key", 3);
    ck_assert_uint_eq(hints[0].hash, hints[1].hash);
    machine->ops->destroy(machine);
}
END_TEST

UNIT_MAIN("kv_owners")
