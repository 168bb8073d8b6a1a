/* serve.c - see serve.h. */
#include "server/rules/requests/serve.h"

#include "server/rules/identity/identities.h"
#include "server/rules/identity/readmission.h"
#include "server/rules/placement/successor.h"
#include "server/rules/requests/read_lease.h"
#include "server/rules/safeguards/quota.h"
#include "server/rules/safeguards/version.h"
#include "server/rules/time/ticks.h"

static struct serve_answer hand_over(struct raft *raft, struct leadership *leadership,
                                     struct transfer *transfer, server_id target, u64 now_ns)
{
    struct serve_answer answer = {.result = TRANSFER_DONE, .who = target};
    if (target != raft->self)
        answer.result = transfer_begin(raft, leadership, transfer, target, now_ns, &answer.who);
    if (answer.result == TRANSFER_BEGUN) {
        successor_announce(raft, leadership);
        ticks_before_transfer(raft, leadership);
    }
    return answer;
}

static struct serve_answer readmit(struct raft *raft, struct leadership *leadership,
                                   const struct transfer *transfer, server_id target)
{
    struct serve_answer answer = {.result = READMIT_WAIT, .who = target};
    if (!transfer_goes_on(transfer))
        answer.result = readmission_begin(raft, leadership, target, &answer.index);
    return answer;
}

static struct serve_answer change_members(struct raft *raft, struct leadership *leadership,
                                          const struct transfer *transfer,
                                          const struct membership_order *change, u64 now_ns)
{
    struct serve_answer answer = {.result = MEMBER_WAIT, .who = change->server};
    if (!transfer_goes_on(transfer))
        answer.result =
            membership_begin(raft, leadership, change, now_ns, &answer.index, &answer.who);
    return answer;
}

static u64 append(struct raft *raft, struct leadership *leadership,
                  const struct serve_request *request)
{
    if (request->in_place != NULL)
        return leadership_append_in_place(raft, leadership, request->id, request->in_place);
    return leadership_append(raft, leadership, request->id, request->command, request->size);
}

struct serve_answer serve_client(struct raft *raft, struct leadership *leadership,
                                 struct transfer *transfer, const struct serve_request *request,
                                 u64 now_ns)
{
    switch (request->kind) {
    case SERVE_APPEND:
        return (struct serve_answer){.index = append(raft, leadership, request)};
    case SERVE_READ:
        return (struct serve_answer){
            .round = read_lease_covers(raft, leadership, now_ns) ? 0 : reads_begin(leadership),
            .index = reads_index(raft, leadership, request->after_write)};
    case SERVE_TRANSFER:
        return hand_over(raft, leadership, transfer, request->target, now_ns);
    case SERVE_READMIT:
        return readmit(raft, leadership, transfer, request->target);
    case SERVE_MEMBERS:
        return change_members(raft, leadership, transfer, request->change, now_ns);
    }
    UNREACHABLE();
}

u64 serve_settle(struct raft *raft, struct leadership *leadership, const struct transfer *transfer,
                 u64 now_ns)
{
    if (transfer_goes_on(transfer))
        return 0;
    u64 index = version_settle(raft, leadership); /* before the sessions, which writes wait for */
    if (index == 0)
        index = identities_register(raft, leadership);
    if (index == 0)
        index = readmission_settle(raft, leadership);
    if (index == 0)
        index = identities_settle(raft, leadership);
    if (index == 0)
        index = membership_settle(raft, leadership, now_ns);
    if (index == 0)
        index = quota_settle(raft, leadership);
    return index != 0 ? index : ticks_settle(raft, leadership);
}

u64 serve_next_ns(const struct raft *raft, const struct leadership *leadership,
                  const struct transfer *transfer)
{
    bool appends = !transfer_goes_on(transfer);
    bool is_due = membership_is_due(raft, leadership) ||
                  identities_must_register(raft, leadership) || quota_is_due(raft, leadership) ||
                  version_is_due(raft, leadership);
    if ((appends && is_due) || transfer_must_part(raft, transfer))
        return 0;
    u64 next_ns = u64_min(u64_min(leadership_next_heartbeat_ns(raft, leadership),
                                  leadership_quorum_until_ns(raft, leadership)),
                          transfer_next_ns(raft, leadership, transfer));
    return appends ? u64_min(next_ns, ticks_next_ns(raft, leadership)) : next_ns;
}

void serve_take_refusal(struct raft *raft, const struct message *reply)
{
    const struct forward_reply *answers = &reply->as.forward_reply;
    if (answers->result == FORWARD_NOT_LEADER && !answers->leads && reply->from == raft->leader)
        raft->leader = SERVER_NONE;
}
