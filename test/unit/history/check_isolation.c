/* check_isolation.c - the isolation checker against model databases, and against an exhaustive
 * search that knows nothing of dependencies. */
#include "tools/lib/history/isolation.h"

#include <stdio.h>

#include "common/memory.h"
#include "common/rng.h"
#include "test/unit/support/unit.h"
#include "tools/lib/history/analysis.h"

enum { STEPS_MAX = 4, KEYS = 3, LIST_MAX = 24, CLIENTS = 4, SEARCHED_MAX = 6 };

struct values {
    u32 count;
    u32 items[LIST_MAX];
};

struct state {
    struct values keys[KEYS];
};

struct access {
    u32 key;
    u32 value; /* 0: a read */
    struct values out;
};

struct unit {
    u64 t0, t1;
    enum operation_status status;
    u32 count;
    struct access steps[STEPS_MAX];
};

static const struct linearizability_limits no_limits;

/* ---- model databases ---- */

enum model {
    MODEL_READ_COMMITTED = ISOLATION_READ_COMMITTED, /* each read sees the latest commit */
    MODEL_SNAPSHOT = ISOLATION_SNAPSHOT,             /* the first committer wins */
    MODEL_SERIALIZABLE = ISOLATION_SERIALIZABLE,     /* validates reads; snapshots may be old */
    MODEL_STRICT = ISOLATION_STRICT,                 /* the same with fresh snapshots */
    MODEL_FORKING,                                   /* each key has a snapshot of its own */
    MODEL_COUNT
};

struct session {
    struct unit *unit; /* NULL: idle */
    u32 done;          /* steps; one more after the commit */
    u32 snapshot[KEYS];
};

struct database {
    enum model model;
    struct rng rng;
    struct state states[KEYS * LIST_MAX + 1]; /* after each commit that wrote */
    u32 latest;
    u32 appends[KEYS]; /* that were attempted */
    u64 now;
};

static u32 below(struct rng *rng, u32 limit)
{
    return (u32)rng_range(rng, 0, limit - 1);
}

/* Applies the appends among the first steps of a transaction to one key. */
static struct values with_appends(struct values values, const struct unit *unit, u32 key, u32 steps)
{
    for (u32 i = 0; i < steps; i++)
        if (unit->steps[i].key == key && unit->steps[i].value != 0)
            values.items[values.count++] = unit->steps[i].value;
    return values;
}

static struct state after(struct state state, const struct unit *unit)
{
    for (u32 key = 0; key < KEYS; key++)
        state.keys[key] = with_appends(state.keys[key], unit, key, unit->count);
    return state;
}

static void begin(struct database *database, struct session *session, struct unit *unit)
{
    struct rng *rng = &database->rng;
    *unit = (struct unit){.count = 1 + below(rng, STEPS_MAX), .t0 = database->now};
    *session = (struct session){.unit = unit};
    for (u32 i = 0; i < unit->count; i++) {
        u32 key = unit->steps[i].key = below(rng, KEYS);
        if (rng_chance(rng, 2, 5) && database->appends[key] < LIST_MAX - 1)
            unit->steps[i].value = ++database->appends[key];
    }
    for (u32 key = 0, age = 0; key < KEYS; key++) {
        if (database->model == MODEL_FORKING || (key == 0 && database->model != MODEL_STRICT))
            age = below(rng, (u32)u64_min(database->latest, 2) + 1);
        session->snapshot[key] = database->latest - age;
    }
}

static bool may_commit(const struct database *database, const struct session *session, bool writes)
{
    bool validates_reads = database->model == MODEL_SERIALIZABLE || database->model == MODEL_STRICT;
    for (u32 i = 0; writes && i < session->unit->count; i++) {
        const struct access *step = &session->unit->steps[i];
        if (database->model != MODEL_READ_COMMITTED && (step->value == 0) == validates_reads &&
            database->states[session->snapshot[step->key]].keys[step->key].count !=
                database->states[database->latest].keys[step->key].count)
            return false;
    }
    return true;
}

static void proceed(struct database *database, struct session *session)
{
    struct unit *unit = session->unit;
    u32 at = session->done++;
    if (at < unit->count) {
        u32 key = unit->steps[at].key;
        u32 version =
            database->model == MODEL_READ_COMMITTED ? database->latest : session->snapshot[key];
        unit->steps[at].out = with_appends(database->states[version].keys[key], unit, key, at);
    } else if (at == unit->count) {
        struct state next = after(database->states[database->latest], unit);
        bool writes = memcmp(&next, &database->states[database->latest], sizeof(next)) != 0;
        bool commits = may_commit(database, session, writes) && rng_chance(&database->rng, 19, 20);
        unit->status = commits ? OPERATION_OK : OPERATION_FAIL;
        if (commits && writes)
            database->states[++database->latest] = next;
    } else {
        unit->t1 = database->now;
        unit->status = rng_chance(&database->rng, 1, 8) ? OPERATION_UNKNOWN : unit->status;
        session->unit = NULL;
    }
}

/* Runs so many transactions, and returns the final state. Some events share their time. */
static struct state simulate(enum model model, u64 seed, struct unit *units, u32 count)
{
    struct database database = {.model = model};
    struct session sessions[CLIENTS] = {{0}};
    rng_init(&database.rng, seed);
    u32 clients = 1 + below(&database.rng, CLIENTS);
    for (u32 begun = 0, open = 0; begun < count || open > 0;) {
        struct session *session = &sessions[below(&database.rng, clients)];
        database.now += rng_chance(&database.rng, 3, 4);
        if (session->unit != NULL) {
            proceed(&database, session);
            open -= session->unit == NULL;
        } else if (begun < count) {
            begin(&database, session, &units[begun++]);
            open++;
        }
    }
    return database.states[database.latest];
}

/* Changes one reply, which may or may not make the history invalid. */
static void corrupt(struct rng *rng, struct unit *units, u32 count)
{
    struct unit *unit = &units[below(rng, count)];
    struct values *out = &unit->steps[below(rng, unit->count)].out;
    u32 choice = below(rng, 5), at = below(rng, out->count + 1);
    if (choice == 0) {
        unit->status = (enum operation_status)below(rng, 3);
    } else if (choice == 1) {
        out->count = at;
    } else if (choice == 2 && at + 1 < out->count) {
        u32 first = out->items[at];
        out->items[at] = out->items[at + 1];
        out->items[at + 1] = first;
    } else if (out->count < LIST_MAX) {
        out->items[out->count++] = 1 + below(rng, 3);
    }
}

/* ---- the exhaustive search ---- */

struct trial {
    enum isolation level;
    const struct unit *units;
    u32 count;
    struct state states[SEARCHED_MAX + 1];
};

static bool explains(const struct state *state, const struct unit *unit, u32 at)
{
    const struct access *step = &unit->steps[at];
    struct values seen = with_appends(state->keys[step->key], unit, step->key, at);
    return unit->status != OPERATION_OK || step->value != 0 ||
           (seen.count == step->out.count &&
            memcmp(seen.items, step->out.items, seen.count * sizeof(u32)) == 0);
}

/* Whether the transaction may commit after `depth` others. */
static bool may_follow(const struct trial *trial, const struct unit *unit, u32 depth)
{
    u32 everything = (1U << unit->count) - 1, ever = 0;
    for (u32 from = trial->level >= ISOLATION_SERIALIZABLE ? depth : 0; from <= depth; from++) {
        u32 fitting = 0;
        for (u32 i = 0; i < unit->count; i++) {
            u32 key = unit->steps[i].key;
            if (explains(&trial->states[from], unit, i) &&
                (unit->steps[i].value == 0 ||
                 trial->states[from].keys[key].count == trial->states[depth].keys[key].count))
                fitting |= 1U << i;
        }
        ever |= fitting;
        if ((trial->level == ISOLATION_READ_COMMITTED ? ever : fitting) == everything)
            return true;
    }
    return false;
}

static bool has_order(struct trial *trial, u32 placed, u32 depth)
{
    u64 deadline = UINT64_MAX; /* the first reply to a committed transaction that is left */
    for (u32 i = 0; i < trial->count; i++)
        if ((placed & 1U << i) == 0 && trial->units[i].status == OPERATION_OK)
            deadline = u64_min(deadline, trial->units[i].t1);
    for (u32 i = 0; deadline != UINT64_MAX && i < trial->count; i++) {
        const struct unit *unit = &trial->units[i];
        if ((placed & 1U << i) != 0 || unit->status == OPERATION_FAIL ||
            (trial->level == ISOLATION_STRICT && deadline < unit->t0) ||
            !may_follow(trial, unit, depth))
            continue;
        trial->states[depth + 1] = after(trial->states[depth], unit);
        if (has_order(trial, placed | 1U << i, depth + 1))
            return true;
    }
    return deadline == UINT64_MAX;
}

/* ---- histories ---- */

static const struct text *list_text(struct history *history, const u32 *items, u32 count)
{
    char text[4 * LIST_MAX];
    size_t size = 0;
    for (u32 i = 0; i < count; i++)
        size += (size_t)snprintf(text + size, sizeof(text) - size, "%u ", items[i]);
    return count == 0 ? NULL : history_text(history, text, size);
}

static void record(struct history *history, const struct unit *units, u32 count, bool final)
{
    for (const struct unit *unit = units; unit < units + count; unit++) {
        u64 number = history->count + 1;
        for (const struct access *step = unit->steps; step < unit->steps + unit->count; step++) {
            bool has_out = step->value == 0 && unit->status == OPERATION_OK;
            struct operation operation = {
                .transaction = number,
                .kind = step->value == 0 ? OPERATION_GET : OPERATION_APPEND,
                .status = unit->status,
                .key = history_text(history, &"xyz"[step->key], 1),
                .value = list_text(history, &step->value, step->value != 0),
                .out = list_text(history, step->out.items, has_out ? step->out.count : 0),
                .final = final,
                .t0 = unit->t0,
                .t1 = unit->t1};
            operation.found = operation.out != NULL;
            history_add(history, &operation);
        }
    }
}

static bool is_kept(const struct history *history, enum isolation level, u32 *anomalies)
{
    struct isolation_result result;
    isolation_check(history, level, &no_limits, &result);
    isolation_result_deinit(&result);
    ASSERT(result.verdict == ISOLATION_KEPT || result.verdict == ISOLATION_VIOLATED);
    *anomalies |= result.anomalies;
    return result.verdict == ISOLATION_KEPT;
}

/* Where an append's element is in what a read returned, or NULL. Elements have one digit. */
static const u8 *position(const struct operation *read, const struct operation *append)
{
    if (read->key != append->key || read->out == NULL)
        return NULL;
    return memmem(read->out->data, read->out->size, append->value->data, append->value->size);
}

static bool is_proven(const struct analysis *analysis, const struct dependency *arrow)
{
    if (arrow->kind == REAL_TIME)
        return analysis_head(analysis, arrow->from)->t1 < analysis_head(analysis, arrow->to)->t0;
    const struct operation *from = analysis_operation(analysis, arrow->from_operation);
    const struct operation *to = analysis_operation(analysis, arrow->to_operation);
    if (from->key != to->key || analysis->steps[arrow->to_operation].transaction != arrow->to ||
        analysis->steps[arrow->from_operation].transaction != arrow->from)
        return false;
    if (arrow->kind != WRITE_WRITE)
        return arrow->kind == WRITE_READ ? position(to, from) != NULL : position(from, to) == NULL;
    for (u32 at = 0; at < analysis->history->count; at++) {
        const struct operation *read = analysis_operation(analysis, at);
        if (position(read, from) != NULL &&
            (position(read, to) == NULL || position(read, from) < position(read, to)))
            return true;
    }
    return false;
}

static bool has_true_cycles(const struct history *history)
{
    struct analysis analysis = {.history = history};
    bool is_true = analysis_index(&analysis) && versions_infer(&analysis);
    dependencies_infer(&analysis);
    cycles_find(&analysis);
    for (enum anomaly anomaly = 0; anomaly < ANOMALY_COUNT; anomaly++) {
        u32 length;
        const struct dependency *cycle =
            dependencies_in(&analysis.examples[anomaly].cycle, &length);
        for (u32 i = 0; i < length; i++)
            is_true &= cycle[i].to == cycle[(i + 1) % length].from &&
                       cycle[i].from != cycle[i].to && is_proven(&analysis, &cycle[i]);
    }
    analysis_deinit(&analysis);
    return is_true;
}

static bool has_two_digits(const struct unit *units, u32 count)
{
    for (u32 i = 0; i < count * STEPS_MAX; i++)
        if (units[i / STEPS_MAX].steps[i % STEPS_MAX].value > 9)
            return true;
    return false;
}

START_TEST(isolation_check__agrees_with_an_exhaustive_search)
{
    const char *given = getenv("HISTORY_SEEDS");
    u64 seeds = u64_max(given == NULL ? 0 : strtoull(given, NULL, 10), 20000);
    u32 anomalies = 0, weakest_broken[ISOLATION_COUNT + 1] = {0};
    for (u64 seed = 0; seed < seeds; seed++) {
        struct unit units[SEARCHED_MAX];
        struct history history;
        struct rng rng;
        rng_init(&rng, ~seed);
        u32 count = 2 + below(&rng, SEARCHED_MAX - 1), kept = 0;
        simulate((enum model)(seed % MODEL_COUNT), seed, units, count);
        while (rng_chance(&rng, 1, 2))
            corrupt(&rng, units, count);
        history_init(&history);
        record(&history, units, count, false);
        for (enum isolation level = 0; level < ISOLATION_COUNT; level++) {
            struct trial trial = {.level = level, .units = units, .count = count};
            bool expected = has_order(&trial, 0, 0);
            if (is_kept(&history, level, &anomalies) != expected)
                ck_abort_msg("seed %lu: %s should be %d", seed, isolation_name(level), expected);
            kept += expected;
        }
        if (!has_two_digits(units, count) && !has_true_cycles(&history))
            ck_abort_msg("seed %lu: the history does not prove an arrow", seed);
        weakest_broken[kept]++;
        history_deinit(&history);
    }
    for (size_t i = 0; i < ARRAY_LENGTH(weakest_broken); i++)
        ck_assert_uint_gt(weakest_broken[i], 50);
    for (enum anomaly anomaly = ANOMALY_LOST_APPEND + 1; anomaly < ANOMALY_COUNT; anomaly++)
        ck_assert_msg((anomalies & 1U << anomaly) != 0, "no %s", anomaly_title(anomaly));
}
END_TEST

/* With or without a final read, each model keeps its level and is caught at the next one. */
START_TEST(isolation_check__tells_the_model_databases_apart)
{
    enum { TRANSACTIONS = 40, SEEDS = 200 };
    for (enum isolation level = 0; level < ISOLATION_COUNT; level++) {
        u32 caught = 0, anomalies = 0;
        for (u64 seed = 0; seed < SEEDS; seed++) {
            struct unit units[TRANSACTIONS];
            struct state last = simulate((enum model)level, seed, units, TRANSACTIONS);
            struct unit final = {.count = KEYS, .t0 = 9999, .t1 = 9999, .status = OPERATION_OK};
            for (u32 key = 0; key < KEYS; key++)
                final.steps[key] = (struct access){.key = key, .out = last.keys[key]};
            struct history history;
            history_init(&history);
            record(&history, units, TRANSACTIONS, false);
            record(&history, &final, seed % 2, true);
            ck_assert_msg(is_kept(&history, level, &anomalies), "%s, seed %lu",
                          isolation_name(level), seed);
            caught += level < ISOLATION_STRICT && !is_kept(&history, level + 1, &anomalies);
            history_deinit(&history);
        }
        ck_assert_msg(level == ISOLATION_STRICT || caught > SEEDS / 4, "%s: %u",
                      isolation_name(level), caught);
    }
}
END_TEST

/* Each transaction misses the append of the next, and the last that of the first. */
START_TEST(isolation_check__finds_a_cycle_beyond_the_budget_for_short_ones)
{
    enum { LENGTH = 50000 };
    struct history history;
    history_init(&history);
    for (u32 i = 0; i < 2 * LENGTH; i++) {
        u32 key = (i / 2 + i % 2) % LENGTH;
        struct operation operation = {.transaction = 1 + i / 2,
                                      .kind = i % 2 == 0 ? OPERATION_APPEND : OPERATION_GET,
                                      .status = OPERATION_OK,
                                      .key = history_text(&history, &key, sizeof(key)),
                                      .value = i % 2 == 0 ? history_text(&history, "1 ", 2) : NULL};
        history_add(&history, &operation);
    }
    u32 anomalies = 0;
    ck_assert(is_kept(&history, ISOLATION_SNAPSHOT, &anomalies));
    ck_assert(!is_kept(&history, ISOLATION_SERIALIZABLE, &anomalies));
    ck_assert_uint_eq(anomalies, 1U << ANOMALY_WRITE_SKEW);
    history_deinit(&history);
}
END_TEST

UNIT_MAIN("isolation")
