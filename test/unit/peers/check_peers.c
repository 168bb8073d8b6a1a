/* check_peers.c - tests of server/peers/, with real instances on 127.0.0.1 on both sides: what
 * holds over every transport, and what only TCP does. */
#include "server/peers/peers.h"

#include <sys/resource.h>
#include <unistd.h>

#include "test/unit/support/peers_story.h"

START_TEST(peers_create__address_in_use)
{
    struct house *house = house_create(2);
    node_start(house, 0);
    struct peers *second;
    struct error error;
    struct node *node = &house->node[0];
    ck_assert_int_eq(peers_create(&house->options, &node->slot, &node->report, &second, &error),
                     ERROR_UNAVAILABLE);
    ck_assert_ptr_nonnull(strstr(error.text, "listen on 127.0.0.1:"));
    house->options.identity.from = 9;
    ck_assert_int_eq(peers_create(&house->options, &node->slot, &node->report, &second, &error),
                     ERROR_CONFIG);
    house_destroy(house);
}
END_TEST

START_TEST(peers_create__no_descriptor)
{
    struct house *house = house_create(2);
    struct node *node = &house->node[0];
    house->options.identity.from = 1;
    struct rlimit before;
    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &before), 0);
    int lowest_free = dup(STDERR_FILENO);
    (void)close(lowest_free);
    /* One for the socket that listens, one to be woken by, one to wake a peer's writer. */
    for (int more = 0; more <= 2; more++) {
        struct peers *peers;
        struct error error;
        struct rlimit few = {.rlim_cur = (rlim_t)(lowest_free + more), .rlim_max = before.rlim_max};
        ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &few), 0);
        enum error_code code =
            peers_create(&house->options, &node->slot, &node->report, &peers, &error);
        ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &before), 0);
        ck_assert_int_eq(code, ERROR_SYSTEM);
        ck_assert_ptr_nonnull(strstr(error.text, "Too many open files"));
    }
    house_destroy(house);
}
END_TEST

START_TEST(peers_create__address_of_no_form)
{
    static const char *const bad[] = {
        "127.0.0.1", ":7000", "host:", "h:123456789", "[]:1", "127.0.0.1:port"};
    for (size_t i = 0; i < ARRAY_LENGTH(bad); i++) {
        struct house *house = house_create(1);
        struct node *node = &house->node[0];
        strcpy(house->configuration.members[0].peer_address, bad[i]);
        house->options.identity.from = 1;
        struct error error;
        ck_assert_int_eq(
            peers_create(&house->options, &node->slot, &node->report, &node->peers, &error),
            ERROR_CONFIG);
        ck_assert_ptr_nonnull(strstr(error.text, bad[i]));
        house_destroy(house);
    }
}
END_TEST

UNIT_MAIN("peers")
