/* check_bootstrap.c - first start, restore on every server, and server IDs in any order. */
#include "server/rules/membership/bootstrap.h"
#include "test/unit/support/unit.h"

static struct raft raft;
static struct roll_call call;
static struct configuration members;

static void add(server_id id)
{
    struct error error;
    ck_assert_int_eq(configuration_add(&members, id, "host:1", "", &error), ERROR_NONE);
}

static void begin_blank(server_id self)
{
    raft = (struct raft){.self = self, .trust.own = {.blank = true, .origin.automatic = true}};
    call = (struct roll_call){0};
    members = (struct configuration){0};
    for (server_id id = 1; id <= 3; id++)
        add(id);
}

static bool hear(server_id peer, u64 now_ns, bool same_members)
{
    const struct introduction from = {.peer = peer,
                                      .identity = {.blank = true, .directory_id = peer},
                                      .same_members = same_members};
    return bootstrap_roll_call(&call, &raft, &members, &from, now_ns);
}

static bool hear_all_often(bool same_members)
{
    bool bootstraps = false;
    for (u32 i = 0; i < 12; i++)
        bootstraps |= hear(1 + i % 3, i, same_members);
    return bootstraps;
}

START_TEST(bootstrap_roll_call__needs_every_server_alive)
{
    begin_blank(1);
    for (u32 i = 0; i < 5; i++)
        ck_assert(!hear(2, i, true));
    for (u32 i = 5; i < 10; i++) /* server 2 has died meanwhile */
        ck_assert(!hear(3, i, true));
    u64 later_ns = 2 * ROLL_CALL_FRESH_NS;
    ck_assert(!hear(2, later_ns, true));
    ck_assert(!hear(2, later_ns, true));
    ck_assert(!hear(3, later_ns, true));
    ck_assert(!hear(3, later_ns, true));
    ck_assert(hear(2, later_ns, true));
}
END_TEST

/* When server 1 bootstraps, if both peers call every 100 ms and server 2 restarts at that time. */
static u64 bootstrap_ms(u64 restart_ms)
{
    begin_blank(1);
    for (u64 ms = 100; ms < 20'000; ms += 100) {
        for (server_id peer = 2; peer <= 3; peer++) {
            struct introduction from = {.peer = peer,
                                        .identity = {.blank = true, .directory_id = peer},
                                        .same_members = true,
                                        .redial_ns = 3 * NS_PER_S};
            from.identity.start_count = peer == 2 && ms >= restart_ms ? 2 : 1;
            if (bootstrap_roll_call(&call, &raft, &members, &from, ms * NS_PER_MS))
                return ms;
        }
    }
    return 0;
}

START_TEST(bootstrap_roll_call__gives_unlisted_members_time_to_call_every_server)
{
    ck_assert_uint_eq(bootstrap_ms(UINT64_MAX), 3200);
    ck_assert_uint_eq(bootstrap_ms(2000), 5000);
}
END_TEST

START_TEST(bootstrap_roll_call__needs_permission_the_lowest_id_and_equal_members)
{
    begin_blank(2);
    ck_assert(!hear_all_often(true));
    begin_blank(1);
    ck_assert(!hear_all_often(false));
    raft.trust.own.origin.automatic = false;
    ck_assert(!hear_all_often(true));
    raft.trust.own.origin.automatic = true;
    ck_assert(hear_all_often(true));
}
END_TEST

static bool yields_to(u64 provisional_index, u32 restore_id, u64 named_directory)
{
    struct introduction from = {.identity.incarnation = 2, .named_directory = named_directory};
    from.identity.origin.provisional_index = provisional_index;
    from.identity.origin.restore_id = restore_id;
    return bootstrap_must_yield(&raft, &from);
}

START_TEST(bootstrap_must_yield__only_before_any_leader_or_entry)
{
    raft = (struct raft){.log.last_index = 100, .trust.own = {.incarnation = 1, .directory_id = 5}};
    raft.trust.own.origin = (struct origin){.provisional_index = 100, .restore_id = 7};
    ck_assert(yields_to(101, 7, 0) && yields_to(100, 7, 0) && !yields_to(99, 7, 0));
    ck_assert(yields_to(0, 7, 0) && yields_to(0, 7, 5) && !yields_to(0, 7, 6));
    ck_assert(!yields_to(101, 8, 0) && !yields_to(0, 0, 0));
    raft.leader = 3;
    ck_assert(!yields_to(0, 7, 0));
    raft.leader = SERVER_NONE;
    raft.log.last_index++;
    ck_assert(!yields_to(0, 7, 0));
}
END_TEST

START_TEST(bootstrap_recovery_index__jumps_even_if_the_clock_is_behind)
{
    ck_assert_uint_eq(bootstrap_recovery_index(5, 6000), 6);
    ck_assert_uint_eq(bootstrap_recovery_index(6, 6000), 6 + (1ULL << 40));
}
END_TEST

static void encode_and_decode(void)
{
    struct buffer bytes;
    struct error error;
    buffer_init(&bytes);
    configuration_encode(&members, &bytes);
    ck_assert_int_eq(configuration_decode(bytes.data, bytes.size - 1, 1, &members, &error),
                     ERROR_FORMAT);
    ck_assert_int_eq(configuration_decode(bytes.data, bytes.size, 1, &members, &error), ERROR_NONE);
    buffer_deinit(&bytes);
}

START_TEST(configuration_use_id__keeps_skipped_ids_from_level_7_on)
{
    members = (struct configuration){.feature = FEATURE_OWNERS};
    add(2);
    members.feature = FEATURE_QUOTAS;
    add(6);
    add(4);
    configuration_remove(&members, 1);
    encode_and_decode();
    for (server_id id = 1; id <= 7; id++) {
        ck_assert_int_eq(configuration_has_removed(&members, id), id == 1 || id == 4);
        ck_assert_int_eq(configuration_id_is_used(&members, id), id == 1 || id % 2 == 0);
    }
    for (server_id i = 1; i < UNUSED_RANGES_MAX; i++)
        configuration_use_id(&members, 10 * i);
    encode_and_decode();
    ck_assert(configuration_id_is_used(&members, 3) && !configuration_id_is_used(&members, 5));
}
END_TEST

UNIT_MAIN("bootstrap")
