/* identities.c - see identities.h. */
#include "server/rules/identity/identities.h"

#include "server/rules/identity/rollback.h"
#include "server/rules/identity/trust.h"
#include "server/rules/membership/lineage.h"
#include "server/rules/membership/reconfigure.h"
#include "server/rules/safeguards/reserve.h"

/* ---- what is to be said of its own accord ---- */

/* The highest feature level that all members have shown that they know. */
static u32 level_of_all(const struct raft *raft)
{
    u32 level = raft->trust.own.feature;
    for (u32 p = 0; p < raft->configuration.count; p++) {
        server_id id = raft->configuration.members[p].id;
        const struct peer_trust *met = trust_peer(raft, id);
        u32 shown = met != NULL ? met->shown.feature : 0;
        level = id != raft->self && shown < level ? shown : level;
    }
    return level;
}

/* Whether any member may be holding the feature level. Silence counts as a hold, because a rise
 * cannot be undone. */
static bool is_level_held(const struct raft *raft, const struct leadership *leadership)
{
    /* Without membership changes, a member that has died would hold the level permanently. */
    if (raft->configuration.feature < FEATURE_MEMBERSHIP)
        return raft->holds_feature_level;
    for (u32 p = 0; p < raft->configuration.count; p++) {
        const struct progress *peer = &leadership->peers[p];
        if (trust_peer(raft, peer->id) != NULL && (peer->gone || !peer->allows_upgrade))
            return true;
    }
    return raft->holds_feature_level;
}

/* The directory that a member shows, if it counts; 0: not known. */
static u64 directory_of(const struct raft *raft, server_id id)
{
    if (id == raft->self)
        return raft->trust.own.non_voter ? 0 : raft->trust.own.directory_id;
    const struct peer_trust *peer = trust_peer(raft, id);
    return peer != NULL && peer->distrust == DISTRUST_NONE ? peer->shown.directory_id : 0;
}

/* A cluster of before gets its incarnation. From then on directories that were not in it are
 * strangers (kinship_judge); so all that were must be named in that very entry. */
static bool identify(const struct raft *raft, struct configuration *configuration)
{
    for (u32 p = 0; p < configuration->count; p++) {
        struct member *member = &configuration->members[p];
        if (member->directory_id == 0)
            member->directory_id = directory_of(raft, member->id);
        if (member->directory_id == 0)
            member->directory_id = rollback_first_met(&raft->trust, member->id);
        if (member->directory_id == 0)
            return false;
    }
    configuration->incarnation = identity_draw(&raft->trust.own, raft->current_term);
    return true;
}

static bool add_what_is_known(const struct raft *raft, struct configuration *configuration)
{
    if (configuration->incarnation == 0)
        return identify(raft, configuration);
    for (u32 p = 0; p < configuration->count; p++) {
        struct member *member = &configuration->members[p];
        if (member->directory_id == 0)
            member->directory_id = directory_of(raft, member->id);
    }
    return true;
}

/* Checked in every round of a cluster below the newest level, before copying the configuration. */
static bool may_know_more(const struct raft *raft)
{
    for (u32 p = 0; p < raft->configuration.count; p++) {
        const struct member *member = &raft->configuration.members[p];
        if (member->directory_id == 0 && directory_of(raft, member->id) != 0)
            return true;
    }
    return raft->configuration.incarnation == 0;
}

u64 identities_settle(struct raft *raft, struct leadership *leadership)
{
    if (raft->configuration_complete || !reconfigure_may(raft, leadership))
        return 0;
    bool may_rise =
        raft->configuration.feature < FEATURE_NEWEST && !is_level_held(raft, leadership);
    u32 level = may_rise ? level_of_all(raft) : 0;
    if (level > raft->configuration.feature)
        return reconfigure_feature(raft, leadership, level);
    if (raft->configuration.feature < FEATURE_IDENTITY || !may_know_more(raft))
        return 0;
    struct configuration changed = raft->configuration;
    if (!add_what_is_known(raft, &changed))
        return 0;
    return reconfigure(raft, leadership, &changed);
}

/* ---- sessions ---- */

/* The random id of the member's newest start; 0: none was seen. Whether the server is recognised
 * does not matter: it may take clients' commands. */
static u64 start_of(const struct raft *raft, server_id id)
{
    if (id == raft->self)
        return raft->trust.own.starts[0];
    const struct peer_trust *met = trust_peer(raft, id);
    return met != NULL ? met->shown.starts[0] : 0;
}

/* Returns the member to be registered now, or SERVER_NONE. */
static server_id next_to_register(const struct raft *raft, const struct leadership *leadership)
{
    const struct configuration *configuration = &raft->configuration;
    if (raft->last_applied < leadership->first_index ||
        raft->last_applied < leadership->registered_index ||
        lineage_at(raft, raft->last_applied)->feature < FEATURE_SESSIONS)
        return SERVER_NONE;
    for (u32 p = 0; p < configuration->count; p++) {
        server_id id = configuration->members[p].id;
        /* A handshake from before this leadership may be older than the registered start. */
        if (id != raft->self && !progress_has_replied(leadership, &leadership->peers[p]))
            continue;
        const struct session *session = sessions_of(&raft->sessions, id);
        u64 start_id = start_of(raft, id);
        if (start_id == 0 || (session != NULL && session->start_id == start_id))
            continue;
        /* The leader's own session belongs to its election: its clients' writes wait for it. */
        if (id == raft->self || reserve_admits_session(raft, leadership))
            return id;
    }
    return SERVER_NONE;
}

bool identities_must_register(const struct raft *raft, const struct leadership *leadership)
{
    return next_to_register(raft, leadership) != SERVER_NONE;
}

u64 identities_register(struct raft *raft, struct leadership *leadership)
{
    server_id taker = next_to_register(raft, leadership);
    if (taker == SERVER_NONE)
        return 0;
    u8 payload[SESSION_PAYLOAD_SIZE];
    session_encode(taker, start_of(raft, taker), payload);
    leadership->registered_index =
        leadership_append_own(raft, leadership, ENTRY_SESSION, payload, sizeof(payload));
    return leadership->registered_index;
}
