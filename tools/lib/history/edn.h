/* edn.h - a streaming parser for EDN, including what Clojure's printer adds to it.
 *
 * Parses one value at a time, so a file may be far larger than memory. The values may stand at the
 * top level or inside one outer list or vector. Tags, metadata and discarded values are dropped.
 *
 * With `json`, it parses JSON into the same nodes.
 *
 * Thread: one at a time. */
#ifndef MAILRAFT_HISTORY_EDN_H
#define MAILRAFT_HISTORY_EDN_H

#include <stdio.h>

#include "common/bytes.h"
#include "common/error.h"

enum edn_kind { EDN_ATOM, EDN_STRING, EDN_SEQUENCE, EDN_MAP, EDN_SET };

/* A collection's elements follow it in memory. A map's alternate between key and value. */
struct edn_node {
    enum edn_kind kind;
    u32 count;  /* elements of a collection */
    u32 extent; /* nodes, including this one and all below it */
    u32 offset; /* of an atom's spelling or a string's content in the parser's text */
    u32 size;   /* of that, in bytes */
};

struct edn_parser {
    FILE *file;
    int next;        /* the first character that has not been consumed, or EOF */
    int closer;      /* ends the outer collection; 0 outside it */
    u32 line;        /* of `next` */
    u32 value_line;  /* where the latest value began */
    size_t size_max; /* bytes of memory for one value; the caller may change it between values */
    bool json;       /* the caller may set it before the first value */
    struct buffer *consumed; /* if the caller sets it, gets every character before `next` */
    struct buffer nodes;
    struct buffer text;
};

void edn_init(struct edn_parser *parser, FILE *file, size_t size_max);
void edn_deinit(struct edn_parser *parser);

/* Parses the next value; sets NULL at the end of the file. It is borrowed until the next call.
 * Errors: ERROR_FORMAT; ERROR_BUSY if the value exceeds size_max. */
WARN_UNUSED enum error_code edn_read(struct edn_parser *parser, const struct edn_node **value,
                                     struct error *error);

/* Whether the node is this atom, such as "nil" or ":ok". In JSON, these are null and the string
 * "ok" or ":ok". The node may be NULL. */
bool edn_is(const struct edn_parser *parser, const struct edn_node *node, const char *atom);

/* Whether the node is an integer with the suffix N, which equals the one without. */
bool edn_is_big_integer(const struct edn_parser *parser, const struct edn_node *node);

/* The value of a keyword in a map, or NULL. */
const struct edn_node *edn_get(const struct edn_parser *parser, const struct edn_node *map,
                               const char *keyword);

static inline const struct edn_node *edn_first(const struct edn_node *collection)
{
    return collection + 1;
}

static inline const struct edn_node *edn_next(const struct edn_node *element)
{
    return element + element->extent;
}

#endif
