/* chaos_plan.c - draws which faults a run has, and when. */
#include "tools/raftsim/faults/chaos.h"
#include "tools/raftsim/world/world.h"

#define MINUTE_NS (60 * NS_PER_S)

static const struct {
    const char *word;
    u32 weight;
} kinds[] = {
#define X(name, word, weight, family) {word, weight},
    CHAOS_KINDS(X)
#undef X
};

const char *chaos_kind_word(enum chaos_kind kind)
{
    ASSERT((u32)kind < CHAOS_KIND_END);
    return kinds[kind].word;
}

/* One seed's mix. With few kinds enabled, the same faults meet often enough to line up, and no
 * crash resets the state that they have built. */
struct swarm {
    u32 weights[CHAOS_KIND_END];
    u32 total;
    u64 gap_ms_max;
    u64 length_ms_max;
    u64 burst_percent; /* of faults, which follow the previous one closely */
};

static bool is_in_scope(const struct chaos_scope *scope, u32 kind)
{
    if (kind >= CHAOS_SETTINGS && kind <= CHAOS_BULK)
        return scope->settings;
    if (kind == CHAOS_FORCE_NEW) /* the cluster should be able to grow again */
        return scope->recovery && scope->members;
    return kind != CHAOS_RESTORE || scope->recovery;
}

static void draw_swarm(struct swarm *swarm, struct rng *rng, const struct chaos_scope *scope)
{
    static const u64 enabled_percent[] = {10, 20, 50, 100};
    static const u64 lengths_ms[] = {300, 1500, 3000, 3000, 8000};
    u64 percent = enabled_percent[rng_range(rng, 0, ARRAY_LENGTH(enabled_percent) - 1)];
    for (swarm->total = 0; swarm->total == 0;) {
        for (u32 kind = 0; kind < CHAOS_KIND_END; kind++) {
            bool allowed = is_in_scope(scope, kind);
            swarm->weights[kind] =
                allowed && rng_chance(rng, percent, 100) ? kinds[kind].weight : 0;
            if (kind == CHAOS_READMIT) /* so that lost servers come back */
                swarm->weights[kind] += swarm->weights[CHAOS_WIPE] + swarm->weights[CHAOS_SET_BACK];
            swarm->total += swarm->weights[kind];
        }
    }
    swarm->gap_ms_max = rng_range(rng, 300, 4000);
    swarm->length_ms_max = lengths_ms[rng_range(rng, 0, ARRAY_LENGTH(lengths_ms) - 1)];
    swarm->burst_percent = rng_range(rng, 0, 60);
}

static enum chaos_kind draw_kind(const struct swarm *swarm, struct rng *rng)
{
    u64 dice = rng_range(rng, 0, swarm->total - 1);
    u32 kind = 0;
    while (dice >= swarm->weights[kind])
        dice -= swarm->weights[kind++];
    return (enum chaos_kind)kind;
}

static void add(struct chaos_plan *plan, enum chaos_kind kind, u64 at_ns, u64 for_ns, u64 seed)
{
    if (at_ns >= plan->duration_ns)
        return;
    if (for_ns < MINUTE_NS)
        for_ns = u64_min(for_ns, plan->duration_ns - at_ns);
    plan->faults = sim_resize(plan->faults, (plan->count + 1) * sizeof(*plan->faults));
    u32 at = plan->count++;
    for (; at > 0 && plan->faults[at - 1].at_ns > at_ns; at--)
        plan->faults[at] = plan->faults[at - 1];
    plan->faults[at] =
        (struct chaos_fault){.kind = kind, .at_ns = at_ns, .for_ns = for_ns, .seed = seed};
}

static void add_series(struct chaos_plan *plan, const struct swarm *swarm, u64 seed)
{
    struct rng rng;
    rng_init(&rng, seed);
    for (u64 at_ns = rng_range(&rng, 0, NS_PER_S); at_ns < plan->duration_ns;) {
        enum chaos_kind kind = draw_kind(swarm, &rng);
        u64 for_ns = rng_range(&rng, 20, swarm->length_ms_max) * NS_PER_MS;
        add(plan, kind, at_ns, for_ns, rng_next(&rng));
        u64 gap_ms = rng_chance(&rng, swarm->burst_percent, 100) ? 150 : swarm->gap_ms_max;
        at_ns += rng_range(&rng, 1, gap_ms * NS_PER_MS);
    }
}

/* Many checks of the client port need a healthy period, and most of its timeouts are seconds. */
static void add_lulls(struct chaos_plan *plan, u64 seed)
{
    enum { NO_FAULTS, PLANNED, SPARSE, DENSE };
    static const u8 styles[] = {NO_FAULTS, PLANNED, SPARSE, SPARSE, DENSE, DENSE};
    struct rng rng;
    rng_init(&rng, seed);
    u8 style = styles[rng_range(&rng, 0, ARRAY_LENGTH(styles) - 1)];
    u64 free_from_ns = style == NO_FAULTS ? TIME_NEVER : 0;
    u32 kept = 0;
    if (style == DENSE)
        return;
    plan->is_planned = style != SPARSE;
    for (u32 i = 0; i < plan->count; i++) {
        struct chaos_fault fault = plan->faults[i];
        if (fault.kind == CHAOS_UPGRADE) {
            plan->is_planned = false;
        } else if (fault.at_ns < free_from_ns) {
            continue;
        } else {
            if (style == PLANNED)
                fault.kind = rng_chance(&rng, 3, 4) ? CHAOS_STOP_ANY : CHAOS_TRANSFER;
            u64 for_ns = rng_range(&rng, 100, 4500) * NS_PER_MS;
            if (fault.kind != CHAOS_MEMBERS)
                fault.for_ns = u64_min(for_ns, plan->duration_ns - fault.at_ns);
            free_from_ns = fault.at_ns + fault.for_ns + 3 * NS_PER_S;
        }
        plan->faults[kept++] = fault;
    }
    plan->count = kept;
}

void chaos_plan_init(struct chaos_plan *plan, u64 seed, u64 duration_ns,
                     const struct chaos_scope *scope)
{
    struct rng rng;
    struct swarm swarm;
    rng_init(&rng, seed);
    *plan = (struct chaos_plan){.duration_ns = duration_ns};
    plan->victim = rng_chance(&rng, 1, 2) ? rng_next(&rng) : 0;
    draw_swarm(&swarm, &rng, scope);
    add_series(plan, &swarm, rng_next(&rng));
    if (scope->members) {
        const struct swarm changes = {.weights[CHAOS_MEMBERS] = 1,
                                      .total = 1,
                                      .gap_ms_max = rng_range(&rng, 100, 3000),
                                      .length_ms_max = 20,
                                      .burst_percent = 10};
        add_series(plan, &changes, rng_next(&rng));
    }
    if (scope->upgrade) {
        u64 at_ns = rng_range(&rng, NS_PER_S, 12 * NS_PER_S);
        u64 for_ns = rng_range(&rng, 20, 6000) * NS_PER_MS;
        add(plan, CHAOS_UPGRADE, at_ns, for_ns, rng_next(&rng));
    }
    if (scope->overrun && rng_chance(&rng, 1, 12)) {
        enum chaos_kind kind = draw_kind(&swarm, &rng);
        u64 at_ns = rng_range(&rng, 5 * NS_PER_S, 15 * NS_PER_S);
        u64 for_ns = MINUTE_NS + rng_range(&rng, 0, 10 * NS_PER_S);
        add(plan, kind, at_ns, for_ns, rng_next(&rng));
    }
    if (scope->absence && rng_chance(&rng, 1, 5)) {
        enum chaos_kind kind = rng_chance(&rng, 3, 4) ? CHAOS_ISOLATE_ANY : CHAOS_KILL_ANY;
        u64 at_ns = rng_range(&rng, NS_PER_S, 15 * NS_PER_S);
        add(plan, kind, at_ns, MINUTE_NS - 1, rng_next(&rng));
    }
    if (scope->lulls)
        add_lulls(plan, rng_next(&rng));
}

void chaos_plan_deinit(struct chaos_plan *plan)
{
    sim_free(plan->faults);
    *plan = (struct chaos_plan){0};
}

u64 chaos_plan_end_ns(const struct chaos_plan *plan)
{
    u64 end_ns = plan->duration_ns;
    for (u32 i = 0; i < plan->count; i++) {
        if (!plan->faults[i].left_out)
            end_ns = u64_max(end_ns, plan->faults[i].at_ns + plan->faults[i].for_ns);
    }
    return end_ns;
}
