/* absent.c - see absent.h. */
#include "tools/lib/explain/absent.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "server/status/health.h"
#include "tools/lib/explain/installation.h"

#define START_IT      "start the unreachable server %u"
#define IF_LOST       START_IT ", or if its host is lost, "
#define JOIN          "raftd --id NEW --auto-init --join %s --replace %u"
#define DEPLOY_REMOVE IN_DEPLOYMENT("run raftctl deploy remove . %u")

struct listed_member {
    server_id id;
    u64 voter;
    u64 change;   /* the pending membership change that involves it; 0: none */
    bool answers; /* only meaningful in a leader's list */
    char client[ADDRESS_SIZE];
};

struct member_list {
    u32 count;
    struct listed_member members[SERVERS_MAX];
};

static struct listed_member read_member(const struct target *by, server_id id)
{
    struct listed_member member = {.id = id};
    char key[32];
    char row[WORD_SIZE];
    (void)snprintf(key, sizeof(key), "raft_member_%u", id);
    const char *client = strstr(info_value(by, key, row), ",client=");
    client = client != NULL ? client + strlen(",client=") : "";
    (void)snprintf(member.client, sizeof(member.client), "%.*s", (int)strcspn(client, ","), client);
    (void)field_number(row, "voter", &member.voter);
    (void)field_number(row, "change", &member.change);

    /* The time of the last contact starts with the term, or with the member's addition. */
    u64 match = 1;
    (void)snprintf(key, sizeof(key), "raft_peer_%u", id);
    (void)field_number(info_value(by, key, row), "match", &match);
    member.answers = match != 0 && answers_leader(&(struct target){.id = id}, by);
    return member;
}

static void read_members(const struct target *by, struct member_list *list)
{
    static const char key[] = "raft_member_";
    list->count = 0;
    for (const char *at = strstr(by->info, key); at != NULL && list->count < SERVERS_MAX;
         at = strstr(at + 1, key))
        list->members[list->count++] =
            read_member(by, (server_id)strtoul(at + strlen(key), NULL, 10));
}

/* Whether each member is a target of its own, which leaves none for this unidentified one. */
static bool members_are_elsewhere(const struct raftctl *raftctl, const struct target *leader,
                                  const struct target *unknown)
{
    struct member_list list;
    read_members(leader, &list);
    for (u32 m = 0; m < list.count; m++) {
        bool found = false;
        for (u32 i = 0; i < raftctl->target_count; i++) {
            const struct target *target = &raftctl->targets[i];
            found |= target != unknown && (target_known_id(target) == list.members[m].id ||
                                           strcmp(target->address, list.members[m].client) == 0);
        }
        if (!found)
            return false;
    }
    return true;
}

bool absent_is_non_member(const struct raftctl *raftctl, const struct verdict *verdict,
                          const struct target *target)
{
    const struct target *witness = verdict->witness;
    server_id id = target_known_id(target);
    if (witness == NULL || witness == target || verdict->clusters > 1 || is_member(witness, id))
        return false;
    if (id == SERVER_NONE)
        return verdict->agreed && target->info == NULL && !target->refuses &&
               members_are_elsewhere(raftctl, witness, target);
    if (verdict->agreed && target->info == NULL)
        return true;
    /* Without a majority, the witness may have missed the addition of a higher ID. */
    return id <= info_number(witness, "raft_highest_id") && info_number(target, "raft_blank") == 0;
}

static void advise_promotion(server_id id, server_id learner, struct reason *reason)
{
    if (installation_kind() == INSTALLATION_DEPLOYED)
        reason_set_step(reason,
                        IF_LOST "run raftctl member replace %u %u; afterwards, " DEPLOY_REMOVE, id,
                        id, learner, id);
    else
        reason_set_step(reason, IF_LOST "run raftctl member replace %u %u", id, id, learner);
}

/* On a new host, raftd alone has neither the certificates nor the password. */
static void advise_replacement(server_id id, const char *leader, struct reason *reason)
{
    switch (installation_kind()) {
    case INSTALLATION_DEPLOYED:
        reason_set_step(reason,
                        IF_LOST IN_DEPLOYMENT("run raftctl deploy add . NEW-HOST --replace %u"), id,
                        id);
        break;
    case INSTALLATION_PACKAGED:
        reason_set_step(reason,
                        IF_LOST "follow by-hand.md#join-by-hand on a new host, with "
                                "--join %s --replace %u",
                        id, leader, id);
        break;
    case INSTALLATION_PLAIN:
        reason_set_step(reason, IF_LOST "start a new server with " JOIN, id, leader, id);
        break;
    case INSTALLATION_UNKNOWN:
        reason_set_step(reason,
                        IF_LOST "use raftctl deploy add for a deployment; otherwise give a new "
                                "server the cluster's files, and start it with " JOIN,
                        id, leader, id);
        break;
    }
}

static void advise_on_voter(const struct verdict *verdict, const struct member_list *list,
                            const struct listed_member *voter, struct reason *reason)
{
    server_id id = voter->id;
    server_id successor = SERVER_NONE;
    server_id learner = SERVER_NONE;
    u32 joining = 0; /* voters that pending changes add */
    u32 leaving = 0;
    u32 dead = 0;
    for (u32 m = 0; m < list->count; m++) {
        const struct listed_member *other = &list->members[m];
        dead += other->voter != 0 && other->change == 0 && !other->answers;
        leaving += other->voter != 0 && other->change != 0;
        joining += other->voter == 0 && other->change != 0;
        if (other->voter == 0 && other->change != 0 && other->change == voter->change)
            successor = other->id;
        if (other->voter == 0 && other->change == 0 && other->answers)
            learner = other->id;
    }
    if (successor != SERVER_NONE)
        reason_set_step(reason, "wait for server %u to catch up; it then replaces server %u",
                        successor, id);
    else if (learner != SERVER_NONE && verdict->voters % 2 != 0)
        advise_promotion(id, learner, reason);
    else if (!health_removal_helps(verdict->voters + joining - leaving, dead))
        advise_replacement(id, read_member(verdict->leader, verdict->leader->answered_id).client,
                           reason);
    else if (installation_kind() == INSTALLATION_DEPLOYED)
        reason_set_step(reason, IF_LOST DEPLOY_REMOVE, id, id);
    else
        reason_set_step(reason, START_IT ", or " HEALTH_REMOVE_DEAD, id, id);
}

void absent_advise(const struct verdict *verdict, const struct target *target,
                   struct reason *reason)
{
    struct member_list list;
    server_id id = target_known_id(target);
    if (verdict->witness == NULL)
        return;
    if (verdict->leader == NULL) {
        reason_set_step(reason,
                        "start the unreachable servers; none can be replaced without a leader");
        return;
    }
    read_members(verdict->leader, &list);
    for (u32 m = 0; m < list.count; m++) {
        const struct listed_member *member = &list.members[m];
        if (id != SERVER_NONE ? member->id != id : strcmp(member->client, target->address) != 0)
            continue;
        if (member->answers)
            reason_set_step(
                reason,
                "server %u has just answered the leader: check that raftctl uses and can reach "
                "its client address %s",
                member->id, member->client);
        else if (member->voter == 0 && installation_kind() == INSTALLATION_DEPLOYED)
            reason_set_step(reason, IF_LOST DEPLOY_REMOVE, member->id, member->id);
        else if (member->voter == 0)
            reason_set_step(reason, IF_LOST "run raftctl member remove %u", member->id, member->id);
        else
            advise_on_voter(verdict, &list, member, reason);
    }
}
