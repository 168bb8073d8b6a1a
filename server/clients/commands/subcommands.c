/* subcommands.c - what CLIENT, COMMAND, CONFIG and CLUSTER have in common: a table of subcommands,
 * HELP made of it, and Redis' words for what is not in it. */
#include <ctype.h>
#include <stdio.h>

#include "common/redis_hints.h"
#include "server/clients/commands/commands.h"

enum { WORD_SHOWN_MAX = 128 };

static void help(struct call *call, const struct container *container)
{
    reply_array(&call->reply, 2 * container->count + 3);
    reply_status(&call->reply,
                 "%s <subcommand> [<arg> [value] [opt] ...]. Subcommands are:", container->name);
    for (size_t i = 0; i < container->count; i++) {
        reply_status(&call->reply, "%s", container->subcommands[i].usage);
        reply_status(&call->reply, "    %s", container->subcommands[i].summary);
    }
    reply_simple(&call->reply, "HELP");
    reply_simple(&call->reply, "    Print this help.");
}

static void whole_name(const struct container *container, const char *name,
                       char whole[COMMAND_NAME_SIZE])
{
    int size = snprintf(whole, COMMAND_NAME_SIZE, "%s|%s", container->name, name);
    for (int i = 0; i < size && whole[i] != '\0'; i++)
        whole[i] = (char)tolower((unsigned char)whole[i]);
}

/* What it costs is noted under its whole name. Returns whether it has the right number of words. */
static bool takes(struct call *call, const struct container *container, const char *name, int arity)
{
    char whole[COMMAND_NAME_SIZE];
    whole_name(container, name, whole);
    struct clients *clients = call->clients;
    call->number = command_times_find(&clients->times, whole);
    if (call->number != 0) /* a name stays as it is */
        call->connection->last_command = clients->times.names[call->number];
    if (command_arity_fits(arity, call->count))
        return true;
    call_wrong_arity(call, whole);
    return false;
}

void call_subcommand(struct call *call, const struct container *container)
{
    const struct kv_argument *name = &call->arguments[1];
    for (size_t i = 0; i < container->count; i++) {
        const struct subcommand *subcommand = &container->subcommands[i];
        if (!kv_word_is(name, subcommand->name))
            continue;
        if (takes(call, container, subcommand->name, subcommand->arity))
            subcommand->run(call);
        return;
    }
    if (kv_word_is(name, "help")) {
        if (takes(call, container, "help", 2))
            help(call, container);
        return;
    }
    char word[WORD_SHOWN_MAX + 1];
    call->rejected = true;
    call->number = 0;
    (void)argument_text(name, word, sizeof(word));
    char whole[2 * WORD_SHOWN_MAX];
    (void)snprintf(whole, sizeof(whole), "%s|%s", container->name, word);
    const char *advice = redis_hint_for_command(whole);
    reply_error(&call->reply, "ERR unknown subcommand '%s'. Try %s HELP.%s%s", word,
                container->name, advice != NULL ? " Hint: " : "", advice != NULL ? advice : "");
}
