/* founded_server.h - server 1 of a cluster of three, before its first start: its disk in memory,
 * and options with which nothing happens by itself. */
#ifndef MAILRAFT_TEST_UNIT_FOUNDED_SERVER_H
#define MAILRAFT_TEST_UNIT_FOUNDED_SERVER_H

#include "server/server.h"
#include "server/settings/settings.h"
#include "test/unit/support/memory_vfs.h"
#include "test/unit/support/rules_unit.h"

UNIT_HELPER struct server_options founded_options(enum server_design design)
{
    struct server_options options = settings_server_defaults();
    options.design = design;
    options.ttl_counts_outages = false; /* scripted peers report no clocks */
    options.election_timeout_ns_min = options.leader_wait_ns = options.forward_timeout_ns =
        3600 * NS_PER_S;
    options.election_timeout_ns_max = 3601 * NS_PER_S;
    options.heartbeat_ns = 1800 * NS_PER_S;
    options.message_bytes_max = 16 * KIB;
    options.answer_bytes_max = options.segment_bytes = 64 * KIB;
    options.window_bytes_max = 256 * KIB;
    options.uncommitted_bytes_max = options.log_memory_bytes_max = MIB;
    options.peer_mail_bytes_max = options.client_mail_bytes_max = 4 * MIB;
    options.snapshot_log_bytes = UINT64_MAX / 2;
    options.snapshot_ratio_percent = options.trailing_entries = 0;
    options.slow_sync_ns = options.background_sync_ns = 0;
    options.seed = 1;
    return options;
}

UNIT_HELPER struct memory_vfs *founded_disk(void)
{
    struct error error;
    struct configuration configuration = {0};
    struct metadata identity = {.cluster_id = "test", .self = 1, .directory_id = 77};
    struct storage_options storage = {.segment_bytes = 64 * KIB};
    for (server_id id = 1; id <= 3; id++)
        ck_assert_int_eq(configuration_add(&configuration, id, "host:1", "host:2", &error),
                         ERROR_NONE);
    struct memory_vfs *disk = memory_create();
    ck_assert_int_eq(storage_init(&disk->vfs, &storage, &identity, &configuration, &error),
                     ERROR_NONE);
    return disk;
}

#endif
