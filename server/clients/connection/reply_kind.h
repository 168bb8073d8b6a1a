/* reply_kind.h - what flow control must expect of a store command's reply. */
#ifndef MAILRAFT_CLIENTS_REPLY_KIND_H
#define MAILRAFT_CLIENTS_REPLY_KIND_H

#include "server/kv/kv_command_table.h"

enum reply_kind {
    REPLY_SHORT, /* a status, a number or an error */
    REPLY_DATA,  /* of any size */
    REPLY_POPPED /* the only copy of data that the command has removed from the store */
};

static inline enum reply_kind reply_kind_of(const struct kv_call *call)
{
    if (!call->info->writes || kv_call_has(call, KV_SCRIPTING | KV_RETURNS_DATA))
        return REPLY_DATA;
    return kv_call_has(call, KV_POPS) ? REPLY_POPPED : REPLY_SHORT;
}

#endif
