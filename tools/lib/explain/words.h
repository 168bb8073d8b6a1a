/* words.h - how raftdump, and raftctl log, write what an entry holds. Private to them. */
#ifndef MAILRAFT_TOOLS_RAFTDUMP_WORDS_H
#define MAILRAFT_TOOLS_RAFTDUMP_WORDS_H

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/text.h"
#include "server/rules/configuration.h"

enum {
    TEXT_SIZE = 1024,
    SHOWN_BYTES = 48, /* of an argument of a command */
    SHOWN_ARGUMENTS = 8
};

/* The inside of a JSON string, cut to what fits. */
static const char *escaped(const void *data, size_t size, char *to, size_t to_size)
{
    size_t room = (to_size - 1) / TEXT_ESCAPE_FACTOR;
    size_t used = text_escape(to, data, size < room ? size : room);
    to[used] = '\0';
    return to;
}

static void describe_members(const struct configuration *configuration, char *to, size_t to_size)
{
    size_t used = 0;
    to[0] = '\0';
    for (u32 i = 0; i < configuration->count && used < to_size - 1; i++)
        used +=
            (size_t)snprintf(to + used, to_size - used, "%s%u %s", i == 0 ? "" : ", ",
                             configuration->members[i].id, configuration->members[i].peer_address);
}

/* What is to be said of a member's vote, if it is not simply a voter. */
static const char *vote_words(const struct configuration *configuration, u32 position)
{
    bool votes = (configuration->voters >> position & 1) != 0;
    bool voted = (configuration->voters_old >> position & 1) != 0;
    if (configuration->joint != 0 && votes != voted)
        return votes ? " (gets a vote)" : " (loses its vote)";
    return votes ? "" : " (learner)";
}

/* With which cluster it is, and the members' directories. */
static void describe_identities(const struct configuration *configuration, char *to, size_t to_size)
{
    if (configuration->feature == 0) {
        describe_members(configuration, to, to_size);
        return;
    }
    size_t used = (size_t)snprintf(to, to_size, "cluster %016" PRIx64 ", feature level %" PRIu32,
                                   configuration->incarnation, configuration->feature);
    for (u32 i = 0; i < configuration->count && used < to_size - 1; i++) {
        const struct member *member = &configuration->members[i];
        used += (size_t)snprintf(to + used, to_size - used, "%s%u %s on %016" PRIx64 "%s",
                                 i == 0 ? ": " : ", ", member->id, member->peer_address,
                                 member->directory_id, vote_words(configuration, i));
        if (member->readmission.entry.index != 0 && used < to_size - 1)
            used +=
                (size_t)snprintf(to + used, to_size - used,
                                 " (readmitted on start %" PRIu64 " by entry %" PRIu64 ")",
                                 member->readmission.start_count, member->readmission.entry.index);
    }
}

#endif
