/* checks_figures.c - what a server's own figures and timers must say, whatever happens around it:
 * counters of bytes are what they count, times rise, and nobody takes a leader for dead that
 * speaks. Such a fault shows in no log; a counter that does not come back to 0 refuses clients for
 * ever. */
#include "server/dispatch/dispatch.h"
#include "server/rules/time/outages.h"
#include "server/step/node/node.h"
#include "tools/raftsim/checks/checks_see.h"
#include "tools/raftsim/checks/dates.h"

/* ---- elections ---- */

static u64 local_ns(const struct cluster *cluster, const struct sim_server *server)
{
    return skewed_clock_local_ns(&server->clock, cluster->world.now_ns);
}

void checks_delivered(struct cluster *cluster, struct sim_server *server, const struct mail *mail)
{
    struct judged *judged = &cluster->checks.servers[server->id];
    const struct raft *raft = &server->server->raft;
    election_timer_note_mail(&judged->timer, mail);
    if (mail->kind == MAIL_APPEND_ENTRIES || mail->kind == MAIL_INSTALL_SNAPSHOT) {
        if (mail->as.message.term < raft->current_term)
            return; /* of a leadership that is over */
        judged->leader_messages++;
        judged->heard_ns = local_ns(cluster, server);
        judged->heard_term = mail->as.message.term;
        judged->heard_timeout_ns = raft->election_timeout_ns_min;
    } else if (mail->kind == MAIL_TIMEOUT_NOW || mail->kind == MAIL_CAMPAIGN ||
               mail->kind == MAIL_ELECTION_TIMEOUT || mail->kind == MAIL_DISCONNECTED) {
        judged->heard_ns = 0; /* it may campaign for another reason than silence */
        judged->may_campaign = true;
    } else if (mail->kind == MAIL_MET) {
        judged->may_campaign = true; /* it saves the peer's identity in the middle of a round */
    }
}

/* Whether the server has read all that was delivered to it, and has ended that round. A round that
 * waits for the disk still decides by the mail that it began with. */
static bool has_read_all(const struct sim_server *server)
{
    const struct server *live = server->server;
    bool all = live->loop_time.began_ns == 0 && mail_pile_is_empty(&live->mailbox.pile) &&
               mail_pile_is_empty(&live->mailbox.backlog) && mail_pile_is_empty(&live->pile) &&
               (live->options.design != DESIGN_DISPATCH || dispatch_of(live)->waiting == 0);
    for (server_id source = 0; source <= server->cluster->count; source++)
        all = all && server->readers[source].first == NULL;
    return all;
}

/* Nobody campaigns by time-out within the shortest election timeout of a message of its leader,
 * entries or a piece (Figure 2, Followers 2): what has arrived is read before anybody is given up.
 */
void checks_campaign(struct cluster *cluster, const struct sim_server *server,
                     struct judged *judged)
{
    const struct raft *raft = &server->server->raft;
    bool may_campaign = judged->may_campaign;
    bool became_candidate =
        server->server->state == RAFT_CANDIDATE && server->last_state != RAFT_CANDIDATE;
    judged->timer.became_candidate |= became_candidate;
    if (has_read_all(server)) {
        judged->may_campaign = false;
        election_timer_check(&judged->timer, server);
    }
    u64 shortest_ns = u64_min(judged->heard_timeout_ns, raft->election_timeout_ns_min);
    u64 now_ns = local_ns(cluster, server);
    if (!became_candidate || may_campaign || judged->heard_ns == 0 ||
        raft->current_term != judged->heard_term || now_ns >= judged->heard_ns + shortest_ns)
        return;
    cluster_fail(cluster, "no early election timeout", cluster_set_of(server->id),
                 "server %u campaigns, but had contact with its leader of term " U64 " " U64
                 " us ago; the shortest election timeout is " U64 " us",
                 server->id, judged->heard_term, (now_ns - judged->heard_ns) / 1000,
                 shortest_ns / 1000);
}

/* ---- entries ---- */

/* The times of entries never fall. */
void checks_entries(struct cluster *cluster, const struct sim_server *server, u64 first)
{
    const struct log *log = &server->server->raft.log;
    for (u64 index = u64_max(first, 2); index <= log->last_index; index++) {
        if (!log_in_memory(log, index - 1) || !log_in_memory(log, index))
            continue;
        u64 before_ns = log_entry(log, index - 1).time_ns;
        u64 time_ns = log_entry(log, index).time_ns;
        if (time_ns < before_ns)
            cluster_fail(cluster, "valid log time", cluster_set_of(server->id),
                         "entry " U64 " of server %u is " U64 " us older than the one before it",
                         index, server->id, (before_ns - time_ns) / 1000);
    }
}

/* Apply skips a write that was resent after a change of leader, so that one sets no TTL. */
static bool is_repeated(const struct log *log, const struct entry *entry)
{
    for (u64 index = entry->id.index - 1; entry->session != 0 && log_in_memory(log, index);
         index--) {
        const struct entry earlier = log_entry(log, index);
        if (earlier.session == entry->session && earlier.serial == entry->serial)
            return true;
    }
    return false;
}

/* Of any two entries of one log, the times differ by no more than what has passed between them
 * (ticks.h). So the log's time may fall behind the fastest clock, and never makes up for that. An
 * entry's is from when the leader's round began: it may have waited for its disk since.
 *
 * While all clocks are right, skipping an outage must not shorten the TTL of any earlier command.
 */
void checks_entry_time(struct cluster *cluster, const struct sim_server *server,
                       struct known_entry *known)
{
    enum { ROUNDING_NS = 1000 }; /* of clocks that have changed their rates a thousand times */
    const struct checks *checks = &cluster->checks;
    const struct raft *raft = &server->server->raft;
    const struct known_entry *before = checks_find(checks, known->index - 1, known->previous_term);
    known->ahead_ns = before != NULL ? before->ahead_ns : INT64_MAX;
    known->commands_ahead_ns = before != NULL ? before->commands_ahead_ns : INT64_MAX;
    if (!log_in_memory(&raft->log, known->index))
        return;
    const struct entry entry = log_entry(&raft->log, known->index);
    i64 skipped_ns = (i64)entry_skipped_ns(&entry);
    if (known->ahead_ns != INT64_MAX)
        known->ahead_ns += skipped_ns; /* see checks_outage */
    i64 time_ns = (i64)entry.time_ns;
    i64 ahead_ns = time_ns - (i64)skewed_clock_local_ns(&checks->fastest, cluster->world.now_ns);
    if (known->ahead_ns != INT64_MAX && ahead_ns > known->ahead_ns + ROUNDING_NS)
        cluster_fail(cluster, "valid log time", cluster_set_of(server->id),
                     "the time of entry " U64 " of server %u is " U64
                     " us ahead of the time elapsed since earlier entries",
                     known->index, server->id, (u64)(ahead_ns - known->ahead_ns) / 1000);
    if (skipped_ns != 0 && ahead_ns > known->commands_ahead_ns && !checks_had_wrong_clock(cluster))
        cluster_fail(cluster, "no early expiry", cluster_set_of(server->id),
                     "entry " U64 " skips an outage, and shortens an earlier command's TTL by " U64
                     " us",
                     known->index, (u64)(ahead_ns - known->commands_ahead_ns) / 1000);
    if (server->server->state != RAFT_LEADER || raft->current_term != known->term)
        return; /* the time of its append is unknown */
    i64 most_ns = time_ns - (i64)checks->servers[server->id].round_ns;
    if (most_ns < known->ahead_ns)
        known->ahead_ns = most_ns;
    if (entry.type == ENTRY_COMMAND && most_ns < known->commands_ahead_ns &&
        !checks_had_wrong_clock(cluster) && !is_repeated(&raft->log, &entry))
        known->commands_ahead_ns = most_ns;
}

/* ---- counters ---- */

static const struct leader_pending *lead_of(const struct server *server)
{
    return server->state == RAFT_LEADER ? server->lead : NULL;
}

static void wrong_count(struct cluster *cluster, const struct sim_server *server, const char *what,
                        u64 count, u64 wanted)
{
    cluster_fail(cluster, "queue accounting", cluster_set_of(server->id),
                 "server %u counts " U64 " bytes %s, and there are " U64, server->id, count, what,
                 wanted);
}

static u64 bytes_of(const struct command_list *list)
{
    u64 bytes = 0;
    for (const struct command *command = list->first; command != NULL; command = command->next)
        bytes += command->body.size;
    return bytes;
}

static void look_at_list(struct cluster *cluster, const struct sim_server *server,
                         const struct command_list *list, const char *what)
{
    u64 bytes = bytes_of(list);
    if (list->bytes != bytes)
        wrong_count(cluster, server, what, list->bytes, bytes);
}

static void look_at_flights(struct cluster *cluster, const struct sim_server *server,
                            const struct leadership *leadership)
{
    for (u32 position = 0; position < leadership->count; position++) {
        const struct progress *progress = &leadership->peers[position];
        u64 bytes = 0;
        for (u32 i = 0; i < progress->flight_count; i++)
            bytes += progress->flights[(progress->flight_first + i) % IN_FLIGHT_MAX].bytes;
        if (progress->flight_bytes != bytes)
            wrong_count(cluster, server, "in flight to a peer", progress->flight_bytes, bytes);
    }
}

static void look_at_lead(struct cluster *cluster, const struct sim_server *server,
                         const struct leader_pending *lead)
{
    const struct raft *raft = &server->server->raft;
    u64 bytes = log_bytes(&raft->log, raft->commit_index + 1, raft->log.last_index);
    if (lead->leadership.uncommitted_bytes != bytes)
        wrong_count(cluster, server, "after its commit index", lead->leadership.uncommitted_bytes,
                    bytes);
    look_at_list(cluster, server, &lead->writes, "of writes that wait");
    look_at_list(cluster, server, &lead->reads, "of reads that wait");
    look_at_list(cluster, server, &lead->held, "of commands that are held");
    look_at_flights(cluster, server, &lead->leadership);
}

/* Commands that the client port's flow control has admitted are not charged. */
static u64 charge_of(const struct mail *mail)
{
    if (mail->kind != MAIL_COMMANDS)
        return mail_is_message(mail) ? mail->size : 0;
    u64 admitted = 0;
    for (const struct command *each = mail->as.commands.first; each != NULL; each = each->next)
        admitted += each->is_windowed ? COMMAND_SIZE + each->body.size : 0;
    return mail->size - (admitted > 0 ? admitted + sizeof(*mail) : 0);
}

static void look_at_mailbox(struct cluster *cluster, const struct sim_server *server,
                            const struct mailbox *mailbox)
{
    u64 bytes = 0;
    for (const struct mail *mail = mailbox->pile.first; mail != NULL; mail = mail->next)
        bytes += charge_of(mail);
    if (mailbox->peer_bytes + mailbox->client_bytes != bytes)
        wrong_count(cluster, server, "in its mailbox", mailbox->peer_bytes + mailbox->client_bytes,
                    bytes);
}

void checks_counters(struct cluster *cluster, const struct sim_server *server)
{
    const struct server *live = server->server;
    const struct leader_pending *lead = lead_of(live);
    const struct raft *raft = &live->raft;
    /* The term of an entry was saved before it came; so also at a restart. */
    if (log_last(&raft->log).term > raft->current_term)
        cluster_fail(cluster, "valid entry terms", cluster_set_of(server->id),
                     "the last entry of server %u is of term " U64 ", and its own term is " U64,
                     server->id, log_last(&raft->log).term, raft->current_term);
    if (lead != NULL)
        look_at_lead(cluster, server, lead);
    look_at_list(cluster, server, &live->parked, "of commands that wait for a leader");
    look_at_list(cluster, server, &live->patient, "of writes that wait for a leader");
    for (u32 i = 0; i < live->ways_back.count; i++)
        look_at_list(cluster, server, &live->ways_back.ways[i].waiting,
                     "of reads under backpressure");
    look_at_mailbox(cluster, server, &live->mailbox);
    look_at_list(cluster, server, &live->forwarding.writes, "of writes for the leader");
    look_at_list(cluster, server, &live->forwarding.reads, "of reads for the leader");
}

/* While ports keep sending barriers, one of them may be on its way through. */
static u64 count_blocked_reads(const struct cluster *cluster, const struct sim_server *server)
{
    const struct ways_back *ways = &server->server->ways_back;
    if (!cluster->checks.has_endless_reads)
        return ways_back_waiting(ways);
    u64 now_ns = skewed_clock_local_ns(&server->clock, cluster->world.now_ns);
    u64 count = 0;
    for (const struct way_back *way = ways->ways; way < ways->ways + ways->count; way++) {
        for (const struct command *read = way->waiting.first; read != NULL; read = read->next)
            count += now_ns > read->arrived_ns + healthy_wait_limit_ns(cluster);
    }
    return count;
}

static void look_at_rest(struct cluster *cluster, const struct sim_server *server)
{
    const struct server *live = server->server;
    const struct leader_pending *lead = lead_of(live);
    const struct snapshot_thread *snapshots = &live->snapshot.thread;
    bool reads_rest = !cluster->checks.has_endless_reads;
    /* A server that missed its removal has no leader, and may resubmit its password every second
     * (users_seed). */
    bool is_member = cluster_set_has(cluster->members.all, server->id);
    struct {
        const char *what;
        u64 count;
    } waits[] = {
        {"commands wait for a leader", is_member && reads_rest ? server_parked_count(live) : 0},
        {"bytes of a snapshot are to be written", snapshots->take_bytes},
        {"bytes of a received snapshot are to be written", snapshots->receive_bytes},
        {"messages wait for the disk", outbox_is_empty(&live->outbox) ? 0 : 1},
        {"writes wait", lead != NULL ? lead->writes.count : 0},
        {"reads wait", lead != NULL && reads_rest ? lead->reads.count : 0},
        {"reads wait for reply queue space", count_blocked_reads(cluster, server)},
        {"commands are held", lead != NULL ? lead->held.count : 0},
        {"bytes are uncommitted", lead != NULL ? lead->leadership.uncommitted_bytes : 0},
        {"bytes are in flight", 0},
    };
    /* Who was removed ends without an answer, and is forgotten after a while. */
    for (u32 position = 0; lead != NULL && position < lead->leadership.count; position++) {
        if (lead->leadership.peers[position].leaves_at == 0)
            waits[ARRAY_LENGTH(waits) - 1].count += lead->leadership.peers[position].flight_bytes;
    }
    for (size_t i = 0; i < ARRAY_LENGTH(waits); i++) {
        if (waits[i].count != 0)
            cluster_fail(cluster, "queue accounting", cluster_set_of(server->id),
                         "the cluster is idle, but on server %u " U64 " %s", server->id,
                         waits[i].count, waits[i].what);
    }
}

/* All is healed, everybody has what everybody has, and no client asks for anything. */
void checks_rest(struct cluster *cluster)
{
    for (server_id id = 1; id <= cluster->count; id++) {
        if (sim_server_is_live(&cluster->servers[id]) && !cluster->failed)
            look_at_rest(cluster, &cluster->servers[id]);
    }
}
