/* deterministic_sqlite.h - the part of replicated_sqlite.c that makes SQL safe to replicate: it
 * limits a statement's work, hashes changed rows, and replaces or refuses what differs between
 * servers. Call configure_sqlite once, and make_deterministic for each connection. */
#ifndef DETERMINISTIC_SQLITE_H
#define DETERMINISTIC_SQLITE_H

#define SQLITE_ENABLE_PREUPDATE_HOOK /* the library must have it, as Debian's does */
#include <mailraft_machine.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* These define a command's work, so other values need a new kind of command. */
enum { STEPS_PER_CALL = 100, BYTES_PER_STEP = 8, LARGE_VALUE_BYTES = 256 << 10 };

/* The CPU time of a query or trial: a minimum, and more for each step of the work limit. */
enum { CPU_NS_MIN = 1000000000, CPU_NS_PER_STEP = 200 };

enum { UNFLUSHED_BYTES_MAX = 8 << 20 };

/* The client's SQL that this thread runs. */
static _Thread_local struct running {
    bool is_active;
    bool is_strict;      /* it may neither call the math library nor use CREATE TABLE AS */
    bool creates_table;  /* the current statement does */
    const char *refusal; /* why the authorizer has refused it, if SQLite cannot say */
    sqlite3_int64 now_ms;
    uint64_t random;
    uint64_t work;
    uint64_t work_limit;
    uint64_t wal_bytes;    /* depends on this server's cache */
    uint64_t cpu_start_ns; /* 0 for a logged command, whose result may depend only on `work` */
    uint64_t rows_hash;
    bool has_last_rowid;
    bool is_disk_full;
} running;

static _Thread_local struct mailraft_progress *progress; /* NULL outside apply, query and sync */

/* ---- work and progress ---- */

static void keep_alive(void)
{
    if (progress != NULL)
        progress->report(progress);
}

static void count_bytes(int size)
{
    running.work += (uint64_t)size / BYTES_PER_STEP;
}

static uint64_t cpu_ns(void)
{
    struct timespec used;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    return (uint64_t)used.tv_sec * 1000000000 + (uint64_t)used.tv_nsec;
}

/* Catches what `work` misses: slow steps, and the pages of indexes and of CREATE TABLE AS. */
static bool is_too_costly_here(void)
{
    uint64_t used_ns = cpu_ns() - running.cpu_start_ns;
    return running.wal_bytes / BYTES_PER_STEP > running.work_limit ||
           (used_ns > CPU_NS_MIN && (used_ns - CPU_NS_MIN) / CPU_NS_PER_STEP > running.work_limit);
}

/* A nonzero result interrupts the statement. */
static int count_steps(void *context)
{
    (void)context;
    keep_alive();
    running.work += STEPS_PER_CALL;
    return running.is_active && (running.work > running.work_limit ||
                                 (running.cpu_start_ns != 0 && is_too_costly_here()));
}

/* One step can copy a value of megabytes. Smaller blocks include caches, which differ between
 * servers. Each block begins with its size, because malloc's own idea of it differs too. */
static void *reallocate(void *block, int size)
{
    sqlite3_int64 *start =
        realloc(block != NULL ? (sqlite3_int64 *)block - 1 : NULL, sizeof(*start) + (size_t)size);
    if (start == NULL)
        return NULL;
    if (size >= LARGE_VALUE_BYTES) {
        count_bytes(size);
        keep_alive();
    }
    *start = size;
    return start + 1;
}

static void *allocate(int size)
{
    return reallocate(NULL, size);
}

static void release(void *block)
{
    free((sqlite3_int64 *)block - 1);
}

static int size_of(void *block)
{
    return (int)((sqlite3_int64 *)block)[-1];
}

/* Every file gets a copy of its methods, for three reasons. DROP TABLE, count(*) and a checkpoint
 * take no steps, so they report progress from here. Sorting is work. And SQLITE_FULL means either a
 * full disk or an exhausted AUTOINCREMENT, of which only the second is the same on all servers. */
struct watched_methods {
    sqlite3_io_methods methods;
    const sqlite3_io_methods *original;
    int flags;
    int unflushed_bytes;
};

static sqlite3_vfs *system_vfs;

static struct watched_methods *watched_of(sqlite3_file *file)
{
    return (void *)((char *)file + system_vfs->szOsFile);
}

static int read_watched(sqlite3_file *file, void *data, int size, sqlite3_int64 offset)
{
    keep_alive();
    return watched_of(file)->original->xRead(file, data, size, offset);
}

static int write_watched(sqlite3_file *file, const void *data, int size, sqlite3_int64 offset)
{
    struct watched_methods *watched = watched_of(file);
    int code = watched->original->xWrite(file, data, size, offset);
    running.is_disk_full |= code == SQLITE_FULL;
    if (watched->flags & (SQLITE_OPEN_TEMP_JOURNAL | SQLITE_OPEN_TRANSIENT_DB))
        count_bytes(size);
    if (watched->flags & SQLITE_OPEN_WAL)
        running.wal_bytes += (uint64_t)size;
    if (watched->flags & (SQLITE_OPEN_MAIN_DB | SQLITE_OPEN_WAL))
        watched->unflushed_bytes += size;
    /* One large flush could not report its progress. */
    if (code == SQLITE_OK && watched->unflushed_bytes >= UNFLUSHED_BYTES_MAX) {
        watched->unflushed_bytes = 0;
        code = watched->original->xSync(file, SQLITE_SYNC_NORMAL);
    }
    keep_alive();
    return code;
}

static int open_watched(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags,
                        int *out_flags)
{
    struct watched_methods *watched = watched_of(file);
    int code = system_vfs->xOpen(system_vfs, name, file, flags, out_flags);
    (void)vfs;
    if (code == SQLITE_OK) {
        *watched = (struct watched_methods){*file->pMethods, file->pMethods, flags, 0};
        watched->methods.xRead = read_watched;
        watched->methods.xWrite = write_watched;
        file->pMethods = &watched->methods;
    }
    return code;
}

/* ---- the checksum ---- */

static uint64_t mix(uint64_t hash, uint64_t more)
{
    hash = (hash ^ more) + 0x9e3779b97f4a7c15;
    hash = (hash ^ hash >> 30) * 0xbf58476d1ce4e5b9;
    hash = (hash ^ hash >> 27) * 0x94d049bb133111eb;
    return hash ^ hash >> 31;
}

static uint64_t mix_value(uint64_t hash, sqlite3_value *value)
{
    int type = sqlite3_value_type(value);
    if (type == SQLITE_INTEGER || type == SQLITE_FLOAT) { /* a column may hold 1.0 as either */
        double real = sqlite3_value_double(value);
        uint64_t bits;
        memcpy(&bits, &real, sizeof(bits));
        return mix(mix(hash, bits), (uint64_t)sqlite3_value_int64(value));
    }
    const unsigned char *bytes = sqlite3_value_blob(value);
    for (int i = 0, size = bytes != NULL ? sqlite3_value_bytes(value) : 0; i < size; i++)
        hash = (hash ^ bytes[i]) * 0x100000001b3;
    return mix(hash, (uint64_t)type);
}

/* Hashes a new row, or the rowid and first column of a deleted one: versions of SQLite disagree on
 * the old values of added columns. Adds the hashes, so that the order of the rows does not matter.
 */
static void hash_row(void *context, sqlite3 *db, int operation, const char *database,
                     const char *table, sqlite3_int64 old_rowid, sqlite3_int64 new_rowid)
{
    bool is_delete = operation == SQLITE_DELETE;
    uint64_t hash = mix((uint64_t)operation, (uint64_t)(is_delete ? old_rowid : new_rowid));
    sqlite3_value *value;
    (void)context, (void)database, (void)table;
    if (is_delete && sqlite3_preupdate_old(db, 0, &value) == SQLITE_OK)
        hash = mix_value(hash, value);
    for (int i = 0; !is_delete && i < sqlite3_preupdate_count(db); i++) {
        if (sqlite3_preupdate_new(db, i, &value) != SQLITE_OK)
            continue;
        hash = mix_value(hash, value);
        if (sqlite3_value_type(value) == SQLITE_TEXT || sqlite3_value_type(value) == SQLITE_BLOB)
            count_bytes(sqlite3_value_bytes(value));
    }
    running.rows_hash += hash;
}

/* ---- deterministic SQL ---- */

static int current_time(sqlite3_vfs *vfs, sqlite3_int64 *julian_ms)
{
    (void)vfs;
    *julian_ms = running.now_ms + 210866760000000; /* 1970 as a Julian date */
    return SQLITE_OK;
}

/* splitmix64, seeded with the log index. It is predictable, so do not make secrets from it. */
static uint64_t next_random(void)
{
    uint64_t number = mix(running.random, 0);
    running.random += 0x9e3779b97f4a7c15;
    return number;
}

static void sql_random(sqlite3_context *context, int count, sqlite3_value **values)
{
    (void)count, (void)values;
    sqlite3_result_int64(context, (sqlite3_int64)next_random());
}

static void sql_randomblob(sqlite3_context *context, int count, sqlite3_value **values)
{
    sqlite3_int64 size = sqlite3_value_int64(values[0]) > 0 ? sqlite3_value_int64(values[0]) : 1;
    (void)count;
    if (size > sqlite3_limit(sqlite3_context_db_handle(context), SQLITE_LIMIT_LENGTH, -1)) {
        sqlite3_result_error_toobig(context);
        return;
    }
    unsigned char *bytes = sqlite3_malloc((int)size);
    uint64_t bits = 0;
    if (bytes == NULL) {
        sqlite3_result_error_nomem(context);
        return;
    }
    for (sqlite3_int64 i = 0; i < size; i++) {
        bits = i % 8 == 0 ? next_random() : bits >> 8;
        bytes[i] = (unsigned char)bits;
    }
    sqlite3_result_blob(context, bytes, (int)size, sqlite3_free);
}

static void sql_refuse(sqlite3_context *context, int count, sqlite3_value **values)
{
    (void)count, (void)values;
    sqlite3_result_error(context, "this function's result would differ between servers", -1);
}

/* The last bits of these results depend on the processor and on the C library. */
static struct math_function {
    const char *name;
    int count; /* of arguments */
} math_functions[] = {
    {"acos", 1}, {"acosh", 1}, {"asin", 1},  {"asinh", 1}, {"atan", 1}, {"atan2", 2}, {"atanh", 1},
    {"cos", 1},  {"cosh", 1},  {"exp", 1},   {"ln", 1},    {"log", 1},  {"log", 2},   {"log10", 1},
    {"log2", 1}, {"pow", 2},   {"power", 2}, {"sin", 1},   {"sinh", 1}, {"tan", 1},   {"tanh", 1}};

static sqlite3 *plain; /* an empty database, which has SQLite's own functions */

static void sql_math(sqlite3_context *context, int count, sqlite3_value **values)
{
    const struct math_function *function = sqlite3_user_data(context);
    sqlite3_stmt *call = NULL;
    char text[120];
    if (running.is_active && running.is_strict) {
        snprintf(text, sizeof(text),
                 "%s() differs between processors: compute it first, and write the number",
                 function->name);
        sqlite3_result_error(context, text, -1);
        return;
    }
    snprintf(text, sizeof(text), "SELECT %s(%s)", function->name, count == 1 ? "?" : "?, ?");
    int code = sqlite3_prepare_v2(plain, text, -1, &call, NULL);
    for (int i = 0; code == SQLITE_OK && i < count; i++)
        code = sqlite3_bind_value(call, i + 1, values[i]);
    if (code == SQLITE_OK && (code = sqlite3_step(call)) == SQLITE_ROW)
        sqlite3_result_value(context, sqlite3_column_value(call, 0));
    else
        sqlite3_result_error_code(context, code);
    sqlite3_finalize(call);
}

static bool is_named(const char *name, const char *wanted)
{
    return name != NULL && sqlite3_stricmp(name, wanted) == 0;
}

static int authorize(void *context, int action, const char *first, const char *second,
                     const char *database, const char *trigger)
{
    (void)context, (void)trigger;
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
    /* Its column names can be random, and no hook sees its rows. */
    running.creates_table |= action == SQLITE_CREATE_TABLE;
    if (running.is_strict && running.creates_table && action == SQLITE_SELECT)
        running.refusal =
            "CREATE TABLE AS is refused: create the table, then use INSERT ... SELECT";
    bool is_refused = running.refusal != NULL || is_of_connection || is_position || sets_sequence;
    return running.is_active && is_refused ? SQLITE_DENY : SQLITE_OK;
}

/* After the highest rowid, SQLite picks random ones. */
static void note_row(void *context, int operation, const char *database, const char *table,
                     sqlite3_int64 rowid)
{
    (void)context, (void)operation, (void)database, (void)table;
    running.has_last_rowid |= rowid == INT64_MAX;
}

static bool make_deterministic(sqlite3 *db)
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
    int code = sqlite3_drop_modules(db, modules);
    code |= sqlite3_create_function(db, "random", 0, SQLITE_UTF8, NULL, sql_random, NULL, NULL);
    code |=
        sqlite3_create_function(db, "randomblob", 1, SQLITE_UTF8, NULL, sql_randomblob, NULL, NULL);
    for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++) {
        for (int count = 0; count <= 2; count++)
            code |= sqlite3_create_function(db, refused[i], count, SQLITE_UTF8, NULL, sql_refuse,
                                            NULL, NULL);
    }
    for (size_t i = 0; i < sizeof(math_functions) / sizeof(math_functions[0]); i++)
        code |= sqlite3_create_function(db, math_functions[i].name, math_functions[i].count,
                                        SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS,
                                        &math_functions[i], sql_math, NULL, NULL);
    sqlite3_limit(db, SQLITE_LIMIT_LENGTH, 16 << 20);
    sqlite3_set_authorizer(db, authorize, NULL);
    sqlite3_update_hook(db, note_row, NULL);
    sqlite3_preupdate_hook(db, hash_row, NULL);
    sqlite3_progress_handler(db, STEPS_PER_CALL, count_steps, NULL);
    return code == SQLITE_OK;
}

static void configure_sqlite(void)
{
    static sqlite3_vfs vfs;
    sqlite3_mem_methods memory;
    setenv("TZ", "UTC", 1);          /* for the modifier 'localtime' */
    setenv("SQLITE_TMPDIR", ".", 1); /* the journal of one UPDATE can be as large as the table */
    sqlite3_config(SQLITE_CONFIG_GETMALLOC, &memory);
    memory.xMalloc = allocate;
    memory.xRealloc = reallocate;
    memory.xFree = release;
    memory.xSize = size_of;
    sqlite3_config(SQLITE_CONFIG_MALLOC, &memory);
    system_vfs = sqlite3_vfs_find(NULL);
    vfs = *system_vfs;
    vfs.zName = "replicated";
    vfs.szOsFile += (int)sizeof(struct watched_methods);
    vfs.xOpen = open_watched;
    vfs.xCurrentTimeInt64 = current_time;
    sqlite3_vfs_register(&vfs, 0);
    if (sqlite3_open(":memory:", &plain) != SQLITE_OK)
        abort();
}

#endif
