/* check_clients_links.c - a gateway's link to the client port: its status, the flow control of its
 * lanes, their limits and their ends. The tests play the gateway. */
#include <errno.h>
#include <netinet/tcp.h>

#include "common/gateway_protocol.h"
#include "server/clients/connection/gateway_link.h"
#include "server/clients/figures.h"
#include "server/clients/port/gateway.h"
#include "server/include/mailraft.h"
#include "server/status/health.h"
#include "test/unit/support/clients_unit.h"

constexpr u32 LANES = 40;
constexpr u64 CLUSTER = 77;

struct attachment {
    struct buffer records; /* not yet complete */
    struct buffer bytes;   /* for the client, not yet expected */
    u64 window;
    u64 credit; /* that the server has left */
    u64 delivered;
    bool withholds_credit;
    bool is_detached;
    enum gateway_detach detach;
};

struct link {
    int fd;
    u64 pings;
    struct gateway_status status;
    struct attachment lanes[LANES + 1];
};

/* ---- the gateway ---- */

static void put(const struct link *link, struct gateway_frame frame)
{
    struct buffer bytes = {};
    gateway_frame_encode(&frame, &bytes);
    say_bytes(link->fd, bytes.data, bytes.size);
    buffer_deinit(&bytes);
}

static void put_empty(const struct link *link, enum gateway_frame_kind kind, u32 number)
{
    put(link, (struct gateway_frame){.kind = kind, .number = number});
}

static void put_input(const struct link *link, u32 number, const void *bytes, size_t size)
{
    put(link, (struct gateway_frame){.kind = GATEWAY_INPUT,
                                     .number = number,
                                     .progress.delivered = link->lanes[number].delivered,
                                     .payload = bytes,
                                     .payload_size = (u32)size});
}

static void grant(struct link *link, u32 number, u32 bytes)
{
    link->lanes[number].credit += bytes;
    put(link, (struct gateway_frame){.kind = GATEWAY_CREDIT, .number = number, .credit = bytes});
}

static void take_records(struct link *link, u32 number)
{
    struct attachment *lane = &link->lanes[number];
    size_t done = 0;
    while (lane->records.size - done >= GATEWAY_RECORD_HEAD_SIZE) {
        const u8 *record = lane->records.data + done;
        u32 size = load_u32(record + 1);
        if (lane->records.size - done - GATEWAY_RECORD_HEAD_SIZE < size)
            break;
        if (record[0] == GATEWAY_REPLY || record[0] == GATEWAY_PUSH)
            buffer_append(&lane->bytes, record + GATEWAY_RECORD_HEAD_SIZE, size);
        if (record[0] == GATEWAY_MARK)
            lane->delivered = load_u64(record + GATEWAY_RECORD_HEAD_SIZE);
        if (record[0] == GATEWAY_CONFIRM)
            put_input(link, number, "", 0);
        done += GATEWAY_RECORD_HEAD_SIZE + size;
    }
    buffer_drop_front(&lane->records, done);
}

static void take_frame(struct link *link)
{
    static u8 bytes[GATEWAY_FRAME_HEAD_SIZE + GATEWAY_PAYLOAD_MAX];
    hear_bytes(link->fd, bytes, GATEWAY_FRAME_HEAD_SIZE);
    size_t size = load_u32(bytes) >> 8;
    ASSERT(size <= GATEWAY_PAYLOAD_MAX);
    hear_bytes(link->fd, bytes + GATEWAY_FRAME_HEAD_SIZE, size);
    struct gateway_frame frame;
    size += GATEWAY_FRAME_HEAD_SIZE;
    ck_assert_int_eq(gateway_frame_decode(bytes, size, &frame, &size), GATEWAY_WHOLE);
    ASSERT(frame.number <= LANES);
    struct attachment *lane = &link->lanes[frame.number];
    ck_assert(!lane->is_detached);
    if (frame.kind == GATEWAY_STATUS) {
        link->status = frame.status;
    } else if (frame.kind == GATEWAY_CREDIT) {
        lane->window += frame.credit;
    } else if (frame.kind == GATEWAY_DETACH) {
        lane->is_detached = true;
        lane->detach = frame.detach;
    } else {
        ck_assert_int_eq(frame.kind, GATEWAY_OUTPUT);
        ck_assert_uint_le(frame.payload_size, lane->credit);
        lane->credit -= frame.payload_size;
        buffer_append(&lane->records, frame.payload, frame.payload_size);
        take_records(link, frame.number);
        if (!lane->withholds_credit)
            grant(link, frame.number, frame.payload_size);
    }
}

/* Returns when the port has handled all frames so far. */
static void sync_link(struct link *link)
{
    put(link, (struct gateway_frame){.kind = GATEWAY_PING, .ping = ++link->pings});
    while (link->status.echo != link->pings)
        take_frame(link);
}

static struct link *link_open(struct rig *rig)
{
    struct link *link = memory_alloc_zero(1, sizeof(*link));
    link->fd = dial(rig);
    ck_assert_int_eq(setsockopt(link->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)), 0);
    ask(link->fd, GATEWAY_GREETING, GATEWAY_WELCOME);
    take_frame(link);
    return link;
}

static void forget(struct attachment *lane)
{
    buffer_deinit(&lane->records);
    buffer_deinit(&lane->bytes);
}

static void link_close(struct link *link)
{
    close(link->fd);
    for (u32 number = 1; number <= LANES; number++)
        forget(&link->lanes[number]);
    memory_free(link);
}

static void expect_link_end(struct link *link)
{
    u8 waste[4096];
    ssize_t got = 0;
    while ((got = recv(link->fd, waste, sizeof(waste), 0)) > 0)
        continue;
    ck_assert(got == 0 || errno == ECONNRESET);
    link_close(link);
}

static void attach_resent(struct link *link, u32 number, const char *address, u32 preamble_size,
                          u32 resent_size)
{
    static u64 last_lane;
    struct gateway_frame frame = {.kind = GATEWAY_ATTACH,
                                  .number = number,
                                  .attach = {.lane = ++last_lane,
                                             .epoch = 1,
                                             .preamble_size = preamble_size,
                                             .start = GATEWAY_FIRST_OFFSET,
                                             .resent_end = GATEWAY_FIRST_OFFSET + resent_size,
                                             .progress.delivered = GATEWAY_FIRST_OFFSET}};
    (void)snprintf(frame.attach.address, GATEWAY_ADDRESS_SIZE, "%s", address);
    forget(&link->lanes[number]);
    link->lanes[number] = (struct attachment){
        .window = GATEWAY_WINDOW, .credit = GATEWAY_WINDOW, .delivered = GATEWAY_FIRST_OFFSET};
    put(link, frame);
}

static void attach_from(struct link *link, u32 number, const char *address, u32 preamble_size)
{
    attach_resent(link, number, address, preamble_size, 0);
}

static void attach(struct link *link, u32 number)
{
    attach_from(link, number, "127.0.0.1:1", 0);
}

static void lane_say(struct link *link, u32 number, const char *text)
{
    struct attachment *lane = &link->lanes[number];
    for (size_t left = strlen(text), part = 0; left > 0; left -= part, text += part) {
        while (lane->window == 0)
            take_frame(link);
        part = u64_min(u64_min(left, lane->window), GATEWAY_PAYLOAD_MAX);
        lane->window -= part;
        put_input(link, number, text, part);
    }
}

static void lane_expect(struct link *link, u32 number, const char *text)
{
    struct attachment *lane = &link->lanes[number];
    size_t size = strlen(text);
    while (lane->bytes.size < size && !lane->is_detached)
        take_frame(link);
    ck_assert_msg(lane->bytes.size >= size && memcmp(lane->bytes.data, text, size) == 0,
                  "lane %u: wanted %.100s, got %.*s", number, text,
                  (int)u64_min(lane->bytes.size, 100), (const char *)lane->bytes.data);
    buffer_drop_front(&lane->bytes, size);
}

static void lane_ask(struct link *link, u32 number, const char *request, const char *reply)
{
    lane_say(link, number, request);
    lane_expect(link, number, reply);
}

static void expect_detach(struct link *link, u32 number, enum gateway_detach detach)
{
    while (!link->lanes[number].is_detached)
        take_frame(link);
    ck_assert_int_eq(link->lanes[number].detach, detach);
}

/* Whether the reply to the request has this text. */
static bool lane_finds(struct link *link, u32 number, const char *request, const char *text)
{
    static const char last[] = "$4\r\nlast\r\n";
    struct buffer *bytes = &link->lanes[number].bytes;
    lane_say(link, number, request);
    lane_say(link, number, "ECHO last\r\n");
    while (bytes->size == 0 || memmem(bytes->data, bytes->size, last, strlen(last)) == nullptr)
        take_frame(link);
    bool is_found = memmem(bytes->data, bytes->size, text, strlen(text)) != nullptr;
    buffer_clear(bytes);
    return is_found;
}

/* ---- the server ---- */

static void set_level(struct rig *rig, u32 level)
{
    rig->configuration.feature = level;
    rig->configuration.incarnation = CLUSTER;
    clients_follow_members(rig->clients, &rig->configuration);
}

static void set_leader(struct rig *rig, server_id leader)
{
    clients_tell_event(rig->clients,
                       &(struct mailraft_event){.kind = MAILRAFT_EVENT_LEADER, .now = leader});
}

static struct rig *create(struct clients_options options)
{
    struct rig *rig = rig_create_from(options);
    set_level(rig, FEATURE_NEWEST);
    return rig;
}

static struct clients_figures figures_of(struct rig *rig)
{
    struct clients_figures figures;
    ck_assert(clients_figures(rig->clients, clock_monotonic_ns() + 60 * NS_PER_S, &figures));
    return figures;
}

/* A bulk string of this size, after `before`. The caller frees it. */
static char *bulk_after(const char *before, size_t size)
{
    struct buffer text = {};
    buffer_append_format(&text, "%s$%zu\r\n", before, size);
    memset(buffer_reserve(&text, size), 'v', size);
    text.size += size;
    buffer_append(&text, "\r\n", 3);
    return (char *)text.data;
}

#define ECHO "*2\r\n$4\r\nECHO\r\n"

/* ---- the link ---- */

static void check_refusal(struct clients_options options, const char *greeting, const char *error)
{
    struct rig *rig = create(options);
    int fd = dial(rig);
    ask(fd, greeting, error);
    expect_end(fd);
    rig_destroy(rig);
}

START_TEST(greeting__is_refused_with_one_error)
{
    struct clients_options options = rig_usual_options();
    check_refusal(options, "RAFT.GATEWAY 2\r\nPING\r\n",
                  "-ERR this server supports only version 1 of the gateway protocol: upgrade the "
                  "servers before the gateway\r\n");
    options.admin_only = true;
    check_refusal(options, GATEWAY_GREETING,
                  "-ERR this is an admin port, which has no key-value store for a gateway\r\n");
}
END_TEST

START_TEST(greeting__counts_only_as_a_direct_first_command)
{
    struct rig *rig = create(rig_usual_options());
    int fd = dial(rig);
    ask(fd, "PING\r\n" GATEWAY_GREETING, "+PONG\r\n-ERR unknown command");
    struct link *link = link_open(rig);
    attach(link, 1);
    lane_ask(link, 1, GATEWAY_GREETING, "-ERR unknown command");
    close(fd);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

START_TEST(link__takes_frames_however_they_are_cut)
{
    struct rig *rig = create(rig_usual_options());
    static const char bytes[] = GATEWAY_GREETING "\1\10\0\0\0\0\0\0\5\0\0\0\0\0\0\0";
    int other = dial(rig);
    for (size_t cut = 1; cut < sizeof(bytes); cut++) {
        struct link link = {.fd = dial(rig)};
        say_bytes(link.fd, bytes, cut);
        ask(other, "PING\r\n", "+PONG\r\n");
        say_bytes(link.fd, bytes + cut, sizeof(bytes) - 1 - cut);
        expect(link.fd, GATEWAY_WELCOME);
        while (link.status.echo != 5)
            take_frame(&link);
        close(link.fd);
    }
    close(other);
    rig_destroy(rig);
}
END_TEST

START_TEST(link__is_closed_for_a_violation)
{
    static u8 input[GATEWAY_PAYLOAD_MAX];
    struct rig *rig = create(rig_usual_options());
    for (u32 violation = 0; violation < 5; violation++) {
        struct link *link = link_open(rig);
        attach(link, 1);
        if (violation == 0) {
            say(link->fd, "GET / HTTP/1.1\r\n");
        } else if (violation == 1) {
            put_empty(link, GATEWAY_DETACH, 1);
        } else if (violation == 2) {
            attach(link, 1);
        } else {
            rig_set(rig, &rig->held, true);
            lane_say(link, 1, "BLPOP jobs 0\r\nPING\r\n"); /* nothing more is read */
            if (violation == 3)
                put_empty(link, GATEWAY_LEAVE, 1);
            for (u32 i = 0; i < (violation == 3 ? 1 : GATEWAY_WINDOW / sizeof(input)); i++)
                put_input(link, 1, input, sizeof(input));
        }
        expect_link_end(link);
        struct clients_figures figures = figures_of(rig);
        ck_assert_uint_eq(figures.protocol_errors, violation + 1);
        ck_assert_uint_eq(figures.connected_clients + figures.gateway_links, 0);
    }
    rig_destroy(rig);
}
END_TEST

START_TEST(link__is_closed_when_silent_but_is_no_idle_client)
{
    struct clients_options options = rig_usual_options();
    options.stall_ns_max = 10 * NS_PER_MS;
    struct rig *rig = create(options);
    expect_link_end(link_open(rig));
    rig_destroy(rig);

    options = rig_usual_options();
    options.idle_timeout_s = 1;
    rig = create(options);
    struct link *link = link_open(rig);
    attach(link, 1);
    expect_detach(link, 1, DETACH_CLOSE);
    sync_link(link);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

/* ---- the status ---- */

static void expect_change(struct link *link, bool is_ready, bool is_leader)
{
    while (link->status.is_ready != is_ready || link->status.is_leader != is_leader)
        take_frame(link);
}

START_TEST(status__reports_each_change_unasked)
{
    struct clients_options options = rig_usual_options();
    options.election_ns = options.leader_wait_ns = 600 * NS_PER_S;
    struct rig *rig = create(options);
    struct link *link = link_open(rig);
    ck_assert(!link->status.is_ready);
    ck_assert_uint_eq(link->status.cluster, CLUSTER);
    set_leader(rig, 2);
    expect_change(link, true, false);
    attach(link, 1);
    set_leader(rig, SERVER_NONE);
    expect_change(link, false, false);
    set_leader(rig, 1);
    expect_change(link, true, true);
    rig_stall(rig);
    expect_change(link, false, true);
    atomic_store(&rig->liveness.stalled_ns, 0);
    expect_change(link, true, true);
    atomic_store(&rig->liveness.stale_ns, 1);
    expect_change(link, false, true);
    atomic_store(&rig->liveness.stale_ns, 0);
    expect_change(link, true, true);
    clients_tell_event(rig->clients, &(struct mailraft_event){.kind = MAILRAFT_EVENT_DIVERGED,
                                                              .now = MAILRAFT_DIVERGENCE_MINORITY});
    expect_change(link, false, true);
    lane_ask(link, 1, "PING\r\n", "+PONG\r\n"); /* whether to leave is the gateway's choice */
    link_close(link);
    rig_destroy(rig);
}
END_TEST

static void judge_by_flag(void *context, const struct server_status *status, struct health *health)
{
    (void)status;
    health->ready = atomic_load((_Atomic bool *)context);
}

START_TEST(status__follows_the_health_checks)
{
    _Atomic bool is_healthy = true;
    struct clients_options options = rig_usual_options();
    options.peers = (struct peer_hooks){.judge = judge_by_flag, .judge_context = &is_healthy};
    struct rig *rig = create(options);
    struct server_status status;
    rig_take_status(&status);
    liveness_put_status(&rig->liveness, &status, status_size(&status), clock_monotonic_ns());
    set_leader(rig, 2);
    struct link *link = link_open(rig);
    ck_assert(!link->status.is_ready); /* it has not caught up since its start */
    status.raft_session = 1;
    liveness_put_status(&rig->liveness, &status, status_size(&status), clock_monotonic_ns());
    expect_change(link, true, false);
    is_healthy = false;
    expect_change(link, false, false);
    is_healthy = true;
    expect_change(link, true, false);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

START_TEST(status__no_lane_runs_below_its_level)
{
    struct rig *rig = create(rig_usual_options());
    set_level(rig, FEATURE_EVICTION - 1);
    struct link *link = link_open(rig);
    ck_assert(!link->status.is_ready);
    ck_assert_uint_eq(link->status.level, FEATURE_EVICTION - 1);
    attach(link, 1);
    lane_say(link, 1, "INCR n\r\n");
    expect_detach(link, 1, DETACH_AFRESH);
    set_level(rig, FEATURE_EVICTION);
    expect_change(link, true, false);
    attach(link, 1);
    lane_ask(link, 1, "INCR n\r\n", ":1\r\n");
    link_close(link);
    rig_destroy(rig);
}
END_TEST

/* ---- flow control ---- */

START_TEST(flow__a_client_may_read_only_after_its_whole_pipeline)
{
    constexpr u32 COUNT = 200;
    struct clients_options options = rig_usual_options();
    options.output_bytes_max = 64 * KIB;
    struct rig *rig = create(options);
    struct link *link = link_open(rig);
    char *request = bulk_after(ECHO, 20'000);
    attach(link, 1);
    attach(link, 2);
    link->lanes[1].withholds_credit = true;
    for (u32 i = 0; i < COUNT; i++)
        lane_say(link, 1, request);
    lane_ask(link, 2, "INCR n\r\nGET n\r\nINCR n\r\n", ":1\r\n$1\r\n1\r\n:2\r\n");
    ck_assert_uint_eq(link->lanes[1].credit, 0);
    ck_assert_uint_gt(clients_memory(rig->clients), COUNT * 20'000 / 2);
    link->lanes[1].withholds_credit = false;
    grant(link, 1, GATEWAY_WINDOW);
    for (u32 i = 0; i < COUNT; i++)
        lane_expect(link, 1, request + strlen(ECHO));
    memory_free(request);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

START_TEST(flow__input_that_waits_gets_no_credit_and_is_charged)
{
    struct rig *rig = create(rig_usual_options());
    struct link *link = link_open(rig);
    char *request = bulk_after(ECHO, 200'000);
    attach(link, 1);
    lane_say(link, 1, "BLPOP jobs 0\r\nPING\r\n");
    lane_say(link, 1, request);
    sync_link(link);
    ck_assert_uint_lt(link->lanes[1].window, GATEWAY_WINDOW - 200'000);
    ck_assert_uint_gt(clients_memory(rig->clients), 200'000);
    put_empty(link, GATEWAY_LEAVE, 1); /* it is noticed behind that input */
    expect_detach(link, 1, DETACH_CLOSE);
    memory_free(request);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

/* The sockets hold a few MiB. The rest of the replies can only have taken turns. */
START_TEST(flow__lanes_share_a_slow_link)
{
    constexpr u32 SIZE = 8'000'000;
    constexpr u32 READERS = 8;
    struct rig *rig = create(rig_usual_options());
    int fd = dial(rig);
    char *request = bulk_after("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n", SIZE);
    ask(fd, request, "+OK\r\n");
    struct link *link = link_open(rig);
    for (u32 number = 1; number <= READERS; number++) {
        attach(link, number);
        link->lanes[number].withholds_credit = true;
        grant(link, number, 2 * SIZE);
        lane_say(link, number, "GET k\r\n");
    }
    while (clients_memory(rig->clients) < (READERS - 2) * (u64)SIZE)
        usleep(1000);
    attach(link, LANES);
    lane_ask(link, LANES, "PING\r\n", "+PONG\r\n");
    for (u32 number = 2; number <= READERS; number++)
        ck_assert_uint_gt(link->lanes[number].credit, GATEWAY_WINDOW + SIZE);
    for (u32 number = 1; number <= READERS; number++)
        lane_expect(link, number, strchr(request, 'k') + 3);
    memory_free(request);
    close(fd);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

/* Otherwise its backlog would get lanes evicted that hold much less. */
START_TEST(flow__a_slow_link_holds_a_small_part_of_the_memory_limit)
{
    constexpr u32 COUNT = 1000; /* more replies than the sockets hold */
    struct clients_options options = rig_usual_options();
    options.memory_bytes_max = MIB;
    options.output_bytes_max = 16 * KIB;
    struct rig *rig = create(options);
    struct link *link = link_open(rig);
    char *request = bulk_after("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n", 20'000);
    attach(link, 1);
    lane_ask(link, 1, request, "+OK\r\n");
    link->lanes[1].withholds_credit = true;
    grant(link, 1, COUNT * 21'000);
    for (u32 i = 0; i < COUNT; i++)
        lane_say(link, 1, "GET k\r\n");
    for (u32 full_ms = 0; full_ms < 50; usleep(1000)) {
        u64 memory = clients_memory(rig->clients);
        ck_assert_uint_lt(memory, MIB / 2);
        full_ms = memory > MIB / 8 ? full_ms + 1 : 0;
    }
    for (u32 i = 0; i < COUNT; i++)
        lane_expect(link, 1, strchr(request, 'k') + 3);
    memory_free(request);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

/* A port that charged it later would reply to the PING, and sleep above its limit. */
START_TEST(flow__an_incomplete_frame_counts_in_the_round_that_reads_it)
{
    static const u8 input[20'000];
    struct clients_options options = rig_usual_options();
    options.memory_bytes_max = sizeof(input);
    struct rig *rig = create(options);
    struct link *link = link_open(rig);
    struct buffer bytes = {};
    gateway_frame_encode(&(struct gateway_frame){.kind = GATEWAY_PING, .ping = 1}, &bytes);
    gateway_frame_encode(
        &(struct gateway_frame){
            .kind = GATEWAY_INPUT, .number = 1, .payload = input, .payload_size = sizeof(input)},
        &bytes);
    say_bytes(link->fd, bytes.data, bytes.size - 1);
    while (recv(link->fd, bytes.data, 1, MSG_PEEK) > 0)
        take_frame(link);
    ck_assert_uint_eq(link->status.echo, 0);
    ck_assert_uint_eq(figures_of(rig).evicted_clients, 1);
    buffer_deinit(&bytes);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

START_TEST(flow__a_link_that_does_not_read_is_not_read)
{
    struct rig *rig = create(rig_usual_options());
    struct link *link = link_open(rig);
    struct buffer pings = {};
    while (pings.size < 64 * KIB)
        gateway_frame_encode(&(struct gateway_frame){.kind = GATEWAY_PING}, &pings);
    const struct timeval patience = {.tv_usec = 200'000};
    ck_assert_int_eq(setsockopt(link->fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience)), 0);
    for (u32 i = 0; i < 1024 && send(link->fd, pings.data, pings.size, 0) == (ssize_t)pings.size;)
        i++;
    ck_assert_uint_lt(clients_memory(rig->clients), 3 * GATEWAY_BACKLOG_MAX);
    buffer_deinit(&pings);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

/* ---- ends ---- */

START_TEST(end__an_orderly_one_delivers_the_last_reply)
{
    struct rig *rig = create(rig_usual_options());
    struct link *link = link_open(rig);
    char *request = bulk_after(ECHO, 2 * GATEWAY_WINDOW);
    attach(link, 1);
    link->lanes[1].withholds_credit = true;
    lane_say(link, 1, request);
    lane_say(link, 1, "QUIT\r\nPING\r\n");
    while (link->lanes[1].credit > 0)
        take_frame(link);
    grant(link, 1, 2 * GATEWAY_WINDOW);
    lane_expect(link, 1, request + strlen(ECHO));
    lane_expect(link, 1, "+OK\r\n");
    expect_detach(link, 1, DETACH_CLOSE);
    ck_assert_uint_eq(link->lanes[1].bytes.size, 0);

    attach(link, 1);
    lane_ask(link, 1, "*x\r\n", "-ERR Protocol error");
    expect_detach(link, 1, DETACH_CLOSE);

    attach(link, 1);
    lane_say(link, 1, "INCR n\r\n");
    put_empty(link, GATEWAY_LEAVE, 1);
    lane_expect(link, 1, ":1\r\n");
    expect_detach(link, 1, DETACH_CLOSE);
    lane_say(link, 1, "crosses the DETACH");
    sync_link(link);
    memory_free(request);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

START_TEST(end__nothing_more_runs_after_abandon_or_a_lost_link)
{
    struct rig *rig = create(rig_usual_options());
    struct link *link = link_open(rig);
    rig_set(rig, &rig->held, true);
    for (u32 number = 1; number <= 2; number++) {
        attach(link, number);
        lane_say(link, number, "GET n\r\nINCR n\r\n");
    }
    rig_wait_posted(rig, 2);
    put_empty(link, GATEWAY_ABANDON, 1);
    expect_detach(link, 1, DETACH_MOVE);
    link_close(link);
    while (figures_of(rig).gateway_lanes > 0)
        usleep(1000);
    rig_set(rig, &rig->held, false);
    int fd = dial(rig);
    ask(fd, "INCR n\r\n", ":1\r\n");
    close(fd);
    rig_destroy(rig);
}
END_TEST

/* The lane's time runs out after the link has been silent for 500 ms, and before the link's does.
 * Returns false if the lane did not move, as also happens if a thread is late. */
static bool stalled_lane_moves(u64 stall_ns)
{
    struct clients_options options = rig_usual_options();
    options.stall_ns_max = stall_ns;
    struct rig *rig = create(options);
    struct link *link = link_open(rig);
    attach(link, 1);
    lane_say(link, 1, "*2\r\n$3\r\nGET");
    usleep((useconds_t)((stall_ns - 500 * NS_PER_MS) / 2 / NS_PER_US));
    put(link, (struct gateway_frame){.kind = GATEWAY_PING});
    for (u8 byte; !link->lanes[1].is_detached && recv(link->fd, &byte, 1, MSG_PEEK) > 0;)
        take_frame(link);
    bool has_moved = link->lanes[1].is_detached && link->lanes[1].detach == DETACH_MOVE;
    link_close(link);
    rig_destroy(rig);
    return has_moved;
}

START_TEST(end__a_lane_that_stalls_while_its_gateway_is_silent_moves)
{
    for (u64 stall_ns = 600 * NS_PER_MS; !stalled_lane_moves(stall_ns); stall_ns *= 2)
        ck_assert_uint_lt(stall_ns, 4 * NS_PER_S);
}
END_TEST

/* A write in flight, a WATCH and an open MULTI would each keep a direct client. */
static struct link *open_busy_link(struct rig *rig)
{
    struct link *link = link_open(rig);
    for (u32 number = 1; number <= 4; number++)
        attach(link, number);
    lane_ask(link, 1, "WATCH n\r\n", "+OK\r\n");
    lane_ask(link, 2, "MULTI\r\nINCR n\r\n", "+OK\r\n+QUEUED\r\n");
    rig_set(rig, &rig->held, true);
    u32 posted = rig_posted(rig);
    lane_say(link, 3, "INCR n\r\n");
    rig_wait_posted(rig, posted + 1);
    return link;
}

static void expect_moves(struct link *link)
{
    for (u32 number = 1; number <= 4; number++) {
        while (!link->lanes[number].is_detached)
            take_frame(link);
        ck_assert(!link->status.is_ready);
        ck_assert_int_le(link->lanes[number].detach, DETACH_AFRESH);
        ck_assert_uint_eq(link->lanes[number].bytes.size, 0);
    }
    ck_assert_int_eq(link->lanes[3].detach, DETACH_MOVE);
    attach(link, 1);
    expect_detach(link, 1, DETACH_AFRESH);
}

START_TEST(end__a_stopping_server_moves_its_lanes_and_does_not_wait)
{
    struct rig *rig = create(rig_usual_options());
    struct link *link = open_busy_link(rig);
    u64 now_ns = clock_monotonic_ns();
    ck_assert(
        clients_drain(rig->clients, (struct drain_plan){.began_ns = now_ns,
                                                        .grace_ns = 600 * NS_PER_S,
                                                        .deadline_ns = now_ns + 900 * NS_PER_S}));
    expect_moves(link);
    rig_destroy(rig);
    expect_link_end(link);
}
END_TEST

START_TEST(end__a_server_that_is_cut_off_moves_its_lanes)
{
    struct clients_options options = rig_usual_options();
    options.election_ns = options.leader_wait_ns = NS_PER_MS;
    struct rig *rig = create(options);
    set_leader(rig, 2);
    struct link *link = open_busy_link(rig);
    set_leader(rig, SERVER_NONE);
    expect_moves(link);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

START_TEST(drain__closes_a_lane_only_where_that_is_harmless)
{
    struct rig *rig = create(rig_usual_options());
    struct link *other = link_open(rig);
    attach(other, 1);
    struct link *link = open_busy_link(rig);
    put_empty(link, GATEWAY_DRAIN, 0);
    expect_detach(link, 4, DETACH_CLOSE);
    expect_detach(link, 1, DETACH_CLOSE); /* an idle WATCH, after a while */
    ck_assert(!link->lanes[2].is_detached && !link->lanes[3].is_detached);
    rig_set(rig, &rig->held, false);
    lane_expect(link, 3, ":1\r\n");
    expect_detach(link, 3, DETACH_CLOSE);
    lane_ask(link, 2, "EXEC\r\n", "*1\r\n:2\r\n");
    expect_detach(link, 2, DETACH_CLOSE);
    lane_ask(other, 1, "PING\r\n", "+PONG\r\n");
    link_close(other);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

START_TEST(drain__waits_for_a_lane_that_is_moving_here)
{
    struct rig *rig = create(rig_usual_options());
    struct link *link = link_open(rig);
    attach_from(link, 1, "", (u32)strlen(GATEWAY_RESUME));
    attach(link, 2);
    put_empty(link, GATEWAY_DRAIN, 0);
    expect_detach(link, 2, DETACH_CLOSE);
    sync_link(link);
    ck_assert(!link->lanes[1].is_detached);
    lane_ask(link, 1, GATEWAY_RESUME "PING\r\n", "+PONG\r\n");
    expect_detach(link, 1, DETACH_CLOSE);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

START_TEST(drain__a_busy_client_gets_a_reply_to_each_write_that_ran)
{
    struct rig *rig = create(rig_usual_options());
    struct link *link = link_open(rig);
    struct attachment *lane = &link->lanes[1];
    attach(link, 1);
    lane_ask(link, 1, "INCR n\r\n", ":1\r\n");
    put_empty(link, GATEWAY_DRAIN, 0);
    u32 replies = 1;
    while (!lane->is_detached) {
        lane_say(link, 1, "INCR n\r\n");
        while (lane->bytes.size == 0 && !lane->is_detached)
            take_frame(link);
        replies += lane->bytes.size > 0;
        buffer_clear(&lane->bytes);
    }
    ck_assert_int_eq(lane->detach, DETACH_CLOSE);
    ck_assert_uint_eq(rig_posted(rig), replies);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

/* ---- moves ---- */

static void move_here(struct link *link, u32 number, const char *preamble, const char *resent)
{
    attach_resent(link, number, "127.0.0.1:1", (u32)strlen(preamble), (u32)strlen(resent));
    lane_say(link, number, preamble);
    lane_say(link, number, resent);
}

/* The rig must be held. Requires that the port has submitted exactly these commands, as in
 * rig.story, that it waits for the last one, and that lane 1 has no reply. Then executes that one.
 */
static void step(struct rig *rig, struct link *link, const char *story)
{
    sync_link(link);
    sync_link(link);
    ck_assert_uint_eq(link->lanes[1].bytes.size, 0);
    mutex_lock(&rig->lock);
    ck_assert_str_eq(rig->story, story);
    ck_assert_uint_eq(rig->waiting.count, 1);
    struct command *command = command_list_take(&rig->waiting);
    mutex_unlock(&rig->lock);
    struct command_sink *sink = command->sink;
    if (!rig_answer_check(rig, command))
        rig_execute(rig, command, false);
    rig_give(rig);
    sink->ops->flush(sink);
}

static struct rig *create_held(void)
{
    struct rig *rig = create(rig_usual_options());
    rig->shows_checks = true;
    rig_set(rig, &rig->held, true);
    return rig;
}

/* The reply to the opening entry can come from the leader, before this server has applied it. */
START_TEST(move__confirms_the_login_then_opens_the_lane_then_waits_at_a_barrier)
{
    struct rig *rig = create_held();
    struct link *link = link_open(rig);
    move_here(link, 1, GATEWAY_RESUME, "PING\r\n");
    step(rig, link, "R");
    step(rig, link, "RW");
    step(rig, link, "RWR");
    lane_expect(link, 1, "+PONG\r\n");
    link_close(link);
    rig_destroy(rig);
}
END_TEST

START_TEST(move__without_unanswered_input_logs_nothing_and_waits_at_a_barrier)
{
    struct rig *rig = create_held();
    struct link *link = link_open(rig);
    move_here(link, 1, GATEWAY_RESUME, "");
    lane_say(link, 1, "PING\r\n");
    step(rig, link, "R");
    step(rig, link, "RR");
    lane_expect(link, 1, "+PONG\r\n");
    link_close(link);
    rig_destroy(rig);
}
END_TEST

START_TEST(move__a_subscriber_is_sent_back_while_the_memory_limit_is_exceeded)
{
    struct rig *rig = create(rig_usual_options());
    struct account *account = &rig->clients->account;
    struct link *link = link_open(rig);
    account_add(account, account->memory_max); /* which no eviction frees */
    move_here(link, 1, "SUBSCRIBE c\r\n" GATEWAY_RESUME, "");
    expect_detach(link, 1, DETACH_MOVE);
    move_here(link, 2, GATEWAY_RESUME, "PING\r\n");
    lane_expect(link, 2, "+PONG\r\n");
    account_add(account, -account->memory_max);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

START_TEST(move__a_preamble_cannot_write)
{
    struct rig *rig = create(rig_usual_options());
    struct link *link = link_open(rig);
    move_here(link, 1, "INCR n\r\n" GATEWAY_RESUME, "PING\r\n");
    while (link->lanes[1].bytes.size == 0 && !link->lanes[1].is_detached)
        take_frame(link);
    ck_assert_uint_eq(rig_posted(rig), 0);
    expect_detach(link, 1, DETACH_LOST);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

/* ---- a lane as a client ---- */

START_TEST(lane__needs_its_own_login_and_logs_nothing_without_it)
{
    struct clients_options options = rig_usual_options();
    options.logins.password = access_password_of("secret", false);
    struct rig *rig = create(options);
    struct link *link = link_open(rig);
    while (rig_posted(rig) == 0) /* the port stores the password */
        sync_link(link);
    attach(link, 1);
    lane_ask(link, 1, "AUTH secret\r\nINCR n\r\n", "+OK\r\n:1\r\n");
    u32 posted = rig_posted(rig);
    attach(link, 2);
    lane_ask(link, 2, "GET n\r\n", "-NOAUTH");
    move_here(link, 3, GATEWAY_RESUME, "INCR n\r\n");
    lane_expect(link, 3, "-NOAUTH");
    move_here(link, 4, "AUTH wrong\r\n" GATEWAY_RESUME, "INCR n\r\n");
    expect_detach(link, 4, DETACH_LOST);
    ck_assert_uint_eq(rig_posted(rig), posted);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

static void check_limit(struct clients_options options, const char *error)
{
    struct rig *rig = create(options);
    struct link *link = link_open(rig);
    for (u32 number = 1; number <= 3; number++)
        attach_from(link, number, number == 1 ? "10.0.0.1:1" : "10.0.0.2:1", 0);
    sync_link(link);
    ck_assert(link->lanes[3].is_detached);
    lane_expect(link, 3, error);
    expect_detach(link, 3, DETACH_CLOSE);
    attach_from(link, 3, "", (u32)strlen(GATEWAY_RESUME));
    expect_detach(link, 3, DETACH_LOST);
    ck_assert_uint_eq(link->lanes[3].bytes.size, 0);
    struct clients_figures figures = figures_of(rig);
    ck_assert_uint_eq(figures.gateway_links, 1);
    ck_assert_uint_eq(figures.gateway_lanes, 2);
    ck_assert_uint_eq(figures.connected_clients, 2);
    ck_assert_uint_eq(figures.rejected_connections, 2);
    put_empty(link, GATEWAY_ABANDON, 2);
    attach(link, 3);
    lane_ask(link, 3, "PING\r\n", "+PONG\r\n");
    link_close(link);
    rig_destroy(rig);
}

START_TEST(lane__counts_as_a_client_from_the_address_of_its_link)
{
    struct clients_options options = rig_usual_options();
    options.connections_max = 3;
    check_limit(options, "-ERR max number of clients reached\r\n");
    options = rig_usual_options();
    options.host_connections_max = 3;
    check_limit(options, "-ERR max number of clients per address reached");
}
END_TEST

START_TEST(lane__its_reported_address_can_only_lower_trust)
{
    static const char *const local[] = {"", "127.0.0.2:5", "[::1]:5", "[::ffff:127.0.0.1]:5"};
    static const char *const remote[] = {"10.0.0.1:5", "[fe80::1]:5", "localhost:5",
                                         "127.0.0.1",  "[:",          ":"};
    struct clients_options options = rig_usual_options();
    options.logins.is_protected = true;
    struct rig *rig = create(options);
    struct link *link = link_open(rig);
    for (u32 i = 0; i < ARRAY_LENGTH(remote); i++) {
        attach_from(link, 1, remote[i], 0);
        lane_ask(link, 1, "PING\r\n", "-DENIED");
        expect_detach(link, 1, DETACH_CLOSE);
    }
    for (u32 i = 0; i < ARRAY_LENGTH(local); i++) {
        attach_from(link, 1 + i, local[i], 0);
        lane_ask(link, 1 + i, "PING\r\n", "+PONG\r\n");
    }
    ck_assert(lane_finds(link, 1, "CLIENT INFO\r\n", " addr=127.0.0.1:"));
    ck_assert(lane_finds(link, 3, "CLIENT INFO\r\n", " addr=[::1]:5 laddr=127.0.0.1:"));
    sync_link(link);
    rig->clients->port->gateways.links->gateway_link->is_local = false; /* tests have one host */
    attach_from(link, LANES, "127.0.0.1:5", 0);
    lane_ask(link, LANES, "PING\r\n", "-DENIED");
    link_close(link);
    rig_destroy(rig);
}
END_TEST

START_TEST(lane__sees_a_standalone_server)
{
    struct clients_options options = rig_usual_options();
    options.mode = REDIS_MODE_CLUSTER;
    options.redirect = true;
    struct rig *rig = create(options);
    rig_set(rig, &rig->redirects, true);
    struct link *link = link_open(rig);
    attach(link, 1);
    lane_ask(link, 1, "RAFT.REDIRECT on\r\nINCR n\r\n", "+OK\r\n:1\r\n");
    ck_assert(lane_finds(link, 1, "INFO server\r\n", "redis_mode:standalone"));
    ck_assert(lane_finds(link, 1, "INFO cluster\r\n", "cluster_enabled:0"));
    ck_assert(lane_finds(link, 1, "INFO replication\r\n", "role:master\r\nconnected_slaves:0"));
    ck_assert(lane_finds(link, 1, "ROLE\r\n", "master"));
    ck_assert(lane_finds(link, 1, "HELLO\r\n", "standalone\r\n$4\r\nrole\r\n$6\r\nmaster"));
    lane_ask(link, 1, "CLUSTER SLOTS\r\n", "-ERR This instance has cluster support disabled");
    link_close(link);
    rig_destroy(rig);
}
END_TEST

START_TEST(lane__the_largest_is_evicted_and_not_its_link)
{
    struct clients_options options = rig_usual_options();
    options.memory_bytes_max = 2 * MIB;
    struct rig *rig = create(options);
    struct link *link = link_open(rig);
    char *request = bulk_after(ECHO, 200'000);
    attach(link, LANES);
    for (u32 number = 1; number < LANES; number++) {
        attach(link, number);
        lane_say(link, number, "BLPOP jobs 0\r\nPING\r\n");
        lane_say(link, number, request);
    }
    lane_ask(link, LANES, "PING\r\n", "+PONG\r\n");
    struct clients_figures figures = figures_of(rig);
    ck_assert_uint_gt(figures.evicted_clients, 0);
    ck_assert_uint_eq(figures.gateway_lanes, LANES - figures.evicted_clients);
    memory_free(request);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

UNIT_MAIN("clients_links")
