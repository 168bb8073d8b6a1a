/* permissions.c - see permissions.h. */
#include "server/clients/requests/permissions.h"

#include "server/kv/types/kv_sort_arguments.h"

struct access_verdict permission_check(struct clients *clients, const struct kv_user *user,
                                       const struct kv_command_info *info,
                                       const struct local_command *local,
                                       const struct kv_argument *arguments, u32 count)
{
    if (command_has(local, LOCAL_NO_AUTH))
        return (struct access_verdict){.answer = ACCESS_GRANTED};
    if (info == NULL)
        return access_to_port(user, local->name, &local->access, arguments + 1, count - 1);
    if (kv_command_uses_session(info, arguments + 1, count - 1)) {
        dispatch_take_members(clients);
        clients->access.knows_owners = clients->configuration.feature >= FEATURE_OWNERS;
    }
    return access_to_machine(&clients->access, user, info, arguments + 1, count - 1);
}

/* Redis has an error of its own for SORT's patterns. */
static void deny_key(const struct kv_command_info *info, const struct kv_argument *arguments,
                     u32 count, const struct kv_argument *denied, struct reply *reply)
{
    const struct kv_argument *pattern =
        info != NULL ? kv_sort_first_pattern(info->command, arguments + 1, count - 1) : NULL;
    if (pattern != NULL && pattern->data == denied->data)
        reply_error(reply, "ERR %s option of SORT denied due to insufficient ACL permissions.",
                    kv_word_is(pattern - 1, "by") ? "BY" : "GET");
    else
        reply_error(reply, "NOPERM this user has no permissions to access one of the keys used as "
                           "arguments");
}

bool command_is_allowed(struct clients *clients, const struct connection *connection,
                        const struct kv_command_info *info, const struct local_command *local,
                        const struct kv_argument *arguments, u32 count, struct reply *reply)
{
    if (connection->user == NULL && !command_has(local, LOCAL_NO_AUTH)) {
        reply_error(reply, "NOAUTH Authentication required.");
        return false;
    }
    if (connection->user == NULL || (info == NULL && local == NULL))
        return true;
    if (local != NULL && strcmp(local->name, "exec") == 0)
        return true; /* it checks for itself, because a refusal discards the transaction */
    const struct access_verdict verdict =
        permission_check(clients, connection->user, info, local, arguments, count);
    switch (verdict.answer) {
    case ACCESS_GRANTED:
        return true;
    case ACCESS_NO_COMMAND:
        reply_error(reply, "NOPERM this user has no permissions to run the '%.*s' command",
                    (int)verdict.denied.size, (const char *)verdict.denied.data);
        break;
    case ACCESS_NO_KEY:
        deny_key(info, arguments, count, &verdict.denied, reply);
        break;
    case ACCESS_NO_CHANNEL:
        reply_error(reply, "NOPERM this user has no permissions to access one of the channels used "
                           "as arguments");
        break;
    }
    return false;
}
