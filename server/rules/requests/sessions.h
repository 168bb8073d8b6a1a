/* sessions.h - which writes have been executed: so that one which comes again is not executed
 * twice.
 *
 * Each start of a server that takes writes from clients (a *taker*, streams.h) is registered by an
 * entry of the log, and has a *session* from then on: the index of that entry. The leader puts
 * session and serial into the record of each write. Whoever applies a record executes the command
 * if and only if its session is in force and its serial is greater than all that were executed in
 * it. So a taker that has lost its leader may hand the same write to the next one: the log may hold
 * it twice then, and every server skips the second, since all of them decide by the log alone.
 *
 * That is right because a leader appends a taker's serials in their order, and takes none behind
 * one that is missing (streams.h): a serial that was passed over was refused, and its taker knows
 * it.
 *
 * A registration ends the session that the server had before. What that one has in the log behind
 * the new registration is never executed; and since the taker sees the registration in its own log,
 * at the same place, it knows which of its writes were. Members alone are registered. A server that
 * leaves keeps its session, so that what it still holds for its clients can be executed once; the
 * table forgets such sessions, the oldest first, when it has no place for another.
 *
 * Payload of an ENTRY_SESSION, little-endian: u32 server, u64 random id of its start. In a snapshot
 * each session is: u64 session, u32 server, u64 start id, u64 last serial; by rising session.
 *
 * Thread: as raft.h. Never blocks. */
#ifndef MAILRAFT_RULES_SESSIONS_H
#define MAILRAFT_RULES_SESSIONS_H

#include "server/rules/entry.h"
#include "server/rules/membership/configuration.h"

enum { SESSIONS_MAX = SERVERS_MAX * 2 };

struct session {
    u64 number;   /* index of the entry that registered it, 1 and up */
    u64 start_id; /* of the taker's start; never 0 */
    u64 last;     /* the highest serial that was executed; 0: none was */
    server_id taker;
};

/* The sessions in force behind the last applied entry. */
struct sessions {
    u32 count;
    struct session items[SESSIONS_MAX]; /* by rising number */
};

/* An ENTRY_SESSION is applied; `configuration` is the one in force there. A payload that cannot be
 * read changes nothing. */
void sessions_register(struct sessions *sessions, const struct configuration *configuration,
                       const struct entry *entry);

/* What sessions_admit has changed. */
struct admitted {
    struct session *session; /* NULL: nothing */
    u64 last;                /* before */
    u64 serial;              /* now */
};

/* Whether this command, which is the next to be applied, is to be executed; if so, it counts as
 * executed. A record without a session always is. */
bool sessions_admit(struct sessions *sessions, const struct entry *entry,
                    struct admitted *admitted);
/* The newest command that was admitted is not executed after all, or not yet. */
void sessions_take_back(const struct admitted *admitted);

/* The session of this server's newest registered start, or NULL. */
const struct session *sessions_of(const struct sessions *sessions, server_id taker);

/* Changes with everything that is in the table: equal tables, equal digests. */
u64 sessions_digest(const struct sessions *sessions);

/* As they stand in a snapshot. */
void sessions_encode(const struct sessions *sessions, struct buffer *to);
/* Returns false when the bytes are no such table. */
WARN_UNUSED bool sessions_decode(const u8 *data, size_t size, struct sessions *sessions);

/* The payload of an ENTRY_SESSION. */
enum { SESSION_PAYLOAD_SIZE = 12 };
void session_encode(server_id taker, u64 start_id, u8 to[SESSION_PAYLOAD_SIZE]);

#endif
