/* operator_log.c - see operator_log.h. */
#include "server/replica/reporting/operator_log.h"

#include <string.h>

#include "common/clock.h"
#include "server/replica/snapshots/snapshot.h"
#include "server/rules/membership/bootstrap.h"
#include "server/rules/membership/lineage.h"
#include "server/rules/membership/membership.h"
#include "server/status/health.h"
#include "server/storage/deleted.h"

#define DEAD_VOTER_NS (3 * NS_PER_S) /* longer than a usual restart */

/* NULL: nothing has changed. */
static const char *member_change(const struct observed *seen, const struct observed_member *now)
{
    for (u32 i = 0; i < seen->member_count; i++) {
        const struct observed_member *before = &seen->members[i];
        if (before->id != now->id)
            continue;
        if (before->voter != now->voter)
            return now->voter ? "promoted to voter" : "demoted to learner";
        if (before->address_crc != now->address_crc)
            return "moved";
        return before->readmitted != now->readmitted ? "readmitted" : NULL;
    }
    return now->voter ? "added as a voter" : "added as a learner";
}

static void log_members(struct server *server, const struct configuration *now)
{
    struct observed *seen = &server->observed;
    struct observed_member members[SERVERS_MAX];
    for (u32 i = 0; i < now->count; i++) {
        const struct member *member = &now->members[i];
        members[i] = (struct observed_member){.id = member->id,
                                              .voter = configuration_is_voter(now, member->id),
                                              .address_crc = bootstrap_address_crc(member),
                                              .readmitted = member->readmission.entry.index};
        const char *change = member_change(seen, &members[i]);
        if (change != NULL && seen->configuration != 0)
            REPORT(server->world.report, REPORT_INFO, "server",
                   "member %" PRIu32 " at %s was %s event=membership index=%" PRIu64, member->id,
                   member->peer_address, change, now->index);
    }
    for (u32 i = 0; i < seen->member_count; i++) {
        if (configuration_member(now, seen->members[i].id) == NULL)
            REPORT(server->world.report, REPORT_INFO, "server",
                   "member %" PRIu32 " was removed event=membership index=%" PRIu64,
                   seen->members[i].id, now->index);
    }
    memcpy(seen->members, members, now->count * sizeof(members[0]));
    seen->member_count = now->count;
}

static void log_configuration(struct server *server)
{
    struct observed *seen = &server->observed;
    const struct configuration *now = lineage_at(&server->raft, server->raft.last_applied);
    if (now->index == seen->configuration)
        return;
    if (seen->configuration == 0 || now->feature != seen->level)
        REPORT(server->world.report, REPORT_INFO, "server",
               "the feature level %s %" PRIu32 " event=feature_level index=%" PRIu64,
               seen->configuration == 0 ? "is" : "rose to", now->feature, now->index);
    log_members(server, now);
    seen->dead_voters = seen->held = seen->lowering = 0;
    seen->level = now->feature;
    seen->configuration = now->index;
}

static const char *refusal_of(const struct quota_usage *usage)
{
    if (usage->memory_bytes != 0 &&
        quota_is_exceeded(usage->memory_bytes, usage->used_bytes, usage->evictable) &&
        strcmp(usage->memory_source, "advisory") != 0)
        return HEALTH_MEMORY_QUOTA;
    return quota_lacks_disk(usage) ? HEALTH_DISK_QUOTA : NULL;
}

static void log_quotas(struct server *server)
{
    struct observed *seen = &server->observed;
    const struct quota_usage *usage = &server->raft.usage;
    const char *refusal = refusal_of(usage);
    if (refusal != NULL && seen->refusal == NULL)
        REPORT_LIMITED(server->world.report, &seen->refusals, REPORT_WARN, "server",
                       "%s event=quota_exceeded bytes=%" PRIu64, refusal, usage->used_bytes);
    else if (refusal == NULL && seen->refusal != NULL)
        REPORT_LIMITED(server->world.report, &seen->refusals, REPORT_INFO, "server",
                       "the data is within its quotas again event=quota_cleared");
    seen->refusal = refusal;

    u64 limit = server->options.memory_bytes;
    bool oversized = usage->memory_bytes > health_quota_max(limit);
    if (oversized && !seen->oversized)
        REPORT(server->world.report, REPORT_WARN, "server",
               HEALTH_OVERSIZED " event=quota_oversized", usage->memory_bytes, limit,
               health_quota_max(limit));
    seen->oversized = oversized;
}

/* The server may remove its own snapshot while it replaces or repairs it. */
static bool expects_snapshot(const struct server *server)
{
    return server->raft.snapshot.last.index != 0 && server->raft.incoming.name.size == 0 &&
           server->repair.phase == REPAIR_NONE && !server_snapshot_is_going_on(server);
}

static void log_files(struct server *server)
{
    struct observed *seen = &server->observed;
    bool log = storage_log_is_deleted(server->storage);
    bool snapshot =
        expects_snapshot(server) &&
        storage_snapshot_is_deleted(server->storage, server->raft.snapshot.last,
                                    server->raft.snapshot.size, server->raft.snapshot.checksum);
    if (log && !seen->log_deleted)
        REPORT(server->world.report, REPORT_ERROR, "server", HEALTH_DELETED " event=files_deleted");
    else if (snapshot && !log && !seen->snapshot_deleted)
        REPORT(server->world.report, REPORT_WARN, "server",
               HEALTH_NO_SNAPSHOT " event=files_deleted", server->raft.self);
    seen->log_deleted = log;
    seen->snapshot_deleted = snapshot;
}

/* The silent voters, if removing them would let the cluster tolerate another failure. */
static member_set dead_voters(const struct raft *raft, const struct leadership *leadership,
                              u64 now_ns)
{
    const struct configuration *configuration = &raft->configuration;
    member_set dead = 0;
    for (u32 p = 0; p < configuration->count && configuration->joint == 0; p++) {
        const struct progress *peer = &leadership->peers[p];
        if (peer->id != raft->self && configuration->members[p].plan.change == 0 &&
            progress_is_silent(raft, peer, now_ns) && now_ns >= peer->contact_ns + DEAD_VOTER_NS)
            dead |= configuration->voters & (member_set)1 << p;
    }
    return health_removal_helps((u32)__builtin_popcountll(configuration->voters),
                                (u32)__builtin_popcountll(dead))
               ? dead
               : 0;
}

static void log_dead_voters(struct server *server, u64 now_ns)
{
    const struct raft *raft = &server->raft;
    member_set dead =
        server->lead != NULL ? dead_voters(raft, &server->lead->leadership, now_ns) : 0;
    for (u32 p = 0; p < raft->configuration.count; p++) {
        server_id id = raft->configuration.members[p].id;
        if (((dead & ~server->observed.dead_voters) >> p & 1) != 0)
            REPORT(server->world.report, REPORT_WARN, "server",
                   "server %" PRIu32 " does not answer: start it, or " HEALTH_REMOVE_DEAD
                   " event=dead_voter",
                   id, id);
    }
    server->observed.dead_voters = dead;
}

static void log_quota_drops(struct server *server)
{
    const struct raft *raft = &server->raft;
    const struct leadership *leadership = server->lead != NULL ? &server->lead->leadership : NULL;
    struct observed *seen = &server->observed;
    member_set held = 0;
    member_set lowering = 0;
    for (u32 p = 0; p < raft->configuration.count; p++) {
        char words[QUOTA_DROP_TEXT_SIZE];
        server_id id = raft->configuration.members[p].id;
        struct quota_drop drop = membership_quota_drop(raft, leadership, p);
        if (drop.quota == NULL)
            continue;
        held |= (member_set)membership_is_held(raft, leadership, p) << p;
        if (leadership != NULL && strcmp(drop.quota, "memory") == 0)
            lowering |= raft->configuration.voters & (member_set)1 << p;
        (void)health_quota_drop(drop.quota, drop.from_bytes, drop.to_bytes, words);
        if (((held & ~seen->held) >> p & 1) != 0)
            REPORT(server->world.report, REPORT_WARN, "server",
                   "server %" PRIu32 " " HEALTH_HELD "; " HEALTH_HELD_ADVICE
                   " event=promotion_held",
                   id, words, id);
        if (((lowering & ~seen->lowering) >> p & 1) != 0)
            REPORT(server->world.report, REPORT_INFO, "server",
                   "server %" PRIu32 " lowers %s event=quota_lowered", id, words);
    }
    seen->held = held;
    seen->lowering = lowering;
}

void operator_log_look(struct server *server, u64 now_ns)
{
    if (server->world.tell == NULL)
        return;
    log_configuration(server);
    log_quotas(server);
    if (now_ns < server->observed.files_at_ns)
        return;
    server->observed.files_at_ns = now_ns + NS_PER_S;
    log_files(server);
    log_dead_voters(server, now_ns);
    log_quota_drops(server);
}
