/* log.c - see log.h.
 *
 * The server gives records as they are on its disk (RAFT.LOG), some at a time; they are written
 * here as raftdump writes those of a server that is stopped. */
#include "tools/raftctl/log.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tools/lib/explain/entries.h"
#include "tools/raftctl/subcommand.h"

static struct {
    bool json;
    struct log_range range;
} options;

enum { PIECE_BYTES = 256 * 1024 /* of records asked for at once; at least one comes */ };

/* Gets records from `first` on; none when the server has no such entry. */
static enum error_code fetch(struct caller *connection, const struct target *server, u64 first,
                             u64 bytes, struct answer **reply, struct error *error)
{
    char index[24];
    char size[24];
    const char *words[] = {"RAFT.LOG", index, size};
    (void)snprintf(index, sizeof(index), "%" PRIu64, first);
    (void)snprintf(size, sizeof(size), "%" PRIu64, bytes);
    enum error_code code = ask_on(connection, server, 3, words, reply, error);
    if (code != ERROR_NONE || (*reply)->kind == VALUE_BYTES)
        return code;
    answer_free(*reply);
    *reply = NULL;
    return error_set(error, ERROR_UNAVAILABLE, "%s returned an invalid reply to RAFT.LOG",
                     server->address);
}

/* Which server a session is of says its first entry, if the log still has that. */
static void learn_taker(struct caller *connection, const struct target *server, u64 session,
                        struct takers *takers)
{
    struct answer *reply;
    struct error ignored;
    struct entry entry;
    if (session == 0 || takers_find(takers, session) != SERVER_NONE ||
        fetch(connection, server, session, 1, &reply, &ignored) != ERROR_NONE)
        return;
    if (record_decode((const u8 *)reply->text, reply->size, &entry) != 0 &&
        entry.id.index == session)
        takers_note(takers, &entry);
    answer_free(reply);
}

/* Prints the records up to `last`; moves `*next` behind them. */
static enum error_code print(struct caller *connection, const struct target *server,
                             const struct answer *records, u64 last, struct takers *takers,
                             u64 *next, struct error *error)
{
    const u8 *at = (const u8 *)records->text;
    size_t left = records->size;
    while (left > 0 && *next <= last) {
        struct entry entry;
        u32 size = record_decode(at, left, &entry);
        if (size == 0 || entry.id.index != *next)
            return error_set(error, ERROR_CORRUPT,
                             "%s: the data after entry %" PRIu64 " is corrupt", server->address,
                             *next - 1);
        if (entry.type != ENTRY_SESSION)
            learn_taker(connection, server, entry.session, takers);
        show_entry(&entry, takers, options.json);
        at += size;
        left -= size;
        (*next)++;
    }
    return ERROR_NONE;
}

/* "17..20", "17..", "..20", "17"; nothing: the last ones. */
static void choose_range(const struct target *server, u64 *first, u64 *last)
{
    enum { LAST_ONES = 20 };
    const struct log_range *range = &options.range;
    u64 begins = info_number(server, "raft_log_first_index");
    u64 ends = info_number(server, "raft_durable_index");
    *last = range->last != 0 ? u64_min(range->last, ends) : ends;
    *first = range->first != 0  ? range->first
             : range->last != 0 ? begins
             : ends > LAST_ONES ? ends - LAST_ONES + 1
                                : 1;
    *first = u64_max(*first, u64_max(begins, 1));
}

bool log_parse_range(const char *text, struct log_range *range)
{
    char first[24] = "";
    const char *dots = strstr(text, "..");
    if (dots == NULL || dots - text >= (ptrdiff_t)sizeof(first))
        return false;
    memcpy(first, text, (size_t)(dots - text));
    return (first[0] == '\0' || (quantity_parse_u64(first, &range->first) && range->first > 0)) &&
           (dots[2] == '\0' || (quantity_parse_u64(dots + 2, &range->last) && range->last > 0));
}

static enum error_code log_run(struct raftctl *raftctl, struct error *error)
{
    const struct target *server;
    struct caller *connection;
    struct takers takers = {0};
    u64 next, last;
    enum error_code code = ask_for_server(raftctl, &server, error);
    if (code != ERROR_NONE)
        return code;
    choose_range(server, &next, &last);
    code = ask_connect(server, raftctl->timeout_ns, &connection, error);
    if (code != ERROR_NONE)
        return code;
    while (code == ERROR_NONE && next <= last) {
        struct answer *records;
        u64 before = next;
        code = fetch(connection, server, next, PIECE_BYTES, &records, error);
        if (code != ERROR_NONE)
            break;
        code = print(connection, server, records, last, &takers, &next, error);
        answer_free(records);
        if (code == ERROR_NONE && next == before)
            code =
                error_set(error, ERROR_UNAVAILABLE, "%s: entry %" PRIu64 " is no longer in its log",
                          server->address, next);
    }
    caller_end(connection);
    return code;
}

static const struct argp_option option_table[] = {
    {"json", 'j', NULL, 0, "print one JSON object per line", 0}, {0}};

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    if (key == 'j') {
        options.json = true;
        return 0;
    }
    if (key != ARGP_KEY_ARG || strstr(value, "..") == NULL)
        return parse_server_argument(key, value, state);
    if (!log_parse_range(value, &options.range))
        argp_error(state, "%s: expected FROM..TO, indexes of entries", value);
    return 0;
}

const struct subcommand log_command = {
    .name = "log",
    .summary = "print log entries",
    .run = log_run,
    .argp = {
        .options = option_table,
        .parser = parse_option,
        .args_doc = "[FROM..TO] [SERVER]",
        .doc =
            "Print log entries: index, term, log time in seconds, origin server and content.\v"
            "The default range is the last 20 entries. SERVER is an ID or HOST:PORT (default: the "
            "leader). For a stopped server, use \"raftdump log DIR\".\n\n"
            "Exit status: 0 success; 65 corrupt data; 69 no such server, or the entries were "
            "compacted; "
            "64 usage error; 78 invalid configuration.",
        .children = connection_options}};
