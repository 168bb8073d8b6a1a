/* load_secure.c - the load's sockets, with or without TLS, and the AUTH that precedes a run. */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "common/credentials.h"
#include "common/tls.h"
#include "load.h"

enum { PATIENCE_MS = 10000, RECORD_SIZE = 16 * 1024 };

static void check_tls(enum error_code code, const struct error *error)
{
    errno = EPROTO;
    load_check(code == ERROR_NONE, error->text);
}

bool load_send_tls(struct client *client)
{
    errno = EPROTO;
    if (client->begin < client->end)
        load_check(
            tls_write(client->tls, client->unsent + client->begin, client->end - client->begin),
            "encrypt");
    client->begin = client->end = 0;
    bool all = tls_send(client->tls, client->fd);
    load_check(all || errno == EAGAIN, "send");
    return all;
}

size_t load_receive(struct client *client, char *to, size_t room)
{
    /* A record that began in an earlier read must fit as well. */
    ssize_t got = recv(client->fd, to, room - RECORD_SIZE, MSG_DONTWAIT);
    if (got < 0 && errno == EAGAIN)
        return 0;
    errno = got == 0 ? ECONNRESET : errno;
    load_check(got > 0, "a connection closed");
    if (client->tls == NULL)
        return (size_t)got;
    struct error error;
    size_t size = 0, more;
    tls_feed(client->tls, to, (size_t)got);
    do {
        check_tls(tls_read(client->tls, to + size, room - size, &more, &error), &error);
        size += more;
    } while (more > 0 && size < room);
    return size;
}

/* Waits for the next bytes; returns what they say, which may be nothing. */
static const char *await_text(struct client *client)
{
    static char text[2 * RECORD_SIZE];
    errno = ETIMEDOUT;
    load_check(poll(&(struct pollfd){.fd = client->fd, .events = POLLIN}, 1, PATIENCE_MS) == 1,
               "no answer");
    text[load_receive(client, text, sizeof(text) - 1)] = '\0';
    return text;
}

void load_shake_hands(struct client *client, const char *authorities)
{
    static struct tls *tls;
    struct error error;
    if (tls == NULL)
        check_tls(tls_create(&(struct tls_files){.authorities = authorities}, NULL, &tls, &error),
                  &error);
    client->tls = tls_stream_create(tls, TLS_CLIENT, NULL);
    for (bool shaken = false;; (void)await_text(client)) {
        check_tls(tls_shake_hands(client->tls, &shaken, &error), &error);
        load_check(load_send_tls(client), "send");
        if (shaken)
            return;
    }
}

void load_log_in(struct client *client, const char *user, const char *password)
{
    char text[4 * CREDENTIAL_SIZE];
    size_t size =
        (size_t)snprintf(text, sizeof(text), "*3\r\n$4\r\nAUTH\r\n$%zu\r\n%s\r\n$%zu\r\n%s\r\n",
                         strlen(user), user, strlen(password), password);
    errno = E2BIG;
    load_check(size < sizeof(text), "user and password");
    load_send_expecting_ok(client, text);
}

void load_send_expecting_ok(struct client *client, const char *command)
{
    char text[4 * CREDENTIAL_SIZE];
    size_t size = strlen(command);
    load_check(client->tls != NULL ? tls_write(client->tls, command, size) && load_send_tls(client)
                                   : send(client->fd, command, size, MSG_NOSIGNAL) == (ssize_t)size,
               "send");
    for (size = 0; size == 0 || (size < sizeof(text) && text[size - 1] != '\n');)
        size += (size_t)snprintf(text + size, sizeof(text) - size, "%s", await_text(client));
    text[strcspn(text, "\r")] = '\0';
    errno = EACCES;
    load_check(strcmp(text, "+OK") == 0, text);
}
