/* collection.c - see collection.h. Splits the history by key, and writes the report. */
#include "tools/lib/history/collection.h"

#include <inttypes.h>

#include "common/memory.h"
#include "tools/lib/history/collection_tally.h"
#include "tools/lib/history/history_format.h"

static const char *const FLAW_NAMES[FLAW_COUNT] = {"lost", "unexpected", "duplicate", "reordered",
                                                   "stale"};

/* ---- items ---- */

void item_note_add(struct item *item, const struct operation *add)
{
    if (item->add == nullptr || item->add->status == OPERATION_FAIL)
        item->add = add;
}

void item_note_read(struct item *item, const struct operation *read)
{
    if (item->first_read == nullptr)
        item->first_read = read;
    if (item->first_reply == nullptr || read->t1 < item->first_reply->t1)
        item->first_reply = read;
    item->last_read = read;
}

const char *item_why_unexpected(const struct item *item)
{
    if (item->first_reply == nullptr)
        return nullptr;
    if (item->add == nullptr)
        return "It was returned, but no client submitted it.";
    if (item->add->status == OPERATION_FAIL)
        return "It was returned, although it was refused.";
    if (item->first_reply->t1 < item->add->t0)
        return "It was returned before a client submitted it.";
    return nullptr;
}

/* ---- examples ---- */

static void format_reply(struct buffer *to, bool is_set, const struct operation *read,
                         const struct text *value)
{
    if (is_set) {
        size_t times = 0;
        for (u32 at = 0; at < read->out->size; at += sizeof(u32))
            times += load_u32(read->out->data + at) == value->id;
        buffer_append_format(to, "%zu elements, %s ", read->out->size / sizeof(u32),
                             times == 0 ? "without" : "with");
        format_text(to, value, TEXT_SHOWN);
        if (times > 1)
            buffer_append_format(to, " %zu times", times);
    } else if (read->out != nullptr) {
        format_text(to, read->out, TEXT_SHOWN);
    } else {
        buffer_append_string(to, read->final ? "nothing; the drain ends" : "nothing");
    }
}

/* raftstress reads these lines. */
static void format_step(struct buffer *to, bool is_set, const struct operation *operation,
                        const struct text *value)
{
    static const char *const outcomes[] = {[OPERATION_UNKNOWN] = "outcome unknown",
                                           [OPERATION_OK] = "confirmed",
                                           [OPERATION_FAIL] = "refused"};
    buffer_append_format(to, "  line %" PRIu32 ", client %" PRIu64 ": ", operation->line,
                         operation->client);
    if (operation->kind == COLLECTION_READ) {
        buffer_append_string(to, is_set ? "read: " : "receive: ");
        format_reply(to, is_set, operation, value);
    } else {
        const char *add = is_set ? "add " : "send ";
        buffer_append_string(to, operation->kind == COLLECTION_ADD ? add : "acknowledge ");
        format_text(to, operation->value, TEXT_SHOWN);
        buffer_append_format(to, ": %s", outcomes[operation->status]);
    }
    buffer_append_string(to, "\n");
}

void tally_explain(struct tally *tally, enum flaw flaw, const struct text *value,
                   struct slice operations, const char *conclusion)
{
    constexpr size_t SHOWN_AT_EACH_END = 6;
    struct buffer *to = &tally->examples[flaw];
    bool is_set = tally->history->model == HISTORY_OF_SET;
    if (to->size != 0)
        return;
    buffer_append_format(to, "\n%s %s ", FLAW_NAMES[flaw], is_set ? "element" : "message");
    format_text(to, value, TEXT_SHOWN);
    buffer_append_string(to, ":\n");
    for (size_t i = 0; i < operations.count; i++) {
        bool is_shown = i < SHOWN_AT_EACH_END || operations.count - i <= SHOWN_AT_EACH_END;
        if (is_shown && operations.operations[i] != nullptr)
            format_step(to, is_set, operations.operations[i], value);
        else if (!is_shown && i == SHOWN_AT_EACH_END)
            buffer_append_format(to, "  (%zu more)\n", operations.count - 2 * SHOWN_AT_EACH_END);
    }
    buffer_append_format(to, "  %s\n", conclusion);
}

/* ---- the report ---- */

static bool is_forbidden(enum flaw flaw, bool is_set, struct collection_promise promise)
{
    switch (flaw) {
    case FLAW_LOST:
    case FLAW_UNEXPECTED:
        return true;
    case FLAW_DUPLICATE:
        return is_set || promise.is_exactly_once;
    case FLAW_REORDERED:
        return promise.is_ordered;
    case FLAW_STALE:
        return promise.is_fresh;
    }
    UNREACHABLE();
}

static enum collection_verdict report_verdict(const struct tally *tally,
                                              struct collection_promise promise, struct buffer *to)
{
    bool is_set = tally->history->model == HISTORY_OF_SET, is_violated = false;
    for (enum flaw flaw = 0; flaw < FLAW_COUNT; flaw++)
        is_violated |= tally->flaws[flaw] > 0 && is_forbidden(flaw, is_set, promise);
    const char *doubt = nullptr;
    if (is_set && tally->undecided == tally->confirmed)
        doubt = "no read began after a confirmed add";
    else if (tally->confirmed == 0)
        doubt = "no send was confirmed";
    else if (!is_set && tally->undecided > 0)
        doubt = "confirmed messages remain, and no drain has finished after them";
    if (doubt != nullptr && !is_violated) {
        buffer_append_format(to, "inconclusive: %s\n", doubt);
        return COLLECTION_UNDECIDED;
    }
    const char *delivery = promise.is_exactly_once ? "exactly once" : "at least once";
    buffer_append_format(to, "%s%s%s\n", is_violated ? "not " : "",
                         is_set ? "a valid set" : delivery, promise.is_ordered ? " in order" : "");
    return is_violated ? COLLECTION_VIOLATED : COLLECTION_KEPT;
}

static void report_figures(const struct tally *tally, struct collection_promise promise,
                           struct buffer *to)
{
    bool is_set = tally->history->model == HISTORY_OF_SET;
    buffer_append_format(to, "confirmed: %zu\n", tally->confirmed);
    if (tally->undecided > 0)
        buffer_append_format(to, "%s: %zu\n", is_set ? "unread" : "undrained", tally->undecided);
    for (enum flaw flaw = 0; flaw < FLAW_COUNT; flaw++) {
        size_t excused = flaw == FLAW_LOST        ? tally->excused_lost
                         : flaw == FLAW_REORDERED ? tally->excused_order
                                                  : 0;
        if (flaw == (is_set ? FLAW_REORDERED : FLAW_STALE))
            continue;
        buffer_append_format(to, "%s: %zu", FLAW_NAMES[flaw], tally->flaws[flaw]);
        if (excused > 0)
            buffer_append_format(to, ", besides %zu that receives of unknown outcome excuse",
                                 excused);
        buffer_append_string(to, is_forbidden(flaw, is_set, promise) ? "\n" : " (allowed)\n");
    }
    for (enum flaw flaw = 0; flaw < FLAW_COUNT; flaw++)
        if (tally->flaws[flaw] > 0)
            buffer_append(to, tally->examples[flaw].data, tally->examples[flaw].size);
}

/* ---- the keys ---- */

static bool precedes(const struct operation *a, const struct operation *b)
{
    return a->key != b->key ? a->key->id < b->key->id : a->t0 < b->t0;
}

/* A stable merge sort that moves only the overlap of two halves. A file is nearly in the order of
 * time, so for one key this is linear, unlike qsort. `scratch` has space for half of them. */
static void sort_operations(const struct operation **operations, size_t count,
                            const struct operation **scratch)
{
    if (count < 2)
        return;
    size_t right = count / 2, to = right;
    sort_operations(operations, right, scratch);
    sort_operations(operations + right, count - right, scratch);
    while (to > 0 && precedes(operations[right], operations[to - 1]))
        to--;
    size_t overlap = right - to;
    for (size_t i = 0; i < overlap; i++)
        scratch[i] = operations[to + i];
    for (size_t left = 0; left < overlap; to++)
        operations[to] = right < count && precedes(operations[right], scratch[left])
                             ? operations[right++]
                             : scratch[left++];
}

static void check_keys(struct tally *tally)
{
    const struct history *history = tally->history;
    const struct operation **sorted = memory_alloc_zero(history->count, sizeof(*sorted));
    for (size_t i = 0; i < history->count; i++) {
        sorted[i] = &history->operations[i];
        tally->has_acknowledgements |= sorted[i]->kind == COLLECTION_ACKNOWLEDGE;
    }
    const struct operation **scratch = memory_alloc_zero(history->count / 2, sizeof(*scratch));
    sort_operations(sorted, history->count, scratch);
    memory_free(scratch);
    for (size_t first = 0, end = 0; first < history->count; first = end) {
        while (end < history->count && sorted[end]->key == sorted[first]->key)
            end++;
        struct slice slice = {sorted + first, end - first};
        if (history->model == HISTORY_OF_SET)
            set_check(tally, slice);
        else
            queue_check(tally, slice);
    }
    memory_free(sorted);
}

enum collection_verdict collection_check(const struct history *history,
                                         struct collection_promise promise, size_t memory_max,
                                         struct buffer *report)
{
    constexpr size_t WORDS_AN_OPERATION = 5; /* sorted lists, and the copy that qsort makes */
    ASSERT(history->model != HISTORY_OF_KEYS);
    size_t needed = history->text_count * (sizeof(struct item) + sizeof(struct text *)) +
                    history->count * WORDS_AN_OPERATION * sizeof(u64);
    if (memory_max != 0 && needed > memory_max) {
        buffer_append_string(report, "gave up at the limit of memory\n");
        return COLLECTION_UNDECIDED;
    }
    struct tally tally = {.history = history,
                          .items = memory_alloc_zero(history->text_count, sizeof(*tally.items)),
                          .texts = memory_alloc_zero(history->text_count, sizeof(*tally.texts))};
    for (size_t i = 0; history->model == HISTORY_OF_SET && i < history->text_slots; i++)
        if (history->texts[i] != nullptr)
            tally.texts[history->texts[i]->id] = history->texts[i];
    for (enum flaw flaw = 0; flaw < FLAW_COUNT; flaw++)
        buffer_init(&tally.examples[flaw]);
    check_keys(&tally);
    enum collection_verdict verdict = COLLECTION_NOT_UNIQUE;
    if (tally.resent != nullptr) {
        buffer_append_format(report, "%" PRIu32 ": the message ", tally.resent->line);
        format_text(report, tally.resent->value, TEXT_SHOWN);
        buffer_append_string(report, " is sent twice; give each send its own message\n");
    } else {
        verdict = report_verdict(&tally, promise, report);
        report_figures(&tally, promise, report);
    }
    for (enum flaw flaw = 0; flaw < FLAW_COUNT; flaw++)
        buffer_deinit(&tally.examples[flaw]);
    memory_free(tally.texts);
    memory_free(tally.items);
    return verdict;
}
