/* sockets.c - see sockets.h. */
#include "common/sockets.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sched.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/resolver.h"
#include "common/tcp.h"

enum { BACKLOG = 1024, SEND_FLAGS = MSG_DONTWAIT | MSG_NOSIGNAL };

/* The caller has resolved its own name just before. */
#define RESOLVE_NS_MAX (5 * NS_PER_S)

/* ---- listening ---- */

enum error_code sockets_listen(struct listeners *listeners, const char *address,
                               struct error *error)
{
    struct resolver resolver = {0};
    struct addrinfo *found = NULL;
    enum error_code code = resolver_ask(&resolver, address, true, -1,
                                        clock_monotonic_ns() + RESOLVE_NS_MAX, &found, error);
    if (code == ERROR_NONE) {
        code = listeners_open(listeners, found, address, BACKLOG, error);
        freeaddrinfo(found);
    }
    resolver_deinit(&resolver);
    return code;
}

int sockets_accept(const struct listeners *listeners)
{
    return listeners_accept(listeners);
}

u16 sockets_listening_port(const struct listeners *listeners)
{
    return listeners_port(listeners);
}

void sockets_stop_listening(struct listeners *listeners)
{
    listeners_close(listeners);
}

u64 sockets_obtain_descriptors(u64 wanted)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= wanted)
        return wanted;
    u64 before = limit.rlim_cur;
    limit.rlim_cur = u64_min(limit.rlim_max, wanted);
    return setrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : before;
}

/* ---- one connection ---- */

ssize_t sockets_receive(int fd, void *to, size_t room)
{
    return TEMP_FAILURE_RETRY(recv(fd, to, room, MSG_DONTWAIT));
}

ssize_t sockets_send(int fd, const void *bytes, size_t size)
{
    return TEMP_FAILURE_RETRY(send(fd, bytes, size, SEND_FLAGS));
}

ssize_t sockets_send_pieces(int fd, struct iovec *pieces, size_t count)
{
    /* Nearly always there is one piece, and then the kernel need not copy a header and a list. */
    if (count == 1)
        return sockets_send(fd, pieces[0].iov_base, pieces[0].iov_len);
    const struct msghdr message = {.msg_iov = pieces, .msg_iovlen = count};
    return TEMP_FAILURE_RETRY(sendmsg(fd, &message, SEND_FLAGS));
}

static u64 queued_bytes(int fd, unsigned long queue)
{
    int bytes = 0;
    return ioctl(fd, queue, &bytes) == 0 && bytes > 0 ? (u64)bytes : 0;
}

bool sockets_has_input(int fd)
{
    return queued_bytes(fd, SIOCINQ) > 0;
}

u64 sockets_unacknowledged(int fd)
{
    return queued_bytes(fd, SIOCOUTQ);
}

bool sockets_has_hung_up(int fd)
{
    struct pollfd socket = {.fd = fd, .events = POLLRDHUP};
    return poll(&socket, 1, 0) > 0;
}

bool sockets_has_timed_out(int fd)
{
    int failure = 0;
    socklen_t size = sizeof(failure);
    return getsockopt(fd, SOL_SOCKET, SO_ERROR, &failure, &size) == 0 &&
           (failure == ETIMEDOUT || failure == EHOSTUNREACH);
}

u64 sockets_input_age_ns(int fd)
{
    return tcp_input_age_ns(fd);
}

bool sockets_host_is_gone(int fd, u64 silence_ns)
{
    return tcp_host_is_gone(fd, silence_ns);
}

void sockets_tune(int fd, u64 idle_s, u64 interval_s)
{
    tcp_tune(fd, idle_s, interval_s);
}

bool sockets_address(int fd, bool peer, struct sockaddr_storage *address)
{
    socklen_t size = sizeof(*address);
    return (peer ? getpeername(fd, (struct sockaddr *)address, &size)
                 : getsockname(fd, (struct sockaddr *)address, &size)) == 0;
}

bool sockets_cork(int fd, bool corked)
{
    const int on = corked;
    /* The held bytes would have carried the ACK, for which Nagle's algorithm waits at the peer. */
    if (corked)
        (void)setsockopt(fd, IPPROTO_TCP, TCP_QUICKACK, &on, sizeof(on));
    return setsockopt(fd, IPPROTO_TCP, TCP_CORK, &on, sizeof(on)) == 0;
}

void sockets_shut_output(int fd)
{
    (void)shutdown(fd, SHUT_WR);
}

void sockets_close(int fd)
{
    if (fd >= 0)
        (void)close(fd);
}

/* ---- readiness ---- */

bool poller_open(struct poller *poller)
{
    poller->set = epoll_create1(EPOLL_CLOEXEC);
    poller->wake = poller->set < 0 ? -1 : eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    return poller->wake >= 0 && poller_add(poller, poller->wake, EPOLLIN, poller);
}

void poller_close(struct poller *poller)
{
    sockets_close(poller->wake);
    sockets_close(poller->set);
    *poller = (struct poller){-1, -1};
}

int poller_spare(const struct poller *poller)
{
    return fcntl(poller->wake, F_DUPFD_CLOEXEC, 0);
}

bool poller_add(struct poller *poller, int fd, u32 interest, void *tag)
{
    struct epoll_event event = {.events = interest, .data.ptr = tag};
    return epoll_ctl(poller->set, EPOLL_CTL_ADD, fd, &event) == 0;
}

bool poller_change(struct poller *poller, int fd, u32 interest, void *tag)
{
    struct epoll_event event = {.events = interest, .data.ptr = tag};
    return epoll_ctl(poller->set, EPOLL_CTL_MOD, fd, &event) == 0;
}

void poller_remove(struct poller *poller, int fd)
{
    (void)epoll_ctl(poller->set, EPOLL_CTL_DEL, fd, NULL);
}

int poller_wait(struct poller *poller, struct epoll_event *events, int capacity, int timeout_ms)
{
    int count = epoll_wait(poller->set, events, capacity, timeout_ms);
    for (int i = 0; i < count; i++) {
        u64 wakeups;
        if (events[i].data.ptr == poller)
            (void)!read(poller->wake, &wakeups, sizeof(wakeups));
    }
    return count < 0 ? 0 : count;
}

void poller_wake(const struct poller *poller)
{
    const u64 one = 1;
    /* This fails only when the counter is full, and then the wait ends anyway. */
    (void)!write(poller->wake, &one, sizeof(one));
}

/* On Linux, process 0 means the calling thread alone. Its nice value is kept. */
bool poller_set_batching(bool batching)
{
    const struct sched_param no_priority = {0};
    return sched_getscheduler(0) == (batching ? SCHED_OTHER : SCHED_BATCH) &&
           sched_setscheduler(0, batching ? SCHED_BATCH : SCHED_OTHER, &no_priority) == 0;
}
