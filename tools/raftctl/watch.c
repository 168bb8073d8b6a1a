/* watch.c - `raftctl watch`: what happens to the servers, a line each, as it happens.
 *
 * A connection to each server, on which it tells its events (RAFT.EVENTS). A server that cannot be
 * reached, or whose connection ends, is said once and tried again until it is back. Members that
 * come are watched, too. */
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/clock.h"
#include "common/tcp.h"
#include "server/include/mailraft.h"
#include "tools/lib/explain/json.h"
#include "tools/raftctl/permanent.h"
#include "tools/raftctl/subcommand.h"
#include "tools/raftctl/watch.h"

static struct {
    bool json;
    const char *words[WORDS_MAX];
    u32 word_count;
} options;

enum { FIELDS = 8, KINDS_MAX = 32, KEEPALIVE_S = 15 };

#define AGAIN_NS (500 * NS_PER_MS)

static const char *const words[] = {
#define X(name, word, what) [MAILRAFT_EVENT_##name] = (word),
    MAILRAFT_EVENTS(X)
#undef X
};

/* One server. */
struct watched {
    struct caller *connection; /* NULL: none */
    bool hears;                /* and was answered */
    bool said;                 /* that it cannot be reached */
    bool rejected;             /* its last reply was a permanent refusal */
    u64 deadline_ns;           /* for the answer; without a connection: when to try again */
};

struct watching {
    struct raftctl *raftctl;
    const char *question[KINDS_MAX + 1]; /* RAFT.EVENTS and the kinds */
    u32 question_size;
    struct watched servers[SERVERS_MAX]; /* beside raftctl->targets */
    char refusal[ERROR_TEXT_SIZE];       /* the last permanent one */
};

/* ---- lines ---- */

/* "15:04:05.123" */
static const char *time_text(u64 wall_ms, char text[16])
{
    struct tm local;
    time_t seconds = (time_t)(wall_ms / 1000);
    char clock[12];
    (void)strftime(clock, sizeof(clock), "%H:%M:%S", localtime_r(&seconds, &local));
    (void)snprintf(text, 16, "%s.%03u", clock, (unsigned)(wall_ms % 1000));
    return text;
}

struct told {
    enum mailraft_event_kind kind;
    u64 self;
    u64 about;
    u64 term;
    u64 before;
    u64 now;
    const char *before_word; /* states have words; NULL: none */
    const char *now_word;
    u64 wall_ms;
};

static void print_text(const struct told *told)
{
    char time[16];
    char before[QUANTITY_TEXT_SIZE];
    char now[QUANTITY_TEXT_SIZE];
    (void)quantity_format_duration(told->before / NS_PER_US * NS_PER_US, before);
    (void)quantity_format_duration(told->now / NS_PER_US * NS_PER_US, now);
    printf("%s server %" PRIu64 " term %" PRIu64 " %s: ", time_text(told->wall_ms, time),
           told->self, told->term, words[told->kind]);
    switch (told->kind) {
    case MAILRAFT_EVENT_STATE:
        printf("%s -> %s\n", told->before_word, told->now_word);
        return;
    case MAILRAFT_EVENT_LEADER:
    case MAILRAFT_EVENT_TERM:
    case MAILRAFT_EVENT_COMMIT:
    case MAILRAFT_EVENT_SNAPSHOT_TAKEN:
    case MAILRAFT_EVENT_SNAPSHOT_INSTALLED:
        printf("%" PRIu64 " -> %" PRIu64 "\n", told->before, told->now);
        return;
    case MAILRAFT_EVENT_MEMBER_ADDED:
    case MAILRAFT_EVENT_MEMBER_REMOVED:
        printf("server %" PRIu64 ", entry %" PRIu64 "\n", told->about, told->now);
        return;
    case MAILRAFT_EVENT_CHANGE_BEGUN:
    case MAILRAFT_EVENT_CHANGE_DONE:
    case MAILRAFT_EVENT_CHANGE_FAILED:
        printf("change %" PRIu64 "\n", told->now);
        return;
    case MAILRAFT_EVENT_CONNECTED:
    case MAILRAFT_EVENT_DISCONNECTED:
        printf("server %" PRIu64 "\n", told->about);
        return;
    case MAILRAFT_EVENT_HEARTBEAT:
        printf("server %" PRIu64 ", after %s\n", told->about, now);
        return;
    case MAILRAFT_EVENT_HEARTBEAT_LATE:
    case MAILRAFT_EVENT_SILENT:
        printf("server %" PRIu64 ", %s, more than %s\n", told->about, now, before);
        return;
    case MAILRAFT_EVENT_DISK_SLOW:
        printf("%s, more than %s\n", now, before);
        return;
    case MAILRAFT_EVENT_DISK_FULL:
        printf("%s\n", told->now != 0 ? "yes" : "disk space is available again");
        return;
    case MAILRAFT_EVENT_DIVERGED:
        printf("%s\n", told->now == MAILRAFT_DIVERGENCE_MINORITY   ? "differs from the majority"
                       : told->now == MAILRAFT_DIVERGENCE_DISPUTED ? "no majority agrees"
                                                                   : "matches the majority again");
        return;
    case MAILRAFT_EVENT_LOST:
        printf("%" PRIu64 " events were dropped\n", told->now);
        return;
    case MAILRAFT_EVENT_KINDS:
        return;
    }
}

static void print_json(const struct told *told)
{
    bool named = told->now_word != NULL;
    json_print(
        JSON_FIELDS({"event", json_text(words[told->kind])}, {"server", json_u64(told->self)},
                    {"about", json_u64(told->about)}, {"term", json_u64(told->term)},
                    {"before", named ? json_text(told->before_word) : json_u64(told->before)},
                    {"now", named ? json_text(told->now_word) : json_u64(told->now)},
                    {"time_ms", json_u64(told->wall_ms)}));
}

/* That a server cannot be reached, or can again. */
static void print_reach(const struct target *target, const char *why)
{
    char time[16];
    u64 wall_ms = clock_wall_ns() / NS_PER_MS;
    if (options.json) {
        json_print(JSON_FIELDS(
            {"event", json_text(why != NULL ? "unreachable" : "reachable")},
            {"server", json_u64(target_known_id(target))}, {"address", json_text(target->address)},
            {"why", json_text(why != NULL ? why : "")}, {"time_ms", json_u64(wall_ms)}));
    } else {
        printf("%s %s %s%s\n", time_text(wall_ms, time), target->address,
               why != NULL ? "cannot be reached: " : "is watched", why != NULL ? why : "");
    }
    (void)fflush(stdout);
}

/* ---- what a server tells ---- */

static bool number_of(const struct answer *reply, u64 *number, const char **word)
{
    if (reply->kind == VALUE_INTEGER)
        *number = (u64)reply->integer;
    else if (reply->kind == VALUE_BYTES && word != NULL)
        *word = reply->text;
    else
        return false;
    return true;
}

/* Returns false when it is none, or of a kind that only a newer version knows. */
static bool read_event(const struct answer *reply, struct told *told)
{
    *told = (struct told){.kind = MAILRAFT_EVENT_KINDS};
    if (reply->kind != VALUE_ARRAY || reply->count < FIELDS || reply->items[1].kind != VALUE_BYTES)
        return false;
    for (u32 kind = 0; kind < ARRAY_LENGTH(words); kind++) {
        if (strcmp(reply->items[1].text, words[kind]) == 0)
            told->kind = (enum mailraft_event_kind)kind;
    }
    bool is_state = told->kind == MAILRAFT_EVENT_STATE;
    return told->kind != MAILRAFT_EVENT_KINDS && number_of(&reply->items[2], &told->self, NULL) &&
           number_of(&reply->items[3], &told->about, NULL) &&
           number_of(&reply->items[4], &told->term, NULL) &&
           number_of(&reply->items[5], &told->before, is_state ? &told->before_word : NULL) &&
           number_of(&reply->items[6], &told->now, is_state ? &told->now_word : NULL) &&
           number_of(&reply->items[7], &told->wall_ms, NULL) &&
           is_state == (told->before_word != NULL && told->now_word != NULL);
}

static void hang_up(struct watching *watching, u32 i, const char *why)
{
    struct watched *server = &watching->servers[i];
    if (!server->said)
        print_reach(&watching->raftctl->targets[i], why);
    server->said = true;
    server->rejected = refusal_is_permanent(why);
    if (server->rejected)
        (void)snprintf(watching->refusal, sizeof(watching->refusal), "%s", why);
    caller_end(server->connection);
    server->connection = NULL;
    server->deadline_ns = clock_monotonic_ns() + AGAIN_NS;
}

/* Returns whether the members have changed. */
static bool take_reply(struct watching *watching, u32 i, const struct answer *reply)
{
    struct watched *server = &watching->servers[i];
    struct told told;
    if (reply->kind == VALUE_ERROR) {
        hang_up(watching, i, reply->text);
        return false;
    }
    if (!server->hears) { /* +OK */
        server->hears = true;
        tcp_tune(caller_socket(server->connection), KEEPALIVE_S, KEEPALIVE_S); /* its host may go */
        server->said = false;
        print_reach(&watching->raftctl->targets[i], NULL);
        return false;
    }
    if (!read_event(reply, &told))
        return false;
    if (options.json)
        print_json(&told);
    else
        print_text(&told);
    return told.kind == MAILRAFT_EVENT_MEMBER_ADDED;
}

/* The same. */
static bool take_replies(struct watching *watching, u32 i)
{
    struct watched *server = &watching->servers[i];
    struct error error;
    bool members = false;
    enum error_code code = caller_serve(server->connection, &error);
    while (server->connection != NULL) {
        struct error wrong;
        struct answer *reply;
        if (caller_take(server->connection, &reply, &wrong) != ERROR_NONE)
            hang_up(watching, i, wrong.text);
        if (reply == NULL)
            break;
        members = take_reply(watching, i, reply) || members;
        answer_free(reply);
    }
    if (server->connection != NULL && code != ERROR_NONE)
        hang_up(watching, i, error.text);
    (void)fflush(stdout);
    return members;
}

/* ---- connections ---- */

static void begin(struct watching *watching, u32 i)
{
    struct watched *server = &watching->servers[i];
    struct error error;
    server->hears = false;
    server->deadline_ns = clock_monotonic_ns() + watching->raftctl->timeout_ns;
    if (ask_begin(watching->raftctl, &watching->raftctl->targets[i], &server->connection, &error) ==
        ERROR_NONE)
        caller_put(server->connection, watching->question_size, watching->question);
    else
        hang_up(watching, i, error.text);
}

/* What is to be waited for; returns for how long. */
static int prepare(struct watching *watching, struct pollfd polled[SERVERS_MAX])
{
    u64 now_ns = clock_monotonic_ns();
    u64 until_ns = now_ns + 3600 * NS_PER_S;
    for (u32 i = 0; i < watching->raftctl->target_count; i++) {
        struct watched *server = &watching->servers[i];
        bool late = now_ns >= server->deadline_ns && !server->hears;
        if (server->connection != NULL && late)
            hang_up(watching, i, "timed out waiting for a reply");
        else if (server->connection == NULL && now_ns >= server->deadline_ns)
            begin(watching, i);
        polled[i] = (struct pollfd){.fd = -1};
        if (server->connection != NULL)
            polled[i] = (struct pollfd){.fd = caller_socket(server->connection),
                                        .events = caller_events(server->connection)};
        if (server->connection == NULL || !server->hears)
            until_ns = u64_min(until_ns, server->deadline_ns);
    }
    return until_ns > now_ns ? (int)((until_ns - now_ns) / NS_PER_MS) + 1 : 0;
}

/* All kinds but those that come many times a second, if none is named. */
static enum error_code choose_kinds(struct watching *watching, struct error *error)
{
    bool all = options.word_count == 1 && strcmp(options.words[0], "all") == 0;
    watching->question[watching->question_size++] = "RAFT.EVENTS";
    for (u32 i = 0; i < options.word_count && !all; i++) {
        u32 kind = 0;
        while (kind < ARRAY_LENGTH(words) && strcmp(options.words[i], words[kind]) != 0)
            kind++;
        if (kind == ARRAY_LENGTH(words))
            return error_set(error, ERROR_USAGE, "watch: unknown event kind \"%s\"",
                             options.words[i]);
        watching->question[watching->question_size++] = words[kind];
    }
    for (u32 kind = 0; kind < ARRAY_LENGTH(words) && options.word_count == 0; kind++) {
        if (kind != MAILRAFT_EVENT_COMMIT && kind != MAILRAFT_EVENT_HEARTBEAT)
            watching->question[watching->question_size++] = words[kind];
    }
    return ERROR_NONE;
}

/* Whether no server is being watched, and a majority rejects the credentials. */
static bool is_rejected(const struct watching *watching)
{
    u32 count = 0;
    for (u32 i = 0; i < watching->raftctl->target_count; i++) {
        const struct watched *server = &watching->servers[i];
        if (server->connection != NULL && server->hears)
            return false;
        count += server->rejected;
    }
    return count * 2 > watching->raftctl->target_count;
}

enum error_code watch_run(struct raftctl *raftctl, struct error *error)
{
    struct watching watching = {.raftctl = raftctl};
    enum error_code code = choose_kinds(&watching, error);
    if (code != ERROR_NONE)
        return code;
    ask_members(raftctl);
    while (!ferror(stdout)) {
        struct pollfd polled[SERVERS_MAX];
        int patience_ms = prepare(&watching, polled);
        u32 count = raftctl->target_count;
        bool members = false;
        if (poll(polled, count, patience_ms) <= 0)
            continue;
        for (u32 i = 0; i < count; i++) {
            if (polled[i].revents != 0)
                members = take_replies(&watching, i) || members;
        }
        if (is_rejected(&watching))
            return error_set(error, ERROR_UNAVAILABLE,
                             "the servers refuse raftctl (%s): restart it with valid credentials",
                             watching.refusal);
        if (members)
            ask_members(raftctl);
    }
    return error_set(error, ERROR_IO, "the output cannot be written");
}

static const struct argp_option option_table[] = {
    {"json", 'j', NULL, 0, "print one JSON object per line", 0}, {0}};

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    switch (key) {
    case 'j':
        options.json = true;
        return 0;
    case ARGP_KEY_ARG:
        argument_add_words(options.words, &options.word_count, value, state);
        return 0;
    default:
        return parse_no_arguments(key, value, state);
    }
}

const struct subcommand watch_command = {
    .name = "watch",
    .summary = "stream cluster events",
    .run = watch_run,
    .argp = {.options = option_table,
             .parser = parse_option,
             .args_doc = "[KIND...]",
             .doc =
                 "Stream cluster events until interrupted.\v"
                 "Kinds: state, leader, term, commit, member-added, member-removed, change-begun, "
                 "change-done, change-failed, connected, disconnected, heartbeat, heartbeat-late, "
                 "silent, "
                 "snapshot-taken, snapshot-installed, disk-slow, disk-full, lost, diverged. "
                 "The default omits commit "
                 "and heartbeat; \"all\" includes them. Unreachable servers are retried.\n\n"
                 "Exit status: 69 the servers reject the credentials; 64 usage error; 78 invalid "
                 "configuration.",
             .children = connection_options}};
