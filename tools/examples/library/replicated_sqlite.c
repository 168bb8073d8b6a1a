/* replicated_sqlite.c - an SQLite database that several processes keep equal, each on its own disk.
 *
 *     sudo apt-get install libsqlite3-dev
 *     cc replicated_sqlite.c -o replicated_sqlite $(pkg-config --cflags --libs mailraft sqlite3)
 *     ./replicated_sqlite 1 one     # and in two more terminals "2 two" and "3 three"
 *
 * Each line of input is SQL, and runs as one transaction. A line that begins with SELECT is a read,
 * and is not logged. A third argument names a configuration file.
 *
 * The database may be larger than memory, and a restart reopens it. Every state has a file of its
 * own, and the link DIRECTORY/state.db names the stored one. If a start refuses the stored state,
 * save that file, then start once with REBUILD_STATE=1 in the environment.
 *
 * Servers replicate the SQL text, so it must have the same result everywhere. Random numbers and
 * the current time are made deterministic, and what depends on a connection or a host is refused.
 * All servers need the same version of SQLite. Trust your clients: an endless statement stops them
 * all.
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE /* NOLINT: a feature test macro */
#endif
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <mailraft.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define LINK "state.db"

/* A command or query is the sender's clock in milliseconds, a space, and SQL. */
struct command {
    uint64_t index;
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

    /* While a client's SQL runs. */
    bool runs_client;
    struct mailraft_progress *progress;
    uint64_t random;
    bool has_last_rowid;
};

static _Thread_local sqlite3_int64 now_ms;
static _Thread_local bool is_disk_full;

/* A reply must not depend on this server's disk or memory. A restart continues at the last sync. */
static void require(bool holds, const struct state *state, const char *what)
{
    if (holds)
        return;
    fprintf(stderr, "replicated_sqlite: %s: cannot %s: %s\n", state->file, what,
            state->db != NULL ? sqlite3_errmsg(state->db) : strerror(errno));
    _exit(74);
}

static bool try_sql(struct state *state, const char *sql)
{
    return sqlite3_exec(state->db, sql, NULL, NULL, NULL) == SQLITE_OK;
}

static void must(struct state *state, const char *sql)
{
    require(try_sql(state, sql), state, sql);
}

/* ---- deterministic SQL ---- */

static int current_time(sqlite3_vfs *vfs, sqlite3_int64 *julian_ms)
{
    (void)vfs;
    *julian_ms = now_ms + 210866760000000; /* 1970 as a Julian date */
    return SQLITE_OK;
}

/* SQLITE_FULL means either a full disk or an exhausted AUTOINCREMENT. Only the second is the same
 * on all servers, so every file gets a copy of its methods that notes the first. */
struct watched_methods {
    sqlite3_io_methods methods;
    const sqlite3_io_methods *original;
};

static int write_watched(sqlite3_file *file, const void *data, int size, sqlite3_int64 offset)
{
    const struct watched_methods *watched = (const void *)file->pMethods;
    int code = watched->original->xWrite(file, data, size, offset);
    is_disk_full |= code == SQLITE_FULL;
    return code;
}

static int open_watched(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags,
                        int *out_flags)
{
    sqlite3_vfs *original = sqlite3_vfs_find(NULL);
    struct watched_methods *watched = (void *)((char *)file + original->szOsFile);
    int code = original->xOpen(original, name, file, flags, out_flags);
    (void)vfs;
    if (code == SQLITE_OK) {
        *watched = (struct watched_methods){*file->pMethods, file->pMethods};
        watched->methods.xWrite = write_watched;
        file->pMethods = &watched->methods;
    }
    return code;
}

/* splitmix64, seeded with the log index. It is predictable, so do not make secrets from it. */
static uint64_t next_random(sqlite3_context *context)
{
    struct state *state = sqlite3_user_data(context);
    uint64_t mixed = state->random += 0x9e3779b97f4a7c15;
    mixed = (mixed ^ mixed >> 30) * 0xbf58476d1ce4e5b9;
    mixed = (mixed ^ mixed >> 27) * 0x94d049bb133111eb;
    return mixed ^ mixed >> 31;
}

static void sql_random(sqlite3_context *context, int count, sqlite3_value **values)
{
    (void)count, (void)values;
    sqlite3_result_int64(context, (sqlite3_int64)next_random(context));
}

static void sql_randomblob(sqlite3_context *context, int count, sqlite3_value **values)
{
    sqlite3_int64 size = sqlite3_value_int64(values[0]) > 0 ? sqlite3_value_int64(values[0]) : 1;
    (void)count;
    if (size > sqlite3_limit(sqlite3_context_db_handle(context), SQLITE_LIMIT_LENGTH, -1)) {
        sqlite3_result_error_toobig(context);
        return;
    }
    unsigned char *bytes = malloc((size_t)size);
    uint64_t bits = 0;
    require(bytes != NULL, sqlite3_user_data(context), "allocate");
    for (sqlite3_int64 i = 0; i < size; i++) {
        bits = i % 8 == 0 ? next_random(context) : bits >> 8;
        bytes[i] = (unsigned char)bits;
    }
    sqlite3_result_blob(context, bytes, (int)size, free);
}

static void sql_refuse(sqlite3_context *context, int count, sqlite3_value **values)
{
    (void)count, (void)values;
    sqlite3_result_error(context, "this function's result would differ between servers", -1);
}

static bool is_named(const char *name, const char *wanted)
{
    return name != NULL && sqlite3_stricmp(name, wanted) == 0;
}

static int authorize(void *context, int action, const char *first, const char *second,
                     const char *database, const char *trigger)
{
    const struct state *state = context;
    (void)trigger;
    /* ALTER TABLE uses quick_check to test a new constraint. */
    bool is_pragma = action == SQLITE_PRAGMA && !is_named(first, "quick_check");
    bool is_of_connection = is_pragma || action == SQLITE_ATTACH || action == SQLITE_TRANSACTION ||
                            action == SQLITE_SAVEPOINT || action == SQLITE_ANALYZE ||
                            action == SQLITE_CREATE_TEMP_TRIGGER ||
                            (action == SQLITE_INSERT && is_named(database, "temp"));
    bool is_position = is_named(first, "raft_position") || is_named(second, "raft_position");
    bool sets_sequence =
        is_named(first, "sqlite_sequence") &&
        (action == SQLITE_INSERT || (action == SQLITE_UPDATE && is_named(second, "seq")));
    bool is_refused = is_of_connection || is_position || sets_sequence;
    return state->runs_client && is_refused ? SQLITE_DENY : SQLITE_OK;
}

/* After the highest rowid, SQLite picks random ones. */
static void note_row(void *context, int operation, const char *database, const char *table,
                     sqlite3_int64 rowid)
{
    struct state *state = context;
    (void)operation, (void)database, (void)table;
    state->has_last_rowid |= rowid == INT64_MAX;
}

static int keep_alive(void *context)
{
    const struct state *state = context;
    if (state->runs_client)
        state->progress->report(state->progress);
    return 0;
}

static void make_deterministic(struct state *state)
{
    static const char *const refused[] = {"changes",
                                          "total_changes",
                                          "sqlite_version",
                                          "sqlite_source_id",
                                          "fts5_source_id",
                                          "sqlite_compileoption_get",
                                          "sqlite_compileoption_used",
                                          "fts3_tokenizer"};
    static const char *modules[] = {"json_each", "json_tree", NULL};
    sqlite3 *db = state->db;
    int code = sqlite3_drop_modules(db, modules);
    code |= sqlite3_create_function(db, "random", 0, SQLITE_UTF8, state, sql_random, NULL, NULL);
    code |= sqlite3_create_function(db, "randomblob", 1, SQLITE_UTF8, state, sql_randomblob, NULL,
                                    NULL);
    for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++) {
        for (int count = 0; count <= 2; count++)
            code |= sqlite3_create_function(db, refused[i], count, SQLITE_UTF8, NULL, sql_refuse,
                                            NULL, NULL);
    }
    require(code == SQLITE_OK, state, "replace functions");
    sqlite3_limit(db, SQLITE_LIMIT_LENGTH, 16 << 20);
    sqlite3_set_authorizer(db, authorize, state);
    sqlite3_update_hook(db, note_row, state);
    sqlite3_progress_handler(db, 1000, keep_alive, state);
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
    snprintf(state->file, sizeof(state->file), "state-XXXXXX");
    return mkostemp(state->file, O_CLOEXEC);
}

static void remove_database(const char *file)
{
    char wal[40];
    snprintf(wal, sizeof(wal), "%s-wal", file);
    unlink(wal);
    unlink(file);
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
    make_deterministic(state);
    return try_sql(state,
                   "PRAGMA locking_mode=EXCLUSIVE; PRAGMA journal_mode=WAL;"
                   "PRAGMA synchronous=NORMAL; PRAGMA journal_size_limit=16777216;"
                   "CREATE TABLE IF NOT EXISTS raft_position(id INTEGER PRIMARY KEY, bytes)");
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
    while ((code = sqlite3_step(statement)) == SQLITE_ROW) {
        for (int i = 0; i < sqlite3_column_count(statement); i++) {
            const unsigned char *text = sqlite3_column_text(statement, i);
            sqlite3_str_appendf(reply, "%s%s", i == 0 ? " " : "|",
                                text != NULL ? (const char *)text : "NULL");
        }
    }
    return code == SQLITE_DONE ? sqlite3_str_errcode(reply) : code;
}

/* Returns whether all statements succeeded. `answer` may be NULL. */
static bool run(struct state *state, const struct command *command, bool may_write,
                struct mailraft_writer *answer)
{
    sqlite3_str *reply = sqlite3_str_new(state->db);
    char *after_clock;
    now_ms = strtoll(command->text, &after_clock, 10);
    state->random = command->index * 0xd1342543de82ef95;
    is_disk_full = false;
    state->has_last_rowid = false;
    state->runs_client = true;
    sqlite3_set_last_insert_rowid(state->db, 0);
    sqlite3_str_appendall(reply, "ok");
    int code = SQLITE_OK;
    for (const char *sql = after_clock; code == SQLITE_OK && *sql != '\0';) {
        sqlite3_stmt *statement;
        code = sqlite3_prepare_v2(state->db, sql, -1, &statement, &sql);
        if (statement != NULL)
            code = may_write || sqlite3_stmt_readonly(statement) ? run_statement(statement, reply)
                                                                 : SQLITE_READONLY;
        sqlite3_finalize(statement);
    }
    state->runs_client = false;
    bool is_sql_error = code == SQLITE_ERROR || code == SQLITE_CONSTRAINT || code == SQLITE_AUTH ||
                        code == SQLITE_MISMATCH || code == SQLITE_TOOBIG ||
                        (code == SQLITE_READONLY && !may_write) ||
                        (code == SQLITE_FULL && !is_disk_full);
    require(code == SQLITE_OK || is_sql_error, state, "run a statement");
    bool succeeded = code == SQLITE_OK && !state->has_last_rowid;
    if (!succeeded) {
        const char *why =
            code == sqlite3_errcode(state->db) ? sqlite3_errmsg(state->db) : sqlite3_errstr(code);
        sqlite3_free(sqlite3_str_finish(reply));
        reply = sqlite3_str_new(NULL);
        sqlite3_str_appendf(reply, "error: %s",
                            state->has_last_rowid ? "the highest rowid is reserved" : why);
    }
    if (answer != NULL)
        answer->write(answer, sqlite3_str_value(reply), (size_t)sqlite3_str_length(reply));
    sqlite3_free(sqlite3_str_finish(reply));
    return succeeded;
}

static struct command *begin_command(struct state *state, const struct mailraft_entry *entry,
                                     const void *text, size_t size)
{
    struct command *command = calloc(1, sizeof(*command) + size + 1);
    require(command != NULL && open_database(state), state, "open the database");
    command->index = entry->index;
    memcpy(command->text, text, size);
    state->progress = entry->progress;
    return command;
}

/* The commands between two syncs share one transaction, and each has a savepoint in it. */
static void apply(void *context, const struct mailraft_entry *entry, const void *text, size_t size,
                  struct mailraft_writer *answer)
{
    struct state *state = context;
    struct command *command = begin_command(state, entry, text, size);
    must(state, sqlite3_get_autocommit(state->db) ? "BEGIN; SAVEPOINT one" : "SAVEPOINT one");
    if (run(state, command, true, answer)) {
        must(state, "RELEASE one");
        *state->batch_end = command;
        state->batch_end = &command->next;
        command = NULL;
    } else if (!sqlite3_get_autocommit(state->db)) {
        must(state, "ROLLBACK TO one; RELEASE one");
    } else { /* INSERT OR ROLLBACK has undone the earlier commands too */
        must(state, "BEGIN");
        for (const struct command *each = state->batch; each != NULL; each = each->next)
            require(run(state, each, true, NULL), state, "repeat a command");
    }
    free(command);
    if (!state->is_stored) { /* it may replay a whole log, and be saved without a sync */
        must(state, "COMMIT");
        forget_batch(state);
    }
}

static void query(void *context, const struct mailraft_entry *entry, const void *text, size_t size,
                  struct mailraft_writer *answer)
{
    struct command *command = begin_command(context, entry, text, size);
    run(context, command, false, answer);
    free(command);
}

/* ---- the stored state ---- */

static bool read_link(char file[32])
{
    memset(file, 0, 32);
    return readlink(LINK, file, 31) > 0;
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
    bool replaces = read_link(replaced);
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
    bool stored = open_database(state) &&
                  (state->is_stored || try_sql(state, "PRAGMA synchronous=FULL")) &&
                  sqlite3_prepare_v2(state->db, "REPLACE INTO raft_position VALUES(1, ?)", -1,
                                     &store, NULL) == SQLITE_OK &&
                  sqlite3_bind_blob(store, 1, position, (int)size, SQLITE_STATIC) == SQLITE_OK &&
                  sqlite3_step(store) == SQLITE_DONE;
    sqlite3_finalize(store);
    forget_batch(state);
    return stored && (sqlite3_get_autocommit(state->db) || try_sql(state, "COMMIT")) &&
           (state->is_stored || replace_stored(state));
}

/* A crash leaves the files of states that were never stored. */
static void remove_others(const char *file)
{
    glob_t found = {0};
    glob("state-??????", 0, NULL, &found);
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
                  sqlite3_prepare_v2(state->db, "SELECT bytes FROM raft_position", -1, &load,
                                     NULL) == SQLITE_OK &&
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
                                                .version = 1,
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

static void serve(struct mailraft *server, const char *line)
{
    struct mailraft_answer reply = MAILRAFT_ANSWER;
    struct mailraft_error error = MAILRAFT_ERROR;
    struct timespec now;
    char *command;
    clock_gettime(CLOCK_REALTIME, &now);
    int size = asprintf(&command, "%lld %s", now.tv_sec * 1000LL + now.tv_nsec / 1000000, line);
    if (size < 0)
        abort();
    bool is_read = sqlite3_strnicmp(line, "SELECT", 6) == 0;
    if ((is_read ? mailraft_read : mailraft_do)(server, command, (size_t)size, &reply, &error))
        printf("%s: %s\n", mailraft_result_word(error.result), error.text);
    else
        printf("%s\n", (const char *)reply.data);
    fflush(stdout);
    mailraft_answer_free(&reply);
    free(command);
}

int main(int argc, char **argv)
{
    static sqlite3_vfs vfs;
    struct mailraft_options options = MAILRAFT_OPTIONS;
    struct mailraft_error error = MAILRAFT_ERROR;
    struct mailraft *server;
    if (argc < 3) {
        fprintf(stderr, "usage: replicated_sqlite ID DIRECTORY [CONFIG_FILE]\n");
        return 64;
    }
    if (argc == 3)
        options.config =
            "server 1 127.0.0.1:7251\nserver 2 127.0.0.1:7252\nserver 3 127.0.0.1:7253\n";
    else if ((options.config_file = realpath(argv[3], NULL)) == NULL)
        return perror(argv[3]), 66;
    if ((mkdir(argv[2], 0700) != 0 && errno != EEXIST) || chdir(argv[2]) != 0)
        return perror(argv[2]), 73;
    setenv("TZ", "UTC", 1); /* for the modifier 'localtime' */
    vfs = *sqlite3_vfs_find(NULL);
    vfs.zName = "replicated";
    vfs.szOsFile += (int)sizeof(struct watched_methods);
    vfs.xOpen = open_watched;
    vfs.xCurrentTimeInt64 = current_time;
    sqlite3_vfs_register(&vfs, 0);
    options.id = (uint32_t)strtoul(argv[1], NULL, 10);
    options.data = "raft";
    options.founding = MAILRAFT_AUTO;
    options.machine = &machine;
    options.rebuild_state = getenv("REBUILD_STATE") != NULL;
    options.say = mailraft_say_stderr;
    bool started = !mailraft_create(&options, &server, &error) && !mailraft_start(server, &error);
    char *line = NULL;
    for (size_t room = 0; started && getline(&line, &room, stdin) > 0;)
        serve(server, line);
    free(line);
    bool failed = !started || mailraft_stop(server, &error) != MAILRAFT_OK;
    if (failed)
        fprintf(stderr, "replicated_sqlite: %s\n", error.text);
    mailraft_destroy(server);
    return failed;
}
