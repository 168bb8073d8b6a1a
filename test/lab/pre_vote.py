"""The reference solution of the pre-vote exercise, other correct designs, and half-solutions.
Each is a list of edits (file, old text, new text). All but SOLUTION apply on top of SOLUTION."""
from typing import NamedTuple

RULES = """/* ---- Pre-vote ---- */

/* The request carries the sender's current term, and asks about the next one. */
struct votes ask_for_pre_votes(struct server *server)
{
    reset_election_timer(server);
    uint64_t last = server->storage.last_index;
    Message question = {
        .type = PRE_VOTE, .last_log_index = last, .last_log_term = server->storage.log[last].term};
    struct votes tally = {0};
    tally.granted[server->id] = true;
    for (uint32_t peer = 1; peer <= server->count; peer++)
        if (peer != server->id)
            server_send(server, peer, question);
    return tally;
}

/* Changes nothing. A leader refuses instead of calling this. */
void answer_pre_vote(struct server *server, const Message *request)
{
    bool has_leader = clock_ms() < server->trust_leader_until_ms;
    bool agrees = !has_leader && is_up_to_date(&server->storage, request);
    server_send(server, request->from, (Message){.type = PRE_VOTE_REPLY, .vote_granted = agrees});
}

"""
LOOP = """static enum state pre_candidate(struct server *server, struct pile *pile)
{
    struct votes pre_votes = ask_for_pre_votes(server);
    server_announce(server, PRE_CANDIDATE);
    while (!is_elected(server, &pre_votes)) {
        if (clock_ms() >= server->election_deadline_ms)
            return PRE_CANDIDATE;
        server_flush(server);
        mailbox_collect(&mailbox, pile, server->election_deadline_ms);
        for (; pile->first != NULL; pile_drop_first(pile)) {
            const Message *message = &pile->first->message;
            switch (input_of(server, pile->first)) {
            case INPUT_NEWER_TERM: /* the follower's loop handles these */
            case INPUT_REQUEST_VOTE: /* it may still vote */
            case INPUT_APPEND_ENTRIES: /* the leader is back */
                return FOLLOWER;
            case INPUT_STALE_TERM:
                refuse(server, message);
                break;
            case INPUT_PRE_VOTE: /* from a rival */
                answer_pre_vote(server, message);
                break;
            case INPUT_PRE_VOTE_REPLY:
                count_vote(&pre_votes, message);
                break;
            case INPUT_VOTE_REPLY:
            case INPUT_APPEND_REPLY:
                break;
            case INPUT_COMMAND:
                client_answer(pile->first->client, NOT_LEADER, NULL);
                break;
            }
        }
    }
    return CANDIDATE;
}

"""
HANDLERS = """    case PRE_VOTE:
        if (state == LEADER) /* it never hears from a leader */
            refuse(server, message);
        else
            answer_pre_vote(server, message);
        break;

    case PRE_VOTE_REPLY:
        if (state != PRE_CANDIDATE) /* the attempt is over */
            break;
        count_vote(&votes, message); /* start_election replaces this tally */
        if (is_elected(server, &votes))
            become(server, CANDIDATE);
        break;

"""
REFUSAL = """    if (message->type == PRE_VOTE)
        server_send(server, message->from, (Message){.type = PRE_VOTE_REPLY});
"""
ANSWER = """            case INPUT_PRE_VOTE:
                answer_pre_vote(server, message);
                break;
            case INPUT_PRE_VOTE_REPLY:
"""
LEADER_REFUSES = """            case INPUT_PRE_VOTE: /* it never hears from a leader */
                refuse(server, message);
                break;
            case INPUT_PRE_VOTE_REPLY:
"""
TRUST = "    server->trust_leader_until_ms = clock_ms() + ELECTION_TIMEOUT_MS;\n"
SINGLE = "        if (is_elected(server, &votes))\n            become(server, CANDIDATE);\n"


def before(name, anchor, text):
    return name, anchor, text + anchor


SHARED = [
    ("primer.proto", "  APPEND_REPLY = 3;\n", "  APPEND_REPLY = 3;\n  PRE_VOTE = 4;\n  PRE_VOTE_REPLY = 5;\n"),
    ("server.h", "CANDIDATE, LEADER }", "CANDIDATE, LEADER, PRE_CANDIDATE }"),
    before("server.h", "    uint64_t election_deadline_ms;\n", "    uint64_t trust_leader_until_ms;\n"),
    ("server.c", '"leader"}', '"leader", "pre-candidate"}'),
    before("rules.h", "/* Candidates.", "struct votes ask_for_pre_votes(struct server *server);\n"
           "void answer_pre_vote(struct server *server, const Message *request);\n\n"),
    before("rules.c", "/* ---- Candidates", RULES),
    before("rules.c", "    if (message->type == APPEND_ENTRIES)\n", REFUSAL),
    before("rules.c", "\n    /* [AppendEntries 2,", TRUST)]
LOOPS = [
    before("per_state.c", "    INPUT_COMMAND,\n", "    INPUT_PRE_VOTE,\n    INPUT_PRE_VOTE_REPLY,\n"),
    before("per_state.c", "[VOTE_REPLY] =", "[PRE_VOTE] = INPUT_PRE_VOTE, [PRE_VOTE_REPLY] = INPUT_PRE_VOTE_REPLY,\n"),
    before("per_state.c", "            case INPUT_VOTE_REPLY: /* late replies", ANSWER),
    before("per_state.c", "            case INPUT_APPEND_REPLY: /* a late reply", ANSWER),
    before("per_state.c", "            case INPUT_VOTE_REPLY: /* more votes", LEADER_REFUSES),
    ("per_state.c", "[Followers 2, §5.2] */\n            return ", "[Followers 2, §5.2] */\n            return PRE_"),
    ("per_state.c", "[Candidates 4, §5.2] */\n            return ", "[Candidates 4, §5.2] */\n            return PRE_"),
    before("per_state.c", "static enum state candidate(", LOOP),
    before("per_state.c", "[CANDIDATE] = candidate", "[PRE_CANDIDATE] = pre_candidate, ")]
HANDLER = [
    ("dispatch.c", "[Candidates 4, §5.2] */\n        become(server, CANDIDATE);\n",
     "[Candidates 4, §5.2] */\n        become(server, PRE_CANDIDATE);\n" + SINGLE),
    before("dispatch.c", "    case CANDIDATE:\n",
           "    case PRE_CANDIDATE:\n        votes = ask_for_pre_votes(server);\n        break;\n"),
    before("dispatch.c", "    case APPEND_ENTRIES:\n", HANDLERS),
    ("dispatch.c", "if (state == CANDIDATE) /* [Candidates 3", "if (state != FOLLOWER) /* [Candidates 3")]
SOLUTION = SHARED + LOOPS + HANDLER

VARIATIONS = {
    "reference": [],
    # A request names the term that its sender would start, so it is exempt from the comparison of terms.
    "next-term": [
        ("server.c", "message.term = server->storage.current_term;",
         "message.term = server->storage.current_term + (message.type == PRE_VOTE);"),
        ("rules.c", "agrees = !has_leader", "agrees = request->term > server->storage.current_term && !has_leader"),
        ("rules.c", ".vote_granted = agrees}", ".vote_granted = agrees, .match_index = request->term}"),
        before("per_state.c", "    if (mail->message.term >",
               "    if (mail->message.type == PRE_VOTE)\n        return INPUT_PRE_VOTE;\n"
               "    if (mail->message.type == PRE_VOTE_REPLY && mail->message.vote_granted &&\n"
               "        mail->message.match_index == server->storage.current_term + 1)\n"
               "        return INPUT_PRE_VOTE_REPLY;\n"),
        ("dispatch.c", "if (message->term > server", "if (message->type != PRE_VOTE && message->term > server"),
        ("dispatch.c", "if (message->term < server", "if (!(message->type == PRE_VOTE_REPLY && message->vote_granted &&"
         " message->match_index == server->storage.current_term + 1) && message->term < server")],
    # A follower trusts its leader until its own timer expires.
    "until-timeout": [("rules.c", TRUST, "    server->trust_leader_until_ms = UINT64_MAX;\n"),
                      before("rules.c", "    uint64_t last = ", "    server->trust_leader_until_ms = 0;\n")],
}


class Mistake(NamedTuple):
    test: str
    seen: str
    edits: list


MISTAKES = {
    "ignores-the-leader": Mistake("per-state-rejoin", "server 2 heard from the leader", [("rules.c", TRUST, "")]),
    "trusts-one-heartbeat": Mistake("dispatch-rejoin", "server 2 heard from the leader",
                                    [("rules.c", TRUST, TRUST.replace("ELECTION_TIMEOUT", "HEARTBEAT"))]),
    "trusts-forever": Mistake("dispatch-no-promise", "was not elected",
                              [("rules.c", TRUST, "    server->trust_leader_until_ms = UINT64_MAX;\n")]),
    "ignores-the-log": Mistake("per-state-stale-log", "longer log",
                               [("rules.c", " && is_up_to_date(&server->storage, request)", "")]),
    "compares-only-lengths": Mistake("dispatch-stale-log", "ends in a later term", [
        ("rules.c", " && is_up_to_date(&server->storage, request)",
         " && request->last_log_index >= server->storage.last_index")]),
    "needs-a-free-vote": Mistake("per-state-no-promise", "was not elected", [
        ("rules.c", "agrees = !has_leader", "agrees = server->storage.voted_for == NOBODY && !has_leader")]),
    "records-a-vote": Mistake("dispatch-no-promise", "voted for server", [
        before("rules.c", "    server_send(server, request->from, (Message){.type = PRE_VOTE_REPLY,",
               "    if (agrees) storage_set_term_and_vote(&server->storage, request->term, request->from);\n")]),
    "resets-the-timer": Mistake("per-state-no-promise", "did not time out",
                                [before("rules.c", "    bool has_leader", "    reset_election_timer(server);\n")]),
    "silent-to-older-terms": Mistake("dispatch-missed-term", "did not learn of term", [("rules.c", REFUSAL, "")]),
    "counts-refusals": Mistake("per-state-rejoin", "had to refuse", [
        ("per_state.c", "count_vote(&pre_votes, message);", "pre_votes.granted[message->from] = true;")]),
    "loop-leader-grants": Mistake("per-state-rejoin", "server 1 is the leader",
                                  [("per_state.c", LEADER_REFUSES, ANSWER)]),
    "loop-candidate-skips-it": Mistake("per-state-lost-election", "without any pre-vote", [
        ("per_state.c", "[Candidates 4, §5.2] */\n            return PRE_", "[Candidates 4, §5.2] */\n return ")]),
    "loop-refuses-votes": Mistake("per-state-missed-term", "did not get the vote", [
        ("per_state.c", "            case INPUT_REQUEST_VOTE: /* it may still vote */\n", ""),
        ("per_state.c", "            case INPUT_PRE_VOTE: /* from a rival */\n",
         "case INPUT_REQUEST_VOTE: refuse(server, message); break; case INPUT_PRE_VOTE:\n")]),
    "loop-candidate-refuses": Mistake("per-state-lost-election", "started no election, although candidate", [
        ("per_state.c", ANSWER + "            case INPUT_APPEND_REPLY: /* a late",
         LEADER_REFUSES + "            case INPUT_APPEND_REPLY: /* a late")]),
    "loop-counts-votes": Mistake("per-state-minority", "only 2 of 5 servers granted", [
        ("per_state.c", "            case INPUT_VOTE_REPLY:\n            case INPUT_APPEND_REPLY:\n",
         "case INPUT_VOTE_REPLY: count_vote(&pre_votes, message); break; case INPUT_APPEND_REPLY:\n")]),
    "loop-ignores-rivals": Mistake("per-state-no-promise", "was not elected", [
        ("per_state.c", "/* from a rival */\n                answer_pre_vote(server, message);", "")]),
    "handler-leader-grants": Mistake("dispatch-rejoin", "server 1 is the leader",
                                     [("dispatch.c", "if (state == LEADER) /* it never", "if (false) /* it never")]),
    "handler-stays-pre-candidate": Mistake("dispatch-late-grant", "heard from the leader since", [
        ("dispatch.c", "if (state != FOLLOWER)", "if (state == CANDIDATE)")]),
    "handler-counts-in-any-state": Mistake("dispatch-late-grant", "heard from the leader since",
                                           [("dispatch.c", "if (state != PRE_CANDIDATE)", "if (false)")]),
    "handler-keeps-the-tally": Mistake("dispatch-minority", "in this attempt", [
        ("dispatch.c", "static uint64_t heartbeat", "static struct votes old;\nstatic uint64_t heartbeat"),
        ("dispatch.c", "count_vote(&votes, message); /* start", "count_vote(&old, message); votes = old;"
         " votes.granted[server->id] = true; /* start")]),
    "handler-mixes-the-tallies": Mistake("dispatch-minority", "2 of 5 votes and one pre-vote", [
        ("dispatch.c", "if (state != CANDIDATE)", "if (state != CANDIDATE && state != PRE_CANDIDATE)")]),
    "handler-forgets-one-server": Mistake("dispatch-one-server", "no leader", [
        ("dispatch.c", SINGLE + "        if (is_elected(server, &votes))", "        if (false)")]),
}
