/* look.c - what can be asked of a cluster. */
#include <inttypes.h>
#include <string.h>

#include "common/bytes.h"
#include "common/crc32c.h"
#include "common/value.h"
#include "server/kv/kv.h"
#include "server/rules/identity/rollback.h"
#include "server/rules/identity/trust.h"
#include "server/rules/membership/lineage.h"
#include "tools/raftsim/world/inside.h"

#define U64 "%" PRIu64

bool cluster_has_guest(const struct cluster *cluster)
{
    return cluster->config.guest != NULL;
}

u32 cluster_server_count(const struct cluster *cluster)
{
    return cluster->count;
}

cluster_set cluster_all(const struct cluster *cluster)
{
    cluster_set all = (cluster_set_of(cluster->config.servers) << 1) - 2;
    for (server_id id = cluster->config.servers + 1; id <= cluster->count; id++) {
        if (cluster->servers[id].state != PROCESS_OFF)
            all |= cluster_set_of(id);
    }
    return all;
}

enum cluster_process cluster_process(const struct cluster *cluster, server_id server)
{
    return cluster->servers[server].state;
}

bool cluster_is_live(const struct cluster *cluster, server_id server)
{
    return sim_server_is_live(&cluster->servers[server]);
}

const struct error *cluster_stop_reason(const struct cluster *cluster, server_id server)
{
    return &cluster->servers[server].stop_reason;
}

/* ---- leaders ---- */

server_id cluster_leader(const struct cluster *cluster)
{
    server_id leader = SERVER_NONE;
    u64 term = 0;
    for (server_id id = 1; id <= cluster->count; id++) {
        if (!cluster_is_live(cluster, id) || cluster_state(cluster, id) != RAFT_LEADER)
            continue;
        if (cluster_term(cluster, id) > term) {
            leader = id;
            term = cluster_term(cluster, id);
        }
    }
    return leader;
}

cluster_set cluster_leaders(const struct cluster *cluster)
{
    cluster_set leaders = 0;
    for (server_id id = 1; id <= cluster->count; id++) {
        if (cluster_is_live(cluster, id) && cluster_state(cluster, id) == RAFT_LEADER)
            leaders |= cluster_set_of(id);
    }
    return leaders;
}

cluster_set cluster_majority(const struct cluster *cluster)
{
    server_id leader = cluster_leader(cluster);
    if (leader == SERVER_NONE)
        return 0;
    cluster_set set = cluster_set_of(leader);
    cluster_set voters = cluster_voters(cluster);
    for (server_id id = 1; id <= cluster->count; id++) {
        if (cluster_set_has(voters, id) && cluster_set_count(set) <= cluster_set_count(voters) / 2)
            set |= cluster_set_of(id);
    }
    return set;
}

/* ---- one server ---- */

enum raft_state cluster_state(const struct cluster *cluster, server_id server)
{
    const struct sim_server *s = &cluster->servers[server];
    return s->server != NULL ? s->server->state : RAFT_STOPPED;
}

u64 cluster_term(const struct cluster *cluster, server_id server)
{
    const struct sim_server *s = &cluster->servers[server];
    return s->server != NULL ? s->server->raft.current_term : s->last_term;
}

u64 cluster_commit_index(const struct cluster *cluster, server_id server)
{
    const struct sim_server *s = &cluster->servers[server];
    return s->server != NULL ? s->server->raft.commit_index : s->last_commit;
}

u64 cluster_applied_index(const struct cluster *cluster, server_id server)
{
    const struct sim_server *s = &cluster->servers[server];
    return s->server != NULL ? s->server->raft.last_applied : s->last_applied;
}

u64 cluster_last_index(const struct cluster *cluster, server_id server)
{
    const struct sim_server *s = &cluster->servers[server];
    return s->server != NULL ? s->server->raft.log.last_index
                             : cluster->checks.servers[server].last_index;
}

u64 cluster_log_term(const struct cluster *cluster, server_id server, u64 index)
{
    const struct sim_server *s = &cluster->servers[server];
    if (index == 0 || index > cluster_last_index(cluster, server))
        return 0;
    return s->server != NULL && index >= s->server->raft.log.base.index
               ? log_term_at(&s->server->raft.log, index)
               : cluster->checks.servers[server].terms[checks_slot(&cluster->checks, index)];
}

u64 cluster_snapshot_index(const struct cluster *cluster, server_id server)
{
    const struct sim_server *s = &cluster->servers[server];
    return s->server != NULL ? s->server->raft.snapshot.last.index : 0;
}

u32 cluster_said(const struct cluster *cluster, server_id server, const char *text)
{
    const struct sim_server *s = &cluster->servers[server];
    const char *end = s->said + s->said_size;
    u32 count = 0;
    for (const char *line = s->said; line < end;) {
        const char *newline = memchr(line, '\n', (size_t)(end - line));
        ASSERT(newline != NULL); /* only whole lines are kept */
        count += memmem(line, (size_t)(newline + 1 - line), text, strlen(text)) != NULL;
        line = newline + 1;
    }
    return count;
}

static void add_log_bytes(void *context, const char *path, u64 size)
{
    u64 *bytes = context;
    if (strncmp(path, "log/", 4) == 0)
        *bytes += size;
}

u64 cluster_log_bytes(const struct cluster *cluster, server_id server)
{
    u64 bytes = 0;
    disk_each_file(&cluster->servers[server].disk, add_log_bytes, &bytes);
    return bytes;
}

/* ---- who is recognised ---- */

bool cluster_distrusts(const struct cluster *cluster, server_id by, server_id server)
{
    const struct server *judge = cluster->servers[by].server;
    if (judge == NULL || !cluster_is_live(cluster, by))
        return false;
    const struct raft *raft = &judge->raft;
    if (by != server)
        return trust_mismatch(raft, server) != DISTRUST_NONE;
    const struct member *member = configuration_member(&raft->configuration, server);
    bool was_demoted = member != NULL && member->readmission.entry.index != 0;
    return raft->trust.own.non_voter ||
           ((was_demoted || raft->trust.own.readmitted != 0) && !trust_may_vote(raft));
}

/* A server whose disk is stalled can have a start in memory that it has not yet written. Start IDs
 * are random, so the search needs no knowledge of the format. */
static bool has_saved_start(const struct disk *disk, u64 start_id)
{
    u8 file[2 * 4096];
    u8 wanted[sizeof(start_id)];
    store_u64(wanted, start_id);
    size_t size = disk_peek(disk, "peers", 0, file, sizeof(file));
    return !disk_is_unsynced(disk, "peers") && memmem(file, size, wanted, sizeof(wanted)) != NULL;
}

bool cluster_has_met(const struct cluster *cluster, server_id by, server_id server)
{
    const struct identity *own = &cluster->servers[server].server->raft.trust.own;
    const struct server *other = cluster->servers[by].server;
    const struct known_peer *met =
        other == NULL ? NULL : rollback_find(&other->raft.trust, server, own);
    return met != NULL && met->start_count == own->start_count && met->start_id == own->starts[0] &&
           has_saved_start(&cluster->servers[by].disk, met->start_id);
}

bool cluster_is_well_known(const struct cluster *cluster, server_id server)
{
    if (cluster->servers[server].server == NULL)
        return false;
    for (server_id id = 1; id <= cluster->count; id++) {
        if (id != server && cluster_set_has(cluster->members.all, id) &&
            !cluster_has_met(cluster, id, server))
            return false;
    }
    return true;
}

cluster_set cluster_lost(const struct cluster *cluster)
{
    cluster_set lost = 0;
    for (server_id id = 1; id <= cluster->count; id++) {
        if (cluster->checks.servers[id].lost && cluster_set_has(cluster->members.all, id))
            lost |= cluster_set_of(id);
    }
    return lost;
}

/* ---- what it holds ---- */

u64 cluster_digest(const struct cluster *cluster, server_id server)
{
    const struct sim_server *s = &cluster->servers[server];
    return s->server != NULL ? s->server->machine->ops->digest(s->server->machine) : s->last_digest;
}

/* A read of one argument, of this server's own machine. What that keeps for itself meanwhile, and
 * the answer, are the server's memory. */
static void ask_machine(struct cluster *cluster, server_id server, enum kv_command read,
                        const struct kv_argument *argument, struct buffer *answer)
{
    struct sim_server *s = &cluster->servers[server];
    const struct kv_limits limits = {.key_bytes_max = 64 * 1024,
                                     .value_bytes_max = 1024 * 1024,
                                     .answer_bytes_max = 1024 * 1024};
    size_t size = kv_command_size(argument, 1);
    u8 *command = sim_alloc(size);
    kv_command_encode(&limits, read, argument, 1, command);
    struct process *before = process_enter(&cluster->world, s->process);
    const struct raft *raft = &s->server->raft;
    const struct machine_context context = {.level = lineage_at(raft, raft->last_applied)->feature};
    s->server->machine->ops->read(s->server->machine, &context, command, size, answer);
    sim_free(command);
    (void)process_enter(&cluster->world, before);
}

u64 cluster_machine_contents(struct cluster *cluster, server_id server)
{
    const struct kv_argument all = {(const u8 *)"*", 1};
    struct buffer keys;
    struct buffer value;
    buffer_init(&keys);
    buffer_init(&value);
    ask_machine(cluster, server, KV_KEYS, &all, &keys);
    struct value key;
    u64 contents = 0;
    for (size_t at = value_read(keys.data, keys.size, &key); at < keys.size;) {
        at += value_read(keys.data + at, keys.size - at, &key);
        struct kv_argument name = {key.data, (u32)key.size};
        buffer_clear(&value);
        ask_machine(cluster, server, KV_GET, &name, &value);
        /* In whatever order they come. */
        contents += (u64)crc32c(crc32c(1, name.data, name.size), value.data, value.size) << 16;
    }
    struct process *before = process_enter(&cluster->world, cluster->servers[server].process);
    buffer_deinit(&keys);
    buffer_deinit(&value);
    (void)process_enter(&cluster->world, before);
    return contents;
}

bool cluster_machine_value(struct cluster *cluster, server_id server, const char *key,
                           struct buffer *value)
{
    struct sim_server *s = &cluster->servers[server];
    if (s->server == NULL)
        return false;
    const struct kv_argument argument = {(const u8 *)key, (u32)strlen(key)};
    struct buffer answer;
    buffer_init(&answer);
    if (cluster_has_guest(cluster))
        guest_ask(s, key, &answer);
    else
        ask_machine(cluster, server, KV_GET, &argument, &answer);
    /* "$3\r\nabc\r\n", or a null */
    bool found = answer.size > 0 && answer.data[0] == '$' && answer.data[1] != '-';
    if (found) {
        const u8 *end = memchr(answer.data, '\n', answer.size);
        ASSERT(end != NULL);
        size_t head = (size_t)(end + 1 - answer.data);
        buffer_append(value, answer.data + head, answer.size - head - 2);
    }
    struct process *before = process_enter(&cluster->world, s->process);
    buffer_deinit(&answer);
    (void)process_enter(&cluster->world, before);
    return found;
}

/* ---- messages ---- */

static u64 sum(const struct cluster *cluster, cluster_set from, cluster_set to, cluster_kinds kinds,
               bool bytes)
{
    u64 total = 0;
    for (server_id a = 1; a <= cluster->count; a++) {
        for (server_id b = 1; b <= cluster->count; b++) {
            const struct link *link = cluster_link(cluster, a, b);
            if (!cluster_set_has(from, a) || !cluster_set_has(to, b))
                continue;
            for (u32 kind = MESSAGE_NONE + 1; kind < MESSAGE_KIND_END; kind++) {
                if ((kinds >> kind & 1) != 0)
                    total += bytes ? link->sent_bytes[kind] : link->sent[kind];
            }
        }
    }
    return total;
}

u64 cluster_messages(const struct cluster *cluster, cluster_set from, cluster_set to,
                     cluster_kinds kinds)
{
    return sum(cluster, from, to, kinds, false);
}

u64 cluster_message_bytes(const struct cluster *cluster, cluster_set from, cluster_set to,
                          cluster_kinds kinds)
{
    return sum(cluster, from, to, kinds, true);
}

/* ---- all together ---- */

bool cluster_agrees(struct cluster *cluster, struct buffer *why)
{
    server_id first = SERVER_NONE;
    for (server_id id = 1; id <= cluster->count; id++) {
        if (!cluster_set_has(cluster->members.all, id))
            continue;
        if (cluster->servers[id].state == PROCESS_RUNNING && cluster->servers[id].server == NULL) {
            buffer_append_format(why, "server %u is still starting", id);
            return false;
        }
        if (!cluster_is_live(cluster, id))
            continue;
        if (first == SERVER_NONE) {
            first = id;
            continue;
        }
        u64 a = cluster_commit_index(cluster, first);
        u64 b = cluster_commit_index(cluster, id);
        if (a != b) {
            buffer_append_format(why, "server %u has committed " U64 ", and server %u " U64, first,
                                 a, id, b);
            return false;
        }
        for (u64 index = cluster->checks.base + 1; index <= a; index++) {
            u64 left = cluster_log_term(cluster, first, index);
            u64 right = cluster_log_term(cluster, id, index);
            if (left == right)
                continue;
            buffer_append_format(
                why, "entry " U64 " is of term " U64 " on server %u, and " U64 " on server %u",
                index, left, first, right, id);
            return false;
        }
        if (cluster_applied_index(cluster, first) != cluster_applied_index(cluster, id) ||
            cluster_digest(cluster, first) != cluster_digest(cluster, id)) {
            buffer_append_format(why, "the state machines of servers %u and %u differ", first, id);
            return false;
        }
    }
    if (first == SERVER_NONE)
        buffer_append_format(why, "no member is running");
    return first != SERVER_NONE;
}
