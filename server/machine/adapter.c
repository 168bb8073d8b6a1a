/* adapter.c - see adapter.h. What it stores is described in adapter_format.h. */
#include "server/machine/adapter.h"

#include <inttypes.h>

#include "common/crc32c.h"
#include "common/feature.h"
#include "common/memory.h"
#include "common/value.h"
#include "server/machine/adapter_format.h"

enum { DIGEST_VERSION = 1 };

static_assert((int)ADAPTER_POSITION_SIZE_MAX <= (int)MAILRAFT_POSITION_SIZE_MAX, "as promised");

struct adapter {
    struct machine machine;
    struct mailraft_machine own; /* a copy; what its version does not know yet is NULL */
    void *state;
    struct adapter_head head;
    struct buffer answer; /* the one that is being made */
    bool has_batch;       /* it has applied commands since the last sync */
    bool is_freed;        /* `state` has been destroyed */

    /* Of the latest command or query. */
    struct mailraft_progress progress;
    struct machine_progress *progress_to; /* NULL at replay */
    struct error refusal;

    /* While a state is taken. */
    bool saving;         /* save_begin was called, and save_end was not */
    bool more;           /* save_next has not come to the end */
    struct buffer taken; /* bytes of it, of which the first `given` were handed on */
    size_t given;

    /* While one is restored. */
    u8 head_bytes[ADAPTER_HEAD_SIZE_MAX];
    size_t head_size;       /* how many have come */
    bool has_head;          /* they are complete and valid */
    struct buffer restored; /* for `restore`: all that came behind it */
};

/* ---- where a thread is ---- */

static thread_local u32 depth;

bool adapter_is_inside(void)
{
    return depth > 0;
}

/* ---- writers and readers ---- */

struct answer_writer {
    struct mailraft_writer writer;
    struct buffer *to; /* NULL: nobody waits for it */
    u64 size;          /* of all that was written, even if it was too much to keep */
    u32 checksum;
};

static void write_answer(struct mailraft_writer *writer, const void *data, size_t size)
{
    struct answer_writer *self = CONTAINER_OF(writer, struct answer_writer, writer);
    self->size += size;
    self->checksum = crc32c(self->checksum, data, size);
    if (size > 0 && self->to != NULL && self->size <= ADAPTER_ANSWER_MAX)
        buffer_append(self->to, data, size);
}

/* Appends what was written to `answer`, as one value. */
static void give_answer(const struct answer_writer *writer, const char *whose,
                        struct buffer *answer)
{
    if (writer->size > ADAPTER_ANSWER_MAX)
        value_error(answer, "ERR %s reply is larger than %d MiB", whose,
                    ADAPTER_ANSWER_MAX / (1024 * 1024));
    else
        value_bytes(answer, writer->to->data, writer->to->size);
}

struct state_writer {
    struct mailraft_writer writer;
    struct buffer *to;
};

static void write_state(struct mailraft_writer *writer, const void *data, size_t size)
{
    if (size > 0)
        buffer_append(CONTAINER_OF(writer, struct state_writer, writer)->to, data, size);
}

struct state_reader {
    struct mailraft_reader reader;
    const struct buffer *from;
    size_t at;
};

static size_t read_state(struct mailraft_reader *reader, void *data, size_t size)
{
    struct state_reader *self = CONTAINER_OF(reader, struct state_reader, reader);
    size_t count = u64_min(size, self->from->size - self->at);
    if (count > 0)
        memcpy(data, self->from->data + self->at, count);
    self->at += count;
    return count;
}

/* ---- commands ---- */

static struct adapter *adapter_of(struct machine *machine)
{
    return CONTAINER_OF(machine, struct adapter, machine);
}

static const struct adapter *adapter_of_const(const struct machine *machine)
{
    const void *start = (const char *)machine - offsetof(struct adapter, machine);
    return start;
}

static void report_progress(struct mailraft_progress *progress)
{
    struct machine_progress *to = CONTAINER_OF(progress, struct adapter, progress)->progress_to;
    if (to != NULL)
        to->report(to);
}

/* Finds the adapter through `progress`, because the program may pass a copy of the entry. */
static void refuse(const struct mailraft_entry *entry, const char *why)
{
    struct adapter *self = CONTAINER_OF(entry->progress, struct adapter, progress);
    if (self->refusal.code == ERROR_NONE)
        (void)error_set(&self->refusal, ERROR_IO, "%s", why != NULL ? why : "no reason given");
}

static void refuse_command(struct adapter *self, u64 index)
{
    const struct error cause = self->refusal;
    if (self->own.version == self->head.logged)
        (void)error_set(&self->refusal, ERROR_IO, "the state machine refuses entry %" PRIu64 ": %s",
                        index, cause.text);
    else
        (void)error_set(&self->refusal, ERROR_MISMATCH,
                        "the state machine of version %" PRIu32 " refuses entry %" PRIu64
                        ", which was logged under version %" PRIu32 ": %s",
                        self->own.version, index, self->head.logged, cause.text);
    self->machine.refusal = &self->refusal;
}

static struct mailraft_entry entry_of(struct adapter *self, const struct machine_context *context)
{
    ASSERT(self->machine.refusal == NULL && !self->is_freed);
    self->progress = (struct mailraft_progress){sizeof(self->progress), report_progress};
    self->progress_to = context->progress;
    return (struct mailraft_entry){.size = sizeof(struct mailraft_entry),
                                   .term = context->id.term,
                                   .index = context->id.index,
                                   .time_ns = context->time_ns,
                                   .server = context->taker,
                                   .progress = &self->progress,
                                   .logged_version = self->head.logged,
                                   .refuse = refuse,
                                   .commit_index =
                                       u64_max(context->commit_index, context->id.index)};
}

static struct answer_writer begin_answer(struct adapter *self, bool awaited)
{
    buffer_clear(&self->answer);
    return (struct answer_writer){.writer = {sizeof(struct mailraft_writer), write_answer},
                                  .to = awaited ? &self->answer : NULL};
}

/* A large answer must not stay in memory for ever. */
static void end_answer(struct adapter *self)
{
    enum { KEPT = 1024 * 1024 };
    if (self->answer.capacity > KEPT)
        buffer_deinit(&self->answer);
}

/* Depends on all that went into it and on its order (the last steps of splitmix64). */
static u64 digest_add(u64 digest, u64 more)
{
    u64 mixed = (digest ^ more) + 0x9e3779b97f4a7c15;
    mixed = (mixed ^ mixed >> 30) * 0xbf58476d1ce4e5b9;
    mixed = (mixed ^ mixed >> 27) * 0x94d049bb133111eb;
    return mixed ^ mixed >> 31;
}

static void apply(struct machine *machine, const struct machine_context *context, const u8 *command,
                  size_t size, struct buffer *answer)
{
    struct adapter *self = adapter_of(machine);
    struct mailraft_entry entry = entry_of(self, context);
    struct answer_writer writer = begin_answer(self, answer != NULL);
    self->has_batch = true;
    depth++;
    self->own.apply(self->state, &entry, command, size, &writer.writer);
    depth--;
    if (self->refusal.code != ERROR_NONE) {
        refuse_command(self, context->id.index);
        return;
    }
    report_progress(&self->progress); /* a series of commands can be long too */
    struct adapter_head *head = &self->head;
    head->digest = digest_add(head->digest, (u64)crc32c(0, command, size) << 32 | writer.checksum);
    head->paused |= self->own.version != head->logged;
    head->has_version |= head->paused && context->level >= FEATURE_VERSIONS;
    if (answer != NULL)
        give_answer(&writer, "the command was executed, but its", answer);
    end_answer(self);
}

static void answer_question(struct machine *machine, const struct machine_context *context,
                            const u8 *question, size_t size, struct buffer *answer)
{
    struct adapter *self = adapter_of(machine);
    struct mailraft_entry entry = entry_of(self, context);
    entry.server = SERVER_NONE; /* marks a read */
    if (size == 0) {
        value_bytes(answer, NULL, 0);
        return;
    }
    if (self->own.read == NULL) {
        value_error(answer, "ERR this state machine does not support queries");
        return;
    }
    struct answer_writer writer = begin_answer(self, true);
    depth++;
    self->own.read(self->state, &entry, question, size, &writer.writer);
    depth--;
    report_progress(&self->progress);
    if (self->refusal.code != ERROR_NONE)
        value_error(answer, "ERR the state machine refuses the query: %s", self->refusal.text);
    else
        give_answer(&writer, "the", answer);
    error_clear(&self->refusal);
    end_answer(self);
}

static u64 digest(const struct machine *machine)
{
    return adapter_of_const(machine)->head.digest;
}

/* ---- versions ---- */

static struct machine_version version(const struct machine *machine)
{
    const struct adapter *self = adapter_of_const(machine);
    const struct adapter_head *head = &self->head;
    return (struct machine_version){.running = self->own.version,
                                    .logged = head->logged,
                                    .logged_index = head->logged_index,
                                    .paused = head->paused,
                                    .is_new = head->digest == 0 && head->logged_index == 0};
}

static void set_version(struct machine *machine, u64 index, u32 logged)
{
    adapter_of(machine)->head = (struct adapter_head){.digest = digest_add(index, logged),
                                                      .has_version = true,
                                                      .logged = logged,
                                                      .logged_index = index};
}

/* Below level 11 a head cannot record that a version has executed commands, so assume that. */
static void pause_unless_recorded(struct adapter *self)
{
    struct adapter_head *head = &self->head;
    head->paused |= !head->has_version && head->digest != 0 && self->own.version != 0;
}

/* ---- taking the state ---- */

static void snapshot_begin(struct machine *machine)
{
    struct adapter *self = adapter_of(machine);
    u8 head[ADAPTER_HEAD_SIZE_MAX];
    buffer_append(&self->taken, head, adapter_head_encode(&self->head, head));
    struct state_writer writer = {{sizeof(struct mailraft_writer), write_state}, &self->taken};
    self->saving = self->more = self->own.save_begin != NULL;
    depth++;
    if (self->saving)
        self->own.save_begin(self->state);
    else
        self->own.save(self->state, &writer.writer);
    depth--;
}

/* Machines may write more at once than is wanted: it is handed on in pieces. */
static bool snapshot_next(struct machine *machine, u64 bytes_max, struct buffer *to)
{
    struct adapter *self = adapter_of(machine);
    if (self->given == self->taken.size && self->more) {
        struct state_writer writer = {{sizeof(struct mailraft_writer), write_state}, &self->taken};
        buffer_clear(&self->taken);
        self->given = 0;
        depth++;
        self->more = self->own.save_next(self->state, bytes_max, &writer.writer);
        depth--;
    }
    size_t size = u64_min(bytes_max, self->taken.size - self->given);
    if (size > 0)
        buffer_append(to, self->taken.data + self->given, size);
    self->given += size;
    return self->more || self->given < self->taken.size;
}

static void snapshot_end(struct machine *machine)
{
    struct adapter *self = adapter_of(machine);
    if (self->saving) {
        depth++;
        self->own.save_end(self->state);
        depth--;
    }
    self->saving = self->more = false;
    buffer_deinit(&self->taken);
    self->given = 0;
}

/* ---- restoring ---- */

/* Takes what belongs to the head, and returns how many bytes that were. */
static size_t take_head(struct adapter *self, const u8 *data, size_t size)
{
    size_t count = 0;
    while (count < size && !self->has_head && self->head_size < ADAPTER_HEAD_SIZE_MAX) {
        self->head_bytes[self->head_size++] = data[count++];
        self->has_head = adapter_head_decode(self->head_bytes, self->head_size, &self->head);
    }
    return count;
}

bool adapter_owns_state(const u8 *data, size_t size)
{
    return size >= ADAPTER_HEAD_SIZE_MIN && adapter_head_size(data) != 0;
}

static bool restore(struct machine *machine, const u8 *data, size_t size)
{
    struct adapter *self = adapter_of(machine);
    size_t taken = take_head(self, data, size);
    if (self->head_size >= ADAPTER_HEAD_SIZE_MIN && adapter_head_size(self->head_bytes) == 0)
        return false;
    if (taken == size)
        return true;
    if (self->own.restore_next == NULL) {
        buffer_append(&self->restored, data + taken, size - taken);
        return true;
    }
    depth++;
    bool right = self->own.restore_next(self->state, data + taken, size - taken);
    depth--;
    return right;
}

/* A machine that leaves bytes over has not understood them. */
static bool restore_all(struct adapter *self)
{
    struct state_reader reader = {{sizeof(struct mailraft_reader), read_state}, &self->restored, 0};
    bool right = self->own.restore(self->state, &reader.reader);
    right = right && reader.at == self->restored.size;
    buffer_deinit(&self->restored);
    return right;
}

static bool restore_end(struct machine *machine)
{
    struct adapter *self = adapter_of(machine);
    if (!self->has_head)
        return false;
    pause_unless_recorded(self);
    depth++;
    bool right = self->own.restore_next != NULL ? self->own.restore_next(self->state, NULL, 0)
                                                : restore_all(self);
    depth--;
    return right;
}

/* ---- a state on disk ---- */

static struct adapter *allocate(const struct mailraft_machine *machine);

static bool sync_state(struct machine *machine, const struct machine_position *position)
{
    struct adapter *self = adapter_of(machine);
    u8 bytes[ADAPTER_POSITION_SIZE_MAX];
    size_t size = adapter_position_encode(position, &self->head, bytes);
    depth++;
    bool stored = self->own.sync(self->state, bytes, size);
    depth--;
    self->has_batch &= !stored;
    return stored;
}

static void free_state(struct adapter *self)
{
    if (self->is_freed)
        return;
    snapshot_end(&self->machine);
    depth++;
    self->own.destroy(self->state);
    depth--;
    self->is_freed = true;
}

static bool abort_batch(struct machine *machine)
{
    struct adapter *self = adapter_of(machine);
    if (self->has_batch)
        free_state(self);
    return self->has_batch;
}

static enum error_code reopen(const struct machine *machine, struct machine **stored,
                              struct machine_position *position, struct error *error)
{
    const struct mailraft_machine *own = &adapter_of_const(machine)->own;
    struct buffer bytes;
    struct state_writer writer = {{sizeof(struct mailraft_writer), write_state}, &bytes};
    void *state = NULL;
    enum error_code code = ERROR_NONE;
    *stored = NULL;
    buffer_init(&bytes);
    depth++;
    bool readable = own->reopen(own->context, &state, &writer.writer);
    depth--;
    if (!readable) {
        code = error_set(error, ERROR_IO, "the state machine cannot open its stored state");
    } else if (state != NULL) {
        struct adapter *self = allocate(own);
        self->state = state;
        *position = (struct machine_position){0};
        if (bytes.size == 0 ||
            adapter_position_decode(bytes.data, bytes.size, position, &self->head)) {
            pause_unless_recorded(self);
            *stored = &self->machine;
        } else {
            code = error_set(error, ERROR_CORRUPT,
                             "the position of the stored state is not one that sync was given");
            self->machine.ops->destroy(&self->machine);
        }
    }
    buffer_deinit(&bytes);
    return code;
}

/* ---- life ---- */

static struct machine *create_empty(const struct machine *machine)
{
    return adapter_create(&adapter_of_const(machine)->own);
}

static void destroy(struct machine *machine)
{
    struct adapter *self = adapter_of(machine);
    free_state(self);
    buffer_deinit(&self->restored);
    buffer_deinit(&self->answer);
    memory_free(self);
}

#define BASIC_OPS                                                                                \
    .apply = apply, .read = answer_question, .digest = digest, .digest_version = DIGEST_VERSION, \
    .version = version, .set_version = set_version, .destroy = destroy, .insists = true
#define SNAPSHOT_OPS                                                              \
    .snapshot_begin = snapshot_begin, .snapshot_next = snapshot_next,             \
    .snapshot_end = snapshot_end, .restore = restore, .restore_end = restore_end, \
    .create_empty = create_empty

static const struct machine_ops ops_without_snapshots = {BASIC_OPS};
static const struct machine_ops ops_in_memory = {BASIC_OPS, SNAPSHOT_OPS};
static const struct machine_ops ops_on_disk = {BASIC_OPS, SNAPSHOT_OPS, .sync = sync_state,
                                               .reopen = reopen, .abort_batch = abort_batch};

/* As this version knows it: an older program's is shorter. */
static struct mailraft_machine copy_of(const struct mailraft_machine *machine)
{
    struct mailraft_machine copy = {0};
    memcpy(&copy, machine, u64_min(machine->size, sizeof(copy)));
    copy.size = sizeof(copy);
    return copy;
}

/* Whether a newer program has set something that this version does not know. */
static bool asks_for_more(const struct mailraft_machine *machine)
{
    const u8 *bytes = (const u8 *)machine;
    for (size_t i = sizeof(*machine); i < machine->size; i++) {
        if (bytes[i] != 0)
            return true;
    }
    return false;
}

bool adapter_name_is_valid(const char *name)
{
    size_t size = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-");
    return size > 0 && size < ADAPTER_NAME_SIZE && name[size] == '\0';
}

const char *adapter_name(const struct mailraft_machine *machine)
{
    const char *name = copy_of(machine).name;
    return name != NULL ? name : "";
}

const char *adapter_check(const struct mailraft_machine *machine)
{
    if (machine->size < offsetof(struct mailraft_machine, read))
        return "has no size: set .size = sizeof(struct mailraft_machine)";
    if (asks_for_more(machine))
        return "was built for a newer version of the library";
    struct mailraft_machine own = copy_of(machine);
    if (own.create == NULL || own.destroy == NULL || own.apply == NULL)
        return "lacks a function: create, destroy and apply are required";
    bool begins = own.save_begin != NULL;
    if (begins != (own.save_next != NULL) || begins != (own.save_end != NULL))
        return "has only some of save_begin, save_next and save_end: define all or none";
    if ((own.save != NULL || begins) != (own.restore != NULL || own.restore_next != NULL))
        return "can save its state or restore it, but not both: snapshots need both, or neither";
    if ((own.sync != NULL) != (own.reopen != NULL))
        return "has only one of sync and reopen: define both or neither";
    if (own.sync != NULL && own.save == NULL && !begins)
        return "has sync and reopen, but no snapshots: other servers need those to catch up";
    if (own.name != NULL && !adapter_name_is_valid(own.name))
        return "has an invalid name: use 1 to 63 letters, digits, '.', '_' or '-'";
    return NULL;
}

/* Without a state. */
static struct adapter *allocate(const struct mailraft_machine *machine)
{
    struct adapter *self = memory_alloc_zero(1, sizeof(*self));
    ASSERT(adapter_check(machine) == NULL);
    self->own = copy_of(machine);
    bool has_snapshots = self->own.save != NULL || self->own.save_begin != NULL;
    self->machine.ops = self->own.sync != NULL ? &ops_on_disk
                        : has_snapshots        ? &ops_in_memory
                                               : &ops_without_snapshots;
    buffer_init(&self->answer);
    buffer_init(&self->taken);
    buffer_init(&self->restored);
    return self;
}

struct machine *adapter_create(const struct mailraft_machine *machine)
{
    struct adapter *self = allocate(machine);
    depth++;
    self->state = self->own.create(self->own.context);
    depth--;
    return &self->machine;
}
