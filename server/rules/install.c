/* install.c - InstallSnapshot, from both ends: see install.h. */
#include "server/rules/install.h"

#include "server/rules/membership/lineage.h"
#include "server/rules/safeguards/disputed_install.h"

/* ---- the follower ---- */

/* [InstallSnapshot 2-5, §7] A file that another leader began, or of another snapshot, is given up:
 * "discard any existing or partial snapshot". */
static void expect_file(struct raft *raft, const struct install_request *install)
{
    struct snapshot_name name = {install->last, install->size, install->checksum};
    if (snapshot_names_are_equal(&raft->incoming.name, &name))
        return;
    RULE("[InstallSnapshot 2, §7]");
    raft->incoming = (struct incoming_snapshot){.name = name, .order = raft_order(raft)};
}

bool install_receive_chunk(struct raft *raft, const struct message *request, u64 room_bytes,
                           bool no_space, u64 now_ns, struct message *reply,
                           enum install_verdict *verdict, const char **why)
{
    const struct install_request *install = &request->as.install_request;
    ASSERT(request->term == raft->current_term); /* [InstallSnapshot 1, §7] was check_term's */
    *verdict = INSTALL_NOTHING;
    if (request->from == raft->self ||
        (raft->leader != SERVER_NONE && raft->leader != request->from)) {
        *why = "a second leader of the same term";
        return false;
    }
    raft_hear_leader(raft, request->from, now_ns);
    raft->heard_commit_index = u64_max(raft->heard_commit_index, install->last.index);
    raft_message(raft, MESSAGE_INSTALL_SNAPSHOT_REPLY, request->from, request, reply);
    struct install_reply *answer = &reply->as.install_reply;
    answer->round = install->round;
    answer->result = INSTALL_CONTINUE;
    disputed_install_note(raft, install);
    if (install_is_outdated(raft, install->last)) {
        if (disputed_install_awaits_newer(raft, install))
            return true;
        answer->result = INSTALL_DONE;
        answer->next_offset = install->size;
        return true;
    }
    expect_file(raft, install);
    u64 size = message_payload_size(request);
    struct incoming_snapshot *incoming = &raft->incoming;
    incoming->superseded = false;
    bool is_next = size > 0 && install->offset == incoming->received;
    if (room_bytes == 0 || (is_next && size > room_bytes)) {
        answer->result = no_space ? INSTALL_NO_SPACE : INSTALL_BUSY;
    } else if (is_next && !disputed_install_admit(raft, request)) {
        answer->result = INSTALL_BUSY;
    } else if (is_next) {
        RULE("[InstallSnapshot 3, §7]");
        incoming->received += size;
        *verdict = INSTALL_TAKE;
    }
    RULE("[InstallSnapshot 4, §7]");
    answer->next_offset = incoming->received;
    return true;
}

void install_failed(struct raft *raft, u64 order)
{
    if (raft->incoming.order == order)
        raft->incoming = (struct incoming_snapshot){0};
}

static void note_snapshot(struct raft *raft, const struct snapshot_name *name)
{
    /* One of the same entry has taken the place of the file that was there. */
    if (name->last.index < raft->snapshot.last.index)
        return;
    raft->snapshot = *name;
    raft->snapshot_unusable = false;
}

bool install_is_outdated(const struct raft *raft, struct entry_id last)
{
    if (raft->divergence.own.wants_snapshot) /* a repair needs no newer entry */
        return last.index < raft->commit_index;
    return last.index <= raft->commit_index;
}

/* The source is unknown if a leader has offered another snapshot while this one was loading. */
static void note_source(struct raft *raft, const struct snapshot_name *name)
{
    bool is_known = snapshot_names_are_equal(&raft->incoming.name, name);
    if (!install_is_outdated(raft, name->last))
        raft->divergence.source = is_known ? raft->incoming.source : (struct snapshot_source){0};
}

enum installed install_swap_state(struct raft *raft, const struct snapshot_point *point)
{
    struct entry_id last = point->name.last;
    note_snapshot(raft, &point->name);
    note_source(raft, &point->name);
    if (raft->incoming.name.last.index <= last.index)
        raft->incoming = (struct incoming_snapshot){0};
    if (install_is_outdated(raft, last))
        return INSTALLED_OLD;
    raft->divergence.own.wants_snapshot = false;
    raft->divergence.own.sample = (struct digest_sample){0};
    bool keeps_log = log_holds(&raft->log, last);
    if (keeps_log) {
        RULE("[InstallSnapshot 6, §7]");
        /* What is behind the snapshot may hold a newer configuration. */
        lineage_replace(raft, &point->configuration, raft->configuration.index <= last.index);
    } else {
        RULE("[InstallSnapshot 7, §7]");
        log_reset(&raft->log, last, point->time_ns);
        lineage_replace(raft, &point->configuration, true);
    }
    RULE("[InstallSnapshot 8, §7]");
    raft->commit_index = last.index;
    raft->last_applied = last.index;
    raft->sessions = point->sessions;
    return keeps_log ? INSTALLED_KEEPS_LOG : INSTALLED_RESETS_LOG;
}

void snapshot_taken(struct raft *raft, const struct snapshot_point *point)
{
    ASSERT(point->name.last.index <= raft->last_applied);
    note_snapshot(raft, &point->name);
}

/* ---- the leader ---- */

/* What was said to the peer until now is of the past: answers to it lead no further. */
static void turn(struct raft *raft, struct progress *progress)
{
    progress->snapshot_call = raft->next_call;
    progress->piece_first = 0;
    progress->piece_count = 0;
}

/* ---- the pieces on their way ---- */

static const struct piece_in_flight *oldest_piece(const struct progress *progress)
{
    return progress->piece_count > 0 ? &progress->pieces[progress->piece_first] : NULL;
}

static void note_piece(struct progress *progress, u64 call, u32 size)
{
    ASSERT(progress->piece_count < PIECES_IN_FLIGHT_MAX);
    u32 place = (progress->piece_first + progress->piece_count) % PIECES_IN_FLIGHT_MAX;
    progress->pieces[place] = (struct piece_in_flight){call, progress->snapshot_offset};
    progress->piece_count++;
    progress->snapshot_offset += size;
}

static bool window_is_open(const struct raft *raft, const struct progress *progress)
{
    const struct piece_in_flight *oldest = oldest_piece(progress);
    return oldest == NULL || (progress->piece_count < PIECES_IN_FLIGHT_MAX &&
                              progress->snapshot_offset - oldest->offset < raft->window_bytes_max);
}

/* The peer has handled this call, and all that was sent to it before: returns how much of the file
 * it has then, if nothing was lost. */
static u64 forget_answered(struct progress *progress, u64 call)
{
    const struct piece_in_flight *oldest;
    while ((oldest = oldest_piece(progress)) != NULL && oldest->call <= call) {
        progress->piece_first = (progress->piece_first + 1) % PIECES_IN_FLIGHT_MAX;
        progress->piece_count--;
    }
    return oldest != NULL ? oldest->offset : progress->snapshot_offset;
}

/* ---- sending ---- */

void install_begin(struct raft *raft, struct progress *progress)
{
    ASSERT(raft->snapshot.last.index != 0);
    progress->mode = PROGRESS_SNAPSHOT;
    progress->snapshot = raft->snapshot;
    progress->snapshot_offset = 0;
    progress->snapshot_held = 0;
    progress->snapshot_ready = false;
    progress->probe_sent = false;
    progress->reading = 0;
    progress->flight_first = 0;
    progress->flight_count = 0;
    progress->flight_bytes = 0;
    /* Refusals of entries that were sent before have nothing to say any more. */
    progress->first_call = raft->next_call;
    turn(raft, progress);
}

bool install_withholds(const struct raft *raft)
{
    return raft->divergence.own.verdict == DIGEST_DIVERGED;
}

bool install_is_blocked(const struct raft *raft, const struct progress *progress)
{
    return progress->snapshot_no_space || raft->snapshot_unusable || install_withholds(raft);
}

static bool can_repair(const struct raft *raft)
{
    return !install_withholds(raft) && !raft->divergence.cannot_snapshot;
}

void install_begin_repair(struct raft *raft, struct progress *progress)
{
    if (progress->mode == PROGRESS_SNAPSHOT || !can_repair(raft))
        return;
    if (raft->snapshot.last.index == 0) {
        raft->snapshot_unusable = true; /* takes the first one; the peer keeps asking */
        return;
    }
    install_begin(raft, progress);
    progress->snapshot_no_space = false;
    progress->repair_index = raft->commit_index;
}

void install_continue_repair(struct raft *raft, struct progress *progress)
{
    if (!can_repair(raft) || progress->snapshot_no_space) {
        progress->reading = 0;
        replicate_restart(raft, progress);
    } else if (raft->snapshot.last.index < progress->repair_index) {
        raft->snapshot_unusable = true;
    }
}

static void begin_install(struct raft *raft, struct leadership *leadership,
                          struct progress *progress, u64 now_ns, struct message *message)
{
    raft_message(raft, MESSAGE_INSTALL_SNAPSHOT, progress->id, NULL, message);
    message->as.install_request = (struct install_request){
        .last = progress->snapshot.last,
        .size = progress->snapshot.size,
        .checksum = progress->snapshot.checksum,
        .offset = progress->snapshot_offset,
        .round = leadership->round,
        .disputed = divergence_is_suspect(&raft->divergence),
        .catches_up = progress->repair_index == 0,
    };
    if (message->as.install_request.disputed) /* an earlier agreement must not lift the mark */
        progress->digests = (struct digest_progress){.verdict = progress->digests.verdict};
    progress->round_sent = leadership->round;
    progress_sent(progress, message, now_ns);
}

void install_ask_again(struct raft *raft, struct progress *progress)
{
    progress->snapshot_ready = false;
    progress->probe_sent = false;
    turn(raft, progress);
}

void install_wait_for_heartbeat(struct raft *raft, struct progress *progress)
{
    progress->probe_sent = true;
    turn(raft, progress);
}

/* Whether the peer has to wait for a new snapshot. */
static bool waits_for_another(const struct raft *raft, const struct progress *progress)
{
    if (progress->snapshot.last.index < progress->repair_index)
        return true;
    return raft->snapshot_unusable &&
           snapshot_names_are_equal(&progress->snapshot, &raft->snapshot);
}

/* What the peer was being sent is of no use. */
static void spoil(struct raft *raft, struct progress *progress)
{
    if (snapshot_names_are_equal(&progress->snapshot, &raft->snapshot))
        raft->snapshot_unusable = true;
    else
        install_begin(raft, progress);
}

/* Whoever has nothing of the file yet, and to whom nothing of it is on its way, gets the newest
 * one. If it has just said that it has nothing of the one before, it is not asked once more: where
 * new snapshots are taken within a round trip, that would never end. */
static void take_newest(struct raft *raft, struct progress *progress)
{
    if (progress->snapshot_offset > 0 || progress->reading != 0 || progress->probe_sent ||
        snapshot_names_are_equal(&progress->snapshot, &raft->snapshot))
        return;
    progress->snapshot = raft->snapshot;
    progress->snapshot_held = 0;
    turn(raft, progress);
}

enum replicate_verdict install_replicate(struct raft *raft, struct leadership *leadership,
                                         struct progress *progress, u64 now_ns,
                                         struct message *message)
{
    take_newest(raft, progress);
    if (progress->snapshot_ready && progress->reading == 0 && !progress->probe_sent &&
        progress->snapshot_offset < progress->snapshot.size && window_is_open(raft, progress)) {
        progress_begin_wait(progress, now_ns);
        if (!waits_for_another(raft, progress) && !install_withholds(raft)) {
            progress->reading = raft_order(raft);
            return REPLICATE_READ_SNAPSHOT;
        }
    }
    /* The first message asks how much of the file is there already, as does one that is due:
     * perhaps the pieces before it, or their replies, were lost. */
    bool due = progress->sent_ns == 0 || now_ns >= progress->sent_ns + raft->heartbeat_ns ||
               progress_awaits_round(raft, leadership, progress);
    bool asks = !progress->snapshot_ready && !progress->probe_sent;
    if (!due && !asks)
        return REPLICATE_NOTHING;
    begin_install(raft, leadership, progress, now_ns, message);
    if (asks)
        progress->probe_sent = true;
    return REPLICATE_SEND;
}

bool install_read_done(struct raft *raft, struct leadership *leadership, struct progress *progress,
                       u64 order, u64 offset, const struct span *piece, u64 now_ns,
                       struct message *message)
{
    if (!replicate_awaits(progress, order))
        return false;
    ASSERT(progress->mode == PROGRESS_SNAPSHOT);
    progress->reading = 0;
    if (piece->size == 0) {
        install_wait_for_heartbeat(raft, progress);
        spoil(raft, progress);
        return false;
    }
    if (offset != progress->snapshot_offset || !progress->snapshot_ready || progress->probe_sent)
        return false;
    if (install_withholds(raft))
        return false; /* since the read was ordered */
    begin_install(raft, leadership, progress, now_ns, message);
    note_piece(progress, message->call, piece->size);
    progress->waits_ns = 0;
    message->spans[message->span_count++] = span_of(piece->block, piece->data, piece->size);
    return true;
}

/* The peer has the file as far as `offset`, now that it has handled this call. */
static void go_on(struct raft *raft, struct progress *progress, u64 call, u64 offset)
{
    u64 expected = forget_answered(progress, call);
    bool refused_whole = progress->snapshot_held == progress->snapshot.size && offset == 0;
    progress->snapshot_call = call;
    progress->snapshot_held = offset;
    /* More than was expected are pieces that were sent twice, or by an earlier leader. */
    if (progress->snapshot_ready && !progress->probe_sent && offset >= expected &&
        offset <= progress->snapshot_offset)
        return;
    if (offset != progress->snapshot_offset)
        progress->reading = 0;
    progress->snapshot_offset = offset;
    progress->snapshot_ready = true;
    progress->probe_sent = false;
    turn(raft, progress);
    if (refused_whole) {
        progress->rejections++;
        spoil(raft, progress);
    }
}

/* Whether the log has the entries that the transfer replaces, and they would do. */
static bool is_optional(const struct raft *raft, const struct progress *progress)
{
    return progress->repair_index == 0 && progress->next_index > raft->log.base.index;
}

void install_reply(struct raft *raft, struct progress *progress, const struct message *reply,
                   u64 now_ns)
{
    const struct install_reply *answer = &reply->as.install_reply;
    if (answer->result == INSTALL_REFUSED_TERM) /* the request came from an earlier leadership */
        return;
    progress_answered(progress, reply, now_ns);
    progress->round_acked = u64_max(progress->round_acked, answer->round);
    progress->snapshot_no_space = answer->result == INSTALL_NO_SPACE;
    /* An answer leads on if what it answers was said since the last turn: heartbeats may follow one
     * another faster than answers come. None from before counts, nor one that another has
     * overtaken: so a piece that was lost leads back once, however many were behind it, and
     * repeated questions never make two streams of pieces out of one. */
    if (progress->mode != PROGRESS_SNAPSHOT || reply->call < progress->snapshot_call)
        return;
    progress->no_space = progress->full = answer->result == INSTALL_NO_SPACE;
    if (answer->result != INSTALL_DONE && is_optional(raft, progress) &&
        install_is_blocked(raft, progress)) {
        replicate_return_to_log(raft, progress);
        return;
    }
    switch (answer->result) {
    case INSTALL_DONE:
        progress->match_index = u64_max(progress->match_index, progress->snapshot.last.index);
        progress->after_install = progress->snapshot.last.index + 1;
        /* The snapshot's configuration, or a later one, tells it. */
        progress->parted = progress->leaves_at != 0 && progress->match_index >= progress->leaves_at;
        progress->reading = 0;
        replicate_restart(raft, progress);
        return;
    case INSTALL_CONTINUE:
        if (answer->next_offset <= progress->snapshot.size)
            go_on(raft, progress, reply->call, answer->next_offset);
        return;
    case INSTALL_BUSY:
    case INSTALL_NO_SPACE: /* it is asked again with the next heartbeat */
        progress->snapshot_offset = u64_min(answer->next_offset, progress->snapshot.size);
        progress->snapshot_held = progress->snapshot_offset;
        progress->waits_ns = 0;
        progress->snapshot_ready = false;
        progress->probe_sent = true;
        turn(raft, progress);
        return;
    case INSTALL_REFUSED_TERM:
        return;
    }
}

/* ---- compaction ---- */

/* Neither entries nor snapshots are kept for a peer that has been silent for this long. */
static bool is_given_up(const struct raft *raft, const struct progress *progress, u64 now_ns)
{
    return now_ns > progress->contact_ns + 10 * raft->election_timeout_ns_max;
}

/* The last entry that the log may forget without making a peer, which is there and being sent
 * entries, take a snapshot instead. */
static u64 needed_by_peers(const struct raft *raft, const struct leadership *leadership, u64 now_ns)
{
    u64 index = UINT64_MAX;
    for (u32 position = 0; position < leadership->count; position++) {
        const struct progress *progress = &leadership->peers[position];
        if (progress->id == raft->self || is_given_up(raft, progress, now_ns))
            continue;
        u64 held = progress->match_index;
        if (progress->mode == PROGRESS_SNAPSHOT)
            held = is_optional(raft, progress) ? progress->next_index - 1
                                               : progress->snapshot.last.index;
        index = u64_min(index, held);
    }
    return index;
}

u64 compaction_index(const struct raft *raft, const struct leadership *leadership,
                     const struct compaction_limits *limits, u64 log_bytes, u64 now_ns)
{
    u64 last = raft->snapshot.last.index;
    u64 index = last > limits->trailing_entries ? last - limits->trailing_entries : 0;
    if (leadership != NULL && log_bytes <= limits->lagging_bytes)
        index = u64_min(index, u64_max(needed_by_peers(raft, leadership, now_ns), limits->forced));
    /* A log that was repaired may hold less than the snapshot stands for; and one that was received
     * may stand for entries that are committed, but that the machine was not given yet. */
    index = u64_min(index, u64_min(raft->log.durable_index, raft->last_applied));
    return index > raft->log.base.index ? index : 0;
}

void compaction_evict(struct raft *raft, const struct leadership *leadership)
{
    u64 unneeded = raft->last_applied;
    if (leadership != NULL)
        unneeded = u64_min(unneeded, needed_by_peers(raft, leadership, leadership->awake_ns));
    log_evict_to(&raft->log, unneeded, MEMORY_TAIL_BYTES);
    log_evict(&raft->log, raft->last_applied);
}

bool install_uses(const struct raft *raft, const struct leadership *leadership,
                  struct entry_id last)
{
    for (u32 position = 0; position < leadership->count; position++) {
        const struct progress *progress = &leadership->peers[position];
        if (progress->mode == PROGRESS_SNAPSHOT &&
            !is_given_up(raft, progress, leadership->awake_ns) &&
            (progress->snapshot_ready || progress->snapshot_offset > 0) &&
            progress->snapshot.last.index == last.index &&
            progress->snapshot.last.term == last.term)
            return true;
    }
    return false;
}
