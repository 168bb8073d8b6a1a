/* switch.c - the network between hosts of their own: each packet of their kernels, with faults.
 *
 * A host is a descriptor that gives and takes one IPv4 packet at a time: a TUN interface in a
 * network namespace (hosts.py), or a socket in a test. Host N has the address 10.77.0.0 + N, and
 * its packets go where they are addressed to. Commands come on standard input, a socket that keeps
 * their bounds, and each is answered by what was done to packets so far (`struct counts`):
 *
 *   host N                        with a descriptor: it is host N from now on
 *   gone N                        there is no such host any more
 *   rule FROM TO LOSS DELAY_MIN DELAY_MAX CORRUPT DUPLICATE REORDER HOLD [MTU]
 *                                 for packets on that way; LOSS and so on: parts in a million;
 *                                 delays in microseconds; HOLD 1: nothing arrives until it is 0;
 *                                 packets above an MTU other than 0 are lost, without ICMP
 *   counts                        nothing, but for the answer
 *   reset FROM TO BOTH            the next connection that says something on that way ends: BOTH 1:
 *                                 for both sides, as by a router that has forgotten it; 0: for TO
 *
 * Delays keep the order, as queues do; only REORDER changes it. Half of all damage comes with a
 * right checksum, so that TCP takes it for what was sent: the network was worse than it can tell.
 *
 * One thread; ends with its standard input. */
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/memory.h"
#include "common/process.h"
#include "common/rng.h"

enum {
    HOSTS_MAX = 1000,
    MILLION = 1000000,
    PACKET_SIZE_MAX = 65536,
    WAITING_MAX = 10000, /* packets on one way; more are lost, as by a router */
    READ_AT_A_TIME = 64, /* packets of one host, before others have their turn */
    HEAD_SIZE = 16,      /* half of all damage hits the first bytes of what a packet carries */
    OVERTAKEN_NS_MIN = 1000 * 1000,
    OVERTAKEN_NS_MAX = 20 * 1000 * 1000
};

/* Of an IPv4 packet, and from the beginning of a TCP segment. */
enum { IP_HEAD = 20, IP_AT_PROTOCOL = 9, IP_AT_CHECKSUM = 10, IP_AT_FROM = 12, IP_AT_TO = 16 };
enum {
    TCP_HEAD = 20,
    TCP_AT_SEQ = 4,
    TCP_AT_ACK = 8,
    TCP_AT_WORDS = 12,
    TCP_AT_FLAGS = 13,
    TCP_AT_CHECKSUM = 16
};
enum { FLAG_FIN = 1, FLAG_SYN = 2, FLAG_RST = 4, FLAG_ACK = 16 };

struct rule {
    u32 loss, corrupt, duplicate, reorder; /* parts in a million */
    u64 delay_ns_min, delay_ns_max;
    bool hold;
    u32 mtu;
};

struct packet {
    struct packet *next;
    u64 due_ns;
    size_t size;
    u8 data[];
};

/* From one host to another one. */
struct way {
    struct way *next;
    int from, to;
    struct rule rule;
    struct packet *first, *last; /* by the time when they are due */
    size_t waiting;              /* packets */
    u64 in_order_ns;             /* when the last one is due that others must not overtake */
    enum { GO_ON, RESET_ONE, RESET_BOTH } reset; /* the next connection that speaks */
};

struct counts {
    unsigned long long lost, late, twice, overtaken, damaged, forged, reset; /* packets */
};

static struct {
    struct pollfd polls[1 + HOSTS_MAX]; /* commands, and the hosts */
    int numbers[1 + HOSTS_MAX];
    nfds_t count;
    struct way *ways;
    struct rng rng;
    struct counts counts;
} net;

static void check(bool held, const char *what)
{
    if (!held) {
        fprintf(stderr, "switch: %s: %s\n", what, strerror(errno));
        exit(71);
    }
}

/* ---- packets ---- */

static u16 get_u16(const u8 *from)
{
    return (u16)(from[0] << 8 | from[1]);
}

static void put_u16(u8 *to, u16 value)
{
    to[0] = (u8)(value >> 8);
    to[1] = (u8)value;
}

static u16 fold(u64 sum)
{
    while (sum >> 16 != 0)
        sum = (sum & 0xffff) + (sum >> 16);
    return (u16)sum;
}

/* The sum of so many bytes, as the checksums of IP and TCP have it; `size` is even. */
static u64 sum_of(const u8 *data, size_t size)
{
    u64 sum = 0;
    for (size_t i = 0; i < size; i += 2)
        sum += get_u16(data + i);
    return sum;
}

/* The TCP segment in a packet, and its size; NULL where there is none. */
static u8 *tcp_of(u8 *data, size_t size, size_t *tcp_size)
{
    size_t at = (size_t)(data[0] & 15) * 4;
    if (at < IP_HEAD || size < at + TCP_HEAD || data[IP_AT_PROTOCOL] != IPPROTO_TCP)
        return NULL;
    *tcp_size = size - at;
    return data + at;
}

/* Changes a byte of a TCP segment, and the checksum with it [RFC 1624]. */
static void forge(u8 *tcp, size_t at, u8 value)
{
    int shift = at % 2 == 0 ? 8 : 0;
    u16 old = (u16)(tcp[at] << shift), new = (u16)(value << shift);
    u64 sum = (u64)(u16)~get_u16(tcp + TCP_AT_CHECKSUM) + (u16)~old + new;
    tcp[at] = value;
    put_u16(tcp + TCP_AT_CHECKSUM, (u16)~fold(sum));
}

static void damage(u8 *data, size_t size)
{
    size_t tcp_size = 0;
    u8 *tcp = tcp_of(data, size, &tcp_size);
    size_t head = tcp != NULL ? (size_t)(tcp[TCP_AT_WORDS] >> 4) * 4 : 0;
    u8 bit = (u8)(1U << rng_range(&net.rng, 0, 7));
    net.counts.damaged++;
    if (head < TCP_HEAD || head >= tcp_size || rng_chance(&net.rng, 1, 2)) {
        data[rng_range(&net.rng, IP_HEAD, size - 1)] ^= bit; /* its receiver will see that */
        return;
    }
    size_t reach = tcp_size - head;
    if (reach > HEAD_SIZE && rng_chance(&net.rng, 1, 2))
        reach = HEAD_SIZE;
    size_t at = head + rng_range(&net.rng, 0, reach - 1);
    forge(tcp, at, tcp[at] ^ bit);
    net.counts.forged++;
}

/* ---- hosts ---- */

static nfds_t find_host(int number)
{
    nfds_t at = 1;
    while (at < net.count && net.numbers[at] != number)
        at++;
    return at;
}

static void remove_host(nfds_t at)
{
    close(net.polls[at].fd);
    net.count--;
    net.polls[at] = net.polls[net.count];
    net.numbers[at] = net.numbers[net.count];
}

static void add_host(int number, int fd)
{
    nfds_t at = find_host(number);
    if (at < net.count)
        remove_host(at);
    check(net.count <= HOSTS_MAX, "too many hosts");
    check(fd >= 0 && fcntl(fd, F_SETFL, O_NONBLOCK) == 0, "the descriptor of a host");
    net.numbers[net.count] = number;
    net.polls[net.count++] = (struct pollfd){.fd = fd, .events = POLLIN};
}

/* A host that is not there, or whose interface is down, takes nothing. */
static void deliver(int to, const u8 *data, size_t size)
{
    nfds_t at = find_host(to);
    if (at == net.count || write(net.polls[at].fd, data, size) != (ssize_t)size)
        net.counts.lost++;
}

/* ---- ways ---- */

static struct way *find_way(int from, int to)
{
    for (struct way *way = net.ways; way != NULL; way = way->next) {
        if (way->from == from && way->to == to)
            return way;
    }
    struct way *way = memory_alloc_zero(1, sizeof(*way));
    way->from = from;
    way->to = to;
    way->next = net.ways;
    net.ways = way;
    return way;
}

static void free_ways_of(int number)
{
    struct way **place = &net.ways;
    while (*place != NULL) {
        struct way *way = *place;
        if (way->from != number && way->to != number) {
            place = &way->next;
            continue;
        }
        *place = way->next;
        while (way->first != NULL) {
            struct packet *packet = way->first;
            way->first = packet->next;
            memory_free(packet);
        }
        memory_free(way);
    }
}

/* Puts a packet where it belongs by its time. */
static void enqueue(struct way *way, struct packet *packet)
{
    struct packet **place = &way->first;
    if (way->last != NULL && way->last->due_ns <= packet->due_ns)
        place = &way->last->next;
    while (*place != NULL && (*place)->due_ns <= packet->due_ns)
        place = &(*place)->next;
    packet->next = *place;
    *place = packet;
    if (packet->next == NULL)
        way->last = packet;
    else
        net.counts.overtaken++;
    way->waiting++;
}

static void send_on_its_way(struct way *way, const u8 *data, size_t size, u64 now_ns)
{
    const struct rule *rule = &way->rule;
    if (way->waiting >= WAITING_MAX) {
        net.counts.lost++;
        return;
    }
    struct packet *packet = memory_alloc(sizeof(*packet) + size);
    u64 delay_ns = rng_range(&net.rng, rule->delay_ns_min, rule->delay_ns_max);
    *packet = (struct packet){.size = size, .due_ns = now_ns + delay_ns};
    memcpy(packet->data, data, size);
    net.counts.late += delay_ns > 0 || rule->hold;
    if (rng_chance(&net.rng, rule->reorder, MILLION)) {
        packet->due_ns += rng_range(&net.rng, OVERTAKEN_NS_MIN, OVERTAKEN_NS_MAX);
    } else {
        packet->due_ns = u64_max(packet->due_ns, way->in_order_ns);
        way->in_order_ns = packet->due_ns;
    }
    if (rng_chance(&net.rng, rule->corrupt, MILLION))
        damage(packet->data, size);
    enqueue(way, packet);
}

/* Delivers what is due. Returns when the next packet is. */
static u64 look_after(struct way *way, u64 now_ns)
{
    while (way->first != NULL && !way->rule.hold) {
        struct packet *packet = way->first;
        if (packet->due_ns > now_ns)
            return packet->due_ns;
        way->first = packet->next;
        if (way->first == NULL)
            way->last = NULL;
        way->waiting--;
        deliver(way->to, packet->data, packet->size);
        memory_free(packet);
    }
    return UINT64_MAX;
}

/* A segment that ends a connection, for who expects `seq` next; addresses and ports are those of
 * the packet `like`, whose TCP segment is `tcp`. */
static void send_reset(const u8 *like, const u8 *tcp, bool back, const u8 *seq, int to)
{
    u8 data[IP_HEAD + TCP_HEAD] = {0x45, 0, 0, sizeof(data), 0, 0, 0x40, 0, 64, IPPROTO_TCP};
    u8 *reset = data + IP_HEAD;
    memcpy(data + IP_AT_FROM, like + (back ? IP_AT_TO : IP_AT_FROM), 4);
    memcpy(data + IP_AT_TO, like + (back ? IP_AT_FROM : IP_AT_TO), 4);
    put_u16(data + IP_AT_CHECKSUM, (u16)~fold(sum_of(data, IP_HEAD)));
    memcpy(reset, tcp + (back ? 2 : 0), 2);
    memcpy(reset + 2, tcp + (back ? 0 : 2), 2);
    memcpy(reset + TCP_AT_SEQ, seq, 4);
    reset[TCP_AT_WORDS] = (TCP_HEAD / 4) << 4;
    reset[TCP_AT_FLAGS] = FLAG_RST;
    u64 sum = sum_of(data + IP_AT_FROM, 8) + IPPROTO_TCP + TCP_HEAD + sum_of(reset, TCP_HEAD);
    put_u16(reset + TCP_AT_CHECKSUM, (u16)~fold(sum));
    deliver(to, data, sizeof(data));
}

/* Whether the packet belonged to an established connection, which has ended now. */
static bool end_connection(const struct way *way, u8 *data, size_t size)
{
    size_t tcp_size = 0;
    const u8 *tcp = tcp_of(data, size, &tcp_size);
    if (tcp == NULL ||
        (tcp[TCP_AT_FLAGS] & (FLAG_FIN | FLAG_SYN | FLAG_RST | FLAG_ACK)) != FLAG_ACK)
        return false;
    send_reset(data, tcp, false, tcp + TCP_AT_SEQ, way->to);
    if (way->reset == RESET_BOTH)
        send_reset(data, tcp, true, tcp + TCP_AT_ACK, way->from);
    net.counts.reset++;
    return true;
}

static void take_packet(int from, u8 *data, size_t size, u64 now_ns)
{
    if (size < IP_HEAD || data[0] >> 4 != 4)
        return; /* kernels greet their neighbours in IPv6 */
    struct way *way = find_way(from, get_u16(data + IP_AT_TO + 2));
    if (way->reset != GO_ON && end_connection(way, data, size)) {
        way->reset = GO_ON;
        return;
    }
    if ((way->rule.mtu != 0 && size > way->rule.mtu) ||
        rng_chance(&net.rng, way->rule.loss, MILLION)) {
        net.counts.lost++;
        return;
    }
    send_on_its_way(way, data, size, now_ns);
    if (rng_chance(&net.rng, way->rule.duplicate, MILLION)) {
        net.counts.twice++;
        send_on_its_way(way, data, size, now_ns);
    }
}

/* Returns whether the host is still there. */
static bool take_packets(nfds_t at, u64 now_ns)
{
    static u8 data[PACKET_SIZE_MAX];
    for (int i = 0; i < READ_AT_A_TIME; i++) {
        ssize_t got = read(net.polls[at].fd, data, sizeof(data));
        if (got <= 0)
            return got < 0 && (errno == EAGAIN || errno == EINTR);
        take_packet(net.numbers[at], data, (size_t)got, now_ns);
    }
    return true;
}

/* ---- commands ---- */

static void obey(const char *line, int fd)
{
    int from, to;
    unsigned loss, corrupt, duplicate, reorder, hold, both, mtu = 0;
    unsigned long long low, high;
    if (sscanf(line, "host %d", &to) == 1) {
        add_host(to, fd);
    } else if (sscanf(line, "gone %d", &to) == 1) {
        nfds_t at = find_host(to);
        if (at < net.count)
            remove_host(at);
        free_ways_of(to);
    } else if (sscanf(line, "rule %d %d %u %llu %llu %u %u %u %u %u", &from, &to, &loss, &low,
                      &high, &corrupt, &duplicate, &reorder, &hold, &mtu) >= 9) {
        find_way(from, to)->rule = (struct rule){
            loss, corrupt, duplicate, reorder, low * NS_PER_US, high * NS_PER_US, hold != 0, mtu};
    } else if (sscanf(line, "reset %d %d %u", &from, &to, &both) == 3) {
        find_way(from, to)->reset = both ? RESET_BOTH : RESET_ONE;
    } else if (strcmp(line, "counts") != 0) {
        errno = EINVAL;
        check(false, line);
    }
    const struct counts *counts = &net.counts;
    char answer[200];
    int size = snprintf(answer, sizeof(answer), "%llu %llu %llu %llu %llu %llu %llu", counts->lost,
                        counts->late, counts->twice, counts->overtaken, counts->damaged,
                        counts->forged, counts->reset);
    check(send(STDIN_FILENO, answer, (size_t)size, MSG_NOSIGNAL) == size, "answer");
}

/* Returns whether there may be more. */
static bool take_command(void)
{
    char line[200];
    union {
        struct cmsghdr head;
        char data[CMSG_SPACE(sizeof(int))];
    } more;
    struct iovec part = {line, sizeof(line) - 1};
    struct msghdr message = {
        .msg_iov = &part, .msg_iovlen = 1, .msg_control = &more, .msg_controllen = sizeof(more)};
    ssize_t got = recvmsg(STDIN_FILENO, &message, MSG_CMSG_CLOEXEC);
    if (got <= 0)
        return got < 0 && errno == EINTR;
    line[got] = '\0';
    int fd = -1;
    const struct cmsghdr *head = CMSG_FIRSTHDR(&message);
    if (head != NULL && head->cmsg_type == SCM_RIGHTS)
        memcpy(&fd, CMSG_DATA(head), sizeof(fd));
    obey(line, fd);
    return true;
}

int main(void)
{
    bool more = true;
    process_begin("switch");
    rng_init(&net.rng, rng_entropy());
    net.polls[net.count++] = (struct pollfd){.fd = STDIN_FILENO, .events = POLLIN};
    while (more) {
        u64 now_ns = clock_monotonic_ns(), next_ns = now_ns + NS_PER_S;
        for (struct way *way = net.ways; way != NULL; way = way->next)
            next_ns = u64_min(next_ns, look_after(way, now_ns));
        struct timespec left = {.tv_nsec = (long)u64_min(next_ns - now_ns, NS_PER_S - 1)};
        check(ppoll(net.polls, net.count, &left, NULL) >= 0 || errno == EINTR, "ppoll");
        now_ns = clock_monotonic_ns();
        for (nfds_t at = net.count; at-- > 1;) {
            if (net.polls[at].revents != 0 && !take_packets(at, now_ns))
                remove_host(at);
        }
        if (net.polls[0].revents != 0)
            more = take_command();
    }
    return 0;
}
