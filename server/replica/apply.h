/* apply.h - committed entries go to the machine, and reads are answered from it.
 *
 * Thread: the one that runs the server's rules. Never blocks. */
#ifndef MAILRAFT_REPLICA_APPLY_H
#define MAILRAFT_REPLICA_APPLY_H

#include "server/replica/batch.h"
#include "server/replica/replica.h"

enum {
    APPLY_ROW_MAX = 32,                       /* commands that the machine is given at once */
    ANSWERED_READ_BYTES_MAX = 8 * 1024 * 1024 /* work on reads in one flush: some ms of copying */
};

/* Applies a committed entry for whose answer nobody waits: at a start, or from a directory that is
 * left of another server. `members` are those in force there. */
void apply_unheard(struct machine *machine, struct sessions *sessions,
                   const struct configuration *members, const struct entry *entry);

/* Committed commands for whose answers nobody waits, gathered so that the machine gets many at
 * once: most of their cache misses are then under way together. All zeros: none. */
struct unheard_row {
    struct machine_command commands[APPLY_ROW_MAX];
    u32 count;
};
/* As apply_unheard, now or in one of the next calls. The entry's payload must stay until the row
 * has ended. */
void unheard_row_add(struct unheard_row *row, struct machine *machine, struct sessions *sessions,
                     const struct configuration *members, const struct entry *entry);
/* Applies what was gathered. */
void unheard_row_end(struct unheard_row *row, struct machine *machine);

/* If a reopened state includes this committed entry, applies it to the sessions alone and returns
 * true (stored_state.h). */
bool server_skip_stored(struct server *server, const struct entry *entry);

/* Applies the committed entry at `index` to the machine, and answers `writer`, whose command it is;
 * NULL: nobody here waits. Returns the cost, without the entry's own bytes. */
struct work_cost server_apply(struct server *server, u64 index, struct command *writer);
/* A batch of reads begins. First those go on that have waited for room on the way back to the
 * server that forwarded them (way_back.h), with half of the batch at most, so that the others are
 * not held up by them. Returns the work that is left for the others. `context`: what reads may know
 * now. */
u64 server_begin_reads(struct server *server, const struct machine_context *context);
/* Answers a confirmed read from the machine as it is now, or lets it wait for room on the way back.
 * Consumes it. Returns the cost. */
struct work_cost server_read(struct server *server, struct command *read,
                             const struct machine_context *context);
/* What a short read would return from the applied state. Valid until the next command executes. */
const struct buffer *server_peek(struct server *server, const struct command *read);

/* [All Servers 1, §5.3] Applies what is committed, up to a batch; of a leader, answers whoever
 * waits for it. `lead` is NULL in other states. */
void server_apply_committed(struct server *server, struct leader_pending *lead);

/* Answers the reads whose round is confirmed and whose index is applied, up to a bound of bytes:
 * what is left (reads_left) waits for the next flush, so that no crowd of large reads keeps the
 * leader from its heartbeats. If `lead` is NULL, answers a follower's local batches (forward.h).
 * Local reads (local_reads.h) come first, in every state. */
void server_answer_reads(struct server *server, struct leader_pending *lead);

/* Whether the machine's digest can be compared with those of other servers at last_applied. */
bool server_has_digest(const struct server *server);

/* Tells the machine through which entry everything has been applied, and copies what the rules need
 * of its state. Call it after every change of that state. */
void server_note_applied(struct server *server);

#endif
