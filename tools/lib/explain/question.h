/* question.h - what somebody wants to know: the questions of `raftctl why` and `raftsim why`. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_QUESTION_H
#define MAILRAFT_TOOLS_RAFTCTL_QUESTION_H

#include "server/rules/raft.h"

/* What is asked. X(NAME, usage) */
#define QUESTIONS(X)                                      \
    X(WHY_ANYTHING, "why")                                \
    X(WHY_LEADER, "why is there no leader")               \
    X(WHY_VOTE, "why did server 2 not vote for server 3") \
    X(WHY_INDEX, "why is index 17 not committed")         \
    X(WHY_LAG, "why does server 3 lag")                   \
    X(WHY_REFUSED, "why was this command refused")

enum question_kind {
#define X(name, usage) name,
    QUESTIONS(X)
#undef X
};

struct question {
    enum question_kind kind;
    u64 number;        /* index: the entry; lag: the server; vote: who was asked */
    server_id other;   /* vote: the candidate */
    u64 term;          /* vote, leader: "in term 4", which only traces can answer; 0: now */
    const char *error; /* refused: the error that was answered, or its first word; NULL: any */
};

/* Reads the words of a question, in any of the forms above and shorter ("vote 2 3"). False when
 * they are none; then `*strange` is a word that says nothing here, or NULL: something is missing.
 */
bool question_parse(const char *const *words, u32 count, struct question *question,
                    const char **strange);

#endif
