/* tiny_budgets.c - see tiny_budgets.h. */
#include "tools/raftsim/checks/tiny_budgets.h"

#include "common/rng.h"
#include "server/kv/kv_store.h"
#include "server/kv/kv_transaction.h"
#include "tools/raftsim/checks/model_scripts.h"

/* Every bit width is equally likely. */
static u32 draw_size(struct rng *rng, u64 bits_min, u64 bits_max)
{
    u64 least = (u64)1 << (rng_range(rng, bits_min, bits_max) - 1);
    return (u32)rng_range(rng, least, 2 * least - 1);
}

void tiny_budget_draw(u64 seed, struct kv_script_limits *limits)
{
    struct rng rng;
    rng_init(&rng, seed);
    limits->steps = MODEL_SCRIPT_STEPS - 1;
    if (rng_chance(&rng, 2, 3))
        limits->steps = draw_size(&rng, 6, 12);
    else
        limits->memory_bytes = draw_size(&rng, 6, 17);
}

bool tiny_budget_is_carried(const u8 *command, size_t size)
{
    struct kv_argument first = {command, (u32)size};
    if (kv_transaction_is(command, size)) {
        size_t at = kv_transaction_first(command, size);
        if (!kv_transaction_next(command, size, &at, &first))
            return false;
    }
    if (first.size < KV_EXTENDED_HEADER_SIZE || first.data[0] != KV_EXTENDED)
        return false;
    u32 steps = kv_origin_of(first.data).script.steps;
    return steps != 0 && steps < MODEL_SCRIPT_STEPS;
}

bool tiny_budget_was_exceeded(struct machine *store)
{
    const struct kv_refusal *refusal = &kv_of(store)->refusal;
    return refusal->aborts && (strstr(refusal->error, "-max-steps") != NULL ||
                               strstr(refusal->error, "-max-memory") != NULL);
}
