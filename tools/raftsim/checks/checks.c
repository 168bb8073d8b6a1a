/* checks.c - the judge. Read it beside Figure 3 of the paper, property by property; what Raft needs
 * beyond the figure (what is promised is on disk, leaders know when they are cut off, progress)
 * stands below it. What the judge sees, and how it keeps it, is in checks_see.c. */
#include "server/rules/membership/lineage.h"
#include "server/storage/inside.h"
#include "tools/raftsim/checks/availability.h"
#include "tools/raftsim/checks/checks_see.h"
#include "tools/raftsim/checks/overdue.h"
#include "tools/raftsim/faults/diverge.h"

/* ---- Figure 3 ---- */

/* Election Safety: at most one leader can be elected in a given term. §5.2 */
static void election_safety(struct cluster *cluster, const struct sim_server *server, u64 term)
{
    server_id *leader = checks_leader_of(&cluster->checks, term);
    if (*leader != SERVER_NONE && *leader != server->id)
        cluster_fail(cluster, "election safety",
                     cluster_set_of(*leader) | cluster_set_of(server->id),
                     "servers %u and %u are both leaders of term " U64, *leader, server->id, term);
    *leader = server->id;
}

/* Leader Append-Only: a leader never overwrites or deletes entries in its log; it only appends new
 * entries. §5.3 */
static void leader_append_only(struct cluster *cluster, const struct sim_server *server,
                               const struct judged *judged, u64 common)
{
    if (common < judged->last_index)
        cluster_fail(cluster, "leader append-only", cluster_set_of(server->id),
                     "leader %u of term " U64 " had entries through " U64
                     " and kept them through " U64 " only",
                     server->id, judged->current_term, judged->last_index, common);
}

/* A server is blank, and sends nothing, until the entry that it bootstraps with is durable. If it
 * crashes before that, it bootstraps again with another entry 1. */
static bool is_first_founder(const struct cluster *cluster, const struct sim_server *server)
{
    if (!server->server->raft.trust.own.blank || cluster->checks.committed_count > 0)
        return false;
    for (server_id id = 1; id <= cluster->count; id++) {
        if (id != server->id && cluster->checks.servers[id].last_index > 0)
            return false;
    }
    return true;
}

/* Log Matching: if two logs contain an entry with the same index and term, then the logs are
 * identical in all entries up through the given index. §5.3
 *
 * By induction: it holds when for each (index, term) there is one entry, and one term before it. */
static void log_matching(struct cluster *cluster, const struct sim_server *server, u64 index,
                         u64 term, u64 previous_term)
{
    bool crc_known = false;
    u32 crc = checks_record_crc(server, index, &crc_known);
    struct known_entry *known = checks_known(&cluster->checks, index, term);
    if (known->index == 0 || is_first_founder(cluster, server)) {
        *known = (struct known_entry){.index = index,
                                      .term = term,
                                      .previous_term = previous_term,
                                      .crc = crc,
                                      .crc_known = crc_known};
        checks_entry_time(cluster, server, known);
        return;
    }
    if (known->previous_term != previous_term)
        cluster_fail(cluster, "log matching", cluster_set_of(server->id),
                     "entry " U64 " of term " U64 " follows term " U64
                     " on server %u, and term " U64 " elsewhere",
                     index, term, previous_term, server->id, known->previous_term);
    if (crc_known && known->crc_known && known->crc != crc)
        cluster_fail(cluster, "log matching", cluster_set_of(server->id),
                     "entry " U64 " of term " U64 " on server %u differs from the other servers'",
                     index, term, server->id);
    if (crc_known && !known->crc_known) {
        known->crc = crc;
        known->crc_known = true;
    }
}

/* Leader Completeness: if a log entry is committed in a given term, then that entry will be present
 * in the logs of the leaders for all higher-numbered terms. §5.4
 *
 * The newest such entry is enough: Log Matching brings all before it. */
static void leader_completeness(struct cluster *cluster, const struct sim_server *server,
                                const struct judged *judged, u64 term)
{
    const struct checks *checks = &cluster->checks;
    u64 index = checks->committed_count;
    while (index > checks->base && checks_committed(&cluster->checks, index)->leader_term >= term)
        index--;
    if (index <= checks->base)
        return;
    u64 held = index <= judged->last_index ? seen_term(cluster, judged, index) : 0;
    if (held != checks_committed(&cluster->checks, index)->term)
        cluster_fail(cluster, "leader completeness", cluster_set_of(server->id),
                     "leader %u of term " U64 " lacks entry " U64 " of term " U64
                     ", committed in term " U64 " (it holds term " U64 " there)",
                     server->id, term, index, checks_committed(&cluster->checks, index)->term,
                     checks_committed(&cluster->checks, index)->leader_term, held);
}

/* State Machine Safety: if a server has applied a log entry at a given index to its state machine,
 * no other server will ever apply a different log entry for the same index. §5.4.3
 *
 * Checked for what is known to be committed, which includes what is applied. */
static void state_machine_safety(struct cluster *cluster, const struct sim_server *server,
                                 const struct judged *judged, u64 index)
{
    struct committed_entry *committed = checks_committed(&cluster->checks, index);
    u64 term = seen_term(cluster, judged, index);
    if (index <= cluster->checks.committed_count) {
        if (committed->term != term)
            cluster_fail(cluster, "state machine safety", cluster_set_of(server->id),
                         "server %u has committed entry " U64 " of term " U64
                         ", where others have committed one of term " U64,
                         server->id, index, term, committed->term);
        return;
    }
    *committed = (struct committed_entry){term, server->server->raft.current_term};
    cluster->checks.committed_count = index;
}

/* ... and the machines that have applied the same entries are the same, and so is what is known of
 * the writes in them. */
static void machines_agree(struct cluster *cluster, const struct sim_server *server, u64 index)
{
    if (server->server->snapshot.state_freed) /* compared once the snapshot is loaded */
        return;
    if (server->server->stored.is_ahead) /* compared from its position on */
        return;
    if (server->witness.is_executing) /* its sessions are ahead of last_applied */
        return;
    diverge_check(cluster, server->id);
    if (server->corrupted)
        return;
    u64 digest = checks_state_digest(server);
    u64 *known = checks_digest(&cluster->checks, index);
    if (*known != 0 && *known != digest)
        cluster_fail(cluster, "state machine safety", cluster_set_of(server->id),
                     "server %u has applied all through entry " U64
                     ", and its state differs from another server's at that entry",
                     server->id, index);
    *known = digest;
}

/* ---- what does not go back ---- */

/* Terms never fall, and in a term a vote once given stays (§5.1, Figure 2 "State"). */
static void term_and_vote(struct cluster *cluster, const struct sim_server *server,
                          const struct judged *judged)
{
    const struct raft *raft = &server->server->raft;
    cluster_set self = cluster_set_of(server->id);
    if (raft->current_term < judged->current_term)
        cluster_fail(cluster, "monotonic terms", self, "server %u went from term " U64 " to " U64,
                     server->id, judged->current_term, raft->current_term);
    if (raft->current_term == judged->current_term && judged->voted_for != SERVER_NONE &&
        raft->voted_for != judged->voted_for)
        cluster_fail(cluster, "one vote per term", self,
                     "server %u voted for %u in term " U64 ", and now for %u", server->id,
                     judged->voted_for, raft->current_term, raft->voted_for);
}

/* Within a life, what is known to be committed and what is applied never shrinks. */
static void commit_never_falls(struct cluster *cluster, const struct sim_server *server,
                               const struct judged *judged)
{
    const struct raft *raft = &server->server->raft;
    cluster_set self = cluster_set_of(server->id);
    if (raft->commit_index < judged->commit_index)
        cluster_fail(cluster, "monotonic commit index", self,
                     "server %u went from commit index " U64 " to " U64, server->id,
                     judged->commit_index, raft->commit_index);
    if (raft->commit_index > raft->log.last_index || raft->last_applied > raft->commit_index ||
        raft->last_applied < judged->applied_index)
        cluster_fail(cluster, "monotonic commit index", self,
                     "server %u: last entry " U64 ", commit " U64 ", applied " U64 " (was " U64 ")",
                     server->id, raft->log.last_index, raft->commit_index, raft->last_applied,
                     judged->applied_index);
}

/* ---- what is promised is on disk ---- */

/* Whatever a server counts as durable must be found again by its next life. */
static void remembers_its_promises(struct cluster *cluster, const struct sim_server *server,
                                   const struct judged *judged)
{
    const struct raft *raft = &server->server->raft;
    cluster_set self = cluster_set_of(server->id);
    if (raft->current_term < judged->promised_term)
        cluster_fail(cluster, "durability", self,
                     "server %u sent a message in term " U64 " and has restarted in term " U64,
                     server->id, judged->promised_term, raft->current_term);
    if (raft->current_term == judged->promised_term && judged->promised_vote != SERVER_NONE &&
        raft->voted_for != judged->promised_vote)
        cluster_fail(cluster, "durability", self,
                     "server %u voted for %u in term " U64 ", and after a restart it has not "
                     "(its vote: %u)",
                     server->id, judged->promised_vote, judged->promised_term, raft->voted_for);
    const struct entry_id base = raft->log.base;
    u64 durable = judged->damaged && judged->resetting ? judged->reset_from : judged->durable_index;
    for (u64 index = cluster->checks.base + 1; index <= durable; index++) {
        /* A snapshot of a committed entry was installed in place of another one: that and all
         * behind it can never be committed. */
        if (index == base.index && index <= cluster->checks.committed_count &&
            checks_committed(&cluster->checks, index)->term == base.term &&
            seen_term(cluster, judged, index) != base.term)
            return;
        if (index < base.index ||
            (index <= raft->log.last_index &&
             log_term_at(&raft->log, index) == seen_term(cluster, judged, index)))
            continue;
        struct entry_id held = {seen_term(cluster, judged, durable), durable};
        if (judged->damaged && raft->acked_through.index != 0 &&
            entry_id_is_up_to_date(raft->acked_through, held))
            return; /* it lacks some of it, and knows how far it reached */
        cluster_fail(cluster, "durability", self,
                     "server %u had synced all through entry " U64
                     ", and after a restart entry " U64 " of term " U64 " is gone",
                     server->id, durable, index, seen_term(cluster, judged, index));
        return;
    }
}

static void note_written(struct cluster *cluster, const struct sim_server *server,
                         struct judged *judged)
{
    const struct log *log = &server->server->raft.log;
    u64 sequence = server->server->storage->sequence;
    if (judged->recovering || sequence != judged->sequence)
        judged->written_index = log->last_index;
    else
        judged->written_index =
            u64_min(judged->written_index, checks_common_index(&cluster->checks, judged, log));
    judged->sequence = sequence;
}

/* An entry that was appended or replaced after the newest batch began cannot be durable yet. */
static void durable_was_written(struct cluster *cluster, const struct sim_server *server,
                                const struct judged *judged)
{
    const struct log *log = &server->server->raft.log;
    if (log->durable_index > u64_max(judged->written_index, log->base.index))
        cluster_fail(cluster, "persist before sending", cluster_set_of(server->id),
                     "server %u counts entry " U64 " as durable, but has written only through " U64,
                     server->id, log->durable_index, judged->written_index);
}

/* Nothing is promised before its sync. */
static void speaks_only_what_is_saved(struct cluster *cluster, const struct sim_server *server,
                                      const struct judged *judged, const struct message *message)
{
    cluster_set self = cluster_set_of(server->id);
    const char *word = message_kind_word(message->kind);
    bool promises_vote =
        (message->kind == MESSAGE_REQUEST_VOTE_REPLY && message->as.vote_reply.granted) ||
        message->kind == MESSAGE_REQUEST_VOTE;
    server_id vote = message->kind == MESSAGE_REQUEST_VOTE ? server->id : message->to;
    if (message->term > judged->saved_term)
        cluster_fail(cluster, "persist before sending", self,
                     "server %u sends a %s of term " U64 ", and on its disk is term " U64,
                     server->id, word, message->term, judged->saved_term);
    /* A vote in a term that is over by now needs no memory: it cannot be given again. */
    if (promises_vote && judged->saved_term == message->term && judged->saved_vote != vote)
        cluster_fail(cluster, "persist before sending", self,
                     "server %u sends a %s, and on its disk is a vote for %u in term " U64,
                     server->id, word, judged->saved_vote, judged->saved_term);
    /* Nor does an acknowledgement to the leader of such a term: if its entries are gone by now, the
     * leader that removed them was elected by a quorum that had none of them. */
    if (message->kind == MESSAGE_APPEND_ENTRIES_REPLY && message->term == judged->saved_term &&
        message->as.append_reply.result == APPEND_ACCEPTED &&
        message->as.append_reply.match_index > server->server->raft.log.durable_index)
        cluster_fail(cluster, "persist before sending", self,
                     "server %u acknowledges entry " U64 ", and on its disk they end at " U64,
                     server->id, message->as.append_reply.match_index,
                     server->server->raft.log.durable_index);
}

/* Whether a majority of these voters has the entry on disk; true for none. */
static bool majority_holds(struct cluster *cluster, const struct configuration *configuration,
                           member_set set, u64 index, u32 *holders, u32 *voters)
{
    u64 term = checks_committed(&cluster->checks, index)->term;
    *voters = 0;
    *holders = 0;
    for (u32 position = 0; position < configuration->count; position++) {
        if ((set >> position & 1) == 0)
            continue;
        const struct judged *judged = &cluster->checks.servers[configuration->members[position].id];
        (*voters)++;
        bool holds = checks_holds(&cluster->checks, judged, index, term);
        /* Who has lost the entry and knows of its promise is bound by it all the same. */
        bool owes = (!judged->lost || judged->renamed) && judged->owed.index != 0 &&
                    entry_id_is_up_to_date(judged->owed, (struct entry_id){term, index});
        *holders += holds || owes;
    }
    return *voters == 0 || *holders * 2 > *voters;
}

/* An entry counts as committed only when a quorum of the voters has it on disk, of each set by
 * itself. [Leaders 4, §5.3] */
static void quorum_holds(struct cluster *cluster, const struct sim_server *server, u64 index)
{
    const struct raft *raft = &server->server->raft;
    const struct configuration *newest = &raft->configuration;
    u32 holders;
    u32 voters;
    /* Who hears of a commit may not have heard of the configuration that was counted in. */
    if (cluster->members.requested && server->server->state != RAFT_LEADER)
        return;
    if (majority_holds(cluster, newest, newest->voters, index, &holders, &voters) &&
        majority_holds(cluster, newest, newest->voters_old, index, &holders, &voters))
        return;
    /* If the newest was appended in this very step, it may have come behind the commit. */
    if (newest->index > cluster->checks.servers[server->id].configuration_index) {
        const struct configuration *before = lineage_at(raft, raft->commit_index);
        u32 have;
        u32 of;
        if (majority_holds(cluster, before, before->voters, index, &have, &of) &&
            majority_holds(cluster, before, before->voters_old, index, &have, &of))
            return;
    }
    cluster_fail(cluster, "commit needs a quorum", cluster_set_of(server->id),
                 "server %u considers entry " U64 " of term " U64
                 " committed, but %u of %u voters have it on disk",
                 server->id, index, checks_committed(&cluster->checks, index)->term, holders,
                 voters);
}

/* Who knows that it is not recognised begins neither to campaign nor to lead. */
static void stands_back_when_told(struct cluster *cluster, const struct sim_server *server,
                                  struct judged *judged)
{
    enum raft_state state = server->server->state;
    bool told = judged->told;
    judged->told = server->server->raft.trust.own.non_voter;
    if (told && state != server->last_state && (state == RAFT_CANDIDATE || state == RAFT_LEADER))
        cluster_fail(cluster, "no campaign after an identity mismatch", cluster_set_of(server->id),
                     "server %u knows that it may not vote, and has become a %s", server->id,
                     raft_state_word(state));
}

/* No acknowledged write is lost. What clients were told of is in the log of each later leader; that
 * it was applied before they were told, and what machines are given, is seen by the witness at the
 * machines' doors, acknowledged.c. A leader that has nothing of its term committed may not know yet
 * what is (§8), so it is asked once it has. */
static void leader_holds_what_is_acknowledged(struct cluster *cluster,
                                              const struct sim_server *server,
                                              struct judged *judged)
{
    const struct raft *raft = &server->server->raft;
    if (!judged->led || judged->settled_term == raft->current_term ||
        log_term_at(&raft->log, raft->commit_index) != raft->current_term)
        return;
    judged->settled_term = raft->current_term;
    acknowledged_leader(cluster, server);
}

/* ---- after every step of a server ---- */

static void tell_port_of_entries(struct cluster *cluster, const struct sim_server *server,
                                 u64 first)
{
    const struct log *log = &server->server->raft.log;
    for (u64 index = first; cluster->ports != NULL && index <= log->last_index; index++) {
        if (!log_in_memory(log, index))
            continue;
        const struct entry entry = log_entry(log, index);
        cluster->config.port->passed_on(cluster, entry.payload, entry.payload_size);
    }
}

static void look_at_log(struct cluster *cluster, struct sim_server *server, struct judged *judged)
{
    const struct raft *raft = &server->server->raft;
    u64 last = raft->log.last_index;
    u64 common = checks_common_index(&cluster->checks, judged, &raft->log);
    if (common == judged->last_index && common == last)
        return;
    if (judged->led && judged->current_term == raft->current_term)
        leader_append_only(cluster, server, judged, common);
    if (common < judged->commit_index)
        cluster_fail(cluster, "state machine safety", cluster_set_of(server->id),
                     "server %u has removed entry " U64 ", which it knew to be committed",
                     server->id, common + 1);
    checks_set_log(&cluster->checks, judged, &raft->log, common);
    judged->log_changed_ns = cluster->world.now_ns;
    checks_entries(cluster, server, u64_max(common, raft->log.base.index) + 1);
    for (u64 index = u64_max(common, raft->log.base.index) + 1; index <= last; index++)
        log_matching(cluster, server, index, seen_term(cluster, judged, index),
                     index == 1 ? 0 : seen_term(cluster, judged, index - 1));
    checks_tell_log(cluster, server, common);
    tell_port_of_entries(cluster, server, u64_max(common, raft->log.base.index) + 1);
}

static void look_at_commit(struct cluster *cluster, struct sim_server *server,
                           struct judged *judged)
{
    const struct raft *raft = &server->server->raft;
    commit_never_falls(cluster, server, judged);
    if (cluster->failed || raft->commit_index == judged->commit_index) {
        if (!cluster->failed && raft->last_applied != judged->applied_index)
            machines_agree(cluster, server, raft->last_applied);
        judged->applied_index = raft->last_applied;
        return;
    }
    u64 known = cluster->checks.committed_count;
    for (u64 index = u64_max(judged->commit_index, cluster->checks.base) + 1;
         index <= raft->commit_index; index++)
        state_machine_safety(cluster, server, judged, index);
    /* Entry 1 is the cluster's founding: nobody campaigns who lacks it. */
    if (raft->commit_index > u64_max(known, 1) && !cluster->failed)
        quorum_holds(cluster, server, raft->commit_index);
    if (raft->last_applied != judged->applied_index)
        machines_agree(cluster, server, raft->last_applied);
    judged->commit_index = raft->commit_index;
    judged->applied_index = raft->last_applied;
    members_look(cluster, server);
    checks_tell_commit(cluster, server);
}

void checks_ran(struct cluster *cluster, struct sim_server *server)
{
    if (server->server == NULL || cluster->failed || server->stray)
        return;
    struct judged *judged = &cluster->checks.servers[server->id];
    const struct raft *raft = &server->server->raft;
    causes_ran(server);
    placement_ran(cluster, server);
    diverge_note_repair(cluster, server->id);
    note_written(cluster, server, judged);
    if (judged->recovering) {
        if (!judged->forgiven)
            remembers_its_promises(cluster, server, judged);
        checks_readmission(cluster, server, judged);
        judged->recovering = false;
        judged->resetting = false;
        judged->damaged = judged->damaged_in_start;
        judged->current_term = raft->current_term;
        judged->voted_for = raft->voted_for;
        judged->forgiven = false;
        if (raft->configuration.index > cluster->members.index)
            checks_faults_changed(cluster); /* its voters may be needed to elect a leader */
    }
    /* New entries may be from the round that was in progress at the last look, if there was one. */
    u64 round_ns = skewed_clock_local_ns(&cluster->checks.fastest, timed_round_ns(server));
    if (judged->round_began_ns == 0)
        judged->round_ns = round_ns;
    term_and_vote(cluster, server, judged);
    if (!checks_note_reset(cluster, server, judged) &&
        server->server->storage->sequence != judged->reset_sequence)
        judged->resetting = false;
    look_at_log(cluster, server, judged);
    if (judged->round_began_ns != server->server->loop_time.began_ns)
        judged->round_ns = round_ns;
    judged->round_began_ns = server->server->loop_time.began_ns;
    judged->durable_index = raft->log.durable_index;
    judged->owed = raft->acked_through;
    checks_readmission(cluster, server, judged);
    stands_back_when_told(cluster, server, judged);
    checks_campaign(cluster, server, judged);
    bool leads = server->server->state == RAFT_LEADER;
    bool begins = leads && (!judged->led || judged->current_term != raft->current_term);
    checks_tell_state(cluster, server, judged);
    judged->current_term = raft->current_term;
    judged->voted_for = raft->voted_for;
    judged->led = leads;
    if (begins) {
        election_safety(cluster, server, raft->current_term);
        leader_completeness(cluster, server, judged, raft->current_term);
        checks_begins_to_lead(cluster, judged);
    }
    if (leads)
        overdue_see_leader(server, begins);
    look_at_commit(cluster, server, judged);
    if (judged->configuration_index != raft->configuration.index) {
        checks_faults_changed(cluster); /* others may be needed to elect a leader */
        /* A forced change can take the leader's quorum away; it notices at its next check. */
        judged->excused_until_ns =
            u64_max(judged->excused_until_ns,
                    cluster->world.now_ns + cluster->config.election_timeout.max_ns);
    }
    judged->configuration_index = raft->configuration.index;
    if (!cluster->failed)
        leader_holds_what_is_acknowledged(cluster, server, judged);
    if (!cluster->failed)
        durable_was_written(cluster, server, judged);
    if (!cluster->failed)
        holds_check(server, &judged->hold);
    if (!cluster->failed)
        checks_counters(cluster, server);
}

static void note_forward(struct cluster *cluster, const struct sim_server *server,
                         const struct message *message)
{
    healthy_forwarded(cluster, server->id, &message->as.forward_request);
    if (cluster->ports == NULL || message->as.forward_request.first_write == 0)
        return;
    for (u32 i = 0; i < message->span_count; i++)
        cluster->config.port->passed_on(cluster, message->spans[i].data, message->spans[i].size);
}

void checks_sent(struct cluster *cluster, struct sim_server *server, const struct message *message)
{
    struct judged *judged = &cluster->checks.servers[server->id];
    if (message->kind == MESSAGE_PRE_VOTE || message->kind == MESSAGE_PRE_VOTE_REPLY)
        return; /* they promise nothing */
    if (server->stray)
        return;
    causes_sent(server, message);
    if (message->kind == MESSAGE_FORWARD)
        note_forward(cluster, server, message);
    if (message->kind == MESSAGE_INSTALL_SNAPSHOT && message->span_count > 0)
        diverge_sent_snapshot(cluster, server->id, message);
    checks_note_saved(server, judged);
    speaks_only_what_is_saved(cluster, server, judged, message);
    judged->promised_term = u64_max(judged->promised_term, message->term);
    if (judged->promised_term == judged->saved_term)
        judged->promised_vote = judged->saved_vote;
}

/* ---- what must happen in time ---- */

/* A leader that hears no quorum steps down within two election timeouts (thesis §6.2). */
static void cut_off_leader_steps_down(struct cluster *cluster, struct sim_server *server)
{
    struct judged *judged = &cluster->checks.servers[server->id];
    u64 now = cluster->world.now_ns;
    if (!sim_server_is_healthy(server) || !cluster->timers_on)
        judged->excused_until_ns = now + 4 * cluster->config.election_timeout.max_ns;
    if (server->server == NULL || server->server->state != RAFT_LEADER ||
        now < judged->excused_until_ns || cluster->config.paper_strict)
        return;
    u64 heard = checks_quorum_heard_ns(cluster, server);
    u64 bound = 2 * cluster->config.election_timeout.max_ns + 100 * NS_PER_MS;
    if (now > heard + bound)
        cluster_fail(cluster, "cut-off leaders step down", cluster_set_of(server->id),
                     "leader %u of term " U64 " has had no contact with a quorum for " U64 " ms",
                     server->id, server->server->raft.current_term, (now - heard) / NS_PER_MS);
}

/* How far the leader's snapshots have come, summed over the followers that still need them. */
static u64 snapshot_bytes_held(const struct server *leader)
{
    u64 bytes = 0;
    for (u32 p = 0; leader->lead != NULL && p < leader->lead->leadership.count; p++) {
        const struct progress *peer = &leader->lead->leadership.peers[p];
        bytes += peer->mode == PROGRESS_SNAPSHOT ? peer->snapshot_held : 0;
    }
    return bytes;
}

static u64 entries_held(const struct server *leader)
{
    u64 entries = 0;
    for (u32 p = 0; leader->lead != NULL && p < leader->lead->leadership.count; p++) {
        const struct progress *peer = &leader->lead->leadership.peers[p];
        if (peer->id != leader->raft.self)
            entries += u64_min(peer->match_index, leader->lead->leadership.first_index - 1);
    }
    return entries;
}

/* While nothing stands in the way, there is a leader and its entries are committed. The quorum may
 * first need a snapshot, or the entries of earlier terms: that counts while it comes further than
 * before. */
static void progress(struct cluster *cluster)
{
    struct checks *checks = &cluster->checks;
    u64 now = cluster->world.now_ns;
    if (checks->well_since_ns == TIME_NEVER)
        return;
    for (server_id id = 1; id <= cluster->count; id++) {
        const struct sim_server *server = &cluster->servers[id];
        if (!sim_server_is_live(server) || server->server->state != RAFT_LEADER)
            continue;
        const struct raft *raft = &server->server->raft;
        u64 held = snapshot_bytes_held(server->server);
        u64 entries = entries_held(server->server);
        if (held > checks->snapshot_bytes_max || entries > checks->entries_max ||
            (raft->commit_index > 0 &&
             log_term_at(&raft->log, raft->commit_index) == raft->current_term))
            checks->progress_ns = now;
        checks->snapshot_bytes_max = u64_max(checks->snapshot_bytes_max, held);
        checks->entries_max = u64_max(checks->entries_max, entries);
    }
    u64 since = u64_max(checks->well_since_ns, checks->progress_ns);
    /* Each of the fifteen failed elections also takes a round trip for pre-votes and for votes. */
    u64 bound = checks_progress_bound_ns(cluster) + 15 * 4 * cluster->config.latency.max_ns;
    if (now > since + bound && !diverge_blocks_progress(cluster)) {
        cluster_fail(cluster, "progress", 0,
                     "a quorum has been healthy and connected for " U64
                     " ms, and there is no leader with an entry of its term committed",
                     (now - since) / NS_PER_MS);
    }
}

void checks_time(struct cluster *cluster)
{
    if (cluster->failed)
        return;
    for (server_id id = 1; id <= cluster->count; id++)
        cut_off_leader_steps_down(cluster, &cluster->servers[id]);
    progress(cluster);
    healthy_tick(cluster);
    bounded_commands_tick(cluster);
}

void members_look(struct cluster *cluster, const struct sim_server *server)
{
    const struct raft *raft = &server->server->raft;
    struct sim_members *members = &cluster->members;
    const struct configuration *committed = lineage_at(raft, raft->commit_index);
    if (committed->index <= members->index || committed->count == 0)
        return;
    members->index = committed->index;
    members->all = members_set(committed, ~(member_set)0);
    members->voters = members_set(committed, committed->voters);
    members->leaving = members_set(committed, committed->voters_old);
    checks_faults_changed(cluster);
}
