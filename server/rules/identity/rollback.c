/* rollback.c - see rollback.h. */
#include "server/rules/identity/rollback.h"

/* ---- the records, oldest first ---- */

const struct known_peer *rollback_find(const struct trust *trust, server_id id,
                                       const struct identity *identity)
{
    for (u32 i = 0; i < trust->count; i++) {
        const struct known_peer *met = &trust->met[i];
        if (met->id == id && met->voter_id == identity_voter_id(identity) &&
            met->readmitted == identity->readmitted)
            return met;
    }
    return NULL;
}

u64 rollback_first_met(const struct trust *trust, server_id id)
{
    for (u32 i = 0; i < trust->count; i++) {
        if (trust->met[i].id == id)
            return trust->met[i].voter_id;
    }
    return 0;
}

/* True for at most one record of each member, so that half of the table is always replaceable. */
static bool is_needed(const struct trust *trust, const struct configuration *members,
                      const struct known_peer *met)
{
    const struct member *member = configuration_member(members, met->id);
    if (member == NULL)
        return false;
    if (member->directory_id == 0)
        return met->voter_id == rollback_first_met(trust, met->id) && met->readmitted == 0;
    return met->voter_id == member_voter_id(member) &&
           met->readmitted == member->readmission.entry.index;
}

static struct known_peer *find_or_add(struct trust *trust, const struct configuration *members,
                                      server_id id, const struct identity *identity)
{
    const struct known_peer *known = rollback_find(trust, id, identity);
    if (known != NULL)
        return &trust->met[known - trust->met];
    if (trust->count == KNOWN_PEERS_MAX) {
        u32 oldest = 0;
        while (oldest + 1 < trust->count && is_needed(trust, members, &trust->met[oldest]))
            oldest++;
        trust->count--;
        memmove(&trust->met[oldest], &trust->met[oldest + 1],
                (trust->count - oldest) * sizeof(trust->met[0]));
    }
    struct known_peer *met = &trust->met[trust->count++];
    *met = (struct known_peer){
        .id = id, .voter_id = identity_voter_id(identity), .readmitted = identity->readmitted};
    return met;
}

/* ---- evidence ---- */

/* `then` is the ID that the directory has for the recorded start. Where either side has none, only
 * the numbers can be compared. */
static enum distrust follow(struct known_peer *met, const struct identity *shown, u64 then,
                            bool *remember)
{
    if (shown->start_count < met->start_count ||
        (met->start_id != 0 && then != 0 && then != met->start_id))
        return DISTRUST_SET_BACK;
    *remember |= met->start_count != shown->start_count || met->start_id != shown->starts[0];
    met->start_count = shown->start_count;
    met->start_id = shown->starts[0];
    if (met->lost_entries)
        return DISTRUST_LOST_ENTRIES;
    return shown->non_voter ? DISTRUST_TOLD : DISTRUST_NONE;
}

static bool is_superseded(const struct trust *trust, server_id id, const struct identity *shown)
{
    for (u32 i = 0; i < trust->count; i++) {
        if (trust->met[i].id == id && trust->met[i].readmitted > shown->readmitted)
            return true;
    }
    return false;
}

enum distrust rollback_meet(struct trust *trust, const struct configuration *members, server_id id,
                            const struct identity *shown, bool *remember)
{
    struct known_peer *met = find_or_add(trust, members, id, shown);
    if (is_superseded(trust, id, shown))
        return DISTRUST_SET_BACK;
    u64 since = shown->start_count - u64_min(shown->start_count, met->start_count);
    if (since < IDENTITY_STARTS) {
        /* A start without an ID cannot be the recorded one. */
        bool lacks_id = met->start_id != 0 && shown->starts[since] == 0;
        return lacks_id ? DISTRUST_SET_BACK : follow(met, shown, shown->starts[since], remember);
    }
    if (met->start_id == 0)
        return follow(met, shown, 0, remember);
    return DISTRUST_UNVERIFIED;
}

enum distrust rollback_verify(struct trust *trust, const struct configuration *members,
                              server_id id, const struct identity *shown,
                              struct directory_start earlier, bool *remember)
{
    struct known_peer *met = find_or_add(trust, members, id, shown);
    bool is_answer = met->start_id == 0 || earlier.count == met->start_count;
    return is_answer ? follow(met, shown, earlier.id, remember) : DISTRUST_UNVERIFIED;
}

bool rollback_note_loss(struct trust *trust, const struct configuration *members, server_id id,
                        const struct identity *shown)
{
    struct known_peer *met = find_or_add(trust, members, id, shown);
    bool is_new = !met->lost_entries;
    met->lost_entries = true;
    return is_new;
}

u64 rollback_own_start(const struct trust *trust, u64 count)
{
    u64 id = 0;
    for (size_t i = 0; i < trust->earlier.count; i++) {
        if (trust->earlier.starts[i].count == count)
            id = trust->earlier.starts[i].id;
    }
    return id;
}
