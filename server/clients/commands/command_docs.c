/* command_docs.c - what COMMAND DOCS says of the machine's commands: redis-cli makes its hints and
 * its help of that. */
#include "server/clients/commands/commands.h"

/* The next argument's text, without the brackets around it. Returns what is behind it; NULL: there
 * was none. */
static const char *next_argument(const char *text, struct kv_argument *argument, bool *optional)
{
    while (*text == ' ')
        text++;
    if (*text == '\0')
        return NULL;
    *optional = *text == '[';
    if (*optional)
        text++;
    size_t size = *optional ? 0 : strcspn(text, " ");
    for (int depth = 0; *optional && text[size] != '\0' && (text[size] != ']' || depth > 0); size++)
        depth += (text[size] == '[') - (text[size] == ']');
    *argument = (struct kv_argument){(const u8 *)text, (u32)size};
    text += size;
    return *optional && *text == ']' ? text + 1 : text;
}

static void put_arguments(struct reply *reply, const char *text)
{
    struct kv_argument argument;
    bool optional;
    size_t count = 0;
    for (const char *at = text; (at = next_argument(at, &argument, &optional)) != NULL;)
        count++;
    reply_array(reply, count);
    for (const char *at = text; (at = next_argument(at, &argument, &optional)) != NULL;) {
        reply_map(reply, optional ? 3 : 2);
        reply_string(reply, "name");
        reply_bulk(reply, argument.data, argument.size);
        reply_string(reply, "type");
        reply_string(reply, "string");
        if (optional) {
            reply_string(reply, "flags");
            reply_set(reply, 1);
            reply_simple(reply, "optional");
        }
    }
}

void command_put_doc(struct reply *reply, const char *name, const char *summary, const char *group,
                     const char *arguments)
{
    reply_string(reply, name);
    reply_map(reply, arguments == NULL ? 3 : 4);
    reply_string(reply, "summary");
    reply_string(reply, summary);
    reply_string(reply, "since");
    reply_string(reply, "1.0.0");
    reply_string(reply, "group");
    reply_string(reply, group);
    if (arguments == NULL)
        return;
    reply_string(reply, "arguments");
    put_arguments(reply, arguments);
}
