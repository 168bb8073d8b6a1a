/* gateway_link.h - a gateway's link, and what stands in for the socket of each of its lanes.
 *
 * A link is a connection that runs no commands. Its `replies.output` holds frames, so it is sent,
 * encrypted and charged as any client's output is.
 *
 * A lane's *inbox* stands in for the kernel's receive buffer. Its output is copied into the link's,
 * by whichever thread would have sent it, and that thread then sends the link once for all lanes.
 * A lane is *starved* if it has output and credit, but the link's backlog is full. Starved lanes
 * take turns of one frame, in a part of the backlog that the others cannot fill.
 *
 * Locks: a lane's lock may be held while its link's is taken.
 * Lifetime: a lane has a reference to its link, and is closed before it.
 * Thread: the port's, except where noted. */
#ifndef MAILRAFT_CLIENTS_GATEWAY_LINK_H
#define MAILRAFT_CLIENTS_GATEWAY_LINK_H

#include <sys/types.h>

#include "common/gateway_protocol.h"
#include "server/clients/connection/gateway_stream.h"

struct replies;

/* Unsent bytes of a link from which it is not read, because frames such as STATUS would pile up. */
constexpr u64 GATEWAY_BACKLOG_MAX = 1024 * 1024;

/* ---- the link ---- */

/* Unsent bytes of the link from which there are no turns. From half as many, lanes wait for a turn.
 * No eviction of a lane frees them, so they are a small part of the memory limit. Thread: any. */
u64 gateway_link_backlog_max(const struct replies *link);

/* Makes the port send the link at the end of this round. */
void gateway_link_schedule(struct connection *link);
/* Queues a frame with its payload, whatever the backlog, and schedules the link. */
void gateway_link_put(struct connection *link, const struct gateway_frame *frame);

static inline void gateway_link_detach(struct connection *link, u32 number,
                                       enum gateway_detach detach)
{
    gateway_link_put(
        link, &(struct gateway_frame){.kind = GATEWAY_DETACH, .number = number, .detach = detach});
}

/* ---- a lane's input ---- */

/* As sockets_receive. It grants the gateway as much input as it has taken. */
ssize_t gateway_stream_receive(struct gateway_stream *stream, u8 *to, size_t room);
/* Moves what has not been read of `arrived` to the inbox. */
void gateway_stream_keep(struct gateway_stream *stream);
void gateway_stream_drop_input(struct gateway_stream *stream);

/* ---- a lane's output. Locks: the lane's. Thread: any. ---- */

/* Moves the lane's output to its link, as far as credit and backlog allow. Returns whether that was
 * all. The link must be sent afterwards. */
bool gateway_stream_send_locked(struct replies *lane);

#endif
