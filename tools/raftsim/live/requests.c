/* requests.c - see requests.h. */
#include "tools/raftsim/live/requests.h"

#include <inttypes.h>
#include <string.h>

#include "common/quantity.h"
#include "tools/lib/explain/json.h"
#include "tools/raftsim/play/scene.h"
#include "tools/raftsim/why.h"

static void append_line(void *context, const char *line, size_t size)
{
    buffer_append(context, line, size);
}

static void write_outcome(const struct live_session *session, struct trace_line *to)
{
    const struct cluster_failure *failure = session_failure(session);
    const char *mistake = session->scenario->mistake;
    char digest[17];
    (void)snprintf(digest, sizeof(digest), "%016" PRIx64, session->trace_digest);
    trace_string(to, "design", play_design_word(session->options.design));
    trace_string(to, "mistake", mistake != NULL ? mistake : "");
    trace_bool(to, "primer", session->driver != NULL);
    trace_string(to, "struck", session->scenario->struck != NULL ? session->scenario->struck : "");
    trace_string(to, "digest", digest);
    trace_u64(to, "sent", session->sent);
    trace_bool(to, "failed", failure != NULL);
    if (failure != NULL) {
        trace_string(to, "property", failure->property);
        trace_string(to, "failure", failure->text);
    }
}

static void write_side(const struct live_session *session, server_id id, struct trace_line *to)
{
    trace_object_begin(to, NULL);
    write_outcome(session, to);
    if (session->driver != NULL) {
        driver_write_turns(session->driver, id, to);
        driver_write_threads(session->driver, id, to);
    } else {
        probe_write(session->cluster, id, to);
    }
    trace_object_end(to);
}

static enum error_code write_code(struct live *live, const char *text, struct buffer *to,
                                  struct error *error)
{
    u32 count = session_server_count(&live->session);
    u64 id;
    if (!quantity_parse_u64(text, &id) || id < 1 || id > count)
        return error_set(error, ERROR_USAGE, "expected a server ID from 1 to %u", count);
    if (!session_mirror(&live->twin, &live->session))
        return error_set(error, ERROR_USAGE,
                         "the code is shown for the designs per-state and dispatch-mailbox");
    struct trace sink = {.write = append_line, .context = to};
    struct trace_line line;
    trace_line_init(&line);
    trace_begin(&line);
    trace_bool(&line, "agree", live->session.sent_digest == live->twin.sent_digest);
    trace_array_begin(&line, "sides");
    write_side(&live->session, (server_id)id, &line);
    write_side(&live->twin, (server_id)id, &line);
    trace_array_end(&line);
    trace_end(&line, &sink);
    trace_line_deinit(&line);
    return ERROR_NONE;
}

static void write_script(const struct live_session *session, struct trace_line *to)
{
    struct buffer script;
    buffer_init(&script);
    session_write_script(session, &script);
    buffer_append(&script, "", 1);
    trace_string(to, "script", (const char *)script.data);
    buffer_deinit(&script);
}

static void write_first(const struct live *live, struct buffer *to)
{
    json_write(JSON_FIELDS({"script", json_text((const char *)live->first.data)},
                           {"chosen", json_boolean(live->is_chosen)},
                           {"settings", json_text(SESSION_NEW_SETTINGS)}),
               to);
}

static void write_state(const struct live_session *session, struct buffer *to)
{
    const struct scenario *scenario = session->scenario;
    struct trace sink = {.write = append_line, .context = to};
    struct trace_line line;
    trace_line_init(&line);
    trace_begin(&line);
    trace_u64(&line, "now", session_now_ns(session));
    trace_u64(&line, "end", session->script.end_ns);
    trace_u64(&line, "runs", session->runs);
    trace_u64(&line, "highestId", session_server_count(session));
    trace_u64(&line, "told", session->told);
    trace_u64(&line, "orders", session->done);
    trace_bool(&line, "stopped", session_has_stopped(session));
    trace_bool(&line, "full", session_is_full(session));
    write_outcome(session, &line);
    trace_string(&line, "head", session->script.head);
    write_script(session, &line);
    trace_bool(&line, "paper", scenario->paper);
    trace_u64(&line, "latencyMin", scenario->latency.min_ns);
    trace_u64(&line, "latencyMax", scenario->latency.max_ns);
    if (session->driver != NULL) {
        driver_write_scene(session->driver, &line);
    } else {
        trace_u64(&line, "timeout", scenario->election_timeout.max_ns);
        trace_u64(&line, "leader", cluster_leader(session->cluster));
        scene_write(session->cluster, &line);
    }
    trace_end(&line, &sink);
    trace_line_deinit(&line);
}

static void write_story(const struct live_session *session, struct buffer *to)
{
    u64 first = session->told - u64_min(session->told, SESSION_STORY_LINES);
    buffer_append_string(to, "[");
    for (u64 i = first; i < session->told; i++)
        buffer_append_format(to, "%s%s", i > first ? "," : "",
                             session->story[i % SESSION_STORY_LINES]);
    buffer_append_string(to, "]\n");
}

static enum error_code write_why(struct live_session *session, const char *text, struct buffer *to,
                                 struct error *error)
{
    static struct reasons reasons; /* large */
    struct question question;
    const char *strange;
    if (session->driver != NULL)
        return error_set(error, ERROR_USAGE,
                         "Why explains only the full server. For the primer, click a mail to see "
                         "the code that handled it.");
    if (!question_parse(&text, 1, &question, &strange))
        return error_set(error, ERROR_USAGE,
                         "expected a question such as: leader, vote 2 3, index 7, lag 3, leader in "
                         "term 2, vote 2 3 in term 2");
    why_answer(session->cluster, &session->past, &question, &reasons);
    why_omit_operations(session->cluster, &reasons);
    json_write(why_json(&reasons, cluster_is_paper(session->cluster)), to);
    return ERROR_NONE;
}

/* The requests that change the session. */
static enum error_code change(struct live_session *session, const char *path, const char *text,
                              struct error *error)
{
    static const struct {
        const char *path;
        bool from_now;
        enum session_stop stop;
    } moves[] = {{"/seek", false, STOP_AT_TIME},
                 {"/run", true, STOP_AT_TIME},
                 {"/step", true, STOP_AT_EVENT},
                 {"/skip", true, STOP_AT_STORY}};
    if (strcmp(path, "/order") == 0)
        return session_order(session, text, error);
    if (strcmp(path, "/open") == 0)
        return session_open(session, text, "scenario", error);
    if (strcmp(path, "/undo") == 0) {
        session_undo(session);
        return ERROR_NONE;
    }
    for (size_t i = 0; i < ARRAY_LENGTH(moves); i++) {
        u64 time_ns;
        if (strcmp(path, moves[i].path) != 0)
            continue;
        if (!quantity_parse_duration(text, &time_ns) || time_ns > INT64_MAX)
            return error_set(error, ERROR_USAGE, "expected a time, such as 20ms");
        session_go(session, time_ns + (moves[i].from_now ? session_now_ns(session) : 0),
                   moves[i].stop);
        return ERROR_NONE;
    }
    return error_set(error, ERROR_MISSING, "there is no such request");
}

void live_begin(struct live *live)
{
    session_write_script(&live->session, &live->first);
    buffer_append(&live->first, "", 1);
}

void live_respond(void *context, const char *path, const char *text, struct site_answer *answer)
{
    struct live *live = context;
    struct live_session *session = &live->session;
    struct error error = {0};
    answer->type = "application/json";
    if (text == NULL) {
        (void)error_set(&error, ERROR_MISSING, "the page is at /");
    } else if (strcmp(path, "/save") == 0) {
        answer->type = "text/plain; charset=utf-8";
        session_save(session, &answer->text);
    } else if (strcmp(path, "/first") == 0) {
        write_first(live, &answer->text);
    } else if (strcmp(path, "/story") == 0) {
        write_story(session, &answer->text);
    } else if (strcmp(path, "/code") == 0) {
        (void)write_code(live, text, &answer->text, &error);
    } else if (strcmp(path, "/why") == 0) {
        (void)write_why(session, text, &answer->text, &error);
    } else if (change(session, path, text, &error) == ERROR_NONE) {
        write_state(session, &answer->text);
    }
    if (session->trace != NULL && fflush(session->trace) != 0) {
        perror("raftsim live: the trace ends here");
        (void)fclose(session->trace);
        session->trace = NULL;
    }
    if (error.code == ERROR_NONE)
        return;
    /* A mistyped order is an ordinary answer, which a browser should not log as an error. */
    answer->status = error.code == ERROR_MISSING ? SITE_NOT_FOUND : SITE_OK;
    json_write(JSON_FIELDS({"error", json_text(error.text)}), &answer->text);
}
