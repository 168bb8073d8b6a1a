/* kv_type.c - the names of the data types, as TYPE returns them; see kv.h. */
#include "server/kv/kv.h"

const char *kv_type_name(enum kv_type type)
{
    static const char *const names[KV_TYPES] = {"string", "list", "hash", "set", "zset", "stream"};
    return names[type];
}
