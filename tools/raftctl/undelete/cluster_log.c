/* cluster_log.c - see cluster_log.h. */
#include "tools/raftctl/undelete/cluster_log.h"

#include <inttypes.h>
#include <poll.h>

#include "common/clock.h"
#include "tools/lib/explain/judge.h"

constexpr int SYNC_POLL_MS = 5;
constexpr u64 SYNC_WAIT_NS = NS_PER_S;

static enum error_code refresh(const struct cluster_log *log, struct archive_feed *feed,
                               struct error *error)
{
    return archive_feed_refresh(feed, log->incarnation, &(struct archive_end){}, error);
}

/* Afterwards every acknowledged write is among the leader's final entries. */
static enum error_code reach_present(struct cluster_log *log, struct raftctl *raftctl,
                                     struct error *error)
{
    static const char *const barrier[] = {"RAFT.BARRIER"};
    struct archive_feed *feed = &log->leader;
    if (feed->connection == nullptr) {
        ask_members(raftctl);
        const struct target *leader = ask_for_leader(raftctl);
        if (leader == nullptr)
            return no_leader_error(raftctl, error);
        if (archive_feed_open(feed, raftctl, leader, error) != ERROR_NONE)
            return error->code;
    }
    struct answer *reply;
    if (ask_on(feed->connection, &feed->server, 1, barrier, &reply, error) != ERROR_NONE)
        return error->code;
    answer_free(reply);
    if (refresh(log, feed, error) != ERROR_NONE)
        return error->code;
    u64 commit = feed->server.commit;
    u64 deadline_ns = clock_monotonic_ns() + SYNC_WAIT_NS;
    while (server_final_entries(&feed->server).last < commit) {
        if (clock_monotonic_ns() >= deadline_ns)
            return error_set(error, ERROR_UNAVAILABLE, "%s has not stored entry %" PRIu64 " yet",
                             feed->server.address, commit);
        (void)poll(nullptr, 0, SYNC_POLL_MS);
        if (refresh(log, feed, error) != ERROR_NONE)
            return error->code;
    }
    return ERROR_NONE;
}

/* Reads a chunk into log->records. Errors: ERROR_MISMATCH if it cannot follow the last entry. */
static enum error_code read_chunk(struct cluster_log *log, struct archive_feed *feed, u64 first,
                                  const struct later_writes *later, struct error *error)
{
    const struct archive_end end = {.last = later->last, .time_ns = later->last_time_ns};
    return archive_feed_read(feed, first, &end, &log->records, error);
}

static void take_chunk(const struct cluster_log *log, struct later_writes *later)
{
    for (size_t at = 0; at < log->records.size;) {
        struct entry entry;
        u32 size = record_decode(log->records.data + at, log->records.size - at, &entry);
        ASSERT(size != 0); /* the feed has verified it */
        later_writes_take(later, &entry);
        at += size;
    }
}

/* Servers that were rolled back have the cluster's UUID, but another log. */
static enum error_code compare(struct cluster_log *log, const struct later_writes *later,
                               struct error *error)
{
    struct entry entry = {.id = later->last};
    bool is_reached = later->last.index <= server_final_entries(&log->leader.server).last;
    if (is_reached && later->last.index != 0) {
        if (read_chunk(log, &log->leader, later->last.index, later, error) != ERROR_NONE)
            return error->code;
        if (log->records.size > 0)
            (void)record_peek(log->records.data, &entry);
    }
    if (!is_reached || entry.id.term != later->last.term)
        return error_set(error, ERROR_MISMATCH, "the cluster has another log");
    log->is_compared = true;
    return ERROR_NONE;
}

/* The server whose log reaches back furthest, among those that have committed `next`; or NULL. */
static const struct target *find_longest(struct raftctl *raftctl, u64 incarnation, u64 next)
{
    const struct target *longest = nullptr;
    ask_all(raftctl);
    for (u32 i = 0; i < raftctl->target_count; i++) {
        const struct target *target = &raftctl->targets[i];
        if (!target_is_valid(target) || server_incarnation(target) != incarnation)
            continue;
        struct log_range entries = server_final_entries(target);
        if (next <= entries.last &&
            (longest == nullptr || entries.first < server_final_entries(longest).first))
            longest = target;
    }
    return longest;
}

/* Takes what the source has before `next`, and notes a gap for the rest. The term of `next` is 0 if
 * it is unknown. An uncommitted entry is in the cluster's log if its leader also wrote the next. */
static enum error_code skip_to(struct cluster_log *log, struct later_writes *later,
                               struct entry_id next, struct error *error)
{
    u64 first = later->last.index + 1;
    if (next.index == first)
        return ERROR_NONE;
    if (log->source != nullptr) {
        if (later_writes_read_across_gaps(later, log->source, next.index - 1, error) != ERROR_NONE)
            return error->code;
        if (later->last.index > log->source->committed && later->last.term != next.term)
            later_writes_note_gap(later, first);
    }
    if (later->last.index + 1 < next.index)
        later_writes_note_gap(later, later->last.index + 1);
    later->last.index = next.index - 1;
    return ERROR_NONE;
}

/* The leader has compacted the next entry. Takes the earliest chunk that any server has. */
static enum error_code bridge(struct cluster_log *log, struct raftctl *raftctl,
                              struct later_writes *later, struct error *error)
{
    u64 next = later->last.index + 1;
    const struct target *longest =
        find_longest(raftctl, server_incarnation(&log->leader.server), next);
    if (longest == nullptr)
        return error_set(error, ERROR_UNAVAILABLE, "no server has committed entry %" PRIu64, next);
    struct archive_feed feed = {};
    enum error_code code = archive_feed_open(&feed, raftctl, longest, error);
    if (code == ERROR_NONE)
        code = refresh(log, &feed, error);
    struct log_range entries =
        code == ERROR_NONE ? server_final_entries(&feed.server) : (struct log_range){};
    u64 first = u64_max(next, entries.first);
    buffer_clear(&log->records);
    if (code == ERROR_NONE && first <= entries.last)
        code = read_chunk(log, &feed, first, later, error);
    archive_feed_close(&feed);
    if (code != ERROR_NONE)
        return code;
    if (log->records.size == 0 && (first <= entries.last || first == next))
        return error_set(error, ERROR_UNAVAILABLE, "cannot read entry %" PRIu64, first);
    struct entry entry = {.id.index = first};
    if (log->records.size > 0)
        (void)record_peek(log->records.data, &entry);
    if (skip_to(log, later, entry.id, error) != ERROR_NONE)
        return error->code;
    take_chunk(log, later);
    return ERROR_NONE;
}

static enum error_code follow(struct cluster_log *log, struct raftctl *raftctl,
                              struct later_writes *later, struct error *error)
{
    if (reach_present(log, raftctl, error) != ERROR_NONE ||
        (!log->is_compared && compare(log, later, error) != ERROR_NONE))
        return error->code;
    u64 present = server_final_entries(&log->leader.server).last;
    while (later->last.index < present) {
        archive_holds_renew(&log->holds, raftctl, later->last.index + 1);
        if (read_chunk(log, &log->leader, later->last.index + 1, later, error) != ERROR_NONE)
            return error->code;
        if (log->records.size > 0)
            take_chunk(log, later);
        else if (bridge(log, raftctl, later, error) != ERROR_NONE)
            return error->code;
    }
    return ERROR_NONE;
}

enum error_code cluster_log_follow(struct cluster_log *log, struct raftctl *raftctl,
                                   struct later_writes *later, struct error *error)
{
    if (log->refusal != nullptr || follow(log, raftctl, later, error) == ERROR_NONE)
        return ERROR_NONE;
    archive_feed_close(&log->leader);
    if (error->code == ERROR_MISMATCH)
        log->refusal = "this is another cluster, or it was restored or rolled back since";
    else if (strstr(error->text, "NOPERM") != nullptr)
        log->refusal = "this user may not read the cluster's log with RAFT.BACKUP";
    else if (error->code == ERROR_UNAVAILABLE)
        error->code = ERROR_BUSY;
    if (log->refusal == nullptr)
        return error->code;
    error_clear(error);
    if (log->source != nullptr &&
        later_writes_read_across_gaps(later, log->source, UINT64_MAX, error) != ERROR_NONE)
        return error->code;
    later_writes_note_gap(later, later->last.index + 1);
    return ERROR_NONE;
}

void cluster_log_deinit(struct cluster_log *log)
{
    archive_feed_close(&log->leader);
    archive_holds_deinit(&log->holds);
    buffer_deinit(&log->records);
}
