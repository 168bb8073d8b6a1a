/* health.c - see health.h. */
#include "server/status/health.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "common/quantity.h"

static const char *const words[HEALTH_KINDS] = {
#define X(name, word, serves) [HEALTH_##name] = word,
    HEALTH_CHECKS(X)
#undef X
};

/* What it means when the check is not passed. */
static const enum health_verdict bad[HEALTH_KINDS] = {
#define X(name, word, serves) [HEALTH_##name] = (serves) ? HEALTH_IS_FAIL : HEALTH_IS_WARN,
    HEALTH_CHECKS(X)
#undef X
};

const char *health_word(enum health_kind kind)
{
    return words[kind];
}

const char *health_verdict_word(enum health_verdict verdict)
{
    static const char *const verdicts[] = {
#define X(name, word) [HEALTH_IS_##name] = word,
        HEALTH_VERDICTS(X)
#undef X
    };
    return verdicts[verdict];
}

static const char *rounded_bytes(u64 bytes, char text[QUANTITY_TEXT_SIZE])
{
    u64 unit = bytes >= 10 * MIB ? MIB : bytes >= 10 * KIB ? KIB : 1;
    return quantity_format_bytes(bytes / unit * unit, text);
}

const char *health_quota_drop(const char *quota, u64 from_bytes, u64 to_bytes,
                              char text[QUOTA_DROP_TEXT_SIZE])
{
    char from[QUANTITY_TEXT_SIZE];
    char to[QUANTITY_TEXT_SIZE];
    (void)snprintf(text, QUOTA_DROP_TEXT_SIZE, "the %.8s quota from %.20s to %.20s", quota,
                   from_bytes != 0 ? rounded_bytes(from_bytes, from) : "unlimited",
                   rounded_bytes(to_bytes, to));
    return text;
}

/* ---- what is wrong ---- */

static void PRINTF_LIKE(4, 5) say(struct health *health, enum health_kind kind,
                                  enum health_verdict verdict, const char *format, ...)
{
    struct health_check *check = &health->checks[kind];
    va_list arguments;
    check->verdict = verdict;
    va_start(arguments, format);
    (void)vsnprintf(check->why, sizeof(check->why), format, arguments);
    va_end(arguments);
}

/* It does not pass; `format` and what follows say why. */
#define COMPLAIN(health, kind, ...) say(health, kind, bad[kind], __VA_ARGS__)

static bool has_stalled(const struct server_status *status, const char *on)
{
    return (status->head.parts & STATUS_STALL) != 0 && strcmp(status->raft_stalled_on, on) == 0;
}

/* "1.2s" */
static const char *of_ms(u64 ms, char text[24])
{
    (void)snprintf(text, 24, "%" PRIu64 ".%" PRIu64 "s", ms / 1000, ms % 1000 / 100);
    return text;
}

static void judge_thread(const struct server_status *status, struct health *health)
{
    char lasts[24];
    if (has_stalled(status, "work"))
        COMPLAIN(health, HEALTH_THREAD, HEALTH_WORK_STALLED, of_ms(status->raft_stalled_ms, lasts));
    else if (has_stalled(status, "snapshot"))
        COMPLAIN(health, HEALTH_THREAD, "the server has been loading a snapshot for %s",
                 of_ms(status->raft_stalled_ms, lasts));
}

static void judge_disk(const struct server_status *status, struct health *health)
{
    char lasts[24];
    u64 slowest_ms = status->raft_disk_us_max_recent / 1000;
    if (has_stalled(status, "disk"))
        COMPLAIN(health, HEALTH_DISK, HEALTH_DISK_STALLED, of_ms(status->raft_stalled_ms, lasts));
    else if (status->raft_repairing)
        say(health, HEALTH_DISK, HEALTH_IS_WARN, "%s",
            status->raft_leader_id != 0
                ? HEALTH_DAMAGED
                : "the disk has lost entries, and there is no leader to recover them from");
    else if (slowest_ms >= HEALTH_SLOW_MS)
        say(health, HEALTH_DISK, HEALTH_IS_WARN,
            "the disk is slow: an operation took %s within the last minute",
            of_ms(slowest_ms, lasts));
}

static void judge_directory(const struct server_status *status, struct health *health)
{
    if (status->raft_log_deleted)
        COMPLAIN(health, HEALTH_DIRECTORY, "%s", HEALTH_DELETED);
    else if (status->raft_snapshot_deleted)
        say(health, HEALTH_DIRECTORY, HEALTH_IS_WARN, HEALTH_NO_SNAPSHOT,
            (server_id)status->raft_id);
}

/* ---- the others ---- */

static bool is_connected(const struct health_world *world, server_id id)
{
    for (u32 i = 0; i < world->connected_count; i++) {
        if (world->connected[i] == id)
            return true;
    }
    return false;
}

/* Why there is no leader, as far as one server can see it. */
static void judge_leader(const struct server_status *status, const struct health_world *world,
                         struct health *health)
{
    u32 voters = 0;
    u32 reached = 0;
    if (status->raft_leader_id != SERVER_NONE)
        return;
    for (u32 i = 0; i < status->raft_members; i++) {
        const struct status_member *member = &status->member[i];
        if (!member->voter)
            continue;
        voters++;
        reached +=
            member->head.server == status->raft_id || is_connected(world, member->head.server);
    }
    if (status->raft_blank)
        COMPLAIN(health, HEALTH_LEADER,
                 "no leader: this server has not joined a cluster yet; a first start needs ALL "
                 "configured servers running, with identical server lines");
    else if (reached * 2 <= voters)
        COMPLAIN(health, HEALTH_LEADER,
                 "no leader, and no quorum: of %" PRIu32 " voters %" PRIu32
                 " can be reached, including this server; a quorum is %" PRIu32,
                 voters, reached, voters / 2 + 1);
    else
        COMPLAIN(health, HEALTH_LEADER,
                 "no leader is known in term %" PRIu64 ": an election is in progress",
                 status->raft_current_term);
}

static void judge_links(const struct server_status *status, const struct health_world *world,
                        struct health *health)
{
    char lasts[24];
    for (u32 i = 0; i < status->peer_count; i++) {
        const struct status_peer *peer = &status->peers[i];
        if (peer->stuck_ms >= HEALTH_STUCK_MS && !peer->no_space && !peer->gone)
            COMPLAIN(health, HEALTH_LINKS,
                     "server %" PRIu32 " has acknowledged no new entries for %s", peer->head.server,
                     of_ms(peer->stuck_ms, lasts));
    }
    if (world->unreachable_count > 0)
        COMPLAIN(health, HEALTH_LINKS, "it cannot reach server %" PRIu32 "%s",
                 world->unreachable[0], world->unreachable_count > 1 ? " and others" : "");
    for (u32 i = 0; i < world->unreachable_count; i++) {
        if (world->unreachable[i] == status->raft_leader_id)
            COMPLAIN(health, HEALTH_LEADER, "it cannot send to the leader, server %" PRIu32,
                     world->unreachable[i]);
    }
}

static void judge_applied(const struct server_status *status, struct health *health)
{
    char lasts[24];
    if (status->raft_trails_ms < HEALTH_APPLY_MS)
        return;
    if (status->raft_last_applied == 0) /* the log of a restored cluster does not start at 1 */
        COMPLAIN(health, HEALTH_APPLIED, "it has been waiting for its initial state for %s",
                 of_ms(status->raft_trails_ms, lasts));
    else
        COMPLAIN(health, HEALTH_APPLIED, "lagging by %" PRIu64 " committed entries for %s",
                 status->raft_known_commit_index - status->raft_last_applied,
                 of_ms(status->raft_trails_ms, lasts));
}

static void judge_expiry(const struct server_status *status, struct health *health)
{
    char lasts[24];
    if (status->raft_expiry_hold_ms >= HEALTH_EXPIRY_MS)
        COMPLAIN(health, HEALTH_EXPIRY, "commands have been held for %s while overdue keys expire",
                 of_ms(status->raft_expiry_hold_ms, lasts));
}

/* A full cache is healthy, so quotas are judged by the keys that cannot be evicted. */
static u64 kept_bytes(const struct server_status *status)
{
    return status->raft_state_bytes - status->raft_evictable_bytes;
}

static const char *kept_subject(const struct server_status *status)
{
    return status->raft_evictable_bytes != 0 ? "keys that cannot be evicted use" : "the data uses";
}

/* The log's next file is made long before it is needed, so there is time left to make room. */
static void judge_room(const struct server_status *status, const struct health_world *world,
                       struct health *health)
{
    char left[QUANTITY_TEXT_SIZE];
    char next[QUANTITY_TEXT_SIZE];
    u64 quota = status->raft_disk_quota_bytes;
    if (status->raft_full)
        COMPLAIN(health, HEALTH_ROOM, "%s", HEALTH_FULL);
    else if (status->raft_out_of_descriptors)
        COMPLAIN(health, HEALTH_ROOM, "%s", HEALTH_NO_DESCRIPTORS);
    else if (status->raft_writes_blocked)
        COMPLAIN(health, HEALTH_ROOM, "writes are refused: too few voters can extend their logs");
    else if (quota != 0 && kept_bytes(status) > quota - quota / 5)
        say(health, HEALTH_ROOM, HEALTH_IS_WARN,
            "%s %" PRIu64 " bytes, and the disk quota is %" PRIu64
            ": delete keys or add disk space",
            kept_subject(status), kept_bytes(status), quota);
    else if (world->free_bytes < world->log_file_bytes)
        say(health, HEALTH_ROOM, HEALTH_IS_WARN,
            "the disk has %s left, and the next log segment needs %s: it will be full soon",
            quantity_format_bytes(world->free_bytes, left),
            quantity_format_bytes(world->log_file_bytes, next));
}

/* Only a warning, even above the quota: clients must still reach the server to delete keys. */
static void judge_memory(const struct server_status *status, struct health *health)
{
    u64 quota = status->raft_memory_quota_bytes;
    u64 used = kept_bytes(status);
    const char *advice = "delete keys or raise maxmemory";
    if (quota == 0 || used < quota - quota / 5)
        return;
    if (strcmp(status->raft_memory_quota_source, "advisory") == 0)
        advice = "an upgraded cluster does not enforce it; set maxmemory";
    else if (used > quota)
        advice = "writes that add data get -OOM; delete keys or raise maxmemory";
    COMPLAIN(health, HEALTH_MEMORY, "%s %" PRIu64 "%% of the memory quota of %" PRIu64 " bytes: %s",
             kept_subject(status), used * 100 / quota, quota, advice);
}

static void judge_eviction(const struct server_status *status, struct health *health)
{
    if (status->eviction_conflict != nullptr)
        COMPLAIN(health, HEALTH_MEMORY,
                 "this server's %s is not in force: give all voters the same line and finish any "
                 "upgrade, or use CONFIG SET",
                 status->eviction_conflict);
}

static void judge_quota_size(const struct server_status *status, const struct health_world *world,
                             struct health *health)
{
    u64 most = health_quota_max(world->memory_bytes);
    if (status->raft_memory_quota_bytes > most && !status->raft_quota_exceeded)
        COMPLAIN(health, HEALTH_MEMORY, HEALTH_OVERSIZED, status->raft_memory_quota_bytes,
                 world->memory_bytes, most);
}

static void judge_clients(const struct health_world *world, struct health *health)
{
    if (world->clients_max != 0 && world->clients >= world->clients_max - world->clients_max / 10)
        COMPLAIN(health, HEALTH_CLIENTS,
                 "%" PRIu32 " clients are connected, and the limit is %" PRIu32
                 ": see CLIENT LIST, then set timeout or raise max-clients",
                 world->clients, world->clients_max);
    if (world->logins[0] != '\0')
        COMPLAIN(health, HEALTH_PASSWORD, "%s", world->logins);
}

/* The quota counts only the data, and cannot prevent this. */
static void judge_resident(const struct health_world *world, struct health *health)
{
    u64 limit = world->memory_bytes;
    if (limit != 0 && world->resident_bytes >= limit - limit / 10)
        COMPLAIN(
            health, HEALTH_MEMORY,
            "resident memory is %" PRIu64 "%% of the limit of %" PRIu64
            " bytes: restart the servers one at a time to defragment it, delete keys or add memory",
            world->resident_bytes * 100 / limit, limit);
}

static void judge_clock_offset(const struct server_status *status, struct health *health)
{
    char offset[24];
    u64 offset_ms = u64_max(status->raft_clock_ahead_ms, status->raft_clock_behind_ms);
    if (offset_ms >= HEALTH_CLOCK_OFFSET_MS)
        COMPLAIN(health, HEALTH_CLOCK,
                 "the wall clock is %s %s the majority's: check this host's time synchronisation",
                 of_ms(offset_ms, offset),
                 status->raft_clock_ahead_ms != 0 ? "ahead of" : "behind");
}

static void judge_clock(const struct server_status *status, struct health *health)
{
    u64 rate_ppm = status->raft_clock_rate_ppm;
    if (rate_ppm == 0 ||
        (rate_ppm + HEALTH_CLOCK_PPM >= 1000000 && rate_ppm <= 1000000 + HEALTH_CLOCK_PPM))
        return;
    bool fast = rate_ppm > 1000000;
    u64 off_ppm = fast ? rate_ppm - 1000000 : 1000000 - rate_ppm;
    COMPLAIN(health, HEALTH_CLOCK,
             "the clock runs %" PRIu64 ".%" PRIu64
             " %% %s than the leader's: keys and leases expire at the wrong time",
             off_ppm / 10000, off_ppm % 10000 / 1000, fast ? "faster" : "slower");
}

static void judge_identities(const struct server_status *status, struct health *health)
{
    if (!status->raft_may_vote && !status->raft_blank)
        COMPLAIN(health, HEALTH_VOTE, HEALTH_UNRECOGNISED, (server_id)status->raft_id);
    if (status->stranger_count > 0)
        COMPLAIN(health, HEALTH_RECOGNISED, "server %" PRIu32 " has an identity mismatch: %s",
                 status->strangers[0].head.server, status->strangers[0].why);
}

static void judge_digest(const struct server_status *status, struct health *health)
{
    if (status->raft_diverged)
        say(health, HEALTH_DIGEST, status->raft_quarantined ? HEALTH_IS_FAIL : HEALTH_IS_WARN,
            HEALTH_DIVERGED, (server_id)status->raft_id);
    else if (status->raft_disputed)
        say(health, HEALTH_DIGEST, HEALTH_IS_WARN, "%s", HEALTH_DISPUTED);
    else if (status->raft_state_corrupt)
        say(health, HEALTH_DIGEST, HEALTH_IS_WARN, "%s", HEALTH_CORRUPT);
    else if (status->raft_digest_paused)
        say(health, HEALTH_DIGEST, HEALTH_IS_WARN,
            "replies are not compared until all members run the same state machine version at "
            "feature level 11, and none has diverged");
}

static void judge_history(const struct server_status *status, struct health *health)
{
    if ((status->head.parts & STATUS_LEADER) != 0 && status->raft_follower_ahead != SERVER_NONE)
        COMPLAIN(health, HEALTH_HISTORY,
                 "server %" PRIu64
                 " has committed entries that the leader lacks: " HEALTH_LOST_COMMIT,
                 status->raft_follower_ahead);
}

/* ---- cluster.conf ---- */

static const struct status_member *member_of(const struct server_status *status, server_id id)
{
    for (u32 i = 0; i < status->raft_members; i++) {
        if (status->member[i].head.server == id)
            return &status->member[i];
    }
    return NULL;
}

static void judge_members(const struct server_status *status, const struct configuration *written,
                          struct health *health)
{
    if (written == NULL || status->raft_members == 0)
        return;
    for (u32 i = 0; i < written->count; i++) {
        const struct member *line = &written->members[i];
        const struct status_member *member = member_of(status, line->id);
        if (member == NULL)
            COMPLAIN(health, HEALTH_MEMBERS,
                     "cluster.conf lists server %" PRIu32 ", which is not a member", line->id);
        else if (strcmp(member->peer, line->peer_address) != 0 ||
                 strcmp(member->client, line->client_address) != 0)
            COMPLAIN(health, HEALTH_MEMBERS,
                     "cluster.conf and the cluster disagree on the address of server %" PRIu32,
                     line->id);
    }
    for (u32 i = 0; i < status->raft_members; i++) {
        server_id id = status->member[i].head.server;
        if (configuration_member(written, id) == NULL)
            COMPLAIN(health, HEALTH_MEMBERS,
                     "server %" PRIu32 " is a member, but is not listed in cluster.conf", id);
    }
}

static void judge_promotion(const struct server_status *status, struct health *health)
{
    char drop[QUOTA_DROP_TEXT_SIZE];
    const struct status_member *self = member_of(status, (server_id)status->raft_id);
    if (self != NULL && self->held)
        COMPLAIN(health, HEALTH_PROMOTION, "it " HEALTH_HELD "; " HEALTH_HELD_ADVICE,
                 health_quota_drop(self->lowers, self->quota_from, self->quota_to, drop),
                 self->head.server);
}

/* Only warnings: either cluster may be the one to keep, and the server may be reachable anyway. */
static void judge_network(const struct health_world *world, struct health *health)
{
    if (world->other_server != SERVER_NONE)
        COMPLAIN(health, HEALTH_CLUSTERS,
                 "two clusters meet at a member's address: server %" PRIu32
                 " of cluster %016" PRIx64
                 " is running too, and both clusters may accept writes and grant the same lock",
                 world->other_server, world->other_cluster);
    if (world->address[0] != '\0')
        COMPLAIN(health, HEALTH_ADDRESS, "%s", world->address);
}

/* ---- all of it ---- */

/* A server that lacks space still serves reads and deletes, and fails `applied` once it falls
 * behind. It turns its clients away only if the leader has space to offer them. */
static bool is_ready(const struct server_status *status, const struct health *health)
{
    bool stays = status->raft_leader_id == status->raft_id || status->leader_lacks_space;
    for (u32 kind = 0; kind < HEALTH_KINDS; kind++) {
        if (health->checks[kind].verdict == HEALTH_IS_FAIL && !(kind == HEALTH_ROOM && stays))
            return false;
    }
    return true;
}

void health_judge(const struct server_status *status, const struct health_world *world,
                  struct health *health)
{
    *health = (struct health){.alive = !has_stalled(status, "work") ||
                                       status->raft_stalled_ms < HEALTH_ALIVE_MS};
    judge_thread(status, health);
    judge_disk(status, health);
    judge_clients(world, health);
    judge_network(world, health);
    if (world->certificate[0] != '\0')
        COMPLAIN(health, HEALTH_CERTIFICATE, "%s", world->certificate);
    if (world->restart[0] != '\0')
        COMPLAIN(health, HEALTH_RESTART, "%s", world->restart);
    if ((status->head.parts & STATUS_SERVER) != 0) {
        judge_leader(status, world, health);
        judge_links(status, world, health);
        judge_directory(status, health);
        judge_applied(status, health);
        judge_expiry(status, health);
        judge_room(status, world, health);
        judge_eviction(status, health);
        judge_memory(status, health);
        judge_quota_size(status, world, health);
        judge_resident(world, health);
        judge_clock_offset(status, health);
        judge_clock(status, health);
        judge_digest(status, health);
        judge_history(status, health);
        judge_identities(status, health);
        judge_members(status, world->written, health);
        judge_promotion(status, health);
    } else {
        COMPLAIN(health, HEALTH_LEADER, "no status is available yet");
    }
    health->ready = is_ready(status, health);
}

void health_write(const struct health *health, struct buffer *to)
{
    buffer_append_format(to, "alive:%d\r\nready:%d\r\n", health->alive, health->ready);
    for (u32 kind = 0; kind < HEALTH_KINDS; kind++) {
        const struct health_check *check = &health->checks[kind];
        buffer_append_format(to, "%s:%s%s%s\r\n", words[kind], health_verdict_word(check->verdict),
                             check->why[0] != '\0' ? " " : "", check->why);
    }
}
