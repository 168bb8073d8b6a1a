/* main.c - reads the options, recovers the state, opens the ports and runs a control flow. */
#include <arpa/inet.h>
#include <err.h>
#include <getopt.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "tools/primer/network.h"
#include "tools/primer/rules.h"
#include "tools/primer/sockets.h"
#include "tools/primer/system.h"

static const char usage[] =
    "Usage: primer --id N [OPTION...]\n"
    "Runs one server of a small Raft cluster. An ADDRESS is IP:PORT, or a PORT on 127.0.0.1.\n"
    "\n"
    "  --id N               this server's position in --peers, from 1\n"
    "  --flow FLOW          per-state (default) or dispatch\n"
    "  --dir DIRECTORY      where to keep primer-N.journal (default: the current directory)\n"
    "  --listen ADDRESS     for clients (default: 6100 + N)\n"
    "  --peers ADDRESS,...  of all servers, including this one (default: 7101,7102,7103)\n";

enum { OPTION_ID, OPTION_FLOW, OPTION_DIR, OPTION_LISTEN, OPTION_PEERS, OPTION_HELP, OPTION_COUNT };

/* Replaces the default of each option that is given. */
static void read_options(int argc, char **argv, const char *values[OPTION_COUNT])
{
    static const struct option options[] = {{"id", required_argument, NULL, OPTION_ID},
                                            {"flow", required_argument, NULL, OPTION_FLOW},
                                            {"dir", required_argument, NULL, OPTION_DIR},
                                            {"listen", required_argument, NULL, OPTION_LISTEN},
                                            {"peers", required_argument, NULL, OPTION_PEERS},
                                            {"help", no_argument, NULL, OPTION_HELP},
                                            {0}};
    for (int option; (option = getopt_long(argc, argv, "", options, NULL)) != -1;) {
        if (option == '?' || option == OPTION_HELP) {
            fputs(usage, option == '?' ? stderr : stdout);
            exit(option == '?' ? EX_USAGE : 0);
        }
        values[option] = optarg;
    }
    if (optind < argc)
        errx(EX_USAGE, "unexpected argument \"%s\"; see --help", argv[optind]);
}

static uint32_t parse_number(const char *text, const char *what, long max)
{
    char *end;
    long number = strtol(text, &end, 10);
    if (*end != '\0' || number < 1 || number > max)
        errx(EX_USAGE, "%s must be a number from 1 to %ld, not \"%s\"", what, max, text);
    return (uint32_t)number;
}

static struct sockaddr_in address_of(const char *host, uint32_t port)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    if (inet_pton(AF_INET, host, &address.sin_addr) != 1)
        errx(EX_USAGE, "\"%s\" is not an IPv4 address, such as 127.0.0.1", host);
    return address;
}

static struct sockaddr_in parse_address(const char *text)
{
    const char *colon = strrchr(text, ':');
    const char *host = colon ? strndupa(text, (size_t)(colon - text)) : "127.0.0.1";
    return address_of(host, parse_number(colon ? colon + 1 : text, "a port", 65535));
}

/* Fills in the addresses from 1 on, and returns their number. */
static uint32_t parse_peers(const char *text, struct sockaddr_in addresses[SERVERS_MAX + 1])
{
    uint32_t count = 0;
    for (char *rest = strdupa(text); rest != NULL;) {
        if (++count > SERVERS_MAX)
            errx(EX_USAGE, "--peers may list at most %d servers", SERVERS_MAX);
        addresses[count] = parse_address(strsep(&rest, ","));
    }
    return count;
}

static const struct flow *parse_flow(const char *name)
{
    if (strcmp(name, "per-state") == 0)
        return &per_state_flow;
    if (strcmp(name, "dispatch") == 0)
        return &dispatch_flow;
    errx(EX_USAGE, "--flow must be per-state or dispatch, not \"%s\"", name);
}

int main(int argc, char **argv)
{
    const char *values[OPTION_COUNT] = {[OPTION_ID] = "",
                                        [OPTION_FLOW] = "per-state",
                                        [OPTION_DIR] = ".",
                                        [OPTION_PEERS] = "7101,7102,7103"};
    read_options(argc, argv, values);

    struct server server = {.flow = parse_flow(values[OPTION_FLOW])};
    struct sockaddr_in peer_addresses[SERVERS_MAX + 1];
    server.count = parse_peers(values[OPTION_PEERS], peer_addresses);
    server.id = parse_number(values[OPTION_ID], "--id", server.count);
    struct sockaddr_in client_address = address_of("127.0.0.1", 6100 + server.id);
    if (values[OPTION_LISTEN] != NULL)
        client_address = parse_address(values[OPTION_LISTEN]);

    signal(SIGPIPE, SIG_IGN); /* writing to a closed connection must fail, not end the process */
    srandom((unsigned)clock_ms() * SERVERS_MAX + server.id); /* different on every server */
    storage_open(&server.storage, values[OPTION_DIR], server.id);
    reset_election_timer(&server);
    network_start(&server, peer_addresses);
    socket_serve(&client_address, client_serve, &server);
    server.flow->run(&server);
}
