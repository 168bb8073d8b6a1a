/* explain.c - see explain.h. What an error means that a client got: refusals.c. How a question is
 * read: question.c. */
#include "tools/lib/explain/explain.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/quantity.h"
#include "server/status/health.h"
#include "tools/lib/explain/absent.h"
#include "tools/lib/explain/host_names.h"
#include "tools/lib/explain/links.h"
#include "tools/lib/explain/lost_data.h"
#include "tools/lib/explain/priorities.h"
#include "tools/lib/explain/refusals.h"
#include "tools/lib/explain/slowness.h"
#include "tools/lib/explain/voter_quotas.h"

enum { HEARD_MS = 2000 }; /* a candidate asks more often than that */

static const struct target *find(const struct raftctl *raftctl, server_id id)
{
    for (u32 i = 0; i < raftctl->target_count; i++) {
        if (target_known_id(&raftctl->targets[i]) == id)
            return &raftctl->targets[i];
    }
    return NULL;
}

/* "raft_peer_N" of what a server says; "" when it does not. */
static const char *row_of(const struct target *by, const char *list, u64 id, char value[WORD_SIZE])
{
    char key[40];
    (void)snprintf(key, sizeof(key), "%s%" PRIu64, list, id);
    return info_value(by, key, value);
}

static u64 row_number(const char *row, const char *name)
{
    u64 number = 0;
    (void)field_number(row, name, &number);
    return number;
}

static bool is_learner(const struct verdict *verdict, server_id id)
{
    char row[WORD_SIZE];
    const struct target *by = verdict->witness;
    return by != NULL && row_of(by, "raft_member_", id, row)[0] != '\0' &&
           row_number(row, "voter") == 0;
}

/* ---- one server ---- */

/* Only a warning, which advises correcting the file if the server is listed there. */
static void explain_non_member(const struct target *target, struct reasons *reasons)
{
    struct reason *reason =
        reasons_add(reasons, REASON_WARNING, target_known_id(target),
                    target_known_id(target) != SERVER_NONE
                        ? "not a member of the cluster, but listed at %s"
                        : "%s is unreachable, but no member is listed at that address",
                    target->address);
    if (target->id != SERVER_NONE)
        (void)snprintf(reason->check, sizeof(reason->check), "members");
}

static void explain_silence(const struct verdict *verdict, const struct target *target,
                            struct reasons *reasons)
{
    server_id id = target_known_id(target);
    if (target->info != NULL)
        (void)reasons_add(reasons, REASON_STRANGER, id, "%s", target->trouble);
    else if (target->refuses)
        (void)reasons_add(reasons, REASON_REFUSES, id, "reachable, but it rejected the request: %s",
                          target->trouble);
    else
        absent_advise(verdict, target,
                      reasons_add(reasons, REASON_SILENT, id, "unreachable%s%s: %s",
                                  target->address[0] != '\0' ? " at " : "", target->address,
                                  target->trouble));
}

void explain_server(const struct raftctl *raftctl, const struct verdict *verdict,
                    const struct target *target, struct reasons *reasons)
{
    server_id id = target_known_id(target);
    char word[WORD_SIZE];
    char lasts[24];
    char age[24];
    if (absent_is_non_member(raftctl, verdict, target)) {
        explain_non_member(target, reasons);
        return;
    }
    if (!target_is_valid(target)) {
        explain_silence(verdict, target, reasons);
        return;
    }
    if (stalled_ms(target) != 0) {
        bool disk = strcmp(info_value(target, "raft_stalled_on", word), "disk") == 0;
        struct reason *reason = reasons_add(reasons, disk ? REASON_STALLED : REASON_BUSY, id,
                                            disk ? HEALTH_DISK_STALLED : HEALTH_WORK_STALLED,
                                            reason_ms(stalled_ms(target), lasts));
        size_t used = strlen(reason->text);
        (void)snprintf(reason->text + used, sizeof(reason->text) - used, "; status from %s ago",
                       reason_ms(info_number(target, "raft_status_age_ms"), age));
    }
    if (info_number(target, "raft_out_of_descriptors") != 0)
        (void)reasons_add(reasons, REASON_FULL, id, "%s", HEALTH_NO_DESCRIPTORS);
    else if (is_full(target))
        (void)reasons_add(reasons, REASON_FULL, id, "%s", HEALTH_FULL);
    if (verdict->leader != NULL && !answers_leader(target, verdict->leader))
        (void)reasons_add(reasons, REASON_UNHEARD, id, "it is not replying to the leader");
    else if (verdict->leader != NULL && stuck_ms(target, verdict->leader) != 0 &&
             stalled_ms(target) == 0 && !is_full(target))
        (void)reasons_add(reasons, REASON_STUCK, id, "it " HEALTH_STUCK,
                          reason_ms(stuck_ms(target, verdict->leader), lasts));
    if (info_number(target, "raft_log_deleted") != 0)
        lost_data_advise(verdict, target,
                         reasons_add(reasons, REASON_DELETED, id, "%s", HEALTH_DELETED));
    if (!is_recognised(raftctl, verdict, target))
        (void)reasons_add(reasons, REASON_UNRECOGNISED, id, HEALTH_UNRECOGNISED, id);
    if (info_number(target, "raft_lines_unmatched") != 0 &&
        info_number(target, "raft_leader_id") == 0)
        reason_set_step(reasons_add(reasons, REASON_STRANGER, id,
                                    "none of its server lines matches its log, so it may be a "
                                    "copy, and does not dial the logged addresses"),
                        "if server %u has moved before the others, run raftctl member move %u with "
                        "its new addresses",
                        id, id);
    if (info_number(target, "raft_diverged") != 0)
        (void)reasons_add(reasons, REASON_DIVERGED, id, HEALTH_DIVERGED, id);
    if (info_number(target, "raft_disputed") != 0)
        (void)reasons_add(reasons, REASON_DIVERGED, id, "%s", HEALTH_DISPUTED);
    if (info_number(target, "raft_state_corrupt") != 0)
        (void)reasons_add(reasons, REASON_DIVERGED, id, "%s", HEALTH_CORRUPT);
    if (info_value(target, "raft_certificate_warning", word)[0] != '\0')
        (void)reasons_add(reasons, REASON_CERTIFICATE, id, "its certificate %s", word);
}

/* What its own checks say that has not been said. */
static void explain_check(const char *line, size_t size, server_id id, struct reasons *reasons)
{
    static const struct {
        const char *check;
        enum reason_kind said;
    } twice[] = {{"thread", REASON_BUSY},     {"disk", REASON_STALLED},
                 {"room", REASON_FULL},       {"directory", REASON_DELETED},
                 {"digest", REASON_DIVERGED}, {"vote", REASON_UNRECOGNISED},
                 {"promotion", REASON_HELD}};
    const char *colon = memchr(line, ':', size);
    if (colon == NULL || (strncmp(colon, ":warn ", 6) != 0 && strncmp(colon, ":fail ", 6) != 0))
        return;
    for (size_t i = 0; i < ARRAY_LENGTH(twice); i++) {
        if (strlen(twice[i].check) == (size_t)(colon - line) &&
            strncmp(twice[i].check, line, (size_t)(colon - line)) == 0 &&
            reasons_have(reasons, twice[i].said, id))
            return;
    }
    struct reason *reason = reasons_add(reasons, colon[1] == 'f' ? REASON_HEALTH : REASON_WARNING,
                                        id, "%.*s", (int)(line + size - colon - 6), colon + 6);
    (void)snprintf(reason->check, sizeof(reason->check), "%.*s", (int)(colon - line), line);
}

void explain_checks(const struct target *target, struct reasons *reasons)
{
    for (const char *at = target->health; at != NULL && *at != '\0';) {
        size_t size = strcspn(at, "\r\n");
        explain_check(at, size, target_known_id(target), reasons);
        at += size + strspn(at + size, "\r\n");
    }
}

static void explain_faults(const struct target *target, struct reasons *reasons)
{
    if (target->faults != NULL && !reasons_have(reasons, REASON_FAULTS, target_known_id(target)))
        (void)reasons_add(reasons, REASON_FAULTS, target_known_id(target),
                          "injected faults are active (see raftctl fault): %s", target->faults);
}

/* All that is wrong with a server, by whoever says it. */
static void explain_wholly(const struct raftctl *raftctl, const struct verdict *verdict,
                           const struct target *target, struct reasons *reasons)
{
    server_id id = target_known_id(target);
    explain_server(raftctl, verdict, target, reasons);
    if (absent_is_non_member(raftctl, verdict, target))
        return;
    host_names_explain(raftctl, target, reasons);
    if (verdict->leader != NULL)
        voter_quotas_explain_held(verdict->leader, id, reasons);
    explain_checks(target, reasons);
    explain_faults(target, reasons);
    char row[WORD_SIZE] = "";
    if (verdict->leader != NULL)
        (void)row_of(verdict->leader, "raft_peer_", id, row);
    if (reasons->count < REASONS_MAX / 4) /* remarks must not crowd out complaints */
        slowness_explain(target, row, reasons);
}

/* Both ends of a broken link warn of it, and so does every peer of a stopped server. */
static void drop_link_warnings(struct reasons *reasons)
{
    u32 kept = 0;
    for (u32 i = 0; i < reasons->count; i++) {
        if (strcmp(reasons->list[i].check, "links") != 0)
            reasons->list[kept++] = reasons->list[i];
    }
    reasons->count = kept;
}

static void explain_all(const struct raftctl *raftctl, const struct verdict *verdict,
                        struct reasons *reasons)
{
    for (u32 i = 0; i < raftctl->target_count; i++)
        explain_wholly(raftctl, verdict, &raftctl->targets[i], reasons);
    links_explain(raftctl, reasons);
    if (reasons_complain(reasons))
        drop_link_warnings(reasons);
}

/* ---- who leads ---- */

/* That a server replies to us does not mean that its peers can reach it. */
static void explain_no_leader(const struct verdict *verdict, struct reasons *reasons)
{
    char cuts[80] = "";
    if (verdict->linked < verdict->counted)
        (void)snprintf(cuts, sizeof(cuts), ", but cut links leave at most %" PRIu32 " connected",
                       verdict->linked);
    (void)reasons_add(reasons,
                      verdict->linked * 2 > verdict->voters ? REASON_NO_LEADER : REASON_NO_QUORUM,
                      SERVER_NONE,
                      "no leader; %" PRIu32 " of %" PRIu32
                      " voters are running and eligible%s; a quorum is %" PRIu32,
                      verdict->counted, verdict->voters, cuts, verdict->voters / 2 + 1);
}

void explain_cluster(const struct verdict *verdict, struct reasons *reasons)
{
    const struct target *leader = verdict->leader;
    if (leader != NULL)
        (void)reasons_add(reasons, verdict->agreed ? REASON_LEADS : REASON_NOT_FOLLOWED,
                          SERVER_NONE,
                          "server %" PRIu32 " leads in term %" PRIu64 "; %" PRIu32 " of %" PRIu32
                          " voters follow it%s",
                          leader->answered_id, leader->term, verdict->following, verdict->voters,
                          verdict->agreed ? "" : ", which is not a majority");
    else if (verdict->refuser != NULL)
        (void)reasons_add(reasons, REASON_NO_LEADER, SERVER_NONE,
                          "the leader is unknown: %s refuses raftctl", verdict->refuser->address);
    else if (verdict->voters == 0)
        (void)reasons_add(reasons, REASON_NO_LEADER, SERVER_NONE, "no leader");
    else
        explain_no_leader(verdict, reasons);
    if (verdict->agreed && !verdict->writable && verdict->out_of_descriptors)
        (void)reasons_add(reasons, REASON_NOT_WRITABLE, SERVER_NONE, "%s", HEALTH_NO_DESCRIPTORS);
    else if (verdict->agreed && !verdict->writable)
        (void)reasons_add(reasons, REASON_NOT_WRITABLE, SERVER_NONE,
                          "writes are refused: the disks of %" PRIu32 " voters are full",
                          verdict->full);
}

/* What `voter` said when that server asked for its vote last; false: nothing. */
static bool explain_answer(const struct target *voter, server_id candidate, struct reasons *reasons)
{
    char row[WORD_SIZE];
    char ago[24];
    char words[REASON_SIZE];
    if (row_of(voter, "raft_vote_", candidate, row)[0] == '\0')
        return false;
    const char *why = strstr(row, ",why=");
    why = why != NULL ? why + strlen(",why=") : "";
    bool granted = row_number(row, "granted") != 0;
    reasons_add(reasons, granted ? REASON_VOTED : REASON_REFUSED_VOTE, target_known_id(voter),
                "asked by server %" PRIu32 " for its %s in term %" PRIu64
                ", %s ago, it replied %s: %s",
                candidate, row_number(row, "pre_vote") != 0 ? "pre-vote" : "vote",
                row_number(row, "term"), reason_ms(row_number(row, "ago_ms"), ago),
                granted ? "yes" : "no", reason_of_vote(why, candidate, words))
        ->rule = reason_rule_of_vote(why);
    return true;
}

/* What a voter has said to one who campaigns, if it was no, or that it has heard nothing. */
static void explain_campaign(const struct target *candidate, const struct target *voter,
                             struct reasons *reasons)
{
    char row[WORD_SIZE];
    u64 since_ms = info_number(candidate, "raft_state_seconds") * 1000;
    (void)row_of(voter, "raft_vote_", candidate->answered_id, row);
    bool heard = row[0] != '\0' && row_number(row, "ago_ms") <= since_ms + HEARD_MS;
    if (heard && row_number(row, "granted") == 0)
        (void)explain_answer(voter, candidate->answered_id, reasons);
    else if (!heard && since_ms >= HEARD_MS)
        (void)reasons_add(reasons, REASON_UNHEARD, voter->answered_id,
                          "no vote request has arrived from server %" PRIu32
                          ": the link between them is cut or lossy",
                          candidate->answered_id);
}

/* There is no leader: who campaigns, and how that goes; or why nobody does yet. */
static void explain_campaigns(const struct raftctl *raftctl, const struct verdict *verdict,
                              struct reasons *reasons)
{
    char why[WORD_SIZE];
    u32 candidates = 0;
    if (lost_data_explain_election(verdict, reasons))
        return;
    for (u32 i = 0; i < raftctl->target_count; i++) {
        const struct target *candidate = &raftctl->targets[i];
        if (!target_is_valid(candidate) || strcmp(candidate->state, "candidate") != 0)
            continue;
        candidates++;
        (void)reasons_add(reasons, REASON_ELECTION, candidate->answered_id,
                          "it is campaigning in term %" PRIu64 ": %s", candidate->term,
                          info_value(candidate, "raft_state_why", why));
        for (u32 j = 0; j < raftctl->target_count; j++) {
            if (j != i && target_is_valid(&raftctl->targets[j]))
                explain_campaign(candidate, &raftctl->targets[j], reasons);
        }
    }
    if (candidates == 0 && verdict->linked * 2 > verdict->voters)
        (void)reasons_add(reasons, REASON_ELECTION, SERVER_NONE,
                          "a quorum is running, but no server is campaigning yet: waiting for an "
                          "election timeout");
    links_explain_old_logs(verdict, reasons);
}

/* Who leads, and whether all that answer are one cluster. */
static void explain_whole(const struct verdict *verdict, struct reasons *reasons)
{
    if (verdict->clusters > 1)
        (void)reasons_add(reasons, REASON_CLUSTERS, SERVER_NONE,
                          "%" PRIu32 " clusters share one name and reject each other",
                          verdict->clusters);
    explain_cluster(verdict, reasons);
}

static void explain_leader(const struct raftctl *raftctl, const struct verdict *verdict,
                           struct reasons *reasons)
{
    char why[WORD_SIZE];
    explain_whole(verdict, reasons);
    if (verdict->leader != NULL)
        (void)reasons_add(reasons, REASON_LEADS, verdict->leader->answered_id,
                          "it has led for %" PRIu64 " s: %s",
                          info_number(verdict->leader, "raft_state_seconds"),
                          info_value(verdict->leader, "raft_state_why", why));
    priorities_explain(raftctl, verdict, reasons);
    if (verdict->agreed)
        return;
    explain_all(raftctl, verdict, reasons);
    if (verdict->leader == NULL)
        explain_campaigns(raftctl, verdict, reasons);
}

/* ---- votes ---- */

static void explain_not_asked(const struct raftctl *raftctl, const struct verdict *verdict,
                              const struct target *voter, const struct target *candidate,
                              struct reasons *reasons)
{
    server_id id = target_known_id(candidate);
    (void)reasons_add(reasons, REASON_NOT_ASKED, id,
                      "it has not asked server %" PRIu32 " for its vote since that one started",
                      target_known_id(voter));
    if (is_learner(verdict, id))
        (void)reasons_add(reasons, REASON_LEARNER, id, "it is a learner, and never campaigns");
    else if (target_is_valid(candidate) && candidate->leader == id)
        (void)reasons_add(reasons, REASON_LEADS, id, "it was elected by other voters");
    else if (target_is_valid(candidate) && candidate->leader != SERVER_NONE)
        (void)reasons_add(reasons, REASON_FOLLOWS, id, "it follows server %" PRIu32,
                          candidate->leader);
    explain_wholly(raftctl, verdict, candidate, reasons);
}

static void explain_no_member(const struct verdict *verdict, u64 id, struct reasons *reasons)
{
    const struct target *by = verdict->witness;
    if (by == NULL)
        (void)reasons_add(reasons, REASON_SILENT, SERVER_NONE,
                          "no reachable server can identify server %" PRIu64, id);
    else
        (void)reasons_add(reasons, REASON_NO_MEMBER, SERVER_NONE,
                          "server %" PRIu64 " is not a member of this cluster", id);
}

static void explain_vote(const struct raftctl *raftctl, const struct verdict *verdict,
                         const struct question *question, struct reasons *reasons)
{
    const struct target *voter = find(raftctl, (server_id)question->number);
    const struct target *candidate = find(raftctl, question->other);
    if (voter == NULL || candidate == NULL)
        explain_no_member(verdict, voter == NULL ? question->number : question->other, reasons);
    else if (voter == candidate)
        (void)reasons_add(reasons, REASON_VOTED, question->other, "a candidate votes for itself");
    else if (!target_is_valid(voter))
        explain_server(raftctl, verdict, voter, reasons);
    else if (!explain_answer(voter, question->other, reasons))
        explain_not_asked(raftctl, verdict, voter, candidate, reasons);
}

/* ---- a server that trails ---- */

/* By what the leader knows of it; says at least one thing. */
static void explain_progress(const struct target *leader, const struct target *target,
                             struct reasons *reasons)
{
    char row[WORD_SIZE];
    server_id id = target_known_id(target);
    (void)row_of(leader, "raft_peer_", id, row);
    u64 trails = row_number(row, "trails");
    if (row[0] == '\0') {
        (void)reasons_add(reasons, REASON_NO_MEMBER, id, "the leader is not replicating to it");
        return;
    }
    if (trails == 0) {
        (void)reasons_add(reasons, REASON_FOLLOWS, id, "it is up to date with the leader");
        return;
    }
    if (row_number(row, "match") == 0)
        (void)reasons_add(reasons, REASON_LAGS, id, "the leader does not know its match index yet");
    else
        (void)reasons_add(reasons, REASON_LAGS, id, "it lacks %" PRIu64 " %s, from %" PRIu64 " on",
                          trails, trails == 1 ? "entry" : "entries", row_number(row, "match") + 1);
    if (strstr(row, "mode=snapshot") != NULL)
        (void)reasons_add(
            reasons, REASON_SNAPSHOT, id,
            "those entries are compacted: it is receiving a snapshot, and has %" PRIu64
            " of %" PRIu64 " bytes",
            row_number(row, "snapshot_offset"), row_number(row, "snapshot_bytes"));
    else if (strstr(row, "mode=probe") != NULL)
        (void)reasons_add(
            reasons, REASON_PROBE, id,
            "the leader is probing for the last matching entry, now at entry %" PRIu64,
            row_number(row, "next"));
    if (row_number(row, "no_space") != 0 && !reasons_have(reasons, REASON_FULL, id))
        (void)reasons_add(reasons, REASON_FULL, id, "%s", HEALTH_FULL);
}

static void explain_lag(const struct raftctl *raftctl, const struct verdict *verdict, u64 id,
                        struct reasons *reasons)
{
    const struct target *target = find(raftctl, (server_id)id);
    if (target == NULL) {
        explain_no_member(verdict, id, reasons);
        return;
    }
    if (verdict->leader == NULL)
        explain_leader(raftctl, verdict, reasons);
    else if (target == verdict->leader)
        (void)reasons_add(reasons, REASON_LEADS, (server_id)id, "it is the leader and cannot lag");
    else
        explain_progress(verdict->leader, target, reasons);
    if (verdict->leader != NULL) {
        explain_wholly(raftctl, verdict, target, reasons);
        explain_faults(verdict->leader, reasons);
    }
    if (is_learner(verdict, (server_id)id))
        (void)reasons_add(reasons, REASON_WARNING, (server_id)id,
                          "it is a learner: no write waits for it");
}

/* ---- an entry ---- */

/* A line for each voter that lacks it; returns how many have it. */
static u32 explain_holders(const struct raftctl *raftctl, const struct verdict *verdict, u64 index,
                           struct reasons *reasons)
{
    u32 holders = info_number(verdict->leader, "raft_durable_index") >= index;
    for (u32 i = 0; i < raftctl->target_count; i++) {
        const struct target *target = &raftctl->targets[i];
        char row[WORD_SIZE];
        if (target == verdict->leader || absent_is_non_member(raftctl, verdict, target) ||
            is_learner(verdict, target_known_id(target)))
            continue;
        (void)row_of(verdict->leader, "raft_peer_", target_known_id(target), row);
        if (row_number(row, "match") >= index && row_number(row, "recognised") != 0) {
            holders++;
            continue;
        }
        explain_progress(verdict->leader, target, reasons);
        explain_wholly(raftctl, verdict, target, reasons);
    }
    return holders;
}

static void explain_index(const struct raftctl *raftctl, const struct verdict *verdict, u64 index,
                          struct reasons *reasons)
{
    if (index == 0) {
        (void)reasons_add(reasons, REASON_NO_ENTRY, SERVER_NONE,
                          "there is no entry 0: a log begins at index 1");
        return;
    }
    for (u32 i = 0; i < raftctl->target_count; i++) {
        const struct target *target = &raftctl->targets[i];
        if (!target_is_valid(target) || target->commit < index)
            continue;
        (void)reasons_add(reasons, REASON_COMMITTED, target->answered_id,
                          "entry %" PRIu64 " is committed; the commit index is %" PRIu64, index,
                          target->commit);
        return;
    }
    u64 last = verdict->leader != NULL ? info_number(verdict->leader, "raft_last_index") : 0;
    if (verdict->leader == NULL || (!verdict->agreed && last < index)) {
        explain_leader(raftctl, verdict, reasons);
        return;
    }
    if (!verdict->agreed)
        explain_whole(verdict, reasons);
    if (last < index) {
        (void)reasons_add(reasons, REASON_NO_ENTRY, verdict->leader->answered_id,
                          "there is no entry %" PRIu64 ": the leader's log ends at %" PRIu64, index,
                          last);
        return;
    }
    struct reason *head = reasons_add(reasons, REASON_MAJORITY_LACKS, SERVER_NONE, "%s", "");
    u32 holders = explain_holders(raftctl, verdict, index, reasons);
    bool held = holders * 2 > verdict->voters;
    (void)snprintf(head->text, sizeof(head->text),
                   "entry %" PRIu64 " is on the disks of %" PRIu32 " of %" PRIu32 " voters%s",
                   index, holders, verdict->voters,
                   !held ? "" : ", and no entry of this leader's term is on a majority yet");
    if (held)
        head->rule = OWN_TERM_ONLY;
}

/* ---- the conclusion ---- */

static void explain_quotas(const struct target *leader, struct reasons *reasons)
{
    char source[WORD_SIZE];
    u64 used = info_number(leader, "raft_state_bytes");
    if (info_number(leader, "raft_quota_exceeded") == 0) /* eviction makes room */
        used -= info_number(leader, "raft_evictable_bytes");
    u64 memory = info_number(leader, "raft_memory_quota_bytes");
    u64 disk = info_number(leader, "raft_disk_quota_bytes");
    if (memory != 0 && used > memory &&
        strcmp(info_value(leader, "raft_memory_quota_source", source), "advisory") != 0)
        (void)reasons_add(reasons, REASON_MEMORY_QUOTA, SERVER_NONE, "%s", HEALTH_MEMORY_QUOTA);
    else if (disk != 0 && used > disk)
        (void)reasons_add(reasons, REASON_DISK_QUOTA, SERVER_NONE, "%s", HEALTH_DISK_QUOTA);
    voter_quotas_explain_smallest(leader, false, reasons);
}

/* Whether a warning means that commands are refused, or soon will be. Such a warning leaves exit
 * statuses alone, or it would block the rolling restart that adds the missing resource. */
static bool needs_attention(const struct reason *reason)
{
    static const char *const checks[] = {"memory", "room",     "clients", "directory", "links",
                                         "expiry", "clusters", "address", "promotion"};
    for (size_t i = 0; i < ARRAY_LENGTH(checks); i++) {
        if (strcmp(reason->check, checks[i]) == 0)
            return true;
    }
    return reason->kind == REASON_MEMORY_QUOTA || reason->kind == REASON_DISK_QUOTA;
}

static void conclude(const struct verdict *verdict, struct reasons *reasons)
{
    bool attention = false;
    if (verdict->leader != NULL)
        explain_quotas(verdict->leader, reasons);
    if (reasons_complain(reasons))
        return;
    for (u32 i = 0; i < reasons->count; i++)
        attention |= needs_attention(&reasons->list[i]);
    if (attention)
        (void)reasons_add(reasons, REASON_ATTENTION, SERVER_NONE, "the cluster needs attention");
    else
        (void)reasons_add(reasons, REASON_FINE, SERVER_NONE, "the cluster is healthy");
}

/* ---- all questions ---- */

void explain(const struct raftctl *raftctl, const struct verdict *verdict,
             const struct question *question, struct reasons *reasons)
{
    switch (question->kind) {
    case WHY_ANYTHING:
        explain_whole(verdict, reasons);
        explain_all(raftctl, verdict, reasons);
        if (verdict->leader == NULL)
            explain_campaigns(raftctl, verdict, reasons);
        priorities_explain(raftctl, verdict, reasons);
        conclude(verdict, reasons);
        return;
    case WHY_LEADER:
        explain_leader(raftctl, verdict, reasons);
        return;
    case WHY_VOTE:
        explain_vote(raftctl, verdict, question, reasons);
        return;
    case WHY_INDEX:
        explain_index(raftctl, verdict, question->number, reasons);
        return;
    case WHY_LAG:
        explain_lag(raftctl, verdict, question->number, reasons);
        return;
    case WHY_REFUSED:
        if (refusal_explain(question->error, reasons))
            explain_all(raftctl, verdict, reasons);
        if (verdict->leader != NULL && refusal_is_for_memory(question->error))
            voter_quotas_explain_smallest(verdict->leader, true, reasons);
        explain_whole(verdict, reasons);
        return;
    }
    UNREACHABLE();
}
