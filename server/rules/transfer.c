/* transfer.c - see transfer.h. */
#include "server/rules/transfer.h"

#include "server/rules/identity/trust.h"
#include "server/rules/placement/priority.h"
#include "server/rules/placement/successor.h"
#include "server/rules/safeguards/slow_disk.h"
#include "server/rules/safeguards/supply.h"
#include "server/rules/time/overdue.h"
#include "server/rules/time/ticks.h"

enum {
    /* After an attempt of its own that came to nothing, a leader without room waits this many
     * election timeouts: room is made by people, and not in milliseconds. */
    REST_TIMEOUTS = 20,
    /* And leadership that has just come does not go on at once: it might go in circles. */
    YOUNG_TIMEOUTS = 4,
    /* What an election timeout does not count: the target gets what it lacks and says so, is told,
     * asks for votes, and says that it leads. That makes three; one more is for what is lost. */
    HAND_OVER_TRIPS = 4,
    /* A target does not reply while it syncs both copies of its vote. */
    SILENT_TRIPS = 2
};

const char transfer_words_slow_disk[] =
    "transferring leadership to it: the local disk is stalled, or much slower than a majority's";

static const char words_no_supply[] =
    "transferring leadership to it: the local disk cannot read the data that a follower needs";

static const char words_reload[] =
    "transferring leadership to it: this server must reload its corrupt state";

static const char words_priority[] =
    "transferring leadership to it: it has a higher leader-priority";

const char *transfer_words_no_room(const struct raft *raft)
{
    return raft->shortage == SHORTAGE_DESCRIPTORS
               ? "transferring leadership to it: this server is out of file descriptors"
               : "transferring leadership to it: the local disk is full";
}

const char *transfer_words_parting(const struct raft *raft)
{
    return divergence_is_quarantined(&raft->divergence)
               ? "this server's state has diverged, so it transfers leadership to that server"
               : "transferring leadership to it: this server is no longer a voter";
}

const char *transfer_words_given_up(enum transfer_result result)
{
    switch ((int)result) {
    case TRANSFER_LAGS:
        return "leadership transfer aborted: the target did not catch up in time";
    case TRANSFER_DOWN:
        return "leadership transfer aborted: the target stopped replying";
    case TRANSFER_GONE:
        return "leadership transfer aborted: the target's connection closed";
    default:
        return "leadership transfer aborted: the target did not take over in time";
    }
}

bool transfer_may_succeed_later(enum transfer_result result)
{
    switch (result) {
    case TRANSFER_DOWN:
    case TRANSFER_GONE:
    case TRANSFER_FULL:
    case TRANSFER_LAGS:
    case TRANSFER_NOBODY:
    case TRANSFER_BUSY:
    case TRANSFER_FAILED:
        return true;
    /* It goes on, or came to its end; no server, or none that may ever lead here; another leads. */
    case TRANSFER_BEGUN:
    case TRANSFER_DONE:
    case TRANSFER_UNKNOWN:
    case TRANSFER_NO_VOTER:
    case TRANSFER_SET_BACK:
    case TRANSFER_DIVERGED:
    case TRANSFER_OTHER:
    case TRANSFER_NOT_LEADER:
    case TRANSFER_NO_LEADER:
    case TRANSFER_OPEN:
    /* Not of this order. */
    case READMIT_NO_MEMBER:
    case READMIT_RECOGNISED:
    case READMIT_AGAIN:
    case READMIT_NOT_MET:
    case READMIT_WAIT:
    case READMIT_TOO_OLD:
    case MEMBER_UNKNOWN:
    case MEMBER_ID_USED:
    case MEMBER_HAS_VOTE:
    case MEMBER_IN_CHANGE:
    case MEMBER_LAST:
    case MEMBER_NO_QUORUM:
    case MEMBER_NO_SPACE:
    case MEMBER_TOO_MANY:
    case MEMBER_ADDRESS_TAKEN:
    case MEMBER_ADDRESS_BAD:
    case MEMBER_WAIT:
    case MEMBER_TOO_OLD:
    case MEMBER_TOO_SMALL:
    case MEMBER_SETTLES:
    case MEMBER_MAY_SETTLE:
        return false;
    }
    UNREACHABLE();
}

void transfer_init(struct transfer *transfer)
{
    *transfer = (struct transfer){.target = SERVER_NONE};
}

bool transfer_goes_on(const struct transfer *transfer)
{
    return transfer->target != SERVER_NONE;
}

bool transfer_is_told(const struct transfer *transfer)
{
    return transfer_goes_on(transfer) && transfer->told_ns != 0;
}

/* ---- to whom ---- */

/* A leader that can still serve waits for such a successor. */
static bool can_serve_at_once(const struct leadership *leadership, server_id id)
{
    const struct progress *progress = leadership_find_peer(leadership, id);
    return progress != NULL && progress->backlog_ns == 0;
}

server_id transfer_choose(const struct raft *raft, const struct leadership *leadership, u64 now_ns)
{
    return successor_choose(raft, leadership, UINT64_MAX, now_ns);
}

/* ---- its life ---- */

/* An election timeout plus `trips` round trips and syncs, of this peer or a quorum, whichever is
 * slower. A reply does not wait for the log writer, so a round trip includes no sync. The target
 * needs four: the batch in flight, the one behind it, and both copies of its vote. */
static u64 allowance_ns(const struct raft *raft, const struct leadership *leadership,
                        const struct progress *progress, u64 trips)
{
    u64 trip_ns = u64_max(progress->trip_ns, leadership_trip_ns(raft, leadership));
    u64 sync_ns = u64_max(progress->sync_ns, successor_quorum_sync_ns(raft, leadership));
    u64 limit_ns = raft->election_timeout_ns_max;
    return raft->election_timeout_ns_min +
           trips * u64_min(trip_ns + u64_min(sync_ns, limit_ns), limit_ns);
}

static bool trip_is_measured(const struct raft *raft, const struct leadership *leadership)
{
    return leadership_trip_ns(raft, leadership) < raft->election_timeout_ns_max;
}

/* A new leader assumes the longest round trip. Writes must not be held for that long once it has
 * measured a shorter one. */
static void correct_deadline(const struct raft *raft, const struct leadership *leadership,
                             const struct progress *target, struct transfer *transfer)
{
    if (transfer->unmeasured_ns == 0 || target->trip_ns == 0 || !trip_is_measured(raft, leadership))
        return;
    transfer->deadline_ns =
        transfer->unmeasured_ns + allowance_ns(raft, leadership, target, HAND_OVER_TRIPS);
    transfer->unmeasured_ns = 0;
}

enum transfer_result transfer_begin(const struct raft *raft, const struct leadership *leadership,
                                    struct transfer *transfer, server_id target, u64 now_ns,
                                    server_id *who)
{
    ASSERT(target != raft->self);
    *who = transfer->target;
    if (transfer_goes_on(transfer))
        return TRANSFER_BUSY;
    *who = target != SERVER_NONE ? target : transfer_choose(raft, leadership, now_ns);
    if (*who == SERVER_NONE) {
        *who = raft->self;
        return TRANSFER_NOBODY;
    }
    enum transfer_result result = successor_check(raft, leadership, *who, now_ns);
    if (result != TRANSFER_BEGUN)
        return result;
    transfer->target = *who;
    transfer->deadline_ns =
        now_ns +
        allowance_ns(raft, leadership, leadership_find_peer(leadership, *who), HAND_OVER_TRIPS);
    transfer->unmeasured_ns = trip_is_measured(raft, leadership) ? 0 : now_ns;
    transfer->told_ns = 0;
    return TRANSFER_BEGUN;
}

bool transfer_without_room(const struct raft *raft, const struct leadership *leadership,
                           struct transfer *transfer, bool refused, u64 now_ns)
{
    server_id who;
    if (!refused && !raft_is_full(raft))
        return false;
    /* In joint consensus, a successor may need this full log for its first commit. */
    if (raft->configuration.joint != 0)
        return false;
    u64 settled_ns = leadership->began_ns + YOUNG_TIMEOUTS * raft->election_timeout_ns_min;
    if (transfer_goes_on(transfer) || now_ns < u64_max(transfer->rests_ns, settled_ns) ||
        !can_serve_at_once(leadership, transfer_choose(raft, leadership, now_ns)))
        return false;
    transfer->rests_ns = now_ns + REST_TIMEOUTS * raft->election_timeout_ns_min;
    return transfer_begin(raft, leadership, transfer, SERVER_NONE, now_ns, &who) == TRANSFER_BEGUN;
}

bool transfer_from_slow_disk(const struct raft *raft, const struct leadership *leadership,
                             struct transfer *transfer, u64 now_ns)
{
    u64 rest_ns = REST_TIMEOUTS * raft->election_timeout_ns_min;
    bool rests = now_ns < u64_max(transfer->rests_ns, leadership->began_ns + rest_ns);
    bool is_stalled = slow_disk_is_stalled(raft, leadership, now_ns);
    if (transfer_goes_on(transfer) || (rests && !is_stalled))
        return false;
    u64 sync_ns_max = slow_disk_successor_ns(raft, leadership, now_ns);
    server_id who =
        sync_ns_max != 0 ? successor_choose(raft, leadership, sync_ns_max, now_ns) : SERVER_NONE;
    if (who == SERVER_NONE || (!is_stalled && !can_serve_at_once(leadership, who)))
        return false;
    transfer->rests_ns = now_ns + rest_ns;
    return transfer_begin(raft, leadership, transfer, who, now_ns, &who) == TRANSFER_BEGUN;
}

/* The successor is the next suitable member in turn: it may have the same fault, and two such
 * servers must not pass leadership back and forth. */
static bool transfer_without_supply(const struct raft *raft, const struct leadership *leadership,
                                    struct transfer *transfer, u64 now_ns)
{
    if (transfer_goes_on(transfer) || !supply_has_failed(raft, leadership) ||
        (now_ns < transfer->rests_ns && !supply_blocks_commit(raft, leadership)))
        return false;
    u32 after = (u32)(configuration_position(&raft->configuration, raft->self) + 1);
    for (u32 i = 0; i < leadership->count; i++) {
        server_id who = leadership->peers[(after + i) % leadership->count].id;
        if (who != raft->self && can_serve_at_once(leadership, who) &&
            transfer_begin(raft, leadership, transfer, who, now_ns, &who) == TRANSFER_BEGUN) {
            transfer->rests_ns = now_ns + REST_TIMEOUTS * raft->election_timeout_ns_min;
            return true;
        }
    }
    return false;
}

static bool transfer_for_reload(const struct raft *raft, const struct leadership *leadership,
                                struct transfer *transfer, u64 now_ns)
{
    server_id who;
    return raft->divergence.needs_reload &&
           transfer_begin(raft, leadership, transfer, SERVER_NONE, now_ns, &who) == TRANSFER_BEGUN;
}

/* `who` is the result of successor_preferred. */
static bool transfer_for_priority(struct raft *raft, struct leadership *leadership,
                                  struct transfer *transfer, server_id who, u64 now_ns)
{
    if (who == SERVER_NONE || transfer->over ||
        transfer_begin(raft, leadership, transfer, who, now_ns, &who) != TRANSFER_BEGUN)
        return false;
    priority_count_attempt(raft, who);
    raft->priorities.transfers++;
    leadership_peer(leadership, who)->healthy_ns = 0;
    successor_announce(raft, leadership);
    ticks_before_transfer(raft, leadership);
    return true;
}

bool transfer_must_part(const struct raft *raft, const struct transfer *transfer)
{
    const struct configuration *newest = &raft->configuration;
    if (divergence_is_quarantined(&raft->divergence))
        return !transfer_goes_on(transfer) && !transfer->over && !transfer->awaits_successor;
    return !transfer_goes_on(transfer) && !transfer->over && newest->joint == 0 &&
           newest->index <= raft->commit_index && !configuration_keeps_vote(newest, raft->self);
}

/* A quarantined server is elected for its log, so a successor must first receive that. */
static bool awaits_successor(const struct raft *raft, const struct leadership *leadership,
                             u64 now_ns)
{
    if (!divergence_is_quarantined(&raft->divergence) ||
        now_ns >= leadership->began_ns + REST_TIMEOUTS * raft->election_timeout_ns_min)
        return false;
    const struct progress *best =
        leadership_find_peer(leadership, transfer_choose(raft, leadership, now_ns));
    return best == NULL || best->match_index < leadership->first_index;
}

bool transfer_without_vote(const struct raft *raft, const struct leadership *leadership,
                           struct transfer *transfer, u64 now_ns)
{
    enum { ATTEMPTS = 3 };
    server_id who;
    transfer->awaits_successor = awaits_successor(raft, leadership, now_ns);
    if (!transfer_must_part(raft, transfer))
        return false;
    RULE("[Changes 5, §6]");
    transfer->over =
        transfer->parting++ == ATTEMPTS ||
        transfer_begin(raft, leadership, transfer, SERVER_NONE, now_ns, &who) != TRANSFER_BEGUN;
    return !transfer->over;
}

/* Whether the target has all there is. So must a quorum, and this server's machine: that is not
 * needed for the election, but whose write is committed and applied by this leader is answered, and
 * is not told that its outcome is unknown. A leader that starves a follower may never commit. */
static bool is_ready(const struct raft *raft, const struct leadership *leadership,
                     const struct progress *progress)
{
    u64 last_index = raft->log.last_index;
    return progress != NULL && progress->match_index == last_index &&
           ((raft->commit_index == last_index && raft->last_applied == last_index) ||
            supply_has_failed(raft, leadership));
}

enum transfer_verdict transfer_go_on(struct raft *raft, struct leadership *leadership,
                                     struct transfer *transfer, u64 now_ns, struct message *message,
                                     enum transfer_result *result, server_id *who)
{
    if (!transfer_goes_on(transfer))
        return TRANSFER_WAIT;
    const struct progress *progress = leadership_find_peer(leadership, transfer->target);
    if (progress != NULL)
        correct_deadline(raft, leadership, progress, transfer);
    /* Whose connection ends before it was told will not take over. Once it was told it campaigns,
     * and may have ended the connection for that. */
    bool lost = progress == NULL || (progress->gone && transfer->told_ns == 0);
    /* The deadline suits a slow target. A dead one must not hold up writes for as long. */
    bool silent =
        !lost && leadership->awake_ns >=
                     progress->contact_ns + allowance_ns(raft, leadership, progress, SILENT_TRIPS);
    if (lost || silent || now_ns >= transfer->deadline_ns) {
        *who = transfer->target;
        *result = transfer->told_ns != 0            ? TRANSFER_FAILED
                  : now_ns >= transfer->deadline_ns ? TRANSFER_LAGS
                  : silent                          ? TRANSFER_DOWN
                                                    : TRANSFER_GONE;
        transfer->target = SERVER_NONE;
        return TRANSFER_GIVEN_UP;
    }
    (void)commit_advance(raft, leadership);
    /* It is told again with the heartbeats: the message may be lost, and twice does no harm. */
    bool due = transfer->told_ns == 0 || now_ns >= transfer->told_ns + raft->heartbeat_ns;
    if (!is_ready(raft, leadership, progress) || !due)
        return TRANSFER_WAIT;
    transfer->told_ns = now_ns;
    leadership->hands_over = true;
    raft_message(raft, MESSAGE_TIMEOUT_NOW, transfer->target, NULL, message);
    message->as.serving_date_ms = overdue_serving_date_ms(raft, leadership);
    return TRANSFER_SEND;
}

struct transfer_news transfer_advance(struct raft *raft, struct leadership *leadership,
                                      struct transfer *transfer, bool refused, u64 now_ns,
                                      struct message *order)
{
    struct transfer_news news = {0};
    supply_settle(raft, leadership);
    if (transfer_without_supply(raft, leadership, transfer, now_ns))
        news.why_begun = words_no_supply;
    else if (transfer_without_room(raft, leadership, transfer, refused, now_ns))
        news.why_begun = transfer_words_no_room(raft);
    else if (transfer_from_slow_disk(raft, leadership, transfer, now_ns))
        news.why_begun = transfer_words_slow_disk;
    else if (transfer_for_reload(raft, leadership, transfer, now_ns))
        news.why_begun = words_reload;
    news.is_trouble = news.why_begun != NULL;
    if (transfer_without_vote(raft, leadership, transfer, now_ns)) {
        news.why_begun = transfer_words_parting(raft);
        if (!divergence_is_quarantined(&raft->divergence))
            successor_announce(raft, leadership);
    }
    server_id preferred = successor_preferred(raft, leadership, now_ns);
    if (transfer_for_priority(raft, leadership, transfer, preferred, now_ns))
        news.why_begun = words_priority;
    news.target = transfer->target;
    news.verdict =
        transfer_go_on(raft, leadership, transfer, now_ns, order, &news.result, &news.who);
    return news;
}

u64 transfer_next_ns(const struct raft *raft, const struct leadership *leadership,
                     const struct transfer *transfer)
{
    if (!transfer_goes_on(transfer))
        return UINT64_MAX;
    /* A target that was told may be behind again: its disk may have lost what it had. */
    if (!is_ready(raft, leadership, leadership_find_peer(leadership, transfer->target)))
        return transfer->deadline_ns;
    u64 due_ns = transfer->told_ns != 0 ? transfer->told_ns + raft->heartbeat_ns : 0;
    return u64_min(transfer->deadline_ns, due_ns);
}

enum transfer_result transfer_conclude(const struct raft *raft, server_id target, server_id *who)
{
    bool begun = target != SERVER_NONE;
    *who = raft->leader;
    if (raft->leader == SERVER_NONE) {
        *who = begun ? target : raft->self;
        return begun ? TRANSFER_OPEN : TRANSFER_NO_LEADER;
    }
    if (!begun)
        return TRANSFER_NOT_LEADER;
    return raft->leader == target ? TRANSFER_DONE : TRANSFER_OTHER;
}
