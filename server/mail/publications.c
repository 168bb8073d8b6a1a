/* publications.c - see publications.h. */
#include "server/mail/publications.h"

#include "common/clock.h"
#include "common/memory.h"

struct publication *publication_create(struct span bytes, u32 channel_size)
{
    ASSERT(channel_size <= bytes.size);
    struct publication *publication = memory_alloc(sizeof(*publication));
    *publication = (struct publication){.bytes = bytes, .channel_size = channel_size};
    return publication;
}

struct publication *publication_create_gap(u64 lost_ns)
{
    struct publication *gap = publication_create((struct span){0}, 0);
    gap->kind = PUBLICATION_GAP;
    gap->lost_ns = lost_ns;
    return gap;
}

void publication_destroy(struct publication *publication)
{
    if (publication == NULL)
        return;
    span_release(&publication->bytes);
    memory_free(publication);
}

bool publication_address(const struct publication *publication, server_id to,
                         struct publication *copy)
{
    *copy = *publication;
    copy->addressees = NULL;
    copy->addressee_count = 0;
    for (u32 i = 0; i < publication->addressee_count; i++)
        if (publication->addressees[i] == to)
            return true;
    copy->receipt = 0;
    return publication->kind != PUBLICATION_RECEIPT;
}

void publications_init(struct publications *publications, u64 bytes_max)
{
    *publications = (struct publications){.bytes_max = bytes_max};
    mutex_init(&publications->lock);
    condition_init(&publications->taken);
}

static void destroy_all(struct publication *first)
{
    while (first != NULL) {
        struct publication *publication = first;
        first = publication->next;
        publication_destroy(publication);
    }
}

void publications_deinit(struct publications *publications)
{
    destroy_all(publications->messages.first);
    destroy_all(publications->control.first);
    condition_deinit(&publications->taken);
    mutex_deinit(&publications->lock);
}

void publications_serve(struct publications *publications, void (*wake)(void *context),
                        void *context, const _Atomic bool *has_subscribers)
{
    mutex_lock(&publications->lock);
    publications->wake = wake;
    publications->context = context;
    publications->has_subscribers = has_subscribers;
    if (wake != NULL && publications->observe != NULL && publications->unseen.from != SERVER_NONE)
        publications->observe(context, &publications->unseen);
    mutex_unlock(&publications->lock);
    if (wake == NULL) {
        destroy_all(publications_take(publications));
        destroy_all(publications_take_control(publications));
    }
}

void publications_observe(struct publications *publications,
                          void (*observe)(void *context, const struct publication *publication))
{
    mutex_lock(&publications->lock);
    publications->observe = observe;
    mutex_unlock(&publications->lock);
}

u64 publication_weight(const struct publication *publication)
{
    return sizeof(*publication) + publication->bytes.size;
}

static struct publication_queue *queue_of(struct publications *publications,
                                          const struct publication *publication)
{
    bool is_control = publication->counts || publication->kind == PUBLICATION_RECEIPT;
    return is_control ? &publications->control : &publications->messages;
}

static bool await_space_locked(struct publications *publications,
                               const struct publication_queue *queue) REQUIRES(publications->lock)
{
    while (queue->bytes >= publications->bytes_max && !publications->is_stuck)
        publications->is_stuck = !condition_wait_until(&publications->taken, &publications->lock,
                                                       clock_monotonic_ns() + PUBLICATION_PAUSE_NS);
    return queue->bytes < publications->bytes_max;
}

static void append_locked(struct publications *publications, struct publication *publication)
{
    struct publication_queue *queue = queue_of(publications, publication);
    struct publication *last = queue->last;
    if (last != NULL && last->kind == PUBLICATION_GAP && publication->kind == PUBLICATION_GAP) {
        last->lost_ns = u64_max(last->lost_ns, publication->lost_ns);
        publication_destroy(publication);
        return;
    }
    publication->next = NULL;
    *(last != NULL ? &last->next : &queue->first) = publication;
    queue->last = publication;
    queue->bytes += publication_weight(publication);
    if (last == NULL)
        publications->wake(publications->context);
}

/* Waking the port for nothing would take CPU from the servers that the publisher waits for. */
static bool is_needless_locked(const struct publications *publications,
                               const struct publication *publication)
{
    return publication->kind == PUBLICATION_BATCH && publication->receipt == 0 &&
           publications->has_subscribers != NULL && !*publications->has_subscribers;
}

void publications_put(struct publications *publications, struct publication *publication)
{
    mutex_lock(&publications->lock);
    if (publications->wake != NULL && publications->observe != NULL)
        publications->observe(publications->context, publication);
    else if (publication->from != SERVER_NONE &&
             (publication->kind == PUBLICATION_BATCH || publication->kind == PUBLICATION_GAP))
        publications->unseen = (struct publication){
            .kind = PUBLICATION_GAP, .lost_ns = clock_monotonic_ns(), .from = publication->from};
    if (publication->kind != PUBLICATION_GAP &&
        !await_space_locked(publications, queue_of(publications, publication))) {
        publications->dropped++;
        publication_destroy(publication);
        publication = publication_create_gap(clock_monotonic_ns());
    }
    if (publications->wake != NULL && !is_needless_locked(publications, publication))
        append_locked(publications, publication);
    else
        publication_destroy(publication);
    mutex_unlock(&publications->lock);
}

static struct publication *take(struct publications *publications, struct publication_queue *queue,
                                u64 bytes_max, u64 *left_bytes)
{
    mutex_lock(&publications->lock);
    struct publication *first = queue->first;
    struct publication **end = &first;
    u64 bytes = 0;
    for (; *end != NULL && bytes < bytes_max; end = &(*end)->next)
        bytes += publication_weight(*end);
    queue->first = *end;
    if (*end == NULL)
        queue->last = NULL;
    *end = NULL;
    queue->bytes -= bytes;
    *left_bytes = queue->bytes;
    publications->is_stuck = false;
    condition_broadcast(&publications->taken);
    mutex_unlock(&publications->lock);
    return first;
}

struct publication *publications_take_some(struct publications *publications, u64 bytes_max,
                                           u64 *left_bytes)
{
    return take(publications, &publications->messages, bytes_max, left_bytes);
}

struct publication *publications_take_control(struct publications *publications)
{
    u64 left_bytes = 0;
    return take(publications, &publications->control, UINT64_MAX, &left_bytes);
}

struct publication *publications_take(struct publications *publications)
{
    u64 left_bytes = 0;
    return publications_take_some(publications, UINT64_MAX, &left_bytes);
}

u64 publications_dropped(struct publications *publications)
{
    mutex_lock(&publications->lock);
    u64 dropped = publications->dropped;
    mutex_unlock(&publications->lock);
    return dropped;
}
