/* output.c - see output.h. */
#include "server/clients/connection/output.h"

#include "common/loans.h"
#include "common/memory.h"
#include "common/sockets.h"

enum { PIECES_SENT_MAX = 64, AFTER_SHARED_BYTES = 128 };

/* Where a piece's bytes are. */
enum piece_kind : u8 { PIECE_INLINE, PIECE_SHARED, PIECE_LENT, PIECE_TAKEN };

struct output_piece {
    struct output_piece *next;
    union { /* what holds the bytes, unless they are in `data` */
        struct shared_bytes *shared;
        struct block *lent;
        u8 *taken;
    };
    u32 size; /* bytes in use */
    union {
        u32 capacity; /* of `data`, if it is inline */
        u32 offset;   /* of the bytes in a lent block */
    };
    u32 pushed; /* its part of output.pushed */
    enum piece_kind kind;
    u8 data[];
};

static u8 *bytes_of(struct output_piece *piece)
{
    switch (piece->kind) {
    case PIECE_INLINE:
        return piece->data;
    case PIECE_SHARED:
        return piece->shared->data;
    case PIECE_LENT:
        return piece->lent->data + piece->offset;
    case PIECE_TAKEN:
        return piece->taken;
    }
    UNREACHABLE();
}

static u32 capacity_of(const struct output_piece *piece)
{
    return piece->kind == PIECE_INLINE ? piece->capacity : 0;
}

/* Its part of output.memory. */
static u64 memory_of(const struct output_piece *piece)
{
    if (piece->kind == PIECE_LENT)
        return sizeof(*piece) + piece->lent->size;
    return sizeof(*piece) + (piece->kind == PIECE_TAKEN ? piece->size : capacity_of(piece));
}

/* Its part of output.shared. */
static u32 shared_of(const struct output_piece *piece)
{
    return piece->kind == PIECE_SHARED ? piece->size : 0;
}

void output_init(struct output *output)
{
    *output = (struct output){0};
}

static void drop_first(struct output *output)
{
    struct output_piece *piece = output->first;
    output->first = piece->next;
    if (output->first == NULL)
        output->last = NULL;
    output->memory -= memory_of(piece);
    output->shared -= shared_of(piece);
    switch (piece->kind) {
    case PIECE_INLINE:
        break;
    case PIECE_SHARED:
        shared_bytes_release(piece->shared);
        break;
    case PIECE_LENT:
        block_release(piece->lent);
        break;
    case PIECE_TAKEN:
        memory_free(piece->taken);
        break;
    }
    memory_free(piece);
}

void output_deinit(struct output *output)
{
    while (output->first != NULL)
        drop_first(output);
    output_init(output);
}

static struct output_piece *add_piece(struct output *output, size_t capacity)
{
    ASSERT(capacity <= UINT32_MAX);
    struct output_piece *piece = memory_alloc(sizeof(*piece) + capacity);
    *piece = (struct output_piece){.capacity = (u32)capacity};
    if (output->last == NULL)
        output->first = piece;
    else
        output->last->next = piece;
    output->last = piece;
    output->memory += sizeof(*piece) + capacity;
    return piece;
}

/* Between shared blocks there may be only a few bytes, so pieces start small again after each. */
static size_t next_capacity(const struct output *output, size_t size)
{
    const struct output_piece *last = output->last;
    size_t bytes = u64_min(u64_max(output->memory, OUTPUT_PIECE_MIN), OUTPUT_PIECE_MAX);
    if (last != NULL)
        bytes =
            u64_min(bytes, u64_max(2 * (sizeof(*last) + capacity_of(last)), AFTER_SHARED_BYTES));
    return u64_max(bytes - sizeof(*last), size);
}

static void append(struct output *output, const u8 *from, size_t size, bool is_push)
{
    output->size += size;
    output->pushed += is_push ? size : 0;
    while (size > 0) {
        struct output_piece *piece = output->last;
        if (piece == NULL || piece->size >= capacity_of(piece))
            piece = add_piece(output, next_capacity(output, size));
        u32 part = (u32)u64_min(size, piece->capacity - piece->size);
        memcpy(piece->data + piece->size, from, part);
        piece->size += part;
        piece->pushed += is_push ? part : 0;
        from += part;
        size -= part;
    }
}

void output_append(struct output *output, const void *data, size_t size)
{
    append(output, data, size, false);
}

/* A piece for bytes that stay where they are. The caller sets what keeps them, and counts it. */
static struct output_piece *add_reference(struct output *output, enum piece_kind kind, size_t size)
{
    ASSERT(size > 0 && size <= UINT32_MAX);
    struct output_piece *piece = add_piece(output, 0);
    piece->kind = kind;
    piece->size = (u32)size;
    output->size += size;
    return piece;
}

static void append_part(void *context, struct reply_part part)
{
    struct output *output = context;
    if (part.block == NULL) {
        output_append(output, part.data, part.size);
        return;
    }
    struct output_piece *piece = add_reference(output, PIECE_LENT, part.size);
    piece->lent = block_hold(part.block);
    piece->offset = (u32)(part.data - part.block->data);
    output->memory += part.block->size;
}

void output_append_lent(struct output *output, const u8 *text, size_t size,
                        const struct loans *loans)
{
    loans_visit(loans, text, size, append_part, output);
}

void output_append_taken(struct output *output, struct buffer *buffer)
{
    u8 *bytes = memory_resize(buffer->data, buffer->size);
    add_reference(output, PIECE_TAKEN, buffer->size)->taken = bytes;
    output->memory += buffer->size;
    buffer_init(buffer);
}

void output_push(struct output *output, const void *head, size_t size, struct shared_bytes *tail)
{
    append(output, head, size, true);
    if (tail == NULL)
        return;
    struct output_piece *piece = add_reference(output, PIECE_SHARED, tail->size);
    piece->shared = shared_bytes_hold(tail);
    piece->pushed = piece->size;
    output->pushed += tail->size;
    ASSERT(piece->size <= UINT32_MAX - output->shared); /* client-output-bytes sees to that */
    output->shared += piece->size;
}

void output_audit(const struct output *output)
{
    struct output sum = {0};
    for (const struct output_piece *piece = output->first; piece != NULL; piece = piece->next) {
        sum.size += piece->size;
        sum.pushed += piece->pushed;
        sum.shared += shared_of(piece);
        sum.memory += memory_of(piece);
    }
    ASSERT(sum.size - output->sent == output->size && sum.pushed == output->pushed);
    ASSERT(sum.shared == output->shared && sum.memory == output->memory);
    ASSERT(output->pushed <= output->size);
}

const u8 *output_peek(const struct output *output, size_t *size)
{
    *size = output->first->size - output->sent;
    return bytes_of(output->first) + output->sent;
}

/* Within a piece, the pushes count as sent first. */
void output_drop(struct output *output, size_t size)
{
    output->size -= size;
    while (size > 0) {
        struct output_piece *piece = output->first;
        size_t part = u64_min(size, piece->size - output->sent);
        u32 pushed = (u32)u64_min(part, piece->pushed);
        piece->pushed -= pushed;
        output->pushed -= pushed;
        output->sent += (u32)part;
        size -= part;
        if (output->sent == piece->size) {
            output->sent = 0;
            drop_first(output);
        }
    }
}

ssize_t output_send(struct output *output, int fd)
{
    struct iovec pieces[PIECES_SENT_MAX];
    size_t count = 0;
    size_t skipped = output->sent;
    ASSERT(output->size > 0);
    for (struct output_piece *piece = output->first; piece != NULL && count < PIECES_SENT_MAX;
         piece = piece->next) {
        pieces[count++] = (struct iovec){bytes_of(piece) + skipped, piece->size - skipped};
        skipped = 0;
    }
    ssize_t sent = sockets_send_pieces(fd, pieces, count);
    if (sent > 0)
        output_drop(output, (size_t)sent);
    return sent;
}
