/* entries.h - formats log entries and configurations for raftdump and raftctl log. */
#ifndef MAILRAFT_TOOLS_EXPLAIN_ENTRIES_H
#define MAILRAFT_TOOLS_EXPLAIN_ENTRIES_H

#include "common/text.h"
#include "server/rules/membership/configuration.h"
#include "server/rules/requests/sessions.h"

enum { TEXT_SIZE = 1024 };

/* Which server's session each is, as far as their entries were seen: those that came last. */
struct takers {
    u32 count; /* of all so far */
    struct {
        u64 session;
        server_id server;
    } known[SESSIONS_MAX];
};

void takers_note(struct takers *takers, const struct entry *entry);
/* Which server has taken the command from its client; SERVER_NONE: it is not known. */
server_id takers_find(const struct takers *takers, u64 session);
/* Index, term, the log's time, who took it from a client, and what it is. */
void show_entry(const struct entry *entry, struct takers *takers, bool json);

/* The inside of a JSON string, cut to what fits. */
const char *escaped(const void *data, size_t size, char *to, size_t to_size);
void describe_members(const struct configuration *configuration, char *to, size_t to_size);
/* With which cluster it is, and the members' directories. */
void describe_identities(const struct configuration *configuration, char *to, size_t to_size);

#endif
