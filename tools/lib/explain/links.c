/* links.c - see links.h. */
#include "tools/lib/explain/links.h"

#include <stdio.h>
#include <string.h>

enum { LINKS_SHOWN_MAX = 12 };

/* The text is that of faults_format(), such as "2 cut 3 loss=5% 4 cut only=vote". */
static bool has_cut(const struct target *from, server_id to)
{
    char cut[24];
    size_t size = (size_t)snprintf(cut, sizeof(cut), "%u cut", to);
    for (const char *at = from->faults; at != NULL && (at = strstr(at, cut)) != NULL; at += size) {
        if (at == from->faults || at[-1] == ' ')
            return strncmp(at + size, " only=", strlen(" only=")) != 0;
    }
    return false;
}

static bool reaches(const struct target *from, const struct target *to)
{
    char key[40];
    (void)snprintf(key, sizeof(key), "raft_unreachable_%u", to->answered_id);
    return info_number(from, key) == 0 && !has_cut(from, to->answered_id);
}

bool link_is_cut(const struct target *one, const struct target *other)
{
    return has_cut(one, other->answered_id) || has_cut(other, one->answered_id);
}

bool link_is_up(const struct target *one, const struct target *other)
{
    return reaches(one, other) && reaches(other, one);
}

/* `among` and each element of `broken` are sets of positions. The depth is at most SERVERS_MAX. */
static u32 largest_group(const u32 *broken, u32 among)
{
    if (among == 0)
        return 0;
    u32 rest = among & (among - 1);
    u32 excluded = broken[__builtin_ctz(among)] & rest;
    u32 with_first = 1 + largest_group(broken, rest & ~excluded);
    return excluded == 0 ? with_first : (u32)u64_max(with_first, largest_group(broken, rest));
}

u32 links_largest_group(const struct target *const *servers, u32 count)
{
    u32 broken[SERVERS_MAX] = {0};
    u32 all = 0;
    for (u32 i = 0; i < count; i++) {
        all |= 1U << i;
        for (u32 j = i + 1; j < count; j++)
            broken[i] |= link_is_up(servers[i], servers[j]) ? 0 : 1U << j;
    }
    return largest_group(broken, all);
}

static bool explain_link(const struct target *one, const struct target *other,
                         struct reasons *reasons)
{
    if (!target_is_valid(one) || !target_is_valid(other) || !is_member(one, other->answered_id) ||
        !is_member(other, one->answered_id) || link_is_up(one, other))
        return false;
    server_id from = reaches(one, other) ? other->answered_id : one->answered_id;
    server_id to = reaches(one, other) ? one->answered_id : other->answered_id;
    if (reaches(one, other) || reaches(other, one))
        (void)reasons_add(reasons, REASON_LINK, SERVER_NONE,
                          "the link from server %u to server %u is down", from, to);
    else
        (void)reasons_add(reasons, REASON_LINK, SERVER_NONE,
                          "the link between servers %u and %u is down", from, to);
    return true;
}

void links_explain(const struct raftctl *raftctl, struct reasons *reasons)
{
    u32 shown = 0;
    for (u32 i = 0; i < raftctl->target_count; i++) {
        for (u32 j = i + 1; j < raftctl->target_count && shown < LINKS_SHOWN_MAX; j++)
            shown += explain_link(&raftctl->targets[i], &raftctl->targets[j], reasons);
    }
}

/* The votes that a candidate could get if all links were up, or over those that are. */
static u32 count_votes(const struct verdict *verdict, const struct target *candidate, bool repaired)
{
    u32 votes = 0;
    for (u32 i = 0; i < verdict->counted; i++) {
        const struct target *voter = verdict->counted_voters[i];
        votes += target_would_vote(voter, candidate) && (repaired || link_is_up(voter, candidate));
    }
    return votes;
}

void links_explain_old_logs(const struct verdict *verdict, struct reasons *reasons)
{
    u32 quorum = verdict->voters / 2 + 1;
    const struct target *best = NULL; /* the candidate that needs the fewest repairs */
    u32 votes = 0;
    for (u32 i = 0; verdict->linked >= quorum && i < verdict->counted; i++) {
        const struct target *candidate = verdict->counted_voters[i];
        u32 own = count_votes(verdict, candidate, false);
        if (own > votes && count_votes(verdict, candidate, true) >= quorum) {
            best = candidate;
            votes = own;
        }
    }
    for (u32 i = 0; best != NULL && votes < quorum && i < verdict->counted; i++) {
        const struct target *voter = verdict->counted_voters[i];
        if (!target_would_vote(voter, best) || link_is_up(voter, best))
            continue;
        votes++;
        (void)reasons_add(reasons, REASON_OLD_LOGS, SERVER_NONE,
                          "only servers with old logs reach a quorum, and they cannot be elected: "
                          "repair the link between servers %u and %u",
                          best->answered_id, voter->answered_id);
    }
}
