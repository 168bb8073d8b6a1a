/* exceptions.h - the moves that the search leaves out because the guarantees do not cover them.
 *
 * A move that has no meaning in a state, such as the repair of a healthy server, is not offered at
 * all (moves.c). Every other precondition is here, and quotes its sentence of docs/guarantees.md or
 * docs/specification.md. */
#ifndef MAILRAFT_SIM_EXPLORE_EXCEPTIONS_H
#define MAILRAFT_SIM_EXPLORE_EXCEPTIONS_H

#include "tools/raftsim/explore/situation.h"

/* X(NAME, what is left out, quotation) */
#define EXCEPTIONS(X)                                                                       \
    X(UNRECORDED, "losing a directory that no log records",                                 \
      "The server is wiped before the log has recorded its directory")                      \
    X(MISSED_RECORD, "losing a directory whose record a member has missed",                 \
      "A voter has missed the record")                                                      \
    X(SAME_RUN, "a rollback within one run",                                                \
      "The directory is copied and put back within one run")                                \
    X(NO_WITNESS, "a stale copy with a member that never saw its later run",                \
      "The copy reaches no witness")                                                        \
    X(FORGOTTEN_START, "failed starts of a stale copy by an older release",                 \
      "The copy has forgotten its earlier starts")                                          \
    X(SOLE_VOTER, "a stale or foreign directory in which its server is the only voter",     \
      "The directory lists its server as the only voter")                                   \
    X(COPY_HAS_RUN, "the return of an original after its copy has run",                     \
      "the peers that saved a run of that copy refuse the original")                        \
    X(SUBSTITUTE_RECORDED, "readmitting a temporary empty directory",                       \
      "if the log has recorded the empty directory, or if you readmitted")                  \
    X(JOINS_ANY, "an uninitialised directory while two clusters share its name",            \
      "An uninitialised directory joins the first cluster of its name")                     \
    X(INCOMPLETE_SOURCE, "a restore from a server that lacks committed entries",            \
      "keeps only the writes that its source contains")                                     \
    X(DIVERGED_MAJORITY, "leaving a diverged server as the only voter",                     \
      "a sole voter's state counts as correct even if its learners disagree")               \
    X(INTACT_REMOVED, "removing the last member whose state is correct",                    \
      "Removing any member ends the dispute if the remaining members agree")                \
    X(UNDETECTED_DIVERGENCE, "a divergence that goes unreported, or into a snapshot first", \
      "Until a divergence is reported, the diverged server can send a snapshot")

enum exception {
    EXCEPTION_NONE,
#define X(name, what, quotation) EXCEPTION_##name,
    EXCEPTIONS(X)
#undef X
        EXCEPTION_END
};

struct exception_text {
    const char *what;
    const char *quotation;
};

extern const struct exception_text exception_texts[EXCEPTION_END];

/* The exception that excludes this move, or EXCEPTION_NONE. */
enum exception exception_of(const struct situation *situation, struct move move);
enum exception exception_of_rollback(const struct situation *situation, server_id id);

#endif
