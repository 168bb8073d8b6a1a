/* tcp.c - see tcp.h. */
#include "common/tcp.h"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "common/clock.h"

enum { UNANSWERED_MIN = 2 /* packets of the kernel's: one may just be on its way */ };

/* Linux answers at most one window probe in 500 ms, by default. A live host can thus
 * leave one unanswered, and the next one follows up to a second later. */
enum { PROBED_SILENCE_MS_MIN = 2000 };

static void set_option(int fd, int level, int name, u64 value)
{
    int number = (int)value;
    /* A kernel without the option is no reason to stop. */
    (void)setsockopt(fd, level, name, &number, sizeof(number));
}

void tcp_tune(int fd, u64 idle_s, u64 interval_s)
{
    const u64 most_s = 32767; /* the kernel's */
    set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
    set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
    set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, u64_min(idle_s, most_s));
    set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, u64_min(interval_s, most_s));
    set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, TCP_KEEPALIVE_COUNT);
}

void tcp_delay_acks(int fd)
{
    set_option(fd, IPPROTO_TCP, TCP_QUICKACK, 0);
}

bool tcp_host_is_gone(int fd, u64 silence_ns)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof(info);
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0)
        return false; /* what is wrong with it, the next call on it tells */
    if (info.tcpi_probes > 0 && info.tcpi_last_ack_recv < PROBED_SILENCE_MS_MIN)
        return false;
    return info.tcpi_last_ack_recv >= silence_ns / NS_PER_MS &&
           (info.tcpi_probes >= UNANSWERED_MIN || info.tcpi_retransmits >= UNANSWERED_MIN);
}

bool tcp_is_backing_off(int fd, u64 silence_ns)
{
    const u64 delayed_ack_ms = 50;
    struct tcp_info info = {0};
    socklen_t size = sizeof(info);
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0)
        return false;
    u64 due_ms = (info.tcpi_rtt + 4 * (u64)info.tcpi_rttvar) / 1000 + delayed_ack_ms;
    bool is_lost = info.tcpi_retransmits >= UNANSWERED_MIN && info.tcpi_last_data_sent >= due_ms;
    /* Data that cannot leave this host is retried by window probes, although the window is open. */
    bool is_unsent = info.tcpi_probes >= UNANSWERED_MIN && info.tcpi_backoff >= UNANSWERED_MIN &&
                     info.tcpi_snd_wnd >= info.tcpi_snd_mss;
    return (is_lost || is_unsent) && info.tcpi_last_ack_recv >= silence_ns / NS_PER_MS;
}

u64 tcp_round_trip_ns(int fd)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof(info);
    return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 ? info.tcpi_rtt * NS_PER_US : 0;
}

u64 tcp_input_age_ns(int fd)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof(info);
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0)
        return 0;
    return info.tcpi_last_data_recv * NS_PER_MS;
}
