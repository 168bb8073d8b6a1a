/* mailraft.h - a Raft server inside your own program.
 *
 * A cluster is some servers that each run the same state machine (mailraft_machine.h). What one of
 * them is given to do, all do, in the same order; it counts as done when a majority has it on disk,
 * and then survives whatever happens to the rest. Each server has threads, a data directory and
 * connections of its own, and there may be several in one process.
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
 * Threads: every function may be called from any thread, but mailraft_destroy, which must be the
 * last. Functions that block say so; from within a machine or a listener these return
 * MAILRAFT_MISUSE at once.
 *
 * Errors are results, with a sentence in `error`, which may be NULL. What no program can go on
 * from, memory that has run out and a broken invariant, ends the process (mailraft_on_fatal).
 * Nothing is written to standard output or error, no signal is taken, and no global changes.
 *
 * A required pointer that is NULL gives MAILRAFT_MISUSE. A failing write raises neither SIGPIPE
 * nor SIGXFSZ.
 *
 * fork: daemonize before mailraft_create. In the child of a process with a running server, calls on
 * that server return MAILRAFT_MISUSE and mailraft_destroy does nothing. The child holds the
 * server's sockets and directory lock until it calls exec or exits.
 *
 * Every struct begins with its size; the macros set it. Times are in nanoseconds where a name ends
 * in _ns, sizes in bytes. Texts are UTF-8, and copied. */
#ifndef MAILRAFT_H
#define MAILRAFT_H

#include "mailraft_machine.h"

#ifdef __cplusplus
extern "C" {
#endif

#define MAILRAFT_VERSION "0.2.0"
/* The version that the program is linked with. */
const char *mailraft_version(void);

struct mailraft; /* one server */

/* ---- results ---- */

enum mailraft_result {
    MAILRAFT_OK,
    /* Of a command: it was not executed, and never will be. */
    MAILRAFT_NO_LEADER, /* none was found in time: a majority is missing, or an election goes on */
    MAILRAFT_BUSY,      /* more is under way than the bounds allow: later */
    MAILRAFT_NO_SPACE,  /* a disk is full */
    MAILRAFT_TOO_LARGE,
    MAILRAFT_STOPPED, /* this server is not running */
    MAILRAFT_REFUSED, /* it cannot be done as things are; the sentence says why */
    MAILRAFT_MISUSE,  /* a call that makes no sense here, or from where it came */
    /* Of a command: it may have been executed, or may still be. */
    MAILRAFT_UNKNOWN,
    /* Of a server that cannot start, or has ended. */
    MAILRAFT_WRONG,       /* an option or setting is wrong */
    MAILRAFT_MISSING,     /* there is no data directory, or no such file */
    MAILRAFT_EXISTS,      /* there is one already */
    MAILRAFT_LOCKED,      /* another process, or server of this one, has it */
    MAILRAFT_MISMATCH,    /* it belongs to another cluster, server or version */
    MAILRAFT_CORRUPT,     /* its bytes were damaged, and cannot be repaired */
    MAILRAFT_IO,          /* a read, write or sync failed */
    MAILRAFT_UNAVAILABLE, /* an address cannot be had, or nobody answers there */
    MAILRAFT_SYSTEM,      /* the system has no memory, thread or descriptor to give */
    MAILRAFT_REMOVED      /* the server is no member of its cluster any more */
};

struct mailraft_error {
    size_t size;
    enum mailraft_result result;
    uint32_t server; /* whom it is about, such as the leader that did not answer; 0: nobody */
    char text[768];  /* one line */
};
#define MAILRAFT_ERROR                        \
    {                                         \
        .size = sizeof(struct mailraft_error) \
    }

/* "no-leader". Never NULL. */
const char *mailraft_result_word(enum mailraft_result result);

/* Called with one sentence when the process cannot go on, in the thread that found out; what it
 * returns to is abort(). For the whole process; NULL: the sentence goes to standard error. */
void mailraft_on_fatal(void (*handler)(const char *sentence));

/* ---- answers ---- */

/* An answer, in memory of the library's. Begin with MAILRAFT_ANSWER; may be used again and again.
 */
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

/* ---- life ---- */

/* What becomes of a data directory that is not there. */
enum mailraft_founding {
    MAILRAFT_EXISTING, /* an error */
    MAILRAFT_FOUND,    /* this server founds the cluster. On ONE server, at the very first start */
    MAILRAFT_JOIN,     /* a blank one, which waits for the cluster that another server founds */
    MAILRAFT_RESTORE,  /* as FOUND, with the state in `from`, a file made by raftctl backup */
    MAILRAFT_SALVAGE,  /* as FOUND, a cluster of this server alone, with all that is in `from`: its
                        * directory in a cluster that has lost its majority for good */
    /* The same on every server, at every start. A blank directory joins the cluster that it meets;
     * if ALL configured servers run and are blank, the lowest ID bootstraps. A single server
     * bootstraps at once, but mailraft_start allows that only on a loopback address. */
    MAILRAFT_AUTO
};

/* To what an operator has agreed, for MAILRAFT_SALVAGE; mailraft_make tells what it means. */
enum { MAILRAFT_MAY_LOSE = 1, MAILRAFT_MAY_LACK = 2 };

enum mailraft_level {
    MAILRAFT_SAY_ERROR,
    MAILRAFT_SAY_WARN,
    MAILRAFT_SAY_INFO,
    MAILRAFT_SAY_DEBUG
};

struct mailraft_transport; /* mailraft_transport.h: another way to the other servers than TCP */

/* What is NULL, 0 or false has the meaning that is said last. */
struct mailraft_options {
    size_t size;
    uint32_t id; /* 1 and up, one of the servers in `config`, and for ever the same */

    /* The text of a cluster.conf, and the file of one: members and settings, a line each, of which
     * the text goes before the file. "server N HOST:PORT" says who founds the cluster and where
     * this server listens; later the log says who the members are. */
    const char *config;
    const char *config_file;

    const char *data; /* directory; NULL: all is in memory, FOR TRIALS ONLY. A server that stops has
                       * forgotten what it promised, and comes back as a new one */
    enum mailraft_founding founding; /* what becomes of a directory that is not there */
    const char *from;                /* RESTORE, SALVAGE: the file, or the directory */
    unsigned consent;                /* SALVAGE: MAILRAFT_MAY_LOSE, MAILRAFT_MAY_LACK */
    const char *design;              /* "dispatch" or "step"; NULL: "per-state" */

    /* Borrowed, both. NULL: mailraft's own key-value store, which also speaks Redis' protocol where
     * "server N HOST:PORT client=HOST:PORT" says; and TCP. */
    const struct mailraft_machine *machine;
    const struct mailraft_transport *transport;

    const char *trace; /* a file that every event is written to, as a line of JSON; NULL: none */
    bool allow_faults; /* the setting `fault` spoils what this server sends, for trials */

    /* What the server has to say to people: a whole line, without its newline. Any thread; must not
     * block. NULL: nothing is said. mailraft_say_stderr writes to standard error. */
    void (*say)(void *context, enum mailraft_level level, const char *line);
    /* The server has ended by itself (its disk failed), or was removed from its cluster and serves
     * only what is under way: mailraft_stop says why. Any thread; must not block, nor call
     * mailraft_stop itself. NULL: nobody wants to know. */
    void (*ended)(void *context);
    void *context; /* for all three */
    /* RESTORE: how far it is, in bytes, often. The caller's thread. NULL: nobody wants to know. */
    void (*progress)(void *context, uint64_t done, uint64_t total);

    /* While `machine` differs from an agreeing majority, refuse commands and reads with
     * MAILRAFT_REFUSED and do not lead, as the key-value store always does. false: only report it
     * in the log, in mailraft_health and by MAILRAFT_EVENT_DIVERGED. */
    bool stop_when_diverged;
};
#define MAILRAFT_OPTIONS                        \
    {                                           \
        .size = sizeof(struct mailraft_options) \
    }

/* For options.say of one server in the process: lines go to standard error, written by a thread of
 * their own, so that nobody waits for whoever reads there. */
void mailraft_say_stderr(void *context, enum mailraft_level level, const char *line);

/* Checks the options, and makes a server that does not run yet. */
enum mailraft_result mailraft_create(const struct mailraft_options *options,
                                     struct mailraft **server, struct mailraft_error *error);

/* Opens the directory, applies what was committed, listens, and runs; returns as soon as it does:
 * there may be no leader yet. After mailraft_stop it may be called again. Blocks: a large directory
 * takes some seconds. */
enum mailraft_result mailraft_start(struct mailraft *server, struct mailraft_error *error);

/* Transfers leadership, refuses new requests, and waits up to `stop-timeout` for those in flight.
 * Any that remain get MAILRAFT_STOPPED or MAILRAFT_UNKNOWN. Then all threads exit. Returns the
 * error that had stopped the server earlier, if any. Blocks. */
enum mailraft_result mailraft_stop(struct mailraft *server, struct mailraft_error *error);

/* Whether it runs. One that has ended by itself (its disk failed, it was removed) does not; then
 * mailraft_stop says why. */
bool mailraft_running(struct mailraft *server);

/* Stops it if need be, and frees everything. NULL is a no-op. Blocks. */
void mailraft_destroy(struct mailraft *server);

/* ---- without running ---- */

/* Makes the data directory, which must not be there or be empty, as `founding` says, and starts
 * nothing. `told`: what people should know about it, a line a sentence; NULL: not wanted. Blocks.
 */
enum mailraft_result mailraft_make(const struct mailraft_options *options,
                                   struct mailraft_answer *told, struct mailraft_error *error);

/* For a key-value store whose administrators' passwords are lost: makes a password for user
 * "rescue", who may do everything at this server from its next start until the one after that. The
 * data directory must be this server's (MAILRAFT_MISMATCH), and may be in use. Blocks. */
enum mailraft_result mailraft_rescue(const struct mailraft_options *options,
                                     struct mailraft_answer *password,
                                     struct mailraft_error *error);

/* Makes this server a member of a cluster of key-value stores that runs: `through` are addresses at
 * which members take clients. `listen` is "HOST:PORT,HOST:PORT", for peers and for clients; NULL:
 * this machine's address, and the ports of the member that answers. `*id` is options->id, or 0, and
 * then what the cluster gives. options->config_file is written, if there is none, and gets this
 * server's line, if it has none; what it says of passwords and certificates is used. The directory
 * is for mailraft_make, with MAILRAFT_JOIN; that it is not in the way is checked first. `told` says
 * who is a member of what now; NULL: not wanted. Blocks. */
enum mailraft_result mailraft_join(const struct mailraft_options *options, const char *through,
                                   const char *listen, bool learner, uint32_t *id,
                                   struct mailraft_answer *told, struct mailraft_error *error);

/* ---- commands ---- */

/* Has a command executed, once, on all servers, in the order of all others (§5.3). Any server will
 * do: it goes to the leader. Returns when this is certain, with the machine's answer (NULL: not
 * wanted). Blocks, for `forward-timeout` at most. */
enum mailraft_result mailraft_do(struct mailraft *server, const void *command, size_t size,
                                 struct mailraft_answer *answer, struct mailraft_error *error);

/* Asks the machine (linearizable, §8): the answer has seen every command that was done before the
 * call. Blocks as mailraft_do. */
enum mailraft_result mailraft_read(struct mailraft *server, const void *question, size_t size,
                                   struct mailraft_answer *answer, struct mailraft_error *error);

/* Returns when this server has applied everything that was done before the call anywhere: its own
 * machine can be looked at. Blocks as mailraft_do. */
enum mailraft_result mailraft_barrier(struct mailraft *server, struct mailraft_error *error);

/* Called once, on a thread of the server's; must not block: all others' answers wait. `answer` and
 * `error` are valid until it returns. */
typedef void mailraft_done(void *context, enum mailraft_result result,
                           const struct mailraft_answer *answer,
                           const struct mailraft_error *error);

/* As mailraft_do and mailraft_read, but return at once; then `done` is called, whatever happens.
 * Commands of one thread are executed in its order. May be called within `done`, and within a
 * machine. Another result than MAILRAFT_OK: it was not
 * taken, and `done` will not be called. */
enum mailraft_result mailraft_submit(struct mailraft *server, const void *command, size_t size,
                                     mailraft_done *done, void *context);
enum mailraft_result mailraft_ask(struct mailraft *server, const void *question, size_t size,
                                  mailraft_done *done, void *context);

/* ---- what happens ---- */

/* X(name, word, what `before` and `now` are). Members and their changes are told when they are
 * committed and applied. When a server starts again, only that it runs is an event. */
#define MAILRAFT_EVENTS(X)                                                                       \
    X(STATE, "state", "enum mailraft_state")                                                     \
    X(LEADER, "leader", "the leader's number; 0: none is known")                                 \
    X(TERM, "term", "the term")                                                                  \
    X(COMMIT, "commit", "the commit index; of several in a row only the last may be told")       \
    X(MEMBER_ADDED, "member-added", "`server`; 0 and the index of the configuration")            \
    X(MEMBER_REMOVED, "member-removed", "the same")                                              \
    X(CHANGE_BEGUN, "change-begun", "a change of the members: 0 and its index")                  \
    X(CHANGE_DONE, "change-done", "the same")                                                    \
    X(CHANGE_FAILED, "change-failed", "the same")                                                \
    X(CONNECTED, "connected", "`server`: our connection to it stands")                           \
    X(DISCONNECTED, "disconnected", "`server`: its connection to us has ended")                  \
    X(HEARTBEAT, "heartbeat", "`server`, the leader, was heard: 0, ns since the time before")    \
    X(HEARTBEAT_LATE, "heartbeat-late", "the same, after 0.8 of the election timeout: that, ns") \
    X(SILENT, "silent", "`server` has not answered us, its leader: the election timeout, ns")    \
    X(SNAPSHOT_TAKEN, "snapshot-taken", "indexes of the last snapshot and this one")             \
    X(SNAPSHOT_INSTALLED, "snapshot-installed", "indexes applied before and now")                \
    X(DISK_SLOW, "disk-slow", "a sync took long: the bound and the time in ns")                  \
    X(DISK_FULL, "disk-full", "0, 1: full; 1, 0: there is room again")                           \
    X(LOST, "lost", "so many events before this one were not told: the listener was slow")       \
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
    uint32_t server;  /* whom it is about; 0: this one */
    uint64_t term;    /* when it happened, */
    uint64_t before;  /* the value before, */
    uint64_t now;     /* and now: see MAILRAFT_EVENTS */
    uint64_t time_ns; /* of the monotonic clock */
};

/* "state", and back; -1: there is no such word. */
const char *mailraft_event_word(enum mailraft_event_kind kind);
int mailraft_event_parse(const char *word);

struct mailraft_listener;

/* From now on `hear` is called for each event of the kinds in `kinds` (bits, 1 << kind; 0: all), in
 * their order, on a thread of its own. It may take its time: up to 1,024 events wait for it, what
 * does not fit is counted (LOST), and nobody else waits. `listener` may be NULL. */
enum mailraft_result mailraft_listen(struct mailraft *server, uint64_t kinds,
                                     void (*hear)(void *context,
                                                  const struct mailraft_event *event),
                                     void *context, struct mailraft_listener **listener);
/* To be called once for each; mailraft_destroy ends those that are left. Returns when it will not
 * be called any more. Blocks; within `hear` itself it returns at once. NULL is a no-op. */
void mailraft_unlisten(struct mailraft_listener *listener);

/* ---- how it is ---- */

enum { MAILRAFT_MEMBERS_MAX = 32, MAILRAFT_ADDRESS_SIZE = 256 };

struct mailraft_member {
    uint32_t id;
    bool voter;                          /* false: a learner */
    bool connected;                      /* our connection to it stands */
    char address[MAILRAFT_ADDRESS_SIZE]; /* where its peers call it */
    uint64_t match_index;                /* a leader's view: it has the log through here */
    uint64_t silent_ns;                  /* a leader's view: since it was last heard */
};

struct mailraft_status {
    size_t size;
    uint32_t id;
    char cluster[64];
    char data[1024]; /* with the directories log and snapshots; "": all is in memory */
    enum mailraft_state state;
    uint32_t leader; /* 0: none is known */
    uint64_t term;
    uint32_t voted_for; /* in this term; 0: nobody */
    uint64_t commit_index;
    uint64_t applied_index;
    uint64_t last_index; /* 0: the log is empty */
    char last_entry[32]; /* what that is, such as "set" or "noop"; a machine's of its own: "command"
                          */
    uint64_t snapshot_index;
    uint64_t digest;              /* of the state; equal on all servers that have applied as much */
    uint64_t election_timeout_ns; /* the longest */
    uint64_t heartbeat_ns;
    uint32_t quorum; /* so many voters must have an entry */
    uint32_t member_count;
    struct mailraft_member members[MAILRAFT_MEMBERS_MAX];
    uint64_t stalled_ns;  /* so long it has executed nothing, and gone on with nothing else; 0: it
                           * goes on. What is said above is of before that */
    bool stalled_on_disk; /* since the disk does not answer */
    uint64_t first_index; /* of the oldest log entry that has not been compacted */
    bool initialized;     /* its data directory has been created; also set while it is stopped */
    bool joined;          /* it runs, and has bootstrapped or joined a cluster */
    bool snapshotting;    /* it is writing a snapshot, or receiving one from the leader */
};
#define MAILRAFT_STATUS                        \
    {                                          \
        .size = sizeof(struct mailraft_status) \
    }

/* Never waits for the disk: where that has stalled, and from within a machine, the last known is
 * told; a listener may ask, too. Of a server that does not run there is little to tell (id, data,
 * state), and the result is MAILRAFT_STOPPED. Blocks for a moment. */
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

/* ---- how well it is ---- */

enum mailraft_verdict {
    MAILRAFT_CHECK_OK,
    MAILRAFT_CHECK_WARN, /* it serves, and somebody should look */
    MAILRAFT_CHECK_FAIL  /* it does not serve as it should */
};

struct mailraft_check {
    const char *name; /* "disk" */
    enum mailraft_verdict verdict;
    char why[224]; /* one sentence; "": it is ok */
};

enum { MAILRAFT_CHECKS_MAX = 16 };

struct mailraft_health {
    size_t size;
    /* Its thread goes on, or waits for the disk, which no new start would mend; and what it does
     * otherwise has not taken more than 10 s. */
    bool alive;
    bool ready; /* it runs, and no check fails */
    uint32_t check_count;
    struct mailraft_check checks[MAILRAFT_CHECKS_MAX];
    bool voting; /* it is a voter whose vote counts, and has caught up since it started */
};
#define MAILRAFT_HEALTH                        \
    {                                          \
        .size = sizeof(struct mailraft_health) \
    }

/* Whether the server serves as it should, and what is wrong: as RAFT.HEALTH says. Never waits for
 * the disk, as mailraft_status. Of a server that does not run the result is MAILRAFT_STOPPED, and
 * it is neither alive nor ready. Blocks for a moment. */
enum mailraft_result mailraft_health(struct mailraft *server, struct mailraft_health *health,
                                     struct mailraft_error *error);

/* All that it knows of itself as Prometheus reads it, in the text format 0.0.4, for the program's
 * own HTTP server, or raftd's. Otherwise as mailraft_health. */
enum mailraft_result mailraft_metrics(struct mailraft *server, struct mailraft_answer *text,
                                      struct mailraft_error *error);

/* ---- to change things while it runs ---- */

/* Says a line in the server's log, in its form and by its level. */
void mailraft_say(struct mailraft *server, enum mailraft_level level, const char *sentence);

/* A setting of cluster.conf, such as "heartbeat" to "20ms"; what depends on it follows at once.
 * Blocks for a moment. */
enum mailraft_result mailraft_set(struct mailraft *server, const char *key, const char *value,
                                  struct mailraft_error *error);
/* Reads options.config_file again, as raftd does at SIGHUP: what may change at run time does, and
 * what became of each key is said. Blocks for a moment. */
enum mailraft_result mailraft_reload(struct mailraft *server, struct mailraft_error *error);
/* Its value as text, cut to `size`. */
enum mailraft_result mailraft_get(struct mailraft *server, const char *key, char *value,
                                  size_t size, struct mailraft_error *error);

/* Has a snapshot taken, and returns when it is on the disk. Blocks. */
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

/* Hands leadership over (thesis §3.10), to that server; 0: to whoever can take over soonest.
 * Blocks. */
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
