/* divergence.c - see divergence.h. */
#include "server/rules/safeguards/divergence.h"

#include "server/rules/install.h"
#include "server/rules/membership/lineage.h"

static void set_own_verdict(struct raft *raft, enum digest_verdict verdict)
{
    struct divergence *self = &raft->divergence;
    /* A complete snapshot is about to replace the state that was compared. */
    bool installs =
        raft->incoming.received != 0 && raft->incoming.received == raft->incoming.name.size;
    if (verdict == DIGEST_AGREES && self->own.copied && installs)
        return;
    /* The state is right again, but the snapshot may date from when it was not. */
    if (verdict == DIGEST_AGREES && divergence_is_suspect(self) && raft->snapshot.last.index != 0)
        raft->snapshot_unusable = true;
    if (!divergence_is_suspect(self))
        self->leavers = raft->lineage.left_count;
    self->own.copied &= verdict != DIGEST_AGREES;
    raft->version.repaired &= verdict != DIGEST_AGREES;
    self->own.verdict = verdict;
}

void divergence_answer(struct raft *raft, const struct message *request,
                       struct digest_report *report)
{
    struct divergence *self = &raft->divergence;
    const struct append_request *append = &request->as.append_request;
    bool new_term = request->term != self->term;
    if (new_term || request->call >= self->call) {
        self->term = request->term;
        self->call = request->call;
        /* A lagging follower keeps its checkpoint, or it would never reach one. */
        if (new_term || self->checkpoint <= raft->last_applied)
            self->checkpoint = append->checkpoint;
        /* Without a sample, the verdict is on a state that this server no longer has. */
        if (append->verdict != DIGEST_UNVERIFIED && self->own.sample.index != 0)
            set_own_verdict(raft, append->verdict);
    }
    *report = self->own;
}

/* ---- the leader ---- */

/* The sample of the member at `position` for this checkpoint, or NULL. */
static const struct digest_sample *sample_of(const struct leadership *leadership, u32 position,
                                             u32 slot)
{
    const struct digest_sample *sample = &leadership->peers[position].digests.samples[slot];
    return sample->index == leadership->checkpoints.index[slot] ? sample : NULL;
}

/* The members that reported this digest. */
static member_set holders(const struct raft *raft, const struct leadership *leadership, u32 slot,
                          u64 digest)
{
    member_set set = 0;
    for (u32 p = 0; p < raft->configuration.count; p++) {
        const struct digest_sample *sample = sample_of(leadership, p, slot);
        if (sample != NULL && sample->digest == digest)
            set |= (member_set)1 << p;
    }
    return set;
}

/* Whether these members, whose digests are equal, define the correct state. */
static bool is_decisive(const struct raft *raft, const struct leadership *leadership,
                        member_set set)
{
    const struct divergence *self = &raft->divergence;
    u32 members = raft->configuration.count;
    u32 agreeing = 0;
    member_set witnesses = 0;
    for (u32 p = 0; p < members; p++) {
        agreeing += set >> p & 1;
        witnesses |= leadership->peers[p].digests.copied ? 0 : set & (member_set)1 << p;
    }
    /* Unanimity alone proves nothing: a snapshot may have replaced the other party's state. */
    bool removed = lineage_has_lost_member(raft, self->leavers) || members == 1;
    if (agreeing == members && (removed || !divergence_is_suspect(self)))
        return true;
    /* A sole voter does not win a dispute by the demotion of the other party. */
    bool alone = (witnesses & (witnesses - 1)) == 0;
    return quorum(&raft->configuration, witnesses) && !(alone && divergence_is_suspect(self));
}

static void set_leader_verdict(struct raft *raft, struct leadership *leadership,
                               enum digest_verdict verdict)
{
    /* Snapshots from before the verdict was lifted must not be completed without their mark. */
    bool lifted = verdict == DIGEST_AGREES && divergence_is_suspect(&raft->divergence);
    for (u32 p = 0; lifted && p < leadership->count; p++) {
        if (leadership->peers[p].mode == PROGRESS_SNAPSHOT)
            install_begin(raft, &leadership->peers[p]);
    }
    set_own_verdict(raft, verdict);
}

/* Gives a verdict to each member that reported. An empty `majority` means a dispute. */
static void decide(struct raft *raft, struct leadership *leadership, u32 slot, member_set majority)
{
    u64 index = leadership->checkpoints.index[slot];
    for (u32 p = 0; p < raft->configuration.count; p++) {
        struct digest_progress *known = &leadership->peers[p].digests;
        enum digest_verdict verdict = majority == 0              ? DIGEST_DISPUTED
                                      : (majority >> p & 1) != 0 ? DIGEST_AGREES
                                                                 : DIGEST_DIVERGED;
        /* The report that settles a dispute may come from a server that always lags. */
        bool settles = known->verdict == DIGEST_DISPUTED && verdict == DIGEST_DIVERGED;
        bool stays_diverged = known->verdict == DIGEST_DIVERGED && verdict == DIGEST_DISPUTED;
        if (sample_of(leadership, p, slot) == NULL || stays_diverged ||
            (index < known->verdict_index && !settles))
            continue;
        known->verdict_index = u64_max(known->verdict_index, index);
        known->verdict = verdict;
        if (leadership->peers[p].id == raft->self)
            set_leader_verdict(raft, leadership, known->verdict);
    }
}

/* A conflict without a majority becomes a dispute only later: more reports may be in flight. A
 * server that is already known to be diverged disputes nothing. */
static void compare(struct raft *raft, struct leadership *leadership, u32 slot, u64 now_ns)
{
    const struct digest_sample *previous = NULL;
    u64 *conflict_ns = &leadership->checkpoints.conflict_ns[slot];
    u64 since_ns = *conflict_ns != 0 ? *conflict_ns : now_ns;
    bool conflict = false;
    *conflict_ns = 0;
    for (u32 p = 0; p < raft->configuration.count; p++) {
        const struct digest_sample *sample = sample_of(leadership, p, slot);
        if (sample == NULL)
            continue;
        member_set set = holders(raft, leadership, slot, sample->digest);
        if (is_decisive(raft, leadership, set)) {
            decide(raft, leadership, slot, set);
            return;
        }
        if (leadership->peers[p].digests.verdict == DIGEST_DIVERGED)
            continue;
        conflict = conflict || (previous != NULL && previous->digest != sample->digest);
        previous = sample;
    }
    if (conflict && now_ns >= since_ns + 2 * raft->heartbeat_ns)
        decide(raft, leadership, slot, 0);
    else if (conflict)
        *conflict_ns = since_ns;
}

static void take_report(struct raft *raft, struct leadership *leadership, struct progress *progress,
                        const struct digest_report *report, u64 now_ns)
{
    if (progress->digests.verdict_index == 0)
        progress->digests.verdict = report->verdict; /* an earlier leader's */
    bool changed = progress->digests.copied != report->copied;
    progress->digests.copied = report->copied;
    if (report->sample.index == 0 || report->version != raft->divergence.own.version)
        return;
    for (u32 age = 0; age < CHECKPOINTS_MAX; age++) {
        u32 slot = (leadership->checkpoints.newest + CHECKPOINTS_MAX - age) % CHECKPOINTS_MAX;
        struct digest_sample *known = &progress->digests.samples[slot];
        if (leadership->checkpoints.index[slot] != report->sample.index)
            continue;
        if (changed || known->index != report->sample.index ||
            known->digest != report->sample.digest) {
            *known = report->sample;
            compare(raft, leadership, slot, now_ns);
        }
        return;
    }
}

void divergence_settle(struct raft *raft, struct leadership *leadership, u64 now_ns)
{
    struct checkpoints *ring = &leadership->checkpoints;
    struct progress *own = leadership_peer(leadership, raft->self);
    if (raft->divergence.own.version == 0 || own == NULL)
        return;
    take_report(raft, leadership, own, &raft->divergence.own, now_ns);
    if (now_ns < ring->due_ns)
        return;
    ring->due_ns = now_ns + CHECKPOINT_INTERVAL_NS;
    for (u32 slot = 0; slot < CHECKPOINTS_MAX; slot++) {
        if (ring->conflict_ns[slot] != 0)
            compare(raft, leadership, slot, now_ns);
    }
    u64 newest = ring->index[ring->newest];
    if (newest > raft->last_applied || newest == raft->log.last_index)
        return;
    ring->newest = (ring->newest + 1) % CHECKPOINTS_MAX;
    ring->index[ring->newest] = raft->divergence.checkpoint = raft->log.last_index;
    ring->conflict_ns[ring->newest] = 0;
}

void divergence_take_reply(struct raft *raft, struct leadership *leadership,
                           struct progress *progress, const struct message *reply, u64 now_ns)
{
    const struct digest_report *report = &reply->as.append_reply.digest;
    if (reply->as.append_reply.result == APPEND_REFUSED_TERM || progress->ahead.index != 0)
        return;
    if (report->sample.index == 0) /* a restart or a snapshot has replaced its state */
        progress->digests = (struct digest_progress){.verdict = progress->digests.verdict};
    if (reply->call < progress->first_call)
        return;
    take_report(raft, leadership, progress, report, now_ns);
    /* Until an entry of this term commits, the follower's commit index may be the higher one. */
    if (report->wants_snapshot && raft->commit_index >= leadership->first_index)
        install_begin_repair(raft, progress);
}

/* ---- what a membership change would do to a dispute ---- */

bool divergence_has_dispute(const struct raft *raft, const struct leadership *leadership)
{
    bool disputed = raft->divergence.own.verdict == DIGEST_DISPUTED;
    for (u32 p = 0; p < leadership->count; p++) {
        const struct progress *progress = &leadership->peers[p];
        /* A majority has decided. An absent server's verdict is from before that. */
        if (progress->id == raft->self && progress->digests.verdict_index != 0 &&
            progress->digests.verdict == DIGEST_AGREES)
            return false;
        disputed |= progress->digests.verdict == DIGEST_DISPUTED;
    }
    return disputed;
}

bool divergence_awaits_verdict(const struct leadership *leadership)
{
    for (u32 slot = 0; slot < CHECKPOINTS_MAX; slot++) {
        if (leadership->checkpoints.conflict_ns[slot] != 0)
            return true;
    }
    return false;
}

/* The newest checkpoint that both members have reported; -1: there is none. */
static int common_slot(const struct leadership *leadership, u32 a, u32 b)
{
    for (u32 age = 0; age < CHECKPOINTS_MAX; age++) {
        u32 slot = (leadership->checkpoints.newest + CHECKPOINTS_MAX - age) % CHECKPOINTS_MAX;
        if (leadership->checkpoints.index[slot] != 0 && sample_of(leadership, a, slot) != NULL &&
            sample_of(leadership, b, slot) != NULL)
            return (int)slot;
    }
    return -1;
}

/* As is_decisive, but a member that has not been compared in the dispute may yet agree. */
static bool would_win(const struct raft *raft, const struct leadership *leadership,
                      const struct configuration *after, u32 candidate)
{
    member_set witnesses = 0;
    bool loses_member = false;
    bool is_opposed = false;
    for (u32 p = 0; p < raft->configuration.count; p++) {
        const struct digest_progress *known = &leadership->peers[p].digests;
        int position = configuration_position(after, raft->configuration.members[p].id);
        int slot = common_slot(leadership, candidate, p);
        loses_member |= position < 0;
        if (position < 0 || slot < 0 || known->verdict < DIGEST_DISPUTED)
            continue;
        if (known->samples[slot].digest !=
            leadership->peers[candidate].digests.samples[slot].digest)
            is_opposed = true;
        else if (!known->copied)
            witnesses |= (member_set)1 << position;
    }
    bool alone = (witnesses & (witnesses - 1)) == 0;
    return (loses_member && !is_opposed) || (quorum(after, witnesses) && !alone);
}

server_id divergence_winner(const struct raft *raft, const struct leadership *leadership,
                            const struct configuration *after)
{
    for (u32 p = 0; p < raft->configuration.count; p++) {
        server_id id = raft->configuration.members[p].id;
        if (configuration_position(after, id) >= 0 && common_slot(leadership, p, p) >= 0 &&
            leadership->peers[p].digests.verdict == DIGEST_DISPUTED &&
            would_win(raft, leadership, after, p))
            return id;
    }
    return SERVER_NONE;
}
