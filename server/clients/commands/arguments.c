/* arguments.c - argument parsing, standard errors and submission, for all command handlers. */
#include <stdio.h>

#include "common/redis_hints.h"
#include "server/clients/commands/commands.h"
#include "server/clients/requests/suspension.h"

enum { UNKNOWN_ARGUMENTS_MAX = 128 };

bool argument_integer(const struct kv_argument *argument, i64 *number)
{
    return kv_number_parse(argument->data, argument->size, number);
}

bool argument_number(const struct kv_argument *argument, u64 *number)
{
    i64 integer;
    if (!argument_integer(argument, &integer) || integer < 0)
        return false;
    *number = (u64)integer;
    return true;
}

bool argument_text(const struct kv_argument *argument, char *text, size_t size)
{
    size_t fits = u64_min(argument->size, size - 1);
    if (fits > 0)
        memcpy(text, argument->data, fits);
    text[fits] = '\0';
    return strlen(text) == argument->size;
}

void call_submit(struct call *call, struct submission submission)
{
    if (submission.class != COMMAND_STATUS && call_is_refused(call)) {
        span_release(&submission.body);
        return;
    }
    submission.number = call->number;
    if (submission.by_own_log) /* the next command must see a change of users */
        suspension_begin(call->connection);
    call->submitted = true;
    submit(call->clients, call->connection, &submission);
}

void call_wrong_arity(struct call *call, const char *name)
{
    call->rejected = true;
    reply_error(&call->reply, "ERR wrong number of arguments for '%s' command", name);
}

int command_arity(const struct kv_command_info *info)
{
    int count = info->arguments_min + 1;
    return info->arguments_max == info->arguments_min ? count : -count;
}

bool command_arity_fits(int arity, u32 count)
{
    return arity >= 0 ? count == (u32)arity : count >= (u32)-arity;
}

void command_write_unknown(const struct kv_argument *arguments, u32 count, struct reply *reply)
{
    char shown[2 * UNKNOWN_ARGUMENTS_MAX];
    size_t size = 0;
    for (u32 i = 1; i < count && size < UNKNOWN_ARGUMENTS_MAX; i++) {
        size_t part = u64_min(arguments[i].size, UNKNOWN_ARGUMENTS_MAX - size);
        shown[size++] = '\'';
        memcpy(shown + size, arguments[i].data, part);
        size += part;
        shown[size++] = '\'';
        shown[size++] = ' ';
    }
    shown[size] = '\0';
    char name[UNKNOWN_ARGUMENTS_MAX + 1];
    (void)argument_text(&arguments[0], name, sizeof(name));
    const char *advice = redis_hint_for_command(name);
    reply_error(reply, "ERR unknown command '%s', with args beginning with: %s%s%s", name, shown,
                advice != NULL ? "- Hint: " : "", advice != NULL ? advice : "");
}

const char *call_who(const struct call *call, char who[WHO_SIZE])
{
    static const struct kv_argument default_name = {(const u8 *)"default", 7};
    const struct kv_user *user = call->connection->user;
    char address[SOCKET_NAME_SIZE];
    connection_address(call->connection, true, address, sizeof(address));
    if (user == NULL || user == kv_users_find(call->clients->access.users, &default_name))
        (void)snprintf(who, WHO_SIZE, "client %s", address);
    else
        (void)snprintf(who, WHO_SIZE, "client %s as %.*s", address, (int)user->name.size,
                       (const char *)user->name.data);
    return who;
}
