/* watch.c - see watch.h. */
#include "server/clients/push/watch.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/clock.h"
#include "common/memory.h"
#include "common/sockets.h"
#include "common/value.h"

enum {
    UNREAD_MAX = 64 * 1024, /* bytes of unread output that block a watch */
    SLICE_WATCHES = 32,     /* served in one round */
    SCAN_STEPS = 64 * 1024, /* changes and lookups in one round */
    REST_FACTOR = 3,        /* other clients then get this multiple of the time */
    BLOCKED_LOOK_MS = 20,
    PACE_MS = 1 /* polling interval while changes keep coming */
};

#define PROGRESS_NS NS_PER_S
/* A client that does not keep up holds the history for this long. */
#define CATCH_UP_NS (250 * NS_PER_MS)

struct watch {
    struct connection *connection;
    struct watch *next; /* in its list */
    struct watch *previous;
    enum watch_list list;
    struct subscriber subscriber; /* in the scan's index, while it is idle */
    struct kv_mark mark;
    u64 revision;       /* changes through this one were sent or are not wanted; see revision_of */
    u64 behind_ns;      /* since when it has not been idle */
    bool state_wanted;  /* another chunk of the state must be requested */
    bool state_asked;   /* that request is in flight */
    u64 state_cursor;   /* of the next chunk */
    u64 state_revision; /* `now` is sent at this revision; 0: not pending */
    bool progress;      /* the client asked for progress notifications */
    u8 database;        /* selected when the watch began */
    u32 prefix_size;
    u8 prefix[];
};

static const char stale_error[] = "CLUSTERDOWN this server is not receiving changes from a leader; "
                                  "resume the watch on another server";

/* ---- lists ---- */

static u64 revision_of(const struct watches *watches, const struct watch *watch)
{
    return watch->list == WATCH_IDLE ? u64_max(watch->revision, watches->scan.through)
                                     : watch->revision;
}

static void leave_list(struct watches *watches, struct watch *watch)
{
    watch->revision = revision_of(watches, watch);
    if (watch->list == WATCH_IDLE)
        prefix_index_remove(&watches->scan.prefixes, &watch->subscriber, watch->database);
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
    if (list == WATCH_IDLE)
        prefix_index_add(&watches->scan.prefixes, &watch->subscriber, watch->database,
                         &(struct kv_argument){watch->prefix, watch->prefix_size});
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

/* ---- the beginning and the end of a watch ---- */

void watch_forget(struct watches *watches, struct connection *connection)
{
    struct watch *watch = connection->watch;
    if (watch == NULL)
        return;
    leave_list(watches, watch);
    watches->count--;
    connection->watch = NULL;
    connection->holdings.watch = 0;
    memory_free(watch);
}

/* Cancels the watch with an error, which is given without RESP's '-'. */
static void end_with(struct watches *watches, struct connection *connection, const char *error,
                     size_t size)
{
    struct reply reply = push_begin(watches->push, connection->replies.protocol, 2, "raft.watch");
    if (connection->replies.protocol < 3) /* gets the bare error */
        buffer_clear(reply.to);
    reply_error(&reply, "%.*s", (int)size, error);
    watch_forget(watches, connection);
    if (connection->replies.protocol >= 3)
        push_send(watches->push, connection);
    else
        push_bytes(watches->push, connection);
}

static void write_compacted(u64 oldest, char *text, size_t size)
{
    (void)snprintf(text, size,
                   "COMPACTED changes up to revision %" PRIu64
                   " were discarded; the oldest available revision is %" PRIu64,
                   oldest, oldest + 1);
}

bool watch_begin(struct watches *watches, struct connection *connection,
                 const struct watch_request *request, struct watch_clock clock, struct reply *reply)
{
    if (clock.now_ns >= clock.stale_from_ns) {
        reply_error(reply, "%s", stale_error);
        return false;
    }
    struct kv_mark mark;
    if (!kv_history_find(watches->history, request->revision, &mark)) {
        char text[160];
        write_compacted(kv_history_oldest(watches->history), text, sizeof(text));
        reply_error(reply, "%s", text);
        return false;
    }
    struct watch *watch = memory_alloc_zero(1, sizeof(*watch) + request->prefix->size);
    watch->connection = connection;
    watch->mark = mark;
    watch->behind_ns = clock.now_ns;
    watch->revision = request->revision;
    watch->progress = request->with_progress;
    watch->database = connection->database;
    watch->state_wanted = request->with_state;
    watch->prefix_size = request->prefix->size;
    memcpy(watch->prefix, request->prefix->data, watch->prefix_size);
    if (watch->progress && watches->progress_ns == 0)
        watches->progress_ns = clock.now_ns + PROGRESS_NS;
    join_list(watches, watch, WATCH_READY);
    watches->count++;
    connection->watch = watch;
    connection->holdings.watch = (u32)sizeof(*watch) + watch->prefix_size;
    return true;
}

static void end_behind(struct watches *watches, struct connection *connection)
{
    char text[160];
    char address[SOCKET_NAME_SIZE];
    u64 revision = connection->watch->revision;
    u64 oldest = kv_history_oldest(watches->history);
    write_compacted(oldest, text, sizeof(text));
    watches->compacted++;
    connection_address(connection, true, address, sizeof(address));
    REPORT_LIMITED(watches->push->report, &watches->push->slow_lines, REPORT_WARN, "clients",
                   "client %" PRIu64
                   " at %s had its watch cancelled: it received changes up to revision %" PRIu64
                   ", but history up to %" PRIu64 " is compacted (watch-history-bytes)",
                   connection->id, address, revision, oldest);
    end_with(watches, connection, text, strlen(text));
}

/* ---- changes ---- */

/* Changes of a TTL are not sent. */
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
    static const char *const words[] = {
        [KV_CHANGE_SET] = "set",          [KV_CHANGE_REMOVED] = "del",
        [KV_CHANGE_ENDED] = "expired",    [KV_CHANGE_EVICTED] = "del",
        [KV_CHANGE_CLEARED] = "flushall", [KV_CHANGE_MODIFIED] = "modified"};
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

/* Begins a message in which `count` elements follow the word. */
static struct reply begin_telling(struct watches *watches, size_t count, const char *word)
{
    struct reply reply = push_begin(watches->push, 3, 2 + count, "raft.watch");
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

static void tell_changes(struct watches *watches, struct watch *watch, u64 revision, size_t count)
{
    struct buffer *changes = &watches->changes;
    struct reply reply = begin_telling(watches, 2, "changes");
    reply_integer(&reply, (i64)revision);
    reply_array(&reply, count);
    buffer_append(reply.to, changes->data, changes->size);
    push_send(watches->push, watch->connection);
    if (changes->capacity > PUSH_CAPACITY_KEPT)
        buffer_deinit(changes);
}

/* The place may be gone though nothing behind it is: where the history begins anew, or nothing came
 * for long. */
static bool find_again(struct watches *watches, struct watch *watch)
{
    return kv_history_find(watches->history, watch->revision, &watch->mark);
}

enum told { TOLD_ALL, TOLD_PART, TOLD_GONE };

/* A watch has no queue, so it can wait for the eviction that frees memory. */
static bool has_room(const struct watches *watches, const struct watch *watch)
{
    return connection_unread(watch->connection) < UNREAD_MAX &&
           !account_is_exceeded(watches->push->account);
}

/* Sends changes while the client has space for them. */
static enum told tell(struct watches *watches, struct watch *watch)
{
    struct kv_reader reader;
    enum told told = TOLD_PART;
    if (!kv_reader_begin(&reader, watches->history, watch->mark)) {
        kv_reader_end(&reader);
        return find_again(watches, watch) ? TOLD_PART : TOLD_GONE;
    }
    while (told == TOLD_PART && has_room(watches, watch)) {
        u64 revision;
        size_t count;
        if (gather(watches, watch, &reader, &revision, &count)) {
            if (count > 0)
                tell_changes(watches, watch, revision, count);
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

void watch_take_state(struct watches *watches, struct connection *connection, const u8 *bytes,
                      size_t size)
{
    struct watch *watch = connection->watch;
    struct value head = {0};
    u64 revision;
    if (watch == NULL || !watch->state_asked)
        return; /* it has given up watching since */
    const u8 *at = bytes + value_read(bytes, size, &head);
    if (head.kind == VALUE_ERROR) {
        end_with(watches, connection, (const char *)head.data, head.size);
        return;
    }
    if (head.kind != VALUE_ARRAY || head.count < 2 ||
        !read_number(&at, bytes + size, &watch->state_cursor) ||
        !read_number(&at, bytes + size, &revision)) {
        static const char unknown[] = "TRYAGAIN the current state could not be read";
        end_with(watches, connection, unknown, sizeof(unknown) - 1);
        return;
    }
    watch->state_asked = false;
    watch->state_wanted = watch->state_cursor != 0;
    watch->state_revision = revision;
    if (head.count > 2) {
        struct reply reply = begin_telling(watches, head.count - 2, "state");
        buffer_append(reply.to, at, size - (size_t)(at - bytes));
        push_send(watches->push, connection);
    }
    move_to(watches, watch, WATCH_READY);
}

static void ask_for_state(struct watches *watches, struct watch *watch)
{
    u8 digits[VALUE_NUMBER_SIZE];
    const struct kv_argument arguments[2] = {
        {digits, value_format_number((i64)watch->state_cursor, digits)},
        {watch->prefix, watch->prefix_size}};
    watch->state_wanted = false;
    watch->state_asked = true;
    watches->read_state(watches->clients, watch->connection, watch->database, arguments);
}

/* The watch is up to date: continues or completes the initial state. */
static void go_on(struct watches *watches, struct watch *watch)
{
    if (watch->state_wanted) {
        ask_for_state(watches, watch);
    } else if (watch->state_revision != 0 && watch->revision >= watch->state_revision) {
        struct reply reply = begin_telling(watches, 1, "now");
        reply_integer(&reply, (i64)watch->revision);
        push_send(watches->push, watch->connection);
        watch->state_revision = 0;
    }
}

/* ---- progress and staleness ---- */

static void for_each_watch(struct watches *watches, u64 now_ns,
                           void (*visit)(struct watches *watches, struct watch *watch, u64 now_ns))
{
    for (u32 list = 0; list < WATCH_LISTS; list++) {
        struct watch *next;
        for (struct watch *watch = watches->first[list]; watch != NULL; watch = next) {
            next = watch->next;
            visit(watches, watch, now_ns);
        }
    }
}

/* A client that has only a part of the initial state cannot resume. */
static bool can_resume(const struct watch *watch)
{
    return !watch->state_wanted && !watch->state_asked && watch->state_revision == 0;
}

static void send_progress(struct watches *watches, struct watch *watch, u64 now_ns)
{
    if (!watch->progress)
        return;
    watches->progress_ns = now_ns + PROGRESS_NS;
    if (!can_resume(watch) || connection_unread(watch->connection) >= UNREAD_MAX)
        return;
    struct reply reply = begin_telling(watches, 1, "progress");
    reply_integer(&reply, (i64)revision_of(watches, watch));
    push_send(watches->push, watch->connection);
}

void watch_send_progress(struct watches *watches, u64 now_ns)
{
    for_each_watch(watches, now_ns, send_progress);
}

static void end_stale(struct watches *watches, struct watch *watch, u64 now_ns)
{
    send_progress(watches, watch, now_ns);
    end_with(watches, watch->connection, stale_error, sizeof(stale_error) - 1);
}

static void run_timers(struct watches *watches, struct watch_clock clock)
{
    if (clock.now_ns >= clock.stale_from_ns)
        for_each_watch(watches, clock.now_ns, end_stale);
    if (watches->progress_ns != 0 && clock.now_ns >= watches->progress_ns) {
        watches->progress_ns = 0;
        for_each_watch(watches, clock.now_ns, send_progress);
    }
}

static int timers_timeout_ms(const struct watches *watches, struct watch_clock clock)
{
    /* Bounded, because a new setting or member can move the deadline forward. */
    u64 due_ns = u64_min(clock.stale_from_ns, clock.now_ns + PROGRESS_NS);
    if (watches->progress_ns != 0)
        due_ns = u64_min(due_ns, watches->progress_ns);
    return poller_timeout_ms(due_ns, clock.now_ns);
}

/* ---- idle watches ---- */

/* The watch has read to the history's end. */
static void rest(struct watches *watches, struct watch *watch)
{
    struct watch_scan *scan = &watches->scan;
    if (watches->first[WATCH_IDLE] == NULL) {
        scan->mark = watch->mark;
        scan->through = 0;
    }
    /* The scan is ahead only if the history has begun again, and it has yet to notice. */
    bool joins = can_resume(watch) && watch->revision >= scan->through;
    move_to(watches, watch, joins ? WATCH_IDLE : WATCH_WAITING);
    watch->connection->holdings.watch =
        (u32)(sizeof(*watch) + watch->prefix_size + watch->subscriber.memory);
}

static void wake(struct watches *watches, struct watch *watch, u64 now_ns)
{
    watch->behind_ns = now_ns;
    move_to(watches, watch, WATCH_READY);
}

static void wake_all(struct watches *watches, enum watch_list from, u64 now_ns)
{
    while (watches->first[from] != NULL)
        wake(watches, watches->first[from], now_ns);
}

/* Wakes the watches that want the change at the scan's mark. Returns the steps that it took. */
static u64 wake_for(struct watches *watches, const struct kv_change *change, struct buffer *found,
                    u64 now_ns)
{
    u64 lookups = 0;
    buffer_clear(found);
    if (change->kind == KV_CHANGE_CLEARED) {
        for (struct watch *idle = watches->first[WATCH_IDLE]; idle != NULL; idle = idle->next)
            buffer_append(found, (const void *)&(struct subscriber *){&idle->subscriber},
                          sizeof(struct subscriber *));
    } else {
        lookups = prefix_index_find(&watches->scan.prefixes, change->database, &change->key, found);
    }
    struct subscriber *const *subscribers = (const void *)found->data;
    size_t count = found->size / sizeof(struct subscriber *);
    for (size_t i = 0; i < count; i++) {
        struct watch *watch = CONTAINER_OF(subscribers[i], struct watch, subscriber);
        if (change->revision > watch->revision && is_wanted(watch, change)) {
            watch->mark = watches->scan.mark;
            wake(watches, watch, now_ns);
        }
    }
    return 1 + lookups + count;
}

static void scan_slice(struct watches *watches, u64 now_ns)
{
    struct watch_scan *scan = &watches->scan;
    struct buffer found = {0};
    struct kv_reader reader;
    struct kv_change change;
    u64 steps = 0;
    bool has_place = kv_reader_begin(&reader, watches->history, scan->mark);
    while (has_place && steps < SCAN_STEPS && kv_reader_next(&reader, &change)) {
        scan->through = change.revision - 1;
        steps += wake_for(watches, &change, &found, now_ns);
        scan->mark = reader.mark;
    }
    scan->has_more = steps >= SCAN_STEPS;
    if (reader.gone) /* each watch finds out whether it has missed anything */
        wake_all(watches, WATCH_IDLE, now_ns);
    else if (!scan->has_more)
        scan->through = reader.through;
    kv_reader_end(&reader);
    buffer_deinit(&found);
}

/* ---- the port's rounds ---- */

static void serve(struct watches *watches, struct watch *watch)
{
    if (watch->state_asked) {
        move_to(watches, watch, WATCH_WAITING);
        return;
    }
    enum told told = tell(watches, watch);
    if (told == TOLD_GONE) {
        end_behind(watches, watch->connection);
        return;
    }
    bool blocked = !has_room(watches, watch);
    if (told == TOLD_ALL)
        go_on(watches, watch);
    if (blocked || told != TOLD_ALL)
        move_to(watches, watch, blocked ? WATCH_BLOCKED : WATCH_READY);
    else
        rest(watches, watch);
}

void watch_note_room(struct watches *watches, struct connection *connection)
{
    if (connection->watch != NULL && connection->watch->list == WATCH_BLOCKED)
        move_to(watches, connection->watch, WATCH_READY);
}

static void look_around(struct watches *watches, struct watch_clock clock)
{
    u64 through = kv_history_through(watches->history);
    bool has_news = through != watches->through;
    watches->through = through;
    if (has_news)
        wake_all(watches, WATCH_WAITING, clock.now_ns);
    if (watches->first[WATCH_IDLE] == NULL)
        watches->scan.has_more = false;
    else if (has_news || watches->scan.has_more)
        scan_slice(watches, clock.now_ns);
    if (watches->first[WATCH_BLOCKED] != NULL && clock.now_ns >= watches->look_ns) {
        watches->look_ns = clock.now_ns + BLOCKED_LOOK_MS * NS_PER_MS;
        all_are_ready(watches, WATCH_BLOCKED);
    }
}

bool watch_work(struct watches *watches, struct watch_clock clock, bool idle)
{
    watches->awaits = false;
    if (watches->count == 0)
        return false;
    run_timers(watches, clock);
    u64 through_before = watches->through;
    look_around(watches, clock);
    if (watches->first[WATCH_READY] == NULL) {
        /* The history is quiet: stop polling, and let it wake the port. */
        if (watches->through == through_before)
            watches->awaits = kv_history_await(watches->history, watches->through);
        return false;
    }
    if (!idle && clock.now_ns < watches->rest_ns)
        return false;
    watches->slice_ns = clock_monotonic_ns();
    for (u32 i = 0; i < SLICE_WATCHES && watches->first[WATCH_READY] != NULL; i++)
        serve(watches, watches->first[WATCH_READY]);
    return true;
}

u64 watch_read_through(const struct watches *watches, u64 now_ns)
{
    u64 through = UINT64_MAX;
    for (u32 list = 0; list < WATCH_LISTS; list++)
        for (const struct watch *watch = watches->first[list]; watch != NULL; watch = watch->next)
            if (list != WATCH_BLOCKED || now_ns - watch->behind_ns < CATCH_UP_NS)
                through = u64_min(through, revision_of(watches, watch));
    return through;
}

void watch_end_slice(struct watches *watches)
{
    u64 end_ns = clock_monotonic_ns();
    watches->rest_ns = end_ns + REST_FACTOR * (end_ns - watches->slice_ns);
}

int watch_timeout_ms(const struct watches *watches, struct watch_clock clock)
{
    if (watches->count == 0)
        return -1;
    if (watches->first[WATCH_READY] != NULL || watches->scan.has_more)
        return 0;
    if (!watches->awaits)
        return PACE_MS;
    return watches->first[WATCH_BLOCKED] != NULL ? BLOCKED_LOOK_MS
                                                 : timers_timeout_ms(watches, clock);
}
