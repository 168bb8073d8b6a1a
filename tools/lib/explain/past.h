/* past.h - answers to "why" that need the event traces (server/replica/reporting/events.h).
 *
 * A server knows only its latest answer to each candidate, and forgets even that when it restarts.
 * Traces keep the rest. They are reduced here to a few facts about each term. Terms put the facts
 * in order, so the traces of several machines can be added one after another, whatever their clocks
 * say. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_PAST_H
#define MAILRAFT_TOOLS_RAFTCTL_PAST_H

#include "common/error.h"
#include "tools/lib/explain/question.h"
#include "tools/lib/explain/reasons.h"

enum { PAST_FACTS_MAX = 32768, FACT_WHY_SIZE = 96 };

enum fact_kind {
    FACT_STARTED,  /* the server's trace is among those that were read */
    FACT_ASKED,    /* it sent `peer` a request for a vote */
    FACT_RECEIVED, /* it received such a request from `peer` */
    FACT_ANSWERED, /* it decided on the request of `peer` */
    FACT_COUNTED,  /* it received the answer of `peer` */
    FACT_LED,      /* it won; `why` says what ended its leadership, if anything has */
    FACT_APPENDED  /* as leader, it created the entries `first` through `last` */
};

struct fact {
    enum fact_kind kind;
    server_id server;
    server_id peer;
    server_id voted_for; /* ANSWERED: who had its vote afterwards */
    bool pre_vote;
    bool granted;
    u64 term;
    u64 first, last;
    char why[FACT_WHY_SIZE];
};

/* Large. All zero is empty. */
struct past {
    bool has_gaps; /* lines were dropped or unreadable, or old facts made room for new ones */
    u32 count;
    struct fact facts[PAST_FACTS_MAX]; /* each server's in the order in which they happened */
};

void past_clear(struct past *past);
/* Whether a line of a trace is the event of that name; cheaper than parsing it. */
bool past_line_is(const char *line, size_t size, const char *name);
/* Takes one line of a trace; the context is a `struct past`. Does not use common/memory.h, so a
 * simulated server may call it. */
void past_take_line(void *context, const char *line, size_t size);
/* Takes a whole trace. Errors: ERROR_MISSING, ERROR_IO, ERROR_FORMAT (it is no trace). Blocks. */
WARN_UNUSED enum error_code past_read(struct past *past, const char *path, struct error *error);

/* Adds what the traces say to the reasons that explain() gave. A question that names a term is
 * answered from the traces alone, with REASON_UNKNOWN if they cannot tell. */
void past_explain(const struct past *past, const struct question *question,
                  struct reasons *reasons);

#endif
