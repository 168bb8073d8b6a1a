/* links_unit.h - plays a gateway towards the client port of clients_unit.h. */
#ifndef MAILRAFT_TEST_UNIT_LINKS_UNIT_H
#define MAILRAFT_TEST_UNIT_LINKS_UNIT_H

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

static inline void put(const struct link *link, struct gateway_frame frame)
{
    struct buffer bytes = {};
    gateway_frame_encode(&frame, &bytes);
    say_bytes(link->fd, bytes.data, bytes.size);
    buffer_deinit(&bytes);
}

static inline void put_empty(const struct link *link, enum gateway_frame_kind kind, u32 number)
{
    put(link, (struct gateway_frame){.kind = kind, .number = number});
}

static inline void put_input(const struct link *link, u32 number, const void *bytes, size_t size)
{
    put(link, (struct gateway_frame){.kind = GATEWAY_INPUT,
                                     .number = number,
                                     .progress.delivered = link->lanes[number].delivered,
                                     .payload = bytes,
                                     .payload_size = (u32)size});
}

static inline void grant(struct link *link, u32 number, u32 bytes)
{
    link->lanes[number].credit += bytes;
    put(link, (struct gateway_frame){.kind = GATEWAY_CREDIT, .number = number, .credit = bytes});
}

static inline void take_records(struct link *link, u32 number)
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

static inline void take_frame(struct link *link)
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
static inline void sync_link(struct link *link)
{
    put(link, (struct gateway_frame){.kind = GATEWAY_PING, .ping = ++link->pings});
    while (link->status.echo != link->pings)
        take_frame(link);
}

static inline struct link *link_open(struct rig *rig)
{
    struct link *link = memory_alloc_zero(1, sizeof(*link));
    link->fd = dial(rig);
    ck_assert_int_eq(setsockopt(link->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)), 0);
    ask(link->fd, GATEWAY_GREETING, GATEWAY_WELCOME);
    take_frame(link);
    return link;
}

static inline void forget(struct attachment *lane)
{
    buffer_deinit(&lane->records);
    buffer_deinit(&lane->bytes);
}

static inline void link_close(struct link *link)
{
    close(link->fd);
    for (u32 number = 1; number <= LANES; number++)
        forget(&link->lanes[number]);
    memory_free(link);
}

static inline void expect_link_end(struct link *link)
{
    u8 waste[4096];
    ssize_t got = 0;
    while ((got = recv(link->fd, waste, sizeof(waste), 0)) > 0)
        continue;
    ck_assert(got == 0 || errno == ECONNRESET);
    link_close(link);
}

static inline void attach_resent(struct link *link, u32 number, const char *address,
                                 u32 preamble_size, u32 resent_size)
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

static inline void attach_from(struct link *link, u32 number, const char *address,
                               u32 preamble_size)
{
    attach_resent(link, number, address, preamble_size, 0);
}

static inline void attach(struct link *link, u32 number)
{
    attach_from(link, number, "127.0.0.1:1", 0);
}

static inline void lane_say(struct link *link, u32 number, const char *text)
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

static inline void lane_expect(struct link *link, u32 number, const char *text)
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

static inline void lane_ask(struct link *link, u32 number, const char *request, const char *reply)
{
    lane_say(link, number, request);
    lane_expect(link, number, reply);
}

static inline void expect_detach(struct link *link, u32 number, enum gateway_detach detach)
{
    while (!link->lanes[number].is_detached)
        take_frame(link);
    ck_assert_int_eq(link->lanes[number].detach, detach);
}

/* Whether the reply to the request has this text. */
static inline bool lane_finds(struct link *link, u32 number, const char *request, const char *text)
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

static inline void set_level(struct rig *rig, u32 level)
{
    rig->configuration.feature = level;
    rig->configuration.incarnation = CLUSTER;
    clients_follow_members(rig->clients, &rig->configuration);
}

static inline void set_leader(struct rig *rig, server_id leader)
{
    clients_tell_event(rig->clients,
                       &(struct mailraft_event){.kind = MAILRAFT_EVENT_LEADER, .now = leader});
}

static inline struct rig *create(struct clients_options options)
{
    struct rig *rig = rig_create_from(options);
    set_level(rig, FEATURE_NEWEST);
    return rig;
}

static inline struct clients_figures figures_of(struct rig *rig)
{
    struct clients_figures figures;
    ck_assert(clients_figures(rig->clients, clock_monotonic_ns() + 60 * NS_PER_S, &figures));
    return figures;
}

/* A bulk string of this size, after `before`. The caller frees it. */
static inline char *bulk_after(const char *before, size_t size)
{
    struct buffer text = {};
    buffer_append_format(&text, "%s$%zu\r\n", before, size);
    memset(buffer_reserve(&text, size), 'v', size);
    text.size += size;
    buffer_append(&text, "\r\n", 3);
    return (char *)text.data;
}

#define ECHO "*2\r\n$4\r\nECHO\r\n"

#endif
