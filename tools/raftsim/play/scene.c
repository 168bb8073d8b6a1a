/* scene.c - see scene.h. */
#include "tools/raftsim/play/scene.h"

#include <string.h>

#include "server/kv/kv_store.h"
#include "server/peers/codec.h"
#include "server/replica/commands/lead.h"
#include "tools/raftsim/play/scene_notes.h"
#include "tools/raftsim/world/inside.h"

enum { MESSAGES_SHOWN = 256 };

/* The checks also keep the logs of servers that are down, but only until one of them fails. */
static u64 last_index_of(const struct cluster *cluster, server_id id)
{
    u64 noted = cluster->notes->logs[id].last_index;
    return cluster->servers[id].server == NULL && noted > 0 ? noted
                                                            : cluster_last_index(cluster, id);
}

static void write_peers(const struct leadership *leadership, server_id self, struct trace_line *to)
{
    trace_array_begin(to, "peers");
    for (u32 position = 0; position < leadership->count; position++) {
        const struct progress *peer = &leadership->peers[position];
        if (peer->id == self)
            continue;
        trace_object_begin(to, NULL);
        trace_u64(to, "id", peer->id);
        trace_u64(to, "next", peer->next_index);
        trace_u64(to, "match", peer->match_index);
        trace_object_end(to);
    }
    trace_array_end(to);
}

/* Reads the table itself: a GET would use the server's memory, and be judged as a client's. */
static void write_values(const struct sim_server *server, struct trace_line *to)
{
    const struct scene_notes *notes = server->cluster->notes;
    struct machine *machine = server->server->machine;
    struct kv_tables *tables = kv_of(machine)->databases[0].tables;
    trace_array_begin(to, "values");
    for (u32 i = 0; i < notes->key_count && tables != NULL; i++) {
        const struct kv_argument key = {(const u8 *)notes->keys[i], (u32)strlen(notes->keys[i])};
        u64 hash = kv_hash(machine->seed, &key);
        const struct kv_item *item = kv_table_find(&tables->tables[kv_table_of(hash)], hash, &key);
        if (item == NULL || item->paged)
            continue;
        trace_object_begin(to, NULL);
        trace_string(to, "key", notes->keys[i]);
        trace_text(to, "value", kv_value_data(item),
                   u64_min(kv_item_flat_size(item), SCENE_TEXT_SIZE));
        trace_object_end(to);
    }
    trace_array_end(to);
}

/* A server that is down shows the log that it had last. */
static void write_log(const struct cluster *cluster, server_id id, u64 first, struct trace_line *to)
{
    const struct noted_log *log = &cluster->notes->logs[id];
    u64 terms[SCENE_ENTRIES];
    const char *commands[SCENE_ENTRIES];
    u32 count = 0;
    for (u64 index = first; index <= last_index_of(cluster, id); index++, count++) {
        const struct noted_entry *entry = scene_noted_entry(log, index);
        bool is_down = cluster->servers[id].server == NULL;
        terms[count] =
            is_down && entry != NULL ? entry->id.term : cluster_log_term(cluster, id, index);
        commands[count] = entry != NULL && entry->id.term == terms[count] ? entry->command : "";
    }
    trace_array_begin(to, "log");
    for (u32 i = 0; i < count; i++)
        trace_u64(to, NULL, terms[i]);
    trace_array_end(to);
    trace_array_begin(to, "commands");
    for (u32 i = 0; i < count; i++)
        trace_string(to, NULL, commands[i]);
    trace_array_end(to);
}

static void write_running(const struct sim_server *server, struct trace_line *to)
{
    const struct server *live = server->server;
    trace_u64(to, "vote", live->raft.voted_for);
    trace_u64(to, "durable", live->raft.log.durable_index);
    trace_u64(to, "snapshot", live->raft.snapshot.last.index);
    trace_u64(to, "applied", live->raft.last_applied);
    write_values(server, to);
    if (live->lead != NULL)
        write_peers(&live->lead->leadership, live->raft.self, to);
    u64 deadline_ns = live->shown_deadline_ns;
    if (live->state != RAFT_LEADER && !live->timers_held && deadline_ns != TIME_NEVER &&
        deadline_ns >= server->clock.local_ns)
        trace_u64(to, "deadline", skewed_clock_true_ns(&server->clock, deadline_ns));
}

/* By the newest committed configuration. "none": the server has not been added yet. */
static const char *member_word(const struct cluster *cluster, server_id id)
{
    if (cluster_set_has(cluster_members_now(cluster), id))
        return cluster_set_has(cluster_voters(cluster), id) ? "voter" : "learner";
    return cluster_set_has(cluster->notes->members, id) ? "removed" : "none";
}

static void write_server(const struct cluster *cluster, server_id id, u64 first,
                         struct trace_line *to)
{
    const struct sim_server *server = &cluster->servers[id];
    bool paused = server->state == PROCESS_PAUSED;
    trace_object_begin(to, NULL);
    trace_u64(to, "id", id);
    trace_string(to, "design", play_design_word(server->design));
    trace_string(to, "state",
                 server->server != NULL ? raft_state_word(server->server->state)
                 : paused || server->state == PROCESS_RUNNING ? "starting"
                                                              : "down");
    trace_bool(to, "paused", paused);
    trace_string(to, "member", member_word(cluster, id));
    trace_u64(to, "term", cluster_term(cluster, id));
    trace_u64(to, "commit", cluster_commit_index(cluster, id));
    trace_u64(to, "last", last_index_of(cluster, id));
    if (server->server != NULL)
        write_running(server, to);
    write_log(cluster, id, first, to);
    trace_object_end(to);
}

static bool is_slow(const struct link *link)
{
    return link->latency.max_ns > link->cluster->config.latency.max_ns;
}

bool scene_is_far_from_leader(const struct cluster *cluster, server_id id)
{
    server_id leader = cluster_leader(cluster);
    return leader != SERVER_NONE && (is_slow(cluster_link(cluster, id, leader)) ||
                                     is_slow(cluster_link(cluster, leader, id)));
}

bool scene_has_frozen_timers(const struct cluster *cluster)
{
    return !cluster->timers_on;
}

static void write_link(const struct link *link, struct trace_line *to)
{
    bool slow = is_slow(link);
    bool lossy = (link->loss_ppm | link->full_ppm | link->duplicate_ppm | link->reorder_ppm |
                  link->corrupt_ppm | link->held_kinds) != 0;
    if (!link->cut && !slow && !lossy)
        return;
    trace_object_begin(to, NULL);
    trace_u64(to, "from", link->from);
    trace_u64(to, "to", link->to);
    trace_bool(to, "cut", link->cut);
    trace_bool(to, "slow", slow);
    trace_bool(to, "lossy", lossy);
    trace_object_end(to);
}

static void write_message(const struct frame *frame, u64 arrival_ns, struct trace_line *to)
{
    char words[128] = "corrupted in transit";
    struct message message;
    struct error ignored = {0};
    struct block *block = block_create_copy(frame->bytes, frame->size);
    if (message_decode(block, frame->size, &message, &ignored) == ERROR_NONE) {
        story_message_words(&message, words, sizeof(words));
        message_release(&message);
    }
    block_release(block);
    trace_object_begin(to, NULL);
    trace_u64(to, "number", frame->number);
    trace_u64(to, "from", frame->link->from);
    trace_u64(to, "to", frame->link->to);
    trace_string(to, "kind", message_kind_word(frame->kind));
    trace_u64(to, "entries", frame->entries);
    trace_u64(to, "sent", frame->sent_ns);
    trace_u64(to, "arrives", arrival_ns);
    trace_string(to, "words", words);
    trace_object_end(to);
}

static void write_calls(const struct scene_notes *notes, struct trace_line *to)
{
    trace_array_begin(to, "calls");
    for (u64 i = notes->call_count - u64_min(notes->call_count, SCENE_CALLS); i < notes->call_count;
         i++) {
        const struct noted_call *call = &notes->calls[i % SCENE_CALLS];
        trace_object_begin(to, NULL);
        trace_string(to, "client", call->client->name);
        trace_u64(to, "to", call->to);
        trace_string(to, "command", call->command);
        trace_u64(to, "sent", call->sent_ns);
        trace_u64(to, "arrives", call->arrives_ns);
        if (call->kind != ANSWER_NONE) {
            trace_string(to, "kind", scene_answer_word(call->kind));
            trace_string(to, "reply", call->reply);
            trace_u64(to, "replied", call->replied_ns);
            trace_u64(to, "returns", call->returns_ns);
        }
        trace_object_end(to);
    }
    trace_array_end(to);
}

const char *scene_answer_word(enum client_answer_kind kind)
{
    static const char *const words[] = {
        [ANSWER_NONE] = "none",   [ANSWER_OK] = "ok",       [ANSWER_NIL] = "nil",
        [ANSWER_ERROR] = "error", [ANSWER_MOVED] = "moved", [ANSWER_UNKNOWN] = "unknown"};
    return words[kind];
}

void scene_write(const struct cluster *cluster, struct trace_line *to)
{
    u64 last = SCENE_ENTRIES;
    for (server_id id = 1; id <= cluster->count; id++)
        last = u64_max(last, last_index_of(cluster, id));
    u64 first = last - SCENE_ENTRIES + 1;
    trace_u64(to, "first", first);
    trace_bool(to, "timers", cluster->timers_on);
    trace_array_begin(to, "servers");
    for (server_id id = 1; id <= cluster->count; id++) {
        if (cluster_set_has(cluster_all(cluster), id))
            write_server(cluster, id, first, to);
    }
    trace_array_end(to);
    write_calls(cluster->notes, to);
    trace_array_begin(to, "links");
    for (server_id from = 1; from <= cluster->count; from++) {
        for (server_id peer = 1; peer <= cluster->count; peer++)
            write_link(cluster_link(cluster, from, peer), to);
    }
    trace_array_end(to);
    trace_array_begin(to, "messages");
    for (u32 i = 0, shown = 0; i < cluster->world.heap_count && shown < MESSAGES_SHOWN; i++) {
        const struct event *event = &cluster->world.heap[i];
        if (network_is_arrival(event)) {
            write_message(event->object, event->time_ns, to);
            shown++;
        }
    }
    trace_array_end(to);
}
