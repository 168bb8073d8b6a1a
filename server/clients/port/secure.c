/* secure.c - TLS for clients, on the port that takes plain commands, too.
 *
 * No command begins with the byte that a TLS client begins with, so the first byte that comes tells
 * them apart. One port for both keeps the addresses that servers tell clients (-MOVED, CLUSTER
 * SLOTS) true for all, and lets clients change over one by one.
 *
 * The port's thread alone encrypts: the server's thread hands connections with TLS over to it
 * (replies_flush).
 *
 * Thread: the port's. */
#include "common/tls.h"
#include "server/clients/port/port.h"

enum { TLS_FIRST_BYTE = 0x16 };

static void log_refusal(struct clients *clients, const struct connection *connection,
                        const char *why)
{
    char address[SOCKET_NAME_SIZE];
    connection_address(connection, true, address, sizeof(address));
    REPORT_LIMITED(clients->report, &clients->lines.unsafe, REPORT_WARN, "clients",
                   "client %llu at %s was refused: %s", (unsigned long long)connection->id, address,
                   why);
}

static enum got refuse_plain(struct clients *clients, struct connection *connection)
{
    static const char text[] = TLS_ONLY ": redis-cli --tls\r\n";
    connection_reply(connection, (const u8 *)text, sizeof(text) - 1);
    log_refusal(clients, connection, "plaintext connection, but client-tls is require");
    return GOT_END;
}

enum got secure_take(struct clients *clients, struct connection *connection, u8 *to, size_t room,
                     size_t *size)
{
    if (connection->input.guard == GUARD_UNDECIDED && to[0] != TLS_FIRST_BYTE) {
        connection->input.guard = GUARD_NONE;
        return atomic_load(&clients->port->tls_mode) == TLS_REQUIRE
                   ? refuse_plain(clients, connection)
                   : GOT_BYTES;
    }
    if (connection->input.guard == GUARD_UNDECIDED) {
        connection->input.guard = GUARD_TLS;
        replies_set_tls(&connection->replies, tls_stream_create(clients->options.tls,
                                                                clients->options.tls_clients_show
                                                                    ? TLS_SERVER_ASKING_CLIENT
                                                                    : TLS_SERVER,
                                                                NULL));
    }
    struct error error;
    tls_feed(connection->replies.tls, to, *size);
    enum error_code code = tls_read(connection->replies.tls, to, room, size, &error);
    if (code == ERROR_MISMATCH)
        log_refusal(clients, connection, error.text);
    if (code != ERROR_NONE)
        return GOT_END;
    return *size > 0 ? GOT_BYTES : GOT_NOTHING;
}
