/* load_groups.c - each client sends XADD, XREADGROUP and XACK in turn, one at a time.
 *
 * The stream "stream" must have the group "workers". A client adds before it reads, so every read
 * finds an entry. XADD also trims the stream, which keeps its size constant. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "load.h"

enum { TEXT_SIZE = 256, ID_SIZE = 48 };
enum step { ADD, READ, ACKNOWLEDGE, STEPS };

/* The lines of each step's reply, and the line with the ID in the reply to a read, from 0. */
static const u32 reply_lines[STEPS] = {2, 13, 1};
enum { ID_LINE = 7 };

struct worker {
    enum step step;
    struct asked asked;
    u32 lines; /* of the reply so far */
    char line[TEXT_SIZE];
    u32 line_size;
    char id[ID_SIZE];
};

static void join(struct client *client)
{
    client->protocol = calloc(1, sizeof(struct worker));
    load_check(client->protocol != NULL, "memory");
}

static void put(struct client *client, const char *text, int size)
{
    memcpy(load_room(client, (size_t)size), text, (size_t)size);
}

static void ask(struct client *client, const struct asked *asked)
{
    struct worker *worker = client->protocol;
    char text[TEXT_SIZE] = "";
    load_check(client->owed == 0, "--group takes no pipeline");
    worker->asked = *asked;
    if (worker->step == ADD) {
        put(client, text,
            snprintf(text, sizeof(text),
                     "*8\r\n$4\r\nXADD\r\n$6\r\nstream\r\n$6\r\nMAXLEN\r\n$1\r\n~\r\n"
                     "$6\r\n100000\r\n$1\r\n*\r\n$4\r\nbody\r\n$%u\r\n",
                     load_value_size));
        memset(load_room(client, load_value_size), 'v', load_value_size);
        put(client, "\r\n", 2);
    } else if (worker->step == READ) {
        put(client, text,
            snprintf(text, sizeof(text),
                     "*9\r\n$10\r\nXREADGROUP\r\n$5\r\nGROUP\r\n$7\r\nworkers\r\n$8\r\n%08d\r\n"
                     "$5\r\nCOUNT\r\n$1\r\n1\r\n$7\r\nSTREAMS\r\n$6\r\nstream\r\n$1\r\n>\r\n",
                     client->fd));
    } else {
        put(client, text,
            snprintf(text, sizeof(text),
                     "*4\r\n$4\r\nXACK\r\n$6\r\nstream\r\n$7\r\nworkers\r\n$%zu\r\n%s\r\n",
                     strlen(worker->id), worker->id));
    }
}

static void take_line(struct client *client, u64 now)
{
    static const char *const beginnings[STEPS] = {"$", "*1\r", ":1\r"};
    struct worker *worker = client->protocol;
    const char *beginning = beginnings[worker->step];
    bool is_wrong = worker->lines == 0 && strncmp(worker->line, beginning, strlen(beginning)) != 0;
    if (worker->lines == ID_LINE)
        (void)snprintf(worker->id, ID_SIZE, "%.*s", (int)strcspn(worker->line, "\r"), worker->line);
    if (!is_wrong && ++worker->lines < reply_lines[worker->step])
        return;
    const struct asked asked = worker->asked;
    worker->lines = 0;
    worker->step = is_wrong ? ADD : (worker->step + 1) % STEPS;
    load_answered(client, &asked, is_wrong ? worker->line : NULL, strlen(worker->line), now);
}

static void take(struct client *client, const char *bytes, size_t size, u64 now)
{
    struct worker *worker = client->protocol;
    for (const char *end = bytes + size; bytes < end;) {
        load_check(client->owed > 0, "unexpected extra reply");
        const char *newline = memchr(bytes, '\n', (size_t)(end - bytes));
        size_t part = (size_t)((newline != NULL ? newline + 1 : end) - bytes);
        size_t kept = (size_t)u64_min(part, TEXT_SIZE - 1 - worker->line_size);
        memcpy(worker->line + worker->line_size, bytes, kept);
        worker->line_size += (u32)kept;
        worker->line[worker->line_size] = '\0';
        bytes += part;
        if (newline != NULL) {
            worker->line_size = 0;
            take_line(client, now);
        }
    }
}

const struct protocol load_groups = {join, ask, take};
