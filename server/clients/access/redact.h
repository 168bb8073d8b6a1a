/* redact.h - removes password digests from the reply to RAFT.LOG. Thread: any. */
#ifndef MAILRAFT_CLIENTS_REDACT_H
#define MAILRAFT_CLIENTS_REDACT_H

#include "common/types.h"

/* Overwrites them with '*' in a bulk string of records, which keep their sizes and stay valid. Any
 * other reply is left as it is. */
void redact_log_reply(u8 *reply, size_t size);

#endif
