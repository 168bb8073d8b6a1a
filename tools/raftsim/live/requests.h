/* requests.h - replies to the page's requests, which README.md lists. `raftsim live` receives them
 * over HTTP, and the playground as function calls. */
#ifndef MAILRAFT_TOOLS_RAFTSIM_LIVE_REQUESTS_H
#define MAILRAFT_TOOLS_RAFTSIM_LIVE_REQUESTS_H

#include "tools/page/site.h"
#include "tools/raftsim/live/session.h"

/* Large. Begins all zero. */
struct live {
    struct live_session session;
    struct live_session twin; /* the same actions in the other design */
    struct buffer first;      /* the script with which a new tab starts */
    bool is_chosen;           /* the user described the first cluster, so no lesson opens */
};

/* Call this once, when the session is open, before the first request. */
void live_begin(struct live *live);

/* The `answer` of struct site. `context` is a struct live. */
void live_respond(void *context, const char *path, const char *text, struct site_answer *answer);

#endif
