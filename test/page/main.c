/* main.c - page_truth SCENARIO DESIGN: plays a scenario, and prints what truth.h describes. */
#include <stdio.h>

#include "test/page/truth.h"
#include "tools/raftsim/play/scenario_play.h"
#include "tools/raftsim/port/port.h"

int main(int argc, char **argv)
{
    struct play_request request = {.design_given = true,
                                   .one_seed = true,
                                   .complaints = stderr,
                                   .port = &port_ops,
                                   .look.trace = truth_print_line};
    if (argc != 3 || !scenario_design_parse(argv[2], &request.design) ||
        request.design == SCENARIO_ALL) {
        (void)fprintf(stderr, "usage: page_truth SCENARIO DESIGN\n");
        return 64;
    }
    printf("{\"name\":\"Run\",\"seed\":0,\"losses\":true}\n");
    return scenario_play_file(argv[1], &request);
}
