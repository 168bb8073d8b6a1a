/* probe.c - see probe.h. */
#include "server/replica/commands/probe.h"

#include "common/clock.h"
#include "common/value.h"
#include "server/replica/apply.h"
#include "server/replica/commands/answers.h"
#include "server/rules/time/overdue.h"

enum { PROBE_BYTES_MAX = 16 * 1024 /* a longer list of keys is work for a batch of reads */ };

/* A server that has stopped applying would show the same element to every new client. */
static bool is_up_to_date(const struct server *server, const struct leadership *leadership)
{
    const struct raft *raft = &server->raft;
    u64 now_ns = clock_monotonic_ns();
    if (server->apply_lags || server->snapshot.state_freed)
        return false;
    if (leadership != NULL)
        return raft->last_applied >= leadership->first_index &&
               leadership_has_quorum(raft, leadership, now_ns) &&
               !overdue_holds_commands(raft, leadership);
    return raft_hears_leader(raft, now_ns) && raft->leader_hold == HOLD_NONE &&
           read_index_may_serve(raft, &server->forwarding.read_index);
}

bool probe_reply_early(struct server *server, const struct leadership *leadership,
                       struct command *probe)
{
    /* After a write that timed out, the probe also keeps the pop from overtaking that write. */
    if (probe->after_write || probe->body.size > PROBE_BYTES_MAX ||
        !is_up_to_date(server, leadership))
        return false;
    const struct buffer *reply = server_peek(server, probe);
    struct value count;
    (void)value_read(reply->data, reply->size, &count);
    if (count.kind != VALUE_INTEGER || count.data[0] == '0')
        return false;
    server_answer(server, probe, reply->data, reply->size);
    return true;
}
