/* timing.c - see timing.h. */
#include "server/clients/requests/timing.h"

#include <stdio.h>

#include "common/clock.h"

/* The port changes the name and closes the socket under the lock. */
static void name_client(struct slow_entry *entry, struct connection *connection)
{
    mutex_lock(&connection->replies.lock);
    connection_address(connection, true, entry->address, sizeof(entry->address));
    if (connection->replies.name != NULL)
        (void)snprintf(entry->name, sizeof(entry->name), "%s", connection->replies.name);
    mutex_unlock(&connection->replies.lock);
}

/* A store command has its arguments, unless they have gone into the log. */
static void put_slow(struct clients *clients, const struct command *command, u64 took_ns)
{
    struct kv_argument words[SLOW_WORDS_MAX];
    enum kv_command kind = KV_NONE;
    u32 count = 0;
    int stored = -1;
    if (command->number == 0 || !slow_log_wants(&clients->slow_log, took_ns))
        return;
    const struct kv_argument body = kv_unwrap(command->body.data, command->body.size);
    if (command->number < KV_COMMAND_END && command->number != KV_RAFT_USER && body.size > 0)
        stored = kv_command_decode(body.data, body.size, &kind, words, ARRAY_LENGTH(words));
    if (stored > 0)
        count = kv_command_count(body.data);
    struct slow_entry *entry =
        slow_entry_create(took_ns, clients->times.names[command->number], words, count);
    name_client(entry, command->owner);
    slow_log_put(&clients->slow_log, entry);
}

void clients_note_answers(struct clients *clients, const struct command_list *commands,
                          const u8 *answers)
{
    u64 now_ns = clock_monotonic_ns();
    u64 longest_ns = command_times_note_all(&clients->times, commands, answers, now_ns);
    u32 slow = 0;
    if (!slow_log_wants(&clients->slow_log, longest_ns))
        return;
    for (const struct command *at = commands->first; at != NULL && slow < SLOW_AT_ONCE_MAX;
         at = at->next) {
        put_slow(clients, at, now_ns - u64_min(now_ns, at->arrived_ns));
        slow++;
    }
}

void clients_note_answer(struct clients *clients, const struct command *command, bool failed)
{
    u64 now_ns = clock_monotonic_ns();
    u64 took_ns = now_ns - u64_min(now_ns, command->arrived_ns);
    command_times_note(&clients->times, command->number, took_ns, failed);
    put_slow(clients, command, took_ns);
}

void call_note(struct call *call, u64 began_ns)
{
    struct clients *clients = call->clients;
    bool failed = call->reply.to->size > 0 && call->reply.to->data[0] == '-';
    if (call->rejected) {
        command_times_note_rejected(&clients->times, call->number);
        return;
    }
    u64 took_ns = began_ns != 0 ? clock_monotonic_ns() - began_ns : 0;
    command_times_note(&clients->times, call->number, took_ns, failed);
    if (!slow_log_wants(&clients->slow_log, took_ns))
        return;
    /* Without the arguments, which may include passwords. */
    struct slow_entry *entry =
        slow_entry_create(took_ns, clients->times.names[call->number], NULL, 0);
    name_client(entry, call->connection);
    slow_log_put(&clients->slow_log, entry);
}
