/* replication.c - the leader's end of AppendEntries: see replication.h. */
#include "server/rules/replication.h"

#include "server/rules/identity/trust.h"
#include "server/rules/install.h"
#include "server/rules/placement/priority.h"
#include "server/rules/requests/read_lease.h"
#include "server/rules/safeguards/lost_commit.h"

enum {
    /* A probe may be refused, and then its entries were sent for nothing: keep them few. */
    PROBE_BYTES_MAX = 64 * 1024,
    FIRST_RETRY_DIVISOR = 16,
    SNAPSHOT_SAVING_MIN = 64 * 1024 /* covers the error in the estimate of a small snapshot */
};

static void enter_probe(struct raft *raft, struct progress *progress, u64 next_index)
{
    progress->mode = PROGRESS_PROBE;
    progress->repair_index = 0;
    progress->next_index = next_index;
    progress->probe_sent = false;
    progress->first_call = raft->next_call;
    progress->flight_first = 0;
    progress->flight_count = 0;
    progress->flight_bytes = 0;
}

u64 leadership_time_ns(const struct leadership *leadership)
{
    u64 led_ns = leadership->awake_ns - leadership->began_ns;
    return leadership->base_time_ns + (led_ns - leadership->held_ns);
}

/* An entry of the leader's, but for its payload of this size. */
static struct entry begin_entry(const struct raft *raft, struct leadership *leadership,
                                enum entry_type type, u32 size)
{
    leadership->uncommitted_bytes += RECORD_HEADER_SIZE + size;
    return (struct entry){.id.term = raft->current_term,
                          .type = type,
                          .version = ENTRY_VERSION,
                          .time_ns = leadership_time_ns(leadership)};
}

u64 leadership_append_own(struct raft *raft, struct leadership *leadership, enum entry_type type,
                          const u8 *payload, u32 size)
{
    struct entry entry = begin_entry(raft, leadership, type, size);
    if (type == ENTRY_NOOP && raft->configuration.feature >= FEATURE_REFUSALS) {
        entry.serial = leadership->next_mark_ms;
        leadership->date_mark =
            (struct date_mark){.time_ns = entry.time_ns, .date_ms = entry.serial};
    }
    return log_append(&raft->log, &entry, payload, size);
}

void leadership_begin(struct raft *raft, struct leadership *leadership, u64 now_ns)
{
    raft->leader = raft->self;
    raft->leader_heard_ns = now_ns;
    raft->campaigns = 0;
    raft->timeouts_skipped = 0;
    leadership->began_ns = now_ns;
    leadership->base_time_ns = log_time_at(&raft->log, raft->log.last_index);
    leadership->held_ns = 0;
    leadership->tick_index = 0;
    leadership->lacks_space = false;
    leadership->tick_date_ms = 0;
    leadership->stamp_us = 0;
    leadership->date_mark = (struct date_mark){0};
    leadership->outage = (struct outage){.may_skip = true};
    bool inherits = raft->transfer_term + 1 == raft->current_term && raft->transfer_date_ms != 0 &&
                    raft->date_ms < raft->transfer_date_ms + OUTAGE_MS_MIN;
    leadership->overdue = (struct overdue){
        .is_expired = inherits, .is_inherited = inherits, .polled_ms = raft->date_ms};
    leadership->hold = HOLD_NONE;
    leadership->next_mark_ms = raft_date_ms(raft, now_ns); /* no peer has reported yet */
    leadership->quota_index = 0;
    leadership->version_index = 0;
    leadership->round = 0;
    leadership->lease_renewed_ns = now_ns;
    leadership->round_due = false;
    leadership->hands_over = false;
    leadership->measures_syncs = false;
    leadership->awake_ns = now_ns;
    leadership->slept_ns = 0;
    leadership->woke_ns = 0;
    leadership->woke_call = 0;
    leadership->keep_alives = 0;
    leadership->checkpoints = (struct checkpoints){0};
    leadership->uncommitted_bytes =
        log_bytes(&raft->log, raft->commit_index + 1, raft->log.last_index);
    leadership_begin_peers(raft, leadership);
    leadership->first_index = raft->log.last_index + 1;
    leadership->registered_index = 0;
    if (!raft->no_op_at_start)
        return;
    /* [Leaders 1, §8] Only an entry of its own term tells a leader, by its commit, which of the
     * entries before it are committed; so it begins with an empty one. */
    RULE("[Leaders 1, §8]");
    (void)leadership_append_own(raft, leadership, ENTRY_NOOP, NULL, 0);
}

/* [Leaders 2, §5.3] Its answer waits until the entry is applied. */
static struct entry begin_command(const struct raft *raft, struct leadership *leadership,
                                  struct command_id id, u32 size)
{
    RULE("[Leaders 2, §5.3]");
    struct entry entry = begin_entry(raft, leadership, ENTRY_COMMAND, size);
    entry.session = id.session;
    entry.serial = id.serial;
    leadership->outage.may_skip = false;
    leadership->date_mark.entries_since++;
    leadership->date_mark.bytes_since += size;
    return entry;
}

u64 leadership_append(struct raft *raft, struct leadership *leadership, struct command_id id,
                      const u8 *command, u32 size)
{
    struct entry entry = begin_command(raft, leadership, id, size);
    return log_append(&raft->log, &entry, command, size);
}

u64 leadership_append_in_place(struct raft *raft, struct leadership *leadership,
                               struct command_id id, struct span *command)
{
    struct entry entry = begin_command(raft, leadership, id, command->size);
    return log_append_in_place(&raft->log, &entry, command);
}

struct progress *leadership_peer(struct leadership *leadership, server_id id)
{
    const struct progress *progress = leadership_find_peer(leadership, id);
    return progress != NULL ? &leadership->peers[progress - leadership->peers] : NULL;
}

const struct progress *leadership_find_peer(const struct leadership *leadership, server_id id)
{
    for (u32 position = 0; position < leadership->count; position++) {
        if (leadership->peers[position].id == id)
            return &leadership->peers[position];
    }
    return NULL;
}

bool progress_has_replied(const struct leadership *leadership, const struct progress *progress)
{
    return progress->match_index != 0 || progress->contact_ns > leadership->began_ns;
}

void progress_begin_wait(struct progress *progress, u64 now_ns)
{
    if (progress->waits_ns == 0)
        progress->waits_ns = now_ns;
}

bool progress_is_silent(const struct raft *raft, const struct progress *progress, u64 now_ns)
{
    return now_ns >= progress->contact_ns + raft->election_timeout_ns_min;
}

bool progress_awaits_round(const struct raft *raft, const struct leadership *leadership,
                           const struct progress *progress)
{
    return progress->round_sent < leadership->round &&
           configuration_is_voter(&raft->configuration, progress->id);
}

bool progress_is_absent(const struct raft *raft, const struct progress *progress, u64 now_ns)
{
    return progress->gone || progress_is_silent(raft, progress, now_ns);
}

bool leadership_has_room(const struct raft *raft, const struct leadership *leadership, u64 bytes)
{
    return leadership->uncommitted_bytes == 0 ||
           leadership->uncommitted_bytes + bytes <= raft->uncommitted_bytes_max;
}

bool leadership_depends_on(const struct raft *raft, const struct leadership *leadership,
                           member_set set)
{
    member_set in_contact = 0;
    for (u32 position = 0; position < raft->configuration.count; position++) {
        const struct progress *progress = &leadership->peers[position];
        if (progress->id == raft->self || !progress_is_absent(raft, progress, leadership->awake_ns))
            in_contact |= (member_set)1 << position;
    }
    return trust_quorum(raft, in_contact) && !trust_quorum(raft, in_contact & ~set);
}

bool leadership_lacks_disks(const struct raft *raft, const struct leadership *leadership)
{
    member_set full = 0;
    for (u32 position = 0; position < raft->configuration.count; position++) {
        const struct progress *progress = &leadership->peers[position];
        if (progress->no_space && progress->full) /* otherwise its next segment may be coming */
            full |= (member_set)1 << position;
    }
    return full != 0 && leadership_depends_on(raft, leadership, full);
}

/* ---- sending ---- */

void leadership_begin_round(struct raft *raft, struct leadership *leadership)
{
    leadership_forget_parted(raft, leadership);
    if (!leadership->round_due || reads_confirmed_round(raft, leadership) < leadership->round)
        return;
    leadership->round++;
    leadership->round_due = false;
}

/* The last entry that may be sent to the peer now. A server that cannot campaign must not get a
 * log that is more up to date than every voter's, or it would refuse candidates that need its vote.
 * So a removed server gets its removal only after the commit. And a learner, which a deposed
 * leader's configuration may list as a voter, gets uncommitted entries only once a quorum has an
 * entry of this term. */
static u64 last_index_for(const struct raft *raft, const struct leadership *leadership,
                          const struct progress *progress)
{
    if (progress->leaves_at != 0)
        return progress->leaves_at <= raft->commit_index ? progress->leaves_at
                                                         : progress->leaves_at - 1;
    if (raft->commit_index < leadership->first_index &&
        !configuration_is_voter(&raft->configuration, progress->id))
        return raft->commit_index;
    return raft->log.last_index;
}

/* An AppendEntries that stands on the entry before `first`, as yet without records. */
static void begin_append(struct raft *raft, struct leadership *leadership,
                         struct progress *progress, u64 first, u64 now_ns, struct message *message)
{
    raft_message(raft, MESSAGE_APPEND_ENTRIES, progress->id, NULL, message);
    struct append_request *append = &message->as.append_request;
    append->prev = (struct entry_id){log_term_at(&raft->log, first - 1), first - 1};
    append->leader_commit = raft->commit_index;
    append->round = leadership->round;
    append->lacks_space = leadership->lacks_space;
    append->hold = leadership->hold;
    append->priority = priority_report(raft);
    append->lacking = progress->ahead;
    append->offset = progress->clock.offset;
    append->busy_ns = progress->relay_ns;
    progress->relay_ns = 0;
    append->checkpoint = raft->divergence.checkpoint;
    if (progress->digests.verdict_index != 0)
        append->verdict = progress->digests.verdict;
    read_lease_ask(raft, leadership, progress, now_ns, append);
    progress->round_sent = leadership->round;
    progress->commit_sent = raft->commit_index;
    if (progress->leaves_at != 0 && progress->leaves_at <= raft->commit_index &&
        progress->parting_call == 0)
        progress->parting_call = message->call;
    progress_sent(progress, message, now_ns);
}

void replicate_heartbeat(struct raft *raft, struct leadership *leadership,
                         const struct progress *progress, struct message *message)
{
    struct progress scratch = *progress;
    u64 first = u64_max(progress->next_index, raft->log.base.index + 1);
    begin_append(raft, leadership, &scratch, first, leadership->awake_ns, message);
}

static void note_flight(struct progress *progress, u64 last_index, u64 bytes)
{
    ASSERT(progress->flight_count < IN_FLIGHT_MAX);
    u32 place = (progress->flight_first + progress->flight_count) % IN_FLIGHT_MAX;
    progress->flights[place] = (struct in_flight){last_index, bytes};
    progress->flight_count++;
    progress->flight_bytes += bytes;
    progress->next_index = last_index + 1;
}

static bool window_is_open(const struct raft *raft, const struct progress *progress)
{
    return progress->flight_count < IN_FLIGHT_MAX &&
           progress->flight_bytes < raft->window_bytes_max;
}

/* Puts the records from next_index on into the message, as many as are in memory and wanted. */
static void add_entries(struct raft *raft, const struct leadership *leadership,
                        struct progress *progress, u64 bytes_max, struct message *message)
{
    const struct log *log = &raft->log;
    u64 last = last_index_for(raft, leadership, progress);
    if (progress->next_index > last)
        return;
    if (raft->message_entries_max != 0)
        last = u64_min(last, progress->next_index + raft->message_entries_max - 1);
    if (last < log->last_index && log_in_memory(log, progress->next_index))
        bytes_max = u64_min(bytes_max, log_bytes(log, progress->next_index, last));
    message->as.append_request.count =
        log_slice(log, progress->next_index, bytes_max, message->spans, MESSAGE_SPANS_MAX,
                  &message->span_count);
}

/* A snapshot would replace the committed entries that only this peer has (lost_commit.h). */
static void avoid_snapshot(struct raft *raft, struct progress *progress)
{
    if (progress->mode != PROGRESS_SNAPSHOT && progress->next_index > raft->log.base.index)
        return;
    progress->reading = 0;
    enter_probe(raft, progress, u64_max(progress->match_index, raft->log.base.index) + 1);
    progress->probe_sent = true;
}

/* Whether a snapshot may replace entries that the log still has. */
static bool may_skip_entries(const struct raft *raft, const struct progress *progress)
{
    return progress->mode == PROGRESS_PROBE && progress->ahead.index == 0 &&
           !install_is_blocked(raft, progress);
}

/* A peer that has just installed a snapshot continues with the log, or it might never catch up. In
 * a dispute, one that replays the entries remains a witness (divergence.h). */
static bool is_replay_slow(const struct raft *raft, const struct progress *progress)
{
    return progress->next_index <= raft->slow_replay_index &&
           progress->next_index != progress->after_install &&
           !divergence_is_suspect(&raft->divergence);
}

/* Whether the peer has no disk space for entries, but enough for a snapshot that covers them. It
 * cannot free its log by itself if the deletes that shrink the state are among those entries. */
static bool fits_only_snapshot(const struct progress *progress, u64 last_index, u64 size)
{
    return progress->no_space && progress->shortage == SHORTAGE_SPACE &&
           progress->next_index <= last_index && size <= progress->capacity.disk_bytes;
}

static bool fits_only_newest_snapshot(const struct raft *raft, const struct progress *progress)
{
    return fits_only_snapshot(progress, raft->snapshot.last.index, raft->snapshot.size);
}

static bool prefers_snapshot(const struct raft *raft, const struct progress *progress)
{
    return may_skip_entries(raft, progress) &&
           (is_replay_slow(raft, progress) || fits_only_newest_snapshot(raft, progress));
}

bool leadership_wants_snapshot(const struct raft *raft, const struct leadership *leadership,
                               u64 size)
{
    for (u32 position = 0; position < leadership->count; position++) {
        const struct progress *progress = &leadership->peers[position];
        /* A peer does not report its free space during a transfer. */
        bool helps = progress->mode == PROGRESS_SNAPSHOT
                         ? 2 * size + SNAPSHOT_SAVING_MIN < raft->snapshot.size
                         : fits_only_snapshot(progress, raft->last_applied, size) &&
                               !fits_only_newest_snapshot(raft, progress);
        if (helps && !progress_is_absent(raft, progress, leadership->awake_ns))
            return true;
    }
    return false;
}

static enum replicate_verdict send_probe(struct raft *raft, struct leadership *leadership,
                                         struct progress *progress, u64 now_ns,
                                         struct message *message)
{
    begin_append(raft, leadership, progress, progress->next_index, now_ns, message);
    /* The first one brings entries along, so that a peer that agrees needs no second message; one
     * that goes out again only because time has passed does not. */
    if (!progress->probe_sent && !progress->no_space && !progress->lost_acked &&
        !prefers_snapshot(raft, progress))
        add_entries(raft, leadership, progress, PROBE_BYTES_MAX, message);
    progress->probe_sent = true;
    return REPLICATE_SEND;
}

/* When the peer is sent a message even without news. One that has no space may only be creating its
 * next segment, so it is asked again early, at intervals that double up to a heartbeat. */
static u64 next_message_ns(const struct raft *raft, const struct progress *progress)
{
    u64 interval_ns = raft->heartbeat_ns;
    if (progress->refused_ns != 0 && progress->mode != PROGRESS_SNAPSHOT) {
        u64 waited_ns = progress->sent_ns - u64_min(progress->sent_ns, progress->refused_ns);
        interval_ns = u64_min(interval_ns, waited_ns + interval_ns / FIRST_RETRY_DIVISOR);
    }
    return progress->sent_ns + interval_ns;
}

/* [Leaders 1, §5.2] "Repeat during idle periods to prevent election timeouts": `due` is that
 * repetition, and the very first message. */
enum replicate_verdict replicate(struct raft *raft, struct leadership *leadership,
                                 struct progress *progress, u64 now_ns, struct message *message)
{
    bool due = progress->sent_ns == 0 || now_ns >= next_message_ns(raft, progress) ||
               progress_awaits_round(raft, leadership, progress);
    if (progress->repair_index != 0)
        install_continue_repair(raft, progress);
    if (progress->ahead.index != 0)
        avoid_snapshot(raft, progress);
    if (prefers_snapshot(raft, progress) && !progress->unprobed)
        install_begin(raft, progress);
    if (progress->mode != PROGRESS_SNAPSHOT && progress->next_index <= raft->log.base.index)
        install_begin(raft, progress);
    if (progress->mode == PROGRESS_SNAPSHOT)
        return install_replicate(raft, leadership, progress, now_ns, message);
    if (progress->mode == PROGRESS_PROBE) {
        if (progress->probe_sent && !due)
            return REPLICATE_NOTHING;
        RULE("[Leaders 1, §5.2]");
        return send_probe(raft, leadership, progress, now_ns, message);
    }
    u64 awaited = progress->follows_commits ? UINT64_MAX : progress->commit_awaited;
    bool wants_commit = progress->commit_sent < u64_min(awaited, raft->commit_index);
    /* A peer without space gets entries only in messages that are sent anyway. */
    bool wants_entries = progress->next_index <= last_index_for(raft, leadership, progress) &&
                         progress->reading == 0 && !progress->lost_acked &&
                         (!progress->no_space || due || wants_commit) &&
                         window_is_open(raft, progress);
    if (wants_entries && !log_in_memory(&raft->log, progress->next_index)) {
        progress->reading = raft_order(raft);
        progress_begin_wait(progress, now_ns);
        return REPLICATE_READ;
    }
    if (!wants_entries && !wants_commit && !due)
        return REPLICATE_NOTHING;
    begin_append(raft, leadership, progress, progress->next_index, now_ns, message);
    if (due)
        RULE("[Leaders 1, §5.2]");
    if (wants_entries) {
        RULE("[Leaders 3, §5.3]");
        add_entries(raft, leadership, progress, raft->message_bytes_max, message);
        note_flight(progress, progress->next_index + message->as.append_request.count - 1,
                    message_payload_size(message));
    }
    return REPLICATE_SEND;
}

static void wait_for_heartbeat(struct raft *raft, struct progress *progress)
{
    enter_probe(raft, progress, progress->next_index);
    progress->probe_sent = true;
}

bool replicate_awaits(const struct progress *progress, u64 order)
{
    return order != 0 && progress->reading == order;
}

/* Lowers `*count` to `count_max` and to what one message may hold, and returns the size of that
 * many records. */
static u32 limit_records(const struct raft *raft, const struct span *records, u64 count_max,
                         u32 *count)
{
    if (raft->message_entries_max != 0)
        count_max = u64_min(count_max, raft->message_entries_max);
    if (*count <= count_max)
        return records->size;
    *count = (u32)count_max;
    struct entry entry;
    u32 size = 0;
    for (u32 i = 0; i < *count; i++)
        size += record_peek(records->data + size, &entry);
    return size;
}

bool replicate_read_done(struct raft *raft, struct leadership *leadership,
                         struct progress *progress, u64 order, u64 first, u32 count,
                         const struct span *records, u64 now_ns, struct message *message)
{
    if (!replicate_awaits(progress, order))
        return false;
    progress->reading = 0;
    if (count == 0 && progress->mode == PROGRESS_PIPELINE && progress->next_index == first) {
        /* They cannot be read: a snapshot holds what they did, if it reaches so far. */
        if (raft->snapshot.last.index >= first)
            install_begin(raft, progress);
        else
            wait_for_heartbeat(raft, progress);
        return false;
    }
    if (count == 0 || progress->mode != PROGRESS_PIPELINE || progress->next_index != first ||
        first <= raft->log.base.index || !window_is_open(raft, progress))
        return false;
    u64 last = last_index_for(raft, leadership, progress);
    if (first > last)
        return false;
    u32 size = limit_records(raft, records, last - first + 1, &count);
    begin_append(raft, leadership, progress, first, now_ns, message);
    message->as.append_request.count = count;
    message->spans[message->span_count++] = span_of(records->block, records->data, size);
    note_flight(progress, first + count - 1, size);
    progress->waits_ns = 0;
    return true;
}

void replicate_read_put_off(struct raft *raft, struct progress *progress, u64 order)
{
    if (!replicate_awaits(progress, order))
        return;
    progress->reading = 0;
    if (progress->mode == PROGRESS_PIPELINE)
        wait_for_heartbeat(raft, progress);
    else if (progress->mode == PROGRESS_SNAPSHOT)
        install_wait_for_heartbeat(raft, progress);
}

/* ---- replies ---- */

/* [Leaders 3, §5.3] "If successful: update nextIndex and matchIndex". */
static void accepted(struct progress *progress, u64 match_index, u64 call)
{
    /* A heartbeat needs no room: only entries that found a place show that there is some again. */
    if (match_index > progress->match_index) {
        progress->no_space = false;
        progress->refused_ns = 0;
    }
    progress->match_index = u64_max(progress->match_index, match_index);
    if (progress->mode == PROGRESS_SNAPSHOT)
        return;
    progress->next_index = u64_max(progress->next_index, progress->match_index + 1);
    if (progress->mode == PROGRESS_PROBE) {
        /* Otherwise each reply to a message from before the probe would resend the whole window. */
        if (call < progress->first_call && progress->match_index + 1 < progress->next_index)
            return;
        progress->mode = PROGRESS_PIPELINE;
        progress->next_index = progress->match_index + 1;
    }
    while (progress->flight_count > 0) {
        const struct in_flight *oldest = &progress->flights[progress->flight_first];
        if (oldest->last_index > progress->match_index)
            break;
        progress->flight_bytes -= oldest->bytes;
        progress->flight_first = (progress->flight_first + 1) % IN_FLIGHT_MAX;
        progress->flight_count--;
    }
}

/* Whether the peer knows that it has lost entries, and still votes as if it had all of them. A
 * corrupt log that was also rolled back understates its loss. */
static bool knows_its_loss(const struct log *log, const struct progress *progress,
                           const struct append_reply *answer)
{
    u64 match = progress->match_index;
    if (!answer->repairing || answer->last_acked.index == 0 || match < log->base.index)
        return answer->repairing;
    return entry_id_is_up_to_date(answer->last_acked,
                                  (struct entry_id){log_term_at(log, match), match});
}

/* [Leaders 3, §5.3] "If AppendEntries fails because of log inconsistency: decrement nextIndex and
 * retry", a whole term at a time (§5.3, last paragraphs). What the peer holds in the conflicting
 * term can only match our entries of that term; if we have none, nothing from its first one on. */
static void conflicted(struct raft *raft, struct progress *progress,
                       const struct append_reply *answer)
{
    const struct log *log = &raft->log;
    struct entry_id conflict = answer->conflict;
    u64 next = conflict.index;
    if (conflict.term != 0) {
        u64 index = log_last_index_of_term_at_most(log, conflict.term);
        bool have_term = index > log->base.index && log_term_at(log, index) == conflict.term;
        next = have_term ? index + 1 : u64_min(conflict.index, index + 1);
    }
    /* A probe that stands on match_index was sent after the peer had acknowledged that entry:
     * refused, it means that the peer lost it. Other refusals may be older than the acknowledgement
     * that they seem to contradict, since messages may overtake one another. A peer that knows what
     * its disk has lost says so: it no longer counts as holding that, and gets it again. */
    if (knows_its_loss(log, progress, answer))
        progress->match_index = u64_min(progress->match_index, conflict.index - 1);
    else if (progress->mode == PROGRESS_PROBE &&
             progress->next_index == progress->match_index + 1 &&
             answer->committed.index < progress->match_index) /* else it refused a later entry */
        progress->lost_acked = true;
    next = u64_min(next, progress->next_index - 1);
    enter_probe(raft, progress, u64_max(next, progress->match_index + 1));
    /* It will refuse whatever it is sent: ask again only with the heartbeats. */
    progress->probe_sent = progress->lost_acked;
}

void replicate_reply(struct raft *raft, struct progress *progress, const struct message *reply,
                     u64 now_ns)
{
    RULE("[Leaders 3, §5.3]");
    const struct append_reply *answer = &reply->as.append_reply;
    /* The reply carries the peer's term, but the request came from an earlier leadership. */
    if (answer->result == APPEND_REFUSED_TERM)
        return;
    if (lost_commit_log_lacks(&raft->log, answer->committed))
        progress->ahead = answer->committed;
    if (progress->ahead.index != 0)
        return;
    progress_answered(progress, reply, now_ns);
    progress->round_acked = u64_max(progress->round_acked, answer->round);
    read_lease_answered(progress, answer);
    progress->full = answer->full;
    progress->shortage = answer->shortage;
    progress->room_bytes = answer->room_bytes;
    progress->repairing = answer->repairing;
    progress->allows_upgrade = answer->allows_upgrade;
    progress->capacity = answer->capacity;
    progress->capacity_known = true;
    progress->version = answer->version;
    progress->reports_suspect = answer->digest.verdict >= DIGEST_DISPUTED;
    progress->sync_ns = answer->sync_ns;
    progress->priority = answer->priority;
    progress->reached = answer->reached;
    priority_take_report(raft, progress->id, answer->priority);
    if (progress->unprobed && reply->call >= progress->first_call &&
        answer->result != APPEND_REFUSED_CONFLICT)
        progress->unprobed = false;
    /* Several probes can be in flight, and none of their replies may start sending the entries. */
    if (answer->result == APPEND_ACCEPTED && answer->match_index < progress->next_index &&
        prefers_snapshot(raft, progress))
        return;
    switch (answer->result) {
    case APPEND_ACCEPTED:
        /* Never more than we sent: whatever the peer says, it can hold no entry we do not. */
        if (answer->match_index <= raft->log.last_index)
            accepted(progress, answer->match_index, reply->call);
        progress->parted = progress->parting_call != 0 && reply->call >= progress->parting_call &&
                           answer->match_index >= progress->leaves_at;
        return;
    case APPEND_REFUSED_CONFLICT:
        if (progress->mode != PROGRESS_SNAPSHOT && reply->call >= progress->first_call)
            conflicted(raft, progress, answer);
        return;
    case APPEND_REFUSED_SPACE:
        if (progress->mode != PROGRESS_SNAPSHOT && reply->call >= progress->first_call) {
            replicate_restart(raft, progress);
            progress->probe_sent = true;
            progress->no_space = true;
            progress->snapshot_no_space = false;
            if (progress->refused_ns == 0)
                progress->refused_ns = now_ns;
        }
        return;
    case APPEND_REFUSED_TERM:
        return;
    }
}

void replicate_restart(struct raft *raft, struct progress *progress)
{
    bool is_known = progress->match_index > 0 || progress->mode == PROGRESS_PIPELINE;
    enter_probe(raft, progress, is_known ? progress->match_index + 1 : progress->next_index);
}

void replicate_return_to_log(struct raft *raft, struct progress *progress)
{
    progress->reading = 0;
    wait_for_heartbeat(raft, progress);
}

void replicate_disconnected(struct progress *progress)
{
    progress->gone = true;
    progress->unprobed = progress->match_index > 0;
}

void replicate_connected(struct raft *raft, struct progress *progress)
{
    progress->timed_call = 0;
    if (progress->mode == PROGRESS_SNAPSHOT) {
        install_ask_again(raft, progress);
        progress->sent_ns = 0;
        return;
    }
    bool known = progress->match_index > 0;
    enter_probe(raft, progress, known ? progress->match_index + 1 : progress->next_index);
    progress->sent_ns = 0;
    progress->lost_acked = false;
    progress->unprobed = known;
}

void replicate_anew(struct raft *raft, struct progress *progress)
{
    progress->catch_up = (struct catch_up){0};
    progress->match_index = 0;
    progress->after_install = 0;
    progress->ahead = (struct entry_id){0, 0};
    progress->round_acked = 0;
    progress->leased_until_ns = 0;
    progress->lost_acked = false;
    progress->no_space = false;
    progress->reading = 0;
    enter_probe(raft, progress, raft->log.last_index + 1);
    progress->sent_ns = 0;
}

/* ---- time ---- */

u64 leadership_next_heartbeat_ns(const struct raft *raft, const struct leadership *leadership)
{
    u64 next_ns = read_lease_renewal_ns(raft, leadership);
    for (u32 position = 0; position < leadership->count; position++) {
        const struct progress *progress = &leadership->peers[position];
        if (progress->id != raft->self)
            next_ns = u64_min(next_ns, next_message_ns(raft, progress));
    }
    return next_ns;
}

void progress_sent(struct progress *progress, const struct message *message, u64 now_ns)
{
    progress->sent_ns = now_ns;
    if (progress->timed_call != 0)
        return;
    progress->timed_call = message->call;
    progress->timed_ns = now_ns;
}

void progress_answered(struct progress *progress, const struct message *reply, u64 now_ns)
{
    progress->contact_ns = u64_max(progress->contact_ns, now_ns);
    progress->gone = false;
    if (progress->timed_call == 0 || reply->call < progress->timed_call)
        return;
    /* An answer to a later call: the one that was timed is lost, or came to nothing. */
    u64 trip_ns = now_ns > progress->timed_ns ? now_ns - progress->timed_ns : 0;
    u64 before_ns = progress->trip_ns - progress->trip_ns / 8;
    u64 limit_ns = progress->trip_min_ns + progress->trip_min_ns / 8 + NS_PER_US;
    if (reply->call == progress->timed_call) {
        progress->trip_ns = u64_max(u64_max(trip_ns, before_ns), 1);
        progress->trip_min_ns =
            u64_max(progress->trip_min_ns != 0 ? u64_min(trip_ns, limit_ns) : trip_ns, 1);
    }
    progress->timed_call = 0;
}

u64 leadership_trip_ns(const struct raft *raft, const struct leadership *leadership)
{
    u64 longest_ns = 2 * raft->election_timeout_ns_max;
    u64 left_ns[SERVERS_MAX]; /* of the longest: the more, the faster */
    for (u32 position = 0; position < leadership->count; position++) {
        const struct progress *progress = &leadership->peers[position];
        u64 trip_ns = progress->trip_ns != 0 ? u64_min(progress->trip_ns, longest_ns) : longest_ns;
        left_ns[position] = progress->id == raft->self ? longest_ns : longest_ns - trip_ns;
    }
    return longest_ns - u64_min(trust_quorum_value(raft, left_ns), longest_ns);
}

u64 leadership_heard_ns(const struct leadership *leadership, const struct message *reply,
                        u64 now_ns)
{
    return reply->call < leadership->woke_call ? leadership->slept_ns : now_ns;
}

/* When the last answers of a quorum are an election timeout old. */
static u64 quorum_ends_ns(const struct raft *raft, const struct leadership *leadership)
{
    u64 contact_ns[SERVERS_MAX];
    for (u32 position = 0; position < leadership->count; position++) {
        const struct progress *progress = &leadership->peers[position];
        contact_ns[position] = progress->id == raft->self ? UINT64_MAX : progress->contact_ns;
    }
    u64 quorum_ns = trust_quorum_value(raft, contact_ns);
    return quorum_ns == UINT64_MAX ? UINT64_MAX : quorum_ns + raft->election_timeout_ns_min;
}

u64 leadership_quorum_until_ns(const struct raft *raft, const struct leadership *leadership)
{
    u64 ends_ns = quorum_ends_ns(raft, leadership);
    if (ends_ns == UINT64_MAX || raft->paper_strict)
        return UINT64_MAX;
    bool first = ends_ns == leadership->began_ns + raft->election_timeout_ns_min;
    if (!first && leadership->woke_ns == 0)
        return ends_ns;
    u64 trip_ns = leadership_trip_ns(raft, leadership);
    u64 asked_ns =
        leadership->woke_ns != 0 ? leadership->woke_ns + raft->heartbeat_ns + trip_ns : 0;
    return u64_max(u64_max(ends_ns, asked_ns), first ? leadership->began_ns + trip_ns : 0);
}

bool leadership_has_quorum(const struct raft *raft, const struct leadership *leadership, u64 now_ns)
{
    return now_ns < quorum_ends_ns(raft, leadership);
}
