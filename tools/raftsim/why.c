/* why.c - see why.h. */
#include "tools/raftsim/why.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/memory.h"
#include "tools/raftctl/explain.h"

/* What is answered, of the first play, or of the one that failed. */
struct look {
    struct question question;
    bool seen;
    u64 time_ns;
    struct reasons reasons;
    struct past past;
};

/* The rules behind what the simulator's judge watches over. */
static const char *rule_of(const char *property)
{
    static const char *const rules[][2] = {
        {"election safety", "Figure 3, §5.2: at most one leader a term"},
        {"one vote a term", "RequestVote 2, §5.2: one vote a term, first come, first served"},
        {"leader append-only", "Figure 3, §5.3: a leader only appends to its log"},
        {"log matching", "Figure 3, §5.3: same index and term, same log up to there"},
        {"leader completeness", "Figure 3, §5.4: who leads has all that is committed"},
        {"state machine safety", "Figure 3, §5.4.3: no two servers apply different entries"},
        {"commit needs a quorum", "Leaders 4, §5.3 and §5.4.2: a majority has it, of this term"},
        {"terms never fall", "§5.1: the current term rises"},
        {"commit never falls", "Figure 2: commitIndex increases monotonically"},
        {"promises survive", "Figure 2: term, vote and log are kept on the disk"},
        {"speak after saving", "Figure 2: saved first, then answered"},
        {"linearizability", "§8: each command is executed once, between its call and its answer"},
        {"applied in order", "All Servers 1, §5.3: committed entries are applied in log order"},
        {"applied once", "§8: each command is executed once"},
        {"acknowledged after it is applied",
         "Leaders 2, §5.3: the leader answers after applying the entry"},
        {"no acknowledged write is lost", "§5.4: committed entries survive every change of leader"},
        {"the unrecognised stand back",
         "Figure 2: a server whose disk lost its vote has none to give"},
        {"terms of entries", "§5.3: an entry has the term of the leader that created it"},
        {"agreement", "§5.3: the leader retries until all followers have all entries"},
        {"progress", "§5.6: a majority that can talk elects a leader, and goes on"},
        {"cut-off leaders step down", "thesis §6.2: a leader that a majority does not answer steps "
                                      "down"},
        {"who hears a leader waits", "§6: no vote while a leader is heard"},
        {"no lease ends early", "thesis §6.4.1: leases trust clocks as far as they are said to be "
                                "right"}};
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
                    "what clients were told is not linearizable:\n%.*s", (int)why.size,
                    (const char *)why.data)
            ->rule = rule_of("linearizability");
    buffer_deinit(&why);
    return broken;
}

void why_answer(struct cluster *cluster, const struct past *past, const struct question *question,
                struct reasons *reasons)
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
    struct verdict verdict = judge(&asked);
    if (question->term == 0)
        explain(&asked, &verdict, question, reasons);
    past_explain(past, question, reasons);
    if (unexplained && question->kind == WHY_ANYTHING)
        (void)reasons_add(reasons, REASON_UNKNOWN, SERVER_NONE,
                          "unknown: no broken rule of Raft accounts for this failure");
    targets_forget(&asked);
}

static void take_line(void *context, const char *line, size_t size)
{
    struct look *to = context;
    past_take_line(&to->past, line, size);
}

static void see(void *context, struct cluster *cluster)
{
    struct look *to = context;
    if (!to->seen || cluster_failure(cluster) != NULL) {
        to->seen = true;
        to->time_ns = cluster_now_ns(cluster);
        why_answer(cluster, &to->past, &to->question, &to->reasons);
    }
    past_clear(&to->past); /* another play may follow */
}

static struct look look; /* large */

bool why_begin(const char *const *words, u32 count, struct cluster_look *to)
{
    const char *strange;
    to->see = see;
    to->context = &look;
    if (question_parse(words, count, &look.question, &strange)) {
        /* A trace slows the run down, and changes where `exhaust memory` strikes. */
        to->trace = look.question.kind != WHY_ANYTHING ? take_line : NULL;
        return true;
    }
    (void)fprintf(stderr, "raftsim why: %s%s\n",
                  strange != NULL ? "no scenario, and no word of a question: "
                                  : "a number is missing, or one too many",
                  strange != NULL ? strange : "");
    return false;
}

int why_end(bool json, int code)
{
    struct buffer text;
    if (!look.seen)
        return code;
    buffer_init(&text);
    if (json) {
        reasons_write_json(&look.reasons, &text);
    } else {
        buffer_append_format(&text, "at %" PRIu64 ".%03" PRIu64 " s:\n", look.time_ns / NS_PER_S,
                             look.time_ns % NS_PER_S / NS_PER_MS);
        reasons_write(&look.reasons, &text);
    }
    (void)fwrite(text.data, 1, text.size, stdout);
    buffer_deinit(&text);
    return reasons_complain(&look.reasons) ? error_exit_code(ERROR_UNAVAILABLE) : 0;
}
