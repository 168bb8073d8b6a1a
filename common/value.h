/* value.h - what somebody is answered, while it is on its way: a word, a number, bytes, a list.
 *
 * Whoever executes a command appends its answer to a buffer, as one value; lists are a head, with
 * their values behind it. What the client's protocol makes of that is decided where the client is
 * (server/clients/resp/reply.h), perhaps on another server.
 *
 * How a value stands in memory is this module's affair, and that of clients/resp/reply.c: it is
 * RESP3, since servers have always sent each other answers in this form, so that those of different
 * versions understand each other, and since a client of RESP3 gets the bytes as they are.
 *
 * Thread: one at a time a buffer. All that append take NULL for it: nobody waits for the answer,
 * and nothing is made of it. */
#ifndef MAILRAFT_COMMON_VALUE_H
#define MAILRAFT_COMMON_VALUE_H

#include "common/bytes.h"

enum {
    VALUE_NUMBER_SIZE = 20, /* "-9223372036854775808" */
    VALUE_AROUND_SIZE = 16  /* what a string of less than 2 GiB has around it, at most */
};

/* These write the number in decimal and return the size. */
u32 value_format_number(i64 number, u8 to[VALUE_NUMBER_SIZE]);
u32 value_format_unsigned(u64 number, u8 *to);

/* ---- making one ---- */

/* It was done, and there is nothing else to say. */
void value_ok(struct buffer *to);
void value_null(struct buffer *to);
/* One of a few words that programs know, as OK is. */
void value_word(struct buffer *to, const char *word);
void value_integer(struct buffer *to, i64 number);
void value_bytes(struct buffer *to, const void *data, size_t size);
/* The same, but returns where the caller must write the bytes. `to` must not be NULL. */
u8 *value_bytes_reserve(struct buffer *to, size_t size);
void value_string(struct buffer *to, const char *text);
/* The head of a list: its `count` values follow. */
void value_array(struct buffer *to, size_t count);
/* Likewise the head of a set. */
void value_set(struct buffer *to, size_t count);
/* Heads of `count` pairs: twice as many values follow. Clients receive:
 *                RESP3            RESP2
 *   value_map    a map            a flat array
 *   value_pairs  array of pairs   a flat array
 *   value_keyed  a map            array of pairs
 * RESP3 has no types for the last two, so they have their own, which clients/resp/reply.c converts.
 */
void value_map(struct buffer *to, size_t count);
void value_pairs(struct buffer *to, size_t count);
void value_keyed(struct buffer *to, size_t count);
enum { VALUE_TYPE_PAIRS = '&', VALUE_TYPE_KEYED = '@' };
/* A floating-point number, already formatted. RESP2 clients receive a string. */
void value_double(struct buffer *to, const void *text, size_t size);
/* There is no list, where there might have been one: a transaction was not executed. */
void value_null_array(struct buffer *to);
/* An error: a word in capitals that programs know it by, and a sentence. Line ends in it
 * become spaces, and those at its end go, as with Redis; what is longer than a kilobyte is cut. */
void value_error(struct buffer *to, const char *format, ...) PRINTF_LIKE(2, 3);

/* ---- reading one ---- */

enum value_kind {
    VALUE_NONE,    /* these bytes are none */
    VALUE_WORD,    /* OK, or another */
    VALUE_ERROR,   /* its text */
    VALUE_INTEGER, /* its digits */
    VALUE_NULL,
    VALUE_BYTES,
    VALUE_ARRAY, /* the head of one */
    VALUE_OTHER  /* any other type; see its first byte */
};

struct value {
    enum value_kind kind;
    const u8 *data; /* within the bytes that were read; NULL when there are none */
    size_t size;
    u64 count; /* of the values that follow, and belong to it */
};

/* Reads the value, or the head of one, that begins at `bytes`. Returns the size that it has there;
 * 0: VALUE_NONE. */
size_t value_read(const u8 *bytes, size_t size, struct value *value);

/* Whether these bytes are one whole value, and nothing behind it. Bytes that come from another
 * server may be anything, and a client that is sent less than a value, or more, takes all answers
 * from then on for those to other commands. */
bool value_is_whole(const u8 *bytes, size_t size);

#endif
