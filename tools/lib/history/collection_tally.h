/* collection_tally.h - what the checkers of a queue and a set report to collection.c. */
#ifndef MAILRAFT_HISTORY_COLLECTION_TALLY_H
#define MAILRAFT_HISTORY_COLLECTION_TALLY_H

#include "tools/lib/history/collection.h"

enum flaw : u8 { FLAW_LOST, FLAW_UNEXPECTED, FLAW_DUPLICATE, FLAW_REORDERED, FLAW_STALE };
constexpr size_t FLAW_COUNT = FLAW_STALE + 1;

/* The operations on one key, in the order of their invocations. */
struct slice {
    const struct operation **operations;
    size_t count;
};

/* What is known of one message or element. All zero between keys. */
struct item {
    const struct operation *add;         /* the first that was not refused, if there is one */
    const struct operation *first_read;  /* of those that returned it, the first to begin */
    const struct operation *last_read;   /* the last to begin */
    const struct operation *first_reply; /* the first to end */
    /* The first confirmation: in a queue of an acknowledgement, in a set of an add or a read. */
    const struct operation *confirmation;
    u32 reads;             /* that returned it; in a set, only those after the confirmation */
    u32 acknowledgements;  /* that were confirmed */
    bool is_acknowledged;  /* with any outcome but a refusal */
    bool is_twice_in_read; /* of a set */
};

struct tally {
    const struct history *history;
    struct item *items;        /* by the ID of the text */
    const struct text **texts; /* by ID; only of a set */
    bool has_acknowledgements;
    size_t confirmed;     /* sends or adds */
    size_t undecided;     /* confirmed, but followed by no drain or read that could show a loss */
    size_t excused_lost;  /* by receives of unknown outcome */
    size_t excused_order; /* likewise */
    size_t flaws[FLAW_COUNT];
    struct buffer examples[FLAW_COUNT];
    const struct operation *resent; /* the second send of a message */
};

void queue_check(struct tally *tally, struct slice slice);
void set_check(struct tally *tally, struct slice slice);

/* For both: record an add or send, and a successful read or receive of the item. */
void item_note_add(struct item *item, const struct operation *add);
void item_note_read(struct item *item, const struct operation *read);

/* Why the item should not have been read, or NULL. */
const char *item_why_unexpected(const struct item *item);

/* Records the flaw's example, unless it has one. Skips NULL among the operations. */
void tally_explain(struct tally *tally, enum flaw flaw, const struct text *value,
                   struct slice operations, const char *conclusion);

#endif
