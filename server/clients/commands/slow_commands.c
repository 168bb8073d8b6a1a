/* slow_commands.c - SLOWLOG, LATENCY and INFO commandstats. requests/timing.h records what they
 * show. */
#include <ctype.h>
#include <stdio.h>

#include "common/clock.h"
#include "server/clients/commands/commands.h"

/* ---- SLOWLOG ---- */

static void put_entry(struct reply *reply, const struct slow_entry *entry)
{
    reply_array(reply, 6);
    reply_integer(reply, (i64)entry->id);
    reply_integer(reply, (i64)entry->wall_s);
    reply_integer(reply, (i64)entry->took_us);
    reply_array(reply, entry->word_count);
    buffer_append(reply->to, entry->words.data, entry->words.size);
    reply_string(reply, entry->address);
    reply_string(reply, entry->name);
}

/* SLOWLOG GET [count]: -1 is all. */
static void slowlog_get(struct call *call)
{
    struct slow_log *log = &call->clients->slow_log;
    i64 wanted = 10;
    if (call->count > 3) {
        call_wrong_arity(call, "slowlog|get");
        return;
    }
    if (call->count == 3 && (!argument_integer(&call->arguments[2], &wanted) || wanted < -1)) {
        reply_error(&call->reply, "ERR count should be greater than or equal to -1");
        return;
    }
    mutex_lock(&log->lock);
    u32 count = wanted < 0 || wanted > log->length ? log->length : (u32)wanted;
    reply_array(&call->reply, count);
    for (const struct slow_entry *at = log->newest; count > 0; at = at->older, count--)
        put_entry(&call->reply, at);
    mutex_unlock(&log->lock);
}

static void slowlog_length(struct call *call)
{
    struct slow_log *log = &call->clients->slow_log;
    mutex_lock(&log->lock);
    u32 length = log->length;
    mutex_unlock(&log->lock);
    reply_integer(&call->reply, length);
}

static void slowlog_reset(struct call *call)
{
    slow_log_clear(&call->clients->slow_log);
    reply_simple(&call->reply, "OK");
}

void command_run_slowlog(struct call *call)
{
    static const struct subcommand subcommands[] = {
        {"get", -2, slowlog_get, "GET [<count>]",
         "Returns the newest entries (default 10; -1 for all): ID, time, microseconds, arguments, "
         "client address and name."},
        {"len", 2, slowlog_length, "LEN", "Returns the number of entries."},
        {"reset", 2, slowlog_reset, "RESET", "Clears the slow log."},
    };
    static const struct container container = {"SLOWLOG", subcommands, ARRAY_LENGTH(subcommands)};
    call_subcommand(call, &container);
}

/* ---- LATENCY ---- */

/* Whether the command is the one that is named, or a subcommand of it. */
static bool is_named(const char *name, const struct kv_argument *wanted)
{
    char word[COMMAND_NAME_SIZE];
    if (!argument_text(wanted, word, sizeof(word)))
        return false;
    size_t size = strlen(word);
    return strncasecmp(name, word, size) == 0 && (name[size] == '\0' || name[size] == '|');
}

static bool is_wanted(const struct call *call, const char *name)
{
    bool wanted = call->count == 2;
    for (u32 i = 2; i < call->count && !wanted; i++)
        wanted = is_named(name, &call->arguments[i]);
    return wanted;
}

/* Pairs of a time in microseconds and how many calls took no longer; where nobody was added there
 * is none, as in Redis. */
static void put_histogram(struct reply *reply, const struct command_time *time)
{
    u32 used = 0;
    u64 sum = 0;
    for (u32 i = 0; i < TIME_BUCKETS; i++)
        used += time->buckets[i] > 0;
    reply_map(reply, 2);
    reply_string(reply, "calls");
    reply_integer(reply, (i64)time->calls);
    reply_string(reply, "histogram_usec");
    reply_map(reply, used);
    for (u32 i = 0; i < TIME_BUCKETS; i++) {
        sum += time->buckets[i];
        if (time->buckets[i] == 0)
            continue;
        reply_integer(reply, (i64)1 << i);
        reply_integer(reply, (i64)sum);
    }
}

/* LATENCY HISTOGRAM [command...]: of those that were called. */
static void latency_histogram(struct call *call)
{
    struct command_times *times = &call->clients->times;
    struct buffer found;
    buffer_init(&found);
    struct reply to = {&found, call->reply.protocol};
    u32 count = 0;
    mutex_lock(&times->lock);
    for (u32 i = 1; i < times->count; i++) {
        if (times->commands[i].calls == 0 || !is_wanted(call, times->names[i]))
            continue;
        reply_string(&to, times->names[i]);
        put_histogram(&to, &times->commands[i]);
        count++;
    }
    mutex_unlock(&times->lock);
    reply_map(&call->reply, count);
    buffer_append(call->reply.to, found.data, found.size);
    buffer_deinit(&found);
}

static void latency_latest(struct call *call)
{
    struct slow_log *log = &call->clients->slow_log;
    mutex_lock(&log->lock);
    const struct slow_spike spike = log->spike;
    mutex_unlock(&log->lock);
    reply_array(&call->reply, spike.wall_s != 0);
    if (spike.wall_s == 0)
        return;
    reply_array(&call->reply, 4);
    reply_string(&call->reply, "command");
    reply_integer(&call->reply, (i64)spike.wall_s);
    reply_integer(&call->reply, (i64)(spike.latest_us / 1000));
    reply_integer(&call->reply, (i64)(spike.longest_us / 1000));
}

static void latency_reset(struct call *call)
{
    struct slow_log *log = &call->clients->slow_log;
    bool is_chosen = call->count == 2;
    for (u32 i = 2; i < call->count; i++)
        is_chosen |= kv_word_is(&call->arguments[i], "command");
    mutex_lock(&log->lock);
    bool resets = is_chosen && log->spike.wall_s != 0;
    if (resets)
        log->spike = (struct slow_spike){0};
    mutex_unlock(&log->lock);
    reply_integer(&call->reply, resets);
}

void command_run_latency(struct call *call)
{
    static const struct subcommand subcommands[] = {
        {"histogram", -2, latency_histogram, "HISTOGRAM [<command> ...]",
         "Returns each command's cumulative latency distribution in microseconds."},
        {"latest", 2, latency_latest, "LATEST",
         "Returns the time and milliseconds of the latest slow command, and the longest duration."},
        {"reset", -2, latency_reset, "RESET [<event> ...]",
         "Clears what LATEST returns. The only event is \"command\"."},
    };
    static const struct container container = {"LATENCY", subcommands, ARRAY_LENGTH(subcommands)};
    call_subcommand(call, &container);
}

/* ---- INFO commandstats and latencystats ---- */

void command_times_write(struct command_times *times, struct buffer *to)
{
    mutex_lock(&times->lock);
    for (u32 i = 1; i < times->count; i++) {
        const struct command_time *time = &times->commands[i];
        if (time->calls == 0 && time->rejected == 0)
            continue;
        u64 us = time->total_ns / NS_PER_US;
        double each = time->calls == 0 ? 0 : (double)time->total_ns / 1e3 / (double)time->calls;
        buffer_append_format(to,
                             "cmdstat_%s:calls=%llu,usec=%llu,usec_per_call=%.2f,"
                             "rejected_calls=%llu,failed_calls=%llu\r\n",
                             times->names[i], (unsigned long long)time->calls,
                             (unsigned long long)us, each, (unsigned long long)time->rejected,
                             (unsigned long long)time->failed);
    }
    mutex_unlock(&times->lock);
}

/* The upper limit of the bucket that holds this quantile. */
static unsigned long long quantile_us(const struct command_time *time, u64 per_mille)
{
    u64 rank = (time->calls * per_mille + 999) / 1000;
    u32 bucket = 0;
    for (u64 sum = time->buckets[0]; sum < rank && bucket + 1 < TIME_BUCKETS;)
        sum += time->buckets[++bucket];
    return 1ULL << bucket;
}

void command_times_write_quantiles(struct command_times *times, struct buffer *to)
{
    mutex_lock(&times->lock);
    for (u32 i = 1; i < times->count; i++) {
        const struct command_time *time = &times->commands[i];
        if (time->calls > 0)
            buffer_append_format(to, "latency_percentiles_usec_%s:p50=%llu,p99=%llu,p99.9=%llu\r\n",
                                 times->names[i], quantile_us(time, 500), quantile_us(time, 990),
                                 quantile_us(time, 999));
    }
    mutex_unlock(&times->lock);
}
