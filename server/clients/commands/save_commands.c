/* save_commands.c - BGSAVE, SAVE and LASTSAVE.
 *
 * Behind a load balancer, each command of a backup script may reach another server. So the request
 * goes through the log, and LASTSAVE returns the request's date, which is the same on every server,
 * once the replying server has its snapshot. */
#include "server/clients/commands/commands.h"
#include "server/clients/requests/suspension.h"

/* Returns false after replying with an error. */
static bool prepare_request(struct call *call, const char *name, struct prepared *request)
{
    const struct kv_command_info *info = kv_command_info(KV_RAFT_SAVE);
    if (!dispatch_check_level(call->clients, name, info->level, call->reply.to))
        return false;
    dispatch_prepare(call->clients, call->connection, 0, info, call->arguments + 1, 0, request);
    return true;
}

void command_run_bgsave(struct call *call)
{
    struct prepared request;
    if (call->count > 2 || (call->count == 2 && !kv_word_is(&call->arguments[1], "schedule")))
        reply_error(&call->reply, "ERR syntax error");
    else if (prepare_request(call, "bgsave", &request))
        call_submit(call, (struct submission){.class = COMMAND_WRITE,
                                              .body = dispatch_encode(call->clients, &request),
                                              .by_own_log = true});
}

static void replace_index(struct watched *watched, u32 argument, struct filtered_reply *filtered)
{
    static const u8 ok[] = "+OK\r\n";
    struct slot_reply *reply = &filtered->reply;
    (void)watched;
    (void)argument;
    if (reply->size > 0 && reply->value[0] == ':') {
        reply->value = ok;
        reply->size = sizeof(ok) - 1;
    }
}

void command_run_save(struct call *call)
{
    static const struct continuation then = {.filter = replace_index};
    struct prepared request;
    if (prepare_request(call, "save", &request) && prerequisite_prepared(call, &request))
        call_submit(call, (struct submission){.class = COMMAND_SNAPSHOT, .then = &then});
}

static void write_last_save(struct completion *completion)
{
    reply_integer(&completion->reply, (i64)completion->status->last_save_s);
}

void command_run_lastsave(struct call *call)
{
    static const struct continuation then = {.resume = write_last_save};
    call_request_status(call, &then, 0);
}
