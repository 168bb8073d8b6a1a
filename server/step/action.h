/* action.h - all that a step machine asks to be done.
 *
 * One call of step() fills a list, in the order in which the actions are to be carried out, and
 * before the next call all of them must have been; only the stores may take their time, and are
 * answered with ON_PERSISTED when they are synced. What must wait for the disk is not in the list
 * at all before that. So whoever carries out a list needs no knowledge of Raft. */
#ifndef MAILRAFT_STEP_ACTION_H
#define MAILRAFT_STEP_ACTION_H

#include "server/mail/mail.h"
#include "server/rules/election.h"
#include "server/rules/identity/trust.h"
#include "server/rules/install.h"
#include "server/rules/outbox.h"
#include "server/rules/requests/serve.h"
#include "server/rules/transfer.h"

/* X(NAME, word, what it asks for). */
#define STEP_ACTIONS(X)                                                                            \
    X(DO_SEND, "Send", "send `staged`")                                                            \
    X(DO_ALARM, "Alarm", "the next ON_TIMEOUT or ON_BATCH_END is due at `at_ns`")                  \
    X(DO_STATE_STORE, "StateStore", "save term and vote")                                          \
    X(DO_LOG_STORE, "LogStore",                                                                    \
      "save the log's entries first .. last, in place of all from first")                          \
    X(DO_APPLY, "Apply", "the entries through `index` are committed: apply them in their order")   \
    X(DO_ANSWER, "Answer", "what was asked by ON_APPEND .. ON_CHANGE_MEMBERS")                     \
    X(DO_ACCEPT, "Accept", "the event's message is about clients' commands: take it")              \
    X(DO_TAKE_OVER, "TakeOver", "ON_CAMPAIGN, when the leader has answered what it was forwarded") \
    X(DO_HAND_OVER, "HandOver", "a transfer has begun, its target is being told, or it failed")    \
    X(DO_FETCH, "Fetch", "read entries or a piece of a snapshot for a peer, tell by ON_..._READ")  \
    X(DO_TAKE_PIECE, "TakePiece", "write down the piece of a snapshot in the event's message")     \
    X(DO_INSTALL, "Install", "put the machine in place that was made from the event's snapshot")   \
    X(DO_COMPACT, "Compact", "the log's entries through `index` may go from the disk")             \
    X(DO_FORGET_LOSS, "ForgetLoss", "save that the log holds again all that was acknowledged")     \
    X(DO_RECOGNISE, "Recognise", "save, before the next event, what is seen of a peer; say it")    \
    X(DO_NON_VOTER, "NonVoter", "save, before the next event, that this server may not vote")      \
    X(DO_STANDING, "Standing", "save, before the next event, what this server is to the others")   \
    X(DO_TRANSITION, "Transition", "for people and traces: the state is another now")              \
    X(DO_TELL_ELECTION, "TellElection", "for people: votes, and the timeout drawn")                \
    X(DO_HALT, "Halt", "stop: a peer broke the protocol")

enum step_action_kind {
#define X(name, word, what) name,
    STEP_ACTIONS(X)
#undef X
};

struct step_send {
    struct outbox_item *staged; /* the list's, until somebody takes it and sets this to NULL */
};

struct step_state_store {
    u64 store;
    u64 current_term;
    server_id voted_for;
};

struct step_log_store {
    u64 store;
    u64 first;
    struct entry_id last;
};

struct step_install {
    enum installed installed;
    const struct snapshot_point *point; /* the event's */
};

/* DO_RECOGNISE: the state's trust is to be saved if `meeting` says so. */
struct step_recognise {
    server_id peer;
    struct meeting meeting;
};

/* DO_NON_VOTER. */
struct step_non_voter {
    server_id by;
    enum distrust why;
};

/* DO_TRANSITION, DO_HALT. */
struct step_words {
    enum raft_state state; /* DO_TRANSITION */
    server_id peer;        /* who it is about; SERVER_NONE: nobody else */
    const char *why;       /* a static clause */
};

/* DO_TELL_ELECTION is election.h's struct election_news. */

struct step_action {
    enum step_action_kind kind;
    union {
        struct step_send send;
        u64 at_ns;
        struct step_state_store state_store;
        struct step_log_store log_store;
        u64 index;
        struct serve_answer answer;
        const struct message *accepted; /* DO_ACCEPT: the event's */
        struct transfer_news hand_over;
        struct fetch_order read;     /* DO_FETCH */
        const struct message *piece; /* DO_TAKE_PIECE: the event's */
        struct step_install install;
        struct step_recognise recognise;
        struct step_non_voter non_voter;
        enum own_standing standing; /* DO_STANDING */
        struct step_words words;
        struct election_news news; /* DO_TELL_ELECTION */
    } as;
};

/* A list of the caller's. Zeroed, it is empty. */
struct step_actions {
    struct step_action *items;
    u32 count;
    u32 capacity;
};

/* Empties the list: frees what messages nobody took. The memory is kept for the next call. */
void step_actions_clear(struct step_actions *actions);
void step_actions_deinit(struct step_actions *actions);

/* The next place in the list. */
struct step_action *step_actions_add(struct step_actions *actions, enum step_action_kind kind);

/* For example "LogStore". */
const char *step_action_word(enum step_action_kind kind);

#endif
