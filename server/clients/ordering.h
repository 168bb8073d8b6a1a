/* ordering.h - the client port's part in executing one connection's commands in order.
 *
 * Writes go through the log and reads do not, so either could overtake the other. The port holds a
 * write until all earlier reads are answered, and marks a read that has to wait for an earlier
 * write. The simulator's connections use the same functions.
 *
 * Thread: any; the caller serialises access. */
#ifndef MAILRAFT_CLIENTS_ORDERING_H
#define MAILRAFT_CLIENTS_ORDERING_H

#include <string.h>

#include "server/mail/command.h"

/* Commands submitted to the server and not yet answered. */
struct ordering {
    u32 reads;
    u32 writes;
    bool after_write; /* of the newest read */
    bool in_doubt;    /* a write has timed out, and no read has succeeded since */
};

static inline bool ordering_may_write(const struct ordering *ordering)
{
    return ordering->reads == 0;
}

/* Counts the command as in flight and sets its `after_write`. */
static inline void ordering_submit(struct ordering *ordering, struct command *command)
{
    if (command->class == COMMAND_READ) {
        /* A leader may hold a marked read, so the reads that follow it are marked as well. */
        bool follows_marked = ordering->reads > 0 && ordering->after_write;
        ordering->after_write = ordering->writes > 0 || ordering->in_doubt || follows_marked;
        command->after_write = ordering->after_write;
    }
    ordering->reads += command->class == COMMAND_READ;
    ordering->writes += command->class == COMMAND_WRITE;
}

static inline void ordering_complete(struct ordering *ordering, enum command_class class)
{
    ordering->reads -= class == COMMAND_READ;
    ordering->writes -= class == COMMAND_WRITE;
}

/* A write that timed out may still be in the leader's queue or log. Once a marked read has
 * succeeded, that write has either taken effect or never will. */
static inline void ordering_note_reply(struct ordering *ordering, enum command_class class,
                                       const u8 *reply, size_t size)
{
    static const char timeout[] = "-TIMEOUT";
    if (class == COMMAND_READ && size > 0 && reply[0] != '-')
        ordering->in_doubt = false;
    if (class == COMMAND_WRITE && size >= sizeof(timeout) &&
        memcmp(reply, timeout, sizeof(timeout) - 1) == 0)
        ordering->in_doubt = true;
}

#endif
