/* tally.c - see tally.h. */
#include "tools/raftsim/port/tally.h"

#include <inttypes.h>

void port_tally_add(struct port_tally *sum, const struct port_tally *more)
{
    sum->lost_jobs += more->lost_jobs;
    sum->resent += more->resent;
    for (u32 i = 0; i < EXCUSE_NONE; i++)
        sum->excused[i] += more->excused[i];
    sum->moves += more->moves;
    for (u32 i = 0; i < GATEWAY_EXCUSE_NONE; i++)
        sum->gateway_excused[i] += more->gateway_excused[i];
}

static void print_gateway(const struct port_tally *tally, FILE *to)
{
    static const char *const names[GATEWAY_EXCUSE_NONE] = {
        [GATEWAY_EXCUSE_DEPARTURE] = "departure",
        [GATEWAY_EXCUSE_CRASH] = "gateway's crash",
        [GATEWAY_EXCUSE_REPLY_BOUND] = "reply not kept",
        [GATEWAY_EXCUSE_MESSAGE_BOUND] = "message not kept",
        [GATEWAY_EXCUSE_LANE_BOUND] = "lane forgotten",
        [GATEWAY_EXCUSE_DIRECT_MESSAGE] = "direct message",
        [GATEWAY_EXCUSE_UNKNOWN_LOSS] = "unknown loss",
        [GATEWAY_EXCUSE_PASSWORD] = "revoked user",
        [GATEWAY_EXCUSE_MEMORY] = "memory limit",
        [GATEWAY_EXCUSE_RESTORE] = "restore",
        [GATEWAY_EXCUSE_PINNED] = "keyspace events",
        [GATEWAY_EXCUSE_STALL] = "stalled client",
        [GATEWAY_EXCUSE_OUTAGE] = "no server"};
    if (tally->moves == 0)
        return;
    (void)fprintf(to, "clients moved by the gateway: %" PRIu64 "; excused by", tally->moves);
    for (u32 i = 0; i < GATEWAY_EXCUSE_NONE; i++)
        (void)fprintf(to, "%s %s: %" PRIu64, i > 0 ? "," : "", names[i], tally->gateway_excused[i]);
    (void)fprintf(to, "\n");
}

static void print_applications(const struct port_tally *tally, FILE *to)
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

void port_tally_print(const struct port_tally *tally, FILE *to)
{
    print_applications(tally, to);
    print_gateway(tally, to);
}
