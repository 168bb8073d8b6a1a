/* link.c - the connection to one server: dialling, TLS, the greeting, frames and heartbeats. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "common/address.h"
#include "common/memory.h"
#include "common/text.h"
#include "common/tls.h"
#include "tools/lib/gateway/inside.h"

constexpr size_t READ_SIZE = 256 * KIB;
/* More than the frames that all attachments can cause before the server has read one. */
constexpr size_t UNSENT_BYTES_MAX = 16 * MIB;
constexpr size_t LINE_SIZE = 256;
constexpr u64 REDIAL_NS_MIN = 25 * NS_PER_MS;
constexpr u32 REDIAL_DOUBLINGS_MAX = 3;
constexpr u64 REDIAL_NS_LASTING = NS_PER_S;
/* A silent connection is replaced after this many times the silence that moves clients, because TCP
 * retransmits ever more slowly. One with clients gets longer, since some of them cannot move. */
constexpr u32 REPLACE_FACTOR = 6;
constexpr u32 REPLACE_FACTOR_IN_USE = 20;
constexpr u64 ROUND_TRIP_NS_MAX = NS_PER_S;

/* ---- beginning and end ---- */

struct gate_link *gate_link_create(const struct gateway_server *server)
{
    struct gate_link *link = memory_alloc(sizeof(*link));
    *link = (struct gate_link){.tag = GATE_TAG_LINK, .fd = -1, .server = *server};
    gate_list_init(&link->clients);
    gate_list_init(&link->senders);
    return link;
}

static void disconnect(struct gate_link *link)
{
    ASSERT(link->client_count == 0);
    sockets_close(link->fd);
    tls_stream_destroy(link->tls);
    buffer_deinit(&link->in);
    buffer_deinit(&link->out);
    memory_free(link->slots);
    link->state = GATE_DOWN;
    link->fd = -1;
    link->tls = nullptr;
    link->slots = nullptr;
    link->slot_count = link->slot_capacity = link->first_free = 0;
    link->status = (struct gateway_status){};
    link->has_received = link->owes_drain = link->is_silent = false;
    link->ping = link->round_trip_ns = link->low_level_ns = link->outdone_ns = 0;
}

void gate_link_destroy(struct gate_link *link)
{
    disconnect(link);
    memory_free(link);
}

void gate_link_fail(struct gateway *gateway, struct gate_link *link, enum gate_failure failure,
                    const char *format, ...)
{
    char text[GATE_TEXT_SIZE];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    gate_note_trouble(gateway, link, failure, text);
    GATE_LIST_EACH (node, &link->clients)
        gate_detach(gateway, CONTAINER_OF(node, struct gate_client, in_state), GATE_LEFT_SERVER);
    if (gateway->current == link) {
        gateway->current = nullptr;
        memcpy(gateway->lost, link->server.name, sizeof(gateway->lost));
    }
    disconnect(link);
    link->has_tried = true;
    link->dial_ns =
        gateway->now_ns + (failure == GATE_LASTING
                               ? REDIAL_NS_LASTING
                               : REDIAL_NS_MIN << u64_min(link->failures, REDIAL_DOUBLINGS_MAX));
    link->failures++;
    gate_schedule(gateway, link->dial_ns);
}

static void fail_with_errno(struct gateway *gateway, struct gate_link *link, int number)
{
    gate_link_fail(gateway, link, GATE_PASSING, "%s", strerror(number));
}

static void fail_with_tls(struct gateway *gateway, struct gate_link *link,
                          const struct error *error)
{
    bool lasts = error->code == ERROR_MISMATCH && link->state != GATE_UP;
    gate_link_fail(gateway, link, lasts ? GATE_LASTING : GATE_PASSING, "%s%s", error->text,
                   lasts ? " (check --cacert, --cert and --key, and that this is a client port)"
                         : "");
}

static void greet(struct gate_link *link)
{
    link->state = GATE_GREETING;
    buffer_append_string(&link->out, GATEWAY_GREETING);
}

static void host_of(const struct gate_link *link, char host[GATEWAY_NAME_SIZE])
{
    const char *name = link->server.name;
    const char *colon = strrchr(name, ':');
    int size = (int)(colon != nullptr ? (size_t)(colon - name) : strlen(name));
    int bracket = name[0] == '[';
    (void)snprintf(host, GATEWAY_NAME_SIZE, "%.*s", size - 2 * bracket, name + bracket);
}

static void shake_hands(struct gateway *gateway, struct gate_link *link)
{
    char host[GATEWAY_NAME_SIZE];
    char names[TLS_NAMES_SIZE];
    struct error error = {};
    bool is_done = false;
    host_of(link, host);
    const char *expected = gateway->options.tls_name != nullptr ? gateway->options.tls_name : host;
    if (tls_shake_hands(link->tls, &is_done, &error) != ERROR_NONE)
        fail_with_tls(gateway, link, &error);
    else if (is_done && expected[0] != '\0' && !tls_is_for(link->tls, expected))
        gate_link_fail(
            gateway, link, GATE_LASTING,
            "its certificate (%.160s) is not for %.100s; use one of its names as HOST or "
            "as --tls-name",
            tls_names(link->tls, names), expected);
    else if (is_done)
        greet(link);
}

void gate_link_dial(struct gateway *gateway, struct gate_link *link)
{
    const struct gateway_options *options = &gateway->options;
    ASSERT(link->state == GATE_DOWN);
    link->fd = options->dial(options->context, &link->server);
    link->interest = EPOLLIN;
    link->quiet_ns = gateway->now_ns;
    if (link->fd < 0 || !poller_add(&gateway->poller, link->fd, link->interest, link)) {
        fail_with_errno(gateway, link, errno);
    } else if (options->tls == nullptr) {
        greet(link);
    } else {
        char host[GATEWAY_NAME_SIZE];
        host_of(link, host);
        link->state = GATE_HANDSHAKE;
        link->tls = tls_stream_create(options->tls, TLS_CLIENT,
                                      address_is_ip(link->server.name) ? nullptr : host);
        shake_hands(gateway, link);
    }
}

/* ---- heartbeats ---- */

static void send_ping(struct gateway *gateway, struct gate_link *link)
{
    link->ping = link->quiet_ns = gateway->now_ns;
    gateway_frame_encode(&(struct gateway_frame){.kind = GATEWAY_PING, .ping = link->ping},
                         &link->out);
}

/* The estimate falls at once and rises slowly, so that one freeze does not hide the next. */
static void take_echo(struct gateway *gateway, struct gate_link *link)
{
    u64 sample_ns = u64_min(gateway->now_ns - link->ping, ROUND_TRIP_NS_MAX);
    u64 known_ns = link->round_trip_ns;
    link->round_trip_ns =
        known_ns == 0 ? sample_ns : u64_min(sample_ns, known_ns + known_ns / 4 + NS_PER_MS);
    link->ping = 0;
}

void gate_link_tick(struct gateway *gateway, struct gate_link *link, bool pings, u64 stall_ns)
{
    if (link->state == GATE_DOWN) {
        if (link->dial_ns <= gateway->now_ns)
            gate_link_dial(gateway, link);
        else
            gate_schedule(gateway, link->dial_ns);
        return;
    }
    if (link->state == GATE_UP && link->ping == 0) {
        if (pings)
            send_ping(gateway, link);
        return;
    }
    link->quiet_ns = u64_min(link->quiet_ns + stall_ns, gateway->now_ns);
    u64 silence_ns = gateway->now_ns - link->quiet_ns;
    u64 limit_ns = gateway->options.silence_ns + 4 * link->round_trip_ns;
    u32 factor = link->client_count > 0 ? REPLACE_FACTOR_IN_USE : REPLACE_FACTOR;
    if (silence_ns >= factor * u64_max(limit_ns, GATEWAY_SILENCE_NS))
        gate_link_fail(gateway, link, GATE_PASSING, "it does not respond%s",
                       link->state == GATE_HANDSHAKE ? " to a TLS handshake" : "");
    else if (silence_ns >= limit_ns)
        link->is_silent = true;
    else
        gate_schedule(gateway, link->quiet_ns + limit_ns);
}

/* ---- receiving ---- */

static void take_refusal(struct gateway *gateway, struct gate_link *link, const u8 *bytes,
                         size_t size)
{
    char line[LINE_SIZE];
    char text[GATE_TEXT_SIZE];
    (void)snprintf(line, sizeof(line), "%.*s", (int)u64_min(size, LINE_SIZE - 1),
                   (const char *)bytes);
    line[strcspn(line, "\r\n")] = '\0';
    text_mask_controls(line);
    enum gate_failure failure = gate_explain_refusal(line, link->state == GATE_HANDSHAKE, text);
    gate_link_fail(gateway, link, failure, "%s", text);
}

static void take_welcome(struct gateway *gateway, struct gate_link *link)
{
    constexpr size_t welcome_size = sizeof(GATEWAY_WELCOME) - 1;
    const struct buffer *in = &link->in;
    if (memcmp(in->data, GATEWAY_WELCOME, u64_min(in->size, welcome_size)) != 0) {
        if (in->data[0] != '-' || in->size >= LINE_SIZE ||
            memchr(in->data, '\n', in->size) != nullptr)
            take_refusal(gateway, link, in->data, in->size);
    } else if (in->size >= welcome_size) {
        buffer_drop_front(&link->in, welcome_size);
        link->state = GATE_UP;
        link->owes_drain = gateway->stop_ns != 0;
        send_ping(gateway, link);
    }
}

/* Returns NULL, or how the frame breaks the protocol. */
static const char *take_frame(struct gateway *gateway, struct gate_link *link,
                              const struct gateway_frame *frame)
{
    switch (frame->kind) {
    case GATEWAY_STATUS:
        if (link->ping != 0 && frame->status.echo == link->ping)
            take_echo(gateway, link);
        gate_take_status(gateway, link, &frame->status);
        return nullptr;
    case GATEWAY_CREDIT:
    case GATEWAY_OUTPUT:
    case GATEWAY_DETACH:
        return gate_take_frame(gateway, link, frame);
    case GATEWAY_PING:
    case GATEWAY_DRAIN:
    case GATEWAY_ATTACH:
    case GATEWAY_INPUT:
    case GATEWAY_LEAVE:
    case GATEWAY_ABANDON:
        return "a frame that only a gateway may send";
    }
    UNREACHABLE();
}

static void take_plaintext(struct gateway *gateway, struct gate_link *link)
{
    if (link->state == GATE_GREETING)
        take_welcome(gateway, link);
    if (link->state != GATE_UP)
        return;
    const char *fault = nullptr;
    size_t at = 0;
    while (fault == nullptr) {
        struct gateway_frame frame;
        size_t used = 0;
        enum gateway_decoded decoded =
            gateway_frame_decode(link->in.data + at, link->in.size - at, &frame, &used);
        if (decoded == GATEWAY_INCOMPLETE) {
            buffer_drop_front(&link->in, at);
            return;
        }
        fault = decoded == GATEWAY_WHOLE ? take_frame(gateway, link, &frame) : "a malformed frame";
        at += used;
    }
    gateway->counters.protocol_errors++;
    gate_link_fail(gateway, link, GATE_PASSING, "protocol error: it sent %s", fault);
}

static void take_ciphertext(struct gateway *gateway, struct gate_link *link, size_t size)
{
    enum : u8 { TLS_ALERT = 21, TLS_HANDSHAKE = 22 }; /* the records that a server may begin with */
    u8 first = gateway->scratch[0];
    if (!link->has_received && first != TLS_ALERT && first != TLS_HANDSHAKE) {
        take_refusal(gateway, link, gateway->scratch, size);
        return;
    }
    link->has_received = true;
    tls_feed(link->tls, gateway->scratch, size);
    if (link->state == GATE_HANDSHAKE)
        shake_hands(gateway, link);
    while (link->state == GATE_GREETING || link->state == GATE_UP) {
        struct error error;
        if (tls_read(link->tls, buffer_reserve(&link->in, READ_SIZE), READ_SIZE, &size, &error) !=
            ERROR_NONE)
            fail_with_tls(gateway, link, &error);
        if (size == 0)
            return;
        link->in.size += size;
        take_plaintext(gateway, link);
    }
}

void gate_link_serve(struct gateway *gateway, struct gate_link *link, u32 events)
{
    if (link->state == GATE_DOWN || (events & (EPOLLIN | EPOLLHUP | EPOLLERR)) == 0)
        return;
    size_t room = link->client_count > 0 ? READ_SIZE : 4 * KIB;
    ssize_t size = link->tls != nullptr
                       ? sockets_receive(link->fd, gateway->scratch, sizeof(gateway->scratch))
                       : sockets_receive(link->fd, buffer_reserve(&link->in, room), room);
    if (size < 0) {
        if (errno != EAGAIN)
            fail_with_errno(gateway, link, errno);
        return;
    }
    if (size == 0) {
        gate_link_fail(gateway, link, GATE_PASSING, "it closed the connection%s",
                       link->state == GATE_UP ? ""
                                              : " without a reply; check that this is a client "
                                                "port, and that both sides or neither use TLS");
        return;
    }
    link->quiet_ns = gateway->now_ns;
    gateway->must_route |= link->is_silent;
    link->is_silent = false;
    if (link->tls != nullptr) {
        take_ciphertext(gateway, link, (size_t)size);
    } else {
        link->in.size += (size_t)size;
        take_plaintext(gateway, link);
    }
}

/* ---- sending ---- */

static size_t unsent_size(const struct gate_link *link)
{
    return link->out.size + (link->tls != nullptr ? tls_unsent(link->tls) : 0);
}

/* Returns 0, or an errno. */
static int transmit(struct gate_link *link)
{
    if (link->tls != nullptr) {
        if (link->out.size > 0 && !tls_write(link->tls, link->out.data, link->out.size))
            return EPROTO;
        buffer_clear(&link->out);
        return tls_send(link->tls, link->fd) ? 0 : errno;
    }
    ssize_t sent = sockets_send(link->fd, link->out.data, link->out.size);
    if (sent < 0)
        return errno;
    buffer_drop_front(&link->out, (size_t)sent);
    return 0;
}

void gate_link_flush(struct gateway *gateway, struct gate_link *link)
{
    if (link->state == GATE_DOWN)
        return;
    size_t unsent = unsent_size(link);
    if (unsent < GATE_UNSENT_MAX)
        gate_frame_input(gateway, link, GATE_UNSENT_MAX - unsent);
    if (link->owes_drain) {
        gateway_frame_encode(&(struct gateway_frame){.kind = GATEWAY_DRAIN}, &link->out);
        link->owes_drain = false;
    }
    int failure = unsent_size(link) > 0 ? transmit(link) : 0;
    /* After a reset, the server's last bytes can still be read, and then the link fails there. */
    if (failure != 0 && failure != EAGAIN && failure != EPIPE && failure != ECONNRESET) {
        fail_with_errno(gateway, link, failure);
        return;
    }
    if (unsent_size(link) > UNSENT_BYTES_MAX) {
        gate_link_fail(gateway, link, GATE_PASSING, "it does not read");
        return;
    }
    bool has_more = unsent_size(link) > 0 || !gate_list_is_empty(&link->senders);
    u32 interest = has_more ? EPOLLIN | EPOLLOUT : EPOLLIN;
    if (interest != link->interest && poller_change(&gateway->poller, link->fd, interest, link))
        link->interest = interest;
}
