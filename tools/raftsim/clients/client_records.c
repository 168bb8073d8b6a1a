/* client_records.c - what simulated clients asked and were told, as operations of the history.
 *
 * An operation is one key's. What concerns several keys is recorded as several operations, each
 * of which must be right for its key: MSET as a put for each, FLUSHALL as a put of nothing for each
 * key that the load works on, SCAN (one call that sees all there is) as a look at each of those
 * keys, whether it is there. GETDEL is a cas to nothing from the value that it found. Only MULTI is
 * recorded as one: as a transaction of its commands. */
#include <stdlib.h>
#include <string.h>

#include "common/value.h"
#include "tools/raftsim/world/inside.h"

/* ---- the history ---- */

static const struct text *text_of(struct history *history, const char *text)
{
    return history_text(history, text, strlen(text));
}

static enum operation_kind kind_of(enum client_op op)
{
    switch (op) {
    case CLIENT_GET:
    case CLIENT_SCAN: /* once it is answered: see record_scan */
        return OPERATION_GET;
    case CLIENT_SET:
    case CLIENT_MSET:
        return OPERATION_PUT;
    case CLIENT_APPEND:
        return OPERATION_APPEND;
    case CLIENT_CAS:
        return OPERATION_CAS;
    case CLIENT_INCR:
        return OPERATION_INCR;
    case CLIENT_DEL:
    case CLIENT_GETDEL:   /* as long as nobody knows what it found */
    case CLIENT_FLUSHALL: /* as long as nobody knows whether it was done */
        return OPERATION_DEL;
    case CLIENT_MULTI:
    case CLIENT_DO:
    case CLIENT_COMMAND:
    case CLIENT_TRANSFER:
        break;
    }
    UNREACHABLE();
}

static void record_as(struct flight *flight, enum operation_kind kind, const char *key)
{
    struct cluster *cluster = flight->client->cluster;
    struct history *history = &cluster->history;
    const struct asked *request = flight->request;
    struct operation operation = {.client = flight->client->number,
                                  .transaction =
                                      request->op == CLIENT_MULTI ? cluster->history_clock : 0,
                                  .kind = kind,
                                  .status = OPERATION_UNKNOWN,
                                  .key = text_of(history, key),
                                  .delta = 1,
                                  .t0 = cluster->history_clock};
    if (kind == OPERATION_CAS)
        operation.expected = text_of(history, request->old);
    if (kind == OPERATION_PUT || kind == OPERATION_APPEND || kind == OPERATION_CAS)
        operation.value = text_of(history, request->value);
    size_t position = history_add(history, &operation);
    if (flight->operation_count++ == 0)
        flight->operation = position;
}

static void record_one(struct flight *flight, const char *key)
{
    record_as(flight, kind_of(flight->request->op), key);
}

/* The history's memory is the world's, whoever is running. */
void flight_record(struct flight *flight)
{
    struct cluster *cluster = flight->client->cluster;
    const struct asked *request = flight->request;
    if (cluster->skips_search || flight->client->unrecorded || request->op == CLIENT_COMMAND ||
        request->op == CLIENT_TRANSFER || request->life_ms != 0 || cluster->config.guest != NULL)
        return;
    struct process *before = process_enter(&cluster->world, NULL);
    char key[LOAD_KEY_SIZE];
    cluster->history_clock++;
    if (request->op == CLIENT_SCAN || request->op == CLIENT_FLUSHALL) {
        for (u64 number = 1; number <= request->keys; number++)
            record_one(flight, load_key(number, key));
    } else if (request->op == CLIENT_MULTI) {
        record_as(flight, OPERATION_APPEND, request->key);
        record_as(flight, OPERATION_GET, request->old);
        record_as(flight, OPERATION_APPEND, request->old);
    } else {
        record_one(flight, request->key);
    }
    if (request->op == CLIENT_MSET && strcmp(request->old, request->key) != 0)
        record_one(flight, request->old);
    (void)process_enter(&cluster->world, before);
}

/* Whether the answer of a SCAN names the key. */
static bool scan_has(const struct flight *flight, const char *key)
{
    char value[LOAD_KEY_SIZE + 32];
    int size = snprintf(value, sizeof(value), "$%zu\r\n%s\r\n", strlen(key), key);
    return memmem(flight->incoming_value, flight->incoming_size, value, (size_t)size) != NULL;
}

/* There: as a cas finds that expects nothing. */
static void record_scan(const struct flight *flight, struct operation *operation, u64 number)
{
    char key[LOAD_KEY_SIZE];
    operation->found = false;
    if (!scan_has(flight, load_key(number, key)))
        return;
    operation->kind = OPERATION_CAS;
    operation->ok = false;
    operation->value = operation->key;
}

/* The answer to the command of that number, 1 and up, of a transaction. */
static struct value answer_in(const struct flight *flight, u64 number)
{
    struct value value;
    size_t at = value_read(flight->incoming_value, flight->incoming_size, &value);
    for (u64 i = 0; i < number; i++)
        at += value_read(flight->incoming_value + at, flight->incoming_size - at, &value);
    return value;
}

static i64 number_of(const struct value *value)
{
    char text[32] = "";
    ASSERT(value->kind == VALUE_INTEGER && value->size < sizeof(text));
    memcpy(text, value->data, value->size);
    return strtoll(text, NULL, 10);
}

static void record_part(const struct flight *flight, struct operation *operation, u64 number)
{
    const struct value value = answer_in(flight, number);
    operation->number_known = operation->kind == OPERATION_APPEND;
    if (operation->number_known)
        operation->number = number_of(&value);
    operation->found = value.kind == VALUE_BYTES;
    if (operation->found)
        operation->out = history_text(&flight->client->cluster->history, value.data, value.size);
}

static void record_ok(struct flight *flight, struct operation *operation, u64 number)
{
    struct history *history = &flight->client->cluster->history;
    const struct client_answer *answer = &flight->incoming;
    bool positive = answer->kind == ANSWER_OK;
    switch (flight->request->op) {
    case CLIENT_GET:
        operation->found = positive;
        if (positive)
            operation->out = history_text(history, flight->incoming_value, flight->incoming_size);
        return;
    case CLIENT_GETDEL:
        operation->kind = positive ? OPERATION_CAS : OPERATION_GET;
        operation->ok = positive;
        if (positive)
            operation->expected =
                history_text(history, flight->incoming_value, flight->incoming_size);
        return;
    case CLIENT_SCAN:
        record_scan(flight, operation, number);
        return;
    case CLIENT_FLUSHALL: /* it says nothing of what it found */
        operation->kind = OPERATION_PUT;
        return;
    case CLIENT_SET:
    case CLIENT_MSET:
        return;
    case CLIENT_APPEND:
    case CLIENT_INCR:
        operation->number = strtoll(answer->text, NULL, 10);
        operation->number_known = true;
        return;
    case CLIENT_CAS:
        operation->ok = positive;
        return;
    case CLIENT_DEL:
        operation->found = strcmp(answer->text, "1") == 0;
        return;
    case CLIENT_MULTI:
        record_part(flight, operation, number);
        return;
    case CLIENT_DO:
    case CLIENT_COMMAND:
    case CLIENT_TRANSFER:
        break;
    }
    UNREACHABLE();
}

void flight_record_answer(struct flight *flight, enum client_answer_kind kind)
{
    struct cluster *cluster = flight->client->cluster;
    if (kind == ANSWER_UNKNOWN || kind == ANSWER_NONE || flight->operation_count == 0)
        return;
    struct process *before = process_enter(&cluster->world, NULL);
    u64 now = ++cluster->history_clock;
    for (u32 i = 0; i < flight->operation_count; i++) {
        struct operation *operation = history_at(&cluster->history, flight->operation + i);
        operation->t1 = now;
        operation->status =
            kind == ANSWER_ERROR || kind == ANSWER_MOVED ? OPERATION_FAIL : OPERATION_OK;
        if (operation->status == OPERATION_OK)
            record_ok(flight, operation, i + 1);
    }
    (void)process_enter(&cluster->world, before);
}

/* ---- answers ---- */

void client_answer_set_text(struct client_answer *answer, const void *data, size_t size)
{
    answer->size = (u32)(size < CLIENT_TEXT_SIZE ? size : CLIENT_TEXT_SIZE - 1);
    memcpy(answer->text, data, answer->size);
    answer->text[answer->size] = '\0';
}

static void keep_value(struct flight *flight, const u8 *data, size_t size)
{
    flight->incoming_size = (u32)size;
    flight->incoming_value = sim_resize(flight->incoming_value, size + 1);
    memcpy(flight->incoming_value, data, size);
    client_answer_set_text(&flight->incoming, data, size);
}

bool client_reply_is_indefinite(const u8 *data, size_t size)
{
    static const char *const prefixes[] = {"-TIMEOUT", "-ERR the command was executed"};
    for (size_t i = 0; i < ARRAY_LENGTH(prefixes); i++)
        if (size >= strlen(prefixes[i]) && memcmp(data, prefixes[i], strlen(prefixes[i])) == 0)
            return true;
    return false;
}

/* One value of the kinds that these commands have. */
void flight_take_answer(struct flight *flight, const u8 *data, size_t size)
{
    struct client_answer *answer = &flight->incoming;
    *answer = (struct client_answer){.kind = ANSWER_ERROR};
    struct value value;
    (void)value_read(data, size, &value);
    switch (value.kind) {
    case VALUE_WORD:
        answer->kind = ANSWER_OK;
        client_answer_set_text(answer, value.data, value.size);
        break;
    case VALUE_INTEGER:
        answer->kind =
            flight->request->op == CLIENT_CAS && value.data[0] == '0' ? ANSWER_NIL : ANSWER_OK;
        client_answer_set_text(answer, value.data, value.size);
        break;
    case VALUE_BYTES:
        answer->kind = ANSWER_OK;
        keep_value(flight, value.data, value.size);
        break;
    case VALUE_ARRAY: /* SCAN, MULTI, collections: all of it */
    case VALUE_OTHER:
        answer->kind = ANSWER_OK;
        keep_value(flight, data, size);
        break;
    case VALUE_NULL:
        answer->kind = ANSWER_NIL;
        break;
    case VALUE_ERROR:
        client_answer_set_text(answer, value.data, value.size);
        if (client_reply_is_indefinite(data, size))
            answer->kind = ANSWER_UNKNOWN;
        break;
    case VALUE_NONE:
        ASSERT(!"unexpected reply type");
    }
}

const char *load_key(u64 number, char *text)
{
    /* Keys of numbers and of texts: INCR on a text is an error, and tells little. */
    text[0] = number % 4 == 0 ? 'n' : 'k';
    text[1 + value_format_number((i64)number, (u8 *)text + 1)] = '\0';
    return text;
}
