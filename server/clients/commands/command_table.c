/* command_table.c - the port's own commands. Their rows are in kv/table/port.def. */
#include "server/clients/commands/commands.h"

/* clang-format off */
#define ANY_USER                   {0, PORT_KEYS_NONE, NULL}
#define NEEDS(category)            {KV_MAY_##category, PORT_KEYS_NONE, NULL}
#define NEEDS_KEYS(category, keys) {KV_MAY_##category, PORT_KEYS_##keys, NULL}
#define ADMIN_EXCEPT(subcommands)  {KV_MAY_ADMIN, PORT_KEYS_NONE, subcommands}
/* clang-format on */

static const char *const open_acl[] = {"whoami", NULL};
static const char *const open_client[] = {"caching", "getname",  "getredir",     "id",
                                          "info",    "no-touch", "reply",        "setinfo",
                                          "setname", "tracking", "trackinginfo", NULL};

#define PORT_COMMAND(text, redis, ...) {.name = (text), __VA_ARGS__},
#define SUBCOMMAND(...)

static const struct local_command local_commands[] = {
#include "server/kv/table/port.def"
    /* The first word of HTTP, by which web pages try to make a browser speak to us. */
    {"post", -1, TAKE_LOCAL, ANY_USER,
     LOCAL_NO_AUTH | LOCAL_UNQUEUED | LOCAL_SUBSCRIBED | LOCAL_ADMIN | LOCAL_SENTINEL,
     command_run_http, "connection", "", NULL},
    {"host:", -1, TAKE_LOCAL, ANY_USER,
     LOCAL_NO_AUTH | LOCAL_UNQUEUED | LOCAL_SUBSCRIBED | LOCAL_ADMIN | LOCAL_SENTINEL,
     command_run_http, "connection", "", NULL},
};

const struct local_command *command_table_find(const struct kv_argument *name)
{
    static thread_local size_t recent; /* a pipeline usually repeats its command */
    if (kv_word_is(name, local_commands[recent].name))
        return &local_commands[recent];
    int initial = name->size > 0 ? name->data[0] | ('a' - 'A') : 0; /* names begin with a letter */
    for (size_t i = 0; i < ARRAY_LENGTH(local_commands); i++) {
        if (local_commands[i].name[0] == initial && kv_word_is(name, local_commands[i].name)) {
            recent = i;
            return &local_commands[i];
        }
    }
    return NULL;
}

void command_table_name(struct command_times *times)
{
    static_assert(KV_COMMAND_END + ARRAY_LENGTH(local_commands) < COMMAND_NUMBERS * 2 / 3,
                  "subcommands need numbers, too");
    for (int k = KV_NONE + 1; k < KV_COMMAND_END; k++)
        (void)command_times_name(times, kv_command_info((enum kv_command)k)->name);
    for (size_t i = 0; i < ARRAY_LENGTH(local_commands); i++)
        (void)command_times_name(times, local_commands[i].name);
}

u16 command_table_number(const struct local_command *command)
{
    return (u16)(KV_COMMAND_END + (command - local_commands));
}

const struct local_command *command_table_at(size_t position)
{
    return position < ARRAY_LENGTH(local_commands) ? &local_commands[position] : NULL;
}
