/* read_lease.c - see read_lease.h. */
#include "server/rules/requests/read_lease.h"

#include "server/rules/identity/trust.h"

/* ---- the follower ---- */

void read_lease_promise(struct raft *raft, const struct append_request *request, u64 now_ns,
                        struct append_reply *reply)
{
    if (request->lease_ns == 0 || request->lease_ns > READ_LEASE_NS_MAX)
        return;
    raft->promised_until_ns = u64_max(raft->promised_until_ns, now_ns + request->lease_ns);
    reply->promised = true;
}

/* ---- the leader ---- */

/* So much of a promise is counted on: the two clocks may differ by 2 %. */
enum { SAFE_PERCENT = 97 };

static bool uses_leases(const struct raft *raft, const struct leadership *leadership)
{
    return raft->lease_ns != 0 && !leadership->hands_over;
}

u64 read_lease_renewal_ns(const struct raft *raft, const struct leadership *leadership)
{
    if (!uses_leases(raft, leadership) || leadership->count == 1)
        return UINT64_MAX;
    return leadership->lease_renewed_ns + raft->heartbeat_ns;
}

void read_lease_renew(const struct raft *raft, struct leadership *leadership, u64 now_ns)
{
    if (now_ns < read_lease_renewal_ns(raft, leadership))
        return;
    leadership->lease_renewed_ns = now_ns;
    leadership->round_due = true;
}

void read_lease_ask(const struct raft *raft, const struct leadership *leadership,
                    struct progress *progress, u64 now_ns, struct append_request *request)
{
    if (!uses_leases(raft, leadership))
        return;
    request->lease_ns = raft->lease_ns;
    /* An answer names the round, not the message: the promise that ends first counts. That is
     * the first message's, unless the lease was lowered during the round. */
    u64 until_ns = now_ns + raft->lease_ns / 100 * SAFE_PERCENT;
    if (progress->asked_until_ns == 0 || progress->lease_round != leadership->round ||
        until_ns < progress->asked_until_ns) {
        progress->asked_until_ns = until_ns;
        progress->lease_round = leadership->round;
    }
}

void read_lease_answered(struct progress *progress, const struct append_reply *reply)
{
    if (reply->promised && progress->asked_until_ns != 0 && reply->round == progress->lease_round)
        progress->leased_until_ns = progress->asked_until_ns;
}

/* Until when a quorum has promised, this server included. */
static u64 leased_until_ns(const struct raft *raft, const struct leadership *leadership)
{
    u64 values[SERVERS_MAX];
    for (u32 position = 0; position < leadership->count; position++) {
        const struct progress *progress = &leadership->peers[position];
        values[position] = progress->id == raft->self ? UINT64_MAX : progress->leased_until_ns;
    }
    return trust_quorum_value(raft, values);
}

bool read_lease_covers(const struct raft *raft, struct leadership *leadership, u64 now_ns)
{
    if (!uses_leases(raft, leadership))
        return false;
    u64 until_ns = leased_until_ns(raft, leadership);
    if (now_ns >= until_ns)
        return false;
    leadership->round_due |= until_ns - now_ns < raft->lease_ns / 2;
    return true;
}

const char *read_lease_state(const struct raft *raft, const struct leadership *leadership,
                             u64 now_ns)
{
    if (raft->lease_ns == 0)
        return "off";
    if (leadership->hands_over)
        return "ended-by-transfer";
    return now_ns < leased_until_ns(raft, leadership) ? "held" : "expired";
}
