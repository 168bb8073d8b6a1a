/* trouble.c - says why a server cannot be used, in the log, to clients and to /readyz. */
#include <stdio.h>

#include "common/crc32c.h"
#include "common/tls.h"
#include "tools/lib/gateway/inside.h"

/* With no server ready for this long, it is no ordinary election. */
constexpr u64 OUTAGE_NS = 2 * NS_PER_S;

static bool begins(const char *line, const char *prefix)
{
    return strncmp(line, prefix, strlen(prefix)) == 0;
}

enum gate_failure gate_explain_refusal(const char *line, bool uses_tls, char text[GATE_TEXT_SIZE])
{
    bool is_full = begins(line, "-ERR max number of clients");
    const char *words = nullptr;
    if (line[0] != '-')
        words =
            "this is not a client port of mailraft; name the port of client= in its server line";
    else if (begins(line, TLS_ONLY))
        words = "it requires TLS; start raftgate with --cacert or --tls";
    else if (begins(line, "-DENIED"))
        words =
            "it is in protected mode, and accepts only loopback connections; set requirepass in "
            "its cluster.conf or, on a trusted network only, protected-mode no";
    else if (uses_tls && !is_full)
        words = "it does not use TLS; set client-tls there, or start raftgate without TLS";
    else if (begins(line, "-ERR unknown command") || begins(line, "-NOAUTH"))
        words = "it does not support gateways, so it is mailraft 0.7.0 or older, a Redis server or "
                "a Sentinel port; name the client ports of mailraft 0.8.0 or later";
    if (words != nullptr) {
        (void)snprintf(text, GATE_TEXT_SIZE, "%s", words);
        return GATE_LASTING;
    }
    (void)snprintf(text, GATE_TEXT_SIZE, "it refuses the gateway: %s", line + 1);
    return begins(line, "-ERR ") && !is_full ? GATE_LASTING : GATE_PASSING;
}

static void log_trouble(struct gateway *gateway, struct gate_link *link, enum gate_failure failure,
                        const char *text)
{
    const struct gateway_server *server = &link->server;
    u32 checksum = crc32c(0, text, strlen(text)) | 1;
    if (link->logged == checksum)
        return;
    link->logged = checksum;
    REPORT_LIMITED(gateway->options.report, &gateway->link_lines,
                   failure == GATE_LASTING ? REPORT_ERROR : REPORT_WARN, GATE_ROOM,
                   "cannot use server %s: %s address=%s", server->name, text, server->address);
}

void gate_note_trouble(struct gateway *gateway, struct gate_link *link, enum gate_failure failure,
                       const char *text)
{
    link->failure = failure;
    (void)snprintf(link->trouble, sizeof(link->trouble), "%s", text);
    gateway->must_route = true;
    /* The passing failures of one outage vary, and only the first is news. */
    if (link->logged == 0 || failure == GATE_LASTING)
        log_trouble(gateway, link, failure, text);
}

/* For a link that is UP. */
static const char *why_not_ready(const struct gate_link *link)
{
    return link->is_silent ? "it does not respond" : "it is stopping, lags or has no leader";
}

void gate_note_outage(struct gateway *gateway)
{
    bool is_ready = false;
    for (u32 i = 0; i < gateway->link_count; i++)
        is_ready |= gate_link_is_ready(gateway, gateway->links[i]);
    if (is_ready || gateway->served_ns == 0)
        gateway->served_ns = gateway->now_ns;
    if (gateway->now_ns - gateway->served_ns < OUTAGE_NS)
        return;
    for (u32 i = 0; i < gateway->link_count; i++) {
        struct gate_link *link = gateway->links[i];
        if (link->state == GATE_UP && link->failure != GATE_LASTING &&
            (link->is_silent || !link->status.is_ready))
            log_trouble(gateway, link, GATE_PASSING, why_not_ready(link));
    }
}

/* An address that has never worked gives no hope: localhost often has one where nothing listens. */
bool gate_is_hopeless(const struct gateway *gateway)
{
    bool has_cause = false;
    for (u32 i = 0; i < gateway->link_count; i++) {
        const struct gate_link *link = gateway->links[i];
        if (link->failure == GATE_LASTING)
            has_cause = true;
        else if (link->state == GATE_UP || link->was_ours || !link->has_tried)
            return false;
    }
    return has_cause;
}

/* How much a link's state says about the whole. */
static u32 weight_of(const struct gate_link *link)
{
    return link->failure == GATE_LASTING ? 2 : link->state == GATE_UP ? 1 : 0;
}

const char *gateway_trouble(struct gateway *gateway)
{
    const struct gate_link *chosen = nullptr;
    for (u32 i = 0; i < gateway->link_count; i++) {
        const struct gate_link *link = gateway->links[i];
        if (gate_link_is_ready(gateway, link))
            return nullptr;
        if (chosen == nullptr || weight_of(link) > weight_of(chosen))
            chosen = link;
    }
    if (chosen == nullptr)
        return "no HOST resolves to an address";
    const char *why = chosen->trouble[0] != '\0' ? chosen->trouble : "connecting";
    if (chosen->state == GATE_UP && chosen->failure != GATE_LASTING)
        why = why_not_ready(chosen);
    (void)snprintf(gateway->trouble, sizeof(gateway->trouble), "cannot use server %s: %s",
                   chosen->server.name, why);
    return gateway->trouble;
}

void gate_tell_trouble(struct gateway *gateway, struct gate_client *client)
{
    char line[sizeof(gateway->trouble) + 32];
    const char *trouble = gateway_trouble(gateway);
    ASSERT(trouble != nullptr && client->lane.id == 0);
    size_t size = (size_t)snprintf(line, sizeof(line), "-ERR raftgate %s\r\n", trouble);
    gate_queue_append(&client->output, line, size, gate_account(gateway));
    client->released = client->output.size;
}
