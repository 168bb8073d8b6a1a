/* past.c - from the lines of traces to facts: see past.h. */
#include "tools/lib/explain/past.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/outlet.h"
#include "server/rules/election.h"

enum { LOOK_BACK = 256 }; /* facts that are searched for a repetition */

static const char name_key[] = "\"name\":\"";

static const char *text_of(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text != NULL ? text : "";
}

static u64 number_of(const json_t *object, const char *key)
{
    double number = json_number_value(json_object_get(object, key));
    return number >= 0 && number < 0x1p63 ? (u64)number : 0;
}

static server_id server_of(const json_t *object, const char *key)
{
    return (server_id)strtoul(text_of(object, key), NULL, 10);
}

/* A server that is cut off asks for the same pre-vote again and again: that is one fact. */
static void keep(struct past *past, const struct fact *fact)
{
    for (u32 i = past->count; i > 0 && past->count - i < LOOK_BACK; i--) {
        struct fact *known = &past->facts[i - 1];
        if (known->kind == fact->kind && known->server == fact->server &&
            known->peer == fact->peer && known->term == fact->term &&
            known->pre_vote == fact->pre_vote && known->granted == fact->granted &&
            strcmp(known->why, fact->why) == 0) {
            known->last = fact->last;
            return;
        }
    }
    if (past->count == PAST_FACTS_MAX) {
        past->count /= 2;
        memcpy(past->facts, past->facts + past->count, past->count * sizeof(*fact));
        past->has_gaps = true;
    }
    past->facts[past->count++] = *fact;
}

static void end_leadership(struct past *past, server_id server, const char *why)
{
    for (u32 i = past->count; i-- > 0;) {
        struct fact *led = &past->facts[i];
        if (led->kind != FACT_LED || led->server != server)
            continue;
        if (led->why[0] == '\0')
            (void)snprintf(led->why, sizeof(led->why), "%s", why);
        return;
    }
}

/* `fact` comes with its kind, the server and that server's term. */
static void take_fact(struct past *past, const json_t *event, struct fact *fact)
{
    const json_t *message = json_object_get(event, "msg");
    u64 own_term = fact->term;
    if (message != NULL) {
        fact->peer = server_of(message, fact->kind == FACT_ASKED ? "to" : "from");
        fact->term = number_of(message, "term");
        fact->pre_vote = strcmp(text_of(message, "type"), "pre-vote") == 0;
        fact->granted = json_is_false(json_object_get(message, "reject"));
    }
    if (fact->kind == FACT_ANSWERED) {
        fact->peer = server_of(event, "candidate");
        fact->term = number_of(event, "term");
        fact->pre_vote = json_is_true(json_object_get(event, "pre"));
        fact->granted = json_is_true(json_object_get(event, "granted"));
        fact->voted_for = server_of(json_object_get(event, "state"), "vote");
        (void)snprintf(fact->why, sizeof(fact->why), "%s", text_of(event, "why"));
    }
    /* A request of an old term is refused before the rules for votes see it. */
    if (fact->kind == FACT_RECEIVED && fact->term < own_term) {
        fact->kind = FACT_ANSWERED;
        (void)snprintf(fact->why, sizeof(fact->why), "%s", vote_reasons[VOTE_OLD_TERM].words);
    }
    if (fact->kind == FACT_COUNTED && fact->term != own_term)
        return; /* too late to count */
    fact->first = fact->last = number_of(event, "index");
    keep(past, fact);
}

/* The events that matter here. */
static const struct event_use {
    const char *name;
    bool is_fact;
    enum fact_kind kind;
    const char *ends; /* why it ends a leadership; "": the event says why; NULL: it does not */
} uses[] = {{"InitState", true, FACT_STARTED, "it was restarted"},
            {"SendRequestVoteRequest", true, FACT_ASKED, NULL},
            {"SendRequestPreVoteRequest", true, FACT_ASKED, NULL},
            {"ReceiveRequestVoteRequest", true, FACT_RECEIVED, NULL},
            {"ReceiveRequestPreVoteRequest", true, FACT_RECEIVED, NULL},
            {"Vote", true, FACT_ANSWERED, NULL},
            {"ReceiveRequestVoteResponse", true, FACT_COUNTED, NULL},
            {"BecomeLeader", true, FACT_LED, NULL},
            {"Replicate", true, FACT_APPENDED, NULL},
            {.name = "BecomeFollower", .ends = ""},
            {.name = "Stop", .ends = ""},
            {.name = "ProcessKilled", .ends = "it was killed"},
            {.name = "PowerLost", .ends = "it lost power"}};

static void take_event(struct past *past, const struct event_use *use, const char *line,
                       size_t size)
{
    /* The numbers of calls do not all fit a signed integer. */
    json_t *event = json_loadb(line, size, JSON_DECODE_INT_AS_REAL, NULL);
    if (event == NULL) {
        past->has_gaps = true; /* a server was killed while it wrote */
        return;
    }
    struct fact fact = {.kind = use->kind,
                        .server = server_of(event, "nid"),
                        .term = number_of(json_object_get(event, "state"), "term")};
    if (use->ends != NULL)
        end_leadership(past, fact.server, use->ends[0] != '\0' ? use->ends : text_of(event, "why"));
    if (use->is_fact)
        take_fact(past, event, &fact);
    json_decref(event);
}

bool past_line_is(const char *line, size_t size, const char *name)
{
    const char *at = memmem(line, size, name_key, strlen(name_key));
    if (at == NULL)
        return false;
    at += strlen(name_key);
    size_t length = strlen(name);
    return (size_t)(line + size - at) > length && memcmp(at, name, length) == 0 &&
           at[length] == '"';
}

void past_take_line(void *context, const char *line, size_t size)
{
    struct past *past = context;
    if (past_line_is(line, size, "Dropped"))
        past->has_gaps = true;
    if (past_line_is(line, size, "Run"))
        past_clear(past); /* of several simulated runs, the last one counts */
    for (size_t i = 0; i < ARRAY_LENGTH(uses); i++) {
        if (past_line_is(line, size, uses[i].name))
            take_event(past, &uses[i], line, size);
    }
}

void past_clear(struct past *past)
{
    past->count = 0;
    past->has_gaps = false;
}

enum error_code past_read(struct past *past, const char *path, struct error *error)
{
    char line[OUTLET_LINE_MAX + 1];
    bool has_events = false;
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return error_set_errno(error, errno == ENOENT ? ERROR_MISSING : ERROR_IO, errno,
                               "open trace %s", path);
    /* The first line may be cut off; a file that goes on without events is no trace. */
    for (u32 lines = 0; (has_events || lines < 2) && fgets(line, sizeof(line), file) != NULL;
         lines++) {
        has_events = has_events || strstr(line, name_key) != NULL;
        past_take_line(past, line, strlen(line));
    }
    enum error_code code = ERROR_NONE;
    if (ferror(file))
        code = error_set_errno(error, ERROR_IO, errno, "read trace %s", path);
    else if (!has_events)
        code = error_set(error, ERROR_FORMAT,
                         "%s holds no events, expected a file written by raftd --trace", path);
    (void)fclose(file);
    return code;
}
