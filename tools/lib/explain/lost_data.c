/* lost_data.c - see lost_data.h. */
#include "tools/lib/explain/lost_data.h"

#include "tools/lib/explain/installation.h"

static bool is_repairing(const struct target *target)
{
    return info_number(target, "raft_repairing") != 0;
}

static struct entry_id last_entry(const struct target *target)
{
    return (struct entry_id){.term = info_number(target, "raft_last_term"),
                             .index = info_number(target, "raft_last_index")};
}

/* What a candidate's log must reach to get this server's vote. */
static struct entry_id required_entry(const struct target *voter)
{
    if (!is_repairing(voter))
        return last_entry(voter);
    u64 index = info_number(voter, "raft_acked_through_index"); /* 0: unknown */
    return (struct entry_id){.term = info_number(voter, "raft_acked_through_term"),
                             .index = index != 0 ? index : UINT64_MAX};
}

static bool can_win(const struct verdict *verdict, const struct target *candidate)
{
    u32 votes = 0;
    for (u32 i = 0; i < verdict->counted; i++)
        votes += entry_id_is_up_to_date(last_entry(candidate),
                                        required_entry(verdict->counted_voters[i]));
    return !is_repairing(candidate) && votes * 2 > verdict->voters;
}

/* The voter with the newest log among those that have lost nothing; NULL: there is none. */
static const struct target *newest_intact(const struct verdict *verdict)
{
    const struct target *newest = NULL;
    for (u32 i = 0; i < verdict->counted; i++) {
        const struct target *voter = verdict->counted_voters[i];
        if (!is_repairing(voter) &&
            (newest == NULL || !entry_id_is_up_to_date(last_entry(newest), last_entry(voter))))
            newest = voter;
    }
    return newest;
}

/* An intact log that is older than what is left of another is no better source than that one. */
static bool is_best_source(const struct verdict *verdict, const struct target *source)
{
    for (u32 i = 0; i < verdict->counted; i++) {
        if (!entry_id_is_up_to_date(last_entry(source), last_entry(verdict->counted_voters[i])))
            return false;
    }
    return true;
}

static void name_source(const struct target *source, struct reasons *reasons)
{
    server_id id = source->answered_id;
    reason_set_step(
        reasons_add(reasons, REASON_NO_INTACT_LOG, id,
                    "its log is intact and the newest, but too many "
                    "voters have lost entries that it might lack, so none can be "
                    "elected: waiting will not help"),
        "stop all servers. On server %u, move the data directory DIR to DIR.old, run %s "
        "--id %u --data DIR --force-new-cluster DIR.old, and start it as the only "
        "server in cluster.conf; or restore a newer backup",
        id, installation_is_packaged() ? PACKAGED_RAFTD : "raftd", id);
}

bool lost_data_explain_election(const struct verdict *verdict, struct reasons *reasons)
{
    /* An absent voter may have an intact log. */
    if (verdict->counted == 0 || verdict->counted != verdict->voters)
        return false;
    for (u32 i = 0; i < verdict->counted; i++) {
        if (can_win(verdict, verdict->counted_voters[i]))
            return false;
    }
    const struct target *source = newest_intact(verdict);
    if (source != NULL && is_best_source(verdict, source)) {
        name_source(source, reasons);
        return true;
    }
    /* A running server reports less than a salvage recovers, so only previews can be compared. */
    reason_set_step(reasons_add(reasons, REASON_NO_INTACT_LOG, SERVER_NONE,
                                "no voter is known to have an intact copy of the log, so none can "
                                "be elected: waiting will not help"),
                    "stop each server, move its data directory DIR to DIR.old, and run %s --id "
                    "N --data DIR --force-new-cluster DIR.old --incomplete. Repeat that with --yes "
                    "where it recovers the most, and start that server as the only one in "
                    "cluster.conf; or restore a backup",
                    installation_is_packaged() ? PACKAGED_RAFTD : "raftd");
    return true;
}

void lost_data_advise(const struct verdict *verdict, const struct target *target,
                      struct reason *reason)
{
    u32 affected = 0;
    for (u32 i = 0; i < verdict->counted; i++)
        affected += info_number(verdict->counted_voters[i], "raft_log_deleted") != 0;
    server_id id = target->answered_id;
    if (verdict->meshed * 2 > verdict->voters && installation_is_packaged())
        reason_set_step(reason,
                        "on its host, stop mailraft@%u, move " PACKAGED_DATA
                        "%u away, run " PACKAGED_RAFTD " --id %u --data " PACKAGED_DATA
                        "%u --init, start the unit, and run raftctl member readmit %u",
                        id, id, id, id, id);
    else if (verdict->meshed * 2 > verdict->voters)
        reason_set_step(reason,
                        "stop server %u, move its data directory away, create a new one with raftd "
                        "--init, start the server, and run raftctl member readmit %u",
                        id, id);
    else if (verdict->leader != NULL && affected * 2 >= verdict->voters)
        reason_set_step(reason,
                        "restart nothing: stop the writers, start a new cluster, and copy the keys "
                        "into it with raftctl import %s%s",
                        installation_kind() == INSTALLATION_DEPLOYED
                            ? "--source-cacert OLD/ca.crt rediss://:$(cat OLD/password)@"
                            : "redis://",
                        verdict->leader->address);
}
