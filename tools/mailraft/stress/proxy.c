/* proxy.c - the network between the servers of a stressed cluster: real TCP, with faults.
 *
 * Stands between each server and each other one that it calls (`dial` in cluster.conf), and carries
 * their bytes. What is done to a link is done to what its caller sends; where all is lost, what
 * comes back is lost, too, as the acknowledgements would be. Commands come on standard input, and
 * each is answered by a line with what all links have lost, delayed, damaged and reset so far:
 *
 *   link FROM TO PORT TARGET      listen at PORT for FROM, which means to call TO at TARGET
 *   rule FROM TO LOSS DELAY_MIN DELAY_MAX CORRUPT HOLD
 *                                 LOSS, CORRUPT: parts in a million of what is sent at a time;
 *                                 delays in microseconds; HOLD 1: nothing arrives until it is 0
 *   rate FROM TO BYTES            limit the bandwidth to BYTES per second; 0 removes the limit
 *   reset FROM TO BOTH            their connections end, BOTH 1: as by a router that has forgotten
 * them; 0: as a host that has, so that FROM is told when it says something
 *
 * Loss is what TCP makes of it: what was lost comes later. Only when all is lost it is gone, the
 * end of a connection included; when that is over, such connections are reset.
 *
 * One thread; ends with its standard input. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/memory.h"
#include "common/process.h"
#include "common/rng.h"

enum {
    LINKS_MAX = 1024,
    MILLION = 1000000,
    PIECE_SIZE = 64 * 1024,
    WAITING_MAX = 4 * 1024 * 1024, /* bytes of one direction; then the sender has to wait */
    HEAD_SIZE = 16,                /* half of all damage hits the first bytes of what was sent */
    RESENT_NS = 200 * 1000 * 1000  /* a lost packet's second try comes no sooner */
};

struct rule {
    u32 loss, corrupt; /* parts in a million */
    u64 delay_ns_min, delay_ns_max;
    bool hold;
};

/* Bytes on their way. */
struct piece {
    struct piece *next;
    u64 due_ns;
    size_t size, sent;
    u8 data[];
};

/* One direction of a connection; end 0 belongs to who called, end 1 to who was called. */
struct way {
    struct piece *first, *last;
    size_t waiting; /* bytes */
    bool ended;     /* nothing comes any more */
};

struct connection {
    struct connection *next;
    struct link *link;
    int fd[2];        /* fd[1] is -1 where the call itself was lost */
    u32 interest[2];  /* what epoll was told; 0 also when it watches this end no more */
    struct way to[2]; /* to[1]: towards who was called */
    bool robbed;      /* of some of its bytes: the rest means nothing any more */
    bool half;        /* who was called has been told that it is over */
    bool over;
};

struct link {
    int from, to, listener;
    u16 target;
    struct rule rule;
    u64 rate;    /* bytes per second; 0: unlimited */
    u64 idle_ns; /* when all bytes so far have been transmitted at that rate */
    struct connection *connections;
};

static struct {
    struct link links[LINKS_MAX];
    int count, epoll;
    struct rng rng;
    u64 lost, delayed, damaged, reset; /* bytes, pieces, bits, connections */
} net;

static void check(bool held, const char *what)
{
    if (!held) {
        fprintf(stderr, "proxy: %s: %s\n", what, strerror(errno));
        exit(71);
    }
}

static struct sockaddr_in local(u16 port)
{
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

static bool loses_all(const struct link *link)
{
    return link->rule.loss >= MILLION;
}

/* ---- connections ---- */

/* What an event of epoll is about: commands are 0, a pointer's last bits say which kind of thing it
 * points to. */
enum { TAG_END_0, TAG_END_1, TAG_LINK, TAGS = 3 };

static void watch(int fd, u32 events, const void *what, int tag, int operation)
{
    struct epoll_event event = {.events = events, .data.u64 = (uintptr_t)what | (unsigned)tag};
    check(epoll_ctl(net.epoll, operation, fd, &event) == 0, "epoll_ctl");
}

/* Whether a piece may leave now. */
static bool is_due(const struct connection *connection, int end, u64 now_ns)
{
    const struct piece *piece = connection->to[end].first;
    return piece != NULL && piece->due_ns <= now_ns && !connection->link->rule.hold &&
           !loses_all(connection->link);
}

static void tell_epoll(struct connection *connection, u64 now_ns)
{
    for (int end = 0; end < 2; end++) {
        const struct way *from = &connection->to[1 - end];
        u32 wanted = (from->waiting < WAITING_MAX ? (u32)EPOLLIN : 0) |
                     (is_due(connection, end, now_ns) ? (u32)EPOLLOUT : 0);
        if (connection->fd[end] >= 0 && !from->ended && wanted != connection->interest[end]) {
            connection->interest[end] = wanted;
            watch(connection->fd[end], wanted, connection, end, EPOLL_CTL_MOD);
        }
    }
}

static void take_call(struct link *link)
{
    int fd = accept4(link->listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0)
        return;
    struct connection *connection = memory_alloc_zero(1, sizeof(*connection));
    connection->link = link;
    connection->next = link->connections;
    link->connections = connection;
    connection->fd[0] = fd;
    connection->fd[1] = -1;
    connection->robbed = loses_all(link);
    if (!connection->robbed) {
        struct sockaddr_in target = local(link->target);
        connection->fd[1] = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        check(connection->fd[1] >= 0, "socket");
        int failed = connect(connection->fd[1], (struct sockaddr *)&target, sizeof(target));
        connection->over = failed != 0 && errno != EINPROGRESS;
    }
    for (int end = 0; end < 2; end++) {
        if (connection->fd[end] >= 0) {
            int on = 1;
            (void)setsockopt(connection->fd[end], IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
            watch(connection->fd[end], 0, connection, end, EPOLL_CTL_ADD);
        }
    }
}

/* Closes one end. Its peer is told by a reset, unless all was delivered. */
static void close_end(struct connection *connection, int end, bool orderly)
{
    struct linger at_once = {.l_onoff = 1};
    if (connection->fd[end] < 0)
        return;
    if (!orderly)
        (void)setsockopt(connection->fd[end], SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once));
    close(connection->fd[end]);
    connection->fd[end] = -1;
}

static void hang_up(struct connection *connection, bool orderly)
{
    for (int end = 0; end < 2; end++) {
        close_end(connection, end, orderly);
        while (connection->to[end].first != NULL) {
            struct piece *piece = connection->to[end].first;
            connection->to[end].first = piece->next;
            memory_free(piece);
        }
    }
    memory_free(connection);
}

/* ---- bytes ---- */

static void damage(struct piece *piece)
{
    size_t reach = rng_chance(&net.rng, 1, 2) && piece->size > HEAD_SIZE ? HEAD_SIZE : piece->size;
    u64 bit = rng_range(&net.rng, 0, reach * 8 - 1);
    piece->data[bit / 8] ^= (u8)(1U << (bit % 8));
    net.damaged++;
}

/* Queues bytes for the link's bandwidth. Returns when they have been transmitted. */
static u64 transmit(struct link *link, size_t size, u64 now_ns)
{
    if (link->rate == 0)
        return now_ns;
    link->idle_ns = u64_max(link->idle_ns, now_ns) + size * NS_PER_S / link->rate;
    return link->idle_ns;
}

static void send_on_its_way(struct connection *connection, int end, const u8 *data, size_t size,
                            u64 now_ns)
{
    const struct rule *rule = &connection->link->rule;
    struct way *way = &connection->to[end];
    struct piece *piece = memory_alloc(sizeof(*piece) + size);
    *piece = (struct piece){.size = size, .due_ns = now_ns};
    memcpy(piece->data, data, size);
    if (end == 1) {
        u64 delay_ns = rng_range(&net.rng, rule->delay_ns_min, rule->delay_ns_max);
        if (rng_chance(&net.rng, rule->loss, MILLION))
            delay_ns += RESENT_NS;
        net.delayed += delay_ns > 0 || rule->hold;
        piece->due_ns = transmit(connection->link, size, now_ns) + delay_ns;
        if (rng_chance(&net.rng, rule->corrupt, MILLION))
            damage(piece);
    }
    if (way->first == NULL) {
        way->first = piece;
    } else {
        way->last->next = piece;
        if (piece->due_ns < way->last->due_ns)
            piece->due_ns = way->last->due_ns; /* TCP keeps the order */
    }
    way->last = piece;
    way->waiting += size;
}

/* What an end has sent, towards the other one. */
static void take_bytes(struct connection *connection, int end, u64 now_ns)
{
    static u8 data[PIECE_SIZE];
    struct way *way = &connection->to[1 - end];
    ssize_t got = recv(connection->fd[end], data, sizeof(data), 0);
    if (got < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    if (got <= 0) {
        way->ended = true; /* epoll would say so again and again */
        watch(connection->fd[end], 0, connection, end, EPOLL_CTL_DEL);
        connection->over = connection->over || (got < 0 && !loses_all(connection->link));
    } else if (loses_all(connection->link) || connection->robbed || connection->half) {
        net.lost += (u64)got;
        connection->robbed = true;
    } else {
        send_on_its_way(connection, 1 - end, data, (size_t)got, now_ns);
    }
}

static void give_bytes(struct connection *connection, int end, u64 now_ns)
{
    struct way *way = &connection->to[end];
    while (connection->fd[end] >= 0 && is_due(connection, end, now_ns)) {
        struct piece *piece = way->first;
        ssize_t sent = send(connection->fd[end], piece->data + piece->sent,
                            piece->size - piece->sent, MSG_NOSIGNAL);
        if (sent < 0) {
            connection->over = errno != EAGAIN && errno != EINTR && errno != ENOTCONN;
            return;
        }
        piece->sent += (size_t)sent;
        way->waiting -= (size_t)sent;
        if (piece->sent < piece->size)
            return;
        way->first = piece->next;
        memory_free(piece);
    }
}

/* Whether a connection has done its service. Through a cut link nobody hears that the other has
 * gone. */
static bool is_over(const struct connection *connection)
{
    const struct way *to = connection->to;
    if (loses_all(connection->link))
        return to[1].ended && (to[0].ended || connection->fd[1] < 0);
    if (connection->over || connection->robbed)
        return true;
    return !connection->link->rule.hold &&
           ((to[0].ended && to[0].first == NULL) || (to[1].ended && to[1].first == NULL));
}

/* Sends what is due, and ends what is over. Returns when the next piece is due. */
static u64 look_after(struct link *link, u64 now_ns)
{
    u64 next_ns = UINT64_MAX;
    struct connection **place = &link->connections;
    while (*place != NULL) {
        struct connection *connection = *place;
        for (int end = 0; end < 2; end++)
            give_bytes(connection, end, now_ns);
        if (is_over(connection)) {
            net.reset += connection->robbed && !connection->half;
            *place = connection->next;
            hang_up(connection, !connection->over && !connection->robbed);
            continue;
        }
        for (int end = 0; end < 2; end++) {
            const struct piece *piece = connection->to[end].first;
            if (piece != NULL && piece->due_ns > now_ns && piece->due_ns < next_ns)
                next_ns = piece->due_ns;
        }
        tell_epoll(connection, now_ns);
        place = &connection->next;
    }
    return next_ns;
}

/* ---- commands ---- */

static struct link *find(int from, int to)
{
    for (int i = 0; i < net.count; i++) {
        if (net.links[i].from == from && net.links[i].to == to)
            return &net.links[i];
    }
    check(false, "there is no such link");
    return NULL;
}

static void add_link(int from, int to, u16 port, u16 target)
{
    check(net.count < LINKS_MAX, "too many links");
    struct link *link = &net.links[net.count++];
    *link = (struct link){.from = from, .to = to, .target = target};
    link->listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    int on = 1;
    struct sockaddr_in address = local(port);
    check(setsockopt(link->listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0 &&
              bind(link->listener, (struct sockaddr *)&address, sizeof(address)) == 0 &&
              listen(link->listener, 16) == 0,
          "listen");
    watch(link->listener, EPOLLIN, link, TAG_LINK, EPOLL_CTL_ADD);
}

static void reset_connections(struct link *link, bool both)
{
    for (struct connection *each = link->connections; each != NULL; each = each->next) {
        if (both) {
            each->robbed = true;
        } else if (each->fd[1] >= 0) {
            close_end(each, 1, false);
            each->half = true;
            net.reset++;
        }
    }
}

static void obey(const char *line)
{
    int from, to;
    unsigned port, target, loss, corrupt, hold, both;
    unsigned long long low, high, rate;
    if (sscanf(line, "link %d %d %u %u", &from, &to, &port, &target) == 4) {
        add_link(from, to, (u16)port, (u16)target);
    } else if (sscanf(line, "rule %d %d %u %llu %llu %u %u", &from, &to, &loss, &low, &high,
                      &corrupt, &hold) == 7) {
        find(from, to)->rule = (struct rule){loss, corrupt, low * 1000, high * 1000, hold != 0};
    } else if (sscanf(line, "rate %d %d %llu", &from, &to, &rate) == 3) {
        find(from, to)->rate = rate;
    } else if (sscanf(line, "reset %d %d %u", &from, &to, &both) == 3) {
        reset_connections(find(from, to), both != 0);
    } else {
        errno = EINVAL;
        check(false, line);
    }
    printf("%llu %llu %llu %llu\n", (unsigned long long)net.lost, (unsigned long long)net.delayed,
           (unsigned long long)net.damaged, (unsigned long long)net.reset);
    check(fflush(stdout) == 0, "answer");
}

/* Returns whether there may be more. */
static bool take_commands(void)
{
    static char text[4096];
    static size_t size;
    ssize_t got = read(STDIN_FILENO, text + size, sizeof(text) - 1 - size);
    if (got <= 0)
        return got < 0 && errno == EINTR;
    size += (size_t)got;
    text[size] = '\0';
    char *line = text;
    for (char *end; (end = strchr(line, '\n')) != NULL; line = end + 1) {
        *end = '\0';
        obey(line);
    }
    size -= (size_t)(line - text);
    memmove(text, line, size);
    return true;
}

/* Returns whether there may be more. */
static bool take_event(const struct epoll_event *event, u64 now_ns)
{
    if (event->data.u64 == 0)
        return take_commands();
    void *what = (void *)(uintptr_t)(event->data.u64 & ~(u64)TAGS);
    int tag = (int)(event->data.u64 & TAGS);
    if (tag == TAG_LINK)
        take_call(what);
    else if (event->events & (EPOLLIN | EPOLLHUP | EPOLLERR))
        take_bytes(what, tag, now_ns);
    return true;
}

/* All links are looked at once a second in any case. */
static struct timespec time_until(u64 at_ns, u64 now_ns)
{
    u64 left_ns = at_ns > now_ns ? u64_min(at_ns - now_ns, NS_PER_S - 1) : 0;
    return (struct timespec){.tv_nsec = (long)left_ns};
}

int main(void)
{
    struct epoll_event events[64];
    bool more = true;
    process_begin("proxy");
    (void)prctl(PR_SET_TIMERSLACK, 1000UL); /* delays are exact to some microseconds */
    rng_init(&net.rng, rng_entropy());
    net.epoll = epoll_create1(EPOLL_CLOEXEC);
    check(net.epoll >= 0, "epoll_create1");
    watch(STDIN_FILENO, EPOLLIN, NULL, 0, EPOLL_CTL_ADD);
    while (more) {
        u64 now_ns = clock_monotonic_ns();
        u64 next_ns = UINT64_MAX;
        for (int i = 0; i < net.count; i++)
            next_ns = u64_min(next_ns, look_after(&net.links[i], now_ns));
        struct timespec wait = time_until(next_ns, clock_monotonic_ns());
        /* epoll_wait counts whole milliseconds, and epoll_pwait2 needs glibc 2.35. */
        (void)ppoll(&(struct pollfd){.fd = net.epoll, .events = POLLIN}, 1, &wait, NULL);
        int count = epoll_wait(net.epoll, events, ARRAY_LENGTH(events), 0);
        now_ns = clock_monotonic_ns();
        for (int i = 0; i < count; i++)
            more = take_event(&events[i], now_ns) && more;
    }
    return 0;
}
