/* fuzz_answer.c - answers on their way to a client (clients/resp/reply.h). They may come from
 * another server, so they may be anything. */
#include "common/value.h"
#include "server/clients/resp/reply.h"

#include "test/fuzz/fuzz.h"
#include "test/fuzz/fuzz_resp_value.h"

enum { DEPTH_MAX = 512 };

/* What is called a value is one, for a client of either protocol; and what is one is called so. */
static void run(const u8 *data, size_t size)
{
    bool value = value_is_whole(data, size);
    ASSERT(!value || (size > 0 && fuzz_resp_value(data, size, FUZZ_INTERNAL, DEPTH_MAX) == size));
    for (u8 protocol = 2; protocol <= 3 && value; protocol++) {
        struct buffer converted;
        buffer_init(&converted);
        reply_convert(&converted, protocol, data, size);
        ASSERT(fuzz_resp_value(converted.data, converted.size, protocol, DEPTH_MAX) ==
               converted.size);
        /* RESP3 has one way to say that there is nothing, and none of its own for a list. */
        bool same = converted.size == size && memcmp(converted.data, data, size) == 0;
        ASSERT(protocol == 2 || same || memmem(data, size, "*-", 2) != NULL ||
               fuzz_resp_value(data, size, 3, DEPTH_MAX) != size);
        ASSERT(!reply_is_alike(protocol, data, size) || same);
        buffer_deinit(&converted);
    }
}

const struct fuzz_target fuzz_answer = {
    .name = "answer", .input_max = 1024, .run = run, .memory_base = 4096, .memory_each = 16};
