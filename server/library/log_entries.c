/* log_entries.c - mailraft_log: reads the log of a running server. See mailraft.h. */
#include <inttypes.h>

#include "server/library/misuse.h"

struct reading {
    u64 next;
    u64 last;
    mailraft_visit *visit;
    void *context;
};

static enum mailraft_result compacted(u64 index, struct mailraft_error *error)
{
    return error_say(error, MAILRAFT_MISSING, "log entry %" PRIu64 " has been compacted", index);
}

/* Only committed entries are read: others may be replaced between two chunks. */
static enum mailraft_result find_range(struct mailraft *server, struct reading *reading,
                                       struct mailraft_error *error)
{
    struct mailraft_answer reply = MAILRAFT_ANSWER;
    enum mailraft_result result =
        server_request(server, COMMAND_STATUS, (struct span){0}, &reply, error);
    if (result == MAILRAFT_OK) {
        const struct server_status *status = reply.data;
        reading->last = u64_min(status->raft_commit_index, status->raft_durable_index);
        if (reading->next == 0)
            reading->next = u64_max(status->raft_log_first_index, 1);
        if (reading->next < status->raft_log_first_index)
            result = compacted(reading->next, error);
    }
    mailraft_answer_free(&reply);
    return result;
}

static enum mailraft_result visit_chunk(struct reading *reading,
                                        const struct mailraft_answer *chunk,
                                        struct mailraft_error *error)
{
    if (chunk->data_size == 0)
        return compacted(reading->next, error);
    for (size_t at = 0; at < chunk->data_size && reading->next <= reading->last; reading->next++) {
        struct entry entry;
        u32 size = record_decode((const u8 *)chunk->data + at, chunk->data_size - at, &entry);
        if (size == 0 || entry.id.index != reading->next)
            return error_say(error, MAILRAFT_CORRUPT, "log entry %" PRIu64 " is corrupt",
                             reading->next);
        const struct mailraft_log_entry visited = {.size = sizeof(visited),
                                                   .term = entry.id.term,
                                                   .index = entry.id.index,
                                                   .time_ns = entry.time_ns,
                                                   .type = entry_type_word(entry.type),
                                                   .data = entry.payload,
                                                   .data_size = entry.payload_size};
        if (!reading->visit(reading->context, &visited))
            reading->last = reading->next;
        at += size;
    }
    return MAILRAFT_OK;
}

enum mailraft_result mailraft_log(struct mailraft *server, uint64_t first, mailraft_visit *visit,
                                  void *context, struct mailraft_error *error)
{
    if (misuse_server(server, error) || MISUSE_NULL(visit, error))
        return MAILRAFT_MISUSE;
    struct reading reading = {.next = first, .visit = visit, .context = context};
    struct mailraft_answer chunk = MAILRAFT_ANSWER;
    enum mailraft_result result = find_range(server, &reading, error);
    while (result == MAILRAFT_OK && reading.next <= reading.last) {
        const struct backup_order order = {.offset = reading.next, .bytes_max = 256 * KIB};
        result = server_request(server, COMMAND_BACKUP, command_backup_body(&order), &chunk, error);
        if (result == MAILRAFT_OK)
            result = visit_chunk(&reading, &chunk, error);
    }
    mailraft_answer_free(&chunk);
    return result;
}
