/* readmission.c - see readmission.h. */
#include "server/rules/identity/readmission.h"

#include "server/rules/identity/trust.h"
#include "server/rules/membership/reconfigure.h"

static bool awaits_voter_id(const struct member *member, const struct identity *identity)
{
    return member->directory_id == identity->directory_id && member_voter_id(member) == 0;
}

static bool is_in_contact(const struct raft *raft, struct leadership *leadership, server_id id)
{
    const struct progress *progress = leadership_peer(leadership, id);
    return id == raft->self ||
           (progress != NULL && !progress_is_absent(raft, progress, leadership->awake_ns));
}

/* A demotion that cannot commit would also keep its holders from being elected. */
static bool others_are_a_quorum(const struct raft *raft, struct leadership *leadership,
                                server_id id)
{
    member_set others = 0;
    for (u32 p = 0; p < raft->configuration.count; p++) {
        const struct member *member = &raft->configuration.members[p];
        if (member->id != id && is_in_contact(raft, leadership, member->id) &&
            (member->directory_id == 0 || member_voter_id(member) != 0))
            others |= (member_set)1 << p;
    }
    return trust_quorum(raft, others);
}

static u64 append(struct raft *raft, struct leadership *leadership, const struct peer_trust *peer,
                  struct readmission readmission)
{
    struct configuration changed = raft->configuration;
    struct member *member = &changed.members[configuration_position(&changed, peer->id)];
    member->directory_id = peer->shown.directory_id;
    member->readmission = readmission;
    return reconfigure(raft, leadership, &changed);
}

static u64 demote(struct raft *raft, struct leadership *leadership, const struct peer_trust *peer)
{
    const struct entry_id entry = {.term = raft->current_term, .index = raft->log.last_index + 1};
    return append(raft, leadership, peer, (struct readmission){.entry = entry});
}

static u64 promote(struct raft *raft, struct leadership *leadership, const struct peer_trust *peer,
                   const struct member *member)
{
    const struct readmission recorded = {.entry = member->readmission.entry,
                                         .voter_id = peer->shown.voter_id};
    return append(raft, leadership, peer, recorded);
}

static enum transfer_result judge(const struct raft *raft, struct leadership *leadership,
                                  server_id id)
{
    const struct member *member = configuration_member(&raft->configuration, id);
    const struct peer_trust *peer = trust_peer(raft, id);
    if (member == NULL)
        return READMIT_NO_MEMBER;
    if (id == raft->self)
        return READMIT_RECOGNISED;
    if (raft->configuration.feature < FEATURE_IDENTITY)
        return READMIT_TOO_OLD;
    if (!reconfigure_may(raft, leadership))
        return reconfigure_lacks_disk(raft) ? MEMBER_NO_SPACE : READMIT_WAIT;
    if (peer == NULL || peer->shown.start_count == 0)
        return READMIT_NOT_MET;
    if (peer->distrust == DISTRUST_NONE)
        return READMIT_RECOGNISED;
    if (peer->distrust == DISTRUST_UNVERIFIED || !others_are_a_quorum(raft, leadership, id))
        return READMIT_WAIT;
    if (raft->configuration.feature < FEATURE_VOTER_IDS)
        return READMIT_TOO_OLD;
    return peer->distrust == DISTRUST_READMITTED ? READMIT_AGAIN : TRANSFER_BEGUN;
}

enum transfer_result readmission_begin(struct raft *raft, struct leadership *leadership,
                                       server_id id, u64 *index)
{
    enum transfer_result result = judge(raft, leadership, id);
    if (result == TRANSFER_BEGUN)
        *index = demote(raft, leadership, trust_peer(raft, id));
    return result;
}

static u64 advance(struct raft *raft, struct leadership *leadership, const struct member *member)
{
    const struct peer_trust *peer = trust_peer(raft, member->id);
    u64 index = member->readmission.entry.index;
    if (index == 0 || peer == NULL || peer->shown.directory_id != member->directory_id ||
        peer->shown.readmitted > index || identity_is_named(&peer->shown, member))
        return 0;
    /* A handshake from before this leadership may be older than the member's voter ID. */
    if (!is_in_contact(raft, leadership, member->id) ||
        !progress_has_replied(leadership, leadership_peer(leadership, member->id)))
        return 0;
    if (!awaits_voter_id(member, &peer->shown))
        return others_are_a_quorum(raft, leadership, member->id) ? demote(raft, leadership, peer)
                                                                 : 0;
    if (peer->shown.readmitted < index || peer->evidence == DISTRUST_UNVERIFIED)
        return 0;
    return peer->evidence == DISTRUST_NONE ? promote(raft, leadership, peer, member)
                                           : demote(raft, leadership, peer);
}

u64 readmission_settle(struct raft *raft, struct leadership *leadership)
{
    if (raft->trust.excluded == 0 || raft->configuration.feature < FEATURE_VOTER_IDS ||
        !reconfigure_may(raft, leadership))
        return 0;
    u64 index = 0;
    for (u32 p = 0; index == 0 && p < raft->configuration.count; p++)
        index = advance(raft, leadership, &raft->configuration.members[p]);
    return index;
}

bool readmission_is_quick(const struct raft *raft, struct leadership *leadership, server_id id,
                          u64 now_ns)
{
    const struct progress *progress = leadership_peer(leadership, id);
    return progress != NULL && progress->mode != PROGRESS_SNAPSHOT &&
           !progress_is_absent(raft, progress, now_ns) &&
           log_in_memory(&raft->log, progress->match_index + 1);
}

bool readmission_is_done(const struct raft *raft, struct leadership *leadership, server_id id)
{
    const struct progress *progress = leadership_peer(leadership, id);
    u64 index = raft->configuration.index;
    return progress != NULL && trust_counts(raft, id) && index <= raft->commit_index &&
           index <= progress->match_index;
}
