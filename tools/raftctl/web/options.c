/* options.c - the command line of raftctl web: see web.h. */
#include "common/quantity.h"
#include "tools/raftctl/web/web.h"

const struct argp_option web_options[] = {
    {"allow-faults", 'f', NULL, 0,
     "add fault injection controls, usable only through the printed URL", 0},
    {0}};

error_t web_parse(int key, char *value, struct argp_state *state)
{
    struct raftctl *raftctl = state->input;
    switch (key) {
    case ARGP_KEY_INIT:
        state->child_inputs[0] = raftctl;
        return 0;
    case 'f':
        raftctl->force = true;
        return 0;
    case ARGP_KEY_ARG:
        if (state->arg_num > 0 || !quantity_parse_u64(value, &raftctl->port) ||
            raftctl->port > UINT16_MAX)
            argp_error(state, "%s: expected one port, 0..65535 (0: any that is free)", value);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}
