/* tabs.h - lets any number of browser tabs share the one session of `raftsim live`.
 *
 * Each tab knows its own script and time, so the session is only a cache. A tab that finds another
 * tab's run in it repeats its request together with its own run. README.md has the paths. */
#ifndef MAILRAFT_TOOLS_RAFTSIM_LIVE_TABS_H
#define MAILRAFT_TOOLS_RAFTSIM_LIVE_TABS_H

#include "tools/raftsim/live/requests.h"

/* Large. Begins all zero. */
struct tabs {
    struct live live;
    u64 owner; /* the tab whose run is in the session; 0: none */
};

/* The `answer` of struct site. `context` is a struct tabs. */
void tabs_respond(void *context, const char *path, const char *text, struct site_answer *answer);

#endif
