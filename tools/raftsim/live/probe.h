/* probe.h - records which lines of a design handle each mail, and what the rules decide.
 *
 * The copies of the designs (world/variants.h) call the probe functions. A turn is what a server
 * does from taking one mail, or waking without any, until it takes the next or waits again.
 *
 * Recording allocates nothing and takes no virtual time, so it does not change the run. */
#ifndef MAILRAFT_TOOLS_RAFTSIM_LIVE_PROBE_H
#define MAILRAFT_TOOLS_RAFTSIM_LIVE_PROBE_H

#include "common/trace.h"
#include "server/mail/input.h"
#include "server/replica/round.h"
#include "tools/raftsim/world/cluster.h"

enum { PROBE_TURNS = 16, PROBE_LINES = 160, PROBE_WORDS_SIZE = 96, PROBE_CELLS = 2 };

struct ran_lines {
    u32 count;
    struct {
        u16 file, number;
    } list[PROBE_LINES]; /* in the order in which they first ran */
};

enum decision_kind { DECISION_VOTE, DECISION_CHECK, DECISION_COMMIT, DECISION_KINDS };
enum { DECISION_VALUES = 5 };

/* One call of a rule (decisions.c), with the values that it saw. */
struct decision {
    struct decision_value {
        const char *name; /* NULL: unused */
        u64 value;
    } values[DECISION_VALUES];
    u32 server_count; /* the commit rule only: the last index that each server has stored */
    server_id servers[SERVERS_MAX];
    u64 stored[SERVERS_MAX];
    struct ran_lines lines; /* empty: the rule has not run */
    bool is_yes;
};

struct mail_summary {
    server_id from; /* SERVER_NONE: not from a peer */
    char words[PROBE_WORDS_SIZE];
};

struct turn {
    u64 time_ns;
    enum raft_state state; /* when the turn began */
    enum raft_state after; /* the last one that it entered, or the same */
    struct mail_summary mail;
    bool is_kept; /* false: housekeeping, which the next turn overwrites */
    u32 cell_count;
    struct {
        enum raft_state state;
        enum input input;
    } cells[PROBE_CELLS]; /* a mail that changes the state is classified again */
    struct ran_lines lines;
    struct decision decisions[DECISION_KINDS];
};

struct server_turns {
    struct turn ring[PROBE_TURNS];
    u64 current;     /* the ring's position, before wrapping */
    u64 incarnation; /* of the process that the turns belong to */
    bool was_put_back;
};

/* Begins all zero. */
struct recording {
    struct server_turns servers[CLUSTER_SERVERS_MAX + 1];
};

/* Called before each statement. `file` is a position in the design's list of files. */
void probe_line(u16 file, u16 number);

/* The same for the copies of the rules. Their lines go to the decision that has begun. */
void probe_rule_line(u16 file, u16 number);
void probe_begin_decision(struct decision *decision);
/* Copies the decision to the running turn, unless that has one of this kind that said yes. */
void probe_end_decision(enum decision_kind kind, bool is_yes);

/* Each stands in for the function that it names. */
enum input probe_input_of(const struct raft *raft, const struct role *role, const struct mail *mail,
                          u64 now_ns);
u64 probe_server_collect(struct server *server, u64 deadline_ns, u64 *now_ns);
struct mail *probe_server_next_mail(struct server *server);
void probe_server_put_back(struct server *server);
void probe_server_enter(struct server *server, enum raft_state state, const char *why);

/* Writes a server's latest "turns" and its "waiting" mail, both oldest first. */
void probe_write(const struct cluster *cluster, server_id id, struct trace_line *to);

/* For check_tell. If a server with a planted mistake fails an assertion, the run fails and this
 * does not return. Otherwise it prints the text. */
void probe_assertion_failed(const char *text);

#endif
