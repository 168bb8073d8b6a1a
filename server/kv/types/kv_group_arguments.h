/* kv_group_arguments.h - parses the commands of consumer groups, for the client port and the
 * handlers alike. Arguments are those after the command's name.
 *
 * Thread: any. */
#ifndef MAILRAFT_KV_GROUP_ARGUMENTS_H
#define MAILRAFT_KV_GROUP_ARGUMENTS_H

#include "server/kv/kv.h"

/* XREADGROUP and RAFT.XREADY. */
struct kv_group_read {
    const struct kv_argument *group;
    const struct kv_argument *consumer;
    u64 limit;    /* of entries per stream */
    i64 block_ms; /* -1: no BLOCK */
    bool no_ack;
    u32 first_key; /* position; the IDs follow the keys */
    u32 keys;
};

/* As kv_streams_position. A group or consumer may be called "streams". */
u32 kv_group_streams_position(const struct kv_argument *arguments, u32 count);
/* Returns an error, or NULL. */
const char *kv_group_read_parse(const struct kv_argument *arguments, u32 count,
                                struct kv_group_read *read);

enum kv_stream_subcommand {
    KV_XGROUP_CREATE,
    KV_XGROUP_SETID,
    KV_XGROUP_DESTROY,
    KV_XGROUP_CREATECONSUMER,
    KV_XGROUP_DELCONSUMER,
    KV_XINFO_STREAM,
    KV_XINFO_GROUPS,
    KV_XINFO_CONSUMERS,
    KV_OBJECT_ENCODING,
    KV_SUBCOMMAND_HELP,
    KV_SUBCOMMAND_WRONG_ARITY,
    KV_SUBCOMMAND_UNKNOWN
};

/* The subcommand of XGROUP, XINFO or OBJECT. For the last two results it also replies with an
 * error; `answer` may be NULL. */
enum kv_stream_subcommand kv_stream_subcommand_parse(enum kv_command command,
                                                     const struct kv_argument *arguments, u32 count,
                                                     struct buffer *answer);
void kv_stream_subcommand_help(enum kv_command command, struct buffer *answer);

/* Whether the call is a write, or a read that reports idle times. Those reads go through the log:
 * the next leader continues from the last logged time, so it could otherwise report less. */
bool kv_command_is_logged(const struct kv_command_info *info, const struct kv_argument *arguments,
                          u32 count);

#endif
