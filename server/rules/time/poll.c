/* poll.c - advances a leader's clock when it polls its mail. replication.h declares the function.
 * It is defined here because overdue.h depends on the rest of that header. */
#include "server/rules/replication.h"
#include "server/rules/time/overdue.h"

void leadership_note_poll(const struct raft *raft, struct leadership *leadership, u64 now_ns)
{
    if (now_ns >= leadership->awake_ns + raft->election_timeout_ns_min) {
        leadership->slept_ns = leadership->awake_ns;
        leadership->woke_ns = now_ns;
        /* Replies to the keep-alives of the last election timeout are as fresh as any. */
        u64 rounds = raft->election_timeout_ns_min / u64_max(raft->heartbeat_ns, 1);
        leadership->woke_call =
            raft->next_call - u64_min(leadership->keep_alives, rounds * leadership->count);
    }
    overdue_note_poll(raft, leadership, now_ns);
    leadership->keep_alives = 0;
    leadership->awake_ns = now_ns;
}
