/* identities.c - see identities.h. */
#include "server/rules/identities.h"

#include "server/rules/lineage.h"
#include "server/rules/reconfigure.h"
#include "server/rules/trust.h"

/* ---- what is to be said of its own accord ---- */

/* The highest feature level that all members have shown that they know. */
static u32 level_of_all(const struct raft *raft)
{
    u32 level = raft->trust.own.feature;
    for (u32 p = 0; p < raft->configuration.count; p++) {
        server_id id = raft->configuration.members[p].id;
        const struct known_peer *met = trust_known_peer(raft, id);
        u32 shown = met != NULL ? met->shown.feature : 0;
        level = id != raft->self && shown < level ? shown : level;
    }
    return level;
}

/* A number that nobody else has: it comes from two random ones, of this directory and this start.
 */
static u64 draw_incarnation(const struct identity *own, u64 term)
{
    u64 x = own->directory_id ^ (own->starts[0] << 1 | own->starts[0] >> 63) ^ term;
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9ULL;
    x = (x ^ x >> 27) * 0x94d049bb133111ebULL;
    x ^= x >> 31;
    return x != 0 ? x : 1;
}

/* The directory that a member shows, if it is believed; 0: not known. */
static u64 directory_of(const struct raft *raft, server_id id)
{
    if (id == raft->self)
        return raft->trust.own.non_voter ? 0 : raft->trust.own.directory_id;
    const struct known_peer *met = trust_known_peer(raft, id);
    bool believed = met != NULL && met->shown.start_count != 0 && met->distrust == DISTRUST_NONE;
    return believed ? met->shown.directory_id : 0;
}

/* The directory through which the peer belongs to this cluster, as far as this server has ever
 * seen: also of one that is not connected now, or was wiped or set back since. 0: not known. */
static u64 directory_believed(const struct raft *raft, server_id id)
{
    const struct known_peer *met = trust_known_peer(raft, id);
    return met != NULL ? met->directory_id : 0;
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
            member->directory_id = directory_believed(raft, member->id);
        if (member->directory_id == 0)
            return false;
    }
    configuration->incarnation = draw_incarnation(&raft->trust.own, raft->current_term);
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

/* Whether the member is excluded only because it has not reported its newest readmission yet. */
static bool awaits_readmission(const struct member *member, const struct known_peer *met)
{
    return (met->distrust == DISTRUST_TOLD || met->distrust == DISTRUST_READMITTED) &&
           member->readmission.entry.index > met->shown.readmitted;
}

/* A server that restarts before it reaches its readmission needs a new one, which follows all that
 * the earlier start may have promised. Returns the entry's index; 0: nobody needs one. */
static u64 renew_readmission(struct raft *raft, struct leadership *leadership)
{
    for (u32 p = 0; raft->trust.distrusted != 0 && p < raft->configuration.count; p++) {
        const struct member *member = &raft->configuration.members[p];
        const struct known_peer *met = trust_known_peer(raft, member->id);
        u64 index;
        if (met != NULL && awaits_readmission(member, met) &&
            member->readmission.start_count < met->shown.start_count &&
            identities_readmit(raft, leadership, member->id, &index) == TRANSFER_BEGUN)
            return index;
    }
    return 0;
}

u64 identities_settle(struct raft *raft, struct leadership *leadership)
{
    u64 renewed = renew_readmission(raft, leadership);
    if (renewed != 0)
        return renewed;
    if (raft->configuration_complete || !reconfigure_may(raft, leadership))
        return 0;
    u32 level = raft->configuration.feature < FEATURE_NEWEST ? level_of_all(raft) : 0;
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
    const struct known_peer *met = trust_known_peer(raft, id);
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
        if (start_id != 0 && (session == NULL || session->start_id != start_id))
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

/* ---- a voter again ---- */

static enum transfer_result judge(const struct raft *raft, const struct leadership *leadership,
                                  server_id who)
{
    const struct member *member = configuration_member(&raft->configuration, who);
    const struct known_peer *met = trust_known_peer(raft, who);
    if (member == NULL)
        return READMIT_NO_MEMBER;
    if (who == raft->self)
        return READMIT_RECOGNISED;
    if (raft->configuration.feature < FEATURE_IDENTITY)
        return READMIT_TOO_OLD;
    if (!reconfigure_may(raft, leadership))
        return READMIT_WAIT;
    if (met == NULL || met->shown.start_count == 0)
        return READMIT_NOT_MET;
    if (met->distrust == DISTRUST_NONE)
        return READMIT_RECOGNISED;
    /* A second entry would revoke the vote that the first may have restored by now. */
    if (awaits_readmission(member, met) && trust_readmission_names(member, &met->shown))
        return READMIT_AGAIN;
    /* A copy goes on from where it was made. Only a start behind all that were seen tells the two
     * apart. */
    if (met->shown.directory_id == met->directory_id && met->shown.start_count < met->start_count)
        return READMIT_EARLIER_START;
    return TRANSFER_BEGUN;
}

enum transfer_result identities_readmit(struct raft *raft, struct leadership *leadership,
                                        server_id who, u64 *index)
{
    enum transfer_result result = judge(raft, leadership, who);
    if (result != TRANSFER_BEGUN)
        return result;
    const struct identity *shown = &trust_known_peer(raft, who)->shown;
    struct configuration changed = raft->configuration;
    struct member *member = &changed.members[configuration_position(&changed, who)];
    member->directory_id = shown->directory_id;
    member->readmission = (struct readmission){
        .entry = {.term = raft->current_term, .index = raft->log.last_index + 1},
        .start_count = shown->start_count,
        .start_id = shown->starts[0],
    };
    *index = reconfigure(raft, leadership, &changed);
    return TRANSFER_BEGUN;
}
