/* check_replica_founding.c - the first entry of an automatic bootstrap. */
#include "server/replica/founding.h"

#include "test/unit/support/server_unit.h"

static void start_blank(void)
{
    struct error error;
    const struct metadata identity = {.cluster_id = "test", .self = 1, .directory_id = 101};
    const struct storage_options storage = {.segment_bytes = 64 * KIB};
    const struct server_options options = founded_options(DESIGN_PER_STATE);
    disk = memory_create();
    ck_assert_int_eq(storage_init(&disk->vfs, &storage, &identity, NULL, &error), ERROR_NONE);
    start(&options);
}

START_TEST(founding_meet__records_every_directory_in_entry_1)
{
    struct error error;
    struct configuration members = {0};
    for (server_id id = 1; id <= 3; id++)
        ck_assert_int_eq(configuration_add(&members, id, "host:1", "host:2", &error), ERROR_NONE);
    start_blank();
    server->world.initial_members = &members;
    server->raft.trust.own.origin.automatic = true;
    for (u32 i = 0; i < 4; i++) { /* each peer is heard twice */
        server_id peer = 2 + i % 2;
        const struct introduction from = {
            .peer = peer,
            .identity = {.blank = true, .directory_id = 100 + peer, .feature = FEATURE_NEWEST},
            .same_members = true};
        founding_meet(server, &from, NS_PER_S);
    }
    const struct server_options options = founded_options(DESIGN_PER_STATE);
    stop();
    start(&options);
    const struct configuration *first = &server->raft.configuration;
    ck_assert_uint_eq(first->index, 1);
    for (server_id id = 1; id <= 3; id++)
        ck_assert_uint_eq(configuration_member(first, id)->directory_id, 100 + id);
    end();
}
END_TEST

UNIT_MAIN("replica_founding")
