/* redact.c - see redact.h. */
#include "server/clients/access/redact.h"

#include "common/value.h"
#include "server/kv/acl/kv_users.h"
#include "server/kv/kv_transaction.h"
#include "server/kv/lanes/kv_lane_entry.h"
#include "server/rules/entry.h"

/* Finds the arguments by their form, so that it covers RAFT.USER inside other commands too. */
static void redact_command(u8 *command, size_t size)
{
    enum { WORD_SIZE = 1 + KV_PASSWORD_TEXT_SIZE };
    if (command[0] != KV_RAFT_USER && command[0] != KV_RAFT_DO && command[0] != KV_TRANSACTION &&
        command[0] != KV_EXTENDED && command[0] != KV_LANE)
        return;
    for (size_t at = sizeof(u32); at + WORD_SIZE <= size; at++) {
        const struct kv_argument word = {command + at, WORD_SIZE};
        if ((command[at] == '#' || command[at] == '!') &&
            load_u32(command + at - sizeof(u32)) == WORD_SIZE && kv_user_check(&word) == NULL)
            memset(command + at + 1, '*', KV_PASSWORD_TEXT_SIZE);
    }
}

void redact_log_reply(u8 *reply, size_t size)
{
    struct value value;
    if (value_read(reply, size, &value) == 0 || reply[0] != '$' || value.size == 0)
        return;
    u8 *records = reply + (value.data - reply);
    struct entry entry;
    for (size_t at = 0; record_decode(records + at, value.size - at, &entry) > 0;
         at += record_size_of(&entry)) {
        if (entry.type != ENTRY_COMMAND || entry.payload_size == 0)
            continue;
        redact_command(records + at + RECORD_HEADER_SIZE, entry.payload_size);
        record_encode(&entry, records + at);
    }
}
