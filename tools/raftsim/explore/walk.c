/* walk.c - see walk.h. */
#include "tools/raftsim/explore/walk.h"

#include <inttypes.h>

#include "common/feature.h"
#include "tools/raftsim/checks/availability.h"
#include "tools/raftsim/explore/exceptions.h"
#include "tools/raftsim/explore/moves.h"
#include "tools/raftsim/explore/starts.h"

enum {
    RUNNING_MS = 700, /* after a move: enough for an election, with the default timers */
    WAITING_MS = 4000 /* outlasts client timeouts, and the leader's patience with a follower */
};

static struct scenario *parse(const char *text, size_t size)
{
    struct scenario *scenario;
    struct error error;
    if (scenario_parse(text, size, "explore", &scenario, &error) != ERROR_NONE)
        error_print("raftsim", &error);
    ASSERT(scenario != NULL);
    return scenario;
}

/* Plays the lines that were added to the script. */
static void play(struct walk *walk)
{
    char text[1024];
    int size =
        snprintf(text, sizeof(text), "cluster %u\n%s",
                 cluster_server_count(walk->situation.cluster), walk->script->text + walk->played);
    ASSERT(size > 0 && (size_t)size < sizeof(text));
    struct scenario *scenario = parse(text, (size_t)size);
    walk->played = walk->script->size;
    player_play(walk->player, scenario->first);
    ASSERT(walk->error.code == ERROR_NONE);
    scenario_destroy(scenario);
}

static bool has_failed(const struct walk *walk)
{
    return cluster_failure(walk->situation.cluster) != NULL;
}

void walk_begin(struct walk *walk, const struct walk_options *options, u32 start,
                struct script *script)
{
    const struct start *from = &explore_starts[start];
    *walk = (struct walk){
        .options = *options,
        .play = {.design = options->design, .seed = options->seed, .skip_protobuf = true},
        .script = script};
    script->size = 0;
    script_add(script, "%sdesign %s\nseed %" PRIu64 "\n%s", from->header,
               play_design_word(options->design), options->seed, start_options);
    if (from->previous_level)
        script_add(script, "feature %d\n", FEATURE_LIBRARIES);
    script_add(script, "\n%s", from->statements);
    walk->played = script->size;
    const struct scenario *scenario = walk->start = parse(script->text, script->size);
    ASSERT(player_create(scenario, &walk->play, &walk->player, &walk->error) == ERROR_NONE);
    player_play(walk->player, scenario->first);
    situation_init(&walk->situation, player_cluster(walk->player));
}

/* Does what `run` does, and looks at every state change. Returns whether it has stopped at the cut.
 */
static bool run(struct walk *walk, u32 duration_ms, u32 cut)
{
    struct situation *situation = &walk->situation;
    u64 deadline_ns = cluster_now_ns(situation->cluster) + duration_ms * NS_PER_MS;
    script_add(walk->script, "run %ums", duration_ms);
    if (cut != 0)
        script_add(walk->script, " changes %u", cut);
    script_add(walk->script, "\n");
    walk->played = walk->script->size;
    for (u32 number = 1; state_change_await(situation->cluster, deadline_ns, &situation->change);
         number++) {
        situation_update(situation);
        if (number == cut)
            return true;
        if (walk->at_change != NULL)
            walk->at_change(walk->context, number);
    }
    situation->change = (struct state_change){0};
    situation_update(situation);
    return false;
}

void walk_crash(struct walk *walk, cluster_set victims)
{
    move_write(&walk->situation, (struct move){.kind = MOVE_CRASH, .servers = (u8)victims},
               walk->moves, walk->script);
    play(walk);
    (void)run(walk, RUNNING_MS, 0);
}

bool walk_move(struct walk *walk, struct move move)
{
    struct situation *situation = &walk->situation;
    if (!move_applies(situation, move) ||
        (!walk->options.plays_exceptions && exception_of(situation, move) != EXCEPTION_NONE))
        return false;
    script_add(walk->script, "\n# %u. %s%s%s%s\n", ++walk->moves, move_name(move.kind),
               move.servers != 0 ? " " : "", script_servers(move.servers).text,
               move.cut != 0 ? ", cut short by a crash" : "");
    move_write(situation, move, walk->moves, walk->script);
    play(walk);
    bool at_cut = run(walk, move.kind == MOVE_WAIT ? WAITING_MS : RUNNING_MS, move.cut);
    if (at_cut && move.victims != 0)
        walk_crash(walk, move.victims);
    return at_cut || move.cut == 0 || has_failed(walk);
}

bool walk_path(struct walk *walk, const struct walk_options *options, const struct path *path,
               struct script *script)
{
    walk_begin(walk, options, path->start, script);
    for (u32 i = 0; i < path->count && !has_failed(walk); i++) {
        if (!walk_move(walk, path->moves[i]))
            return false;
    }
    return true;
}

/* ---- closing ---- */

/* The line is written first, in case the check aborts. It is negated if the check has found no
 * majority to ask. */
static void check_availability(struct walk *walk)
{
    struct cluster *cluster = walk->situation.cluster;
    struct script *script = walk->script;
    if (has_failed(walk) || availability_majority(cluster) == 0)
        return;
    size_t before = script->size;
    script_add(script, "expect available\n");
    enum availability result = availability_check(cluster);
    if (result == AVAILABILITY_NO_MAJORITY) {
        script->size = before;
        script_add(script, "not expect available\n");
    }
    walk->played = script->size;
    situation_update(&walk->situation);
}

/* A server that has stopped by itself would escape the check of availability. */
static void check_running(struct walk *walk)
{
    const struct situation *situation = &walk->situation;
    FOR_SERVERS(id, situation->members & ~situation->running)
    {
        const struct host *host = &situation->hosts[id];
        bool by_error = cluster_stop_reason(situation->cluster, id)->code != ERROR_NONE;
        if (host->up && host->mount == MOUNT_OWN && by_error && !has_failed(walk)) {
            script_add(walk->script, "not expect stopped %u\n", id);
            play(walk);
        }
    }
}

/* Leaves time for an election, so that the next step cannot hide its outcome. */
static void recover(struct walk *walk, struct move move)
{
    if (has_failed(walk) || !move_applies(&walk->situation, move))
        return;
    move_write(&walk->situation, move, walk->moves, walk->script);
    play(walk);
    u64 timeout_ms = walk->start->election_timeout.max_ns / NS_PER_MS;
    (void)run(walk, (u32)timeout_ms + RUNNING_MS / 2, 0);
    check_running(walk);
    check_availability(walk);
}

void walk_close(struct walk *walk)
{
    if (has_failed(walk))
        return;
    walk->at_change = NULL;
    script_add(walk->script, "\n# The checks of every state.\n");
    check_running(walk);
    check_availability(walk);
    recover(walk, (struct move){.kind = MOVE_HEAL});
    cluster_set down = walk->situation.members & ~walk->situation.running;
    recover(walk, (struct move){.kind = MOVE_RESTART, .servers = (u8)down});
    if (has_failed(walk))
        return;
    script_add(walk->script, "expect replied\n");
    play(walk);
    situation_update(&walk->situation);
    cluster_finish(walk->situation.cluster);
}
