/* scene_notes.c - see scene_notes.h. */
#include "tools/raftsim/play/scene_notes.h"

#include <string.h>

#include "server/kv/kv.h"
#include "tools/raftsim/world/inside.h"

enum { ARGUMENTS_NOTED = 3 };

void scene_notes_attach(struct cluster *cluster, struct scene_notes *notes)
{
    memset(notes, 0, sizeof(*notes));
    cluster->notes = notes;
}

void scene_notes_follow(struct client *client)
{
    client->is_noted = true;
}

void scene_add_word(char text[SCENE_TEXT_SIZE], const void *word, size_t size)
{
    size_t used = strlen(text);
    const char *quote = size == 0 || memchr(word, ' ', size) != NULL ? "\"" : "";
    (void)snprintf(text + used, SCENE_TEXT_SIZE - used, "%s%s%.*s%s", used > 0 ? " " : "", quote,
                   (int)u64_min(size, SCENE_TEXT_SIZE), size > 0 ? (const char *)word : "", quote);
}

/* ---- clients ---- */

/* Returns NULL for a request that is not a command of the scenario language. */
static const char *verb_of(enum client_op op)
{
    static const char *const verbs[] = {[CLIENT_GET] = "get",
                                        [CLIENT_SET] = "set",
                                        [CLIENT_CAS] = "cas",
                                        [CLIENT_INCR] = "incr",
                                        [CLIENT_DEL] = "del"};
    return (size_t)op < ARRAY_LENGTH(verbs) ? verbs[op] : NULL;
}

/* A key that is only read or deleted has no value, and takes no other key's place. */
static void note_key(struct scene_notes *notes, const char *key, bool is_written)
{
    u32 position = 0;
    while (position < notes->key_count && strcmp(notes->keys[position], key) != 0)
        position++;
    if (position == notes->key_count && !is_written)
        return;
    if (position == SCENE_KEYS)
        position--;
    else if (position == notes->key_count)
        notes->key_count++;
    memmove(notes->keys[1], notes->keys[0], position * sizeof(notes->keys[0]));
    (void)snprintf(notes->keys[0], SCENE_TEXT_SIZE, "%s", key);
}

void scene_note_request(const struct flight *flight, server_id to, u64 arrives_ns)
{
    struct scene_notes *notes = flight->client->cluster->notes;
    const struct asked *request = flight->request;
    if (notes == NULL || !flight->client->is_noted || verb_of(request->op) == NULL)
        return;
    struct noted_call *call = &notes->calls[notes->call_count++ % SCENE_CALLS];
    *call = (struct noted_call){.client = flight->client,
                                .serial = flight->serial,
                                .to = to,
                                .sent_ns = flight->sent_ns,
                                .arrives_ns = arrives_ns};
    const char *words[] = {verb_of(request->op), request->key, request->old, request->value};
    const bool is_used[] = {true, true, request->op == CLIENT_CAS,
                            request->op == CLIENT_CAS || request->op == CLIENT_SET};
    for (size_t i = 0; i < ARRAY_LENGTH(words); i++) {
        if (is_used[i])
            scene_add_word(call->command, words[i], strlen(words[i]));
    }
    note_key(notes, request->key, request->op != CLIENT_GET && request->op != CLIENT_DEL);
}

void scene_note_reply(const struct flight *flight, u64 returns_ns)
{
    const struct cluster *cluster = flight->client->cluster;
    if (cluster->notes == NULL)
        return;
    cluster->notes->replied_to_change = flight->request->change.kind != 0;
    for (u32 i = 0; i < SCENE_CALLS; i++) {
        struct noted_call *call = &cluster->notes->calls[i];
        if (call->client != flight->client || call->serial != flight->serial)
            continue;
        /* A timeout or a closed connection can overtake a reply. */
        if (call->kind != ANSWER_NONE && call->kind == flight->incoming.kind)
            return;
        call->kind = flight->incoming.kind;
        (void)snprintf(call->reply, sizeof(call->reply), "%.*s", SCENE_TEXT_SIZE - 1,
                       flight->incoming.text);
        call->replied_ns = cluster->world.now_ns;
        call->returns_ns = returns_ns;
    }
}

/* ---- logs ---- */

static void describe_entry(const struct entry *entry, char text[SCENE_TEXT_SIZE])
{
    struct kv_argument arguments[ARGUMENTS_NOTED];
    enum kv_command command;
    if (entry->type != ENTRY_COMMAND)
        return;
    const struct kv_argument bare = kv_unwrap(entry->payload, entry->payload_size);
    int count = kv_command_decode(bare.data, bare.size, &command, arguments, ARGUMENTS_NOTED);
    if (count < 0)
        return;
    const char *name = kv_command_info(command)->name;
    scene_add_word(text, name, strlen(name));
    for (int i = 0; i < count; i++)
        scene_add_word(text, arguments[i].data, arguments[i].size);
}

void scene_note_log(const struct sim_server *server)
{
    if (server->cluster->notes == NULL || server->server == NULL)
        return;
    server->cluster->notes->members |= cluster_members_now(server->cluster);
    struct noted_log *noted = &server->cluster->notes->logs[server->id];
    const struct log *log = &server->server->raft.log;
    u64 oldest =
        u64_max(log->base.index, log->last_index - u64_min(log->last_index, SCENE_ENTRIES));
    for (u64 index = log->last_index; index > oldest; index--) {
        struct noted_entry *entry = &noted->entries[index % SCENE_ENTRIES];
        struct entry_id id = {.term = log_term_at(log, index), .index = index};
        if (index <= noted->last_index && entry->id.index == index && entry->id.term == id.term)
            break;
        *entry = (struct noted_entry){.id = id};
        if (log_in_memory(log, index)) {
            struct entry stored = log_entry(log, index);
            describe_entry(&stored, entry->command);
        }
    }
    noted->last_index = log->last_index;
}

const struct noted_entry *scene_noted_entry(const struct noted_log *log, u64 index)
{
    const struct noted_entry *entry = &log->entries[index % SCENE_ENTRIES];
    return index <= log->last_index && entry->id.index == index ? entry : NULL;
}
