/* check_kv_sessions.c - clients' sessions: whose answers are kept, who forgets, who ends first. */
#include "server/kv/sessions/kv_sessions.h"

#include "common/memory.h"
#include "common/rng.h"
#include "common/value.h"
#include "test/unit/support/unit.h"

static const struct kv_argument nobody = {0};

/* An answer of so many bytes, 16 and up, or one less. */
static void make_answer(struct buffer *answer, size_t size, u8 fill)
{
    u8 digits[VALUE_NUMBER_SIZE];
    size_t text = size - 5 - value_format_number((i64)size - 6, digits);
    u8 *bytes = memory_alloc(text);
    memset(bytes, fill, text);
    buffer_clear(answer);
    value_bytes(answer, bytes, text);
    memory_free(bytes);
}

static void keep(struct kv_sessions *sessions, struct kv_session *session, u64 serial, size_t size)
{
    struct buffer answer;
    buffer_init(&answer);
    make_answer(&answer, size, (u8)serial);
    kv_sessions_keep(sessions, session, serial, answer.data, answer.size);
    buffer_deinit(&answer);
}

static bool has(const struct kv_session *session, u64 serial)
{
    struct kv_answer answer;
    return kv_answers_find(&session->answers, serial, &answer);
}

START_TEST(kv_sessions_find__by_number)
{
    struct kv_sessions sessions = {0};
    ck_assert_ptr_null(kv_sessions_find(&sessions, 1));
    struct kv_session *one = kv_sessions_open(&sessions, 5, &nobody, 100, 1000);
    struct kv_session *two = kv_sessions_open(&sessions, 9, &nobody, 100, 1000);
    ck_assert_uint_eq(one->number, 5);
    ck_assert_uint_eq(one->due_ns, 1100);
    ck_assert_ptr_eq(kv_sessions_find(&sessions, 5), one);
    ck_assert_ptr_eq(kv_sessions_find(&sessions, 9), two);
    for (u64 number = 0; number < 12; number++)
        if (number != 5 && number != 9)
            ck_assert_ptr_null(kv_sessions_find(&sessions, number));
    ck_assert_uint_eq(kv_sessions_behind(&sessions, 4), 0);
    ck_assert_uint_eq(kv_sessions_behind(&sessions, 5), 1);
    ck_assert_uint_eq(kv_sessions_behind(&sessions, 9), 2);
    kv_sessions_end(&sessions, one);
    ck_assert_ptr_null(kv_sessions_find(&sessions, 5));
    ck_assert_ptr_eq(kv_sessions_find(&sessions, 9), two);
    kv_sessions_end(&sessions, two);
    ck_assert_uint_eq(sessions.digest, 0);
    kv_sessions_deinit(&sessions);
}
END_TEST

/* A state that was taken in another log: no number comes twice. */
START_TEST(kv_sessions_open__behind_all_there_are)
{
    struct kv_sessions sessions = {0};
    (void)kv_sessions_open(&sessions, 1000, &nobody, 1, 1);
    ck_assert_uint_eq(kv_sessions_open(&sessions, 7, &nobody, 1, 1)->number, 1001);
    kv_sessions_deinit(&sessions);
}
END_TEST

START_TEST(kv_sessions_open__no_more_than_there_may_be)
{
    struct kv_sessions sessions = {0};
    for (u64 i = 1; i <= KV_SESSIONS_MAX; i++)
        ck_assert_ptr_nonnull(kv_sessions_open(&sessions, i, &nobody, 1, 1));
    ck_assert_ptr_null(kv_sessions_open(&sessions, KV_SESSIONS_MAX + 1, &nobody, 1, 1));
    kv_sessions_end(&sessions, kv_sessions_find(&sessions, 77));
    ck_assert_ptr_nonnull(kv_sessions_open(&sessions, KV_SESSIONS_MAX + 1, &nobody, 1, 1));
    kv_sessions_deinit(&sessions);
}
END_TEST

START_TEST(kv_sessions_first_due__by_time_then_number)
{
    struct kv_sessions sessions = {0};
    ck_assert_ptr_null(kv_sessions_first_due(&sessions));
    static const u64 ttls[] = {50, 20, 20, 70, 10};
    for (u64 i = 0; i < ARRAY_LENGTH(ttls); i++)
        (void)kv_sessions_open(&sessions, i + 1, &nobody, ttls[i], 100);
    kv_sessions_renew(&sessions, kv_sessions_find(&sessions, 5), 135); /* until 145 */
    static const u64 order[] = {2, 3, 5, 1, 4};
    for (u32 i = 0; i < ARRAY_LENGTH(order); i++) {
        struct kv_session *first = kv_sessions_first_due(&sessions);
        ck_assert_uint_eq(first->number, order[i]);
        kv_sessions_end(&sessions, first);
    }
    ck_assert_ptr_null(kv_sessions_first_due(&sessions));
    kv_sessions_deinit(&sessions);
}
END_TEST

START_TEST(kv_sessions_keep__in_any_order)
{
    struct kv_sessions sessions = {0};
    struct kv_session *session = kv_sessions_open(&sessions, 1, &nobody, 1, 1);
    static const u64 serials[] = {5, 2, 9, 1, 7};
    for (u32 i = 0; i < ARRAY_LENGTH(serials); i++)
        keep(&sessions, session, serials[i], 20 + i);
    for (u64 serial = 1; serial < 11; serial++) {
        bool kept = false;
        for (u32 i = 0; i < ARRAY_LENGTH(serials); i++)
            kept = kept || serials[i] == serial;
        ck_assert_int_eq(has(session, serial), kept);
    }
    struct kv_answer answer;
    ck_assert(kv_answers_find(&session->answers, 9, &answer));
    ck_assert_uint_eq(answer.size, 22);
    ck_assert(value_is_whole(answer.data, answer.size));
    ck_assert_uint_eq(answer.data[10], 9);

    kv_sessions_forget(&sessions, session, 5);
    ck_assert_uint_eq(session->floor, 5);
    ck_assert(!has(session, 1) && !has(session, 2) && !has(session, 5));
    ck_assert(has(session, 7) && has(session, 9));
    kv_sessions_forget(&sessions, session, 3); /* nothing is remembered again */
    ck_assert_uint_eq(session->floor, 5);
    kv_sessions_forget(&sessions, session, 100);
    ck_assert_uint_eq(session->floor, 100);
    ck_assert_uint_eq(sessions.cost, 0);
    kv_sessions_deinit(&sessions);
}
END_TEST

START_TEST(kv_sessions_keep__too_large_is_remembered_without_its_answer)
{
    struct kv_sessions sessions = {0};
    struct kv_session *session = kv_sessions_open(&sessions, 1, &nobody, 1, 1);
    keep(&sessions, session, 1, KV_ANSWER_BYTES_MAX);
    keep(&sessions, session, 2, KV_ANSWER_BYTES_MAX + 1);
    struct kv_answer answer;
    ck_assert(kv_answers_find(&session->answers, 1, &answer) && !answer.is_missing);
    ck_assert_uint_eq(answer.size, KV_ANSWER_BYTES_MAX);
    ck_assert(kv_answers_find(&session->answers, 2, &answer) && answer.is_missing);
    ck_assert_uint_eq(answer.size, 0);
    kv_sessions_deinit(&sessions);
}
END_TEST

START_TEST(kv_sessions_keep__lowest_serials_are_forgotten_first)
{
    struct kv_sessions sessions = {0};
    struct kv_session *session = kv_sessions_open(&sessions, 1, &nobody, 1, 1);
    for (u64 serial = 1; serial <= KV_SESSION_ANSWERS_MAX; serial++)
        keep(&sessions, session, serial, 16);
    ck_assert_uint_eq(session->floor, 0);
    keep(&sessions, session, 5000, 16);
    ck_assert_uint_eq(session->floor, 1);
    ck_assert(!has(session, 1) && has(session, 2) && has(session, 5000));
    /* By bytes, too. */
    for (u64 serial = 5001; serial < 5020; serial++)
        keep(&sessions, session, serial, 60000);
    ck_assert_uint_le(session->answers.cost, KV_SESSION_COST_MAX);
    ck_assert(has(session, 5019));
    ck_assert_uint_ge(session->floor, 5000);
    kv_sessions_deinit(&sessions);
}
END_TEST

/* Who keeps little loses nothing to those who keep much, however long ago that was. */
START_TEST(kv_sessions_keep__who_keeps_most_forgets_first)
{
    struct kv_sessions sessions = {0};
    struct kv_session *modest = kv_sessions_open(&sessions, 1, &nobody, 1, 1);
    keep(&sessions, modest, 1, 16);
    for (u64 i = 0; i < 20; i++) {
        struct kv_session *session = kv_sessions_open(&sessions, i + 2, &nobody, 1, 1);
        for (u64 serial = 1; serial <= 20; serial++)
            keep(&sessions, session, serial, 50000);
        ck_assert(has(session, 20));
    }
    ck_assert_uint_le(sessions.cost, KV_SESSIONS_COST_MAX);
    ck_assert_uint_gt(sessions.cost, KV_SESSIONS_COST_MAX - 60000);
    ck_assert_uint_eq(modest->floor, 0);
    ck_assert(has(modest, 1));
    kv_sessions_deinit(&sessions);
}
END_TEST

/* Servers of two versions may say the same error in other words: they still forget the same, and
 * have the same digest. */
START_TEST(kv_sessions_keep__words_of_an_error_do_not_count)
{
    struct kv_sessions one = {0};
    struct kv_sessions other = {0};
    struct buffer answer;
    buffer_init(&answer);
    value_error(&answer, "ERR no");
    kv_sessions_keep(&one, kv_sessions_open(&one, 1, &nobody, 1, 1), 1, answer.data, answer.size);
    buffer_clear(&answer);
    value_error(&answer, "ERR this is not possible");
    kv_sessions_keep(&other, kv_sessions_open(&other, 1, &nobody, 1, 1), 1, answer.data,
                     answer.size);
    ck_assert_uint_eq(one.cost, other.cost);
    ck_assert_uint_eq(one.digest, other.digest);
    buffer_clear(&answer);
    value_string(&answer, "-ERR no"); /* a value that looks like one counts as it is */
    struct kv_sessions third = {0};
    kv_sessions_keep(&third, kv_sessions_open(&third, 1, &nobody, 1, 1), 1, answer.data,
                     answer.size);
    ck_assert_uint_ne(one.digest, third.digest);
    ck_assert_uint_lt(third.cost, one.cost);
    buffer_deinit(&answer);
    kv_sessions_deinit(&one);
    kv_sessions_deinit(&other);
    kv_sessions_deinit(&third);
}
END_TEST

/* So all that is kept is no larger than it counts, and a snapshot has room for it. */
START_TEST(kv_sessions_keep__long_errors_are_cut)
{
    struct kv_sessions sessions = {0};
    struct kv_session *session = kv_sessions_open(&sessions, 1, &nobody, 1, 1);
    struct buffer answer;
    buffer_init(&answer);
    value_error(&answer, "ERR %0999d", 7);
    kv_sessions_keep(&sessions, session, 1, answer.data, answer.size);
    struct kv_answer kept;
    ck_assert(kv_answers_find(&session->answers, 1, &kept) && kv_answer_is_error(&kept));
    ck_assert(value_is_whole(kept.data, kept.size));
    ck_assert_uint_le(kept.size, KV_ANSWER_ERROR_COST);
    ck_assert_mem_eq(kept.data, answer.data, 200);
    buffer_deinit(&answer);
    kv_sessions_deinit(&sessions);
}
END_TEST

/* ---- in a snapshot ---- */

static void assert_restored(const struct kv_sessions *sessions, struct kv_sessions *restored)
{
    struct buffer state;
    buffer_init(&state);
    kv_sessions_encode(sessions, &state);
    ck_assert_uint_le(state.size, sessions->cost + 64 * (u64)KV_SESSIONS_MAX);
    ck_assert(kv_sessions_decode(restored, state.data, state.size));
    ck_assert_uint_eq(restored->count, sessions->count);
    ck_assert_uint_eq(restored->digest, sessions->digest);
    ck_assert_uint_eq(restored->cost, sessions->cost);
    buffer_deinit(&state);
}

START_TEST(kv_sessions_decode__what_was_encoded)
{
    struct kv_sessions none = {0};
    struct kv_sessions restored = {0};
    assert_restored(&none, &restored);

    struct kv_sessions sessions = {0};
    struct kv_session *session = kv_sessions_open(&sessions, 3, &nobody, 1000, 77);
    (void)kv_sessions_open(&sessions, 4, &nobody, 10, 77);
    keep(&sessions, session, 4, 30);
    keep(&sessions, session, 2, KV_ANSWER_BYTES_MAX + 1);
    kv_sessions_forget(&sessions, session, 1);
    assert_restored(&sessions, &restored);
    struct kv_session *same = kv_sessions_find(&restored, 3);
    ck_assert_uint_eq(same->ttl_ns, 1000);
    ck_assert_uint_eq(same->due_ns, 1077);
    ck_assert_uint_eq(same->floor, 1);
    struct kv_answer answer;
    ck_assert(kv_answers_find(&same->answers, 2, &answer) && answer.is_missing);
    ck_assert(kv_answers_find(&same->answers, 4, &answer) && !answer.is_missing);
    ck_assert_uint_eq(kv_sessions_first_due(&restored)->number, 4);
    kv_sessions_deinit(&sessions);
    kv_sessions_deinit(&restored);
}
END_TEST

/* Cut anywhere, or with any byte changed: refused, or a table that can be used and taken again. */
START_TEST(kv_sessions_decode__damage)
{
    struct kv_sessions sessions = {0};
    for (u64 i = 1; i <= 3; i++) {
        struct kv_session *session = kv_sessions_open(&sessions, i, &nobody, 5, 5);
        for (u64 serial = 1; serial <= i; serial++)
            keep(&sessions, session, serial, 20);
    }
    struct buffer state;
    buffer_init(&state);
    kv_sessions_encode(&sessions, &state);
    for (size_t size = 0; size < state.size; size++) {
        u8 *cut = memory_alloc(size + (size == 0));
        memcpy(cut, state.data, size);
        struct kv_sessions restored = {0};
        ck_assert(!kv_sessions_decode(&restored, cut, size));
        kv_sessions_deinit(&restored);
        memory_free(cut);
    }
    struct rng rng;
    rng_init(&rng, 1);
    u32 refused = 0;
    for (u32 round = 0; round < 20000; round++) {
        size_t at = rng_range(&rng, 0, state.size - 1);
        u8 before = state.data[at];
        state.data[at] = (u8)rng_next(&rng);
        struct kv_sessions restored = {0};
        if (kv_sessions_decode(&restored, state.data, state.size)) {
            struct kv_sessions again = {0};
            assert_restored(&restored, &again);
            kv_sessions_deinit(&again);
        } else {
            refused++;
        }
        kv_sessions_deinit(&restored);
        state.data[at] = before;
    }
    ck_assert_uint_gt(refused, 1000);
    ck_assert_uint_lt(refused, 19000);
    buffer_deinit(&state);
    kv_sessions_deinit(&sessions);
}
END_TEST

/* ---- against a model that knows no heap and no order ---- */

enum { MODEL_SESSIONS = 24, MODEL_SERIALS = 1500 };

struct model_session {
    u64 number; /* 0: none */
    u64 ttl_ns;
    u64 due_ns;
    u64 floor;
    u32 sizes[MODEL_SERIALS + 1]; /* of the answer to each serial; 0: none */
};

struct model {
    u32 squeezed; /* how often all together kept too much */
    struct model_session sessions[MODEL_SESSIONS];
};

static u64 model_cost_of(u32 size)
{
    return size == 0 ? 0 : KV_ANSWER_COST + (size > KV_ANSWER_BYTES_MAX ? 0 : (u64)size);
}

static u64 model_cost(const struct model_session *session, u32 *count)
{
    u64 cost = 0;
    *count = 0;
    for (u32 i = 1; i <= MODEL_SERIALS; i++) {
        cost += model_cost_of(session->sizes[i]);
        *count += session->sizes[i] != 0;
    }
    return cost;
}

static void model_forget(struct model_session *session, u64 serial)
{
    for (u64 i = 1; i <= serial; i++)
        session->sizes[i] = 0;
    session->floor = u64_max(session->floor, serial);
}

static void model_forget_first(struct model_session *session)
{
    u64 serial = 1;
    while (session->sizes[serial] == 0)
        serial++;
    model_forget(session, serial);
}

/* The session that keeps most, when all keep too much; NULL when they do not. */
static struct model_session *model_greediest(struct model *model)
{
    struct model_session *found = NULL;
    u64 most = 0;
    u64 all = 0;
    for (u32 i = 0; i < MODEL_SESSIONS; i++) {
        struct model_session *session = &model->sessions[i];
        u32 count;
        u64 cost = session->number == 0 ? 0 : model_cost(session, &count);
        all += cost;
        if (cost > most || (cost == most && found != NULL && session->number < found->number)) {
            found = session;
            most = cost;
        }
    }
    return all > KV_SESSIONS_COST_MAX ? found : NULL;
}

static void model_keep(struct model *model, struct model_session *session, u64 serial, u32 size)
{
    session->sizes[serial] = size;
    u32 count;
    while (model_cost(session, &count) > KV_SESSION_COST_MAX || count > KV_SESSION_ANSWERS_MAX)
        model_forget_first(session);
    struct model_session *greediest;
    while ((greediest = model_greediest(model)) != NULL) {
        model_forget_first(greediest);
        model->squeezed++;
    }
}

static struct model_session *model_first_due(struct model *model)
{
    struct model_session *first = NULL;
    for (u32 i = 0; i < MODEL_SESSIONS; i++) {
        struct model_session *session = &model->sessions[i];
        if (session->number != 0 &&
            (first == NULL || session->due_ns < first->due_ns ||
             (session->due_ns == first->due_ns && session->number < first->number)))
            first = session;
    }
    return first;
}

static void assert_like_model(const struct kv_sessions *sessions, struct model *model)
{
    u32 count = 0;
    for (u32 i = 0; i < MODEL_SESSIONS; i++) {
        const struct model_session *expected = &model->sessions[i];
        if (expected->number == 0)
            continue;
        count++;
        const struct kv_session *session = kv_sessions_find(sessions, expected->number);
        ck_assert_ptr_nonnull(session);
        ck_assert_uint_eq(session->floor, expected->floor);
        ck_assert_uint_eq(session->due_ns, expected->due_ns);
        u32 different = 0;
        for (u32 serial = 1; serial <= MODEL_SERIALS; serial++)
            different += has(session, serial) != (expected->sizes[serial] != 0);
        ck_assert_uint_eq(different, 0);
    }
    ck_assert_uint_eq(sessions->count, count);
    const struct kv_session *first = kv_sessions_first_due(sessions);
    const struct model_session *expected = model_first_due(model);
    ck_assert_uint_eq(first == NULL ? 0 : first->number, expected == NULL ? 0 : expected->number);
}

static void step(struct kv_sessions *sessions, struct model *model, struct rng *rng, u64 now_ns)
{
    struct model_session *expected = &model->sessions[rng_range(rng, 0, MODEL_SESSIONS - 1)];
    if (expected->number == 0) {
        u64 ttl_ns = rng_range(rng, 1, 50);
        struct kv_session *session = kv_sessions_open(sessions, now_ns, &nobody, ttl_ns, now_ns);
        *expected = (struct model_session){
            .number = session->number, .ttl_ns = ttl_ns, .due_ns = now_ns + ttl_ns};
        return;
    }
    struct kv_session *session = kv_sessions_find(sessions, expected->number);
    ck_assert_ptr_nonnull(session);
    u64 serial = rng_range(rng, 1, MODEL_SERIALS);
    if (rng_chance(rng, 1, 400)) {
        kv_sessions_end(sessions, session);
        expected->number = 0;
    } else if (rng_chance(rng, 1, 100)) {
        serial = serial / 8 + 1;
        kv_sessions_forget(sessions, session, serial);
        model_forget(expected, serial);
    } else if (rng_chance(rng, 1, 10)) {
        kv_sessions_renew(sessions, session, now_ns);
        expected->due_ns = now_ns + expected->ttl_ns;
    } else if (serial > expected->floor && expected->sizes[serial] == 0) {
        u32 size = (u32)rng_range(rng, 16, rng_chance(rng, 1, 4) ? KV_ANSWER_BYTES_MAX + 999 : 99);
        struct buffer answer;
        buffer_init(&answer);
        make_answer(&answer, size, (u8)serial);
        kv_sessions_keep(sessions, session, serial, answer.data, answer.size);
        model_keep(model, expected, serial, (u32)answer.size);
        buffer_deinit(&answer);
    }
}

/* Two tables are told the same; one of them is taken and restored again and again. */
START_TEST(kv_sessions__random_steps_agree_with_a_model)
{
    struct model *model = memory_alloc_zero(1, sizeof(*model));
    struct model *before = memory_alloc(sizeof(*before));
    struct kv_sessions one = {0};
    struct kv_sessions other = {0};
    for (u64 now_ns = 1; now_ns <= 20000; now_ns++) {
        struct rng rng;
        rng_init(&rng, now_ns);
        struct rng same = rng;
        *before = *model;
        step(&other, before, &same, now_ns);
        step(&one, model, &rng, now_ns);
        ck_assert_uint_eq(one.digest, other.digest);
        if (now_ns % 500 != 0)
            continue;
        assert_like_model(&one, model);
        struct kv_sessions restored = {0};
        assert_restored(&other, &restored);
        kv_sessions_deinit(&other);
        other = restored;
        assert_like_model(&other, model);
    }
    ck_assert_uint_gt(model->squeezed, 100);
    kv_sessions_deinit(&one);
    kv_sessions_deinit(&other);
    memory_free(model);
    memory_free(before);
}
END_TEST

UNIT_MAIN("kv_sessions")
