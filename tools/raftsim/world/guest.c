/* guest.c - see guest.h. */
#include "tools/raftsim/world/guest.h"

#include "common/crc32c.h"
#include "common/value.h"
#include "server/kv/kv_store.h"
#include "server/machine/adapter.h"
#include "tools/raftsim/checks/checks_see.h"

static const char same_answers[] = "deterministic replies";

/* ---- states, and whose they are ---- */

struct guest_state {
    struct guest_state *next;
    struct guest_host *host;
    void *state;                  /* theirs */
    bool busy;                    /* one of its functions has not returned */
    bool is_stored;               /* it has been reopened or synced */
    struct guest_journal changes; /* since then */
    u64 last;                     /* the index of its last command; 0: unknown */
    u64 refused;                  /* the index of a command that its store has refused; 0: none */
    const struct coroutine *batch_thread; /* NULL: it has no unsynced commands */
    bool is_start_batch;                  /* the batch began before the server ran */
};

static const struct mailraft_machine *theirs(const struct guest_state *self)
{
    return &self->host->guest->machine;
}

static bool is_durable(const struct guest_state *self)
{
    return self->host->server != NULL && guest_is_durable(self->host->guest);
}

static void *create(void *context)
{
    struct guest_host *host = context;
    struct guest_state *self = sim_alloc(sizeof(*self));
    *self = (struct guest_state){.next = host->states, .host = host};
    host->states = self;
    self->state = theirs(self)->create(theirs(self)->context);
    return self;
}

/* A simulated server starts and runs on one coroutine, but the library uses two threads. */
static void check_thread(const struct guest_state *self, const char *call)
{
    const struct sim_server *server = self->host->server;
    if (self->batch_thread != NULL && (self->batch_thread != server->cluster->world.running ||
                                       (self->is_start_batch && server->server != NULL)))
        cluster_fail(server->cluster, "a batch stays on one thread", cluster_set_of(server->id),
                     "server %u applied entry " U64 " on one thread, and calls %s on another",
                     server->id, self->last, call);
}

static void free_state(struct guest_state *self)
{
    struct guest_state **at = &self->host->states;
    while (*at != self)
        at = &(*at)->next;
    *at = self->next;
    if (!self->busy)
        theirs(self)->destroy(self->state);
    guest_journal_deinit(&self->changes);
    sim_free(self);
}

static void destroy(void *state)
{
    check_thread(state, "destroy");
    free_state(state);
}

static void check_has_not_refused(const struct guest_state *self)
{
    const struct sim_server *server = self->host->server;
    if (self->refused != 0)
        cluster_fail(server->cluster, "a refusal stops the server", cluster_set_of(server->id),
                     "server %u uses a state that has refused entry " U64, server->id,
                     self->refused);
}

/* A process may end for want of memory while a machine writes its answer: that one is left as it
 * is. */
static struct guest_state *enter(void *state)
{
    struct guest_state *self = state;
    check_has_not_refused(self);
    self->busy = true;
    return self;
}

static void apply(void *state, const struct mailraft_entry *entry, const void *command, size_t size,
                  struct mailraft_writer *answer)
{
    struct guest_state *self = enter(state);
    const struct sim_server *server = self->host->server;
    check_thread(self, "apply");
    self->last = entry->index;
    if (is_durable(self)) {
        self->batch_thread = server->cluster->world.running;
        self->is_start_batch = server->server == NULL;
        guest_journal_add_command(&self->changes, entry, command, size);
    }
    if (is_durable(self) && guest_store_refuses(server, entry->index)) {
        self->refused = entry->index;
        entry->refuse(entry, "injected fault");
    } else {
        theirs(self)->apply(self->state, entry, command, size, answer);
    }
    self->busy = false;
}

static void answer_question(void *state, const struct mailraft_entry *entry, const void *question,
                            size_t size, struct mailraft_writer *answer)
{
    struct guest_state *self = enter(state);
    if (is_durable(self) && entry->index < self->last)
        cluster_fail(self->host->server->cluster, "reads wait for the position",
                     cluster_set_of(self->host->server->id),
                     "server %u executes a query at entry " U64
                     " on a state that includes entry " U64,
                     self->host->server->id, entry->index, self->last);
    theirs(self)->read(self->state, entry, question, size, answer);
    self->busy = false;
}

static void check_is_not_ahead(const struct guest_state *self)
{
    const struct sim_server *server = self->host->server;
    if (is_durable(self) && server->server != NULL &&
        server->server->raft.last_applied < self->last)
        cluster_fail(server->cluster, "snapshots wait for the position", cluster_set_of(server->id),
                     "server %u takes a snapshot at entry " U64
                     " of a state that includes entry " U64,
                     server->id, server->server->raft.last_applied, self->last);
}

static void save(void *state, struct mailraft_writer *to)
{
    struct guest_state *self = enter(state);
    check_is_not_ahead(self);
    theirs(self)->save(self->state, to);
    self->busy = false;
}

struct recording_reader {
    struct mailraft_reader reader;
    struct mailraft_reader *from;
    struct guest_journal *to;
};

static size_t read_and_record(struct mailraft_reader *reader, void *data, size_t size)
{
    struct recording_reader *self = CONTAINER_OF(reader, struct recording_reader, reader);
    size_t count = self->from->read(self->from, data, size);
    guest_journal_add_chunk(self->to, data, count);
    return count;
}

static bool restore(void *state, struct mailraft_reader *from)
{
    struct guest_state *self = enter(state);
    struct recording_reader recording = {{sizeof(*from), read_and_record}, from, &self->changes};
    bool right = theirs(self)->restore(self->state, is_durable(self) ? &recording.reader : from);
    self->busy = false;
    return right;
}

static void save_begin(void *state)
{
    struct guest_state *self = enter(state);
    check_is_not_ahead(self);
    theirs(self)->save_begin(self->state);
    self->busy = false;
}

static bool save_next(void *state, size_t bytes_max, struct mailraft_writer *to)
{
    struct guest_state *self = enter(state);
    bool more = theirs(self)->save_next(self->state, bytes_max, to);
    self->busy = false;
    return more;
}

static void save_end(void *state)
{
    struct guest_state *self = state; /* it may have refused a command */
    self->busy = true;
    theirs(self)->save_end(self->state);
    self->busy = false;
}

static bool restore_next(void *state, const void *data, size_t size)
{
    struct guest_state *self = enter(state);
    if (is_durable(self))
        guest_journal_add_chunk(&self->changes, data, size);
    bool right = theirs(self)->restore_next(self->state, data, size);
    self->busy = false;
    return right;
}

static bool sync_state(void *state, const void *position, size_t size)
{
    struct guest_state *self = state;
    bool is_first = !self->is_stored;
    check_has_not_refused(self);
    check_thread(self, "sync");
    self->is_stored = true;
    if (!guest_store_sync(self->host->server, &self->changes, is_first, position, size))
        return false;
    self->batch_thread = NULL;
    return true;
}

static bool reopen(void *context, void **state, struct mailraft_writer *position)
{
    struct guest_host *host = context;
    if (host->store.sync_count == 0)
        return true;
    struct guest_state *self = create(host);
    self->is_stored = true;
    self->last = host->reopened_last =
        guest_store_replay(&host->store, theirs(self), self->state, position);
    *state = self;
    return true;
}

struct machine *guest_create(struct guest_host *host)
{
    const struct mailraft_machine *machine = &host->guest->machine;
    struct mailraft_machine hosted = {.size = sizeof(hosted),
                                      .context = host,
                                      .version = machine->version,
                                      .create = create,
                                      .destroy = destroy,
                                      .apply = apply,
                                      .read = machine->read != NULL ? answer_question : NULL,
                                      .save = machine->save != NULL ? save : NULL,
                                      .restore = machine->restore != NULL ? restore : NULL};
    if (machine->save_begin != NULL) {
        hosted.save_begin = save_begin;
        hosted.save_next = save_next;
        hosted.save_end = save_end;
    }
    if (machine->restore_next != NULL)
        hosted.restore_next = restore_next;
    if (guest_is_durable(host->guest)) {
        hosted.sync = sync_state;
        hosted.reopen = reopen;
    }
    return adapter_create(&hosted);
}

struct machine *guest_machine(struct sim_server *server)
{
    if (cluster_has_guest(server->cluster))
        return guest_create(&server->guest_host);
    struct machine *machine = kv_create();
    kv_of(machine)->lanes.count_max = server->cluster->config.lanes.count_max;
    return machine;
}

void guest_end(struct guest_host *host)
{
    while (host->states != NULL)
        free_state(host->states);
}

/* ---- what clients say ---- */

struct drawn {
    struct mailraft_writer writer;
    struct buffer *to;
};

static void write_drawn(struct mailraft_writer *writer, const void *data, size_t size)
{
    if (size > 0)
        buffer_append(CONTAINER_OF(writer, struct drawn, writer)->to, data, size);
}

void guest_draw(const struct guest *guest, u64 number, bool question, struct buffer *to)
{
    enum { BYTES_MAX = 40 };
    if (guest->draw != NULL) {
        struct drawn drawn = {{sizeof(struct mailraft_writer), write_drawn}, to};
        guest->draw(number, question, &drawn.writer);
        return;
    }
    struct rng rng;
    rng_init(&rng, number);
    for (u64 size = rng_range(&rng, question, BYTES_MAX); size > 0; size--) {
        u8 byte = (u8)rng_next(&rng);
        buffer_append(to, &byte, 1);
    }
}

bool guest_answers_questions(const struct guest *guest)
{
    return guest->machine.read != NULL;
}

bool guest_is_durable(const struct guest *guest)
{
    return guest != NULL && guest->machine.sync != NULL;
}

/* ---- answers ---- */

/* Bytes that people can read. */
static void show(const void *data, size_t size, char *text, size_t room)
{
    const u8 *bytes = data;
    size_t used = 0;
    for (size_t i = 0; i < size && used + 5 < room; i++) {
        bool plain = bytes[i] >= ' ' && bytes[i] < 127 && bytes[i] != '\\';
        used += (size_t)snprintf(text + used, room - used, plain ? "%c" : "\\x%02x", bytes[i]);
    }
    text[used] = '\0';
}

static struct value value_of(const struct buffer *answer)
{
    struct value value;
    (void)value_read(answer->data, answer->size, &value);
    return value;
}

static u32 checksum_of(const struct buffer *answer)
{
    const struct value value = value_of(answer);
    return crc32c(0, value.data, value.size);
}

u32 guest_witness(struct cluster *cluster, const struct machine_context *context, const u8 *command,
                  size_t size, bool *refused)
{
    struct guest_judge *judge = &cluster->guest;
    struct buffer answer;
    struct process *before = process_enter(&cluster->world, NULL);
    buffer_init(&answer);
    judge->witness->ops->apply(judge->witness, context, command, size, &answer);
    if (judge->witness->refusal != NULL) {
        cluster_fail(cluster, "no command stops every server", 0, "%s",
                     judge->witness->refusal->text);
        judge->witness->refusal = NULL; /* the failure's report may still query it */
        value_bytes(&answer, NULL, 0);
    }
    judge->newest = *context;
    judge->newest.progress = NULL; /* it ends with its process; a check is never a long command */
    const struct value value = value_of(&answer);
    u64 slot = checks_slot(&cluster->checks, context->id.index);
    judge->answers = sim_grow(judge->answers, &judge->capacity, slot, sizeof(*judge->answers));
    struct guest_answer *known = &judge->answers[slot];
    known->crc = checksum_of(&answer);
    known->size = (u32)value.size;
    show(value.data, value.size, known->text, sizeof(known->text));
    *refused = value.kind == VALUE_ERROR;
    u32 crc = known->crc;
    buffer_deinit(&answer);
    (void)process_enter(&cluster->world, before);
    return crc;
}

void guest_witness_version(struct cluster *cluster, u64 index, u32 version)
{
    struct machine *witness = cluster->guest.witness;
    if (index > witness->ops->version(witness).logged_index)
        witness->ops->set_version(witness, index, version);
}

void guest_answered(const struct sim_server *server, const struct machine_context *context,
                    const u8 *command, size_t size, const struct buffer *answer)
{
    struct cluster *cluster = server->cluster;
    const struct guest_answer *known =
        &cluster->guest.answers[checks_slot(&cluster->checks, context->id.index)];
    const struct value value = value_of(answer);
    char asked[64];
    char text[24];
    if (cluster->failed || checksum_of(answer) == known->crc)
        return;
    show(command, size, asked, sizeof(asked));
    show(value.data, value.size, text, sizeof(text));
    cluster_fail(cluster, same_answers, cluster_set_of(server->id),
                 "server %u's state machine replies to entry " U64
                 ", \"%s\", with \"%s\" (%zu bytes); a reference that applied the same commands "
                 "without restarts, with \"%s\" (%u bytes)%s",
                 server->id, context->id.index, asked, text, value.size, known->text, known->size,
                 server->witness.restored ? ". This server's was restored from a snapshot" : "");
}

/* ---- questions ---- */

/* Asks what any machine in that state must answer alike. Returns the answer's checksum. */
static u32 ask(struct cluster *cluster, struct machine *machine,
               const struct machine_context *context, u64 number)
{
    struct buffer question;
    struct buffer answer;
    buffer_init(&question);
    buffer_init(&answer);
    guest_draw(cluster->config.guest, number, true, &question);
    machine->ops->read(machine, context, question.data, question.size, &answer);
    u32 crc = checksum_of(&answer);
    buffer_deinit(&answer);
    buffer_deinit(&question);
    return crc;
}

static void show_question(struct cluster *cluster, u64 number, char *text, size_t room)
{
    struct buffer question;
    buffer_init(&question);
    guest_draw(cluster->config.guest, number, true, &question);
    show(question.data, question.size, text, room);
    buffer_deinit(&question);
}

void guest_ask(const struct sim_server *server, const char *question, struct buffer *answer)
{
    struct cluster *cluster = server->cluster;
    struct machine *machine = server->server->machine;
    struct process *before = process_enter(&cluster->world, server->process);
    machine->ops->read(machine, &cluster->guest.newest, (const u8 *)question, strlen(question),
                       answer);
    (void)process_enter(&cluster->world, before);
}

/* Varies all bits: a guest may choose its question by any of them. */
static u64 question_number(u64 digest, u32 i)
{
    return digest + i * 0x9e3779b97f4a7c15ULL;
}

void guest_state_taken(struct cluster *cluster, struct machine *machine)
{
    struct guest_judge *judge = &cluster->guest;
    if (!guest_answers_questions(cluster->config.guest))
        return;
    struct guest_taken taken = {.digest = machine->ops->digest(machine), .context = judge->newest};
    for (u32 i = 0; i < GUEST_QUESTIONS; i++)
        taken.answers[i] = ask(cluster, machine, &taken.context, question_number(taken.digest, i));
    judge->taken =
        sim_grow(judge->taken, &judge->taken_capacity, judge->taken_count, sizeof(*judge->taken));
    judge->taken[judge->taken_count++] = taken;
}

/* The newest of that digest: all of them were given the same commands. */
static const struct guest_taken *find_taken(const struct guest_judge *judge, u64 digest)
{
    for (u64 i = judge->taken_count; i > 0; i--) {
        if (judge->taken[i - 1].digest == digest)
            return &judge->taken[i - 1];
    }
    return NULL;
}

void guest_state_restored(const struct sim_server *server, struct machine *machine)
{
    struct cluster *cluster = server->cluster;
    const struct guest_taken *taken = find_taken(&cluster->guest, machine->ops->digest(machine));
    for (u32 i = 0; taken != NULL && i < GUEST_QUESTIONS && !cluster->failed; i++) {
        char question[64];
        if (ask(cluster, machine, &taken->context, question_number(taken->digest, i)) ==
            taken->answers[i])
            continue;
        show_question(cluster, question_number(taken->digest, i), question, sizeof(question));
        cluster_fail(cluster, "snapshots restore the saved state", cluster_set_of(server->id),
                     "server %u restored its state machine from a snapshot, and it answers the "
                     "query \"%s\" differently from the one that was saved",
                     server->id, question);
    }
}

void guest_compare(struct cluster *cluster, const struct sim_server *server)
{
    const struct guest_judge *judge = &cluster->guest;
    if (!guest_answers_questions(cluster->config.guest))
        return;
    u64 first = judge->witness->ops->digest(judge->witness);
    for (u32 i = 0; i < GUEST_QUESTIONS && !cluster->failed; i++) {
        u64 number = question_number(first, i);
        char question[64];
        struct process *before = process_enter(&cluster->world, NULL);
        u32 wanted = ask(cluster, judge->witness, &judge->newest, number);
        (void)process_enter(&cluster->world, server->process);
        u32 got = ask(cluster, server->server->machine, &judge->newest, number);
        (void)process_enter(&cluster->world, before);
        if (got == wanted)
            continue;
        before = process_enter(&cluster->world, NULL);
        show_question(cluster, number, question, sizeof(question));
        (void)process_enter(&cluster->world, before);
        cluster_fail(cluster, same_answers, cluster_set_of(server->id),
                     "server %u's state machine answers the query \"%s\" differently from a "
                     "reference that applied the same commands without restarts",
                     server->id, question);
    }
}

/* ---- questions of clients ---- */

void guest_read_note(struct cluster *cluster, const struct machine_context *context,
                     const u8 *question, size_t size, const struct buffer *answer)
{
    struct guest_judge *judge = &cluster->guest;
    judge->reads =
        sim_grow(judge->reads, &judge->read_capacity, judge->read_count, sizeof(*judge->reads));
    judge->reads[judge->read_count++] =
        (struct guest_read){crc32c(0, question, size), checksum_of(answer), context->id.index};
}

void guest_read_told(const struct sim_server *server, const struct flight *flight)
{
    struct cluster *cluster = server->cluster;
    const struct guest_judge *judge = &cluster->guest;
    u32 answer = crc32c(0, flight->incoming_value, flight->incoming_size);
    u64 newest = 0;
    if (flight->incoming.kind != ANSWER_OK)
        return;
    for (u64 i = judge->read_count; i > 0 && newest < flight->claimed_before; i--) {
        const struct guest_read *read = &judge->reads[i - 1];
        if (read->question == flight->request->body_crc && read->answer == answer)
            newest = u64_max(newest, read->index);
    }
    if (newest < flight->claimed_before)
        cluster_fail(cluster, "no stale reads", cluster_set_of(server->id),
                     "server %u answers client %s's query \"%s\" from the state at entry " U64
                     ", and entry " U64 " was acknowledged before it was asked",
                     server->id, flight->client->name, flight->request->key, newest,
                     flight->claimed_before);
}

/* ---- life ---- */

void guest_judge_init(struct cluster *cluster)
{
    struct guest_judge *judge = &cluster->guest;
    judge->host.guest = cluster->config.guest;
    for (server_id id = 1; id <= cluster->count; id++) {
        cluster->servers[id].guest_host.guest = cluster->config.guest;
        cluster->servers[id].guest_host.server = &cluster->servers[id];
    }
    if (judge->host.guest != NULL)
        judge->witness = guest_create(&judge->host);
}

void guest_judge_deinit(struct cluster *cluster)
{
    sim_free(cluster->guest.reads);
    struct guest_judge *judge = &cluster->guest;
    for (server_id id = 1; id <= cluster->count; id++) {
        guest_end(&cluster->servers[id].guest_host);
        guest_store_deinit(&cluster->servers[id].guest_host.store);
    }
    if (judge->witness != NULL)
        judge->witness->ops->destroy(judge->witness);
    sim_free(judge->answers);
    sim_free(judge->taken);
}

u64 cluster_guest_digest(const struct cluster *cluster)
{
    const struct machine *witness = cluster->guest.witness;
    return witness != NULL ? witness->ops->digest(witness) ^ cluster_event_count(cluster) << 1 : 0;
}
