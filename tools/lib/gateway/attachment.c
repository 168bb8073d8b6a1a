/* attachment.c - a client's stay at one server: its beginning, its input and credit, and its end.
 */
#include "common/memory.h"
#include "common/seed.h"
#include "tools/lib/gateway/inside.h"

/* An attachment that lasted this long has not failed, even if it answered nothing. */
constexpr u64 STEADY_NS = NS_PER_S;
constexpr u64 RETRY_NS_MIN = 10 * NS_PER_MS;
constexpr u32 RETRY_DOUBLINGS_MAX = 4;
/* A lane is retired here, which leaves its last client enough epochs. */
constexpr u32 REUSED_EPOCH_MAX = UINT32_MAX / 2;

static void send_empty(struct gate_link *link, enum gateway_frame_kind kind, u32 number)
{
    gateway_frame_encode(&(struct gateway_frame){.kind = kind, .number = number}, &link->out);
}

/* ---- lanes and numbers ---- */

static struct gate_lane take_lane(struct gateway *gateway)
{
    struct gate_lane lane = {.offset = GATEWAY_FIRST_OFFSET};
    struct buffer *stack = &gateway->free_lanes;
    if (stack->size > 0) {
        stack->size -= sizeof(lane);
        memcpy(&lane, stack->data + stack->size, sizeof(lane));
    }
    while (lane.id == 0)
        lane.id = seed_draw();
    return lane;
}

/* Only a lane that its server has ended may be reused: nothing of it can be executed later. */
static void return_lane(struct gateway *gateway, const struct gate_client *client)
{
    struct gate_lane lane = client->lane;
    lane.offset = gate_input_end(client);
    if (lane.epoch < REUSED_EPOCH_MAX)
        buffer_append(&gateway->free_lanes, &lane, sizeof(lane));
}

/* 0: all are in use. */
static u32 take_number(struct gate_link *link)
{
    u32 number = link->first_free;
    if (number != 0) {
        link->first_free = link->slots[number - 1].next_free;
        return number;
    }
    if (link->slot_count == GATEWAY_ATTACHMENTS_MAX)
        return 0;
    if (link->slot_count == link->slot_capacity) {
        link->slot_capacity = (u32)u64_max(16, 2 * (u64)link->slot_capacity);
        link->slots = memory_resize(link->slots, link->slot_capacity * sizeof(*link->slots));
    }
    return ++link->slot_count;
}

static void free_number(struct gate_link *link, u32 number)
{
    link->slots[number - 1] = (struct gate_slot){.next_free = link->first_free};
    link->first_free = number;
}

/* ---- beginning ---- */

void gate_wait(struct gateway *gateway, struct gate_client *client, u64 retry_ns)
{
    client->state = GATE_WAITING;
    client->state_ns = gateway->now_ns;
    client->retry_ns = retry_ns;
    gate_list_append(&gateway->waiting, &client->in_state);
    gateway->waiting_count++;
    gateway->attach_ns = u64_min(gateway->attach_ns, retry_ns);
}

bool gate_needs_server(const struct gateway *gateway, const struct gate_client *client)
{
    if (client->left_ns != 0 && (gate_input_end(client) == client->delivered ||
                                 gateway->now_ns - client->left_ns > GATE_LEAVE_NS))
        return false;
    /* A close says that the unanswered commands had no effect, so a stop must learn the others. */
    return gateway->stop_ns == 0 || client->sent > client->delivered;
}

/* The progress for a frame that is sent now. */
static struct gateway_progress progress_of(const struct gateway *gateway,
                                           struct gate_client *client)
{
    if (client->sent == client->delivered) {
        client->known_index = gateway->commit_index;
        client->later.offset = 0;
    }
    return (struct gateway_progress){client->delivered, client->known_index};
}

static void send_attach(struct gateway *gateway, struct gate_client *client)
{
    bool waits = gate_input_end(client) > client->delivered;
    u64 waited_ms = waits ? (gateway->now_ns - client->waits_ns) / NS_PER_MS : 0;
    struct gateway_frame frame = {
        .kind = GATEWAY_ATTACH,
        .number = client->attachment.number,
        .attach = {.lane = client->lane.id,
                   .epoch = client->lane.epoch,
                   .preamble_size = (u32)u64_min(client->preamble.size, UINT32_MAX),
                   .start = client->start,
                   .resent_end = client->sent,
                   .progress = progress_of(gateway, client),
                   .message_position = client->message_position,
                   .waited_ms = (u32)u64_min(waited_ms, UINT32_MAX)}};
    memcpy(frame.attach.address, client->address, sizeof(client->address));
    gateway_frame_encode(&frame, &client->attachment.link->out);
}

bool gate_attach(struct gateway *gateway, struct gate_client *client, struct gate_link *link)
{
    ASSERT(client->state == GATE_WAITING && link->state == GATE_UP);
    u32 number = take_number(link);
    if (number == 0)
        return false;
    gate_withdraw(gateway, client);
    if (client->lane.id == 0) {
        client->lane = take_lane(gateway);
        client->start = client->delivered = client->sent = client->lane.offset;
    } else {
        gate_cookies_write(&client->cookies, &client->preamble, gate_account(gateway));
        gate_queue_append(&client->preamble, GATEWAY_RESUME, sizeof(GATEWAY_RESUME) - 1,
                          gate_account(gateway));
        gateway->counters.resumed++;
        gateway->counters.resent_bytes += client->sent - client->start;
    }
    client->lane.epoch++;
    client->state = GATE_ATTACHED;
    client->state_ns = gateway->now_ns;
    client->attachment = (struct gate_attachment){
        .link = link, .number = number, .credit = GATEWAY_WINDOW, .cursor = client->start};
    link->slots[number - 1] = (struct gate_slot){.client = client, .is_used = true};
    gate_list_append(&link->clients, &client->in_state);
    link->client_count++;
    link->owes_drain |= gateway->stop_ns != 0;
    send_attach(gateway, client);
    gate_offer(client);
    return true;
}

/* ---- input ---- */

static u64 unsent_size(const struct gate_client *client)
{
    return client->preamble.size + (gate_input_end(client) - client->attachment.cursor);
}

static bool owes_leave(const struct gate_client *client)
{
    return client->left_ns != 0 && !client->attachment.has_sent_leave && unsent_size(client) == 0;
}

void gate_offer(struct gate_client *client)
{
    const struct gate_attachment *attachment = &client->attachment;
    if ((attachment->credit > 0 && unsent_size(client) > 0) || attachment->owes_progress ||
        owes_leave(client))
        gate_list_append(&attachment->link->senders, &client->in_senders);
}

static void send_input(struct gateway *gateway, struct gate_client *client)
{
    struct gate_attachment *attachment = &client->attachment;
    struct buffer *out = &attachment->link->out;
    u64 size = u64_min(u64_min(unsent_size(client), attachment->credit), GATEWAY_PAYLOAD_MAX);
    if (size == 0 && !attachment->owes_progress)
        return;
    gateway_frame_encode(&(struct gateway_frame){.kind = GATEWAY_INPUT,
                                                 .number = attachment->number,
                                                 .progress = progress_of(gateway, client),
                                                 .payload_size = (u32)size},
                         out);
    attachment->owes_progress = false;
    attachment->credit -= size;
    u64 of_preamble = u64_min(size, client->preamble.size);
    if (of_preamble > 0) {
        buffer_append(out, gate_queue_front(&client->preamble), of_preamble);
        gate_queue_drop(&client->preamble, of_preamble);
        size -= of_preamble;
    }
    if (size > 0)
        buffer_append(out, gate_queue_front(&client->input) + (attachment->cursor - client->start),
                      size);
    attachment->cursor += size;
    if (attachment->cursor <= client->sent)
        return;
    if (client->later.offset == 0 && client->known_index < gateway->commit_index) {
        client->later.offset = client->sent;
        client->later.index = gateway->commit_index;
    }
    client->sent = attachment->cursor;
}

void gate_frame_input(struct gateway *gateway, struct gate_link *link, size_t room)
{
    size_t limit = link->out.size + room;
    while (!gate_list_is_empty(&link->senders) && link->out.size < limit) {
        struct gate_client *client =
            CONTAINER_OF(link->senders.next, struct gate_client, in_senders);
        gate_list_remove(&client->in_senders);
        send_input(gateway, client);
        if (owes_leave(client)) {
            send_empty(link, GATEWAY_LEAVE, client->attachment.number);
            client->attachment.has_sent_leave = true;
        }
        gate_offer(client);
        gate_client_update_interest(gateway, client);
    }
}

void gate_grant_output(struct gate_client *client)
{
    struct gate_attachment *attachment = &client->attachment;
    if (attachment->ungranted < GATEWAY_WINDOW / 4 || client->released > GATEWAY_WINDOW)
        return;
    gateway_frame_encode(&(struct gateway_frame){.kind = GATEWAY_CREDIT,
                                                 .number = attachment->number,
                                                 .credit = attachment->ungranted},
                         &attachment->link->out);
    attachment->ungranted = 0;
}

/* ---- end ---- */

void gate_withdraw(struct gateway *gateway, struct gate_client *client)
{
    gate_list_remove(&client->in_state);
    if (client->state == GATE_WAITING) {
        gateway->waiting_count--;
        return;
    }
    ASSERT(client->state == GATE_ATTACHED);
    struct gate_link *link = client->attachment.link;
    struct gate_slot *slot = &link->slots[client->attachment.number - 1];
    if (slot->is_used)
        send_empty(link, GATEWAY_ABANDON, client->attachment.number);
    slot->client = nullptr;
    link->client_count--;
    gate_list_remove(&client->in_senders);
    client->attachment = (struct gate_attachment){};
    client->output.size = client->released;
    gate_queue_deinit(&client->held_cookies, gate_account(gateway));
    gate_queue_deinit(&client->preamble, gate_account(gateway));
}

/* The first failure is retried at once. */
static u64 retry_delay_ns(const struct gate_client *client)
{
    return client->failures < 2
               ? 0
               : RETRY_NS_MIN << u64_min(client->failures - 2, RETRY_DOUBLINGS_MAX);
}

void gate_detach(struct gateway *gateway, struct gate_client *client, enum gate_detach_cause cause)
{
    if (client->is_pinned) {
        gate_client_note_drop(gateway, client->address, DROP_PINNED);
        gate_client_close(gateway, client);
        return;
    }
    if (cause == GATE_LEFT_SERVER || gateway->now_ns - client->state_ns >= STEADY_NS)
        client->failures = 0;
    if (cause != GATE_LEFT_SERVER)
        client->failures++;
    if (cause == GATE_SENT_AFRESH) {
        client->sent = client->delivered;
        client->later.offset = 0;
    }
    gate_withdraw(gateway, client);
    gate_wait(gateway, client, gateway->now_ns + retry_delay_ns(client));
    if (client->farewell.size > 0)
        gate_queue_append(&client->output, gate_queue_front(&client->farewell),
                          client->farewell.size, gate_account(gateway));
    client->released = client->output.size;
    gate_list_append(&gateway->flushes, &client->in_flushes);
    if (!gate_needs_server(gateway, client))
        gate_client_close(gateway, client);
}

static void take_detach(struct gateway *gateway, struct gate_client *client,
                        enum gateway_detach detach)
{
    switch (detach) {
    case DETACH_MOVE:
        gate_detach(gateway, client, GATE_SENT_AWAY);
        return;
    case DETACH_AFRESH:
        gate_detach(gateway, client, GATE_SENT_AFRESH);
        return;
    case DETACH_LOST:
        gate_client_note_drop(gateway, client->address, DROP_NOT_RESUMED);
        [[fallthrough]];
    case DETACH_CLOSE:
        gate_release_last(client);
        return_lane(gateway, client);
        gate_client_close(gateway, client);
        return;
    }
}

/* ---- frames from the server ---- */

const char *gate_take_frame(struct gateway *gateway, struct gate_link *link,
                            const struct gateway_frame *frame)
{
    if (frame->number > link->slot_count || !link->slots[frame->number - 1].is_used)
        return "a frame for no attachment";
    struct gate_client *client = link->slots[frame->number - 1].client;
    if (frame->kind == GATEWAY_DETACH)
        free_number(link, frame->number);
    if (client == nullptr) /* abandoned */
        return nullptr;
    struct gate_attachment *attachment = &client->attachment;
    if (frame->kind == GATEWAY_DETACH) {
        take_detach(gateway, client, frame->detach);
        return nullptr;
    }
    if (frame->kind == GATEWAY_CREDIT) {
        attachment->credit += frame->credit;
        gate_offer(client);
        return nullptr;
    }
    ASSERT(frame->kind == GATEWAY_OUTPUT);
    if (frame->payload_size > GATEWAY_WINDOW - attachment->ungranted)
        return "output without credit";
    attachment->ungranted += frame->payload_size;
    gate_list_append(&gateway->flushes, &client->in_flushes);
    return gate_take_output(gateway, client, frame->payload, frame->payload_size);
}
