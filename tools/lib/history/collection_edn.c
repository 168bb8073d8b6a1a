/* collection_edn.c - see collection_edn.h.
 *
 * Until the end, an operation's `expected` is the first half of its :value, if that is a pair. */
#include "tools/lib/history/collection_edn.h"

#include <ctype.h>
#include <inttypes.h>

static const struct function {
    const char *name;
    enum history_model model;
    enum operation_kind kind;
    bool is_drain;
} FUNCTIONS[] = {{":enqueue", HISTORY_OF_QUEUE, COLLECTION_ADD, false},
                 {":dequeue", HISTORY_OF_QUEUE, COLLECTION_READ, false},
                 {":drain", HISTORY_OF_QUEUE, COLLECTION_READ, true},
                 {":add", HISTORY_OF_SET, COLLECTION_ADD, false},
                 {":read", HISTORY_OF_SET, COLLECTION_READ, false}};

static const struct function *function_of(const struct edn_parser *parser,
                                          const struct edn_node *map)
{
    const struct edn_node *name = edn_get(parser, map, ":f");
    for (size_t i = 0; i < ARRAY_LENGTH(FUNCTIONS); i++)
        if (edn_is(parser, name, FUNCTIONS[i].name))
            return &FUNCTIONS[i];
    return nullptr;
}

enum history_model collection_edn_detect(FILE *file, bool json, size_t size_max)
{
    enum history_model model = HISTORY_OF_KEYS;
    struct edn_parser parser;
    struct buffer consumed;
    struct error ignored; /* the second reading reports it */
    const struct edn_node *map;
    edn_init(&parser, file, size_max);
    parser.json = json;
    buffer_init(&consumed);
    parser.consumed = &consumed;
    while (consumed.size < size_max && edn_read(&parser, &map, &ignored) == ERROR_NONE &&
           map != nullptr && map->kind == EDN_MAP) {
        const struct edn_node *process = edn_get(&parser, map, ":process");
        if (process != nullptr &&
            (process->size == 0 || !isdigit(parser.text.data[process->offset])))
            continue;
        const struct function *function = function_of(&parser, map);
        if (function == nullptr || function->model != HISTORY_OF_SET ||
            function->kind != COLLECTION_READ) {
            model = function == nullptr ? HISTORY_OF_KEYS : function->model;
            break;
        }
    }
    (void)ungetc(parser.next, file);
    while (consumed.size > 0)
        (void)ungetc(consumed.data[--consumed.size], file); /* glibc does not limit this */
    buffer_deinit(&consumed);
    edn_deinit(&parser);
    return model;
}

void collection_edn_init(struct collection_edn *reader, struct history *history,
                         const struct edn_parser *parser, struct error *error)
{
    *reader = (struct collection_edn){.history = history, .parser = parser, .error = error};
    buffer_init(&reader->text);
    buffer_init(&reader->ids);
}

void collection_edn_deinit(struct collection_edn *reader)
{
    buffer_deinit(&reader->text);
    buffer_deinit(&reader->ids);
}

static bool fail(struct collection_edn *reader, const char *text)
{
    error_set(reader->error, ERROR_FORMAT, "%s", text);
    return false;
}

/* ---- values ---- */

static bool is_nil(const struct collection_edn *reader, const struct edn_node *node)
{
    return node == nullptr || edn_is(reader->parser, node, "nil");
}

static bool is_pair(const struct edn_node *node)
{
    return node != nullptr && node->kind == EDN_SEQUENCE && node->count == 2;
}

static bool has_elements(const struct edn_node *node)
{
    return node != nullptr && (node->kind == EDN_SEQUENCE || node->kind == EDN_SET);
}

static bool means_empty(const struct collection_edn *reader, const struct edn_node *node)
{
    return edn_is(reader->parser, node, ":empty") || edn_is(reader->parser, node, ":exhausted");
}

static bool spell(struct collection_edn *reader, const struct edn_node *node, bool is_nested)
{
    struct buffer *to = &reader->text;
    const u8 *data = reader->parser->text.data + node->offset;
    if (node->kind == EDN_MAP || node->kind == EDN_SET)
        return fail(reader, "maps and sets are not supported as keys, messages or elements");
    if (node->kind == EDN_SEQUENCE) {
        const struct edn_node *element = edn_first(node);
        buffer_append_string(to, "[");
        for (u32 i = 0; i < node->count; i++, element = edn_next(element)) {
            buffer_append_string(to, i == 0 ? "" : " ");
            if (!spell(reader, element, true))
                return false;
        }
        buffer_append_string(to, "]");
        return true;
    }
    const char *quote = is_nested && node->kind == EDN_STRING ? "\"" : "";
    buffer_append_string(to, quote);
    buffer_append(to, data, node->size - edn_is_big_integer(reader->parser, node));
    buffer_append_string(to, quote);
    return true;
}

/* The text of the node, or of the pair [key node] if there is a key. NULL: the error is set. */
static const struct text *text_of(struct collection_edn *reader, const struct edn_node *key,
                                  const struct edn_node *node)
{
    buffer_clear(&reader->text);
    if (key != nullptr) {
        buffer_append_string(&reader->text, "[");
        if (!spell(reader, key, true))
            return nullptr;
        buffer_append_string(&reader->text, " ");
    }
    if (!spell(reader, node, key != nullptr))
        return nullptr;
    buffer_append_string(&reader->text, key != nullptr ? "]" : "");
    return history_text(reader->history, reader->text.data, reader->text.size);
}

/* ---- operations ---- */

bool collection_edn_invoke(struct collection_edn *reader, const struct edn_node *map, u64 client,
                           u64 time)
{
    const struct function *function = function_of(reader->parser, map);
    const struct edn_node *key = edn_get(reader->parser, map, ":key");
    const struct edn_node *value = edn_get(reader->parser, map, ":value");
    if (function == nullptr || function->model != reader->history->model)
        return fail(reader, reader->history->model == HISTORY_OF_SET
                                ? "in the history of a set, :f must be :add or :read"
                                : "in the history of a queue, :f must be :enqueue, :dequeue or "
                                  ":drain");
    if (function->kind == COLLECTION_ADD && is_nil(reader, value))
        return fail(reader, ":value is missing");
    struct operation operation = {.client = client,
                                  .kind = function->kind,
                                  .final = function->is_drain,
                                  .t0 = time,
                                  .line = reader->parser->value_line};
    operation.key =
        key == nullptr ? history_text(reader->history, "", 0) : text_of(reader, nullptr, key);
    if (operation.key == nullptr)
        return false;
    if (key == nullptr && is_pair(value) &&
        (operation.expected = text_of(reader, nullptr, edn_first(value))) == nullptr)
        return false;
    if (function->kind == COLLECTION_ADD &&
        (operation.value = text_of(reader, nullptr, value)) == nullptr)
        return false;
    history_add(reader->history, &operation);
    return true;
}

static bool complete_read(struct collection_edn *reader, struct operation *read,
                          const struct edn_node *key, const struct edn_node *value)
{
    if (value == nullptr || !(has_elements(value) || is_nil(reader, value)))
        return fail(reader, "a :read after :add must return the elements of a set; counters are "
                            "not supported");
    const struct edn_node *element = edn_first(value);
    buffer_clear(&reader->ids);
    for (u32 i = 0; i < value->count; i++, element = edn_next(element)) {
        const struct text *text = text_of(reader, key, element);
        if (text == nullptr)
            return false;
        store_u32(buffer_reserve(&reader->ids, sizeof(u32)), text->id);
        reader->ids.size += sizeof(u32);
    }
    read->out = history_text(reader->history, reader->ids.data, reader->ids.size);
    return true;
}

/* A drain that was interrupted may still list the messages that it has received. */
static bool complete_drain(struct collection_edn *reader, struct operation receive,
                           const struct edn_node *key, const struct edn_node *value)
{
    if (!has_elements(value))
        return receive.status != OPERATION_OK || is_nil(reader, value) ||
               means_empty(reader, value) ||
               fail(reader, "a :drain must return a vector of messages");
    receive.status = OPERATION_OK;
    receive.final = false;
    const struct edn_node *message = edn_first(value);
    for (u32 i = 0; i < value->count; i++, message = edn_next(message)) {
        receive.out = text_of(reader, key, message);
        if (receive.out == nullptr)
            return false;
        history_add(reader->history, &receive);
    }
    return true;
}

static bool complete_dequeue(struct collection_edn *reader, struct operation *receive,
                             const struct edn_node *key, const struct edn_node *value)
{
    receive->final = is_nil(reader, value) || means_empty(reader, value);
    return receive->final || (receive->out = text_of(reader, key, value)) != nullptr;
}

bool collection_edn_complete(struct collection_edn *reader, const struct edn_node *map,
                             size_t position, enum operation_status status, u64 time)
{
    struct operation *operation = history_at(reader->history, position);
    const struct function *function = function_of(reader->parser, map);
    const struct edn_node *value = edn_get(reader->parser, map, ":value"), *key = nullptr;
    if (function == nullptr || function->model != reader->history->model ||
        function->kind != operation->kind || function->is_drain != operation->final ||
        (status == OPERATION_OK && operation->kind == COLLECTION_ADD && value != nullptr &&
         text_of(reader, nullptr, value) != operation->value)) {
        error_set(reader->error, ERROR_FORMAT,
                  "this completion does not match its invocation in line %" PRIu32,
                  operation->line);
        return false;
    }
    operation->status = status;
    operation->t1 = time;
    if (operation->kind == COLLECTION_ADD)
        return true;
    if (operation->expected != nullptr && is_pair(value) &&
        text_of(reader, nullptr, edn_first(value)) == operation->expected) {
        reader->has_pairs |= status == OPERATION_OK;
        key = edn_first(value);
        value = edn_next(key);
    }
    if (function->is_drain)
        return complete_drain(reader, *operation, key, value);
    if (function->model == HISTORY_OF_SET)
        return status != OPERATION_OK || complete_read(reader, operation, key, value);
    if (status == OPERATION_FAIL && (means_empty(reader, value) ||
                                     means_empty(reader, edn_get(reader->parser, map, ":error")))) {
        operation->status = OPERATION_OK;
        value = nullptr;
    }
    return operation->status != OPERATION_OK || complete_dequeue(reader, operation, key, value);
}

void collection_edn_finish(struct collection_edn *reader)
{
    for (size_t i = 0; i < reader->history->count; i++) {
        struct operation *operation = history_at(reader->history, i);
        if (reader->has_pairs && operation->expected != nullptr)
            operation->key = operation->expected;
        operation->expected = nullptr;
    }
}
