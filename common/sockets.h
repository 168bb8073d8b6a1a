/* sockets.h - what the client port asks of the operating system: sockets and readiness.
 *
 * SEAM. Production links common/sockets.c. The simulator links its own, whose descriptors are
 * unknown to the kernel: the port must not pass them to a system call.
 *
 * Readiness is level-triggered, and uses the flags of epoll.
 *
 * Thread: any. Only sockets_listen and poller_wait block. */
#ifndef MAILRAFT_COMMON_SOCKETS_H
#define MAILRAFT_COMMON_SOCKETS_H

#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include "common/listeners.h"

/* ---- listening ---- */

/* Resolves "host:port", and listens there. Errors: as resolver_ask and listeners_open. */
WARN_UNUSED enum error_code sockets_listen(struct listeners *listeners, const char *address,
                                           struct error *error);
/* As listeners_accept, listeners_port and listeners_close. */
int sockets_accept(const struct listeners *listeners);
u16 sockets_listening_port(const struct listeners *listeners);
void sockets_stop_listening(struct listeners *listeners);

/* Raises the limit on open files to `wanted` if it can. Returns the smaller of the two. */
u64 sockets_obtain_descriptors(u64 wanted);

/* ---- one connection ---- */

/* As recv, send and sendmsg: the number of bytes, or -1 and errno. There is no EINTR or SIGPIPE. */
ssize_t sockets_receive(int fd, void *to, size_t room);
ssize_t sockets_send(int fd, const void *bytes, size_t size);
ssize_t sockets_send_pieces(int fd, struct iovec *pieces, size_t count);

/* Whether received bytes wait to be read. */
bool sockets_has_input(int fd);
/* Bytes that were sent, and that the other host has not acknowledged. */
u64 sockets_unacknowledged(int fd);
/* Whether the other end has closed its sending side, even behind unread input, or has failed. */
bool sockets_has_hung_up(int fd);
/* Whether it has failed because the other host does not answer. Clears the pending error. */
bool sockets_has_timed_out(int fd);
/* As tcp_input_age_ns, tcp_host_is_gone and tcp_tune. */
u64 sockets_input_age_ns(int fd);
bool sockets_host_is_gone(int fd, u64 silence_ns);
void sockets_tune(int fd, u64 idle_s, u64 interval_s);
/* The address of the other end, or of this one. False if it is unknown, as after a reset. */
bool sockets_address(int fd, bool peer, struct sockaddr_storage *address);

/* While corked, the socket holds back the last bytes sent, until its output is shut or for at most
 * 200 ms. Returns false on failure. */
bool sockets_cork(int fd, bool corked);
void sockets_shut_output(int fd);
/* Also for a spare descriptor; -1 is a no-op. Closing over unread input sends a reset. */
void sockets_close(int fd);

/* ---- readiness ---- */

/* Both are -1 while it is closed. */
struct poller {
    int set;
    int wake;
};

/* Returns false and errno on failure; poller_close is due in any case. */
WARN_UNUSED bool poller_open(struct poller *poller);
void poller_close(struct poller *poller);
/* A descriptor that is open only to be closed when none is left; -1: none is left now. */
int poller_spare(const struct poller *poller);

/* `fd` is a socket or the `set` of listeners, and `tag` returns in its events. Closing it removes
 * it. These return false and errno on failure. */
WARN_UNUSED bool poller_add(struct poller *poller, int fd, u32 interest, void *tag);
bool poller_change(struct poller *poller, int fd, u32 interest, void *tag);
void poller_remove(struct poller *poller, int fd);

/* Waits for events, at most `timeout_ms` (-1: no limit), and returns their number. All wake-ups so
 * far are consumed before it returns, and appear as one event whose tag is `poller`. */
int poller_wait(struct poller *poller, struct epoll_event *events, int capacity, int timeout_ms);
/* The timeout with which a wait ends just after `due_ns`; 0 if that time has come. */
static inline int poller_timeout_ms(u64 due_ns, u64 now_ns)
{
    return due_ns <= now_ns ? 0 : (int)((due_ns - now_ns) / NS_PER_MS) + 1;
}
/* Ends the current or the next poller_wait. */
void poller_wake(const struct poller *poller);

/* Moves the calling thread to SCHED_BATCH, or back. Returns false if the system refuses, or if the
 * operator has chosen another policy. */
bool poller_set_batching(bool batching);

#endif
