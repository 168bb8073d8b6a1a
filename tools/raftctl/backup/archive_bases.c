/* archive_bases.c - see archive_bases.h. */
#include "tools/raftctl/backup/archive_bases.h"

#include "common/clock.h"
#include "tools/raftctl/permanent.h"

#define RETRY_NS_MAX      (60 * NS_PER_S)
#define EARLY_INTERVAL_NS (60 * NS_PER_S)

static void take_backup(void *argument)
{
    struct archive_bases *bases = argument;
    bases->error.code = series_make_next(&bases->job, bases->job.file, bases->incarnation,
                                         &bases->result, &bases->error);
    atomic_store(&bases->done, true);
}

enum error_code archive_bases_start(struct archive_bases *bases, const struct backup_job *job,
                                    u64 incarnation, struct error *error)
{
    u64 now_ns = clock_monotonic_ns();
    if (bases->running || now_ns < bases->due_ns)
        return ERROR_NONE;
    /* The copy shares the settings, which no thread changes, but none of the targets' replies. */
    bases->raftctl = *job->raftctl;
    bases->job = *job;
    bases->job.raftctl = &bases->raftctl;
    bases->job.metrics_file = NULL;
    for (u32 i = 0; i < SERVERS_MAX; i++)
        bases->raftctl.targets[i].info = NULL;
    bases->incarnation = incarnation;
    bases->thread = (struct thread){0};
    error_clear(&bases->error);
    atomic_store(&bases->done, false);
    if (thread_start(&bases->thread, "backup", take_backup, bases, error) != ERROR_NONE)
        return error->code;
    bases->running = true;
    bases->due_ns = job->every_ns != 0 ? now_ns + job->every_ns : UINT64_MAX;
    return ERROR_NONE;
}

enum error_code archive_bases_collect(struct archive_bases *bases, bool *saved, struct error *error)
{
    *saved = false;
    if (!bases->running || !atomic_load(&bases->done))
        return ERROR_NONE;
    *error = bases->error;
    *saved = error->code == ERROR_NONE;
    enum error_code code = *saved ? ERROR_NONE : tolerate_if_transient(&bases->raftctl, error);
    archive_bases_deinit(bases);
    if (*saved) {
        bases->metrics = bases->result;
        bases->retry_ns = 0;
    } else {
        bases->retry_ns = u64_min(u64_max(2 * bases->retry_ns, NS_PER_S), RETRY_NS_MAX);
        bases->due_ns = u64_min(bases->due_ns, clock_monotonic_ns() + bases->retry_ns);
    }
    return code;
}

void archive_bases_hurry(struct archive_bases *bases)
{
    u64 at_ns = u64_max(clock_monotonic_ns(), bases->early_ns);
    if (at_ns >= bases->due_ns)
        return;
    bases->due_ns = at_ns;
    bases->early_ns = at_ns + EARLY_INTERVAL_NS;
}

void archive_bases_deinit(struct archive_bases *bases)
{
    if (!bases->running)
        return;
    thread_join(&bases->thread);
    targets_forget(&bases->raftctl);
    bases->running = false;
}
