/* audit.c - see audit.h. */
#include "tools/raftsim/audit.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "server/rules/election.h"

/* A line, or its tail. It comes straight from server/replica/reporting/events.c, so it is searched
 * rather than parsed, which would take longer than the run itself. */
struct line {
    const char *text;
    size_t size;
};

static struct line after(struct line line, const char *text)
{
    const char *at = memmem(line.text, line.size, text, strlen(text));
    if (at == NULL)
        return (struct line){"", 0};
    at += strlen(text);
    return (struct line){at, (size_t)(line.text + line.size - at)};
}

static u64 number_at(struct line value)
{
    return strtoull(value.text + (value.text[0] == '"'), NULL, 10);
}

#define NUMBER(line, key) number_at(after(line, "\"" key "\":"))
#define SERVER(line, key) ((server_id)u64_min(NUMBER(line, key), SERVERS_MAX))

static bool is(struct line line, const char *name)
{
    return past_line_is(line.text, line.size, name);
}

static void PRINTF_LIKE(4, 5)
    note(struct reason *to, struct line line, const char *rule, const char *format, ...)
{
    va_list arguments;
    to->server = SERVER(line, "nid");
    to->rule = rule;
    va_start(arguments, format);
    (void)vsnprintf(to->text, sizeof(to->text), format, arguments);
    va_end(arguments);
}

static void take_change(struct audited *server, struct line line)
{
    static const struct {
        const char *name, *role, *rule;
    } changes[] = {
        {"BecomeFollower", "a follower", "§5.2: a server follows while a leader is active"},
        {"BecomeCandidate", "a candidate",
         "§5.2: a server requests votes after an election timeout"},
        {"BecomeLeader", "the leader", A_MAJORITY}};
    for (size_t i = 0; i < ARRAY_LENGTH(changes); i++) {
        if (!is(line, changes[i].name))
            continue;
        struct line reworded = after(line, "\"reason\":\"");
        const char *why = reworded.size > 0 ? reworded.text : after(line, "\"why\":\"").text;
        server->inherited_commit = NUMBER(line, "commit");
        note(&server->change, line, changes[i].rule, "it last became %s, in term %" PRIu64 ": %.*s",
             changes[i].role, NUMBER(line, "term"), (int)strcspn(why, "\""), why);
    }
}

static void check_commit(struct audit *audit, const struct audited *server, struct line line)
{
    u64 index = NUMBER(line, "index");
    if (index > NUMBER(line, "log"))
        note(&audit->breach, line,
             "AppendEntries 5, §5.3: the commit index stops at the last new entry",
             "it committed entry %" PRIu64 ", but its log ends at %" PRIu64, index,
             NUMBER(line, "log"));
    if (after(line, "\"role\":\"leader\"").size > 0 && server->own_term == NUMBER(line, "term") &&
        index > server->inherited_commit && index < server->own_first)
        note(&audit->breach, line, OWN_TERM_ONLY,
             "as leader of term %" PRIu64 " it committed entry %" PRIu64
             ", which is from an earlier term: its own entries begin at %" PRIu64,
             server->own_term, index, server->own_first);
}

static void take_request(struct audited *server, struct line message)
{
    u64 term = NUMBER(message, "term");
    u64 last = NUMBER(message, "index") + NUMBER(message, "entries");
    if (term < server->offered_term)
        return;
    server->offered_last = term > server->offered_term ? last : u64_max(server->offered_last, last);
    server->offered_term = term;
}

/* Committed entries match every later leader's, without being compared. */
static void check_reply(struct audit *audit, const struct audited *server, struct line line,
                        struct line message)
{
    u64 index = NUMBER(message, "index");
    u64 matched = u64_min(server->offered_last, NUMBER(line, "log"));
    if (after(message, "\"reject\":false").size > 0 &&
        NUMBER(message, "term") == server->offered_term &&
        index > u64_max(matched, NUMBER(line, "commit")))
        note(&audit->breach, line,
             "AppendEntries 2, §5.3: a follower acknowledges only entries that match the leader's",
             "in term %" PRIu64 " it acknowledged entry %" PRIu64
             ", but its log was known to match the leader's only through %" PRIu64,
             server->offered_term, index, matched);
}

void audit_take_line(struct audit *audit, const char *text, size_t size)
{
    struct line line = {text, size};
    struct line message = after(line, "\"msg\":");
    struct audited *server = &audit->servers[SERVER(line, "nid")];
    if (audit->breach.text[0] != '\0')
        return;
    if (is(line, "SendAppendEntriesRequest")) {
        server->appended_term[SERVER(message, "to")] = NUMBER(message, "term");
    } else if (is(line, "ReceiveAppendEntriesRequest")) {
        take_request(server, message);
    } else if (is(line, "SendAppendEntriesResponse")) {
        check_reply(audit, server, line, message);
    } else if (is(line, "Commit")) {
        check_commit(audit, server, line);
    } else if (is(line, "Replicate") && server->own_term != NUMBER(line, "term")) {
        server->own_term = NUMBER(line, "term");
        server->own_first = NUMBER(line, "index");
    } else if (is(line, "SendUnrecognised")) {
        server->notified[SERVER(message, "to")] = true;
    } else if (is(line, "Vote") && after(line, vote_reasons[VOTE_STRANGER].words).size > 0) {
        server->refused[SERVER(line, "candidate")]++;
    } else if (is(line, "InitState")) {
        memset(server, 0, sizeof(*server));
    } else if (message.size == 0) {
        take_change(server, line);
    }
}

static bool tell(const struct reason *noted, enum reason_kind kind, struct reasons *reasons)
{
    if (noted->text[0] == '\0')
        return false;
    reasons_add(reasons, kind, noted->server, "%s", noted->text)->rule = noted->rule;
    return true;
}

bool audit_tell_breach(const struct audit *audit, struct reasons *reasons)
{
    return tell(&audit->breach, REASON_BROKEN, reasons);
}

void audit_tell_changes(const struct audit *audit, struct reasons *reasons)
{
    for (server_id id = 1; id <= SERVERS_MAX; id++)
        (void)tell(&audit->servers[id].change, REASON_EARLIER, reasons);
}
