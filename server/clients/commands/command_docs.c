/* command_docs.c - what COMMAND DOCS says of the machine's commands: redis-cli makes its hints and
 * its help of that. */
#include "server/clients/commands.h"

/* The arguments as people write them: what stands in brackets may be left out. */
struct command_doc {
    const char *arguments;
    const char *summary;
};

static const struct command_doc docs[KV_COMMAND_END] = {
    [KV_GET] = {"key", "Answers the value."},
    [KV_SET] = {"key value [NX|XX] [GET] [EX seconds|PX milliseconds|EXAT "
                "unix-time-seconds|PXAT unix-time-milliseconds|KEEPTTL]",
                "Sets the value."},
    [KV_MGET] = {"key [key ...]", "Answers the values of several keys."},
    [KV_MSET] = {"key value [key value ...]", "Sets several values at once."},
    [KV_DEL] = {"key [key ...]", "Removes keys; answers how many were there."},
    [KV_EXISTS] = {"key [key ...]", "Answers how many of the keys are there."},
    [KV_INCR] = {"key", "Adds 1 to the number."},
    [KV_INCRBY] = {"key increment", "Adds to the number."},
    [KV_DECR] = {"key", "Takes 1 from the number."},
    [KV_DECRBY] = {"key decrement", "Takes from the number."},
    [KV_APPEND] = {"key value", "Puts bytes behind the value; answers its size."},
    [KV_STRLEN] = {"key", "Answers the size of the value."},
    [KV_GETDEL] = {"key", "Answers the value, and removes the key."},
    [KV_CAS] = {"key expected new", "Sets the value if it is the expected one; answers 1, else 0."},
    [KV_DBSIZE] = {"", "Answers how many keys there are."},
    [KV_SCAN] = {"cursor [MATCH pattern] [COUNT count] [TYPE type]",
                 "Answers some keys, and the cursor for more."},
    [KV_FLUSHALL] = {"[ASYNC|SYNC]", "Removes all keys."},
    [KV_GETSET] = {"key value", "Sets the value, and answers the old one."},
    [KV_GETRANGE] = {"key start end", "Answers a part of the value."},
    [KV_SUBSTR] = {"key start end", "Answers a part of the value, as GETRANGE."},
    [KV_SETRANGE] = {"key offset value", "Writes over a part of the value; answers its size."},
    [KV_MSETNX] = {"key value [key value ...]",
                   "Sets several values if none of the keys is there."},
    [KV_INCRBYFLOAT] = {"key increment", "Adds to a number with a point."},
    [KV_COPY] = {"source destination [DB destination-db] [REPLACE]",
                 "Copies a value to a new key."},
    [KV_RENAME] = {"key newkey", "Gives the value another key, whatever that had."},
    [KV_RENAMENX] = {"key newkey", "Gives the value another key if that is not there."},
    [KV_UNLINK] = {"key [key ...]", "Removes keys, as DEL."},
    [KV_TOUCH] = {"key [key ...]", "Answers how many of the keys are there, as EXISTS."},
    [KV_TYPE] = {"key", "Answers string, or none."},
    [KV_KEYS] = {"pattern",
                 "Answers all keys that match, where there are not too many: else SCAN."},
    [KV_RANDOMKEY] = {"", "Answers any key."},
    [KV_EXPIRE] = {"key seconds [NX|XX|GT|LT]",
                   "Lets the key end by itself after so many seconds."},
    [KV_PEXPIRE] = {"key milliseconds [NX|XX|GT|LT]", "The same in milliseconds."},
    [KV_EXPIREAT] = {"key unix-time-seconds [NX|XX|GT|LT]",
                     "Lets the key end by itself at that time."},
    [KV_PEXPIREAT] = {"key unix-time-milliseconds [NX|XX|GT|LT]", "The same in milliseconds."},
    [KV_PERSIST] = {"key", "Lets the key stay; answers 1 if it would have ended by itself."},
    [KV_TTL] = {"key", "Answers the seconds that are left; -1: it stays, -2: there is none."},
    [KV_PTTL] = {"key", "The same in milliseconds."},
    [KV_EXPIRETIME] = {"key", "Answers when the key ends by itself, in seconds since 1970."},
    [KV_PEXPIRETIME] = {"key", "The same in milliseconds."},
    [KV_SETEX] = {"key seconds value", "Sets a value that ends by itself."},
    [KV_PSETEX] = {"key milliseconds value", "The same in milliseconds."},
    [KV_SETNX] = {"key value", "Sets the value if the key is not there; answers 1, else 0."},
    [KV_GETEX] = {"key [EX seconds|PX milliseconds|EXAT unix-time-seconds|PXAT "
                  "unix-time-milliseconds|PERSIST]",
                  "Answers the value, and says when it ends."},
    [KV_RAFT_USER] = {"SET|SEED|DELETE name [word ...]",
                      "What ACL SETUSER and ACL DELUSER are in the log: use these."},
    [KV_RAFT_GET] =
        {"key", "Answers the value and its revision, or null. The revision is the index of the "
                "log entry that set the value, and only rises."},
    [KV_RAFT_CAS] =
        {"key revision value",
         "Sets the value if its revision is this one (0: if there is no such key); answers "
         "the new revision, a fencing token, or null when it differs."},
};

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
    size_t size = strcspn(text, *optional ? "]" : " ");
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

void command_put_machine_doc(struct reply *reply, const struct kv_command_info *info)
{
    const struct command_doc *doc = &docs[info->command];
    const char *summary = doc->summary != NULL ? doc->summary
                          : info->writes       ? "A write: it goes through the replicated log."
                                               : "A linearizable read.";
    command_put_doc(reply, info->name, summary, "string", doc->arguments);
}
