/* novelty.c - see novelty.h. */
#include "tools/raftsim/explore/novelty.h"

enum { FACTS_MAX = (EXPLORE_SERVERS_MAX + 1) * TRAITS };

struct fact {
    u64 hash;
    server_id server;
};

static u32 list_facts(const struct view *view, struct fact facts[FACTS_MAX])
{
    u32 count = 0;
    for (server_id id = 0; id <= EXPLORE_SERVERS_MAX; id++) {
        for (u32 trait = 0; trait < TRAITS; trait++) {
            u64 name = view_mix(0, trait * 2 + (id == SERVER_NONE ? 2 : 1));
            if (view->rows[id][trait] != 0)
                facts[count++] = (struct fact){view_mix(name, view->rows[id][trait]), id};
        }
    }
    return count;
}

/* Does not depend on their order or the servers' IDs, but on whether they are of one server. */
static u64 pair_hash(const struct fact *a, const struct fact *b)
{
    return view_mix(a->hash + b->hash, a->server == b->server);
}

/* Returns whether the set is new. */
static bool mark(struct novelty_table *table, u64 salt, u64 set)
{
    u64 bit = view_mix(view_mix(set, salt), 0) % (sizeof(table->bits) * 8);
    bool is_new = (table->bits[bit / 8] >> bit % 8 & 1) == 0;
    table->bits[bit / 8] |= (u8)(1U << bit % 8);
    return is_new;
}

/* A move passes through many states, so at a cut only the sets that include the change count. */
enum novelty novelty_of(struct novelty_table *table, const struct view *view, u32 group)
{
    struct fact facts[FACTS_MAX];
    u32 count = list_facts(view, facts);
    u64 salt = view_mix(view_mix(0, group), view->start);
    u64 pair_salt = view_mix(salt, view->rows[0][TRAIT_PROCESS] + 1U);
    bool is_new[NOVELTY_NONE] = {false};
    if (view->change != 0) {
        const struct fact change = {view_mix(0, view->change), view->changed};
        salt = view_mix(salt, change.hash);
        pair_salt = view_mix(pair_salt, change.hash);
        is_new[NOVELTY_FACT] = mark(table, salt, 0);
        for (u32 a = 0; a < count; a++) {
            facts[a].hash = pair_hash(&facts[a], &change);
            is_new[NOVELTY_PAIR] |= mark(table, pair_salt, facts[a].hash);
            for (u32 b = 0; b < a; b++)
                is_new[NOVELTY_TRIPLE] |= mark(table, salt, pair_hash(&facts[a], &facts[b]));
        }
        count = 0;
    }
    for (u32 a = 0; a < count; a++) {
        is_new[NOVELTY_FACT] |= mark(table, salt, facts[a].hash);
        for (u32 b = 0; b < a; b++) {
            u64 pair = pair_hash(&facts[a], &facts[b]);
            is_new[NOVELTY_PAIR] |= mark(table, pair_salt, pair);
            for (u32 c = 0; c < b; c++) {
                u64 triple =
                    pair + pair_hash(&facts[a], &facts[c]) + pair_hash(&facts[b], &facts[c]);
                is_new[NOVELTY_TRIPLE] |= mark(table, salt, triple);
            }
        }
    }
    u32 novelty = NOVELTY_FACT;
    while (novelty < NOVELTY_NONE && !is_new[novelty])
        novelty++;
    return novelty;
}
