/* quota.c - see quota.h. */
#include "common/quota.h"

#include <strings.h>

#include "common/quantity.h"

u32 quota_encode(const struct quota *quota, u8 to[QUOTA_SIZE_MAX])
{
    store_u64(to, quota->derived_bytes);
    store_u64(to + 8, quota->configured_bytes);
    store_u64(to + 16, quota->disk_bytes);
    to[24] = quota->advisory;
    u32 size = QUOTA_SIZE;
    if (quota->lua.cluster != 0) {
        store_u64(to + size, quota->lua.cluster);
        store_u32(to + size + 8, quota->lua.fingerprint);
        size += LUA_RECORD_SIZE;
    }
    if (eviction_rule_pack(quota->eviction) == 0)
        return size;
    to[size] = quota->eviction.policy;
    store_u16(to + size + 1, quota->eviction.spared);
    return size + QUOTA_EVICTION_SIZE;
}

bool quota_decode(const u8 *data, size_t size, struct quota *quota)
{
    struct lua_record lua = {0};
    struct eviction_rule eviction = {};
    if (size == QUOTA_SIZE + QUOTA_EVICTION_SIZE || size == QUOTA_SIZE_MAX) {
        size -= QUOTA_EVICTION_SIZE;
        eviction = (struct eviction_rule){data[size], load_u16(data + size + 1)};
        if (eviction.policy >= EVICTION_POLICIES || eviction_rule_pack(eviction) == 0)
            return false;
    }
    if (size == QUOTA_SIZE + LUA_RECORD_SIZE)
        lua = (struct lua_record){load_u64(data + QUOTA_SIZE), load_u32(data + QUOTA_SIZE + 8)};
    if ((size != QUOTA_SIZE && lua.cluster == 0) || data[24] > 1)
        return false;
    *quota = (struct quota){
        load_u64(data), load_u64(data + 8), load_u64(data + 16), data[24] != 0, lua, eviction};
    return true;
}

bool maxmemory_parse(const char *text, u64 *maxmemory)
{
    u64 bytes;
    if (strcasecmp(text, "auto") == 0) {
        *maxmemory = MAXMEMORY_AUTO;
        return true;
    }
    if (!quantity_parse_bytes(text, &bytes) || bytes > INT64_MAX)
        return false;
    *maxmemory = bytes == 0 ? MAXMEMORY_UNLIMITED : bytes;
    return true;
}

void maxmemory_format(u64 maxmemory, struct buffer *to)
{
    if (maxmemory == MAXMEMORY_AUTO)
        buffer_append_string(to, "auto");
    else
        buffer_append_format(to, "%llu",
                             maxmemory == MAXMEMORY_UNLIMITED ? 0 : (unsigned long long)maxmemory);
}
