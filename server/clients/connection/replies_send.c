/* replies_send.c - queues pushes, and writes the output to the socket without blocking. See
 * replies.h. */
#include <errno.h>

#include "common/sockets.h"
#include "common/tls.h"
#include "server/clients/connection/gateway_lane.h"
#include "server/clients/connection/gateway_link.h"
#include "server/clients/connection/replies_inside.h"

enum {
    INLINE_SEND_MAX = 64 * 1024, /* the most queued output that the server thread sends */
    TLS_WRITE_MAX = 32 * 1024,   /* each connection holds its own encrypted copy of this much */
    PUSH_SHARE_MIN = 16 * 1024,
    LINGER_READS = 16, /* that empty the socket of a client that is being closed */
    LINGER_BYTES = 4096
};

/* ---- pushes ---- */

/* Shared bytes do not count against the share. They grow only by what the port has read or taken
 * from a queue in this round, and the eviction at its end finds the client that pins them. */
static bool push_fits_locked(const struct replies *replies, u64 size, bool has_flushed)
{
    const struct output *output = &replies->output;
    if (output->pushed == 0)
        return true;
    if (output->pushed + size > replies->account->output_max)
        return false;
    if (!account_is_exceeded(replies->account))
        return true;
    return has_flushed && u64_min(output->pushed, output->memory) <=
                              account_share(replies->account, PUSH_SHARE_MIN);
}

bool replies_push(struct replies *replies, const struct push_message *message, bool has_flushed)
{
    u64 size = message->head_size + (message->tail != NULL ? message->tail->size : 0);
    mutex_lock(&replies->lock);
    bool is_wanted = replies->phase != PHASE_CLOSED && replies->loss == 0;
    bool fits = !is_wanted || push_fits_locked(replies, size, has_flushed);
    if (is_wanted && fits &&
        (replies->gateway == NULL || replies_frame_push_locked(replies, message, size))) {
        output_push(&replies->output, message->head, message->head_size, message->tail);
        replies_charge_locked(replies, 0);
    }
    replies_unlock(replies);
    return fits;
}

/* ---- sending ---- */

static enum connection_sent send_tls_locked(struct replies *replies)
{
    for (;;) {
        if (!tls_send(replies->tls, replies->fd))
            return errno == EAGAIN ? SENT_PARTLY : SENT_RESET;
        if (replies->output.size == 0)
            return SENT_ALL;
        size_t size = 0;
        const u8 *bytes = output_peek(&replies->output, &size);
        size = u64_min(size, TLS_WRITE_MAX);
        if (!tls_write(replies->tls, bytes, size))
            return SENT_RESET;
        output_drop(&replies->output, size);
        replies->sent += size;
    }
}

static enum connection_sent send_plain_locked(struct replies *replies)
{
    while (replies->output.size > 0) {
        ssize_t sent = output_send(&replies->output, replies->fd);
        if (sent < 0)
            return errno == EAGAIN ? SENT_PARTLY : SENT_RESET;
        replies->sent += (u64)sent;
    }
    return SENT_ALL;
}

static enum connection_sent send_locked(struct replies *replies, u64 *sent_bytes)
{
    u64 before = replies->sent;
    enum connection_sent result = replies->loss;
    if (replies->loss == 0 && replies->gateway != NULL)
        result = gateway_stream_send_locked(replies) ? SENT_ALL : SENT_PARTLY;
    else if (replies->loss == 0)
        result = replies->tls != NULL ? send_tls_locked(replies) : send_plain_locked(replies);
    if (result == SENT_RESET || result == SENT_LAST) {
        replies->loss = result;
        output_deinit(&replies->output);
    }
    if (replies->gateway == NULL) /* a lane's bytes count when its link sends them */
        *sent_bytes += replies->sent - before;
    replies->port_sends = result == SENT_PARTLY;
    if (replies_unsent_locked(replies) == 0)
        replies->popped_bytes = 0;
    replies_charge_locked(replies, 0);
    bool owes_replies = replies->first != replies->end && replies->ending != END_REFUSED;
    bool is_done = replies->phase == PHASE_FINISHING && !owes_replies && result != SENT_PARTLY;
    return is_done ? SENT_LAST : result;
}

u32 replies_flush(struct replies *replies, u64 *sent_bytes)
{
    bool needs_port = false;
    u32 notice = NOTICE_NONE;
    mutex_lock(&replies->lock);
    replies->is_dirty = false;
    if (replies->phase == PHASE_CLOSED || replies->port_sends) {
        replies_charge_locked(replies, 0);
    } else if (replies->output.size > INLINE_SEND_MAX || replies->tls != NULL ||
               replies->account->port_sends) {
        replies->port_sends = needs_port = true;
        replies_charge_locked(replies, 0);
    } else {
        if (replies->gateway != NULL && replies->output.size > 0)
            notice = NOTICE_LINK;
        needs_port = send_locked(replies, sent_bytes) != SENT_ALL || replies->deferrals.count > 0 ||
                     replies_wait_is_over_locked(replies);
    }
    if (needs_port)
        notice |= replies_ask_for_port_locked(replies);
    replies_unlock(replies);
    return notice;
}

bool replies_has_input(const struct replies *replies)
{
    return replies->gateway != NULL ? gateway_stream_unread(&replies->gateway->stream) > 0
                                    : sockets_has_input(replies->fd);
}

/* This precedes the send, so a client that waits for the error cannot have reacted to it. Every
 * submitted write has its slot, because the port is between two commands. */
static void end_refusals_locked(struct replies *replies, bool holds_input)
{
    if (replies->refusals.count == 0 && replies->deferrals.count == 0 && replies->publishes == 0 &&
        !holds_input && !replies_has_input(replies))
        replies->refusals.reason = 0;
}

enum connection_sent replies_send(struct replies *replies, bool holds_input)
{
    u64 sent_bytes = 0;
    mutex_lock(&replies->lock);
    if (replies_refuse_pipeline(replies, NULL))
        end_refusals_locked(replies, holds_input);
    if (replies->gateway != NULL && replies->output.size > 0)
        gateway_link_schedule(replies->gateway->stream.link);
    enum connection_sent result = send_locked(replies, &sent_bytes);
    replies_unlock(replies);
    if (sent_bytes > 0)
        atomic_fetch_add_explicit(&replies->account->output_bytes, sent_bytes,
                                  memory_order_relaxed);
    return result;
}

/* ---- the end ---- */

void replies_note_reset(struct replies *replies)
{
    mutex_lock(&replies->lock);
    if (replies->loss == 0)
        replies->loss = SENT_RESET;
    mutex_unlock(&replies->lock);
}

/* Closing over unread input resets the connection, and the client might lose the error that tells
 * it why. */
static void discard_input(int fd)
{
    u8 waste[LINGER_BYTES];
    sockets_shut_output(fd);
    for (int i = 0; i < LINGER_READS; i++)
        if (sockets_receive(fd, waste, sizeof(waste)) <= 0)
            break;
}

void replies_close(struct replies *replies)
{
    mutex_lock(&replies->lock);
    ASSERT(replies->phase != PHASE_CLOSED);
    if (replies->tls != NULL && replies->loss == 0) {
        tls_close(replies->tls);
        (void)!tls_send(replies->tls, replies->fd);
    }
    tls_stream_destroy(replies->tls);
    replies->tls = NULL;
    if (replies->gateway != NULL) {
        if (replies->loss == 0)
            (void)gateway_stream_send_locked(replies);
    } else if (replies->phase == PHASE_LINGERING) {
        sockets_shut_output(replies->fd);
    } else {
        if (!end_is_abrupt(replies->ending) && replies->loss == 0)
            discard_input(replies->fd);
        sockets_close(replies->fd);
    }
    replies->fd = -1;
    replies->phase = PHASE_CLOSED;
    output_deinit(&replies->output);
    atomic_fetch_sub_explicit(&replies->account->input_memory, replies->input_bytes,
                              memory_order_relaxed);
    atomic_fetch_sub_explicit(&replies->account->connections, 1, memory_order_relaxed);
    replies_charge_locked(replies, 0);
    replies_unlock(replies);
}
