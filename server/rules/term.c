/* term.c - see term.h. */
#include "server/rules/term.h"

void term_refuse(struct raft *raft, const struct message *request, struct outbox *outbox)
{
    /* A reply of an older term answers a question that nobody asks any more; and TIMEOUT_NOW has no
     * reply. */
    if (message_is_reply(request->kind) || request->kind == MESSAGE_TIMEOUT_NOW)
        return;
    struct message refusal;
    if (raft_knows_forward(raft, request))
        return; /* it was executed, or may be */
    raft_refuse(raft, request, &refusal);
    outbox_put(outbox, &refusal);
}
