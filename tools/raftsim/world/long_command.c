/* long_command.c - see long_command.h. */
#include "tools/raftsim/world/long_command.h"

#include "tools/raftsim/world/inside.h"

#define REPORT_NS (10 * NS_PER_MS)

void long_command_plan(struct cluster *cluster, bool is_read, u64 duration_ns, u64 until_ns)
{
    cluster->long_command =
        (struct long_command){.duration_ns = duration_ns,
                              .until_ns = u64_max(until_ns, cluster->long_command.until_ns),
                              .is_read = is_read};
}

static bool is_planned(const struct cluster *cluster, const struct machine_context *context,
                       bool is_read)
{
    const struct long_command *command = &cluster->long_command;
    return cluster->world.now_ns < command->until_ns && command->is_read == is_read &&
           context->progress != NULL;
}

static void execute(struct sim_server *server, const struct machine_context *context)
{
    struct world *world = &server->cluster->world;
    struct long_command *command = &server->cluster->long_command;
    u64 percent = 50 + world_stream(world, "long", command->until_ns + server->id) % 101;
    u64 end_ns = u64_min(world->now_ns + command->duration_ns / 100 * percent, command->until_ns);
    story_note(server->cluster, server->id, "LongCommand");
    server->witness.is_executing = true;
    while (world->now_ns < end_ns) {
        context->progress->report(context->progress);
        coroutine_sleep(world, u64_min(REPORT_NS, end_ns - world->now_ns));
    }
    server->witness.is_executing = false;
    command->ended_ns = world->now_ns;
}

bool long_command_is_entry(struct sim_server *server, const struct machine_context *context)
{
    struct long_command *command = &server->cluster->long_command;
    if (!is_planned(server->cluster, context, false))
        return false;
    if (!command->has_begun && context->id.index > server->cluster->checks.acknowledged.last) {
        command->has_begun = true;
        command->index = context->id.index;
    }
    return command->index == context->id.index;
}

void long_command_apply(struct sim_server *server, const struct machine_context *context)
{
    if (long_command_is_entry(server, context))
        execute(server, context);
}

void long_command_read(struct sim_server *server, const struct machine_context *context)
{
    struct long_command *command = &server->cluster->long_command;
    if (!is_planned(server->cluster, context, true) || command->has_begun)
        return;
    command->has_begun = true;
    execute(server, context);
}
