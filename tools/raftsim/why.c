/* why.c - see why.h. */
#include "tools/raftsim/why.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/memory.h"
#include "tools/lib/explain/explain.h"
#include "tools/lib/scenario/scenario.h"
#include "tools/raftsim/audit.h"
#include "tools/raftsim/fault_words.h"
#include "tools/raftsim/play/scene.h"

#define NO_RULE "unknown: no broken rule of Raft accounts for this failure"

/* What is answered, of the first play, or of the one that failed. */
struct look {
    struct question question;
    bool seen;
    u64 time_ns; /* UINT64_MAX: not known */
    struct reasons reasons;
    struct past past;
    struct audit audit;
    bool json;
    bool is_paper;
};

/* The rules behind what the simulator's judge watches over. */
static const char *rule_of(const char *property)
{
    static const char *const rules[][2] = {
        {"election safety", "Figure 3, §5.2: at most one leader a term"},
        {"one vote per term", "RequestVote 2, §5.2: one vote a term, first come, first served"},
        {"leader append-only", "Figure 3, §5.3: a leader only appends to its log"},
        {"log matching", "Figure 3, §5.3: same index and term, same log up to there"},
        {"leader completeness", "Figure 3, §5.4: a leader has every committed entry"},
        {"state machine safety", "Figure 3, §5.4.3: no two servers apply different entries"},
        {"commit needs a quorum", "Leaders 4, §5.3 and §5.4.2: a majority has it, of this term"},
        {"monotonic terms", "§5.1: the current term rises"},
        {"monotonic commit index", "Figure 2: commitIndex increases monotonically"},
        {"durability", "Figure 2: term, vote and log are kept on the disk"},
        {"persist before sending", "Figure 2: persist before replying"},
        {"linearizability", "§8: each command is executed once, between its call and its reply"},
        {"connection order", "thesis §6.3: a client's pipelined commands take effect in order"},
        {"definite errors", "§8: a command that was rejected is never executed"},
        {"reads need a quorum", "§8: a leader confirms its leadership before it serves a read"},
        {"reads use the current log time", "thesis §6.4: a read has the leader's current log time"},
        {"monotonic session registrations", "thesis §6.3: an expired session is never reopened"},
        {"applied in order", "All Servers 1, §5.3: committed entries are applied in log order"},
        {"applied once", "§8: each command is executed once"},
        {"acknowledged after it is applied",
         "Leaders 2, §5.3: the leader replies after applying the entry"},
        {"no acknowledged write is lost", "§5.4: committed entries survive every change of leader"},
        {"no campaign after an identity mismatch",
         "Figure 2: a server that lost its persistent state must not vote"},
        {"valid entry terms", "§5.3: an entry has the term of the leader that created it"},
        {"valid log time", "thesis §6.3: expiry goes by the time in the log, which must neither "
                           "go back nor run ahead"},
        {"no stale reads", "§8: a read must not return stale data"},
        {"snapshots restore the saved state", "§7: a snapshot holds the whole state"},
        {"agreement", "§5.3: the leader retries until all followers have all entries"},
        {"progress", "§5.6: a connected majority elects a leader and makes progress"},
        {"cut-off leaders step down",
         "thesis §6.2: a leader steps down without replies from a majority"},
        {"no needless timer restart", "Followers 2, §5.2: a refused vote restarts no timer"},
        {"no early election timeout", "§6: no vote while the current leader is active"},
        {"no early expiry", "thesis §6.4.1: leases assume bounded clock drift"}};
    for (size_t i = 0; i < ARRAY_LENGTH(rules); i++) {
        if (strcmp(rules[i][0], property) == 0)
            return rules[i][1];
    }
    return "";
}

static char *take_text(struct buffer *from)
{
    buffer_append(from, "", 1);
    char *text = from->size > 1 ? memory_copy_string((const char *)from->data) : NULL;
    buffer_deinit(from);
    return text;
}

static void ask_server(struct cluster *cluster, server_id id, struct target *target)
{
    struct cluster_answers answers;
    *target = (struct target){.id = id};
    buffer_init(&answers.info);
    buffer_init(&answers.health);
    buffer_init(&answers.faults);
    const char *silence = cluster_ask(cluster, id, &answers);
    char *info = take_text(&answers.info);
    if (info != NULL)
        target_take_info(target, info);
    memory_free(info);
    target->health = take_text(&answers.health);
    target->faults = take_text(&answers.faults);
    if (cluster_is_paper(cluster)) { /* the paper has no health checks */
        memory_free(target->health);
        target->health = NULL;
    }
    if (silence != NULL)
        (void)snprintf(target->trouble, sizeof(target->trouble), "%.*s", WORD_SIZE - 1, silence);
}

/* Returns whether it has found a broken rule. A failed expectation ends a run before the clients'
 * history is checked, so that is done here. */
static bool explain_failure(struct cluster *cluster, const struct cluster_failure *failure,
                            struct reasons *reasons)
{
    const char *rule = rule_of(failure->property);
    reasons_add(reasons, REASON_BROKEN, SERVER_NONE, "this failed: %s: %s", failure->property,
                failure->text)
        ->rule = rule;
    if (rule[0] != '\0')
        return true;
    struct buffer why;
    buffer_init(&why);
    bool broken = !cluster_is_linearizable(cluster, &why);
    if (broken)
        reasons_add(reasons, REASON_BROKEN, SERVER_NONE,
                    "the client history is not linearizable:\n%.*s", (int)why.size,
                    (const char *)why.data)
            ->rule = rule_of("linearizability");
    buffer_deinit(&why);
    return broken;
}

/* Whether a server keeps campaigning because a peer has not said that it is unrecognised. */
static bool explain_not_notified(const struct cluster *cluster, const struct audit *audit,
                                 server_id id, struct reasons *reasons)
{
    for (server_id by = 1; by <= cluster_server_count(cluster); by++) {
        const struct audited *peer = &audit->servers[by];
        if (peer->refused[id] < 2 || peer->notified[id] || !cluster_distrusts(cluster, by, id) ||
            cluster_distrusts(cluster, id, id))
            continue;
        reasons_add(reasons, REASON_OMITTED, by,
                    "it refused server %u its vote %u times for an identity mismatch, but never "
                    "notified it",
                    id, peer->refused[id])
            ->rule =
            "server/rules/identity/peer_identity.h: a server that has lost data is notified that "
            "it may not vote";
        return true;
    }
    return false;
}

/* Whether commands are stuck at a server that the leader has never contacted. */
static bool explain_not_served(struct cluster *cluster, const struct audit *audit, server_id id,
                               struct reasons *reasons)
{
    server_id leader = cluster_leader(cluster);
    struct target target;
    if (leader == SERVER_NONE || leader == id ||
        cluster_set_has(cluster_members_now(cluster), id) ||
        audit->servers[id].change.text[0] == '\0' ||
        audit->servers[leader].appended_term[id] == cluster_term(cluster, leader))
        return false;
    ask_server(cluster, id, &target);
    u64 parked = info_number(&target, "raft_parked_commands");
    memory_free(target.info);
    memory_free(target.health);
    memory_free(target.faults);
    if (parked > 0)
        reasons_add(reasons, REASON_OMITTED, leader,
                    "as leader it has sent nothing to server %u, which is no longer a member; "
                    "commands waiting there for a leader: %" PRIu64,
                    id, parked)
            ->rule =
            "server/rules/membership/roster.c: a leader serves a removed server until it has left";
    return parked > 0;
}

/* Returns whether the trace accounts for the failure. If not, tells what happened instead. */
static bool explain_by_trace(struct cluster *cluster, const struct audit *audit,
                             struct reasons *reasons)
{
    if (audit_tell_breach(audit, reasons))
        return true;
    for (server_id id = 1; id <= cluster_server_count(cluster); id++) {
        if (cluster_is_live(cluster, id) && (explain_not_notified(cluster, audit, id, reasons) ||
                                             explain_not_served(cluster, audit, id, reasons)))
            return true;
    }
    audit_tell_changes(audit, reasons);
    return false;
}

static void omit_raftctl(struct reason *reason)
{
    if (reason->kind == REASON_FAULTS) {
        const struct reason before = *reason;
        reason->kind = REASON_LINK;
        fault_words(strchr(before.text, ':') + 1, reason->text, sizeof(reason->text));
    }
    char *remedy = strstr(reason->text, ": run raftctl ");
    if (remedy != NULL)
        *remedy = '\0';
}

void why_omit_operations(const struct cluster *cluster, struct reasons *reasons)
{
    u32 kept = 0;
    for (u32 i = 0; i < reasons->count; i++) {
        struct reason reason = reasons->list[i];
        omit_raftctl(&reason);
        if (reason.kind != REASON_SLOW_TRIP || scene_is_far_from_leader(cluster, reason.server))
            reasons->list[kept++] = reason;
    }
    reasons->count = kept;
}

/* The paper has no step-down, no remarks on speed or connections, and no raftctl. */
static void keep_to_the_paper(struct reasons *reasons)
{
    u32 kept = 0;
    for (u32 i = 0; i < reasons->count; i++) {
        struct reason reason = reasons->list[i];
        if (reason.kind == REASON_SLOW_DISK || reason.kind == REASON_SLOW_CPU ||
            reason.kind == REASON_SLOW_TRIP || reason.kind == REASON_DISCONNECTED)
            continue;
        if (reason.kind == REASON_NOT_FOLLOWED)
            reason.rule = "§5.3: a leader commits nothing without a majority";
        if (reason.kind == REASON_UNRECOGNISED)
            (void)snprintf(reason.text, sizeof(reason.text),
                           "it has lost its persistent state, so its vote does not count");
        omit_raftctl(&reason);
        reasons->list[kept++] = reason;
    }
    reasons->count = kept;
}

static void answer(struct cluster *cluster, const struct past *past, const struct audit *audit,
                   const struct question *question, struct reasons *reasons)
{
    static struct raftctl asked; /* large */
    const struct cluster_failure *failure = cluster_failure(cluster);
    reasons->count = 0;
    asked.target_count = 0;
    cluster_set members = cluster_members_now(cluster);
    for (server_id id = 1; id <= cluster_server_count(cluster); id++) {
        if (cluster_set_has(members != 0 ? members : cluster_all(cluster), id))
            ask_server(cluster, id, &asked.targets[asked.target_count++]);
    }
    bool unexplained = failure != NULL && !explain_failure(cluster, failure, reasons);
    if (unexplained && audit != NULL)
        unexplained = !explain_by_trace(cluster, audit, reasons);
    struct verdict verdict = judge(&asked);
    if (question->term == 0)
        explain(&asked, &verdict, question, reasons);
    bool is_about_leader = question->kind == WHY_ANYTHING || question->kind == WHY_LEADER;
    if (scene_has_frozen_timers(cluster) && is_about_leader && question->term == 0 &&
        reasons_complain(reasons))
        (void)reasons_add(reasons, REASON_NOT_ASKED, SERVER_NONE,
                          "the election timers are frozen, so no server campaigns by itself");
    past_explain(past, question, reasons);
    if (cluster_is_paper(cluster))
        keep_to_the_paper(reasons);
    if (unexplained && question->kind == WHY_ANYTHING)
        (void)reasons_add(reasons, REASON_UNKNOWN, SERVER_NONE, NO_RULE);
    targets_forget(&asked);
}

void why_answer(struct cluster *cluster, const struct past *past, const struct question *question,
                struct reasons *reasons)
{
    answer(cluster, past, NULL, question, reasons);
}

json_t *why_json(const struct reasons *reasons, bool is_paper)
{
    json_t *object = reasons_json(reasons);
    json_t *list = json_object_get(object, "reasons");
    for (size_t i = 0; is_paper && i < json_array_size(list); i++) {
        json_object_set_new(json_array_get(list, i), "next", json_text(""));
        json_object_set_new(json_array_get(list, i), "runbook", json_text(""));
    }
    return object;
}

static void take_line(void *context, const char *line, size_t size)
{
    struct look *to = context;
    audit_take_line(&to->audit, line, size);
    if (to->question.kind != WHY_ANYTHING)
        past_take_line(&to->past, line, size);
}

static void see(void *context, struct cluster *cluster)
{
    struct look *to = context;
    if (!to->seen || cluster_failure(cluster) != NULL) {
        to->seen = true;
        to->is_paper = cluster_is_paper(cluster);
        to->time_ns = cluster_now_ns(cluster);
        answer(cluster, &to->past, &to->audit, &to->question, &to->reasons);
    }
    past_clear(&to->past); /* another play may follow */
    memset(&to->audit, 0, sizeof(to->audit));
}

static struct look look; /* large */

/* A failed assertion has called abort(). The servers cannot be asked, but their trace is here. */
static void answer_after_abort(int signal_number)
{
    (void)signal_number;
    look.seen = true;
    look.time_ns = UINT64_MAX;
    look.reasons.count = 0;
    (void)reasons_add(&look.reasons, REASON_BROKEN, SERVER_NONE,
                      "this failed: an assertion, which standard error names");
    if (!audit_tell_breach(&look.audit, &look.reasons)) {
        audit_tell_changes(&look.audit, &look.reasons);
        (void)reasons_add(&look.reasons, REASON_UNKNOWN, SERVER_NONE, NO_RULE);
    }
    int code = why_end(0);
    (void)fflush(stdout);
    _exit(code);
}

static bool exhausts(const struct statement *statement)
{
    for (; statement != NULL; statement = statement->next) {
        if (statement->kind == STATEMENT_EXHAUST || statement->kind == STATEMENT_CHAOS ||
            exhausts(statement->inner))
            return true;
    }
    return false;
}

/* A trace changes where `exhaust memory` strikes, so the failure might not come again. */
static bool can_be_traced(const char *file)
{
    struct scenario *scenario;
    struct error ignored;
    struct stat status; /* a pipe can be read only once */
    if (file == NULL || stat(file, &status) != 0 || !S_ISREG(status.st_mode) ||
        scenario_load(file, &scenario, &ignored) != ERROR_NONE)
        return false;
    bool can = !exhausts(scenario->first);
    scenario_destroy(scenario);
    return can;
}

bool why_begin(const char *file, const char *const *words, u32 count, bool json,
               struct cluster_look *to)
{
    struct sigaction on_abort = {.sa_handler = answer_after_abort, .sa_flags = (int)SA_RESETHAND};
    const char *strange;
    to->see = see;
    to->context = &look;
    if (question_parse(words, count, &look.question, &strange)) {
        look.json = json;
        (void)sigaction(SIGABRT, &on_abort, NULL);
        to->trace = look.question.kind != WHY_ANYTHING || can_be_traced(file) ? take_line : NULL;
        return true;
    }
    (void)fprintf(stderr, "raftsim why: %s%s\n",
                  strange != NULL ? "neither a scenario nor part of a question: "
                                  : "wrong number of arguments",
                  strange != NULL ? strange : "");
    return false;
}

int why_end(int code)
{
    struct buffer text;
    if (!look.seen)
        return code;
    buffer_init(&text);
    if (look.json) {
        json_write(why_json(&look.reasons, look.is_paper), &text);
    } else {
        if (look.time_ns != UINT64_MAX)
            buffer_append_format(&text, "at %" PRIu64 ".%03" PRIu64 " s:\n",
                                 look.time_ns / NS_PER_S, look.time_ns % NS_PER_S / NS_PER_MS);
        reasons_write(&look.reasons, &text);
    }
    (void)fwrite(text.data, 1, text.size, stdout);
    buffer_deinit(&text);
    return reasons_complain(&look.reasons) ? error_exit_code(ERROR_UNAVAILABLE) : 0;
}
