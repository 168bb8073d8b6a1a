/* handshake.c - where simulated servers dial, and their handshakes, by the rules that peers/ uses.
 *
 * Server N runs on host "sim-N", or on "new-N" once it is relocated. Ports are ignored. */
#include <string.h>

#include "server/rules/identity/kinship.h"
#include "tools/raftsim/world/inside.h"

/* Ten of the simulated network's attempts to connect. */
constexpr u64 REDIAL_NS = 200 * NS_PER_MS;

static struct address_book book_of(const struct sim_server *server)
{
    return (struct address_book){.self = server->id,
                                 .lines = &server->initial_members,
                                 .logged = &server->shown_configuration};
}

void network_identify(struct transport *transport, const struct identity *own,
                      const struct configuration *configuration)
{
    struct sim_server *server = CONTAINER_OF(transport, struct sim_server, transport);
    bool anew = server->server != NULL && own->readmitted != server->shown.readmitted;
    server->shown = *own;
    server->joined = server->joined || (!own->blank && !server->stray);
    server->shown_configuration = *configuration;
    if (anew)
        network_connect_anew(server);
}

static bool leads_to(const char *address, const struct sim_server *server)
{
    return strncmp(address, "new", 3) == 0 ? server->relocated
                                           : !server->relocated || server->stale_dns;
}

/* Finds an address that `from` may dial and that leads to `to`: its line, the log's, or the one
 * that `to` has announced. */
static bool find_address(const struct sim_server *from, const struct sim_server *to,
                         char address[ADDRESS_SIZE])
{
    network_address(to->id, from->relocated, address);
    if (leads_to(address, to))
        return true;
    const struct member *logged = configuration_member(&from->shown_configuration, to->id);
    const struct address_book book = book_of(from);
    if (logged != NULL && addresses_may_dial_logged(&book, &from->shown.origin) &&
        leads_to(logged->peer_address, to)) {
        memcpy(address, logged->peer_address, ADDRESS_SIZE);
        return true;
    }
    network_address(to->id, to->relocated, address);
    return cluster_link(from->cluster, to->id, from->id)->standing;
}

/* `dialled` is where the server called the peer; NULL: the peer called. */
static struct introduction introduction_of(const struct sim_server *server,
                                           const struct sim_server *peer, const char *dialled)
{
    char address[ADDRESS_SIZE];
    const struct address_book book = book_of(peer);
    const struct member *named = configuration_member(&peer->shown_configuration, server->id);
    network_address(peer->id, peer->relocated, address);
    return (struct introduction){
        .peer = peer->id,
        .identity = peer->shown,
        .named_directory = named != NULL ? named->directory_id : 0,
        .same_members = server->relocated == peer->relocated,
        .addresses = addresses_show(&book, &peer->shown.origin, address, server->id),
        .dialled_crc = dialled != NULL ? addresses_crc(peer->id, dialled) : 0,
        .redial_ns = REDIAL_NS};
}

static void introduce(struct sim_server *server, const struct introduction *from)
{
    struct process *before;
    struct mail *mail = sim_mail_begin(server, MAIL_JOIN, &before);
    mail->as.joining = *from;
    (void)sim_mail_post(server, mail, from->peer, before);
}

static bool is_kin(struct sim_server *server, const struct sim_server *peer, const char *dialled)
{
    struct kin kin;
    kin_take(&kin, &server->shown_configuration);
    enum kinship kinship = kinship_judge(&server->shown, &kin, peer->id, &peer->shown);
    if (kinship == KIN_WE_JOIN || kinship == KIN_BOTH_BLANK || kinship == KIN_OTHER_CLUSTER) {
        const struct introduction from = introduction_of(server, peer, dialled);
        introduce(server, &from);
    }
    return kinship == KIN;
}

bool network_shake_hands(struct sim_server *from, struct sim_server *to)
{
    char dialled[ADDRESS_SIZE];
    if (!find_address(from, to, dialled))
        return false;
    bool is_kin_here = is_kin(from, to, dialled); /* each of the two judges */
    if (!is_kin(to, from, NULL) || !is_kin_here)
        return false;
    const struct address_book book = book_of(from);
    struct introduction answer = introduction_of(from, to, dialled);
    answer.is_kin = true;
    if (addresses_must_relocate(&book, &from->shown.origin, &answer))
        introduce(from, &answer);
    return true;
}
