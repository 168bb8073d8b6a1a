/* import_tracker.c - see import_tracker.h. */
#include "tools/raftctl/migrate/import_tracker.h"

#include <poll.h>
#include <stdlib.h>

#include "common/clock.h"

enum { BUSY_RETRY_MS = 200 };

#define COUNTER_PREFIX "\ncmdstat_"
#define CALLS_FIELD    ":calls="

/* ---- the connection ---- */

/* No command that is sent here has an array as its reply, and HELLO's map begins otherwise. */
static bool is_invalidation(const struct answer *reply)
{
    return reply->count == 2 && strcmp(reply->items[0].text, "invalidate") == 0;
}

static enum error_code take_invalidation(struct tracker *tracker, const struct answer *names,
                                         struct error *error)
{
    if (names->kind != VALUE_ARRAY)
        return error_set(error, ERROR_UNAVAILABLE, "a database was flushed");
    for (u32 i = 0; i < names->count; i++)
        (void)name_set_add(&tracker->changed, word_of_reply(&names->items[i]));
    return ERROR_NONE;
}

/* Takes the invalidations that precede the next reply. The caller frees `*reply`. */
static enum error_code take_reply(struct tracker *tracker, struct answer **reply,
                                  struct error *error)
{
    for (;;) {
        if (caller_wait(tracker->endpoint.caller, reply, error) != ERROR_NONE) {
            error->code = ERROR_BUSY;
            return error_add(error, "the connection to %s broke", tracker->endpoint.name);
        }
        if (!is_invalidation(*reply))
            return ERROR_NONE;
        enum error_code code = take_invalidation(tracker, &(*reply)->items[1], error);
        answer_free(*reply);
        *reply = NULL;
        if (code != ERROR_NONE)
            return code;
    }
}

static bool is_busy(const struct answer *reply)
{
    return reply->kind == VALUE_ERROR &&
           (strncmp(reply->text, "BUSY ", 5) == 0 || strncmp(reply->text, "LOADING ", 8) == 0);
}

/* `command` is an inline command. Waits while the source runs a script or loads its data. `result`
 * may be NULL. */
static enum error_code ask(struct tracker *tracker, const char *command, struct answer **result,
                           struct error *error)
{
    struct kv_argument words[4];
    u32 count = 0;
    for (const char *at = command; *at != '\0'; at += *at == ' ') {
        ASSERT(count < ARRAY_LENGTH(words));
        words[count] = (struct kv_argument){(const u8 *)at, (u32)strcspn(at, " ")};
        at += words[count++].size;
    }
    u64 deadline_ns = clock_monotonic_ns() + tracker->patience_ns;
    struct answer *reply = NULL;
    do {
        if (reply != NULL)
            (void)poll(NULL, 0, BUSY_RETRY_MS);
        answer_free(reply);
        endpoint_put(&tracker->endpoint, words, count);
        if (take_reply(tracker, &reply, error) != ERROR_NONE)
            return error->code;
    } while (is_busy(reply) && clock_monotonic_ns() < deadline_ns);
    enum error_code code = ERROR_NONE;
    if (reply->kind == VALUE_ERROR)
        code = error_set(error, is_busy(reply) ? ERROR_BUSY : ERROR_UNAVAILABLE,
                         "%s refuses %s (%s)", tracker->endpoint.name, command, reply->text);
    if (code == ERROR_NONE && result != NULL)
        *result = reply;
    else
        answer_free(reply);
    return code;
}

/* ---- commandstats ---- */

/* The calls of all commands whose line begins with these bytes. */
static u64 calls_of(const struct answer *info, const char *prefix, size_t size)
{
    u64 calls = 0;
    const char *end = info->text + info->size;
    for (const char *at = info->text; (at = memmem(at, (size_t)(end - at), prefix, size)); at++) {
        const char *field = strstr(at, CALLS_FIELD);
        calls += field != NULL ? strtoull(field + strlen(CALLS_FIELD), NULL, 10) : 0;
    }
    return calls;
}

static u64 calls_with_prefix(const struct answer *info, const char *prefix)
{
    return calls_of(info, prefix, strlen(prefix));
}

static u64 count_group_calls(const struct answer *info)
{
    static const char *const prefixes[] = {COUNTER_PREFIX "xgroup",     COUNTER_PREFIX "xreadgroup",
                                           COUNTER_PREFIX "xack",       COUNTER_PREFIX "xclaim",
                                           COUNTER_PREFIX "xautoclaim", COUNTER_PREFIX "xsetid",
                                           COUNTER_PREFIX "xdelex",     COUNTER_PREFIX "xnack"};
    u64 calls = 0;
    for (size_t i = 0; i < ARRAY_LENGTH(prefixes); i++)
        calls += calls_with_prefix(info, prefixes[i]);
    return calls;
}

/* The tracker's own HELLO and CLIENT TRACKING are among the counters that a reset lowers. */
static enum error_code compare_counters(const struct answer *before, const struct answer *after,
                                        struct error *error)
{
    const char *line = strstr(before->text, COUNTER_PREFIX);
    for (; line != NULL; line = strstr(line + 1, COUNTER_PREFIX)) {
        size_t size = strcspn(line, ":");
        size += line[size] == ':';
        if (calls_of(after, line, size) < calls_of(before, line, size))
            return error_set(error, ERROR_UNAVAILABLE,
                             "the source's statistics were reset, which could hide a SWAPDB");
    }
    if (calls_with_prefix(after, COUNTER_PREFIX "swapdb:") !=
        calls_with_prefix(before, COUNTER_PREFIX "swapdb:"))
        return error_set(error, ERROR_UNAVAILABLE, "SWAPDB has exchanged two databases");
    return ERROR_NONE;
}

/* Redis broadcasts at the end of an event loop iteration, possibly after a reply of that iteration.
 * So only the second reply is certain to follow the reports of all earlier changes. */
static enum error_code collect(struct tracker *tracker, struct error *error)
{
    u64 now_ns = clock_monotonic_ns();
    struct answer *info = NULL;
    enum error_code code = ask(tracker, "PING", NULL, error);
    if (code == ERROR_NONE)
        code = ask(tracker, "INFO all", &info, error);
    if (info == NULL)
        return code;
    if (tracker->info != NULL)
        code = compare_counters(tracker->info, info, error);
    answer_free(tracker->info);
    tracker->info = info;
    tracker->synced_ns = now_ns;
    tracker->group_calls = count_group_calls(info);
    return code;
}

enum error_code tracker_sync(struct tracker *tracker, struct error *error)
{
    if (collect(tracker, error) == ERROR_NONE)
        return ERROR_NONE;
    tracker->is_lost = true;
    return error->code = ERROR_UNAVAILABLE;
}

/* The first INFO precedes the tracking, so that a flush cannot be mistaken for a refusal. */
enum error_code tracker_open(struct tracker *tracker, const struct server_url *source,
                             u64 patience_ns, struct error *error)
{
    *tracker = (struct tracker){.patience_ns = patience_ns};
    enum error_code code = source_connect(source, patience_ns, &tracker->endpoint, error);
    if (code != ERROR_NONE)
        return code;
    code = ask(tracker, "HELLO 3", NULL, error);
    if (code == ERROR_NONE)
        code = collect(tracker, error);
    if (code == ERROR_NONE && calls_with_prefix(tracker->info, COUNTER_PREFIX) == 0)
        code = error_set(error, ERROR_UNAVAILABLE, "%s reports no commandstats", source->address);
    if (code == ERROR_NONE)
        code = ask(tracker, "CLIENT TRACKING ON BCAST", NULL, error);
    if (code != ERROR_UNAVAILABLE)
        return code;
    return error_add(error, "--follow needs HELLO 3, PING, INFO commandstats and CLIENT TRACKING "
                            "of Redis 6 or later; allow them, or stop the writers and import "
                            "without --follow");
}

void tracker_close(struct tracker *tracker)
{
    endpoint_close(&tracker->endpoint);
    name_set_clear(&tracker->changed);
    answer_free(tracker->info);
    *tracker = (struct tracker){0};
}
