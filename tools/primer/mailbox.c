/* mailbox.c - a linked list, a lock and a condition variable. */
#include "tools/primer/mailbox.h"

#include <stdlib.h>

#include "tools/primer/system.h"

static void pile_join(struct pile *pile, struct pile tail)
{
    if (tail.first == NULL)
        return;
    if (pile->first == NULL)
        pile->first = tail.first;
    else
        pile->last->next = tail.first;
    pile->last = tail.last;
}

void pile_add(struct pile *pile, const struct mail *mail)
{
    struct mail *copy = allocated(malloc(sizeof *copy));
    *copy = *mail;
    copy->next = NULL;
    pile_join(pile, (struct pile){copy, copy});
}

void pile_drop_first(struct pile *pile)
{
    struct mail *first = pile->first;
    pile->first = first->next;
    free(first);
}

void mailbox_put(struct mailbox *mailbox, const struct mail *mail)
{
    pthread_mutex_lock(&mailbox->lock);
    pile_add(&mailbox->pile, mail);
    pthread_cond_signal(&mailbox->has_mail);
    pthread_mutex_unlock(&mailbox->lock);
}

void mailbox_collect(struct mailbox *mailbox, struct pile *pile, uint64_t deadline_ms)
{
    pthread_mutex_lock(&mailbox->lock);
    while (pile->first == NULL && mailbox->pile.first == NULL && clock_ms() < deadline_ms)
        wait_until(&mailbox->has_mail, &mailbox->lock, deadline_ms);
    pile_join(pile, mailbox->pile);
    mailbox->pile = (struct pile){0};
    pthread_mutex_unlock(&mailbox->lock);
}
