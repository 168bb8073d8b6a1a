/* session.c - see session.h. */
#include "tools/raftsim/live/session.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "common/text.h"
#include "tools/raftsim/play/scene.h"
#include "tools/raftsim/world/variants.h"
#include "tools/raftsim/world/world.h"

enum { LOAD_PER_SECOND_MAX = 1000, WORD_SIZE_MAX = 100 };

#define SEE_PLAY " (live opens saved sessions; raftsim play --html shows any scenario)"

/* ---- the program that runs: the server or the primer ---- */

u64 session_now_ns(const struct live_session *session)
{
    return session->driver != NULL ? driver_status(session->driver)->now_ns
                                   : cluster_now_ns(session->cluster);
}

u32 session_server_count(const struct live_session *session)
{
    return session->driver != NULL ? session->scenario->servers
                                   : cluster_server_count(session->cluster);
}

const struct cluster_failure *session_failure(const struct live_session *session)
{
    if (session->driver == NULL)
        return cluster_failure(session->cluster);
    const struct cluster_failure *failure = &driver_status(session->driver)->failure;
    return failure->property != NULL ? failure : NULL;
}

bool session_has_stopped(const struct live_session *session)
{
    return session->driver != NULL ? session_failure(session) != NULL
                                   : cluster_has_stopped(session->cluster);
}

bool session_is_full(const struct live_session *session)
{
    return (session->driver != NULL ? driver_status(session->driver)->steps
                                    : cluster_event_count(session->cluster)) >= SESSION_STEPS_MAX;
}

static void finish_instant(struct live_session *session)
{
    if (session->driver == NULL) {
        cluster_run(session->cluster, 0);
        return;
    }
    while (!session_is_full(session) && driver_step(session->driver, session_now_ns(session)))
        continue;
    session->sent = driver_status(session->driver)->sent;
    session->sent_digest = driver_status(session->driver)->sent_digest;
}

static void play_on(struct live_session *session, u64 end_ns)
{
    if (session->driver == NULL)
        cluster_play_on(session->cluster, end_ns);
}

/* ---- the story: simulated servers call this, so it must not use common/memory.h ---- */

static char *next_story_line(struct live_session *session)
{
    return session->story[session->told++ % SESSION_STORY_LINES];
}

static void digest_line(struct live_session *session, const char *line, size_t size)
{
    static const char send[] = "\"name\":\"Send", fields[] = "\"msg\":";
    session->trace_digest = XXH64(line, size, session->trace_digest);
    const char *message = memmem(line, size, fields, strlen(fields));
    if (message == NULL || memmem(line, size, send, strlen(send)) == NULL)
        return;
    session->sent++;
    session->sent_digest +=
        XXH64(message, size - (size_t)(message - line), world_current()->now_ns);
}

static void take_line(void *context, const char *line, size_t size)
{
    static const char *const told[] = {
        "Scenario", "InitState", "BecomeFollower", "BecomeCandidate", "BecomeLeader", "Stop",
        "Vote",     "Replicate", "Commit",         "InstallSnapshot", "Failed"};
    struct live_session *session = context;
    session->traced++;
    if (session->trace != NULL)
        (void)fwrite(line, 1, size, session->trace);
    digest_line(session, line, size);
    past_take_line(&session->past, line, size);
    for (size_t i = 0; i < ARRAY_LENGTH(told) && size < SESSION_LINE_SIZE; i++) {
        if (past_line_is(line, size, told[i]))
            (void)snprintf(next_story_line(session), SESSION_LINE_SIZE, "%.*s", (int)size, line);
    }
}

static void take_primer_line(void *context, const char *line, size_t size)
{
    struct live_session *session = context;
    session->traced++;
    if (session->trace != NULL)
        (void)fwrite(line, 1, size, session->trace);
    session->trace_digest = XXH64(line, size, session->trace_digest);
    if (size < SESSION_LINE_SIZE)
        (void)snprintf(next_story_line(session), SESSION_LINE_SIZE, "%.*s", (int)size, line);
}

static void take_answer(void *context, struct client *client)
{
    struct live_session *session = context;
    const struct client_answer *answer = client_answer(client);
    char text[CLIENT_TEXT_SIZE * TEXT_ESCAPE_FACTOR];
    text[text_escape(text, answer->text, strlen(answer->text))] = '\0';
    session->traced++;
    (void)snprintf(next_story_line(session), SESSION_LINE_SIZE,
                   "{\"name\":\"Answer\",\"nid\":\"0\",\"t\":%" PRIu64 ",\"sent\":%" PRIu64
                   ",\"kind\":\"%s\",\"change\":%s,\"text\":\"%s\"}",
                   answer->time_ns, answer->sent_ns, scene_answer_word(answer->kind),
                   session->notes.replied_to_change ? "true" : "false", text);
}

static void watch_client(struct live_session *session, const char *name)
{
    struct client *client = cluster_client(session->cluster, name);
    client_watch(client, take_answer, session);
    scene_notes_follow(client);
}

/* ---- orders ---- */

/* By itself, this statement would let time pass until its answer has come. */
static bool awaits_answer(const struct statement *statement)
{
    return statement->kind == STATEMENT_COMMAND || statement->kind == STATEMENT_TRANSFER ||
           statement->kind == STATEMENT_READMIT || statement->kind == STATEMENT_MEMBER;
}

static bool is_long(const char *word)
{
    return word != NULL && strlen(word) > WORD_SIZE_MAX;
}

/* Why the statement cannot be an order; NULL: it can. */
static const char *objection_to(const struct statement *statement, bool is_primer)
{
    const struct scenario_command *command = &statement->command;
    if (strlen(statement->text) >= SESSION_ORDER_SIZE || is_long(command->key) ||
        is_long(command->value) || is_long(command->old))
        return "too long, expected keys and values of at most 100 bytes, in a short line";
    if (statement->kind == STATEMENT_AFTER && statement->time_ns == 0)
        return statement->inner->kind == STATEMENT_EXPECT
                   ? NULL
                   : objection_to(statement->inner, is_primer);
    switch ((int)statement->kind) {
    case STATEMENT_RUN:
    case STATEMENT_AT:
    case STATEMENT_AFTER:
    case STATEMENT_REPEAT:
    case STATEMENT_UNTIL:
    case STATEMENT_EXPECT:
    case STATEMENT_ELECT:
    case STATEMENT_FAIL_START:
    case STATEMENT_CHAOS:
        return "waits and expectations are not allowed, expected a fault or a command";
    case STATEMENT_EXHAUST: /* questions to a server use its memory, and would change the run */
        return "not available in a live session";
    case STATEMENT_LOAD: /* the primer's driver limits the number of commands instead */
        return !is_primer && statement->per_second > LOAD_PER_SECOND_MAX
                   ? "too fast, expected at most 1000/s"
                   : NULL;
    default:
        return NULL;
    }
}

/* An error in a single order has no use for its place, "FILE:2: ". */
static const char *without_place(const struct error *error)
{
    static const char line[] = ":2: ";
    const char *place = strstr(error->text, line);
    return place != NULL ? place + strlen(line) : error->text;
}

/* Reads one statement for a cluster of this size. Ownership: the caller destroys. */
static enum error_code parse_order(const struct live_session *session, const char *text,
                                   struct scenario **parsed, struct error *error)
{
    char whole[SESSION_ORDER_SIZE + 64];
    struct error inner;
    (void)snprintf(whole, sizeof(whole), "cluster %u\n%s\n", session_server_count(session), text);
    if (scenario_parse(whole, strlen(whole), "order", parsed, &inner) == ERROR_NONE)
        return ERROR_NONE;
    return error_set(error, ERROR_FORMAT, "%s", without_place(&inner));
}

static void carry_out(struct live_session *session, const struct live_order *order)
{
    struct scenario *parsed;
    struct error error;
    ASSERT(parse_order(session, order->text, &parsed, &error) == ERROR_NONE);
    const struct statement *statement = parsed->first;
    if (session->driver != NULL) {
        driver_play(session->driver, statement);
    } else {
        if (statement->client != NULL)
            watch_client(session, statement->client);
        player_play(session->player, statement);
    }
    if (statement->kind == STATEMENT_AFTER)
        finish_instant(session);                  /* while the statement exists */
    if (session->play_error.code != ERROR_NONE) { /* the player would ignore all later orders */
        cluster_fail(session->cluster, "action", 0, "%s: %s", order->text,
                     without_place(&session->play_error));
        error_clear(&session->play_error);
    }
    scenario_destroy(parsed);
}

/* ---- time ---- */

static enum cluster_design other_design(const struct live_session *session)
{
    if (session->options.design != CLUSTER_PER_STATE)
        return CLUSTER_PER_STATE;
    return session->scenario->is_primer ? CLUSTER_DISPATCH : CLUSTER_DISPATCH_MAILBOX;
}

static enum error_code start_over(struct live_session *session, struct error *error)
{
    static const enum cluster_design designs[] = {[SCENARIO_PER_STATE] = CLUSTER_PER_STATE,
                                                  [SCENARIO_DISPATCH] = CLUSTER_DISPATCH,
                                                  [SCENARIO_DISPATCH_MAILBOX] =
                                                      CLUSTER_DISPATCH_MAILBOX,
                                                  [SCENARIO_STEP] = CLUSTER_STEP,
                                                  [SCENARIO_MIXED] = CLUSTER_MIXED,
                                                  [SCENARIO_ALL] = CLUSTER_PER_STATE};
    if (session->player != NULL)
        player_destroy(session->player);
    if (session->driver != NULL)
        driver_destroy(session->driver);
    session->player = NULL;
    session->cluster = NULL;
    session->driver = NULL;
    session->options = (struct play_options){.design = designs[session->scenario->design],
                                             .seed = session->scenario->seed_first,
                                             .trace = take_line,
                                             .trace_context = session,
                                             .recording = &session->recording};
    if (session->is_twin)
        session->options.design = other_design(session);
    memset(&session->recording, 0, sizeof(session->recording));
    session->trace_digest = session->sent = session->sent_digest = 0;
    session->runs++;
    session->traced = session->told = session->done = 0;
    past_clear(&session->past);
    if (session->trace != NULL) {
        rewind(session->trace);
        if (ftruncate(fileno(session->trace), 0) != 0)
            perror("raftsim live: empty the trace");
        play_trace_begin(session->trace, "live", session->options.design, session->options.seed);
    }
    if (session->scenario->is_primer) {
        session->options.trace = take_primer_line;
        session->driver = driver_create(session->scenario, &session->options);
        return ERROR_NONE;
    }
    if (player_create(session->scenario, &session->options, &session->player,
                      &session->play_error) != ERROR_NONE) {
        *error = session->play_error;
        return error->code;
    }
    session->cluster = player_cluster(session->player);
    scene_notes_attach(session->cluster, &session->notes);
    watch_client(session, "main");
    return ERROR_NONE;
}

struct goal {
    const struct live_session *session;
    enum session_stop stop;
    u64 traced, told; /* at the outset */
};

static bool is_reached(void *context)
{
    const struct goal *goal = context;
    return session_is_full(goal->session) ||
           (goal->stop == STOP_AT_EVENT && goal->session->traced != goal->traced) ||
           (goal->stop == STOP_AT_STORY && goal->session->told != goal->told);
}

/* Always finishes the instant in which it stops, as `run` does. So many short runs are the same as
 * one long one. */
static void run_to(struct live_session *session, u64 time_ns, struct goal *goal)
{
    if (session->driver == NULL)
        (void)cluster_run_until(session->cluster, is_reached, goal, time_ns);
    while (session->driver != NULL && !is_reached(goal) && driver_step(session->driver, time_ns))
        session->traced++;
    finish_instant(session);
}

static void go_forward(struct live_session *session, u64 time_ns, enum session_stop stop)
{
    struct script *script = &session->script;
    struct goal goal = {session, stop, session->traced, session->told};
    play_on(session, session->scenario->mistake != NULL ? script->end_ns : 0);
    for (; session->done < script->count; session->done++) {
        const struct live_order *order = &script->orders[session->done];
        if (order->after_run)
            run_to(session, u64_min(order->time_ns, time_ns), &goal);
        if (session_now_ns(session) < order->time_ns || session_has_stopped(session))
            break;
        carry_out(session, order);
    }
    run_to(session, time_ns, &goal);
    script->end_ns = u64_max(script->end_ns, session_now_ns(session));
}

static void replay_to(struct live_session *session, u64 time_ns)
{
    struct error error;
    ASSERT(start_over(session, &error) == ERROR_NONE); /* this head has worked before */
    go_forward(session, time_ns, STOP_AT_TIME);
}

void session_go(struct live_session *session, u64 time_ns, enum session_stop stop)
{
    if (time_ns < session_now_ns(session))
        replay_to(session, time_ns);
    else
        go_forward(session, time_ns, stop);
}

bool session_mirror(struct live_session *twin, const struct live_session *session)
{
    const char *mistake = session->scenario->mistake != NULL ? session->scenario->mistake : "";
    if (session->driver == NULL && (variant_find(session->options.design, mistake) == NULL ||
                                    variant_find(other_design(session), mistake) == NULL))
        return false;
    u64 now_ns = session_now_ns(session);
    twin->is_twin = true;
    twin->scenario = session->scenario;
    twin->script.count = session->done;
    twin->script.end_ns = session->script.end_ns;
    memcpy(twin->script.orders, session->script.orders, session->done * sizeof(struct live_order));
    if (twin->runs == session->runs) {
        finish_instant(twin); /* makes its world the current one */
        go_forward(twin, now_ns, STOP_AT_TIME);
    } else {
        replay_to(twin, now_ns);
        twin->runs = session->runs;
    }
    if (session->driver == NULL)
        cluster_run(session->cluster, 0);
    return true;
}

/* Puts one typed line in the form that does not wait: a command gets the client of that number. */
static enum error_code word_order(const struct live_session *session, const char *line, u32 number,
                                  struct live_order *order, struct error *error)
{
    enum { PREFIX_SIZE = 20 };
    char prefix[PREFIX_SIZE] = "", text[SESSION_ORDER_SIZE - PREFIX_SIZE];
    struct scenario *parsed;
    size_t size = strcspn(line, "\n");
    if (size >= sizeof(text) || memchr(line, '\r', size) != NULL)
        return error_set(error, ERROR_FORMAT, "expected one line of less than %zu bytes",
                         sizeof(text));
    (void)snprintf(text, sizeof(text), "%.*s", (int)size, line);
    if (parse_order(session, text, &parsed, error) != ERROR_NONE)
        return error->code;
    const struct statement *statement = parsed->first;
    const char *objection = statement != NULL ? objection_to(statement, session->driver != NULL)
                                              : "expected a fault or a command, such as kill 2";
    if (statement != NULL && objection == NULL) {
        if (statement->kind == STATEMENT_COMMAND)
            (void)snprintf(prefix, sizeof(prefix), "async c%u ", number);
        else if (awaits_answer(statement))
            (void)snprintf(prefix, sizeof(prefix), "after 0ms ");
        (void)snprintf(order->text, sizeof(order->text), "%s%s", prefix, statement->text);
    }
    scenario_destroy(parsed);
    return objection == NULL ? ERROR_NONE
                             : error_set(error, ERROR_FORMAT, "\"%s\": %s", text, objection);
}

enum error_code session_order(struct live_session *session, const char *text, struct error *error)
{
    struct live_order orders[SESSION_ACTION_LINES];
    u64 now_ns = session_now_ns(session);
    u32 count = 0;
    if (session_failure(session) != NULL || session_is_full(session) ||
        session->done + SESSION_ACTION_LINES > SESSION_ORDERS_MAX)
        return error_set(error, ERROR_FORMAT,
                         "this session has reached its end: go back, or start a new one");
    for (const char *line = text; line != NULL; count++) {
        if (count == SESSION_ACTION_LINES)
            return error_set(error, ERROR_FORMAT, "expected at most %d lines",
                             SESSION_ACTION_LINES);
        orders[count] = (struct live_order){.time_ns = now_ns, .after_run = count == 0};
        if (word_order(session, line, session->done + count + 1, &orders[count], error) !=
            ERROR_NONE)
            return error->code;
        line = strchr(line, '\n') != NULL ? strchr(line, '\n') + 1 : NULL;
    }
    play_on(session, 0);
    const struct live_order *last = orders;
    for (u32 i = 0; i < count && session_failure(session) == NULL; i++) {
        last = &orders[i];
        carry_out(session, last);
    }
    finish_instant(session);
    const struct cluster_failure *failure = session_failure(session);
    if (failure != NULL &&
        strcmp(failure->property, "action") == 0) { /* "kill leader" without one */
        const char *why = strstr(failure->text, last->text);
        (void)error_set(error, ERROR_FORMAT, "%s%s", text,
                        why != NULL ? why + strlen(last->text) : "");
        replay_to(session, now_ns);
        return error->code;
    }
    memcpy(&session->script.orders[session->done], orders, count * sizeof(orders[0]));
    session->done += count;
    session->script.count = session->done;
    session->script.end_ns = now_ns;
    return ERROR_NONE;
}

void session_undo(struct live_session *session)
{
    struct script *script = &session->script;
    if (session->done == 0)
        return;
    script->count = session->done - 1;
    while (script->count > 0 && !script->orders[script->count].after_run)
        script->count--;
    script->end_ns = script->orders[script->count].time_ns;
    replay_to(session, script->end_ns);
}

/* ---- as a file ---- */

/* The lines before the first statement, without comments and empty ones. */
static enum error_code read_head(const struct scenario *scenario, const char *text,
                                 struct script *script, struct error *error)
{
    size_t used = 0;
    if (scenario->servers + scenario->spares > SESSION_SERVERS_MAX)
        return error_set(error, ERROR_FORMAT,
                         "%s: too many servers and spares, expected at most %d", scenario->file,
                         SESSION_SERVERS_MAX);
    if (scenario->design == SCENARIO_ALL || scenario->seed_first != scenario->seed_last)
        return error_set(error, ERROR_FORMAT,
                         "%s: it asks for several runs, expected one design and one seed" SEE_PLAY,
                         scenario->file);
    for (u32 line = 1; *text != '\0' && (scenario->first == NULL || line < scenario->first->line);
         line++) {
        size_t size = strcspn(text, "\n");
        if (used + size + 2 > sizeof(script->head))
            return error_set(error, ERROR_FORMAT,
                             "%s:%u: the header is too long, expected less than %d bytes",
                             scenario->file, line, SESSION_HEAD_SIZE);
        if (size > 0 && *text != '#') {
            memcpy(script->head + used, text, size);
            used += size;
            script->head[used++] = '\n';
        }
        text += size + (text[size] == '\n');
    }
    return ERROR_NONE;
}

static enum error_code read_orders(const struct scenario *scenario, struct script *script,
                                   struct error *error)
{
    bool after_run = false;
    for (const struct statement *next = scenario->first; next != NULL; next = next->next) {
        if (next->kind == STATEMENT_EXPECT)
            continue;
        if (next->kind == STATEMENT_RUN && next->count == 0 &&
            next->time_ns < INT64_MAX - script->end_ns) {
            script->end_ns += next->time_ns;
            after_run = true;
            continue;
        }
        const char *objection = script->count == SESSION_ORDERS_MAX ? "too many statements"
                                : awaits_answer(next)               ? "waiting for a reply"
                                                      : objection_to(next, scenario->is_primer);
        if (objection != NULL)
            return error_set(error, ERROR_FORMAT, "%s:%u: %.60s: %s" SEE_PLAY, scenario->file,
                             next->line, next->text, objection);
        struct live_order *order = &script->orders[script->count++];
        *order = (struct live_order){.time_ns = script->end_ns, .after_run = after_run};
        (void)snprintf(order->text, sizeof(order->text), "%s", next->text);
        after_run = next->kind == STATEMENT_AFTER; /* see carry_out */
    }
    return ERROR_NONE;
}

enum error_code session_open_new(struct live_session *session, const struct session_setup *setup,
                                 struct error *error)
{
    char text[SESSION_HEAD_SIZE];
    (void)snprintf(text, sizeof(text),
                   "cluster %" PRIu64 "\ndesign %s\nseed %" PRIu64 "\n%s" SESSION_NEW_SETTINGS,
                   setup->servers, scenario_design_word(setup->design), setup->seed,
                   setup->paper ? "paper strict\n" : "");
    return session_open(session, text, "live", error);
}

enum error_code session_open(struct live_session *session, const char *text, const char *file,
                             struct error *error)
{
    static struct script script; /* large */
    struct scenario *before = session->scenario;
    struct scenario *scenario;
    u64 now_ns = before != NULL ? session_now_ns(session) : 0;
    memset(&script, 0, sizeof(script));
    if (scenario_parse(text, strlen(text), file, &scenario, error) != ERROR_NONE)
        return error->code;
    session->scenario = scenario;
    if (read_head(scenario, text, &script, error) != ERROR_NONE ||
        read_orders(scenario, &script, error) != ERROR_NONE ||
        (scenario->is_primer && driver_check_header(scenario, script.head, error) != ERROR_NONE) ||
        start_over(session, error) != ERROR_NONE) {
        session->scenario = before;
        scenario_destroy(scenario);
        if (before != NULL && session->player == NULL && session->driver == NULL)
            replay_to(session, now_ns);
        return error->code;
    }
    scenario_destroy(before);
    session->script = script;
    go_forward(session, 0, STOP_AT_TIME);
    return ERROR_NONE;
}

static void save_run(u64 duration_ns, struct buffer *to)
{
    buffer_append_format(to, "run %" PRIu64, duration_ns / NS_PER_MS);
    if (duration_ns % NS_PER_MS != 0) {
        buffer_append_format(to, ".%06" PRIu64, duration_ns % NS_PER_MS);
        while (to->data[to->size - 1] == '0')
            to->size--;
    }
    buffer_append_string(to, "ms\n");
}

/* Appends the orders from `first` to before `end`, and the time from `from_ns` to `until_ns`. */
static void save_part(const struct script *script, u32 first, u32 end, u64 from_ns, u64 until_ns,
                      struct buffer *to)
{
    for (u32 i = first; i < end; i++) {
        const struct live_order *order = &script->orders[i];
        if (order->after_run)
            save_run(order->time_ns - from_ns, to);
        buffer_append_format(to, "%s\n", order->text);
        from_ns = order->time_ns;
    }
    save_run(until_ns - from_ns, to);
}

void session_write_script(const struct live_session *session, struct buffer *to)
{
    const struct script *script = &session->script;
    buffer_append_string(to, script->head);
    save_part(script, 0, script->count, 0, script->end_ns, to);
}

void session_save(const struct live_session *session, struct buffer *to)
{
    const struct cluster *cluster = session->cluster;
    const struct script *script = &session->script;
    u64 now_ns = session_now_ns(session);
    buffer_append_format(to, "# A saved session: %sraftsim live FILE shows it again.\n%s\n",
                         cluster != NULL ? "raftsim play FILE repeats it, and " : "", script->head);
    save_part(script, 0, session->done, 0, now_ns, to);
    for (server_id id = 1; cluster != NULL && id <= cluster_server_count(cluster); id++) {
        if (cluster_is_live(cluster, id) && cluster_state(cluster, id) != RAFT_STOPPED)
            buffer_append_format(to, "expect state %u %s\nexpect commit on %u = %" PRIu64 "\n", id,
                                 raft_state_word(cluster_state(cluster, id)), id,
                                 cluster_commit_index(cluster, id));
    }
    if (session->done < script->count || now_ns < script->end_ns)
        save_part(script, session->done, script->count, now_ns, script->end_ns, to);
}
