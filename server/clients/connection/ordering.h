/* ordering.h - the client port's part in executing one connection's commands in order.
 *
 * Writes go through the log and plain reads do not, so either could overtake the other. The port
 * holds a write until all earlier unlogged reads are answered. A read after a write in flight is
 * logged too, so the next write need not wait for it, and a mixed pipeline shares its syncs.
 *
 * Any other read that must see a command in the log is marked, and the leader makes it wait. That
 * is always correct, and is used whenever the server does not allow logged reads. The simulator's
 * connections use the same functions.
 *
 * A local read sees this server's applied state, which never goes back. Only a reply that was
 * relayed from the leader can show a later state. After one, the connection's reads are
 * linearizable until this server's state is confirmed as of a later time. Local reads in flight
 * always precede the other reads in flight, whose replies are deferred if they come first.
 *
 * Thread: any; the caller serialises access. */
#ifndef MAILRAFT_CLIENTS_ORDERING_H
#define MAILRAFT_CLIENTS_ORDERING_H

#include "server/mail/command.h"

/* Commands submitted to the server and not yet answered. */
struct ordering {
    u32 reads; /* unlogged ones */
    u32 logged_reads;
    u32 writes;
    u16 local_reads;  /* among `reads` */
    bool after_write; /* of the newest unlogged read */
    bool in_doubt;    /* a write has timed out, and no unlogged read has succeeded since */
    u64 relayed_ns;   /* when the latest reply came from the leader; 0: none has */
};

static inline bool ordering_may_write(const struct ordering *ordering)
{
    return ordering->reads == 0;
}

/* A logged read alone is no reason to log the next: overlapping reads would never leave the log. */
static inline bool ordering_logs_read(const struct ordering *ordering)
{
    return ordering->writes > 0 && ordering_may_write(ordering);
}

enum read_path { READ_LINEARIZABLE, READ_LOCAL, READ_LATER };

/* For a read that may be local. It waits for linearizable reads in flight: if it joined them,
 * overlapping reads would never become local again. */
static inline enum read_path ordering_read_path(const struct ordering *ordering, u64 confirmed_ns)
{
    if (ordering->writes > 0 || ordering->logged_reads > 0 || ordering->in_doubt)
        return READ_LINEARIZABLE;
    if (ordering->reads > ordering->local_reads)
        return READ_LATER;
    return ordering->relayed_ns < confirmed_ns ? READ_LOCAL : READ_LINEARIZABLE;
}

/* Counts the command as in flight and sets its `after_write`. */
static inline void ordering_submit(struct ordering *ordering, struct command *command)
{
    if (command->class == COMMAND_READ) {
        /* A leader may hold a marked read, so the reads that follow it are marked as well. */
        bool follows_marked = ordering->reads > 0 && ordering->after_write;
        bool follows_entry = ordering->writes > 0 || ordering->logged_reads > 0;
        ordering->after_write = follows_entry || ordering->in_doubt || follows_marked;
        command->after_write = ordering->after_write;
    }
    ordering->reads += command->class == COMMAND_READ;
    if (command->is_local_read)
        ordering->local_reads++;
    ordering->logged_reads += command->logged_read;
    ordering->writes += command->class == COMMAND_WRITE && !command->logged_read;
}

/* Here and below, the class is the client's view: COMMAND_READ for a logged read. */
static inline void ordering_complete(struct ordering *ordering, enum command_class class,
                                     bool logged_read)
{
    ordering->reads -= class == COMMAND_READ && !logged_read;
    ordering->logged_reads -= logged_read;
    ordering->writes -= class == COMMAND_WRITE;
}

/* A write that timed out may still be in the leader's queue or log. */
static inline void ordering_note_failure(struct ordering *ordering, enum command_class class,
                                         enum command_failure why)
{
    ordering->in_doubt |= class == COMMAND_WRITE && !failure_is_definite(why);
}

/* Once a marked read has succeeded, such a write has either taken effect or never will. A logged
 * read proves nothing, since it may precede that write. */
static inline void ordering_note_success(struct ordering *ordering, enum command_class class,
                                         bool logged_read)
{
    if (class == COMMAND_READ && !logged_read)
        ordering->in_doubt = false;
}

#endif
