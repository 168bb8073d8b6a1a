/* main.c - prints and verifies a data directory or a snapshot file, offline.
 *
 * Reads only, and takes no lock: it can look at a directory whose server is running (whose newest
 * batch may then look torn), or at a copy. Everything is verified; every damage is named with file,
 * offset and what is wrong, and reading goes on behind it as well as it can. The formats stand at
 * the heads of server/storage/metadata.c, segment.c and snapshot.c and in server/rules/entry.h. One
 * thread. */
#include <argp.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "common/memory.h"
#include "common/process.h"
#include "server/include/mailraft.h"
#include "server/storage/log_reader.h"
#include "server/storage/scan.h"
#include "tools/raftdump/say.h"

const char *argp_program_version = "mailraft " MAILRAFT_VERSION;

enum { KEY_ENTRIES = 'e', KEY_BATCHES = 'b', KEY_JSON = 'j' };

/* ---- entries ---- */

static void dump_run(struct dump *dump, const struct run *run, struct takers *takers)
{
    struct log_reader reader;
    struct buffer records;
    buffer_init(&records);
    log_reader_init(&reader, dump->vfs, dump->directory_id);
    for (u64 next = run->base + 1; next <= run->index.last;) {
        struct log_row row;
        struct error error;
        u64 end = 0;
        u32 count = 0;
        if (!log_index_find(&run->index, next, &row, &end))
            break;
        buffer_clear(&records);
        if (log_read_row(&reader, &row, next, end, MIB, &records, &count, &error) != ERROR_NONE)
            break; /* named as damage while the segment was verified */
        for (size_t at = 0; at < records.size;) {
            struct entry entry;
            at += record_peek(records.data + at, &entry);
            show_entry(&entry, takers, dump->json);
        }
        next += count;
    }
    log_reader_deinit(&reader);
    buffer_deinit(&records);
}

/* ---- segments ---- */

static void show_batch(const struct dump *dump, const struct scan *scan)
{
    const struct batch *batch = &scan->batch;
    u64 last = batch_last(batch).index;
    if (dump->json)
        json_print(
            JSON_FIELDS({"kind", json_text("batch")}, {"file", json_text(scan->path)},
                        {"offset", json_u64(scan->offset)}, {"sequence", json_u64(batch->sequence)},
                        {"first", json_u64(batch->first)}, {"last", json_u64(last)},
                        {"last_term", json_u64(batch->last_term)}, {"bytes", json_u64(batch->size)},
                        {"commit_hint", json_u64(batch->commit_hint)}));
    else
        printf("batch     %s: offset %" PRIu64 ": number %" PRIu64 ", entries %" PRIu64 "..%" PRIu64
               ", last term %" PRIu64 ", %u bytes, commit hint %" PRIu64 "\n",
               scan->path, scan->offset, batch->sequence, batch->first, last, batch->last_term,
               batch->size, batch->commit_hint);
}

static void begin_run(struct dump *dump, u64 base)
{
    if (dump->run_count == dump->run_capacity) {
        dump->run_capacity = dump->run_capacity * 2 + 4;
        dump->runs = memory_resize(dump->runs, dump->run_capacity * sizeof(dump->runs[0]));
    }
    struct run *run = &dump->runs[dump->run_count++];
    run->base = base;
    log_index_init(&run->index);
    log_index_reset(&run->index, base);
}

/* Forgets the runs that begin behind `last`: they were replaced. */
static void drop_runs(struct dump *dump, u64 last)
{
    while (dump->run_count > 0 && dump->runs[dump->run_count - 1].base > last)
        log_index_deinit(&dump->runs[--dump->run_count].index);
}

/* Follows what is live. Where entries are missing before a batch, it begins another run. */
static void follow_batch(struct dump *dump, const struct scan *scan)
{
    const struct batch *batch = &scan->batch;
    u64 before = batch->first - 1;
    bool beginning = batch->count == 0 && batch->records_crc == BATCH_BEGINNING;
    drop_runs(dump, before);
    u64 last = dump->run_count == 0 ? 0 : dump->runs[dump->run_count - 1].index.last;
    if (beginning || (batch->count == 0 && before > last)) {
        while (dump->run_count > 0)
            log_index_deinit(&dump->runs[--dump->run_count].index);
    } else if (dump->run_count > 0 && before > last) {
        damage(dump, scan->path, scan->offset,
               "the batch begins with entry %" PRIu64 ", but the log before it ends with %" PRIu64,
               batch->first, last);
        begin_run(dump, before);
    }
    if (dump->run_count == 0)
        begin_run(dump, before);
    struct log_index *index = &dump->runs[dump->run_count - 1].index;
    if (batch->count > 0)
        log_index_add(index, batch->first, batch->count, scan->info.id, scan->offset);
    else
        log_index_truncate(index, before);
}

static void take_batch(struct dump *dump, const struct scan *scan)
{
    const struct batch *batch = &scan->batch;
    struct entry first = {0};
    if (batch->count > 0)
        (void)record_peek(scan->data + BATCH_HEADER_SIZE, &first);
    rebuild_take(&dump->rebuild, batch, first.id, scan->info.id, scan->offset);
    dump->lost = false; /* its number has told */
    dump->batch_count++;
    dump->sequence = batch->sequence;
    dump->commit_hint = u64_max(dump->commit_hint, batch->commit_hint);
    dump->last = batch_last(batch);
    if (dump->batches)
        show_batch(dump, scan);
    follow_batch(dump, scan);
}

/* Bytes behind the last batch that belong to none, and behind which there is no batch. */
static void show_torn(struct dump *dump, const struct scan *scan)
{
    u64 size = scan->used_end - scan->offset;
    dump->torn_bytes += size;
    if (dump->json)
        json_print(JSON_FIELDS({"kind", json_text("torn")}, {"file", json_text(scan->path)},
                               {"offset", json_u64(scan->offset)}, {"bytes", json_u64(size)},
                               {"what", json_text(scan->why)}));
    else
        printf("torn      %s: offset %" PRIu64 ": %" PRIu64
               " bytes of an unfinished write (%s); raftd truncates them at its next start\n",
               scan->path, scan->offset, size, scan->why);
}

static void show_segment(const struct dump *dump, const struct scan *scan, u64 batches)
{
    if (dump->json)
        json_print(JSON_FIELDS({"kind", json_text("segment")}, {"file", json_text(scan->path)},
                               {"id", json_u64(scan->info.id)},
                               {"bytes", json_u64(scan->info.size)}, {"used", json_u64(scan->next)},
                               {"batches", json_u64(batches)}));
    else
        printf("segment   %s: %" PRIu64 " of %" PRIu64 " bytes used, %" PRIu64 " batches\n",
               scan->path, scan->next, scan->info.size, batches);
}

/* Whether batches follow in a segment behind this one: a look at its first header. */
static bool batches_follow(struct dump *dump, u64 id)
{
    bool follow = false;
    for (size_t i = 0; i < dump->id_count && !follow; i++) {
        if (dump->ids[i] <= id)
            continue;
        struct scan scan;
        struct error error;
        enum scan_found found = SCAN_END;
        if (scan_open(&scan, dump->vfs, dump->ids[i], 0, &error) == ERROR_NONE &&
            scan_next(&scan, &found, &error) == ERROR_NONE)
            follow = found == SCAN_BATCH;
        scan_close(&scan);
    }
    return follow;
}

static enum error_code dump_batches(struct dump *dump, struct scan *scan, struct error *error)
{
    u64 batches = 0;
    for (;;) {
        enum scan_found found;
        enum error_code code = scan_next(scan, &found, error);
        if (code != ERROR_NONE)
            return code;
        switch (found) {
        case SCAN_BATCH:
            batches++;
            take_batch(dump, scan);
            continue;
        case SCAN_END:
            break;
        case SCAN_TORN:
            if (batches_follow(dump, scan->info.id))
                damage(dump, scan->path, scan->offset, "%s, and batches follow in another segment",
                       scan->why);
            else
                show_torn(dump, scan);
            break;
        case SCAN_DAMAGED:
            damage(dump, scan->path, scan->offset, "%s", scan->why);
            if (scan->header_valid && !scan->sequence_gap)
                dump->sequence = scan->batch.sequence;
            if (!scan->sequence_gap && (scan->header_valid || scan->trailer_valid))
                rebuild_lose(&dump->rebuild, &scan->batch);
            else if (!scan->sequence_gap)
                dump->lost = true;
            if (scan_skip(scan))
                continue;
            break;
        }
        show_segment(dump, scan, batches);
        return ERROR_NONE;
    }
}

static enum error_code dump_segment(struct dump *dump, u64 id, struct error *error)
{
    struct scan scan;
    u64 sequence = dump->sequence == 0 ? 0 : dump->sequence + 1;
    enum error_code code = scan_open(&scan, dump->vfs, id, sequence, error);
    if (code == ERROR_CORRUPT || code == ERROR_MISMATCH) {
        damage(dump, scan.path, scan.offset, "%s", scan.why);
        dump->lost = true;
        dump->sequence = 0; /* whatever comes next is the next that can be read */
        code = ERROR_NONE;
    } else if (code == ERROR_MISSING && dump->batch_count == 0) {
        code = ERROR_NONE; /* a running server has let it go since the directory was listed */
    } else if (code == ERROR_NONE) {
        dump->disk_bytes += scan.info.size;
        bool foreign = dump->directory_id != 0 && scan.info.directory_id != dump->directory_id;
        dump->foreign |= foreign;
        if (foreign)
            damage(dump, scan.path, 32, "the segment belongs to directory %016" PRIx64,
                   scan.info.directory_id);
        code = dump_batches(dump, &scan, error);
    }
    scan_close(&scan);
    return code;
}

static void collect_id(void *context, const char *name)
{
    struct dump *dump = context;
    u64 id;
    if (!segment_name_parse(name, &id))
        return;
    if (dump->id_count == dump->id_capacity) {
        dump->id_capacity = dump->id_capacity * 2 + 16;
        dump->ids = memory_resize(dump->ids, dump->id_capacity * sizeof(dump->ids[0]));
    }
    dump->ids[dump->id_count++] = id;
}

static int compare_ids(const void *left, const void *right)
{
    const u64 *a = left, *b = right;
    return (*a > *b) - (*a < *b);
}

static enum error_code dump_log(struct dump *dump, struct error *error)
{
    enum error_code code = vfs_list(dump->vfs, "log", collect_id, dump, error);
    if (code == ERROR_MISSING) {
        damage(dump, "log", 0, "the directory is missing");
        return ERROR_NONE;
    }
    if (code == ERROR_NONE && dump->id_count == 0)
        damage(dump, "log", 0, "there is no segment");
    if (dump->id_count > 1)
        qsort(dump->ids, dump->id_count, sizeof(dump->ids[0]), compare_ids);
    for (size_t i = 0; i < dump->id_count && code == ERROR_NONE; i++) {
        u64 expected = i == 0 ? dump->ids[0] : dump->ids[i - 1] + 1;
        if (dump->ids[i] != expected) {
            char path[SEGMENT_PATH_SIZE];
            segment_path(expected, path);
            damage(dump, path, 0, "missing: %" PRIu64 " segments from this one on",
                   dump->ids[i] - expected);
            dump->lost = true;
            dump->sequence = 0;
        }
        code = dump_segment(dump, dump->ids[i], error);
    }
    return code;
}

/* As raftd does it at its start: whatever is damaged in the log, later entries may have replaced.
 */
static enum error_code judge_log(struct dump *dump, struct error *error)
{
    u64 before = dump->damages;
    rebuild_init(&dump->rebuild, &dump->certain);
    enum error_code code = dump_log(dump, error);
    if (dump->lost)
        rebuild_lose_unknown(&dump->rebuild);
    u64 found = dump->rebuild.sequence;
    if (found != 0 && rebuild_check_end(&dump->rebuild, &dump->end_mark))
        damage(dump, "log", 0,
               "the end is missing: it ends with batch %" PRIu64 ", but batch %" PRIu64
               " was synced",
               found, dump->end_mark.sequence);
    dump->log_damages = dump->damages - before;
    return code;
}

/* ---- all of it ---- */

static bool is_replaced(const struct dump *dump)
{
    return dump->log_damages > 0 && dump->rebuild.damaged_first == 0 &&
           dump->rebuild.sequence != 0 && dump->acked_through.index == 0 && !dump->foreign;
}

static bool is_damaged(const struct dump *dump)
{
    return dump->damages > (is_replaced(dump) ? dump->log_damages : 0);
}

/* "first entry 1, last entry 7 of term 2", or that there is none. */
static void print_range(const struct dump *dump, u64 first)
{
    if (first == 0)
        printf("no entries");
    else if (first > dump->last.index)
        printf("empty after entry %" PRIu64 " of term %" PRIu64, dump->last.index, dump->last.term);
    else
        printf("first entry %" PRIu64 ", last entry %" PRIu64 " of term %" PRIu64, first,
               dump->last.index, dump->last.term);
}

static void show_summary(const struct dump *dump)
{
    const char *verdict = is_damaged(dump) ? "damaged" : dump->torn_bytes > 0 ? "torn" : "whole";
    u64 first = dump->run_count == 0 ? 0 : dump->runs[0].base + 1;
    if (dump->json)
        json_print(JSON_FIELDS(
            {"kind", json_text("summary")}, {"snapshots", json_u64(dump->snapshot_count)},
            {"snapshot_index", json_u64(dump->snapshot.index)},
            {"segments", json_u64(dump->id_count)}, {"disk_bytes", json_u64(dump->disk_bytes)},
            {"batches", json_u64(dump->batch_count)}, {"first_index", json_u64(first)},
            {"last_index", json_u64(dump->last.index)}, {"last_term", json_u64(dump->last.term)},
            {"commit_hint", json_u64(dump->commit_hint)},
            {"torn_bytes", json_u64(dump->torn_bytes)}, {"damages", json_u64(dump->damages)},
            {"verdict", json_text(verdict)}));
    if (dump->json)
        return;
    printf("log       %zu segments, %" PRIu64 " bytes, %" PRIu64 " batches, ", dump->id_count,
           dump->disk_bytes, dump->batch_count);
    print_range(dump, first);
    printf(", commit hint %" PRIu64 "\nverdict   %s%s\n", dump->commit_hint,
           is_damaged(dump)       ? "corrupt"
           : dump->torn_bytes > 0 ? "torn tail"
                                  : "intact",
           is_damaged(dump)       ? ": see the lines that begin with DAMAGE"
           : dump->damages > 0    ? ": the corrupt entries were superseded by later ones"
           : dump->torn_bytes > 0 ? ", which is normal after a crash"
                                  : "");
}

/* Snapshots are looked at behind the log: a server that is running removes segments only when a
 * snapshot stands for them, so the newest reaches what the log began with. */
static enum error_code dump_contents(struct dump *dump, struct error *error)
{
    enum error_code code = dump_metadata(dump, error);
    if (code == ERROR_MISSING)
        error_set(error, code, "%s is not a data directory: it has no metadata", dump->path);
    if (code == ERROR_NONE)
        code = judge_log(dump, error);
    if (code == ERROR_NONE)
        code = dump_snapshots(dump, error);
    if (code != ERROR_NONE)
        return code;
    if (dump->run_count > 0 && dump->runs[0].base > dump->snapshot.index)
        damage(dump, "log", 0,
               "it begins with entry %" PRIu64
               ", but no intact snapshot covers the earlier entries",
               dump->runs[0].base + 1);
    struct takers takers = {0};
    for (size_t i = 0; i < dump->run_count && dump->entries; i++)
        dump_run(dump, &dump->runs[i], &takers);
    show_summary(dump);
    return ERROR_NONE;
}

static enum error_code dump_directory(struct dump *dump, struct error *error)
{
    enum error_code code = vfs_posix_create_read_only(dump->path, &dump->vfs, error);
    if (code != ERROR_NONE)
        return code;
    log_index_init(&dump->certain);
    code = dump_contents(dump, error);
    while (dump->run_count > 0)
        log_index_deinit(&dump->runs[--dump->run_count].index);
    log_index_deinit(&dump->certain);
    memory_free(dump->runs);
    memory_free(dump->ids);
    vfs_posix_destroy(dump->vfs);
    return code;
}

/* A snapshot by itself, such as a backup. */
static enum error_code dump_file(struct dump *dump, struct error *error)
{
    const char *slash = strrchr(dump->path, '/');
    char *directory = memory_copy_string(slash == NULL ? "." : dump->path);
    if (slash != NULL)
        directory[slash == dump->path ? 1 : slash - dump->path] = '\0';
    struct vfs *vfs;
    enum error_code code = vfs_posix_create_read_only(directory, &vfs, error);
    if (code == ERROR_NONE) {
        code = dump_snapshot(dump, vfs, slash == NULL ? dump->path : slash + 1, NULL, error);
        vfs_posix_destroy(vfs);
    }
    memory_free(directory);
    return code;
}

static enum error_code dump_path(struct dump *dump, struct error *error)
{
    struct stat status;
    if (stat(dump->path, &status) == 0 && S_ISREG(status.st_mode))
        return dump_file(dump, error);
    return dump_directory(dump, error);
}

/* ---- several ---- */

/* What was asked for. */
struct command {
    struct dump how;    /* without a path */
    const char **paths; /* borrowed */
    size_t count;
};

/* Shows one. `*standing`: what it is compared by. Errors: ERROR_CORRUPT, without a text, when
 * something is damaged, which was shown; else as dump_path. */
static enum error_code show_path(const struct command *command, size_t which,
                                 struct standing *standing, struct error *error)
{
    struct dump dump = command->how;
    struct stat status;
    dump.path = command->paths[which];
    if (command->count > 1 && stat(dump.path, &status) == 0 && S_ISREG(status.st_mode))
        return error_set(error, ERROR_USAGE, "%s is a file: only directories can be compared",
                         dump.path);
    if (command->count > 1 && !dump.json)
        printf("%sdirectory %s\n", which > 0 ? "\n" : "", dump.path);
    enum error_code code = dump_path(&dump, error);
    if (code != ERROR_NONE)
        return code;
    *standing = standing_of(&dump, is_damaged(&dump));
    return is_damaged(&dump) ? ERROR_CORRUPT : ERROR_NONE;
}

/* The code to end with. */
static enum error_code show_all(const struct command *command)
{
    struct standing *standings = memory_alloc_zero(command->count, sizeof(standings[0]));
    struct error error = {.code = ERROR_NONE};
    bool damaged = false;
    for (size_t i = 0; i < command->count && error.code == ERROR_NONE; i++)
        damaged |= show_path(command, i, &standings[i], &error) == ERROR_CORRUPT;
    if (error.code == ERROR_NONE && command->count > 1)
        (void)show_newest(standings, command->count, command->how.json, &error);
    if (error.code != ERROR_NONE)
        error_print("raftdump", &error);
    memory_free(standings);
    return error.code != ERROR_NONE ? error.code : damaged ? ERROR_CORRUPT : ERROR_NONE;
}

/* ---- the command line ---- */

static const struct argp_option option_table[] = {
    {"entries", KEY_ENTRIES, NULL, 0, "print every live entry", 0},
    {"batches", KEY_BATCHES, NULL, 0, "print every batch, including superseded ones", 0},
    {"json", KEY_JSON, NULL, 0, "print one JSON object per line", 0},
    {0}};

static const char documentation[] =
    "Verify and print a data directory or snapshot file without changing it.\v"
    "Given several directories, the last line names the most up-to-date. \"log\" is the same as "
    "--entries.\n\n"
    "Each corruption is reported with its file and offset, on a line that starts with DAMAGE (with "
    "--json, an object of kind \"damage\"). A torn final write after a crash is not corruption.\n\n"
    "Examples:\n"
    "  $ raftdump data/1 data/2\n"
    "  $ raftdump log data/1\n"
    "  $ raftdump backup.snap\n\n"
    "Exit status: 0 intact, apart from a torn write or corrupt entries that were superseded; 64 "
    "usage error; 65 corrupt data; 66 no such data directory or file; 74 read error.";

static error_t option_parse(int key, char *argument, struct argp_state *state)
{
    struct command *command = state->input;
    struct dump *dump = &command->how;
    switch (key) {
    case KEY_ENTRIES:
        dump->entries = true;
        return 0;
    case KEY_BATCHES:
        dump->batches = true;
        return 0;
    case KEY_JSON:
        dump->json = true;
        return 0;
    case ARGP_KEY_ARG:
        command->paths[command->count++] = argument;
        return 0;
    case ARGP_KEY_END:
        if (command->count == 0)
            argp_error(state, "missing directory or file");
        if (command->count > 1 && strcmp(command->paths[0], "log") == 0) {
            dump->entries = true;
            command->paths++;
            command->count--;
        }
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

int main(int argument_count, char **arguments)
{
    static const struct argp parser = {.options = option_table,
                                       .parser = option_parse,
                                       .args_doc = "DIR...\nlog DIR...\nFILE",
                                       .doc = documentation};
    struct command command = {
        .paths = memory_alloc_zero((size_t)argument_count, sizeof(command.paths[0]))};
    const char **paths = command.paths; /* "log" is taken from its front */
    process_begin("raftdump");
    argp_err_exit_status = error_exit_code(ERROR_USAGE);
    argp_parse(&parser, argument_count, arguments, 0, NULL, &command);
    enum error_code code = show_all(&command);
    memory_free(paths);
    return error_exit_code(code);
}
