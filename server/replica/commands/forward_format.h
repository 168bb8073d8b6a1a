/* forward_format.h - how commands and answers lie in a FORWARD and its replies, little-endian, one
 * after another:
 *
 *   command: u8 class (1 write, 2 read, 3 order), u8 flags, u16 zero, u32 size, body
 *   answer:  u32 size, value; or the size ANSWER_OPEN alone. The size may carry ANSWER_IS_RESULT */
#ifndef MAILRAFT_REPLICA_FORWARD_FORMAT_H
#define MAILRAFT_REPLICA_FORWARD_FORMAT_H

#include "common/types.h"

enum {
    COMMAND_HEADER_SIZE = 8,
    ANSWER_HEADER_SIZE = 4,
    CLASS_WRITE = 1,
    CLASS_READ = 2,
    CLASS_ORDER = 3,
    FLAG_AFTER_WRITE = 1, /* a read: its client has a write under way, which it must see */
    FLAG_AGAIN = 2,       /* a write with a session: another leader may have taken it before */
    FLAG_LOGGED_READ = 4, /* a write that only reads; from FEATURE_REFUSALS on */
    FLAG_OWN_LOG = 8      /* a write `by_own_log`; from FEATURE_REFUSALS on */
};

/* The leader knows no answer to this write, which has a session: it is in the log already, or may
 * be. The taker finds the answer in its own log. */
#define ANSWER_OPEN UINT32_MAX

/* From FEATURE_VERSIONS on: the value is an error that the command itself has returned. A script
 * can give it any text, so it must not be taken for a failure (failure_parse). */
#define ANSWER_IS_RESULT (UINT32_C(1) << 31)

#endif
