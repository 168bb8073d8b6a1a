/* summary.c - see summary.h. */
#include "tools/raftsim/explore/summary.h"

#include <inttypes.h>

enum { BAR_WIDTH = 20, LINE_WIDTH = 100 };

static u64 states_of(const struct search_result *result)
{
    u64 states = 0;
    for (u32 start = 0; start < STARTS; start++)
        states += result->starts[start].states;
    return states;
}

static u64 moves_of(const struct search_result *result)
{
    u64 moves = result->cut;
    for (u32 kind = 0; kind < MOVE_KIND_END; kind++)
        moves += result->played[kind];
    return moves;
}

static double seconds(u64 ns)
{
    return (double)ns / (double)NS_PER_S;
}

void summary_show_progress(const struct search_options *options, const struct search_result *result)
{
    char bar[BAR_WIDTH + 1] = "";
    u64 used_ns = options->counts_cpu ? result->cpu_ns : result->wall_ns;
    for (u64 i = 0; i < BAR_WIDTH; i++)
        bar[i] = (i + 1) * (options->budget_ns / BAR_WIDTH) <= used_ns ? '#' : '.';
    (void)fprintf(
        stderr,
        "%s[%s] %.0f of %.0f s, %" PRIu64 " states, %" PRIu64 " moves, %" PRIu64 " failed%s",
        options->terminal ? "\r" : "", bar, seconds(used_ns), seconds(options->budget_ns),
        states_of(result), moves_of(result), result->failures, options->terminal ? "\033[K" : "\n");
}

void summary_clear_progress(const struct search_options *options)
{
    if (options->terminal && options->progress_ns != 0)
        (void)fputs("\r\033[K", stderr);
}

void summary_print_finding(const struct search_result *result, const struct path *path,
                           const char *property)
{
    u32 depth = path_depth(path);
    bool shortest = depth <= result->starts[path->start].complete_depth + 1;
    (void)printf("\"%s\" is violated: found after %" PRIu64 " states, %" PRIu64
                 " moves and %.1f CPU seconds.\n"
                 "From the start \"%s\" it takes %u move%s; %s.\n",
                 property, states_of(result), moves_of(result), seconds(result->cpu_ns),
                 explore_starts[path->start].name, depth, depth == 1 ? "" : "s",
                 shortest ? "every shorter path has been searched" : "none can be left out");
}

static void print_starts(const struct search_options *options, const struct search_result *result)
{
    (void)printf("%-6s %9s %9s %11s %15s %8s\n", "start", "states", "cuts", "unexpanded",
                 "complete depth", "deepest");
    for (u32 start = 0; start < STARTS; start++) {
        const struct graph_coverage *coverage = &result->starts[start];
        if ((options->starts >> start & 1) != 0)
            (void)printf("%-6s %9" PRIu64 " %9" PRIu64 " %11" PRIu64 " %15u %8u%s\n",
                         explore_starts[start].name, coverage->states, coverage->cuts,
                         coverage->waiting, coverage->complete_depth, coverage->deepest,
                         coverage->full ? "  (the table of states is full)" : "");
    }
}

static void print_moves(const struct search_result *result)
{
    int column = printf("Moves played: crash at a cut %" PRIu64, result->cut);
    for (u32 kind = 0; kind < MOVE_KIND_END; kind++) {
        char item[64];
        int size =
            snprintf(item, sizeof(item), "%s %" PRIu64, move_name(kind), result->played[kind]);
        bool wraps = column + size + 3 > LINE_WIDTH;
        (void)printf(",%s%s", wraps ? "\n  " : " ", item);
        column = (wraps ? 0 : column) + size + 2;
    }
    (void)printf("\n");
}

static void print_exceptions(const struct search_result *result)
{
    const char *heading = "Moves left out, as exceptions to the guarantees:\n";
    for (u32 exception = EXCEPTION_NONE + 1; exception < EXCEPTION_END; exception++) {
        if (result->excluded[exception] == 0)
            continue;
        (void)printf("%s%9" PRIu64 "  %s\n", heading, result->excluded[exception],
                     exception_texts[exception].what);
        heading = "";
    }
}

void summary_print(const struct search_options *options, const struct search_result *result)
{
    print_starts(options, result);
    print_moves(result);
    print_exceptions(result);
    (void)printf("This is no proof: similar states were merged, and each move had one timing "
                 "(design %s, seed %" PRIu64 ").\n",
                 play_design_word(options->walk.design), options->walk.seed);
    (void)printf("%s%" PRIu64 " states, %" PRIu64 " moves, %" PRIu64
                 " failed, %.1f s (%.1f CPU seconds)\n",
                 result->interrupted ? "interrupted: " : "", states_of(result), moves_of(result),
                 result->failures, seconds(result->wall_ns), seconds(result->cpu_ns));
}
