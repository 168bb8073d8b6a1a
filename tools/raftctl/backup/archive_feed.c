/* archive_feed.c - see archive_feed.h. */
#include "tools/raftctl/backup/archive_feed.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/clock.h"
#include "common/memory.h"

enum { READ_BYTES = 1024 * 1024 };

/* The server reads the entries from its disk. */
#define TIMEOUT_NS_MIN (5 * NS_PER_S)

#define NEW_DIRECTORY "keep this archive, and follow the cluster in a new directory"

u64 server_incarnation(const struct target *server)
{
    char value[WORD_SIZE];
    return strtoull(info_value(server, "raft_incarnation", value), NULL, 16);
}

struct log_range server_final_entries(const struct target *server)
{
    return (struct log_range){
        .first = u64_max(info_number(server, "raft_log_first_index"), 1),
        .last = u64_min(server->commit, info_number(server, "raft_durable_index"))};
}

enum error_code archive_feed_open(struct archive_feed *feed, const struct raftctl *raftctl,
                                  const struct target *server, struct error *error)
{
    archive_feed_close(feed);
    memcpy(feed->server.address, server->address, ADDRESS_SIZE);
    return ask_connect(server, u64_max(raftctl->timeout_ns, TIMEOUT_NS_MIN), &feed->connection,
                       error);
}

void archive_feed_close(struct archive_feed *feed)
{
    caller_end(feed->connection);
    memory_free(feed->server.info);
    *feed = (struct archive_feed){0};
}

static enum error_code fetch(struct archive_feed *feed, u64 first, u64 bytes,
                             struct buffer *records, struct error *error)
{
    char index[24];
    char size[24];
    const char *const words[] = {"RAFT.BACKUP", "LOG", index, size};
    const struct target *server = &feed->server;
    struct answer *reply;
    buffer_clear(records);
    /* Compacted entries may still be on disk. Those of a follower that has just installed a
     * snapshot may never have been committed. */
    if (first < server_final_entries(server).first && strcmp(server->state, "leader") != 0)
        return ERROR_NONE;
    (void)snprintf(index, sizeof(index), "%" PRIu64, first);
    (void)snprintf(size, sizeof(size), "%" PRIu64, bytes);
    if (ask_on(feed->connection, server, ARRAY_LENGTH(words), words, &reply, error) != ERROR_NONE)
        return strstr(error->text, "wrong number of arguments") != NULL
                   ? error_add(error, "%s is too old for --follow: upgrade it", server->address)
                   : error_add(error, "read entry %" PRIu64, first);
    const u8 *data = (const u8 *)reply->text;
    u64 last = server_final_entries(server).last;
    bool valid = reply->kind == VALUE_BYTES;
    size_t at = 0;
    for (u64 next = first; valid && at < reply->size && next <= last; next++) {
        struct entry entry;
        u32 record_size = record_decode(data + at, reply->size - at, &entry);
        valid = record_size != 0 && entry.id.index == next;
        at += record_size;
    }
    if (valid && at > 0)
        buffer_append(records, data, at);
    answer_free(reply);
    if (!valid)
        return error_set(error, ERROR_UNAVAILABLE, "%s sent corrupt entries from %" PRIu64 " on",
                         server->address, first);
    return ERROR_NONE;
}

static enum error_code rolled_back(const struct target *server, u64 index, struct error *error)
{
    return error_set(error, ERROR_MISMATCH,
                     "%s lacks the committed entry %" PRIu64 " that the archive has, so the "
                     "cluster was rolled back: " NEW_DIRECTORY,
                     server->address, index);
}

enum error_code archive_feed_read(struct archive_feed *feed, u64 first,
                                  const struct archive_end *end, struct buffer *records,
                                  struct error *error)
{
    struct entry entry;
    enum error_code code = fetch(feed, first, READ_BYTES, records, error);
    if (code != ERROR_NONE || records->size == 0)
        return code;
    /* Within one history neither falls, even across a gap. */
    (void)record_peek(records->data, &entry);
    if (entry.id.term < end->last.term || entry.time_ns < end->time_ns)
        return rolled_back(&feed->server, end->last.index, error);
    return ERROR_NONE;
}

static enum error_code read_status(struct archive_feed *feed, struct error *error)
{
    static const char *const words[] = {"RAFT.STATUS"};
    struct answer *reply;
    if (ask_on(feed->connection, &feed->server, 1, words, &reply, error) != ERROR_NONE)
        return error->code;
    memory_free(feed->server.info);
    target_take_info(&feed->server, reply->text);
    answer_free(reply);
    return ERROR_NONE;
}

bool archive_feed_has_run_since(struct archive_feed *feed, u64 wall_ms)
{
    static const char *const words[] = {"INFO", "server"};
    static const char field[] = "\nuptime_in_seconds:";
    struct answer *reply;
    struct error ignored = {0};
    if (ask_on(feed->connection, &feed->server, 2, words, &reply, &ignored) != ERROR_NONE)
        return false;
    const char *line = reply->text != NULL ? strstr(reply->text, field) : NULL;
    u64 uptime_s = line != NULL ? strtoull(line + strlen(field), NULL, 10) : 0;
    answer_free(reply);
    return uptime_s * NS_PER_S + wall_ms * NS_PER_MS >= clock_wall_ns();
}

/* A leader whose term is below the archive's is either deposed or rolled back. A deposed one cannot
 * complete a barrier in that term. Always returns an error, so the redirection ends with the feed.
 */
static enum error_code reject_earlier_leader(struct archive_feed *feed,
                                             const struct archive_end *end, struct error *error)
{
    static const char *const redirect[] = {"RAFT.REDIRECT", "on"};
    static const char *const barrier[] = {"RAFT.BARRIER"};
    const struct target *server = &feed->server;
    struct answer *reply;
    if (ask_on(feed->connection, server, 2, redirect, &reply, error) != ERROR_NONE)
        return error->code;
    answer_free(reply);
    if (ask_on(feed->connection, server, 1, barrier, &reply, error) != ERROR_NONE)
        return error->code;
    answer_free(reply);
    if (read_status(feed, error) != ERROR_NONE)
        return error->code;
    if (server->term < end->last.term)
        return rolled_back(server, end->last.index, error);
    return error_set(error, ERROR_UNAVAILABLE, "%s has entered a new term", server->address);
}

/* Copies of the servers' volumes have the cluster's UUID, but may continue its log differently. */
static enum error_code compare_history(struct archive_feed *feed, const struct archive_end *end,
                                       struct error *error)
{
    const struct target *server = &feed->server;
    u64 index = end->last.index;
    bool leads = strcmp(server->state, "leader") == 0;
    if (leads && server->term < end->last.term)
        return reject_earlier_leader(feed, end, error);
    if (leads && info_number(server, "raft_last_index") < index)
        return rolled_back(server, index, error);
    if (server_final_entries(server).last < index)
        return error_set(error, ERROR_UNAVAILABLE,
                         "%s has not committed the archive's last entry, %" PRIu64, server->address,
                         index);
    struct buffer record;
    buffer_init(&record);
    enum error_code code = index != 0 ? fetch(feed, index, 1, &record, error) : ERROR_NONE;
    if (code == ERROR_NONE && record.size > 0 && load_u32(record.data) != end->checksum)
        code = rolled_back(server, index, error);
    feed->unverified = index != 0 && record.size == 0;
    buffer_deinit(&record);
    feed->continues = code == ERROR_NONE;
    return code;
}

enum error_code archive_feed_refresh(struct archive_feed *feed, u64 incarnation,
                                     const struct archive_end *end, struct error *error)
{
    const struct target *server = &feed->server;
    if (read_status(feed, error) != ERROR_NONE)
        return error->code;
    u64 found = server_incarnation(server);
    if (found == 0)
        return error_set(error, ERROR_UNAVAILABLE, "%s has not joined a cluster", server->address);
    if (incarnation != 0 && found != incarnation)
        return error_set(error, ERROR_MISMATCH,
                         "the archive belongs to cluster UUID %016" PRIx64 ", and %s to %016" PRIx64
                         ", which is a restored or different cluster: " NEW_DIRECTORY,
                         incarnation, server->address, found);
    return feed->continues ? ERROR_NONE : compare_history(feed, end, error);
}
