/* mailbox.h - how threads hand mail to each other. It knows nothing of Raft's rules. */
#ifndef PRIMER_MAILBOX_H
#define PRIMER_MAILBOX_H

#include <pthread.h>

#include "primer.pb.h"

/* Either a client's command or, if `client` is NULL, a message. */
struct mail {
    struct client *client;
    Message message;
    struct mail *next;
};

/* A queue of mail that belongs to one thread. All zeros is an empty pile. */
struct pile {
    struct mail *first, *last;
};

/* A pile that any thread may add to. */
struct mailbox {
    pthread_mutex_t lock;
    pthread_cond_t has_mail;
    struct pile pile;
};

/* Both add a copy of the mail at the end. */
void pile_add(struct pile *pile, const struct mail *mail);
void mailbox_put(struct mailbox *mailbox, const struct mail *mail);

/* Removes and frees the first mail. */
void pile_drop_first(struct pile *pile);

/* Moves all mail from the mailbox to the end of the pile. If both are empty, it first waits for
 * mail, until the deadline at the latest. */
void mailbox_collect(struct mailbox *mailbox, struct pile *pile, uint64_t deadline_ms);

#endif
