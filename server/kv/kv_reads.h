/* kv_reads.h - reports the keys that a script or SORT has read without naming them as keys, so that
 * the client port can track them.
 *
 * A command asks for that with KV_ORIGIN_REPORTS_READS. If it reads such a key and does not fail,
 * the reply of its read or entry becomes a RESP3 push, which no command returns otherwise:
 *
 *   >2, the reply, and a string: u64 revision, then u32 size and bytes for each key
 *
 * A change after that revision may have outdated the reply. A string without keys means that there
 * were too many. The report is no part of the state, nor of a session's cached reply.
 *
 * Thread: the state machine's; any may parse. */
#ifndef MAILRAFT_KV_READS_H
#define MAILRAFT_KV_READS_H

#include "server/kv/kv.h"

struct kv_origin;

/* All zeros: no key was noted. */
struct kv_reads {
    struct buffer report; /* the string, once there is a key */
    u64 reply_bytes_max;  /* which the report shares with the reply */
    bool has_overflowed;
};

/* Does nothing unless the current command has asked for a report. */
void kv_reads_note(struct kv_reads *reads, const struct kv_origin *origin,
                   const struct kv_argument *key);
/* Adds the noted keys, if any, to the reply that begins at `start`. `answer` may be NULL. */
void kv_reads_report(struct kv_reads *reads, u64 revision, size_t start, struct buffer *answer);

struct kv_read_report {
    struct kv_argument reply;
    u64 revision;
    struct kv_argument keys; /* as above */
};

/* Returns false unless this whole value has a report. The parts are borrowed from it. */
bool kv_reads_parse(const u8 *value, size_t size, struct kv_read_report *report);
/* Takes the first key from `*keys`. Returns false at the end, or if the key is truncated. */
bool kv_reads_next(struct kv_argument *keys, struct kv_argument *key);

#endif
