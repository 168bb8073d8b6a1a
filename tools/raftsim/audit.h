/* audit.h - looks in the trace of a simulated run for the step that led to its failure.
 *
 * A scenario's expectation, or an assertion, often fails before a mistake has violated any safety
 * property. The trace still shows where a server departed from the rules. */
#ifndef MAILRAFT_TOOLS_RAFTSIM_AUDIT_H
#define MAILRAFT_TOOLS_RAFTSIM_AUDIT_H

#include "tools/lib/explain/past.h"

/* One server, since it last started. Arrays are indexed by peer. */
struct audited {
    u64 inherited_commit;    /* its commit index when it last changed its role */
    u64 own_term, own_first; /* the first entry that it created in its latest term as leader */
    u64 offered_term, offered_last;     /* how far the newest leader's requests have reached */
    u64 appended_term[SERVERS_MAX + 1]; /* of its last AppendEntries */
    u32 refused[SERVERS_MAX + 1];       /* votes that it refused to an unrecognised peer */
    bool notified[SERVERS_MAX + 1];     /* it has told the peer that it is unrecognised */
    struct reason change;               /* its last change of role; no text: none */
};

/* All zero is empty. */
struct audit {
    struct reason breach; /* the first one; no text: none */
    struct audited servers[SERVERS_MAX + 1];
};

/* Does not allocate, so a simulated server may call it. */
void audit_take_line(struct audit *audit, const char *line, size_t size);
/* Adds the first breach of a rule; false: the trace shows none. */
bool audit_tell_breach(const struct audit *audit, struct reasons *reasons);
/* Adds each server's last change of role. */
void audit_tell_changes(const struct audit *audit, struct reasons *reasons);

#endif
