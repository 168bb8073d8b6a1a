/* connection_account.c - the memory that a connection holds: see connection.h. */
#include "server/clients/connection/connection.h"

#include "common/memory.h"
#include "common/tls.h"
#include "server/clients/connection/transaction.h"

enum { SHARE_BYTES_MIN = 64 * 1024 /* an equal part of the account is never called less */ };

/* Memory is short from a third of the host's spare memory, but not below this. */
enum { SHORT_BYTES_MIN = 32 * 1024 * 1024 };

u64 connection_memory_locked(const struct connection *connection)
{
    u64 places = connection->places == connection->built_in
                     ? 0
                     : (u64)connection->capacity * sizeof(struct place);
    return sizeof(*connection) + connection->input_memory + connection->watched.capacity +
           connection->output.memory + connection->stored_bytes + connection->flying_bytes + places;
}

void connection_charge_locked(struct connection *connection, u64 step)
{
    u64 memory = connection_memory_locked(connection);
    u64 change = memory - connection->charged; /* modulo 2^64: it may have become less */
    if (change + step <= 2 * step)
        return;
    connection->charged = memory;
    atomic_fetch_add_explicit(&connection->bounds->memory, change, memory_order_relaxed);
}

static u64 account(const struct connection *connection)
{
    return atomic_load_explicit(&connection->bounds->memory, memory_order_relaxed);
}

/* An equal part of what all may hold, were all alike. */
static u64 share(const struct connection *connection)
{
    u32 count = atomic_load_explicit(&connection->bounds->connections, memory_order_relaxed);
    return u64_max(connection->bounds->memory_max / u64_max(count, 1), SHARE_BYTES_MIN);
}

u64 connection_short_from(const struct connection_bounds *bounds)
{
    u64 spare = atomic_load_explicit(&bounds->spare_bytes, memory_order_relaxed);
    u64 half = bounds->memory_max / 2;
    return spare == 0 ? half : u64_min(half, u64_max(spare / 3, SHORT_BYTES_MIN));
}

bool connection_memory_is_short(const struct connection_bounds *bounds)
{
    return atomic_load_explicit(&bounds->memory, memory_order_relaxed) >
           connection_short_from(bounds);
}

/* These shares add half as much again, which leaves room for replies that were underestimated. */
static u64 share_while_short(const struct connection_bounds *bounds)
{
    u32 count = atomic_load_explicit(&bounds->connections, memory_order_relaxed);
    return u64_max(connection_short_from(bounds) / 2 / u64_max(count, 1), SHARE_BYTES_MIN / 4);
}

bool connection_needs_grant(const struct connection_bounds *bounds, u64 bytes)
{
    return bytes > SHARE_BYTES_MIN / 4 && connection_memory_is_short(bounds) &&
           bytes > share_while_short(bounds);
}

u64 connection_output_max(const struct connection *connection)
{
    const struct connection_bounds *bounds = connection->bounds;
    if (!connection_memory_is_short(bounds))
        return bounds->output_max;
    return u64_min(bounds->output_max, share_while_short(bounds));
}

bool connection_is_over_its_share_locked(const struct connection *connection)
{
    return account(connection) > connection->bounds->memory_max &&
           connection_memory_locked(connection) > share(connection);
}

/* ---- for the port's judgement ---- */

void connection_note_input(struct connection *connection)
{
    u64 memory = connection->input.capacity + connection->listens.memory;
    if (connection->parser != NULL)
        memory += sizeof(*connection->parser) + resp_parser_memory(connection->parser);
    memory += transaction_memory(connection->transaction);
    memory += connection->listing.reply.capacity + connection->blocked_memory;
    memory += connection->tracking_memory;
    if (connection->tls != NULL)
        memory += tls_memory(connection->tls);
    if (memory == connection->input_noted)
        return;
    connection->input_noted = memory;
    mutex_lock(&connection->lock);
    connection->input_memory = memory;
    connection_charge_locked(connection, 0);
    mutex_unlock(&connection->lock);
}

void connection_drop_input(struct connection *connection)
{
    buffer_deinit(&connection->input);
    buffer_deinit(&connection->listing.reply);
    connection->input_start = 0;
    transaction_destroy(connection->transaction);
    connection->transaction = NULL;
    memory_free(connection->saved_login);
    connection->saved_login = NULL;
    if (connection->parser != NULL) {
        resp_parser_deinit(connection->parser);
        memory_free(connection->parser);
        connection->parser = NULL;
    }
}

u64 connection_memory(struct connection *connection)
{
    mutex_lock(&connection->lock);
    u64 memory = connection_memory_locked(connection);
    mutex_unlock(&connection->lock);
    return memory;
}

u64 connection_evictable(struct connection *connection)
{
    mutex_lock(&connection->lock);
    u64 memory = connection_memory_locked(connection) - connection->flying_bytes;
    mutex_unlock(&connection->lock);
    return memory;
}

bool connection_awaits_server(struct connection *connection, u64 end)
{
    mutex_lock(&connection->lock);
    bool awaits = connection->flying_bytes > 0 && connection->first < end;
    mutex_unlock(&connection->lock);
    return awaits;
}

u64 connection_popped(struct connection *connection)
{
    mutex_lock(&connection->lock);
    u64 bytes =
        u64_min(connection->popped_bytes, connection->output.memory + connection->stored_bytes);
    mutex_unlock(&connection->lock);
    return bytes;
}

struct connection_progress connection_progress(struct connection *connection)
{
    mutex_lock(&connection->lock);
    struct connection_progress progress = {connection->commands, connection->received,
                                           connection->sent};
    mutex_unlock(&connection->lock);
    return progress;
}
