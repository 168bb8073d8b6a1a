/* check_receipts.c - which peers a PUBLISH waits for, and until when. */
#include "server/clients/push/receipts.h"
#include "test/unit/support/unit.h"

enum { NEAR = 1, FAR = 2 /* the positions' bits of servers 7 and 9 */, TIMEOUT_NS = 100 };

static struct receipts two_peers(void)
{
    struct receipts receipts;
    receipts_init(&receipts, 1000);
    receipts_follow(&receipts, (const server_id[]){7, 9}, 2);
    return receipts;
}

/* Sends a batch that asks these peers and waits for `awaited`. Returns its number. */
static u64 send_batch(struct receipts *receipts, u32 peers, u32 awaited, u64 now_ns)
{
    server_id asked[SERVERS_MAX];
    u64 batch = receipts->batch;
    ck_assert_uint_eq(receipts_ask(receipts, peers, now_ns), awaited);
    ck_assert_int_eq(receipts_end_batch(receipts, asked), __builtin_popcount(peers));
    ck_assert_uint_eq(asked[0], (peers & NEAR) != 0 ? 7 : 9);
    return batch;
}

START_TEST(receipts_take__covers_the_earlier_batches_of_its_sender)
{
    struct receipts receipts = two_peers();
    u64 first = send_batch(&receipts, NEAR | FAR, NEAR | FAR, 0);
    u64 second = send_batch(&receipts, NEAR, NEAR, 0);
    u64 third = send_batch(&receipts, NEAR, NEAR, 0);
    receipts_take(&receipts, 7, second, 1);
    ck_assert(receipts_are_complete(&receipts, first, NEAR));
    ck_assert(!receipts_are_complete(&receipts, first, NEAR | FAR));
    ck_assert(receipts_are_complete(&receipts, second, NEAR));
    ck_assert(!receipts_are_complete(&receipts, third, NEAR));
}
END_TEST

START_TEST(receipts_take__ignores_what_was_not_asked_for)
{
    struct receipts receipts = two_peers();
    u64 batch = send_batch(&receipts, NEAR, NEAR, 0);
    receipts_take(&receipts, 7, batch + 1, 1);
    receipts_take(&receipts, 8, batch, 1);
    ck_assert(!receipts_are_complete(&receipts, batch, NEAR));
}
END_TEST

START_TEST(receipts_expire__spares_a_peer_that_makes_progress)
{
    struct receipts receipts = two_peers();
    u64 first = send_batch(&receipts, FAR, FAR, 1000);
    u64 second = send_batch(&receipts, FAR, FAR, 1000);
    receipts_take(&receipts, 9, first, 1090);
    receipts_expire(&receipts, 1189, TIMEOUT_NS);
    ck_assert(!receipts_are_complete(&receipts, second, FAR));
    receipts_expire(&receipts, 1190, TIMEOUT_NS);
    ck_assert(receipts_are_complete(&receipts, second, FAR));
}
END_TEST

START_TEST(receipts_ask__skips_a_silent_peer_until_it_catches_up)
{
    struct receipts receipts = two_peers();
    u64 first = send_batch(&receipts, FAR, FAR, 0);
    u64 second = send_batch(&receipts, FAR, FAR, 90);
    receipts_expire(&receipts, TIMEOUT_NS, TIMEOUT_NS);
    receipts_take(&receipts, 9, first, 110);
    (void)send_batch(&receipts, NEAR | FAR, NEAR, 120);
    receipts_take(&receipts, 9, second, 130);
    ck_assert(!receipts_are_complete(&receipts, send_batch(&receipts, FAR, FAR, 140), FAR));
}
END_TEST

START_TEST(receipts_follow__ends_the_wait_for_a_disconnected_peer)
{
    struct receipts receipts = two_peers();
    u64 old = send_batch(&receipts, NEAR | FAR, NEAR | FAR, 0);
    receipts_follow(&receipts, (const server_id[]){9, 7}, 2);
    ck_assert(!receipts_are_complete(&receipts, old, FAR));
    receipts_follow(&receipts, (const server_id[]){7}, 1);
    ck_assert(receipts_are_complete(&receipts, old, FAR));
    receipts_follow(&receipts, (const server_id[]){7, 9}, 2);
    (void)send_batch(&receipts, FAR, FAR, 1);
    ck_assert(receipts_are_complete(&receipts, old, FAR));
    ck_assert(!receipts_are_complete(&receipts, old, NEAR));
}
END_TEST

UNIT_MAIN("receipts")
