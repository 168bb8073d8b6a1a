/* fuzz_gateway.c - what servers send to the gateway's core (tools/lib/gateway).
 *
 * The input is a list of steps for two servers and three clients: a byte that selects the step, a
 * byte of size, and that many bytes. Servers send those bytes raw, or wrapped in a frame or a
 * record, so that random input gets past the outer parsers. The core is audited after each round,
 * and all that it sends must be well-formed frames. */
#include <unistd.h>

#include "common/feature.h"
#include "common/gateway_protocol.h"
#include "test/fuzz/fuzz.h"
#include "tools/lib/gateway/gateway.h"

constexpr u32 SERVERS = 2;
constexpr u32 CLIENTS = 3;

enum step : u8 {
    STEP_RAW,
    STEP_OUTPUT,
    STEP_RECORD,
    STEP_COOKIE,
    STEP_MARK,
    STEP_DETACH,
    STEP_STATUS,
    STEP_CLIENT,
    STEP_SUSPECT,
    STEP_RECONNECT,
    STEP_STOP,
    STEPS
};

struct rig {
    struct gateway *gateway;
    struct {
        int fd;
        size_t greeting_left;
        struct buffer in;
    } servers[SERVERS];
    int clients[CLIENTS];
    struct buffer out; /* of the current step */
};

static int make_pair(int *own)
{
    int pair[2];
    ASSERT(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair) == 0);
    sockets_close(*own);
    *own = pair[0];
    return pair[1];
}

static int dial(void *context, const struct gateway_server *server)
{
    struct rig *rig = context;
    rig->servers[server->rank].greeting_left = sizeof(GATEWAY_GREETING) - 1;
    buffer_clear(&rig->servers[server->rank].in);
    return make_pair(&rig->servers[server->rank].fd);
}

static void check_sent(struct rig *rig, u32 server)
{
    struct buffer *in = &rig->servers[server].in;
    struct gateway_frame frame;
    size_t used = 0;
    ssize_t size = sockets_receive(rig->servers[server].fd, buffer_reserve(in, 16 * KIB), 16 * KIB);
    if (size <= 0)
        return;
    in->size += (size_t)size;
    size_t of_greeting = u64_min(in->size, rig->servers[server].greeting_left);
    buffer_drop_front(in, of_greeting);
    rig->servers[server].greeting_left -= of_greeting;
    enum gateway_decoded decoded;
    while ((decoded = gateway_frame_decode(in->data, in->size, &frame, &used)) == GATEWAY_WHOLE) {
        ASSERT(frame.kind <= GATEWAY_CREDIT);
        buffer_drop_front(in, used);
    }
    ASSERT(decoded == GATEWAY_INCOMPLETE);
}

static void run_round(struct rig *rig)
{
    (void)gateway_run(rig->gateway, 0);
    gateway_audit(rig->gateway);
    const char *trouble = gateway_trouble(rig->gateway);
    ASSERT(trouble == nullptr || strpbrk(trouble, "\r\n") == nullptr); /* it becomes a RESP line */
    for (u32 i = 0; i < SERVERS; i++)
        check_sent(rig, i);
}

static void put_status(struct rig *rig, u8 flags, u8 commit_index)
{
    const struct gateway_status status = {.commit_index = commit_index,
                                          .cluster = (flags & 1) != 0 ? 2 : 1,
                                          .level = (flags & 2) != 0 ? 1 : FEATURE_NEWEST,
                                          .is_ready = (flags & 4) == 0,
                                          .is_leader = (flags & 8) != 0};
    gateway_frame_encode(&(struct gateway_frame){.kind = GATEWAY_STATUS, .status = status},
                         &rig->out);
}

static void put_output(struct rig *rig, u32 number, const u8 *bytes, size_t size)
{
    if (size > 0)
        gateway_frame_encode(&(struct gateway_frame){.kind = GATEWAY_OUTPUT,
                                                     .number = number,
                                                     .payload = bytes,
                                                     .payload_size = (u32)size},
                             &rig->out);
}

static void put_record(struct rig *rig, u32 number, enum gateway_record_kind kind, const u8 *fixed,
                       size_t fixed_size, const u8 *bytes, size_t size)
{
    u8 head[GATEWAY_RECORD_HEAD_SIZE];
    gateway_record_head(head, kind, (u32)(fixed_size + size));
    put_output(rig, number, head, sizeof(head));
    put_output(rig, number, fixed, fixed_size);
    put_output(rig, number, bytes, size);
}

static void send_out(struct rig *rig, u32 server)
{
    if (rig->out.size > 0)
        (void)sockets_send(rig->servers[server].fd, rig->out.data, rig->out.size);
    buffer_clear(&rig->out);
}

/* New links are dialled at once. Unless `are_welcomed`, the next bytes answer their greeting. */
static void reconnect(struct rig *rig, bool are_welcomed)
{
    static const struct gateway_server servers[SERVERS] = {
        {.name = "a:1", .address = "a", .rank = 0}, {.name = "b:1", .address = "b", .rank = 1}};
    for (u32 i = 0; i < SERVERS; i++)
        (void)shutdown(rig->servers[i].fd, SHUT_RDWR);
    run_round(rig);
    gateway_set_servers(rig->gateway, servers, 0);
    gateway_set_servers(rig->gateway, servers, SERVERS);
    run_round(rig);
    for (u32 i = 0; are_welcomed && i < SERVERS; i++) {
        buffer_append_string(&rig->out, GATEWAY_WELCOME);
        put_status(rig, 0, 0);
        send_out(rig, i);
    }
}

static void act_as_client(struct rig *rig, int *client, u8 choice, const u8 *bytes, size_t size)
{
    if (size > 0)
        (void)sockets_send(*client, bytes, size);
    else if (choice % 2 == 0)
        (void)shutdown(*client, SHUT_WR);
    else
        gateway_adopt(rig->gateway, make_pair(client));
}

static void take_step(struct rig *rig, u8 selector, const u8 *bytes, size_t size)
{
    u32 server = selector / STEPS % SERVERS;
    u32 number = selector / STEPS / SERVERS % CLIENTS + 1;
    enum step step = selector % STEPS;
    u8 choice = step == STEP_RAW || step == STEP_OUTPUT ? 0 : fuzz_take_byte(&bytes, &size);
    u8 fixed[GATEWAY_MARK_SIZE];
    switch (step) {
    case STEP_RAW:
        buffer_append(&rig->out, bytes, size);
        break;
    case STEP_OUTPUT:
        put_output(rig, number, bytes, size);
        break;
    case STEP_RECORD:
        put_record(rig, number, choice % 8, nullptr, 0, bytes, size);
        break;
    case STEP_COOKIE:
        store_u32(fixed, choice % 4);
        put_record(rig, number, GATEWAY_COOKIE, fixed, sizeof(u32), bytes, size);
        break;
    case STEP_MARK:
        store_u64(fixed, GATEWAY_FIRST_OFFSET + choice);
        fixed[8] = fuzz_take_byte(&bytes, &size);
        put_record(rig, number, GATEWAY_MARK, fixed, sizeof(fixed), nullptr, 0);
        break;
    case STEP_DETACH:
        gateway_frame_encode(
            &(struct gateway_frame){.kind = GATEWAY_DETACH, .number = number, .detach = choice % 4},
            &rig->out);
        break;
    case STEP_STATUS:
        put_status(rig, choice, fuzz_take_byte(&bytes, &size));
        break;
    case STEP_CLIENT:
        act_as_client(rig, &rig->clients[number - 1], choice, bytes, size);
        break;
    case STEP_SUSPECT:
        gateway_suspect(rig->gateway);
        break;
    case STEP_RECONNECT:
        reconnect(rig, choice % 2 == 0);
        break;
    case STEP_STOP:
        gateway_stop(rig->gateway);
        break;
    case STEPS:
        UNREACHABLE();
    }
    send_out(rig, server);
    run_round(rig);
}

static void run(const u8 *data, size_t size)
{
    struct rig rig = {.servers = {{.fd = -1}, {.fd = -1}}, .clients = {-1, -1, -1}};
    struct report report;
    struct error error;
    fuzz_report_init(&report);
    const struct gateway_options options = {
        .dial = dial, .context = &rig, .report = &report, .memory_bytes = 4 * KIB};
    ASSERT(gateway_create(&options, &rig.gateway, &error) == ERROR_NONE);
    reconnect(&rig, true);
    for (u32 i = 0; i < CLIENTS; i++) {
        gateway_adopt(rig.gateway, make_pair(&rig.clients[i]));
        (void)sockets_send(rig.clients[i], "PING\r\nPING\r\n", 12);
    }
    run_round(&rig);
    while (size > 0) {
        u8 selector = fuzz_take_byte(&data, &size);
        size_t step_size = fuzz_take_byte(&data, &size);
        step_size = u64_min(step_size, size);
        take_step(&rig, selector, data, step_size);
        data += step_size;
        size -= step_size;
    }
    gateway_destroy(rig.gateway);
    for (u32 i = 0; i < SERVERS; i++) {
        sockets_close(rig.servers[i].fd);
        buffer_deinit(&rig.servers[i].in);
    }
    for (u32 i = 0; i < CLIENTS; i++)
        sockets_close(rig.clients[i]);
    buffer_deinit(&rig.out);
}

const struct fuzz_target fuzz_gateway = {
    .name = "gateway", .input_max = 4096, .run = run, .memory_base = 2 * MIB, .memory_each = 16};
