/* reply_kind.h - what flow control must expect of a store command's reply. */
#ifndef MAILRAFT_CLIENTS_REPLY_KIND_H
#define MAILRAFT_CLIENTS_REPLY_KIND_H

#include "server/kv/kv_command_table.h"

enum reply_kind : u8 {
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

enum { STRING_BYTES_UNKNOWN = INT32_MAX };

/* Whether it can store a string that is longer than both itself and all stored strings. */
static inline bool command_may_lengthen_string(enum kv_command command)
{
    static const bool may[KV_COMMAND_END] = {
        [KV_APPEND] = true,   [KV_SETRANGE] = true, [KV_SETBIT] = true,
        [KV_BITFIELD] = true, [KV_PFADD] = true,    [KV_PFMERGE] = true,
        [KV_EVAL] = true,     [KV_EVALSHA] = true,  [KV_RAFT_DO] = true};
    return may[command];
}

/* About the largest size that the reply can have, if no string exceeds `string_bytes_max`.
 * 0: it is short. UINT32_MAX: there is no bound. */
static inline u32 reply_size_bound(enum kv_command command, enum reply_kind kind,
                                   u32 string_bytes_max)
{
    enum { FRAME_BYTES = 32 };
    static const bool is_scalar[KV_COMMAND_END] = {
        [KV_EXISTS] = true,  [KV_TYPE] = true,   [KV_TTL] = true,       [KV_PTTL] = true,
        [KV_STRLEN] = true,  [KV_GETBIT] = true, [KV_LLEN] = true,      [KV_HLEN] = true,
        [KV_HEXISTS] = true, [KV_SCARD] = true,  [KV_SISMEMBER] = true, [KV_ZCARD] = true,
        [KV_ZSCORE] = true,  [KV_XLEN] = true};
    if (kind == REPLY_SHORT)
        return 0;
    if (command == KV_GET)
        return FRAME_BYTES + string_bytes_max;
    return is_scalar[command] ? FRAME_BYTES : UINT32_MAX;
}

#endif
