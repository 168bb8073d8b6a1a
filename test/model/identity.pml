/* identity.pml - why a lost or stale data directory cannot cost an acknowledged write.
 *
 * Raft assumes that a server never forgets a vote or an entry. A server whose directory was wiped or rolled back has
 * forgotten both. So each directory has a random voter ID, and the configuration in the log names it. To Raft, a
 * server with another voter ID is another server.
 *
 * Readmission is two configuration entries, and changes no quorum size. The first revokes the member's ID: the member
 * remains a voter that never counts. The server then draws a fresh ID, and the second entry records it. Every quorum
 * of the revoked configuration is also a quorum of the one before and the one after, so no joint phase is needed.
 *
 * README.md lists the bounds and what the model omits. `make model` checks the model, and checks that it fails
 * without any one of the rules and assumptions below. */

#define RULE(name) (WITHOUT != name)
#define ASSUME(name) (WITHOUT != name)

/* ---- Rules ---- */

/* A candidate or leader counts a reply only from the ID that its own newest configuration names. */
#define COUNT_NAMED_ID 1
/* A reply belongs to the ID that sent it, not to the one that the peer shows later. */
#define REPLY_KEEPS_ID 2
/* A server campaigns only if its configuration names its ID, or leaves it unrecorded. Discounting its own vote is not
 * enough, because voters repeat a vote to the same server. */
#define CAMPAIGN_IF_NAMED 3
/* A revoked server does not campaign, although Raft otherwise honours the previous configuration until the newest has
 * committed. Its successor may have been elected in the same term. */
#define REVOKED_NEVER_CAMPAIGNS 4
/* A voter does not judge the candidate's ID by its own log, which may be older. */
#define VOTE_FOR_ANY_ID 5
/* Nor does it withhold its vote because its log does not name it: it may have been recorded without knowing. */
#define VOTE_WHILE_UNNAMED 6

/* Entry 1 records a server that bootstraps alone. Otherwise its successor replays entry 1 and is the only voter. */
#define RECORD_SOLE_VOTER 7
/* Of a peer that its configuration leaves unrecorded, a candidate or leader counts only the ID that it met first. */
#define COUNT_FIRST_MET 8
/* If a candidate's configuration leaves the candidate unrecorded, voters accept only the ID that they met first. */
#define VOTE_FOR_FIRST_MET 9

/* The old ID is revoked before a new one is recorded. Otherwise the old and the new quorum need not share a directory. */
#define REVOKE_FIRST 10
/* The leader revokes an ID only if the other voters form a quorum. Otherwise the entry blocks every later election. */
#define REVOKE_LEAVES_QUORUM 11
/* The recorded ID is drawn for this readmission, so no earlier copy of the directory has it. */
#define DRAW_FRESH_ID 12
/* The server draws it only after the revocation has committed. Until then its old ID may be needed. */
#define DRAW_AFTER_COMMIT 13
/* The server saves the revocation's index in the same write as the ID, and draws once for each revocation. */
#define DRAW_ONCE 14
/* A server voids its ID when a committed configuration names another, but not one from before that revocation. */
#define IGNORE_OLDER_NAMES 15

/* A peer that has met a later start of an ID neither counts the stale copy nor votes for it, and tells it. */
#define REFUSE_STALE_COPY 16
/* The peer also refuses every later start of that copy. */
#define REFUSE_DESCENDANTS 17
/* The peer saves the start that it has met before it handles a message from that start. */
#define SAVE_EVIDENCE_FIRST 18
/* The peer keeps that evidence while the server shows another ID. */
#define EVIDENCE_PER_ID 19
/* A server that is told voids its ID, and ends its campaign. */
#define VOID_STEPS_DOWN 20

/* A learner gets uncommitted entries only after the leader has committed one of its term. Otherwise the learner, which
 * cannot campaign, may refuse the holder of a deposed leader's joint configuration, and no server can win. */
#define LEARNER_WAITS_FOR_COMMIT 21
/* A server that has its own uncommitted removal campaigns under the ID that the joint configuration names. It may have
 * the only copy of that entry, and would then refuse candidates that need its vote. */
#define REMOVAL_KEEPS_NAME 22

/* ---- Assumptions: the faults that cannot be detected ---- */

/* Until it has been told, a stale copy is not counted or elected by a peer that missed the later run. */
#define COPY_MEETS_WITNESS 23
/* A voter's directory is copied between two starts, not while the server runs. */
#define COPY_IS_COLD 24
/* A stale copy does not list its server as the only voter. */
#define COPY_IS_NOT_ALONE 25
/* Every peer has met a member that entry 1 leaves unrecorded before that member loses its directory. */
#define UNRECORDED_WAS_MET 26

/* ---- Logs and configurations ----
 *
 * The runner defines the bounds that README.md describes: SERVERS, FOUNDERS, LATE, TERMS, WRITES, WIPES, RETURNS, COPIES,
 * READMISSIONS and REMOVES. */

#define ENTRIES (3 + TERMS + WRITES + 2 * READMISSIONS)
#define VICTIM 0      /* the server whose directory is wiped, copied and readmitted */
#define SHELF SERVERS /* a directory that is not in use: the victim's original, or a copy */

/* Voter IDs. Those drawn later count up from ORIGINAL. */
#define NONE 0 /* in a configuration: unrecorded */
#define ORIGINAL 1
#define VOID 14    /* on the victim's disk; no configuration names it */
#define REVOKED 15 /* in a configuration; no directory has it */

/* Every entry carries the configuration in force: its voters, and the victim's ID. */
#define FOUNDED 0 /* the first FOUNDERS servers vote */
#define JOINT 1
#define ALL 2 /* all servers vote, except the victim if REMOVES */
#define ENTRY(term, stage, id) ((term) + 4 * (stage) + 16 * (id))
#define TERM(e) ((e) & 3)
#define STAGE(e) ((e) >> 2 & 3)
#define NAMED(e) ((e) >> 4)
#define LOG(s, i) log[(s) * (ENTRIES + 1) + (i)]
#define LAST(s) LOG(s, top[s])

#define BIT(s) (1 << (s))
#define HAS(set, s) ((set) >> (s) & 1)
#define FIRST(n) (BIT(n) - 1)
#define SIZE(set) (HAS(set, 0) + HAS(set, 1) + HAS(set, 2) + HAS(set, 3) + HAS(set, 4))
#define MAJORITY(set, voters) (2 * SIZE((set) & (voters)) > SIZE(voters))
#define QUORUM(e, set) ((STAGE(e) == ALL || MAJORITY(set, FIRST(FOUNDERS))) && \
                        (STAGE(e) == FOUNDED || MAJORITY(set, FIRST(SERVERS) - REMOVES * BIT(VICTIM))))
#define IS_REMOVED(e) (REMOVES && STAGE(e) == ALL)

/* ---- State ---- */

/* On disk. Each step below saves at most one file of one server, and a crash can follow any step. */
byte log[(SERVERS + 1) * (ENTRIES + 1)], top[SERVERS + 1];
byte term[SERVERS + 1], vote[SERVERS + 1]; /* vote: server ID + 1 */
byte id = ORIGINAL, drawn_for;             /* the victim's voter ID, and the revocation that it was drawn for */
byte shelf_id, shelf_drawn_for;
byte evidence;                             /* the peers that remember a start later than the copy */

/* In memory. */
#define FOLLOWER 0
#define CANDIDATE 1
#define LEADER 2
#define MATCH(s, p) match[(s) * SERVERS + (p)]
byte role[SERVERS], votes[SERVERS], commit[SERVERS], match[SERVERS * SERVERS];

/* Known only to the checker. */
byte history[ENTRIES + 1], committed; /* all committed entries */
byte revocation;                      /* the index of the last committed revocation */
byte terms_led;
byte witnesses;                       /* the peers that have met a start later than the copy */
byte given_up;                        /* a needed ID that the victim replaced although it had lost nothing */
bool watched, stale;                  /* the copy is of a voter's directory; the victim runs on it and has lost something */
byte last_id = ORIGINAL, writes, wipes, copies, readmissions;
hidden byte i, j, k, saved, set, group, expected;
hidden byte one_leader_per_term, no_lost_commit, intact_majority_elects, goal_not_reached;

/* ---- Who counts, campaigns and votes ---- */

/* Whether s accepts the start that p shows. A refused peer still receives entries. */
#define ACCEPTS_COPY(p) (HAS(witnesses, p) -> !HAS(evidence, p) || !RULE(REFUSE_STALE_COPY) : !ASSUME(COPY_MEETS_WITNESS))
#define ACCEPTS(s, p) (!stale || (p) != VICTIM || (s) == VICTIM || ACCEPTS_COPY(s))

/* Whether the newest configuration of s names p. */
#define IS_FIRST_MET (id == ORIGINAL || !ASSUME(UNRECORDED_WAS_MET))
#define IS_NAMED(s, p) ((p) != VICTIM || NAMED(LAST(s)) == id || \
                        NAMED(LAST(s)) == NONE && ((s) == VICTIM || IS_FIRST_MET || !RULE(COUNT_FIRST_MET)))
#define COUNTS(s, p) (ACCEPTS(s, p) && (IS_NAMED(s, p) || !RULE(COUNT_NAMED_ID)))

#define IS_LEARNER(s, p) ((p) >= FOUNDERS && STAGE(LAST(s)) == FOUNDED)
#define NAMES_VICTIM(e) (NAMED(e) == NONE && drawn_for == 0 && id != VOID || \
                         NAMED(e) == id && (RULE(REMOVAL_KEEPS_NAME) || !IS_REMOVED(e) || drawn_for == 0))
#define MAY_CAMPAIGN(s) (top[s] > 0 && ((s) != VICTIM -> !IS_LEARNER(s, s) : \
                         NAMES_VICTIM(LAST(s)) || !RULE(CAMPAIGN_IF_NAMED) || \
                         !RULE(REVOKED_NEVER_CAMPAIGNS) && NAMED(LAST(s)) == REVOKED && NAMES_VICTIM(LOG(s, top[s] - 1))))

#define UP_TO_DATE(s, p) (TERM(LAST(s)) > TERM(LAST(p)) || TERM(LAST(s)) == TERM(LAST(p)) && top[s] >= top[p])
#define WOULD_VOTE(p, s) (UP_TO_DATE(s, p) && ACCEPTS(p, s) && \
                          ((s) != VICTIM || NAMED(LAST(s)) != NONE || IS_FIRST_MET || !RULE(VOTE_FOR_FIRST_MET)) && \
                          (RULE(VOTE_FOR_ANY_ID) || IS_NAMED(p, s)) && (RULE(VOTE_WHILE_UNNAMED) || IS_NAMED(p, p)))

/* A reply is judged on arrival, and need not be dropped later. Without REPLY_KEEPS_ID, the ID that the peer
 * shows when a quorum is counted decides. */
#define KEEPS_REPLY(s, p) (COUNTS(s, p) || !RULE(REPLY_KEEPS_ID))
#define COUNTED(s, set) (RULE(REPLY_KEEPS_ID) || COUNTS(s, VICTIM) -> (set) : (set) & ~BIT(VICTIM))

#define MAY_SEND(s, p, index) (!IS_LEARNER(s, p) || commit[s] > 0 || (index) <= committed || !RULE(LEARNER_WAITS_FOR_COMMIT))

#define HOLDS_COMMITTED(s) (LOG(s, committed) == history[committed])

inline step_down(s) {
    role[s] = FOLLOWER; votes[s] = 0; commit[s] = 0;
    for (k : 0 .. SERVERS - 1) { MATCH(s, k) = 0 }
    skip
}
inline append(s, stage, named) { saved = ENTRY(term[s], stage, named); top[s]++; LAST(s) = saved }
inline truncate(s, keep) { do :: top[s] > keep -> LAST(s) = 0; top[s]-- :: else -> break od; skip }

/* The handshake before any message. */
inline meet(s, p) {
    if
    :: watched && !stale && (s == VICTIM || p == VICTIM) && id == shelf_id ->
        witnesses = witnesses | BIT(s + p);
        evidence = evidence | (ASSUME(COPY_IS_COLD) -> BIT(s + p) : 0)
    :: !RULE(EVIDENCE_PER_ID) && !stale && (s == VICTIM || p == VICTIM) && id != shelf_id ->
        evidence = evidence & ~BIT(s + p)
    :: else
    fi
}

/* ---- Raft ---- */

/* What server s does to peer p. A request and its reply are one step; acting on the replies is another. */
proctype link(byte s, p) {
end:
    do
    :: d_step { /* p saves a newer term */
        role[s] != FOLLOWER && term[p] < term[s] ->
        meet(s, p); term[p] = term[s]; vote[p] = 0; step_down(p) }
    :: d_step { /* p saves its vote */
        role[s] == CANDIDATE && term[p] == term[s] && (vote[p] == 0 || vote[p] == s + 1) && WOULD_VOTE(p, s) ->
        meet(s, p); vote[p] = s + 1; votes[s] = votes[s] | (KEEPS_REPLY(s, p) -> BIT(p) : 0) }
    :: d_step { /* p removes conflicting entries, or saves one entry */
        role[s] == LEADER && term[p] == term[s] ->
        meet(s, p); step_down(p); i = 0;
        do :: i < top[s] && LOG(p, i + 1) == LOG(s, i + 1) -> i++ :: else -> break od;
        if
        :: i < top[s] && MAY_SEND(s, p, i + 1) && i < top[p] -> truncate(p, i)
        :: i < top[s] && MAY_SEND(s, p, i + 1) && i == top[p] -> i++; top[p] = i; LAST(p) = LOG(s, i)
        :: else
        fi;
        if :: KEEPS_REPLY(s, p) && i > commit[s] && TERM(LOG(s, i)) == term[s] -> MATCH(s, p) = i :: else fi }
    od
}

/* Raft changes the configuration only when the last change, and an entry of the leader's term, have committed. */
#define SETTLED(s) (role[s] == LEADER && top[s] < ENTRIES && commit[s] > 0 && LOG(s, commit[s]) == LAST(s))

proctype server(byte s) {
end:
    do
    :: d_step { /* campaign */
        term[s] < TERMS && MAY_CAMPAIGN(s) ->
        step_down(s); term[s]++; vote[s] = s + 1; role[s] = CANDIDATE; votes[s] = (COUNTS(s, s) -> BIT(s) : 0) }
    :: d_step { /* win */
        role[s] == CANDIDATE && top[s] < ENTRIES && QUORUM(LAST(s), COUNTED(s, votes[s])) ->
        one_leader_per_term = !HAS(terms_led, term[s]); assert(one_leader_per_term);
        no_lost_commit = HOLDS_COMMITTED(s) || term[s] < TERM(history[committed]); assert(no_lost_commit);
        terms_led = terms_led | BIT(term[s]); role[s] = LEADER; votes[s] = 0;
        append(s, STAGE(LAST(s)), NAMED(LAST(s))) }
    :: d_step { /* commit */
        role[s] == LEADER && commit[s] < top[s] ->
        for (i : commit[s] + 1 .. top[s]) {
            set = (COUNTS(s, s) -> BIT(s) : 0);
            for (j : 0 .. SERVERS - 1) { set = set | (MATCH(s, j) >= i -> BIT(j) : 0) }
            if :: TERM(LOG(s, i)) == term[s] && QUORUM(LAST(s), COUNTED(s, set)) -> commit[s] = i :: else fi
        }
        for (j : 0 .. SERVERS - 1) { MATCH(s, j) = (MATCH(s, j) > commit[s] -> MATCH(s, j) : 0) }
        for (i : 1 .. commit[s]) {
            no_lost_commit = i > committed || history[i] == LOG(s, i); assert(no_lost_commit);
            if
            :: i > committed ->
                committed = i; history[i] = LOG(s, i);
                revocation = (NAMED(history[i]) == REVOKED && NAMED(history[i - 1]) != REVOKED -> i : revocation)
            :: else
            fi
        }
        skip }
    :: d_step { /* a client's write */
        role[s] == LEADER && top[s] < ENTRIES && writes < WRITES ->
        writes++; append(s, STAGE(LAST(s)), NAMED(LAST(s))) }

    :: d_step { /* crash */
        role[s] != FOLLOWER || !RULE(SAVE_EVIDENCE_FIRST) || !RULE(REFUSE_DESCENDANTS) ->
        step_down(s);
        if
        :: !RULE(SAVE_EVIDENCE_FIRST) -> evidence = evidence & ~BIT(s)
        :: !RULE(REFUSE_DESCENDANTS) && s == VICTIM && stale -> evidence = 0
        :: else
        fi }
    :: d_step { /* crash of a leader that has sent its last entry, but not synced it */
        role[s] == LEADER && commit[s] < top[s] -> LAST(s) = 0; top[s]--; step_down(s) }

    :: d_step { /* add the other servers, or remove the victim, by joint consensus */
        SETTLED(s) && STAGE(LAST(s)) != ALL -> append(s, STAGE(LAST(s)) + 1, NAMED(LAST(s))) }
    :: d_step { /* record a late member */
        SETTLED(s) && NAMED(LAST(s)) == NONE && (s != VICTIM || id == ORIGINAL) -> append(s, STAGE(LAST(s)), ORIGINAL) }
    :: d_step { /* revoke: at any time, also in a joint configuration */
        SETTLED(s) && s != VICTIM && NAMED(LAST(s)) != REVOKED && !IS_REMOVED(LAST(s)) && readmissions < READMISSIONS &&
        (QUORUM(LAST(s), FIRST(SERVERS) - BIT(VICTIM)) || !RULE(REVOKE_LEAVES_QUORUM)) ->
        readmissions++; append(s, STAGE(LAST(s)), (RULE(REVOKE_FIRST) -> REVOKED : id)) }
    :: d_step { /* record the fresh ID */
        SETTLED(s) && NAMED(LAST(s)) == REVOKED && !IS_REMOVED(LAST(s)) && drawn_for >= revocation && id != VOID &&
        ACCEPTS(s, VICTIM) ->
        append(s, STAGE(LAST(s)), id) }
    od
}

/* ---- The victim's directory ---- */

inline exchange(a, b) { saved = a; a = b; b = saved }
inline swap_with_shelf() {
    for (i : 1 .. ENTRIES) { exchange(LOG(VICTIM, i), LOG(SHELF, i)) }
    exchange(top[VICTIM], top[SHELF]); exchange(term[VICTIM], term[SHELF]); exchange(vote[VICTIM], vote[SHELF]);
    exchange(id, shelf_id); exchange(drawn_for, shelf_drawn_for);
    given_up = NONE; step_down(VICTIM)
}
inline erase(s) { truncate(s, 0); term[s] = 0; vote[s] = 0 }
inline forget_rollback() { if :: stale -> stale = false; witnesses = 0; evidence = 0 :: else fi }
inline replace_id(next) {
    given_up = (!stale && NAMED(history[committed]) == id -> id : given_up);
    id = next; forget_rollback()
}
#define CAN_DRAW (last_id + 1 < VOID)
#define IS_COMMITTED(s) (top[s] > 0 && history[top[s]] == LAST(s))

proctype disk() {
end:
    do
    :: d_step { /* The victim hears of its revocation. It may save the fresh ID before it has synced its log. */
        CAN_DRAW && role[VICTIM] != CANDIDATE &&
        (drawn_for < revocation || NAMED(LAST(VICTIM)) == REVOKED &&
         (IS_COMMITTED(VICTIM) -> !RULE(DRAW_ONCE) : !RULE(DRAW_AFTER_COMMIT) && drawn_for == 0)) ->
        drawn_for = (revocation > 0 -> revocation : top[VICTIM]);
        if :: RULE(DRAW_FRESH_ID) -> last_id++; replace_id(last_id) :: else fi }
    :: d_step { /* A peer reports the rollback. */
        stale && evidence != 0 ->
        replace_id(VOID);
        if :: RULE(VOID_STEPS_DOWN) -> step_down(VICTIM) :: else fi }
    :: d_step { /* The victim's committed log names another ID. */
        IS_COMMITTED(VICTIM) && id != VOID && !IS_NAMED(VICTIM, VICTIM) && NAMED(LAST(VICTIM)) != REVOKED &&
        (top[VICTIM] > drawn_for || !RULE(IGNORE_OLDER_NAMES)) ->
        replace_id(VOID); step_down(VICTIM) }

    :: d_step { /* Wipe, or start on an empty directory by mistake. */
        wipes < WIPES && CAN_DRAW ->
        if :: RETURNS && wipes == 0 -> swap_with_shelf() :: else fi;
        wipes++; erase(VICTIM); step_down(VICTIM); forget_rollback();
        last_id++; id = last_id; drawn_for = 0; given_up = NONE }
    :: d_step { RETURNS && wipes > 0 -> swap_with_shelf() }

    :: d_step { /* Copy. A directory that awaits readmission may be copied while in use, which leaves no evidence. */
        copies < COPIES && shelf_id == NONE && !stale &&
        (id != ORIGINAL || FOUNDERS > 1 || STAGE(LAST(VICTIM)) != FOUNDED || !ASSUME(COPY_IS_NOT_ALONE)) ->
        copies++; watched = id == ORIGINAL || drawn_for > 0;
        for (i : 1 .. ENTRIES) { LOG(SHELF, i) = LOG(VICTIM, i) }
        top[SHELF] = top[VICTIM]; term[SHELF] = term[VICTIM]; vote[SHELF] = vote[VICTIM];
        shelf_id = id; shelf_drawn_for = drawn_for;
        if :: watched && ASSUME(COPY_IS_COLD) -> step_down(VICTIM) :: else fi }
    :: d_step { /* Roll back. An original that returns after its copy has run is the same case. */
        COPIES > 0 && shelf_id != NONE ->
        swap_with_shelf(); erase(SHELF); shelf_id = NONE; shelf_drawn_for = 0;
        stale = witnesses != 0; watched = false }
    od
}

/* ---- Properties ----
 *
 * `win` and `commit` assert one leader per term and no lost commit. In every state, this process also tries one more
 * election, in a new term, within every group of servers. */

#define IS_INTACT(e) (!stale && (NAMED(e) == NONE -> id == ORIGINAL : NAMED(e) == id || NAMED(e) == given_up))
#define INTACT_QUORUM(e) QUORUM(e, (IS_INTACT(e) -> group : group & ~BIT(VICTIM)))
hidden byte supporters[SERVERS];

proctype next_election() {
end:
    do
    :: d_step {
        for (i : 0 .. SERVERS - 1) {
            set = 0;
            for (j : 0 .. SERVERS - 1) {
                set = set | (COUNTS(i, j) && (i == j || WOULD_VOTE(j, i)) -> BIT(j) : 0)
            }
            supporters[i] = (MAY_CAMPAIGN(i) -> set : 0);
            no_lost_commit = HOLDS_COMMITTED(i) || !QUORUM(LAST(i), supporters[i]); assert(no_lost_commit)
        }
#ifndef SAFETY_ONLY
        /* A group must be able to elect one of its servers if it is an intact quorum in the committed configuration,
         * and in each later one that its servers hold. For the whole cluster, the committed one must suffice. */
        for (group : 1 .. FIRST(SERVERS)) {
            expected = INTACT_QUORUM(history[committed]); intact_majority_elects = false;
            for (i : 0 .. SERVERS - 1) {
                if
                :: expected && HAS(group, i) ->
                    expected = !HOLDS_COMMITTED(i) || group == FIRST(SERVERS) || INTACT_QUORUM(LAST(i));
                    intact_majority_elects = intact_majority_elects || QUORUM(LAST(i), supporters[i] & group)
                :: else
                fi
            }
            intact_majority_elects = intact_majority_elects || !expected; assert(intact_majority_elects)
        }
#endif
#ifdef GOAL /* shows that the bounds leave room for a whole readmission */
        goal_not_reached = STAGE(history[committed]) != ALL || revocation == 0 || NAMED(history[committed]) == REVOKED;
        assert(goal_not_reached)
#endif
        skip }
    od
}

/* Term 1 has a leader, and entry 1 is committed. */
init {
    byte leader, s, p;
    atomic {
        if :: leader = VICTIM :: FOUNDERS > 1 -> leader = 1 fi;
        history[1] = ENTRY(1, (FOUNDERS < SERVERS || REMOVES -> FOUNDED : ALL),
                           (LATE || !RULE(RECORD_SOLE_VOTER) -> NONE : ORIGINAL));
        committed = 1; terms_led = BIT(1); role[leader] = LEADER; commit[leader] = 1;
        for (s : 0 .. SERVERS - 1) {
            if :: s < FOUNDERS -> term[s] = 1; vote[s] = leader + 1; top[s] = 1; LAST(s) = history[1] :: else fi;
            run server(s);
            for (p : 0 .. SERVERS - 1) { if :: p != s -> run link(s, p) :: else fi }
        }
        if :: STAGE(history[1]) == ALL && !LATE -> append(leader, ALL, ORIGINAL) :: else fi;
        leader = 0; run disk(); run next_election()
    }
}
