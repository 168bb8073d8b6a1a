/* rig.h - the gateway's core between scripted servers and clients, over socket pairs.
 *
 * Time passes only in `pass`, and the core is audited after every round. A server answers the
 * greeting and PINGs by itself. It writes all other frames into a text, which `expect` compares.
 * Offsets in the text and in the arguments count from GATEWAY_FIRST_OFFSET. */
#ifndef MAILRAFT_TEST_GATEWAY_RIG_H
#define MAILRAFT_TEST_GATEWAY_RIG_H

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "common/gateway_protocol.h"
#include "test/unit/support/unit.h"
#include "tools/lib/gateway/gateway.h"

constexpr u32 SERVERS = 4;
constexpr u64 CLUSTER = 77;
constexpr u32 QUOTED_MAX = 100; /* a longer payload appears as its size */

struct server {
    int fd; /* -1: not connected */
    bool is_down, is_frozen, is_greeted;
    const char *refusal; /* its reply to the greeting; NULL: the welcome */
    u32 dials;
    struct gateway_status status;
    struct gateway_attach attach;     /* the latest */
    struct gateway_progress progress; /* of the latest INPUT */
    struct buffer in, out, heard;
    struct buffer input; /* all payloads */
    u64 credit;          /* the sum of all CREDIT frames */
};

static struct {
    struct gateway *gateway;
    struct gateway_options options;
    struct report report;
    struct buffer log;
    struct server servers[SERVERS];
    u64 now_ns;
    bool is_running;
    bool cuts_records;                                /* each byte of a record gets its own frame */
    u64 moved;                                        /* bytes, to see when all is quiet */
    u32 sends, receives, poller_changes, allocations; /* calls by the core */
    u64 descriptors;                                  /* 0: no limit */
    int accept_failure;                               /* an errno; 0: none */
    u32 accepts;
} rig;

/* ---- the seams, through the linker's --wrap ---- */

#define WRAP(type, name, ...)        \
    type __real_##name(__VA_ARGS__); \
    type __wrap_##name(__VA_ARGS__); \
    type __wrap_##name(__VA_ARGS__)

WRAP(u64, clock_monotonic_ns, void)
{
    return rig.now_ns;
}

WRAP(ssize_t, sockets_send, int fd, const void *bytes, size_t size)
{
    ssize_t sent = __real_sockets_send(fd, bytes, size);
    rig.sends++;
    rig.moved += sent > 0 ? (u64)sent : 0;
    return sent;
}

WRAP(ssize_t, sockets_receive, int fd, void *to, size_t room)
{
    rig.receives++;
    rig.moved++;
    return __real_sockets_receive(fd, to, room);
}

WRAP(bool, poller_change, struct poller *poller, int fd, u32 interest, void *tag)
{
    rig.poller_changes++;
    return __real_poller_change(poller, fd, interest, tag);
}

WRAP(void *, memory_resize, void *pointer, size_t size)
{
    rig.allocations++;
    return __real_memory_resize(pointer, size);
}

WRAP(u64, sockets_obtain_descriptors, u64 wanted)
{
    return rig.descriptors != 0 ? rig.descriptors : wanted;
}

WRAP(int, sockets_accept, const struct listeners *listeners)
{
    rig.accepts++;
    errno = rig.accept_failure;
    return rig.accept_failure != 0 ? -1 : __real_sockets_accept(listeners);
}

/* ---- servers ---- */

static int dial([[maybe_unused]] void *context, const struct gateway_server *address)
{
    struct server *server = &rig.servers[address->address[0] - '0'];
    int pair[2];
    server->dials++;
    if (server->is_down) {
        errno = ECONNREFUSED;
        return -1;
    }
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
    sockets_close(server->fd);
    server->fd = pair[0];
    server->is_greeted = false;
    buffer_clear(&server->in);
    buffer_clear(&server->out);
    return pair[1];
}

static void queue_status(struct server *server)
{
    gateway_frame_encode(&(struct gateway_frame){.kind = GATEWAY_STATUS, .status = server->status},
                         &server->out);
}

static void hear(struct server *server, const struct gateway_frame *frame)
{
    struct buffer *heard = &server->heard;
    const struct gateway_attach *attach = &frame->attach;
    if (frame->kind == GATEWAY_PING) {
        server->status.echo = frame->ping;
        queue_status(server);
    } else if (frame->kind == GATEWAY_CREDIT) {
        server->credit += frame->credit;
    } else if (frame->kind == GATEWAY_ATTACH) {
        server->attach = *attach;
        buffer_append_format(heard, "attach %u: epoch %u, %" PRIu64 "/%" PRIu64 "/%" PRIu64 "; ",
                             frame->number, attach->epoch, attach->start - GATEWAY_FIRST_OFFSET,
                             attach->progress.delivered - GATEWAY_FIRST_OFFSET,
                             attach->resent_end - GATEWAY_FIRST_OFFSET);
    } else if (frame->kind == GATEWAY_INPUT) {
        server->progress = frame->progress;
        buffer_append(&server->input, frame->payload, frame->payload_size);
        if (frame->payload_size > QUOTED_MAX)
            buffer_append_format(heard, "input %u of %u; ", frame->number, frame->payload_size);
        else
            buffer_append_format(heard, "input %u '%.*s'; ", frame->number,
                                 (int)frame->payload_size, (const char *)frame->payload);
    } else {
        ck_assert(frame->kind <= GATEWAY_ABANDON);
        buffer_append_format(heard, "%s %u; ",
                             frame->kind == GATEWAY_DRAIN   ? "drain"
                             : frame->kind == GATEWAY_LEAVE ? "leave"
                                                            : "abandon",
                             frame->number);
    }
}

static void serve(struct server *server)
{
    constexpr size_t greeting_size = sizeof(GATEWAY_GREETING) - 1;
    struct gateway_frame frame;
    size_t used;
    if (server->fd < 0 || server->is_frozen)
        return;
    for (ssize_t size; (size = read(server->fd, buffer_reserve(&server->in, MIB), MIB)) > 0;) {
        server->in.size += (size_t)size;
        rig.moved++;
    }
    if (!server->is_greeted && server->in.size >= greeting_size) {
        ck_assert_mem_eq(server->in.data, GATEWAY_GREETING, greeting_size);
        buffer_drop_front(&server->in, greeting_size);
        server->is_greeted = true;
        buffer_append_string(&server->out,
                             server->refusal != nullptr ? server->refusal : GATEWAY_WELCOME);
    }
    while (server->is_greeted) {
        enum gateway_decoded decoded =
            gateway_frame_decode(server->in.data, server->in.size, &frame, &used);
        if (decoded == GATEWAY_INCOMPLETE)
            break;
        ck_assert_int_eq(decoded, GATEWAY_WHOLE);
        hear(server, &frame);
        buffer_drop_front(&server->in, used);
    }
    ssize_t sent = server->out.size > 0
                       ? send(server->fd, server->out.data, server->out.size, MSG_NOSIGNAL)
                       : 0;
    if (sent > 0) {
        buffer_drop_front(&server->out, (size_t)sent);
        rig.moved++;
    }
}

/* ---- running ---- */

/* Runs rounds until no byte moves. */
static void settle(void)
{
    for (u32 quiet = 0; quiet < 2;) {
        u64 before = rig.moved;
        rig.is_running = gateway_run(rig.gateway, 0);
        gateway_audit(rig.gateway);
        for (u32 i = 0; i < SERVERS; i++)
            serve(&rig.servers[i]);
        quiet = rig.moved == before ? quiet + 1 : 0;
    }
}

/* The steps are too short to count as stalls. */
UNIT_HELPER void pass(u64 ms)
{
    for (u64 passed = 0; passed < ms; passed += 5) {
        rig.now_ns += 5 * NS_PER_MS;
        settle();
    }
}

static void keep_line([[maybe_unused]] void *context, [[maybe_unused]] enum report_level level,
                      const char *line, size_t size)
{
    buffer_append(&rig.log, line, size);
}

/* Each character of `addresses` is a server's index, and each of `ranks` its HOST. */
static void list_servers(const char *addresses, const char *ranks)
{
    struct gateway_server list[SERVERS] = {};
    u32 count = (u32)strlen(addresses);
    for (u32 i = 0; i < count; i++) {
        list[i].address[0] = addresses[i];
        list[i].rank = (u32)(ranks[i] - '0');
        (void)snprintf(list[i].name, sizeof(list[i].name), "host%c:6001", ranks[i]);
    }
    gateway_set_servers(rig.gateway, list, count);
}

/* All servers are ready, and server 0 leads. A test may change that before `begin`. */
static void prepare(void)
{
    memset(&rig, 0, sizeof(rig));
    rig.now_ns = NS_PER_S;
    rig.report = (struct report){.level = REPORT_INFO, .write = keep_line};
    rig.options = (struct gateway_options){.dial = dial, .report = &rig.report};
    for (u32 i = 0; i < SERVERS; i++)
        rig.servers[i] = (struct server){
            .fd = -1,
            .status = {.cluster = CLUSTER, .level = 13, .is_ready = true, .is_leader = i == 0}};
}

static void begin(const char *addresses)
{
    struct error error;
    ck_assert_int_eq(gateway_create(&rig.options, &rig.gateway, &error), ERROR_NONE);
    list_servers(addresses, addresses);
    settle();
}

static void end(void)
{
    gateway_destroy(rig.gateway);
    buffer_deinit(&rig.log);
    for (u32 i = 0; i < SERVERS; i++) {
        struct server *server = &rig.servers[i];
        sockets_close(server->fd);
        buffer_deinit(&server->in);
        buffer_deinit(&server->out);
        buffer_deinit(&server->heard);
        buffer_deinit(&server->input);
    }
}

/* ---- what servers do ---- */

UNIT_HELPER void tell_status(u32 server)
{
    queue_status(&rig.servers[server]);
    settle();
}

UNIT_HELPER void set_ready(u32 server, bool is_ready)
{
    rig.servers[server].status.is_ready = is_ready;
    tell_status(server);
}

UNIT_HELPER void kill_server(u32 server)
{
    settle();
    sockets_close(rig.servers[server].fd);
    rig.servers[server].fd = -1;
    rig.servers[server].is_down = true;
    settle();
}

UNIT_HELPER void send_frame(u32 server, struct gateway_frame frame)
{
    gateway_frame_encode(&frame, &rig.servers[server].out);
    settle();
}

UNIT_HELPER void detach(u32 server, u32 number, enum gateway_detach how)
{
    send_frame(server,
               (struct gateway_frame){.kind = GATEWAY_DETACH, .number = number, .detach = how});
}

/* Only queues the frame. */
UNIT_HELPER void output(u32 server, u32 number, const void *bytes, size_t size)
{
    gateway_frame_encode(
        &(struct gateway_frame){
            .kind = GATEWAY_OUTPUT, .number = number, .payload = bytes, .payload_size = (u32)size},
        &rig.servers[server].out);
}

/* Queues a record whose body is `fixed` and then `text`. */
UNIT_HELPER void record(u32 server, u32 number, enum gateway_record_kind kind, const u8 *fixed,
                        size_t fixed_size, const char *text)
{
    struct buffer bytes = {};
    gateway_record_head(buffer_reserve(&bytes, GATEWAY_RECORD_HEAD_SIZE), kind,
                        (u32)(fixed_size + strlen(text)));
    bytes.size = GATEWAY_RECORD_HEAD_SIZE;
    buffer_append(&bytes, fixed, fixed_size);
    buffer_append_string(&bytes, text);
    size_t step = rig.cuts_records ? 1 : GATEWAY_PAYLOAD_MAX;
    for (size_t at = 0; at < bytes.size; at += step)
        output(server, number, bytes.data + at, u64_min(step, bytes.size - at));
    buffer_deinit(&bytes);
}

UNIT_HELPER void text_record(u32 server, u32 number, enum gateway_record_kind kind,
                             const char *text)
{
    record(server, number, kind, nullptr, 0, text);
}

UNIT_HELPER void mark(u32 server, u32 number, u64 offset, u8 flags)
{
    u8 body[GATEWAY_MARK_SIZE] = {[8] = flags};
    store_u64(body, GATEWAY_FIRST_OFFSET + offset);
    record(server, number, GATEWAY_MARK, body, sizeof(body), "");
}

UNIT_HELPER void answer(u32 server, u32 number, const char *reply, u64 offset)
{
    text_record(server, number, GATEWAY_REPLY, reply);
    mark(server, number, offset, 0);
}

/* ---- clients ---- */

UNIT_HELPER int connect_client(void)
{
    int pair[2];
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
    gateway_adopt(rig.gateway, pair[1]);
    settle();
    return pair[0];
}

UNIT_HELPER void say(int client, const char *text)
{
    ck_assert_int_eq(send(client, text, strlen(text), MSG_NOSIGNAL), (ssize_t)strlen(text));
    settle();
}

/* What has arrived, and "<closed>" at the end of the connection. */
UNIT_HELPER const char *received(int client)
{
    static char text[1024];
    settle();
    ssize_t size = read(client, text, sizeof(text) - 16);
    text[size > 0 ? size : 0] = '\0';
    if (recv(client, &(char){}, 1, MSG_PEEK) == 0)
        memcpy(text + strlen(text), "<closed>", sizeof("<closed>"));
    return text;
}

/* ---- checks ---- */

/* The frames since the last call. ATTACH shows start/delivered/resent_end. */
UNIT_HELPER const char *heard(u32 server)
{
    settle();
    struct buffer *text = &rig.servers[server].heard;
    *buffer_reserve(text, 1) = '\0';
    buffer_clear(text);
    return (const char *)text->data;
}

#define expect(server, text)       ck_assert_str_eq(heard(server), text)
#define expect_reply(client, text) ck_assert_str_eq(received(client), text)

/* A client at server 0 that has sent `text`. */
UNIT_HELPER int client_that_said(const char *text)
{
    int client = connect_client();
    say(client, text);
    (void)heard(0);
    return client;
}

UNIT_HELPER struct gateway_counters counters(void)
{
    struct gateway_counters counted;
    gateway_count(rig.gateway, &counted);
    return counted;
}

UNIT_HELPER u32 logged(const char *part)
{
    u32 count = 0;
    *buffer_reserve(&rig.log, 1) = '\0';
    for (const char *at = (const char *)rig.log.data; (at = strstr(at, part)) != nullptr; at++)
        count++;
    return count;
}

#endif
