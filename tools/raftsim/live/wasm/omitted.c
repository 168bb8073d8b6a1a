/* omitted.c - stands in for Lua and OpenSSL, which the playground does not contain.
 *
 * Only scripts and passwords need them, and no simulated client of a session uses either. */
#include "common/sha256.h"
#include "server/kv/lua/script.h"

bool script_run(const struct script_call *call, struct buffer *reply)
{
    (void)call;
    (void)reply;
    UNREACHABLE();
}

void script_sha(const struct kv_argument *source, char sha[SCRIPT_SHA_SIZE])
{
    (void)source;
    (void)sha;
    UNREACHABLE();
}

/* A scenario may set a password or a secret, which the simulator parses and then discards. */
struct digest sha256_of(const void *data, size_t size)
{
    (void)data;
    (void)size;
    return (struct digest){0};
}

void sha256_begin(struct sha256 *sha)
{
    (void)sha;
    UNREACHABLE();
}

void sha256_add(struct sha256 *sha, const void *data, size_t size)
{
    (void)sha;
    (void)data;
    (void)size;
    UNREACHABLE();
}

struct digest sha256_end(struct sha256 *sha)
{
    (void)sha;
    UNREACHABLE();
}

__attribute__((weak)) void qsort_r(void *base, size_t count, size_t size,
                                   int (*compare)(const void *, const void *, void *),
                                   void *context)
{
    (void)base;
    (void)count;
    (void)size;
    (void)compare;
    (void)context;
    UNREACHABLE();
}
