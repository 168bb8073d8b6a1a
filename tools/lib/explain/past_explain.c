/* past_explain.c - from facts to sentences: see past.h. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "server/rules/election.h"
#include "server/rules/reason_text.h"
#include "tools/lib/explain/past.h"

enum { ANY = 0 }; /* server or term */

#define FOR_FACTS(past, each) \
    for (const struct fact *each = (past)->facts; each < (past)->facts + (past)->count; each++)

static bool fits(const struct fact *fact, enum fact_kind kind, server_id server, server_id peer,
                 u64 term)
{
    return fact->kind == kind && (server == ANY || fact->server == server) &&
           (peer == ANY || fact->peer == peer) && (term == ANY || fact->term == term);
}

/* The fact of the newest term that fits; within a term a vote beats a pre-vote. NULL: none. */
static const struct fact *find(const struct past *past, enum fact_kind kind, server_id server,
                               server_id peer, u64 term)
{
    const struct fact *best = NULL;
    FOR_FACTS(past, fact)
    {
        if (fits(fact, kind, server, peer, term) &&
            (best == NULL || fact->term > best->term ||
             (fact->term == best->term && (best->pre_vote || !fact->pre_vote))))
            best = fact;
    }
    return best;
}

/* Whether something that is missing from this server's trace did not happen. If that is not
 * certain, says so. */
static bool is_covered(const struct past *past, server_id server, u64 term, struct reasons *reasons)
{
    FOR_FACTS(past, fact)
    {
        if (!past->has_gaps && fact->server == server && fact->kind == FACT_STARTED &&
            (fact->term < term || fact->term <= 1))
            return true;
    }
    if (!reasons_have(reasons, REASON_UNKNOWN, server))
        (void)reasons_add(reasons, REASON_UNKNOWN, server,
                          "unknown: there is no complete trace of it for term %" PRIu64, term);
    return false;
}

/* ---- votes ---- */

static const char *vote_word(const struct fact *fact)
{
    return fact->pre_vote ? "pre-vote" : "vote";
}

static void tell_answer(const struct fact *answer, enum reason_kind kind, struct reasons *reasons)
{
    char to[32] = "";
    char words[REASON_SIZE];
    if (strcmp(answer->why, vote_reasons[VOTE_GIVEN_AWAY].words) == 0)
        (void)snprintf(to, sizeof(to), ", for server %" PRIu32, answer->voted_for);
    reasons_add(reasons, kind, answer->server,
                "asked by server %" PRIu32 " for its %s in term %" PRIu64 ", it replied %s: %s%s",
                answer->peer, vote_word(answer), answer->term, answer->granted ? "yes" : "no",
                reason_of_vote(answer->why, answer->peer, words), to)
        ->rule = reason_rule_of_vote(answer->why);
}

static void tell_unanswered(const struct past *past, const struct fact *asked,
                            struct reasons *reasons)
{
    const struct fact *received =
        find(past, FACT_RECEIVED, asked->peer, asked->server, asked->term);
    if (received != NULL && received->pre_vote == asked->pre_vote)
        (void)reasons_add(reasons, REASON_UNKNOWN, asked->peer,
                          "unknown: it received the request of server %" PRIu32 " in term %" PRIu64
                          ", but its trace shows no decision",
                          asked->server, asked->term);
    else if (is_covered(past, asked->peer, asked->term, reasons))
        (void)reasons_add(reasons, REASON_UNHEARD, asked->peer,
                          "server %" PRIu32 " asked for its %s in term %" PRIu64
                          ", but the request has not reached it",
                          asked->server, vote_word(asked), asked->term);
}

static void explain_vote(const struct past *past, server_id voter, server_id candidate, u64 term,
                         struct reasons *reasons)
{
    const struct fact *asked = find(past, FACT_ASKED, candidate, voter, term);
    const struct fact *answer = find(past, FACT_ANSWERED, voter, candidate, term);
    FOR_FACTS(past, fact)
    {
        if (answer != NULL && fits(fact, FACT_ANSWERED, voter, candidate, term) &&
            (!fact->granted || fact->pre_vote == answer->pre_vote))
            tell_answer(fact, fact->granted ? REASON_VOTED : REASON_REFUSED_VOTE, reasons);
    }
    if (asked == NULL) {
        if (answer == NULL && is_covered(past, candidate, term, reasons))
            (void)reasons_add(reasons, REASON_NOT_ASKED, candidate,
                              "it did not ask server %" PRIu32 " for its vote in term %" PRIu64,
                              voter, term);
    } else if (answer == NULL || (answer->pre_vote && !asked->pre_vote)) {
        tell_unanswered(past, asked, reasons);
    } else if (answer->granted && !answer->pre_vote &&
               find(past, FACT_COUNTED, candidate, voter, term) == NULL &&
               is_covered(past, candidate, term, reasons)) {
        (void)reasons_add(reasons, REASON_UNHEARD, candidate,
                          "the vote of server %" PRIu32 " has not reached it within term %" PRIu64,
                          voter, term);
    }
}

/* No term was named: the latest request, unless the voter has told of it, and the last refusal
 * before that. */
static void explain_latest_vote(const struct past *past, server_id voter, server_id candidate,
                                struct reasons *reasons)
{
    const struct fact *asked = find(past, FACT_ASKED, candidate, voter, ANY);
    const struct fact *answer = find(past, FACT_ANSWERED, voter, candidate, ANY);
    const struct fact *refusal = NULL;
    u64 term = u64_max(asked != NULL ? asked->term : 0, answer != NULL ? answer->term : 0);
    bool told = reasons_have(reasons, REASON_VOTED, voter) ||
                reasons_have(reasons, REASON_REFUSED_VOTE, voter);
    if (term != 0 && (!told || answer == NULL || answer->term < term))
        explain_vote(past, voter, candidate, term, reasons);
    FOR_FACTS(past, fact)
    {
        if (fits(fact, FACT_ANSWERED, voter, candidate, ANY) && !fact->granted)
            refusal = fact;
    }
    if (refusal != NULL && !reasons_have(reasons, REASON_REFUSED_VOTE, voter))
        tell_answer(refusal, REASON_EARLIER, reasons);
}

/* ---- a term ---- */

/* How far a candidate came, and why it missed those votes that did not go to a rival. */
static void explain_campaign(const struct past *past, const struct fact *asked,
                             struct reasons *reasons)
{
    u32 votes = 1;
    FOR_FACTS(past, fact)
    {
        votes += fits(fact, FACT_COUNTED, asked->server, ANY, asked->term) && fact->granted;
    }
    if (!asked->pre_vote)
        reasons_add(reasons, REASON_ELECTION, asked->server,
                    "it was a candidate and collected %" PRIu32 " %s", votes,
                    votes == 1 ? "vote, its own" : "votes, including its own")
            ->rule = "§5.2: each server votes once a term, so votes can split";
    FOR_FACTS(past, fact)
    {
        if (!fits(fact, FACT_ASKED, asked->server, ANY, asked->term) ||
            fact->pre_vote != asked->pre_vote || reasons->count == REASONS_MAX)
            continue;
        const struct fact *answer = find(past, FACT_ANSWERED, fact->peer, fact->server, fact->term);
        if (answer == NULL || strcmp(answer->why, vote_reasons[VOTE_GIVEN_AWAY].words) != 0)
            explain_vote(past, fact->peer, fact->server, fact->term, reasons);
    }
}

static void explain_term(const struct past *past, u64 term, struct reasons *reasons)
{
    const struct fact *led = find(past, FACT_LED, ANY, ANY, term);
    const struct fact *furthest = find(past, FACT_ASKED, ANY, ANY, term);
    if (led != NULL) {
        (void)reasons_add(reasons, REASON_LEADS, led->server,
                          "it won the election of term %" PRIu64, term);
        if (led->why[0] != '\0')
            (void)reasons_add(reasons, REASON_EARLIER, led->server, "its leadership ended: %s",
                              reason_text(led->why));
        return;
    }
    if (furthest == NULL) {
        (void)reasons_add(reasons, REASON_UNKNOWN, SERVER_NONE,
                          "unknown: the traces show no campaign for term %" PRIu64, term);
        return;
    }
    (void)reasons_add(reasons, REASON_NO_LEADER, SERVER_NONE,
                      "the traces show no winner of term %" PRIu64 "%s", term,
                      furthest->pre_vote ? ": no candidate got past the pre-vote" : "");
    FOR_FACTS(past, fact)
    {
        if (reasons->count < REASONS_MAX && fits(fact, FACT_ASKED, ANY, ANY, term) &&
            fact->pre_vote == furthest->pre_vote &&
            fact == find(past, FACT_ASKED, fact->server, ANY, term))
            explain_campaign(past, fact, reasons);
    }
}

/* ---- an entry ---- */

static bool created(const struct fact *fact, u64 index)
{
    return fact->kind == FACT_APPENDED && fact->first <= index && index <= fact->last;
}

/* A leader's first entry follows the end of its log. So whoever began at or before this index did
 * not have an earlier leader's entry there. */
static void explain_entry(const struct past *past, u64 index, struct reasons *reasons)
{
    FOR_FACTS(past, old)
    {
        const struct fact *next = NULL;
        if (!created(old, index))
            continue;
        FOR_FACTS(past, fact)
        {
            if (fact->kind == FACT_APPENDED && fact->term > old->term && fact->first <= index &&
                (next == NULL || fact->term < next->term))
                next = fact;
        }
        if (next != NULL)
            reasons_add(reasons, REASON_EARLIER, old->server,
                        "it created an entry %" PRIu64 " in term %" PRIu64 ", but server %" PRIu32
                        " won term %" PRIu64 " without that entry",
                        index, old->term, next->server, next->term)
                ->rule = "§5.3: a later leader may overwrite entries that are not committed";
    }
}

void past_explain(const struct past *past, const struct question *question, struct reasons *reasons)
{
    server_id voter = (server_id)question->number;
    bool two_servers = question->kind == WHY_VOTE && voter != ANY && question->other != ANY &&
                       voter != question->other;
    if (two_servers && question->term != 0)
        explain_vote(past, voter, question->other, question->term, reasons);
    else if (two_servers)
        explain_latest_vote(past, voter, question->other, reasons);
    else if (question->term != 0)
        explain_term(past, question->term, reasons);
    else if (question->kind == WHY_INDEX)
        explain_entry(past, question->number, reasons);
}
