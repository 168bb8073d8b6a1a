/* connection_send.c - writes replies to the socket without blocking: see connection.h. */
#include "server/clients/connection/connection.h"

#include <errno.h>

#include "common/sockets.h"
#include "common/tls.h"

/* Smaller replies are cheap to copy. Larger ones would occupy the server thread for too long. */
enum { DIRECT_SEND_MIN = 16 * 1024, DIRECT_SEND_MAX = 256 * 1024 };

static enum connection_sent send_tls_locked(struct connection *connection, u64 *sent_bytes)
{
    for (;;) {
        if (!tls_send(connection->tls, connection->fd)) {
            bool full = errno == EAGAIN;
            connection->port_sends = full;
            connection->broken = !full;
            connection_charge_locked(connection, 0);
            return full ? SENT_PARTLY : SENT_NOT_MORE;
        }
        if (connection->output.size == 0)
            break;
        size_t size;
        const u8 *bytes = output_peek(&connection->output, &size);
        if (!tls_write(connection->tls, bytes, size)) {
            connection->broken = true; /* there was a command, and so a handshake: it is over */
            return SENT_NOT_MORE;
        }
        output_drop(&connection->output, size);
        connection->sent += size;
        *sent_bytes += size;
    }
    connection->port_sends = false;
    connection_charge_locked(connection, 0);
    return SENT_ALL;
}

enum connection_sent connection_send_locked(struct connection *connection, u64 *sent_bytes)
{
    if (connection->tls != NULL)
        return send_tls_locked(connection, sent_bytes);
    while (connection->output.size > 0) {
        ssize_t sent = output_send(&connection->output, connection->fd);
        if (sent < 0 && errno == EAGAIN) {
            connection->port_sends = true;
            connection_charge_locked(connection, 0);
            return SENT_PARTLY;
        }
        if (sent < 0) {
            connection->broken = true;
            return SENT_NOT_MORE;
        }
        connection->sent += (u64)sent;
        *sent_bytes += (u64)sent;
    }
    connection->port_sends = false;
    connection_charge_locked(connection, 0);
    return SENT_ALL;
}

static bool may_send_directly_locked(struct connection *connection)
{
    const struct place *place = place_at(connection, connection->first);
    bool is_lone_read =
        connection->first + 1 == connection->end && place->flying > 0 && is_unlogged_read(place);
    bool port_must_send = connection->tls != NULL || connection->leaving ||
                          connection->tracked != NULL || connection->refusal != NULL;
    return is_lone_read && !port_must_send && connection->output.size == 0 && !connection->broken &&
           !connection->closed;
}

void connection_output_reply_locked(struct connection *connection, const u8 *reply, size_t size)
{
    ssize_t sent = 0;
    if (size >= DIRECT_SEND_MIN && size <= DIRECT_SEND_MAX && may_send_directly_locked(connection))
        sent = sockets_send(connection->fd, reply, size);
    if (sent > 0) { /* after an error, the flush tries again and reports it */
        connection->sent += (u64)sent;
        atomic_fetch_add_explicit(&connection->bounds->output_bytes, (u64)sent,
                                  memory_order_relaxed);
        reply += sent;
        size -= (size_t)sent;
    }
    output_append(&connection->output, reply, size);
}
