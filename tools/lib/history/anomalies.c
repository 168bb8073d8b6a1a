/* anomalies.c - the report of the isolation checker. raftstress parses its layout:
 *
 *   read committed: not ruled out
 *   serializable: ruled out by write skew (G2-item)
 *
 *   write skew (G2-item):
 *     T1, line 3, client 0, committed: read x []; append y 1
 *     T1 -> T2 (rw): T1 read key x as [], without the 1 that T2 appended.
 *     A sentence that concludes the example. */
#include <inttypes.h>

#include "common/memory.h"
#include "tools/lib/history/analysis.h"

enum { BYTES_SHOWN = 64, NEIGHBOURS_SHOWN = 3, STEPS_SHOWN = 12 };

struct writer {
    const struct analysis *analysis;
    struct buffer *to;
    u32 *names; /* of each transaction in the current example, such as 2 for T2; 0: none */
    u32 name_count;
};

static void write_bytes(struct buffer *to, const u8 *data, size_t size)
{
    for (size_t i = 0; i < u64_min(size, BYTES_SHOWN); i++)
        buffer_append_format(to, data[i] >= ' ' && data[i] < 0x7f ? "%c" : "\\x%02x", data[i]);
    buffer_append_string(to, size > BYTES_SHOWN ? "..." : "");
}

/* Returns the offset of the next element. */
static u32 write_element(struct buffer *to, const struct text *list, u32 offset)
{
    const u8 *start = list->data + offset, *space = memchr(start, ' ', list->size - offset);
    write_bytes(to, start, (size_t)(space - start));
    return (u32)(space - list->data) + 1;
}

/* The elements around an offset, or the last ones. */
static void write_list(struct buffer *to, const struct text *list, u32 focus)
{
    u32 size = list == NULL ? 0 : list->size, offset = (u32)u64_min(focus, size);
    for (u32 spaces = 0; offset > 0; offset--)
        if (list->data[offset - 1] == ' ' && spaces++ == NEIGHBOURS_SHOWN + (focus >= size))
            break;
    buffer_append_string(to, offset > 0 ? "[... " : "[");
    for (u32 shown = 0; offset < size && shown <= 2 * NEIGHBOURS_SHOWN; shown++) {
        buffer_append_string(to, shown > 0 ? " " : "");
        offset = write_element(to, list, offset);
    }
    buffer_append_string(to, offset < size ? " ...]" : "]");
}

/* The offset of an append's element in a list, or NONE. */
static u32 offset_in(const struct text *list, const struct text *value)
{
    for (u32 at = 0; list != NULL && value != NULL && at + value->size <= list->size; at++)
        if ((at == 0 || list->data[at - 1] == ' ') &&
            memcmp(list->data + at, value->data, value->size) == 0)
            return at;
    return NONE;
}

/* In the pattern, % is followed by a letter and by the index of one of the operations. T is its
 * transaction, k its key, v its element, l its list around `focus`, and e the element there. */
static void write_pattern(struct writer *writer, const char *pattern, const u32 *operations,
                          u32 focus)
{
    for (; *pattern != '\0'; pattern++) {
        if (*pattern != '%') {
            buffer_append(writer->to, pattern, 1);
            continue;
        }
        u32 at = operations[pattern[2] - '0'];
        const struct operation *operation = analysis_operation(writer->analysis, at);
        if (pattern[1] == 'T')
            buffer_append_format(writer->to, "T%" PRIu32,
                                 writer->names[writer->analysis->steps[at].transaction]);
        else if (pattern[1] == 'k')
            write_bytes(writer->to, operation->key->data, operation->key->size);
        else if (pattern[1] == 'v')
            write_element(writer->to, operation->value, 0);
        else if (pattern[1] == 'l')
            write_list(writer->to, operation->out, focus);
        else
            write_element(writer->to, operation->out, focus);
        pattern += 2;
    }
}

static void introduce(struct writer *writer, u32 index)
{
    static const char *const outcomes[] = {[OPERATION_UNKNOWN] = "outcome unknown",
                                           [OPERATION_OK] = "committed",
                                           [OPERATION_FAIL] = "aborted"};
    const struct transaction *transaction = &writer->analysis->transactions[index];
    const struct operation *head = analysis_head(writer->analysis, index);
    if (writer->names[index] != 0)
        return;
    writer->names[index] = ++writer->name_count;
    buffer_append_format(writer->to, "  T%" PRIu32 ", line %" PRIu32 ", client %" PRIu64 ", %s: ",
                         writer->name_count, head->line, head->client, outcomes[head->status]);
    for (u32 i = 0; i < u64_min(transaction->count, STEPS_SHOWN); i++) {
        const u32 *at = &writer->analysis->by_transaction[transaction->first + i];
        bool is_append = analysis_operation(writer->analysis, *at)->kind == OPERATION_APPEND;
        const char *read = head->status == OPERATION_OK ? "read %k0 %l0" : "read %k0";
        buffer_append_string(writer->to, i > 0 ? "; " : "");
        write_pattern(writer, is_append ? "append %k0 %v0" : read, at, NONE);
    }
    buffer_append_string(writer->to, transaction->count > STEPS_SHOWN ? "; ...\n" : "\n");
}

/* The shortest read that contains an append. */
static u32 read_with(const struct analysis *analysis, u32 append)
{
    const struct operation *wanted = analysis_operation(analysis, append);
    u32 best = NONE;
    for (u32 at = 0; at < analysis->history->count; at++) {
        const struct operation *operation = analysis_operation(analysis, at);
        u32 place = analysis->steps[at].place;
        if (operation->key == wanted->key && operation->kind == OPERATION_GET && place != NONE &&
            place > analysis->steps[append].place &&
            (best == NONE || place < analysis->steps[best].place))
            best = at;
    }
    return best;
}

static void write_arrow(struct writer *writer, const struct dependency *arrow)
{
    static const char *const kinds[] = {"ww", "wr", "ww", "rw", "rt"};
    const struct analysis *analysis = writer->analysis;
    u32 from = writer->names[arrow->from], to = writer->names[arrow->to];
    u32 at[] = {arrow->from_operation, arrow->to_operation, arrow->to_operation};
    const char *pattern = "%T1 read key %k1 as %l1, with the %v0 that %T0 appended.\n";
    buffer_append_format(writer->to, "  T%" PRIu32 " -> T%" PRIu32 " (%s): ", from, to,
                         kinds[arrow->kind]);
    switch (arrow->kind) {
    case REAL_TIME:
        buffer_append_format(
            writer->to, "T%" PRIu32 " was acknowledged before T%" PRIu32 " began.\n", from, to);
        return;
    case UPDATE_WRITE:
        pattern =
            "%T0 appended to key %k0, and read it as %l0, without the %v1 that %T1 appended.\n";
        write_pattern(writer, pattern, at, NONE);
        return;
    case READ_WRITE:
        pattern = "%T0 read key %k0 as %l0, without the %v1 that %T1 appended.\n";
        write_pattern(writer, pattern, at, NONE);
        return;
    case WRITE_WRITE:
        if (analysis->steps[at[1]].place != NONE) {
            at[2] = read_with(analysis, at[1]);
            pattern = "%T0 appended %v0 to key %k0 before %T1 appended %v1: a read returned %l2.\n";
        } else {
            at[2] = read_with(analysis, at[0]);
            pattern = "%T0 appended %v0 to key %k0 before %T1 appended %v1: a read returned %l2, "
                      "without %v1.\n";
        }
        break;
    case WRITE_READ:
        break;
    }
    write_pattern(writer, pattern, at,
                  offset_in(analysis_operation(analysis, at[2])->out,
                            analysis_operation(analysis, at[0])->value));
}

/* The operations are those of the example; the third one of two anomalies is found below. */
static const char *const conclusions[ANOMALY_COUNT] = {
    [ANOMALY_LOST_APPEND] = "%T1 appended %v1 to key %k1 and committed, but the final read %T0 "
                            "returned %l0, without it.",
    [ANOMALY_ABORTED_READ] = "%T0 read key %k0 as %l0, but %T1, which appended %v1, was aborted.",
    [ANOMALY_INTERMEDIATE_READ] =
        "%T0 read key %k0 as %l0, with the %v1 that %T1 appended, but without its later %v2.",
    [ANOMALY_UNWRITTEN_VALUE] = "%T0 read key %k0 as %l0, but no transaction appended %e0 to it.",
    [ANOMALY_MISSED_OWN_APPEND] =
        "%T0 appended %v1 to key %k0, and then read %l0, which does not end with its own appends.",
    [ANOMALY_FUTURE_READ] = "%T0 read key %k0 as %l0, with the %v1 that it appended only later.",
    [ANOMALY_DUPLICATE_APPEND] =
        "%T1 appended %v1 to key %k0 once, but %T0 read %l0, which has it twice.",
    [ANOMALY_REORDERED_APPENDS] =
        "%T1 appended %v2 and then %v1 to key %k0, but %T0 read %l0, without %v2 before %v1.",
    [ANOMALY_DIVERGENT_READS] =
        "%T0 read key %k0 as %l0, and %T1 as %l1. One has %e0 where the other has %e1.",
    [ANOMALY_WRITE_CYCLE] = "The appends of these transactions are interleaved.",
    [ANOMALY_CIRCULAR_FLOW] = "Each transaction depends on an append of the one before it.",
    [ANOMALY_READ_SKEW] = "A transaction missed an append, although it comes after the "
                          "transaction that made it. It did not work on one snapshot.",
    [ANOMALY_LOST_UPDATE] = "A transaction read a key and appended to it, but another one appended "
                            "in between. One of them should have been aborted.",
    [ANOMALY_NON_REPEATABLE_READ] = "One transaction read two different versions of a key.",
    [ANOMALY_LONG_FORK] = "The transactions disagree on the order of the commits, so their "
                          "snapshots do not come from one sequence of states.",
    [ANOMALY_CONCURRENT_APPENDS] =
        "No read shows the order of some appends, such as %v0 of %T0 and %v1 of %T1 to key %k0. "
        "Every order of them completes a forbidden cycle.",
    [ANOMALY_WRITE_SKEW] = "Each transaction must come before the next, so no serial order exists.",
    [ANOMALY_STALE_SNAPSHOT] = "A transaction missed an append that real time puts before it.",
    [ANOMALY_TIME_REVERSAL] = "The order of the appends and reads contradicts real time."};

static void write_example(struct writer *writer, enum anomaly anomaly)
{
    const struct analysis *analysis = writer->analysis;
    const struct example *example = &analysis->examples[anomaly];
    u32 length, at[] = {example->operations[0], example->operations[1], example->operations[2]};
    const struct dependency *cycle = dependencies_in(&example->cycle, &length);
    memset(writer->names, 0, analysis->transaction_count * sizeof(u32));
    buffer_append_format(writer->to, "\n%s:\n", anomaly_title(anomaly));
    for (size_t i = ARRAY_LENGTH(at); length == 0 && i > 0; i--)
        if (at[i - 1] != NONE)
            introduce(writer, analysis->steps[at[i - 1]].transaction);
    for (u32 i = 0; i < length; i++)
        introduce(writer, cycle[i].from);
    for (u32 i = 0; i < length; i++)
        write_arrow(writer, &cycle[i]);
    if (anomaly == ANOMALY_INTERMEDIATE_READ)
        at[2] = analysis->steps[at[1]].next;
    if (anomaly == ANOMALY_REORDERED_APPENDS)
        at[2] = analysis->steps[at[1]].previous;
    buffer_append_string(writer->to, "  ");
    write_pattern(writer, conclusions[anomaly], at, example->offset);
    if (anomaly == ANOMALY_LOST_APPEND && at[2] != NONE)
        write_pattern(writer, " %T1 had committed, because %T2 read one of its appends.", at, NONE);
    buffer_append_string(writer->to, "\n");
}

static bool is_forbidden(const struct analysis *analysis, enum anomaly anomaly,
                         enum isolation level)
{
    return (analysis->anomalies & 1U << anomaly) != 0 && anomaly_level(anomaly) <= level;
}

static void write_level(const struct analysis *analysis, enum isolation level, struct buffer *to)
{
    bool is_inherited = level > 0 && analysis_rules_out(analysis, level - 1);
    const char *separator = is_inherited ? ", also by " : " by ";
    buffer_append_format(to, "%s: %s", isolation_name(level),
                         analysis_rules_out(analysis, level) ? "ruled out" : "not ruled out");
    for (enum anomaly anomaly = 0; anomaly < ANOMALY_COUNT; anomaly++) {
        if (is_forbidden(analysis, anomaly, level) && anomaly_level(anomaly) == level) {
            buffer_append_format(to, "%s%s", separator, anomaly_title(anomaly));
            separator = ", ";
        }
    }
    buffer_append_string(to, "\n");
}

void anomalies_describe(const struct analysis *analysis, enum isolation level, struct buffer *to)
{
    struct writer writer = {.analysis = analysis,
                            .to = to,
                            .names =
                                memory_alloc_zero(analysis->transaction_count + 1, sizeof(u32))};
    for (enum isolation each = 0; each < ISOLATION_COUNT; each++)
        write_level(analysis, each, to);
    for (enum anomaly anomaly = 0; anomaly < ANOMALY_COUNT; anomaly++)
        if (is_forbidden(analysis, anomaly, level))
            write_example(&writer, anomaly);
    memory_free(writer.names);
}
