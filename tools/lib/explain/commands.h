/* commands.h - what raftdump, and raftctl log, show of commands in the log. Private to them. */
#ifndef MAILRAFT_TOOLS_RAFTDUMP_COMMANDS_H
#define MAILRAFT_TOOLS_RAFTDUMP_COMMANDS_H

#include "common/memory.h"
#include "server/kv/kv_transaction.h"
#include "server/kv/kv_users.h"
#include "tools/lib/explain/words.h"

enum {
    COMMAND_TEXT_SIZE = SHOWN_ARGUMENTS * (SHOWN_BYTES * TEXT_ESCAPE_FACTOR + 8) + TEXT_SIZE,
    SHOWN_COMMANDS = 4 /* of a transaction */
};

/* What is kept of a password is for nobody's eyes: of such a word its first letter is shown. */
static bool is_of_password(const struct kv_argument *word)
{
    return word->size == 1 + KV_PASSWORD_TEXT_SIZE &&
           (word->data[0] == '#' || word->data[0] == '!');
}

/* What a command does, as people write it: SET "key" "value". */
static void describe_one(const u8 *data, size_t size, char *to, size_t to_size)
{
    struct kv_argument arguments[SHOWN_ARGUMENTS];
    enum kv_command command = KV_NONE;
    to[0] = '\0';
    if (size < KV_ENCODING_HEADER_SIZE)
        return;
    u32 count = kv_command_count(data);
    count = count > size / 4 ? (u32)(size / 4) : count; /* whatever it says */
    struct kv_argument *all = arguments;
    if (count > SHOWN_ARGUMENTS)
        all = memory_alloc_zero(count, sizeof(all[0]));
    int decoded = kv_command_decode(data, size, &command, all, count);
    size_t used = 0;
    if (decoded >= 0)
        used += (size_t)snprintf(to, to_size, "%s", kv_command_info(command)->name);
    for (int i = 0; i < decoded && i < SHOWN_ARGUMENTS; i++) {
        char safe[SHOWN_BYTES * TEXT_ESCAPE_FACTOR + 1];
        u32 shown = all[i].size < SHOWN_BYTES ? all[i].size : SHOWN_BYTES;
        if (command == KV_RAFT_USER && is_of_password(&all[i]))
            shown = 1;
        escaped(all[i].data, shown, safe, sizeof(safe));
        used += (size_t)snprintf(to + used, to_size - used, " \"%s\"%s", safe,
                                 shown < all[i].size ? "..." : "");
    }
    if (decoded > SHOWN_ARGUMENTS)
        used +=
            (size_t)snprintf(to + used, to_size - used, " and %d more", decoded - SHOWN_ARGUMENTS);
    if (decoded >= 0 && kv_command_names_user(data)) {
        char name[KV_USER_NAME_MAX * TEXT_ESCAPE_FACTOR + 1];
        const struct kv_argument user = kv_command_user(data);
        escaped(user.data, user.size, name, sizeof(name));
        snprintf(to + used, to_size - used, " by user \"%s\"", name);
    }
    if (all != arguments)
        memory_free(all);
}

/* The same of several as one: multi 3: set "a" "1"; incr "b"; ping. `to` has COMMAND_TEXT_SIZE. */
static void describe_command(const u8 *data, size_t size, char *to)
{
    static char one[COMMAND_TEXT_SIZE];
    if (!kv_transaction_is(data, size)) {
        describe_one(data, size, to, COMMAND_TEXT_SIZE);
        return;
    }
    struct kv_argument part;
    u32 count = 0;
    for (size_t at = kv_transaction_first(data, size); kv_transaction_next(data, size, &at, &part);)
        count++;
    size_t used = (size_t)snprintf(to, COMMAND_TEXT_SIZE, "multi %u", count);
    size_t at = kv_transaction_first(data, size);
    for (u32 i = 0; i < SHOWN_COMMANDS && kv_transaction_next(data, size, &at, &part); i++) {
        describe_one(part.data, part.size, one, sizeof(one));
        if (used < COMMAND_TEXT_SIZE)
            used += (size_t)snprintf(to + used, COMMAND_TEXT_SIZE - used, "%s %s",
                                     i == 0 ? ":" : ";", one[0] != '\0' ? one : "(answered)");
    }
    if (count > SHOWN_COMMANDS && used < COMMAND_TEXT_SIZE)
        snprintf(to + used, COMMAND_TEXT_SIZE - used, "; ...");
}

#endif
