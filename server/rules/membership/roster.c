/* roster.c - a leader's peers are the members of its newest configuration, and for a while those
 * who leave: see replication.h. */
#include "common/memory.h"
#include "server/rules/membership/lineage.h"
#include "server/rules/replication.h"

/* "Volatile state on leaders": next_index is last log index + 1, match_index 0. */
static void begin_peer(struct raft *raft, struct progress *progress, server_id id, u64 now_ns)
{
    *progress = (struct progress){.id = id, .contact_ns = now_ns};
    replicate_anew(raft, progress);
}

static void begin_to_leave(const struct raft *raft, struct progress *progress)
{
    progress->leaves_at = raft->configuration.index;
    progress->parting_call = 0;
    progress->parted = false;
    progress->next_index = u64_min(progress->next_index, progress->leaves_at);
}

static void add_leaver(struct raft *raft, struct leadership *leadership, server_id id, u64 now_ns,
                       bool stranger)
{
    if (leadership->count == SERVERS_MAX || id == raft->self ||
        leadership_peer(leadership, id) != NULL)
        return;
    struct progress *progress = &leadership->peers[leadership->count++];
    begin_peer(raft, progress, id, now_ns);
    begin_to_leave(raft, progress);
    progress->stranger = stranger;
}

void leadership_begin_peers(struct raft *raft, struct leadership *leadership)
{
    leadership->count = 0;
    leadership_follow_members(raft, leadership);
    /* Who is about to leave may not have heard of it; and who has may have clients yet: the leader
     * of before, above all. */
    server_id id;
    for (u32 place = 0; place < SERVERS_MAX; place++) {
        if (lineage_leaves(raft, place, &id))
            add_leaver(raft, leadership, id, leadership->began_ns, false);
    }
}

void leadership_hear_candidate(struct raft *raft, struct leadership *leadership,
                               const struct message *request)
{
    bool asks = request->kind == MESSAGE_PRE_VOTE || request->kind == MESSAGE_REQUEST_VOTE;
    if (asks && raft->configuration.index <= raft->commit_index &&
        configuration_has_removed(&raft->configuration, request->from))
        add_leaver(raft, leadership, request->from, leadership->awake_ns, true);
}

void leadership_follow_members(struct raft *raft, struct leadership *leadership)
{
    const struct configuration *configuration = &raft->configuration;
    struct progress *before = memory_alloc(sizeof(leadership->peers));
    u32 count = leadership->count;
    memcpy(before, leadership->peers, count * sizeof(before[0]));
    for (u32 p = 0; p < configuration->count; p++) {
        server_id id = configuration->members[p].id;
        u32 i = 0;
        while (i < count && before[i].id != id)
            i++;
        if (i < count)
            leadership->peers[p] = before[i];
        else
            begin_peer(raft, &leadership->peers[p], id, leadership->awake_ns);
    }
    leadership->count = configuration->count;
    for (u32 i = 0; i < count && leadership->count < SERVERS_MAX; i++) {
        if (before[i].id == raft->self || configuration_position(configuration, before[i].id) >= 0)
            continue;
        struct progress *leaver = &leadership->peers[leadership->count++];
        *leaver = before[i];
        if (leaver->leaves_at == 0)
            begin_to_leave(raft, leaver);
    }
    memory_free(before);
}

bool leadership_serves(const struct leadership *leadership, server_id id)
{
    for (u32 i = 0; i < leadership->count; i++) {
        if (leadership->peers[i].id == id)
            return !leadership->peers[i].stranger;
    }
    return false;
}

void leadership_forget_parted(struct raft *raft, struct leadership *leadership)
{
    enum { PARTING_TIMEOUTS = 10 };
    u64 patience_ns = PARTING_TIMEOUTS * raft->election_timeout_ns_max;
    u32 i = raft->configuration.count;
    while (i < leadership->count) {
        const struct progress *leaver = &leadership->peers[i];
        bool ended = leaver->parted && leaver->gone;
        if (!ended && leadership->awake_ns < leaver->contact_ns + patience_ns) {
            i++;
            continue;
        }
        streams_forget(&raft->streams, leaver->id); /* nothing of it is taken any more */
        leadership->peers[i] = leadership->peers[--leadership->count];
    }
}
