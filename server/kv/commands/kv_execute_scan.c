/* kv_execute_scan.c - SCAN, KEYS and RAFT.SCAN.
 *
 * A cursor is the number of the next table to look into, with a mark of the seed above it (none
 * without a seed); 0 at the start and at the end. Each call looks through whole tables until it has
 * seen COUNT keys. Which table a key is in depends on the key alone, so that whatever is there from
 * the first call to the last is answered, once, however much is set and removed meanwhile, and any
 * server can go on where another one stopped. The price: a call may look at more keys than COUNT,
 * by what one table holds (1/4096 of all).
 *
 * Servers have different seeds only where a cluster from before there were any is being taken over:
 * some have begun anew since, others not yet. A cursor that comes from other tables than these says
 * nothing here, so the scan begins once more: then keys may come twice, as in Redis, but none is
 * missed.
 *
 * COUNT is a hint in Redis, too: here it is bounded, so that no client stops the server thread. */
#include "server/kv/commands/kv_listing_cost.h"
#include "server/kv/kv_glob.h"

struct scan {
    struct kv *kv;
    const struct kv_scan_options *options;
    struct buffer *gathered; /* the keys that match, as RESP values */
    u64 seen;
    u64 steps_left; /* of comparing keys with the pattern */
    u64 bytes_max;  /* nothing is gathered any more when there are so many */
    u32 matches;
};

static void scan_key(void *context, const struct kv_item *item)
{
    struct scan *scan = context;
    const struct kv_argument *key = &(struct kv_argument){item->data, item->key_size};
    scan->seen++;
    kv_note_work(scan->kv, KV_KEY_WORK);
    if (kv_is_due(scan->kv, item) || !kv_scan_wants_type(scan->options, item) ||
        scan->steps_left == 0 || scan->gathered->size > scan->bytes_max)
        return;
    if (scan->options->match != NULL &&
        !kv_glob_match_reporting(scan->options->match, key, &scan->steps_left,
                                 scan->kv->forest.progress))
        return;
    scan->matches++;
    value_bytes(scan->gathered, key->data, key->size);
}

/* What cursors have above the table's number; 0 only without a seed. It tells little of it. */
static u64 mark_of(u64 seed)
{
    enum { MARKS = 4095 };
    return seed == 0 ? 0 : 1 + kv_hash_pair(seed, seed) % MARKS;
}

static u64 kv_cursor_table(const struct kv *kv, u64 cursor)
{
    return cursor >> KV_TABLE_BITS == mark_of(kv->machine.seed) ? cursor % KV_TABLES : 0;
}

static u64 kv_cursor_of(const struct kv *kv, u64 table)
{
    return table < KV_TABLES ? mark_of(kv->machine.seed) << KV_TABLE_BITS | table : 0;
}

static void note_matching(const struct scan *scan, u64 steps_max)
{
    kv_note_work(scan->kv, (steps_max - scan->steps_left) * KV_GLOB_WORK);
}

void kv_execute_scan(struct execution *execution)
{
    struct kv *kv = execution->kv;
    struct buffer *answer = execution->answer;
    struct kv_scan_options options;
    const char *error = kv_scan_options_parse(execution->arguments, execution->count, &options);
    if (error != NULL) {
        value_error(answer, "%s", error);
        return;
    }
    if (!kv_afford_scan(execution, &options) || answer == NULL)
        return;

    /* A page that is paid for must not fail. */
    u64 steps_max = kv->budget.charges_listings ? UINT64_MAX : kv_glob_steps_left(kv);
    u64 keys_wanted = u64_min(options.count, KV_SCAN_KEYS_MAX);
    struct scan scan = {.kv = kv,
                        .options = &options,
                        .gathered = &kv->gathered,
                        .steps_left = steps_max,
                        .bytes_max = UINT64_MAX};
    buffer_clear(&kv->gathered);
    u64 table = kv_cursor_table(kv, options.cursor);
    while (table < KV_TABLES && scan.seen < keys_wanted && kv->gathered.size < KV_SCAN_BYTES_MAX &&
           steps_max - scan.steps_left < KV_SCAN_STEPS_MAX / 2) {
        table = kv_next_filled_table(kv, (u32)table);
        if (table < KV_TABLES)
            kv_table_visit(kv, (u32)table++, scan_key, &scan);
    }
    note_matching(&scan, steps_max);
    if (scan.steps_left == 0) {
        kv_refuse_pattern(execution);
        return;
    }
    u8 cursor[VALUE_NUMBER_SIZE];
    u32 cursor_size = value_format_number((i64)kv_cursor_of(kv, table), cursor);

    value_array(answer, 2);
    value_bytes(answer, cursor, cursor_size);
    value_array(answer, scan.matches);
    buffer_append(answer, kv->gathered.data, kv->gathered.size);
}

/* ---- KEYS ---- */

static void answer_keys(struct execution *execution, struct scan *scan)
{
    u64 steps_max = scan->steps_left;
    for (u32 table = kv_next_filled_table(execution->kv, 0); table < KV_TABLES;
         table = kv_next_filled_table(execution->kv, table + 1))
        kv_table_visit(execution->kv, table, scan_key, scan);
    note_matching(scan, steps_max);
    if (scan->steps_left == 0) {
        kv_refuse_pattern(execution);
        return;
    }
    if (scan->gathered->size > scan->bytes_max) {
        kv_refuse(execution->kv, execution->answer,
                  "ERR the reply would exceed %llu bytes (max-answer-bytes): use SCAN",
                  (unsigned long long)scan->bytes_max);
        return;
    }
    if (!kv_afford_found_keys(execution, steps_max - scan->steps_left, scan->gathered->size) ||
        execution->answer == NULL)
        return;
    value_array(execution->answer, scan->matches);
    buffer_append(execution->answer, scan->gathered->data, scan->gathered->size);
}

void kv_execute_keys(struct execution *execution)
{
    if (execution->answer == NULL && !execution->kv->budget.charges_listings)
        return;
    bool is_alone = !execution->kv->budget.charges_listings;
    bool is_unlimited = is_alone && kv_level(execution->kv)->has_atomic_keys;
    if (is_alone && !is_unlimited && kv_selected(execution->kv)->count > KV_KEYS_MAX) {
        /* The client port continues with SCAN. */
        kv_refuse(execution->kv, execution->answer,
                  "ERR there are %llu keys, and KEYS scans at most %d: use SCAN",
                  (unsigned long long)kv_selected(execution->kv)->count, KV_KEYS_MAX);
        return;
    }
    if (!kv_afford_all_keys(execution))
        return;
    const struct kv_scan_options options = {.match = &execution->arguments[0]};
    struct buffer gathered; /* of its own, since it may be large, and what is scratch stays */
    buffer_init(&gathered);
    struct scan scan = {.kv = execution->kv,
                        .options = &options,
                        .gathered = &gathered,
                        .steps_left = is_unlimited ? UINT64_MAX : kv_glob_steps_left(execution->kv),
                        .bytes_max = execution->limit};
    answer_keys(execution, &scan);
    buffer_deinit(&gathered);
}

/* ---- RAFT.SCAN ---- */

/* The keys that begin with a prefix, with their values and
 * revisions, a piece at a time.
 *
 * It goes through the tables as SCAN does. Each piece is whole tables as they
 * are at one revision, which it names: whoever then hears of all later changes, one piece after the
 * other, has the state as it is. That is how RAFT.WATCH begins. */

struct state_piece {
    struct kv *kv;
    const struct kv_argument *prefix;
    struct buffer *gathered;
    u64 seen;
    u32 matches;
};

/* In place of a collection stands an array with the name of its type. */
static void take_key(void *context, const struct kv_item *item)
{
    struct state_piece *piece = context;
    const struct kv_argument *key = &(struct kv_argument){item->data, item->key_size};
    piece->seen++;
    if (kv_is_due(piece->kv, item) || key->size < piece->prefix->size ||
        (piece->prefix->size > 0 &&
         memcmp(key->data, piece->prefix->data, piece->prefix->size) != 0))
        return;
    piece->matches++;
    value_bytes(piece->gathered, key->data, key->size);
    if (item->type == KV_TYPE_STRING) {
        kv_answer_value(piece->gathered, item);
    } else {
        value_array(piece->gathered, 1);
        value_string(piece->gathered, kv_type_name((enum kv_type)item->type));
    }
    value_integer(piece->gathered, (i64)item->revision);
}

/* Gathers whole tables from this one on. Returns the next one. */
static u64 gather(struct state_piece *piece, u64 table, u64 bytes_max)
{
    u64 first = table;
    while (table < KV_TABLES && piece->seen < KV_SCAN_KEYS_MAX &&
           piece->gathered->size < KV_STATE_BYTES_MAX) {
        table = kv_next_filled_table(piece->kv, (u32)table);
        if (table == KV_TABLES)
            break;
        size_t size_before = piece->gathered->size;
        u32 matches_before = piece->matches;
        kv_table_visit(piece->kv, (u32)table, take_key, piece);
        if (piece->gathered->size > bytes_max && table > first) { /* for the next piece */
            piece->gathered->size = size_before;
            piece->matches = matches_before;
            break;
        }
        table++;
    }
    return table;
}

void kv_execute_state(struct execution *execution)
{
    struct kv *kv = execution->kv;
    const struct kv_argument *cursor = &execution->arguments[0];
    i64 number;
    if (!kv_number_parse(cursor->data, cursor->size, &number) || number < 0) {
        value_error(execution->answer, "ERR invalid cursor");
        return;
    }
    u64 bytes_max = kv_state_chunk_limit(execution);
    if (!kv_afford_state_chunk(execution) || execution->answer == NULL)
        return;
    struct buffer gathered; /* of its own, since it may be large */
    buffer_init(&gathered);
    struct state_piece piece = {
        .kv = kv, .prefix = &execution->arguments[1], .gathered = &gathered};
    u64 next = gather(&piece, kv_cursor_table(kv, (u64)number), bytes_max);
    kv_note_work(kv, piece.seen * KV_KEY_WORK + gathered.size);
    if (gathered.size > bytes_max) {
        value_error(execution->answer,
                    "ERR the keys at this cursor exceed %llu bytes (max-answer-bytes%s)",
                    (unsigned long long)bytes_max,
                    bytes_max < execution->limit ? ", an eighth of it in a transaction" : "");
    } else {
        value_array(execution->answer, 2 + 3 * (size_t)piece.matches);
        value_integer(execution->answer, (i64)kv_cursor_of(kv, next));
        value_integer(execution->answer, (i64)kv->now.id.index);
        buffer_append(execution->answer, gathered.data, gathered.size);
    }
    buffer_deinit(&gathered);
}
