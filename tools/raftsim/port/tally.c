/* tally.c - see tally.h. */
#include "tools/raftsim/port/tally.h"

#include <inttypes.h>

void port_tally_add(struct port_tally *sum, const struct port_tally *more)
{
    sum->lost_jobs += more->lost_jobs;
    sum->resent += more->resent;
    for (u32 i = 0; i < EXCUSE_NONE; i++)
        sum->excused[i] += more->excused[i];
}

void port_tally_print(const struct port_tally *tally, FILE *to)
{
    static const char *const names[EXCUSE_NONE] = {
        [EXCUSE_TIMEOUT_REPLY] = "-TIMEOUT",        [EXCUSE_SERVER_FAILED] = "crash or freeze",
        [EXCUSE_CLIENT_TIMEOUT] = "client timeout", [EXCUSE_SENTINEL_BOUND] = "Sentinel's limit",
        [EXCUSE_WAIT_BOUND] = "a minute's wait",    [EXCUSE_SLOW_PIPELINE] = "slow pipeline",
        [EXCUSE_MISSED_SWITCH] = "missed switch"};
    if (tally->resent == 0)
        return;
    (void)fprintf(to, "calls resent by applications: %" PRIu64 "; commands excused by",
                  tally->resent);
    for (u32 i = 0; i < EXCUSE_NONE; i++)
        (void)fprintf(to, "%s %s: %" PRIu64, i > 0 ? "," : "", names[i], tally->excused[i]);
    (void)fprintf(to, "\n");
}
