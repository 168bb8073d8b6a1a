/* kv_execute.c - runs a command's handler. Every command passes through here, including those that
 * RAFT.DO and transactions contain. */
#include "server/kv/kv_execute.h"

static void (*const handlers[KV_COMMAND_END])(struct execution *execution) = {
#define X(NAME, opcode, handler) [KV_##NAME] = handler,
    KV_OPCODES(X)
#undef X
};

void kv_execute(struct kv *kv, enum kv_command command, u32 limit,
                const struct kv_argument *arguments, u32 count, struct buffer *answer)
{
    struct execution execution = {kv, limit, arguments, count, answer};
    enum kv_command around = kv->executing; /* RAFT.DO */
    const struct kv_command_info *info = kv_command_info(command);
    kv->executing = command;
    if (!info->writes && (info->flags & KV_SCRIPTING) == 0 && command != KV_WATCH && count > 0 &&
        !kv->is_unheard) {
        kv->uncounted = arguments;
        kv->uncounted_end = arguments + count;
    }
    /* Older servers, who do not know it, change nothing either. */
    if (kv_knows(kv, info->level, answer))
        handlers[command](&execution);
    kv->executing = around;
    kv->uncounted = kv->uncounted_end = NULL;
}
