/* check_hosts.c - how many connections come from one address. */
#include "server/clients/port/hosts.h"

#include "test/unit/support/clients_unit.h"

START_TEST(enter__each_host_has_a_bound)
{
    struct rig *rig = rig_create_from((struct clients_options){.connections_max = 100,
                                                               .host_connections_max = 2,
                                                               .output_bytes_max = 16 * MIB,
                                                               .memory_bytes_max = 512 * MIB,
                                                               .stall_ns_max = 600 * NS_PER_S});
    int first = dial(rig);
    int second = dial(rig);
    ask(first, "PING\r\n", "+PONG\r\n");
    ask(second, "PING\r\n", "+PONG\r\n");
    int third = dial(rig);
    expect(third, "-ERR max number of clients per address reached (max-clients-per-address)\r\n");
    expect_end(third);
    /* Another address of this machine has its own. */
    int other = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const struct sockaddr_in elsewhere = {.sin_family = AF_INET,
                                          .sin_addr.s_addr = htonl(INADDR_LOOPBACK + 1)};
    ck_assert_int_eq(bind(other, (const struct sockaddr *)&elsewhere, sizeof(elsewhere)), 0);
    dial_with(rig, other);
    ask(other, "PING\r\n", "+PONG\r\n");
    /* Who leaves makes room. */
    ask(first, "QUIT\r\n", "+OK\r\n");
    expect_end(first);
    third = dial(rig);
    ask(third, "PING\r\n", "+PONG\r\n");
    ask(second, "PING\r\n", "+PONG\r\n");
    close(second);
    close(third);
    close(other);
    rig_destroy(rig);
}
END_TEST

START_TEST(enter__without_a_bound_nothing_is_counted)
{
    struct hosts hosts;
    struct host *host;
    hosts_init(&hosts, 0);
    ck_assert(hosts_enter(&hosts, -1, &host));
    ck_assert_ptr_null(host);
    ck_assert_uint_eq(hosts.table.count, 0);
    hosts_leave(&hosts, host);
    hosts_deinit(&hosts);
}
END_TEST

UNIT_MAIN("hosts")
