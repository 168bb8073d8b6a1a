/* connection_watch.c - what a client has watched, from the server's answer to WATCH until a
 * transaction takes it. */
#include "common/value.h"
#include "server/clients/connection_account.h"
#include "server/kv/kv_transaction.h"

enum { WATCHED_MAX = 1024 * 1024 /* bytes: each transaction carries them into the log */ };

void connection_watch_locked(struct connection *connection, const u8 **answer, size_t *size)
{
    static const char ok[] = "+OK\r\n";
    static const char too_much[] =
        "-ERR all watched keys together have more than 1MiB: see UNWATCH\r\n";
    struct value value;
    size_t whole = value_read(*answer, *size, &value);
    if (whole != *size || value.kind != VALUE_BYTES) {
        connection->watch_failed = true;
        return;
    }
    kv_watched_add(&connection->watched, value.data, value.size);
    bool fits = connection->watched.size <= WATCHED_MAX;
    if (!fits) {
        buffer_deinit(&connection->watched);
        connection->watch_failed = true;
    }
    *answer = (const u8 *)(fits ? ok : too_much);
    *size = fits ? sizeof(ok) - 1 : sizeof(too_much) - 1;
}

bool connection_take_watched(struct connection *connection, struct buffer *watched)
{
    mutex_lock(&connection->lock);
    bool known = !connection->watch_failed;
    *watched = connection->watched;
    buffer_init(&connection->watched);
    connection->watch_failed = false;
    mutex_unlock(&connection->lock);
    return known;
}
