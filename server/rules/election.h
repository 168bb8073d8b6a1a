/* election.h - votes: who gets one, and who has enough.
 *
 * Voters call the first part, in any state. A candidate holds one `struct election` for as long as
 * it is a candidate. Read this next to the RequestVote box and "Candidates" in Figure 2. */
#ifndef MAILRAFT_RULES_ELECTION_H
#define MAILRAFT_RULES_ELECTION_H

#include "common/rng.h"
#include "server/rules/raft.h"

/* ---- the voter ---- */

/* X(NAME, the clause that says it, the rule of the paper or of Ongaro's thesis behind it). Why a
 * server gives its vote, or a pre-vote, or does not. */
#define VOTE_REASONS(X)                                                                         \
    X(VOTE_IS_VOID, "this server is not recognised by the others and may not vote",             \
      "Figure 2: votes must be durable, and this server has lost data")                         \
    X(VOTE_STRANGER, "it is not the server that was met before",                                \
      "Figure 2: the log and vote must be durable, and the candidate has lost data")            \
    X(VOTE_OLD_TERM, "its term would not be new", "§5.1: a candidate needs a newer term")       \
    X(VOTE_HEARS_LEADER, "a leader is heard", "§6: no vote while the current leader is active") \
    X(VOTE_LOG_BEHIND, "its log is behind",                                                     \
      "RequestVote 2, §5.4.1: no vote for a log that is less up to date than one's own")        \
    X(VOTE_GIVEN_AWAY, "the vote of this term is given away",                                   \
      "RequestVote 2, §5.2: one vote a term, first come, first served")                         \
    X(VOTE_WOULD_GET, "its log is up to date and no leader is heard",                           \
      "thesis §9.6: a pre-vote is not binding")                                                 \
    X(VOTE_GETS, "its log is up to date", "RequestVote 2, §5.4.1")

enum vote_reason {
#define X(name, words, rule) name,
    VOTE_REASONS(X)
#undef X
        VOTE_REASONS_END
};

struct vote_reason_row {
    const char *words;
    const char *rule;
};

extern const struct vote_reason_row vote_reasons[VOTE_REASONS_END];

/* Fills the reply to a PRE_VOTE: would this server vote for the sender? Changes nothing. `*why` is
 * the words of one of vote_reasons. */
void election_answer_pre_vote(struct raft *raft, const struct message *request, bool hears_leader,
                              struct message *reply, const char **why);

/* [RequestVote 2, §5.2] [RequestVote 2, §5.4.1] Fills the reply to a REQUEST_VOTE of the current
 * term; a granted vote is entered in `raft` and marked unsaved. */
void election_answer_vote(struct raft *raft, const struct message *request, bool hears_leader,
                          struct message *reply, const char **why);

/* ---- the candidate ---- */

/* How an attempt begins. */
enum campaign {
    CAMPAIGN_PRE_VOTE, /* asks whether it would win, and keeps its term (thesis §9.6) */
    CAMPAIGN_ELECTION, /* the election of Figure 2, after a successful pre-vote */
    CAMPAIGN_FORCED    /* an election without a pre-vote, in which even servers that hear a leader
                          vote: for a transfer of leadership (thesis §3.10), or on request */
};

/* Servers by ID: a snapshot may change the configuration, and so their positions, at any time. */
struct voters {
    u32 count;
    server_id ids[SERVERS_MAX];
};

/* All that a candidate knows of the votes. It is zero when a server becomes a candidate, and must
 * not outlive that state: old votes could make it the leader of one term twice, or count among the
 * fewer members that another leader of that term has left. */
struct election {
    /* The current attempt. */
    u64 first_call; /* refusals of earlier calls belong to an earlier attempt */
    bool pre_vote;  /* asks whether it would win the next term */
    bool transfer;  /* CAMPAIGN_FORCED */
    bool is_bound;  /* it has promised its leader not to vote yet, even for itself (read_lease.h) */
    struct voters refused;

    /* Grants outlast an attempt, so that elections succeed even if a round trip takes longer. */
    u64 term;                /* in which this candidate voted for itself; 0: it has not */
    struct voters votes;     /* for that term, its own included */
    u64 votes_call;          /* the first call that asked for them */
    struct voters pre_votes; /* for the term after current_term */
    u64 pre_votes_call;      /* the first call that asked for them */
    u64 pre_votes_ns;        /* when that was; 0: there are none */
};

/* Begins a pre-vote: its own yes is counted, and the term stays. The grants of earlier attempts are
 * kept unless they are too old. */
void election_begin_pre_vote(struct raft *raft, struct election *election, u64 now_ns);

/* [Candidates 1, §5.2] Begins an election: term + 1, vote for self, both unsaved. */
void election_begin(struct raft *raft, struct election *election, bool transfer);

/* Fills the request for the voter `to`. */
void election_request(struct raft *raft, const struct election *election, server_id to,
                      struct message *request);

/* Whether this server is a voter other than the candidate, counts (trust.h), and has not answered
 * yet. */
bool election_asks(const struct raft *raft, const struct election *election, server_id id);

/* Counts an answer to a request of the current term; repeated ones count once. A vote counts when
 * it was granted by a voter, to a request of this run of the server; others change nothing. */
void election_count(struct raft *raft, struct election *election, const struct message *reply);

/* [Candidates 2, §5.2] Whether a quorum's votes make this server the leader of the current term, be
 * it in this try or in an earlier one. (Its own must be on the disk: metadata_unsaved.) */
bool election_is_won(const struct raft *raft, const struct election *election);

/* Whether a quorum would vote for it, so that the pre-vote is over. */
bool election_would_win(const struct raft *raft, const struct election *election);

/* Whether a quorum can no longer be reached, whatever the others say. */
bool election_is_lost(const struct raft *raft, const struct election *election);

/* ---- for people ---- */

/* X(NAME). What a server tells of its elections, in the same words in every design. */
#define ELECTION_NEWS(X)                                                             \
    X(NEWS_VOTE_GIVEN)   /* it has answered a request: `granted`, and why */         \
    X(NEWS_VOTE_COUNTED) /* an answer to its own request has come: `votes` so far */ \
    X(NEWS_TIMEOUT)      /* the election timer was set for a time that was drawn */

enum election_news_kind {
#define X(name) name,
    ELECTION_NEWS(X)
#undef X
};

struct election_news {
    enum election_news_kind kind;
    bool pre_vote;
    bool probe; /* the request only tested the link (reach.h) */
    bool granted;
    server_id peer;  /* the candidate, or the voter */
    u64 term;        /* that was asked for */
    const char *why; /* a static clause */
    u32 votes;       /* that the candidate has, its own included, */
    u32 voters;      /* and of how many */
    u64 timeout_ns;  /* until the timer fires */
};

/* Whose answers to requests of this answer's kind count so far: election_count changes that. */
member_set election_heard(const struct raft *raft, const struct election *election,
                          const struct message *reply);
/* The news of an answer that election_count has taken in. */
struct election_news election_counted(const struct raft *raft, const struct election *election,
                                      const struct message *reply);
/* Puts it into words; 128 bytes are enough for a clause of 40. */
void election_tell(const struct election_news *news, char *text, size_t size);

/* ---- when (timeout.c) ---- */

/* [Followers 2, §5.2] The ordinary election timeout: a random time from now_ns on. Its range grows
 * while elections come to nothing. */
u64 election_timeout_ns(const struct raft *raft, struct rng *rng, u64 now_ns);

/* The connection from the leader has ended: most likely it is dead. For one ordinary timeout the
 * two deadlines below are short. Pre-vote makes a false alarm harmless. */
void election_leader_gone(struct raft *raft, u64 now_ns);

/* When a follower that heard nobody since now_ns should campaign. In a fast failover the servers
 * take turns: the first one behind the leader that is gone tries at once, the next one some ms
 * later, so that votes do not split. A try may be refused because another voter has not noticed
 * yet; then it is made again. */
u64 election_follower_deadline_ns(const struct raft *raft, struct rng *rng, u64 now_ns);

/* The first deadline of a server that becomes a follower: `kept_ns` (keep_timer), or a new one if
 * that is 0. Only a fast failover can bring a kept deadline forward. */
u64 election_first_deadline_ns(const struct raft *raft, struct rng *rng, u64 kept_ns, u64 now_ns);

/* When a candidate whose requests went out at now_ns should give up and try again [Candidates 4,
 * §5.2]. In a fast failover that is soon: whoever is alive answers within a few syncs. */
u64 election_candidate_deadline_ns(const struct raft *raft, struct rng *rng, u64 now_ns);

#endif
