/* socket.h - simulated TCP connections between clients and a client port.
 *
 * socket.c and poller.c implement common/sockets.h for the port. This header is the client's end.
 * As in Linux, closing over unread input or receiving after a close sends a reset, and bytes that
 * arrived before a reset can still be read. Clients' hosts never vanish. */
#ifndef MAILRAFT_SIM_PORT_SOCKET_H
#define MAILRAFT_SIM_PORT_SOCKET_H

#include "common/types.h"

struct sim_port;

/* One direction. The counters are bytes since the connection began. */
struct sim_stream {
    u8 *ring; /* `capacity` bytes, for the buffers of both hosts; NULL: both ends are closed */
    u64 capacity;
    u64 written;
    u64 arrived;
    u64 read;
    u64 data_ns;   /* when bytes last arrived at the port */
    u64 due_ns;    /* of the next arrival; 0: none is scheduled */
    bool is_ended; /* by the sender */
    bool end_has_arrived;
    bool is_reset; /* the receiver has got a reset */
};

constexpr u16 SIM_SENTINEL_PORT = 26379;

enum socket_closer { CLOSED_BY_NOBODY, CLOSED_BY_PORT, CLOSED_BY_EXIT };

struct sim_socket {
    struct sim_port *port;
    u32 number; /* also the client's TCP port */
    u64 latency_ns;
    struct sim_stream in; /* from the client to the port */
    struct sim_stream out;
    /* Called as an event when the client may be able to read or write, or was disconnected. */
    void (*notify)(struct sim_socket *socket);
    /* Called before the port shuts the socket's output, or closes it. May be NULL. */
    void (*note_end)(struct sim_socket *socket);
    u64 severed_until_ns; /* what is sent before then, in either direction, arrives only then */
    bool is_for_sentinel; /* set it right after connecting, to reach the Sentinel port */
    bool is_notified;
    bool client_has_closed;

    /* The port's end. */
    bool is_accepted;
    bool is_corked;
    u64 arrived_when_corked; /* `in.arrived` when the port last corked it */
    u32 interest;
    void *tag;             /* NULL: the poller does not watch it */
    u64 read_before_reset; /* `in.read` when the poller reported a reset; UINT64_MAX: it has not */
    enum socket_closer closer;
    bool closed_first; /* before the client did */
};

/* Returns false if nobody listens. The socket must stay in place until the cluster is destroyed. */
bool sim_socket_connect(struct sim_socket *socket, struct sim_port *port, u64 capacity,
                        u64 latency_ns);
/* The same for a connection that the port's process has opened. Returns its descriptor. */
int sim_socket_dial(struct sim_socket *socket, struct sim_port *port, u64 capacity, u64 latency_ns);
/* These return the number of bytes that the buffers allow. */
size_t sim_socket_write(struct sim_socket *socket, const u8 *bytes, size_t size);
size_t sim_socket_read(struct sim_socket *socket, u8 *to, size_t room);
void sim_socket_shut_output(struct sim_socket *socket);
void sim_socket_close(struct sim_socket *socket, bool resets);
/* Whether the client has read everything up to the port's close or reset. */
bool sim_socket_is_over(const struct sim_socket *socket);
void sim_socket_deinit(struct sim_socket *socket);

/* The port's process ends. Without `closed` its host fails, and clients find out later. */
void sim_sockets_drop(struct sim_port *port, bool closed);

/* ---- between socket.c and poller.c ---- */

/* Descriptors are far above the kernel's, so that a stray system call fails. A port's poller,
 * listeners and spare descriptor are their base plus its server ID. */
enum {
    FD_POLLER = 1 << 28,
    FD_LISTENER = FD_POLLER + 256,
    FD_SENTINEL_LISTENER = FD_LISTENER + 256,
    FD_SPARE = FD_SENTINEL_LISTENER + 256,
    FD_SOCKET = FD_SPARE + 256
};

struct sim_socket *sim_socket_of(int fd);
/* The epoll events that hold at the port's end, whatever its interest. */
u32 sim_socket_readiness(const struct sim_socket *socket);
/* A socket or the listener may have become ready. */
void sim_poller_notice(struct sim_port *port, const struct sim_socket *socket);

#endif
