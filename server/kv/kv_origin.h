/* kv_origin.h - the extended command encoding, from FEATURE_QUOTAS on.
 *
 * It carries what apply must know about the connection and server that a command came from.
 * Commands that need none of it keep the short header of kv.h. Little-endian:
 *
 *    0  u8     KV_EXTENDED
 *    1  u8[7]  argument count, KV_NAMES_USER and size limit, as in the short header
 *    8  u16    opcode
 *   10  u8     database
 *   11  u8     flags: 1 the user may use any session, 2 has an audience, 4 reports its
 *              reads (kv_reads.h); other bits are 0
 *   12  u64    wall clock, in microseconds since 1970; the leader corrects it (kv_clock.h)
 *   20  u32[4] limits: key bytes, reply bytes, steps, memory bytes. Scripts have them, and from
 *              FEATURE_REFUSALS on so do commands that can be costly. Otherwise they are 0
 *   36         the audience (kv_audience.h) and the user's name, if any; the arguments (kv.h)
 *
 * Thread: any. */
#ifndef MAILRAFT_KV_ORIGIN_H
#define MAILRAFT_KV_ORIGIN_H

#include "server/kv/kv_audience.h"

enum {
    KV_SHORT_OPCODES =
        240, /* higher opcodes need the extended header; higher first bytes are tags */
    KV_EXTENDED = 254,
    KV_EXTENDED_HEADER_SIZE = 36,
    KV_ORIGIN_WALL_OFFSET = 12
};

enum { KV_ORIGIN_ANY_SESSION = 1, KV_ORIGIN_AUDIENCE = 2, KV_ORIGIN_REPORTS_READS = 4 };

/* The limits of an entry that carries none, which are also the least defaults (kv_budget.h). */
enum { KV_STEPS_LEAST = 25000000, KV_COMMAND_MEMORY_LEAST = 128 * 1024 * 1024 };

/* A command or transaction with more arguments carries limits, whatever it does. */
enum { KV_UNBUDGETED_ARGUMENTS_MAX = 512 };

struct kv_script_limits {
    u32 key_bytes;
    u32 reply_bytes;
    u32 steps;
    u32 memory_bytes;
};

struct kv_origin {
    struct kv_argument user; /* size 0: unrestricted */
    bool extended;           /* otherwise the fields below are zero, and are not encoded */
    bool any_session;
    bool reports_reads;
    u8 database;
    u64 wall_us;
    struct kv_script_limits script;
    const u8 *audience; /* borrowed; NULL: none */
};

/* Whether a call in database 0 needs the extended header. From FEATURE_REFUSALS on, a call without
 * KV_BOUNDED needs it too, for its limits. */
static inline bool kv_call_needs_origin(const struct kv_call *call)
{
    return kv_call_has(call, KV_CLOCK | KV_SCRIPTING) ||
           (u32)call->info->command >= KV_SHORT_OPCODES;
}

size_t kv_origin_encoded_size(const struct kv_origin *origin, const struct kv_argument *arguments,
                              u32 count);
void kv_origin_encode(const struct kv_limits *limits, const struct kv_origin *origin,
                      enum kv_command command, const struct kv_argument *arguments, u32 count,
                      u8 *to);

/* These read a valid encoding with either header. The user's name is borrowed. */
struct kv_origin kv_origin_of(const u8 *data);
static inline enum kv_command kv_opcode_of(const u8 *data)
{
    return (enum kv_command)(data[0] == KV_EXTENDED ? load_u16(data + 8) : data[0]);
}

#endif
