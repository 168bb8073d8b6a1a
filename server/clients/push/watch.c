/* watch.c - see watch.h. */
#include "server/clients/push/watch.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/clock.h"
#include "common/memory.h"
#include "common/value.h"
#include "server/clients/commands.h"

enum {
    UNREAD_MAX = 64 * 1024, /* who has more of it unread is told no more */
    SLICE_WATCHES = 32,     /* told something before others get their turn */
    REST_FACTOR = 3,        /* and these get so much more time, if they want any */
    BLOCKED_LOOK_MS = 20,
    PACE_MS = 1 /* changes are looked for so often, while there are any */
};

#define PROGRESS_NS NS_PER_S

static const char stale_error[] = "CLUSTERDOWN this server is not receiving changes from a leader; "
                                  "resume the watch on another server";

/* ---- lists ---- */

static void leave_list(struct watches *watches, struct watch *watch)
{
    if (watch->previous != NULL)
        watch->previous->next = watch->next;
    else
        watches->first[watch->list] = watch->next;
    if (watch->next != NULL)
        watch->next->previous = watch->previous;
    else
        watches->last[watch->list] = watch->previous;
}

static void join_list(struct watches *watches, struct watch *watch, enum watch_list list)
{
    watch->list = list;
    watch->next = NULL;
    watch->previous = watches->last[list];
    if (watch->previous != NULL)
        watch->previous->next = watch;
    else
        watches->first[list] = watch;
    watches->last[list] = watch;
}

static void move_to(struct watches *watches, struct watch *watch, enum watch_list list)
{
    leave_list(watches, watch);
    join_list(watches, watch, list);
}

static void all_are_ready(struct watches *watches, enum watch_list from)
{
    while (watches->first[from] != NULL)
        move_to(watches, watches->first[from], WATCH_READY);
}

/* ---- the end of one ---- */

void watch_forget(struct clients *clients, struct connection *connection)
{
    struct watch *watch = connection->watch;
    if (watch == NULL)
        return;
    leave_list(&clients->watches, watch);
    clients->watches.count--;
    connection->watch = NULL;
    memory_free(watch);
}

/* The client is told why it watches no more; `error` without the '-' of RESP. */
static void end_with(struct clients *clients, struct connection *connection, const char *error,
                     size_t size)
{
    struct reply reply = {&clients->told, connection->protocol};
    buffer_clear(reply.to);
    if (connection->protocol >= 3) {
        reply_array(&reply, 2);
        reply_string(&reply, "raft.watch");
    }
    reply_error(&reply, "%.*s", (int)size, error);
    watch_forget(clients, connection);
    if (connection->protocol >= 3)
        push_tell(clients, connection, &clients->told);
    else
        push_bytes(clients, connection, &clients->told);
}

static void write_compacted(u64 oldest, char *text, size_t size)
{
    (void)snprintf(text, size,
                   "COMPACTED changes up to revision %" PRIu64
                   " were discarded; the oldest available revision is %" PRIu64,
                   oldest, oldest + 1);
}

static void end_behind(struct clients *clients, struct connection *connection)
{
    char text[160];
    char address[SOCKET_NAME_SIZE];
    u64 revision = connection->watch->revision;
    u64 oldest = kv_history_oldest(clients->options.history);
    write_compacted(oldest, text, sizeof(text));
    clients->counters.slow_watchers++;
    connection_address(connection, true, address, sizeof(address));
    REPORT_LIMITED(clients->report, &clients->slow, REPORT_WARN, "clients",
                   "client %" PRIu64
                   " at %s had its watch cancelled: it received changes up to revision %" PRIu64
                   ", but history up to %" PRIu64 " is compacted (watch-history-bytes)",
                   connection->id, address, revision, oldest);
    end_with(clients, connection, text, strlen(text));
}

/* ---- changes ---- */

/* When keys end is not told: a client that wants to know asks for it. */
static bool is_wanted(const struct watch *watch, const struct kv_change *change)
{
    if (change->database != watch->database || change->kind == KV_CHANGE_EXPIRES ||
        change->kind == KV_CHANGE_PERSISTS)
        return false;
    return change->kind == KV_CHANGE_CLEARED ||
           (change->key.size >= watch->prefix_size &&
            (watch->prefix_size == 0 ||
             memcmp(change->key.data, watch->prefix, watch->prefix_size) == 0));
}

static void write_change(const struct kv_change *change, struct reply *reply)
{
    static const char *const words[] = {[KV_CHANGE_SET] = "set",
                                        [KV_CHANGE_REMOVED] = "del",
                                        [KV_CHANGE_ENDED] = "expired",
                                        [KV_CHANGE_CLEARED] = "flushall",
                                        [KV_CHANGE_MODIFIED] = "modified"};
    reply_array(reply, change->kind == KV_CHANGE_SET || change->kind == KV_CHANGE_MODIFIED ? 3
                       : change->kind == KV_CHANGE_CLEARED                                 ? 1
                                                                                           : 2);
    reply_string(reply, words[change->kind]);
    if (change->kind != KV_CHANGE_CLEARED)
        reply_bulk(reply, change->key.data, change->key.size);
    if (change->kind == KV_CHANGE_SET)
        reply_bulk(reply, change->value.data, change->value.size);
    else if (change->kind == KV_CHANGE_MODIFIED)
        reply_string(reply, kv_type_name(change->type));
}

/* The head of what a client is told: so many things follow the word. */
static struct reply begin_telling(struct clients *clients, size_t count, const char *word)
{
    struct reply reply = {&clients->told, 3};
    buffer_clear(reply.to);
    reply_array(&reply, 2 + count);
    reply_string(&reply, "raft.watch");
    reply_string(&reply, word);
    return reply;
}

/* Gathers what the next revision has changed that the watcher wants. Returns false when there is no
 * further revision; the watcher's place moves behind it only when it is told. */
static bool gather(struct watches *watches, const struct watch *watch, struct kv_reader *reader,
                   u64 *revision, size_t *count)
{
    struct kv_change change;
    struct reply reply = {&watches->changes, 3};
    buffer_clear(&watches->changes);
    *count = 0;
    if (!kv_reader_next(reader, &change))
        return false;
    *revision = change.revision;
    do {
        if (change.revision != *revision) {
            kv_reader_back(reader);
            return true;
        }
        if (*revision > watch->revision && is_wanted(watch, &change)) {
            write_change(&change, &reply);
            (*count)++;
        }
    } while (kv_reader_next(reader, &change));
    return !reader->gone;
}

static void tell_changes(struct clients *clients, struct watch *watch, u64 revision, size_t count)
{
    struct buffer *changes = &clients->watches.changes;
    struct reply reply = begin_telling(clients, 2, "changes");
    reply_integer(&reply, (i64)revision);
    reply_array(&reply, count);
    buffer_append(reply.to, changes->data, changes->size);
    push_tell(clients, watch->connection, reply.to);
    if (changes->capacity > TOLD_KEPT) {
        buffer_deinit(changes);
        buffer_init(changes);
    }
}

/* The place may be gone though nothing behind it is: where the history begins anew, or nothing came
 * for long. */
static bool find_again(struct clients *clients, struct watch *watch)
{
    return kv_history_find(clients->options.history, watch->revision, &watch->mark);
}

enum told { TOLD_ALL, TOLD_PART, TOLD_GONE };

/* Tells the watcher of changes while it has room for them. */
static enum told tell(struct clients *clients, struct watch *watch)
{
    struct kv_reader reader;
    enum told told = TOLD_PART;
    if (!kv_reader_begin(&reader, clients->options.history, watch->mark)) {
        kv_reader_end(&reader);
        return find_again(clients, watch) ? TOLD_PART : TOLD_GONE;
    }
    while (told == TOLD_PART && connection_unread(watch->connection) < UNREAD_MAX) {
        u64 revision;
        size_t count;
        if (gather(&clients->watches, watch, &reader, &revision, &count)) {
            if (count > 0)
                tell_changes(clients, watch, revision, count);
            watch->revision = u64_max(watch->revision, revision);
            watch->mark = reader.mark;
        } else {
            told = reader.gone ? TOLD_GONE : TOLD_ALL;
        }
    }
    if (told == TOLD_ALL)
        watch->revision = u64_max(watch->revision, reader.through);
    kv_reader_end(&reader);
    return told;
}

/* ---- the state at the beginning ---- */

/* Reads a number; moves `*at` behind it. */
static bool read_number(const u8 **at, const u8 *end, u64 *number)
{
    struct value value;
    i64 found;
    size_t size = value_read(*at, (size_t)(end - *at), &value);
    if (size == 0 || value.kind != VALUE_INTEGER ||
        !kv_number_parse(value.data, (u32)value.size, &found) || found < 0)
        return false;
    *at += size;
    *number = (u64)found;
    return true;
}

static void take_state(struct completion *completion)
{
    struct clients *clients = completion->clients;
    struct connection *connection = completion->connection;
    const u8 *bytes = completion->value;
    size_t size = completion->size;
    struct watch *watch = connection->watch;
    struct value head = {0};
    u64 revision;
    if (watch == NULL || !watch->state_asked)
        return; /* it has given up watching since */
    const u8 *at = bytes;
    if (size > 0 && value_is_whole(bytes, size))
        at += value_read(bytes, size, &head);
    if (head.kind == VALUE_ERROR) {
        end_with(clients, connection, (const char *)head.data, head.size);
        return;
    }
    if (head.kind != VALUE_ARRAY || head.count < 2 ||
        !read_number(&at, bytes + size, &watch->state_cursor) ||
        !read_number(&at, bytes + size, &revision)) {
        static const char unknown[] = "TRYAGAIN the current state could not be read";
        end_with(clients, connection, unknown, sizeof(unknown) - 1);
        return;
    }
    watch->state_asked = false;
    watch->state_wanted = watch->state_cursor != 0;
    watch->state_revision = revision;
    if (head.count > 2) {
        struct reply reply = begin_telling(clients, head.count - 2, "state");
        buffer_append(reply.to, at, size - (size_t)(at - bytes));
        push_tell(clients, connection, reply.to);
    }
    move_to(&clients->watches, watch, WATCH_READY);
}

static void ask_for_state(struct clients *clients, struct watch *watch)
{
    u8 digits[VALUE_NUMBER_SIZE];
    const struct kv_argument arguments[2] = {
        {digits, value_format_number((i64)watch->state_cursor, digits)},
        {watch->prefix, watch->prefix_size}};
    watch->state_wanted = false;
    watch->state_asked = true;
    static const struct continuation then = {.resume = take_state};
    submit_store_command(clients, watch->connection, watch->database, KV_STATE, arguments, 2,
                         &then);
}

/* All that has come so far is told: what comes next of the beginning? */
static void go_on(struct clients *clients, struct watch *watch)
{
    if (watch->state_wanted) {
        ask_for_state(clients, watch);
    } else if (watch->state_revision != 0 && watch->revision >= watch->state_revision) {
        struct reply reply = begin_telling(clients, 1, "now");
        reply_integer(&reply, (i64)watch->revision);
        push_tell(clients, watch->connection, reply.to);
        watch->state_revision = 0;
    }
}

/* ---- progress and staleness ---- */

static void for_each_watch(struct clients *clients,
                           void (*visit)(struct clients *clients, struct watch *watch))
{
    for (u32 list = 0; list < WATCH_LISTS; list++) {
        struct watch *next;
        for (struct watch *watch = clients->watches.first[list]; watch != NULL; watch = next) {
            next = watch->next;
            visit(clients, watch);
        }
    }
}

/* A client that has only a part of the initial state cannot resume. */
static bool can_resume(const struct watch *watch)
{
    return !watch->state_wanted && !watch->state_asked && watch->state_revision == 0;
}

static void send_progress(struct clients *clients, struct watch *watch)
{
    if (!watch->progress)
        return;
    clients->watches.progress_ns = clients->now_ns + PROGRESS_NS;
    if (!can_resume(watch) || connection_unread(watch->connection) >= UNREAD_MAX)
        return;
    struct reply reply = begin_telling(clients, 1, "progress");
    reply_integer(&reply, (i64)watch->revision);
    push_tell(clients, watch->connection, reply.to);
}

void watch_send_positions(struct clients *clients)
{
    for_each_watch(clients, send_progress);
}

static void end_stale(struct clients *clients, struct watch *watch)
{
    send_progress(clients, watch);
    end_with(clients, watch->connection, stale_error, sizeof(stale_error) - 1);
}

static void run_timers(struct clients *clients)
{
    struct watches *watches = &clients->watches;
    if (clients->now_ns >= stall_stale_from_ns(clients))
        for_each_watch(clients, end_stale);
    if (watches->progress_ns != 0 && clients->now_ns >= watches->progress_ns) {
        watches->progress_ns = 0;
        for_each_watch(clients, send_progress);
    }
}

static int timers_timeout_ms(const struct clients *clients)
{
    /* Bounded, because a new setting or member can move the deadline forward. */
    u64 due_ns = u64_min(stall_stale_from_ns(clients), clients->now_ns + PROGRESS_NS);
    if (clients->watches.progress_ns != 0)
        due_ns = u64_min(due_ns, clients->watches.progress_ns);
    return (int)((due_ns - u64_min(due_ns, clients->now_ns)) / NS_PER_MS) + 1;
}

/* ---- the port's rounds ---- */

static void serve(struct clients *clients, struct watch *watch)
{
    struct watches *watches = &clients->watches;
    if (watch->state_asked) {
        move_to(watches, watch, WATCH_IDLE);
        return;
    }
    enum told told = tell(clients, watch);
    if (told == TOLD_GONE) {
        end_behind(clients, watch->connection);
        return;
    }
    bool blocked = connection_unread(watch->connection) >= UNREAD_MAX;
    if (told == TOLD_ALL)
        go_on(clients, watch);
    move_to(watches, watch, blocked ? WATCH_BLOCKED : told == TOLD_ALL ? WATCH_IDLE : WATCH_READY);
}

void watch_note_room(struct clients *clients, struct connection *connection)
{
    if (connection->watch != NULL && connection->watch->list == WATCH_BLOCKED)
        move_to(&clients->watches, connection->watch, WATCH_READY);
}

static void look_around(struct clients *clients, struct watches *watches)
{
    u64 through = kv_history_through(clients->options.history);
    if (through != watches->through) {
        watches->through = through;
        watches->awaits = false;
        all_are_ready(watches, WATCH_IDLE);
    }
    if (watches->first[WATCH_BLOCKED] != NULL && clients->now_ns >= watches->look_ns) {
        watches->look_ns = clients->now_ns + BLOCKED_LOOK_MS * NS_PER_MS;
        all_are_ready(watches, WATCH_BLOCKED);
    }
}

void watch_work(struct clients *clients, bool idle)
{
    struct watches *watches = &clients->watches;
    if (watches->count == 0)
        return;
    run_timers(clients);
    u64 through_before = watches->through;
    look_around(clients, watches);
    if (watches->first[WATCH_READY] == NULL) {
        /* Nothing has come for a while: from now on the port need not look. */
        if (!watches->awaits && watches->through == through_before)
            watches->awaits = kv_history_await(clients->options.history, watches->through);
        return;
    }
    if (!idle && clients->now_ns < watches->rest_ns)
        return;
    watches->slice_ns = clock_monotonic_ns();
    for (u32 i = 0; i < SLICE_WATCHES && watches->first[WATCH_READY] != NULL; i++)
        serve(clients, watches->first[WATCH_READY]);
}

void watch_end_slice(struct watches *watches)
{
    u64 end_ns = clock_monotonic_ns();
    watches->rest_ns = end_ns + REST_FACTOR * (end_ns - watches->slice_ns);
    watches->slice_ns = 0;
}

int watch_timeout_ms(const struct clients *clients)
{
    const struct watches *watches = &clients->watches;
    if (watches->count == 0)
        return -1;
    if (watches->first[WATCH_READY] != NULL)
        return 0;
    if (!watches->awaits)
        return PACE_MS;
    return watches->first[WATCH_BLOCKED] != NULL ? BLOCKED_LOOK_MS : timers_timeout_ms(clients);
}

void watch_wake(void *context)
{
    clients_wake(context);
}

/* ---- the commands ---- */

static void answer_begin(struct call *call, u64 revision)
{
    dispatch_take_members(call->clients);
    reply_array(&call->reply, 2);
    reply_format(&call->reply, "%016" PRIx64, call->clients->configuration.incarnation);
    reply_integer(&call->reply, (i64)revision);
}

/* RAFT.WATCH prefix [FROM revision] [PROGRESS]: answers which cluster this is, and behind which
 * revision the changes begin that it is told of. */
void command_run_raft_watch(struct call *call)
{
    struct clients *clients = call->clients;
    struct kv_history *history = clients->options.history;
    const struct kv_argument *prefix = &call->arguments[1];
    u64 revision;
    bool progress = call->count > 2 && argument_is(&call->arguments[call->count - 1], "progress");
    size_t count = call->count - (progress ? 1U : 0U);
    bool from = count == 4 && argument_is(&call->arguments[2], "from");
    if (history == NULL) {
        reply_error(&call->reply,
                    "ERR watch history is disabled on this server (watch-history-bytes)");
        return;
    }
    if (call->connection->watch != NULL) {
        reply_error(&call->reply,
                    "ERR this connection already has a watch: cancel it with RAFT.UNWATCH");
        return;
    }
    if (count != 2 && !from) {
        reply_error(&call->reply, "ERR syntax error: RAFT.WATCH prefix [FROM revision] [PROGRESS]");
        return;
    }
    if (!from) {
        revision = kv_history_through(history);
    } else if (!argument_number(&call->arguments[3], &revision)) {
        reply_error(&call->reply, "ERR value is not an integer or out of range");
        return;
    }
    if (clients->now_ns >= stall_stale_from_ns(clients)) {
        reply_error(&call->reply, "%s", stale_error);
        return;
    }
    struct kv_mark mark;
    if (!kv_history_find(history, revision, &mark)) {
        char text[160];
        write_compacted(kv_history_oldest(history), text, sizeof(text));
        reply_error(&call->reply, "%s", text);
        return;
    }
    struct watch *watch = memory_alloc_zero(1, sizeof(*watch) + prefix->size);
    watch->connection = call->connection;
    watch->mark = mark;
    watch->revision = revision;
    watch->progress = progress;
    watch->database = call->connection->database;
    if (progress && clients->watches.progress_ns == 0)
        clients->watches.progress_ns = clients->now_ns + PROGRESS_NS;
    watch->state_wanted = !from;
    watch->prefix_size = prefix->size;
    memcpy(watch->prefix, prefix->data, prefix->size);
    join_list(&clients->watches, watch, WATCH_READY);
    clients->watches.count++;
    call->connection->watch = watch;
    answer_begin(call, revision);
}

void command_run_raft_unwatch(struct call *call)
{
    watch_forget(call->clients, call->connection);
    reply_simple(&call->reply, "OK");
}
