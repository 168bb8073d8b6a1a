/* news.c - see news.h. */
#include "server/replica/reporting/news.h"

#include "common/clock.h"
#include "server/include/mailraft.h"
#include "server/rules/membership/lineage.h"

static void tell(const struct server *server, enum mailraft_event_kind kind, server_id whom,
                 u64 before, u64 now)
{
    const struct mailraft_event event = {.size = sizeof(event),
                                         .kind = kind,
                                         .server = whom,
                                         .term = server->raft.current_term,
                                         .before = before,
                                         .now = now};
    server->world.tell(server->world.tell_context, &event);
}

/* Tells it if it has changed, and remembers it. */
static void compare(const struct server *server, enum mailraft_event_kind kind, u64 *told, u64 now)
{
    u64 before = *told;
    *told = now;
    if (now != before)
        tell(server, kind, SERVER_NONE, before, now);
}

/* ---- members ---- */

static bool contains(const server_id *ids, u32 count, server_id id)
{
    for (u32 i = 0; i < count; i++) {
        if (ids[i] == id)
            return true;
    }
    return false;
}

static void compare_members(const struct server *server, struct server_news *told,
                            const struct configuration *now)
{
    server_id before[SERVERS_MAX];
    u32 count = told->member_count;
    memcpy(before, told->members, sizeof(before));
    told->member_count = now->count;
    for (u32 i = 0; i < now->count; i++) {
        told->members[i] = now->members[i].id;
        if (!contains(before, count, told->members[i]))
            tell(server, MAILRAFT_EVENT_MEMBER_ADDED, told->members[i], 0, now->index);
    }
    for (u32 i = 0; i < count; i++) {
        if (!contains(told->members, told->member_count, before[i]))
            tell(server, MAILRAFT_EVENT_MEMBER_REMOVED, before[i], 0, now->index);
    }
}

/* The number of the newest change that this configuration knows of. */
static u64 newest_change(const struct configuration *configuration)
{
    u64 newest = u64_max(configuration->joint, configuration->ended.change);
    for (u32 i = 0; i < configuration->count; i++)
        newest = u64_max(newest, configuration->members[i].plan.change);
    return newest;
}

static void compare_configuration(const struct server *server, struct server_news *told)
{
    const struct configuration *now = lineage_at(&server->raft, server->raft.last_applied);
    if (now->index == told->configuration)
        return;
    told->configuration = now->index;
    u64 change = newest_change(now);
    if (change > told->change) {
        told->change = change;
        tell(server, MAILRAFT_EVENT_CHANGE_BEGUN, now->ended.who, 0, change);
    }
    compare_members(server, told, now);
    if (now->ended.change > told->ended) {
        told->ended = now->ended.change;
        tell(server,
             now->ended.how == CHANGE_DONE ? MAILRAFT_EVENT_CHANGE_DONE
                                           : MAILRAFT_EVENT_CHANGE_FAILED,
             now->ended.who, 0, now->ended.change);
    }
}

/* ---- who hears whom ---- */

/* Of another leader than before the first word is neither late nor in time. */
static void compare_heartbeat(const struct server *server, struct server_news *told)
{
    const struct raft *raft = &server->raft;
    u64 heard_ns = raft->leader_heard_ns;
    if (heard_ns == 0 || heard_ns == told->heard_ns || raft->leader == SERVER_NONE ||
        raft->leader == raft->self)
        return;
    u64 since_ns = raft->leader == told->heard ? heard_ns - told->heard_ns : 0;
    u64 late_ns = raft->election_timeout_ns_min / 5 * 4;
    told->heard = raft->leader;
    told->heard_ns = heard_ns;
    tell(server, MAILRAFT_EVENT_HEARTBEAT, raft->leader, 0, since_ns);
    if (since_ns > late_ns)
        tell(server, MAILRAFT_EVENT_HEARTBEAT_LATE, raft->leader, late_ns, since_ns);
}

static void compare_peers(const struct server *server, struct server_news *told, u64 now_ns)
{
    const struct raft *raft = &server->raft;
    const struct leadership *leadership = &server->lead->leadership;
    for (u32 i = 0; i < leadership->count; i++) {
        const struct progress *progress = &leadership->peers[i];
        if (progress->id == raft->self || !progress_is_silent(raft, progress, now_ns) ||
            (told->silent[i].id == progress->id &&
             told->silent[i].contact_ns == progress->contact_ns))
            continue;
        told->silent[i].id = progress->id;
        told->silent[i].contact_ns = progress->contact_ns;
        tell(server, MAILRAFT_EVENT_SILENT, progress->id, raft->election_timeout_ns_min,
             now_ns - progress->contact_ns);
    }
}

/* ---- snapshots and the disk ---- */

static void compare_snapshots(const struct server *server, struct server_news *told)
{
    const struct server_snapshot *snapshot = &server->snapshot;
    u64 index = server->raft.snapshot.last.index;
    if (snapshot->installed != told->installed)
        tell(server, MAILRAFT_EVENT_SNAPSHOT_INSTALLED, SERVER_NONE, told->last_applied, index);
    else if (snapshot->taken != told->taken)
        tell(server, MAILRAFT_EVENT_SNAPSHOT_TAKEN, SERVER_NONE, told->snapshot_index, index);
    told->installed = snapshot->installed;
    told->taken = snapshot->taken;
    told->snapshot_index = index;
    told->last_applied = server->raft.last_applied;
}

static void compare_disk(const struct server *server, struct server_news *told)
{
    const struct slow_sync *slow = &storage_timing(server->storage)->slow;
    bool full = server_disk_is_full(server);
    if (slow->waits != told->slow_waits)
        tell(server, MAILRAFT_EVENT_DISK_SLOW, SERVER_NONE, server->options.slow_sync_ns,
             slow->last_ns);
    if (full != told->full)
        tell(server, MAILRAFT_EVENT_DISK_FULL, SERVER_NONE, told->full, full);
    told->slow_waits = slow->waits;
    told->full = full;
}

/* ---- all of it ---- */

static enum mailraft_state state_of(enum raft_state state)
{
    static const enum mailraft_state states[] = {[RAFT_FOLLOWER] = MAILRAFT_STATE_FOLLOWER,
                                                 [RAFT_CANDIDATE] = MAILRAFT_STATE_CANDIDATE,
                                                 [RAFT_LEADER] = MAILRAFT_STATE_LEADER,
                                                 [RAFT_STOPPED] = MAILRAFT_STATE_STOPPED};
    return states[state];
}

static enum mailraft_divergence divergence_of(const struct raft *raft)
{
    enum digest_verdict verdict = raft->divergence.own.verdict;
    return verdict == DIGEST_DIVERGED   ? MAILRAFT_DIVERGENCE_MINORITY
           : verdict == DIGEST_DISPUTED ? MAILRAFT_DIVERGENCE_DISPUTED
                                        : MAILRAFT_DIVERGENCE_NONE;
}

void news_begin(struct server *server)
{
    if (server->world.tell == NULL)
        return;
    const struct raft *raft = &server->raft;
    const struct configuration *configuration = lineage_at(raft, raft->last_applied);
    server->news = (struct server_news){.state = RAFT_STOPPED,
                                        .term = raft->current_term,
                                        .commit_index = raft->commit_index,
                                        .last_applied = raft->last_applied,
                                        .snapshot_index = raft->snapshot.last.index,
                                        .slow_waits = storage_timing(server->storage)->slow.waits,
                                        .configuration = configuration->index,
                                        .change = newest_change(configuration),
                                        .ended = configuration->ended.change,
                                        .member_count = configuration->count};
    for (u32 i = 0; i < configuration->count; i++)
        server->news.members[i] = configuration->members[i].id;
    news_look(server);
}

void news_look(struct server *server)
{
    if (server->world.tell == NULL)
        return;
    struct server_news *told = &server->news;
    const struct raft *raft = &server->raft;
    u64 leader = told->leader;
    enum raft_state before = told->state;
    compare(server, MAILRAFT_EVENT_TERM, &told->term, raft->current_term);
    told->state = server->state;
    if (before != server->state)
        tell(server, MAILRAFT_EVENT_STATE, SERVER_NONE, state_of(before), state_of(server->state));
    compare(server, MAILRAFT_EVENT_LEADER, &leader, observed_leader(raft));
    told->leader = observed_leader(raft);
    if (raft->leader != SERVER_NONE && raft->leader != told->last_leader) {
        told->leader_changes += told->last_leader != SERVER_NONE;
        told->last_leader = raft->leader;
    }
    compare_heartbeat(server, told);
    compare_snapshots(server, told);
    compare(server, MAILRAFT_EVENT_COMMIT, &told->commit_index, raft->commit_index);
    compare_configuration(server, told);
    compare_disk(server, told);
    compare(server, MAILRAFT_EVENT_DIVERGED, &told->divergence, divergence_of(raft));
    if (server->lead != NULL) {
        u64 now_ns = server->loop_time.began_ns; /* of the round: no clock is read for this */
        compare_peers(server, told, now_ns != 0 ? now_ns : clock_monotonic_ns());
    }
}

void news_open_mail(struct server *server, const struct mail *mail)
{
    if (server->world.tell == NULL)
        return;
    if (mail->kind == MAIL_CONNECTED)
        tell(server, MAILRAFT_EVENT_CONNECTED, mail->as.peer, 0, 1);
    else if (mail->kind == MAIL_DISCONNECTED)
        tell(server, MAILRAFT_EVENT_DISCONNECTED, mail->as.peer, 1, 0);
}
