/* kv_execute_claims.c - XCLAIM and XAUTOCLAIM, which give pending entries to another consumer.
 *
 * Both select their candidates and pay for them before the first change. */
#include "server/kv/commands/kv_execute_streams.h"

enum {
    FIRST_ID = 4, /* position among the arguments */
    UPDATES_PER_CLAIM = 6,
    ATTEMPTS_PER_ENTRY = 10,
    COUNT_DEFAULT = 100
};
#define COUNT_MAX (INT64_MAX / 16)

struct claim {
    const struct execution *execution;
    struct kv_handle stream;
    struct kv_group group;
    i64 idle_min_ms;
    i64 delivered_ms;
    i64 deliveries; /* negative: count this one, unless only IDs are returned */
    bool forces;
    bool only_ids;
    struct kv_stream_id last_delivered; /* only raises the group's */

    struct buffer candidates; /* struct kv_stream_id */
    bool has_takers;          /* one of them is to be claimed */
    bool may_stop;            /* a full reply ends the selection, and is no reason to refuse */
    bool is_full;             /* so the last entry considered was left out */

    u64 consumer; /* 0: nothing was claimed yet */
    bool has_new_consumer;
    u64 claimed;
    u64 dropped; /* the first so many candidates are now their IDs */
};

enum verdict { LEAVE, TAKE, DROP /* it was deleted from the stream */ };

static struct claim claim_of(const struct execution *execution)
{
    return (struct claim){
        .execution = execution, .delivered_ms = kv_log_time_ms(execution), .deliveries = -1};
}

static enum verdict examine(const struct claim *claim, struct kv_stream_id id,
                            struct kv_pending *pending, struct kv_entry *entry)
{
    bool is_pending = kv_pending_find(&claim->stream.value, claim->group.number, id, pending);
    if (!kv_stream_find(&claim->stream, id, entry))
        return is_pending ? DROP : LEAVE;
    if (is_pending)
        return kv_idle_ms(claim->execution, pending->delivered_ms) >= claim->idle_min_ms ? TAKE
                                                                                         : LEAVE;
    pending->deliveries = 1;
    return claim->forces ? TAKE : LEAVE;
}

static u64 candidate_count(const struct claim *claim)
{
    return claim->candidates.size / sizeof(struct kv_stream_id);
}

static bool reply_fits(const struct execution *execution, u64 bytes)
{
    u64 used = execution->kv->budget.reply_bytes;
    return used == 0 || used + bytes + VALUE_AROUND_SIZE <= kv_reply_limit(execution);
}

static bool consider(struct claim *claim, struct kv_stream_id id)
{
    struct kv_pending pending;
    struct kv_entry entry;
    enum verdict verdict = examine(claim, id, &pending, &entry);
    if (verdict == LEAVE)
        return kv_afford(claim->execution, 0, 2);
    u64 bytes = KV_STREAM_ID_TEXT_SIZE;
    if (verdict == TAKE && !claim->only_ids)
        bytes = kv_stream_reply_size(&entry, kv_stream_shared_names(&claim->stream.value));
    claim->is_full = claim->may_stop && !reply_fits(claim->execution, bytes);
    if (claim->is_full)
        return true;
    buffer_append(&claim->candidates, &id, sizeof(id));
    claim->has_takers |= verdict == TAKE;
    return kv_afford(claim->execution, 0, UPDATES_PER_CLAIM) &&
           kv_afford_reply(claim->execution, 1, bytes);
}

static void take(struct claim *claim, struct kv_pending *pending)
{
    struct kv_collection *stream = kv_edit(&claim->stream);
    if (claim->consumer == 0)
        claim->has_new_consumer =
            kv_consumer_touch(stream, claim->group.number, &claim->execution->arguments[2],
                              kv_log_time_ms(claim->execution), true, &claim->consumer);
    pending->consumer = claim->consumer;
    pending->delivered_ms = claim->delivered_ms;
    pending->deliveries =
        claim->deliveries >= 0 ? (u64)claim->deliveries : pending->deliveries + !claim->only_ids;
    kv_pending_put(stream, claim->group.number, pending);
    claim->claimed++;
}

/* Leaves the elements of the reply in kv->gathered. An ID that is given twice is examined again. */
static bool settle(struct claim *claim)
{
    const struct execution *execution = claim->execution;
    struct buffer *to = execution->answer != NULL ? &execution->kv->gathered : NULL;
    struct kv_stream_id *ids = (void *)claim->candidates.data;
    const char *error = claim->has_takers
                            ? kv_delivery_quota_error(&claim->stream, &claim->group,
                                                      &execution->arguments[2], claim->forces)
                            : NULL;
    if (error != NULL) {
        kv_refuse(execution->kv, execution->answer, "%s", error);
        return false;
    }
    buffer_clear(&execution->kv->gathered);
    for (u64 i = 0; i < candidate_count(claim) && kv_afford_copies(execution->kv, 0); i++) {
        struct kv_pending pending;
        struct kv_entry entry;
        enum verdict verdict = examine(claim, ids[i], &pending, &entry);
        if (verdict == DROP) {
            (void)kv_pending_remove(kv_edit(&claim->stream), claim->group.number, ids[i]);
            ids[claim->dropped++] = ids[i];
        } else if (verdict == TAKE) {
            if (claim->only_ids)
                kv_stream_write_id(to, ids[i]);
            else if (to != NULL)
                kv_stream_write_entry(to, &entry, kv_stream_shared_names(&claim->stream.value));
            take(claim, &pending);
        }
    }
    if (kv_stream_id_is_less(claim->group.delivered, claim->last_delivered)) {
        claim->group.delivered = claim->last_delivered;
        kv_group_store(kv_edit(&claim->stream), &claim->group);
    }
    kv_commit(&claim->stream, kv_delivery_event(claim->has_new_consumer));
    return true;
}

static void write_claimed(const struct claim *claim)
{
    const struct execution *execution = claim->execution;
    value_array(execution->answer, claim->claimed);
    kv_reply_draft(execution);
}

static bool parse_number(const struct execution *execution, u32 argument, const char *error,
                         i64 *number)
{
    const struct kv_argument *text = &execution->arguments[argument];
    return kv_passes(execution, kv_number_parse(text->data, text->size, number) ? NULL : error);
}

/* ---- XCLAIM ---- */

/* As in Redis, a time in the future or before 1970 counts as now. TIME is a date, so it is compared
 * with the clock of the server that received the command. */
static bool parse_time(struct claim *claim, u32 argument, bool is_date)
{
    const struct execution *execution = claim->execution;
    i64 now_ms = kv_log_time_ms(execution);
    i64 max_ms = is_date ? (i64)(execution->kv->origin.wall_us / 1000) : now_ms;
    i64 ms;
    if (!parse_number(execution, argument,
                      is_date ? "ERR Invalid TIME option argument for XCLAIM"
                              : "ERR Invalid IDLE option argument for XCLAIM",
                      &ms))
        return false;
    claim->delivered_ms = now_ms;
    if (ms >= 0 && ms <= max_ms)
        claim->delivered_ms -= is_date ? max_ms - ms : ms;
    return true;
}

/* Reads the option at `*at`, and moves to its last argument. */
static bool parse_claim_option(struct claim *claim, u32 *at)
{
    const struct execution *execution = claim->execution;
    const struct kv_argument *word = &execution->arguments[*at];
    bool has_value = *at + 1 < execution->count;
    if (has_value && (kv_word_is(word, "idle") || kv_word_is(word, "time")))
        return parse_time(claim, ++*at, kv_word_is(word, "time"));
    if (has_value && kv_word_is(word, "retrycount"))
        return parse_number(execution, ++*at, "ERR Invalid RETRYCOUNT option argument for XCLAIM",
                            &claim->deliveries);
    if (has_value && kv_word_is(word, "lastid"))
        return kv_stream_parse_id(execution, ++*at, &claim->last_delivered);
    claim->forces |= kv_word_is(word, "force");
    claim->only_ids |= kv_word_is(word, "justid");
    if (kv_word_is(word, "force") || kv_word_is(word, "justid"))
        return true;
    value_error(execution->answer, "ERR Unrecognized XCLAIM option '%.*s'",
                (int)u64_min(word->size, KIB), (const char *)word->data);
    return false;
}

void kv_execute_xclaim(struct execution *execution)
{
    struct claim claim = claim_of(execution);
    struct kv_stream_id id;
    if (!kv_group_open(execution, 0, &execution->arguments[1], "", &claim.stream, &claim.group) ||
        !parse_number(execution, 3, "ERR Invalid min-idle-time argument for XCLAIM",
                      &claim.idle_min_ms))
        return;
    u32 end = FIRST_ID;
    while (end < execution->count && kv_stream_id_parse(&execution->arguments[end], &id, NULL))
        end++;
    bool good = true;
    for (u32 i = end; good && i < execution->count; i++)
        good = parse_claim_option(&claim, &i);
    for (u32 i = FIRST_ID; good && i < end; i++)
        good = kv_stream_parse_id(execution, i, &id) && consider(&claim, id);
    if (good && settle(&claim))
        write_claimed(&claim);
    buffer_deinit(&claim.candidates);
}

/* ---- XAUTOCLAIM ---- */

static const char *parse_autoclaim_options(struct claim *claim, u64 *count)
{
    const struct execution *execution = claim->execution;
    for (u32 i = FIRST_ID + 1; i < execution->count; i++) {
        const struct kv_argument *word = &execution->arguments[i];
        if (kv_word_is(word, "justid"))
            claim->only_ids = true;
        else if (i + 1 == execution->count || !kv_word_is(word, "count"))
            return KV_SYNTAX_ERROR;
        else if (!kv_positive_parse(&execution->arguments[++i], count) || *count > COUNT_MAX)
            return "ERR COUNT must be > 0";
    }
    return NULL;
}

/* Moves `*cursor` to the first pending entry that was not examined, or to 0-0. */
static bool scan(struct claim *claim, u64 count, struct kv_stream_id *cursor)
{
    struct kv_records records;
    struct kv_pending pending;
    (void)kv_pending_open(&records, &claim->stream.value, claim->group.number, 0, *cursor,
                          KV_STREAM_ID_MAX);
    const struct kv *kv = claim->execution->kv;
    claim->may_stop = kv_level(kv)->cuts_stream_replies && kv_may_return_part(kv);
    for (u64 attempts = 0; kv_pending_next(&records, &pending); attempts++) {
        *cursor = pending.id;
        if (attempts == count * ATTEMPTS_PER_ENTRY || candidate_count(claim) == count)
            return true;
        if (!consider(claim, pending.id))
            return false;
        if (claim->is_full)
            return true;
    }
    *cursor = KV_STREAM_ID_MIN;
    return true;
}

void kv_execute_xautoclaim(struct execution *execution)
{
    struct claim claim = claim_of(execution);
    struct kv_stream_id cursor;
    u64 count = COUNT_DEFAULT;
    if (!parse_number(execution, 3, "ERR Invalid min-idle-time argument for XAUTOCLAIM",
                      &claim.idle_min_ms) ||
        !kv_passes(execution,
                   kv_stream_parse_bound(&execution->arguments[FIRST_ID], false, &cursor)) ||
        !kv_passes(execution, parse_autoclaim_options(&claim, &count)) ||
        !kv_group_open(execution, 0, &execution->arguments[1], "", &claim.stream, &claim.group))
        return;
    if (scan(&claim, count, &cursor) && settle(&claim)) {
        const struct kv_stream_id *dropped = (const void *)claim.candidates.data;
        value_array(execution->answer, 3);
        kv_stream_write_id(execution->answer, cursor);
        write_claimed(&claim);
        value_array(execution->answer, claim.dropped);
        for (u64 i = 0; i < claim.dropped; i++)
            kv_stream_write_id(execution->answer, dropped[i]);
    }
    buffer_deinit(&claim.candidates);
}
