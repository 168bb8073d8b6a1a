/* checkpoint.c - see checkpoint.h. */
#include "tools/raftsim/world/checkpoint.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tools/raftsim/world/world.h"

struct region {
    void *address;
    size_t size;
};

void checkpoint_prepare(void)
{
    sim_keep_memory();
    if (FIBER_CAN_BE_COPIED)
        sim_use_arena();
}

static void save(void *context, void *address, size_t size)
{
    struct checkpoint *checkpoint = context;
    const struct region region = {address, size};
    size_t needed = checkpoint->size + sizeof(region) + size;
    if (needed > checkpoint->capacity) {
        u8 *bytes = realloc(checkpoint->bytes, 2 * needed);
        ASSERT(bytes != NULL);
        checkpoint->bytes = bytes;
        checkpoint->capacity = 2 * needed;
    }
    memcpy(checkpoint->bytes + checkpoint->size, &region, sizeof(region));
    memcpy(checkpoint->bytes + checkpoint->size + sizeof(region), address, size);
    checkpoint->size = needed;
}

void checkpoint_take(struct checkpoint *checkpoint, void *extra, size_t size)
{
    if (!FIBER_CAN_BE_COPIED)
        return;
    checkpoint->size = 0;
    checkpoint->newest_stack = sim_stacks()->newest;
    sim_each_region(save, checkpoint);
    fiber_pool_each_region(sim_stacks(), save, checkpoint);
    save(checkpoint, extra, size);
}

void checkpoint_deinit(struct checkpoint *checkpoint)
{
    free(checkpoint->bytes);
    *checkpoint = (struct checkpoint){0};
}

static void try_in_child(void (*work)(void *context), void *context)
{
    int status = 0;
    pid_t pid = fork();
    ASSERT(pid >= 0);
    if (pid == 0) {
        work(context);
        _exit(0);
    }
    while (waitpid(pid, &status, 0) < 0)
        ASSERT(errno == EINTR);
    if (status != 0)
        abort(); /* the child has said why */
}

void checkpoint_try(const struct checkpoint *checkpoint, void (*work)(void *context), void *context)
{
    if (!FIBER_CAN_BE_COPIED) {
        try_in_child(work, context);
        return;
    }
    work(context);
    for (size_t at = 0; at < checkpoint->size;) {
        struct region region;
        memcpy(&region, checkpoint->bytes + at, sizeof(region));
        memcpy(region.address, checkpoint->bytes + at + sizeof(region), region.size);
        at += sizeof(region) + region.size;
    }
    fiber_pool_reclaim(sim_stacks(), checkpoint->newest_stack);
}
