/* scene.c - see scene.h. */
#include "tools/raftsim/play/scene.h"

#include "server/peers/codec.h"
#include "server/replica/commands/lead.h"
#include "tools/raftsim/world/inside.h"

enum { ENTRIES_SHOWN = 40, MESSAGES_SHOWN = 256 };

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

static void write_running(const struct sim_server *server, struct trace_line *to)
{
    const struct server *live = server->server;
    trace_u64(to, "vote", live->raft.voted_for);
    trace_u64(to, "durable", live->raft.log.durable_index);
    trace_u64(to, "snapshot", live->raft.snapshot.last.index);
    if (live->lead != NULL)
        write_peers(&live->lead->leadership, live->raft.self, to);
    u64 deadline_ns = live->shown_deadline_ns;
    if (live->state != RAFT_LEADER && !live->timers_held && deadline_ns != TIME_NEVER &&
        deadline_ns >= server->clock.local_ns)
        trace_u64(to, "deadline", skewed_clock_true_ns(&server->clock, deadline_ns));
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
    trace_u64(to, "term", cluster_term(cluster, id));
    trace_u64(to, "commit", cluster_commit_index(cluster, id));
    trace_u64(to, "last", cluster_last_index(cluster, id));
    if (server->server != NULL)
        write_running(server, to);
    trace_array_begin(to, "log");
    for (u64 index = first; index <= cluster_last_index(cluster, id); index++)
        trace_u64(to, NULL, cluster_log_term(cluster, id, index));
    trace_array_end(to);
    trace_object_end(to);
}

static void write_link(const struct link *link, struct trace_line *to)
{
    bool slow = link->latency.max_ns > link->cluster->config.latency.max_ns;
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

void scene_write(const struct cluster *cluster, struct trace_line *to)
{
    u64 last = ENTRIES_SHOWN;
    for (server_id id = 1; id <= cluster->count; id++)
        last = u64_max(last, cluster_last_index(cluster, id));
    u64 first = last - ENTRIES_SHOWN + 1;
    trace_u64(to, "first", first);
    trace_bool(to, "timers", cluster->timers_on);
    trace_array_begin(to, "servers");
    for (server_id id = 1; id <= cluster->count; id++) {
        if (cluster_set_has(cluster_all(cluster), id))
            write_server(cluster, id, first, to);
    }
    trace_array_end(to);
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
