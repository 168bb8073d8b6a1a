/* entries.h - an entry of the log as a line. Private to raftdump and raftctl log. */
#ifndef MAILRAFT_TOOLS_RAFTDUMP_ENTRIES_H
#define MAILRAFT_TOOLS_RAFTDUMP_ENTRIES_H

#include "common/quota.h"
#include "server/rules/sessions.h"
#include "tools/lib/explain/commands.h"

/* Which server's session each is, as far as their entries were seen: those that came last. */
struct takers {
    u32 count; /* of all so far */
    struct {
        u64 session;
        server_id server;
    } known[SESSIONS_MAX];
};

static void takers_note(struct takers *takers, const struct entry *entry)
{
    if (entry->type != ENTRY_SESSION || entry->payload_size != SESSION_PAYLOAD_SIZE)
        return;
    u32 place = takers->count++ % SESSIONS_MAX;
    takers->known[place].session = entry->id.index;
    takers->known[place].server = load_u32(entry->payload);
}

/* Which server has taken the command from its client; SERVER_NONE: it is not known. */
static server_id takers_find(const struct takers *takers, u64 session)
{
    u32 count = takers->count < SESSIONS_MAX ? takers->count : SESSIONS_MAX;
    for (u32 i = 0; i < count && session != 0; i++) {
        if (takers->known[i].session == session)
            return takers->known[i].server;
    }
    return SERVER_NONE;
}

static void describe_quota(const struct entry *entry, char what[COMMAND_TEXT_SIZE])
{
    struct quota quota;
    if (quota_decode(entry->payload, entry->payload_size, &quota))
        (void)snprintf(what, COMMAND_TEXT_SIZE,
                       "%s %" PRIu64 ", configured %" PRIu64 ", disk %" PRIu64,
                       quota.advisory ? "advisory" : "derived", quota.derived_bytes,
                       quota.configured_bytes, quota.disk_bytes);
}

static void describe_configuration(const struct entry *entry, char *to, size_t to_size)
{
    struct configuration configuration;
    struct error error;
    if (configuration_decode(entry->payload, entry->payload_size, entry->id.index, &configuration,
                             &error) == ERROR_NONE)
        describe_identities(&configuration, to, to_size);
    else
        snprintf(to, to_size, "%s", error.text);
}

static void describe_entry(const struct entry *entry, char what[COMMAND_TEXT_SIZE])
{
    what[0] = '\0';
    switch (entry->type) {
    case ENTRY_NOOP:
        break;
    case ENTRY_CONFIGURATION:
        describe_configuration(entry, what, COMMAND_TEXT_SIZE);
        break;
    case ENTRY_FEATURE:
        if (entry->payload_size == 4)
            snprintf(what, COMMAND_TEXT_SIZE, "level %" PRIu32, load_u32(entry->payload));
        break;
    case ENTRY_SESSION:
        if (entry->payload_size == SESSION_PAYLOAD_SIZE)
            snprintf(what, COMMAND_TEXT_SIZE, "server %" PRIu32 ", start %016" PRIx64,
                     load_u32(entry->payload), load_u64(entry->payload + 4));
        break;
    case ENTRY_QUOTA:
        describe_quota(entry, what);
        break;
    case ENTRY_COMMAND:
        describe_command(entry->payload, entry->payload_size, what);
        break;
    }
}

/* Index, term, the log's time, who took it from a client, and what it is. */
static void show_entry(const struct entry *entry, struct takers *takers, bool json)
{
    char what[COMMAND_TEXT_SIZE];
    static char safe[sizeof(what) * TEXT_ESCAPE_FACTOR];
    char from[32] = "";
    const char *type = entry_type_word(entry->type);
    takers_note(takers, entry);
    server_id server = takers_find(takers, entry->session);
    describe_entry(entry, what);
    if (json) {
        printf("{\"kind\":\"entry\",\"index\":%" PRIu64 ",\"term\":%" PRIu64
               ",\"type\":\"%s\",\"time_ns\":%" PRIu64 ",\"session\":%" PRIu64
               ",\"serial\":%" PRIu64 ",\"server\":%" PRIu32
               ",\"payload_bytes\":%u,\"what\":\"%s\"}\n",
               entry->id.index, entry->id.term, type, entry->time_ns, entry->session, entry->serial,
               server, entry->payload_size, escaped(what, strlen(what), safe, sizeof(safe)));
        return;
    }
    if (server != SERVER_NONE)
        snprintf(from, sizeof(from), " server %" PRIu32, server);
    else if (entry->session != 0)
        snprintf(from, sizeof(from), " session %" PRIu64, entry->session);
    printf("entry     %" PRIu64 " term %" PRIu64 " at %" PRIu64 ".%03u%s %s %u bytes%s%s\n",
           entry->id.index, entry->id.term, entry->time_ns / NS_PER_S,
           (unsigned)(entry->time_ns % NS_PER_S / NS_PER_MS), from, type, entry->payload_size,
           what[0] != '\0' ? ": " : "", what);
}

#endif
