/* handshake.c - who may talk to whom: the judgement on both sides, and the bytes of it.
 *
 * The server that opened a connection says hello; the other one answers with its own identity and
 * the version that both will speak, or with the reason why not. Neither says anything else before.
 * Both report a refusal, so that whoever looks for the cause finds it in either's lines. */
#include <errno.h>
#include <inttypes.h>
#include <sys/socket.h>

#include "common/address.h"
#include "server/peers/secure.h"
#include "server/rules/identity/kinship.h"
#include "server/rules/membership/bootstrap.h"

bool said_anew(struct said *said, const char *text)
{
    if (strncmp(said->text, text, SAID_SIZE - 1) == 0)
        return false;
    size_t size = strnlen(text, SAID_SIZE - 1);
    memcpy(said->text, text, size);
    said->text[size] = '\0';
    return true;
}

enum error_code greeting_receive(struct greeting *greeting, int socket, struct tls_stream *tls,
                                 bool answer, struct hello *hello, struct error *error)
{
    ssize_t got = secure_receive(socket, tls, greeting->bytes + greeting->have,
                                 sizeof(greeting->bytes) - greeting->have, MSG_DONTWAIT, error);
    if (got < 0 && tls != NULL && errno == EPROTO)
        return error->code;
    if (got < 0 && (errno == EAGAIN || errno == EINTR))
        return ERROR_BUSY;
    if (got < 0)
        return error_set_errno(error, ERROR_UNAVAILABLE, errno, "read its hello");
    if (got == 0)
        return error_set(error, ERROR_UNAVAILABLE, "closed without a complete hello");
    greeting->have += (u32)got;
    if (greeting->have < FRAME_PREFIX_SIZE_1)
        return ERROR_BUSY;
    u32 size;
    enum frame_type type;
    enum error_code code = frame_size(greeting->bytes, HELLO_FRAME_MAX, &size, &type, error);
    if (code != ERROR_NONE)
        return code;
    if (greeting->have > size)
        return error_set(error, ERROR_FORMAT, "unexpected data after its hello");
    if (greeting->have < size)
        return ERROR_BUSY;
    return hello_decode(greeting->bytes, size, answer, hello, error);
}

enum error_code greeting_send(int socket, struct tls_stream *tls, bool answer,
                              const struct hello *hello, struct error *error)
{
    struct frame_head head;
    hello_encode(hello, answer, &head);
    if (tls != NULL && tls_write(tls, head.bytes, head.size) && tls_send(tls, socket))
        return ERROR_NONE;
    if (tls != NULL)
        return error_set(error, ERROR_UNAVAILABLE, "send a hello: connection closed");
    ssize_t sent = send(socket, head.bytes, head.size, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent < 0)
        return error_set_errno(error, ERROR_UNAVAILABLE, errno, "send a hello");
    if ((size_t)sent != head.size)
        return error_set(error, ERROR_UNAVAILABLE, "send a hello: short write");
    return ERROR_NONE;
}

/* ---- clusters ---- */

struct hello handshake_hello(struct peers *peers, server_id to)
{
    mutex_lock(&peers->lock);
    struct hello hello = peers->identity;
    const struct address_book book = peers_address_book(peers);
    hello.addresses = addresses_show(&book, &peers->origin, hello.address, to);
    hello.to_retired = configuration_has_removed(book.logged, to);
    bool is_member = false;
    for (u32 p = 0; p < peers->kin.count && !is_member; p++) {
        is_member = peers->kin.members[p].id == to;
        hello.to_directory_id = is_member ? peers->kin.members[p].directory_id : 0;
    }
    mutex_unlock(&peers->lock);
    if (!is_member && hello.provisional_index == 0)
        hello.restore_id = 0; /* only members may yield to an established cluster */
    hello.to = to;
    return hello;
}

static enum kinship kinship_of(struct peers *peers, const struct hello *hello)
{
    struct identity shown = hello_identity(hello);
    mutex_lock(&peers->lock);
    struct identity own = hello_identity(&peers->identity);
    enum kinship kinship = kinship_judge(&own, &peers->kin, hello->from, &shown);
    mutex_unlock(&peers->lock);
    return kinship;
}

/* `dialled` is where this server called the peer; NULL: the peer called. */
static struct introduction introduction_of(const struct peers *peers, const struct hello *hello,
                                           const char *dialled)
{
    struct introduction from = {.peer = hello->from,
                                .identity = hello_identity(hello),
                                .named_directory = hello->to_directory_id,
                                .same_members = hello->seed_crc == peers->options.identity.seed_crc,
                                .addresses = hello->addresses};
    /* It may first try the member's other address, with a pause before and after. */
    from.redial_ns = 2 * peers->options.reconnect_ns_max +
                     (peers->options.is_one_host ? 0 : peers->options.handshake_ns_max);
    if (dialled != NULL) {
        from.dialled_crc = addresses_crc(hello->from, dialled);
        from.dialled_ip = address_is_ip(dialled);
    }
    return from;
}

/* The server decides what follows from it (replica/founding.h). */
static void introduce(struct peers *peers, const struct introduction *from)
{
    struct mail *mail = mail_create(MAIL_JOIN);
    mail->as.joining = *from;
    /* Nobody waits for room here: it is said again with the next try. */
    if (!mail_try_post(peers->slot, mail))
        mail_destroy(mail);
}

static bool may_join(struct peers *peers, const struct introduction *from)
{
    mutex_lock(&peers->lock);
    const struct address_book book = peers_address_book(peers);
    bool may = addresses_allow_join(&book, &peers->origin, from);
    mutex_unlock(&peers->lock);
    return may;
}

/* The peer has accepted this server's call. Posted before MAIL_CONNECTED, and so before any reply
 * can let the log advance. */
static void introduce_kin(struct peer *peer, const struct hello *answer)
{
    struct peers *peers = peer->peers;
    struct introduction from = introduction_of(peers, answer, peer->called);
    from.is_kin = true;
    mutex_lock(&peers->lock);
    const struct address_book book = peers_address_book(peers);
    bool must = addresses_must_relocate(&book, &peers->origin, &from);
    mutex_unlock(&peers->lock);
    if (!must)
        return;
    struct mail *mail = mail_create(MAIL_JOIN);
    mail->as.joining = from;
    (void)mail_post(peers->slot, mail); /* waits for room: this handshake is not repeated */
}

/* Either side may be the wrong one, so no refusal tells the operator which directory to replace. */
#define SEE_RUNBOOK "; delete nothing, see \"Two clusters share a name\" in runbooks.md"

/* The lowest ID bootstraps at its own feature level, and so waits for a server that lacks it. */
static enum error_code refuse_blank(const struct hello *own, const struct hello *peer,
                                    struct error *error)
{
    if (own->feature != peer->feature)
        return error_set(error, ERROR_MISMATCH,
                         "neither belongs to a cluster yet, and server %" PRIu32
                         " runs an older release: to create a cluster, upgrade it and start all "
                         "servers",
                         own->feature < peer->feature ? own->from : peer->from);
    return error_set(error, ERROR_MISMATCH,
                     "neither belongs to a cluster yet: waiting until all servers run, or for "
                     "one created with raftd --bootstrap");
}

/* Whether the two may talk to each other. The sentence is read on both sides: "here" is the server
 * that says it; and it must fit into a hello, whatever the cluster is called. */
static enum error_code compare_clusters(struct peers *peers, const struct hello *hello,
                                        const char *dialled, bool *joining, struct error *error)
{
    const struct hello own = handshake_hello(peers, hello->from);
    const struct identity shown = hello_identity(&own);
    const struct introduction from = introduction_of(peers, hello, dialled);
    enum kinship kinship = kinship_of(peers, hello);
    *joining = false;
    if ((kinship == KIN_WE_JOIN && hello->to_retired) ||
        (kinship == KIN_IT_JOINS && own.to_retired))
        return error_set(error, ERROR_MISMATCH,
                         "retired ID: the cluster cannot use server ID %" PRIu32
                         " again; give that server a never-used ID and an empty data directory",
                         own.blank ? own.from : hello->from);
    *joining = kinship == KIN_WE_JOIN || kinship == KIN_IT_JOINS || kinship == KIN_BOTH_BLANK;
    if (kinship == KIN_WE_JOIN || kinship == KIN_BOTH_BLANK || kinship == KIN_OTHER_CLUSTER)
        introduce(peers, &from);
    switch (kinship) {
    case KIN:
        return ERROR_NONE;
    case KIN_OTHER_CLUSTER:
        *joining = bootstrap_yields(&shown, &from.identity, hello->to_directory_id) ||
                   bootstrap_yields(&from.identity, &shown, own.to_directory_id);
        if (*joining)
            return error_set(error, ERROR_MISMATCH,
                             "both were restored from one backup; one is about to join the other");
        return error_set(error, ERROR_MISMATCH,
                         "two clusters share this name: %016" PRIx64 " here, %016" PRIx64
                         " there" SEE_RUNBOOK,
                         own.incarnation, hello->incarnation);
    case KIN_NOT_MET:
        return error_set(
            error, ERROR_MISMATCH,
            "its directory is from an older cluster of this name, not from %016" PRIx64 SEE_RUNBOOK,
            own.incarnation);
    case KIN_WE_JOIN:
        *joining = may_join(peers, &from);
        if (!*joining)
            return error_set(error, ERROR_MISMATCH,
                             "not joining cluster %016" PRIx64 ": none of its addresses matches a "
                             "server line here; check DNS, or copy a member's server lines",
                             hello->incarnation);
        return error_set(error, ERROR_MISMATCH,
                         "this server is still joining cluster %016" PRIx64 ": try again",
                         hello->incarnation);
    case KIN_IT_JOINS:
        return error_set(error, ERROR_MISMATCH,
                         "the peer must first join cluster %016" PRIx64
                         ": try again; if this persists, see its log",
                         own.incarnation);
    case KIN_BOTH_BLANK:
        return refuse_blank(&own, hello, error);
    case KIN_TOO_OLD:
        return error_set(error, ERROR_MISMATCH,
                         "its feature level %" PRIu32
                         " is too low for this cluster: upgrade raftd on that server",
                         hello->feature);
    }
    UNREACHABLE();
}

/* ---- the judgement ---- */

/* Both sides log the refusal, and either may be the old one. */
static enum error_code check_release(const struct hello *hello, struct error *error)
{
    if (hello->feature >= FEATURE_OLDEST_PEER)
        return ERROR_NONE;
    return error_set(error, ERROR_MISMATCH,
                     "server %" PRIu32 " runs release 0.6.0 or earlier: upgrade all servers to "
                     "0.7.0 first, or stop all servers and start them on the new release",
                     hello->from);
}

static enum error_code compare_lua(const struct peers *peers, const struct hello *hello,
                                   struct error *error)
{
    u32 required =
        peers->options.lua_required != NULL ? atomic_load(peers->options.lua_required) : 0;
    if (!lua_fingerprints_differ(required, hello->lua_fingerprint))
        return ERROR_NONE;
    return error_set(error, ERROR_MISMATCH,
                     "server %" PRIu32 " has the Lua fingerprint %08" PRIx32
                     ", but the cluster's is %08" PRIx32 "; " LUA_RECORD_ADVICE,
                     hello->from, hello->lua_fingerprint, required);
}

/* Why the hello is refused, in `error`; ERROR_NONE when it is not. */
static enum error_code judge(struct peers *peers, const struct hello *hello, bool *joining,
                             struct error *error)
{
    const struct hello *own = &peers->options.identity;
    *joining = false;
    if (strcmp(hello->cluster_id, own->cluster_id) != 0)
        return error_set(error, ERROR_MISMATCH, "this is cluster '%s', not '%s'", own->cluster_id,
                         hello->cluster_id);
    if (hello->from == own->from)
        return error_set(error, ERROR_MISMATCH, "server %" PRIu32 " is this server itself",
                         own->from);
    if (hello->to != own->from)
        return error_set(error, ERROR_MISMATCH, "this is server %" PRIu32 ", not %" PRIu32,
                         own->from, hello->to);
    if (check_release(hello, error) != ERROR_NONE)
        return error->code;
    /* Other members, too, are told apart as other clusters. */
    if (kinship_of(peers, hello) == KIN_OTHER_CLUSTER)
        return compare_clusters(peers, hello, NULL, joining, error);
    if (compare_lua(peers, hello, error) != ERROR_NONE)
        return error->code;
    /* Once there is an incarnation it says who belongs together, and members may change: who is not
     * known here may have been added just now, or removed and not have heard of it (thesis §4.1).
     */
    bool founded = handshake_hello(peers, hello->from).incarnation != 0 || hello->incarnation != 0;
    if (!founded && peers_find(peers, hello->from) == NULL)
        return error_set(error, ERROR_MISMATCH, "server %" PRIu32 " is not a member here",
                         hello->from);
    if (!founded && hello->seed_crc != own->seed_crc)
        return error_set(error, ERROR_MISMATCH,
                         "initialised with another configuration (checksum %08" PRIx32
                         " here, %08" PRIx32 " there)",
                         own->seed_crc, hello->seed_crc);
    if (hello->version_max < PROTOCOL_VERSION_MIN || hello->version_min > PROTOCOL_VERSION_MAX)
        return error_set(
            error, ERROR_MISMATCH,
            "no common protocol version: %d to %d here, %" PRIu32 " to %" PRIu32 " there",
            PROTOCOL_VERSION_MIN, PROTOCOL_VERSION_MAX, hello->version_min, hello->version_max);
    return compare_clusters(peers, hello, NULL, joining, error);
}

struct peer *handshake_judge(struct peers *peers, const struct hello *hello, struct hello *answer,
                             bool *joining)
{
    *answer = handshake_hello(peers, hello->from);
    struct error error;
    if (judge(peers, hello, joining, &error) == ERROR_NONE) {
        answer->version =
            hello->version_max < PROTOCOL_VERSION_MAX ? hello->version_max : PROTOCOL_VERSION_MAX;
        bool known = peers_find(peers, hello->from) != NULL;
        struct peer *peer = peers_find_or_add(peers, hello->from, hello->address);
        if (peer != NULL && !known)
            REPORT(peers->report, REPORT_WARN, "peers",
                   "server %" PRIu32 " is not a member here: it is ignored until it is added",
                   hello->from);
        if (peer != NULL)
            return peer;
        (void)error_set(&error, ERROR_BUSY, "too many distinct peers since startup");
    }
    answer->version = 0;
    size_t size = strnlen(error.text, HELLO_REFUSAL_SIZE - 1);
    memcpy(answer->refusal, error.text, size);
    answer->refusal[size] = '\0';
    return NULL;
}

enum error_code handshake_judge_answer(struct peer *peer, const struct hello *answer,
                                       struct error *error)
{
    struct peers *peers = peer->peers;
    /* Who is to join learns of the cluster by this answer, whatever else it says. */
    bool same_id = strcmp(answer->cluster_id, peers->options.identity.cluster_id) == 0;
    enum error_code code = ERROR_NONE;
    peer->joining = false;
    if (same_id && answer->from == peer->id) {
        code = check_release(answer, error);
        if (code == ERROR_NONE)
            code = compare_clusters(peers, answer, peer->called, &peer->joining, error);
    }
    if (peer->joining || code != ERROR_NONE)
        return code;
    if (answer->version == 0)
        return error_set(error, ERROR_MISMATCH, "rejected by the peer: %s",
                         answer->refusal[0] != '\0' ? answer->refusal : "no reason given");
    if (answer->from != peer->id)
        return error_set(error, ERROR_MISMATCH, "that address belongs to server %" PRIu32,
                         answer->from);
    if (answer->version < PROTOCOL_VERSION_MIN || answer->version > PROTOCOL_VERSION_MAX)
        return error_set(error, ERROR_MISMATCH, "the peer replied with protocol version %" PRIu32,
                         answer->version);
    if (compare_lua(peers, answer, error) != ERROR_NONE)
        return error->code;
    introduce_kin(peer, answer);
    return ERROR_NONE;
}
