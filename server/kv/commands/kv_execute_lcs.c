/* kv_execute_lcs.c - LCS: the longest common subsequence of two strings.
 *
 * The dynamic program has a cell for each pair of positions. It keeps one row of lengths, and one
 * bit per cell for the way back. Ties are broken so that the result equals Redis'. */
#include "server/kv/types/kv_string.h"

enum {
    CELL_WORK = 8,    /* bytes, so four cells are one step; a change needs a feature level */
    MATCH_STRINGS = 5 /* the reply for a match takes no more space than so many empty strings */
};

struct options {
    bool length_only;
    bool indexes;
    bool match_lengths;
    i64 match_min;
};

struct comparison {
    u8 *texts[2];
    u32 sizes[2];
    u8 *skips_first; /* a bit per cell: dropping the first text's byte is better. NULL for LEN */
    u32 length;
};

/* A run of the subsequence that is contiguous in both texts. */
struct match {
    u32 starts[2];
    u32 size;
};

static const char *parse_options(const struct execution *execution, struct options *options)
{
    for (u32 i = 2; i < execution->count; i++) {
        const struct kv_argument *word = &execution->arguments[i];
        if (kv_word_is(word, "len")) {
            options->length_only = true;
        } else if (kv_word_is(word, "idx")) {
            options->indexes = true;
        } else if (kv_word_is(word, "withmatchlen")) {
            options->match_lengths = true;
        } else if (kv_word_is(word, "minmatchlen") && i + 1 < execution->count) {
            word = &execution->arguments[++i];
            if (!kv_number_parse(word->data, word->size, &options->match_min))
                return "ERR value is not an integer or out of range";
        } else {
            return "ERR syntax error";
        }
    }
    if (options->length_only && options->indexes)
        return "ERR If you want both the length and indexes, please just use IDX.";
    return NULL;
}

static void compare(struct kv *kv, struct comparison *lcs)
{
    const u32 width = lcs->sizes[1];
    const u8 *second = lcs->texts[1];
    u8 *bits = lcs->skips_first;
    u32 *lengths = memory_alloc_zero((size_t)width + 1, sizeof(*lengths));
    u64 cell = 0;
    for (u32 i = 0; i < lcs->sizes[0]; i++) {
        const u8 byte = lcs->texts[0][i];
        u32 diagonal = 0;
        u32 left = 0;
        for (u32 j = 0; j < width; j++, cell++) {
            u32 above = lengths[j];
            if (bits != NULL)
                bits[cell / 8] |= (u8)((above > left) << cell % 8);
            left = lengths[j] = (u32)u64_max(u64_max(above, left), diagonal + (byte == second[j]));
            diagonal = above;
        }
        lcs->length = left;
        kv_forest_note_work(&kv->forest, ((u64)width + 1) * CELL_WORK);
    }
    memory_free(lengths);
}

static struct match after_last_match(const struct comparison *lcs)
{
    return (struct match){.starts = {lcs->sizes[0], lcs->sizes[1]}};
}

/* Replaces the match with the one before it. Returns false if there is none. */
static bool previous_match(const struct comparison *lcs, struct match *match)
{
    u32 *at = match->starts;
    match->size = 0;
    while (at[0] > 0 && at[1] > 0) {
        if (lcs->texts[0][at[0] - 1] == lcs->texts[1][at[1] - 1]) {
            at[0]--;
            at[1]--;
            match->size++;
        } else if (match->size > 0) {
            break;
        } else {
            u64 cell = (u64)(at[0] - 1) * lcs->sizes[1] + at[1] - 1;
            at[(lcs->skips_first[cell / 8] & 1U << cell % 8) != 0 ? 0 : 1]--;
        }
    }
    return match->size > 0;
}

static void reply_subsequence(const struct execution *execution, const struct comparison *lcs)
{
    if (!kv_afford_reply(execution, 1, lcs->length) || execution->answer == NULL)
        return;
    u8 *to = value_bytes_reserve(execution->answer, lcs->length) + lcs->length;
    for (struct match match = after_last_match(lcs); previous_match(lcs, &match);) {
        to -= match.size;
        memcpy(to, lcs->texts[0] + match.starts[0], match.size);
    }
}

static void reply_matches(const struct execution *execution, const struct comparison *lcs,
                          const struct options *options)
{
    struct buffer *answer = execution->answer;
    u32 count = 0;
    for (struct match match = after_last_match(lcs); previous_match(lcs, &match);)
        count += match.size >= options->match_min;
    if (!kv_afford_reply(execution, ((u64)count + 1) * MATCH_STRINGS, 0))
        return;
    value_map(answer, 2);
    value_string(answer, "matches");
    value_array(answer, count);
    for (struct match match = after_last_match(lcs); previous_match(lcs, &match);) {
        if (match.size < options->match_min)
            continue;
        value_array(answer, options->match_lengths ? 3 : 2);
        for (u32 i = 0; i < 2; i++) {
            value_array(answer, 2);
            value_integer(answer, match.starts[i]);
            value_integer(answer, match.starts[i] + match.size - 1);
        }
        if (options->match_lengths)
            value_integer(answer, match.size);
    }
    value_string(answer, "len");
    value_integer(answer, lcs->length);
}

static bool is_string(const struct kv_item *item)
{
    return item == NULL || item->type == KV_TYPE_STRING;
}

void kv_execute_lcs(struct execution *execution)
{
    const struct kv_item *items[2];
    for (u32 i = 0; i < 2; i++)
        items[i] = kv_place_of(execution, i).item;
    struct options options = {0};
    const char *error = is_string(items[0]) && is_string(items[1])
                            ? parse_options(execution, &options)
                            : "ERR The specified keys must contain string values";
    if (error != NULL) {
        value_error(execution->answer, "%s", error);
        return;
    }

    struct comparison lcs = {.sizes = {kv_string_size(items[0]), kv_string_size(items[1])}};
    /* One more row and column pay for copying the texts, and for the way back. */
    u64 rows = (u64)lcs.sizes[0] + 1;
    u64 columns = (u64)lcs.sizes[1] + 1;
    u64 table_bytes = options.length_only ? 0 : rows * columns / 8 + 1;
    if (!kv_afford(execution, rows * columns / (KV_VISIT_WORK / CELL_WORK), 0) ||
        !kv_afford_memory(execution, rows + columns + columns * sizeof(u32) + table_bytes))
        return;
    kv_forest_note_work(&execution->kv->forest, columns * CELL_WORK);
    for (u32 i = 0; i < 2; i++) {
        lcs.texts[i] = memory_alloc((size_t)lcs.sizes[i] + 1);
        kv_string_read(items[i], 0, lcs.texts[i], lcs.sizes[i]);
    }
    if (!options.length_only)
        lcs.skips_first = memory_alloc_zero(table_bytes, 1);
    compare(execution->kv, &lcs);

    if (options.length_only)
        value_integer(execution->answer, lcs.length);
    else if (options.indexes)
        reply_matches(execution, &lcs, &options);
    else
        reply_subsequence(execution, &lcs);
    memory_free(lcs.skips_first);
    memory_free(lcs.texts[1]);
    memory_free(lcs.texts[0]);
}
