/* check_pace.c - a snapshot is handed over slowly, and it ends, however fast the log grows. */
#include "server/replica/snapshots/pace.h"

#include "common/clock.h"
#include "test/unit/support/unit.h"

enum { SLICE = 128 * 1024 };

#define REST (10 * NS_PER_MS)

/* What taking a state of so many bytes comes to, while the log grows by `log_a_pile` in each pile,
 * of 1 ms; pieces are handed over as server_snapshot_work does it. */
struct taking {
    u64 log_bytes;
    u64 took_ns;
    u64 most_a_pile; /* pieces */
};

static struct taking take(u64 state, u64 last, u64 enough, u64 log_a_pile)
{
    struct snapshot_pace pace;
    struct taking taking = {0};
    snapshot_pace_begin(&pace, last, enough);
    while (pace.handed_bytes < state) {
        u64 pieces = 0;
        taking.took_ns += NS_PER_MS;
        taking.log_bytes += log_a_pile;
        ck_assert_uint_lt(taking.took_ns, 1000 * NS_PER_S);
        if (!snapshot_pace_is_due(&pace, taking.log_bytes, taking.took_ns))
            continue;
        do {
            (void)snapshot_pace_hand_over(&pace, SLICE, false, taking.log_bytes, taking.took_ns);
            pieces++;
        } while (snapshot_pace_lags(&pace, taking.log_bytes));
        taking.most_a_pile = u64_max(taking.most_a_pile, pieces);
    }
    return taking;
}

START_TEST(snapshot_pace__a_log_that_rests_needs_no_rest)
{
    struct snapshot_pace pace;
    snapshot_pace_begin(&pace, 100 * MIB, 100 * MIB);
    ck_assert(snapshot_pace_is_due(&pace, 0, 1));
    ck_assert_uint_eq(snapshot_pace_hand_over(&pace, SLICE, false, 0, 1), 0);
    ck_assert(snapshot_pace_is_due(&pace, 0, 1));
    ck_assert(!snapshot_pace_lags(&pace, 0));
}
END_TEST

START_TEST(snapshot_pace__while_entries_are_applied_each_piece_is_followed_by_a_rest)
{
    struct snapshot_pace pace;
    snapshot_pace_begin(&pace, 100 * MIB, 100 * MIB);
    ck_assert_uint_eq(snapshot_pace_hand_over(&pace, SLICE, false, 300, 5), REST);
    ck_assert(!snapshot_pace_is_due(&pace, 600, 5 + REST - 1));
    ck_assert(snapshot_pace_is_due(&pace, 600, 5 + REST));
    /* Smaller pieces have shorter rests; so has what somebody waits for. */
    ck_assert_uint_eq(snapshot_pace_hand_over(&pace, SLICE / 2, false, 900, 5), REST / 2);
    ck_assert_uint_eq(snapshot_pace_hand_over(&pace, SLICE, true, 1200, 5), REST / 4);
    ck_assert_uint_eq(snapshot_pace_hand_over(&pace, 0, false, 1500, 5), 0);
}
END_TEST

/* A piece of 128 KiB in 10 ms, and not all at once. */
START_TEST(snapshot_pace__a_slow_log_gives_it_time)
{
    struct taking taking = take(100 * MIB, 100 * MIB, 100 * MIB, 300);
    ck_assert_uint_ge(taking.took_ns, 800 * (REST - NS_PER_MS));
    ck_assert_uint_le(taking.took_ns, 800 * (REST + NS_PER_MS));
    ck_assert_uint_eq(taking.most_a_pile, 1);
}
END_TEST

/* However large the machine is, the rests come to a minute. */
START_TEST(snapshot_pace__a_large_one_ends_in_time)
{
    struct taking taking = take(20 * 1024ULL * MIB, 20 * 1024ULL * MIB, 20 * 1024ULL * MIB, 300);
    ck_assert_uint_le(taking.took_ns, 2 * 82 * NS_PER_S); /* in piles of a millisecond */
}
END_TEST

/* The log grows by half of what makes the next snapshot due at most, or by the machine's size. */
START_TEST(snapshot_pace__the_log_does_not_outgrow_it)
{
    static const u64 growths[] = {SLICE / 2, MIB, 5 * MIB + 1};
    for (size_t i = 0; i < ARRAY_LENGTH(growths); i++) {
        u64 pile = growths[i];
        struct taking taking = take(400 * MIB, 400 * MIB, 400 * MIB, pile);
        ck_assert_uint_le(taking.log_bytes, 200 * MIB + 2 * pile);
        taking = take(400 * MIB, 400 * MIB, 64 * MIB, pile);
        ck_assert_uint_le(taking.log_bytes, 32 * MIB + 2 * pile);
        taking = take(30 * MIB, 30 * MIB, 64 * MIB, pile);
        ck_assert_uint_le(taking.log_bytes, 30 * MIB + 2 * pile);
        /* The first one, and one of a machine that has grown since the last. */
        taking = take(64 * MIB, 0, 64 * MIB, pile);
        ck_assert_uint_le(taking.log_bytes, 64 * MIB + 2 * pile);
        taking = take(65 * MIB, MIB, 64 * MIB, pile);
        ck_assert_uint_le(taking.log_bytes, 65 * MIB + 2 * pile);
    }
}
END_TEST

UNIT_MAIN("pace")
