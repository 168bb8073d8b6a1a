/* key_listing.c - see key_listing.h. */
#include "server/clients/requests/key_listing.h"

#include "common/value.h"

static bool is_listing(const struct connection *connection)
{
    return suspension_follows(connection, STEP_KEYS_WHOLE) ||
           suspension_follows(connection, STEP_KEYS_CHUNK);
}

/* This server may lag, so it starts well below the limit, with an attempt at a single read. */
bool key_listing_is_needed(struct clients *clients, const struct connection *connection)
{
    const struct kv_view *store = clients->options.store;
    dispatch_take_members(clients);
    return is_listing(connection) ||
           (clients->configuration.feature < FEATURE_DUE_KEYS && store != NULL &&
            store->keys[connection->database] > KV_KEYS_MAX / 16);
}

/* Returns false unless the result is a list of keys, after a cursor if one is expected. */
static bool take_keys(struct suspension *suspension, i64 *cursor)
{
    const u8 *reply = suspension->result.data;
    size_t size = suspension->result.size;
    struct value value;
    size_t at = value_read(reply, size, &value);
    if (suspension->step == STEP_KEYS_CHUNK) {
        at += value_read(reply + at, size - at, &value);
        if (value.kind != VALUE_BYTES || !kv_number_parse(value.data, value.size, cursor))
            return false;
        at += value_read(reply + at, size - at, &value);
    }
    if (value.kind != VALUE_ARRAY)
        return false;
    suspension->key_count += value.count;
    buffer_append(&suspension->keys, reply + at, size - at);
    return true;
}

static void request_chunk(struct clients *clients, struct connection *connection, i64 cursor,
                          const struct kv_argument *pattern)
{
    u8 digits[VALUE_NUMBER_SIZE];
    const struct kv_argument arguments[] = {{digits, value_format_number(cursor, digits)},
                                            {(const u8 *)"match", 5},
                                            *pattern,
                                            {(const u8 *)"count", 5},
                                            {(const u8 *)"10000", 5}};
    suspension_submit(clients, connection, STEP_KEYS_CHUNK,
                      submission_of(clients, connection, connection->database, KV_SCAN, arguments,
                                    ARRAY_LENGTH(arguments)));
}

bool key_listing_advance(struct clients *clients, struct connection *connection,
                         const struct kv_argument *pattern, struct command_outcome *outcome)
{
    struct suspension *suspension = connection->suspension;
    if (!is_listing(connection)) {
        connection->active_ns = clients->now_ns;
        connection_end_suspension(connection); /* earlier steps have served their purpose */
        suspension_submit(
            clients, connection, STEP_KEYS_WHOLE,
            submission_of(clients, connection, connection->database, KV_KEYS, pattern, 1));
        return false;
    }
    i64 cursor = 0;
    u32 bytes_max = clients->options.limits.answer_bytes_max;
    if (!take_keys(suspension, &cursor)) {
        if (suspension->step == STEP_KEYS_WHOLE && !suspension->outcome.failed) {
            request_chunk(clients, connection, 0, pattern); /* the store has too many keys */
            return false;
        }
        buffer_append(&clients->reply, suspension->result.data, suspension->result.size);
        *outcome = suspension->outcome;
    } else if (suspension->keys.size > bytes_max) {
        value_error(&clients->reply,
                    "ERR the reply would exceed %u bytes (max-answer-bytes): use SCAN", bytes_max);
    } else if (cursor != 0) {
        request_chunk(clients, connection, cursor, pattern);
        return false;
    } else {
        value_array(&clients->reply, suspension->key_count);
        buffer_append(&clients->reply, suspension->keys.data, suspension->keys.size);
    }
    return true;
}
