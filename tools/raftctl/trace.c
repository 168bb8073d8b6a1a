/* trace.c - raftctl trace: what real servers did, as a page to look at.
 *
 * The servers' own traces (raftd --trace) are put together by their messages; nobody is asked. */
#include "tools/page/page.h"
#include "tools/raftctl/subcommand.h"

static struct {
    const char *file; /* the page */
    const char *words[WORDS_MAX];
    u32 word_count;
} options;

enum { TRACE_OPTION_HTML = 0x200 };

static const struct argp_option option_table[] = {
    {"html", TRACE_OPTION_HTML, "PAGE", 0, "output file", 0}, {0}};

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    if (key == ARGP_KEY_INIT) {
        state->child_inputs[0] = state->input;
        return 0;
    }
    if (key == TRACE_OPTION_HTML) {
        options.file = value;
        return 0;
    }
    if (key == ARGP_KEY_END && (options.file == NULL || options.word_count == 0))
        argp_error(state, "expected --html PAGE, the file to write, and at least one TRACE");
    if (key != ARGP_KEY_ARG)
        return key == ARGP_KEY_END ? 0 : ARGP_ERR_UNKNOWN;
    if (options.word_count < ARRAY_LENGTH(options.words))
        options.words[options.word_count++] = value;
    else
        argp_error(state, "too many traces");
    return 0;
}

static enum error_code trace_run(struct raftctl *raftctl, struct error *error)
{
    (void)raftctl;
    FILE *page;
    enum error_code code = page_open(options.file, &page, error);
    if (code != ERROR_NONE)
        return code;
    struct error ignored;
    for (u32 i = 0; code == ERROR_NONE && i < options.word_count; i++)
        code = page_add(page, options.words[i], error);
    enum error_code closed = page_close(page, options.file, code == ERROR_NONE ? error : &ignored);
    return code != ERROR_NONE ? code : closed;
}

const struct subcommand trace_command = {
    .name = "trace",
    .summary = "render event traces as an HTML timeline",
    .run = trace_run,
    .is_offline = always_offline,
    .argp = {
        .options = option_table,
        .parser = parse_option,
        .args_doc = "--html PAGE TRACE...",
        .doc = "Render event traces as an HTML timeline of leaders, messages and logs.\v"
               "Each TRACE is a file written by \"raftd --trace FILE\", on any host. No server is "
               "contacted.\n\n"
               "Exit status: 0 success; 64 usage error; 66 missing TRACE; 74 cannot write PAGE.",
        .children = connection_options}};
