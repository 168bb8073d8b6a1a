/* fiber.c - world/fiber.h for WebAssembly, where Asyncify unwinds one stack and rewinds another.
 *
 * Stacks come from malloc, so the pool stays empty. Checkpoints are not supported. */
#include "tools/raftsim/world/fiber.h"

#ifdef __EMSCRIPTEN__
#include <emscripten/fiber.h>
#include <stdlib.h>

#include "common/check.h"

struct context {
    emscripten_fiber_t fiber;
    u8 locals[64 * 1024]; /* of the unwound calls */
};

static struct context *context_create(void)
{
    struct context *context = malloc(sizeof(*context));
    ASSERT(context != NULL);
    return context;
}

void fiber_init_thread(struct fiber *fiber)
{
    struct context *context = context_create();
    *fiber = (struct fiber){.context = context};
    emscripten_fiber_init_from_current_context(&context->fiber, context->locals,
                                               sizeof(context->locals));
}

void fiber_deinit_thread(struct fiber *fiber)
{
    fiber_deinit(fiber, NULL);
}

void fiber_init(struct fiber *fiber, struct fiber_pool *pool, void (*run)(void *argument),
                void *argument)
{
    (void)pool;
    struct context *context = context_create();
    *fiber = (struct fiber){.context = context, .stack = malloc(FIBER_STACK_SIZE)};
    ASSERT(fiber->stack != NULL);
    emscripten_fiber_init(&context->fiber, run, argument, fiber->stack, FIBER_STACK_SIZE,
                          context->locals, sizeof(context->locals));
}

void fiber_deinit(struct fiber *fiber, struct fiber_pool *pool)
{
    (void)pool;
    free(fiber->context);
    free(fiber->stack);
    *fiber = (struct fiber){0};
}

void fiber_switch(struct fiber *from, struct fiber *to, bool last)
{
    (void)last;
    emscripten_fiber_swap(from->context, to->context);
}

void fiber_pool_deinit(struct fiber_pool *pool)
{
    (void)pool;
}

bool fiber_pool_reserve(struct fiber_pool *pool)
{
    (void)pool;
    return true;
}
#endif
