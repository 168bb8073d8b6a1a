/* why.c - see why.h. */
#include "tools/raftctl/why.h"

#include <stdio.h>
#include <string.h>

#include "common/memory.h"
#include "tools/lib/explain/past.h"

enum { OPTION_TRACE = 512 };

const struct argp_option why_options[] = {
    {"json", 'j', NULL, 0, "print one JSON object", 0},
    {"trace", OPTION_TRACE, "FILE", 0,
     "also read a trace from raftd --trace; repeat for each server", 0},
    {0}};

error_t why_parse(int key, char *value, struct argp_state *state)
{
    struct raftctl *raftctl = state->input;
    const char *strange;
    switch (key) {
    case ARGP_KEY_INIT:
        state->child_inputs[0] = raftctl;
        return 0;
    case 'j':
        raftctl->json = true;
        return 0;
    case OPTION_TRACE:
        if (raftctl->trace_count == ARRAY_LENGTH(raftctl->traces))
            argp_error(state, "too many traces, expected at most %d", SERVERS_MAX);
        raftctl->traces[raftctl->trace_count++] = value;
        return 0;
    case ARGP_KEY_ARG:
        if (raftctl->word_count == ARRAY_LENGTH(raftctl->words))
            argp_error(state, "too many arguments");
        raftctl->words[raftctl->word_count++] = value;
        return 0;
    case ARGP_KEY_END:
        if (question_parse(raftctl->words, raftctl->word_count, &raftctl->question, &strange))
            return 0;
        if (strange != NULL)
            argp_error(state, "\"%s\" is not part of a supported question", strange);
        argp_error(state, "wrong number of arguments; examples: vote 2 3, index 17, lag 3");
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* What the server answers to a command: text, owned by the caller; NULL: an error, or nothing. */
static char *ask_text(const struct raftctl *raftctl, const struct target *target, u32 count,
                      const char *const *words)
{
    struct error ignored;
    struct answer *reply;
    char *text = NULL;
    if (ask_one(target, raftctl->timeout_ns, count, words, &reply, &ignored) != ERROR_NONE)
        return NULL;
    const struct answer *value =
        reply->kind == VALUE_ARRAY && reply->count == 2 ? &reply->items[1] : reply;
    if (value->kind == VALUE_BYTES && value->text[0] != '\0')
        text = memory_copy_string(value->text);
    answer_free(reply);
    return text;
}

void why_ask(struct raftctl *raftctl)
{
    static const char *const health[] = {"RAFT.HEALTH"};
    static const char *const faults[] = {"CONFIG", "GET", "fault"};
    ask_members(raftctl);
    for (u32 i = 0; i < raftctl->target_count; i++) {
        struct target *target = &raftctl->targets[i];
        memory_free(target->health);
        memory_free(target->faults);
        target->health = target->faults = NULL;
        if (!target_is_valid(target))
            continue;
        target->health = ask_text(raftctl, target, 1, health);
        target->faults = ask_text(raftctl, target, 3, faults);
    }
}

enum error_code why_run(struct raftctl *raftctl, struct error *error)
{
    static struct reasons reasons; /* large */
    struct buffer text;
    static struct past past; /* large */
    for (u32 i = 0; i < raftctl->trace_count; i++) {
        if (past_read(&past, raftctl->traces[i], error) != ERROR_NONE)
            return error->code;
    }
    if (raftctl->question.term == 0) {
        why_ask(raftctl);
        struct verdict verdict = judge(raftctl);
        explain(raftctl, &verdict, &raftctl->question, &reasons);
    } else if (raftctl->trace_count == 0) {
        return error_set(error, ERROR_USAGE,
                         "why: a question about a term needs the servers' traces: run them with "
                         "raftd --trace FILE, and add --trace FILE here for each");
    }
    past_explain(&past, &raftctl->question, &reasons);
    buffer_init(&text);
    if (raftctl->json)
        json_write(reasons_json(&reasons), &text);
    else
        reasons_write(&reasons, &text);
    (void)fwrite(text.data, 1, text.size, stdout);
    buffer_deinit(&text);
    if (!reasons_complain(&reasons))
        return ERROR_NONE;
    error_clear(error);
    return error->code = ERROR_UNAVAILABLE;
}
