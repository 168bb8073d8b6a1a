/* blocking_form.h - where a blocking command has its keys and its timeout. Thread: any. */
#ifndef MAILRAFT_CLIENTS_BLOCKING_FORM_H
#define MAILRAFT_CLIENTS_BLOCKING_FORM_H

#include "server/kv/kv.h"

struct blocking_form {
    enum kv_type type; /* of the keys */
    u32 first_key;     /* position among the arguments; XREAD's IDs follow the keys */
    u32 key_count;     /* without the destination of a move */
    u64 timeout_ns;    /* 0: none */
    u32 group;         /* position of the name of XREADGROUP's group; otherwise 0 */
};

/* Returns false if this call never blocks. It must have passed kv_command_check. */
bool blocking_form_parse(const struct kv_command_info *info, const struct kv_argument *arguments,
                         u32 count, struct blocking_form *form);

#endif
