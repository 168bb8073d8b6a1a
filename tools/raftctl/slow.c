/* slow.c - `raftctl slowlog`: which commands took long, at all servers, by time. */
#include "tools/raftctl/slow.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/text.h"
#include "tools/raftctl/subcommand.h"

enum { FIELDS = 6, SHOWN_MAX = 25, LINE_WORDS_MAX = 160 };

/* A server's answer: an array of entries, each of which is an array, all flat behind each other. */
struct asked {
    const struct target *target;
    struct answer *reply;
};

struct slow {
    const struct target *target;
    u64 wall_s;
    u64 id;
    const struct answer *fields; /* the entry's first one */
};

/* How many answers stand behind each other for this one, with all that it holds. */
static u32 span_of_answer(const struct answer *answer)
{
    u32 span = 1;
    for (u32 i = 0; answer->kind == VALUE_ARRAY && i < answer->count; i++)
        span += span_of_answer(answer + span);
    return span;
}

static int by_time(const void *one, const void *other)
{
    const struct slow *a = one;
    const struct slow *b = other;
    if (a->wall_s != b->wall_s)
        return a->wall_s < b->wall_s ? -1 : 1;
    if (a->target != b->target)
        return a->target < b->target ? -1 : 1;
    return (a->id > b->id) - (a->id < b->id);
}

/* The words, cut and with what is no text escaped. */
static void print_words(const struct answer *words)
{
    char line[LINE_WORDS_MAX * TEXT_ESCAPE_FACTOR + 1] = "";
    size_t size = 0;
    size_t left = LINE_WORDS_MAX;
    for (u32 i = 1; i <= words->count && left > 1; i++) {
        size_t part = u64_min(words[i].size, left - 1);
        if (i > 1)
            line[size++] = ' ';
        size += text_escape(line + size, words[i].text, part);
        left -= part + 1;
    }
    printf("%.*s\n", (int)size, line);
}

static void print_slow(const struct slow *slow)
{
    struct tm local;
    char clock[24];
    char took[QUANTITY_TEXT_SIZE];
    time_t seconds = (time_t)slow->wall_s;
    const struct answer *words = &slow->fields[3];
    const struct answer *client = words + span_of_answer(words);
    (void)strftime(clock, sizeof(clock), "%Y-%m-%d %H:%M:%S", localtime_r(&seconds, &local));
    (void)quantity_format_duration((u64)slow->fields[2].integer * NS_PER_US, took);
    printf("%s  %-21s  %10s  %-21s  ", clock, slow->target->address, took,
           client[1].size > 0 ? client[1].text : client[0].text);
    print_words(words);
}

static bool is_entry(const struct answer *entry)
{
    return entry->kind == VALUE_ARRAY && entry->count >= FIELDS && entry[1].kind == VALUE_INTEGER &&
           entry[2].kind == VALUE_INTEGER && entry[3].kind == VALUE_INTEGER &&
           entry[4].kind == VALUE_ARRAY;
}

static u32 collect(const struct asked *asked, struct slow *to)
{
    u32 count = 0;
    const struct answer *at = asked->reply->items;
    for (u32 i = 0; i < asked->reply->count; i++, at += span_of_answer(at)) {
        if (is_entry(at))
            to[count++] =
                (struct slow){asked->target, (u64)at[2].integer, (u64)at[1].integer, &at[1]};
    }
    return count;
}

static void print_all(const struct asked *asked, u32 asked_count)
{
    u32 count = 0;
    for (u32 i = 0; i < asked_count; i++)
        count += asked[i].reply->count;
    struct slow *all = calloc(count + 1, sizeof(*all));
    if (all == NULL)
        abort();
    count = 0;
    for (u32 i = 0; i < asked_count; i++)
        count += collect(&asked[i], all + count);
    qsort(all, count, sizeof(*all), by_time);
    for (u32 i = count > SHOWN_MAX ? count - SHOWN_MAX : 0; i < count; i++)
        print_slow(&all[i]);
    free(all);
}

json_t *slow_json(const struct raftctl *raftctl, const struct target *target)
{
    static const char *const words[] = {"SLOWLOG", "GET", "8"};
    json_t *list = json_array();
    struct error ignored;
    struct answer *reply;
    if (ask_one(target, raftctl->timeout_ns, 3, words, &reply, &ignored) != ERROR_NONE)
        return list;
    const struct answer *at = reply->items;
    for (u32 i = 0; reply->kind == VALUE_ARRAY && i < reply->count; i++, at += span_of_answer(at)) {
        if (is_entry(at) && at[4].count > 0 && at[5].kind == VALUE_BYTES)
            json_array_append_new(list, JSON_FIELDS({"time", json_u64((u64)at[2].integer)},
                                                    {"us", json_u64((u64)at[3].integer)},
                                                    {"name", json_text(at[5].text)}));
    }
    answer_free(reply);
    return list;
}

static bool is_meant(const struct raftctl *raftctl, const struct target *target)
{
    u64 id = 0;
    if (raftctl->where == NULL)
        return true;
    return quantity_parse_u64(raftctl->where, &id) ? target->id == id
                                                   : strcmp(target->address, raftctl->where) == 0;
}

static enum error_code slow_run(struct raftctl *raftctl, struct error *error)
{
    static const char *const words[] = {"SLOWLOG", "GET", "128"};
    struct asked asked[SERVERS_MAX];
    u32 count = 0;
    u32 silent = 0;
    for (u32 i = 0; i < raftctl->target_count; i++) {
        const struct target *target = &raftctl->targets[i];
        if (!is_meant(raftctl, target))
            continue;
        asked[count].target = target;
        if (ask_one(target, raftctl->timeout_ns, 3, words, &asked[count].reply, error) ==
            ERROR_NONE)
            count++;
        else
            silent++;
    }
    if (count + silent == 0)
        return error_set(error, ERROR_USAGE, "%s: there is no such server", raftctl->where);
    print_all(asked, count);
    for (u32 i = 0; i < count; i++)
        answer_free(asked[i].reply);
    return silent > 0 ? error->code : ERROR_NONE;
}

const struct subcommand slowlog_command = {
    .name = "slowlog",
    .summary = "list slow commands",
    .run = slow_run,
    .argp = {.parser = parse_server_argument,
             .args_doc = "[SERVER]",
             .doc =
                 "List recent slow commands with their time, server, duration and client.\v"
                 "SERVER is an ID or HOST:PORT (default: all servers). The setting "
                 "slowlog-log-slower-than is "
                 "the threshold.\n\n"
                 "Exit status: 0 success; 69 a server is unreachable; 64 usage error; 78 invalid "
                 "configuration.",
             .children = connection_options}};
