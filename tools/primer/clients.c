/* clients.c - just enough of Redis' protocol. "GET a" arrives as *2\r\n$3\r\nGET\r\n$1\r\na\r\n. */
#include "tools/primer/clients.h"

#include <stdlib.h>
#include <string.h>

#include "tools/primer/server.h"
#include "tools/primer/system.h"

enum { WORD_SIZE = sizeof((Command){0}.key) }; /* including the final NUL */

/* Reads a line such as "*2" or "$3". Returns its number, or -1. */
static long read_length(FILE *connection, char mark)
{
    char line[32], *end;
    if (fgets(line, sizeof line, connection) == NULL || line[0] != mark)
        return -1;
    long length = strtol(line + 1, &end, 10);
    return strcmp(end, "\r\n") == 0 ? length : -1;
}

/* Reads a whole word, and keeps as much of it as fits. Returns its full length, or -1. */
static long read_word(FILE *connection, char word[WORD_SIZE])
{
    memset(word, 0, WORD_SIZE);
    long length = read_length(connection, '$');
    for (long i = 0; i < length; i++) {
        int byte = getc(connection);
        if (byte == EOF)
            return -1;
        if (i < WORD_SIZE - 1)
            word[i] = (char)byte;
    }
    return length >= 0 && getc(connection) == '\r' && getc(connection) == '\n' ? length : -1;
}

/* Returns false if the connection has ended or does not speak the protocol. Otherwise it either
 * fills in the command or sets *error. */
static bool read_command(FILE *connection, Command *command, const char **error)
{
    char name[WORD_SIZE], surplus[WORD_SIZE];
    char *words[] = {name, command->key, command->value};
    *command = (Command){0};
    *error = NULL;

    long count = read_length(connection, '*');
    for (long i = 0; i < count; i++) {
        char *word = i < 3 ? words[i] : surplus;
        long length = read_word(connection, word);
        if (length < 0)
            return false;
        if ((size_t)length != strlen(word))
            *error = "-ERR keys and values are limited to 200 bytes, none of them NUL\r\n";
    }
    if (count == 2 && strcasecmp(name, "GET") == 0)
        command->operation = GET;
    else if (count == 3 && strcasecmp(name, "SET") == 0)
        command->operation = SET;
    else
        *error = "-ERR the only commands are GET key and SET key value\r\n";
    return count >= 0;
}

void client_serve(FILE *connection, void *context)
{
    struct server *server = context;
    struct client client;
    const char *error;
    sem_init(&client.answered, 0, 0);
    while (read_command(connection, &client.command, &error)) {
        if (error == NULL) {
            server->flow->on_command(server, &client);
            while (sem_wait(&client.answered) != 0)
                continue; /* interrupted by a signal */
        }
        const char *reply = error != NULL ? error : client.reply;
        if (!write_all(fileno(connection), reply, strlen(reply)))
            break;
    }
    sem_destroy(&client.answered);
}

void client_answer(struct client *client, enum outcome outcome, const char *value)
{
    char *reply = client->reply;
    size_t size = sizeof client->reply;
    if (outcome == NOT_LEADER)
        snprintf(reply, size, "-NOTLEADER not executed; try another server\r\n");
    else if (outcome == UNKNOWN)
        snprintf(reply, size, "-UNKNOWN the leader changed; the command may still take effect\r\n");
    else if (client->command.operation == SET)
        snprintf(reply, size, "+OK\r\n");
    else if (value == NULL)
        snprintf(reply, size, "$-1\r\n");
    else
        snprintf(reply, size, "$%zu\r\n%s\r\n", strlen(value), value);
    sem_post(&client->answered);
}
