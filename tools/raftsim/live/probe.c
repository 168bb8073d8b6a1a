/* probe.c - see probe.h. */
#include "tools/raftsim/live/probe.h"

#include "tools/raftsim/world/inside.h"
#include "tools/raftsim/world/variants.h"

enum { WAITING_SHOWN = 16 };

static struct cluster *running_cluster(void)
{
    return CONTAINER_OF(world_current(), struct cluster, world);
}

/* Returns NULL if the run is not recorded. */
static struct server_turns *running_turns(void)
{
    const struct cluster *cluster = running_cluster();
    if (cluster->config.recording == NULL)
        return NULL;
    server_id id = cluster->world.process->server;
    struct server_turns *turns = &cluster->config.recording->servers[id];
    if (turns->incarnation != cluster->servers[id].incarnation)
        *turns = (struct server_turns){.incarnation = cluster->servers[id].incarnation};
    return turns;
}

static struct turn *current_turn(struct server_turns *turns)
{
    return &turns->ring[turns->current % PROBE_TURNS];
}

static struct mail_summary summarize(const struct mail *mail)
{
    struct mail_summary summary = {.words = "timer"};
    if (mail == NULL || mail->kind == MAIL_ELECTION_TIMEOUT)
        return summary;
    if (mail_is_message(mail)) {
        summary.from = mail->as.message.from;
        story_message_words(&mail->as.message, summary.words, sizeof(summary.words));
    } else {
        (void)snprintf(summary.words, sizeof(summary.words), "%s", mail_kind_word(mail->kind));
    }
    return summary;
}

static bool is_housekeeping(const struct mail *mail)
{
    return !mail_is_message(mail) && mail->kind != MAIL_COMMANDS;
}

static void begin_turn(struct server_turns *turns, const struct server *server,
                       const struct mail *mail)
{
    turns->current += current_turn(turns)->is_kept;
    *current_turn(turns) = (struct turn){.time_ns = world_current()->now_ns,
                                         .state = server->state,
                                         .after = server->state,
                                         .mail = summarize(mail),
                                         .is_kept = mail != NULL ? !is_housekeeping(mail)
                                                                 : server->state == RAFT_LEADER};
}

static void note_line(struct ran_lines *lines, u16 file, u16 number)
{
    for (u32 i = 0; i < lines->count; i++) {
        if (lines->list[i].file == file && lines->list[i].number == number)
            return;
    }
    if (lines->count < PROBE_LINES) {
        lines->list[lines->count].file = file;
        lines->list[lines->count++].number = number;
    }
}

void probe_line(u16 file, u16 number)
{
    struct server_turns *turns = running_turns();
    if (turns != NULL)
        note_line(&current_turn(turns)->lines, file, number);
}

/* A rule never waits, so no other server runs before its decision ends. */
static struct decision *deciding;

void probe_rule_line(u16 file, u16 number)
{
    if (deciding != NULL)
        note_line(&deciding->lines, file, number);
}

void probe_begin_decision(struct decision *decision)
{
    deciding = decision;
}

void probe_end_decision(enum decision_kind kind, bool is_yes)
{
    struct server_turns *turns = running_turns();
    deciding->is_yes = is_yes;
    if (turns != NULL && !current_turn(turns)->decisions[kind].is_yes) {
        current_turn(turns)->decisions[kind] = *deciding;
        current_turn(turns)->is_kept |= is_yes;
    }
    deciding = NULL;
}

enum input probe_input_of(const struct raft *raft, const struct role *role, const struct mail *mail,
                          u64 now_ns)
{
    enum input input = input_of(raft, role, mail, now_ns);
    struct server_turns *turns = running_turns();
    struct turn *turn = turns != NULL ? current_turn(turns) : NULL;
    if (turn != NULL && turn->cell_count < PROBE_CELLS) {
        turn->cells[turn->cell_count].state = role->state;
        turn->cells[turn->cell_count++].input = input;
    }
    return input;
}

u64 probe_server_collect(struct server *server, u64 deadline_ns, u64 *now_ns)
{
    u64 before_ns = world_current()->now_ns;
    u64 heard_ns = server_collect(server, deadline_ns, now_ns);
    struct server_turns *turns = running_turns();
    if (turns != NULL && mail_pile_is_empty(&server->pile) && world_current()->now_ns > before_ns)
        begin_turn(turns, server, NULL);
    return heard_ns;
}

struct mail *probe_server_next_mail(struct server *server)
{
    struct mail *mail = server_next_mail(server);
    struct server_turns *turns = running_turns();
    if (turns == NULL || mail == NULL)
        return mail;
    if (!turns->was_put_back)
        begin_turn(turns, server, mail);
    turns->was_put_back = false;
    return mail;
}

void probe_server_put_back(struct server *server)
{
    struct server_turns *turns = running_turns();
    if (turns != NULL)
        turns->was_put_back = true;
    server_put_back(server);
}

void probe_server_enter(struct server *server, enum raft_state state, const char *why)
{
    struct server_turns *turns = running_turns();
    if (turns != NULL) {
        current_turn(turns)->is_kept = true;
        current_turn(turns)->after = state;
    }
    server_enter(server, state, why);
}

void probe_assertion_failed(const char *text)
{
    struct world *world = world_current();
    deciding = NULL;
    if (world != NULL && world->running != NULL) {
        struct cluster *cluster = running_cluster();
        const struct design *code = cluster->config.code;
        while (code != NULL && code != variant_find(cluster->config.design, "")) {
            cluster_fail(cluster, "assertion", 0, "%s", text);
            (void)coroutine_wait(world, TIME_NEVER);
        }
    }
    (void)fprintf(stderr, "%s\n", text);
}

/* ---- as JSON ---- */

static void write_summary(struct mail_summary summary, struct trace_line *to)
{
    trace_u64(to, "from", summary.from);
    trace_string(to, "words", summary.words);
}

static void write_lines(const struct ran_lines *lines, struct trace_line *to)
{
    trace_array_begin(to, "lines");
    for (u32 i = 0; i < lines->count; i++) {
        trace_array_begin(to, NULL);
        trace_u64(to, NULL, lines->list[i].file);
        trace_u64(to, NULL, lines->list[i].number);
        trace_array_end(to);
    }
    trace_array_end(to);
}

static void write_decision(const struct decision *decision, const char *name, struct trace_line *to)
{
    trace_object_begin(to, name);
    trace_bool(to, "yes", decision->is_yes);
    for (u32 i = 0; i < DECISION_VALUES && decision->values[i].name != NULL; i++)
        trace_u64(to, decision->values[i].name, decision->values[i].value);
    trace_array_begin(to, "stored");
    for (u32 i = 0; i < decision->server_count; i++) {
        trace_array_begin(to, NULL);
        trace_u64(to, NULL, decision->servers[i]);
        trace_u64(to, NULL, decision->stored[i]);
        trace_array_end(to);
    }
    trace_array_end(to);
    write_lines(&decision->lines, to);
    trace_object_end(to);
}

static void write_cells(const struct turn *turn, struct trace_line *to)
{
    static const char *const inputs[] = {[INPUT_NEWER_TERM] = "NEWER_TERM",
                                         [INPUT_STALE_TERM] = "STALE_TERM",
                                         [INPUT_APPEND_ENTRIES] = "APPEND_ENTRIES",
                                         [INPUT_APPEND_REPLY] = "APPEND_REPLY",
                                         [INPUT_INSTALL_SNAPSHOT] = "INSTALL_SNAPSHOT",
                                         [INPUT_REQUEST_VOTE] = "REQUEST_VOTE",
                                         [INPUT_VOTE_REPLY] = "VOTE_REPLY",
                                         [INPUT_COMMANDS] = "COMMANDS",
                                         [INPUT_EXTENSION] = "EXTENSION"};
    trace_array_begin(to, "cells");
    for (u32 i = 0; i < turn->cell_count; i++) {
        trace_object_begin(to, NULL);
        trace_string(to, "state", raft_state_word(turn->cells[i].state));
        trace_string(to, "input", inputs[turn->cells[i].input]);
        trace_object_end(to);
    }
    trace_array_end(to);
}

static void write_turn(const struct turn *turn, struct trace_line *to)
{
    static const char *const decisions[] = {
        [DECISION_VOTE] = "vote", [DECISION_CHECK] = "check", [DECISION_COMMIT] = "commit"};
    trace_object_begin(to, NULL);
    trace_u64(to, "at", turn->time_ns);
    trace_string(to, "state", raft_state_word(turn->state));
    if (turn->mail.from != SERVER_NONE)
        trace_string(to, "after", raft_state_word(turn->after));
    write_summary(turn->mail, to);
    write_cells(turn, to);
    write_lines(&turn->lines, to);
    for (u32 kind = 0; kind < DECISION_KINDS; kind++) {
        if (turn->decisions[kind].lines.count > 0)
            write_decision(&turn->decisions[kind], decisions[kind], to);
    }
    trace_object_end(to);
}

static void write_pile(const struct mail *mail, struct trace_line *to)
{
    for (u32 i = 0; mail != NULL && i < WAITING_SHOWN; i++, mail = mail->next) {
        if (is_housekeeping(mail))
            continue;
        trace_object_begin(to, NULL);
        write_summary(summarize(mail), to);
        trace_object_end(to);
    }
}

/* Messages for a paused server wait in its connections. */
static void write_backlog(const struct frame *frame, struct trace_line *to)
{
    for (u32 i = 0; frame != NULL && i < WAITING_SHOWN; i++, frame = frame->next) {
        struct mail mail = {.kind = (enum mail_kind)frame->kind};
        if (frame_decode(frame, &mail.as.message, &(struct error){0}) != ERROR_NONE)
            continue;
        write_pile(&mail, to);
        message_release(&mail.as.message);
    }
}

void probe_write(const struct cluster *cluster, server_id id, struct trace_line *to)
{
    const struct server_turns *turns = &cluster->config.recording->servers[id];
    const struct server *server = cluster->servers[id].server;
    trace_array_begin(to, "turns");
    for (u32 i = 1; i <= PROBE_TURNS; i++) {
        const struct turn *turn = &turns->ring[(turns->current + i) % PROBE_TURNS];
        if (turn->is_kept)
            write_turn(turn, to);
    }
    trace_array_end(to);
    trace_array_begin(to, "waiting");
    if (server != NULL) {
        write_pile(server->pile.first, to);
        write_pile(server->mailbox.backlog.first, to);
        write_pile(server->mailbox.pile.first, to);
        for (server_id peer = 1; peer <= cluster->count; peer++)
            write_backlog(cluster_link(cluster, peer, id)->backlog.first, to);
    }
    trace_array_end(to);
}
