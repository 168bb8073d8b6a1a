/* history_edn.c - see history_edn.h. */
#include "tools/lib/history/history_edn.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "tools/lib/history/collection_edn.h"
#include "tools/lib/history/event_times.h"

enum { PEEK_MAX = 256, DIGITS_MAX = 18 };

static const char NO_KEYED_TRANSACTIONS[] =
    "transactions on independent keys are not supported; check the history of each key by itself";

enum keys { KEYS_UNDECIDED, KEYS_ONE_REGISTER, KEYS_INDEPENDENT };

/* What is known of a text in its role as a process or as a key. */
struct note {
    size_t first; /* the position of the process's open invocation in the history */
    u32 count;    /* its operations; several for a transaction */
    u32 line;     /* of the open invocation; 0: there is none */
    u32 event;    /* the number of the process's latest map that has a :time; 0: there is none */
    bool key_used;
};

/* Every helper returns false after it has set the error. */
struct reader {
    struct history *history;
    const struct history_edn_options *options;
    struct edn_parser parser;
    struct error *error;
    struct buffer notes;   /* a struct note for each text ID */
    struct buffer scratch; /* the text being built */
    struct event_times times;
    struct collection_edn collection;
    enum keys keys;
    bool seen_key_field[2]; /* whether a single operation without, and with, :key was read */
    bool is_sequential;     /* the history has transactions without :process */
    u64 time;               /* maps read so far */
    u64 next_index;         /* the lowest :index that may follow */
};

/* One operation on one key, as the file states it. */
struct part {
    enum operation_kind kind;
    const struct edn_node *key;   /* NULL: the only register */
    const struct edn_node *value; /* NULL: nil */
    bool in_transaction;
    bool empty_is_absent;
};

static bool fail(struct reader *reader, const char *text)
{
    error_set(reader->error, ERROR_FORMAT, "%s", text);
    return false;
}

/* Borrowed until the next call. */
static struct note *note_of(struct reader *reader, const struct text *text)
{
    static const struct note blank;
    while (reader->notes.size / sizeof(blank) <= text->id)
        buffer_append(&reader->notes, &blank, sizeof(blank));
    return (struct note *)(void *)reader->notes.data + text->id;
}

static bool is_tuple(const struct edn_node *node, u32 count)
{
    return node != NULL && node->kind == EDN_SEQUENCE && node->count == count;
}

/* Whether the node begins like [[:r k v] ...]. Some Jepsen tests call that :read or :write. */
static bool is_steps(const struct edn_parser *parser, const struct edn_node *node)
{
    static const char *const functions[] = {":r", ":w", ":read", ":write", ":append"};
    if (node == NULL || node->kind != EDN_SEQUENCE || node->count == 0 ||
        !is_tuple(edn_first(node), 3))
        return false;
    for (size_t i = 0; i < ARRAY_LENGTH(functions); i++)
        if (edn_is(parser, edn_first(edn_first(node)), functions[i]))
            return true;
    return false;
}

static bool parse_natural(const struct edn_parser *parser, const struct edn_node *node, u64 *number)
{
    const u8 *digits = parser->text.data + node->offset;
    *number = 0;
    for (u32 i = 0; i < node->size; i++) {
        if (!isdigit(digits[i]) || i == DIGITS_MAX)
            return false;
        *number = *number * 10 + (u64)(digits[i] - '0');
    }
    return node->size > 0;
}

/* ---- values ---- */

/* Elements are followed by a space, so that appending to a list concatenates text. */
static bool spell(struct reader *reader, const struct edn_node *node, bool is_element)
{
    struct buffer *to = &reader->scratch;
    const u8 *data = reader->parser.text.data + node->offset;
    if (node->kind == EDN_MAP || node->kind == EDN_SET)
        return fail(reader, "maps and sets are not supported as keys or values");
    if (node->kind == EDN_SEQUENCE) {
        const struct edn_node *element = edn_first(node);
        buffer_append_string(to, is_element ? "[" : "");
        for (u32 i = 0; i < node->count; i++, element = edn_next(element))
            if (!spell(reader, element, true))
                return false;
        buffer_append_string(to, is_element ? "]" : "");
    } else {
        const char *quote = is_element && node->kind == EDN_STRING ? "\"" : "";
        buffer_append_string(to, quote);
        buffer_append(to, data, node->size - edn_is_big_integer(&reader->parser, node));
        buffer_append_string(to, quote);
    }
    buffer_append_string(to, is_element ? " " : "");
    return true;
}

static bool read_text(struct reader *reader, const struct edn_node *node, bool is_element,
                      const struct text **text)
{
    buffer_clear(&reader->scratch);
    if (!spell(reader, node, is_element))
        return false;
    *text = history_text(reader->history, reader->scratch.data, reader->scratch.size);
    return true;
}

/* Sets NULL for a value that means an absent key. */
static bool read_value(struct reader *reader, const struct part *part, const struct edn_node *node,
                       const struct text **text)
{
    *text = NULL;
    if (node == NULL || edn_is(&reader->parser, node, "nil") ||
        (part->in_transaction && is_tuple(node, 0)) ||
        (part->empty_is_absent && node->kind == EDN_STRING && node->size == 0))
        return true;
    return read_text(reader, node, false, text);
}

static bool read_key(struct reader *reader, const struct part *part, const struct text **key)
{
    if (part->key != NULL)
        return read_text(reader, part->key, false, key);
    *key = history_text(reader->history, "register", strlen("register"));
    return true;
}

/* ---- the parts of a map ---- */

static bool read_kind(struct reader *reader, const struct edn_node *name, enum operation_kind *kind)
{
    static const struct {
        const char *name;
        enum operation_kind kind;
    } functions[] = {{":read", OPERATION_GET},      {":get", OPERATION_GET},
                     {":r", OPERATION_GET},         {":write", OPERATION_PUT},
                     {":put", OPERATION_PUT},       {":set", OPERATION_PUT},
                     {":w", OPERATION_PUT},         {":cas", OPERATION_CAS},
                     {":append", OPERATION_APPEND}, {":delete", OPERATION_DEL}};
    if (name == NULL)
        return fail(reader, ":f is missing");
    for (size_t i = 0; i < ARRAY_LENGTH(functions); i++) {
        *kind = functions[i].kind;
        if (edn_is(&reader->parser, name, functions[i].name))
            return true;
    }
    error_set(reader->error, ERROR_FORMAT,
              "unsupported function \"%.*s\"; expected :read, :get, :write, :put, :set, :cas, "
              ":append, :delete, :txn, :acquire or :release; a queue or a set needs a history of "
              "its own",
              (int)u64_min(name->size, 40), (const char *)reader->parser.text.data + name->offset);
    return false;
}

static bool read_single(struct reader *reader, const struct edn_node *map, struct part *part)
{
    const struct edn_parser *parser = &reader->parser;
    *part =
        (struct part){.key = edn_get(parser, map, ":key"), .value = edn_get(parser, map, ":value")};
    part->empty_is_absent = part->key != NULL;
    if (!read_kind(reader, edn_get(parser, map, ":f"), &part->kind))
        return false;
    if (part->value == NULL && part->kind != OPERATION_GET && part->kind != OPERATION_DEL)
        return fail(reader, ":value is missing");
    reader->seen_key_field[part->key != NULL] = true;
    if (reader->seen_key_field[part->key == NULL])
        return fail(reader, "only some operations have a :key");
    if (part->key != NULL)
        return true;
    bool has_key = part->value != NULL && is_tuple(part->value, 2) &&
                   (part->kind != OPERATION_CAS || is_tuple(edn_next(edn_first(part->value)), 2));
    if (reader->keys == KEYS_UNDECIDED)
        reader->keys = has_key ? KEYS_INDEPENDENT : KEYS_ONE_REGISTER;
    if (!reader->options->one_register && has_key != (reader->keys == KEYS_INDEPENDENT))
        return fail(reader, "only some operations have a :value of the form [key value]; if the "
                            "pairs are values of one register, use --format edn-register");
    if (has_key && !reader->options->one_register) {
        part->key = edn_first(part->value);
        part->value = edn_next(part->key);
    }
    return true;
}

static bool read_step(struct reader *reader, const struct edn_node *step, struct part *part)
{
    if (!is_tuple(step, 3))
        return fail(reader, "a step of a transaction must be [function key value]");
    *part = (struct part){.key = edn_next(edn_first(step)), .in_transaction = true};
    part->value = edn_next(part->key);
    if (!read_kind(reader, edn_first(step), &part->kind))
        return false;
    return part->kind != OPERATION_CAS || fail(reader, ":cas is not supported in a transaction");
}

/* ---- invocations and completions ---- */

static bool read_request(struct reader *reader, const struct part *part,
                         struct operation *operation)
{
    operation->kind = part->kind == OPERATION_DEL ? OPERATION_PUT : part->kind;
    if (!read_key(reader, part, &operation->key))
        return false;
    if (part->kind == OPERATION_PUT)
        return read_value(reader, part, part->value, &operation->value);
    if (part->kind == OPERATION_APPEND) {
        if (!part->in_transaction && (part->value->kind != EDN_STRING || part->value->size == 0))
            return fail(reader, ":append needs a non-empty string, except in a :txn");
        return read_text(reader, part->value, part->in_transaction, &operation->value);
    }
    if (part->kind != OPERATION_CAS)
        return true;
    if (!is_tuple(part->value, 2))
        return fail(reader, "the value of :cas must be [expected new]");
    return read_value(reader, part, edn_first(part->value), &operation->expected) &&
           read_value(reader, part, edn_next(edn_first(part->value)), &operation->value);
}

static void add_initial_value(struct reader *reader, const struct text *key)
{
    const char *initial = reader->options->initial;
    if (initial == NULL || reader->history->model != HISTORY_OF_KEYS ||
        note_of(reader, key)->key_used)
        return;
    note_of(reader, key)->key_used = true;
    struct operation put = {.kind = OPERATION_PUT,
                            .status = OPERATION_OK,
                            .key = key,
                            .value = history_text(reader->history, initial, strlen(initial))};
    history_add(reader->history, &put);
}

static bool invoke(struct reader *reader, const struct part *part, u64 client)
{
    struct operation operation = {.client = client,
                                  .transaction = part->in_transaction ? reader->time : 0,
                                  .status = OPERATION_UNKNOWN,
                                  .t0 = reader->time,
                                  .line = reader->parser.value_line};
    if (!read_request(reader, part, &operation))
        return false;
    history_add(reader->history, &operation);
    return true;
}

static bool succeed(struct reader *reader, const struct part *part, size_t position)
{
    struct operation completed = {0};
    struct operation *operation = history_at(reader->history, position);
    if (!read_request(reader, part, &completed))
        return false;
    if (completed.kind != operation->kind || completed.key != operation->key ||
        completed.value != operation->value || completed.expected != operation->expected) {
        error_set(reader->error, ERROR_FORMAT,
                  "this completion does not match its invocation in line %" PRIu32,
                  operation->line);
        return false;
    }
    if (part->kind == OPERATION_GET && part->value == NULL)
        return fail(reader, ":value is missing");
    if (part->kind == OPERATION_GET && !read_value(reader, part, part->value, &operation->out))
        return false;
    operation->status = OPERATION_OK;
    operation->t1 = reader->time;
    operation->found = operation->out != NULL;
    operation->ok = part->kind == OPERATION_CAS;
    return true;
}

/* As read_parts, for :acquire and :release. A :value that is not [key anything] is ignored. */
static bool read_lock(struct reader *reader, const struct edn_node *map, u64 client,
                      const struct note *open)
{
    const struct edn_parser *parser = &reader->parser;
    const struct text *held = history_text(reader->history, "held", strlen("held"));
    bool acquires = edn_is(parser, edn_get(parser, map, ":f"), ":acquire");
    struct operation lock = {.client = client,
                             .kind = OPERATION_CAS,
                             .key = history_text(reader->history, "lock", strlen("lock")),
                             .expected = acquires ? NULL : held,
                             .value = acquires ? held : NULL,
                             .t0 = reader->time,
                             .line = parser->value_line};
    if (open != NULL) {
        struct operation *invoked =
            open->count == 1 ? history_at(reader->history, open->first) : NULL;
        if (invoked == NULL || invoked->kind != lock.kind || invoked->value != lock.value)
            return fail(reader, "this completion does not match its invocation");
        invoked->status = OPERATION_OK;
        invoked->t1 = reader->time;
        invoked->ok = true;
        return true;
    }
    const struct edn_node *key = edn_get(parser, map, ":key");
    const struct edn_node *value = edn_get(parser, map, ":value");
    if (key == NULL && is_tuple(value, 2) && !reader->options->one_register)
        key = edn_first(value);
    if (key != NULL && !read_text(reader, key, false, &lock.key))
        return false;
    history_add(reader->history, &lock);
    return true;
}

/* Adds the operations of an invocation or, given the `open` one, records their success. */
static bool read_parts(struct reader *reader, const struct edn_node *map, u64 client,
                       const struct note *open)
{
    const struct edn_parser *parser = &reader->parser;
    const struct edn_node *steps = edn_get(parser, map, ":value");
    const struct edn_node *function = edn_get(parser, map, ":f");
    if (edn_is(parser, function, ":acquire") || edn_is(parser, function, ":release"))
        return read_lock(reader, map, client, open);
    bool is_transaction = edn_is(parser, function, ":txn") || is_steps(parser, steps);
    if (is_transaction && edn_get(parser, map, ":key") != NULL)
        return fail(reader, NO_KEYED_TRANSACTIONS);
    if (is_tuple(steps, 2) && is_steps(parser, edn_next(edn_first(steps))))
        return fail(reader, NO_KEYED_TRANSACTIONS);
    if (is_transaction && (steps == NULL || steps->kind != EDN_SEQUENCE))
        return fail(reader, "the value of :txn must be a vector of steps");
    u32 count = is_transaction ? steps->count : 1;
    if (open != NULL && open->count != count)
        return fail(reader, "this completion and its invocation differ in their number of steps");
    const struct edn_node *step = NULL;
    for (u32 i = 0; i < count; i++) {
        struct part part;
        if (is_transaction)
            step = i == 0 ? edn_first(steps) : edn_next(step);
        if (!(is_transaction ? read_step(reader, step, &part) : read_single(reader, map, &part)) ||
            !(open == NULL ? invoke(reader, &part, client)
                           : succeed(reader, &part, open->first + i)))
            return false;
    }
    return true;
}

static bool read_invocation(struct reader *reader, const struct edn_node *map,
                            const struct text *process, u64 client)
{
    size_t first = reader->history->count;
    if (note_of(reader, process)->line != 0 && reader->is_sequential)
        return fail(reader, ":process is missing, and transactions overlap");
    if (note_of(reader, process)->line != 0) {
        error_set(reader->error, ERROR_FORMAT,
                  "process %" PRIu64 " has not completed its invocation in line %" PRIu32, client,
                  note_of(reader, process)->line);
        return false;
    }
    if (reader->history->model == HISTORY_OF_KEYS
            ? !read_parts(reader, map, client, NULL)
            : !collection_edn_invoke(&reader->collection, map, client, reader->time))
        return false;
    struct note *note = note_of(reader, process);
    size_t end = reader->history->count;
    note->first = first;
    note->count = (u32)(end - first);
    note->line = reader->parser.value_line;
    for (size_t i = first; i < end; i++)
        add_initial_value(reader, history_at(reader->history, i)->key);
    return true;
}

/* The order of the file is the order in time, so a sorted or merged file would be misjudged. */
static bool read_index(struct reader *reader, const struct edn_node *node)
{
    u64 index;
    if (node == NULL || !parse_natural(&reader->parser, node, &index))
        return true;
    if (index < reader->next_index)
        return fail(reader, ":index does not rise; the file must be one history, sorted by :index");
    reader->next_index = index + 1;
    return true;
}

static bool read_time(struct reader *reader, const struct edn_node *node,
                      const struct text *process)
{
    struct note *note = note_of(reader, process);
    if (!event_times_add(&reader->times, &reader->parser, node))
        return true;
    if (note->event != 0 && event_times_fell_since(&reader->times, note->event))
        return fail(reader, ":time falls within one process; the file must be one test, in which "
                            "each client has its own :process");
    note->event = (u32)reader->time;
    return true;
}

static bool read_map(struct reader *reader, const struct edn_node *map)
{
    const struct edn_parser *parser = &reader->parser;
    u64 client = 0;
    if (map->kind != EDN_MAP)
        return fail(reader, "expected a map such as {:process 0, :type :invoke, :f :read}");
    const struct edn_node *process = edn_get(parser, map, ":process");
    const struct edn_node *type = edn_get(parser, map, ":type");
    if (process != NULL &&
        (edn_is(parser, process, ":nemesis") ||
         (process->kind == EDN_ATOM && parser->text.data[process->offset] == ':')))
        return true;
    if (reader->time == 0)
        reader->is_sequential = process == NULL && is_steps(parser, edn_get(parser, map, ":value"));
    if (reader->is_sequential != (process == NULL))
        return fail(reader, process == NULL ? ":process is missing"
                                            : "only some operations have a :process");
    if (process != NULL && !parse_natural(parser, process, &client))
        return fail(reader, ":process must be a number, or a keyword such as :nemesis");
    const struct text *name = process == NULL ? history_text(reader->history, "0", 1) : NULL;
    if (!read_index(reader, edn_get(parser, map, ":index")) ||
        (process != NULL && !read_text(reader, process, false, &name)))
        return false;
    reader->time++;
    if (!read_time(reader, edn_get(parser, map, ":time"), name))
        return false;
    if (edn_is(parser, type, ":invoke"))
        return read_invocation(reader, map, name, client);
    bool failed = edn_is(parser, type, ":fail"), succeeded = edn_is(parser, type, ":ok");
    if (!failed && !succeeded && !edn_is(parser, type, ":info"))
        return fail(reader, ":type must be :invoke, :ok, :fail or :info");
    struct note open = *note_of(reader, name);
    if (open.line == 0)
        return fail(reader, "this process has no invocation to complete");
    note_of(reader, name)->line = 0;
    if (reader->history->model != HISTORY_OF_KEYS) {
        enum operation_status status = failed ? OPERATION_FAIL : OPERATION_UNKNOWN;
        return collection_edn_complete(&reader->collection, map, open.first,
                                       succeeded ? OPERATION_OK : status, reader->time);
    }
    for (u32 i = 0; failed && i < open.count; i++)
        history_at(reader->history, open.first + i)->status = OPERATION_FAIL;
    return !succeeded || read_parts(reader, map, client, &open);
}

/* ---- the file ---- */

enum history_syntax history_edn_detect(FILE *file)
{
    int seen[PEEK_MAX];
    size_t count = 0;
    int character;
    bool in_array = false;
    do {
        character = seen[count++] = getc(file);
        in_array |= character == '[';
    } while (count < PEEK_MAX && character > 0 && strchr(" \t\r\n([{", character));
    int after = getc(file); /* "# text" is a comment in neither format */
    (void)ungetc(after, file);
    while (count > 0)
        (void)ungetc(seen[--count], file); /* glibc does not limit this */
    if (character == ':' || character == ';' || (character == '#' && isalpha(after)))
        return HISTORY_EDN;
    return in_array && character == '"' ? HISTORY_JSON_ARRAY : HISTORY_OTHER;
}

/* The memory that one map may take. */
static size_t size_limit(const struct reader *reader, const struct history_reader *limits)
{
    enum { COPIES = 6 }; /* the parsed map, the text being built and the stored one, twice */
    if (limits == NULL || limits->memory_max == 0)
        return HISTORY_LINE_MAX;
    size_t used =
        history_memory(reader->history) + reader->notes.capacity + reader->times.values.capacity;
    size_t left = limits->memory_max - u64_min(used, limits->memory_max);
    return u64_min(u64_max(left / COPIES, 64 * KIB), HISTORY_LINE_MAX);
}

static enum error_code read_maps(struct reader *reader, const struct history_reader *limits)
{
    for (;;) {
        const struct edn_node *map;
        reader->parser.size_max = size_limit(reader, limits);
        enum error_code code = edn_read(&reader->parser, &map, reader->error);
        if (code != ERROR_NONE || map == NULL)
            return code;
        if (!read_map(reader, map))
            return reader->error->code;
        if (limits != NULL && !limits->go_on(limits->context, reader->history))
            return error_set(reader->error, ERROR_BUSY, "reading was interrupted");
    }
}

enum error_code history_edn_read(struct history *history, FILE *file, const char *name,
                                 const struct history_edn_options *options,
                                 const struct history_reader *limits, u32 *fall_line,
                                 struct error *error)
{
    struct reader reader = {.history = history, .options = options, .error = error};
    buffer_init(&reader.notes);
    event_times_init(&reader.times);
    buffer_init(&reader.scratch);
    buffer_reserve(&reader.scratch, 1);
    history->model = collection_edn_detect(file, options->json, size_limit(&reader, limits));
    collection_edn_init(&reader.collection, history, &reader.parser, error);
    edn_init(&reader.parser, file, 0);
    reader.parser.json = options->json;
    enum error_code code = read_maps(&reader, limits);
    if (history->model != HISTORY_OF_KEYS)
        collection_edn_finish(&reader.collection);
    if (ferror(file))
        code = error_set_errno(error, ERROR_IO, errno, "%s", name);
    else if (code != ERROR_NONE)
        error_add(error, "%s:%" PRIu32, name, reader.parser.value_line);
    else if (reader.time == 0)
        code = error_set(error, ERROR_FORMAT, "%s: the history has no client operations", name);
    else
        code = event_times_apply(&reader.times, history, name, error);
    *fall_line = reader.times.fall_line;
    collection_edn_deinit(&reader.collection);
    event_times_deinit(&reader.times);
    edn_deinit(&reader.parser);
    buffer_deinit(&reader.scratch);
    buffer_deinit(&reader.notes);
    return code;
}
