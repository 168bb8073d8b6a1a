/* why.c - `raftctl why`: diagnoses the cluster, or answers one question about it. */
#include <stdio.h>
#include <string.h>

#include "tools/lib/explain/advice.h"
#include "tools/lib/explain/past.h"
#include "tools/raftctl/assessment.h"
#include "tools/raftctl/subcommand.h"

static struct {
    bool json;
    const char *words[WORDS_MAX];
    u32 word_count;
    struct question question;
    const char *traces[SERVERS_MAX]; /* paths */
    u32 trace_count;
} options;

enum { OPTION_TRACE = 512 };

static const struct argp_option option_table[] = {
    {"json", 'j', NULL, 0, "print one JSON object", 0},
    {"trace", OPTION_TRACE, "FILE", 0,
     "also read a trace from raftd --trace; repeat for each server", 0},
    {0}};

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    const char *strange;
    switch (key) {
    case ARGP_KEY_INIT:
        state->child_inputs[0] = state->input;
        return 0;
    case 'j':
        options.json = true;
        return 0;
    case OPTION_TRACE:
        if (options.trace_count == ARRAY_LENGTH(options.traces))
            argp_error(state, "too many traces, expected at most %d", SERVERS_MAX);
        options.traces[options.trace_count++] = value;
        return 0;
    case ARGP_KEY_ARG:
        if (options.word_count == ARRAY_LENGTH(options.words))
            argp_error(state, "too many arguments");
        options.words[options.word_count++] = value;
        return 0;
    case ARGP_KEY_END:
        if (question_parse(options.words, options.word_count, &options.question, &strange))
            return 0;
        if (strange != NULL)
            argp_error(state, "\"%s\" is not part of a supported question", strange);
        argp_error(state, "wrong number of arguments; examples: vote 2 3, index 17, lag 3");
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static enum error_code why_run(struct raftctl *raftctl, struct error *error)
{
    static struct reasons reasons; /* large */
    struct buffer text;
    static struct past past; /* large */
    for (u32 i = 0; i < options.trace_count; i++) {
        if (past_read(&past, options.traces[i], error) != ERROR_NONE)
            return error->code;
    }
    if (options.question.term == 0) {
        ask_members(raftctl);
        assessment_ask(raftctl);
        struct verdict verdict = judge(raftctl);
        explain(raftctl, &verdict, &options.question, &reasons);
    } else if (options.trace_count == 0) {
        return error_set(error, ERROR_USAGE,
                         "why: a question about a term needs the servers' traces: run them with "
                         "raftd --trace FILE, and add --trace FILE here for each");
    }
    past_explain(&past, &options.question, &reasons);
    buffer_init(&text);
    if (options.json)
        json_write(reasons_json(&reasons), &text);
    else
        reasons_write(&reasons, &text);
    (void)fwrite(text.data, 1, text.size, stdout);
    buffer_deinit(&text);
    if (!options.json && options.question.term == 0)
        advice_print(&reasons);
    if (!reasons_complain(&reasons))
        return ERROR_NONE;
    error_clear(error);
    return error->code = ERROR_UNAVAILABLE;
}

/* A question about a past term is answered from traces. */
static bool is_offline(void)
{
    return options.question.term != 0;
}

const struct subcommand why_command = {
    .name = "why",
    .summary = "diagnose a problem",
    .run = why_run,
    .is_offline = is_offline,
    .argp = {.options = option_table,
             .parser = parse_option,
             .args_doc = "[leader]\nvote 2 3\nindex 17\nlag 3\nrefused [ERROR]\nQUESTION...",
             .doc =
                 "Diagnose the cluster or answer one question, citing the Raft rule involved.\v"
                 "With --trace, questions about leaders and votes may end with \"in term N\".\n\n"
                 "Examples:\n"
                 "  $ raftctl why is there no leader\n"
                 "  $ raftctl why did server 2 not vote for server 3\n"
                 "  $ raftctl why is index 17 not committed\n"
                 "  $ raftctl why does server 3 lag\n"
                 "  $ raftctl why refused CLUSTERDOWN\n\n"
                 "Exit status: 0 no problem, or only warnings; 69 a problem was reported; 64 usage "
                 "error; 78 "
                 "invalid "
                 "configuration.",
             .children = connection_options}};
