/* reply_kind.c - see reply_kind.h. */
#include "server/clients/reply_kind.h"

#include "server/kv/kv.h"

static const u8 kinds_of_writes[KV_COMMAND_END] = {
    [KV_LPOP] = REPLY_POPPED,     [KV_RPOP] = REPLY_POPPED,     [KV_LMPOP] = REPLY_POPPED,
    [KV_BLPOP] = REPLY_POPPED,    [KV_BRPOP] = REPLY_POPPED,    [KV_BLMPOP] = REPLY_POPPED,
    [KV_ZPOPMIN] = REPLY_POPPED,  [KV_ZPOPMAX] = REPLY_POPPED,  [KV_ZMPOP] = REPLY_POPPED,
    [KV_BZPOPMIN] = REPLY_POPPED, [KV_BZPOPMAX] = REPLY_POPPED, [KV_BZMPOP] = REPLY_POPPED,
    [KV_SPOP] = REPLY_POPPED,     [KV_GETDEL] = REPLY_POPPED,   [KV_GETSET] = REPLY_POPPED,
    [KV_GETEX] = REPLY_DATA,      [KV_LMOVE] = REPLY_DATA,      [KV_BLMOVE] = REPLY_DATA,
    [KV_RPOPLPUSH] = REPLY_DATA,  [KV_BRPOPLPUSH] = REPLY_DATA, [KV_XREADGROUP] = REPLY_DATA,
    [KV_XCLAIM] = REPLY_DATA,     [KV_XAUTOCLAIM] = REPLY_DATA};

enum reply_kind reply_kind_of(const struct kv_command_info *info,
                              const struct kv_argument *arguments, u32 count)
{
    if (info->command == KV_RAFT_DO) { /* session, sequence number, command */
        info = kv_command_find(arguments[2].data, arguments[2].size);
        if (info == NULL)
            return REPLY_SHORT;
        arguments += 3;
        count -= 3;
    }
    if (!info->writes || (info->flags & KV_SCRIPTING) != 0)
        return REPLY_DATA;
    for (u32 i = 2; info->command == KV_SET && i < count; i++) {
        if (kv_word_is(&arguments[i], "get"))
            return REPLY_DATA;
    }
    return (enum reply_kind)kinds_of_writes[info->command];
}
