/* writer.c - one thread a peer: our connection to it.
 *
 *   connect, shake hands --> open for sending --> pump until it breaks --> wait --> again
 *          |                                                                 ^
 *          +----------------- failed: wait twice as long as before ----------+
 *
 * While the connection stands the thread sleeps in poll: it is woken when the server's thread has
 * queued what the socket would not take, and sees at once when the connection ends. A peer that
 * connects to us is alive, so that cuts the waiting short. */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <sys/socket.h>

#include "common/clock.h"
#include "server/peers/link_watch.h"
#include "server/peers/secure.h"

/* The longest pause between the handshakes of a roll call (rules/membership/bootstrap.h). */
#define JOINING_PAUSE_NS (200 * NS_PER_MS)

/* Says hello, and waits for the answer. */
static enum error_code say_hello(struct peer *peer, int socket, u64 deadline_ns,
                                 const struct hello *hello, struct hello *answer,
                                 struct error *error)
{
    enum error_code code = greeting_send(socket, peer->tls, false, hello, error);
    struct greeting greeting = {.have = 0};
    *answer = (struct hello){.from = SERVER_NONE};
    if (code == ERROR_NONE)
        code = ERROR_BUSY;
    while (code == ERROR_BUSY) {
        switch (socket_wait(socket, POLLIN, peer->wake, deadline_ns)) {
        case SOCKET_READY:
            code = greeting_receive(&greeting, socket, peer->tls, true, answer, error);
            break;
        case SOCKET_WOKEN:
            if (peers_stopping(peer->peers))
                return error_set(error, ERROR_BUSY, "stopping");
            break;
        case SOCKET_EXPIRED:
            return error_set(error, ERROR_UNAVAILABLE, "no reply to the handshake");
        }
    }
    return code;
}

/* Whoever answers must know the cluster's secret, as this server does. */
static enum error_code check_secret(const struct peer_secrets *secrets, const struct hello *hello,
                                    const struct hello *answer, struct error *error)
{
    if (secrets->count == 0 || secret_proved(secrets, true, answer, hello->challenge) != NULL ||
        (secrets->is_optional && !challenge_is_given(answer->challenge)))
        return ERROR_NONE;
    if (answer->version == 0 && answer->refusal[0] != '\0')
        return error_set(error, ERROR_MISMATCH, "rejected by the peer: %s", answer->refusal);
    return error_set(error, ERROR_MISMATCH,
                     "the peer failed authentication: wrong or missing secret (cluster-secret)");
}

static u64 limit_changes(struct peers *peers)
{
    mutex_lock(&peers->lock);
    u64 changes = peers->limit_changes;
    mutex_unlock(&peers->lock);
    return changes;
}

/* Exchanges hellos on a new socket. Errors: ERROR_BUSY (woken: look around), ERROR_UNAVAILABLE,
 * ERROR_FORMAT, ERROR_MISMATCH. Blocks. */
static enum error_code shake_hands(struct peer *peer, int socket, u64 deadline_ns,
                                   struct hello *answer, struct error *error)
{
    const struct peer_secrets *secrets = &peer->peers->options.secrets;
    peer->shown_limit_changes = limit_changes(peer->peers); /* first, so that none is missed */
    struct hello hello = handshake_hello(peer->peers, peer->id);
    peer->shown_readmitted = hello.readmitted;
    peer->joining = false;
    mutex_lock(&peer->lock);
    peer->limits_from_hello = false;
    mutex_unlock(&peer->lock);
    if (secrets->count > 0)
        challenge_make(hello.challenge);
    enum error_code code = say_hello(peer, socket, deadline_ns, &hello, answer, error);
    if (code == ERROR_NONE && secrets->count > 0 && answer->version == 0 &&
        challenge_is_given(answer->challenge)) {
        secret_prove(&secrets->keys[0], false, &hello, answer->challenge);
        code = say_hello(peer, socket, deadline_ns, &hello, answer, error);
    }
    if (code == ERROR_NONE)
        code = secure_judge(peer->peers, peer->id, peer->tls, error);
    if (code == ERROR_NONE)
        code = check_secret(secrets, &hello, answer, error);
    if (code != ERROR_NONE)
        return code;
    other_cluster_note(peer->peers, &hello, answer);
    return handshake_judge_answer(peer, answer, error);
}

/* Also ends the TLS on it. */
static void hang_up(struct peer *peer, int *socket)
{
    if (peer->tls != NULL) {
        tls_close(peer->tls);
        (void)!tls_send(peer->tls, *socket);
    }
    door_hang_up(socket);
    tls_stream_destroy(peer->tls);
    peer->tls = NULL;
}

/* Connects and shakes hands. Blocks. */
static enum error_code open_connection(struct peer *peer, int *socket, struct hello *answer,
                                       struct error *error)
{
    u64 deadline_ns = clock_monotonic_ns() + peer->peers->options.handshake_ns_max;
    enum error_code code = door_call(&peer->peers->door, &peer->resolver, peer->called, peer->wake,
                                     deadline_ns, socket, error);
    if (code != ERROR_NONE)
        return code;
    socket_tune(*socket, false);
    code = secure_call(peer, *socket, deadline_ns, error);
    if (code == ERROR_NONE)
        code = shake_hands(peer, *socket, deadline_ns, answer, error);
    if (code != ERROR_NONE)
        hang_up(peer, socket);
    return code;
}

static void post(struct peer *peer, enum mail_kind kind)
{
    struct mail *mail = mail_create(kind);
    mail->as.peer = peer->id;
    (void)mail_post(peer->peers->slot, mail);
}

static bool has_shown_old_limits(struct peer *peer)
{
    return limit_changes(peer->peers) != peer->shown_limit_changes;
}

/* From now on the server's thread sends on it. */
static void publish(struct peer *peer, int socket, const struct hello *answer)
{
    struct peers *peers = peer->peers;
    u64 own_max = peers->options.frame_bytes_max;
    u64 its_max =
        answer->limits.frame_bytes > FRAME_HEAD_SIZE_MAX ? answer->limits.frame_bytes : own_max;
    peer_learn_limits_from_reply(peer, answer);
    mutex_lock(&peer->lock);
    peer->outgoing = socket;
    peer->outgoing_start = answer->start_count;
    peer->outgoing_start_id = answer->starts[0];
    peer->outgoing_frame_bytes_max = u64_min(own_max, its_max);
    peer->outgoing_directory = answer->directory_id;
    peer->outgoing_since_ns = clock_monotonic_ns();
    peer->outgoing_broken = peer->dial_changed || !secure_allows(peers, peer->tls);
    peer->said = (struct pulse){0};
    mutex_unlock(&peer->lock);
    /* What this server shows may have become another while hands were shaken: once more then. */
    if (handshake_hello(peers, peer->id).readmitted != peer->shown_readmitted ||
        has_shown_old_limits(peer)) {
        mutex_lock(&peer->lock);
        peer->outgoing_broken = true;
        mutex_unlock(&peer->lock);
    }
    REPORT_LIMITED(peers->report, &peer->calls, REPORT_INFO, "peers",
                   "connected to server %" PRIu32 " at %s%s", peer->id, peer->called,
                   peer->tls != NULL ? " with TLS" : "");
    post(peer, MAIL_CONNECTED);
}

/* Sends what is queued until the connection breaks or all is to stop. Returns what has become of
 * the connection. Blocks. */
static const char *pump(struct peer *peer, int socket, struct link_watch *watch)
{
    u64 empty_since_ns = clock_monotonic_ns();
    u64 look_ns = empty_since_ns + LINK_WATCH_INTERVAL_NS;
    link_watch_connected(watch, socket, empty_since_ns);
    while (!peers_stopping(peer->peers)) {
        bool room = false;
        if (clock_monotonic_ns() >= look_ns) {
            /* At least an election timeout, or closing the connection could cause an election. */
            u64 patience_ns = atomic_load(&peer->peers->pulse_ns_max) / 2;
            if (link_watch_gives_up(watch, socket, patience_ns, clock_monotonic_ns()))
                return "the remote host stopped responding";
            look_ns = clock_monotonic_ns() + LINK_WATCH_INTERVAL_NS;
        }
        u64 held_ns = 0;
        enum push push = peer_push(peer, &room, &held_ns);
        if (room)
            post(peer, MAIL_ROOM);
        if (push == PUSH_BROKEN)
            break;
        if (push != PUSH_EMPTY)
            empty_since_ns = 0;
        else if (empty_since_ns == 0)
            empty_since_ns = clock_monotonic_ns();
        if (push == PUSH_MORE)
            continue;
        /* The other side says nothing on this connection: anything to read is its end. */
        short events = (short)(POLLIN | POLLRDHUP | (push == PUSH_BLOCKED ? POLLOUT : 0));
        u64 pulse_ns = 0;
        u64 until_ns = look_ns;
        if (peer_beat(peer, &pulse_ns))
            until_ns = u64_min(until_ns, clock_monotonic_ns() + pulse_ns);
        if (push == PUSH_HELD)
            until_ns = u64_min(until_ns, held_ns);
        if (push == PUSH_EMPTY)
            until_ns = u64_min(until_ns, peer_trim(peer, empty_since_ns));
        if (socket_wait(socket, events, peer->wake, until_ns) != SOCKET_READY)
            continue;
        u8 byte;
        ssize_t got = recv(socket, &byte, 1, MSG_DONTWAIT | MSG_PEEK);
        if (got >= 0 || (errno != EAGAIN && errno != EINTR))
            break;
    }
    return socket_fate(socket);
}

/* A follower starts an election when its leader's connection ends. So one that is renewed only to
 * announce other limits stays open in `*retired`, until the peer has replaced it with the next. */
static void retract(struct peer *peer, const char *fate, int *retired)
{
    struct peers *peers = peer->peers;
    bool renews = has_shown_old_limits(peer);
    door_hang_up(retired);
    mutex_lock(&peer->lock);
    peer_queue_clear_locked(peer);
    if (renews) {
        *retired = peer->outgoing;
        peer->outgoing = -1;
        tls_stream_destroy(peer->tls);
        peer->tls = NULL;
        fate = "renewed to announce changed limits";
    }
    hang_up(peer, &peer->outgoing);
    peer->outgoing_lost_ns = clock_monotonic_ns();
    bool room = peer_has_room_again_locked(peer);
    mutex_unlock(&peer->lock);
    if (room && !peers_stopping(peers))
        post(peer, MAIL_ROOM);
    if (!peers_stopping(peers))
        REPORT_LIMITED(peers->report, &peer->calls, REPORT_INFO, "peers",
                       "the connection to server %" PRIu32 " closed: %s", peer->id, fate);
}

/* Says why there is no connection, when that is news. */
static void complain(struct peer *peer, struct said *said, const struct error *error)
{
    REPORT_IF_NEW(said, error->text, peer->peers->report, &peer->calls,
                  peer->joining ? REPORT_INFO : REPORT_WARN,
                  "no connection to server %" PRIu32 " at %s, retrying: %s", peer->id, peer->called,
                  error->text);
}

/* Whether it is to be called at all. */
static bool is_wanted(struct peer *peer)
{
    mutex_lock(&peer->lock);
    bool wanted = peer->member || clock_monotonic_ns() < peer->wanted_ns + PEER_WANTED_NS;
    mutex_unlock(&peer->lock);
    return wanted;
}

/* Nobody, or somebody else, answers there: next time it is called at the other place, if there is
 * one. Returns which it was. */
static u32 look_elsewhere(struct peer *peer)
{
    mutex_lock(&peer->lock);
    u32 turn = peer->turn;
    peer->turn = peer->address[1][0] != '\0' ? 1 - turn : 0;
    mutex_unlock(&peer->lock);
    return turn;
}

static void choose_address(struct peer *peer)
{
    mutex_lock(&peer->lock);
    peer->dial_changed = false;
    mutex_unlock(&peer->lock);
    peer_address(peer, peer->called);
}

void writer_run(void *argument)
{
    struct peer *peer = argument;
    const struct peers_options *options = &peer->peers->options;
    u64 wait_ns = options->reconnect_ns_min;
    struct said said[2] = {{.text = ""}, {.text = ""}};
    struct link_watch watch = {0};
    int retired = -1;
    while (!peers_stopping(peer->peers)) {
        if (!is_wanted(peer)) {
            (void)socket_wait(-1, 0, peer->wake, UINT64_MAX);
            continue;
        }
        choose_address(peer);
        if (peer->called[0] == '\0') {
            (void)socket_wait(-1, 0, peer->wake, clock_monotonic_ns() + options->reconnect_ns_max);
            continue;
        }
        int socket;
        struct hello answer;
        struct error error;
        enum error_code code = open_connection(peer, &socket, &answer, &error);
        if (code == ERROR_BUSY)
            continue;
        u64 since_ns = clock_monotonic_ns();
        if (code == ERROR_NONE) {
            said[0].text[0] = said[1].text[0] = '\0';
            publish(peer, socket, &answer);
            retract(peer, pump(peer, socket, &watch), &retired);
        } else {
            door_hang_up(&retired);
            complain(peer, &said[look_elsewhere(peer)], &error);
        }
        if (peers_stopping(peer->peers))
            break;
        if (retired >= 0 && has_shown_old_limits(peer))
            continue;
        /* A connection that did not last is as bad as none. */
        if (clock_monotonic_ns() - since_ns > options->reconnect_ns_max)
            wait_ns = options->reconnect_ns_min;
        if (peer->joining)
            wait_ns = u64_min(wait_ns, JOINING_PAUSE_NS);
        if (socket_wait(-1, 0, peer->wake, clock_monotonic_ns() + wait_ns) == SOCKET_WOKEN)
            wait_ns = options->reconnect_ns_min;
        else
            wait_ns = u64_min(wait_ns * 2, options->reconnect_ns_max);
    }
    door_hang_up(&retired);
}
