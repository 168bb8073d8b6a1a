/* proxied.c - three key-value servers that reach each other over HTTP, through reverse proxies.
 *
 *     cc proxied.c -o proxied $(pkg-config --cflags --libs mailraft mailraft-http)
 *     ./proxied 1     # and in two more terminals ./proxied 2 and ./proxied 3
 *     redis-cli -p 6241 set color green
 *
 * Server N is known to its peers by its proxy's port, 724N, and itself listens on port 824N. The
 * manual's page on the library has the settings of nginx, Apache and HAProxy. */
#include <mailraft.h>
#include <mailraft_http.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

int main(int argc, char **argv)
{
    struct mailraft_options options = MAILRAFT_OPTIONS;
    struct mailraft_error error = MAILRAFT_ERROR;
    struct mailraft *server = NULL;
    char config[256];
    char data[32];
    sigset_t stop;
    int signal_number = 0;
    sigemptyset(&stop);
    sigaddset(&stop, SIGINT);
    sigaddset(&stop, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &stop, NULL);

    struct mailraft_transport *http = mailraft_http_create();
    if (http == NULL) {
        (void)fputs("proxied: out of memory\n", stderr);
        return 1;
    }
    options.id = argc > 1 ? (uint32_t)strtoul(argv[1], NULL, 10) : 1;
    (void)snprintf(config, sizeof(config),
                   "server 1 127.0.0.1:7241 client=127.0.0.1:6241\n"
                   "server 2 127.0.0.1:7242 client=127.0.0.1:6242\n"
                   "server 3 127.0.0.1:7243 client=127.0.0.1:6243\n"
                   "peer-bind 127.0.0.1:824%u\n",
                   options.id);
    (void)snprintf(data, sizeof(data), "proxied.data/%u", options.id);
    options.config = config;
    options.data = data;
    options.founding = MAILRAFT_AUTO;
    options.transport = http;
    bool failed = mailraft_create(&options, &server, &error) || mailraft_start(server, &error);
    if (failed)
        (void)fprintf(stderr, "proxied: %s\n", error.text);
    else
        sigwait(&stop, &signal_number);
    mailraft_destroy(server);
    mailraft_http_destroy(http);
    return failed;
}
