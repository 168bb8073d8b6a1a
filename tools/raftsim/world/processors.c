/* processors.c - see processors.h. */
#include "tools/raftsim/world/processors.h"

#define SLICE_NS (3 * NS_PER_MS) /* Linux', more or less: a tick or two */

static void list_put(struct work_list *list, struct work *work)
{
    work->next = NULL;
    if (list->last != NULL)
        list->last->next = work;
    else
        list->first = work;
    list->last = work;
}

static struct work *list_take(struct work_list *list)
{
    struct work *work = list->first;
    if (work != NULL)
        list->first = work->next;
    if (list->first == NULL)
        list->last = NULL;
    return work;
}

static void list_clear(struct work_list *list)
{
    struct work *work;
    while ((work = list_take(list)) != NULL)
        sim_free(work);
}

static struct work *work_create(struct processors *on, struct stay *stay, u64 duration_ns,
                                void (*done)(void *object, u64 argument), void *object,
                                u64 argument)
{
    struct work *work = sim_alloc(sizeof(*work));
    *work = (struct work){.on = on,
                          .stay = stay,
                          .duration_ns = duration_ns,
                          .done = done,
                          .object = object,
                          .argument = argument};
    return work;
}

/* ---- processors ---- */

static void work_is_done(void *object, u64 argument);

static void work_begin(struct work *work)
{
    struct world *world = work->on->world;
    work->on->busy++;
    work->on->worked_ns += work->duration_ns;
    world_at(world, world->now_ns + work->duration_ns, work_is_done, work, 0);
}

/* After all that those who have just ended their work go on with in the same instant. */
static void give_away(void *object, u64 argument)
{
    (void)argument;
    struct processors *processors = object;
    while (processors->busy < processors->count && processors->waiting.first != NULL) {
        struct work *work = list_take(&processors->waiting);
        work->stay->began_ns = processors->world->now_ns;
        work_begin(work);
    }
}

static void work_is_done(void *object, u64 argument)
{
    (void)argument;
    struct work *work = object;
    struct work done = *work;
    struct world *world = done.on->world;
    sim_free(work);
    done.on->busy--;
    done.stay->ended_ns = world->now_ns;
    done.done(done.object, done.argument);
    if (done.on->waiting.first != NULL)
        world_at(world, world->now_ns, give_away, done.on, 0);
}

void processors_init(struct processors *processors, struct world *world, u32 count)
{
    *processors = (struct processors){.world = world, .count = count};
}

void processors_deinit(struct processors *processors)
{
    const struct world *world = processors->world;
    list_clear(&processors->waiting);
    for (u32 i = 0; i < world->heap_count; i++) {
        struct event *event = &world->heap[i];
        if (event->run == work_is_done && ((struct work *)event->object)->on == processors) {
            sim_free(event->object);
            event->run = NULL; /* nobody takes it any more, nor looks at it once again */
        }
    }
}

void processors_work(struct processors *processors, struct stay *stay, u64 duration_ns,
                     void (*done)(void *object, u64 argument), void *object, u64 argument)
{
    struct work *work = work_create(processors, stay, duration_ns, done, object, argument);
    u64 now_ns = processors->world->now_ns;
    bool stays = stay->ended_ns == now_ns && now_ns < stay->began_ns + SLICE_NS;
    if (!stays)
        stay->began_ns = now_ns;
    if (processors->busy < processors->count && (stays || processors->waiting.first == NULL))
        work_begin(work);
    else
        list_put(&processors->waiting, work);
}

static void go_on(void *object, u64 life)
{
    struct coroutine *coroutine = object;
    if (coroutine->life == life)
        coroutine_wake(coroutine);
}

void processors_work_here(struct processors *processors, struct stay *stay, u64 duration_ns)
{
    struct world *world = processors->world;
    struct coroutine *coroutine = world->running;
    if (coroutine == NULL || duration_ns == 0)
        return;
    processors_work(processors, stay, duration_ns, go_on, coroutine, coroutine->life);
    (void)coroutine_wait(world, TIME_NEVER);
}

/* ---- workers ---- */

static void worker_is_done(void *object, u64 argument);

static void worker_go_on(struct worker *worker)
{
    processors_work(worker->on, &worker->stay, worker->waiting.first->duration_ns, worker_is_done,
                    worker, 0);
}

static void worker_is_done(void *object, u64 argument)
{
    (void)argument;
    struct worker *worker = object;
    struct work *work = list_take(&worker->waiting);
    struct work done = *work;
    sim_free(work);
    worker->busy = worker->waiting.first != NULL;
    if (worker->busy)
        worker_go_on(worker);
    done.done(done.object, done.argument);
}

static void worker_is_awake(void *object, u64 argument)
{
    (void)argument;
    worker_go_on(object);
}

void worker_do(struct worker *worker, u64 duration_ns, void (*done)(void *object, u64 argument),
               void *object, u64 argument)
{
    struct world *world = worker->on->world;
    duration_ns += worker->busy ? 0 : worker->wake_work_ns;
    list_put(&worker->waiting,
             work_create(worker->on, &worker->stay, duration_ns, done, object, argument));
    if (worker->busy)
        return;
    worker->busy = true;
    world_at(world, world->now_ns + worker->wake_ns, worker_is_awake, worker, 0);
}

void worker_deinit(struct worker *worker)
{
    list_clear(&worker->waiting);
}
