/* load.c - clients that write and read, and measure how long each answer takes: one load for all
 * servers.
 *
 *   load [OPTION...] PORT CLIENTS PIPELINE SECONDS
 *
 *   --keys N      random ones of so many keys (100,000)
 *   --first N     the number of the first of them (0)
 *   --value N     bytes of a value (256)
 *   --gets N      so many commands of 100 read; the others write (0)
 *   --pairs       each write is followed by a read, instead of --gets
 *   --rate N      open loop: so many commands a second are due, whatever has been answered
 *   --fill        writes each key once, in order, however long that takes
 *   --etcd        speaks etcd's protocol; else Redis'
 *   --lock SHA    each client acquires a lock of its own and releases it with this script, in turn
 *   --group       each client adds a stream entry, reads one in a group and acknowledges it
 *   --multi       writes are transactions that set the key and the next one
 *   --waitaof     WAITAOF 1 1 follows each pipeline of SETs, which count when it returns
 *   --wait-first  WAIT 1 precedes each WAITAOF. Otherwise a lone client awaits the SETs' replies
 *                 first, because its pipelined WAITAOF would stall.
 *   --series      also reports the rate and p99 of each whole second
 *   --command WORDS   an operation is this command, or up to 32; __rand_int__ is the key's number
 *   --receive WORDS   receivers repeat this blocking command, or send this SUBSCRIBE once. They
 * must get every job or message; a lone client without a pipeline waits for each.
 *   --expect TEXT     replies to the preceding --command or --receive begin with this text
 *   --receivers N, --receiver-port N   their number (1) and their server (PORT)
 *   --spread N,N  the clients connect to these ports in turn, instead of PORT
 *   --readonly    each client first sends READONLY
 *   --tls FILE    speaks TLS, and trusts the authorities in this file
 *   --user NAME   logs in as this user, with the password in LOAD_PASSWORD
 *
 * In a closed loop each client sends PIPELINE commands at once, and the next ones when all are
 * answered: a server that halts is asked less meanwhile. In an open loop commands are due at random
 * moments, as from many clients who do not know of each other, and a wait counts from when a
 * command was due, though it may be sent later. One thread serves all clients, so that little of
 * the processor is taken from the servers beside it. Each answer is checked: a write's must be OK,
 * a read's the value that belongs to its key. Prints one line of JSON:
 *
 *   sent        commands in all, warm-up included, each of them answered: what costs are divided by
 *   rate        commands a second that were answered rightly, after the warm-up
 *   p50, p99, p999, longest   milliseconds from when it was due to the answer, of those after the
 *               warm-up
 *   errors      answers that were not right; the first of them goes to standard error
 *   cpu         microseconds of processor that the load itself took for a command
 *   sleeps      how often it had to be woken
 *
 * Ends with 69 when a connection ends, or nothing is answered for ten seconds (a minute with
 * --fill or --series). */
#include <arpa/inet.h>
#include <errno.h>
#include <getopt.h>
#include <math.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sysexits.h>
#include <time.h>

#include "load.h"

enum { CLIENTS_MAX = 10000, PIPELINE_MAX = 9999, RATE_MAX = 10 * 1000 * 1000, VALUE_MAX = 8 << 20 };
#define WARM_UP_NS  (200 * NS_PER_MS)
#define PATIENCE_NS ((fill || has_series ? 60U : 10U) * NS_PER_S)

u32 load_value_size = 256;
static const struct protocol *protocol = &load_resp;
static u32 count, pipeline, keys = 100000, first, gets, rate; /* rate 0: a closed loop */
static bool fill, pairs, has_series, has_receivers, is_readonly;
static u16 ports[16]; /* of --spread */
static u32 port_count;
static u32 receiver_count = 1, receiver_port; /* port 0: that of the clients */
static const char *authorities, *user;        /* NULL: no TLS, no AUTH */

static struct client clients[CLIENTS_MAX], receivers[CLIENTS_MAX];
static struct waits waits, *series; /* of the run, and of the correct replies in each second */
static int epoll;
static u64 sent, owed, right, errors, filled;
static u64 begin_ns, end_ns; /* of what is measured */
static u64 last_answer_ns;

void load_check(bool held, const char *what)
{
    if (!held) {
        fprintf(stderr, "load: %s: %s\n", what, strerror(errno));
        exit(EX_UNAVAILABLE);
    }
}

static u64 now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (u64)now.tv_sec * NS_PER_S + (u64)now.tv_nsec;
}

static u64 random_number(void)
{
    static u64 state = 88172645463325252; /* xorshift64: each run uses the same keys */
    state ^= state << 13;
    state ^= state >> 7;
    state ^= state << 17;
    return state;
}

void load_digits(char *to, u32 key)
{
    for (int i = DIGITS - 1; i >= 0; i--, key /= 10)
        to[i] = (char)('0' + key % 10);
}

char *load_room(struct client *client, size_t size)
{
    if (client->end + size > client->capacity) {
        client->capacity = 2 * client->capacity + size;
        client->unsent = realloc(client->unsent, client->capacity);
        load_check(client->unsent != NULL, "memory");
    }
    client->end += size;
    return client->unsent + client->end - size;
}

/* ---- sending ---- */

/* Hands the socket what it takes; the rest follows when it takes more. */
static void flush(struct client *client)
{
    while (client->tls == NULL && client->begin < client->end) {
        ssize_t size = send(client->fd, client->unsent + client->begin, client->end - client->begin,
                            MSG_NOSIGNAL | MSG_DONTWAIT);
        if (size < 0 && errno == EAGAIN)
            break;
        load_check(size > 0, "send");
        client->begin += (size_t)size;
    }
    bool blocked = client->tls != NULL ? !load_send_tls(client) : client->begin < client->end;
    if (!blocked)
        client->begin = client->end = 0;
    if (blocked != client->blocked) {
        struct epoll_event event = {.events = EPOLLIN | (blocked ? EPOLLOUT : 0),
                                    .data.ptr = client};
        load_check(epoll_ctl(epoll, EPOLL_CTL_MOD, client->fd, &event) == 0, "epoll");
        client->blocked = blocked;
    }
}

static void ask(struct client *client, u64 due_ns)
{
    struct asked asked = {.due_ns = due_ns};
    asked.key = first + (u32)(fill ? filled++ : random_number() % keys);
    asked.get = pairs ? client->owed % 2 == 1 : gets > 0 && random_number() % 100 < gets;
    protocol->ask(client, &asked);
    client->owed++;
    owed++;
    sent++;
}

/* A closed loop: the client's next commands, unless all has been sent. */
static void ask_next(struct client *client)
{
    u64 now = now_ns();
    for (u32 i = 0; i < pipeline && (fill ? filled < keys : now < end_ns); i++)
        ask(client, now);
    if (load_waits_for_aof && !load_waits_after_replies && gets == 0 && client->owed > 0)
        load_ask_for_aof(client);
    flush(client);
}

/* An open loop: sends what is due. Returns when the next one is. */
static u64 ask_due(u64 now)
{
    static u64 due_ns, turn;
    due_ns = due_ns == 0 ? now : due_ns;
    for (; due_ns <= now && due_ns < end_ns; turn++) {
        struct client *client = &clients[turn % count];
        ask(client, due_ns);
        flush(client);
        double part = (double)(random_number() >> 11) / (double)(1ULL << 53);
        due_ns += (u64)(-log(1 - part) * 1e9 / rate);
    }
    return due_ns;
}

/* ---- answers ---- */

void load_answered(struct client *client, const struct asked *asked, const char *wrong, size_t size,
                   u64 now)
{
    if (wrong != NULL && errors == 0)
        fprintf(stderr, "load: the first error: %.*s", (int)size, wrong);
    errors += wrong != NULL;
    right += wrong == NULL && now >= begin_ns && now < end_ns;
    if (asked->due_ns >= begin_ns)
        waits_add(&waits, now - asked->due_ns);
    if (has_series && wrong == NULL && now >= begin_ns && now < end_ns)
        waits_add(&series[(now - begin_ns) / NS_PER_S], now - asked->due_ns);
    last_answer_ns = now;
    client->owed--;
    owed--;
}

static void take_answers(struct client *client, u64 now)
{
    static char answers[256 * 1024];
    size_t size = load_receive(client, answers, sizeof(answers));
    errno = EPROTO; /* what is wrong with what came */
    protocol->take(client, answers, size, now);
}

/* ---- a run ---- */

static void join(struct client *client, u16 port)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port)};
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = client};
    int on = 1;
    client->fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    load_check(connect(client->fd, (struct sockaddr *)&address, sizeof(address)) == 0, "connect");
    load_check(setsockopt(client->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) == 0,
               "TCP_NODELAY");
    load_check(epoll_ctl(epoll, EPOLL_CTL_ADD, client->fd, &event) == 0, "epoll");
    const char *password = getenv("LOAD_PASSWORD");
    if (authorities != NULL)
        load_shake_hands(client, authorities);
    if (user != NULL)
        load_log_in(client, user, password != NULL ? password : "");
    if (is_readonly)
        load_send_expecting_ok(client, "READONLY\r\n");
    protocol->join(client);
}

/* Returns when a subscription is confirmed, so that no message precedes it. */
static void join_receiver(struct client *client, u16 port)
{
    client->is_receiver = true;
    join(client, port);
    flush(client);
    while (client->owed > 0) {
        struct pollfd readable = {.fd = client->fd, .events = POLLIN};
        errno = ETIMEDOUT;
        load_check(poll(&readable, 1, (int)(PATIENCE_NS / NS_PER_MS)) == 1, "SUBSCRIBE");
        take_answers(client, now_ns());
    }
}

/* Waits for answers, but not beyond the next command of an open loop. */
static void wait_and_take(u64 next_due_ns)
{
    struct epoll_event events[256];
    u64 now = now_ns(), until = last_answer_ns + PATIENCE_NS;
    until = next_due_ns < until ? next_due_ns : until;
    u64 left = until > now ? until - now : 0;
    struct timespec wait = {(time_t)(left / NS_PER_S), (long)(left % NS_PER_S)};
    int ready = epoll_pwait2(epoll, events, 256, &wait, NULL);
    load_check(ready >= 0, "epoll");
    for (int i = 0; i < ready; i++) {
        struct client *client = events[i].data.ptr;
        now = now_ns();
        if (events[i].events & ~(u32)EPOLLOUT)
            take_answers(client, now);
        if (client->owed == 0 && rate == 0 && !client->is_receiver)
            ask_next(client);
        else if (client->blocked || client->begin < client->end)
            flush(client);
    }
    if (load_awaits_delivery && clients[0].owed == 0)
        ask_next(&clients[0]);
    errno = ETIMEDOUT;
    load_check(load_undelivered <= 0 || now_ns() < last_answer_ns + PATIENCE_NS,
               "a job or message was not delivered");
    load_check(owed == 0 || now_ns() < last_answer_ns + PATIENCE_NS, "no answer");
}

static void run(double seconds)
{
    last_answer_ns = now_ns();
    begin_ns = last_answer_ns + (fill ? 0 : WARM_UP_NS);
    end_ns = fill ? UINT64_MAX : begin_ns + (u64)(seconds * 1e9);
    if (rate == 0)
        for (u32 i = 0; i < count; i++)
            ask_next(&clients[i]);
    for (u64 now = now_ns(); owed > 0 || load_undelivered > 0 || (rate > 0 && now < end_ns);
         now = now_ns()) {
        u64 next_ns = rate > 0 ? ask_due(now) : UINT64_MAX;
        last_answer_ns = owed > 0 || load_undelivered > 0 ? last_answer_ns : now;
        next_ns = next_ns < end_ns ? next_ns : end_ns;
        wait_and_take(now < end_ns ? next_ns : UINT64_MAX);
    }
}

static void report(double seconds)
{
    struct rusage used;
    getrusage(RUSAGE_SELF, &used);
    double cpu_us = (double)(used.ru_utime.tv_sec + used.ru_stime.tv_sec) * 1e6 +
                    (double)(used.ru_utime.tv_usec + used.ru_stime.tv_usec);
    seconds = fill ? (double)(now_ns() - begin_ns) / 1e9 : seconds;
    printf("{\"sent\": %llu, \"rate\": %.1f, \"p50\": %.4f, \"p99\": %.4f, \"p999\": %.4f, "
           "\"longest\": %.4f, \"errors\": %llu, \"cpu\": %.3f, \"sleeps\": %ld",
           (unsigned long long)sent, (double)right / seconds, waits_part_ms(&waits, 0.5),
           waits_part_ms(&waits, 0.99), waits_part_ms(&waits, 0.999), waits_longest_ms(&waits),
           (unsigned long long)errors, cpu_us / (double)sent, used.ru_nvcsw);
    if (has_series) {
        printf(", \"series\": [");
        for (u32 i = 0; i < (u32)seconds; i++)
            printf("%s[%llu, %.3f]", i > 0 ? ", " : "", (unsigned long long)series[i].count,
                   waits_part_ms(&series[i], 0.99));
        printf("]");
    }
    printf("}\n");
}

/* ---- the command line ---- */

/* A whole number between two, or the end. */
static u32 number(const char *text, u32 least, u32 most)
{
    char *end;
    unsigned long value = strtoul(text, &end, 10);
    if (*text < '0' || *text > '9' || *end != '\0' || value < least || value > most) {
        fprintf(stderr, "load: %s is not between %u and %u\n", text, least, most);
        exit(EX_USAGE);
    }
    return (u32)value;
}

static void usage(void)
{
    fprintf(stderr,
            "usage: load [--keys N] [--first N] [--value N] [--gets N] [--rate N] [--fill] [--etcd]"
            " [--pairs] [--multi] [--lock SHA] [--group]"
            " [--waitaof] [--series] [--command WORDS] [--receive WORDS] [--expect TEXT]"
            " [--wait-first] [--receivers N] [--receiver-port N] [--spread N,N] [--readonly]"
            " [--tls FILE] [--user NAME] PORT CLIENTS PIPELINE SECONDS\n");
    exit(EX_USAGE);
}

static bool read_operation_option(int option)
{
    switch (option) {
    case 'c':
        protocol = &load_commands;
        return load_add_command(optarg);
    case 'x':
        return load_expect(optarg);
    case 'R':
        has_receivers = true;
        load_set_receive(optarg);
        return true;
    case 'N':
        receiver_count = number(optarg, 1, CLIENTS_MAX);
        return true;
    case 'P':
        receiver_port = number(optarg, 1, UINT16_MAX);
        return true;
    case 'S':
        while (optarg != NULL && port_count < ARRAY_LENGTH(ports))
            ports[port_count++] = (u16)number(strsep(&optarg, ","), 1, UINT16_MAX);
        return optarg == NULL;
    case 'o':
        is_readonly = true;
        return true;
    default:
        return false;
    }
}

static bool options_conflict(void)
{
    return (fill && (rate > 0 || gets > 0 || pairs || has_series)) ||
           (load_waits_for_aof &&
            (rate > 0 || gets % 100 != 0 || pairs || protocol != &load_resp)) ||
           (protocol == &load_commands ? rate > 0 : has_receivers);
}

static void read_options(int argc, char **argv)
{
    static const struct option options[] = {
        {"keys", 1, NULL, 'k'},      {"first", 1, NULL, 'n'},         {"value", 1, NULL, 'v'},
        {"gets", 1, NULL, 'g'},      {"rate", 1, NULL, 'r'},          {"fill", 0, NULL, 'f'},
        {"etcd", 0, NULL, 'e'},      {"tls", 1, NULL, 't'},           {"user", 1, NULL, 'u'},
        {"lock", 1, NULL, 'l'},      {"group", 0, NULL, 'G'},         {"pairs", 0, NULL, 'p'},
        {"multi", 0, NULL, 'm'},     {"waitaof", 0, NULL, 'w'},       {"series", 0, NULL, 's'},
        {"command", 1, NULL, 'c'},   {"expect", 1, NULL, 'x'},        {"receive", 1, NULL, 'R'},
        {"receivers", 1, NULL, 'N'}, {"receiver-port", 1, NULL, 'P'}, {"wait-first", 0, NULL, 'W'},
        {"spread", 1, NULL, 'S'},    {"readonly", 0, NULL, 'o'},      {NULL, 0, NULL, 0},
    };
    for (int option; (option = getopt_long(argc, argv, "", options, NULL)) != -1;) {
        if (option == 'k')
            keys = number(optarg, 1, UINT32_MAX);
        else if (option == 'n')
            first = number(optarg, 0, UINT32_MAX);
        else if (option == 'v')
            load_value_size = number(optarg, VALUE_SIZE_MIN, VALUE_MAX);
        else if (option == 'g')
            gets = number(optarg, 0, 100);
        else if (option == 'r')
            rate = number(optarg, 1, RATE_MAX);
        else if (option == 'f')
            fill = true;
        else if (option == 'p')
            pairs = true;
        else if (option == 'e')
            protocol = &load_etcd;
        else if (option == 'l')
            load_release_sha = optarg;
        else if (option == 'G')
            protocol = &load_groups;
        else if (option == 'm')
            load_write = LOAD_MULTI;
        else if (option == 't')
            authorities = optarg;
        else if (option == 'u')
            user = optarg;
        else if (option == 'w')
            load_waits_for_aof = true;
        else if (option == 'W')
            load_waits_first = true;
        else if (option == 's')
            has_series = true;
        else if (!read_operation_option(option))
            usage();
    }
    if (argc - optind != 4 || options_conflict())
        usage();
}

int main(int argc, char **argv)
{
    read_options(argc, argv);
    u16 port = (u16)number(argv[optind], 1, UINT16_MAX);
    count = number(argv[optind + 1], 1, CLIENTS_MAX);
    pipeline = number(argv[optind + 2], 1, PIPELINE_MAX);
    double seconds = strtod(argv[optind + 3], NULL);
    epoll = epoll_create1(EPOLL_CLOEXEC);
    prctl(PR_SET_TIMERSLACK, 1000); /* an open loop sends when it is due */
    for (u32 i = 0; i < count; i++)
        join(&clients[i], port_count > 0 ? ports[i % port_count] : port);
    for (u32 i = 0; has_receivers && i < receiver_count; i++)
        join_receiver(&receivers[i], receiver_port != 0 ? (u16)receiver_port : port);
    load_awaits_delivery = has_receivers && count == 1 && pipeline == 1;
    load_waits_after_replies = count == 1 && !load_waits_first;
    series = calloc(has_series ? (size_t)seconds + 1 : 1, sizeof(*series));
    load_check(series != NULL, "memory");
    run(seconds);
    report(seconds);
    return 0;
}
