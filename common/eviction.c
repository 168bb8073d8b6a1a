/* eviction.c - see eviction.h. */
#include "common/eviction.h"

#include <stdlib.h>
#include <strings.h>

constexpr u32 DATABASES = 16;

static const char *const policy_names[EVICTION_POLICIES] = {
    [EVICTION_NONE] = "noeviction",
    [EVICTION_ALL_KEYS] = "allkeys-lru",
    [EVICTION_VOLATILE] = "volatile-lru",
};

const char *eviction_policy_name(enum eviction_policy policy)
{
    return policy_names[policy];
}

static bool starts_with(const char *text, const char *prefix)
{
    return strncasecmp(text, prefix, strlen(prefix)) == 0;
}

const char *eviction_policy_parse(const char *text, enum eviction_policy *policy)
{
    for (u8 i = 0; i < EVICTION_POLICIES; i++) {
        if (strcasecmp(text, policy_names[i]) == 0) {
            *policy = i;
            return nullptr;
        }
    }
    if (starts_with(text, "allkeys-"))
        return "this maxmemory-policy is not supported; the nearest is allkeys-lru";
    if (starts_with(text, "volatile-"))
        return "this maxmemory-policy is not supported; the nearest is volatile-lru";
    return "maxmemory-policy must be noeviction, allkeys-lru or volatile-lru";
}

const char *eviction_databases_parse(const char *text, u16 *spared)
{
    static const char separators[] = ", ";
    static const char syntax[] =
        "eviction-databases must be all, none, or database numbers from 0 to 15, such as 1,2";
    u32 listed = 0;
    if (strcasecmp(text, "all") == 0 || strcasecmp(text, "none") == 0) {
        *spared = strcasecmp(text, "all") == 0 ? 0 : UINT16_MAX;
        return nullptr;
    }
    for (text += strspn(text, separators); *text != '\0'; text += strspn(text, separators)) {
        size_t digits = strspn(text, "0123456789");
        unsigned long database = strtoul(text, nullptr, 10);
        if (digits == 0 || database >= DATABASES)
            return syntax;
        listed |= 1U << database;
        text += digits;
    }
    if (listed == 0)
        return syntax;
    *spared = (u16)~listed;
    return nullptr;
}

void eviction_databases_format(u16 spared, struct buffer *to)
{
    if (spared == 0 || spared == UINT16_MAX) {
        buffer_append_string(to, spared == 0 ? "all" : "none");
        return;
    }
    const char *separator = "";
    for (u32 database = 0; database < DATABASES; database++) {
        if ((spared >> database & 1) != 0)
            continue;
        buffer_append_format(to, "%s%u", separator, database);
        separator = ",";
    }
}
