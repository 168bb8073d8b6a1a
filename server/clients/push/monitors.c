/* monitors.c - see monitors.h. */
#include "server/clients/push/monitors.h"

#include "common/clock.h"
#include "common/listeners.h"
#include "server/clients/connection/transaction.h"

/* These bound the port's work for one command. */
enum { WORD_BYTES_MAX = 4096, LINE_BYTES_MAX = 64 * 1024 };

void monitors_deinit(struct monitors *monitors)
{
    ASSERT(!monitors_exist(monitors));
    buffer_deinit(&monitors->connections);
    buffer_deinit(&monitors->line);
}

void monitors_add(struct monitors *monitors, struct connection *connection)
{
    if (!connection->is_monitor)
        buffer_append(&monitors->connections, &connection, sizeof(struct connection *));
    connection->is_monitor = true;
}

void monitors_remove(struct monitors *monitors, struct connection *connection)
{
    if (!connection->is_monitor)
        return;
    connection->is_monitor = false;
    struct connection **all = (void *)monitors->connections.data;
    size_t at = 0;
    while (all[at] != connection)
        at++;
    monitors->connections.size -= sizeof(struct connection *);
    all[at] = all[monitors->connections.size / sizeof(struct connection *)];
}

/* How many leading words cannot hold a secret. Malformed calls are covered too. */
static u32 public_words(const struct kv_argument *words, u32 count)
{
    if (kv_word_is(&words[0], "auth"))
        return 1;
    if (kv_word_is(&words[0], "hello"))
        return count > 1 && (kv_word_is(&words[1], "2") || kv_word_is(&words[1], "3")) ? 2 : 1;
    if (kv_word_is(&words[0], "sentinel"))
        return 2;
    if (kv_word_is(&words[0], "raft.do") && count > 3) {
        const struct kv_command_info *inner = kv_command_find(words[3].data, words[3].size);
        if (inner == NULL || inner->command == KV_RAFT_USER || inner->command == KV_RAFT_DO)
            return 4;
    }
    return count;
}

static void put_word(struct buffer *to, const struct kv_argument *word)
{
    static const char special[] = "\\\"\n\r\t\a\b";
    static const char escaped[] = "\\\"nrtab";
    u32 shown = (u32)u64_min(word->size, WORD_BYTES_MAX);
    buffer_append_string(to, " \"");
    for (u32 i = 0; i < shown; i++) {
        u8 byte = word->data[i];
        const char *found = memchr(special, byte, sizeof(special) - 1);
        if (found != NULL)
            buffer_append(to, (const char[]){'\\', escaped[found - special]}, 2);
        else if (byte < ' ' || byte > '~')
            buffer_append_format(to, "\\x%02x", byte);
        else
            buffer_append(to, &byte, 1);
    }
    if (shown < word->size)
        buffer_append_format(to, "... (%u more bytes)", word->size - shown);
    buffer_append_string(to, "\"");
}

void monitors_prepare(struct monitors *monitors, const struct connection *connection,
                      const struct kv_argument *words, u32 count)
{
    struct buffer *line = &monitors->line;
    char address[SOCKET_NAME_SIZE];
    connection_address(connection, true, address, sizeof(address));
    u64 now_ns = clock_wall_ns();
    u8 database =
        connection->transaction != NULL ? connection->transaction->database : connection->database;
    buffer_append_format(line, "+%llu.%06llu [%u %s]", (unsigned long long)(now_ns / NS_PER_S),
                         (unsigned long long)(now_ns % NS_PER_S / NS_PER_US), database, address);
    u32 public_count = public_words(words, count);
    u32 i = 0;
    for (; i < count && line->size < LINE_BYTES_MAX; i++) {
        if (i < public_count)
            put_word(line, &words[i]);
        else
            buffer_append_string(line, " \"(redacted)\"");
    }
    if (i < count)
        buffer_append_format(line, " \"... (%u more arguments)\"", count - i);
    buffer_append_string(line, "\r\n");
}

void monitors_finish(struct monitors *monitors, struct push *push, bool was_taken)
{
    struct connection **all = (void *)monitors->connections.data;
    size_t count = was_taken ? monitors->connections.size / sizeof(struct connection *) : 0;
    buffer_clear(&push->message);
    buffer_append(&push->message, monitors->line.data, monitors->line.size);
    buffer_clear(&monitors->line);
    for (size_t i = 0; i < count; i++)
        push_bytes(push, all[i]);
}
