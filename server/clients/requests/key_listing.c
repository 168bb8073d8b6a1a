/* key_listing.c - see key_listing.h. */
#include "server/clients/requests/key_listing.h"

#include "common/value.h"

/* This server may lag, so it starts well below the limit, with an attempt at a single read. */
bool key_listing_is_needed(const struct clients *clients, const struct connection *connection)
{
    const struct kv_view *store = clients->options.store;
    return connection->listing.stage != LISTING_NONE ||
           (store != NULL && store->keys[connection->database] > KV_KEYS_MAX / 16);
}

void key_listing_reset(struct key_listing *listing)
{
    buffer_deinit(&listing->reply);
    *listing = (struct key_listing){0};
}

/* Returns false unless the reply is a list of keys, after a cursor if one is expected. */
static bool take_keys(struct key_listing *listing, const u8 *reply, size_t size)
{
    struct value value;
    size_t at = value_read(reply, size, &value);
    if (listing->stage == LISTING_CHUNKS) {
        at += value_read(reply + at, size - at, &value);
        if (value.kind != VALUE_BYTES || !kv_number_parse(value.data, value.size, &listing->cursor))
            return false;
        at += value_read(reply + at, size - at, &value);
    }
    if (value.kind != VALUE_ARRAY)
        return false;
    listing->count += value.count;
    buffer_append(&listing->reply, reply + at, size - at);
    if (listing->cursor == 0)
        listing->stage = LISTING_DONE;
    return true;
}

static void take_reply(struct completion *completion)
{
    struct key_listing *listing = &completion->connection->listing;
    const u8 *reply = completion->value;
    size_t size = completion->size;
    bool is_whole = size > 0 && value_is_whole(reply, size);
    if (listing->stage == LISTING_NONE || (is_whole && take_keys(listing, reply, size)))
        return;
    if (listing->stage == LISTING_WHOLE && size > 4 && memcmp(reply, "-ERR", 4) == 0) {
        listing->stage = LISTING_CHUNKS;
        return;
    }
    listing->stage = LISTING_FAILED;
    buffer_clear(&listing->reply);
    if (is_whole && reply[0] == '-')
        buffer_append(&listing->reply, reply, size);
    else
        failure_value(&(struct failure){.why = COMMAND_STALLED}, &listing->reply);
}

static const struct continuation collect_keys = {.resume = take_reply};

static void request_chunk(struct clients *clients, struct connection *connection,
                          const struct kv_argument *pattern)
{
    u8 digits[VALUE_NUMBER_SIZE];
    const struct kv_argument arguments[] = {
        {digits, value_format_number(connection->listing.cursor, digits)},
        {(const u8 *)"match", 5},
        *pattern,
        {(const u8 *)"count", 5},
        {(const u8 *)"10000", 5}};
    submit_store_command(clients, connection, connection->database, KV_SCAN, arguments,
                         ARRAY_LENGTH(arguments), &collect_keys);
}

bool key_listing_advance(struct clients *clients, struct connection *connection,
                         const struct kv_argument *pattern)
{
    struct key_listing *listing = &connection->listing;
    u32 bytes_max = clients->options.limits.answer_bytes_max;
    if (listing->reply.size > bytes_max) {
        value_error(&clients->reply,
                    "ERR the reply would exceed %u bytes (max-answer-bytes): use SCAN", bytes_max);
        return true;
    }
    if (listing->stage == LISTING_NONE) {
        listing->stage = LISTING_WHOLE;
        submit_store_command(clients, connection, connection->database, KV_KEYS, pattern, 1,
                             &collect_keys);
        return false;
    }
    if (listing->stage == LISTING_CHUNKS) {
        request_chunk(clients, connection, pattern);
        return false;
    }
    if (listing->stage == LISTING_DONE)
        value_array(&clients->reply, listing->count);
    buffer_append(&clients->reply, listing->reply.data, listing->reply.size);
    return true;
}
