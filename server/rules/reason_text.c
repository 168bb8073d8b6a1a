/* reason_text.c - see reason_text.h. */
#include "server/rules/reason_text.h"

#include <string.h>

#include "common/types.h"

static const struct {
    const char *key;
    const char *text;
} reasons[] = {
    /* Transitions. */
    {"no leader was heard", "no heartbeat from a leader"},
    {"the leader's connection ended", "the leader's connection closed"},
    {"leadership was handed over", "leadership transfer"},
    {"an election was ordered", "an election was requested"},
    {"a quorum would vote for it", "it won the pre-vote"},
    {"it has no vote any more", "it is no longer a voter"},
    {"it was told to", "shutdown was requested"},
    {"the disk failed, or it was removed", "the disk failed, or this server was removed"},
    /* Votes. */
    {"this server is not recognised by the others and may not vote",
     "this server has an identity mismatch and may not vote"},
    {"it is not the server that was met before", "the candidate has an identity mismatch"},
    {"its term would not be new", "its term is not newer"},
    {"a leader is heard", "the current leader is active"},
    {"the vote of this term is given away", "it has already voted in this term"},
    {"its log is behind", "the candidate's log is behind"},
    {"its log is up to date", "the candidate's log is up to date"},
    {"its log is up to date and no leader is heard",
     "the candidate's log is up to date and no leader is active"},
};

const char *reason_text(const char *key)
{
    for (size_t i = 0; i < ARRAY_LENGTH(reasons); i++)
        if (strcmp(reasons[i].key, key) == 0)
            return reasons[i].text;
    return key;
}
