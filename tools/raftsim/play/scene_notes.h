/* scene_notes.h - what a scene shows although the cluster no longer has it: the clients' finished
 * commands, and the logs of servers that are down.
 *
 * Taking notes allocates nothing and takes no virtual time, so it does not change the run. */
#ifndef MAILRAFT_TOOLS_RAFTSIM_PLAY_SCENE_NOTES_H
#define MAILRAFT_TOOLS_RAFTSIM_PLAY_SCENE_NOTES_H

#include "tools/raftsim/world/cluster.h"

struct flight;
struct sim_server;

enum {
    SCENE_ENTRIES = 40,
    SCENE_CALLS = 12,
    SCENE_KEYS = 16,
    SCENE_TEXT_SIZE = 208 /* fits any command of a live session; longer texts are cut */
};

struct noted_call {
    const struct client *client;
    u64 serial; /* the client's */
    server_id to;
    char command[SCENE_TEXT_SIZE];
    u64 sent_ns, arrives_ns;
    enum client_answer_kind kind; /* ANSWER_NONE: there is no reply yet */
    char reply[SCENE_TEXT_SIZE];
    u64 replied_ns, returns_ns;
};

struct noted_entry {
    struct entry_id id;
    char command[SCENE_TEXT_SIZE]; /* empty: not a client's command, or never seen */
};

struct noted_log {
    u64 last_index;
    struct noted_entry entries[SCENE_ENTRIES]; /* a ring, by index */
};

struct scene_notes {
    struct noted_call calls[SCENE_CALLS]; /* a ring */
    u64 call_count;
    char keys[SCENE_KEYS][SCENE_TEXT_SIZE]; /* those that calls have written, latest use first */
    u32 key_count;
    bool replied_to_change; /* the latest reply was to a membership change */
    cluster_set members;    /* all that have ever been members */
    struct noted_log logs[CLUSTER_SERVERS_MAX + 1];
};

/* Clears the notes, which the cluster then borrows. Call it before any time passes. */
void scene_notes_attach(struct cluster *cluster, struct scene_notes *notes);
/* Has this client's commands noted. Those of background clients would crowd them out. */
void scene_notes_follow(struct client *client);

/* The cluster calls these. They do nothing unless it has notes. */
void scene_note_request(const struct flight *flight, server_id to, u64 arrives_ns);
/* The reply in flight->incoming leaves now. Only the first call for a flight counts. */
void scene_note_reply(const struct flight *flight, u64 returns_ns);
void scene_note_log(const struct sim_server *server);

/* Appends a word to a command, in quotes if it is empty or has a space. */
void scene_add_word(char text[SCENE_TEXT_SIZE], const void *word, size_t size);

/* Returns NULL if the server's log does not have that entry, or had it only in a snapshot. */
const struct noted_entry *scene_noted_entry(const struct noted_log *log, u64 index);

#endif
