/* trace.c - see trace.h. */
#include "tools/raftctl/trace.h"

#include "tools/page/page.h"

enum { TRACE_OPTION_HTML = 0x200 };

const struct argp_option trace_options[] = {
    {"html", TRACE_OPTION_HTML, "PAGE", 0, "output file", 0}, {0}};

error_t trace_parse(int key, char *value, struct argp_state *state)
{
    struct raftctl *raftctl = state->input;
    if (key == ARGP_KEY_INIT) {
        state->child_inputs[0] = raftctl;
        return 0;
    }
    if (key == TRACE_OPTION_HTML) {
        raftctl->file = value;
        return 0;
    }
    if (key == ARGP_KEY_END && (raftctl->file == NULL || raftctl->word_count == 0))
        argp_error(state, "expected --html PAGE, the file to write, and at least one TRACE");
    if (key != ARGP_KEY_ARG)
        return key == ARGP_KEY_END ? 0 : ARGP_ERR_UNKNOWN;
    if (raftctl->word_count < ARRAY_LENGTH(raftctl->words))
        raftctl->words[raftctl->word_count++] = value;
    else
        argp_error(state, "too many traces");
    return 0;
}

enum error_code trace_run(struct raftctl *raftctl, struct error *error)
{
    FILE *page;
    enum error_code code = page_open(raftctl->file, &page, error);
    if (code != ERROR_NONE)
        return code;
    struct error ignored;
    for (u32 i = 0; code == ERROR_NONE && i < raftctl->word_count; i++)
        code = page_add(page, raftctl->words[i], error);
    enum error_code closed = page_close(page, raftctl->file, code == ERROR_NONE ? error : &ignored);
    return code != ERROR_NONE ? code : closed;
}
