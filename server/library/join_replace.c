/* join_replace.c - see join_replace.h. */
#include "server/library/join_replace.h"

#include <stdio.h>
#include <string.h>

#include "common/clock.h"

/* A shorter silence may be a busy host, whatever the election timeout. */
enum { SILENCE_MS_MIN = 1000 };

struct suspects {
    u32 count;
    server_id ids[SERVERS_MAX];
};

static const char *text_of(const struct buffer *info)
{
    return (const char *)info->data;
}

/* Drops the suspects that reply to the leader within an election timeout from now. */
static enum error_code keep_dead(const struct join_link *leader, struct suspects *suspects,
                                 struct buffer *info, struct error *error)
{
    const u64 began_ns = clock_monotonic_ns();
    const u64 term = join_info_leading_term(text_of(info));
    const u64 silence_ms =
        u64_max(join_info_number(text_of(info), "raft_election_timeout_ms"), SILENCE_MS_MIN);
    for (u64 watched_ms = 0; suspects->count > 0 && watched_ms < silence_ms;) {
        join_pause();
        watched_ms = (clock_monotonic_ns() - began_ns) / NS_PER_MS;
        enum error_code code = join_link_info(leader, info, error);
        if (code != ERROR_NONE)
            return code;
        if (join_info_leading_term(text_of(info)) != term)
            return error_set(error, ERROR_BUSY, "%s no longer leads: try again", leader->name);
        u32 kept = 0;
        for (u32 i = 0; i < suspects->count; i++) {
            if (join_info_contact_ms(text_of(info), suspects->ids[i]) >= watched_ms)
                suspects->ids[kept++] = suspects->ids[i];
        }
        suspects->count = kept;
    }
    return ERROR_NONE;
}

static enum error_code require_dead(struct join_link *leader, server_id id, struct buffer *info,
                                    struct error *error)
{
    struct suspects dead = {.count = 1, .ids = {id}};
    enum error_code code = keep_dead(leader, &dead, info, error);
    if (code != ERROR_NONE || dead.count > 0)
        return code;
    leader->has_refused = true;
    if (join_info_member(text_of(info), id).id == SERVER_NONE)
        return error_set(error, ERROR_UNAVAILABLE,
                         "server %u is not a member; nothing changed. See raftctl member list, and "
                         "omit --replace if it has been removed",
                         id);
    return error_set(
        error, ERROR_UNAVAILABLE,
        "server %u %s the leader, and --replace is for a dead server; nothing changed. Stop it "
        "first, or join with --learner and use raftctl member replace",
        id, join_info_number(text_of(info), "raft_id") == id ? "is" : "still answers");
}

enum error_code join_replace_begin(const struct joining *joining, struct join_link *leader,
                                   const char *peer, const char *client, struct buffer *info,
                                   struct error *error)
{
    char old_id[16];
    char new_id[16];
    (void)snprintf(old_id, sizeof(old_id), "%u", joining->replaces);
    (void)snprintf(new_id, sizeof(new_id), "%u", joining->id);
    const char *const words[] = {
        "RAFT.MEMBER", "REPLACE", old_id, peer, client, joining->id != SERVER_NONE ? new_id : NULL,
        NULL};
    enum error_code code = require_dead(leader, joining->replaces, info, error);
    if (code != ERROR_NONE)
        return code;
    /* The leader would give the vote to that member, and ignore the addresses. */
    struct join_member listed = join_info_member(text_of(info), joining->id);
    if (listed.id != SERVER_NONE && strcmp(listed.peer, peer) != 0) {
        leader->has_refused = true;
        return error_set(error, ERROR_UNAVAILABLE,
                         "server %u is already a member, at %s: choose an unused ID", listed.id,
                         listed.peer);
    }
    code = join_link_ask(leader, words, info, error);
    leader->has_refused =
        strncmp(text_of(info), "ERR ", 4) == 0 || strncmp(text_of(info), "NOPERM ", 7) == 0;
    return code == ERROR_NONE ? join_link_info(leader, info, error) : code;
}

enum error_code join_replace_resume(const struct joining *joining, struct join_link *leader,
                                    struct buffer *info, struct error *error)
{
    struct join_member self = join_info_member(text_of(info), joining->id);
    struct join_member old = join_info_member(text_of(info), joining->replaces);
    if (self.change > join_info_number(text_of(info), "raft_commit_index"))
        return error_set(error, ERROR_BUSY, "the change is not committed yet: see raftctl status");
    if (self.has_run || old.id == SERVER_NONE || (self.change != 0 && self.change == old.change))
        return ERROR_NONE;
    if (self.change == 0)
        return join_replace_begin(joining, leader, self.peer, self.client, info, error);
    leader->has_refused = true;
    return error_set(error, ERROR_UNAVAILABLE,
                     "server %u is already joining, but not in place of server %u: start it "
                     "without --replace, then run raftctl member remove %u",
                     self.id, old.id, old.id);
}

static void word_warning(struct joining *joining, const struct suspects *dead)
{
    char command[64];
    if (joining->learner)
        (void)snprintf(command, sizeof(command), "replace %u %u", dead->ids[0], joining->id);
    else
        (void)snprintf(command, sizeof(command), "remove %u", dead->ids[0]);
    (void)snprintf(joining->warning, sizeof(joining->warning),
                   "server %u does not answer the leader, but still counts as a voter. If its host "
                   "is lost, run raftctl member %s once server %u runs%s",
                   dead->ids[0], command, joining->id,
                   dead->count > 1 ? "; raftctl why lists more such servers" : "");
}

void join_warn_of_dead_voters(struct joining *joining, const struct join_link *member,
                              struct buffer *info)
{
    struct join_link leader = {0};
    struct suspects dead = {0};
    struct join_member listed;
    struct error ignored;
    for (const char *at = text_of(info);
         dead.count < SERVERS_MAX && join_info_next_member(&at, &listed);) {
        if (listed.is_voter && listed.change == 0 && listed.id != joining->id)
            dead.ids[dead.count++] = listed.id;
    }
    if (join_link_info(member, info, &ignored) == ERROR_NONE &&
        join_link_open_leader(&leader, joining, member, info, &ignored) == ERROR_NONE &&
        keep_dead(&leader, &dead, info, &ignored) == ERROR_NONE && dead.count > 0)
        word_warning(joining, &dead);
    caller_end(leader.caller);
}
