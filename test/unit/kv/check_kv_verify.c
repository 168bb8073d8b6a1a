/* check_kv_verify.c - the verifier accepts exactly the snapshots that restore their source. */
#include "server/kv/kv_transaction.h"
#include "server/kv/snapshot/kv_verify.h"
#include "test/unit/support/kv_snapshot_unit.h"

/* Each row stores the text MARK in another kind of place. */
static const char *const states[][4] = {
    {"set k MARK"},
    {"set MARK v"},
    {"set k MARK ex 100", "expire k 200", "copy k other db 3"},
    {"set k MARK ex 100", "persist k"},
    {"rpush k a MARK b"},
    {"sadd k _ a MARK"},
    {"hset k a 1 b MARK"},
    {"hset k a 1 MARK 2"},
    {"zadd k 1 a 2 MARK"},
    {"xadd k 1-1 a MARK", "xgroup create k g 0", "xreadgroup group g c streams k >"},
    {"xgroup create k MARK 0 mkstream", "xadd empty maxlen 0 1-1 a b"},
    {"script load return'MARK'"},
    {"setrange k 5000 MARK"},
    {"setrange k 70000 MARK", "append k more", "copy k other db 3"},
    {"setbit k 800000 1", "setrange k 0 MARK"},
};

static void apply_line(struct machine *store, const char *text)
{
    static const struct kv_limits large = {KIB, MIB, MIB};
    static const struct kv_origin origin = {.extended = true,
                                            .script = {KIB, MIB, 200000, 4 * MIB}};
    struct kv_argument words[ARGUMENTS_MAX];
    struct buffer entry = {0};
    struct buffer reply = {0};
    u32 count = 0;
    for (const char *at = text; *at != '\0'; at += strspn(at, " ")) {
        u32 size = (u32)strcspn(at, " ");
        words[count++] = (struct kv_argument){(const u8 *)at, *at == '_' ? 0 : size};
        at += size;
    }
    ck_assert_uint_gt(count, 0);
    enum kv_command command = kv_command_find(words[0].data, words[0].size)->command;
    kv_transaction_add_from(&entry, &large, &origin, command, words + 1, count - 1);
    context.id.index++;
    store->ops->apply(store, &context, entry.data + sizeof(u32), entry.size - sizeof(u32), &reply);
    ck_assert_msg(reply.data[0] != '-', "%s: %.*s", text, (int)reply.size, reply.data);
    buffer_deinit(&entry);
    buffer_deinit(&reply);
}

static struct machine *store_of(int row, struct buffer *state)
{
    struct machine *store = kv_create();
    for (const char *const *line = states[row]; *line != NULL; line++)
        apply_line(store, *line);
    take_state(store, KIB, state);
    return store;
}

/* Consumes `reader`. Every chunk overwrites the previous one, as when a file is read. */
static bool reproduces(struct machine *reader, const struct machine *source,
                       const struct buffer *state, size_t chunk_size)
{
    u8 *chunk = memory_alloc(u64_min(chunk_size, state->size) + 1);
    for (size_t at = 0; at < state->size; at += chunk_size) {
        size_t size = u64_min(chunk_size, state->size - at);
        (void)reader->ops->restore(reader, memcpy(chunk, state->data + at, size), size);
    }
    bool is_same = reader->ops->restore_end(reader) &&
                   reader->ops->digest(reader) == source->ops->digest(source);
    reader->ops->destroy(reader);
    memory_free(chunk);
    return is_same;
}

static void finish(struct machine *store, struct buffer *state)
{
    store->ops->destroy(store);
    buffer_deinit(state);
}

START_TEST(verifier__accepts_every_type_in_chunks_of_any_size)
{
    for (int row = 0; row < (int)ARRAY_LENGTH(states); row++) {
        struct buffer state = {0};
        struct machine *store = store_of(row, &state);
        for (size_t size = 1; size < MIB; size += 1 + size / 4)
            ck_assert_msg(reproduces(kv_create_verifier(), store, &state, size), "row %d", row);
        state.size--;
        ck_assert(!reproduces(kv_create_verifier(), store, &state, KIB));
        state.size++;
        buffer_append(&state, "", 1);
        ck_assert(!reproduces(kv_create_verifier(), store, &state, KIB));
        finish(store, &state);
    }
}
END_TEST

START_TEST(verifier__rejects_a_flip_in_every_type)
{
    for (int row = 0; row < (int)ARRAY_LENGTH(states); row++) {
        struct buffer state = {0};
        struct machine *store = store_of(row, &state);
        u8 *mark = memmem(state.data, state.size, "MARK", 4);
        ck_assert_ptr_nonnull(mark);
        *mark ^= 1U;
        /* The writer computes this checksum from the corrupt memory. */
        store_u64(state.data + 32,
                  kv_sections_checksum(state.data + KV_STATE_HEAD_SIZE, load_u64(state.data + 24)));
        ck_assert_msg(!reproduces(kv_create_verifier(), store, &state, KIB), "row %d", row);
        finish(store, &state);
    }
}
END_TEST

START_TEST(verifier__rejects_a_flip_in_any_field)
{
    for (int row = 0; row < (int)ARRAY_LENGTH(states); row++) {
        struct buffer state = {0};
        struct machine *store = store_of(row, &state);
        for (size_t bit = 0; bit < 8 * u64_min(state.size, 400); bit += 3) {
            state.data[bit / 8] ^= (u8)(1U << bit % 8);
            if (reproduces(kv_create_verifier(), store, &state, KIB))
                ck_abort_msg("row %d, bit %zu", row, bit);
            state.data[bit / 8] ^= (u8)(1U << bit % 8);
        }
        finish(store, &state);
    }
}
END_TEST

START_TEST(verifier__rejects_a_wrong_order_that_has_the_right_digest)
{
    struct buffer state = {0};
    struct machine *store = kv_create();
    apply_line(store, "sadd k a b");
    take_state(store, KIB, &state);
    state.data[state.size - 1] ^= (u8)'a' ^ (u8)'b';
    state.data[state.size - 2 - KV_ENTRY_SIZES_SIZE] ^= (u8)'a' ^ (u8)'b';
    ck_assert(!reproduces(kv_create(), store, &state, KIB));
    ck_assert(!reproduces(kv_create_verifier(), store, &state, KIB));
    finish(store, &state);
}
END_TEST

UNIT_MAIN("kv_verify")
