/* subcommand.h - what defines a command of raftctl, and the arguments that commands share.
 *
 * A command keeps its options in a struct of its own file. Its parser's input is the struct
 * raftctl, which it passes on to connection_options. The argument_ functions exit on a usage error.
 */
#ifndef MAILRAFT_TOOLS_RAFTCTL_SUBCOMMAND_H
#define MAILRAFT_TOOLS_RAFTCTL_SUBCOMMAND_H

#include <argp.h>

#include "tools/raftctl/ask.h"

struct subcommand {
    const char *name;
    const char *summary; /* its line in raftctl --help */
    enum error_code (*run)(struct raftctl *raftctl, struct error *error);
    /* Whether it needs neither the configuration nor a server, given its options. NULL: it does. */
    bool (*is_offline)(void);
    struct argp argp;
};

bool always_offline(void);

/* -c, -s, -t and the TLS options. */
extern const struct argp_child connection_options[];

/* Parsers for a command with connection_options. Other parsers pass them the keys that they do not
 * handle. The second takes an optional SERVER, into raftctl->where. */
error_t parse_no_arguments(int key, char *value, struct argp_state *state);
error_t parse_server_argument(int key, char *value, struct argp_state *state);

/* The value of -w. */
bool argument_is_json(const char *text, struct argp_state *state);
/* The optional value of --wait, in nanoseconds. */
u64 argument_wait(const char *text, struct argp_state *state);

struct server_ids {
    server_id ids[SERVERS_MAX];
    u32 count;
};

/* Ignores a repeated ID. `what` names the argument in an error. */
void argument_add_id(struct server_ids *set, const char *what, const char *text,
                     struct argp_state *state);

enum { WORDS_MAX = SERVERS_MAX + 1 };

/* Splits `value` in place: "1,2,5" is three words. */
void argument_add_words(const char *words[WORDS_MAX], u32 *count, char *value,
                        struct argp_state *state);

#endif
