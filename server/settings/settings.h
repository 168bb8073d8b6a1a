/* settings.h - what cluster.conf may say, with types, bounds and defaults in one table.
 *
 * The same table reads the file, answers CONFIG GET, and checks CONFIG SET. Values that the running
 * server needs are handed to it by settings_set, on its own thread. */
#ifndef MAILRAFT_LIBRARY_SETTINGS_H
#define MAILRAFT_LIBRARY_SETTINGS_H

#include "common/config.h"
#include "common/report.h"
#include "common/sync.h"
#include "server/clients/clients.h"
#include "server/peers/peers.h"
#include "server/replica/replica.h"

enum { SECRET_SIZE_ADVISED = 16, HTTP_TOKEN_SIZE = 512 }; /* bytes */

#define SETTINGS_ADMIN_PORT_NEEDS_ADDRESS \
    "admin-port needs an address: add client=HOST:PORT to the line of server %u"

/* See size_defaults.c. */
struct size_defaults {
    bool for_value;   /* max-value-bytes was not set */
    bool for_input;   /* client-input-bytes was not set */
    u64 memory_bytes; /* the table's default of clients-memory-bytes; 0: that was set */
    u64 output_bytes; /* the same for client-output-bytes */
    bool host_is_small;
    u64 host_bytes; /* of memory; 0: unknown */
};

/* What the rows of settings_table.c point at. */
struct settings_values {
    /* The modules' own options. settings_*_options add the fields that no row sets. */
    struct server_options server;
    struct peers_options peers;
    struct clients_options clients;

    /* Settings that the library reads, or from which options are derived. */
    char *cluster_id;
    struct configuration configuration; /* the `server` lines */
    server_id
        replaceable[SERVERS_MAX]; /* the file's servers, which one override each may replace */
    char *peer_bind;              /* "": the address in the `server` line */
    char *client_bind;
    char *sentinel_name;
    char *cluster_secret_file;
    char *requirepass_file;
    char *acl_file;
    struct dials dials;   /* the `dial` lines */
    struct faults faults; /* `fault`: a bad network on purpose */
    bool faults_allowed;  /* by the command line */
    bool no_clients;      /* `server` lines need no client= */
    struct size_defaults size_defaults;
    u64 stop_timeout;
    u64 stop_grace;
    u64 watch_history_bytes;
    bool admin_port;
    bool is_insecure; /* `insecure` */
    char *requirepass;
    struct kv_users
        *users;          /* `user` lines or aclfile (clients/access/written_users.h); NULL: none */
    char *tls_cert_file; /* "": none, as the two below */
    char *tls_key_file;
    char *tls_ca_cert_file;
    char *tls_client_ca_cert_file;
    char exposed_address[ADDRESS_SIZE]; /* the peer port, if other hosts can reach it; else "" */
    bool has_short_secret;
    bool has_empty_secret; /* `cluster-secret ""`, which means none */
    bool file_has_secrets;
    char *http_base;
    char *http_bind;
    char *http_token_file;
    u32 log_level;
    u32 log_format;
};

/* See next_start.h. */
struct this_start {
    server_id self;
    bool has_own_transport;           /* which interprets the peer address */
    char http_token[HTTP_TOKEN_SIZE]; /* "": none */
    bool is_refused;                  /* by the last reload. Guarded by lock, as is: */
    char outcome[ERROR_TEXT_SIZE];    /* why; otherwise the settings that await a restart */
};

struct settings {
    struct this_start start;
    u64 memory_bytes; /* available to the process when the server started; 0: unknown */

    struct mutex lock;
    struct settings_values values; /* Guarded by lock once the server runs. */
    struct configuration reread;   /* the `server` lines, when the file was read again; none: as
                                    * in the values. Guarded by lock. */
    struct configuration written;  /* the `server` lines, with their wildcard addresses */
    bool is_tool;                  /* it keeps wildcards, and needs no access to secret files */
    enum server_design design;     /* chosen on the command line */
    struct report *report;         /* its level follows log-level; NULL: none yet */
    struct peers *peers;           /* call others where `dial` says; borrowed; NULL: none yet */
    struct clients *clients;       /* hear keyspace notifications; the same */
};

const struct config_table *settings_table(void);

/* For programs that run a server without a configuration file: the simulator, raftpipe, tests. */

/* Whether the key sets a field of struct server_options. Its offset is then valid in that too. */
bool settings_is_server_option(const struct config_key *key);
/* The default of every such key. Fields that no key sets are 0. Allocates nothing. */
struct server_options settings_server_defaults(void);
/* Copies the fields of the keys that can change at run time. */
void settings_copy_runtime(struct server_options *to, const struct server_options *from);

void settings_init(struct settings *settings);
void settings_deinit(struct settings *settings);

/* From now on what is set reaches these too; NULL: there are none (any more). Thread: any. */
void settings_follow(struct settings *settings, struct peers *peers, struct clients *clients);

/* Reads the file, and checks what no single line can show: that the values fit together. Errors:
 * ERROR_CONFIG, ERROR_MISSING, ERROR_IO. Blocks. */
WARN_UNUSED enum error_code settings_load(struct settings *settings, const char *path,
                                          struct error *error);

/* The same with the lines `given`, which override the file's. Either may be NULL. */
WARN_UNUSED enum error_code settings_load_all(struct settings *settings, const char *path,
                                              const char *given, struct error *error);

/* For a client without a configuration file: takes the password and the TLS settings from `given`,
 * which may be NULL or incomplete. The result has no members. */
WARN_UNUSED enum error_code settings_load_client(struct settings *settings, const char *given,
                                                 struct error *error);

/* Reads the file once more, and calls `differs` for each key of which it says something else than
 * holds now, with both values as one would write them, or NULL for secrets; keys of the form of a
 * line are left out, as they are compared with the log: `reread` has them. Changes no value.
 * Errors as settings_load. Blocks. */
WARN_UNUSED enum error_code
settings_compare(struct settings *settings, const char *path, const char *given,
                 void (*differs)(void *context, const struct config_key *key, const char *now,
                                 const char *wanted),
                 void *context, struct error *error);

/* The value of one key as text, cut to `size`. Errors: ERROR_CONFIG (there is none). Thread: any.
 */
WARN_UNUSED enum error_code settings_get(struct settings *settings, const char *key, char *value,
                                         size_t size, struct error *error);

/* A change at run time is texts, each with its zero byte: pairs of a key and its value, and then,
 * if there is one more, who wants it. Appends one of one pair. */
void settings_change(struct buffer *change, const char *key, const char *value, const char *who);

/* Whether that can be done, with all other keys as they are now; `*key` is the one that is to
 * blame, or the last. */
WARN_UNUSED enum error_code settings_check(void *context, const char *change, size_t size,
                                           const char **key, struct error *error);

void settings_server_options(const struct settings *settings, u64 seed,
                             struct server_options *options);
/* What this server tells the others of its limits. */
void settings_limits(const struct settings *settings, struct member_limits *limits);
/* All but the identity and the limits. */
void settings_peers_options(const struct settings *settings, struct peers_options *options);
/* All but the own address and what is agreed; the callbacks are settings' own. */
void settings_clients_options(struct settings *settings, struct clients_options *options);

/* Checks what no single line can show: that the values fit together. Errors: ERROR_CONFIG. */
WARN_UNUSED enum error_code settings_check_fit(const struct settings_values *values,
                                               struct error *error);

/* Whether memory, or the volume of `directory`, is too small for the larger defaults. 0 and NULL
 * mean unknown. Blocks. */
bool size_defaults_host_is_small(u64 memory_bytes, const char *directory);

/* Chooses the sizes that were not set, from the other values. */
void size_defaults_apply(struct settings_values *values);

/* Records that other hosts can reach the peer port, and validates the settings (`context`) with
 * that, now and at every change. Errors: ERROR_CONFIG. */
WARN_UNUSED enum error_code settings_allow_exposure(void *context, const char *address,
                                                    struct error *error);

/* Logs weak secrets, and a world-readable file (`path`, or NULL) that holds one. */
void settings_warn_of_secrets(const struct settings_values *values, const char *path,
                              struct report *report);

/* Replaces "{id}", with which one file serves all servers. The result is borrowed from `path`. */
const char *settings_expand_id(struct buffer *path, const char *pattern, server_id id);

/* Chooses by `files` (the command line), the environment and the settings, in that order. Under
 * `client-tls offer` a tool may use plaintext only if it sends no password. `id`: the server whose
 * certificate it may show, or SERVER_NONE. Errors: as tls_create. Blocks. */
WARN_UNUSED enum error_code settings_tool_tls(const struct settings_values *values,
                                              struct tls_files files, server_id id,
                                              bool has_password, struct tool_tls *result,
                                              struct error *error);

/* Reads the certificates that the settings name, for server `id`, and keeps them up to date; NULL:
 * they name none. `report`: as tls_create. Errors: as tls_create. Blocks. */
WARN_UNUSED enum error_code settings_tls(const struct settings_values *values, server_id id,
                                         struct report *report, struct tls **tls,
                                         struct error *error);

/* Carries out a change, all of it or nothing, for struct server_world, and says who has changed
 * what from what to what. Thread: the server's. */
enum error_code settings_set(void *context, const char *change, size_t size,
                             struct server_options *options, struct error *error);

/* The password that requirepass or requirepass-file sets. */
struct password settings_password(const struct settings_values *values);

#endif
