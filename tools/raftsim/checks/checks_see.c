/* checks_see.c - what the judge sees and remembers. */
#include "tools/raftsim/checks/checks_see.h"
#include "tools/raftsim/checks/overdue.h"
#include "tools/raftsim/faults/diverge.h"

#include "server/rules/membership/lineage.h"
#include "server/storage/data_files.h"
#include "server/storage/inside.h"

#include <stdlib.h>
#include <string.h>

/* ---- tables ---- */

server_id *checks_leader_of(struct checks *checks, u64 term)
{
    for (u64 i = checks->leader_count; i > 0; i--) {
        if (checks->leaders[i - 1].term == term)
            return &checks->leaders[i - 1].leader;
    }
    checks->leaders = sim_grow(checks->leaders, &checks->leader_capacity, checks->leader_count,
                               sizeof(*checks->leaders));
    checks->leaders[checks->leader_count] =
        (struct term_leader){.term = term, .leader = SERVER_NONE};
    return &checks->leaders[checks->leader_count++].leader;
}

struct committed_entry *checks_committed(struct checks *checks, u64 index)
{
    checks->committed = sim_grow(checks->committed, &checks->committed_capacity,
                                 checks_slot(checks, index), sizeof(*checks->committed));
    return &checks->committed[checks_slot(checks, index)];
}

u64 *checks_digest(struct checks *checks, u64 index)
{
    checks->digests = sim_grow(checks->digests, &checks->digest_capacity,
                               checks_slot(checks, index), sizeof(*checks->digests));
    return &checks->digests[checks_slot(checks, index)];
}

static struct known_entry *known_slot(struct known_entry *table, u32 capacity, u64 index, u64 term)
{
    u64 hash = (index * 0x9e3779b97f4a7c15ULL) ^ (term * 0xc2b2ae3d27d4eb4fULL);
    u32 at = (u32)(hash >> 32) & (capacity - 1);
    while (table[at].index != 0 && (table[at].index != index || table[at].term != term))
        at = (at + 1) & (capacity - 1);
    return &table[at];
}

struct known_entry *checks_known(struct checks *checks, u64 index, u64 term)
{
    if (checks->known_count * 2 >= checks->known_capacity) {
        u32 capacity = checks->known_capacity == 0 ? 1024 : checks->known_capacity * 2;
        struct known_entry *table = sim_alloc_zero(capacity, sizeof(*table));
        for (u32 i = 0; i < checks->known_capacity; i++) {
            const struct known_entry *old = &checks->known[i];
            if (old->index != 0)
                *known_slot(table, capacity, old->index, old->term) = *old;
        }
        sim_free(checks->known);
        checks->known = table;
        checks->known_capacity = capacity;
    }
    struct known_entry *known = known_slot(checks->known, checks->known_capacity, index, term);
    checks->known_count += known->index == 0;
    return known;
}

const struct known_entry *checks_find(const struct checks *checks, u64 index, u64 term)
{
    if (checks->known_capacity == 0)
        return NULL;
    const struct known_entry *known =
        known_slot(checks->known, checks->known_capacity, index, term);
    return known->index != 0 ? known : NULL;
}

/* ---- logs ---- */

/* What lies before a log's base came in a snapshot, and is what was committed there. */
static u64 term_of(const struct checks *checks, const struct log *log, u64 index)
{
    if (index >= log->base.index)
        return log_term_at(log, index);
    return index <= checks->committed_count ? checks->committed[checks_slot(checks, index)].term
                                            : 0;
}

u64 checks_common_index(const struct checks *checks, const struct judged *judged,
                        const struct log *log)
{
    u64 index = u64_min(judged->last_index, log->last_index);
    while (index > checks->base &&
           judged->terms[checks_slot(checks, index)] != term_of(checks, log, index))
        index--;
    return index > checks->base ? index : 0;
}

void checks_set_log(const struct checks *checks, struct judged *judged, const struct log *log,
                    u64 common)
{
    judged->terms = sim_grow(judged->terms, &judged->term_capacity,
                             checks_slot(checks, log->last_index), sizeof(*judged->terms));
    for (u64 index = u64_max(common, checks->base) + 1; index <= log->last_index; index++)
        judged->terms[checks_slot(checks, index)] = term_of(checks, log, index);
    judged->last_index = log->last_index;
}

u32 checks_record_crc(const struct sim_server *server, u64 index, bool *known)
{
    const struct log *log = &server->server->raft.log;
    *known = log_in_memory(log, index);
    if (!*known)
        return 0;
    /* The payload stands behind the header, which begins with the checksum. */
    struct entry entry = log_entry(log, index);
    return load_u32(entry.payload - RECORD_HEADER_SIZE);
}

u64 checks_state_digest(const struct sim_server *server)
{
    const struct machine *machine = server->server->machine;
    u64 digest = machine->ops->digest(machine) ^ sessions_digest(&server->server->raft.sessions);
    return digest + (digest == 0);
}

/* ---- promises ---- */

void checks_note_saved(const struct sim_server *server, struct judged *judged)
{
    const struct raft *raft = &server->server->raft;
    if (raft->current_term == judged->saved_term && raft->voted_for == judged->saved_vote)
        return;
    /* The older slot counts, because a promise must survive the corruption of either one. */
    u64 oldest = UINT64_MAX;
    for (u64 offset = 0; offset < METADATA_FILE_SIZE; offset += METADATA_SLOT_PLACE) {
        u8 slot[METADATA_SLOT_SIZE] = {0};
        struct metadata saved;
        u64 version;
        const char *why;
        disk_peek_platter(&server->disk, DATA_METADATA, offset, slot, sizeof(slot));
        if (metadata_slot_decode(slot, &saved, &version, &why) != ERROR_NONE || version >= oldest)
            continue;
        oldest = version;
        judged->saved_term = saved.current_term;
        judged->saved_vote = saved.voted_for;
    }
}

void checks_no_error(struct cluster *cluster, const struct sim_server *server, enum error_code code)
{
    if (code == ERROR_NONE && server->stop_reason.code != ERROR_NONE)
        cluster_fail(cluster, "errors", cluster_set_of(server->id),
                     "server %u is running or exited cleanly, but left an error: %s", server->id,
                     server->stop_reason.text);
    /* A restart after healing would hide this. */
    if (code == ERROR_NO_SPACE && strstr(server->stop_reason.text, "append entry") != NULL)
        cluster_fail(cluster, "errors", cluster_set_of(server->id),
                     "server %u accepted an entry for which its log has no space: %s", server->id,
                     server->stop_reason.text);
}

bool checks_note_reset(struct cluster *cluster, const struct sim_server *server,
                       struct judged *judged)
{
    const struct log *log = &server->server->raft.log;
    if (log->base.index <= judged->durable_index &&
        (log->base.index == 0 || seen_term(cluster, judged, log->base.index) == log->base.term))
        return false;
    judged->resetting = true;
    judged->reset_sequence = server->server->storage->sequence;
    judged->reset_from =
        u64_min(judged->durable_index, checks_common_index(&cluster->checks, judged, log));
    return true;
}

void checks_ends(struct cluster *cluster, struct sim_server *server)
{
    struct judged *judged = &cluster->checks.servers[server->id];
    /* In this step it may have saved and promised, or truncated its log, and the disk may or may
     * not know of that. */
    if (server->server == NULL || judged->recovering || server->stray)
        return;
    diverge_note_repair(cluster, server->id);
    (void)checks_note_reset(cluster, server, judged);
    const struct log *log = &server->server->raft.log;
    const struct checks *checks = &cluster->checks;
    checks_set_log(checks, judged, log, checks_common_index(checks, judged, log));
    judged->durable_index = log->durable_index;
}

void checks_started(struct cluster *cluster, struct sim_server *server)
{
    if (server->stray)
        return; /* it is none of this cluster's, and must not be heard at all */
    struct judged *judged = &cluster->checks.servers[server->id];
    judged->recovering = true;
    judged->damaged_in_start = false;
    judged->told = false;
    judged->led = false;
    judged->commit_index = 0;
    judged->applied_index = 0;
    judged->current_term = 0;
    judged->voted_for = SERVER_NONE;
    judged->saved_term = 0;
    judged->saved_vote = SERVER_NONE;
    judged->heard_ns = 0;
    judged->may_campaign = false;
}

void checks_forgive(struct cluster *cluster, struct sim_server *server)
{
    struct judged *judged = &cluster->checks.servers[server->id];
    judged->forgiven = true;
    judged->promised_term = 0;
    judged->promised_vote = SERVER_NONE;
    judged->durable_index = 0;
}

void checks_damaged(struct cluster *cluster, struct sim_server *server)
{
    struct judged *judged = &cluster->checks.servers[server->id];
    judged->damaged = judged->ever_damaged = true;
    judged->damaged_in_start = judged->recovering;
}

u32 checks_damaged_count(const struct cluster *cluster, server_id but)
{
    u32 count = 0;
    for (server_id id = 1; id <= cluster->count; id++) {
        const struct judged *judged = &cluster->checks.servers[id];
        count += id != but && cluster_set_has(cluster->members.all, id) &&
                 (judged->damaged || judged->forgiven || judged->lost || judged->owed.index != 0);
    }
    return count;
}

void checks_lost(struct cluster *cluster, struct sim_server *server, bool rolled_back)
{
    struct judged *judged = &cluster->checks.servers[server->id];
    if ((!judged->lost || judged->renamed) && judged->durable_index > judged->kept_index) {
        sim_free(judged->kept_terms);
        judged->kept_index = judged->durable_index;
        size_t size = (checks_slot(&cluster->checks, judged->kept_index) + 1) * sizeof(u64);
        judged->kept_terms = memcpy(sim_alloc(size), judged->terms, size);
    }
    judged->lost = true;
    judged->rolled_back = rolled_back;
    judged->renamed = false;
    checks_forgive(cluster, server);
    checks_faults_changed(cluster);
}

/* A server draws a voter ID only for a committed entry. Under that name it has lost nothing. */
static void note_voter_id(struct cluster *cluster, const struct sim_server *server,
                          struct judged *judged)
{
    const struct raft *raft = &server->server->raft;
    u64 index = raft->trust.own.readmitted;
    bool unsaved = server->server->identity_changed && !judged->recovering; /* a crash undoes it */
    if (judged->lost && index < judged->readmitted) /* it may draw again for the same entry */
        judged->readmitted = index;
    if (index <= judged->readmitted || unsaved)
        return;
    judged->readmitted = index;
    u64 voter_id = identity_voter_id(&raft->trust.own);
    for (size_t i = 0; i < u64_min(judged->drawn_count, ARRAY_LENGTH(judged->drawn)); i++) {
        if (judged->drawn[i] == voter_id) /* a stale copy has brought it back */
            return;
    }
    judged->drawn[judged->drawn_count++ % ARRAY_LENGTH(judged->drawn)] = voter_id;
    judged->told = false;
    judged->renamed = true;
    if (index > u64_max(cluster->checks.committed_count, raft->commit_index))
        cluster_fail(cluster, "no voter ID before commit", cluster_set_of(server->id),
                     "server %u has generated a voter ID for entry " U64 ", which is not committed",
                     server->id, index);
}

/* A loss is over when the server knows of a committed configuration that names its new voter ID. */
void checks_readmission(struct cluster *cluster, const struct sim_server *server,
                        struct judged *judged)
{
    const struct raft *raft = &server->server->raft;
    note_voter_id(cluster, server, judged);
    /* A server that was wiped before it stored an entry may join on its new directory. A stale copy
     * always needs a readmission: it has the original's ID, so the log may name it already. */
    bool may_join = !judged->rolled_back && judged->kept_index == 0 && !raft->trust.own.non_voter;
    if (!judged->lost || !(judged->renamed || may_join))
        return;
    const struct member *member =
        configuration_member(lineage_at(raft, u64_max(raft->commit_index, 1)), server->id);
    if (member == NULL || !identity_is_named(&raft->trust.own, member))
        return;
    judged->lost = false;
    sim_free(judged->kept_terms);
    judged->kept_terms = NULL;
    judged->kept_index = 0;
    checks_faults_changed(cluster);
}

bool checks_holds(const struct checks *checks, const struct judged *judged, u64 index, u64 term)
{
    if (judged->kept_index >= index && judged->kept_terms != NULL &&
        judged->kept_terms[checks_slot(checks, index)] == term)
        return true;
    if (judged->lost && !judged->renamed)
        return false;
    return judged->durable_index >= index && judged->terms[checks_slot(checks, index)] == term;
}

/* ---- contact ---- */

void checks_begins_to_lead(struct cluster *cluster, struct judged *judged)
{
    judged->led_since_ns = cluster->world.now_ns;
    memset(judged->contact_ns, 0, sizeof(judged->contact_ns));
}

void checks_received(struct cluster *cluster, struct sim_server *server,
                     const struct message *message)
{
    causes_received(server, message);
    overdue_see_message(server, message);
    const struct judged *sender = &cluster->checks.servers[message->from];
    if (sender->lost && !sender->renamed)
        return;
    if (message->kind == MESSAGE_APPEND_ENTRIES_REPLY ||
        message->kind == MESSAGE_INSTALL_SNAPSHOT_REPLY)
        cluster->checks.servers[server->id].contact_ns[message->from] = cluster->world.now_ns;
}

static void insert_descending(u64 *times, u32 count, u64 time_ns)
{
    for (; count > 0 && times[count - 1] < time_ns; count--)
        times[count] = times[count - 1];
    times[count] = time_ns;
}

u64 checks_quorum_heard_ns(const struct cluster *cluster, const struct sim_server *server)
{
    const struct judged *judged = &cluster->checks.servers[server->id];
    const struct configuration *configuration = &server->server->raft.configuration;
    u64 oldest = TIME_NEVER;
    const member_set sets[2] = {configuration->voters, configuration->voters_old};
    for (u32 s = 0; s < 2; s++) {
        u64 heard[SERVERS_MAX];
        u32 voters = 0;
        for (u32 position = 0; position < configuration->count; position++) {
            if ((sets[s] >> position & 1) == 0)
                continue;
            server_id id = configuration->members[position].id;
            insert_descending(heard, voters++,
                              id == server->id ? TIME_NEVER : judged->contact_ns[id]);
        }
        if (voters == 0)
            continue;
        oldest = u64_min(oldest, heard[voters / 2]);
    }
    return oldest == TIME_NEVER ? cluster->world.now_ns : u64_max(oldest, judged->led_since_ns);
}

/* ---- whether anything stands in the way ---- */

u64 checks_progress_bound_ns(const struct cluster *cluster)
{
    /* Fifteen elections that come to nothing, and time to reconnect. */
    return 15 * cluster->config.election_timeout.max_ns + 1 * NS_PER_S +
           20 * cluster->config.latency.max_ns + 20 * cluster->config.disk_sync.max_ns;
}

u64 checks_time_to_settle_ns(const struct cluster *cluster)
{
    /* A leader, and then each server's log is found and sent to it; a damaged one is read piece by
     * piece before. */
    return 3 * checks_progress_bound_ns(cluster) + 10 * NS_PER_S +
           2000 * cluster->config.disk_read_ns;
}

void checks_clock_changed(struct cluster *cluster)
{
    struct skewed_clock *fastest = &cluster->checks.fastest;
    u32 rate_ppm = 0;
    for (server_id id = 1; id <= cluster->count; id++)
        rate_ppm = cluster->servers[id].clock.rate_ppm > rate_ppm
                       ? cluster->servers[id].clock.rate_ppm
                       : rate_ppm;
    skewed_clock_set_rate(fastest, cluster->world.now_ns, rate_ppm);
}

void checks_faults_changed(struct cluster *cluster)
{
    placement_note_links(cluster);
    struct checks *checks = &cluster->checks;
    cluster_set well = 0;
    cluster_set repairing = 0;
    cluster_set with_log = 0; /* blank servers wait for the one that bootstraps */
    healthy_disturb(cluster);
    if (cluster->ports != NULL)
        cluster->config.port->faults_changed(cluster);
    checks->snapshot_bytes_max = checks->entries_max = 0;
    for (server_id id = 1; id <= cluster->count; id++) {
        const struct sim_server *server = &cluster->servers[id];
        /* A server that opens its storage is well, too. */
        if (!checks->servers[id].lost && !server->stray && server->state == PROCESS_RUNNING &&
            sim_host_is_healthy(server))
            well |= cluster_set_of(id);
        if (checks->servers[id].damaged || checks->servers[id].owed.index != 0)
            repairing |= cluster_set_of(id);
        if (checks->servers[id].last_index > 0)
            with_log |= cluster_set_of(id);
    }
    /* A server that lost entries refuses candidates that lack them; an absent voter may have them.
     */
    if ((cluster->members.all & ~well) != 0)
        well &= ~repairing;
    bool is_well = (well & with_log) != 0 && members_could_lead(cluster, well) &&
                   cluster->timers_on && !network_is_faulty(cluster);
    if (!is_well)
        checks->well_since_ns = TIME_NEVER;
    else /* whatever has changed, an election may be needed from now on */
        checks->well_since_ns = cluster->world.now_ns;
}

/* ---- for the story ---- */

void checks_tell_state(struct cluster *cluster, const struct sim_server *server,
                       const struct judged *judged)
{
    const struct server *live = server->server;
    bool leads = live->state == RAFT_LEADER;
    if (live->raft.current_term == judged->current_term && leads == judged->led &&
        live->state == server->last_state)
        return;
    struct story_event event = {
        .kind = STORY_BECAME, .a = (u64)live->state, .b = live->raft.current_term};
    if (live->state != RAFT_FOLLOWER || live->state != server->last_state)
        story_add(cluster, server->id, &event);
    cluster->servers[server->id].last_state = live->state;
}

void checks_tell_log(struct cluster *cluster, const struct sim_server *server, u64 common)
{
    const struct log *log = &server->server->raft.log;
    struct story_event event = {
        .kind = STORY_LOG, .a = common, .b = log->last_index, .c = log_last(log).term};
    story_add(cluster, server->id, &event);
}

void checks_tell_commit(struct cluster *cluster, const struct sim_server *server)
{
    struct story_event event = {.kind = STORY_COMMITTED, .a = server->server->raft.commit_index};
    story_add(cluster, server->id, &event);
}

/* ---- life ---- */

void checks_init(struct cluster *cluster)
{
    struct checks *checks = &cluster->checks;
    *checks = (struct checks){.well_since_ns = TIME_NEVER};
    sim_clock_init(&checks->fastest);
    for (server_id id = 1; id <= cluster->count; id++) {
        struct judged *judged = &checks->servers[id];
        const struct cluster_initial *initial = &cluster->config.initial[id];
        /* What a disk is made with is on it before anybody runs: entry 1 at least, unless blank. */
        bool blank =
            id > cluster->config.servers ||
            (cluster->config.founding == CLUSTER_FOUNDED_AUTO && cluster->config.servers > 1) ||
            (cluster->config.founding == CLUSTER_FOUNDED_NOW && id != 1);
        judged->last_index = judged->durable_index = blank ? 0 : u64_max(1, initial->log_count);
        judged->terms = sim_grow(NULL, &judged->term_capacity, u64_max(1, judged->last_index),
                                 sizeof(*judged->terms));
        judged->terms[1] = 1;
        for (u32 i = 0; i < initial->log_count; i++)
            judged->terms[i + 1] = initial->log_terms[i];
    }
}

void checks_rebase(struct cluster *cluster, server_id founder, struct entry_id first)
{
    struct checks *checks = &cluster->checks;
    checks->base = first.index - 1;
    checks->leader_count = 0;
    checks->digest_capacity = 0; /* a table is zeroed as it grows again */
    checks->acknowledged.capacity = 0;
    *checks_committed(checks, first.index) = (struct committed_entry){first.term, first.term};
    checks->committed_count = first.index;
    for (server_id id = 1; id <= cluster->count; id++) {
        struct judged *judged = &checks->servers[id];
        sim_free(judged->kept_terms);
        *judged = (struct judged){
            .terms = judged->terms, .term_capacity = judged->term_capacity, .recovering = true};
        judged->terms[1] = first.term;
        judged->last_index = judged->durable_index = id == founder ? first.index : 0;
    }
}

void checks_deinit(struct cluster *cluster)
{
    struct checks *checks = &cluster->checks;
    for (server_id id = 1; id <= cluster->count; id++) {
        sim_free(checks->servers[id].terms);
        sim_free(checks->servers[id].kept_terms);
    }
    sim_free(checks->known);
    sim_free(checks->leaders);
    sim_free(checks->committed);
    sim_free(checks->digests);
    acknowledged_deinit(cluster);
    oracle_deinit(&checks->oracle);
    for (server_id id = 1; id <= cluster->count; id++)
        causes_deinit(&checks->causes[id]);
    guest_judge_deinit(cluster);
}
