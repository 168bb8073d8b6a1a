/* load_commands.c - operations that are given on the command line, and the workers or subscribers
 * that receive their jobs and messages. Speaks RESP2, in a closed loop. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "load.h"

enum { COMMANDS_MAX = 32, HEAD_SIZE = 96 };
static const char KEY_MARK[DIGITS + 1] = "__rand_int__";

struct request {
    char *bytes;
    size_t size;
    char *key;            /* the position of KEY_MARK; NULL: none */
    const char *expected; /* a correct reply begins with this */
};

struct reader {
    char head[HEAD_SIZE]; /* of the current reply */
    size_t head_size;
    u64 values_left; /* of the current reply, at any depth */
    u64 body_left;   /* bytes of a string and its line end */
    char type;       /* of the current line; 0 between lines */
    bool negative;
    u64 number;
    u32 replies; /* to the current operation */
    struct asked asked;
    char wrong[HEAD_SIZE]; /* the operation's last incorrect reply */
    size_t wrong_size;
};

i64 load_undelivered;
bool load_awaits_delivery;
static struct request commands[COMMANDS_MAX], receive, *newest;
static u32 command_count, deliveries; /* of one operation */
static bool subscribes;
static struct client *waiting; /* has its replies, and waits for the delivery */

static void encode(struct request *request, char *words)
{
    u32 count = 1;
    for (const char *at = words; *at != '\0'; at++)
        count += *at == ' ';
    FILE *file = open_memstream(&request->bytes, &request->size);
    load_check(file != NULL, "memory");
    /* NOLINTNEXTLINE(clang-analyzer-nullability.NullPassedToNonnull): load_check has exited */
    fprintf(file, "*%u\r\n", count);
    for (const char *word; (word = strsep(&words, " ")) != NULL;)
        fprintf(file, "$%zu\r\n%s\r\n", strlen(word), word);
    load_check(fclose(file) == 0, "memory");
    request->key = strstr(request->bytes, KEY_MARK);
    request->expected = "";
    newest = request;
}

bool load_add_command(char *words)
{
    if (command_count == COMMANDS_MAX)
        return false;
    encode(&commands[command_count++], words);
    return true;
}

void load_set_receive(char *words)
{
    subscribes = strncasecmp(words, "SUBSCRIBE ", strlen("SUBSCRIBE ")) == 0;
    encode(&receive, words);
}

bool load_expect(const char *beginning)
{
    if (newest == NULL || strlen(beginning) > HEAD_SIZE)
        return false;
    newest->expected = beginning;
    return true;
}

static void put(struct client *client, const struct request *request, u32 key)
{
    if (request->key != NULL)
        load_digits(request->key, key);
    memcpy(load_room(client, request->size), request->bytes, request->size);
}

static void join(struct client *client)
{
    client->protocol = calloc(1, sizeof(struct reader));
    load_check(client->protocol != NULL, "memory");
    if (!client->is_receiver)
        return;
    put(client, &receive, (u32)client->fd);
    deliveries = subscribes ? deliveries + 1 : 1;
    client->owed = subscribes; /* the confirmation */
}

static void ask(struct client *client, const struct asked *asked)
{
    struct reader *reader = client->protocol;
    reader->asked = *asked; /* all operations of a pipeline are due together */
    for (u32 i = 0; i < command_count; i++)
        put(client, &commands[i], asked->key);
    load_undelivered += deliveries;
}

static bool is_expected(const struct reader *reader, const char *beginning)
{
    size_t size = strlen(beginning);
    return reader->head[0] != '-' && reader->head_size >= size &&
           memcmp(reader->head, beginning, size) == 0;
}

static void finish(struct client *client, u64 now)
{
    struct reader *reader = client->protocol;
    load_answered(client, &reader->asked, reader->wrong_size > 0 ? reader->wrong : NULL,
                  reader->wrong_size, now);
    reader->wrong_size = 0;
}

static void take_delivery(struct client *client, u64 now)
{
    const struct reader *reader = client->protocol;
    bool right = is_expected(reader, client->owed > 0 ? "*3\r\n$9\r\nsubscribe" : receive.expected);
    if (!right)
        fprintf(stderr, "load: a receiver got: %.*s\n", (int)reader->head_size, reader->head);
    load_check(right, "unexpected reply");
    if (client->owed > 0) {
        client->owed = 0;
        return;
    }
    if (!subscribes)
        put(client, &receive, (u32)client->fd);
    if (--load_undelivered <= 0 && waiting != NULL) {
        finish(waiting, now);
        waiting = NULL;
    }
}

static void take_reply(struct client *client, u64 now)
{
    struct reader *reader = client->protocol;
    load_check(client->owed > 0, "unexpected extra reply");
    if (!is_expected(reader, commands[reader->replies].expected)) {
        memcpy(reader->wrong, reader->head, HEAD_SIZE);
        reader->wrong_size = reader->head_size;
    }
    if (++reader->replies < command_count)
        return;
    reader->replies = 0;
    if (reader->wrong_size > 0)
        load_undelivered -= deliveries;
    if (load_awaits_delivery && load_undelivered > 0)
        waiting = client;
    else
        finish(client, now);
}

static void end_line(struct reader *reader)
{
    if (reader->type == '*' && !reader->negative)
        reader->values_left += reader->number;
    if (reader->type == '$' && !reader->negative)
        reader->body_left = reader->number + 2;
    reader->values_left--;
    reader->type = 0;
    reader->negative = false;
    reader->number = 0;
}

static bool is_between_replies(const struct reader *reader)
{
    return reader->values_left == 0 && reader->body_left == 0;
}

/* Returns the end of the current reply, or `end` if it is incomplete. */
static const char *skip_reply(struct reader *reader, const char *at, const char *end)
{
    while (at < end && !is_between_replies(reader)) {
        if (reader->body_left > 0) {
            u64 part = u64_min(reader->body_left, (u64)(end - at));
            reader->body_left -= part;
            at += part;
            continue;
        }
        char byte = *at++;
        if (reader->type == 0)
            reader->type = byte;
        else if (byte >= '0' && byte <= '9')
            reader->number = reader->number * 10 + (u64)(byte - '0');
        else if (byte == '-')
            reader->negative = true;
        else if (byte == '\n')
            end_line(reader);
    }
    return at;
}

static void take(struct client *client, const char *bytes, size_t size, u64 now)
{
    struct reader *reader = client->protocol;
    for (const char *end = bytes + size; bytes < end;) {
        if (is_between_replies(reader)) {
            reader->values_left = 1;
            reader->head_size = 0;
        }
        const char *next = skip_reply(reader, bytes, end);
        size_t kept = (size_t)u64_min((u64)(next - bytes), HEAD_SIZE - reader->head_size);
        memcpy(reader->head + reader->head_size, bytes, kept);
        reader->head_size += kept;
        bytes = next;
        if (is_between_replies(reader))
            (client->is_receiver ? take_delivery : take_reply)(client, now);
    }
}

const struct protocol load_commands = {join, ask, take};
