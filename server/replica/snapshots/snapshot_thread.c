/* snapshot_thread.c - see snapshot_thread.h. */
#include "server/replica/snapshots/snapshot_thread.h"

#include <inttypes.h>

#include "common/clock.h"
#include "common/memory.h"
#include "server/storage/diverged.h"

/* After a file that the disk would not take, none is begun for so long. */
#define RECEIVE_REST_NS (1 * NS_PER_S)

enum job_kind {
    JOB_BEGIN,   /* a file for a snapshot being taken: `head`, and `machine` to verify it */
    JOB_PUT,     /* `spans` into it */
    JOB_END,     /* it is complete */
    JOB_GIVE_UP, /* it is not wanted */
    JOB_RECEIVE, /* `spans` into the file of `name` at `offset` */
    JOB_DROP,    /* the file that is being received is not wanted */
    JOB_KEEP,    /* a copy of the file of `name` */
    JOB_DESTROY, /* `machine` */
    JOB_REMOVE   /* old files */
};

struct snapshot_job {
    struct snapshot_job *next;
    enum job_kind kind;
    u64 order; /* JOB_BEGIN, JOB_RECEIVE */
    struct snapshot_head head;
    struct snapshot_name name;
    u64 offset;
    bool is_last;  /* JOB_RECEIVE: nothing of the file is behind it */
    bool deferred; /* JOB_RECEIVE: do not load it */
    u64 rest_ns;   /* JOB_PUT */
    u64 digest;    /* JOB_BEGIN */
    struct machine *machine;
    u64 log_base;
    u32 used_count;
    struct entry_id used[SERVERS_MAX];
    u32 span_count;
    struct span spans[]; /* hold references */
};

/* What the thread keeps to itself. */
struct snapshot_worker {
    struct snapshot_thread *snapshots;
    struct snapshot_writer *writer; /* NULL: none, or it has failed */
    u64 order;                      /* of the one being written, or that has failed */
    struct snapshot_head head;      /* the same */
    struct machine *verifier;       /* of its state; NULL: none */
    u64 digest;                     /* that the verifier must compute */
    u64 began_ns;
    u64 progress_ns;                    /* when SNAPSHOT_PROGRESS is to be told; 0: it was */
    struct snapshot_receiver *receiver; /* the same */
    u64 received_order;                 /* of the one being received, or that has failed */
    struct snapshot_point point;        /* the same; but for the name, by its loader */
    struct machine *machine;            /* made by that; NULL: none is */
    bool deferred;                      /* it stays empty */
    struct machine *stand_in;           /* then verifies the state instead; NULL: none */
    u64 received_began_ns;
    struct snapshot_syncs syncs; /* not handed over yet */
};

/* ---- orders ---- */

static struct snapshot_job *job_create(enum job_kind kind, u32 span_count)
{
    struct snapshot_job *job =
        memory_alloc_zero(1, sizeof(*job) + span_count * sizeof(job->spans[0]));
    job->kind = kind;
    return job;
}

static u64 job_bytes(const struct snapshot_job *job)
{
    u64 bytes = 0;
    for (u32 i = 0; i < job->span_count; i++)
        bytes += job->spans[i].size;
    return bytes;
}

static void job_destroy(struct snapshot_job *job)
{
    for (u32 i = 0; i < job->span_count; i++)
        span_release(&job->spans[i]);
    if (job->machine != NULL)
        job->machine->ops->destroy(job->machine);
    memory_free(job);
}

static void snapshots_main(void *argument);

static bool start_thread(struct snapshot_thread *snapshots)
{
    struct error error = {0};
    if (snapshots->thread.started || thread_start(&snapshots->thread, "snapshots", snapshots_main,
                                                  snapshots, &error) == ERROR_NONE)
        return true;
    REPORT(snapshots->report, REPORT_WARN, "server", "cannot write a snapshot: %s", error.text);
    return false;
}

static void order(struct snapshot_thread *snapshots, struct snapshot_job *job)
{
    ASSERT(snapshots->thread.started); /* a job that never ends would stop all disk measurements */
    mutex_lock(&snapshots->lock);
    if (job->kind == JOB_PUT)
        snapshots->take_bytes += job_bytes(job);
    else if (job->kind == JOB_RECEIVE)
        snapshots->receive_bytes += job_bytes(job);
    if (snapshots->last != NULL)
        snapshots->last->next = job;
    else
        snapshots->first = job;
    snapshots->last = job;
    snapshots->jobs_ordered++;
    job->deferred = snapshots->defers;
    condition_signal(&snapshots->ordered);
    mutex_unlock(&snapshots->lock);
}

void snapshot_thread_init(struct snapshot_thread *snapshots, struct vfs *vfs,
                          struct mail_slot *slot, struct report *report)
{
    *snapshots = (struct snapshot_thread){.vfs = vfs, .slot = slot, .report = report};
    mutex_init(&snapshots->lock);
    condition_init(&snapshots->ordered);
}

void snapshot_thread_deinit(struct snapshot_thread *snapshots)
{
    mutex_lock(&snapshots->lock);
    snapshots->stopping = true;
    condition_signal(&snapshots->ordered);
    mutex_unlock(&snapshots->lock);
    thread_join(&snapshots->thread);
    struct snapshot_job *job;
    while ((job = snapshots->first) != NULL) {
        snapshots->first = job->next;
        job_destroy(job);
    }
    if (snapshots->machine != NULL)
        snapshots->machine->ops->destroy(snapshots->machine);
    condition_deinit(&snapshots->ordered);
    mutex_deinit(&snapshots->lock);
}

bool snapshot_thread_begin(struct snapshot_thread *snapshots, u64 number,
                           const struct snapshot_head *head, const struct machine *source)
{
    if (!start_thread(snapshots))
        return false;
    struct snapshot_job *job = job_create(JOB_BEGIN, 0);
    job->order = number;
    job->head = *head;
    if (source != NULL && source->ops->create_verifier != NULL) {
        job->machine = source->ops->create_verifier();
        job->digest = source->ops->digest(source);
    }
    order(snapshots, job);
    return true;
}

u64 snapshot_thread_take_room(struct snapshot_thread *snapshots, u64 bytes_max)
{
    mutex_lock(&snapshots->lock);
    u64 bytes = u64_min(snapshots->take_bytes, bytes_max);
    mutex_unlock(&snapshots->lock);
    return bytes_max - bytes;
}

void snapshot_thread_put(struct snapshot_thread *snapshots, const void *data, size_t size,
                         u64 rest_ns)
{
    struct snapshot_job *job = job_create(JOB_PUT, 1);
    job->rest_ns = rest_ns;
    struct block *block = block_create_copy(data, (u32)size);
    job->spans[0] = (struct span){.block = block, .data = block->data, .size = (u32)size};
    job->span_count = 1;
    order(snapshots, job);
}

void snapshot_thread_end(struct snapshot_thread *snapshots)
{
    order(snapshots, job_create(JOB_END, 0));
}

void snapshot_thread_give_up(struct snapshot_thread *snapshots)
{
    order(snapshots, job_create(JOB_GIVE_UP, 0));
}

struct snapshot_point snapshot_thread_taken(struct snapshot_thread *snapshots)
{
    mutex_lock(&snapshots->lock);
    struct snapshot_point point = snapshots->taken;
    mutex_unlock(&snapshots->lock);
    return point;
}

u64 snapshot_thread_receive_room(struct snapshot_thread *snapshots)
{
    mutex_lock(&snapshots->lock);
    u64 bytes = u64_min(snapshots->receive_bytes, SNAPSHOT_RECEIVE_BYTES_MAX);
    if (snapshots->defers && bytes >= SNAPSHOT_DEFERRED_BYTES_MAX)
        bytes = SNAPSHOT_RECEIVE_BYTES_MAX;
    if (snapshots->receive_rests_ns != 0 && clock_monotonic_ns() < snapshots->receive_rests_ns)
        bytes = SNAPSHOT_RECEIVE_BYTES_MAX;
    mutex_unlock(&snapshots->lock);
    return SNAPSHOT_RECEIVE_BYTES_MAX - bytes;
}

bool snapshot_thread_no_space(struct snapshot_thread *snapshots)
{
    mutex_lock(&snapshots->lock);
    bool no_space = snapshots->no_space;
    mutex_unlock(&snapshots->lock);
    return no_space;
}

bool snapshot_thread_receive(struct snapshot_thread *snapshots, u64 number,
                             const struct message *message, struct machine *empty)
{
    const struct install_request *install = &message->as.install_request;
    struct snapshot_job *job = job_create(JOB_RECEIVE, message->span_count);
    job->name = (struct snapshot_name){install->last, install->size, install->checksum};
    job->order = number;
    job->offset = install->offset;
    job->is_last = install->offset + message_payload_size(message) == install->size;
    job->machine = empty;
    for (u32 i = 0; i < message->span_count; i++) {
        const struct span *span = &message->spans[i];
        job->spans[job->span_count++] = span_of(span->block, span->data, span->size);
    }
    if (!start_thread(snapshots)) {
        job_destroy(job);
        return false;
    }
    order(snapshots, job);
    return true;
}

void snapshot_thread_drop_received(struct snapshot_thread *snapshots)
{
    if (snapshots->thread.started) /* otherwise it has received nothing */
        order(snapshots, job_create(JOB_DROP, 0));
}

void snapshot_thread_defer_loading(struct snapshot_thread *snapshots, bool defers)
{
    mutex_lock(&snapshots->lock);
    snapshots->defers = defers;
    mutex_unlock(&snapshots->lock);
}

struct machine *snapshot_thread_received(struct snapshot_thread *snapshots,
                                         struct snapshot_point *point, bool *deferred)
{
    mutex_lock(&snapshots->lock);
    struct machine *machine = snapshots->machine;
    snapshots->machine = NULL;
    *point = snapshots->received;
    *deferred = snapshots->deferred;
    mutex_unlock(&snapshots->lock);
    return machine;
}

void snapshot_thread_destroy_machine(struct snapshot_thread *snapshots, struct machine *machine)
{
    struct snapshot_job *job = job_create(JOB_DESTROY, 0);
    job->machine = machine;
    if (start_thread(snapshots))
        order(snapshots, job);
    else
        job_destroy(job);
}

void snapshot_thread_remove_old(struct snapshot_thread *snapshots, u64 log_base,
                                const struct entry_id *used, u32 used_count)
{
    ASSERT(used_count <= SERVERS_MAX);
    if (!start_thread(snapshots))
        return;
    struct snapshot_job *job = job_create(JOB_REMOVE, 0);
    job->log_base = log_base;
    job->used_count = used_count;
    if (used_count > 0)
        memcpy(job->used, used, used_count * sizeof(used[0]));
    order(snapshots, job);
}

bool snapshot_thread_is_idle(struct snapshot_thread *snapshots, u64 *jobs)
{
    mutex_lock(&snapshots->lock);
    *jobs = snapshots->jobs_ordered;
    bool idle = snapshots->jobs_done == *jobs;
    mutex_unlock(&snapshots->lock);
    return idle;
}

void snapshot_thread_keep(struct snapshot_thread *snapshots, const struct snapshot_name *name)
{
    bool started = start_thread(snapshots);
    atomic_store(&snapshots->kept, started ? ERROR_BUSY : ERROR_SYSTEM);
    if (!started)
        return;
    struct snapshot_job *job = job_create(JOB_KEEP, 0);
    job->name = *name;
    order(snapshots, job);
}

static void move_syncs(struct snapshot_syncs *to, struct snapshot_syncs *from)
{
    if (from->taken.count > 0)
        histogram_move(&to->taken, &from->taken);
    if (from->received.count > 0)
        histogram_move(&to->received, &from->received);
}

void snapshot_thread_fetch_syncs(struct snapshot_thread *snapshots, struct snapshot_syncs *to)
{
    mutex_lock(&snapshots->lock);
    move_syncs(to, &snapshots->syncs);
    mutex_unlock(&snapshots->lock);
}

/* ---- the thread: taking ---- */

static void tell(struct snapshot_worker *worker, enum snapshot_news news, u64 number)
{
    struct snapshot_thread *snapshots = worker->snapshots;
    mutex_lock(&snapshots->lock);
    move_syncs(&snapshots->syncs, &worker->syncs);
    mutex_unlock(&snapshots->lock);
    struct mail *mail = mail_create(MAIL_SNAPSHOT);
    mail->as.snapshot = (struct snapshot_result){news, number};
    (void)mail_post(snapshots->slot, mail);
}

static void note_space(struct snapshot_thread *snapshots, enum error_code code)
{
    mutex_lock(&snapshots->lock);
    snapshots->no_space = code == ERROR_NO_SPACE;
    mutex_unlock(&snapshots->lock);
}

static void drop_verifier(struct machine **verifier)
{
    if (*verifier != NULL)
        (*verifier)->ops->destroy(*verifier);
    *verifier = NULL;
}

static void give_up(struct snapshot_worker *worker)
{
    drop_verifier(&worker->verifier);
    if (worker->writer != NULL)
        snapshot_writer_abandon(worker->writer);
    worker->writer = NULL;
}

static void discard_mismatch(struct snapshot_worker *worker)
{
    give_up(worker);
    atomic_store(&worker->snapshots->mismatched, worker->order);
    tell(worker, SNAPSHOT_NOT_TAKEN, worker->order);
}

/* A snapshot that cannot be written costs nothing but itself: the log still holds everything. */
static void take_failed(struct snapshot_worker *worker, const struct error *error)
{
    struct snapshot_thread *snapshots = worker->snapshots;
    REPORT(snapshots->report, REPORT_WARN, "server",
           "the snapshot of entry %" PRIu64 " cannot be written, will retry: %s",
           worker->head.last.index, error->text);
    drop_verifier(&worker->verifier);
    worker->writer = NULL;
    note_space(snapshots, error->code);
    tell(worker, SNAPSHOT_NOT_TAKEN, worker->order);
}

static void begin_take(struct snapshot_worker *worker, struct snapshot_job *job)
{
    struct error error = {0};
    ASSERT(worker->writer == NULL);
    worker->order = job->order;
    worker->head = job->head;
    worker->digest = job->digest;
    worker->verifier = job->machine;
    job->machine = NULL;
    worker->began_ns = clock_monotonic_ns();
    if (snapshot_writer_create(worker->snapshots->vfs, &job->head, &worker->writer, &error) !=
        ERROR_NONE)
        take_failed(worker, &error);
    else
        snapshot_writer_measure(worker->writer, &worker->syncs.taken);
}

static void put(struct snapshot_worker *worker, const struct snapshot_job *job)
{
    struct error error = {0};
    if (worker->writer == NULL)
        return;
    /* Before the write, which may sleep and let the chunk leave the cache. */
    struct machine *verifier = worker->verifier;
    if (verifier != NULL &&
        !verifier->ops->restore(verifier, job->spans[0].data, job->spans[0].size)) {
        discard_mismatch(worker);
        return;
    }
    if (snapshot_writer_add(worker->writer, job->spans[0].data, job->spans[0].size, &error) !=
        ERROR_NONE) {
        snapshot_writer_abandon(worker->writer);
        take_failed(worker, &error);
        return;
    }
    worker->progress_ns = clock_monotonic_ns() + job->rest_ns;
}

/* The server thread is woken for the next slice when the last one has been written, and not before
 * its rest is over. */
static void tell_progress(struct snapshot_worker *worker)
{
    worker->progress_ns = 0;
    if (worker->writer != NULL)
        tell(worker, SNAPSHOT_PROGRESS, worker->order);
}

static void end_take(struct snapshot_worker *worker)
{
    struct snapshot_thread *snapshots = worker->snapshots;
    struct error error = {0};
    struct snapshot_info info;
    if (worker->writer == NULL)
        return;
    struct machine *verifier = worker->verifier;
    if (verifier != NULL && (!verifier->ops->restore_end(verifier) ||
                             verifier->ops->digest(verifier) != worker->digest)) {
        discard_mismatch(worker);
        return;
    }
    drop_verifier(&worker->verifier);
    enum error_code code = snapshot_writer_finish(worker->writer, &info, &error);
    if (code != ERROR_NONE) {
        take_failed(worker, &error);
        return;
    }
    worker->writer = NULL;
    note_space(snapshots, ERROR_NONE);
    REPORT(snapshots->report, REPORT_INFO, "server",
           "snapshot of entry %" PRIu64 " taken event=snapshot_taken bytes=%" PRIu64 " ms=%" PRIu64,
           info.last.index, info.size, (clock_monotonic_ns() - worker->began_ns) / NS_PER_MS);
    mutex_lock(&snapshots->lock);
    snapshots->taken = (struct snapshot_point){.name = {info.last, info.size, info.checksum},
                                               .time_ns = worker->head.time_ns,
                                               .configuration = worker->head.configuration};
    mutex_unlock(&snapshots->lock);
    tell(worker, SNAPSHOT_TAKEN, worker->order);
}

/* ---- the thread: receiving ---- */

static void receive_failed(struct snapshot_worker *worker, const struct error *error)
{
    struct snapshot_thread *snapshots = worker->snapshots;
    REPORT(snapshots->report, REPORT_WARN, "server",
           "the snapshot of entry %" PRIu64 " cannot be received, requesting it again: %s",
           worker->point.name.last.index, error->text);
    note_space(snapshots, error->code);
    mutex_lock(&snapshots->lock);
    if (error->code != ERROR_CORRUPT) /* then it is not what was sent that must change */
        snapshots->receive_rests_ns = clock_monotonic_ns() + RECEIVE_REST_NS;
    mutex_unlock(&snapshots->lock);
    tell(worker, SNAPSHOT_NOT_RECEIVED, worker->received_order);
}

static bool take_head(void *context, const struct snapshot_head *head)
{
    struct snapshot_worker *worker = context;
    worker->point.time_ns = head->time_ns;
    worker->point.configuration = head->configuration;
    worker->point.sessions = head->sessions;
    return true;
}

/* The machine that reads the received state; NULL: none does. */
static struct machine *reader_of(const struct snapshot_worker *worker)
{
    return worker->deferred ? worker->stand_in : worker->machine;
}

static bool take_piece(void *context, const u8 *data, size_t size)
{
    struct machine *reader = reader_of(context);
    return reader == NULL || reader->ops->restore(reader, data, size);
}

static void destroy_machine(struct snapshot_worker *worker)
{
    drop_verifier(&worker->stand_in);
    worker->machine->ops->destroy(worker->machine);
    worker->machine = NULL;
}

/* Whatever has come is not wanted any more. */
static void abandon_receive(struct snapshot_worker *worker)
{
    if (worker->receiver == NULL)
        return;
    snapshot_receiver_abandon(worker->receiver);
    worker->receiver = NULL;
    destroy_machine(worker);
}

static void begin_receive(struct snapshot_worker *worker, struct snapshot_job *job)
{
    const struct snapshot_taker taker = {.head = take_head, .piece = take_piece, .context = worker};
    struct error error = {0};
    abandon_receive(worker);
    worker->received_order = job->order;
    worker->point = (struct snapshot_point){.name = job->name};
    worker->machine = job->machine;
    worker->deferred = job->deferred;
    if (job->deferred && job->machine->ops->create_verifier != NULL)
        worker->stand_in = job->machine->ops->create_verifier();
    job->machine = NULL;
    worker->received_began_ns = clock_monotonic_ns();
    struct snapshot_info info = {job->name.last, job->name.size, job->name.checksum};
    if (snapshot_receiver_create(worker->snapshots->vfs, &info, &taker, &worker->receiver,
                                 &error) != ERROR_NONE) {
        destroy_machine(worker);
        receive_failed(worker, &error);
        return;
    }
    snapshot_receiver_measure(worker->receiver, &worker->syncs.received);
}

/* A rejected file must not stay: remove_old would keep it in place of the last good snapshot. */
static enum error_code end_state(struct snapshot_worker *worker, struct error *error)
{
    struct machine *reader = reader_of(worker);
    bool loads = reader == NULL || reader->ops->restore_end(reader);
    drop_verifier(&worker->stand_in);
    if (loads)
        return ERROR_NONE;
    if (!worker->machine->ops->insists &&
        snapshot_remove(worker->snapshots->vfs, worker->point.name.last, error) != ERROR_NONE)
        return error->code;
    return error_set(error, ERROR_CORRUPT, "its state is incomplete");
}

/* All of the file has come: makes it durable, and hands over what was made of it meanwhile. */
static void end_receive(struct snapshot_worker *worker)
{
    struct snapshot_thread *snapshots = worker->snapshots;
    struct error error = {0};
    u64 complete_ns = clock_monotonic_ns();
    enum error_code code = snapshot_receiver_finish(worker->receiver, &error);
    worker->receiver = NULL;
    if (code == ERROR_NONE)
        code = end_state(worker, &error);
    if (code != ERROR_NONE) {
        destroy_machine(worker);
        receive_failed(worker, &error);
        return;
    }
    note_space(snapshots, ERROR_NONE);
    const struct snapshot_point *point = &worker->point;
    if (!worker->deferred)
        REPORT(snapshots->report, REPORT_INFO, "server",
               "snapshot of entry %" PRIu64
               " received and loaded event=snapshot_received bytes=%" PRIu64 " ms=%" PRIu64
               " load_ms=%" PRIu64,
               point->name.last.index, point->name.size,
               (clock_monotonic_ns() - worker->received_began_ns) / NS_PER_MS,
               (clock_monotonic_ns() - complete_ns) / NS_PER_MS);
    mutex_lock(&snapshots->lock);
    struct machine *before = snapshots->machine;
    snapshots->machine = worker->machine;
    snapshots->received = *point;
    snapshots->deferred = worker->deferred;
    mutex_unlock(&snapshots->lock);
    worker->machine = NULL;
    if (before != NULL)
        before->ops->destroy(before);
    tell(worker, SNAPSHOT_RECEIVED, worker->received_order);
}

static void receive(struct snapshot_worker *worker, struct snapshot_job *job)
{
    if (job->offset == 0)
        begin_receive(worker, job);
    struct error error = {0};
    enum error_code code = ERROR_NONE;
    for (u32 i = 0; i < job->span_count && code == ERROR_NONE && worker->receiver != NULL; i++)
        code = snapshot_receiver_add(worker->receiver, &job->spans[i], &error);
    if (code != ERROR_NONE) {
        abandon_receive(worker);
        receive_failed(worker, &error);
    }
    if (worker->receiver != NULL && job->is_last)
        end_receive(worker);
}

/* ---- the thread: removing ---- */

static bool is_used(const struct snapshot_job *job, struct entry_id id)
{
    for (u32 i = 0; i < job->used_count; i++) {
        if (job->used[i].index == id.index && job->used[i].term == id.term)
            return true;
    }
    return false;
}

static void remove_old(struct snapshot_worker *worker, const struct snapshot_job *job)
{
    struct snapshot_thread *snapshots = worker->snapshots;
    struct error error = {0};
    struct entry_id *ids = NULL;
    size_t count = 0;
    enum error_code code = snapshot_list(snapshots->vfs, &ids, &count, &error);
    for (size_t i = 0; i + 1 < count && code == ERROR_NONE; i++) {
        bool spare = i + 2 == count && ids[i].index >= job->log_base;
        if (!spare && !is_used(job, ids[i]))
            code = snapshot_remove(snapshots->vfs, ids[i], &error);
    }
    memory_free(ids);
    if (code != ERROR_NONE)
        REPORT(snapshots->report, REPORT_WARN, "server", "an old snapshot cannot be removed: %s",
               error.text);
}

static void keep(struct snapshot_thread *snapshots, const struct snapshot_job *job)
{
    struct error error = {0};
    enum error_code code = diverged_keep_snapshot(snapshots->vfs, job->name.last, &error);
    if (code != ERROR_NONE)
        REPORT(snapshots->report, REPORT_WARN, "server", "cannot copy the diverged state: %s",
               error.text);
    note_space(snapshots, code);
    atomic_store(&snapshots->kept, code);
}

static void carry_out(struct snapshot_worker *worker, struct snapshot_job *job)
{
    switch (job->kind) {
    case JOB_BEGIN:
        begin_take(worker, job);
        return;
    case JOB_PUT:
        put(worker, job);
        return;
    case JOB_END:
        end_take(worker);
        return;
    case JOB_GIVE_UP:
        give_up(worker);
        return;
    case JOB_RECEIVE:
        receive(worker, job);
        return;
    case JOB_DROP:
        abandon_receive(worker);
        return;
    case JOB_KEEP:
        keep(worker->snapshots, job);
        return;
    case JOB_DESTROY:
        machine_destroy_bit_by_bit(job->machine);
        job->machine = NULL;
        return;
    case JOB_REMOVE:
        remove_old(worker, job);
        return;
    }
}

static void snapshots_main(void *argument)
{
    struct snapshot_thread *snapshots = argument;
    struct snapshot_worker worker = {.snapshots = snapshots};
    mutex_lock(&snapshots->lock);
    while (!snapshots->stopping) {
        if (worker.progress_ns != 0 && clock_monotonic_ns() >= worker.progress_ns) {
            mutex_unlock(&snapshots->lock);
            tell_progress(&worker);
            mutex_lock(&snapshots->lock);
            continue;
        }
        struct snapshot_job *job = snapshots->first;
        if (job == NULL) {
            (void)condition_wait_until(&snapshots->ordered, &snapshots->lock,
                                       worker.progress_ns != 0 ? worker.progress_ns : UINT64_MAX);
            continue;
        }
        snapshots->first = job->next;
        if (snapshots->first == NULL)
            snapshots->last = NULL;
        u64 bytes = job_bytes(job);
        if (job->kind == JOB_PUT)
            snapshots->take_bytes -= bytes;
        else if (job->kind == JOB_RECEIVE)
            snapshots->receive_bytes -= bytes;
        mutex_unlock(&snapshots->lock);
        carry_out(&worker, job);
        job_destroy(job);
        mutex_lock(&snapshots->lock);
        snapshots->jobs_done++;
        move_syncs(&snapshots->syncs, &worker.syncs);
    }
    mutex_unlock(&snapshots->lock);
    give_up(&worker);
    abandon_receive(&worker);
}
