/* check_transport_local.c - servers that reach each other without a network: all that holds over
 * TCP, and ways that are cut. */
#include "server/include/mailraft_transport.h"

#define HOUSE_WAY                                     \
    {                                                 \
        mailraft_local_create, mailraft_local_destroy \
    }
#include "test/unit/support/peers_story.h"
#include "test/unit/support/servers_story.h"

static const char *address_of(const struct house *house, u32 which)
{
    return house->configuration.members[which].peer_address;
}

START_TEST(local_cut__one_way)
{
    struct house *house = house_of_two();
    mailraft_local_cut(house->transport, address_of(house, 0), address_of(house, 1));
    node_await(&house->node[1], MAIL_DISCONNECTED, 1);
    node_await_line(&house->node[0], "the link is cut");
    ck_assert(!send_numbered(&house->node[0], 2, 1, 10));
    ck_assert(send_numbered(&house->node[1], 1, 2, 10)); /* the other way goes on */
    ck_assert_uint_eq(take_numbered(&house->node[0], 10), 2);
    mailraft_local_heal(house->transport);
    node_await(&house->node[0], MAIL_CONNECTED, 2);
    ck_assert(send_numbered(&house->node[0], 2, 3, 10));
    ck_assert_uint_eq(take_numbered(&house->node[1], 10), 3);
    house_destroy(house);
}
END_TEST

START_TEST(local_cut__from_everybody)
{
    struct house *house = house_create(3);
    for (u32 i = 0; i < 3; i++)
        node_start(house, i);
    for (u32 i = 0; i < 3; i++) {
        for (int j = 0; j < 2; j++)
            mail_destroy(node_take(&house->node[i], MAIL_CONNECTED));
    }
    mailraft_local_cut(house->transport, NULL, address_of(house, 2));
    mailraft_local_cut(house->transport, address_of(house, 2), NULL);
    for (u32 i = 0; i < 2; i++) {
        node_await(&house->node[i], MAIL_DISCONNECTED, 3);
        mail_destroy(node_take(&house->node[2], MAIL_DISCONNECTED));
    }
    for (u32 i = 0; i < 2; i++) {
        ck_assert(!send_numbered(&house->node[2], i + 1, 1, 10));
        ck_assert(send_numbered(&house->node[i], 2 - i, 2, 10)); /* these two still talk */
        ck_assert_uint_eq(take_numbered(&house->node[1 - i], 10), 2);
    }
    house_destroy(house);
}
END_TEST

START_TEST(local_listen__address_in_use)
{
    struct house *house = house_create(2);
    node_start(house, 0);
    struct peers *second;
    struct error error;
    struct node *node = &house->node[0];
    ck_assert_int_eq(peers_create(&house->options, &node->slot, &node->report, &second, &error),
                     ERROR_UNAVAILABLE);
    ck_assert_ptr_nonnull(strstr(error.text, "address already in use"));
    house_destroy(house);
}
END_TEST

UNIT_MAIN("transport_local")
