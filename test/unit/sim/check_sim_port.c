/* check_sim_port.c - chaos runs of the client port repeat, and `client` lines are checked. */
#include "test/unit/support/unit.h"

#include "common/crc32c.h"
#include "tools/raftsim/play/scenario_play.h"
#include "tools/raftsim/play/sweep.h"

static void digest_line(void *context, const char *line, size_t size)
{
    u32 *crc = context;
    *crc = crc32c(*crc, line, size);
}

static u32 digest_of(enum cluster_design design, enum chaos_port port, struct chaos_result *result)
{
    u32 crc = 0;
    const struct chaos_options options = {.servers = 3,
                                          .duration_ns = 5 * NS_PER_S,
                                          .seed = design + 1,
                                          .load_per_second = 100,
                                          .design = design,
                                          .port = port,
                                          .trace = digest_line,
                                          .trace_context = &crc};
    chaos_run(&options, result);
    return crc;
}

START_TEST(chaos_run__of_the_port_repeats_from_its_seed)
{
    u64 operations = 0;
    for (u32 design = 0; design < CLUSTER_DESIGNS; design++) {
        struct chaos_result first;
        struct chaos_result second;
        u32 crc = digest_of((enum cluster_design)design, CHAOS_PORT_ALWAYS, &first);
        void *shift = malloc(12345); /* the heap is not the same the second time */
        ck_assert_uint_eq(digest_of((enum cluster_design)design, CHAOS_PORT_ALWAYS, &second), crc);
        free(shift);
        ck_assert_uint_eq(first.events, second.events);
        operations += first.operations;
    }
    ck_assert_uint_gt(operations, 500);
}
END_TEST

START_TEST(chaos_run__of_the_gateway_moves_clients_and_repeats_from_its_seed)
{
    u64 moves = 0;
    for (u32 design = 0; design < CLUSTER_MIXED; design++) {
        struct chaos_result result;
        u32 crc = digest_of((enum cluster_design)design, CHAOS_PORT_GATEWAY, &result);
        ck_assert_uint_eq(digest_of((enum cluster_design)design, CHAOS_PORT_GATEWAY, &result), crc);
        moves += result.tally.moves;
    }
    ck_assert_uint_gt(moves, 0);
}
END_TEST

START_TEST(sweep_replay_line__names_a_forced_port)
{
    char line[256];
    sweep_replay_line(&(struct chaos_options){.port = CHAOS_PORT_NEVER}, line, sizeof(line));
    ck_assert_ptr_nonnull(strstr(line, " --port never"));
}
END_TEST

static void refuses(const char *text, const char *message)
{
    struct scenario *scenario;
    struct error error = {0};
    ck_assert_int_eq(scenario_parse(text, strlen(text), "t.scn", &scenario, &error), ERROR_FORMAT);
    ck_assert_msg(strstr(error.text, message) != NULL, "%s", error.text);
}

START_TEST(scenario_parse__refuses_wrong_client_lines)
{
    refuses("client A connect", "t.scn:1: client needs the client port");
    refuses("expect client A open", "t.scn:1: client needs the client port");
    refuses("port\nclient A dance", "t.scn:2: \"dance\" is not what a client does");
    refuses("port\nclient A send", "expected a command");
    refuses("port\nclient A connect count 0", "1 to 1000");
    refuses("port\nclient A read fast", "all, none or bytes per second");
    refuses("port\nexpect client A replies 3", "is not a comparison");
}
END_TEST

UNIT_MAIN("sim_port")
