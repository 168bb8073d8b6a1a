/* load_resp.c - speaks to Redis, to mailraft, and to the bound. Answers come in the order of the
 * commands. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "load.h"

static const char OK[] = "+OK\r\n";

enum { LINE_MAX_SIZE = 128 }; /* of a line that is shown */

/* What a client waits for, and how much of the next answer has come. */
struct reader {
    struct asked *asked; /* a ring; a power of two */
    u32 first, size;
    char line[LINE_MAX_SIZE];
    u32 line_size;
    u64 body_left; /* bytes of a value and its line end; 0: a line is read */
    u64 body_at;
    bool wrong;     /* this value is not the key's */
    u64 locks_sent; /* lock commands; the odd ones release */
    u64 locks_answered;
    u32 transaction_lines; /* that have been read of the current one's replies */
    u32 pipeline_lines;    /* the same, of a pipeline that ends with WAITAOF */
};

bool load_waits_for_aof, load_waits_first, load_waits_after_replies;
const char *load_release_sha;
enum load_write load_write;
static char *value; /* "v" in all places */

static void join(struct client *client)
{
    client->protocol = calloc(1, sizeof(struct reader));
    load_check(client->protocol != NULL, "memory");
    if (value == NULL) {
        value = malloc(load_value_size);
        load_check(value != NULL, "memory");
        memset(value, 'v', load_value_size);
    }
}

static void remember(struct client *client, const struct asked *asked)
{
    struct reader *reader = client->protocol;
    if (client->owed == reader->size) {
        u32 size = reader->size == 0 ? 1 : 2 * reader->size;
        struct asked *ring = malloc(size * sizeof(*ring));
        load_check(ring != NULL, "memory");
        for (u32 i = 0; i < client->owed; i++)
            ring[i] = reader->asked[(reader->first + i) & (reader->size - 1)];
        free(reader->asked);
        reader->asked = ring;
        reader->size = size;
        reader->first = 0;
    }
    reader->asked[(reader->first + client->owed) & (reader->size - 1)] = *asked;
}

static void ask_lock(struct client *client)
{
    struct reader *reader = client->protocol;
    static int run;
    char text[160];
    if (run == 0)
        run = getpid(); /* an earlier run may have left its locks held */
    int size = reader->locks_sent++ % 2 == 0
                   ? snprintf(text, sizeof(text),
                              "*6\r\n$3\r\nSET\r\n$16\r\n%08d%08d\r\n$2\r\nme\r\n"
                              "$2\r\nNX\r\n$2\r\nPX\r\n$5\r\n30000\r\n",
                              run, client->fd)
                   : snprintf(text, sizeof(text),
                              "*5\r\n$7\r\nEVALSHA\r\n$40\r\n%40.40s\r\n"
                              "$1\r\n1\r\n$16\r\n%08d%08d\r\n$2\r\nme\r\n",
                              load_release_sha, run, client->fd);
    memcpy(load_room(client, (size_t)size), text, (size_t)size);
}

static void ask_set(struct client *client, u32 key)
{
    static const char SET[] = "*3\r\n$3\r\nSET\r\n$16\r\nkey:";
    static char head[32]; /* of a value */
    static size_t head_size;
    if (head_size == 0)
        head_size = (size_t)snprintf(head, sizeof(head), "\r\n$%u\r\n", load_value_size);
    char *at = load_room(client, sizeof(SET) - 1 + DIGITS + head_size + load_value_size + 2);
    memcpy(at, SET, sizeof(SET) - 1);
    at += sizeof(SET) - 1;
    load_digits(at, key);
    memcpy(at + DIGITS, head, head_size);
    at += DIGITS + head_size;
    memcpy(at, value, load_value_size);
    load_digits(at, key);
    memcpy(at + load_value_size, "\r\n", 2);
}

static void ask_transaction(struct client *client, u32 key)
{
    static const char MULTI[] = "*1\r\n$5\r\nMULTI\r\n", EXEC[] = "*1\r\n$4\r\nEXEC\r\n";
    memcpy(load_room(client, sizeof(MULTI) - 1), MULTI, sizeof(MULTI) - 1);
    ask_set(client, key);
    ask_set(client, key + 1);
    memcpy(load_room(client, sizeof(EXEC) - 1), EXEC, sizeof(EXEC) - 1);
}

static void ask(struct client *client, const struct asked *asked)
{
    static const char GET[] = "*2\r\n$3\r\nGET\r\n$16\r\nkey:";
    remember(client, asked);
    if (load_release_sha != NULL) {
        ask_lock(client);
        return;
    }
    if (asked->get) {
        char *at = load_room(client, sizeof(GET) - 1 + DIGITS + 2);
        memcpy(at, GET, sizeof(GET) - 1);
        load_digits(at + sizeof(GET) - 1, asked->key);
        memcpy(at + sizeof(GET) - 1 + DIGITS, "\r\n", 2);
        return;
    }
    if (load_write == LOAD_MULTI)
        ask_transaction(client, asked->key);
    else
        ask_set(client, asked->key);
}

void load_ask_for_aof(struct client *client)
{
    static const char WAIT[] = "*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$1\r\n0\r\n";
    static const char WAITAOF[] = "*4\r\n$7\r\nWAITAOF\r\n$1\r\n1\r\n$1\r\n1\r\n$1\r\n0\r\n";
    if (load_waits_first)
        memcpy(load_room(client, sizeof(WAIT) - 1), WAIT, sizeof(WAIT) - 1);
    memcpy(load_room(client, sizeof(WAITAOF) - 1), WAITAOF, sizeof(WAITAOF) - 1);
}

static void answered(struct client *client, const char *wrong, size_t size, u64 now)
{
    struct reader *reader = client->protocol;
    struct asked asked = reader->asked[reader->first];
    reader->first = (reader->first + 1) & (reader->size - 1);
    load_answered(client, &asked, wrong, size, now);
}

/* Whether these bytes are the next ones of the key's value. */
static bool is_value(const struct reader *reader, const char *bytes, u64 size)
{
    char digits[DIGITS];
    load_digits(digits, reader->asked[reader->first].key);
    u64 at = reader->body_at, of_digits = at >= DIGITS         ? 0
                                          : DIGITS - at < size ? DIGITS - at
                                                               : size;
    u64 rest = size - of_digits, to_end = load_value_size - (at + of_digits);
    u64 of_value = rest < to_end ? rest : to_end;
    return memcmp(bytes, digits + (of_digits > 0 ? at : 0), of_digits) == 0 &&
           memcmp(bytes + of_digits, value, of_value) == 0;
}

/* An error in place of EXEC's array ends the transaction's replies. Any other fault ends the run.
 */
static void take_transaction_line(struct client *client, u32 size, u64 now)
{
    static const char *const lines[] = {OK, "+QUEUED\r\n", "+QUEUED\r\n", "*2\r\n", OK, OK};
    struct reader *reader = client->protocol;
    const char *expected = lines[reader->transaction_lines++];
    bool right = strcmp(reader->line, expected) == 0;
    load_check(right || (expected[0] == '*' && reader->line[0] == '-'),
               "unexpected reply in a transaction");
    if (right && reader->transaction_lines < ARRAY_LENGTH(lines))
        return;
    reader->transaction_lines = 0;
    answered(client, right ? NULL : reader->line, size, now);
}

/* The writes of a pipeline count only when WAITAOF reports a sync on the master and a replica. */
static void take_replicated_line(struct client *client, u64 now)
{
    struct reader *reader = client->protocol;
    u32 line = reader->pipeline_lines++;
    u32 array = client->owed + load_waits_first; /* the first line of WAITAOF's reply */
    const char *expected = line < client->owed ? OK : line == array ? "*2\r\n" : ":1\r\n";
    load_check(strcmp(reader->line, expected) == 0 ||
                   (expected[0] == ':' && strcmp(reader->line, ":2\r\n") == 0),
               "unexpected reply to SET, WAIT or WAITAOF");
    if (load_waits_after_replies && line + 1 == client->owed)
        load_ask_for_aof(client);
    if (line < array + 2)
        return;
    reader->pipeline_lines = 0;
    while (client->owed > 0)
        answered(client, NULL, 0, now);
}

/* A line has been read: all of the answer, or a value's size. */
static void take_line(struct client *client, u64 now)
{
    struct reader *reader = client->protocol;
    u32 size = reader->line_size;
    reader->line_size = 0;
    bool get = reader->asked[reader->first].get;
    if (get && reader->line[0] == '$' && reader->line[1] != '-') {
        reader->body_left = strtoull(reader->line + 1, NULL, 10) + 2;
        reader->body_at = 0;
        reader->wrong = reader->body_left != load_value_size + 2;
        return;
    }
    if (!get && load_waits_for_aof) {
        take_replicated_line(client, now);
        return;
    }
    if (!get && load_write == LOAD_MULTI) {
        take_transaction_line(client, size, now);
        return;
    }
    bool right = !get && size == sizeof(OK) - 1 && memcmp(reader->line, OK, size) == 0;
    if (load_release_sha != NULL && reader->locks_answered++ % 2 != 0)
        right = strcmp(reader->line, ":1\r\n") == 0;
    answered(client, right ? NULL : reader->line, size, now);
}

static void take(struct client *client, const char *bytes, size_t size, u64 now)
{
    struct reader *reader = client->protocol;
    const char *end = bytes + size;
    while (bytes < end) {
        load_check(client->owed > 0, "unexpected extra reply");
        if (reader->body_left > 0) {
            u64 part =
                (u64)(end - bytes) < reader->body_left ? (u64)(end - bytes) : reader->body_left;
            reader->wrong = reader->wrong || !is_value(reader, bytes, part);
            reader->body_at += part;
            reader->body_left -= part;
            bytes += part;
            if (reader->body_left == 0)
                answered(client, reader->wrong ? "unexpected value\n" : NULL, 14, now);
            continue;
        }
        if (reader->line_size < LINE_MAX_SIZE - 1)
            reader->line[reader->line_size++] = *bytes;
        reader->line[reader->line_size] = '\0';
        if (*bytes++ == '\n')
            take_line(client, now);
    }
}

const struct protocol load_resp = {join, ask, take};
