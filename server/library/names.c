/* names.c - see names.h. */
#include "server/library/names.h"

#include <string.h>

#include "common/clock.h"
#include "common/resolver.h"

#define ANSWER_NS_MAX  NS_PER_S /* then it may be left off */
#define PAUSE_NS       (200 * NS_PER_MS)
#define UNKNOWN_NS_MAX (30 * NS_PER_S) /* how long a name may be unknown */
#define SAY_NS         (10 * NS_PER_S)

struct waiting {
    bool (*leave_off)(void *context, u64 wait_ns);
    void *context;
    struct report *report;
    struct resolver resolver;
};

static enum error_code await_one(struct waiting *waiting, const char *address, struct error *error)
{
    u64 begun_ns = clock_monotonic_ns();
    u64 said_ns = 0;
    while (address[0] != '\0') {
        struct addrinfo *found = NULL;
        u64 now_ns = clock_monotonic_ns();
        enum error_code code = resolver_ask(&waiting->resolver, address, true, -1,
                                            now_ns + ANSWER_NS_MAX, &found, error);
        if (found != NULL)
            freeaddrinfo(found);
        bool passes = code == ERROR_UNAVAILABLE ||
                      (code == ERROR_CONFIG && now_ns - begun_ns < UNKNOWN_NS_MAX);
        if (!passes)
            return code;
        if (said_ns == 0 || now_ns - said_ns >= SAY_NS) {
            said_ns = now_ns;
            REPORT(waiting->report, REPORT_WARN, "names",
                   "cannot resolve this server's own host name yet, retrying: %s", error->text);
        }
        if (waiting->leave_off(waiting->context, PAUSE_NS))
            return error_set(error, ERROR_BUSY, "stopped during startup");
    }
    return ERROR_NONE;
}

enum error_code names_await(const struct member *self,
                            bool (*leave_off)(void *context, u64 wait_ns), void *context,
                            struct report *report, struct error *error)
{
    struct waiting waiting = {.leave_off = leave_off, .context = context, .report = report};
    enum error_code code = await_one(&waiting, self->peer_address, error);
    if (code == ERROR_NONE)
        code = await_one(&waiting, self->client_address, error);
    resolver_deinit(&waiting.resolver);
    return code;
}
