/* clients.h - GET and SET for redis-cli. Each client has a thread, and one command at a time. */
#ifndef PRIMER_CLIENTS_H
#define PRIMER_CLIENTS_H

#include <semaphore.h>
#include <stdio.h>

#include "primer.pb.h"

enum outcome {
    EXECUTED,
    NOT_LEADER, /* the command is in no log, so it is safe to send it to another server */
    UNKNOWN,    /* the command was appended, and may or may not be executed */
};

/* It belongs to the control flow from the call of on_command until that of client_answer. */
struct client {
    Command command;
    uint64_t index;      /* of the command in the log */
    struct client *next; /* in the server's list of waiting clients */

    char reply[256]; /* in Redis' protocol */
    sem_t answered;
};

/* A client's thread. Passes its commands to the control flow of `context`, which is the server. */
void client_serve(FILE *connection, void *context);

/* Wakes the client's thread, which sends the reply. `value` is the result of a GET, or NULL. */
void client_answer(struct client *client, enum outcome outcome, const char *value);

#endif
