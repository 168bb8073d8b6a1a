/* quota.c - see quota.h. */
#include "common/quota.h"

#include <strings.h>

#include "common/quantity.h"

void quota_encode(const struct quota *quota, u8 to[QUOTA_SIZE])
{
    store_u64(to, quota->derived_bytes);
    store_u64(to + 8, quota->configured_bytes);
    store_u64(to + 16, quota->disk_bytes);
    to[24] = quota->advisory;
}

bool quota_decode(const u8 *data, size_t size, struct quota *quota)
{
    if (size != QUOTA_SIZE || data[24] > 1)
        return false;
    *quota = (struct quota){load_u64(data), load_u64(data + 8), load_u64(data + 16), data[24] != 0};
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
