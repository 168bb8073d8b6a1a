/* forward.c - the follower's end of forwarding: see forward.h. */
#include "server/replica/commands/forward.h"

#include "common/memory.h"
#include "server/replica/commands/forward_format.h"
#include "server/replica/commands/parked.h"
#include "server/replica/commands/read_index_format.h"

enum {
    CLOSED_PART = 4 /* of an election timeout: so long it waits before it takes over */
};

/* What was sent so far is sent no more; what comes now begins anew. */
static void begin_attempt(struct forwarding *forwarding)
{
    forwarding->taker->attempt++;
}

void forwarding_init(struct forwarding *forwarding, struct taker *taker)
{
    *forwarding = (struct forwarding){.taker = taker};
    begin_attempt(forwarding);
}

static bool is_awaiting(const struct forwarding *forwarding)
{
    return forwarding->session_until_ns != 0 && forwarding->session_until_ns != UINT64_MAX;
}

/* A server that is being added hears from the leader before its log names it as a member. */
static bool is_joining(const struct raft *raft)
{
    return configuration_position(&raft->configuration, raft->self) < 0 &&
           !configuration_has_removed(&raft->configuration, raft->self);
}

static bool expects_session(const struct raft *raft)
{
    return is_joining(raft) || raft_awaits_session(raft);
}

bool forwarding_awaits_session(struct forwarding *forwarding, const struct raft *raft, u64 now_ns)
{
    u64 *until_ns = &forwarding->session_until_ns;
    bool has_joined = forwarding->joining && !is_joining(raft);
    forwarding->joining = is_joining(raft);
    if (has_joined || (raft->leader == SERVER_NONE && is_awaiting(forwarding)))
        *until_ns = 0;
    if (raft->leader != SERVER_NONE && *until_ns == 0 && expects_session(raft))
        *until_ns = now_ns + raft->election_timeout_ns_min;
    if (is_awaiting(forwarding) && (now_ns >= *until_ns || !expects_session(raft)))
        *until_ns = UINT64_MAX;
    return is_awaiting(forwarding);
}

void forwarding_note_session(struct forwarding *forwarding, const struct raft *raft)
{
    u64 *until_ns = &forwarding->session_until_ns;
    if (is_awaiting(forwarding) && !expects_session(raft))
        *until_ns = 1;
}

void forwarding_put(struct forwarding *forwarding, struct command *command)
{
    command_list_put(command_goes_once(command) ? &forwarding->writes : &forwarding->reads,
                     command);
}

static u8 class_of(const struct command *command)
{
    if (command->class == COMMAND_TRANSFER)
        return CLASS_ORDER;
    return command->class == COMMAND_WRITE ? CLASS_WRITE : CLASS_READ;
}

static void encode_commands(const struct raft *raft, const struct command_list *commands,
                            struct message *message)
{
    size_t size = 0;
    for (const struct command *c = commands->first; c != NULL; c = c->next)
        size += COMMAND_HEADER_SIZE + c->body.size;
    struct block *block = block_create((u32)size);
    u8 *to = block->data;
    for (const struct command *c = commands->first; c != NULL; c = c->next) {
        to[0] = class_of(c);
        to[1] = (u8)((c->after_write ? FLAG_AFTER_WRITE : 0) | (c->again ? FLAG_AGAIN : 0) |
                     (c->logged_read ? FLAG_LOGGED_READ : 0));
        if (c->by_own_log && raft->configuration.feature >= FEATURE_REFUSALS)
            to[1] |= FLAG_OWN_LOG;
        /* The mark forces a round: this server's term is no evidence (read_quorum.h). */
        if (c->class == COMMAND_READ && c->body.size == 0 && raft->trust.own.non_voter)
            to[1] |= FLAG_AFTER_WRITE;
        store_u16(to + 2, 0);
        store_u32(to + 4, c->body.size);
        if (c->body.size > 0)
            memcpy(to + COMMAND_HEADER_SIZE, c->body.data, c->body.size);
        to += COMMAND_HEADER_SIZE + c->body.size;
    }
    message->spans[0] = (struct span){block, block->data, (u32)size};
    message->span_count = 1;
}

/* Takes from `from` as many commands as fit in one message, at least one. A message of writes names
 * the first serial alone, so that the others must follow it without a gap. */
static void take_batch(struct command_list *from, u64 bytes_max, struct forward_batch *batch)
{
    struct command_list *commands = &batch->commands;
    u64 bytes = 0;
    while (from->first != NULL) {
        bytes += COMMAND_HEADER_SIZE + from->first->body.size;
        bool gap = batch->writes && commands->last != NULL &&
                   from->first->serial != commands->last->serial + 1;
        if (commands->first != NULL && (bytes > bytes_max || gap))
            return;
        command_list_put(commands, command_list_take(from));
    }
}

/* Returns whether there were any. */
static bool take_unmarked(struct command_list *from, struct command_list *to)
{
    struct command_list marked = {0};
    for (struct command *read; (read = command_list_take(from)) != NULL;)
        command_list_put(read->after_write ? &marked : to, read);
    *from = marked;
    return to->first != NULL;
}

static void keep_batch(struct forwarding *forwarding, struct forward_batch *batch)
{
    if (forwarding->last != NULL)
        forwarding->last->next = batch;
    else
        forwarding->first = batch;
    forwarding->last = batch;
    if (!batch->writes)
        return;
    forwarding->batches_of_writes++;
    forwarding->newest_write = batch->commands.last->serial;
}

static bool any_after_write(const struct command_list *commands)
{
    const struct command *command = commands->first;
    while (command != NULL && !command->after_write)
        command = command->next;
    return command != NULL;
}

void forwarding_take_back(struct forwarding *forwarding, struct command_list *commands)
{
    command_list_merge(commands, &forwarding->writes);
    command_list_merge(commands, &forwarding->reads);
}

static void name_writes(struct forward_batch *batch, u64 session)
{
    batch->session = session;
    batch->first_write = batch->commands.first->serial;
    for (struct command *command = batch->commands.first; command != NULL; command = command->next)
        command->session = session;
}

bool forwarding_next(struct forwarding *forwarding, struct raft *raft, u64 bytes_max,
                     u64 deadline_ns, struct message *message)
{
    bool writes = forwarding->writes.first != NULL;
    struct command_list *commands = writes ? &forwarding->writes : &forwarding->reads;
    struct taker *taker = forwarding->taker;
    if (commands->first == NULL)
        return false;
    struct forward_batch *batch = memory_alloc_zero(1, sizeof(*batch));
    batch->writes = writes;
    batch->attempt = taker->attempt;
    batch->local =
        !writes && forwarding->reads_locally && take_unmarked(commands, &batch->commands);
    if (!batch->local)
        take_batch(commands, bytes_max, batch);
    struct command index_request = {.class = COMMAND_READ}; /* a read without a body */
    const struct command_list only_request = {&index_request, &index_request, 1, 0};
    const struct command_list *sent = batch->local ? &only_request : &batch->commands;
    u64 newest = forwarding->batches_of_writes > 0 ? forwarding->newest_write : 0;
    if (writes)
        name_writes(batch, raft_own_session(raft));
    raft_message(raft, MESSAGE_FORWARD, raft->leader, NULL, message);
    message->as.forward_request =
        (struct forward_request){.start = taker->start,
                                 .serial = ++taker->message,
                                 .count = sent->count,
                                 .attempt = batch->attempt,
                                 .first_write = batch->first_write,
                                 .previous_write = writes || any_after_write(sent) ? newest : 0,
                                 .session = batch->session};
    encode_commands(raft, sent, message);
    batch->call = message->call;
    /* The timeout starts now, so earlier pauses must not extend it. */
    batch->arrived_ns = batch->commands.last->arrived_ns;
    batch->deadline_ns = deadline_ns - pauses_since(forwarding->pauses, batch->arrived_ns);
    keep_batch(forwarding, batch);
    return true;
}

static struct forward_batch *find_call(const struct forwarding *forwarding, u64 call)
{
    struct forward_batch *batch = forwarding->first;
    while (batch != NULL && batch->call != call)
        batch = batch->next;
    return batch;
}

/* Takes out the batch that follows `before`; NULL: the first. */
static struct forward_batch *take_behind(struct forwarding *forwarding,
                                         struct forward_batch *before)
{
    struct forward_batch *batch = before != NULL ? before->next : forwarding->first;
    if (before != NULL)
        before->next = batch->next;
    else
        forwarding->first = batch->next;
    if (forwarding->last == batch)
        forwarding->last = before;
    forwarding->batches_of_writes -= batch->writes;
    return batch;
}

static struct forward_batch *take_call(struct forwarding *forwarding, u64 call)
{
    struct forward_batch *before = NULL;
    for (struct forward_batch *batch = forwarding->first; batch != NULL; batch = batch->next) {
        if (batch->call == call)
            return take_behind(forwarding, before);
        before = batch;
    }
    return NULL;
}

/* Moves the commands from this serial on out of the list, and behind `to`. */
static void split_commands(struct command_list *commands, u64 serial, struct command_list *to)
{
    struct command_list kept = {0};
    struct command *command;
    while ((command = command_list_take(commands)) != NULL)
        command_list_put(command->serial < serial ? &kept : to, command);
    *commands = kept;
}

/* The writes from this serial on were not executed, and will not be: they are to be sent again, in
 * their order, and nothing before them. */
static void take_back_writes(struct forwarding *forwarding, u64 serial, struct command_list *again)
{
    struct command_list back = {0};
    struct forward_batch *before = NULL;
    struct forward_batch *next;
    for (struct forward_batch *batch = forwarding->first; batch != NULL; batch = next) {
        next = batch->next;
        if (batch->writes)
            split_commands(&batch->commands, serial, &back);
        if (batch->writes && batch->commands.first == NULL) {
            memory_free(take_behind(forwarding, before));
            continue;
        }
        if (batch->writes)
            forwarding->newest_write = batch->commands.last->serial;
        before = batch;
    }
    command_list_merge(again, &back);
    command_list_merge(again, &forwarding->writes);
    begin_attempt(forwarding);
}

/* Takes back the reads of this call and of all later ones, which must not take effect before them.
 * Deferred reads may precede any batch, so they take all batches with them. */
static void take_back_reads(struct forwarding *forwarding, u64 call, struct command_list *again)
{
    bool all = forwarding->deferred.first != NULL;
    struct command_list back = {0};
    struct forward_batch *before = NULL;
    struct forward_batch *next;
    for (struct forward_batch *batch = forwarding->first; batch != NULL; batch = next) {
        next = batch->next;
        if (batch->writes || (batch->call < call && !all)) {
            before = batch;
            continue;
        }
        command_list_merge(&back, &batch->commands);
        memory_free(take_behind(forwarding, before));
    }
    command_list_merge(&back, &forwarding->deferred);
    command_list_merge(again, &back);
}

/* Whether the list, which is in arrival order, has an earlier command of the read's connection. */
static bool has_predecessor(const struct command_list *list, const struct command *read)
{
    for (const struct command *c = list->first; c != NULL && c->serial <= read->serial;
         c = c->next) {
        if (c->owner == read->owner)
            return c->slot < read->slot;
    }
    return false;
}

/* Whether an earlier command of the read's connection has no reply yet. Searches the batches before
 * `end`, or all if that is NULL. Without a fault or a transfer, every list searched is empty. */
static bool is_blocked(const struct forwarding *forwarding, const struct forward_batch *end,
                       const struct command *read)
{
    if (read->owner == NULL)
        return false;
    if (has_predecessor(&forwarding->deferred, read) ||
        (read->after_write && has_predecessor(&forwarding->open, read)))
        return true;
    for (const struct forward_batch *batch = forwarding->first; batch != end; batch = batch->next) {
        if ((!batch->writes || read->after_write) && has_predecessor(&batch->commands, read))
            return true;
    }
    return false;
}

static bool may_retry_deferred(const struct forwarding *forwarding)
{
    const struct command *oldest = forwarding->deferred.first;
    return oldest != NULL && !is_blocked(forwarding, NULL, oldest);
}

void forwarding_retry_deferred(struct forwarding *forwarding, const struct raft *raft, u64 now_ns,
                               struct command_list *again)
{
    u64 *until_ns = &forwarding->deferred_until_ns;
    if (may_retry_deferred(forwarding) ||
        (forwarding->deferred.count > 1 && *until_ns != 0 && now_ns >= *until_ns))
        take_back_reads(forwarding, 0, again);
    if (forwarding->deferred.count <= 1)
        *until_ns = 0;
    else if (*until_ns == 0)
        *until_ns = now_ns + raft->heartbeat_ns;
}

static struct forward_batch *first_local(const struct forwarding *forwarding)
{
    struct forward_batch *batch = forwarding->reads_locally ? forwarding->first : NULL;
    while (batch != NULL && !batch->local)
        batch = batch->next;
    return batch;
}

void forwarding_choose_path(struct forwarding *forwarding, bool reads_locally,
                            struct command_list *again)
{
    const struct forward_batch *batch = reads_locally ? NULL : first_local(forwarding);
    if (batch != NULL)
        take_back_reads(forwarding, batch->call, again);
    forwarding->reads_locally = reads_locally;
}

static struct forward_batch *first_covered(const struct forwarding *forwarding)
{
    struct forward_batch *batch = first_local(forwarding);
    return batch != NULL && batch->call <= forwarding->read_index_call ? batch : NULL;
}

const struct command *forwarding_peek_local(const struct forwarding *forwarding)
{
    const struct forward_batch *batch = first_covered(forwarding);
    return batch != NULL ? batch->commands.first : NULL;
}

struct command *forwarding_take_local(struct forwarding *forwarding)
{
    for (struct forward_batch *batch; (batch = first_covered(forwarding)) != NULL;) {
        struct command *read = command_list_take(&batch->commands);
        bool waits = is_blocked(forwarding, batch, read);
        if (batch->commands.first == NULL)
            memory_free(take_call(forwarding, batch->call));
        if (!waits)
            return read;
        parked_put(&forwarding->deferred, read);
    }
    return NULL;
}

/* Ends a batch whose commands may or may not have been executed. */
static void lose_batch(struct forward_batch *batch, const struct forwarding_outcome *outcome)
{
    ASSERT(batch != NULL);
    struct command_list again = {0};
    struct command *command;
    while ((command = command_list_take(&batch->commands)) != NULL) {
        if (command->class == COMMAND_TRANSFER || (batch->writes && batch->session == 0)) {
            outcome->fail(outcome->context, command, COMMAND_UNKNOWN_OUTCOME);
            continue;
        }
        command->again = batch->writes;
        command_list_put(&again, command);
    }
    command_list_merge(outcome->again, &again);
    memory_free(batch);
}

/* All that is under way goes again, under a higher attempt. */
static void lose_all(struct forwarding *forwarding, const struct forwarding_outcome *outcome)
{
    while (forwarding->first != NULL)
        lose_batch(take_behind(forwarding, NULL), outcome);
    command_list_merge(outcome->again, &forwarding->open);
    command_list_merge(outcome->again, &forwarding->deferred);
    forwarding_take_back(forwarding, outcome->again); /* these were never in a message */
    begin_attempt(forwarding);
}

/* The command that the next answer is for; NULL: this server's own log has answered it. */
static struct command *next_answered(struct forward_batch *batch)
{
    u64 serial = batch->first_write + batch->answered++;
    if (batch->writes && batch->commands.first->serial != serial)
        return NULL;
    return command_list_take(&batch->commands);
}

static u64 deadline_of(const struct forwarding *forwarding, const struct forward_batch *batch)
{
    return batch->deadline_ns + pauses_since(forwarding->pauses, batch->arrived_ns);
}

/* The leader does not know the write's answer. Replies to two messages may come in any order, and
 * what is open is in that of the serials: so it is sent again if it must. */
static void leave_open(struct forwarding *forwarding, struct command *command, u64 deadline_ns)
{
    struct command_list one = {0};
    command->again = true;
    command->wait_round = deadline_ns - pauses_since(forwarding->pauses, command->arrived_ns);
    command_list_put(&one, command);
    command_list_merge(&forwarding->open, &one);
}

/* Hands out the answers of one reply. Returns false when they are not those that come next. */
static bool answer_batch(struct forwarding *forwarding, struct forward_batch *batch,
                         const struct message *reply, const struct forwarding_outcome *outcome)
{
    if (reply->as.forward_reply.first != batch->answered || reply->span_count != 1)
        return false;
    const u8 *at = reply->spans[0].data;
    size_t left = reply->spans[0].size;
    for (u32 i = 0; i < reply->as.forward_reply.count; i++) {
        if (batch->commands.first == NULL || left < ANSWER_HEADER_SIZE)
            return false;
        bool is_open = load_u32(at) == ANSWER_OPEN && batch->session != 0;
        u32 size = is_open ? 0 : load_u32(at) & ~ANSWER_IS_RESULT;
        bool is_result = (load_u32(at) & ANSWER_IS_RESULT) != 0;
        if (size > left - ANSWER_HEADER_SIZE)
            return false;
        struct command *command = next_answered(batch);
        /* An unmarked error may not have been executed: no log will answer that. */
        bool waits = command != NULL && command->by_own_log && batch->session != 0 && size > 0 &&
                     (is_result || at[ANSWER_HEADER_SIZE] != '-');
        if (command != NULL && (is_open || waits)) {
            leave_open(forwarding, command, deadline_of(forwarding, batch));
        } else if (command != NULL && !batch->writes && is_blocked(forwarding, batch, command)) {
            parked_put(&forwarding->deferred, command);
        } else if (command != NULL) {
            command->has_result = is_result;
            outcome->answer(outcome->context, command, at + ANSWER_HEADER_SIZE, size);
        }
        at += ANSWER_HEADER_SIZE + size;
        left -= ANSWER_HEADER_SIZE + size;
    }
    return reply->as.forward_reply.count > 0;
}

/* The reply to a local batch: a read index, or an error for all of its reads. */
static void take_read_index(struct forwarding *forwarding, struct forward_batch *batch,
                            const struct message *reply, const struct forwarding_outcome *outcome)
{
    const struct span *span = &reply->spans[0];
    if (batch->call <= forwarding->read_index_call)
        return; /* a duplicate, or a later reply has overtaken it */
    if (reply->span_count != 1 || span->size <= ANSWER_HEADER_SIZE ||
        load_u32(span->data) != span->size - ANSWER_HEADER_SIZE) {
        take_back_reads(forwarding, batch->call, outcome->again);
        return;
    }
    const u8 *answer = span->data + ANSWER_HEADER_SIZE;
    size_t size = span->size - ANSWER_HEADER_SIZE;
    if (read_index_decode(answer, size, &forwarding->read_index)) {
        forwarding->read_index_call = batch->call;
        return;
    }
    for (struct command *read; (read = command_list_take(&batch->commands)) != NULL;) {
        if (answer[0] == '-')
            outcome->answer(outcome->context, read, answer, size);
        else
            outcome->fail(outcome->context, read, COMMAND_LEADER_LOST);
    }
    memory_free(take_call(forwarding, batch->call));
}

static bool begins_by(const struct command_list *commands, u64 serial)
{
    return commands->first != NULL && commands->first->serial <= serial;
}

bool forwarding_may_await(const struct forwarding *forwarding, u64 serial)
{
    const struct forward_batch *oldest = forwarding->first;
    while (oldest != NULL && !oldest->writes)
        oldest = oldest->next;
    return (oldest != NULL && begins_by(&oldest->commands, serial)) ||
           begins_by(&forwarding->open, serial) || begins_by(&forwarding->writes, serial);
}

struct command *forwarding_take_executed(struct forwarding *forwarding, u64 serial)
{
    struct command *command = command_list_take_write(&forwarding->open, serial);
    struct forward_batch *before = NULL;
    struct forward_batch *batch = forwarding->first;
    while (command == NULL && batch != NULL) {
        if (batch->writes && batch->first_write > serial)
            return NULL;
        if (batch->writes)
            command = command_list_take_write(&batch->commands, serial);
        if (command != NULL && batch->commands.first == NULL) {
            memory_free(take_behind(forwarding, before)); /* nobody waits for the leader's reply */
            return command;
        }
        before = batch;
        batch = batch->next;
    }
    return command != NULL ? command : command_list_take_write(&forwarding->writes, serial);
}

/* The leader has not executed what it refuses, and says so of what else it has not and will not.
 * That holds for writes of a later attempt only if they follow a refused write of this batch. If
 * the leader took the whole batch before it was resent, it may take those writes too. */
static void refused_batch(struct forwarding *forwarding, struct forward_batch *batch,
                          const struct forward_reply *reply, struct command_list *again)
{
    bool of_this_attempt = batch->attempt == forwarding->taker->attempt;
    u64 from = reply->refused_from;
    if (batch->writes && from <= batch->commands.last->serial) {
        take_back_writes(forwarding, from != 0 ? from : batch->commands.first->serial, again);
        return;
    }
    if (!batch->writes)
        take_back_reads(forwarding, batch->call, again);
    if (from != 0 && of_this_attempt)
        take_back_writes(forwarding, from, again);
}

bool forwarding_replied(struct forwarding *forwarding, const struct message *reply,
                        const struct forwarding_outcome *outcome)
{
    struct forward_batch *batch = find_call(forwarding, reply->call);
    if (batch == NULL)
        return false;
    switch (reply->as.forward_reply.result) {
    case FORWARD_DONE:
        if (batch->local) {
            take_read_index(forwarding, batch, reply, outcome);
            return true;
        }
        if (answer_batch(forwarding, batch, reply, outcome) && batch->commands.first != NULL)
            return true; /* the rest is on its way */
        if (batch->commands.first != NULL && batch->session != 0)
            lose_all(forwarding, outcome); /* what follows must not go before it */
        else if (batch->commands.first != NULL && !batch->writes)
            take_back_reads(forwarding, batch->call, outcome->again);
        else
            lose_batch(take_call(forwarding, reply->call), outcome);
        return true;
    case FORWARD_NOT_LEADER:
        refused_batch(forwarding, batch, &reply->as.forward_reply, outcome->again);
        return true;
    }
    UNREACHABLE();
}

void forwarding_unsent(struct forwarding *forwarding, u64 call,
                       const struct forwarding_outcome *outcome)
{
    static const struct forward_reply nothing_known;
    struct forward_batch *batch = find_call(forwarding, call);
    if (batch == NULL)
        return;
    /* If the leader took these writes in an earlier attempt, it sees no gap and may execute the
     * batches that follow. */
    if (batch->commands.last->again)
        lose_all(forwarding, outcome);
    else
        refused_batch(forwarding, batch, &nothing_known, outcome->again);
}

/* The deadline of the oldest open write, or UINT64_MAX. */
static u64 open_deadline_ns(const struct forwarding *forwarding)
{
    const struct command *oldest = forwarding->open.first;
    if (oldest == NULL)
        return UINT64_MAX;
    return oldest->wait_round + pauses_since(forwarding->pauses, oldest->arrived_ns);
}

/* The same of the oldest batch. */
static u64 batch_deadline_ns(const struct forwarding *forwarding)
{
    return forwarding->first != NULL ? deadline_of(forwarding, forwarding->first) : UINT64_MAX;
}

/* Only a session makes it safe to send a write again. */
static void expire(struct command *command, struct command_list *patient,
                   const struct forwarding_outcome *outcome)
{
    if (command->is_patient && command->session != 0) {
        command->again = true;
        parked_put(patient, command);
        return;
    }
    outcome->fail(outcome->context, command,
                  command_goes_once(command) ? COMMAND_UNKNOWN_OUTCOME : COMMAND_LEADER_LOST);
}

bool forwarding_expire(struct forwarding *forwarding, u64 now_ns,
                       const struct forwarding_outcome *outcome)
{
    struct command_list patient = {0};
    while (forwarding->open.first != NULL && open_deadline_ns(forwarding) <= now_ns)
        expire(command_list_take(&forwarding->open), &patient, outcome);
    /* Deadlines rise from batch to batch. */
    while (forwarding->first != NULL && batch_deadline_ns(forwarding) <= now_ns) {
        struct forward_batch *batch = take_behind(forwarding, NULL);
        struct command *command;
        while ((command = command_list_take(&batch->commands)) != NULL)
            expire(command, &patient, outcome);
        if (batch->writes)
            begin_attempt(forwarding); /* should it still arrive, it arrives too late */
        memory_free(batch);
    }
    if (patient.first == NULL)
        return false;
    command_list_merge(outcome->again, &patient);
    lose_all(forwarding, outcome);
    return true;
}

u64 forwarding_deadline_ns(const struct forwarding *forwarding)
{
    if (may_retry_deferred(forwarding) || first_covered(forwarding) != NULL)
        return 1; /* at once */
    u64 until_ns = forwarding->closed_until_ns != 0 ? forwarding->closed_until_ns : UINT64_MAX;
    if (forwarding->session_until_ns != 0)
        until_ns = u64_min(until_ns, forwarding->session_until_ns);
    if (forwarding->deferred.count > 1 && forwarding->deferred_until_ns != 0)
        until_ns = u64_min(until_ns, forwarding->deferred_until_ns);
    return u64_min(until_ns, u64_min(open_deadline_ns(forwarding), batch_deadline_ns(forwarding)));
}

void forwarding_close(struct forwarding *forwarding, const struct raft *raft, u64 now_ns)
{
    if (forwarding->closed_until_ns == 0)
        forwarding->closed_until_ns = now_ns + raft->election_timeout_ns_min / CLOSED_PART;
}

void forwarding_wait_no_longer(struct forwarding *forwarding, u64 now_ns)
{
    if (forwarding->closed_until_ns != 0)
        forwarding->closed_until_ns = u64_min(forwarding->closed_until_ns, now_ns);
}

bool forwarding_is_closed(const struct forwarding *forwarding)
{
    return forwarding->closed_until_ns != 0;
}

bool forwarding_settle(struct forwarding *forwarding, u64 heard_ns)
{
    bool closed = forwarding->closed_until_ns != 0 && !forwarding->earlier_term;
    if (!closed || (forwarding->first != NULL && heard_ns < forwarding->closed_until_ns))
        return false;
    forwarding->closed_until_ns = 0;
    return true;
}

bool forwarding_outlives_term(struct forwarding *forwarding, const struct raft *raft, u64 now_ns)
{
    if (forwarding->first == NULL)
        return false;
    if (forwarding->earlier_term)
        return true; /* and another term has begun meanwhile */
    if (!raft_was_handed_over(raft, now_ns))
        return false;
    forwarding->closed_until_ns = now_ns + raft->election_timeout_ns_min / CLOSED_PART;
    forwarding->earlier_term = true;
    return true;
}

bool forwarding_has_outlived(const struct forwarding *forwarding, u64 now_ns)
{
    return forwarding->earlier_term &&
           (forwarding->first == NULL || now_ns >= forwarding->closed_until_ns);
}

void forwarding_lost(struct forwarding *forwarding, const struct forwarding_outcome *outcome)
{
    lose_all(forwarding, outcome);
    if (is_awaiting(forwarding))
        forwarding->session_until_ns = 0;
    forwarding->closed_until_ns = 0;
    forwarding->earlier_term = false;
    forwarding->read_index = (struct read_index){0};
}
