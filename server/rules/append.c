/* append.c - the follower's end of replication: Figure 2, "AppendEntries RPC, Receiver
 * implementation", step by step. See replication.h. */
#include "server/rules/identity/trust.h"
#include "server/rules/membership/lineage.h"
#include "server/rules/placement/priority.h"
#include "server/rules/placement/reach.h"
#include "server/rules/replication.h"
#include "server/rules/requests/read_lease.h"
#include "server/rules/safeguards/backlog.h"
#include "server/rules/safeguards/divergence.h"
#include "server/rules/safeguards/lost_commit.h"
#include "server/rules/safeguards/reserve.h"
#include "server/rules/safeguards/slow_disk.h"

/* What the request's records mean for this log, found before anything is changed. */
struct append_plan {
    u32 known;           /* records at the front that the log holds already */
    u64 new_bytes;       /* of the records behind them */
    u64 first_new_bytes; /* of the first of these */
    bool truncates;      /* the first new one is in conflict with an entry that the log holds */
    u64 truncate_index;  /* where */
};

/* A walk over the records in a message's spans; a record never crosses from one into the next. */
struct record_walk {
    const struct message *message;
    u32 span;
    u32 offset;
};

static bool next_record(struct record_walk *walk, struct entry *entry, struct span *record)
{
    const struct message *message = walk->message;
    while (walk->span < message->span_count && walk->offset == message->spans[walk->span].size) {
        walk->span++;
        walk->offset = 0;
    }
    if (walk->span == message->span_count)
        return false;
    const struct span *span = &message->spans[walk->span];
    u32 size = record_peek(span->data + walk->offset, entry);
    ASSERT(size <= span->size - walk->offset);
    *record = (struct span){span->block, span->data + walk->offset, size};
    walk->offset += size;
    return true;
}

static bool may_take(const struct raft *raft, const struct entry *entry, const char **why)
{
    struct error error = {0};
    if (lineage_check(raft, entry, &error) == ERROR_NONE)
        return true;
    *why = error.code == ERROR_MISMATCH
               ? "an entry has an invalid membership change or a different cluster UUID"
               : "an entry has a configuration or feature level that this version does not "
                 "support: upgrade this server";
    return false;
}

/* [AppendEntries 3, §5.3] [AppendEntries 4, §5.3] Finds what is new. Entries that the log already
 * holds are left alone: a message that was late or sent twice must not undo what came after it.
 * Returns false when an entry is of a kind this version does not know. */
static bool plan_append(const struct raft *raft, const struct message *request,
                        struct append_plan *plan, const char **why)
{
    *plan = (struct append_plan){0};
    struct record_walk walk = {.message = request};
    struct entry entry;
    struct span record;
    while (next_record(&walk, &entry, &record)) {
        bool is_new = plan->new_bytes > 0;
        /* Whatever lies before the log's base is committed, and so the same everywhere. */
        if (!is_new &&
            (entry.id.index <= raft->log.base.index || log_holds(&raft->log, entry.id))) {
            plan->known++;
            continue;
        }
        if (!entry_type_known((u8)entry.type)) {
            *why = "an entry has a type that this version does not support: upgrade this server";
            return false;
        }
        if (lineage_minds(entry.type) && !may_take(raft, &entry, why))
            return false;
        if (!is_new && entry.id.index <= raft->log.last_index) {
            plan->truncates = true;
            plan->truncate_index = entry.id.index;
        }
        if (plan->new_bytes == 0)
            plan->first_new_bytes = record.size;
        plan->new_bytes += record.size;
    }
    return true;
}

static void carry_out(struct raft *raft, const struct message *request,
                      const struct append_plan *plan)
{
    if (plan->truncates) {
        RULE("[AppendEntries 3, §5.3]");
        log_truncate(&raft->log, plan->truncate_index);
        lineage_truncate(raft, plan->truncate_index);
    }
    if (plan->new_bytes > 0) {
        RULE("[AppendEntries 4, §5.3]");
        raft->refused_bytes = 0;
    }
    struct record_walk walk = {.message = request};
    struct entry entry;
    struct span record;
    for (u32 i = 0; next_record(&walk, &entry, &record); i++) {
        if (i < plan->known)
            continue;
        log_append_record(&raft->log, record.block, record.data, record.size);
        struct error ignored; /* the plan has looked */
        if (lineage_minds(entry.type) && lineage_take(raft, &entry, &ignored) != ERROR_NONE)
            UNREACHABLE();
    }
}

/* [AppendEntries 2, §5.3] Whether the log holds the entry before the new ones. If not, the reply
 * says where the leader should look next: behind the log's end, or at the first entry of the term
 * that stands there instead, so that it skips a whole term with each message. */
static bool prev_matches(const struct raft *raft, struct entry_id prev, struct append_reply *reply)
{
    const struct log *log = &raft->log;
    if (prev.index < log->base.index || log_holds(log, prev))
        return true;
    RULE("[AppendEntries 2, §5.3]");
    reply->result = APPEND_REFUSED_CONFLICT;
    if (prev.index > log->last_index)
        reply->conflict = (struct entry_id){0, log->last_index + 1};
    else if (prev.index > log->base.index)
        reply->conflict = (struct entry_id){log_term_at(log, prev.index),
                                            log_first_index_of_term_at(log, prev.index)};
    return false;
}

/* How the request shows that its leader lacks a committed entry (lost_commit.h), or NULL. */
static const char *find_lost_commit(const struct raft *raft, const struct message *request)
{
    const struct append_request *append = &request->as.append_request;
    if (lost_commit_is_confirmed(raft, append) || lost_commit_contradicts(raft, append->prev))
        return "the leader's log contradicts a committed entry";
    struct record_walk walk = {.message = request};
    struct entry entry;
    struct span record;
    while (next_record(&walk, &entry, &record) && entry.id.index <= raft->commit_index) {
        if (lost_commit_contradicts(raft, entry.id))
            return "an entry contradicts a committed one";
    }
    return NULL;
}

/* The last entry is new, to everybody: its leader has just made it. */
static void note_clock(struct raft *raft, u64 now_ns)
{
    struct entry_id last = log_last(&raft->log);
    if (last.term == raft->current_term)
        clock_rate_note(&raft->clock_rate, last.term, log_time_at(&raft->log, last.index), now_ns);
}

/* What every reply reports about this server, whatever the request. */
static void describe_self(const struct raft *raft, u64 now_ns, struct append_reply *answer)
{
    answer->allows_upgrade =
        !raft->holds_feature_level && raft->configuration.feature < raft->trust.own.feature;
    answer->capacity = raft->capacity;
    answer->version = raft->version;
    answer->priority = priority_report(raft);
    answer->date_ms = raft->date_ms;
    answer->follows_commits = raft->follows_commits;
    answer->sync_ns = slow_disk_report(raft, now_ns);
    answer->unapplied_ns = backlog_report(raft);
    answer->non_voter = raft->trust.own.non_voter;
    answer->readmitted = raft->trust.own.readmitted;
}

static void attach_hits(struct raft *raft, struct message *reply)
{
    if (raft->hits.size > 0)
        reply->spans[reply->span_count++] = raft->hits;
    raft->hits = (struct span){};
}

bool append_entries(struct raft *raft, const struct message *request, u64 room_bytes, u64 now_ns,
                    struct message *reply, const char **why)
{
    const struct append_request *append = &request->as.append_request;
    ASSERT(request->term == raft->current_term); /* [AppendEntries 1, §5.1] was check_term's */
    if (request->from == raft->self ||
        (raft->leader != SERVER_NONE && raft->leader != request->from)) {
        *why = "a second leader of the same term";
        return false;
    }
    raft_hear_leader(raft, request->from, now_ns);
    raft->heard_commit_index = u64_max(raft->heard_commit_index, append->leader_commit);
    raft->clock_offset = append->offset;
    raft->leader_lacks_space = append->lacks_space;
    raft->leader_hold = append->hold;
    priority_follow(raft, request, now_ns);

    raft_message(raft, MESSAGE_APPEND_ENTRIES_REPLY, request->from, request, reply);
    struct append_reply *answer = &reply->as.append_reply;
    answer->round = append->round;
    read_lease_promise(raft, append, now_ns, answer);
    answer->full = raft_is_full(raft);
    answer->shortage = raft->shortage;
    if (raft->shortage != SHORTAGE_NONE)
        answer->room_bytes =
            reserve_room(raft, room_bytes - u64_min(room_bytes, message_payload_size(request)));
    answer->repairing = raft->acked_through.index != 0;
    answer->last_acked = answer->repairing ? raft_last_acked(raft) : (struct entry_id){0, 0};
    describe_self(raft, now_ns, answer);
    answer->reached = reach_follow(raft, request, now_ns);
    divergence_answer(raft, request, &answer->digest);
    answer->committed = lost_commit_last(raft);
    const char *lost = find_lost_commit(raft, request);
    if (lost != NULL) {
        answer->result = APPEND_REFUSED_CONFLICT;
        answer->conflict = (struct entry_id){0, raft->commit_index + 1};
        /* The leader gets this reply first, so that it can raise the alarm too. */
        raft->ahead_of_leader =
            trust_is_intact(raft, request->from) && lost_commit_is_confirmed(raft, append);
        *why = lost;
        return !raft->ahead_of_leader;
    }
    if (!prev_matches(raft, append->prev, answer))
        return true;
    struct append_plan plan;
    if (!plan_append(raft, request, &plan, why))
        return false;
    raft->incoming.superseded |= append->busy_ns == 0; /* keep-alives also come between chunks */
    if (plan.new_bytes > room_bytes) {
        /* Only applied entries can be compacted, so the matching prefix commits anyway. */
        raft->commit_index =
            u64_max(raft->commit_index, u64_min(append->leader_commit, append->prev.index));
        /* No log conflict: the leader must not search backwards because of it. */
        answer->result = APPEND_REFUSED_SPACE;
        raft->refused_bytes = plan.first_new_bytes;
        answer->full = raft_is_full(raft);
        return true;
    }
    carry_out(raft, request, &plan);

    /* What this message covered, and no more: entries behind it may be a former leader's. */
    answer->result = APPEND_ACCEPTED;
    answer->match_index = append->prev.index + append->count;
    if (plan.new_bytes > 0 && answer->match_index >= append->leader_commit)
        note_clock(raft, now_ns);
    attach_hits(raft, reply);
    /* "Index of last new entry" is the end of the verified prefix. */
    u64 committed = u64_min(append->leader_commit, answer->match_index);
    if (committed > raft->commit_index) {
        RULE("[AppendEntries 5, §5.3]");
        raft->commit_index = committed;
    }
    return true;
}
