/* secure.c - see secure.h. */
#include "server/peers/secure.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "common/clock.h"

enum {
    PART_SIZE = 16 * 1024, /* read at a time */
    FIRST_BYTES = 3        /* tell TLS from a frame, whose third byte is 0 (HELLO_FRAME_MAX) */
};

/* ---- whose certificate it is ---- */

/* What stands between "server-" and ".CLUSTER-ID"; NULL: the name has not that form. */
static const char *number_in(const char *name, const char *cluster_id, size_t *size)
{
    static const char before[] = "server-";
    if (strncmp(name, before, sizeof(before) - 1) != 0)
        return NULL;
    const char *number = name + sizeof(before) - 1;
    *size = strspn(number, "0123456789");
    return number[*size] == '.' && strcmp(number + *size + 1, cluster_id) == 0 ? number : NULL;
}

/* The host of "host:port" or "[host]:port". */
static void host_of(const char *address, char host[ADDRESS_SIZE])
{
    bool v6 = address[0] == '[';
    const char *end = v6 ? strchr(address, ']') : strrchr(address, ':');
    const char *from = address + v6;
    (void)snprintf(host, ADDRESS_SIZE, "%.*s", end != NULL ? (int)(end - from) : 0, from);
}

/* Only addresses from this server's file and log count, never one that the caller has named. */
static bool is_for_host_of(struct peers *peers, server_id id, const struct tls_stream *tls)
{
    const struct member *written = configuration_member(&peers->file, id);
    if (written != NULL && tls_is_for_address(tls, written->peer_address))
        return true;
    struct peer *peer = peers_find(peers, id);
    if (peer == NULL)
        return false;
    char addresses[2][ADDRESS_SIZE];
    mutex_lock(&peer->lock);
    memcpy(addresses, peer->configured, sizeof(addresses));
    mutex_unlock(&peer->lock);
    return tls_is_for_address(tls, addresses[0]) || tls_is_for_address(tls, addresses[1]);
}

static enum error_code check_certificate(struct peers *peers, server_id id,
                                         const struct tls_stream *tls, struct error *error)
{
    const char *cluster_id = peers->options.identity.cluster_id;
    char name[TLS_NAME_SIZE];
    char names[TLS_NAMES_SIZE];
    bool has_form = false;
    if (!tls_is_for_servers(tls))
        return error_set(error, ERROR_MISMATCH,
                         "the certificate for %.60s is a client's: a server's needs serverAuth",
                         tls_names(tls, names));
    for (u32 i = 0; tls_name(tls, i, name); i++) {
        size_t size;
        const char *number = number_in(name, cluster_id, &size);
        if (number == NULL)
            continue;
        has_form = true;
        if (strtoul(number, NULL, 10) == id)
            return ERROR_NONE;
    }
    if (!has_form && is_for_host_of(peers, id, tls))
        return ERROR_NONE;
    return error_set(error, ERROR_MISMATCH, "the certificate is for %.80s, not for server %" PRIu32,
                     tls_names(tls, names), id);
}

enum error_code secure_judge(struct peers *peers, server_id id, const struct tls_stream *tls,
                             struct error *error)
{
    if (tls != NULL)
        return check_certificate(peers, id, tls, error);
    if (secure_allows(peers, tls))
        return ERROR_NONE;
    return error_set(
        error, ERROR_MISMATCH,
        "TLS is required (peer-tls require), but server %" PRIu32 " connected without it", id);
}

/* ---- bytes ---- */

ssize_t secure_receive(int socket, struct tls_stream *tls, void *to, size_t room, int flags,
                       struct error *error)
{
    if (tls == NULL)
        return recv(socket, to, room, flags);
    for (;;) {
        u8 part[PART_SIZE];
        size_t size;
        enum error_code code = tls_read(tls, to, room, &size, error);
        (void)!tls_send(tls, socket); /* hands are being shaken, or it is told what is wrong */
        if (code == ERROR_UNAVAILABLE)
            return 0;
        if (code != ERROR_NONE) {
            errno = EPROTO;
            return -1;
        }
        if (size > 0)
            return (ssize_t)size;
        ssize_t got = recv(socket, part, sizeof(part), flags);
        if (got <= 0)
            return got;
        tls_feed(tls, part, (size_t)got);
    }
}

/* ---- calling ---- */

static enum error_code shake_hands(struct peer *peer, int socket, u64 deadline_ns,
                                   struct error *error)
{
    bool shaken = false;
    enum error_code code = ERROR_NONE;
    while (code == ERROR_NONE && !shaken) {
        u8 part[PART_SIZE];
        code = tls_shake_hands(peer->tls, &shaken, error);
        (void)!tls_send(peer->tls, socket);
        if (code != ERROR_NONE || shaken)
            break;
        short events = (short)(POLLIN | (tls_unsent(peer->tls) > 0 ? POLLOUT : 0));
        enum socket_event event = socket_wait(socket, events, peer->wake, deadline_ns);
        if (event == SOCKET_EXPIRED)
            return error_set(error, ERROR_UNAVAILABLE, "no reply to the TLS handshake");
        if (event == SOCKET_WOKEN && peers_stopping(peer->peers))
            return error_set(error, ERROR_BUSY, "stopping");
        ssize_t got = recv(socket, part, sizeof(part), MSG_DONTWAIT);
        if (got > 0)
            tls_feed(peer->tls, part, (size_t)got);
        else if (got == 0 || (errno != EAGAIN && errno != EINTR))
            return error_set(
                error, ERROR_UNAVAILABLE,
                "connection closed during the TLS handshake (is peer-tls off on the peer?)");
    }
    return code == ERROR_NONE ? check_certificate(peer->peers, peer->id, peer->tls, error) : code;
}

enum error_code secure_call(struct peer *peer, int socket, u64 deadline_ns, struct error *error)
{
    struct peers *peers = peer->peers;
    enum tls_mode mode = atomic_load(&peers->tls_mode);
    bool plain = mode == TLS_OFF || (mode == TLS_OFFER && peer->tls_failed);
    peer->tls_failed = false;
    if (plain)
        return ERROR_NONE;
    char host[ADDRESS_SIZE];
    host_of(peer->called, host);
    peer->tls = tls_stream_create(peers->options.tls, TLS_CLIENT, host);
    enum error_code code = shake_hands(peer, socket, deadline_ns, error);
    if (code == ERROR_NONE)
        return code;
    tls_stream_destroy(peer->tls);
    peer->tls = NULL;
    if (code == ERROR_BUSY || mode != TLS_OFFER)
        return code;
    if (said_anew(&peer->unsafe, error->text))
        REPORT(peers->report, REPORT_WARN, "peers",
               "connecting to server %" PRIu32 " without TLS: %s", peer->id, error->text);
    peer->tls_failed = true;
    return ERROR_BUSY;
}

/* ---- being called ---- */

void secure_expect(struct peers *peers, struct pending *pending)
{
    static const int needed = FIRST_BYTES;
    pending->undecided = atomic_load(&peers->tls_mode) != TLS_OFF;
    /* So poll does not call before they are all there. */
    if (pending->undecided)
        (void)setsockopt(pending->socket, SOL_SOCKET, SO_RCVLOWAT, &needed, sizeof(needed));
}

bool secure_decide(struct peers *peers, struct pending *pending)
{
    static const int any = 1;
    u8 first[FIRST_BYTES];
    if (!pending->undecided)
        return true;
    ssize_t got = recv(pending->socket, first, sizeof(first), MSG_PEEK | MSG_DONTWAIT);
    if (got < 0 && (errno == EAGAIN || errno == EINTR))
        return false;
    pending->undecided = false;
    (void)setsockopt(pending->socket, SOL_SOCKET, SO_RCVLOWAT, &any, sizeof(any));
    if (got == FIRST_BYTES && first[0] == 0x16 && first[1] == 3 && first[2] != 0)
        pending->tls = tls_stream_create(peers->options.tls, TLS_SERVER_ASKING, NULL);
    return true;
}
