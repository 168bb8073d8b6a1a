/* check_message_order.c - when a direct message is delivered, among those of the log. */
#include "server/clients/push/message_order.h"
#include "test/unit/support/unit.h"

constexpr u64 TIMEOUT_NS = 100;

static void put(struct message_order *order, enum publication_kind kind, u64 index, u64 now_ns)
{
    struct publication *message = publication_create((struct span){}, 0);
    message->kind = (u8)kind;
    message->index = index;
    message_order_put(order, message, now_ns);
}

/* The messages that are due, such as "L4 D5" for a logged and a direct one with their indexes. */
static void expect(struct message_order *order, u64 now_ns, const char *expected)
{
    struct buffer taken = {};
    for (struct publication *next; (next = message_order_take(order, now_ns, TIMEOUT_NS));) {
        buffer_append_format(&taken, "%s%c%u", taken.size > 0 ? " " : "",
                             next->kind == PUBLICATION_BATCH ? 'D' : 'L', (u32)next->index);
        publication_destroy(next);
    }
    buffer_append(&taken, "", 1);
    ck_assert_str_eq((const char *)taken.data, expected);
    buffer_deinit(&taken);
}

START_TEST(passes__only_if_nothing_is_held_or_missing)
{
    struct message_order order = {.settled_index = 5};
    const struct publication logged = {.kind = PUBLICATION_SINGLE, .index = 9};
    const struct publication old = {.kind = PUBLICATION_BATCH, .index = 5};
    ck_assert(message_order_passes(&order, &logged) && message_order_passes(&order, &old));
    ck_assert(!message_order_passes(&order,
                                    &(struct publication){.kind = PUBLICATION_BATCH, .index = 6}));
    put(&order, PUBLICATION_BATCH, 6, 0);
    ck_assert(!message_order_passes(&order, &logged) && !message_order_passes(&order, &old));
    message_order_deinit(&order);
    ck_assert_uint_eq(message_order_bytes(&order), 0);
}
END_TEST

START_TEST(take__places_a_batch_between_its_entry_and_the_next)
{
    struct message_order order = {.settled_index = 3};
    put(&order, PUBLICATION_BATCH, 5, 0);
    put(&order, PUBLICATION_BATCH, 2, 0);
    for (u64 index = 4; index <= 6; index++)
        put(&order, PUBLICATION_SINGLE, index, 0);
    expect(&order, 0, "L4 L5");
    order.settled_index = 5;
    expect(&order, 0, "D5 D2 L6");
    ck_assert_uint_eq(message_order_bytes(&order), 0);
}
END_TEST

START_TEST(take__waits_once_at_a_lagging_server)
{
    struct message_order order = {.settled_index = 3};
    put(&order, PUBLICATION_BATCH, 5, 1000);
    expect(&order, 1000 + TIMEOUT_NS - 1, "");
    expect(&order, 1000 + TIMEOUT_NS, "D5");
    put(&order, PUBLICATION_BATCH, 7, 2000);
    expect(&order, 2000, "D7");
    order.settled_index = 6;
    put(&order, PUBLICATION_BATCH, 8, 3000);
    expect(&order, 3000, "D8");
    order.settled_index = 8;
    put(&order, PUBLICATION_BATCH, 9, 4000);
    expect(&order, 4000, "");
    message_order_deinit(&order);
}
END_TEST

UNIT_MAIN("message_order")
