/* shim.c - connects the primer to raftlab, which is its clock, network, disk and application.
 *
 * It replaces the primer's main.c, system.c, network.c, storage.c, store.c and clients.c. The
 * grader's frames arrive on standard input, as "Frames" in tools/lab/README.md describes them.
 *
 * There is only one thread. Each control flow waits in one function, wait_until, so that is where
 * the shim ends a step, reads the next frame, and does what a reader thread would do with it. */
#include <assert.h>
#include <err.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "tools/primer/network.h"
#include "tools/primer/rules.h"
#include "tools/primer/system.h"

static struct server self;
static enum state announced_state;
static json_t *frame;      /* the input of the current step */
static uint32_t requester; /* the sender of that input, if it is a request and has no reply yet */

/* ---- Frames. They number servers from 0, and the primer from 1. ---- */

static json_int_t number_in(const json_t *object, const char *key)
{
    const json_t *value = json_object_get(object, key);
    return json_is_true(value) ? 1 : json_integer_value(value);
}

static bool frame_is(const char *type)
{
    return strcmp(json_string_value(json_object_get(frame, "type")), type) == 0;
}

static bool is_in_virtual_time(void)
{
    return json_object_get(frame, "now") != NULL;
}

static void read_frame(void)
{
    static char *line;
    static size_t size;
    if (getline(&line, &size, stdin) < 0)
        exit(0);
    json_decref(frame);
    frame = json_loads(line, 0, NULL);
    if (!json_is_string(json_object_get(frame, "type")))
        errx(1, "the input is not a frame; run this program with raftlab grade or raftlab play");
}

/* Takes ownership of `output`. */
static void write_frame(json_t *output)
{
    if (output == NULL || json_dumpf(output, stdout, JSON_COMPACT) != 0 || putchar('\n') == EOF)
        errx(1, "cannot write a frame");
    json_decref(output);
}

/* ---- Entries and messages as JSON. The grader's command is the value of a SET. ---- */

static Command command_from_json(const json_t *text)
{
    Command command = {.operation = SET};
    if (json_string_length(text) >= sizeof command.value)
        errx(1, "a command has %zu bytes; raise the limit of Command.value in primer.options",
             json_string_length(text));
    memcpy(command.value, json_string_value(text), json_string_length(text));
    return command;
}

static json_t *entries_to_json(const Entry *entries, uint64_t count)
{
    json_t *list = json_array();
    for (uint64_t i = 0; i < count; i++)
        json_array_append_new(
            list, json_pack("[Is]", (json_int_t)entries[i].term, entries[i].command.value));
    return list;
}

static Entry entry_from_json(const json_t *pair)
{
    return (Entry){.term = (uint64_t)json_integer_value(json_array_get(pair, 0)),
                   .command = command_from_json(json_array_get(pair, 1))};
}

/* The grader labels its timelines with these names. Any other type travels as its number. */
static const char *const type_names[] = {[REQUEST_VOTE] = "vote",
                                         [VOTE_REPLY] = "vote-reply",
                                         [APPEND_ENTRIES] = "append",
                                         [APPEND_REPLY] = "append-reply"};
enum { TYPE_NAME_COUNT = sizeof type_names / sizeof type_names[0] };

/* nanopb's Message_FIELDLIST names every field of primer.proto. So a number, bool or enum that you
 * add there travels without a change here. Any other new field stops the compiler. */
#define EACH_FIELD(action, allocation, repetition, type, name, tag) \
    FIELD_##repetition(action, type, name)
#define FIELD_SINGULAR(action, type, name)                       \
    static_assert(PB_LTYPE_MAP_##type <= PB_LTYPE_LAST_PACKABLE, \
                  "shim.c cannot carry the field " #name);       \
    action(name);
#define FIELD_REPEATED(action, type, name)                     \
    static_assert(Message_##name##_tag == Message_entries_tag, \
                  "shim.c cannot carry the field " #name);

static void put_number(json_t *object, const char *key, json_int_t number)
{
    if (number != 0) /* as in protobuf, a missing field is 0 or false */
        json_object_set_new(object, key, json_integer(number));
}

static json_t *message_to_json(Message message)
{
    json_t *object = json_pack("{si}", "type", (int)message.type);
    message.from = message.to = NOBODY; /* the frame has them */
#define PUT(name) put_number(object, #name, (json_int_t)message.name)
    Message_FIELDLIST(EACH_FIELD, PUT);
    if ((size_t)message.type < TYPE_NAME_COUNT && type_names[message.type] != NULL)
        json_object_set_new(object, "type", json_string(type_names[message.type]));
    if (message.entries_count > 0)
        json_object_set_new(object, "entries",
                            entries_to_json(message.entries, message.entries_count));
    return object;
}

static Message message_from_json(const json_t *object, uint32_t from)
{
    Message message = {0};
#define GET_FIELD(name) message.name = (__typeof__(message.name))number_in(object, #name)
    Message_FIELDLIST(EACH_FIELD, GET_FIELD);
    const char *name = json_string_value(json_object_get(object, "type"));
    for (size_t type = 0; name != NULL && type < TYPE_NAME_COUNT; type++)
        if (type_names[type] != NULL && strcmp(name, type_names[type]) == 0)
            message.type = (Type)type;
    const json_t *entries = json_object_get(object, "entries");
    for (size_t i = 0; i < json_array_size(entries); i++)
        message.entries[message.entries_count++] = entry_from_json(json_array_get(entries, i));
    message.from = from;
    message.to = self.id;
    return message;
}

/* ---- The network. The first message to the sender of a request is the reply to it. ---- */

void network_send(const Message *message)
{
    json_t *body = message_to_json(*message);
    if (requester != NOBODY && message->to == requester) {
        requester = NOBODY;
        write_frame(
            json_pack("{ss sI so}", "type", "r", "id", number_in(frame, "id"), "message", body));
    } else {
        write_frame(
            json_pack("{ss si so}", "type", "Q", "to", (int)message->to - 1, "message", body));
    }
}

/* ---- The disk. A crash loses whatever storage_sync has not saved. ---- */

void storage_set_term_and_vote(struct storage *storage, uint64_t term, uint32_t voted_for)
{
    storage->current_term = term;
    storage->voted_for = voted_for;
    storage->written_count++;
}

void storage_set_last_entry(struct storage *storage, uint64_t index, const Entry *entry)
{
    assert(1 <= index && index <= storage->last_index + 1);
    Entry copy = *entry; /* it may be in the log, which may move */
    if (index == storage->capacity) {
        storage->capacity *= 2;
        storage->log = allocated(realloc(storage->log, storage->capacity * sizeof(Entry)));
    }
    storage->log[index] = copy;
    storage->last_index = index;
    storage->written_count++;
}

void storage_sync(struct storage *storage)
{
    if (storage->synced_count == storage->written_count)
        return;
    json_t *state = json_pack("{sI si so}", "term", (json_int_t)storage->current_term, "vote",
                              (int)storage->voted_for, "log",
                              entries_to_json(storage->log + 1, storage->last_index));
    write_frame(json_pack("{ss so ss}", "type", "D", "state", state, "snapshot", ""));
    storage->synced_count = storage->written_count;
}

static void recover(struct storage *storage, const json_t *state)
{
    *storage = (struct storage){.log = allocated(calloc(1, sizeof(Entry))), .capacity = 1};
    storage_set_term_and_vote(storage, (uint64_t)number_in(state, "term"),
                              (uint32_t)number_in(state, "vote"));
    const json_t *log = json_object_get(state, "log");
    for (size_t i = 0; i < json_array_size(log); i++) {
        Entry entry = entry_from_json(json_array_get(log, i));
        storage_set_last_entry(storage, i + 1, &entry);
    }
    storage->synced_count = storage->written_count;
}

/* ---- The application. The grader watches what is applied, and ignores replies to clients. ---- */

const char *store_apply(struct store *store, const Command *command)
{
    (void)store;
    if (command->value[0] != '\0') /* an empty command is a no-op */
        write_frame(json_pack("{ss sI ss}", "type", "A", "index", (json_int_t)self.last_applied,
                              "command", command->value));
    return NULL;
}

void client_answer(struct client *client, enum outcome outcome, const char *value)
{
    (void)outcome;
    (void)value;
    free(client);
}

/* ---- Steps ---- */

/* The state is private to the control flow, so the linker sends its announcements here. */
/* NOLINTBEGIN(bugprone-reserved-identifier): the linker's --wrap chooses this name. */
void __wrap_server_announce(const struct server *server, enum state state);
void __wrap_server_announce(const struct server *server, enum state state)
{
    (void)server;
    announced_state = state;
}
/* NOLINTEND(bugprone-reserved-identifier) */

static json_t *describe_state(void)
{
    const char *role = "follower"; /* also in any state that you add */
    if (announced_state == CANDIDATE || announced_state == LEADER)
        role = announced_state == LEADER ? "leader" : "candidate";
    const struct storage *storage = &self.storage;
    json_t *terms = json_array();
    for (uint64_t index = 1; index <= storage->last_index; index++)
        json_array_append_new(terms, json_integer((json_int_t)storage->log[index].term));
    json_t *vote =
        storage->voted_for == NOBODY ? json_null() : json_integer(storage->voted_for - 1);
    return json_pack("{ss sI sb ss so sI so}", "type", "t", "term",
                     (json_int_t)storage->current_term, "leader", announced_state == LEADER, "role",
                     role, "vote", vote, "commit", (json_int_t)self.commit_index, "log", terms);
}

static void end_step(void)
{
    bool leads = announced_state == LEADER;
    if (frame_is("S") || frame_is("G")) {
        uint64_t index = leads && frame_is("S") ? self.storage.last_index : 0;
        write_frame(json_pack("{ss sI sI sI sb sb}", "type", "s", "id", number_in(frame, "id"),
                              "index", (json_int_t)index, "term",
                              (json_int_t)self.storage.current_term, "leader", leads, "lockstep",
                              true));
    }
    if (is_in_virtual_time())
        write_frame(describe_state());
    fflush(stdout);
}

/* Other frames only let time pass. That includes N, because the primer has no snapshots. */
static void begin_step(void)
{
    read_frame();
    uint32_t from = (uint32_t)number_in(frame, "from") + 1;
    requester = frame_is("R") ? from : NOBODY;
    if (frame_is("R") || frame_is("P")) {
        Message message = message_from_json(json_object_get(frame, "message"), from);
        self.flow->on_message(&self, &message);
    } else if (frame_is("S")) {
        struct client *client = allocated(calloc(1, sizeof *client)); /* client_answer frees it */
        client->command = command_from_json(json_object_get(frame, "command"));
        self.flow->on_command(&self, client);
    }
}

/* Returns after every frame, as system.h allows. The caller then looks at the clock. */
void wait_until(pthread_cond_t *condition, pthread_mutex_t *lock, uint64_t deadline_ms)
{
    (void)condition;
    (void)deadline_ms;
    pthread_mutex_unlock(lock);
    end_step();
    begin_step();
    pthread_mutex_lock(lock);
}

uint64_t clock_ms(void)
{
    if (is_in_virtual_time())
        return (uint64_t)number_in(frame, "now");
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

void *allocated(void *pointer)
{
    if (pointer == NULL)
        errx(1, "out of memory");
    return pointer;
}

/* lab.json chooses the flow: for the compiler if the lab has one, or as an argument if it has both.
 */
static const struct flow *flow_named(const char *name)
{
#ifdef FLOW
    (void)name;
    return &FLOW;
#else
    return strcmp(name, "dispatch") == 0 ? &dispatch_flow : &per_state_flow;
#endif
}

int main(int argc, char **argv)
{
    read_frame();
    self.id = (uint32_t)number_in(frame, "me") + 1;
    self.count = (uint32_t)number_in(frame, "count");
    if (self.count > SERVERS_MAX)
        errx(1, "the cluster has more than %d servers; raise SERVERS_MAX in server.h", SERVERS_MAX);
    self.flow = flow_named(argc > 1 ? argv[1] : "");
    srandom((unsigned)(is_in_virtual_time() ? number_in(frame, "seed") : getpid()));
    recover(&self.storage, json_object_get(frame, "state"));
    reset_election_timer(&self);
    self.flow->run(&self);
}
