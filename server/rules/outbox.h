/* outbox.h - messages that wait for the disk before they may be spoken.
 *
 * Rules and loops stage messages here; a flush sends them: the early ones (a leader's entries in a
 * term that is already on disk) before the sync, all others after it. Since a message is complete
 * and owns its entries when it is staged, a loop may return with a full outbox. */
#ifndef MAILRAFT_RULES_OUTBOX_H
#define MAILRAFT_RULES_OUTBOX_H

#include "server/rules/membership/configuration.h"
#include "server/rules/message.h"

/* A staged message. */
struct outbox_item {
    struct outbox_item *next;
    u64 store; /* free for whoever has taken it out: what it waits for */
    struct message message;
};

struct outbox {
    struct outbox_item *first_early;
    struct outbox_item *last_early;
    struct outbox_item *first;
    struct outbox_item *last;
    /* Called for a FORWARD that was certainly not sent; NULL: not wanted. */
    void (*unsent_forward)(void *context, u64 call);
    /* Called for each message when it leaves; NULL: nobody looks. */
    void (*leaves)(void *context, const struct message *message);
    void *context; /* of both */
};

void outbox_init(struct outbox *outbox);
/* Drops what is left without a word to unsent_forward: whoever waits for those calls ends too. */
void outbox_deinit(struct outbox *outbox);

/* Stages a message that may go out only after everything unsaved is synced. Takes over its spans
 * (span_count is 0 afterwards); the struct is copied. */
void outbox_put(struct outbox *outbox, struct message *message);
/* Stages a message that promises nothing but a term that is on disk when `outbox_send_early` is
 * called: a leader's AppendEntries and TIMEOUT_NOW, and answers to forwarded commands, which were
 * given only after a quorum's disks held what they tell. */
void outbox_put_early(struct outbox *outbox, struct message *message);

bool outbox_is_empty(const struct outbox *outbox);

/* Takes out the oldest message that may go early, or else the oldest of the others; NULL: there is
 * none. */
struct outbox_item *outbox_take_early(struct outbox *outbox);
struct outbox_item *outbox_take(struct outbox *outbox);
/* Frees it with what is in it. NULL is a no-op. */
void outbox_item_destroy(struct outbox_item *item);

#endif
