/* command_table.c - the port's own commands. Each also needs a row in kv/kv_traits.c. */
#include "server/clients/commands.h"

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

/* Columns: name, arity, ordering, ACL, flags, handler, group, syntax, summary. */
static const struct local_command local_commands[] = {
    {"ping", -1, TAKE_LOCAL, ANY_USER, LOCAL_SUBSCRIBED | LOCAL_INSTANT, command_run_ping,
     "connection", "[message]", "Returns PONG, or the given message."},
    {"echo", 2, TAKE_LOCAL, ANY_USER, LOCAL_INSTANT, command_run_echo, "connection", "message",
     "Returns the given message."},
    {"hello", -1, TAKE_ALONE, ANY_USER, LOCAL_NO_AUTH, command_run_hello, "connection",
     "[2|3] [AUTH username password] [SETNAME name]",
     "Selects the protocol version and optionally authenticates."},
    {"auth", -2, TAKE_LOCAL, ANY_USER, LOCAL_NO_AUTH | LOCAL_INSTANT, command_run_auth,
     "connection", "[username] password", "Authenticates the connection."},
    {"acl", -2, TAKE_WRITE, ADMIN_EXCEPT(open_acl), 0, command_run_acl, "server",
     "subcommand [argument ...]", "Manages users and their permissions."},
    {"select", 2, TAKE_LOCAL, ANY_USER, LOCAL_INSTANT, command_run_select, "connection", "index",
     "Selects one of the databases 0 to 15."},
    {"wait", 3, TAKE_ALONE, ANY_USER, LOCAL_INSTANT, command_run_wait, "generic",
     "numreplicas timeout",
     "Returns how many followers are certain to hold every acknowledged write."},
    {"waitaof", 4, TAKE_ALONE, ANY_USER, LOCAL_INSTANT, command_run_waitaof, "generic",
     "numlocal numreplicas timeout",
     "Returns 1 and the result of WAIT; their sum is the number of synced copies."},
    {"quit", -1, TAKE_LOCAL, ANY_USER, LOCAL_NO_AUTH | LOCAL_SUBSCRIBED | LOCAL_UNQUEUED,
     command_run_quit, "connection", "", "Closes the connection."},
    {"reset", 1, TAKE_ALONE, ANY_USER, LOCAL_NO_AUTH | LOCAL_SUBSCRIBED | LOCAL_UNQUEUED,
     command_run_reset, "connection", "", "Resets the connection to its initial state."},
    {"client", -2, TAKE_ALONE, ADMIN_EXCEPT(open_client), LOCAL_NO_DATA, command_run_client,
     "connection", "subcommand [argument ...]", "Inspects and manages client connections."},
    {"command", -1, TAKE_LOCAL, ANY_USER, 0, command_run_command, "server",
     "[subcommand] [argument ...]", "Describes the available commands."},
    {"info", -1, TAKE_STATUS, NEEDS(READ), LOCAL_NO_DATA | LOCAL_IN_MULTI, command_run_info,
     "server", "[section ...]", "Returns server information and statistics."},
    {"slowlog", -2, TAKE_LOCAL, NEEDS(ADMIN), LOCAL_APPLIED_DATA, command_run_slowlog, "server",
     "subcommand [argument ...]", "Reads or clears the log of slow commands."},
    {"latency", -2, TAKE_LOCAL, NEEDS(ADMIN), LOCAL_NO_DATA, command_run_latency, "server",
     "subcommand [argument ...]", "Returns command latency histograms and spikes."},
    {"monitor", 1, TAKE_ALONE, NEEDS(ADMIN), 0, command_run_monitor, "server", "",
     "Streams the commands that this server receives from its clients."},
    {"memory", -2, TAKE_READ, NEEDS_KEYS(READ, SECOND), 0, command_run_memory, "server",
     "subcommand [argument ...]", "Estimates the memory usage of a key."},
    {"config", -2, TAKE_WRITE, NEEDS(ADMIN), LOCAL_NO_DATA, command_run_config, "server",
     "subcommand [argument ...]", "Reads and changes settings."},
    {"cluster", -2, TAKE_STATUS, ANY_USER, 0, command_run_cluster, "cluster",
     "subcommand [argument ...]", "Describes the cluster in Redis Cluster format."},
    {"sentinel", -2, TAKE_READ, ANY_USER, 0, command_run_sentinel, "cluster",
     "subcommand [argument ...]", "Describes the cluster in Redis Sentinel format."},
    {"role", 1, TAKE_STATUS, ANY_USER, 0, command_run_role, "cluster", "",
     "Returns master on the leader and slave elsewhere, with log indexes as offsets."},
    {"readonly", 1, TAKE_LOCAL, ANY_USER, LOCAL_INSTANT, command_run_ok, "cluster", "",
     "Has no effect; every server accepts reads."},
    {"readwrite", 1, TAKE_LOCAL, ANY_USER, LOCAL_INSTANT, command_run_ok, "cluster", "",
     "Has no effect; every server accepts writes."},
    {"asking", 1, TAKE_LOCAL, ANY_USER, LOCAL_INSTANT, command_run_ok, "cluster", "",
     "Has no effect; slots never migrate."},
    {"unwatch", 1, TAKE_WRITE, ANY_USER, LOCAL_INSTANT, command_run_unwatch, "transactions", "",
     "Clears the keys watched for a transaction."},
    {"multi", 1, TAKE_LOCAL, ANY_USER, LOCAL_UNQUEUED, command_run_multi, "transactions", "",
     "Starts a transaction; later commands are queued until EXEC."},
    {"exec", 1, TAKE_WRITE, ANY_USER, LOCAL_UNQUEUED, command_run_exec, "transactions", "",
     "Executes the queued commands atomically."},
    {"discard", 1, TAKE_WRITE, ANY_USER, LOCAL_UNQUEUED, command_run_discard, "transactions", "",
     "Discards the queued commands."},
    {"time", 1, TAKE_LOCAL, ANY_USER, 0, command_run_time, "server", "",
     "Returns this server's wall-clock time."},
    {"subscribe", -2, TAKE_ALONE, NEEDS_KEYS(READ, CHANNELS), LOCAL_SUBSCRIBED | LOCAL_OWN_DATA,
     command_run_subscribe, "pubsub", "channel [channel ...]", "Subscribes to channels."},
    {"unsubscribe", -1, TAKE_ALONE, ANY_USER, LOCAL_SUBSCRIBED, command_run_unsubscribe, "pubsub",
     "[channel ...]", "Unsubscribes from channels."},
    {"psubscribe", -2, TAKE_ALONE, NEEDS_KEYS(READ, PATTERNS), LOCAL_SUBSCRIBED | LOCAL_OWN_DATA,
     command_run_psubscribe, "pubsub", "pattern [pattern ...]",
     "Subscribes to channels that match patterns."},
    {"punsubscribe", -1, TAKE_ALONE, ANY_USER, LOCAL_SUBSCRIBED, command_run_punsubscribe, "pubsub",
     "[pattern ...]", "Unsubscribes from channel patterns."},
    {"publish", 3, TAKE_ALONE, NEEDS_KEYS(WRITE, CHANNEL), LOCAL_OWN_DATA, command_run_publish,
     "pubsub", "channel message", "Publishes a message to a channel."},
    {"ssubscribe", -2, TAKE_ALONE, NEEDS_KEYS(READ, CHANNELS), LOCAL_SUBSCRIBED | LOCAL_OWN_DATA,
     command_run_ssubscribe, "pubsub", "channel [channel ...]", "Subscribes to shard channels."},
    {"sunsubscribe", -1, TAKE_ALONE, ANY_USER, LOCAL_SUBSCRIBED, command_run_sunsubscribe, "pubsub",
     "[channel ...]", "Unsubscribes from shard channels."},
    {"spublish", 3, TAKE_ALONE, NEEDS_KEYS(WRITE, CHANNEL), LOCAL_OWN_DATA, command_run_spublish,
     "pubsub", "channel message", "Publishes a message to a shard channel."},
    {"pubsub", -2, TAKE_LOCAL, NEEDS(READ), LOCAL_OWN_DATA, command_run_pubsub, "pubsub",
     "subcommand [argument ...]", "Inspects pub/sub subscriptions."},
    {"raft.status", 1, TAKE_STATUS, NEEDS(READ), LOCAL_NO_DATA, command_run_status, "server", "",
     "Returns this server's Raft state."},
    {"raft.health", 1, TAKE_STATUS, ANY_USER, 0, command_run_health, "server", "",
     "Returns the results of this server's health checks."},
    {"raft.barrier", 1, TAKE_READ, NEEDS(READ), LOCAL_NO_DATA, command_run_barrier, "server", "",
     "Waits until this server has applied all acknowledged writes; returns its applied index."},
    {"raft.snapshot", 1, TAKE_STATUS, NEEDS(ADMIN), LOCAL_APPLIED_DATA, command_run_snapshot,
     "server", "", "Takes a snapshot on this server and returns its last log index."},
    {"raft.repair", -1, TAKE_STATUS, NEEDS(ADMIN), LOCAL_NO_DATA, command_run_repair, "server",
     "[FORCE]", "Starts replacing this server's diverged state with a snapshot from the leader."},
    {"raft.backup", -4, TAKE_STATUS, NEEDS_KEYS(ADMIN, ALL), LOCAL_APPLIED_DATA, command_run_backup,
     "server", "index term size checksum offset count | LOG index bytes",
     "Returns a chunk of a snapshot, or log records for an archive."},
    {"raft.log", 3, TAKE_STATUS, NEEDS_KEYS(ADMIN, ALL), LOCAL_OWN_DATA, command_run_log, "server",
     "index bytes", "Returns raw records from this server's log."},
    {"raft.transfer", -1, TAKE_STATUS, NEEDS(ADMIN), 0, command_run_transfer, "server", "[id]",
     "Transfers leadership and returns the new leader's ID."},
    {"raft.member", -2, TAKE_STATUS, NEEDS(ADMIN), 0, command_run_member, "server",
     "subcommand [argument ...]",
     "Starts a membership change and returns its number; see raftctl member."},
    {"raft.watch", -2, TAKE_ALONE, NEEDS_KEYS(READ, PREFIX), 0, command_run_raft_watch, "server",
     "prefix [FROM revision] [PROGRESS]", "Streams changes to keys with a prefix."},
    {"raft.unwatch", 1, TAKE_ALONE, ANY_USER, LOCAL_SUBSCRIBED, command_run_raft_unwatch, "server",
     "", "Cancels RAFT.WATCH."},
    {"raft.events", -1, TAKE_ALONE, NEEDS(READ), LOCAL_SUBSCRIBED | LOCAL_NO_DATA,
     command_run_raft_events, "server", "[kind ...|off]", "Streams this server's events."},
    {"raft.redirect", 2, TAKE_LOCAL, ANY_USER, 0, command_run_redirect, "server", "on|off",
     "Replies -MOVED instead of forwarding to the leader."},
    /* The first word of HTTP, by which web pages try to make a browser speak to us. */
    {"post", -1, TAKE_LOCAL, ANY_USER, LOCAL_NO_AUTH | LOCAL_UNQUEUED | LOCAL_SUBSCRIBED,
     command_run_http, "connection", "", NULL},
    {"host:", -1, TAKE_LOCAL, ANY_USER, LOCAL_NO_AUTH | LOCAL_UNQUEUED | LOCAL_SUBSCRIBED,
     command_run_http, "connection", "", NULL},
};

const struct local_command *command_table_find(const struct kv_argument *name)
{
    for (size_t i = 0; i < ARRAY_LENGTH(local_commands); i++)
        if (kv_word_is(name, local_commands[i].name))
            return &local_commands[i];
    return NULL;
}

bool command_is_administrative(const struct local_command *command)
{
    static const char *const names[] = {
        "command",       "config",      "info",         "latency",       "role",
        "slowlog",       "time",        "raft.backup",  "raft.barrier",  "raft.events",
        "raft.health",   "raft.log",    "raft.member",  "raft.redirect", "raft.repair",
        "raft.snapshot", "raft.status", "raft.transfer"};
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++)
        if (strcmp(command->name, names[i]) == 0)
            return true;
    return strcmp(command->group, "connection") == 0;
}

bool command_is_of_sentinel(const struct local_command *command)
{
    static const char *const names[] = {"auth", "client", "command",  "hello",      "host:",
                                        "info", "ping",   "post",     "psubscribe", "punsubscribe",
                                        "quit", "role",   "sentinel", "subscribe",  "unsubscribe"};
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++)
        if (strcmp(command->name, names[i]) == 0)
            return true;
    return false;
}

void command_table_name(struct command_times *times)
{
    _Static_assert(KV_COMMAND_END + ARRAY_LENGTH(local_commands) < COMMAND_NUMBERS / 2,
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
