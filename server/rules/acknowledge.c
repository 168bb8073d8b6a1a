/* acknowledge.c - see acknowledge.h. */
#include "server/rules/acknowledge.h"

static void limit_acceptance(struct raft *raft, struct message *message)
{
    struct owed_reply *owed = &raft->owed;
    struct append_reply *reply = &message->as.append_reply;
    u64 matched = reply->match_index;
    reply->match_index = u64_min(matched, raft->log.durable_index);
    if (message->term != raft->current_term)
        return;
    if (owed->term == message->term) /* requests may overtake one another */
        matched = u64_max(matched, owed->reply.match_index);
    owed->term = 0;
    if (matched == reply->match_index)
        return;
    *owed = (struct owed_reply){.term = message->term,
                                .leader = message->to,
                                .call = message->call,
                                .reply = *reply,
                                .sent_index = reply->match_index};
    owed->reply.match_index = matched;
}

void acknowledge_limit(struct raft *raft, struct message *message)
{
    if (message->kind == MESSAGE_APPEND_ENTRIES_REPLY &&
        message->as.append_reply.result == APPEND_ACCEPTED)
        limit_acceptance(raft, message);
    /* INSTALL_DONE acknowledges entries through at most the commit index. The leader asks again. */
    struct install_reply *install = &message->as.install_reply;
    if (message->kind == MESSAGE_INSTALL_SNAPSHOT_REPLY && install->result == INSTALL_DONE &&
        raft->log.durable_index < raft->commit_index) {
        install->result = INSTALL_BUSY;
        install->next_offset = 0;
    }
}

bool acknowledge_more(struct raft *raft, struct message *message)
{
    const struct owed_reply *owed = &raft->owed;
    if (owed->term == 0 || owed->term != raft->current_term ||
        raft->log.durable_index <= owed->sent_index)
        return false;
    const struct message request = {.call = owed->call};
    raft_message(raft, MESSAGE_APPEND_ENTRIES_REPLY, owed->leader, &request, message);
    message->as.append_reply = owed->reply;
    limit_acceptance(raft, message);
    return true;
}
