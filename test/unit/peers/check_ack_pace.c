/* check_ack_pace.c - ACKs are delayed on a busy connection, and rarely where that causes pauses. */
#include "server/peers/ack_pace.h"

#include "test/unit/support/unit.h"

constexpr u32 READS = 100000;

/* How often ACKs are delayed among READS reads. After each time, the next read is `stall_ns` late.
 */
static u32 count_delays(struct ack_pace *pace, u64 gap_ns, u64 stall_ns)
{
    u32 count = 0;
    u64 now_ns = pace->read_ns;
    for (u32 i = 0; i < READS; i++) {
        now_ns += gap_ns;
        if (ack_pace_note_read(pace, now_ns)) {
            count++;
            now_ns += stall_ns;
        }
    }
    return count;
}

START_TEST(ack_pace__delays_only_on_a_busy_connection)
{
    ck_assert_uint_eq(count_delays(&(struct ack_pace){}, NS_PER_MS, 0), READS / ACK_QUICK_READS);
    ck_assert_uint_eq(count_delays(&(struct ack_pace){}, 50 * NS_PER_MS, 0), 0);
}
END_TEST

START_TEST(ack_pace__backs_off_behind_a_proxy_and_recovers)
{
    struct ack_pace pace = {};
    ck_assert_uint_le(count_delays(&pace, NS_PER_MS, 40 * NS_PER_MS), 11);
    (void)count_delays(&pace, NS_PER_MS, 0);
    ck_assert_uint_ge(count_delays(&pace, NS_PER_MS, 0), READS / ACK_QUICK_READS);
    ck_assert_uint_eq(pace.doublings, 0);
}
END_TEST

UNIT_MAIN("ack_pace")
