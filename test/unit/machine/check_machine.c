/* check_machine.c - what is done with machines of any kind. */
#include "server/machine/machine.h"

#include "test/unit/support/unit.h"

enum { PIECES = 100 };

/* A machine that holds so many pieces, and frees one at a time. */
struct piled {
    struct machine machine;
    int pieces;
};

static int alive, destroyed_with;

static struct piled *piled_of(struct machine *machine)
{
    return CONTAINER_OF(machine, struct piled, machine);
}

static struct machine *piled_create(const struct machine_ops *ops, int pieces)
{
    struct piled *made = malloc(sizeof(*made));
    *made = (struct piled){.machine.ops = ops, .pieces = pieces};
    alive++;
    return &made->machine;
}

static struct machine *piled_create_empty(const struct machine *machine)
{
    return piled_create(machine->ops, 0);
}

static void piled_destroy(struct machine *machine)
{
    destroyed_with += piled_of(machine)->pieces;
    alive--;
    free(piled_of(machine));
}

static bool piled_tidy(struct machine *machine)
{
    struct piled *piled = piled_of(machine);
    piled->pieces -= piled->pieces > 0;
    return piled->pieces > 0;
}

static void piled_replace(struct machine *machine, struct machine *old)
{
    piled_of(machine)->pieces += piled_of(old)->pieces;
    piled_of(old)->pieces = 0;
    piled_destroy(old);
}

START_TEST(machine_destroy_bit_by_bit__leaves_nothing_to_do_at_once)
{
    static const struct machine_ops ops = {.destroy = piled_destroy,
                                           .create_empty = piled_create_empty,
                                           .tidy = piled_tidy,
                                           .replace = piled_replace};
    machine_destroy_bit_by_bit(piled_create(&ops, PIECES));
    ck_assert_int_eq(alive, 0);
    ck_assert_int_eq(destroyed_with, 0);
}
END_TEST

START_TEST(machine_destroy_bit_by_bit__of_a_simple_one)
{
    static const struct machine_ops ops = {.destroy = piled_destroy};
    machine_destroy_bit_by_bit(piled_create(&ops, PIECES));
    ck_assert_int_eq(alive, 0);
    ck_assert_int_eq(destroyed_with, PIECES);
}
END_TEST

UNIT_MAIN("machine")
