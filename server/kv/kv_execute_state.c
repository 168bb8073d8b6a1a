/* kv_execute_state.c - RAFT.SCAN: the keys that begin with a prefix, with their values and
 * revisions, a piece at a time.
 *
 * It goes through the tables as SCAN does (kv_execute_scan.c). Each piece is whole tables as they
 * are at one revision, which it names: whoever then hears of all later changes, one piece after the
 * other, has the state as it is. That is how RAFT.WATCH begins. */
#include "server/kv/kv_execute.h"

struct state_piece {
    struct kv *kv;
    const struct kv_argument *prefix;
    struct buffer *gathered;
    u64 seen;
    u32 matches;
};

static void take_key(void *context, const struct kv_argument *key)
{
    struct state_piece *piece = context;
    piece->seen++;
    if (key->size < piece->prefix->size ||
        (piece->prefix->size > 0 &&
         memcmp(key->data, piece->prefix->data, piece->prefix->size) != 0))
        return;
    const struct kv_item *item = kv_find(piece->kv, key, kv_hash(piece->kv->machine.seed, key));
    piece->matches++;
    value_bytes(piece->gathered, key->data, key->size);
    value_bytes(piece->gathered, kv_value_data(item), item->size);
    value_integer(piece->gathered, (i64)item->revision);
}

/* Gathers whole tables from this one on. Returns the next one. */
static u64 gather(struct state_piece *piece, u64 table, u64 bytes_max)
{
    u64 first = table;
    while (table < KV_TABLES && piece->seen < KV_SCAN_KEYS_MAX &&
           piece->gathered->size < KV_STATE_BYTES_MAX) {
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
    if (execution->answer == NULL)
        return;
    struct buffer gathered; /* of its own, since it may be large */
    buffer_init(&gathered);
    struct state_piece piece = {
        .kv = kv, .prefix = &execution->arguments[1], .gathered = &gathered};
    u64 next = gather(&piece, kv_cursor_table(kv, (u64)number), execution->limit);
    kv_note_work(kv, piece.seen * KV_KEY_WORK + gathered.size);
    if (gathered.size > execution->limit) {
        value_error(execution->answer,
                    "ERR keys that stand together have more than %u bytes (max-answer-bytes)",
                    execution->limit);
    } else {
        value_array(execution->answer, 2 + 3 * (size_t)piece.matches);
        value_integer(execution->answer, (i64)kv_cursor_of(kv, next));
        value_integer(execution->answer, (i64)kv->now.id.index);
        buffer_append(execution->answer, gathered.data, gathered.size);
    }
    buffer_deinit(&gathered);
}
