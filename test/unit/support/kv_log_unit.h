/* kv_log_unit.h - one store that is fed consecutive log entries, written as text. */
#ifndef MAILRAFT_TEST_KV_LOG_UNIT_H
#define MAILRAFT_TEST_KV_LOG_UNIT_H

#include "server/kv/kv_transaction.h"
#include "test/unit/support/kv_snapshot_unit.h"
#include "test/unit/support/kv_transaction_unit.h"

UNIT_HELPER struct machine *store;

/* The first entry will have index 2. */
UNIT_HELPER void open_store(u32 level)
{
    context = (struct machine_context){.id = {1, 1}, .time_ns = 1, .level = level};
    store = kv_create();
}

UNIT_HELPER void close_store(void)
{
    store->ops->destroy(store);
}

/* Applies a command, or a transaction if the text contains ';', and checks how the reply begins. */
UNIT_HELPER void expect(const char *text, const char *prefix)
{
    context.id.index++;
    const char *reply = strchr(text, ';') != NULL ? execute(store, text) : run(store, text);
    ck_assert_msg(strncmp(reply, prefix, strlen(prefix)) == 0, "%s: got %s, expected %s", text,
                  reply, prefix);
}

/* Replaces the store with one loaded from its snapshot. */
UNIT_HELPER void reload_store(size_t chunk_size)
{
    struct buffer state;
    buffer_init(&state);
    take_state(store, chunk_size, &state);
    struct machine *loaded = restored(state.data, state.size, chunk_size);
    ck_assert_ptr_nonnull(loaded);
    ck_assert_uint_eq(loaded->ops->digest(loaded), store->ops->digest(store));
    ck_assert_uint_eq(loaded->ops->usage(loaded).used_bytes, store->ops->usage(store).used_bytes);
    buffer_deinit(&state);
    close_store();
    store = loaded;
}

#endif
