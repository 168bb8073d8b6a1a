/* archive_holds.c - see archive_holds.h. */
#include "tools/raftctl/backup/archive_holds.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/clock.h"

#define RENEW_NS NS_PER_S
#define REPLY_NS (10 * NS_PER_S)

static void disconnect(struct archive_hold *hold)
{
    caller_end(hold->connection);
    hold->connection = NULL;
    hold->awaits_reply = false;
}

static void ask(struct archive_hold *hold, const struct raftctl *raftctl,
                const struct target *target, u64 next)
{
    char index[24];
    const char *const words[] = {"RAFT.BACKUP", "LOG", index, "0"};
    struct error ignored;
    (void)snprintf(index, sizeof(index), "%" PRIu64, next);
    memcpy(hold->address, target->address, ADDRESS_SIZE);
    if (hold->connection == NULL &&
        ask_begin(raftctl, target, &hold->connection, &ignored) != ERROR_NONE)
        return;
    caller_put(hold->connection, ARRAY_LENGTH(words), words);
    hold->awaits_reply = true;
}

static void receive(struct archive_hold *hold, u64 now_ns)
{
    struct answer *reply = NULL;
    struct error ignored;
    bool works = caller_serve(hold->connection, &ignored) == ERROR_NONE &&
                 caller_take(hold->connection, &reply, &ignored) == ERROR_NONE;
    hold->awaits_reply = reply == NULL;
    if (!works ||
        (reply != NULL ? reply->kind == VALUE_ERROR : now_ns >= hold->asked_ns + REPLY_NS))
        disconnect(hold);
    answer_free(reply);
}

void archive_holds_renew(struct archive_holds *holds, const struct raftctl *raftctl, u64 next)
{
    u64 now_ns = clock_monotonic_ns();
    for (u32 i = 0; i < SERVERS_MAX; i++) {
        struct archive_hold *hold = &holds->items[i];
        if (i >= raftctl->target_count || strcmp(hold->address, raftctl->targets[i].address) != 0)
            disconnect(hold);
        if (i < raftctl->target_count && !hold->awaits_reply &&
            now_ns >= hold->asked_ns + RENEW_NS) {
            hold->asked_ns = now_ns;
            ask(hold, raftctl, &raftctl->targets[i], next);
        }
        if (hold->awaits_reply)
            receive(hold, now_ns);
    }
}

void archive_holds_deinit(struct archive_holds *holds)
{
    for (u32 i = 0; i < SERVERS_MAX; i++)
        disconnect(&holds->items[i]);
}
