/* peers.c - the beginning and end of it all; see peers.h, and peer.h for who does what. */
#include "server/peers/peers.h"

#include <inttypes.h>

#include <stdio.h>
#include <sys/socket.h>

#include "common/clock.h"
#include "common/memory.h"
#include "server/peers/peer.h"
#include "server/rules/identity/kinship.h"

static bool transport_send(struct transport *transport, struct message *message)
{
    struct peers *peers = CONTAINER_OF(transport, struct peers, transport);
    struct peer *peer = peers_find(peers, message->to);
    if (peer != NULL)
        return peer_send(peer, message);
    message_release(message);
    return false;
}

static void take_configuration(struct peers *peers, const struct configuration *configuration)
{
    kin_take(&peers->kin, configuration);
    peers->logged = *configuration;
    const struct address_book book = peers_address_book(peers);
    peers->lines_only = !addresses_may_dial_logged(&book, &peers->origin);
    if (peers->kin.feature >= FEATURE_IDENTITY && peers->options.limits != NULL)
        limits_allow_wide(peers->options.limits);
}

static struct member_limits limits_in_force(struct peer *peer)
{
    mutex_lock(&peer->lock);
    struct member_limits limits = peer->member ? peer->limits : (struct member_limits){0};
    mutex_unlock(&peer->lock);
    return limits;
}

/* Repeats if another thread changed the peer meanwhile: the two locks are never held together. */
static void apply_limits(struct peer *peer)
{
    struct peers *peers = peer->peers;
    struct member_limits now = limits_in_force(peer);
    struct member_limits applied;
    if (peers->options.limits == NULL)
        return;
    do {
        applied = now;
        limits_learn(peers->options.limits, peer->id, &applied, peers->report);
        now = limits_in_force(peer);
    } while (memcmp(&now, &applied, sizeof(now)) != 0);
}

void peer_learn_limits(struct peer *peer, const struct hello *hello)
{
    mutex_lock(&peer->lock);
    peer->limits = hello->limits;
    peer->limits_from_hello = true;
    mutex_unlock(&peer->lock);
    apply_limits(peer);
}

void peer_learn_limits_from_reply(struct peer *peer, const struct hello *reply)
{
    mutex_lock(&peer->lock);
    if (!peer->limits_from_hello)
        peer->limits = reply->limits;
    mutex_unlock(&peer->lock);
    apply_limits(peer);
}

/* An address that was once void stays so: it may be that of the original of a copy. */
static void note_dialling_locked(struct peer *peer, bool lines_only)
{
    bool was_void = peer->lines_only;
    if (was_void && !peer->member)
        return;
    if (was_void)
        memcpy(peer->address[1], peer->announced, ADDRESS_SIZE);
    peer->lines_only = lines_only;
}

static void note_member(struct peer *peer, const struct member *member)
{
    mutex_lock(&peer->peers->lock);
    bool lines_only = peer->peers->lines_only;
    mutex_unlock(&peer->peers->lock);
    mutex_lock(&peer->lock);
    peer->member = member != NULL;
    if (member != NULL && strcmp(peer->address[0], member->peer_address) != 0) {
        /* Where it was is tried, too: it may not have moved yet. */
        if (peer->address[0][0] != '\0')
            memcpy(peer->address[1], peer->address[0], ADDRESS_SIZE);
        memcpy(peer->address[0], member->peer_address, ADDRESS_SIZE);
        peer->turn = 0;
    }
    if (member != NULL && strcmp(peer->configured[0], member->peer_address) != 0) {
        memcpy(peer->configured[1], peer->configured[0], ADDRESS_SIZE);
        memcpy(peer->configured[0], member->peer_address, ADDRESS_SIZE);
    }
    note_dialling_locked(peer, lines_only);
    mutex_unlock(&peer->lock);
    apply_limits(peer);
}

/* Who is a member is called from now on, and who was one is not, unless somebody has to do with it.
 */
static void follow_members(struct peers *peers, const struct configuration *configuration)
{
    if (configuration->count == 0)
        return; /* none has come yet */
    for (u32 i = 0; i < configuration->count; i++) {
        const struct member *member = &configuration->members[i];
        if (member->id != peers->options.identity.from)
            (void)peers_find_or_add(peers, member->id, member->peer_address);
    }
    u32 count = atomic_load_explicit(&peers->count, memory_order_acquire);
    for (u32 i = 0; i < count; i++)
        note_member(peers->peer[i], configuration_member(configuration, peers->peer[i]->id));
}

static void wake_writers(struct peers *peers, bool reconnects)
{
    for (u32 i = 0; i < atomic_load_explicit(&peers->count, memory_order_acquire); i++) {
        struct peer *peer = peers->peer[i];
        mutex_lock(&peer->lock);
        peer->outgoing_broken = peer->outgoing_broken || reconnects;
        mutex_unlock(&peer->lock);
        wake_post(peer->wake);
    }
}

/* Who was told to join may do so at once, and who was refused may be no stranger any more. That
 * this server counts again is shown to all at once, by new connections: nobody asks it for its vote
 * before. */
static void transport_identify(struct transport *transport, const struct identity *own,
                               const struct configuration *configuration)
{
    struct peers *peers = CONTAINER_OF(transport, struct peers, transport);
    mutex_lock(&peers->lock);
    bool anew = own->readmitted != peers->identity.readmitted;
    hello_show(&peers->identity, own);
    peers->origin = own->origin;
    take_configuration(peers, configuration);
    mutex_unlock(&peers->lock);
    follow_members(peers, configuration);
    wake_writers(peers, anew);
}

void peers_set_limits(struct peers *peers, const struct member_limits *limits)
{
    struct member_limits own = *limits;
    own.frame_bytes = peers->options.frame_bytes_max;
    mutex_lock(&peers->lock);
    bool changed = memcmp(&own, &peers->identity.limits, sizeof(own)) != 0;
    peers->identity.limits = own;
    if (changed)
        peers->limit_changes++;
    mutex_unlock(&peers->lock);
    if (!changed)
        return;
    if (peers->options.limits != NULL)
        limits_set_own(peers->options.limits, &own);
    wake_writers(peers, true);
}

static void transport_busy(struct transport *transport, bool begins)
{
    struct peers *peers = CONTAINER_OF(transport, struct peers, transport);
    if (atomic_load_explicit(&peers->pulse_ns, memory_order_relaxed) > 0)
        atomic_store_explicit(&peers->busy_since_ns, begins ? clock_monotonic_ns() : 0,
                              memory_order_relaxed);
}

static void transport_pulse(struct transport *transport, u64 every_ns, u64 for_ns)
{
    struct peers *peers = CONTAINER_OF(transport, struct peers, transport);
    u64 before_ns = atomic_exchange(&peers->pulse_ns, every_ns);
    atomic_store(&peers->pulse_ns_max, for_ns);
    /* A writer may sleep for as long as the longer interval of before. */
    u32 count = atomic_load_explicit(&peers->count, memory_order_acquire);
    for (u32 i = 0; i < count && every_ns != before_ns; i++)
        wake_post(peers->peer[i]->wake);
}

static u64 transport_room(struct transport *transport, server_id to)
{
    struct peer *peer = peers_find(CONTAINER_OF(transport, struct peers, transport), to);
    return peer != NULL ? peer_room(peer) : UINT64_MAX;
}

static const struct transport_ops TRANSPORT_OPS = {.send = transport_send,
                                                   .identify = transport_identify,
                                                   .busy = transport_busy,
                                                   .pulse = transport_pulse,
                                                   .room = transport_room};

struct peer *peers_find(struct peers *peers, server_id id)
{
    u32 count = atomic_load_explicit(&peers->count, memory_order_acquire);
    for (u32 i = 0; i < count; i++) {
        if (peers->peer[i]->id == id)
            return peers->peer[i];
    }
    return NULL;
}

void peer_address(struct peer *peer, char address[ADDRESS_SIZE])
{
    const struct member *line = configuration_member(&peer->peers->file, peer->id);
    mutex_lock(&peer->lock);
    const char *first = peer->address[0];
    const char *second = peer->address[1];
    if (peer->lines_only) {
        first = line != NULL ? line->peer_address : "";
        second = peer->announced;
    }
    bool other = first[0] == '\0' || (peer->turn != 0 && second[0] != '\0');
    const char *chosen = peer->dialled[0] != '\0' ? peer->dialled : other ? second : first;
    (void)snprintf(address, ADDRESS_SIZE, "%s", chosen);
    mutex_unlock(&peer->lock);
}

void peer_note_address(struct peer *peer, const char *address)
{
    mutex_lock(&peer->lock);
    peer->wanted_ns = clock_monotonic_ns();
    if (address[0] != '\0')
        memcpy(peer->announced, address, ADDRESS_SIZE);
    if (address[0] != '\0' && strcmp(address, peer->address[0]) != 0)
        memcpy(peer->address[1], address, ADDRESS_SIZE);
    mutex_unlock(&peer->lock);
}

/* "" where it is not named. */
static const char *dialled_address(const struct dials *dials, server_id id)
{
    for (u32 i = 0; i < dials->count; i++) {
        if (dials->dial[i].id == id)
            return dials->dial[i].address;
    }
    return "";
}

static void peer_dial(struct peer *peer, const char *address)
{
    mutex_lock(&peer->lock);
    bool other = strcmp(peer->dialled, address) != 0;
    (void)snprintf(peer->dialled, ADDRESS_SIZE, "%s", address);
    peer->outgoing_broken = peer->outgoing_broken || other;
    peer->dial_changed = peer->dial_changed || other;
    mutex_unlock(&peer->lock);
    if (other)
        wake_post(peer->wake);
}

void peers_dial(struct peers *peers, const struct dials *dials)
{
    mutex_lock(&peers->lock);
    peers->dials = *dials;
    u32 count = atomic_load_explicit(&peers->count, memory_order_acquire);
    mutex_unlock(&peers->lock);
    for (u32 i = 0; i < count; i++)
        peer_dial(peers->peer[i], dialled_address(dials, peers->peer[i]->id));
}

void peers_spoil(struct peers *peers, const struct faults *faults)
{
    mutex_lock(&peers->lock);
    peers->faults = *faults;
    u32 count = atomic_load_explicit(&peers->count, memory_order_acquire);
    mutex_unlock(&peers->lock);
    for (u32 i = 0; i < count; i++) {
        struct link_fault fault = faults_to(faults, peers->peer[i]->id);
        u64 spoiled = peer_spoil(peers->peer[i], &fault);
        if (spoiled > 0)
            REPORT(peers->report, REPORT_INFO, "peers",
                   "injected faults (raftctl fault) dropped, delayed or altered messages "
                   "affected=%" PRIu64 " peer=%" PRIu32,
                   spoiled, peers->peer[i]->id);
    }
}

/* A connection without TLS is made anew, where only such with it may stand. */
static void end_plain(struct peer *peer)
{
    mutex_lock(&peer->lock);
    bool outgoing = peer->outgoing >= 0 && peer->tls == NULL;
    peer->outgoing_broken = peer->outgoing_broken || outgoing;
    if (peer->incoming >= 0 && peer->incoming_tls == NULL)
        (void)shutdown(peer->incoming, SHUT_RDWR);
    mutex_unlock(&peer->lock);
    if (outgoing)
        wake_post(peer->wake);
}

void peers_set_tls(struct peers *peers, enum tls_mode mode)
{
    mode = peers->options.tls != NULL ? mode : TLS_OFF;
    tls_set_role(peers->options.tls, TLS_ROLE_PEERS, mode != TLS_OFF);
    if (atomic_exchange(&peers->tls_mode, mode) == mode || mode != TLS_REQUIRE)
        return;
    u32 count = atomic_load_explicit(&peers->count, memory_order_acquire);
    for (u32 i = 0; i < count; i++)
        end_plain(peers->peer[i]);
}

static struct peer *peer_create(struct peers *peers, server_id id, const char *address)
{
    struct peer *peer = memory_alloc_zero(1, sizeof(*peer));
    peer->peers = peers;
    peer->id = id;
    memcpy(peer->address[0], address, ADDRESS_SIZE);
    (void)snprintf(peer->dialled, ADDRESS_SIZE, "%s", dialled_address(&peers->dials, id));
    peer->lines_only = peers->lines_only;
    peer->fault = faults_to(&peers->faults, id);
    rng_init(&peer->chance, clock_monotonic_ns() + id);
    peer->wanted_ns = clock_monotonic_ns();
    peer->wake = -1;
    peer->outgoing = -1;
    peer->incoming = -1;
    peer->incoming_next = -1;
    mutex_init(&peer->lock);
    condition_init(&peer->arrived);
    return peer;
}

static enum error_code peer_start(struct peer *peer, struct error *error)
{
    enum error_code code = thread_start(&peer->reader, "peer-reader", reader_run, peer, error);
    if (code == ERROR_NONE)
        code = thread_start(&peer->writer, "peer-writer", writer_run, peer, error);
    return code;
}

/* Ends its threads; the acceptor has ended before, so no connection is handed over any more. */
static void peer_stop(struct peer *peer)
{
    mutex_lock(&peer->lock);
    if (peer->incoming >= 0)
        (void)shutdown(peer->incoming, SHUT_RDWR);
    condition_broadcast(&peer->arrived);
    mutex_unlock(&peer->lock);
    if (peer->wake >= 0)
        wake_post(peer->wake);
}

static void peer_destroy(struct peer *peer)
{
    thread_join(&peer->reader);
    thread_join(&peer->writer);
    ASSERT(peer->queue_first == NULL && peer->outgoing < 0 && peer->incoming < 0);
    resolver_deinit(&peer->resolver);
    door_hang_up(&peer->incoming_next);
    tls_stream_destroy(peer->incoming_next_tls);
    socket_close(&peer->wake);
    condition_deinit(&peer->arrived);
    mutex_deinit(&peer->lock);
    memory_free(peer);
}

/* Adds it, whatever comes of its threads: those that run are ended with all others. Locks: that of
 * the peers is held. */
static enum error_code add_peer_locked(struct peers *peers, server_id id, const char *address,
                                       struct error *error)
{
    mutex_assert_held(&peers->lock);
    u32 count = atomic_load_explicit(&peers->count, memory_order_relaxed);
    if (count == PEERS_MAX)
        return error_set(error, ERROR_BUSY,
                         "more than %d distinct peers since startup: restart this server",
                         PEERS_MAX);
    struct peer *peer = peer_create(peers, id, address);
    enum error_code code = wake_create(&peer->wake, error);
    if (code != ERROR_NONE) {
        peer_destroy(peer);
        return code;
    }
    code = peer_start(peer, error);
    peers->peer[count] = peer;
    atomic_store_explicit(&peers->count, count + 1, memory_order_release);
    return code;
}

struct peer *peers_find_or_add(struct peers *peers, server_id id, const char *address)
{
    struct peer *peer = peers_find(peers, id);
    if (peer != NULL)
        return peer;
    struct error error;
    enum error_code code = ERROR_NONE;
    mutex_lock(&peers->lock);
    peer = peers_find(peers, id);
    if (peer == NULL)
        code = add_peer_locked(peers, id, address, &error);
    bool news = code != ERROR_NONE && said_anew(&peers->crowd, error.text);
    mutex_unlock(&peers->lock);
    if (news)
        REPORT(peers->report, REPORT_ERROR, "peers", "cannot connect to server %u: %s", id,
               error.text);
    return peers_find(peers, id);
}

static struct peers *peers_alloc(const struct peers_options *options, struct mail_slot *slot,
                                 struct report *report)
{
    struct peers *peers = memory_alloc_zero(1, sizeof(*peers));
    peers->transport.ops = &TRANSPORT_OPS;
    peers->options = *options;
    atomic_init(&peers->tls_mode, options->tls != NULL ? options->tls_mode : TLS_OFF);
    atomic_init(&peers->pulse_ns, options->pulse_ns);
    atomic_init(&peers->pulse_ns_max, options->pulse_ns_max);
    peers->file = *options->configuration;
    peers->options.configuration = NULL;
    peers->options.identity.to = SERVER_NONE;
    peers->options.identity.version_min = PROTOCOL_VERSION_MIN;
    peers->options.identity.version_max = PROTOCOL_VERSION_MAX;
    peers->options.identity.version = 0;
    if (options->limits != NULL)
        peers->options.identity.limits = options->limits->own;
    peers->options.identity.limits.frame_bytes = options->frame_bytes_max;
    peers->options.identity.refusal[0] = '\0';
    mutex_init(&peers->lock);
    peers->identity = peers->options.identity;
    peers->origin = options->origin;
    memcpy(peers->identity.address,
           configuration_member(options->configuration, options->identity.from)->peer_address,
           ADDRESS_SIZE);
    if (options->newest != NULL)
        take_configuration(peers, options->newest);
    peers->options.newest = NULL;
    if (options->dials != NULL)
        peers->dials = *options->dials;
    peers->options.dials = NULL;
    if (options->faults != NULL)
        peers->faults = *options->faults;
    peers->options.faults = NULL;
    peers->slot = slot;
    peers->report = report;
    peers->door.waiting = -1;
    peers->wake = -1;
    for (u32 i = 0; i < PENDING_MAX; i++)
        peers->pending[i].socket = -1;
    return peers;
}

/* The members are the log's. What this server's file says of them is a second place to look, and
 * all there is as long as the log says nothing. */
static enum error_code call_members(struct peers *peers, const struct configuration *file,
                                    const struct configuration *newest, struct error *error)
{
    bool known = newest != NULL && newest->count > 0;
    const struct configuration *members = known ? newest : file;
    enum error_code code = ERROR_NONE;
    mutex_lock(&peers->lock);
    for (u32 i = 0; i < members->count && code == ERROR_NONE; i++) {
        const struct member *member = &members->members[i];
        if (member->id != peers->options.identity.from)
            code = add_peer_locked(peers, member->id, member->peer_address, error);
    }
    mutex_unlock(&peers->lock);
    u32 count = atomic_load_explicit(&peers->count, memory_order_acquire);
    for (u32 i = 0; i < count; i++) {
        const struct member *written = configuration_member(file, peers->peer[i]->id);
        note_member(peers->peer[i], configuration_member(members, peers->peer[i]->id));
        if (written != NULL)
            peer_note_address(peers->peer[i], written->peer_address);
    }
    return code;
}

/* Where others than this machine can come in, whoever does could speak as any server. */
static enum error_code check_exposure(const struct peers *peers, const char *address,
                                      struct error *error)
{
    const struct peers_options *options = &peers->options;
    bool is_exposed = false;
    for (const char *name = peers->door.listeners.names; *name != '\0';
         name += strspn(name, ", ")) {
        size_t size = strcspn(name, ",");
        is_exposed |= strncmp(name, "127.", 4) != 0 && (size != 3 || strncmp(name, "::1", 3) != 0);
        name += size;
    }
    if (!is_exposed || options->transport != NULL || options->allow_exposure == NULL)
        return ERROR_NONE;
    return options->allow_exposure(options->exposure_context, address, error);
}

enum error_code peers_create(const struct peers_options *options, struct mail_slot *slot,
                             struct report *report, struct peers **result, struct error *error)
{
    const struct member *self =
        configuration_member(options->configuration, options->identity.from);
    if (self == NULL)
        return error_set(error, ERROR_CONFIG, "server %u is not a member of its configuration",
                         options->identity.from);
    ASSERT(options->frame_bytes_max > FRAME_HEAD_SIZE_MAX);
    const char *address =
        options->listen_address != NULL ? options->listen_address : self->peer_address;
    struct peers *peers = peers_alloc(options, slot, report);
    enum error_code code = door_open(&peers->door, options->transport, address, error);
    if (code == ERROR_NONE)
        code = check_exposure(peers, address, error);
    if (code == ERROR_NONE)
        code = wake_create(&peers->wake, error);
    if (code == ERROR_NONE)
        code = call_members(peers, options->configuration, options->newest, error);
    if (code == ERROR_NONE)
        code = thread_start(&peers->acceptor, "peer-acceptor", acceptor_run, peers, error);
    if (code != ERROR_NONE) {
        peers_destroy(peers);
        return error_add(error, "peers");
    }
    REPORT(report, REPORT_INFO, "peers", "listening for peers at %s (%s)", address,
           options->transport != NULL ? "custom transport" : peers->door.listeners.names);
    *result = peers;
    return ERROR_NONE;
}

void peers_destroy(struct peers *peers)
{
    atomic_store_explicit(&peers->stopping, true, memory_order_release);
    if (peers->wake >= 0)
        wake_post(peers->wake);
    thread_join(&peers->acceptor);
    u32 count = atomic_load_explicit(&peers->count, memory_order_acquire);
    for (u32 i = 0; i < count; i++)
        peer_stop(peers->peer[i]);
    for (u32 i = 0; i < count; i++)
        peer_destroy(peers->peer[i]);
    door_close(&peers->door);
    socket_close(&peers->wake);
    mutex_deinit(&peers->lock);
    memory_free(peers);
}

struct transport *peers_transport(struct peers *peers)
{
    return &peers->transport;
}

const char *peers_listening(const struct peers *peers)
{
    return peers->door.listeners.names;
}

bool peers_dialled_address(struct peers *peers, u32 n, char address[ADDRESS_SIZE])
{
    if (n >= atomic_load_explicit(&peers->count, memory_order_acquire))
        return false;
    peer_address(peers->peer[n], address);
    return true;
}

u32 peers_status(struct peers *peers, struct peer_status *status, u32 capacity)
{
    u32 count = atomic_load_explicit(&peers->count, memory_order_acquire);
    count = count < capacity ? count : capacity;
    for (u32 i = 0; i < count; i++) {
        struct peer *peer = peers->peer[i];
        mutex_lock(&peer->lock);
        status[i] = (struct peer_status){
            .id = peer->id,
            .connected_to = peer->outgoing >= 0 && !peer->outgoing_broken,
            .connected_from = peer->incoming >= 0,
            .messages_sent = peer->messages_sent,
            .messages_dropped = peer->messages_dropped,
            .bytes_sent = peer->bytes_sent,
            .bytes_received = atomic_load_explicit(&peer->bytes_received, memory_order_relaxed),
            .queue_bytes = peer->queue_bytes,
        };
        mutex_unlock(&peer->lock);
    }
    return count;
}
