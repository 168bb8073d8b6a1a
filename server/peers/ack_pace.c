/* ack_pace.c - see ack_pace.h. */
#include "server/peers/ack_pace.h"

constexpr u8 DOUBLINGS_MAX = 12;

bool ack_pace_note_read(struct ack_pace *pace, u64 now_ns)
{
    bool has_paused = now_ns - pace->read_ns >= ACK_PAUSE_NS;
    pace->read_ns = now_ns;
    if (has_paused) {
        /* A proxy causes the pause at once. After a whole run of delayed ACKs, the peer has. */
        if (pace->runs == 1 && pace->doublings < DOUBLINGS_MAX)
            pace->doublings++;
        pace->quick = pace->runs = 0;
        return false;
    }
    if (++pace->quick < (pace->runs == 0 ? ACK_QUICK_READS << pace->doublings : ACK_QUICK_READS))
        return false;
    pace->quick = 0;
    if (pace->runs == 0) {
        pace->runs = 1;
    } else {
        pace->runs = 2;
        pace->doublings = 0;
    }
    return true;
}
