/* news.h - tells the program around the server what happens to it: the events of mailraft.h.
 *
 * A server does not say what it does as it does it. It is looked at when it enters a state, and at
 * the end of each pile, and what has changed since the last look is told, with the value before.
 * So all designs tell the same, no rule knows of it, and of a value that changed twice in one pile
 * the last is told. Members and their changes are told when they are applied: what may yet be
 * truncated is no news.
 *
 * With server_world.tell NULL there is nothing to do. Thread: the server's. */
#ifndef MAILRAFT_REPLICA_NEWS_H
#define MAILRAFT_REPLICA_NEWS_H

#include "server/replica/replica.h"

/* The server begins to run: how it is now is known, and only what changes is news. */
void news_begin(struct server *server);

/* Tells what has changed. */
void news_look(struct server *server);

/* Tells what this mail means in every state: connections come and go. */
void news_open_mail(struct server *server, const struct mail *mail);

#endif
