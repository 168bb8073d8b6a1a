/* replicated_sqlite.c - an SQLite database that several processes keep equal, each on its own disk.
 *
 *     sudo apt-get install libsqlite3-dev     # and copy deterministic_sqlite.h with this file
 *     cc replicated_sqlite.c -o replicated_sqlite $(pkg-config --cflags --libs mailraft sqlite3)
 *     ./replicated_sqlite 1 one     # and in two more terminals "2 two" and "3 three"
 *
 * Each line of input is SQL, and runs as one transaction. A line that begins with SELECT is a read,
 * and is not logged. A third argument names a configuration file.
 *
 * The database may be larger than memory, and a restart reopens it. Every state has a file of its
 * own, and the link DIRECTORY/state.db names the stored one. Temporary files are in DIRECTORY too.
 *
 * Servers replicate the SQL text, so it must have the same result everywhere. Random numbers and
 * the current time are made deterministic, and what depends on a connection or a host is refused.
 * That includes PRAGMA, so FOREIGN KEYS ARE NOT ENFORCED. It also includes CREATE TABLE AS and, in
 * a write, functions such as sin, exp, log and pow.
 *
 * A line fails when it exceeds its work limit, which counts SQLite's steps and the bytes of new
 * rows, temporary files and large values. Time and disk space differ between servers, so one server
 * first tries each write and rolls it back. The line is not logged if that trial fills the disk, or
 * takes more than about 20 s of CPU or 800 MB at the default limit. A single step cannot be
 * interrupted, so do not accept SQL from untrusted clients. Give all servers equal disks with a few
 * GB free, because a server stops if a logged command fills its disk.
 *
 * Servers compare a checksum of the rows that commands write, so a wrong row raises an alarm once
 * it affects a write. Run one version of SQLite on one processor architecture: another version
 * counts steps differently, and may fail a line that the others execute. That raises the alarm too.
 * Raise VERSION when you upgrade SQLite, because its error messages change.
 * Each version of this program adds a kind of command, which is sent once all servers run that
 * version. Never return to an earlier version after that.
 *
 * Environment:
 *     WORK_LIMIT=N       for the lines that this process reads; 100000000 by default
 *     BACKUP_STATE=FILE  write a backup of state.db and exit. To replicate an existing database,
 *                        first run: sqlite3 app.db ".backup DIRECTORY/state.db"
 *                        A plain copy of the file would lack the rows in its WAL
 *     RESTORE=FILE       bootstrap a cluster from that backup, if DIRECTORY/raft does not exist
 *     REBUILD_STATE=1    discard the stored state, even one that a start refuses
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE /* NOLINT: a feature test macro */
#endif
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <limits.h>
#include <mailraft.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "deterministic_sqlite.h"

#define LINK       "state.db"
#define SUFFIX     ".replica" /* a start deletes unused files that have it */
#define OVER_LIMIT "error: work limit exceeded: do less, or raise WORK_LIMIT"

enum { VERSION = 3, WORK_LIMIT_SINCE = 2, STRICT_SINCE = 3 };

enum { CHECKSUM_DIGITS = 16 };

static uint64_t work_limit = 100000000; /* of new commands, and of the queries that run here */

/* A command is "x", its work limit, the sender's clock in milliseconds, and SQL, with spaces
 * between them. Its reply begins with the checksum. Version 2 logged "w" instead, which is not
 * strict. Queries and the commands of version 1 have only the clock and SQL. The limit is in the
 * log, so that a replay has the same result. A command that is sent as a query is a trial. */
struct command {
    uint64_t index;
    uint64_t work_limit;
    bool is_logged;
    const char *clock; /* within `text` */
    struct command *next;
    char text[];
};

struct state {
    char file[32]; /* "": it has none yet */
    sqlite3 *db;
    int restore_fd; /* -1 unless a snapshot is being written into the file */
    bool is_stored;
    sqlite3_int64 saved_bytes;
    struct command *batch; /* the successful commands of the open transaction, oldest first */
    struct command **batch_end;
    struct mailraft_progress *batch_progress; /* NULL: nothing was applied since the last sync */

    /* Of the outcome and the changed rows of every command. It is stored, so a difference outlasts
     * an upgrade, during which the library does not compare replies. */
    uint64_t checksum;
};

static bool has_limit(char kind)
{
    return kind == 'w' || kind == 'x';
}

static const char *last_error(const struct state *state)
{
    return state->db != NULL ? sqlite3_errmsg(state->db) : strerror(errno);
}

/* For callbacks that cannot report a failure. A restart continues at the last sync. */
static void require(bool holds, const struct state *state, const char *what)
{
    if (holds)
        return;
    fprintf(stderr, "replicated_sqlite: %s: cannot %s: %s\n", state->file, what, last_error(state));
    _exit(74);
}

static bool try_sql(struct state *state, const char *sql)
{
    return sqlite3_exec(state->db, sql, NULL, NULL, NULL) == SQLITE_OK;
}

/* ---- states and their files ---- */

static void *create(void *context)
{
    struct state *state = calloc(1, sizeof(*state));
    (void)context;
    if (state == NULL)
        abort();
    state->restore_fd = -1;
    state->batch_end = &state->batch;
    return state;
}

static int create_file(struct state *state)
{
    snprintf(state->file, sizeof(state->file), "state-XXXXXX" SUFFIX);
    return mkostemps(state->file, sizeof(SUFFIX) - 1, O_CLOEXEC);
}

static void remove_database(const char *file)
{
    char wal[40];
    snprintf(wal, sizeof(wal), "%s-wal", file);
    unlink(wal);
    unlink(file);
}

/* The table raft_position has the library's position in row 1, and the checksum in row 2. */
static bool load_checksum(struct state *state)
{
    sqlite3_stmt *load = NULL;
    bool loaded = sqlite3_prepare_v2(state->db, "SELECT max(bytes) FROM raft_position WHERE id = 2",
                                     -1, &load, NULL) == SQLITE_OK &&
                  sqlite3_step(load) == SQLITE_ROW;
    if (loaded)
        state->checksum = (uint64_t)sqlite3_column_int64(load, 0);
    sqlite3_finalize(load);
    return loaded;
}

/* With synchronous=NORMAL a power failure loses the latest transactions, which the log replays. */
static bool open_database(struct state *state)
{
    if (state->db != NULL)
        return true;
    if (state->file[0] == '\0' && close(create_file(state)) != 0)
        return false;
    if (sqlite3_open_v2(state->file, &state->db, SQLITE_OPEN_READWRITE, "replicated") != SQLITE_OK)
        return false;
    return make_deterministic(state->db) &&
           try_sql(state,
                   "PRAGMA locking_mode=EXCLUSIVE; PRAGMA journal_mode=WAL;"
                   "PRAGMA foreign_keys=OFF; PRAGMA secure_delete=FAST;"
                   "PRAGMA synchronous=NORMAL; PRAGMA journal_size_limit=16777216;"
                   "CREATE TABLE IF NOT EXISTS raft_position(id INTEGER PRIMARY KEY, bytes)") &&
           load_checksum(state);
}

static void forget_batch(struct state *state)
{
    while (state->batch != NULL) {
        struct command *next = state->batch->next;
        free(state->batch);
        state->batch = next;
    }
    state->batch_end = &state->batch;
}

static void destroy(void *context)
{
    struct state *state = context;
    sqlite3_close(state->db); /* rolls back what was not synced */
    if (state->restore_fd >= 0)
        close(state->restore_fd);
    if (!state->is_stored && state->file[0] != '\0')
        remove_database(state->file);
    forget_batch(state);
    free(state);
}

/* ---- commands ---- */

static int run_statement(sqlite3_stmt *statement, sqlite3_str *reply)
{
    int code;
    if (sqlite3_stmt_isexplain(statement)) /* its output can contain addresses */
        return SQLITE_AUTH;
    while ((code = sqlite3_step(statement)) == SQLITE_ROW &&
           sqlite3_str_errcode(reply) == SQLITE_OK) {
        for (int i = 0; i < sqlite3_column_count(statement); i++) {
            const unsigned char *text = sqlite3_column_text(statement, i);
            sqlite3_str_appendf(reply, "%s%s", i == 0 ? " " : "|",
                                text != NULL ? (const char *)text : "NULL");
        }
    }
    return code == SQLITE_DONE || code == SQLITE_ROW ? sqlite3_str_errcode(reply) : code;
}

static int run_statements(struct state *state, const char *sql, bool may_write, sqlite3_str *reply)
{
    int code = SQLITE_OK;
    while (code == SQLITE_OK && *sql != '\0') {
        sqlite3_stmt *statement;
        running.creates_table = false;
        code = sqlite3_prepare_v2(state->db, sql, -1, &statement, &sql);
        if (statement != NULL)
            code = may_write || sqlite3_stmt_readonly(statement) ? run_statement(statement, reply)
                                                                 : SQLITE_READONLY;
        sqlite3_finalize(statement);
    }
    return code;
}

enum outcome {
    SUCCEEDED,
    REJECTED, /* as on every server */
    BROKEN    /* by this server's disk or memory, on which no reply may depend */
};

/* Replaces the contents of `reply` by the rows, or by the error. */
static enum outcome run(struct state *state, const struct command *command, bool may_write,
                        sqlite3_str *reply)
{
    char *sql;
    sqlite3_str_reset(reply);
    /* Loads the schema if necessary, which must not count as the command's work. */
    if (!try_sql(state, "SELECT 1 FROM raft_position")) {
        sqlite3_str_appendall(reply, last_error(state));
        return BROKEN;
    }
    running = (struct running){.is_active = true,
                               .is_strict = command->text[0] == 'x',
                               .now_ms = strtoll(command->clock, &sql, 10),
                               .random = command->index * 0xd1342543de82ef95,
                               .work_limit = command->work_limit,
                               .cpu_start_ns = command->is_logged ? 0 : cpu_ns()};
    sqlite3_set_last_insert_rowid(state->db, 0);
    sqlite3_str *rows = sqlite3_str_new(state->db);
    sqlite3_str_appendall(rows, "ok");
    int code = run_statements(state, sql, may_write, rows);
    running.is_active = false;
    bool is_sql_error = code == SQLITE_ERROR || code == SQLITE_CONSTRAINT || code == SQLITE_AUTH ||
                        code == SQLITE_MISMATCH || code == SQLITE_TOOBIG ||
                        code == SQLITE_INTERRUPT || (code == SQLITE_READONLY && !may_write) ||
                        (code == SQLITE_FULL && !running.is_disk_full);
    const char *why =
        code == sqlite3_errcode(state->db) ? sqlite3_errmsg(state->db) : sqlite3_errstr(code);
    enum outcome outcome = REJECTED;
    if (code != SQLITE_OK && !is_sql_error) {
        outcome = BROKEN;
        sqlite3_str_appendall(reply, why);
    } else if (running.has_last_rowid) {
        sqlite3_str_appendall(reply, "error: the highest rowid is reserved");
    } else if (code == SQLITE_INTERRUPT) {
        sqlite3_str_appendall(reply, OVER_LIMIT);
    } else if (code != SQLITE_OK) {
        sqlite3_str_appendf(reply, "error: %s", running.refusal != NULL ? running.refusal : why);
    } else {
        outcome = SUCCEEDED;
        sqlite3_str_append(reply, sqlite3_str_value(rows), sqlite3_str_length(rows));
    }
    sqlite3_free(sqlite3_str_finish(rows));
    return sqlite3_str_errcode(reply) == SQLITE_OK ? outcome : BROKEN;
}

static struct command *copy_command(const struct mailraft_entry *entry, const void *text,
                                    size_t size)
{
    struct command *command = calloc(1, sizeof(*command) + size + 1);
    if (command == NULL)
        abort();
    command->index = entry->index;
    command->work_limit = UINT64_MAX;
    command->clock = command->text;
    memcpy(command->text, text, size);
    return command;
}

/* Returns false if the command is unknown. A new kind stays unknown until its version is in the
 * log, so that it has no effect while older servers can be running. */
static bool parse_command(const struct mailraft_entry *entry, struct command *command)
{
    char *after_limit;
    uint32_t since = command->text[0] == 'x' ? STRICT_SINCE : WORK_LIMIT_SINCE;
    if (!has_limit(command->text[0]) || entry->logged_version < since)
        return command->text[0] >= '0' && command->text[0] <= '9';
    command->work_limit = strtoull(command->text + 1, &after_limit, 10);
    command->clock = after_limit;
    return true;
}

static bool undo_command(struct state *state)
{
    if (!sqlite3_get_autocommit(state->db))
        return try_sql(state, "ROLLBACK TO one; RELEASE one");
    /* An interrupt or INSERT OR ROLLBACK has undone the earlier commands too. */
    sqlite3_str *ignored = sqlite3_str_new(NULL);
    bool repeated = try_sql(state, "BEGIN");
    for (const struct command *each = state->batch; repeated && each != NULL; each = each->next)
        repeated = run(state, each, true, ignored) == SUCCEEDED;
    sqlite3_free(sqlite3_str_finish(ignored));
    return repeated;
}

static bool commit(struct state *state)
{
    char sql[80];
    forget_batch(state);
    snprintf(sql, sizeof(sql), "REPLACE INTO raft_position VALUES(2, %" PRId64 "); COMMIT",
             (int64_t)state->checksum);
    return sqlite3_get_autocommit(state->db) || try_sql(state, sql);
}

/* The commands between two syncs share one transaction, and each has a savepoint in it. Consumes
 * `command`. Returns NULL, or why this server cannot execute it. */
static const char *execute(struct state *state, struct command *command, sqlite3_str *reply)
{
    bool began = open_database(state) &&
                 try_sql(state, sqlite3_get_autocommit(state->db) ? "BEGIN; SAVEPOINT one"
                                                                  : "SAVEPOINT one");
    enum outcome outcome = began ? run(state, command, true, reply) : BROKEN;
    if (has_limit(command->text[0]))
        state->checksum = mix(state->checksum, outcome == SUCCEEDED ? running.rows_hash : 1);
    if (outcome == SUCCEEDED) {
        *state->batch_end = command;
        state->batch_end = &command->next;
    } else {
        free(command);
    }
    if (outcome == BROKEN)
        return sqlite3_str_length(reply) > 0 ? sqlite3_str_value(reply) : last_error(state);
    bool ended = outcome == SUCCEEDED ? try_sql(state, "RELEASE one") : undo_command(state);
    /* A state that is not stored yet may replay a whole log, and be saved without a sync. */
    return ended && (state->is_stored || commit(state)) ? NULL : last_error(state);
}

static void apply(void *context, const struct mailraft_entry *entry, const void *text, size_t size,
                  struct mailraft_writer *answer)
{
    struct state *state = context;
    struct command *command = copy_command(entry, text, size);
    sqlite3_str *reply = sqlite3_str_new(NULL);
    const char *refusal = NULL;
    command->is_logged = true;
    progress = state->batch_progress = entry->progress;
    if (parse_command(entry, command)) {
        refusal = execute(state, command, reply);
    } else {
        free(command);
        sqlite3_str_appendall(reply, "error: unknown command");
        if (entry->logged_version > VERSION) /* the other servers may know it */
            refusal = "unknown command: upgrade this program";
    }
    progress = NULL;
    if (refusal != NULL)
        entry->refuse(entry, refusal);
    if (size > 0 && has_limit(*(const char *)text)) {
        char checksum[CHECKSUM_DIGITS + 1];
        snprintf(checksum, sizeof(checksum), "%016" PRIx64, state->checksum);
        answer->write(answer, checksum, CHECKSUM_DIGITS);
    }
    answer->write(answer, sqlite3_str_value(reply), (size_t)sqlite3_str_length(reply));
    sqlite3_free(sqlite3_str_finish(reply));
}

/* Runs a command and rolls it back. The WAL keeps its size after a rollback, and a checkpoint
 * cannot shrink it on a full disk, so this cuts off the uncommitted end. */
static enum outcome try_command(struct state *state, const struct command *command,
                                sqlite3_str *reply)
{
    sqlite3_file *wal = NULL;
    sqlite3_int64 wal_size = 0;
    sqlite3_file_control(state->db, "main", SQLITE_FCNTL_JOURNAL_POINTER, &wal);
    if (wal == NULL || wal->pMethods == NULL ||
        wal->pMethods->xFileSize(wal, &wal_size) != SQLITE_OK || !try_sql(state, "BEGIN")) {
        sqlite3_str_appendall(reply, last_error(state));
        return BROKEN;
    }
    enum outcome outcome = run(state, command, true, reply);
    require(sqlite3_get_autocommit(state->db) || try_sql(state, "ROLLBACK"), state, "roll back");
    if (running.wal_bytes > 0)
        wal->pMethods->xTruncate(wal, wal_size);
    return outcome;
}

/* The query "v" asks for the logged version. */
static void query(void *context, const struct mailraft_entry *entry, const void *text, size_t size,
                  struct mailraft_writer *answer)
{
    struct command *command = copy_command(entry, text, size);
    sqlite3_str *reply = sqlite3_str_new(NULL);
    command->work_limit = work_limit;
    progress = entry->progress;
    bool is_trial = has_limit(command->text[0]) && parse_command(entry, command);
    if (command->text[0] == 'v')
        sqlite3_str_appendf(reply, "%u", entry->logged_version);
    else if (!open_database(context))
        entry->refuse(entry, last_error(context));
    else if ((is_trial ? try_command(context, command, reply)
                       : run(context, command, false, reply)) == BROKEN)
        entry->refuse(entry, sqlite3_str_value(reply));
    progress = NULL;
    answer->write(answer, sqlite3_str_value(reply), (size_t)sqlite3_str_length(reply));
    sqlite3_free(sqlite3_str_finish(reply));
    free(command);
}

/* ---- the stored state ---- */

/* An existing database that was copied here is a plain file. */
static bool read_link(char file[32])
{
    memset(file, 0, 32);
    if (readlink(LINK, file, 31) < 0 && errno == EINVAL)
        memcpy(file, LINK, sizeof(LINK));
    return file[0] != '\0';
}

static bool sync_directory(void)
{
    int fd = open(".", O_RDONLY | O_CLOEXEC);
    bool synced = fd >= 0 && fsync(fd) == 0;
    return fd >= 0 && close(fd) == 0 && synced;
}

static bool replace_stored(struct state *state)
{
    char replaced[32];
    bool replaces = read_link(replaced) && strncmp(replaced, "state-", 6) == 0;
    unlink(LINK ".new");
    if (symlink(state->file, LINK ".new") != 0 || !sync_directory() ||
        rename(LINK ".new", LINK) != 0)
        return false;
    state->is_stored = true;
    if (!sync_directory())
        return false;
    if (replaces)
        remove_database(replaced);
    return try_sql(state, "PRAGMA synchronous=NORMAL");
}

static bool sync_state(void *context, const void *position, size_t size)
{
    struct state *state = context;
    sqlite3_stmt *store = NULL;
    progress = state->batch_progress; /* a large commit takes long */
    bool stored = open_database(state) &&
                  (state->is_stored || try_sql(state, "PRAGMA synchronous=FULL")) &&
                  sqlite3_prepare_v2(state->db, "REPLACE INTO raft_position VALUES(1, ?)", -1,
                                     &store, NULL) == SQLITE_OK &&
                  sqlite3_bind_blob(store, 1, position, (int)size, SQLITE_STATIC) == SQLITE_OK &&
                  sqlite3_step(store) == SQLITE_DONE;
    sqlite3_finalize(store);
    stored = stored && commit(state) && (state->is_stored || replace_stored(state));
    progress = state->batch_progress = NULL;
    return stored;
}

/* A crash leaves the files of states that were never stored. */
static void remove_others(const char *file)
{
    glob_t found = {0};
    glob("state-??????" SUFFIX, 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        if (strcmp(found.gl_pathv[i], file) != 0)
            remove_database(found.gl_pathv[i]);
    }
    globfree(&found);
}

static bool reopen(void *context, void **stored, struct mailraft_writer *position)
{
    struct state *state = create(context);
    sqlite3_stmt *load = NULL;
    state->is_stored = true;
    bool is_absent = !read_link(state->file) && errno == ENOENT;
    bool opened = state->file[0] != '\0' && open_database(state) &&
                  sqlite3_prepare_v2(state->db, "SELECT max(bytes) FROM raft_position WHERE id = 1",
                                     -1, &load, NULL) == SQLITE_OK &&
                  sqlite3_step(load) == SQLITE_ROW;
    if (opened)
        position->write(position, sqlite3_column_blob(load, 0),
                        (size_t)sqlite3_column_bytes(load, 0));
    sqlite3_finalize(load);
    if (opened || is_absent)
        remove_others(state->file);
    if (opened)
        *stored = state;
    else
        destroy(state);
    return opened || is_absent;
}

/* ---- snapshots ---- */

/* Without checkpoints the main file stays as it is, and later commands go to the WAL. */
static void save_begin(void *context)
{
    struct state *state = context;
    require(open_database(state) &&
                sqlite3_wal_checkpoint_v2(state->db, NULL, SQLITE_CHECKPOINT_RESTART, NULL, NULL) ==
                    SQLITE_OK,
            state, "checkpoint");
    sqlite3_wal_autocheckpoint(state->db, 0);
    state->saved_bytes = 0;
}

/* Reads through SQLite's own handle: closing a second one would drop its lock. */
static bool save_next(void *context, size_t bytes_max, struct mailraft_writer *to)
{
    struct state *state = context;
    char chunk[256 * 1024];
    sqlite3_file *file = NULL;
    sqlite3_int64 total = 0;
    sqlite3_file_control(state->db, "main", SQLITE_FCNTL_FILE_POINTER, &file);
    require(file != NULL && file->pMethods->xFileSize(file, &total) == SQLITE_OK, state,
            "measure the file");
    size_t size = bytes_max < sizeof(chunk) ? bytes_max : sizeof(chunk);
    if (size > (size_t)(total - state->saved_bytes))
        size = (size_t)(total - state->saved_bytes);
    require(file->pMethods->xRead(file, chunk, (int)size, state->saved_bytes) == SQLITE_OK, state,
            "read the file");
    to->write(to, chunk, size);
    state->saved_bytes += (sqlite3_int64)size;
    return state->saved_bytes < total;
}

static void save_end(void *context)
{
    const struct state *state = context;
    sqlite3_wal_autocheckpoint(state->db, 1000);
}

static bool restore_next(void *context, const void *data, size_t size)
{
    struct state *state = context;
    if (state->file[0] == '\0')
        state->restore_fd = create_file(state);
    if (data != NULL)
        return write(state->restore_fd, data, size) == (ssize_t)size;
    bool synced = fsync(state->restore_fd) == 0;
    close(state->restore_fd);
    state->restore_fd = -1;
    return synced && open_database(state);
}

/* ---- the program ---- */

static const struct mailraft_machine machine = {.size = sizeof(machine),
                                                .name = "sqlite",
                                                .version = VERSION,
                                                .create = create,
                                                .destroy = destroy,
                                                .apply = apply,
                                                .read = query,
                                                .sync = sync_state,
                                                .reopen = reopen,
                                                .save_begin = save_begin,
                                                .save_next = save_next,
                                                .save_end = save_end,
                                                .restore_next = restore_next};

/* Version 1 replies to "v" with an SQL error. A new cluster logs its version within moments. */
static enum mailraft_result find_logged_version(struct mailraft *server, unsigned long *version,
                                                struct mailraft_error *error)
{
    struct mailraft_answer reply = MAILRAFT_ANSWER;
    enum mailraft_result result = MAILRAFT_OK;
    for (int i = 0; i < 200 && (result = mailraft_read(server, "v", 1, &reply, error)) == 0; i++) {
        *version = strtoul(reply.data, NULL, 10);
        if (strcmp(reply.data, "0") != 0)
            break;
        usleep(50000);
    }
    mailraft_answer_free(&reply);
    return result;
}

static void serve(struct mailraft *server, const char *line)
{
    static unsigned long logged_version;
    struct mailraft_answer reply = MAILRAFT_ANSWER;
    struct mailraft_error error = MAILRAFT_ERROR;
    enum mailraft_result result = MAILRAFT_OK;
    struct timespec now;
    char limit[32] = "";
    char *command;
    bool is_read = sqlite3_strnicmp(line, "SELECT", 6) == 0;
    if (!is_read && logged_version < STRICT_SINCE)
        result = find_logged_version(server, &logged_version, &error);
    if (!is_read && logged_version >= WORK_LIMIT_SINCE)
        snprintf(limit, sizeof(limit), "%c%" PRIu64 " ", logged_version >= STRICT_SINCE ? 'x' : 'w',
                 work_limit);
    clock_gettime(CLOCK_REALTIME, &now);
    int size =
        asprintf(&command, "%s%lld %s", limit, now.tv_sec * 1000LL + now.tv_nsec / 1000000, line);
    if (size < 0)
        abort();
    bool needs_trial = limit[0] != '\0';
    if (result == MAILRAFT_OK && (is_read || needs_trial))
        result = mailraft_read(server, command, (size_t)size, &reply, &error);
    if (result == MAILRAFT_UNKNOWN && !is_read) /* of a query: the command was not sent */
        result = MAILRAFT_NO_LEADER;
    bool is_sent = result == MAILRAFT_OK && !is_read &&
                   (reply.data == NULL || strcmp(reply.data, OVER_LIMIT) != 0);
    if (is_sent)
        result = mailraft_do(server, command, (size_t)size, &reply, &error);
    bool has_checksum = is_sent && limit[0] != '\0' && reply.data_size >= CHECKSUM_DIGITS;
    if (result != MAILRAFT_OK)
        printf("%s: %s\n", mailraft_result_word(result), error.text);
    else
        printf("%s\n", (const char *)reply.data + (has_checksum ? CHECKSUM_DIGITS : 0));
    fflush(stdout);
    mailraft_answer_free(&reply);
    free(command);
}

static sem_t finished; /* the input has ended, or the server has stopped by itself */
static atomic_bool has_input = true;

static void finish(void *context)
{
    (void)context;
    sem_post(&finished);
}

static void *serve_input(void *server)
{
    char *line = NULL;
    for (size_t room = 0; getline(&line, &room, stdin) > 0;)
        serve(server, line);
    free(line);
    has_input = false;
    finish(NULL);
    return NULL;
}

static int run_server(const struct mailraft_options *options)
{
    struct mailraft_error error = MAILRAFT_ERROR;
    struct mailraft *server;
    pthread_t input;
    sem_init(&finished, 0, 0);
    if (mailraft_create(options, &server, &error) || mailraft_start(server, &error)) {
        fprintf(stderr, "replicated_sqlite: %s\n", error.text);
        mailraft_destroy(server);
        return 1;
    }
    if (pthread_create(&input, NULL, serve_input, server) != 0)
        abort();
    while (sem_wait(&finished) != 0)
        continue;
    bool failed = mailraft_stop(server, &error) != MAILRAFT_OK;
    if (failed)
        fprintf(stderr, "replicated_sqlite: %s\n", error.text);
    if (has_input) /* the other thread may still use the server */
        _exit(failed);
    pthread_join(input, NULL);
    mailraft_destroy(server);
    return failed;
}

static int back_up(const struct mailraft_options *options, const char *path)
{
    struct mailraft_answer told = MAILRAFT_ANSWER;
    struct mailraft_error error = MAILRAFT_ERROR;
    bool failed = mailraft_backup_state(options, path, &told, &error) != MAILRAFT_OK;
    if (failed)
        fprintf(stderr, "replicated_sqlite: %s\n", error.text);
    else
        fputs(told.data, stdout);
    mailraft_answer_free(&told);
    return failed;
}

/* Returns a path that is still right after chdir, or NULL for NULL. */
static const char *absolute(const char *path, char to[PATH_MAX])
{
    if (path == NULL || path[0] == '/' || getcwd(to, PATH_MAX) == NULL)
        return path;
    snprintf(to + strlen(to), PATH_MAX - strlen(to), "/%s", path);
    return to;
}

int main(int argc, char **argv)
{
    char paths[3][PATH_MAX];
    struct mailraft_options options = MAILRAFT_OPTIONS;
    const char *backup = absolute(getenv("BACKUP_STATE"), paths[0]);
    const char *limit = getenv("WORK_LIMIT");
    if (limit != NULL)
        work_limit = limit[strspn(limit, "0123456789")] == '\0' ? strtoull(limit, NULL, 10) : 0;
    if (argc < 3 || work_limit == 0) {
        fprintf(stderr, "usage: [WORK_LIMIT=STEPS] replicated_sqlite ID DIRECTORY [CONFIG_FILE]\n");
        return 64;
    }
    if (argc == 3)
        options.config =
            "server 1 127.0.0.1:7251\nserver 2 127.0.0.1:7252\nserver 3 127.0.0.1:7253\n";
    options.config_file = absolute(argv[3], paths[1]);
    options.from = absolute(getenv("RESTORE"), paths[2]);
    if ((mkdir(argv[2], 0700) != 0 && errno != EEXIST) || chdir(argv[2]) != 0)
        return perror(argv[2]), 73;
    configure_sqlite();
    options.id = (uint32_t)strtoul(argv[1], NULL, 10);
    options.data = "raft";
    options.founding = options.from != NULL ? MAILRAFT_RESTORE : MAILRAFT_AUTO;
    options.machine = &machine;
    options.rebuild_state = getenv("REBUILD_STATE") != NULL;
    options.say = mailraft_say_stderr;
    options.ended = finish;
    return backup != NULL ? back_up(&options, backup) : run_server(&options);
}
