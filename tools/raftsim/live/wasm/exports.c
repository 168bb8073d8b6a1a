/* exports.c - the functions that ../wasm.js calls. */
#include "tools/raftsim/live/requests.h"

/* A call that switches fibers loses its return value, so playground_reply fetches the result. */
void playground_request(const char *path, const char *text);
/* The text is valid until the next request. */
const char *playground_reply(void);

static struct live live;
static struct site_answer answer;

void playground_request(const char *path, const char *text)
{
    if (live.session.scenario == NULL) {
        const struct session_setup setup = {.servers = 5, .seed = 1, .paper = true};
        check_tell(probe_assertion_failed);
        ASSERT(session_open_new(&live.session, &setup, &(struct error){0}) == ERROR_NONE);
        live_begin(&live);
    }
    buffer_clear(&answer.text);
    live_respond(&live, path, text, &answer);
    buffer_append(&answer.text, "", 1);
}

const char *playground_reply(void)
{
    return (const char *)answer.text.data;
}
