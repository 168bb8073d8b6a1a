/* connection.c - see connection.h. */
#include "server/clients/connection/connection.h"

#include <arpa/inet.h>
#include <stdio.h>

#include "common/memory.h"
#include "common/sockets.h"
#include "common/tls.h"
#include "server/clients/connection/gateway_lane.h"
#include "server/clients/connection/transaction.h"

struct connection *connection_create(int fd, u64 id, u64 now_ns, struct account *account)
{
    struct connection *connection = memory_alloc_zero(1, sizeof(*connection));
    atomic_init(&connection->references, 1);
    connection->id = id;
    connection->created_ns = now_ns;
    connection->active_ns = now_ns;
    replies_init(&connection->replies, fd, account, sizeof(*connection));
    return connection;
}

void connection_hold(struct connection *connection, u32 count)
{
    atomic_fetch_add_explicit(&connection->references, count, memory_order_relaxed);
}

static bool drop_references(struct connection *connection, u32 count)
{
    return atomic_fetch_sub_explicit(&connection->references, count, memory_order_acq_rel) == count;
}

static void destroy(struct connection *connection)
{
    replies_deinit(&connection->replies);
    if (connection->is_link)
        memory_free(connection->gateway_link);
    memory_free(connection->library_name);
    memory_free(connection->library_version);
    memory_free(connection);
}

void connection_release(struct connection *connection, u32 count)
{
    if (!drop_references(connection, count))
        return;
    struct connection *link = connection_is_lane(connection) ? connection_link(connection) : NULL;
    destroy(connection);
    if (link != NULL && drop_references(link, 1))
        destroy(link);
}

struct connection *connection_link(const struct connection *lane)
{
    return lane->replies.gateway->stream.link;
}

void connection_list(struct connection **first, struct connection *connection)
{
    connection->previous = NULL;
    connection->next = *first;
    if (*first != NULL)
        (*first)->previous = connection;
    *first = connection;
}

void connection_unlist(struct connection **first, struct connection *connection)
{
    *(connection->previous != NULL ? &connection->previous->next : first) = connection->next;
    if (connection->next != NULL)
        connection->next->previous = connection->previous;
}

int connection_socket(const struct connection *connection)
{
    bool is_carried = connection_is_lane(connection) && !connection_is_closed(connection);
    return (is_carried ? connection_link(connection) : connection)->replies.fd;
}

u64 connection_input_age_ns(const struct connection *connection, u64 now_ns)
{
    u64 age_ns = sockets_input_age_ns(connection_socket(connection));
    /* The socket of a link also carries other lanes and heartbeats. */
    return connection_is_lane(connection)
               ? u64_max(age_ns, now_ns - connection->replies.gateway->stream.input_ns)
               : age_ns;
}

bool connection_has_input(const struct connection *connection)
{
    const struct replies *replies = &connection->replies;
    return (replies->tls != NULL && tls_has_input(replies->tls)) || replies_has_input(replies);
}

bool connection_cork(const struct connection *connection, bool corked)
{
    return !connection_is_lane(connection) && sockets_cork(connection->replies.fd, corked);
}

void connection_end(struct connection *connection, enum end_reason why)
{
    if (why <= connection->replies.ending || connection_is_closed(connection))
        return;
    connection_hold_input(connection, false);
    replies_set_phase(&connection->replies, end_phase(why), why);
}

void connection_hold_input(struct connection *connection, bool holds)
{
    if (connection->replies.phase != (holds ? PHASE_OPEN : PHASE_HELD))
        return;
    if (connection_is_holding(connection))
        replies_set_wait(&connection->replies, WAIT_OVER);
    replies_set_phase(&connection->replies, holds ? PHASE_HELD : PHASE_OPEN, END_NONE);
}

bool connection_has_left(struct connection *connection)
{
    struct replies *replies = &connection->replies;
    mutex_lock(&replies->lock);
    bool has_left = replies->phase == PHASE_CLOSED || replies->link != LINK_UP ||
                    (replies->gateway != NULL && replies->gateway->stream.has_left) ||
                    sockets_has_hung_up(connection_socket(connection));
    mutex_unlock(&replies->lock);
    return has_left;
}

void connection_give_slots(struct connection *connection, struct command *first,
                           const struct continuation *then, u32 argument)
{
    for (struct command *command = first; command != NULL; command = command->next)
        command->owner = connection;
    connection_hold(connection, replies_give_slots(&connection->replies, first, then, argument,
                                                   connection_is_muted(connection)));
}

void connection_reply(struct connection *connection, const void *bytes, size_t size)
{
    const struct slot_reply reply = {.value = bytes, .size = size};
    replies_put_local(&connection->replies, &reply, connection_is_muted(connection));
}

void connection_mark(struct connection *connection, u64 offset, bool keeps)
{
    struct gateway_lane *lane = connection->replies.gateway;
    bool is_pinned = lane->pins != 0 || connection->is_monitor || connection->watch != NULL ||
                     connection->ear != NULL;
    ASSERT(offset >= lane->marked && !gateway_lane_is_resuming(lane));
    lane->marked = offset;
    if (!keeps)
        lane->checkpoint = offset;
    u8 mark[GATEWAY_RECORD_HEAD_SIZE + GATEWAY_MARK_SIZE];
    gateway_record_head(mark, GATEWAY_MARK, GATEWAY_MARK_SIZE);
    store_u64(mark + GATEWAY_RECORD_HEAD_SIZE, offset);
    mark[sizeof(mark) - 1] = (u8)((keeps ? MARK_KEEP : 0) | (is_pinned ? MARK_PINNED : 0));
    buffer_append(&lane->records, mark, sizeof(mark));
    replies_put_records(&connection->replies);
}

void connection_repeat_mark(struct connection *connection)
{
    const struct gateway_lane *lane = connection->replies.gateway;
    if (!gateway_lane_is_resuming(lane))
        connection_mark(connection, lane->marked, lane->marked > lane->checkpoint);
}

void connection_note_input(struct connection *connection)
{
    const struct connection_holdings *holdings = &connection->holdings;
    const struct suspension *suspension = connection->suspension;
    const struct input *input = &connection->input;
    u64 bytes = sizeof(*connection) + input->bytes.capacity + connection->listens.memory +
                holdings->blocked + holdings->tracking + holdings->watch + holdings->labels +
                transaction_memory(connection->transaction);
    if (suspension != NULL)
        bytes += sizeof(*suspension) + suspension->result.capacity + suspension->keys.capacity;
    if (input->parser != NULL)
        bytes += sizeof(*input->parser) + resp_parser_memory(input->parser);
    if (connection_is_lane(connection))
        bytes += gateway_lane_memory(connection->replies.gateway);
    if (connection->replies.tls != NULL)
        bytes += tls_memory(connection->replies.tls);
    if (connection->is_link)
        bytes += sizeof(struct gateway_link) +
                 connection->gateway_link->capacity * sizeof(struct connection *);
    if (bytes != connection->replies.input_bytes)
        replies_set_input_bytes(&connection->replies, bytes);
}

void connection_end_suspension(struct connection *connection)
{
    if (connection->suspension == NULL)
        return;
    buffer_deinit(&connection->suspension->result);
    buffer_deinit(&connection->suspension->keys);
    memory_free(connection->suspension);
    connection->suspension = NULL;
}

void connection_drop_input(struct connection *connection)
{
    struct input *input = &connection->input;
    buffer_deinit(&input->bytes);
    input->start = 0;
    if (input->parser != NULL)
        resp_parser_deinit(input->parser);
    memory_free(input->parser);
    input->parser = NULL;
    connection_end_suspension(connection);
    transaction_destroy(connection->transaction);
    connection->transaction = NULL;
    memory_free(connection->login.saved);
    connection->login.saved = NULL;
    connection_note_input(connection);
}

struct connection_progress connection_progress(struct connection *connection)
{
    return (struct connection_progress){connection->commands, connection->input.received,
                                        replies_measure(&connection->replies).sent_bytes};
}

bool connection_is_quiet(struct connection *connection)
{
    const struct replies_measures measures = replies_measure(&connection->replies);
    return measures.slots == 0 && measures.output_bytes == 0 &&
           connection->replies.wait != WAIT_TURN;
}

bool connection_is_in_transaction(struct connection *connection)
{
    if (connection->transaction != NULL || !connection->input.has_watch)
        return connection->transaction != NULL;
    const struct replies_measures measures = replies_measure(&connection->replies);
    return measures.watches_keys || measures.slots > 0;
}

void connection_address(const struct connection *connection, bool peer, char *text, size_t size)
{
    const struct gateway_lane *lane = connection->replies.gateway;
    if (peer && lane != NULL && lane->attach.address[0] != '\0') {
        (void)snprintf(text, size, "%s", lane->attach.address);
        return;
    }
    struct sockaddr_storage address = {0};
    char host[INET6_ADDRSTRLEN] = "?";
    bool is_known = sockets_address(connection_socket(connection), peer, &address);
    const struct sockaddr_in *v4 = (const void *)&address;
    const struct sockaddr_in6 *v6 = (const void *)&address;
    u16 port = 0;
    if (is_known && address.ss_family == AF_INET) {
        (void)inet_ntop(AF_INET, &v4->sin_addr, host, sizeof(host));
        port = ntohs(v4->sin_port);
    } else if (is_known && address.ss_family == AF_INET6) {
        (void)inet_ntop(AF_INET6, &v6->sin6_addr, host, sizeof(host));
        port = ntohs(v6->sin6_port);
    }
    (void)snprintf(text, size, address.ss_family == AF_INET6 ? "[%s]:%u" : "%s:%u", host, port);
}
