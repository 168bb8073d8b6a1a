/* send.c - the server thread's way to a peer, and the queue behind it.
 *
 * A message goes to the socket at once, straight from the spans it is in: one system call, nothing
 * copied, nobody woken. Only what the socket will not take is queued (the spans, not their bytes)
 * for the writer. A very large message, such as a piece of a snapshot, is queued at once: to copy
 * it is the writer's, in parts, since the server's thread may not wait for that. While anything is
 * queued everything else queues up behind it, so the order in
 * which messages are sent is the order in which they arrive. A frame of which a part went out is
 * completed before anything else, or the connection is closed.
 *
 * The exception is a reply in chunks (replica/commands/reply_chunks.h), which would hold up
 * heartbeats for too long. Its chunks, and the replies after it, wait in a list of their own. */
#include <errno.h>
#include <inttypes.h>
#include <sys/socket.h>

#include "common/clock.h"
#include "common/memory.h"
#include "server/peers/peer.h"

enum {
    PAYLOAD_AT_ONCE_MAX = 512 * 1024,  /* more than that is the writer's */
    PART_MAX = 128 * 1024,             /* sent while the lock is held */
    RECORD_SIZE = 16 * 1024,           /* of TLS, at most */
    SMALL_ANSWER_MAX = 64 * 1024,      /* an answer that may go beyond the queue's bound */
    ANSWERS_BEYOND = 32 * 1024 * 1024, /* so far, and a little further */
    PUBLICATION_PARTS = 4, /* publications wait only while no more than so much is in the queue */
    ROOM_PARTS = 2,      /* there is room for reads' answers while so much of the queue is free, */
    ROOM_AGAIN_PARTS = 4 /* and, once there was none, when no more than so much is left in it */
};

/* Fills `pieces` with what is left of a frame of which `sent` bytes have gone, but with no more
 * than `most` bytes. Returns how many. */
static u32 frame_pieces(const struct frame_head *head, const struct span *spans, u32 span_count,
                        u32 sent, u32 most, struct iovec *pieces)
{
    u32 count = 0;
    u32 skip = sent;
    for (u32 i = 0; i <= span_count && most > 0; i++) {
        const u8 *data = i == 0 ? head->bytes : spans[i - 1].data;
        u32 size = i == 0 ? head->size : spans[i - 1].size;
        if (skip >= size) {
            skip -= size;
            continue;
        }
        /* sendmsg only reads what it is given, but its type does not say so. */
        u32 part = size - skip < most ? size - skip : most;
        pieces[count++] =
            (struct iovec){.iov_base = (void *)(uintptr_t)(data + skip), .iov_len = part};
        most -= part;
        skip = 0;
    }
    return count;
}

/* Sends what it can of a frame, and no more than `most` bytes. Returns the bytes taken, 0 when the
 * socket is full, or -1 when the connection is broken. */
static i64 frame_transmit(int socket, const struct frame_head *head, const struct span *spans,
                          u32 span_count, u32 sent, u32 most)
{
    struct iovec pieces[1 + MESSAGE_SPANS_MAX];
    struct msghdr msg = {.msg_iov = pieces};
    msg.msg_iovlen = frame_pieces(head, spans, span_count, sent, most, pieces);
    ssize_t taken;
    do {
        taken = sendmsg(socket, &msg, MSG_DONTWAIT | MSG_NOSIGNAL);
    } while (taken < 0 && errno == EINTR);
    if (taken >= 0)
        return taken;
    return errno == EAGAIN || errno == ENOBUFS ? 0 : -1;
}

/* The same with TLS, which may keep some of the bytes taken: they go before anything else, and
 * are sent by the next call. Thread: the writer. */
static i64 frame_transmit_tls(struct peer *peer, const struct frame_out *frame)
{
    struct iovec pieces[1 + MESSAGE_SPANS_MAX];
    u8 record[RECORD_SIZE]; /* small pieces are encrypted together */
    size_t filled = 0;
    i64 taken = 0;
    if (!tls_send(peer->tls, peer->outgoing))
        return errno == EAGAIN || errno == ENOBUFS ? 0 : -1;
    u32 count = frame == NULL ? 0
                              : frame_pieces(&frame->head, frame->spans, frame->span_count,
                                             frame->sent, PART_MAX, pieces);
    for (u32 i = 0; i < count; i++) {
        const u8 *data = pieces[i].iov_base;
        for (size_t left = pieces[i].iov_len; left > 0;) {
            size_t part = u64_min(left, sizeof(record) - filled);
            memcpy(record + filled, data, part);
            filled += part;
            data += part;
            left -= part;
            taken += (i64)part;
            if (filled == sizeof(record) && !tls_write(peer->tls, record, filled))
                return -1;
            filled %= sizeof(record);
        }
    }
    if (filled > 0 && !tls_write(peer->tls, record, filled))
        return -1;
    return tls_send(peer->tls, peer->outgoing) || errno == EAGAIN || errno == ENOBUFS ? taken : -1;
}

static u64 frame_out_weight(const struct frame_out *frame)
{
    return frame->size + sizeof(*frame) + frame->span_count * sizeof(frame->spans[0]);
}

/* Behind which frame one that is due then has its place; NULL: it is the first. Without faults, or
 * with those that keep the order, that is the last. */
static struct frame_out *place_locked(struct peer *peer, u64 due_ns)
{
    struct frame_out *last = peer->queue_last;
    if (last == NULL || last->due_ns <= due_ns)
        return last;
    struct frame_out *before = peer->queue_first->sent > 0 ? peer->queue_first : NULL;
    struct frame_out *next = before != NULL ? before->next : peer->queue_first;
    while (next != NULL && next->due_ns <= due_ns) {
        before = next;
        next = next->next;
    }
    return before;
}

/* A frame that counts as queued, with the spans, whose references it takes over. */
static struct frame_out *create_frame_locked(struct peer *peer, const struct frame_head *head,
                                             const struct span *spans, u32 span_count, u32 size)
{
    struct frame_out *frame = memory_alloc(sizeof(*frame) + span_count * sizeof(frame->spans[0]));
    frame->next = NULL;
    frame->size = size;
    frame->sent = 0;
    frame->due_ns = 0;
    frame->is_chunk = false;
    frame->is_publication = false;
    frame->span_count = span_count;
    frame->head.size = head->size;
    memcpy(frame->head.bytes, head->bytes, head->size);
    memcpy(frame->spans, spans, span_count * sizeof(frame->spans[0]));
    peer->queue_bytes += frame_out_weight(frame);
    peer->queue_peak = u64_max(peer->queue_peak, peer->queue_bytes);
    return frame;
}

/* Puts a frame into the queue, with the spans, whose references it takes over. */
static struct frame_out *queue_put_locked(struct peer *peer, const struct frame_head *head,
                                          const struct span *spans, u32 span_count, u32 size,
                                          u32 sent, u64 due_ns)
{
    struct frame_out *frame = create_frame_locked(peer, head, spans, span_count, size);
    frame->sent = sent;
    frame->due_ns = due_ns;
    struct frame_out *before = place_locked(peer, due_ns);
    struct frame_out **link = before != NULL ? &before->next : &peer->queue_first;
    frame->next = *link;
    *link = frame;
    if (frame->next == NULL)
        peer->queue_last = frame;
    return frame;
}

/* Moves the first frame of the bulk list to the end of the queue. */
static void admit_bulk_locked(struct peer *peer)
{
    struct frame_out *frame = peer->bulk_first;
    peer->bulk_first = frame->next;
    frame->next = NULL;
    *(peer->queue_last != NULL ? &peer->queue_last->next : &peer->queue_first) = frame;
    peer->queue_last = frame;
}

static bool is_chunk(const struct message *message)
{
    return message->kind == MESSAGE_FORWARD_REPLY && message->as.forward_reply.chunked_size != 0;
}

/* While the bulk list is not empty, exactly one chunk is in the queue. */
static void bulk_put_locked(struct peer *peer, struct message *message,
                            const struct frame_head *head, u32 size)
{
    struct frame_out *frame =
        create_frame_locked(peer, head, message->spans, message->span_count, size);
    bool is_first = peer->chunk_bytes == 0;
    frame->is_chunk = is_chunk(message);
    message->span_count = 0;
    peer->chunk_bytes += frame->is_chunk ? frame_out_weight(frame) : 0;
    *(peer->bulk_first != NULL ? &peer->bulk_last->next : &peer->bulk_first) = frame;
    peer->bulk_last = frame;
    if (is_first)
        admit_bulk_locked(peer);
}

/* A chunk has left the queue: admits the next one, and the replies before it. */
static void follow_chunk_locked(struct peer *peer, const struct frame_out *sent)
{
    peer->chunk_bytes -= frame_out_weight(sent);
    for (bool more = true; more && peer->bulk_first != NULL;) {
        more = !peer->bulk_first->is_chunk;
        admit_bulk_locked(peer);
    }
}

/* The same for a message, whose spans go. */
static void queue_message_locked(struct peer *peer, struct message *message,
                                 const struct frame_head *head, u32 size, u32 sent, u64 due_ns)
{
    queue_put_locked(peer, head, message->spans, message->span_count, size, sent, due_ns);
    message->span_count = 0;
}

static void queue_drop_first_locked(struct peer *peer)
{
    struct frame_out *frame = peer->queue_first;
    peer->queue_first = frame->next;
    if (peer->queue_first == NULL)
        peer->queue_last = NULL;
    peer->queue_bytes -= frame_out_weight(frame);
    if (frame->is_publication)
        peer->stream.queued_bytes -= frame_out_weight(frame);
    if (frame->is_chunk)
        follow_chunk_locked(peer, frame);
    for (u32 i = 0; i < frame->span_count; i++)
        span_release(&frame->spans[i]);
    memory_free(frame);
}

void peer_queue_clear_locked(struct peer *peer)
{
    mutex_assert_held(&peer->lock);
    while (peer->queue_first != NULL) {
        peer->messages_dropped++;
        queue_drop_first_locked(peer);
    }
    ASSERT(peer->queue_bytes == 0);
    peer->stream.may_have_lost = true;
    peer->stream.paused_until_ns = 0;
}

u64 peer_room(struct peer *peer)
{
    u64 mark = peer->peers->options.queue_bytes_max / ROOM_PARTS;
    mutex_lock(&peer->lock);
    u64 room = mark - u64_min(mark, peer->queue_bytes);
    peer->room_awaited = room == 0;
    mutex_unlock(&peer->lock);
    return room;
}

bool peer_has_room_again_locked(struct peer *peer)
{
    mutex_assert_held(&peer->lock);
    u64 mark = peer->peers->options.queue_bytes_max / ROOM_AGAIN_PARTS;
    if (!peer->room_awaited || peer->queue_bytes > mark)
        return false;
    peer->room_awaited = false;
    return true;
}

/* Whether a message of so many bytes finds no place behind those that wait. An answer may go beyond
 * the bound: lost it would leave clients in doubt. Of reads there are no more than there is room
 * for (peer_room), but for one; of writes, what is applied before the queue is sent. A small one
 * may go a little further: it must not be lost because others let large answers lie. */
static bool queue_is_full(const struct peer *peer, const struct message *message, u64 payload_size)
{
    u64 bytes_max = peer->peers->options.queue_bytes_max;
    if (is_chunk(message))
        return false;
    if (message->kind == MESSAGE_FORWARD_REPLY)
        bytes_max += ANSWERS_BEYOND + (payload_size <= SMALL_ANSWER_MAX ? bytes_max / 8 : 0);
    u64 queued = peer->queue_bytes - peer->chunk_bytes;
    return queued + payload_size + sizeof(struct frame_out) > bytes_max;
}

/* ---- faults ---- */

/* The same message once more, behind it. */
static void repeat_locked(struct peer *peer, const struct message *message,
                          const struct frame_head *head, u32 size, u64 due_ns)
{
    struct message again = *message;
    for (u32 i = 0; i < again.span_count; i++)
        (void)block_hold(again.spans[i].block);
    queue_message_locked(peer, &again, head, size, 0, due_ns);
}

/* A message goes where a fault was ordered. All of them go by the queue, so that the writer sends
 * each when it is due. */
static void send_spoiled_locked(struct peer *peer, struct message *message, u32 payload_size)
{
    struct fate fate = fault_draw(&peer->fault, &peer->chance, message->kind, clock_monotonic_ns(),
                                  &peer->fault_order_ns);
    peer->messages_spoiled += fate.lost || fate.twice || fate.damaged || fate.due_ns != 0;
    if (fate.lost)
        return;
    struct frame_head head;
    message_encode(message, &head);
    if (fate.damaged)
        head.bytes[rng_range(&peer->chance, 0, head.size - 1)] ^= 1;
    if (fate.twice)
        repeat_locked(peer, message, &head, head.size + payload_size, fate.due_ns);
    queue_message_locked(peer, message, &head, head.size + payload_size, 0, fate.due_ns);
}

u64 peer_spoil(struct peer *peer, const struct link_fault *fault)
{
    mutex_lock(&peer->lock);
    u64 spoiled = peer->messages_spoiled;
    peer->messages_spoiled = 0;
    peer->fault = *fault;
    peer->fault_order_ns = 0;
    for (struct frame_out *frame = peer->queue_first; frame != NULL; frame = frame->next)
        frame->due_ns = 0;
    mutex_unlock(&peer->lock);
    wake_post(peer->wake);
    return spoiled;
}

/* ---- sending ---- */

/* Sends or queues a message on a connection that stands. Returns false when it does neither. */
static bool send_locked(struct peer *peer, struct message *message, u64 payload_size, bool *wake)
{
    bool idle = peer->queue_first == NULL;
    /* The writer sleeps for ever until there is something that it may have to tell again. */
    bool first = !peer->said.any;
    pulse_note(&peer->said, message);
    *wake = first && peer->said.any;
    if (!idle && queue_is_full(peer, message, payload_size))
        return false;
    if (peer->fault.to != SERVER_NONE) {
        send_spoiled_locked(peer, message, (u32)payload_size);
        *wake = true;
        return true;
    }
    struct frame_head head;
    message_encode(message, &head);
    u32 whole = head.size + (u32)payload_size;
    if (is_chunk(message) || (message->kind == MESSAGE_FORWARD_REPLY && peer->bulk_first != NULL)) {
        bulk_put_locked(peer, message, &head, whole);
        *wake = idle || *wake;
        return true;
    }
    i64 sent = 0;
    if (idle && payload_size <= PAYLOAD_AT_ONCE_MAX && peer->tls == NULL) {
        sent = frame_transmit(peer->outgoing, &head, message->spans, message->span_count, 0, whole);
        if (sent < 0) {
            peer->outgoing_broken = true;
            *wake = true;
            return false;
        }
        peer->bytes_sent += (u64)sent;
    }
    if ((u32)sent < whole) {
        queue_message_locked(peer, message, &head, whole, (u32)sent, 0);
        *wake = idle || *wake;
    } else {
        peer->messages_sent++;
    }
    return true;
}

u64 peer_trim(struct peer *peer, u64 empty_since_ns)
{
    u64 due_ns = empty_since_ns + MEMORY_TRIM_REST_NS;
    mutex_lock(&peer->lock);
    bool wanted = peer->queue_peak >= MEMORY_TRIM_MIN && peer->queue_first == NULL;
    bool due = wanted && clock_monotonic_ns() >= due_ns;
    if (due)
        peer->queue_peak = 0;
    mutex_unlock(&peer->lock);
    if (due)
        memory_trim();
    return wanted && !due ? due_ns : UINT64_MAX;
}

bool peer_beat(struct peer *peer, u64 *interval_ns)
{
    struct peers *peers = peer->peers;
    u64 since_ns = atomic_load_explicit(&peers->busy_since_ns, memory_order_relaxed);
    u64 pulse_ns = atomic_load_explicit(&peers->pulse_ns, memory_order_relaxed);
    u64 pulse_ns_max = atomic_load_explicit(&peers->pulse_ns_max, memory_order_relaxed);
    u64 now_ns = clock_monotonic_ns();
    *interval_ns = pulse_ns;
    mutex_lock(&peer->lock);
    bool any = peer->said.any && pulse_ns > 0;
    bool due = any && since_ns != 0 && now_ns >= since_ns + pulse_ns &&
               now_ns < since_ns + pulse_ns_max && peer->queue_first == NULL &&
               peer->outgoing >= 0 && !peer->outgoing_broken;
    struct message message;
    bool wake = false;
    if (due && pulse_beat(&peer->said, pulse_ns, now_ns, &message))
        (void)send_locked(peer, &message, 0, &wake);
    bool queued = wake && peer->queue_first != NULL;
    mutex_unlock(&peer->lock);
    if (queued)
        wake_post(peer->wake); /* this very thread: it is not to sleep before it has sent that */
    return any;
}

void peer_report_arrival(struct peer *peer, u64 busy_ns)
{
    /* A server that is stuck must fall silent, whatever its peers send. */
    u64 since_ns = atomic_load_explicit(&peer->peers->busy_since_ns, memory_order_relaxed);
    if (since_ns != 0 && clock_monotonic_ns() >= since_ns + atomic_load(&peer->peers->pulse_ns_max))
        return;
    struct message message;
    bool wake = false;
    mutex_lock(&peer->lock);
    struct pulse said = peer->said;
    if (peer->queue_first == NULL && peer->outgoing >= 0 && !peer->outgoing_broken &&
        pulse_beat(&peer->said, 0, said.last_ns, &message)) {
        pulse_mark_busy(&message, busy_ns);
        (void)send_locked(peer, &message, 0, &wake);
        peer->said = said;
    }
    mutex_unlock(&peer->lock);
    if (wake)
        wake_post(peer->wake);
}

bool peer_send(struct peer *peer, struct message *message)
{
    u64 payload_size = message_payload_size(message);
    bool wake = false;
    bool accepted = false;
    mutex_lock(&peer->lock);
    u64 frame_bytes_max = peer->outgoing_frame_bytes_max;
    bool fits = peer->outgoing < 0 || payload_size <= frame_bytes_max - FRAME_HEAD_SIZE_MAX;
    if (fits && peer->outgoing >= 0 && !peer->outgoing_broken)
        accepted = send_locked(peer, message, payload_size, &wake);
    if (!accepted)
        peer->messages_dropped++;
    if (peer->outgoing < 0 && !peer->member) { /* nobody has called it, so far */
        u64 now_ns = clock_monotonic_ns();
        wake = now_ns >= peer->wanted_ns + PEER_WANTED_NS;
        peer->wanted_ns = now_ns;
    }
    bool lost = !accepted && fits && message->kind == MESSAGE_FORWARD_REPLY &&
                peer->outgoing >= 0 && !peer->outgoing_broken;
    bool complain = !fits && !peer->large_said;
    peer->large_said = peer->large_said || !fits;
    mutex_unlock(&peer->lock);
    if (wake)
        wake_post(peer->wake);
    if (complain)
        REPORT(peer->peers->report, REPORT_ERROR, "peers",
               "server %" PRIu32 " cannot be sent a message of %" PRIu64
               " bytes: its limit is %" PRIu64
               " (use the same segment-bytes and client-input-bytes on all servers)",
               peer->id, payload_size, frame_bytes_max - FRAME_HEAD_SIZE_MAX);
    if (lost)
        REPORT_LIMITED(
            peer->peers->report, &peer->lost_answers, REPORT_WARN, "peers",
            "dropped replies to commands forwarded by server %" PRIu32
            ": its send queue is full (peer-queue-bytes); its clients will receive -TIMEOUT",
            peer->id);
    message_release(message);
    return accepted;
}

/* As send_locked, for a publication that has its place. Returns false when the connection breaks.
 */
static bool publish_locked(struct peer *peer, const struct frame_head *head,
                           const struct span *bytes, bool *wake)
{
    struct fate fate = {0};
    if (peer->fault.to != SERVER_NONE)
        fate = fault_draw(&peer->fault, &peer->chance, MESSAGE_NONE, clock_monotonic_ns(),
                          &peer->fault_order_ns);
    bool idle = peer->queue_first == NULL;
    u32 whole = head->size + bytes->size;
    i64 sent = fate.lost ? whole : 0;
    peer->stream.may_have_lost |= fate.lost;
    if (idle && !fate.lost && fate.due_ns == 0 && bytes->size <= PAYLOAD_AT_ONCE_MAX &&
        peer->tls == NULL)
        sent = frame_transmit(peer->outgoing, head, bytes, 1, 0, whole);
    *wake = sent < 0 || (idle && sent < whole);
    if (sent < 0)
        return false;
    if (sent < whole) {
        const struct span kept =
            bytes->size > 0 ? span_of(bytes->block, bytes->data, bytes->size) : (struct span){0};
        struct frame_out *frame =
            queue_put_locked(peer, head, &kept, 1, whole, (u32)sent, fate.due_ns);
        frame->is_publication = true;
        peer->stream.queued_bytes += frame_out_weight(frame);
    }
    peer->bytes_sent += (u64)sent;
    peer->messages_sent += sent == whole;
    return true;
}

bool peer_publish(struct peer *peer, const struct frame_head *head,
                  const struct publication *publication)
{
    const struct span *bytes = &publication->bytes;
    bool is_sent = false;
    bool accepted = true;
    bool wake = false;
    u64 bytes_max = peer->peers->options.queue_bytes_max / PUBLICATION_PARTS;
    u64 whole = head->size + (u64)bytes->size;
    mutex_lock(&peer->lock);
    if (peer->member && peer->outgoing >= 0 && !peer->outgoing_broken) {
        accepted =
            whole <= peer->outgoing_frame_bytes_max && peer->stream.queued_bytes <= bytes_max;
        is_sent = accepted;
        if (accepted)
            peer->outgoing_broken = !publish_locked(peer, head, bytes, &wake);
    }
    if (publication->kind == PUBLICATION_BATCH) {
        peer->stream.batches++;
        peer->stream.last_ns = clock_monotonic_ns();
        peer->stream.may_have_lost |= !is_sent;
    }
    mutex_unlock(&peer->lock);
    if (wake)
        wake_post(peer->wake);
    return accepted;
}

/* Whether a fault keeps back the frame now. */
static bool is_held(const struct frame_out *frame, u64 *held_ns)
{
    *held_ns = frame->due_ns;
    return frame->due_ns != 0 && frame->sent == 0 && clock_monotonic_ns() < frame->due_ns;
}

static void reveal_loss_locked(struct peer *peer)
{
    struct peer_stream *stream = &peer->stream;
    if (!stream->may_have_lost || stream->queued_bytes > 0 || peer->fault.to != SERVER_NONE)
        return;
    stream->may_have_lost = false;
    if (stream->batches == 0 || !peer->member)
        return;
    const struct publication empty = peer_next_batch_locked(peer);
    struct frame_head head;
    publication_encode(&empty, &head);
    queue_put_locked(peer, &head, &empty.bytes, 0, head.size, 0, 0);
}

enum push peer_push(struct peer *peer, bool *room, u64 *held_ns)
{
    enum push result = PUSH_EMPTY;
    mutex_lock(&peer->lock);
    reveal_loss_locked(peer);
    struct frame_out *frame = peer->queue_first;
    if (peer->outgoing_broken) {
        result = PUSH_BROKEN;
    } else if (frame != NULL && is_held(frame, held_ns)) {
        result = PUSH_HELD;
    } else if (frame != NULL) {
        i64 sent = peer->tls != NULL ? frame_transmit_tls(peer, frame)
                                     : frame_transmit(peer->outgoing, &frame->head, frame->spans,
                                                      frame->span_count, frame->sent, PART_MAX);
        if (sent > 0) {
            frame->sent += (u32)sent;
            peer->bytes_sent += (u64)sent;
        }
        if (frame->sent == frame->size) {
            peer->messages_sent++;
            queue_drop_first_locked(peer);
        }
        if (sent < 0)
            result = PUSH_BROKEN;
        else if (sent == 0)
            result = PUSH_BLOCKED;
        else
            result = peer->queue_first != NULL ? PUSH_MORE : PUSH_EMPTY;
    }
    if (result == PUSH_EMPTY && peer->tls != NULL && tls_unsent(peer->tls) > 0)
        result = frame_transmit_tls(peer, NULL) < 0 ? PUSH_BROKEN : PUSH_BLOCKED;
    *room = peer_has_room_again_locked(peer);
    mutex_unlock(&peer->lock);
    return result;
}
