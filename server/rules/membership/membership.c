/* membership.c - see membership.h. */
#include "server/rules/membership/membership.h"

#include "server/rules/identity/trust.h"
#include "server/rules/membership/catch_up.h"
#include "server/rules/membership/reconfigure.h"
#include "server/rules/safeguards/divergence.h"

/* A change that is being made of an order. */
struct making {
    const struct membership_order *order;
    struct configuration changed;
    u64 number;
    u64 until_ns;
    server_id who; /* the result is about */
};

/* ---- what plans make of a configuration ---- */

static member_set bit_of(const struct configuration *configuration, server_id id)
{
    int position = configuration_position(configuration, id);
    return position >= 0 ? (member_set)1 << position : 0;
}

static struct member *find(struct configuration *configuration, server_id id)
{
    int position = configuration_position(configuration, id);
    return position >= 0 ? &configuration->members[position] : NULL;
}

/* The voters when this change is done. */
static member_set voters_after(const struct configuration *configuration, u64 change)
{
    member_set voters = configuration->voters;
    for (u32 p = 0; p < configuration->count; p++) {
        const struct member_plan *plan = &configuration->members[p].plan;
        if (plan->change != change)
            continue;
        member_set bit = (member_set)1 << p;
        voters = plan->goal == GOAL_VOTER ? voters | bit : voters & ~bit;
    }
    return voters;
}

static void clear_plans(struct configuration *configuration, u64 change)
{
    for (u32 p = 0; p < configuration->count; p++) {
        if (configuration->members[p].plan.change == change)
            configuration->members[p].plan = (struct member_plan){0};
    }
}

/* The new set alone is in force, and who is to go is gone. */
static void finish(struct configuration *configuration, u64 change)
{
    RULE("[Changes 4, §6]");
    server_id who = SERVER_NONE;
    for (u32 p = configuration->count; p-- > 0;) {
        const struct member *member = &configuration->members[p];
        if (member->plan.change != change)
            continue;
        who = member->id;
        if (member->plan.goal == GOAL_GONE)
            configuration_remove(configuration, p);
    }
    clear_plans(configuration, change);
    configuration->voters_old = 0;
    configuration->joint = 0;
    configuration->ended = (struct ended_change){.change = change, .how = CHANGE_DONE, .who = who};
}

/* Nobody has to catch up any more: both sets together, or, where the voters stay the same, the end.
 */
static void carry_on(struct configuration *configuration, u64 change)
{
    member_set voters = voters_after(configuration, change);
    if (voters == configuration->voters) {
        finish(configuration, change);
        return;
    }
    RULE("[Changes 3, §6]");
    configuration->voters_old = configuration->voters;
    configuration->voters = voters;
    configuration->joint = change;
}

/* ---- who is there ---- */

/* Who is to get a vote by this change, and has none. */
static bool joins(const struct configuration *configuration, u32 position, u64 change)
{
    const struct member_plan *plan = &configuration->members[position].plan;
    return plan->change == change && plan->goal == GOAL_VOTER &&
           (configuration->voters >> position & 1) == 0;
}

/* A leader that has just begun does not know it yet: it takes nobody's word for the last one's. */
enum presence { ABSENT, DISK_FULL, NOT_KNOWN_YET, PRESENT };

/* A disk that is only nearly full still commits, so that such servers can be replaced. */
static bool cannot_store(const struct leadership *leadership, const struct progress *progress)
{
    return progress->full &&
           (progress->no_space || progress->match_index < leadership->first_index);
}

/* A full log without a shortage is only waiting for a compaction or for its next segment. */
static enum presence presence_of_full_log(enum log_shortage shortage)
{
    return shortage != SHORTAGE_NONE ? DISK_FULL : NOT_KNOWN_YET;
}

/* Whether the peer replies but may be unable to acknowledge a new entry soon. A snapshot can take
 * minutes. */
static bool is_catching_up(const struct raft *raft, const struct progress *progress)
{
    if (progress->mode == PROGRESS_SNAPSHOT || progress->match_index < raft->log.base.index)
        return true;
    bool is_stalled = progress->sync_ns >= raft->election_timeout_ns_max;
    return progress->match_index < raft->commit_index && is_stalled;
}

static enum presence presence_of(const struct raft *raft, struct leadership *leadership,
                                 server_id id, u64 now_ns)
{
    if (id == raft->self)
        return raft->room_bytes < ROOM_TO_LEAD ? presence_of_full_log(raft->shortage) : PRESENT;
    const struct progress *progress = leadership_peer(leadership, id);
    if (progress == NULL || !trust_counts(raft, id) || progress_is_absent(raft, progress, now_ns))
        return ABSENT;
    if (progress->mode == PROGRESS_SNAPSHOT && progress->snapshot_no_space)
        return DISK_FULL;
    if (cannot_store(leadership, progress))
        return presence_of_full_log(progress->shortage);
    if (!progress_has_replied(leadership, progress) || is_catching_up(raft, progress))
        return NOT_KNOWN_YET;
    return PRESENT;
}

/* Whether the voters that a change leaves could go on now. Who is to catch up first counts as if it
 * had: the change waits for it. */
static enum presence could_go_on(const struct raft *raft, struct leadership *leadership,
                                 const struct configuration *configuration, u64 change, u64 now_ns)
{
    u32 voters = 0;
    u32 there[PRESENT + 1] = {0};
    member_set after = voters_after(configuration, change);
    for (u32 p = 0; p < configuration->count; p++) {
        if ((after >> p & 1) == 0)
            continue;
        voters++;
        there[joins(configuration, p, change)
                  ? PRESENT
                  : presence_of(raft, leadership, configuration->members[p].id, now_ns)]++;
    }
    if (there[PRESENT] * 2 > voters)
        return PRESENT;
    if ((there[PRESENT] + there[NOT_KNOWN_YET]) * 2 > voters)
        return NOT_KNOWN_YET;
    return (voters - there[ABSENT]) * 2 > voters ? DISK_FULL : ABSENT;
}

/* A diverged voter commits but serves no client, and only a leader can repair it. Returns such a
 * voter if the change leaves no other reachable one, else SERVER_NONE. */
static server_id leaves_only_diverged(const struct raft *raft, struct leadership *leadership,
                                      const struct configuration *configuration, u64 change,
                                      u64 now_ns)
{
    server_id diverged = SERVER_NONE;
    member_set after = voters_after(configuration, change);
    for (u32 p = 0; p < configuration->count; p++) {
        server_id id = configuration->members[p].id;
        const struct progress *progress = leadership_peer(leadership, id);
        if ((after >> p & 1) == 0)
            continue;
        if (progress != NULL && progress->digests.verdict == DIGEST_DIVERGED)
            diverged = id;
        else if (joins(configuration, p, change) ||
                 presence_of(raft, leadership, id, now_ns) == PRESENT)
            return SERVER_NONE;
    }
    return diverged;
}

struct quota_drop membership_quota_drop(const struct raft *raft,
                                        const struct leadership *leadership, u32 position)
{
    const struct configuration *configuration = &raft->configuration;
    u64 change = configuration->members[position].plan.change;
    member_set bit = (member_set)1 << position;
    member_set voters = configuration->voters;
    member_set after =
        joins(configuration, position, change) ? voters_after(configuration, change) : voters | bit;
    return voter_quota_drop(raft, leadership, position, voters & ~bit, after);
}

static bool is_forced(const struct leadership *leadership, u32 position, u64 change)
{
    return leadership != NULL && leadership->peers[position].forced_change == change;
}

bool membership_is_held(const struct raft *raft, const struct leadership *leadership, u32 position)
{
    u64 change = raft->configuration.members[position].plan.change;
    return joins(&raft->configuration, position, change) &&
           !is_forced(leadership, position, change) &&
           membership_quota_drop(raft, leadership, position).below_data;
}

/* A new leader does not know the size of the data before it has applied its predecessors' log. */
static bool quota_permits(const struct raft *raft, const struct leadership *leadership,
                          u32 position, u64 change)
{
    struct quota_drop drop = membership_quota_drop(raft, leadership, position);
    return drop.quota == NULL || is_forced(leadership, position, change) ||
           (!drop.below_data && raft->last_applied >= leadership->first_index);
}

/* The first server that the change still waits for; SERVER_NONE: none. */
static server_id waits_for(const struct raft *raft, struct leadership *leadership,
                           const struct configuration *configuration, u64 change, u64 now_ns)
{
    for (u32 p = 0; p < configuration->count; p++) {
        const struct member *member = &configuration->members[p];
        if (!joins(configuration, p, change))
            continue;
        const struct progress *progress = leadership_peer(leadership, member->id);
        if (member->directory_id == 0 || progress == NULL ||
            !catch_up_is_ready(raft, progress, now_ns) ||
            !quota_permits(raft, leadership, (u32)(progress - leadership->peers), change))
            return member->id;
    }
    return SERVER_NONE;
}

/* ---- disputes ---- */

/* The first member that leaves by this change, or loses its vote; SERVER_NONE: it only adds. */
static server_id first_loser(const struct configuration *configuration, u64 change)
{
    for (u32 p = 0; p < configuration->count; p++) {
        const struct member *member = &configuration->members[p];
        if (member->plan.change == change && member->plan.goal != GOAL_VOTER)
            return member->id;
    }
    return SERVER_NONE;
}

/* TRANSFER_BEGUN if the change needs no consent. Otherwise sets `*who` for the result. */
static enum transfer_result check_dispute(const struct raft *raft,
                                          const struct leadership *leadership,
                                          const struct configuration *configuration, u64 change,
                                          server_id *who)
{
    server_id loser = first_loser(configuration, change);
    if (loser == SERVER_NONE)
        return TRANSFER_BEGUN;
    if (!divergence_has_dispute(raft, leadership))
        return divergence_awaits_verdict(leadership) ? MEMBER_WAIT : TRANSFER_BEGUN;
    struct configuration after = *configuration;
    after.voters = voters_after(configuration, change);
    finish(&after, change);
    server_id winner = divergence_winner(raft, leadership, &after);
    *who = winner != SERVER_NONE ? winner : loser;
    return winner != SERVER_NONE ? MEMBER_SETTLES : MEMBER_MAY_SETTLE;
}

/* The same for a change in progress, which may have its consent already. */
static enum transfer_result check_waiting_dispute(const struct raft *raft,
                                                  const struct leadership *leadership, u64 change,
                                                  server_id *who)
{
    for (u32 p = 0; p < raft->configuration.count; p++) {
        if (leadership->peers[p].settling_change == change)
            return TRANSFER_BEGUN;
    }
    return check_dispute(raft, leadership, &raft->configuration, change, who);
}

/* Consent that was given without a dispute does not apply to a later one. */
static void consent_to_settle(const struct raft *raft, struct leadership *leadership, u64 change)
{
    for (u32 p = 0; p < raft->configuration.count; p++) {
        if (joins(&raft->configuration, p, change) && divergence_has_dispute(raft, leadership))
            leadership->peers[p].settling_change = change;
    }
}

/* ---- orders ---- */

static void plan(struct making *making, struct member *member, enum member_goal goal)
{
    member->plan =
        (struct member_plan){.change = making->number, .goal = goal, .until_ns = making->until_ns};
}

/* Whether another member has one of these addresses. */
static bool is_taken(const struct configuration *configuration, const struct member *but,
                     const struct membership_order *order)
{
    for (u32 p = 0; p < configuration->count; p++) {
        const struct member *member = &configuration->members[p];
        if (member != but && ((order->peer_address[0] != '\0' &&
                               strcmp(member->peer_address, order->peer_address) == 0) ||
                              (order->client_address[0] != '\0' &&
                               strcmp(member->client_address, order->client_address) == 0)))
            return true;
    }
    return false;
}

/* Whether the server is a member already, on this directory: somebody asks again. */
static bool has_joined(struct making *making)
{
    const struct configuration *changed = &making->changed;
    for (u32 p = 0; making->order->directory_id != 0 && p < changed->count; p++) {
        if (changed->members[p].directory_id != making->order->directory_id)
            continue;
        making->who = changed->members[p].id;
        return true;
    }
    return false;
}

/* A new learner; else NULL, and `*result` says why. */
static struct member *join(struct making *making, enum transfer_result *result)
{
    struct configuration *changed = &making->changed;
    const struct membership_order *order = making->order;
    struct error ignored;
    server_id id = order->server != SERVER_NONE ? order->server : changed->highest_id + 1;
    *result = TRANSFER_DONE;
    if (has_joined(making))
        return NULL;
    making->who = id;
    bool is_used = configuration_id_is_used(changed, id);
    *result = is_used                          ? MEMBER_ID_USED
              : changed->count == SERVERS_MAX  ? MEMBER_TOO_MANY
              : is_taken(changed, NULL, order) ? MEMBER_ADDRESS_TAKEN
                                               : TRANSFER_BEGUN;
    if (*result != TRANSFER_BEGUN)
        return NULL;
    *result = MEMBER_ADDRESS_BAD;
    if (configuration_add(changed, id, order->peer_address, order->client_address, &ignored) !=
        ERROR_NONE)
        return NULL;
    struct member *joined = find(changed, id);
    changed->voters &= ~bit_of(changed, id);
    joined->directory_id = order->directory_id;
    *result = TRANSFER_BEGUN;
    return joined;
}

static enum transfer_result add(struct making *making)
{
    enum transfer_result result;
    struct member *joined = join(making, &result);
    if (joined != NULL && !making->order->learner)
        plan(making, joined, GOAL_VOTER);
    return result;
}

/* The member, if no other change is about it; else NULL, and `*result` says why. */
static struct member *find_free(struct making *making, server_id id, enum transfer_result *result)
{
    making->who = id;
    struct member *member = find(&making->changed, id);
    if (member != NULL && member->plan.change == 0)
        return member;
    *result = member == NULL ? MEMBER_UNKNOWN : MEMBER_IN_CHANGE;
    return NULL;
}

static enum transfer_result remove_member(struct making *making)
{
    struct configuration *changed = &making->changed;
    server_id id = making->order->server;
    making->who = id;
    struct member *member = find(changed, id);
    if (member == NULL)
        return configuration_has_removed(changed, id) ? TRANSFER_DONE : MEMBER_UNKNOWN;
    if (member->plan.change != 0 && (member->plan.goal != GOAL_VOTER))
        return MEMBER_IN_CHANGE;
    if (member->plan.change != 0) { /* what waits for it has come to nothing */
        changed->ended = (struct ended_change){
            .change = member->plan.change, .how = CHANGE_CANCELLED, .who = id};
        clear_plans(changed, member->plan.change);
    }
    plan(making, member, GOAL_GONE);
    return TRANSFER_BEGUN;
}

static enum transfer_result set_vote(struct making *making, enum member_goal goal)
{
    enum transfer_result result = TRANSFER_BEGUN;
    struct member *member = find_free(making, making->order->server, &result);
    if (member == NULL)
        return result;
    if (configuration_keeps_vote(&making->changed, member->id) == (goal == GOAL_VOTER))
        return TRANSFER_DONE;
    plan(making, member, goal);
    return TRANSFER_BEGUN;
}

static enum transfer_result replace(struct making *making)
{
    struct configuration *changed = &making->changed;
    const struct membership_order *order = making->order;
    enum transfer_result result = TRANSFER_BEGUN;
    struct member *old = find_free(making, order->replaced, &result);
    if (old == NULL)
        return result;
    /* Before anybody joins, since that moves the others to other places. */
    plan(making, old, GOAL_GONE);
    bool votes = configuration_keeps_vote(changed, order->replaced);
    bool joins_now = order->server == SERVER_NONE || find(changed, order->server) == NULL;
    struct member *next =
        joins_now ? join(making, &result) : find_free(making, order->server, &result);
    if (next == NULL)
        return result;
    if (configuration_keeps_vote(changed, next->id))
        return MEMBER_HAS_VOTE;
    if (votes)
        plan(making, next, GOAL_VOTER);
    return TRANSFER_BEGUN;
}

static enum transfer_result set(struct making *making)
{
    struct configuration *changed = &making->changed;
    const struct membership_order *order = making->order;
    enum transfer_result result = TRANSFER_BEGUN;
    member_set wanted = 0;
    for (u32 i = 0; i < order->voter_count; i++) {
        making->who = order->voters[i];
        if (find(changed, order->voters[i]) == NULL)
            return MEMBER_UNKNOWN;
        wanted |= bit_of(changed, order->voters[i]);
    }
    if (wanted == changed->voters)
        return TRANSFER_DONE;
    for (u32 p = 0; p < changed->count; p++) {
        if (((wanted ^ changed->voters) >> p & 1) == 0)
            continue;
        struct member *member = find_free(making, changed->members[p].id, &result);
        if (member == NULL)
            return result;
        plan(making, member, (wanted >> p & 1) != 0 ? GOAL_VOTER : GOAL_GONE);
    }
    return TRANSFER_BEGUN;
}

static bool put_address(char to[ADDRESS_SIZE], const char *address)
{
    if (address[0] == '\0' || strcmp(to, address) == 0)
        return false;
    memset(to, 0, ADDRESS_SIZE);
    memcpy(to, address, strnlen(address, ADDRESS_SIZE - 1));
    return true;
}

/* Others may wait for this one, or it for them: where it is called makes no difference to that. */
static enum transfer_result move(struct making *making)
{
    const struct membership_order *order = making->order;
    making->who = order->server;
    struct member *member = find(&making->changed, order->server);
    if (member == NULL)
        return MEMBER_UNKNOWN;
    if (is_taken(&making->changed, member, order))
        return MEMBER_ADDRESS_TAKEN;
    bool peer = put_address(member->peer_address, order->peer_address);
    bool client = put_address(member->client_address, order->client_address);
    return peer || client ? TRANSFER_BEGUN : TRANSFER_DONE;
}

static enum transfer_result make(struct making *making)
{
    switch (making->order->kind) {
    case MEMBERSHIP_ADD:
        return add(making);
    case MEMBERSHIP_REMOVE:
        return remove_member(making);
    case MEMBERSHIP_PROMOTE:
        return set_vote(making, GOAL_VOTER);
    case MEMBERSHIP_DEMOTE:
        return set_vote(making, GOAL_LEARNER);
    case MEMBERSHIP_REPLACE:
        return replace(making);
    case MEMBERSHIP_SET:
        return set(making);
    case MEMBERSHIP_MOVE:
        return move(making);
    }
    return MEMBER_UNKNOWN;
}

/* A learner that the new change would hold; SERVER_NONE: none, or it has not reported yet. */
static server_id first_too_small(const struct raft *raft, const struct leadership *leadership,
                                 const struct making *making)
{
    const struct configuration *changed = &making->changed;
    if (changed->count != raft->configuration.count) /* the server joins only now */
        return SERVER_NONE;
    member_set after = voters_after(changed, making->number);
    for (u32 p = 0; p < changed->count; p++) {
        if (joins(changed, p, making->number) &&
            voter_quota_drop(raft, leadership, p, changed->voters, after).below_data)
            return changed->members[p].id;
    }
    return SERVER_NONE;
}

static void force_votes(const struct raft *raft, struct leadership *leadership, u64 change)
{
    for (u32 p = 0; p < raft->configuration.count; p++) {
        if (joins(&raft->configuration, p, change))
            leadership->peers[p].forced_change = change;
    }
}

/* The position of the learner, if the order asks for a vote that a change is already going to
 * give it; else -1. */
static int awaits_vote(const struct configuration *configuration,
                       const struct membership_order *order)
{
    int position = configuration_position(configuration, order->server);
    if (position < 0)
        return -1;
    u64 change = configuration->members[position].plan.change;
    const struct member *replaced = configuration_member(configuration, order->replaced);
    bool repeats =
        order->kind == MEMBERSHIP_PROMOTE ||
        (order->kind == MEMBERSHIP_ADD && !order->learner &&
         strcmp(order->peer_address, configuration->members[position].peer_address) == 0) ||
        (order->kind == MEMBERSHIP_REPLACE && replaced != NULL && replaced->plan.change == change);
    return repeats && joins(configuration, (u32)position, change) ? position : -1;
}

/* Why the change cannot begin; TRANSFER_BEGUN if it can. */
static enum transfer_result check(const struct raft *raft, struct leadership *leadership,
                                  struct making *making, u64 now_ns)
{
    const struct membership_order *order = making->order;
    if (voters_after(&making->changed, making->number) == 0)
        return MEMBER_LAST;
    enum transfer_result dispute =
        order->settles_dispute
            ? TRANSFER_BEGUN
            : check_dispute(raft, leadership, &making->changed, making->number, &making->who);
    if (dispute != TRANSFER_BEGUN)
        return dispute;
    bool only_adds = order->kind == MEMBERSHIP_ADD || order->kind == MEMBERSHIP_PROMOTE;
    if (order->force && !only_adds)
        return TRANSFER_BEGUN;
    enum presence quorum = could_go_on(raft, leadership, &making->changed, making->number, now_ns);
    if (quorum == DISK_FULL)
        return MEMBER_NO_SPACE;
    if (quorum != PRESENT)
        return quorum == ABSENT ? MEMBER_NO_QUORUM : MEMBER_WAIT;
    server_id diverged =
        leaves_only_diverged(raft, leadership, &making->changed, making->number, now_ns);
    if (diverged != SERVER_NONE) {
        making->who = diverged;
        return TRANSFER_DIVERGED;
    }
    server_id small = order->force ? SERVER_NONE : first_too_small(raft, leadership, making);
    if (small == SERVER_NONE)
        return TRANSFER_BEGUN;
    making->who = small;
    return MEMBER_TOO_SMALL;
}

/* An order for the vote that the learner at `position` is waiting for can release its change, or
 * tells why that is held. TRANSFER_BEGUN: it does neither. */
static enum transfer_result repeat(const struct raft *raft, struct leadership *leadership,
                                   const struct membership_order *order, u32 position,
                                   server_id *who)
{
    u64 change = raft->configuration.members[position].plan.change;
    if (order->settles_dispute)
        consent_to_settle(raft, leadership, change);
    enum transfer_result dispute = check_waiting_dispute(raft, leadership, change, who);
    if (dispute != TRANSFER_BEGUN && order->directory_id == 0)
        return dispute;
    if (order->force)
        force_votes(raft, leadership, change);
    else if (order->directory_id == 0 && membership_is_held(raft, leadership, position))
        return MEMBER_TOO_SMALL;
    return order->force || order->settles_dispute ? TRANSFER_DONE : TRANSFER_BEGUN;
}

enum transfer_result membership_begin(struct raft *raft, struct leadership *leadership,
                                      const struct membership_order *order, u64 now_ns, u64 *index,
                                      server_id *who)
{
    *who = order->server != SERVER_NONE ? order->server : order->replaced;
    if (raft->configuration.feature < FEATURE_MEMBERSHIP || raft->configuration.incarnation == 0)
        return MEMBER_TOO_OLD;
    if (reconfigure_lacks_disk(raft))
        return MEMBER_NO_SPACE;
    if (!reconfigure_may(raft, leadership) || raft->configuration.joint != 0)
        return MEMBER_WAIT;
    int waiting = awaits_vote(&raft->configuration, order);
    enum transfer_result repeated =
        waiting >= 0 ? repeat(raft, leadership, order, (u32)waiting, who) : TRANSFER_BEGUN;
    if (repeated != TRANSFER_BEGUN)
        return repeated;
    u64 patience_ns = order->patience_ns != 0 ? order->patience_ns : MEMBERSHIP_PATIENCE_NS;
    struct making making = {.order = order,
                            .changed = raft->configuration,
                            .number = raft->log.last_index + 1,
                            .until_ns = leadership_time_ns(leadership) + patience_ns};
    enum transfer_result result = make(&making);
    if (result == TRANSFER_BEGUN)
        result = check(raft, leadership, &making, now_ns);
    *who = making.who;
    if (result != TRANSFER_BEGUN)
        return result;
    if (order->kind != MEMBERSHIP_MOVE &&
        waits_for(raft, leadership, &making.changed, making.number, now_ns) == SERVER_NONE)
        carry_on(&making.changed, making.number);
    *index = reconfigure(raft, leadership, &making.changed);
    if (order->force)
        force_votes(raft, leadership, making.number);
    if (order->settles_dispute)
        consent_to_settle(raft, leadership, making.number);
    return TRANSFER_BEGUN;
}

/* ---- going on ---- */

static void look_at_catch_ups(const struct raft *raft, struct leadership *leadership, u64 now_ns)
{
    const struct configuration *configuration = &raft->configuration;
    for (u32 p = 0; p < configuration->count; p++) {
        u64 change = configuration->members[p].plan.change;
        struct catch_up *catch_up = &leadership->peers[p].catch_up;
        if (catch_up->change != change)
            *catch_up = (struct catch_up){.change = change};
        if (change != 0 && joins(configuration, p, change))
            catch_up_look(raft, &leadership->peers[p], now_ns);
    }
}

/* The change behind this one; 0: there is none. */
static u64 next_change(const struct configuration *configuration, u64 before)
{
    u64 next = UINT64_MAX;
    for (u32 p = 0; p < configuration->count; p++) {
        u64 change = configuration->members[p].plan.change;
        if (change > before)
            next = u64_min(next, change);
    }
    return next != UINT64_MAX ? next : 0;
}

/* Why the change can wait no longer; `progress` is of the server that it waits for, if any. */
static enum change_end gives_up(const struct leadership *leadership, const struct member *member,
                                const struct progress *progress)
{
    if (leadership_time_ns(leadership) >= member->plan.until_ns)
        return CHANGE_LATE;
    return progress != NULL && catch_up_is_hopeless(progress) ? CHANGE_TOO_SLOW : CHANGE_NONE;
}

/* The first member that this change is about. */
static const struct member *subject_of(const struct configuration *configuration, u64 change)
{
    const struct member *member = configuration->members;
    while (member->plan.change != change)
        member++;
    return member;
}

/* The voter for whose sake a change is deferred: the first of the new set that is not ready. */
static server_id first_absent(const struct raft *raft, struct leadership *leadership, u64 change,
                              u64 now_ns)
{
    const struct configuration *configuration = &raft->configuration;
    member_set after = voters_after(configuration, change);
    for (u32 p = 0; p < configuration->count; p++) {
        server_id id = configuration->members[p].id;
        if ((after >> p & 1) != 0 && presence_of(raft, leadership, id, now_ns) != PRESENT)
            return id;
    }
    return leaves_only_diverged(raft, leadership, configuration, change, now_ns);
}

/* Fills `changed` with what comes next in this change, and returns true; false: it waits. */
static bool advance(const struct raft *raft, struct leadership *leadership, u64 change, u64 now_ns,
                    struct configuration *changed)
{
    const struct configuration *configuration = &raft->configuration;
    server_id who = waits_for(raft, leadership, configuration, change, now_ns);
    server_id party;
    if (who == SERVER_NONE &&
        check_waiting_dispute(raft, leadership, change, &party) != TRANSFER_BEGUN)
        return false; /* the learner has caught up, so the change is not late */
    if (who == SERVER_NONE &&
        could_go_on(raft, leadership, configuration, change, now_ns) == PRESENT &&
        leaves_only_diverged(raft, leadership, configuration, change, now_ns) == SERVER_NONE) {
        *changed = *configuration;
        carry_on(changed, change);
        return true;
    }
    const struct progress *progress = who != SERVER_NONE ? leadership_peer(leadership, who) : NULL;
    enum change_end how = gives_up(leadership, subject_of(configuration, change), progress);
    if (how == CHANGE_NONE)
        return false;
    if (who == SERVER_NONE) {
        who = first_absent(raft, leadership, change, now_ns);
        progress = leadership_peer(leadership, who);
    }
    *changed = *configuration;
    clear_plans(changed, change); /* it stays, as a learner */
    changed->ended = (struct ended_change){.change = change,
                                           .reached = progress != NULL ? progress->match_index : 0,
                                           .how = how,
                                           .who = who};
    return true;
}

bool membership_is_due(const struct raft *raft, const struct leadership *leadership)
{
    return raft->configuration.joint != 0 && reconfigure_may(raft, leadership);
}

u64 membership_settle(struct raft *raft, struct leadership *leadership, u64 now_ns)
{
    struct configuration changed;
    if (raft->configuration_complete)
        return 0;
    look_at_catch_ups(raft, leadership, now_ns);
    if (!reconfigure_may(raft, leadership))
        return 0;
    if (raft->configuration.joint != 0) {
        changed = raft->configuration;
        finish(&changed, changed.joint);
        return reconfigure(raft, leadership, &changed);
    }
    u64 change = 0;
    while ((change = next_change(&raft->configuration, change)) != 0) {
        if (advance(raft, leadership, change, now_ns, &changed))
            return reconfigure(raft, leadership, &changed);
    }
    return 0;
}
