/* requests.h - replies to the page's requests, which README.md lists. `raftsim live` receives them
 * over HTTP, and the playground as function calls. */
#ifndef MAILRAFT_TOOLS_RAFTSIM_LIVE_REQUESTS_H
#define MAILRAFT_TOOLS_RAFTSIM_LIVE_REQUESTS_H

#include "tools/page/site.h"
#include "tools/raftsim/live/session.h"

/* Large. Begins all zero. */
struct live {
    struct live_session session; /* must be open before the first request */
    struct live_session twin;    /* the same actions in the other design */
    bool is_chosen;              /* the user described the first cluster, so no lesson opens */
};

/* The `answer` of struct site. `context` is a struct live. */
void live_respond(void *context, const char *path, const char *text, struct site_answer *answer);

#endif
