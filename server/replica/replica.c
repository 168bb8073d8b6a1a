/* replica.c - see replica.h. */
#include "server/replica/replica.h"
#include "server/replica/ahead.h"
#include "server/replica/reporting/news.h"

#include <inttypes.h>

#include "common/clock.h"
#include "server/replica/reporting/events.h"
#include "server/rules/reason_text.h"

static const char *const design_words[] = {
#define X(name, word) [name] = (word),
    SERVER_DESIGNS(X)
#undef X
};

bool server_design_parse(const char *word, enum server_design *design)
{
    for (size_t i = 0; i < ARRAY_LENGTH(design_words); i++) {
        if (strcmp(design_words[i], word) == 0) {
            *design = (enum server_design)i;
            return true;
        }
    }
    return false;
}

const char *server_design_word(enum server_design design)
{
    return design_words[design];
}

void server_apply_options(struct server *server)
{
    struct raft *raft = &server->raft;
    raft->election_timeout_ns_min = server->options.election_timeout_ns_min;
    raft->election_timeout_ns_max = server->options.election_timeout_ns_max;
    raft->heartbeat_ns = server->options.heartbeat_ns;
    raft->priorities.setting = server->options.priorities;
    raft->holds_feature_level = server->options.holds_feature_level;
    raft->paper_only = server->options.paper_only;
    raft->paper_strict = server->options.paper_strict;
    raft->lease_ns = raft->paper_only ? 0 : server->options.read_lease_ns;
    raft->counts_outages = server->options.ttl_counts_outages && !raft->paper_only;
    raft->capacity.memory_bytes = server->options.memory_bytes;
    raft->capacity.maxmemory = server->options.maxmemory;
    raft->capacity.eviction = server->options.eviction;
    raft->message_entries_max = server->options.message_entries_max;
    raft->message_bytes_max = server->options.message_bytes_max;
    raft->window_bytes_max = server->options.window_bytes_max;
    raft->round_bytes_max = server->options.round_bytes_max;
    raft->uncommitted_bytes_max = server->options.uncommitted_bytes_max;
    raft->room_bytes_min =
        u64_min(server->options.message_bytes_max, server->options.segment_bytes / 4);
    atomic_store(&server->liveness.slow_ns, server->options.slow_sync_ns);
    atomic_store(&server->liveness.election_ns_min, server->options.election_timeout_ns_min);
    atomic_store(&server->liveness.election_ns_max, server->options.election_timeout_ns_max);
    atomic_store(&server->liveness.patience_ns, server->options.forward_timeout_ns);
    if (server->storage != NULL)
        storage_set_slow_sync(server->storage, server->options.slow_sync_ns);
    if (server->transport != NULL && server->transport->ops->pulse != NULL)
        server->transport->ops->pulse(server->transport, server->options.heartbeat_ns,
                                      PULSE_TIMEOUTS * server->options.election_timeout_ns_max);
}

/* Who leads no more lets whoever leads next answer them. */
static void give_back_reads(struct server *server)
{
    struct command *read;
    while ((read = ways_back_take(&server->ways_back)) != NULL)
        command_give_back(read);
}

static void count_transition(struct transitions *transitions, enum raft_state state,
                             const char *why)
{
    struct transition *kind = transitions->kinds;
    while (kind < transitions->kinds + transitions->count &&
           (kind->state != state || strcmp(kind->why, why) != 0))
        kind++;
    if (kind == transitions->kinds + TRANSITIONS_MAX)
        return;
    if (kind == transitions->kinds + transitions->count) {
        *kind = (struct transition){.state = state, .why = why};
        transitions->count++;
    }
    kind->times++;
}

/* What elections_note_timer has kept back. */
static void report_last_timeout(struct server *server)
{
    if (server->unlogged_timeout_ns != 0)
        REPORT(server->world.report, REPORT_DEBUG, "server",
               "the election timeout drawn at the leader's last message was %" PRIu64 " ms",
               server->unlogged_timeout_ns / NS_PER_MS);
    server->unlogged_timeout_ns = 0;
}

void server_enter(struct server *server, enum raft_state state, const char *why)
{
    enum raft_state from = server->state;
    server->state = state;
    server->state_why = why;
    count_transition(&server->transitions, state, why);
    liveness_outdate_status(&server->liveness);
    if (from != state)
        server->state_since_ns = clock_monotonic_ns();
    if (from == RAFT_LEADER)
        give_back_reads(server);
    if (state == RAFT_CANDIDATE)
        report_last_timeout(server);
    /* A server alone in its half of a partition campaigns again and again: one line is enough. */
    enum report_level level = from == state ? REPORT_DEBUG : REPORT_INFO;
    REPORT(server->world.report, level, "server", "term %" PRIu64 ": %s -> %s: %s",
           server->raft.current_term, raft_state_word(from), raft_state_word(state),
           reason_text(why));
    events_became(&server->events, why);
    news_look(server);
}

struct next_state protocol_violation(struct server *server, server_id peer, const char *why)
{
    if (server->raft.ahead_of_leader)
        ahead_stop(server->world.vfs, server->world.report, why, peer, &server->failure);
    else
        (void)error_set(&server->failure, ERROR_MISMATCH, "server %" PRIu32 ": %s", peer, why);
    REPORT(server->world.report, REPORT_ERROR, "server", "stopping: %s", server->failure.text);
    return to_stopped(why);
}

bool server_take_change(struct server *server)
{
    bool changed = server->settings_changed;
    server->settings_changed = false;
    return changed;
}

bool server_disk_is_full(const struct server *server)
{
    const struct raft *raft = &server->raft;
    const struct disk_budget *budget = &server->disk_space.budget;
    if (raft_is_full(raft) || raft->overdrawn)
        return raft->shortage != SHORTAGE_DESCRIPTORS;
    return budget->log_bytes != 0 &&
           budget->free_bytes < u64_min(server->options.segment_bytes, raft->usage.used_bytes / 2);
}
