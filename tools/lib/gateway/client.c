/* client.c - a client's socket, its memory, and its beginning and end. */
#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>

#include "common/clock.h"
#include "common/memory.h"
#include "tools/lib/gateway/inside.h"

/* How long a client that has sent nothing to any server waits for one, and how long a closing
 * client may leave its output unread. */
constexpr u64 TIMEOUT_NS = 60 * NS_PER_S;
constexpr u64 LINGER_NS_MIN = 100 * NS_PER_MS;
/* With this much space in its queue, input is read there without a copy. */
constexpr size_t DIRECT_READ_MIN = 16 * KIB;
constexpr u64 TRIM_BYTES_MIN = 4 * MIB;

/* ---- beginning ---- */

/* False if the connection has been reset. */
static bool describe_peer(int fd, char address[GATEWAY_ADDRESS_SIZE])
{
    struct sockaddr_storage peer = {};
    const struct sockaddr_in *v4 = (const void *)&peer;
    const struct sockaddr_in6 *v6 = (const void *)&peer;
    char host[INET6_ADDRSTRLEN] = "";
    if (!sockets_address(fd, true, &peer))
        return false;
    if (peer.ss_family == AF_INET) {
        (void)inet_ntop(AF_INET, &v4->sin_addr, host, sizeof(host));
        (void)snprintf(address, GATEWAY_ADDRESS_SIZE, "%s:%u", host, ntohs(v4->sin_port));
    } else if (peer.ss_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr)) {
        (void)inet_ntop(AF_INET, v6->sin6_addr.s6_addr + 12, host, sizeof(host));
        (void)snprintf(address, GATEWAY_ADDRESS_SIZE, "%s:%u", host, ntohs(v6->sin6_port));
    } else if (peer.ss_family == AF_INET6) {
        (void)inet_ntop(AF_INET6, &v6->sin6_addr, host, sizeof(host));
        (void)snprintf(address, GATEWAY_ADDRESS_SIZE, "[%s]:%u", host, ntohs(v6->sin6_port));
    }
    return true;
}

void gateway_adopt(struct gateway *gateway, int fd)
{
    static const char full[] = "-ERR max number of clients reached\r\n";
    struct gate_client *client = memory_alloc(sizeof(*client));
    *client =
        (struct gate_client){.tag = GATE_TAG_CLIENT, .fd = fd, .interest = EPOLLIN | EPOLLRDHUP};
    gateway->now_ns = clock_monotonic_ns();
    gateway->counters.accepted++;
    bool is_taken = gateway->stop_ns == 0 && describe_peer(fd, client->address);
    if (is_taken && (gateway->counters.clients >= gateway->clients_max ||
                     !poller_add(&gateway->poller, fd, client->interest, client))) {
        gate_client_note_drop(gateway, client->address, DROP_CAPACITY);
        (void)sockets_send(fd, full, sizeof(full) - 1);
        is_taken = false;
    }
    if (!is_taken) {
        sockets_close(fd);
        memory_free(client);
        return;
    }
    gate_list_init(&client->in_all);
    gate_list_init(&client->in_state);
    gate_list_init(&client->in_senders);
    gate_list_init(&client->in_flushes);
    gate_list_append(&gateway->all, &client->in_all);
    gateway->counters.clients++;
    *gate_account(gateway) += sizeof(*client);
    gate_wait(gateway, client, gateway->now_ns);
}

/* ---- end ---- */

static bool is_served(const struct gate_client *client)
{
    return client->state == GATE_WAITING || client->state == GATE_ATTACHED;
}

void gate_client_note_drop(struct gateway *gateway, const char *address,
                           enum gateway_drop_cause cause)
{
    static const char *const words[] = {
#define X(name, label, text) [name] = (text),
        GATEWAY_DROP_CAUSES(X)
#undef X
    };
    gateway->counters.dropped[cause]++;
    REPORT_LIMITED(gateway->options.report, &gateway->drop_lines[cause], REPORT_WARN, GATE_ROOM,
                   "client disconnected: %s client=%s", words[cause],
                   address[0] != '\0' ? address : "unix");
}

/* Frees all that only a server could use. */
static void end_service(struct gateway *gateway, struct gate_client *client)
{
    gate_withdraw(gateway, client);
    gate_queue_deinit(&client->input, gate_account(gateway));
    gate_queue_deinit(&client->farewell, gate_account(gateway));
    gate_cookies_clear(&client->cookies, gate_account(gateway));
}

void gate_client_close(struct gateway *gateway, struct gate_client *client)
{
    end_service(gateway, client);
    client->state = GATE_CLOSING;
    client->state_ns = gateway->now_ns;
    gate_list_append(&gateway->flushes, &client->in_flushes);
}

void gate_client_destroy(struct gateway *gateway, struct gate_client *client)
{
    ASSERT(client->state != GATE_CLOSED);
    if (is_served(client))
        end_service(gateway, client);
    sockets_close(client->fd);
    client->fd = -1;
    client->state = GATE_CLOSED;
    gate_queue_deinit(&client->output, gate_account(gateway));
    *gate_account(gateway) -= sizeof(*client);
    gateway->counters.clients--;
    gate_list_remove(&client->in_all);
    gate_list_remove(&client->in_flushes);
    gate_list_append(&gateway->closed, &client->in_state);
}

/* The input has ended. If `is_gone`, the client cannot receive either. The server still finishes
 * the commands that were read, as it does for a direct client. */
static void leave(struct gateway *gateway, struct gate_client *client, bool is_gone)
{
    if (client->left_ns == 0)
        client->left_ns = gateway->now_ns;
    bool expects_nothing = client->output.size == 0 &&
                           (!is_served(client) || gate_input_end(client) == client->delivered);
    if (is_gone || expects_nothing) {
        sockets_close(client->fd);
        client->fd = -1;
    }
    gate_list_append(&gateway->flushes, &client->in_flushes);
    if (client->state == GATE_ATTACHED)
        gate_offer(client);
    else if (client->state == GATE_WAITING && !gate_needs_server(gateway, client))
        gate_client_close(gateway, client);
    else if (client->state == GATE_LINGERING)
        gate_client_destroy(gateway, client);
}

/* ---- the socket ---- */

static bool has_backlog(const struct gate_client *client)
{
    u64 from = client->state == GATE_ATTACHED ? client->attachment.cursor : client->sent;
    return is_served(client) && gate_input_end(client) - from >= GATE_BACKLOG_MAX;
}

void gate_client_update_interest(struct gateway *gateway, struct gate_client *client)
{
    u32 interest = client->released > 0 ? EPOLLOUT : 0;
    if (client->left_ns == 0)
        interest |= has_backlog(client) ? EPOLLRDHUP : EPOLLIN | EPOLLRDHUP;
    if (client->fd >= 0 && interest != client->interest &&
        poller_change(&gateway->poller, client->fd, interest, client))
        client->interest = interest;
}

static void receive(struct gateway *gateway, struct gate_client *client)
{
    struct gate_queue *input = &client->input;
    bool is_direct = gate_queue_space(input) >= DIRECT_READ_MIN;
    ssize_t size = is_direct ? sockets_receive(client->fd, gate_queue_front(input) + input->size,
                                               u64_min(gate_queue_space(input), GATE_READ_SIZE))
                             : sockets_receive(client->fd, gateway->scratch, GATE_READ_SIZE);
    if (size == 0 || (size < 0 && errno != EAGAIN))
        leave(gateway, client, size < 0);
    if (size <= 0 || !is_served(client))
        return;
    if (gate_input_end(client) == client->delivered)
        client->waits_ns = gateway->now_ns;
    if (is_direct)
        input->size += (size_t)size;
    else
        gate_queue_append(input, gateway->scratch, (size_t)size, gate_account(gateway));
    gateway->counters.input_bytes += (u64)size;
    if (client->state == GATE_ATTACHED)
        gate_offer(client);
}

void gate_client_serve(struct gateway *gateway, struct gate_client *client, u32 events)
{
    if (client->fd < 0)
        return;
    if ((events & EPOLLOUT) != 0)
        gate_list_append(&gateway->flushes, &client->in_flushes);
    bool has_failed = (events & (EPOLLHUP | EPOLLERR)) != 0;
    /* After a close, only a socket's buffer is left to read, and the time of leaving matters. */
    bool has_closed = has_failed || (events & EPOLLRDHUP) != 0;
    if (client->left_ns != 0) {
        if (has_failed)
            leave(gateway, client, true);
    } else if (has_closed || ((events & EPOLLIN) != 0 && !has_backlog(client))) {
        receive(gateway, client);
    } else {
        gate_list_append(&gateway->flushes, &client->in_flushes); /* to stop reading */
    }
}

static void send_released(struct gateway *gateway, struct gate_client *client)
{
    size_t size = client->released;
    if (client->fd >= 0) {
        ssize_t sent = sockets_send(client->fd, gate_queue_front(&client->output), size);
        if (sent < 0 && errno == EAGAIN)
            return;
        if (sent < 0) {
            leave(gateway, client, true);
        } else {
            size = (size_t)sent;
            gateway->counters.output_bytes += size;
        }
    }
    gate_queue_drop(&client->output, size);
    client->released -= size;
    if (client->state == GATE_CLOSING)
        client->state_ns = gateway->now_ns;
}

void gate_client_flush(struct gateway *gateway, struct gate_client *client)
{
    if (client->released > 0)
        send_released(gateway, client);
    if (client->state == GATE_ATTACHED)
        gate_grant_output(client);
    if (client->state == GATE_CLOSING && client->released == 0) {
        if (client->left_ns != 0) {
            gate_client_destroy(gateway, client);
            return;
        }
        sockets_shut_output(client->fd);
        client->state = GATE_LINGERING;
        client->state_ns = gateway->now_ns;
    }
    gate_client_update_interest(gateway, client);
}

/* ---- timeouts and memory ---- */

/* Whether the server cannot learn that the client is gone, because input waits ahead of LEAVE. */
static bool is_stuck(const struct gateway *gateway, const struct gate_client *client)
{
    return client->fd < 0 && !client->attachment.has_sent_leave &&
           gateway->now_ns - u64_max(client->left_ns, client->waits_ns) > GATE_LEAVE_NS;
}

static void apply_timeouts(struct gateway *gateway, struct gate_client *client)
{
    u64 age_ns = gateway->now_ns - client->state_ns;
    switch (client->state) {
    case GATE_WAITING:
        if (!gate_needs_server(gateway, client)) {
            gate_client_close(gateway, client);
        } else if (age_ns >= TIMEOUT_NS && client->sent == client->lane.offset) {
            gate_client_note_drop(gateway, client->address, DROP_NO_SERVER);
            if (gateway->cluster == 0) /* it has never had a server, so a HOST may be wrong */
                gate_tell_trouble(gateway, client);
            gate_client_close(gateway, client);
        }
        return;
    case GATE_ATTACHED:
        if (is_stuck(gateway, client))
            gate_client_destroy(gateway, client);
        return;
    case GATE_CLOSING:
        if (age_ns >= TIMEOUT_NS)
            gate_client_destroy(gateway, client);
        return;
    case GATE_LINGERING:
        if (age_ns >= TIMEOUT_NS ||
            (age_ns >= LINGER_NS_MIN && sockets_unacknowledged(client->fd) == 0))
            gate_client_destroy(gateway, client);
        return;
    case GATE_CLOSED:
        UNREACHABLE();
    }
}

static void trim(struct gateway *gateway, struct gate_client *client)
{
    gate_queue_trim(&client->input, gate_account(gateway));
    gate_queue_trim(&client->output, gate_account(gateway));
    gate_queue_trim(&client->held_cookies, gate_account(gateway));
    gate_queue_trim(&client->preamble, gate_account(gateway));
}

void gate_clients_sweep(struct gateway *gateway)
{
    u64 before = gateway->counters.memory_bytes;
    GATE_LIST_EACH (node, &gateway->all) {
        struct gate_client *client = CONTAINER_OF(node, struct gate_client, in_all);
        trim(gateway, client);
        apply_timeouts(gateway, client);
    }
    /* The measure is from before the trimming, so that a steady load returns nothing. */
    if (2 * before + TRIM_BYTES_MIN <= gateway->memory_peak) {
        memory_trim();
        gateway->memory_peak = before;
    }
}

u64 gate_client_memory(const struct gate_client *client)
{
    return sizeof(*client) + client->input.capacity + client->output.capacity +
           client->held_cookies.capacity + client->farewell.capacity + client->preamble.capacity +
           client->cookies.memory_bytes;
}

void gate_clients_limit_memory(struct gateway *gateway)
{
    gateway->memory_peak = u64_max(gateway->memory_peak, gateway->counters.memory_bytes);
    while (gateway->counters.memory_bytes > gateway->options.memory_bytes) {
        struct gate_client *largest = nullptr;
        GATE_LIST_EACH (node, &gateway->all) {
            struct gate_client *client = CONTAINER_OF(node, struct gate_client, in_all);
            trim(gateway, client);
            if (largest == nullptr || gate_client_memory(client) > gate_client_memory(largest))
                largest = client;
        }
        if (gateway->counters.memory_bytes <= gateway->options.memory_bytes)
            return;
        ASSERT(largest != nullptr);
        gate_client_note_drop(gateway, largest->address, DROP_MEMORY);
        gate_client_destroy(gateway, largest);
    }
}
