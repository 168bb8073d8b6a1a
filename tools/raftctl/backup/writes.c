/* writes.c - raftctl writes: lists the logged writes of an archive or a data directory, with date,
 * command and keys. It prints no values. */
#include <inttypes.h>
#include <stdio.h>
#include <strings.h>

#include "common/memory.h"
#include "tools/lib/explain/entries.h"
#include "tools/lib/explain/json.h"
#include "tools/raftctl/backup/admission.h"
#include "tools/raftctl/backup/log_source.h"
#include "tools/raftctl/backup/logged_write.h"
#include "tools/raftctl/log.h"
#include "tools/raftctl/subcommand.h"

static struct {
    bool json;
    const char *from; /* an archive or a data directory */
    struct log_range range;
    struct log_point point; /* the centre of the listing */
    u64 window_ns;          /* on each side of it */
    const char *commands[WORDS_MAX];
    u32 command_count;        /* 0: any command */
    struct key_patterns keys; /* none: any key */
} options;

enum { OPTION_AROUND = 256, OPTION_WINDOW, OPTION_COMMAND, OPTION_MATCH };
enum { KEYS_SHOWN = 8, KEY_BYTES_SHOWN = 100 }; /* in text; JSON has all */

#define WINDOW_NS (60 * NS_PER_S)

static const struct argp_option option_table[] = {
    {"around", OPTION_AROUND, "TIME", 0, "list only writes near TIME, such as " DATE_EXAMPLE, 0},
    {"window", OPTION_WINDOW, "DURATION", 0, "how far before and after TIME (default: 1m)", 0},
    {"command", OPTION_COMMAND, "NAME,...", 0, "list only these commands", 0},
    {"key", OPTION_MATCH, "PATTERN", 0,
     "list only writes to keys that match this glob pattern, flushes, and scripts that declare no "
     "keys or have a matching argument; may be repeated",
     0},
    /* Not an OPTION_ALIAS: argp garbles a long description that follows two long names. */
    {"match", OPTION_MATCH, "PATTERN", 0, "the same as --key", 0},
    {"json", 'j', NULL, 0, "print one JSON object per line", 0},
    {0}};

static void add_commands(char *names, struct argp_state *state)
{
    argument_add_words(options.commands, &options.command_count, names, state);
    for (u32 i = 0; i < options.command_count; i++) {
        const struct kv_argument name = {(const u8 *)options.commands[i],
                                         (u32)strlen(options.commands[i])};
        const struct kv_command_info *info = kv_command_find_nested(&name);
        if (info == NULL || !info->writes)
            argp_error(state, "--command %s: expected a logged write, such as del or flushall",
                       options.commands[i]);
    }
}

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    switch (key) {
    case 'j':
        options.json = true;
        return 0;
    case OPTION_COMMAND:
        add_commands(value, state);
        return 0;
    case OPTION_MATCH:
        key_patterns_add(&options.keys, value, state);
        return 0;
    case OPTION_AROUND:
        options.point.text = value;
        if (!date_parse(value, &options.point.date_ms))
            argp_error(state, "--around %s: expected a time with a zone, such as " DATE_EXAMPLE,
                       value);
        return 0;
    case OPTION_WINDOW:
        if (!quantity_parse_duration(value, &options.window_ns) || options.window_ns == 0)
            argp_error(state, "--window %s: expected a duration, such as 10m", value);
        return 0;
    case ARGP_KEY_ARG:
        if (state->arg_num == 0)
            options.from = value;
        else if (state->arg_num > 1 || !log_parse_range(value, &options.range))
            argp_error(state, "%s: expected one FROM..TO, indexes of entries", value);
        return 0;
    case ARGP_KEY_END:
        if (options.from == NULL)
            argp_error(state, "DIR is missing: an archive, or a stopped server's data directory");
        if (options.window_ns != 0 && options.point.text == NULL)
            argp_error(state, "--window needs --around");
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

struct listing {
    const struct log_source *source;
    u64 seen;    /* the last entry visited */
    u64 undated; /* commands that --around could not place */
    u64 listed;
    u64 omitted_scripts;
    struct admission admission;
};

/* Of the entry that contains a write. */
struct position {
    u64 index;
    u64 date_ms;
    bool committed;
    struct listing *listing;
};

static void print_text(const struct position *position, const struct logged_write *write)
{
    const struct kv_do *call = &write->call;
    char date[DATE_TEXT_SIZE];
    u32 keys = 0;
    printf("%" PRIu64 " %s db %u %s%s", position->index, date_format(position->date_ms, date),
           write->database, write->in_transaction ? "multi " : "", call->info->name);
    for (u32 i = 0; i < call->count; i++) {
        const struct kv_argument *key = &call->arguments[i];
        char text[KEY_BYTES_SHOWN * TEXT_ESCAPE_FACTOR + 1];
        if (logged_write_is_key(write, i) && ++keys <= KEYS_SHOWN)
            printf(" \"%s\"%s", escaped(key->data, key->size, text, sizeof(text)),
                   key->size > KEY_BYTES_SHOWN ? "..." : "");
    }
    if (keys > KEYS_SHOWN)
        printf(" and %u more", keys - KEYS_SHOWN);
    printf("%s\n", position->committed ? "" : " (possibly uncommitted)");
}

/* A key that is not UTF-8 is given in its escaped form. */
static json_t *json_key(const struct kv_argument *key)
{
    json_t *value = json_stringn((const char *)key->data, key->size);
    if (value != NULL)
        return value;
    size_t size = (size_t)key->size * TEXT_ESCAPE_FACTOR + 1;
    char *text = memory_alloc(size);
    value = json_text(escaped(key->data, key->size, text, size));
    memory_free(text);
    return value;
}

static void print_json(const struct position *position, const struct logged_write *write)
{
    const struct kv_do *call = &write->call;
    char date[DATE_TEXT_SIZE];
    json_t *keys = json_array();
    for (u32 i = 0; i < call->count; i++) {
        if (logged_write_is_key(write, i))
            (void)json_array_append_new(keys, json_key(&call->arguments[i]));
    }
    json_t *when =
        position->date_ms != 0 ? json_text(date_format(position->date_ms, date)) : json_null();
    json_print(JSON_FIELDS({"index", json_u64(position->index)}, {"date", when},
                           {"db", json_u64(write->database)},
                           {"command", json_text(call->info->name)}, {"keys", keys},
                           {"multi", json_boolean(write->in_transaction)},
                           {"committed", json_boolean(position->committed)}));
}

static bool may_write_selected_key(const struct logged_write *write)
{
    bool is_script = logged_write_is_script(write);
    bool declares_keys = false;
    for (u32 i = 0; i < write->call.count; i++) {
        bool is_key = logged_write_is_key(write, i);
        bool is_script_argument = is_script && i >= 2; /* after the script and the key count */
        if ((is_key || is_script_argument) &&
            key_patterns_match(&options.keys, &write->call.arguments[i]))
            return true;
        declares_keys |= is_key;
    }
    return logged_write_is_flush(write) || (is_script && !declares_keys);
}

static bool is_selected(const struct logged_write *write)
{
    bool has_command = options.command_count == 0;
    for (u32 i = 0; i < options.command_count; i++)
        has_command |= strcasecmp(options.commands[i], write->call.info->name) == 0;
    return has_command && (options.keys.count == 0 || may_write_selected_key(write));
}

static void list_write(void *context, const struct logged_write *write)
{
    const struct position *position = context;
    if (!is_selected(write)) {
        position->listing->omitted_scripts += logged_write_is_script(write);
        return;
    }
    position->listing->listed++;
    if (options.json)
        print_json(position, write);
    else
        print_text(position, write);
}

static u64 window_ms(void)
{
    return (options.window_ns != 0 ? options.window_ns : WINDOW_NS) / NS_PER_MS;
}

static bool is_near(struct listing *listing, u64 date_ms)
{
    if (options.point.text == NULL)
        return true;
    listing->undated += date_ms == 0;
    return date_ms != 0 && date_ms + window_ms() >= options.point.date_ms &&
           date_ms <= options.point.date_ms + window_ms();
}

/* The newest base before this entry, or nullptr. */
static const struct archive_base *base_before(const struct archive *archive, u64 index)
{
    for (size_t i = archive->base_count; i-- > 0;) {
        if (archive->bases[i].last.index < index)
            return &archive->bases[i];
    }
    return nullptr;
}

static bool was_executed(struct listing *listing, const struct entry *entry)
{
    u64 index = entry->id.index;
    if (!admission_expects(&listing->admission, index)) {
        const struct archive_base *base = base_before(&listing->source->archive, index);
        if (base != nullptr && base->last.index + 1 == index)
            admission_load(&listing->admission, listing->source->vfs, base->path);
    }
    return admission_take(&listing->admission, entry);
}

static void list_entry(void *context, const struct entry *entry)
{
    struct listing *listing = context;
    const struct log_range *range = &options.range;
    u64 index = entry->id.index;
    if (listing->seen != 0 && index > listing->seen + 1)
        (void)fprintf(stderr, "raftctl: gap: entries %" PRIu64 "..%" PRIu64 " are missing\n",
                      listing->seen + 1, index - 1);
    listing->seen = index;
    if (!was_executed(listing, entry) || entry->type != ENTRY_COMMAND || index < range->first ||
        (range->last != 0 && index > range->last))
        return;
    struct position position = {
        .index = index,
        .date_ms = log_dates_find(&listing->source->dates, entry->id.term, entry->time_ns),
        .committed = index <= listing->source->committed,
        .listing = listing};
    if (is_near(listing, position.date_ms))
        logged_writes_visit(entry, list_write, &position);
}

static enum error_code writes_run(struct raftctl *raftctl, struct error *error)
{
    (void)raftctl;
    struct log_source source;
    struct listing listing = {.source = &source};
    const struct entry_visitor visitor = {list_entry, &listing};
    enum error_code code = log_source_open(&source, options.from, error);
    struct log_range range = options.range;
    u64 centre_ms = options.point.date_ms;
    if (code == ERROR_NONE && options.point.text != NULL)
        log_source_narrow(&source, centre_ms - u64_min(centre_ms, window_ms()),
                          centre_ms + window_ms(), &range);
    if (code == ERROR_NONE)
        code = log_source_read_dates(&source, range, error);
    const struct archive_base *base = base_before(&source.archive, range.first);
    if (base != nullptr)
        range.first = base->last.index + 1;
    if (code == ERROR_NONE)
        code = log_source_scan(&source, range, &visitor, error);
    if (listing.undated > 0)
        (void)fprintf(stderr,
                      "raftctl: %" PRIu64 " commands have no date; omit --around to list them\n",
                      listing.undated);
    if (listing.omitted_scripts > 0 && options.keys.count > 0)
        (void)fprintf(stderr,
                      "raftctl: %" PRIu64
                      " scripts are not listed, but may have written such keys without declaring "
                      "them; list them with --command eval,evalsha and no --key\n",
                      listing.omitted_scripts);
    else if (code == ERROR_NONE && listing.listed == 0 && options.point.text != NULL)
        (void)fprintf(stderr,
                      "raftctl: no matching write within %g s of %s; correct the time, or give a "
                      "larger --window\n",
                      (double)window_ms() / 1000, options.point.text);
    if (code == ERROR_NONE && source.corrupt)
        code = error_set(error, ERROR_CORRUPT, "%s has corrupt files, so writes may be missing",
                         options.from);
    admission_deinit(&listing.admission);
    log_source_close(&source);
    return code;
}

const struct subcommand writes_command = {
    .name = "writes",
    .summary = "list the writes in an archive or a data directory",
    .run = writes_run,
    .is_offline = always_offline,
    .argp = {.options = option_table,
             .parser = parse_option,
             .args_doc = "DIR [FROM..TO]",
             .doc = "List logged writes with their index, time, database, command and keys.\v"
                    "DIR is an archive from \"raftctl backup --follow\", or a stopped server's "
                    "data directory. "
                    "It is only read, and no server is contacted. Commands that failed are listed "
                    "too, but not the copies that a failover left in the log. A script "
                    "is listed with its declared keys, but can write others too.\n\n"
                    "Examples:\n"
                    "  $ raftctl writes archive --command del,unlink --key 'user:*'\n"
                    "  $ raftctl writes archive --around " DATE_EXAMPLE "\n\n"
                    "Exit status: 0 success; 65 corrupt data; 66 no such directory; 75 a server is "
                    "running on "
                    "DIR; 64 usage error; 78 DIR mixes clusters, or has a custom state machine."}};
