/* search.c - see search.h. */
#include "tools/raftsim/explore/search.h"

#include <inttypes.h>
#include <signal.h>
#include <sys/resource.h>

#include "tools/raftsim/explore/child.h"
#include "tools/raftsim/explore/counterexample.h"
#include "tools/raftsim/explore/summary.h"
#include "tools/raftsim/play/sweep.h"
#include "tools/raftsim/world/world.h"

enum { PROPERTIES_MAX = 64 };

struct job {
    pid_t pid; /* 0: idle */
    struct batch *batch;
};

struct search {
    const struct search_options *options;
    struct search_result *result;
    struct graph *graph;
    struct job *jobs;
    u64 began_ns;
    u64 began_cpu_ns;
    u64 shown_ns;
    u32 property_count;
    char properties[PROPERTIES_MAX][PROPERTY_SIZE]; /* whose scenario has been printed */
};

static volatile sig_atomic_t interrupted;

static void interrupt(int number)
{
    (void)number;
    interrupted = 1;
}

/* Of this process and of the children that have ended. */
static u64 cpu_ns(void)
{
    static const int whose[] = {RUSAGE_SELF, RUSAGE_CHILDREN};
    u64 total = 0;
    for (size_t i = 0; i < ARRAY_LENGTH(whose); i++) {
        struct rusage usage;
        ASSERT(getrusage(whose[i], &usage) == 0);
        total += (u64)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) * NS_PER_S +
                 (u64)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) * NS_PER_US;
    }
    return total;
}

static void measure(struct search *search)
{
    struct search_result *result = search->result;
    for (u32 start = 0; start < STARTS; start++)
        result->starts[start] = graph_coverage(search->graph, start);
    result->wall_ns = sweep_now_ns() - search->began_ns;
    result->cpu_ns = cpu_ns() - search->began_cpu_ns;
}

/* ---- failures ---- */

static bool is_first_of(struct search *search, const char *property)
{
    for (u32 i = 0; i < search->property_count; i++) {
        if (strcmp(search->properties[i], property) == 0)
            return false;
    }
    if (search->property_count == PROPERTIES_MAX)
        return false;
    (void)snprintf(search->properties[search->property_count++], PROPERTY_SIZE, "%s", property);
    return true;
}

static void fail(struct search *search, const struct task *task, const struct successor *successor)
{
    const struct search_options *options = search->options;
    bool first = search->result->failures++ == 0;
    if ((!first && !options->keep_going) || !is_first_of(search, successor->property))
        return;
    struct path path = task->path;
    if (path_is_unfinished(&path))
        path.count--;
    if (task->state != GRAPH_NONE)
        path.moves[path.count++] = successor->move;
    measure(search);
    summary_clear_progress(options);
    counterexample_shorten(&options->walk, &path, successor->property);
    summary_print_finding(search->result, &path, successor->property);
    (void)counterexample_print(&options->walk, &path, successor->property,
                               first ? options->output : NULL);
}

/* ---- jobs ---- */

/* After an abort, the rest of the batch stays unexpanded. */
static void collect(struct search *search, struct job *job, int signal)
{
    struct search_result *result = search->result;
    const struct batch *batch = job->batch;
    const struct batch_counts *counts = &batch->counts;
    u64 failures = result->failures;
    job->pid = 0;
    for (u32 kind = 0; kind < MOVE_KIND_END; kind++)
        result->played[kind] += counts->played[kind];
    for (u32 exception = 0; exception < EXCEPTION_END; exception++)
        result->excluded[exception] += counts->excluded[exception];
    result->cut += counts->cut;
    for (u32 i = 0; i < counts->successors; i++) {
        const struct successor *successor = &batch->successors[i];
        const struct task *task = &batch->tasks[successor->task];
        if (successor->property[0] != '\0')
            fail(search, task, successor);
        else if (successor->view.hash != 0)
            (void)graph_add(search->graph, task->state, successor->move, &successor->view);
    }
    for (u32 i = 0; i < counts->tasks; i++) {
        if (batch->tasks[i].state != GRAPH_NONE)
            graph_done(search->graph, &batch->tasks[i]);
    }
    if (signal != 0 && result->failures == failures) {
        (void)printf("FAILED  a process of the search ended with signal %d between two moves\n",
                     signal);
        result->failures++;
    }
}

static void start_job(struct job *job)
{
    job->batch->counts = (struct batch_counts){0};
    job->pid = child_start(expand, job->batch);
}

static bool goes_on(const struct search *search)
{
    u64 used_ns = search->options->counts_cpu ? cpu_ns() - search->began_cpu_ns
                                              : sweep_now_ns() - search->began_ns;
    return !interrupted && used_ns < search->options->budget_ns &&
           (search->result->failures == 0 || search->options->keep_going);
}

/* Returns whether any job is busy. */
static bool start_jobs(struct search *search)
{
    bool busy = false;
    for (struct job *job = search->jobs; job < search->jobs + search->options->jobs; job++) {
        struct batch *batch = job->batch;
        if (job->pid == 0 && goes_on(search)) {
            batch->task_count = 0;
            while (batch->task_count < BATCH_TASKS &&
                   graph_take(search->graph, &batch->tasks[batch->task_count]))
                batch->task_count++;
            if (batch->task_count > 0)
                start_job(job);
        }
        busy |= job->pid != 0;
    }
    return busy;
}

static void await_job(struct search *search)
{
    pid_t pid = -1;
    int signal = child_wait(&pid);
    for (struct job *job = search->jobs; job < search->jobs + search->options->jobs; job++) {
        if (job->pid == pid)
            collect(search, job, signal);
    }
}

static void show_progress(struct search *search)
{
    u64 now_ns = sweep_now_ns();
    if (search->options->progress_ns == 0 ||
        now_ns - search->shown_ns < search->options->progress_ns)
        return;
    search->shown_ns = now_ns;
    measure(search);
    summary_show_progress(search->options, search->result);
}

static void run(struct search *search)
{
    struct batch *first = search->jobs[0].batch;
    static_assert((int)STARTS <= (int)BATCH_TASKS, "one batch checks all starts");
    for (u32 start = 0; start < STARTS; start++) {
        if ((search->options->starts >> start & 1) != 0)
            first->tasks[first->task_count++] =
                (struct task){.state = GRAPH_NONE, .path.start = start};
    }
    start_job(&search->jobs[0]);
    while (start_jobs(search)) {
        await_job(search);
        show_progress(search);
    }
    summary_clear_progress(search->options);
    measure(search);
}

void explore_search(const struct search_options *options, struct search_result *result)
{
    static const int signals[] = {SIGINT, SIGTERM};
    struct sigaction before[ARRAY_LENGTH(signals)];
    const struct sigaction action = {.sa_handler = interrupt, .sa_flags = (int)SA_RESETHAND};
    interrupted = 0;
    for (size_t i = 0; i < ARRAY_LENGTH(signals); i++)
        (void)sigaction(signals[i], &action, &before[i]);
    *result = (struct search_result){0};
    struct search search = {.options = options,
                            .result = result,
                            .graph = graph_create(options->depth_max),
                            .jobs = sim_alloc_zero(options->jobs, sizeof(struct job)),
                            .began_ns = sweep_now_ns(),
                            .began_cpu_ns = cpu_ns()};
    search.shown_ns = search.began_ns;
    for (u32 i = 0; i < options->jobs; i++) {
        struct batch *batch = child_share(sizeof(*batch));
        batch->graph = search.graph;
        batch->options = options->walk;
        search.jobs[i].batch = batch;
    }
    run(&search);
    result->interrupted = interrupted != 0;
    for (u32 i = 0; i < options->jobs; i++)
        child_unshare(search.jobs[i].batch, sizeof(struct batch));
    sim_free(search.jobs);
    graph_destroy(search.graph);
    for (size_t i = 0; i < ARRAY_LENGTH(signals); i++)
        (void)sigaction(signals[i], &before[i], NULL);
}
