/* output.h - bytes on their way to a client: a queue of pieces.
 *
 * What is sent goes back to the heap piece by piece, and nothing that waits is ever moved or held
 * twice, as one growing buffer would: a client that reads late costs what it has not read, and at
 * most OUTPUT_PIECE_MAX more. Pieces begin small, so that a short answer is cheap, and double.
 *
 * Thread: one at a time. */
#ifndef MAILRAFT_CLIENTS_OUTPUT_H
#define MAILRAFT_CLIENTS_OUTPUT_H

#include <sys/types.h>

#include "common/bytes.h"
#include "server/clients/connection/account.h"

enum {
    OUTPUT_PIECE_MIN = 512,
    OUTPUT_PIECE_MAX = 64 * 1024 /* an answer that is larger has a piece of its size */
};

struct loans;
struct output_piece;

struct output {
    struct output_piece *first;
    struct output_piece *last;
    u32 sent;   /* bytes of the first piece that are sent already */
    u32 shared; /* bytes of the shared blocks that it refers to */
    u64 size;   /* bytes not yet sent */
    u64 pushed; /* of those, bytes of push messages; less by at most one piece */
    u64 memory; /* bytes allocated or borrowed, without the shared blocks */
};

void output_init(struct output *output);
void output_deinit(struct output *output);
void output_append(struct output *output, const void *data, size_t size);
/* Appends the reply that has this text, and holds the blocks of its loans. Each counts in `memory`
 * with its whole size, since the store may drop it at any time. */
void output_append_lent(struct output *output, const u8 *text, size_t size,
                        const struct loans *loans);
/* Appends the buffer's bytes, of which there are some, by taking its memory. Leaves it empty. */
void output_append_taken(struct output *output, struct buffer *buffer);
/* Appends a push message: a copy of `head`, and a reference to `tail`, which may be NULL. */
void output_push(struct output *output, const void *head, size_t size, struct shared_bytes *tail);
/* Asserts that the counts are those of the pieces. */
void output_audit(const struct output *output);

/* Sends as much as one system call takes, without blocking, and drops it. Returns the bytes sent,
 * or -1 with errno. Only when there are any. */
ssize_t output_send(struct output *output, int fd);

/* The bytes that are next, as many as stand together, and how many they are. Only when there are
 * any. */
const u8 *output_peek(const struct output *output, size_t *size);
void output_drop(struct output *output, size_t size);

#endif
