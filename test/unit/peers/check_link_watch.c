/* check_link_watch.c - when a link counts as lossy (server/peers/link_watch.h). */
#include "server/peers/link_watch.h"
#include "test/unit/support/unit.h"

static bool is_lossy_after_redial(struct link_watch *watch, u64 at_s, u64 took_ms)
{
    watch->gave_up_ns = at_s * NS_PER_S;
    u64 now_ns = watch->gave_up_ns + took_ms * NS_PER_MS;
    link_watch_connected(watch, -1, now_ns);
    return now_ns < watch->lossy_until_ns;
}

START_TEST(link_watch_connected__a_short_partition_is_not_packet_loss)
{
    struct link_watch watch = {0};
    ck_assert(!is_lossy_after_redial(&watch, 1, 5));
    ck_assert(!is_lossy_after_redial(&watch, 3, 2000));
    ck_assert(!is_lossy_after_redial(&watch, 60, 5));
}
END_TEST

START_TEST(link_watch_connected__two_quick_redials_are_packet_loss)
{
    struct link_watch watch = {0};
    ck_assert(!is_lossy_after_redial(&watch, 1, 5));
    ck_assert(is_lossy_after_redial(&watch, 2, 5));
    ck_assert(!is_lossy_after_redial(&watch, 10, 2000));
    ck_assert(is_lossy_after_redial(&watch, 15, 5));
}
END_TEST

UNIT_MAIN("link_watch")
