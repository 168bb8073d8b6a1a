/* commands.h - the commands that the port answers itself, and the table of all commands.
 *
 * A command's function finds its arguments in the call and appends its answer to call->reply. When
 * the answer needs what only the server thread knows, it calls call_submit instead. */
#ifndef MAILRAFT_CLIENTS_COMMANDS_H
#define MAILRAFT_CLIENTS_COMMANDS_H

#include "server/clients/requests/call.h"
#include "server/clients/requests/locations.h"
#include "server/clients/requests/permissions.h"
#include "server/clients/requests/sentinel.h"
#include "server/clients/requests/timing.h"

/* The version of Redis whose commands and texts are followed, for tools that look at it. */
#define REDIS_VERSION "7.0.15"

static inline const char *reported_version(const struct clients *clients)
{
    return clients->options.version == REDIS_VERSION_7_4 ? "7.4.0" : REDIS_VERSION;
}

enum { NODE_NAME_SIZE = 41 };

/* Submits a command for the call, or replies with an error if dispatch_refuses it.
 * A request for the status is never refused. */
void call_submit(struct call *call, struct submission submission);
/* Requests the server's status, and passes it to `then`. */
static inline void call_request_status(struct call *call, const struct continuation *then,
                                       u32 argument)
{
    call_submit(call,
                (struct submission){.class = COMMAND_STATUS, .then = then, .argument = argument});
}

/* ---- the table ---- */

/* The port's own command of that name in any case, or NULL. */
const struct local_command *command_table_find(const struct kv_argument *name);
/* The port's commands in order; NULL after the last. */
const struct local_command *command_table_at(size_t position);
#define ADMIN_ONLY_ERROR \
    "NOSTORE this is the admin port of an embedded server, which has no key-value store"
void command_run_command(struct call *call);
/* All commands that there are, in the order of their numbers (command_times.h), */
void command_table_name(struct command_times *times);
/* and the number of one of the port's own. */
u16 command_table_number(const struct local_command *command);
/* How many words a command of the machine has, as `arity` above; whether so many are right. */
int command_arity(const struct kv_command_info *info);
bool command_arity_fits(int arity, u32 count);
/* One command's part of COMMAND DOCS. `arguments` as people write them, "key [key ...]"; NULL: not
 * told. */
void command_put_doc(struct reply *reply, const char *name, const char *summary, const char *group,
                     const char *arguments);

/* ---- small helpers for all commands ---- */

/* Reads a decimal number in its one canonical form, as Redis does: neither "01" nor "+1". */
bool argument_number(const struct kv_argument *argument, u64 *number);
/* The same with a sign. */
bool argument_integer(const struct kv_argument *argument, i64 *number);
/* The argument cut to fit, with a NUL behind it. Returns false when it was cut or holds a NUL. */
bool argument_text(const struct kv_argument *argument, char *text, size_t size);
void call_wrong_arity(struct call *call, const char *name);
/* Answers that there is no such command, and shows how it began. */
void command_write_unknown(const struct kv_argument *arguments, u32 count, struct reply *reply);

/* ---- commands with subcommands ---- */

struct subcommand {
    const char *name; /* lower case */
    int arity;        /* with both words; as above */
    void (*run)(struct call *call);
    const char *usage; /* both are lines of HELP */
    const char *summary;
};

struct container {
    const char *name; /* upper case */
    const struct subcommand *subcommands;
    size_t count;
};

/* Runs the subcommand that the call names, or HELP, which every container has. */
void call_subcommand(struct call *call, const struct container *container);

/* save_commands.c */
void command_run_bgsave(struct call *call);
void command_run_save(struct call *call);
void command_run_lastsave(struct call *call);

/* memory_commands.c */
void command_run_memory(struct call *call);

/* ---- quota_commands.c ---- */
/* The enforced memory quota; 0: none. */
u64 quota_maxmemory(const struct clients *clients);
/* The eviction rule in force. */
struct eviction_rule quota_eviction(const struct clients *clients);
/* Appends the replicated memory settings that match the pattern, and returns how many. */
u32 quota_config_get(const struct clients *clients, const struct kv_argument *pattern,
                     struct reply *to);
/* Handles a CONFIG SET whose name-value pairs include one of those. Returns false for any other. */
bool quota_config_set(struct call *call);

/* ---- slow_commands.c ---- */
void command_run_slowlog(struct call *call);
void command_run_latency(struct call *call);
/* As INFO commandstats shows them. */
void command_times_write(struct command_times *times, struct buffer *to);
/* As INFO latencystats does. */
void command_times_write_quantiles(struct command_times *times, struct buffer *to);

/* ---- connection and server ---- */
void command_run_ping(struct call *call);
void command_run_echo(struct call *call);
void command_run_hello(struct call *call);
void command_run_select(struct call *call);
void command_run_quit(struct call *call);
void command_run_reset(struct call *call);
void command_run_time(struct call *call);
void command_run_wait(struct call *call);
void command_run_waitaof(struct call *call);
void command_run_monitor(struct call *call);
void command_run_ok(struct call *call);
void command_run_config(struct call *call);
void command_run_readonly(struct call *call);
void command_run_readwrite(struct call *call);
void command_run_redirect(struct call *call);
void command_run_status(struct call *call);
void command_run_health(struct call *call);
void command_run_barrier(struct call *call);
void command_run_snapshot(struct call *call);
void command_run_repair(struct call *call);
void command_run_backup(struct call *call);
void command_run_log(struct call *call);
void command_run_transfer(struct call *call);
void command_run_member(struct call *call);
void command_run_http(struct call *call);
/* user_commands.c */
void command_run_auth(struct call *call);
void command_run_acl(struct call *call);
/* Adds the command to ACL LOG if the user's rules deny it. */
void command_log_denial(struct clients *clients, struct connection *connection,
                        const struct kv_command_info *info, const struct local_command *local,
                        const struct kv_argument *arguments, u32 count);
/* The body of a RAFT.USER with these arguments. */
struct span users_encode(struct clients *clients, const struct kv_argument *arguments, u32 count);
/* Whether the cluster can enforce the rules of a RAFT.USER. If not, the reply says why. */
bool users_check_rules(struct clients *clients, const struct kv_argument *arguments, u32 count,
                       struct buffer *reply);
/* command_info.c */
void command_run_acl_cat(struct call *call);
/* Whether the client is that user from now on; if not, the reply says so. */
bool call_authenticate(struct call *call, const struct kv_argument *user,
                       const struct kv_argument *password);
/* pubsub_commands.c */
void command_run_subscribe(struct call *call);
void command_run_unsubscribe(struct call *call);
void command_run_psubscribe(struct call *call);
void command_run_punsubscribe(struct call *call);
void command_run_publish(struct call *call);
void command_run_ssubscribe(struct call *call);
void command_run_sunsubscribe(struct call *call);
void command_run_spublish(struct call *call);
void command_run_pubsub(struct call *call);
/* The value of notify-keyspace-events, if this CONFIG command sets it; otherwise NULL. */
const struct kv_argument *config_find_notify(const struct kv_argument *arguments, u32 count);
/* Replicates that value of a valid CONFIG SET. Returns whether the handler may continue. */
bool config_replicate_notify(struct call *call);
/* watch_commands.c */
void command_run_raft_watch(struct call *call);
void command_run_raft_unwatch(struct call *call);
void command_run_raft_events(struct call *call);
/* For struct watches. */
void watch_read_state(struct clients *clients, struct connection *connection, u8 database,
                      const struct kv_argument *arguments);
/* tracking_commands.c: subcommands of CLIENT */
void client_run_tracking(struct call *call);
void client_run_caching(struct call *call);
void client_run_getredir(struct call *call);
void client_run_trackinginfo(struct call *call);
/* The ID of the client that receives its invalidations; 0: itself; -1: it does not track. */
i64 client_redirection(const struct connection *connection);
/* client_commands.c */
void command_run_client(struct call *call);
/* Runs the CLIENT command of another server's client (fan_out.h). */
void client_run_for_peer(struct call *call);
/* Appends the line of CLIENT LIST. */
void client_write_line(struct clients *clients, struct connection *connection, struct buffer *to);
/* For the log: "client ADDRESS", and "as USER" unless that is the default one. Returns `who`. */
enum { WHO_SIZE = SOCKET_NAME_SIZE + KV_USER_NAME_MAX + 16 };
const char *call_who(const struct call *call, char who[WHO_SIZE]);
/* Logs who has asked for which change of users, without passwords. `name`: of the command. */
void users_log_change(const struct call *call, const char *name);
/* Charges the connection for its name and its library's. */
void client_note_labels(struct connection *connection);
bool connection_set_name(struct call *call, const struct kv_argument *name);

/* ---- MULTI: transaction_commands.c ---- */
void command_run_multi(struct call *call);
void command_run_exec(struct call *call);
void command_run_discard(struct call *call);
void command_run_unwatch(struct call *call);
/* For WATCH: keeps the revisions that the store returns, and replies OK. */
extern const struct continuation remember_watched;
/* Ends the transaction, and with it what was watched. */
void command_drop_transaction(const struct call *call);
/* Whether a command with this name is to be queued, and not carried out at once. */
bool command_is_queued(const struct connection *connection, const struct kv_argument *name);
/* Queues it, or spoils the transaction; what the client is told goes to clients->reply. */
void command_queue(struct clients *clients, struct connection *connection,
                   const struct kv_argument *arguments, u32 count);
/* Answers that one that is carried out has the wrong number of words. */
void command_refuse_arity(struct call *call, const char *name);

/* ---- INFO ---- */
void command_run_info(struct call *call);
/* Each round: updates the rate of commands. */
void info_note_rate(struct clients *clients);
/* Each round: measures the statistics if another thread waits for them (figures.c). */
void figures_work(struct clients *clients);

/* ---- SENTINEL and ROLE ---- */
/* A gateway's clients always see a standalone server. */
static inline bool appears_standalone(const struct clients *clients,
                                      const struct connection *connection)
{
    return clients->options.mode == REDIS_MODE_STANDALONE || connection_is_lane(connection);
}
/* What INFO and HELLO call this server. */
static inline const char *mode_name(const struct clients *clients,
                                    const struct connection *connection)
{
    return connection->is_sentinel                   ? "sentinel"
           : appears_standalone(clients, connection) ? "standalone"
                                                     : "cluster";
}
/* The section of INFO that only the Sentinel port has. */
void sentinel_write_info(struct clients *clients, struct buffer *to);
void command_run_sentinel(struct call *call);
void command_run_role(struct call *call);

/* ---- CLUSTER ---- */
/* Whether this server has no connection to that member, or the leader gets no replies from it. */
bool cluster_member_is_down(const struct clients *clients, const struct server_status *status,
                            server_id id);
void command_run_cluster(struct call *call);

#endif
