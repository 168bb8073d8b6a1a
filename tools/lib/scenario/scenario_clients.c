/* scenario_clients.c - the `client` lines of a scenario, which script RESP connections. */
#include <string.h>

#include "tools/lib/scenario/scenario_words.h"

enum { CLIENTS_MAX = 1000, BYTES_MAX = 64 * 1024 * 1024 };

static bool parse_connect(struct line_reader *reader, struct statement *statement)
{
    struct scenario_client *line = &statement->resp;
    line->count = 1;
    return (!line_accept(reader, "via") || take_server(reader, &statement->who)) &&
           (!line_accept(reader, "count") ||
            take_number(reader, "a number of clients, 1 to 1000", 1, CLIENTS_MAX, &line->count)) &&
           (!line_accept(reader, "buffer") ||
            take_number(reader, "bytes, 2 to 67108864", 2, BYTES_MAX, &line->bytes));
}

static bool parse_send(struct line_reader *reader, struct scenario_client *line)
{
    line->words = scenario_alloc(reader->scenario, reader->count, sizeof(*line->words));
    do {
        if (!take_text(reader, "a command", &line->words[line->count++]))
            return false;
    } while (reader->at < reader->count);
    return true;
}

static bool parse_read(struct line_reader *reader, struct scenario_client *line)
{
    if (line_accept(reader, "none"))
        return true;
    line->bytes = UINT64_MAX;
    return line_accept(reader, "all") ||
           take_number(reader, "all, none or bytes per second", 1, BYTES_MAX, &line->bytes);
}

bool take_client_name(struct line_reader *reader, const char **name)
{
    return reader->scenario->has_port
               ? take_text(reader, "the name of a client", name)
               : line_fail(reader, "client needs the client port, expected port in the header");
}

bool parse_client(struct line_reader *reader, struct statement *statement)
{
    static const char *const actions[] = {"connect",  "send",  "split", "read",
                                          "shutdown", "close", "reset"};
    struct scenario_client *line = &statement->resp;
    if (!take_client_name(reader, &statement->client))
        return false;
    size_t action = 0;
    while (action < ARRAY_LENGTH(actions) && !line_accept(reader, actions[action]))
        action++;
    if (action == ARRAY_LENGTH(actions))
        return line_fail(reader,
                         "\"%s\" is not what a client does, expected connect, send, split, read, "
                         "shutdown, close or reset",
                         line_peek(reader));
    line->action = (enum client_action)action;
    if (line->action == CLIENT_ACTION_CONNECT)
        return parse_connect(reader, statement);
    if (line->action == CLIENT_ACTION_SEND)
        return parse_send(reader, line);
    if (line->action == CLIENT_ACTION_READ)
        return parse_read(reader, line);
    return line->action != CLIENT_ACTION_SPLIT ||
           take_number(reader, "bytes, 1 to 67108864", 1, BYTES_MAX, &line->bytes);
}
