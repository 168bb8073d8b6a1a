/* rules.h - the decisions of Figure 2, which both control flows share.
 *
 * A rule changes the server's state and puts messages into its outbox. It does not know whether the
 * server is a follower, a candidate or a leader: calling the right rule is the control flow's job.
 * A tag such as [Leaders 4] names the fourth rule under "Leaders" in Figure 2. */
#ifndef PRIMER_RULES_H
#define PRIMER_RULES_H

#include "tools/primer/server.h"

/* An election timeout is random, between one and two times ELECTION_TIMEOUT_MS. */
enum { ELECTION_TIMEOUT_MS = 300, HEARTBEAT_MS = 50 };

/* What only a candidate needs. It is valid for one election. */
struct votes {
    bool granted[SERVERS_MAX + 1];
};

/* Figure 2, "Volatile state on leaders". It is valid for one term. */
struct progress {
    uint64_t next_index[SERVERS_MAX + 1];  /* the next entry to send to each server: a guess */
    uint64_t match_index[SERVERS_MAX + 1]; /* the last entry that each is known to store */
};

/* All servers */
void adopt_term(struct server *server, uint64_t term);
void refuse(struct server *server, const Message *message);
void reset_election_timer(struct server *server);

/* Followers. A request must be of the current term. */
bool answer_request_vote(struct server *server, const Message *request);
void answer_append_entries(struct server *server, const Message *request);

/* Candidates. A reply must be of the current term. */
struct votes start_election(struct server *server);
void count_vote(struct votes *votes, const Message *reply);
bool is_elected(const struct server *server, const struct votes *votes);

/* Leaders. A reply must be of the current term. */
struct progress start_leading(struct server *server);
void send_heartbeats(struct server *server, const struct progress *progress);
void append_command(struct server *server, const struct progress *progress, struct client *client);
void track_follower(struct server *server, struct progress *progress, const Message *reply);

#endif
