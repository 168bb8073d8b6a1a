/* adapter_format.h - what the library stores together with a custom state. Little-endian.
 *
 * The head precedes the state machine's own bytes in a snapshot:
 *
 *   offset size
 *        0    8  "ownstat1", which ends after the digest, or "ownstat2" (feature level 11)
 *        8    8  digest
 *       16    8  index of the latest version entry; 0: none
 *       24    4  the version in that entry
 *       28    4  1 if the digest is paused, else 0
 *
 * The position is what a state machine on disk stores with its data:
 *
 *        0    8  "mrPOSIT1"
 *        8    4  crc32c of the bytes that follow
 *       12    4  1 if the state must be rebuilt, else 0
 *       16    8  cluster UUID
 *       24    8  directory ID
 *       32   24  index, term and time of the last entry that the state includes
 *       56    -  a head
 *
 * Thread: any. */
#ifndef MAILRAFT_MACHINE_ADAPTER_FORMAT_H
#define MAILRAFT_MACHINE_ADAPTER_FORMAT_H

#include "server/machine/machine.h"

enum {
    ADAPTER_HEAD_SIZE_MIN = 16,
    ADAPTER_HEAD_SIZE_MAX = 32,
    ADAPTER_POSITION_SIZE_MAX = 56 + ADAPTER_HEAD_SIZE_MAX
};

struct adapter_head {
    u64 digest;
    bool has_version; /* the fields below are stored; releases before level 11 cannot read that */
    u32 logged;       /* these three as in struct machine_version */
    u64 logged_index;
    bool paused;
};

/* The size of the head that begins with these ADAPTER_HEAD_SIZE_MIN bytes; 0: they begin none. */
size_t adapter_head_size(const u8 *data);
/* Returns the size. */
size_t adapter_head_encode(const struct adapter_head *head, u8 to[ADAPTER_HEAD_SIZE_MAX]);
/* Returns false unless the bytes are exactly one head. */
WARN_UNUSED bool adapter_head_decode(const u8 *data, size_t size, struct adapter_head *head);

/* The same for a position. */
size_t adapter_position_encode(const struct machine_position *position,
                               const struct adapter_head *head, u8 to[ADAPTER_POSITION_SIZE_MAX]);
WARN_UNUSED bool adapter_position_decode(const u8 *data, size_t size,
                                         struct machine_position *position,
                                         struct adapter_head *head);

#endif
