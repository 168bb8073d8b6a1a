/* check_sim_explore.c - the systematic search: its moves, exceptions, order and scenarios. */
#include <ctype.h>
#include <unistd.h>

#include "test/unit/support/scenario_unit.h"

#include "tools/raftsim/explore/child.h"
#include "tools/raftsim/explore/counterexample.h"
#include "tools/raftsim/explore/novelty.h"
#include "tools/raftsim/explore/search.h"
#include "tools/raftsim/world/checkpoint.h"

#define S(id)               (1 << (id))
#define MOVE(kind, servers) {MOVE_##kind, (servers), 0, 0}
#define PATH(name, ...)                                                             \
    {                                                                               \
        start_of(name), sizeof((struct move[]){__VA_ARGS__}) / sizeof(struct move), \
        {                                                                           \
            __VA_ARGS__                                                             \
        }                                                                           \
    }
/* Server 3 comes back on a copy that lacks a write, and has forgotten its later start. */
#define STALE_COPY                                                                 \
    MOVE(COPY, S(3)), MOVE(RESTART, S(3)), MOVE(ISOLATE, S(2)), MOVE(WRITE, S(1)), \
        MOVE(CRASH, S(3)), MOVE(ROLL_BACK, S(3))

static const struct walk_options usual = {.design = CLUSTER_MIXED, .seed = 1};

static u32 start_of(const char *name)
{
    u32 start = 0;
    while (strcmp(explore_starts[start].name, name) != 0)
        start++;
    return start;
}

/* ---- walks, each in a process of its own ---- */

struct outcome {
    struct walk_options options;
    struct path path;
    struct move next;
    bool followed;
    enum exception exception; /* of the next move */
    struct view view;
    char property[PROPERTY_SIZE];
    u64 events;
    u64 now_ns;
    struct script script;
};

static void observe(void *context)
{
    struct outcome *outcome = context;
    struct walk walk;
    outcome->followed = walk_path(&walk, &outcome->options, &outcome->path, &outcome->script);
    outcome->exception = exception_of(&walk.situation, outcome->next);
    view_take(&outcome->view, &walk.situation, outcome->path.start);
    walk_close(&walk);
    const struct cluster_failure *failure = cluster_failure(walk.situation.cluster);
    (void)snprintf(outcome->property, PROPERTY_SIZE, "%s",
                   failure != NULL ? failure->property : "");
    outcome->events = cluster_event_count(walk.situation.cluster);
    outcome->now_ns = cluster_now_ns(walk.situation.cluster);
}

static struct outcome *outcome_of(const struct walk_options *options, struct path path,
                                  struct move next)
{
    struct outcome *outcome = child_share(sizeof(*outcome));
    *outcome = (struct outcome){.options = *options, .path = path, .next = next};
    ck_assert_int_eq(child_run(observe, outcome), 0);
    return outcome;
}

static struct outcome *walked(struct path path)
{
    struct outcome *outcome = outcome_of(&usual, path, (struct move)MOVE(WAIT, 0));
    ck_assert_msg(outcome->followed, "a move was refused after\n%s", outcome->script.text);
    return outcome;
}

START_TEST(walk__every_move_is_replayed_step_for_step_by_its_script)
{
    const struct path paths[] = {
        PATH("3", MOVE(WRITE, S(2)), MOVE(READ, S(3)), MOVE(BULK_WRITE, 0), MOVE(WAIT, 0),
             MOVE(CRASH, S(2)), MOVE(FAIL_STARTS, S(2)), MOVE(FAIL_OVER, S(3)), MOVE(HEAL, 0)),
        PATH("3", MOVE(WIPE, S(3)), MOVE(COPY, S(3)), MOVE(READMIT, S(3)), MOVE(ROLL_BACK, S(3)),
             MOVE(DISCONNECT, S(1))),
        PATH("5", MOVE(MOUNT_EMPTY, S(2)), MOVE(ORIGINAL_RETURNS, S(2)), MOVE(SECOND_CLUSTER, S(3)),
             MOVE(ISOLATE, S(4))),
        PATH("1", MOVE(ADD, 0), MOVE(ADD_LEARNER, 0), MOVE(PROMOTE, S(3)), MOVE(DEMOTE, S(2)),
             MOVE(REMOVE, S(2)), MOVE(TRANSFER, S(3))),
        PATH("grown", MOVE(REPLACE, S(2)), MOVE(SNAPSHOT, S(1)), MOVE(FILL_DISK, S(3)),
             MOVE(FREE_DISK, S(3)), MOVE(DIVERGE, S(3)), MOVE(REPAIR, S(3))),
        PATH("old", MOVE(UPGRADE, S(2)), MOVE(RESTORE, S(1)), MOVE(FORCE_NEW, S(1))),
        PATH("slow", {MOVE_WRITE, S(1), 2, S(1)}),
        PATH("new", MOVE(RESTART, S(3))),
    };
    u64 kinds = 0;
    for (size_t i = 0; i < ARRAY_LENGTH(paths); i++) {
        const struct outcome *outcome = walked(paths[i]);
        struct scenario *scenario = scenario_of(outcome->script.text);
        struct play_result result;
        struct error error;
        const struct play_options options = {.design = usual.design, .seed = usual.seed};
        ck_assert_int_eq(scenario_play(scenario, &options, &result, &error), ERROR_NONE);
        ck_assert_msg(result.held, "%s\n%s", result.failure.text, outcome->script.text);
        ck_assert_uint_eq(result.events, outcome->events);
        ck_assert_uint_eq(result.virtual_ns, outcome->now_ns);
        scenario_destroy(scenario);
        for (u32 at = 0; at < paths[i].count; at++)
            kinds |= 1ULL << paths[i].moves[at].kind;
    }
    ck_assert_uint_eq(kinds, (1ULL << MOVE_KIND_END) - 1);
}
END_TEST

START_TEST(walk__refuses_a_move_without_meaning_and_a_cut_that_never_comes)
{
    const struct move none = MOVE(WAIT, 0);
    ck_assert(!outcome_of(&usual, (struct path)PATH("3", MOVE(REPAIR, S(2))), none)->followed);
    ck_assert(!outcome_of(&usual, (struct path)PATH("3", {MOVE_WAIT, 0, 1, S(1)}), none)->followed);
}
END_TEST

/* ---- exceptions ---- */

START_TEST(exceptions__each_excludes_its_move_and_no_more)
{
    const struct {
        struct path path;
        struct move next;
        enum exception exception;
    } cases[] = {
        {PATH("3", MOVE(COPY, S(3))), MOVE(ROLL_BACK, S(3)), EXCEPTION_SAME_RUN},
        {PATH("3", MOVE(COPY, S(3)), MOVE(RESTART, S(3))), MOVE(ROLL_BACK, S(3)), EXCEPTION_NONE},
        {PATH("3", MOVE(COPY, S(3)), MOVE(ISOLATE, S(2)), MOVE(RESTART, S(3))),
         MOVE(ROLL_BACK, S(3)), EXCEPTION_NO_WITNESS},
        {PATH("new", MOVE(COPY, S(1)), MOVE(RESTART, S(1) | S(2) | S(3)), MOVE(WIPE, S(1)),
              MOVE(CRASH, S(2)), MOVE(WIPE, S(3))),
         MOVE(ROLL_BACK, S(1)), EXCEPTION_NO_WITNESS},
        {PATH("5", MOVE(CRASH, S(1)), MOVE(WIPE, S(5)), MOVE(READMIT, S(5)), MOVE(COPY, S(5)),
              MOVE(RESTART, S(5))),
         MOVE(ROLL_BACK, S(5)), EXCEPTION_NO_WITNESS},
        {PATH("3", MOVE(COPY, S(3)), MOVE(WIPE, S(3)), MOVE(READMIT, S(3))), MOVE(ROLL_BACK, S(3)),
         EXCEPTION_NONE},
        {PATH("3", STALE_COPY), MOVE(WIPE, S(2)), EXCEPTION_NO_WITNESS},
        {PATH("3", STALE_COPY), MOVE(ORIGINAL_RETURNS, S(3)), EXCEPTION_COPY_HAS_RUN},
        {PATH("1", MOVE(COPY, S(1)), MOVE(ADD, 0), MOVE(RESTART, S(1))), MOVE(ROLL_BACK, S(1)),
         EXCEPTION_SOLE_VOTER},
        {PATH("3", MOVE(WIPE, S(2))), MOVE(WIPE, S(3)), EXCEPTION_NONE},
        {PATH("new", MOVE(CRASH, S(2)), MOVE(RESTART, S(3))), MOVE(WIPE, S(3)),
         EXCEPTION_MISSED_RECORD},
        {PATH("3", MOVE(MOUNT_EMPTY, S(3))), MOVE(READMIT, S(3)), EXCEPTION_SUBSTITUTE_RECORDED},
        {PATH("3", MOVE(SECOND_CLUSTER, S(4))), MOVE(WIPE, S(3)), EXCEPTION_JOINS_ANY},
        {PATH("3", MOVE(ISOLATE, S(3)), MOVE(WRITE, S(1))), MOVE(RESTORE, S(3)),
         EXCEPTION_INCOMPLETE_SOURCE},
        {PATH("3", MOVE(ISOLATE, S(3))), MOVE(DIVERGE, S(3)), EXCEPTION_UNDETECTED_DIVERGENCE},
        {PATH("new", MOVE(WRITE, S(1))), MOVE(MOUNT_EMPTY, S(1)), EXCEPTION_MISSED_RECORD},
        {PATH("1", MOVE(ADD, 0), MOVE(DIVERGE, S(1))), MOVE(REMOVE, S(2)),
         EXCEPTION_INTACT_REMOVED},
        {PATH("1", MOVE(ADD, 0), MOVE(DIVERGE, S(1))), MOVE(DEMOTE, S(2)), EXCEPTION_NONE},
        {PATH("1", MOVE(WRITE, S(1))), MOVE(DIVERGE, S(1)), EXCEPTION_DIVERGED_MAJORITY},
        {PATH("1", MOVE(ADD, 0), MOVE(DIVERGE, S(1))), MOVE(DEMOTE, S(1)), EXCEPTION_NONE},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        const struct outcome *outcome = outcome_of(&usual, cases[i].path, cases[i].next);
        ck_assert_msg(outcome->followed && outcome->exception == cases[i].exception,
                      "case %zu gives exception %d", i, outcome->exception);
    }
}
END_TEST

START_TEST(exceptions__each_is_in_the_guarantees)
{
    static const char *const pages[] = {"docs/guarantees.md", "docs/specification.md"};
    static char text[256 * 1024];
    size_t size = 0;
    for (size_t i = 0; i < ARRAY_LENGTH(pages); i++) {
        FILE *file = fopen(pages[i], "re");
        ck_assert_ptr_nonnull(file);
        for (int c; (c = getc(file)) != EOF && size + 1 < sizeof(text);) {
            if (!isspace(c) || (size > 0 && text[size - 1] != ' '))
                text[size++] = (char)(isspace(c) ? ' ' : c);
        }
        ck_assert_int_eq(fclose(file), 0);
    }
    for (u32 exception = EXCEPTION_NONE + 1; exception < EXCEPTION_END; exception++)
        ck_assert_msg(strstr(text, exception_texts[exception].quotation) != NULL,
                      "neither %s nor %s says \"%s\"", pages[0], pages[1],
                      exception_texts[exception].quotation);
}
END_TEST

START_TEST(failed_starts__do_not_hide_a_stale_copy)
{
    const struct path path = PATH("3", STALE_COPY, MOVE(FAIL_STARTS, S(3)), MOVE(FAIL_OVER, S(1)));
    ck_assert_str_eq(walked(path)->property, "");
}
END_TEST

START_TEST(walk__an_intact_majority_serves_after_a_dispute)
{
    const struct outcome *outcome =
        walked((struct path)PATH("3", MOVE(CRASH, S(3)), MOVE(BULK_WRITE, 0), MOVE(WAIT, 0),
                                 MOVE(DIVERGE, S(2)), MOVE(FAIL_OVER, S(2))));
    ck_assert_str_eq(outcome->property, "");
}
END_TEST

START_TEST(counterexample__is_shortened_saved_and_replayed)
{
    const struct walk_options all = {.design = CLUSTER_MIXED, .seed = 1, .plays_exceptions = true};
    struct path path = PATH("1", MOVE(READ, S(1)), MOVE(COPY, S(1)), MOVE(WRITE, S(1)),
                            MOVE(WAIT, 0), MOVE(ROLL_BACK, S(1)));
    const char *property = outcome_of(&all, path, (struct move)MOVE(WAIT, 0))->property;
    char file[] = "/tmp/check_sim_explore.XXXXXX";
    ck_assert_str_ne(property, "");
    ck_assert_int_eq(close(mkstemp(file)), 0);
    ck_assert_ptr_nonnull(freopen("/dev/null", "w", stdout));

    counterexample_shorten(&all, &path, property);
    ck_assert_uint_le(path.count, 3);
    ck_assert(!counterexample_print(&all, &path, "another property", NULL));
    ck_assert(counterexample_print(&all, &path, property, file));
    struct play_request request = {.complaints = stdout};
    ck_assert_int_eq(scenario_play_file(file, &request), 1);
    ck_assert_int_eq(unlink(file), 0);
}
END_TEST

/* ---- states and their order ---- */

START_TEST(view__merges_servers_and_times_but_not_faults)
{
    u64 crashed = walked((struct path)PATH("3", MOVE(CRASH, S(2))))->view.hash;
    ck_assert_uint_eq(
        walked((struct path)PATH("3", MOVE(WRITE, S(1)), MOVE(CRASH, S(3))))->view.hash, crashed);
    ck_assert_uint_ne(
        walked((struct path)PATH("3", MOVE(CRASH, S(3)), MOVE(WRITE, S(1))))->view.hash, crashed);
}
END_TEST

START_TEST(novelty__is_the_smallest_new_set_of_facts)
{
    struct novelty_table *table = child_share(sizeof(*table));
    const struct {
        u8 log, copy, level;
        enum novelty novelty;
    } states[] = {{1, 1, 0, NOVELTY_FACT},
                  {0, 1, 1, NOVELTY_FACT},
                  {1, 0, 1, NOVELTY_PAIR},
                  {1, 1, 1, NOVELTY_TRIPLE},
                  {1, 0, 0, NOVELTY_NONE}};
    for (size_t i = 0; i < ARRAY_LENGTH(states); i++) {
        struct view view = {0};
        u8 *row = view.rows[1 + i]; /* the ID does not matter */
        row[TRAIT_LOG] = states[i].log;
        row[TRAIT_COPY] = states[i].copy;
        row[TRAIT_LEVEL] = states[i].level;
        ck_assert_int_eq(novelty_of(table, &view, 0), states[i].novelty);
    }
}
END_TEST

START_TEST(graph__offers_each_move_once_and_knows_its_complete_depth)
{
    struct graph *graph = graph_create(2);
    struct task root;
    struct task task;
    ck_assert(graph_add(graph, GRAPH_NONE, (struct move){0}, &(struct view){.hash = 1}));
    ck_assert(graph_take(graph, &root));
    ck_assert(
        graph_add(graph, root.state, (struct move)MOVE(WIPE, S(2)), &(struct view){.hash = 3}));
    ck_assert(
        !graph_add(graph, root.state, (struct move)MOVE(WIPE, S(3)), &(struct view){.hash = 3}));
    ck_assert_uint_eq(graph_coverage(graph, 0).complete_depth, 0);
    graph_done(graph, &root);

    u32 offers[MOVE_KIND_END] = {0};
    while (graph_take(graph, &task)) {
        ck_assert_uint_eq(graph_coverage(graph, 0).complete_depth, 1);
        ck_assert_uint_eq(task.path.count, 1);
        ck_assert_uint_eq(task.path.moves[0].servers, S(2));
        for (u32 kind = 0; kind < MOVE_KIND_END; kind++)
            offers[kind] += task_includes(&task, (struct move){.kind = (u8)kind, .servers = S(1)});
        graph_done(graph, &task);
    }
    for (u32 kind = 0; kind < MOVE_KIND_END; kind++)
        ck_assert_uint_eq(offers[kind], 1);
    ck_assert_uint_eq(graph_coverage(graph, 0).complete_depth, 2);
    ck_assert_uint_eq(graph_coverage(graph, 0).states, 2);
    graph_destroy(graph);
}
END_TEST

/* ---- checkpoints ---- */

struct retry {
    struct walk walk;
};

static void disturb(void *context)
{
    struct retry *retry = context;
    ASSERT(walk_move(&retry->walk, (struct move)MOVE(BULK_WRITE, 0)));
    ASSERT(walk_move(&retry->walk, (struct move)MOVE(ADD, 0)));
    ASSERT(walk_move(&retry->walk, (struct move)MOVE(CRASH, S(1))));
}

static void close_after_detours(void *context)
{
    struct retry retry;
    struct outcome *outcome = context;
    struct checkpoint checkpoint = {0};
    checkpoint_prepare();
    ASSERT(walk_path(&retry.walk, &usual, &outcome->path, &outcome->script));
    size_t size = outcome->script.size;
    checkpoint_take(&checkpoint, &retry.walk, sizeof(retry.walk));
    for (int i = 0; i < 3; i++) {
        checkpoint_try(&checkpoint, disturb, &retry);
        outcome->script.size = size;
    }
    walk_close(&retry.walk);
    outcome->events = cluster_event_count(retry.walk.situation.cluster);
    outcome->now_ns = cluster_now_ns(retry.walk.situation.cluster);
}

START_TEST(checkpoint__leaves_no_trace_of_what_was_tried)
{
    const struct path path = PATH("3", MOVE(CRASH, S(3)), MOVE(WRITE, S(2)));
    const struct outcome *direct = walked(path);
    struct outcome *indirect = child_share(sizeof(*indirect));
    indirect->path = path;
    ck_assert_int_eq(child_run(close_after_detours, indirect), 0);
    ck_assert_uint_eq(indirect->events, direct->events);
    ck_assert_uint_eq(indirect->now_ns, direct->now_ns);
}
END_TEST

START_TEST(search__covers_the_same_states_with_one_job_or_several)
{
    struct search_options options = {.walk = usual,
                                     .starts = 1U << start_of("1"),
                                     .depth_max = 1,
                                     .jobs = 1,
                                     .budget_ns = 600 * NS_PER_S};
    struct search_result one;
    struct search_result several;
    explore_search(&options, &one);
    options.jobs = 3;
    explore_search(&options, &several);
    const struct graph_coverage *coverage = &one.starts[start_of("1")];
    ck_assert_uint_eq(one.failures, 0);
    ck_assert_uint_eq(coverage->complete_depth, 1);
    ck_assert_uint_gt(coverage->states, 5);
    ck_assert_uint_gt(coverage->cuts, 5);
    ck_assert_uint_eq(several.starts[start_of("1")].states, coverage->states);
}
END_TEST

UNIT_MAIN("sim_explore")
