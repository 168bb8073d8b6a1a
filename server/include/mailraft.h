/* mailraft.h - a Raft server inside your own program.
 *
 * Every server of a cluster runs the same state machine (mailraft_machine.h) and applies the same
 * commands in the same order. A command is committed once a majority has it on disk, and then
 * survives the loss of the other servers. Each server has its own threads, data directory and
 * connections; one process can run several.
 *
 *     struct mailraft_options options = MAILRAFT_OPTIONS;
 *     options.id = 1;
 *     options.config = "server 1 127.0.0.1:7001\n"
 *                      "server 2 127.0.0.1:7002\n"
 *                      "server 3 127.0.0.1:7003\n";
 *     options.data = "data/1";
 *     options.founding = MAILRAFT_AUTO;
 *     options.machine = &counter;
 *     struct mailraft *server;
 *     if (mailraft_create(&options, &server, &error) == MAILRAFT_OK &&
 *         mailraft_start(server, &error) == MAILRAFT_OK)
 *         mailraft_do(server, "add 1", 5, &answer, &error);
 *
 * Threads: any thread may call any function, but mailraft_destroy must be the last call. Blocking
 * functions are marked; called from a state machine or a listener, they return MAILRAFT_MISUSE.
 *
 * Functions return a result code and write a message to `error`, which may be NULL. Running out of
 * memory or violating an invariant aborts the process (mailraft_on_fatal). The library does not
 * write to standard output or error, handle signals or change global state.
 *
 * A required pointer that is NULL gives MAILRAFT_MISUSE. A failing write raises neither SIGPIPE
 * nor SIGXFSZ.
 *
 * fork: daemonize before mailraft_create. In the child of a process with a running server, calls on
 * that server return MAILRAFT_MISUSE and mailraft_destroy does nothing. The child holds the
 * server's sockets and directory lock until it calls exec or exits.
 *
 * Every struct begins with its size, which the initialiser macros set. Names that end in _ns are in
 * nanoseconds; sizes are in bytes. Strings are UTF-8 and are copied. */
#ifndef MAILRAFT_H
#define MAILRAFT_H

#include "mailraft_machine.h"

#ifdef __cplusplus
extern "C" {
#endif

#define MAILRAFT_VERSION "0.8.0"
/* The version that the program is linked with. */
const char *mailraft_version(void);
/* Identifies how this build of Lua runs scripts at a feature level. Servers that share a cluster
 * with scripts must have equal fingerprints. Returns 0 if the level is unknown or has no scripts.
 * Must not be called from a callback. */
unsigned mailraft_lua_fingerprint(unsigned level);

struct mailraft; /* one server */

/* ---- results ---- */

enum mailraft_result {
    MAILRAFT_OK,
    /* The command was not executed, and never will be. */
    MAILRAFT_NO_LEADER, /* no leader in time: there is no quorum, or an election is running */
    MAILRAFT_BUSY,      /* too many requests in flight; retry later */
    MAILRAFT_NO_SPACE,  /* a disk is full */
    MAILRAFT_TOO_LARGE,
    MAILRAFT_STOPPED, /* this server is not running */
    MAILRAFT_REFUSED, /* not possible in the current state; see the error message */
    MAILRAFT_MISUSE,  /* invalid call, or a call from the wrong context */
    /* The command may have been executed, or may still be. */
    MAILRAFT_UNKNOWN,
    /* The server cannot start, or has stopped. */
    MAILRAFT_WRONG,       /* an option or setting is wrong */
    MAILRAFT_MISSING,     /* there is no data directory, or no such file */
    MAILRAFT_EXISTS,      /* the directory or file already exists */
    MAILRAFT_LOCKED,      /* another process or server is using the directory */
    MAILRAFT_MISMATCH,    /* it belongs to another cluster, server or version */
    MAILRAFT_CORRUPT,     /* the data is corrupt and cannot be repaired */
    MAILRAFT_IO,          /* a read, write or sync failed */
    MAILRAFT_UNAVAILABLE, /* an address cannot be bound or reached */
    MAILRAFT_SYSTEM,      /* out of memory, threads or file descriptors */
    MAILRAFT_REMOVED      /* the server was removed from its cluster */
};

struct mailraft_error {
    size_t size;
    enum mailraft_result result;
    uint32_t server; /* the server involved, such as an unreachable leader; 0: none */
    char text[768];  /* one line */
};
#define MAILRAFT_ERROR                        \
    {                                         \
        .size = sizeof(struct mailraft_error) \
    }

/* The name of a result, such as "no-leader". Never NULL. */
const char *mailraft_result_word(enum mailraft_result result);

/* Sets the process-wide handler for fatal errors. It runs on the failing thread, and abort()
 * follows when it returns. With NULL, the message goes to standard error. */
void mailraft_on_fatal(void (*handler)(const char *sentence));

/* ---- replies ---- */

/* A reply, allocated by the library. Initialise it with MAILRAFT_ANSWER; it can be reused. */
struct mailraft_answer {
    size_t size;
    void *data; /* ends with a NUL that is not counted */
    size_t data_size;
};
#define MAILRAFT_ANSWER                        \
    {                                          \
        .size = sizeof(struct mailraft_answer) \
    }
void mailraft_answer_free(struct mailraft_answer *answer);

/* ---- lifecycle ---- */

/* What to do if the data directory does not exist. */
enum mailraft_founding {
    MAILRAFT_EXISTING, /* an error */
    MAILRAFT_FOUND,    /* bootstrap the cluster. On ONE server, at the very first start */
    MAILRAFT_JOIN,     /* wait to join a cluster that another server bootstraps */
    MAILRAFT_RESTORE,  /* as FOUND, with the state in `from`, a file made by raftctl backup */
    MAILRAFT_SALVAGE,  /* force a new single-server cluster from `from`, this server's directory in
                        * a cluster that has permanently lost its majority */
    /* The same on every server, at every start. A new server joins the existing cluster; if ALL
     * configured servers are running and new, the lowest ID bootstraps. A single server bootstraps
     * at once, but mailraft_start allows that only on a loopback address. */
    MAILRAFT_AUTO
};

/* The risks that the operator accepts for MAILRAFT_SALVAGE; mailraft_make describes them. */
enum { MAILRAFT_MAY_LOSE = 1, MAILRAFT_MAY_LACK = 2 };
/* Whose users MAILRAFT_RESTORE keeps. It needs one of these if the backup's differ from the
 * configured password or users. */
enum { MAILRAFT_BACKUP_USERS = 4, MAILRAFT_CONFIG_USERS = 8 };

enum mailraft_level {
    MAILRAFT_SAY_ERROR,
    MAILRAFT_SAY_WARN,
    MAILRAFT_SAY_INFO,
    MAILRAFT_SAY_DEBUG
};

struct mailraft_transport; /* mailraft_transport.h: a peer transport other than TCP */

/* NULL, 0 or false selects the default, which each comment gives last. */
struct mailraft_options {
    size_t size;
    uint32_t id; /* this server's permanent ID in `config`; 1 or more */

    /* Members and settings in the format of cluster.conf, as text and as a path. The text takes
     * precedence. "server N HOST:PORT" lines give the initial members and this server's listen
     * address; after bootstrap, the log defines the membership. */
    const char *config;
    const char *config_file;

    const char *data; /* directory; NULL: in memory, FOR TESTING ONLY. Such a server loses its votes
                       * and acknowledged entries when it stops, and restarts as a new one */
    enum mailraft_founding founding; /* what to do if the directory does not exist */
    const char *from;                /* RESTORE, SALVAGE: the file, or the directory */
    unsigned consent;                /* SALVAGE: MAILRAFT_MAY_*; RESTORE: MAILRAFT_*_USERS */
    const char *design;              /* as for raftd --design; NULL: "per-state" */

    /* Both are borrowed. The defaults are TCP and the built-in key-value store, which serves the
     * Redis protocol at the address in "server N HOST:PORT client=HOST:PORT". */
    const struct mailraft_machine *machine;
    const struct mailraft_transport *transport;

    const char *trace; /* a file that every event is written to, as a line of JSON; NULL: none */
    bool allow_faults; /* enables fault injection with the setting `fault`, for testing */

    /* Receives each log line, without its newline. Any thread; must not block. NULL: no logging.
     * mailraft_say_stderr writes to standard error. */
    void (*say)(void *context, enum mailraft_level level, const char *line);
    /* Called when the server stops by itself (disk failure), or was removed from its cluster and
     * only finishes requests in flight. mailraft_stop returns the cause. Any thread; must not block
     * or call mailraft_stop. May be NULL. */
    void (*ended)(void *context);
    void *context; /* passed to say, ended and progress */
    /* Reports the progress of RESTORE in bytes, frequently, on the caller's thread. May be NULL. */
    void (*progress)(void *context, uint64_t done, uint64_t total);

    /* While `machine` differs from an agreeing majority, refuse commands and reads with
     * MAILRAFT_REFUSED and do not lead, as the key-value store always does. false: only report it
     * in the log, in mailraft_health and by MAILRAFT_EVENT_DIVERGED. */
    bool stop_when_diverged;

    /* RESTORE: how long ago the backup was made. This is subtracted from every TTL and session, so
     * 1 resumes them where they were. 0: the key-value store uses the date in the backup. */
    uint64_t restore_age_ms;

    /* Discards the stored state of a `machine` that has one, even another cluster's, and rebuilds
     * it from the snapshot and the log. This applies to every start while it is set. Without it,
     * SALVAGE fails with MAILRAFT_MISMATCH if the stored state is ahead of the log in `from`. */
    bool rebuild_state;

    /* mailraft_join: the ID of a dead member, which is removed when this server has caught up and
     * takes its place. The call fails while that member answers the leader. 0: none. */
    uint32_t replaces;
};
#define MAILRAFT_OPTIONS                        \
    {                                           \
        .size = sizeof(struct mailraft_options) \
    }

/* An options.say callback for one server per process. A background thread writes the lines to
 * standard error, so a slow reader never blocks the server. */
void mailraft_say_stderr(void *context, enum mailraft_level level, const char *line);

/* Validates the options and creates a server without starting it. */
enum mailraft_result mailraft_create(const struct mailraft_options *options,
                                     struct mailraft **server, struct mailraft_error *error);

/* Opens the directory, applies the committed entries and starts listening. Returns once the server
 * runs; there may be no leader yet. May be called again after mailraft_stop. Blocks, for several
 * seconds if the directory is large. */
enum mailraft_result mailraft_start(struct mailraft *server, struct mailraft_error *error);

/* Transfers leadership, refuses new requests, and waits up to `stop-timeout` for those in flight.
 * Any that remain get MAILRAFT_STOPPED or MAILRAFT_UNKNOWN. Then all threads exit. Returns the
 * error that had stopped the server earlier, if any. Blocks. */
enum mailraft_result mailraft_stop(struct mailraft *server, struct mailraft_error *error);

/* Whether the server is running. If it stopped by itself (disk failure, removal), mailraft_stop
 * returns the cause. */
bool mailraft_running(struct mailraft *server);

/* Stops the server if necessary and frees it. NULL is a no-op. Blocks. */
void mailraft_destroy(struct mailraft *server);

/* ---- offline operations ---- */

/* Creates the data directory according to `founding`, without starting a server. The directory must
 * be absent or empty. `told` receives notes for the operator, one per line, and may be NULL.
 * Blocks. */
enum mailraft_result mailraft_make(const struct mailraft_options *options,
                                   struct mailraft_answer *told, struct mailraft_error *error);

/* Writes a backup for MAILRAFT_RESTORE from the stored state of options->machine, whose server must
 * not be running (MAILRAFT_LOCKED). It needs neither a log nor a position, so it also admits an
 * existing database. The library's sessions are not included. `told` receives notes for the
 * operator, and may be NULL. MAILRAFT_MISSING if no state is stored; MAILRAFT_EXISTS if `path`
 * exists. Blocks. */
enum mailraft_result mailraft_backup_state(const struct mailraft_options *options, const char *path,
                                           struct mailraft_answer *told,
                                           struct mailraft_error *error);

/* Recovers access to a key-value store whose admin passwords are lost. Generates a password for
 * user "rescue", which has full access to this server from its next start until the one after that.
 * The data directory must be this server's (MAILRAFT_MISMATCH), and may be in use. Blocks. */
enum mailraft_result mailraft_rescue(const struct mailraft_options *options,
                                     struct mailraft_answer *password,
                                     struct mailraft_error *error);

/* Adds this server to a running key-value cluster. `through` lists client addresses of members.
 * `listen` is "HOST:PORT,HOST:PORT", the peer and client addresses; NULL selects this host's
 * address and the ports of the member that replies. `*id` receives options->id or, if that is 0, an
 * ID assigned by the cluster. options->config_file is created if absent. This server's line is
 * added if missing, as are the other members' if it lists none; its passwords and certificates are
 * used. The data directory is checked first; create it afterwards with mailraft_make and
 * MAILRAFT_JOIN. `told` may be NULL; it receives a summary, and a warning on a second line if a
 * voter is dead. Blocks. */
enum mailraft_result mailraft_join(const struct mailraft_options *options, const char *through,
                                   const char *listen, bool learner, uint32_t *id,
                                   struct mailraft_answer *told, struct mailraft_error *error);

/* ---- commands ---- */

/* Executes a command once on every server, in log order (§5.3). A follower forwards it to the
 * leader. Returns when the command has been applied, with the state machine's reply in `answer`,
 * which may be NULL. Blocks, for `forward-timeout` at most. */
enum mailraft_result mailraft_do(struct mailraft *server, const void *command, size_t size,
                                 struct mailraft_answer *answer, struct mailraft_error *error);

/* Performs a linearizable read (§8): the reply reflects every command that completed before the
 * call. Blocks like mailraft_do. */
enum mailraft_result mailraft_read(struct mailraft *server, const void *question, size_t size,
                                   struct mailraft_answer *answer, struct mailraft_error *error);

/* Returns when the local state machine has applied every command that completed, on any server,
 * before the call. Blocks like mailraft_do. */
enum mailraft_result mailraft_barrier(struct mailraft *server, struct mailraft_error *error);

/* The same three with a timeout, which no long command extends. Until it expires they keep waiting
 * for a leader. Then they return MAILRAFT_UNKNOWN, unless the request is known to have failed. A
 * request that a leader has taken is still limited by `forward-timeout`. */
enum mailraft_result mailraft_do_within(struct mailraft *server, uint64_t timeout_ns,
                                        const void *command, size_t size,
                                        struct mailraft_answer *answer,
                                        struct mailraft_error *error);
enum mailraft_result mailraft_read_within(struct mailraft *server, uint64_t timeout_ns,
                                          const void *question, size_t size,
                                          struct mailraft_answer *answer,
                                          struct mailraft_error *error);
enum mailraft_result mailraft_barrier_within(struct mailraft *server, uint64_t timeout_ns,
                                             struct mailraft_error *error);

/* Called once, on a server thread. Must not block, because that delays all other replies. `answer`
 * and `error` are valid until it returns. */
typedef void mailraft_done(void *context, enum mailraft_result result,
                           const struct mailraft_answer *answer,
                           const struct mailraft_error *error);

/* Asynchronous forms of mailraft_do and mailraft_read. After MAILRAFT_OK, `done` is always called;
 * any other result means that the request was rejected and `done` will not be called. Commands from
 * one thread execute in submission order. May be called from `done` and from a state machine. */
enum mailraft_result mailraft_submit(struct mailraft *server, const void *command, size_t size,
                                     mailraft_done *done, void *context);
enum mailraft_result mailraft_ask(struct mailraft *server, const void *question, size_t size,
                                  mailraft_done *done, void *context);

/* ---- events ---- */

/* X(name, word, meaning of `before` and `now`). Membership events are reported once committed and
 * applied. A restart reports only that the server is running. A leader that has been stalled for an
 * election timeout is reported as a follower, because another server may have replaced it. */
#define MAILRAFT_EVENTS(X)                                                                        \
    X(STATE, "state", "enum mailraft_state")                                                      \
    X(LEADER, "leader", "the leader's ID; 0 if unknown")                                          \
    X(TERM, "term", "the term")                                                                   \
    X(COMMIT, "commit", "the commit index; consecutive events may be coalesced")                  \
    X(MEMBER_ADDED, "member-added", "`server`; 0 and the index of the configuration")             \
    X(MEMBER_REMOVED, "member-removed", "the same")                                               \
    X(CHANGE_BEGUN, "change-begun", "a membership change: 0 and its index")                       \
    X(CHANGE_DONE, "change-done", "the same")                                                     \
    X(CHANGE_FAILED, "change-failed", "the same")                                                 \
    X(CONNECTED, "connected", "`server`: the outgoing connection is established")                 \
    X(DISCONNECTED, "disconnected", "`server`: the incoming connection closed")                   \
    X(HEARTBEAT, "heartbeat", "heartbeat from leader `server`: 0, ns since the last one")         \
    X(HEARTBEAT_LATE, "heartbeat-late", "the same, after 0.8 of the election timeout: limit, ns") \
    X(SILENT, "silent", "follower `server` has not replied: the election timeout, ns")            \
    X(SNAPSHOT_TAKEN, "snapshot-taken", "indexes of the last snapshot and this one")              \
    X(SNAPSHOT_INSTALLED, "snapshot-installed", "indexes applied before and now")                 \
    X(DISK_SLOW, "disk-slow", "a slow sync: the threshold and the duration in ns")                \
    X(DISK_FULL, "disk-full", "0, 1: full; 1, 0: space is available again")                       \
    X(LOST, "lost", "number of events dropped before this one: the listener was slow")            \
    X(DIVERGED, "diverged", "enum mailraft_divergence")

enum mailraft_event_kind {
#define X(name, word, what) MAILRAFT_EVENT_##name,
    MAILRAFT_EVENTS(X)
#undef X
        MAILRAFT_EVENT_KINDS
};

enum mailraft_state {
    MAILRAFT_STATE_STOPPED,
    MAILRAFT_STATE_FOLLOWER,
    MAILRAFT_STATE_CANDIDATE,
    MAILRAFT_STATE_LEADER
};

/* The result of comparing this server's state digest with those of the other servers. */
enum mailraft_divergence {
    MAILRAFT_DIVERGENCE_NONE,
    MAILRAFT_DIVERGENCE_DISPUTED, /* digests differ, and no majority agrees */
    MAILRAFT_DIVERGENCE_MINORITY  /* this server differs from an agreeing majority */
};

struct mailraft_event {
    size_t size;
    enum mailraft_event_kind kind;
    uint32_t server;  /* the server involved; 0: this one */
    uint64_t term;    /* when it happened, */
    uint64_t before;  /* the value before, */
    uint64_t now;     /* and now: see MAILRAFT_EVENTS */
    uint64_t time_ns; /* of the monotonic clock */
};

/* Convert between an event kind and its name, such as "state". An unknown name gives -1. */
const char *mailraft_event_word(enum mailraft_event_kind kind);
int mailraft_event_parse(const char *word);

struct mailraft_listener;

/* Calls `hear` for each event in `kinds` (a mask of 1 << kind; 0: all), in order, on a dedicated
 * thread. A slow listener does not block the server: up to 1,024 events are queued, and further
 * ones are dropped and counted (LOST). `listener` may be NULL. */
enum mailraft_result mailraft_listen(struct mailraft *server, uint64_t kinds,
                                     void (*hear)(void *context,
                                                  const struct mailraft_event *event),
                                     void *context, struct mailraft_listener **listener);
/* Removes a listener; call it at most once for each. mailraft_destroy removes the rest. Blocks
 * until `hear` can no longer be called, except within `hear` itself. NULL is a no-op. */
void mailraft_unlisten(struct mailraft_listener *listener);

/* ---- status ---- */

enum { MAILRAFT_MEMBERS_MAX = 32, MAILRAFT_ADDRESS_SIZE = 256 };

struct mailraft_member {
    uint32_t id;
    bool voter;                          /* false: a learner */
    bool connected;                      /* the outgoing connection is established */
    char address[MAILRAFT_ADDRESS_SIZE]; /* its peer address */
    uint64_t match_index;                /* on the leader: its last replicated index */
    uint64_t silent_ns;                  /* on the leader: time since the last contact */
};

struct mailraft_status {
    size_t size;
    uint32_t id;
    char cluster[64];
    char data[1024]; /* contains the directories log and snapshots; "": in memory */
    enum mailraft_state state;
    uint32_t leader; /* 0: none is known */
    uint64_t term;
    uint32_t voted_for; /* in this term; 0: none */
    uint64_t commit_index;
    uint64_t applied_index;
    uint64_t last_index; /* 0: the log is empty */
    char last_entry[32]; /* its type, such as "set" or "noop"; custom machines: "command" */
    uint64_t snapshot_index;
    uint64_t digest;              /* equal on all servers at the same index; 0 while paused */
    uint64_t election_timeout_ns; /* the upper end of the range */
    uint64_t heartbeat_ns;
    uint32_t quorum; /* the number of voters needed to commit */
    uint32_t member_count;
    struct mailraft_member members[MAILRAFT_MEMBERS_MAX];
    uint64_t stalled_ns;  /* how long the server has been stalled, or 0. The fields above date from
                           * before the stall, except that a stalled leader becomes a follower */
    bool stalled_on_disk; /* the stall is caused by the disk */
    uint64_t first_index; /* of the oldest log entry that has not been compacted */
    bool initialized;     /* its data directory has been created; also set while it is stopped */
    bool joined;          /* it runs, and has bootstrapped or joined a cluster */
    bool snapshotting;    /* it is writing a snapshot, or receiving one from the leader */
    uint64_t state_bytes; /* of the key-value store's data, as the memory quota counts them */
};
#define MAILRAFT_STATUS                        \
    {                                          \
        .size = sizeof(struct mailraft_status) \
    }

/* Never waits for the disk: during a stall, and from within a state machine, it returns the last
 * known status. A listener may call it too. If the server is not running, it sets id, data and
 * state, and returns MAILRAFT_STOPPED. Blocks briefly. */
enum mailraft_result mailraft_status(struct mailraft *server, struct mailraft_status *status,
                                     struct mailraft_error *error);

struct mailraft_log_entry {
    size_t size;
    uint64_t term;
    uint64_t index;
    uint64_t time_ns; /* of the log's clock */
    const char *type; /* "command"; others, such as "noop" and "configuration", are internal */
    const void *data; /* for a command: the bytes that were submitted */
    size_t data_size;
};

/* The entry is valid during the call. Return false to stop reading. */
typedef bool mailraft_visit(void *context, const struct mailraft_log_entry *entry);

/* Calls `visit`, on the caller's thread, for each committed entry on this server's disk from index
 * `first` on (0: the oldest). A command that was resent after a failover can appear twice, although
 * it was applied once. MAILRAFT_MISSING if the next entry has been compacted. Blocks. */
enum mailraft_result mailraft_log(struct mailraft *server, uint64_t first, mailraft_visit *visit,
                                  void *context, struct mailraft_error *error);

/* ---- health ---- */

enum mailraft_verdict {
    MAILRAFT_CHECK_OK,
    MAILRAFT_CHECK_WARN, /* serving, but needs attention */
    MAILRAFT_CHECK_FAIL  /* unhealthy */
};

struct mailraft_check {
    const char *name; /* "disk" */
    enum mailraft_verdict verdict;
    char why[224]; /* the reason; "" if the check passes */
};

enum { MAILRAFT_CHECKS_MAX = 48 }; /* later releases can add checks */

struct mailraft_health {
    size_t size;
    /* False if the server thread has been busy for over 10 s. Waiting for the disk does not count,
     * because a restart would not help. */
    bool alive;
    /* It runs, and no check fails. As an exception, "room" may fail on the leader, and on all
     * servers while the cluster refuses writes for lack of space: they still serve reads. */
    bool ready;
    uint32_t check_count;
    struct mailraft_check checks[MAILRAFT_CHECKS_MAX];
    bool voting; /* it is a voter whose vote counts, and has caught up since it started */
};
#define MAILRAFT_HEALTH                        \
    {                                          \
        .size = sizeof(struct mailraft_health) \
    }

/* Runs the health checks of RAFT.HEALTH. Like mailraft_status, it never waits for the disk. A
 * server that is not running returns MAILRAFT_STOPPED, and is neither alive nor ready. A `size`
 * from another release's header gives MAILRAFT_MISUSE. Blocks briefly. */
enum mailraft_result mailraft_health(struct mailraft *server, struct mailraft_health *health,
                                     struct mailraft_error *error);

/* What a load balancer should do with a server's client port. */
enum mailraft_routing {
    MAILRAFT_ROUTING_OPEN,  /* send it new connections */
    MAILRAFT_ROUTING_DRAIN, /* send none, but keep the open ones: the server closes them itself */
    MAILRAFT_ROUTING_CLOSE  /* send none, and close the open ones */
};

/* Answers a load balancer's health check, given the result of mailraft_health. If the balancer
 * cannot drain, the server learns that it must close its connections early when it stops. */
enum mailraft_routing mailraft_routing(struct mailraft *server,
                                       const struct mailraft_health *health, bool can_drain);

/* Returns the metrics in Prometheus text format 0.0.4, to be served by the application's HTTP
 * server. Otherwise like mailraft_health. */
enum mailraft_result mailraft_metrics(struct mailraft *server, struct mailraft_answer *text,
                                      struct mailraft_error *error);

/* ---- administration ---- */

/* Writes a line to the server's log, subject to its format and level. */
void mailraft_say(struct mailraft *server, enum mailraft_level level, const char *sentence);

/* Changes a setting of cluster.conf, such as "heartbeat" to "20ms", with immediate effect. Blocks
 * briefly. */
enum mailraft_result mailraft_set(struct mailraft *server, const char *key, const char *value,
                                  struct mailraft_error *error);
/* Reloads options.config_file, as raftd does on SIGHUP. Applies the settings that can change at run
 * time, and logs the outcome for each key. Fails if the file, a value or a certificate is refused,
 * or if the server could not start with the file. After a success, `error->text` names the changes
 * that need a restart, or is empty. Blocks briefly. */
enum mailraft_result mailraft_reload(struct mailraft *server, struct mailraft_error *error);
/* Returns a setting's value as text, truncated to `size`. */
enum mailraft_result mailraft_get(struct mailraft *server, const char *key, char *value,
                                  size_t size, struct mailraft_error *error);

/* Takes a snapshot, and returns when it is on disk. Blocks. */
enum mailraft_result mailraft_snapshot(struct mailraft *server, struct mailraft_error *error);

/* Starts replacing this follower's diverged state with a snapshot from the leader, and keeps the
 * old state as a file. MAILRAFT_EVENT_DIVERGED reports success. MAILRAFT_REFUSED unless the server
 * differs from an agreeing majority. Blocks for a moment. */
enum mailraft_result mailraft_repair(struct mailraft *server, struct mailraft_error *error);

/* Writes a backup for MAILRAFT_RESTORE that contains every command acknowledged before the call.
 * Needs a leader and a state machine with snapshots. The file appears only once it is synced and
 * verified; MAILRAFT_EXISTS if `path` exists. Blocks. */
enum mailraft_result mailraft_backup(struct mailraft *server, const char *path,
                                     struct mailraft_error *error);

/* Transfers leadership (thesis §3.10) to server `to`; 0 selects the nearest suitable server of
 * the highest leader-priority. A transfer to a lower priority is undone. Blocks. */
enum mailraft_result mailraft_transfer(struct mailraft *server, uint32_t to,
                                       struct mailraft_error *error);

/* Changes the members (§6), from any server. A server that is added starts with MAILRAFT_JOIN, gets
 * the log first, and votes when it has caught up. `address` is its "HOST:PORT" for peers,
 * optionally followed by ",HOST:PORT" for its client or admin port. Block until the change has been
 * committed. */
enum mailraft_result mailraft_add(struct mailraft *server, uint32_t id, const char *address,
                                  struct mailraft_error *error);
enum mailraft_result mailraft_remove(struct mailraft *server, uint32_t id,
                                     struct mailraft_error *error);

/* While the servers' states differ and no majority agrees, a removal can decide which state
 * survives. mailraft_remove and mailraft_replace then return MAILRAFT_REFUSED, and name the state
 * that would win. This function accepts that outcome, and is otherwise mailraft_remove. */
enum mailraft_result mailraft_remove_in_dispute(struct mailraft *server, uint32_t id,
                                                struct mailraft_error *error);

/* As mailraft_add, but the server stays a learner: it gets the log and serves requests, and counts
 * in no quorum. mailraft_promote gives it a vote once it has caught up.
 *
 * With the built-in store, a server whose vote would lower a quota below the stored data stays a
 * learner: mailraft_promote returns MAILRAFT_REFUSED, and an addition or replacement waits, with a
 * warning in that server's health. raftctl member promote --force overrides this. */
enum mailraft_result mailraft_add_learner(struct mailraft *server, uint32_t id, const char *address,
                                          struct mailraft_error *error);
enum mailraft_result mailraft_promote(struct mailraft *server, uint32_t id,
                                      struct mailraft_error *error);

/* Adds `new_id` as mailraft_add does. Once it has caught up, it takes the vote of `old_id` in one
 * step and `old_id` is removed; MAILRAFT_EVENT_CHANGE_DONE reports that. Blocks until the request
 * has been committed. */
enum mailraft_result mailraft_replace(struct mailraft *server, uint32_t old_id, uint32_t new_id,
                                      const char *address, struct mailraft_error *error);

/* Gives the vote back to a member that is running on an empty or rolled-back data directory. Its
 * old directory must never be used again. MAILRAFT_REFUSED while that is not yet possible; the
 * error says why. Blocks. */
enum mailraft_result mailraft_readmit(struct mailraft *server, uint32_t id,
                                      struct mailraft_error *error);

#ifdef __cplusplus
}
#endif

#endif
