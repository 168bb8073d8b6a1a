/* decisions.c - runs the copies of Raft's three main rules, and records what decided them.
 *
 * The shared server code calls these rules, so the linker redirects the calls here (--wrap, see
 * live.mk). A cluster without a copy of its design goes straight on to the original. */
#include "server/rules/identity/trust.h"
#include "tools/raftsim/live/probe.h"
#include "tools/raftsim/world/inside.h"
#include "tools/raftsim/world/variants.h"

vote_rule original_pre_vote __asm__("__real_election_answer_pre_vote");
vote_rule original_vote __asm__("__real_election_answer_vote");
append_rule original_append __asm__("__real_append_entries");
commit_rule original_commit __asm__("__real_commit_advance");
vote_rule decide_pre_vote __asm__("__wrap_election_answer_pre_vote");
vote_rule decide_vote __asm__("__wrap_election_answer_vote");
append_rule decide_append __asm__("__wrap_append_entries");
commit_rule decide_commit __asm__("__wrap_commit_advance");

/* Returns NULL if the originals apply. */
static const struct rule_copies *running_copies(void)
{
    const struct world *world = world_current();
    const struct design *code =
        world != NULL ? CONTAINER_OF(world_current(), struct cluster, world)->config.code : NULL;
    return code != NULL ? variant_rules(code) : NULL;
}

void decide_pre_vote(struct raft *raft, const struct message *request, bool hears_leader,
                     struct message *reply, const char **why)
{
    const struct rule_copies *copies = running_copies();
    (copies != NULL ? copies->pre_vote : original_pre_vote)(raft, request, hears_leader, reply,
                                                            why);
}

void decide_vote(struct raft *raft, const struct message *request, bool hears_leader,
                 struct message *reply, const char **why)
{
    const struct rule_copies *copies = running_copies();
    if (copies == NULL) {
        original_vote(raft, request, hears_leader, reply, why);
        return;
    }
    struct entry_id candidate = request->as.vote_request.last;
    struct entry_id own = raft_last_acked(raft);
    struct decision decision = {.values = {{"votedFor", raft->voted_for},
                                           {"candidateTerm", candidate.term},
                                           {"candidateIndex", candidate.index},
                                           {"ownTerm", own.term},
                                           {"ownIndex", own.index}}};
    probe_begin_decision(&decision);
    copies->vote(raft, request, hears_leader, reply, why);
    probe_end_decision(DECISION_VOTE, reply->as.vote_reply.granted);
}

bool decide_append(struct raft *raft, const struct message *request, u64 room_bytes, u64 now_ns,
                   struct message *reply, const char **why)
{
    const struct rule_copies *copies = running_copies();
    if (copies == NULL)
        return original_append(raft, request, room_bytes, now_ns, reply, why);
    const struct log *log = &raft->log;
    struct entry_id prev = request->as.append_request.prev;
    bool has_index = log->base.index <= prev.index && prev.index <= log->last_index;
    struct decision decision = {
        .values = {{"prevIndex", prev.index},
                   {"prevTerm", prev.term},
                   {"ownTerm", has_index ? log_term_at(log, prev.index) : 0},
                   {"ownLast", log->last_index},
                   {"entries", request->as.append_request.count}}};
    probe_begin_decision(&decision);
    bool is_valid = copies->append(raft, request, room_bytes, now_ns, reply, why);
    probe_end_decision(DECISION_CHECK,
                       is_valid && reply->as.append_reply.result != APPEND_REFUSED_CONFLICT);
    return is_valid;
}

bool decide_commit(struct raft *raft, struct leadership *leadership)
{
    const struct rule_copies *copies = running_copies();
    if (copies == NULL)
        return original_commit(raft, leadership);
    struct decision decision = {.server_count = leadership->count};
    for (u32 position = 0; position < leadership->count; position++) {
        const struct progress *peer = &leadership->peers[position];
        decision.servers[position] = peer->id;
        decision.stored[position] =
            peer->id == raft->self ? raft->log.durable_index : peer->match_index;
    }
    u64 index = trust_quorum_value(raft, decision.stored);
    u64 term = index > raft->commit_index ? log_term_at(&raft->log, index) : 0;
    decision.values[0] = (struct decision_value){"index", index};
    decision.values[1] = (struct decision_value){"term", term};
    decision.values[2] = (struct decision_value){"currentTerm", raft->current_term};
    decision.values[3] = (struct decision_value){"commitIndex", raft->commit_index};
    probe_begin_decision(&decision);
    bool has_advanced = copies->commit(raft, leadership);
    probe_end_decision(DECISION_COMMIT, has_advanced);
    return has_advanced;
}
