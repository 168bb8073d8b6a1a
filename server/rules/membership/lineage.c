/* lineage.c - see lineage.h. */
#include "server/rules/membership/lineage.h"

#include "common/memory.h"
#include "server/rules/identity/trust.h"
#include "server/rules/raft.h"

bool lineage_minds(enum entry_type type)
{
    return type == ENTRY_CONFIGURATION || type == ENTRY_FEATURE;
}

/* ---- what an entry makes ---- */

static enum error_code decode(const struct raft *raft, const struct entry *entry,
                              struct configuration *made, struct error *error)
{
    if (entry->type == ENTRY_CONFIGURATION)
        return configuration_decode(entry->payload, entry->payload_size, entry->id.index, made,
                                    error);
    *made = raft->configuration;
    return feature_decode(entry->payload, entry->payload_size, entry->id.index, made, error);
}

static bool has_same_members(const struct configuration *a, const struct configuration *b)
{
    if (a->count != b->count || a->voters != b->voters || a->voters_old != b->voters_old)
        return false;
    for (u32 p = 0; p < a->count; p++) {
        if (a->members[p].id != b->members[p].id)
            return false;
    }
    return true;
}

static enum error_code make(const struct raft *raft, const struct entry *entry,
                            struct configuration *made, struct error *error)
{
    const struct configuration *now = &raft->configuration;
    enum error_code code = decode(raft, entry, made, error);
    if (code != ERROR_NONE)
        return code;
    /* Of the one in the newest configuration nothing follows before it is committed: another leader
     * may have drawn another. */
    u64 own = raft->trust.own.incarnation;
    if (made->incarnation != own && made->incarnation != 0 && own != 0)
        return error_set(
            error, ERROR_MISMATCH,
            "a configuration entry has cluster UUID %016llx, but this server belongs to %016llx",
            (unsigned long long)made->incarnation, (unsigned long long)own);
    if (now->index != 0 && made->feature < FEATURE_MEMBERSHIP && !has_same_members(made, now))
        return error_set(error, ERROR_MISMATCH,
                         "the cluster's feature level does not allow membership changes");
    return ERROR_NONE;
}

/* ---- what is kept ---- */

/* What is applied is never truncated, and the next snapshot ends there or later: of the
 * configurations before that only the last is asked for again. */
static void forget(struct raft *raft)
{
    struct lineage *lineage = &raft->lineage;
    u32 useless = 0;
    while (useless + 1 < lineage->count &&
           lineage->earlier[useless + 1].index <= raft->last_applied)
        useless++;
    if (lineage->count > 0 && raft->configuration.index <= raft->last_applied)
        useless = lineage->count;
    lineage->count -= useless;
    if (lineage->count > 0) /* else there may be no memory at all */
        memmove(lineage->earlier, lineage->earlier + useless,
                lineage->count * sizeof(lineage->earlier[0]));
}

static void keep(struct raft *raft)
{
    struct lineage *lineage = &raft->lineage;
    forget(raft);
    if (lineage->count == lineage->capacity) {
        lineage->capacity = lineage->capacity * 2 + 1;
        lineage->earlier =
            memory_resize(lineage->earlier, lineage->capacity * sizeof(lineage->earlier[0]));
    }
    lineage->earlier[lineage->count++] = raft->configuration;
}

/* The one place where the configuration in force becomes another. (A leader's positions follow in
 * leadership_follow_members.) */
static void put(struct raft *raft, const struct configuration *configuration)
{
    raft->configuration = *configuration;
    raft->configuration_complete = configuration_is_complete(configuration);
    trust_reconsider(raft);
}

static void note_leavers(struct raft *raft, const struct configuration *made, u64 term)
{
    struct lineage *lineage = &raft->lineage;
    const struct configuration *before = &raft->configuration;
    for (u32 p = 0; p < before->count; p++) {
        server_id id = before->members[p].id;
        if (configuration_position(made, id) < 0)
            lineage->left[lineage->left_count++ % SERVERS_MAX] = (struct leaver){id, term};
    }
}

/* ---- the log changes ---- */

enum error_code lineage_check(const struct raft *raft, const struct entry *entry,
                              struct error *error)
{
    struct configuration made;
    return make(raft, entry, &made, error);
}

enum error_code lineage_take(struct raft *raft, const struct entry *entry, struct error *error)
{
    struct configuration made;
    enum error_code code = make(raft, entry, &made, error);
    if (code != ERROR_NONE)
        return code;
    keep(raft);
    note_leavers(raft, &made, entry->id.term);
    put(raft, &made);
    return ERROR_NONE;
}

void lineage_truncate(struct raft *raft, u64 index)
{
    struct lineage *lineage = &raft->lineage;
    const struct configuration none = {0};
    while (raft->configuration.index >= index && raft->configuration.index != 0)
        put(raft, lineage->count > 0 ? &lineage->earlier[--lineage->count] : &none);
}

bool lineage_leaves(const struct raft *raft, u32 place, server_id *id)
{
    enum { TERMS = 5 };
    const struct lineage *lineage = &raft->lineage;
    const struct leaver *leaver = &lineage->left[place];
    *id = leaver->id;
    if (place >= lineage->left_count ||
        !configuration_has_removed(&raft->configuration, leaver->id))
        return false;
    return leaver->term + TERMS > raft->current_term ||
           raft->configuration.index > raft->commit_index;
}

bool lineage_has_lost_member(const struct raft *raft, u64 left_count)
{
    const struct lineage *lineage = &raft->lineage;
    for (u64 n = left_count; n != lineage->left_count; n++) {
        if (configuration_has_removed(&raft->configuration, lineage->left[n % SERVERS_MAX].id))
            return true;
    }
    return false;
}

const struct configuration *lineage_at(const struct raft *raft, u64 index)
{
    const struct lineage *lineage = &raft->lineage;
    if (raft->configuration.index <= index)
        return &raft->configuration;
    u32 i = lineage->count;
    while (i > 1 && lineage->earlier[i - 1].index > index)
        i--;
    ASSERT(i > 0 && lineage->earlier[i - 1].index <= index);
    return &lineage->earlier[i - 1];
}

const struct configuration *lineage_before_uncommitted(const struct raft *raft)
{
    const struct lineage *lineage = &raft->lineage;
    bool is_uncommitted = raft->configuration.index > raft->commit_index && lineage->count > 0;
    return is_uncommitted ? &lineage->earlier[lineage->count - 1] : &raft->configuration;
}

void lineage_replace(struct raft *raft, const struct configuration *configuration, bool resets)
{
    struct lineage *lineage = &raft->lineage;
    if (resets || raft->configuration.index <= configuration->index) {
        lineage->count = 0;
        put(raft, configuration);
    }
}
