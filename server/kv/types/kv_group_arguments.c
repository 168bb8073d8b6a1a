/* kv_group_arguments.c - see kv_group_arguments.h. */
#include "server/kv/types/kv_group_arguments.h"

#include <stdio.h>

#include "common/value.h"

#define SYNTAX_ERROR "ERR syntax error"

/* ---- XREADGROUP ---- */

u32 kv_group_streams_position(const struct kv_argument *arguments, u32 count)
{
    for (u32 i = 0; i < count && i < KV_STREAMS_POSITION_MAX; i++) {
        if (kv_word_is(&arguments[i], "streams"))
            return i;
        if (kv_word_is(&arguments[i], "group"))
            i += 2;
    }
    return count;
}

/* Reads the option at `*at`, and moves past it. */
static const char *parse_option(const struct kv_argument *arguments, u32 count, u32 *at,
                                struct kv_group_read *read)
{
    const struct kv_argument *word = &arguments[(*at)++];
    u32 left = count - *at;
    i64 number;
    if (kv_word_is(word, "noack")) {
        read->no_ack = true;
    } else if (left >= 2 && kv_word_is(word, "group")) {
        read->group = &arguments[(*at)++];
        read->consumer = &arguments[(*at)++];
    } else if (left >= 1 && kv_word_is(word, "count")) {
        if (!kv_number_parse(word[1].data, word[1].size, &number))
            return "ERR value is not an integer or out of range";
        read->limit = number > 0 ? (u64)number : UINT64_MAX;
        ++*at;
    } else if (left >= 1 && kv_word_is(word, "block")) {
        if (!kv_number_parse(word[1].data, word[1].size, &read->block_ms))
            return "ERR timeout is not an integer or out of range";
        ++*at;
        return read->block_ms < 0 ? "ERR timeout is negative" : NULL;
    } else {
        return SYNTAX_ERROR;
    }
    return NULL;
}

const char *kv_group_read_parse(const struct kv_argument *arguments, u32 count,
                                struct kv_group_read *read)
{
    *read = (struct kv_group_read){.limit = UINT64_MAX, .block_ms = -1};
    u32 streams = kv_group_streams_position(arguments, count); /* as the ACL check sees it */
    u32 at = 0;
    while (at < streams) {
        const char *error = parse_option(arguments, count, &at, read);
        if (error != NULL)
            return error;
    }
    if (at + 1 >= count || at != streams)
        return SYNTAX_ERROR;
    if ((count - at - 1) % 2 != 0)
        return "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be "
               "specified.";
    read->first_key = at + 1;
    read->keys = (count - at - 1) / 2;
    return read->group == NULL ? "ERR Missing GROUP option for XREADGROUP" : NULL;
}

/* ---- XGROUP, XINFO and OBJECT ---- */

static const struct subcommand {
    enum kv_command command;
    enum kv_stream_subcommand subcommand;
    const char *name;
    u32 min; /* arguments, including the name */
    u32 max;
    const char *usage;
    const char *summary;
} subcommands[] = {
    {KV_XGROUP, KV_XGROUP_CREATE, "create", 4, UINT32_MAX,
     "CREATE <key> <group> <id|$> [MKSTREAM] [ENTRIESREAD <count>]",
     "    Creates a group that delivers the entries after the ID."},
    {KV_XGROUP, KV_XGROUP_CREATECONSUMER, "createconsumer", 4, 4,
     "CREATECONSUMER <key> <group> <consumer>", "    Adds a consumer to a group."},
    {KV_XGROUP, KV_XGROUP_DELCONSUMER, "delconsumer", 4, 4, "DELCONSUMER <key> <group> <consumer>",
     "    Removes a consumer and its pending entries."},
    {KV_XGROUP, KV_XGROUP_DESTROY, "destroy", 3, 3, "DESTROY <key> <group>",
     "    Removes a group."},
    {KV_XGROUP, KV_XGROUP_SETID, "setid", 4, UINT32_MAX,
     "SETID <key> <group> <id|$> [ENTRIESREAD <count>]", "    Sets a group's last delivered ID."},
    {KV_XGROUP, KV_SUBCOMMAND_HELP, "help", 1, 1, "HELP", "    Prints this help."},
    {KV_XINFO, KV_XINFO_CONSUMERS, "consumers", 3, 3, "CONSUMERS <key> <group>",
     "    Lists the consumers of a group."},
    {KV_XINFO, KV_XINFO_GROUPS, "groups", 2, 2, "GROUPS <key>",
     "    Lists the groups of a stream."},
    {KV_XINFO, KV_XINFO_STREAM, "stream", 2, UINT32_MAX, "STREAM <key> [FULL [COUNT <count>]]",
     "    Describes a stream."},
    {KV_XINFO, KV_SUBCOMMAND_HELP, "help", 1, 1, "HELP", "    Prints this help."},
    {KV_OBJECT, KV_OBJECT_ENCODING, "encoding", 2, 2, "ENCODING <key>",
     "    Returns the encoding that Redis would use for the value."},
    {KV_OBJECT, KV_SUBCOMMAND_HELP, "help", 1, 1, "HELP", "    Prints this help."}};

static const char *upper_name(enum kv_command command)
{
    if (command == KV_OBJECT)
        return "OBJECT";
    return command == KV_XGROUP ? "XGROUP" : "XINFO";
}

enum kv_stream_subcommand kv_stream_subcommand_parse(enum kv_command command,
                                                     const struct kv_argument *arguments, u32 count,
                                                     struct buffer *answer)
{
    for (size_t i = 0; i < ARRAY_LENGTH(subcommands); i++) {
        const struct subcommand *row = &subcommands[i];
        if (row->command != command || !kv_word_is(&arguments[0], row->name))
            continue;
        if (count >= row->min && count <= row->max)
            return row->subcommand;
        value_error(answer, "ERR wrong number of arguments for '%s|%s' command",
                    kv_command_info(command)->name, row->name);
        return KV_SUBCOMMAND_WRONG_ARITY;
    }
    value_error(answer, "ERR unknown subcommand '%.*s'. Try %s HELP.",
                (int)u64_min(arguments[0].size, 128), (const char *)arguments[0].data,
                upper_name(command));
    return KV_SUBCOMMAND_UNKNOWN;
}

void kv_stream_subcommand_help(enum kv_command command, struct buffer *answer)
{
    size_t count = 0;
    for (size_t i = 0; i < ARRAY_LENGTH(subcommands); i++)
        count += subcommands[i].command == command;
    value_array(answer, 1 + 2 * count);
    char title[64];
    (void)snprintf(title, sizeof(title),
                   "%s <subcommand> [<arg> ...]. Subcommands are:", upper_name(command));
    value_word(answer, title);
    for (size_t i = 0; i < ARRAY_LENGTH(subcommands); i++) {
        if (subcommands[i].command == command) {
            value_word(answer, subcommands[i].usage);
            value_word(answer, subcommands[i].summary);
        }
    }
}

bool kv_command_is_logged(const struct kv_command_info *info, const struct kv_argument *arguments,
                          u32 count)
{
    if (info->command == KV_XPENDING)
        return count > 2;
    if (info->command == KV_XINFO)
        return count > 2 &&
               (kv_word_is(&arguments[0], "consumers") || kv_word_is(&arguments[2], "full"));
    return info->writes;
}
