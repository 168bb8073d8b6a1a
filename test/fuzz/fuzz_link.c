/* fuzz_link.c - a gateway's frames (common/gateway_protocol.h) to a real client port, whose server
 * refuses every command.
 *
 * A frame that decodes is encoded to the same bytes. The port closes the link if the input breaks
 * the protocol, and otherwise answers a PING that follows it. It sends only a server's frames, and
 * none for a number that was not attached. */
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/gateway_protocol.h"
#include "server/clients/clients.h"
#include "test/fuzz/fuzz.h"

constexpr u32 INPUT_MAX = 4096;
constexpr u32 NUMBERS = 4; /* of generated frames */

/* What the input allows the port to do. */
struct expectation {
    size_t size; /* of the input without an incomplete last frame */
    u64 ping;    /* a value that the input does not send */
    bool must_close;
    bool may_close; /* depending on whether an attachment has ended by then */
    u8 attaches[GATEWAY_ATTACHMENTS_MAX + 1];
    bool has_left[GATEWAY_ATTACHMENTS_MAX + 1];
};

static void check_round_trip(const struct gateway_frame *frame, const u8 *data, size_t size)
{
    struct buffer again = {};
    gateway_frame_encode(frame, &again);
    /* A STATUS may have flags and fields of a later release. */
    ASSERT(frame->kind == GATEWAY_STATUS ||
           (again.size == size && memcmp(again.data, data, size) == 0));
    buffer_deinit(&again);
}

static void note_frame(struct expectation *expected, const struct gateway_frame *frame)
{
    expected->must_close |= frame->kind >= GATEWAY_STATUS;
    if (frame->kind == GATEWAY_ATTACH)
        expected->may_close |= expected->attaches[frame->number]++ > 0;
    if (frame->kind == GATEWAY_INPUT && frame->payload_size > 0)
        expected->may_close |= expected->has_left[frame->number];
    expected->has_left[frame->number] |= frame->kind == GATEWAY_LEAVE;
}

static void expect(const u8 *data, size_t size, struct expectation *expected)
{
    for (size_t used = 0; !expected->must_close; expected->size += used) {
        struct gateway_frame frame;
        const u8 *next = data + expected->size;
        enum gateway_decoded decoded =
            gateway_frame_decode(next, size - expected->size, &frame, &used);
        if (decoded == GATEWAY_INCOMPLETE)
            break;
        if (decoded == GATEWAY_MALFORMED) {
            expected->must_close = true;
            used = size - expected->size;
            continue;
        }
        check_round_trip(&frame, next, used);
        note_frame(expected, &frame);
    }
    expected->ping = 1;
    while (memmem(data, size, &expected->ping, sizeof(expected->ping)) != nullptr)
        expected->ping++;
}

/* ---- the port ---- */

static bool refuse_mail(struct mail_slot *slot, struct mail *mail)
{
    (void)slot, (void)mail;
    return false;
}

static struct clients *create_port(struct mail_slot *slot, struct report *report)
{
    struct configuration configuration = {.feature = FEATURE_NEWEST, .incarnation = 1};
    const struct clients_options options = {
        .self = 1,
        .configuration = &configuration,
        .listen_address = "127.0.0.1:0",
        .window_bytes_max = MIB,
        .window_period_ns = NS_PER_S,
        .limits = {.key_bytes_max = 64, .value_bytes_max = 256, .answer_bytes_max = 1024},
        .connections_max = NUMBERS, /* the link takes one place */
        .arguments_max = 64,
        .input_bytes_max = 2048,
        .output_bytes_max = 64 * KIB,
        .memory_bytes_max = 64 * MIB,
        .stall_ns_max = 600 * NS_PER_S,
        .is_audited = true,
        .slow_log.us_min = -1};
    struct clients *clients = nullptr;
    struct error error = {};
    enum error_code code = clients_create(&options, slot, report, &clients, &error);
    ASSERT(code == ERROR_NONE);
    return clients;
}

/* Its close is a reset, so that no port stays in TIME_WAIT. */
static int dial(const struct clients *clients)
{
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port = htons(clients_port(clients)),
                                        .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const struct linger reset = {.l_onoff = 1};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool is_open = fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset)) == 0 &&
                   connect(fd, (const struct sockaddr *)&address, sizeof(address)) == 0;
    ASSERT(is_open);
    return fd;
}

/* Returns whether the last PING is answered before the link closes. */
static bool hears_echo(int fd, struct expectation *expected, struct buffer *heard)
{
    size_t done = strlen(GATEWAY_WELCOME);
    for (ssize_t got; (got = recv(fd, buffer_reserve(heard, INPUT_MAX), INPUT_MAX, 0)) > 0;) {
        heard->size += (size_t)got;
        for (size_t used = 0; done < heard->size; done += used) {
            struct gateway_frame frame;
            enum gateway_decoded decoded =
                gateway_frame_decode(heard->data + done, heard->size - done, &frame, &used);
            if (decoded == GATEWAY_INCOMPLETE)
                break;
            ASSERT(decoded == GATEWAY_WHOLE && frame.kind >= GATEWAY_CREDIT);
            ASSERT(frame.number == 0 || expected->attaches[frame.number] > 0);
            if (frame.kind == GATEWAY_DETACH)
                expected->attaches[frame.number]--;
            if (frame.kind == GATEWAY_STATUS && frame.status.echo == expected->ping)
                return true;
        }
    }
    return false;
}

static void run(const u8 *data, size_t size)
{
    static const struct mail_slot_ops refusing = {refuse_mail, refuse_mail};
    static struct expectation expected;
    memset(&expected, 0, sizeof(expected));
    expect(data, size, &expected);
    struct buffer bytes = {};
    buffer_append_string(&bytes, GATEWAY_GREETING);
    buffer_append(&bytes, data, expected.size);
    gateway_frame_encode(&(struct gateway_frame){.kind = GATEWAY_PING, .ping = expected.ping},
                         &bytes);

    struct mail_slot slot = {.ops = &refusing};
    struct report report;
    fuzz_report_init(&report);
    struct clients *clients = create_port(&slot, &report);
    int fd = dial(clients);
    ssize_t sent = send(fd, bytes.data, bytes.size, MSG_NOSIGNAL);
    ASSERT(sent == (ssize_t)bytes.size);
    buffer_clear(&bytes);
    bool is_open = hears_echo(fd, &expected, &bytes);
    ASSERT(is_open ? !expected.must_close : expected.must_close || expected.may_close);
    close(fd);
    clients_destroy(clients);
    buffer_deinit(&bytes);
}

/* ---- well-formed input ---- */

static size_t add_frame(u8 *data, size_t size, size_t capacity, u32 choice)
{
    static const char *const inputs[] = {"PING\r\n",       "HELLO 3\r\n", "SUBSCRIBE a\r\n",
                                         "MULTI\r\n",      "EXEC\r\n",    "PUBLISH a b\r\n",
                                         "SET a b\r\n",    "QUIT\r\n",    GATEWAY_RESUME,
                                         GATEWAY_GREETING, "RESET\r\n",   "*2\r\n$4\r\nECHO\r\n"};
    const char *input = inputs[(choice >> 8) % ARRAY_LENGTH(inputs)];
    u8 kind = (u8)(choice % (2 * GATEWAY_CREDIT) + 1);
    struct gateway_frame frame = {.kind = kind > GATEWAY_CREDIT ? GATEWAY_INPUT
                                                                : (enum gateway_frame_kind)kind};
    frame.number = frame.kind > GATEWAY_DRAIN ? 1 + (choice >> 16) % NUMBERS : 0;
    if (frame.kind == GATEWAY_ATTACH) {
        frame.attach = (struct gateway_attach){
            .lane = frame.number,
            .epoch = 1,
            .preamble_size = choice >> 24 & 1 ? (u32)strlen(GATEWAY_RESUME) : 0,
            .start = GATEWAY_FIRST_OFFSET,
            .resent_end = GATEWAY_FIRST_OFFSET,
            .progress.delivered = GATEWAY_FIRST_OFFSET};
    } else if (frame.kind == GATEWAY_INPUT) {
        frame.payload = (const u8 *)input;
        frame.payload_size = (u32)strlen(input);
    }
    struct buffer bytes = {};
    gateway_frame_encode(&frame, &bytes);
    size_t end = 0;
    for (size_t used = 0;
         gateway_frame_decode(data + end, size - end, &frame, &used) == GATEWAY_WHOLE;)
        end += used;
    if (bytes.size <= capacity - end) {
        memcpy(data + end, bytes.data, bytes.size);
        size = end + bytes.size;
    }
    buffer_deinit(&bytes);
    return size;
}

const struct fuzz_target fuzz_link = {.name = "link",
                                      .input_max = INPUT_MAX,
                                      .run = run,
                                      .repair = add_frame,
                                      .memory_base = 32 * MIB,
                                      .memory_each = 1024};
