/* ack_pace.h - decides when a peer's reader lets the kernel delay its ACKs (tcp_delay_acks).
 *
 * Data flows only one way on a connection, so the kernel sends a bare ACK for each message. While
 * messages come quickly, one for every two is enough. But a proxy that uses Nagle's algorithm holds
 * a message until the one before is acknowledged, which then takes the kernel's timeout. So each
 * pause of that length doubles the number of quick reads that must precede the next attempt.
 *
 * Thread: one at a time. */
#ifndef MAILRAFT_PEERS_ACK_PACE_H
#define MAILRAFT_PEERS_ACK_PACE_H

#include "common/clock.h"

/* Below Linux's shortest timeout for a delayed ACK, which is 40 ms less a tick. */
constexpr u64 ACK_PAUSE_NS = 25 * NS_PER_MS;
constexpr u32 ACK_QUICK_READS = 64;

/* All zeros at the start of a connection. */
struct ack_pace {
    u64 read_ns; /* of the latest read */
    u32 quick;   /* reads since the latest pause, or since ACKs were last delayed */
    u8 doublings;
    u8 runs; /* of quick reads that have ended since the latest pause; at most 2 */
};

/* Returns whether to delay ACKs now. */
bool ack_pace_note_read(struct ack_pace *pace, u64 now_ns);

#endif
