/* network.c - each server connects to each peer, and uses that connection only for sending. */
#include "tools/primer/network.h"

#include <err.h>
#include <pb_decode.h>
#include <pb_encode.h>
#include <poll.h>
#include <unistd.h>

#include "tools/primer/sockets.h"
#include "tools/primer/system.h"

enum { FRAME_SIZE_MAX = 4 + Message_size }; /* a message, preceded by its length */

static struct peer {
    struct sockaddr_in address;
    struct mailbox queue; /* of messages to send */
} peers[SERVERS_MAX + 1];

static bool read_bytes(pb_istream_t *stream, pb_byte_t *bytes, size_t size)
{
    return fread(bytes, 1, size, stream->state) == size;
}

static bool read_message(FILE *connection, Message *message)
{
    pb_istream_t stream = {read_bytes, connection, FRAME_SIZE_MAX, NULL};
    return pb_decode_ex(&stream, Message_fields, message, PB_DECODE_DELIMITED);
}

/* A peer's reader thread. Raft trusts its peers; the check is for a wrong list of addresses. */
static void read_from_peer(FILE *connection, void *context)
{
    struct server *server = context;
    Message message;
    while (read_message(connection, &message)) {
        bool is_from_peer =
            message.from != NOBODY && message.from != server->id && message.from <= server->count;
        if (!is_from_peer || message.to != server->id || message.type > APPEND_REPLY) {
            warnx("ignoring a misdirected message; give all servers the same --peers");
            return;
        }
        server->flow->on_message(server, &message);
    }
}

static bool write_message(int fd, const Message *message)
{
    uint8_t frame[FRAME_SIZE_MAX];
    pb_ostream_t stream = pb_ostream_from_buffer(frame, sizeof frame);
    return pb_encode_ex(&stream, Message_fields, message, PB_ENCODE_DELIMITED) &&
           write_all(fd, frame, stream.bytes_written);
}

/* A peer never writes to this connection, so any event on it means that it has ended. */
static bool is_connected(int fd)
{
    return fd >= 0 && poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 0) == 0;
}

/* A peer's writer thread. It drops what it cannot send, so no backlog builds up for a dead peer. */
static void *write_to_peer(void *context)
{
    struct peer *peer = context;
    struct pile pile = {0};
    int fd = -1;
    for (;;) {
        mailbox_collect(&peer->queue, &pile, NO_DEADLINE);
        if (!is_connected(fd)) {
            if (fd >= 0)
                close(fd);
            fd = socket_connect(&peer->address);
        }
        for (; pile.first != NULL; pile_drop_first(&pile)) {
            if (fd >= 0 && !write_message(fd, &pile.first->message)) {
                close(fd);
                fd = -1;
            }
        }
    }
    return NULL;
}

void network_send(const Message *message)
{
    mailbox_put(&peers[message->to].queue, &(struct mail){.message = *message});
}

void network_start(struct server *server, const struct sockaddr_in addresses[])
{
    for (uint32_t id = 1; id <= server->count; id++) {
        peers[id].address = addresses[id];
        pthread_mutex_init(&peers[id].queue.lock, NULL);
        pthread_cond_init(&peers[id].queue.has_mail, NULL);
        if (id != server->id)
            start_thread(write_to_peer, &peers[id]);
    }
    socket_serve(&addresses[server->id], read_from_peer, server);
}
