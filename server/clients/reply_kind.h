/* reply_kind.h - what flow control must expect of a store command's reply. */
#ifndef MAILRAFT_CLIENTS_REPLY_KIND_H
#define MAILRAFT_CLIENTS_REPLY_KIND_H

#include "common/types.h"

struct kv_argument;
struct kv_command_info;

enum reply_kind {
    REPLY_SHORT, /* a status, a number or an error */
    REPLY_DATA,  /* of any size */
    REPLY_POPPED /* the only copy of data that the command has removed from the store */
};

/* The command must be valid. `arguments` excludes its name. */
enum reply_kind reply_kind_of(const struct kv_command_info *info,
                              const struct kv_argument *arguments, u32 count);

#endif
