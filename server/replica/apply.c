/* apply.c - see apply.h. */
#include "server/replica/apply.h"

#include "common/loans.h"
#include "common/value.h"
#include "server/replica/commands/answers.h"
#include "server/replica/commands/barrier.h"
#include "server/replica/commands/local_reads.h"
#include "server/replica/commands/logged_reads.h"
#include "server/replica/commands/own_writes.h"
#include "server/replica/commands/pending.h"
#include "server/replica/long_work.h"
#include "server/replica/lua_build.h"
#include "server/replica/reporting/events.h"
#include "server/replica/snapshots/snapshot.h"
#include "server/replica/stored_state.h"
#include "server/rules/membership/lineage.h"
#include "server/rules/time/dates.h"
#include "server/rules/time/outages.h"

enum {
    ANSWER_KEPT = 1024 * 1024, /* capacity of the scratch for answers that is kept */
    CATCH_UP_FACTOR = 8 /* the work of a small write is up to so many times its record's size */
};

/* A large answer must not stay in memory for ever. */
static void trim_answer(struct server *server)
{
    if (server->answer.capacity > ANSWER_KEPT)
        buffer_deinit(&server->answer);
}

/* ---- what comes next ---- */

/* What the machine may know of an entry; `members` are those in force there. */
static struct machine_context context_of(const struct configuration *members,
                                         const struct entry *entry)
{
    return (struct machine_context){.id = entry->id,
                                    .time_ns = entry->time_ns,
                                    .level = members->feature,
                                    .cluster = members->incarnation};
}

/* The same of a command that is to be executed. */
static struct machine_context context_of_command(const struct configuration *members,
                                                 const struct entry *entry,
                                                 const struct admitted *admitted)
{
    struct machine_context context = context_of(members, entry);
    if (admitted->session != NULL)
        context.taker = admitted->session->taker;
    return context;
}

/* What the reads that are executed now may know. Their `taker` is this server, so that two servers
 * draw different random numbers. */
static struct machine_context context_of_reads(struct server *server, u64 time_ns, u64 date_ms)
{
    const struct raft *raft = &server->raft;
    return (struct machine_context){.id.index = raft->last_applied,
                                    .commit_index = raft->commit_index,
                                    .time_ns = time_ns,
                                    .date_ms = date_ms,
                                    .taker = raft->self,
                                    .progress = &server->long_work.progress,
                                    .level = lineage_at(raft, raft->last_applied)->feature};
}

static struct machine_command command_hinted(const struct machine *machine, const u8 *data,
                                             size_t size)
{
    struct machine_command command = {.data = data, .size = size};
    if (machine->ops->hint != NULL)
        machine->ops->hint(machine->seed, data, size, &command.hint);
    return command;
}

/* The committed commands that follow each other from `first` on and are to be executed; `admitted`
 * says what that has changed. Returns how many. */
static u32 row_of_entries(struct server *server, u64 first, u32 count_max,
                          struct machine_command *row, struct admitted *admitted)
{
    struct raft *raft = &server->raft;
    u32 count = 0;
    while (count < count_max && first + count <= raft->commit_index) {
        struct entry entry = log_entry(&raft->log, first + count);
        if (entry.type != ENTRY_COMMAND ||
            !sessions_admit(&raft->sessions, &entry, &admitted[count]))
            break;
        row[count] = (struct machine_command){.data = entry.payload, .size = entry.payload_size};
        if (first < raft->commit_index) /* a lone command has no other to share its cache misses */
            row[count] = command_hinted(server->machine, entry.payload, entry.payload_size);
        row[count].context =
            context_of_command(lineage_at(raft, entry.id.index), &entry, &admitted[count]);
        row[count].context.progress = &server->long_work.progress;
        count++;
        if (entry.id.index == raft->divergence.checkpoint)
            break;
    }
    return count;
}

/* The reads that wait, from `first` on. Returns how many there were, or 1. */
static u32 expect_reads(const struct server *server, const struct command *first)
{
    const struct machine_ops *ops = server->machine->ops;
    struct machine_command row[APPLY_ROW_MAX];
    u32 count = 0;
    if (ops->expect == NULL)
        return APPLY_ROW_MAX;
    if (first == NULL || first->next == NULL)
        return 1;
    for (; first != NULL && count < APPLY_ROW_MAX; first = first->next)
        row[count++] = command_hinted(server->machine, first->body.data, first->body.size);
    ops->expect(server->machine, row, count);
    return count;
}

/* ---- applying ---- */

void apply_unheard(struct machine *machine, struct sessions *sessions,
                   const struct configuration *members, const struct entry *entry)
{
    struct machine_context context = context_of(members, entry);
    struct admitted admitted;
    struct quota quota;
    switch (entry->type) {
    case ENTRY_NOOP:
        if (entry->payload_size == sizeof(u64) && context.level >= FEATURE_QUOTAS)
            context.date_ms = load_u64(entry->payload);
        if (entry_is_anchor(entry) && context.level >= FEATURE_VOLUME) {
            context.date_ms = load_u64(entry->payload);
            context.anchor_ms = load_u64(entry->payload + ANCHOR_AT_DATE);
            context.skipped_ns = entry_skipped_ns(entry);
        }
        if (machine->ops->pass_time != NULL)
            machine->ops->pass_time(machine, &context);
        break;
    case ENTRY_COMMAND:
        if (!sessions_admit(sessions, entry, &admitted))
            break;
        context = context_of_command(members, entry, &admitted);
        machine->ops->apply(machine, &context, entry->payload, entry->payload_size, NULL);
        break;
    case ENTRY_QUOTA:
        if (machine->ops->set_quota != NULL &&
            quota_decode(entry->payload, entry->payload_size, &quota))
            machine->ops->set_quota(machine, &context, &quota);
        break;
    case ENTRY_MACHINE_VERSION:
        if (machine->ops->set_version != NULL && entry->payload_size == MACHINE_VERSION_SIZE)
            machine->ops->set_version(machine, entry->id.index, load_u32(entry->payload));
        break;
    case ENTRY_SESSION:
        sessions_register(sessions, members, entry);
        break;
    case ENTRY_CONFIGURATION:
    case ENTRY_FEATURE:
        break; /* nothing for the machine */
    }
}

void unheard_row_add(struct unheard_row *row, struct machine *machine, struct sessions *sessions,
                     const struct configuration *members, const struct entry *entry)
{
    struct admitted admitted;
    if (entry->type != ENTRY_COMMAND || machine->ops->apply_batch == NULL) {
        unheard_row_end(row, machine);
        apply_unheard(machine, sessions, members, entry);
        return;
    }
    if (!sessions_admit(sessions, entry, &admitted))
        return;
    struct machine_command *command = &row->commands[row->count++];
    *command = command_hinted(machine, entry->payload, entry->payload_size);
    command->context = context_of_command(members, entry, &admitted);
    if (row->count == APPLY_ROW_MAX)
        unheard_row_end(row, machine);
}

void unheard_row_end(struct unheard_row *row, struct machine *machine)
{
    struct buffer answers; /* stays empty: nobody waits for one */
    buffer_init(&answers);
    if (row->count > 0) {
        u32 done =
            machine->ops->apply_batch(machine, row->commands, row->count, UINT64_MAX, &answers);
        ASSERT(done == row->count);
    }
    row->count = 0;
    buffer_deinit(&answers);
}

bool server_skip_stored(struct server *server, const struct entry *entry)
{
    struct raft *raft = &server->raft;
    struct admitted admitted;
    if (!stored_state_skips(server, entry->id, entry->time_ns))
        return false;
    if (entry->type == ENTRY_COMMAND)
        (void)sessions_admit(&raft->sessions, entry, &admitted);
    else if (entry->type == ENTRY_SESSION)
        sessions_register(&raft->sessions, lineage_at(raft, entry->id.index), entry);
    return true;
}

/* A quarantined server withholds results. The origin server of a forwarded write then takes the
 * result from its own state machine. */
static void reply_to_write(struct server *server, struct command *writer, u64 index,
                           const u8 *reply, size_t size)
{
    server_acknowledge(server, index);
    if (divergence_is_quarantined(&server->raft.divergence) ||
        logged_read_is_left_to_origin(server, writer, size))
        server_fail(server, writer, COMMAND_UNKNOWN_OUTCOME);
    else if (writer->by_own_log)
        server_answer_applied(server, writer, index, reply, size);
    else
        server_answer(server, writer, reply, size);
}

static void apply_command(struct server *server, const struct configuration *members,
                          const struct entry *entry, struct command *writer)
{
    struct admitted admitted;
    buffer_clear(&server->answer);
    if (!sessions_admit(&server->raft.sessions, entry, &admitted)) {
        if (writer != NULL) /* it has an answer, but that is not known here */
            server_fail(server, writer, COMMAND_UNKNOWN_OUTCOME);
        return;
    }
    struct machine_context context = context_of_command(members, entry, &admitted);
    context.commit_index = server->raft.commit_index;
    context.progress = &server->long_work.progress;
    server->machine->ops->apply(server->machine, &context, entry->payload, entry->payload_size,
                                writer != NULL ? &server->answer : NULL);
    if (writer != NULL && server->machine->refusal != NULL)
        server_fail(server, writer, COMMAND_UNKNOWN_OUTCOME); /* other servers may execute it */
    else if (writer != NULL)
        reply_to_write(server, writer, context.id.index, server->answer.data, server->answer.size);
}

/* Whoever ordered a change of the members is told its number; all others, that it is done. */
static void answer_order(struct server *server, struct command *writer, u64 index)
{
    struct membership_order change;
    buffer_clear(&server->answer);
    if (command_member_order(writer, &change))
        value_integer(&server->answer, (i64)index);
    else
        value_ok(&server->answer);
    server_answer(server, writer, server->answer.data, server->answer.size);
}

/* What the machine says it has touched since it was last asked. */
static u64 machine_work(struct server *server)
{
    const struct machine_ops *ops = server->machine->ops;
    return ops->work != NULL ? ops->work(server->machine) : 0;
}

/* Without TTLs there are no ticks, so the skipped time may be mere idleness. */
static void report_outage(const struct server *server, const struct entry *entry)
{
    enum { REPORTED_S_MIN = 10 };
    const struct machine_ops *ops = server->machine->ops;
    u64 seconds = entry_skipped_ns(entry) / NS_PER_S;
    if (seconds >= REPORTED_S_MIN && entry->id.term == server->raft.current_term &&
        ops->due_ns != NULL && ops->due_ns(server->machine) != 0)
        REPORT(server->world.report, REPORT_WARN, "server",
               "TTLs shortened by an outage of %llu s (ttl-counts-outages)",
               (unsigned long long)seconds);
}

struct work_cost server_apply(struct server *server, u64 index, struct command *writer)
{
    struct raft *raft = &server->raft;
    struct entry entry = log_entry(&raft->log, index);
    const struct configuration *members = lineage_at(raft, index);
    server_snapshot_note(server, RECORD_HEADER_SIZE + entry.payload_size);
    if (server_skip_stored(server, &entry)) {
        if (entry.type == ENTRY_SESSION)
            forwarding_note_session(&server->forwarding, raft);
        if (writer != NULL)
            server_fail(server, writer, COMMAND_UNKNOWN_OUTCOME);
    } else if (entry.type == ENTRY_COMMAND) {
        apply_command(server, members, &entry, writer);
    } else {
        report_outage(server, &entry);
        apply_unheard(server->machine, &raft->sessions, members, &entry);
        if (entry.type == ENTRY_SESSION)
            forwarding_note_session(&server->forwarding, raft);
        else if (writer != NULL)
            answer_order(server, writer, index);
    }
    u64 answered = writer != NULL ? server->answer.size : 0;
    trim_answer(server);
    return (struct work_cost){answered, machine_work(server)};
}

/* ---- several at once ---- */

/* The serial, if the command is one of this server's own clients; else 0. */
static u64 own_serial(const struct admitted *admitted, u64 own_session)
{
    bool is_own = admitted->session != NULL && admitted->session->number == own_session;
    return is_own ? admitted->serial : 0;
}

/* Gives a row of commands to the machine, then each answer to whoever waits for it, as if they were
 * applied one by one. Returns how many were applied: at most `count_max`, and 0 without a row. */
static u32 apply_row(struct server *server, struct leader_pending *lead, struct work_batch *batch,
                     u32 count_max)
{
    struct raft *raft = &server->raft;
    const struct machine_ops *ops = server->machine->ops;
    struct machine_command row[APPLY_ROW_MAX];
    struct admitted admitted[APPLY_ROW_MAX];
    u64 first = raft->last_applied + 1;
    u32 given =
        ops->apply_batch != NULL ? row_of_entries(server, first, count_max, row, admitted) : 0;
    if (given == 0)
        return 0;
    u64 own = raft_own_session(raft);
    for (u32 i = 0; i < given; i++)
        row[i].waits = own_writes_may_await(server, lead, first + i, own_serial(&admitted[i], own));
    buffer_clear(&server->answer);
    u32 count =
        ops->apply_batch(server->machine, row, given, work_batch_at_once(batch), &server->answer);
    while (given > count) /* the next row begins with them */
        sessions_take_back(&admitted[--given]);
    struct work_cost cost = {server->answer.size, machine_work(server)};
    size_t at = 0;
    for (u32 i = 0; i < count; i++) {
        struct command *writer =
            own_writes_take_writer(server, lead, row[i].context.id, own_serial(&admitted[i], own));
        server_snapshot_note(server, RECORD_HEADER_SIZE + (u32)row[i].size);
        if (writer != NULL)
            reply_to_write(server, writer, first + i, server->answer.data + at,
                           row[i].answer_end - at);
        at = row[i].answer_end;
        raft->last_applied = first + i;
        events_applied(&server->events, first + i);
    }
    trim_answer(server);
    cost.bytes += log_bytes(&raft->log, first, first + count - 1);
    work_batch_add_row(batch, cost, count);
    return count;
}

static void report_eviction(const struct server *server, struct eviction_rule rule)
{
    struct buffer databases = {};
    eviction_databases_format(rule.spared, &databases);
    REPORT(server->world.report, REPORT_INFO, "server",
           "maxmemory-policy is %s (databases: %.*s) event=setting",
           eviction_policy_name(rule.policy), (int)databases.size, (const char *)databases.data);
    buffer_deinit(&databases);
}

static void note_usage(struct server *server)
{
    struct quota_usage *usage = &server->raft.usage;
    u64 before = usage->memory_bytes + usage->deducted_bytes;
    const struct lua_record lua_before = usage->quota.lua;
    const struct eviction_rule eviction_before = usage->eviction;
    *usage = server->machine->ops->usage(server->machine);
    lua_build_follow(server, &lua_before);
    if (usage->memory_bytes + usage->deducted_bytes != before)
        REPORT(server->world.report, REPORT_INFO, "server",
               "maxmemory is %llu bytes (source: %s) event=setting",
               (unsigned long long)usage->memory_bytes, usage->memory_source);
    if (!eviction_rules_are_equal(usage->eviction, eviction_before))
        report_eviction(server, usage->eviction);
}

static void note_times(struct server *server)
{
    struct raft *raft = &server->raft;
    const struct machine_ops *ops = server->machine->ops;
    raft->due_ns = ops->due_ns != NULL ? ops->due_ns(server->machine) : 0;
    raft->keeps_dates = ops->due_date_ms != NULL;
    raft->due_date_ms = raft->keeps_dates ? ops->due_date_ms(server->machine) : 0;
    raft->keeps_anchor = ops->anchor != NULL;
    if (raft->keeps_anchor) {
        const struct machine_anchor anchor = ops->anchor(server->machine);
        raft->anchor_time_ns = anchor.time_ns;
        raft->anchor_date_ms = anchor.date_ms;
    }
}

static void note_version(struct server *server)
{
    struct version_report *own = &server->raft.version;
    const struct machine_version state = server->machine->ops->version(server->machine);
    own->repaired &= state.logged_index == own->state.logged_index;
    own->state = state;
}

void server_note_applied(struct server *server)
{
    server_snapshot_note_request(server);
    if (server->machine->ops->version != NULL)
        note_version(server);
    if (server->machine->ops->usage != NULL)
        note_usage(server);
    if (server->machine->ops->applied != NULL)
        server->machine->ops->applied(server->machine, server->raft.last_applied);
    note_times(server);
}

/* A round takes in round_bytes_max of records, and applying them is several times as much work. A
 * follower that is catching up would fall further behind with each round, and hold the difference
 * in memory; so once entries pile up its batches are larger. Their time limit stays. */
static u64 apply_work_max(const struct raft *raft, const struct leader_pending *lead)
{
    bool piles_up = lead == NULL && raft->log.memory_bytes > 2 * MEMORY_TAIL_BYTES;
    return raft->round_bytes_max * (piles_up ? CATCH_UP_FACTOR : 1);
}

bool server_has_digest(const struct server *server)
{
    const struct machine_ops *ops = server->machine->ops;
    return stored_state_is_current(server) &&
           (ops->version == NULL || !ops->version(server->machine).paused);
}

static void sample_digest(struct server *server)
{
    struct divergence *divergence = &server->raft.divergence;
    if (!server_has_digest(server))
        divergence->own.sample = (struct digest_sample){0};
    else if (divergence->checkpoint == server->raft.last_applied && divergence->own.version != 0)
        divergence->own.sample = (struct digest_sample){
            divergence->checkpoint, server->machine->ops->digest(server->machine)};
}

static void apply_batch(struct server *server, struct leader_pending *lead)
{
    struct raft *raft = &server->raft;
    struct work_batch batch;
    u32 row_max = APPLY_ROW_MAX;
    work_batch_begin(&batch, apply_work_max(raft, lead));
    long_work_begin(server, lead);
    while (raft->last_applied < raft->commit_index && !work_batch_is_over(&batch) &&
           server->failure.code == ERROR_NONE) {
        sample_digest(server);
        u32 count = apply_row(server, lead, &batch, row_max);
        if (count > 0) {
            /* Costly commands end a row early, and the rest of it has to be prepared again. */
            row_max = (u32)u64_min(count < row_max ? count + 1 : 2 * count, APPLY_ROW_MAX);
            continue;
        }
        u64 index = raft->last_applied + 1;
        struct entry entry = log_entry(&raft->log, index);
        bool is_own = entry.session != 0 && entry.session == raft_own_session(raft);
        struct command *writer =
            own_writes_take_writer(server, lead, entry.id, is_own ? entry.serial : 0);
        struct work_cost cost = server_apply(server, index, writer);
        if (stored_state_note_refusal(server))
            break;
        cost.bytes += log_bytes(&raft->log, index, index);
        work_batch_add(&batch, cost);
        raft->last_applied = index;
        events_applied(&server->events, index);
        if (entry.type == ENTRY_QUOTA && server->machine->ops->usage != NULL)
            note_usage(server); /* it may forbid this server to apply more */
    }
    stored_state_sync(server); /* it can report progress too */
    long_work_end(server);
    u64 took_ns = clock_monotonic_ns() - batch.began_ns;
    server_snapshot_note_apply_time(server, took_ns);
    latency_note_apply(&server->latency, took_ns);
}

/* [All Servers 1, §5.3] "If commitIndex > lastApplied: increment lastApplied, apply
 * log[lastApplied] to state machine". Much is applied in batches, so that the loop can hear and be
 * heard between them: much is what was touched for it, not what it took in the log. */
void server_apply_committed(struct server *server, struct leader_pending *lead)
{
    struct raft *raft = &server->raft;
    u64 before = raft->last_applied;
    if (!stored_state_check(server, lead))
        return;
    /* A long entry needs keep-alives, and those need a term that is on disk. */
    if (before < raft->commit_index && !raft->metadata_unsaved)
        apply_batch(server, lead);
    else
        stored_state_sync(server);
    sample_digest(server);
    if (raft->last_applied != before)
        server_note_applied(server);
    server->apply_lags = raft->last_applied < raft->commit_index;
    barrier_settle(server);
}

static struct work_cost execute_read(struct server *server, struct command *read,
                                     const struct machine_context *context)
{
    bool forwarded = read->forwarded;
    server_id taker = read->taker;
    if (!forwarded && !read->is_local_read)
        local_reads_confirm(server, read);
    struct loans loans = {};
    struct machine_context lending = *context;
    lending.loans = read->sink->ops->answer_large != NULL ? &loans : NULL;
    buffer_clear(&server->answer);
    if (barrier_is(read))
        barrier_reply(&server->raft, read, context, &server->answer);
    else
        server->machine->ops->read(server->machine, &lending, read->body.data, read->body.size,
                                   &server->answer);
    u64 size = server->answer.size + loans.bytes;
    bool is_spare = server->answer.size > ANSWER_KEPT; /* trim_answer would free it */
    if (barrier_is(read) && !forwarded) {
        server_answer_applied(server, read, server->raft.last_applied, server->answer.data, size);
    } else if (lending.loans != NULL && (loans.bytes > 0 || is_spare)) {
        server_answer_large(server, read, is_spare, &loans);
        loans_clear(&loans);
    } else {
        server_answer(server, read, server->answer.data, size);
    }
    trim_answer(server);
    if (forwarded)
        ways_back_answered(&server->ways_back, taker, size);
    /* Reads share no sync, and writes wait for them, so the clock does not extend their batch. */
    return (struct work_cost){.bytes = size + machine_work(server)};
}

struct work_cost server_read(struct server *server, struct command *read,
                             const struct machine_context *context)
{
    if (!ways_back_open(&server->ways_back, server->transport, read))
        return (struct work_cost){0};
    return execute_read(server, read, context);
}

const struct buffer *server_peek(struct server *server, const struct command *read)
{
    const struct raft *raft = &server->raft;
    struct machine_context context =
        context_of_reads(server, log_time_at(&raft->log, raft->last_applied), 0);
    context.progress = NULL;
    buffer_clear(&server->answer);
    server->machine->ops->read(server->machine, &context, read->body.data, read->body.size,
                               &server->answer);
    (void)machine_work(server);
    return &server->answer;
}

u64 server_begin_reads(struct server *server, const struct machine_context *context)
{
    struct ways_back *ways = &server->ways_back;
    struct work_batch batch;
    struct command *read;
    ways_back_begin(ways);
    work_batch_begin(&batch, ANSWERED_READ_BYTES_MAX / 2);
    while (!work_batch_is_over(&batch) && (read = ways_back_next(ways, server->transport)) != NULL)
        work_batch_add(&batch, execute_read(server, read, context));
    return ANSWERED_READ_BYTES_MAX - u64_min(batch.work, ANSWERED_READ_BYTES_MAX / 2);
}

/* Remembers the clocks, so that a later local read does not show a longer TTL. */
static struct machine_context begin_reads_at(struct server *server, u64 time_ns, u64 date_ms)
{
    server->local_reads.time_ns = time_ns;
    server->local_reads.date_ms = date_ms;
    return context_of_reads(server, time_ns, date_ms);
}

static void answer_as_leader(struct server *server, struct leader_pending *lead)
{
    const struct ways_back *ways = &server->ways_back;
    lead->reads_left = false;
    if (lead->reads.first == NULL && ways_back_waiting(ways) == 0)
        return;
    if (divergence_is_quarantined(&server->raft.divergence))
        return; /* they go to the next leader */
    u64 confirmed = reads_confirmed_round(&server->raft, &lead->leadership);
    if (ways_back_waiting(ways) == 0 && lead->reads.first->wait_round > confirmed) {
        ways_back_begin(&server->ways_back); /* nothing can run, but the turn passes */
        return;
    }
    struct machine_context context =
        begin_reads_at(server, leadership_time_ns(&lead->leadership),
                       dates_majority_ms(&server->raft, &lead->leadership));
    struct work_batch batch;
    struct command *read;
    u32 expected = 0;
    long_work_begin(server, lead);
    work_batch_begin(&batch, server_begin_reads(server, &context));
    while (!work_batch_is_over(&batch)) {
        if (expected == 0)
            expected = expect_reads(server, lead->reads.first);
        if ((read = pending_ready_read(&server->raft, lead, confirmed)) == NULL)
            break;
        work_batch_add(&batch, server_read(server, read, &context));
        expected--;
    }
    long_work_end(server);
    lead->reads_left =
        (work_batch_is_over(&batch) && lead->reads.first != NULL) || ways_back_left(ways);
}

static void answer_as_follower(struct server *server)
{
    struct forwarding *forwarding = &server->forwarding;
    const struct read_index *index = &forwarding->read_index;
    if (forwarding_peek_local(forwarding) == NULL || server->snapshot.state_freed ||
        server->raft.last_applied < index->applied.index)
        return;
    struct machine_context context =
        begin_reads_at(server, read_index_time_ns(&server->raft, index), index->date_ms);
    struct work_batch batch;
    struct command *read;
    long_work_begin(server, NULL);
    work_batch_begin(&batch, ANSWERED_READ_BYTES_MAX);
    for (u32 expected = 0; !work_batch_is_over(&batch); expected--) {
        if (expected == 0)
            expected = expect_reads(server, forwarding_peek_local(forwarding));
        if ((read = forwarding_take_local(forwarding)) == NULL)
            break;
        server->follower_reads += !barrier_is(read);
        work_batch_add(&batch, execute_read(server, read, &context));
    }
    long_work_end(server);
}

static void answer_local_reads(struct server *server, struct leader_pending *lead)
{
    const struct raft *raft = &server->raft;
    struct local_reads *reads = &server->local_reads;
    if (reads->waiting.first == NULL || raft->metadata_unsaved ||
        !local_reads_admit(server, lead != NULL))
        return;
    server_flush_answers(server); /* the port must notice replies that have overtaken these reads */
    u64 time_ns = u64_max(reads->time_ns, log_time_at(&raft->log, raft->last_applied));
    u64 date_ms = reads->date_ms != 0 ? reads->date_ms + (time_ns - reads->time_ns) / NS_PER_MS : 0;
    struct machine_context context = context_of_reads(server, time_ns, date_ms);
    struct work_batch batch;
    long_work_begin(server, lead);
    work_batch_begin(&batch, ANSWERED_READ_BYTES_MAX);
    for (u32 expected = 0; reads->waiting.first != NULL && !work_batch_is_over(&batch);
         expected--) {
        if (expected == 0)
            expected = expect_reads(server, reads->waiting.first);
        reads->count++;
        work_batch_add(&batch, execute_read(server, command_list_take(&reads->waiting), &context));
    }
    long_work_end(server);
}

/* A follower's unapplied entries are not ahead of the commands that the leader will reply to. */
static bool has_backlog(const struct server *server, const struct leader_pending *lead)
{
    const struct forwarding *forwarding = &server->forwarding;
    if (server->raft.metadata_unsaved || server->snapshot.state_freed)
        return false;
    if (lead != NULL)
        return server->apply_lags || lead->reads_left;
    if (server->apply_lags)
        return server->barriers.first != NULL || forwarding->open.first != NULL;
    return forwarding_peek_local(forwarding) != NULL &&
           server->raft.last_applied >= forwarding->read_index.applied.index;
}

void server_answer_reads(struct server *server, struct leader_pending *lead)
{
    answer_local_reads(server, lead);
    if (!stored_state_is_current(server))
        return;
    if (lead != NULL)
        answer_as_leader(server, lead);
    else if (!server->raft.metadata_unsaved) /* a long read needs keep-alives */
        answer_as_follower(server);
    long_work_note_backlog(server, lead, has_backlog(server, lead));
}
