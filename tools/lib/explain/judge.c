/* judge.c - see judge.h. */
#include "tools/lib/explain/judge.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "server/status/health.h"
#include "tools/lib/explain/absent.h"
#include "tools/lib/explain/advice.h"
#include "tools/lib/explain/clusters.h"
#include "tools/lib/explain/links.h"

/* A shorter silence is a busy machine, whatever the election timeout. */
enum { SILENCE_MS_MIN = 1000 };

/* ---- one server ---- */

/* Whether this server's list of members calls that one a voter. */
static bool is_voter(const struct target *by, server_id id)
{
    char key[32];
    char value[WORD_SIZE];
    u64 voter = 0;
    (void)snprintf(key, sizeof(key), "raft_member_%u", id);
    return field_number(info_value(by, key, value), "voter", &voter) && voter != 0;
}

bool is_member(const struct target *by, server_id id)
{
    char key[32];
    char value[WORD_SIZE];
    (void)snprintf(key, sizeof(key), "raft_member_%u", id);
    return info_value(by, key, value)[0] != '\0';
}

static u32 count_voters(const struct target *by)
{
    u32 count = 0;
    for (const char *at = by->info; (at = strstr(at, ",voter=1")) != NULL; at++)
        count++;
    return count;
}

static bool recognises(const struct target *by, server_id id)
{
    char key[40];
    char value[WORD_SIZE];
    (void)snprintf(key, sizeof(key), "raft_unrecognised_%u", id);
    return info_value(by, key, value)[0] == '\0';
}

bool is_recognised(const struct raftctl *raftctl, const struct verdict *verdict,
                   const struct target *target)
{
    char value[WORD_SIZE];
    if (verdict->leader != NULL)
        return recognises(verdict->leader, target->answered_id);
    if (strcmp(info_value(target, "raft_may_vote", value), "0") == 0)
        return false;
    for (u32 i = 0; i < raftctl->target_count; i++) {
        const struct target *by = &raftctl->targets[i];
        if (target_is_valid(by) && !recognises(by, target->answered_id))
            return false;
    }
    return true;
}

u64 stalled_ms(const struct target *target)
{
    return info_number(target, "raft_stalled_ms");
}

bool is_full(const struct target *target)
{
    return info_number(target, "raft_full") != 0 ||
           info_number(target, "raft_out_of_descriptors") != 0;
}

/* A number of what the leader knows of a peer; false when it says nothing of that. */
static bool peer_number(const struct target *leader, server_id id, const char *name, u64 *number)
{
    char key[32];
    char value[WORD_SIZE];
    (void)snprintf(key, sizeof(key), "raft_peer_%u", id);
    return field_number(info_value(leader, key, value), name, number);
}

/* Two heartbeats fit into the election timeout, and each is answered. A server that was started
 * again has answered when the leader has heard of it since. */
bool answers_leader(const struct target *target, const struct target *leader)
{
    u64 contact_ms = 0;
    u64 gone = 0;
    if (peer_number(leader, target_known_id(target), "gone", &gone) && gone != 0)
        return false;
    u64 patience_ms = u64_max(info_number(leader, "raft_election_timeout_ms"), SILENCE_MS_MIN);
    return !peer_number(leader, target_known_id(target), "contact_ms", &contact_ms) ||
           contact_ms <= patience_ms;
}

u64 stuck_ms(const struct target *target, const struct target *leader)
{
    u64 ms = 0;
    (void)peer_number(leader, target_known_id(target), "stuck_ms", &ms);
    return ms >= HEALTH_STUCK_MS ? ms : 0;
}

/* Who hears the leader and cannot answer it names it, too, and does not count for a commit. */
static bool follows(const struct target *target, const struct target *leader)
{
    return target_is_valid(target) && stalled_ms(target) == 0 && target->term == leader->term &&
           target->leader == leader->answered_id && !clusters_differ(target, leader) &&
           answers_leader(target, leader) && !link_is_cut(target, leader);
}

bool is_voting(const struct target *target)
{
    return target_is_valid(target) && info_number(target, "raft_voting") != 0;
}

bool is_healthy_voter(const struct target *target, const struct target *leader)
{
    server_id id = target->answered_id;
    u64 snapshot_bytes;
    return follows(target, leader) && is_voting(target) && is_voter(leader, id) &&
           recognises(leader, id) && !is_full(target) && stuck_ms(target, leader) == 0 &&
           link_is_up(target, leader) && info_number(target, "raft_log_deleted") == 0 &&
           info_number(target, "raft_trails_ms") < HEALTH_APPLY_MS &&
           !peer_number(leader, id, "snapshot_bytes", &snapshot_bytes);
}

static bool server_follows(const struct raftctl *raftctl, server_id id, const struct target *leader)
{
    for (u32 i = 0; i < raftctl->target_count; i++) {
        const struct target *target = &raftctl->targets[i];
        if (target_known_id(target) == id && follows(target, leader))
            return true;
    }
    return false;
}

bool progress_of(const struct verdict *verdict, const struct target *target, u64 *trails,
                 u64 *contact_ms)
{
    server_id id = target_known_id(target);
    return verdict->leader != NULL && peer_number(verdict->leader, id, "trails", trails) &&
           peer_number(verdict->leader, id, "contact_ms", contact_ms);
}

/* ---- all of them ---- */

static void count(const struct raftctl *raftctl, struct verdict *verdict,
                  const struct target *members)
{
    const struct target **counted = verdict->counted_voters;
    for (u32 i = 0; i < raftctl->target_count; i++) {
        const struct target *target = &raftctl->targets[i];
        if (!target_is_valid(target) || !is_voter(members, target->answered_id) ||
            !is_recognised(raftctl, verdict, target) || stalled_ms(target) != 0)
            continue;
        counted[verdict->counted++] = target;
        if (verdict->leader == NULL || !follows(target, verdict->leader))
            continue;
        verdict->following++;
        verdict->full += is_full(target);
        verdict->out_of_descriptors |= info_number(target, "raft_out_of_descriptors") != 0;
    }
    for (u32 i = 0; i < verdict->counted; i++) {
        u32 linked = 0;
        for (u32 j = 0; j < verdict->counted; j++)
            linked += link_is_up(counted[i], counted[j]);
        verdict->linked = linked > verdict->linked ? linked : verdict->linked;
    }
}

static void count_healthy(const struct raftctl *raftctl, struct verdict *verdict)
{
    for (u32 i = 0; i < raftctl->target_count; i++) {
        const struct target *target = &raftctl->targets[i];
        bool repeated = false; /* one server under two addresses */
        for (u32 j = 0; j < verdict->healthy; j++)
            repeated |= verdict->healthy_voters[j]->answered_id == target->answered_id;
        if (!repeated && is_healthy_voter(target, verdict->leader))
            verdict->healthy_voters[verdict->healthy++] = target;
    }
    u32 quorum = verdict->voters / 2 + 1;
    verdict->meshed = links_largest_group(verdict->healthy_voters, verdict->healthy);
    if (verdict->meshed > quorum && info_number(verdict->leader, "raft_change_joint") == 0)
        verdict->tolerated = verdict->meshed - quorum;
}

static const struct target *newest_log(const struct raftctl *raftctl)
{
    const struct target *newest = NULL;
    for (u32 i = 0; i < raftctl->target_count; i++) {
        const struct target *target = &raftctl->targets[i];
        if (target_is_valid(target) && (newest == NULL || !target_would_vote(target, newest)))
            newest = target;
    }
    return newest;
}

struct verdict judge(const struct raftctl *raftctl)
{
    struct verdict verdict = {.leader = ask_leader(raftctl), .clusters = clusters_count(raftctl)};
    const struct target *members = verdict.leader != NULL ? verdict.leader : newest_log(raftctl);
    verdict.witness = members;
    for (u32 i = 0; i < raftctl->target_count; i++) {
        const struct target *target = &raftctl->targets[i];
        if (absent_is_non_member(raftctl, &verdict, target))
            continue;
        if (target->refuses && verdict.refuser == NULL)
            verdict.refuser = target;
        if (target_is_valid(target) && stalled_ms(target) != 0)
            verdict.stalled = target;
        if (target_is_valid(target) && (info_number(target, "raft_diverged") != 0 ||
                                        info_number(target, "raft_disputed") != 0))
            verdict.diverged = target->answered_id;
        if (target_is_valid(target) && info_number(target, "raft_state_corrupt") != 0)
            verdict.corrupt = target->answered_id;
        if (target_is_valid(target) && info_number(target, "raft_log_deleted") != 0)
            verdict.deleted = target->answered_id;
    }
    if (members == NULL)
        return verdict;
    verdict.voters = count_voters(members);
    count(raftctl, &verdict, members);
    if (verdict.leader == NULL)
        return verdict;
    count_healthy(raftctl, &verdict);
    verdict.agreed = verdict.following * 2 > verdict.voters;
    verdict.writable =
        !is_full(verdict.leader) && (verdict.following - verdict.full) * 2 > verdict.voters;
    return verdict;
}

void verdict_require_follower(const struct raftctl *raftctl, struct verdict *verdict, server_id id)
{
    if (verdict->leader != NULL && !server_follows(raftctl, id, verdict->leader))
        verdict->missing = id;
}

bool verdict_is_good(const struct verdict *verdict)
{
    return verdict->agreed && verdict->clusters <= 1 && verdict->writable &&
           verdict->missing == 0 && verdict->stalled == NULL && verdict->diverged == 0 &&
           verdict->corrupt == 0 && verdict->deleted == 0;
}

static const char *advice_for(const char *refusal)
{
    if (strstr(refusal, "WRONGPASS") != NULL || strstr(refusal, "NOAUTH") != NULL)
        return "give the password that the cluster has stored, in REDISCLI_AUTH or "
               "MAILRAFT_PASSWORD_FILE";
    if (strstr(refusal, "NOPERM") != NULL)
        return "name a user with more rights in MAILRAFT_USER";
    if (strstr(refusal, "max number of clients") != NULL)
        return "close idle connections, or raise max-clients and reload the server";
    const struct advice *tls = advice_for_tls(refusal);
    if (tls != NULL)
        return strstr(refusal, tls->step) == NULL ? tls->step : "see \"TLS\" in security.md";
    return "check the address and the TLS options";
}

enum error_code no_leader_error(const struct raftctl *raftctl, struct error *error)
{
    struct verdict verdict = judge(raftctl);
    const struct target *first = &raftctl->targets[0];
    bool answered = false;
    for (u32 i = 0; i < raftctl->target_count; i++)
        answered |= target_is_valid(&raftctl->targets[i]);
    if (verdict.refuser != NULL)
        return error_set(error, ERROR_UNAVAILABLE, "%s refuses raftctl (%s): %s",
                         verdict.refuser->address, verdict.refuser->trouble,
                         advice_for(verdict.refuser->trouble));
    if (!answered)
        return error_set(error, ERROR_UNAVAILABLE,
                         "no server can be reached (%s: %s): start the servers, or check the "
                         "addresses",
                         first->address, first->trouble);
    if (verdict.voters != 0 && verdict.counted * 2 <= verdict.voters)
        return error_set(error, ERROR_UNAVAILABLE,
                         "there is no leader, and only %u of %u voters are running and eligible: "
                         "start the others. If they are permanently lost, see \"A majority is "
                         "lost\" in runbooks.md (raftd --force-new-cluster)",
                         verdict.counted, verdict.voters);
    return error_set(error, ERROR_UNAVAILABLE, "there is no leader: run raftctl why");
}

enum error_code verdict_complain(const struct raftctl *raftctl, const struct verdict *verdict,
                                 struct error *error)
{
    if (verdict->clusters > 1)
        return error_set(error, ERROR_UNAVAILABLE,
                         "%u clusters share one name; keep only one of them", verdict->clusters);
    if (verdict->leader == NULL)
        return no_leader_error(raftctl, error);
    if (!verdict->agreed)
        return error_set(error, ERROR_UNAVAILABLE, "a majority does not follow the leader");
    if (verdict->stalled != NULL)
        return error_set(error, ERROR_UNAVAILABLE, "server %u has stalled",
                         verdict->stalled->answered_id);
    if (!verdict->writable && verdict->out_of_descriptors)
        return error_set(error, ERROR_UNAVAILABLE, "%s", HEALTH_NO_DESCRIPTORS);
    if (verdict->deleted != 0)
        return error_set(error, ERROR_UNAVAILABLE, "server %u: " HEALTH_DELETED, verdict->deleted);
    if (verdict->corrupt != 0)
        return error_set(error, ERROR_UNAVAILABLE, "server %u: " HEALTH_CORRUPT, verdict->corrupt);
    if (verdict->diverged != 0)
        return error_set(error, ERROR_UNAVAILABLE,
                         "the state of server %u differs from another server's", verdict->diverged);
    if (!verdict->writable)
        return error_set(error, ERROR_UNAVAILABLE,
                         "writes are refused: the disks of %u servers are full", verdict->full);
    return error_set(error, ERROR_UNAVAILABLE, "server %u does not follow the leader",
                     verdict->missing);
}
