/* view.c - the primer's run as the page reads it: the scene, each server's turns, and the story. */
#include <stdarg.h>

#include "tools/raftsim/live/primer/inside.h"

enum { ENTRIES_SHOWN = 40, CALLS_SHOWN = 12 };

const char *const primer_message_words[] = {"vote", "vote-reply", "append", "append-reply"};

void view_tell(struct driver *driver, const char *name, u32 id, const char *format, ...)
{
    char text[FAILURE_TEXT_SIZE];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    struct trace sink = {.write = driver->options.trace, .context = driver->options.trace_context};
    struct trace_line line;
    trace_line_init(&line);
    trace_begin(&line);
    trace_string(&line, "name", name);
    trace_u64(&line, "nid", id);
    trace_u64(&line, "t", driver->status.now_ns);
    trace_string(&line, "role", id ? primer_state_words[driver->nodes[id].process->state] : "");
    trace_string(&line, "text", text);
    trace_end(&line, &sink);
    trace_line_deinit(&line);
}

/* As story_message_words has them. */
void view_words(const Message *message, char words[WORDS_SIZE])
{
    int used = snprintf(words, WORDS_SIZE, "%s to %u t%u ", primer_message_words[message->type],
                        message->to, (unsigned)message->term);
    size_t left = WORDS_SIZE - (size_t)used;
    if (message->type == REQUEST_VOTE)
        words[used - 1] = '\0';
    else if (message->type == VOTE_REPLY)
        (void)snprintf(words + used, left, "%s", message->vote_granted ? "yes" : "no");
    else if (message->type == APPEND_ENTRIES)
        (void)snprintf(words + used, left, "after %u +%u", (unsigned)message->prev_log_index,
                       message->entries_count);
    else if (message->success)
        (void)snprintf(words + used, left, "ok %u", (unsigned)message->match_index);
    else
        (void)snprintf(words + used, left, "refused");
}

/* ---- turns ---- */

static void note_rule(struct primer_turn *turn, const char *rule, const struct fact facts[5])
{
    turn->rule = rule;
    memcpy(turn->facts, facts, sizeof(turn->facts));
}

void view_begin_turn(struct process_state *process, const Message *message, bool is_command,
                     u64 now_ns)
{
    static const char *const inputs[] = {"REQUEST_VOTE", "VOTE_REPLY", "APPEND_ENTRIES",
                                         "APPEND_REPLY"};
    const struct storage *own = &process->server.storage;
    process->turn_count++;
    struct primer_turn *turn = turn_of(process);
    *turn = (struct primer_turn){.at_ns = now_ns, .before = process->state, .words = "timer"};
    if (is_command) {
        turn->input = "COMMANDS";
        (void)snprintf(turn->words, WORDS_SIZE, "commands");
    }
    if (message == NULL)
        return;
    view_words(message, turn->words);
    turn->from = message->from;
    turn->is_newer = message->term > own->current_term;
    turn->input = message->term < own->current_term ? "STALE_TERM" : inputs[message->type];
    if (message->term < own->current_term)
        return;
    u64 previous = message->prev_log_index;
    if (message->type == REQUEST_VOTE && (turn->is_newer || process->state == FOLLOWER))
        note_rule(turn, "vote",
                  (struct fact[]){{"votedFor", turn->is_newer ? NOBODY : own->voted_for},
                                  {"candidateTerm", message->last_log_term},
                                  {"candidateIndex", message->last_log_index},
                                  {"ownTerm", own->log[own->last_index].term},
                                  {"ownIndex", own->last_index}});
    if (message->type == APPEND_ENTRIES)
        note_rule(
            turn, "check",
            (struct fact[]){{"prevIndex", previous},
                            {"prevTerm", message->prev_log_term},
                            {"ownTerm", previous <= own->last_index ? own->log[previous].term : 0},
                            {"ownLast", own->last_index},
                            {"entries", message->entries_count}});
    if (message->success && !turn->is_newer && process->state == LEADER)
        note_rule(turn, "commit", (struct fact[5]){{"commitIndex", process->server.commit_index}});
}

void view_end_turn(struct process_state *process)
{
    const struct server *server = &process->server;
    struct primer_turn *turn = turn_of(process);
    turn->after = process->state;
    if (turn->rule == NULL || strcmp(turn->rule, "commit") != 0)
        return;
    memcpy(turn->stored, process->progress.match_index, sizeof(turn->stored));
    turn->stored[server->id] = server->storage.last_index;
    u64 index = server->storage.last_index; /* becomes the last one that a majority has */
    for (; index > 0; index--) {
        u32 copies = 0;
        for (u32 id = 1; id <= server->count; id++)
            copies += turn->stored[id] >= index;
        if (2 * copies > server->count)
            break;
    }
    turn->is_yes = server->commit_index > turn->facts[0].value;
    turn->facts[1] = (struct fact){"index", index};
    turn->facts[2] = (struct fact){"term", server->storage.log[index].term};
    turn->facts[3] = (struct fact){"currentTerm", server->storage.current_term};
}

static void write_pair(u64 first, u64 second, struct trace_line *to)
{
    trace_array_begin(to, NULL);
    trace_u64(to, NULL, first);
    trace_u64(to, NULL, second);
    trace_array_end(to);
}

static void write_cell(enum state state, const char *input, struct trace_line *to)
{
    trace_object_begin(to, NULL);
    trace_string(to, "state", primer_state_words[state]);
    trace_string(to, "input", input);
    trace_object_end(to);
}

static void write_turn(const struct primer_turn *turn, u32 count, struct trace_line *to)
{
    trace_u64(to, "at", turn->at_ns);
    trace_string(to, "state", primer_state_words[turn->before]);
    trace_string(to, "after", primer_state_words[turn->after]);
    trace_u64(to, "from", turn->from);
    trace_string(to, "words", turn->words);
    trace_bool(to, "struck", turn->has_skipped);
    trace_array_begin(to, "cells");
    if (turn->input != NULL)
        write_cell(turn->before, turn->is_newer ? "NEWER_TERM" : turn->input, to);
    if (turn->input != NULL && turn->after == FOLLOWER &&
        (turn->is_newer || turn->before != FOLLOWER))
        write_cell(FOLLOWER, turn->input, to);
    trace_array_end(to);
    trace_array_begin(to, "lines");
    for (u32 i = 0; i < FILES_MAX * LINES_MAX; i++) {
        if (turn->ran[i / LINES_MAX][i % LINES_MAX])
            write_pair(i / LINES_MAX, i % LINES_MAX, to);
    }
    trace_array_end(to);
    if (turn->rule == NULL || (!turn->is_answered && strcmp(turn->rule, "commit") != 0))
        return;
    trace_object_begin(to, turn->rule);
    trace_bool(to, "yes", turn->is_yes);
    for (u32 i = 0; i < ARRAY_LENGTH(turn->facts) && turn->facts[i].name != NULL; i++)
        trace_u64(to, turn->facts[i].name, turn->facts[i].value);
    trace_array_begin(to, "stored");
    for (u32 id = 1; id <= count; id++)
        write_pair(id, turn->stored[id], to);
    trace_array_end(to);
    trace_object_end(to);
}

/* Mail that waits for a paused server is not in flight. */
static void write_packets(const struct driver *driver, u32 waiting_for, struct trace_line *to)
{
    for (u32 i = 0; i < driver->packet_count; i++) {
        const struct packet *packet = driver->packets[i];
        const Message *message = &packet->message;
        if (waiting_for != (packet->arrives_ns < driver->status.now_ns ? message->to : NOBODY))
            continue;
        char words[WORDS_SIZE];
        view_words(message, words);
        trace_object_begin(to, NULL);
        trace_u64(to, "number", packet->number);
        trace_u64(to, "from", message->from);
        trace_u64(to, "to", message->to);
        trace_string(to, "kind", primer_message_words[message->type]);
        trace_u64(to, "entries", message->entries_count);
        trace_u64(to, "sent", packet->sent_ns);
        trace_u64(to, "arrives", packet->arrives_ns);
        trace_string(to, "words", words);
        trace_object_end(to);
    }
}

void driver_write_turns(const struct driver *driver, server_id id, struct trace_line *to)
{
    const struct process_state *process = driver->nodes[id].process;
    trace_array_begin(to, "turns");
    for (u64 i = u64_max(process->turn_count + 1, TURNS) - TURNS + 1; i <= process->turn_count;
         i++) {
        trace_object_begin(to, NULL);
        write_turn(&process->turns[i % TURNS], driver->count, to);
        trace_object_end(to);
    }
    trace_array_end(to);
    trace_array_begin(to, "waiting");
    write_packets(driver, id, to);
    trace_array_end(to);
}

/* ---- the scene ---- */

static void write_command(const Command *command, const char *name, struct trace_line *to)
{
    char text[SCENE_TEXT_SIZE];
    (void)snprintf(text, sizeof(text), "%s", command->operation == SET ? "set" : "get");
    scene_add_word(text, command->key, strlen(command->key));
    if (command->operation == SET)
        scene_add_word(text, command->value, strlen(command->value));
    trace_string(to, name, text);
}

static void write_running(const struct driver *driver, u32 id, struct trace_line *to)
{
    const struct process_state *process = driver->nodes[id].process;
    const struct server *server = &process->server;
    trace_u64(to, "vote", server->storage.voted_for);
    trace_u64(to, "applied", server->last_applied);
    trace_array_begin(to, "values");
    for (u64 index = 1; index <= server->last_applied; index++) {
        const Command *command = &process->applied[index];
        if (driver_value(process, command->key) != command->value)
            continue;
        trace_object_begin(to, NULL);
        trace_string(to, "key", command->key);
        trace_string(to, "value", command->value);
        trace_object_end(to);
    }
    trace_array_end(to);
    if (process->state != LEADER) {
        u64 deadline_ns = server->election_deadline_ms * NS_PER_MS;
        u64 clock_ns = driver->nodes[id].clock_ns;
        if (!driver->timers_off && deadline_ns >= clock_ns)
            trace_u64(to, "deadline", driver->status.now_ns + deadline_ns - clock_ns);
        return;
    }
    trace_array_begin(to, "peers");
    for (u32 peer = 1; peer <= driver->count; peer++) {
        if (peer == id)
            continue;
        trace_object_begin(to, NULL);
        trace_u64(to, "id", peer);
        trace_u64(to, "next", process->progress.next_index[peer]);
        trace_u64(to, "match", process->progress.match_index[peer]);
        trace_object_end(to);
    }
    trace_array_end(to);
}

static void write_server(const struct driver *driver, u32 id, u64 first, struct trace_line *to)
{
    const struct node *node = &driver->nodes[id];
    const struct process_state *process = node->process;
    const struct storage *storage = process->is_up ? &process->server.storage : &node->disk;
    const Entry *log = process->is_up ? process->log : node->disk_log;
    trace_u64(to, "id", id);
    trace_string(to, "design", play_design_word(driver->options.design));
    trace_string(to, "state", process->is_up ? primer_state_words[process->state] : "down");
    trace_bool(to, "paused", process->is_paused);
    trace_u64(to, "term", storage->current_term);
    trace_u64(to, "commit", process->is_up ? process->server.commit_index : 0);
    trace_u64(to, "last", storage->last_index);
    trace_u64(to, "durable", node->disk.last_index);
    if (process->is_up)
        write_running(driver, id, to);
    trace_array_begin(to, "log");
    for (u64 index = first; index <= storage->last_index; index++)
        trace_u64(to, NULL, log[index].term);
    trace_array_end(to);
    trace_array_begin(to, "commands");
    for (u64 index = first; index <= storage->last_index; index++)
        write_command(&log[index].command, NULL, to);
    trace_array_end(to);
}

static void write_call(const struct call *call, struct trace_line *to)
{
    trace_string(to, "client", call->name);
    trace_u64(to, "to", call->to);
    write_command(&call->client.command, "command", to);
    trace_u64(to, "sent", call->sent_ns);
    trace_u64(to, "arrives", call->sent_ns + CLIENT_TRIP_NS);
    if (call->phase < CALL_RETURNS)
        return;
    trace_u64(to, "replied", call->replied_ns);
    trace_u64(to, "returns", call->replied_ns + CLIENT_TRIP_NS);
    trace_string(to, "reply", call->client.reply);
    trace_string(to, "kind", call->kind);
}

static void write_link(const struct driver *driver, u32 from, u32 peer, struct trace_line *to)
{
    const struct route *route = &driver->nodes[from].routes[peer];
    bool is_slow = route->latency.max_ns > driver->latency.max_ns;
    bool is_lossy = route->loss_ppm != 0 || route->duplicate_ppm != 0;
    if (from == peer || (!route->is_cut && !is_slow && !is_lossy))
        return;
    trace_object_begin(to, NULL);
    trace_u64(to, "from", from);
    trace_u64(to, "to", peer);
    trace_bool(to, "cut", route->is_cut);
    trace_bool(to, "slow", is_slow);
    trace_bool(to, "lossy", is_lossy);
    trace_object_end(to);
}

/* The clients of `load` would crowd out the others. */
static void write_calls(const struct driver *driver, struct trace_line *to)
{
    u32 first = driver->call_count;
    for (u32 shown = 0; first > 0 && shown < CALLS_SHOWN; first--)
        shown += driver->calls[first - 1].name[0] != '\0';
    trace_array_begin(to, "calls");
    for (u32 i = first; i < driver->call_count; i++) {
        if (driver->calls[i].name[0] == '\0')
            continue;
        trace_object_begin(to, NULL);
        write_call(&driver->calls[i], to);
        trace_object_end(to);
    }
    trace_array_end(to);
}

void driver_write_scene(const struct driver *driver, struct trace_line *to)
{
    u64 last = ENTRIES_SHOWN;
    for (u32 id = 1; id <= driver->count; id++)
        last = u64_max(last, driver->nodes[id].process->server.storage.last_index);
    trace_u64(to, "timeout", NS_PER_MS * 2 * ELECTION_TIMEOUT_MS);
    trace_u64(to, "leader", driver_leader(driver));
    trace_u64(to, "first", last - ENTRIES_SHOWN + 1);
    trace_bool(to, "timers", !driver->timers_off);
    trace_array_begin(to, "servers");
    for (u32 id = 1; id <= driver->count; id++) {
        trace_object_begin(to, NULL);
        write_server(driver, id, last - ENTRIES_SHOWN + 1, to);
        trace_object_end(to);
    }
    trace_array_end(to);
    trace_array_begin(to, "links");
    for (u32 sender = 1; sender <= driver->count; sender++) {
        for (u32 receiver = 1; receiver <= driver->count; receiver++)
            write_link(driver, sender, receiver, to);
    }
    trace_array_end(to);
    trace_array_begin(to, "messages");
    write_packets(driver, NOBODY, to);
    trace_array_end(to);
    write_calls(driver, to);
}
