/* loans.h - a reply (value.h) that refers to large strings instead of containing them.
 *
 * The reply's *text* has an empty string in place of each one, and so is a whole value of the same
 * shape. A *loan* says where that placeholder is, and which bytes of a block belong there. It holds
 * no reference: a receiver that keeps the bytes after its call returns must hold the block.
 *
 * Thread: one at a time. */
#ifndef MAILRAFT_COMMON_LOANS_H
#define MAILRAFT_COMMON_LOANS_H

#include "common/bytes.h"

/* A smaller string is cheaper to copy. */
constexpr u32 LOAN_BYTES_MIN = 16 * 1024;

struct loans {
    struct buffer list; /* empty: the text is the reply */
    size_t bytes;       /* that the reply has more than its text */
};

/* A part of a reply, in the order of its bytes. */
struct reply_part {
    struct block *block; /* that contains the bytes; NULL: they are valid only during the call */
    const u8 *data;
    size_t size;
};

/* Appends a string, which is in `block`, to `text`. It is lent if `loans` is not NULL and it is
 * large, unless it would keep a much larger block in memory. Otherwise it is copied. */
void loans_reply(struct loans *loans, struct buffer *text, struct block *block, const u8 *data,
                 u32 size);
/* Forgets all loans, and frees their list. */
void loans_clear(struct loans *loans);

/* Calls `visit` for each part of the reply that has this text. */
void loans_visit(const struct loans *loans, const u8 *text, size_t size,
                 void (*visit)(void *context, struct reply_part part), void *context);
/* Appends a copy of that reply. */
void loans_copy(const struct loans *loans, const u8 *text, size_t size, struct buffer *to);

#endif
