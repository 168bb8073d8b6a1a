/* check_waiters.c - tests of server/clients/push/waiters.c. */
#include "server/clients/push/waiters.h"

#include "common/rng.h"
#include "test/unit/support/unit.h"

#define NEVER UINT64_MAX

enum { KEYS = 3, CLIENTS = 12 };

static const struct kv_argument keys[KEYS] = {
    {(const u8 *)"a", 1}, {(const u8 *)"b", 1}, {(const u8 *)"", 0}};

static struct waiters waiters;
static struct waiter all[CLIENTS];

/* Clients `first` to `end` - 1 arrive for key "a" and find nothing. */
static void block(u32 first, u32 end, enum kv_type type, u64 deadline_ns)
{
    for (u32 i = first; i < end; i++) {
        (void)waiters_add(&waiters, &all[i], &(struct waiter_keys){0, type, keys, 1, NULL},
                          deadline_ns);
        waiters_park(&waiters, &all[i], 0);
    }
}

/* A digit for each waiter that is due, or a letter if it has expired. */
static const char *take_all(u64 now_ns)
{
    static char taken[CLIENTS + 1];
    size_t count = 0;
    struct waiter *waiter;
    bool expired;
    waiters_deliver(&waiters);
    while ((waiter = waiters_take(&waiters, now_ns, &expired)) != NULL)
        taken[count++] = (char)((expired ? 'a' : '0') + (waiter - all));
    taken[count] = '\0';
    return taken;
}

static void push(void)
{
    (void)waiters_signal(&waiters, 0, &keys[0], KV_TYPE_LIST, false);
}

static void remove_range(u32 first, u32 end, bool served)
{
    for (u32 i = first; i < end; i++)
        waiters_remove(&waiters, &all[i], served);
}

START_TEST(signal__wakes_the_head_of_that_queue)
{
    waiters_init(&waiters);
    block(0, 3, KV_TYPE_LIST, NEVER);
    ck_assert(!waiters_signal(&waiters, 1, &keys[0], KV_TYPE_LIST, false));
    ck_assert(!waiters_signal(&waiters, 0, &keys[1], KV_TYPE_LIST, false));
    ck_assert(!waiters_signal(&waiters, 0, &keys[0], KV_TYPE_ZSET, false));
    ck_assert_uint_eq(waiters_due_ns(&waiters), NEVER);
    ck_assert(waiters_signal(&waiters, 0, &keys[0], KV_TYPE_LIST, false));
    ck_assert_uint_eq(waiters_due_ns(&waiters), 0);
    ck_assert_str_eq(take_all(1), "0");
    waiters_park(&waiters, &all[0], 1); /* it lost a race, and keeps its turn */
    ck_assert_str_eq(take_all(1), "");
    push();
    ck_assert_str_eq(take_all(1), "0");
    ck_assert_uint_eq(waiters.blocked_count, 3);
    remove_range(0, 3, false);
    ck_assert_uint_eq(waiters.blocked_count, 0);
    waiters_deinit(&waiters);
}
END_TEST

START_TEST(are_blocked__while_a_waiter_on_any_key_has_found_nothing)
{
    waiters_init(&waiters);
    (void)waiters_add(&waiters, &all[1], &(struct waiter_keys){0, KV_TYPE_LIST, keys, 2, NULL},
                      NEVER);
    (void)waiters_add(&waiters, &all[2], &(struct waiter_keys){0, KV_TYPE_LIST, keys + 1, 1, NULL},
                      NEVER);
    ck_assert(!waiters_are_blocked(&all[1]));
    block(0, 1, KV_TYPE_LIST, NEVER);
    ck_assert(waiters_are_blocked(&all[1]));
    ck_assert(!waiters_are_blocked(&all[2]));
    waiters_expire(&waiters, &all[0]);
    ck_assert_str_eq(take_all(1), "a");
    waiters_park(&waiters, &all[0], 1); /* it still counts once */
    remove_range(0, 1, false);
    ck_assert(!waiters_are_blocked(&all[1]));
    remove_range(1, 3, false);
    waiters_deinit(&waiters);
}
END_TEST

START_TEST(remove__a_backlog_wakes_more_and_more)
{
    waiters_init(&waiters);
    block(0, 10, KV_TYPE_LIST, NEVER);
    push();
    ck_assert_str_eq(take_all(1), "0");
    remove_range(0, 1, true);
    ck_assert_str_eq(take_all(1), "1");
    remove_range(1, 2, true);
    ck_assert_str_eq(take_all(1), "23");
    remove_range(2, 4, true);
    ck_assert_str_eq(take_all(1), "4567");
    for (u32 i = 4; i < 8; i++)
        waiters_park(&waiters, &all[i], 1);
    push();
    ck_assert_str_eq(take_all(1), "4");
    remove_range(4, 10, false);
    waiters_deinit(&waiters);
}
END_TEST

START_TEST(signal__wakes_all_stream_readers)
{
    waiters_init(&waiters);
    block(0, 3, KV_TYPE_STREAM, NEVER);
    block(3, 5, KV_TYPE_LIST, NEVER);
    ck_assert(waiters_signal(&waiters, 0, NULL, KV_TYPE_STRING, false));
    ck_assert_str_eq(take_all(1), "0123");
    remove_range(0, 5, false);
    waiters_deinit(&waiters);
}
END_TEST

START_TEST(take__never_expires_an_attempt_in_flight)
{
    waiters_init(&waiters);
    block(0, 1, KV_TYPE_LIST, 10);
    block(1, 2, KV_TYPE_LIST, 30);
    block(2, 3, KV_TYPE_LIST, 20);
    block(3, 4, KV_TYPE_LIST, NEVER);
    push();
    ck_assert_str_eq(take_all(9), "0");
    ck_assert_uint_eq(waiters_due_ns(&waiters), 20);
    ck_assert_str_eq(take_all(30), "cb");
    waiters_continue(&waiters, &all[0]);
    ck_assert_str_eq(take_all(30), "0");
    push();
    ck_assert_str_eq(take_all(30), "");
    waiters_park(&waiters, &all[0], 30);
    ck_assert_str_eq(take_all(30), "a");
    remove_range(0, 3, false); /* the unused signal passes on */
    ck_assert_str_eq(take_all(30), "3");
    waiters_park(&waiters, &all[3], 30);
    waiters_expire(&waiters, &all[3]);
    ck_assert_str_eq(take_all(30), "d");
    remove_range(3, 4, false);
    waiters_deinit(&waiters);
}
END_TEST

/* ---- random interleavings against a model of the store ---- */

struct model {
    struct rng rng;
    u64 now_ns;
    u32 length[KEYS];
    u32 unapplied[KEYS]; /* committed pushes that this server has not applied */
    struct {
        enum { ABSENT, WAITING, SENT, FOUND, NOT_FOUND } stage;
        u32 first_key;
        u32 key_count;
    } clients[CLIENTS];
};

static void arrive(struct model *model, u32 i)
{
    u32 first = (u32)(rng_next(&model->rng) % KEYS);
    u32 count = 1 + (u32)(rng_next(&model->rng) % (KEYS - first));
    u64 deadline_ns = rng_chance(&model->rng, 1, 2) ? NEVER : model->now_ns + 1 + first * 20;
    (void)waiters_add(&waiters, &all[i],
                      &(struct waiter_keys){0, KV_TYPE_LIST, keys + first, count, NULL},
                      deadline_ns);
    model->clients[i].stage = SENT;
    model->clients[i].first_key = first;
    model->clients[i].key_count = count;
}

static u32 *first_non_empty(struct model *model, u32 i)
{
    for (u32 k = 0; k < model->clients[i].key_count; k++) {
        if (model->length[model->clients[i].first_key + k] > 0)
            return &model->length[model->clients[i].first_key + k];
    }
    return NULL;
}

static void leave(struct model *model, u32 i)
{
    waiters_remove(&waiters, &all[i], model->clients[i].stage == FOUND);
    model->clients[i].stage = ABSENT;
}

/* These three return whether anything has happened. */
static bool advance_client(struct model *model, u32 i)
{
    u32 *length = first_non_empty(model, i);
    if (model->clients[i].stage == SENT) {
        model->clients[i].stage = length != NULL ? FOUND : NOT_FOUND;
        if (length != NULL)
            (*length)--;
    } else if (model->clients[i].stage == FOUND) {
        leave(model, i);
    } else if (model->clients[i].stage == NOT_FOUND) {
        waiters_park(&waiters, &all[i], model->now_ns);
        model->clients[i].stage = WAITING;
    } else {
        return false;
    }
    return true;
}

static bool apply(struct model *model, u32 key)
{
    if (model->unapplied[key] == 0)
        return false;
    model->unapplied[key]--;
    (void)waiters_signal(&waiters, 0, &keys[key], KV_TYPE_LIST, false);
    return true;
}

static bool run_port(struct model *model)
{
    bool expired;
    waiters_deliver(&waiters);
    struct waiter *waiter = waiters_take(&waiters, model->now_ns, &expired);
    if (waiter == NULL)
        return false;
    u32 i = (u32)(waiter - all);
    ck_assert(model->clients[i].stage == WAITING);
    ck_assert(!expired || waiter->deadline_ns <= model->now_ns);
    model->clients[i].stage = SENT;
    if (expired)
        leave(model, i);
    return true;
}

static void take_random_step(struct model *model)
{
    u32 i = (u32)(rng_next(&model->rng) % CLIENTS);
    u32 key = (u32)(rng_next(&model->rng) % KEYS);
    u64 choice = rng_next(&model->rng) % 32;
    model->now_ns++;
    if (choice < 1) {
        model->length[key] += 1 + i % 3;
        model->unapplied[key]++;
    } else if (choice < 2 && model->clients[i].stage != ABSENT) {
        leave(model, i);
    } else if (choice < 6) {
        (void)apply(model, key);
    } else if (choice < 12) {
        (void)run_port(model);
    } else if (model->clients[i].stage == ABSENT) {
        arrive(model, i);
    } else {
        (void)advance_client(model, i);
    }
}

static void settle(struct model *model)
{
    for (bool moved = true; moved;) {
        moved = run_port(model);
        for (u32 i = 0; i < CLIENTS; i++)
            moved = advance_client(model, i) || moved;
        for (u32 key = 0; key < KEYS; key++)
            moved = apply(model, key) || moved;
    }
}

START_TEST(model__no_waiter_is_left_beside_an_element)
{
    for (u64 seed = 0; seed < 2000; seed++) {
        struct model model = {0};
        rng_init(&model.rng, seed);
        waiters_init(&waiters);
        for (u64 steps = 20 + seed % 200; steps > 0; steps--)
            take_random_step(&model);
        settle(&model);
        for (u32 i = 0; i < CLIENTS; i++) {
            if (model.clients[i].stage == ABSENT)
                continue;
            if (first_non_empty(&model, i) != NULL || all[i].deadline_ns <= model.now_ns)
                ck_abort_msg("seed %u: client %u still waits", (u32)seed, i);
            leave(&model, i);
        }
        waiters_deinit(&waiters);
        ck_assert_uint_eq(waiters.queues.count, 0);
    }
}
END_TEST

UNIT_MAIN("waiters")
