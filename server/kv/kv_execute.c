/* kv_execute.c - runs a command's handler. Every command passes through here, including those that
 * RAFT.DO and transactions contain. */
#include "server/kv/kv_execute.h"

static void (*const handlers[KV_COMMAND_END])(struct execution *execution) = {
#define X(NAME, name, min, max, keys, acl, flags, cost, level, handler, ...) [KV_##NAME] = handler,
    KV_COMMANDS(X)
#undef X
};

void kv_execute(struct kv *kv, enum kv_command command, u32 limit,
                const struct kv_argument *arguments, u32 count, struct buffer *answer)
{
    struct execution execution = {kv, limit, arguments, count, answer};
    enum kv_command around = kv->executing; /* RAFT.DO */
    kv->executing = command;
    /* Older servers, who do not know it, change nothing either. */
    if (kv_knows(kv, kv_command_info(command)->level, answer))
        handlers[command](&execution);
    kv->executing = around;
}
