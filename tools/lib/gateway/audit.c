/* audit.c - asserts the states and invariants that inside.h describes. */
#include "tools/lib/gateway/inside.h"

static void audit_attachment(const struct gate_client *client)
{
    const struct gate_attachment *attachment = &client->attachment;
    const struct gate_link *link = attachment->link;
    ASSERT(link != nullptr && link->state == GATE_UP);
    ASSERT(attachment->number >= 1 && attachment->number <= link->slot_count);
    ASSERT(link->slots[attachment->number - 1].client == client);
    ASSERT(client->lane.id != 0 && client->lane.epoch > 0);
    ASSERT(client->start <= attachment->cursor && attachment->cursor <= client->sent);
    ASSERT(attachment->ungranted <= GATEWAY_WINDOW);
    ASSERT(attachment->holds || attachment->record.missing > 0 ||
           (client->released == client->output.size && client->held_cookies.size == 0));
    bool has_input = client->preamble.size > 0 || attachment->cursor < gate_input_end(client);
    ASSERT(!attachment->has_sent_leave || (client->left_ns != 0 && !has_input));
    bool owes_leave = client->left_ns != 0 && !attachment->has_sent_leave && !has_input;
    if ((has_input && attachment->credit > 0) || attachment->owes_progress || owes_leave)
        ASSERT(!gate_list_is_empty(&client->in_senders));
}

static void audit_client(const struct gate_client *client)
{
    bool is_served = client->state == GATE_WAITING || client->state == GATE_ATTACHED;
    ASSERT(client->state != GATE_CLOSED);
    ASSERT(is_served == !gate_list_is_empty(&client->in_state));
    ASSERT(client->fd >= 0 || client->left_ns != 0);
    ASSERT(client->released <= client->output.size);
    if (is_served) {
        ASSERT(client->lane.offset <= client->start && client->start <= client->delivered);
        ASSERT(client->delivered <= client->sent && client->sent <= gate_input_end(client));
        ASSERT(client->later.offset == 0 || client->later.offset > client->delivered);
    } else {
        ASSERT(client->input.capacity == 0 && client->cookies.root == nullptr);
    }
    if (client->state == GATE_ATTACHED) {
        audit_attachment(client);
    } else {
        ASSERT(client->attachment.link == nullptr && gate_list_is_empty(&client->in_senders));
        ASSERT(client->released == client->output.size);
        ASSERT(client->held_cookies.size == 0 && client->preamble.size == 0);
    }
    ASSERT(client->state != GATE_WAITING || !client->is_pinned);
    ASSERT(client->state != GATE_LINGERING || (client->released == 0 && client->left_ns == 0));
    if (client->released > 0 && gate_list_is_empty(&client->in_flushes))
        ASSERT((client->interest & EPOLLOUT) != 0);
}

static u32 length_of(const struct gate_list *list)
{
    u32 length = 0;
    GATE_LIST_EACH (node, list)
        length++;
    return length;
}

static void audit_link(const struct gate_link *link)
{
    ASSERT((link->state == GATE_DOWN) == (link->fd < 0));
    ASSERT(link->state == GATE_UP || (link->slot_count == 0 && !link->status.is_ready));
    ASSERT(link->state != GATE_HANDSHAKE || (link->tls != nullptr && link->out.size == 0));
    u32 used = 0, attached = 0, unused = 0;
    for (u32 i = 0; i < link->slot_count; i++) {
        const struct gate_slot *slot = &link->slots[i];
        ASSERT(slot->client == nullptr || (slot->is_used && slot->client->attachment.link == link));
        used += slot->is_used;
        attached += slot->client != nullptr;
    }
    for (u32 number = link->first_free; number != 0; number = link->slots[number - 1].next_free)
        unused++;
    ASSERT(used + unused == link->slot_count);
    ASSERT(attached == link->client_count && attached == length_of(&link->clients));
}

void gateway_audit(const struct gateway *gateway)
{
    u64 memory_bytes = 0;
    u32 waiting = 0;
    GATE_LIST_EACH (node, &gateway->all) {
        const struct gate_client *client = CONTAINER_OF(node, struct gate_client, in_all);
        audit_client(client);
        ASSERT(client->known_index <= gateway->commit_index || client->state > GATE_ATTACHED);
        memory_bytes += gate_client_memory(client);
        waiting += client->state == GATE_WAITING;
    }
    ASSERT(memory_bytes == gateway->counters.memory_bytes);
    ASSERT(length_of(&gateway->all) == gateway->counters.clients);
    ASSERT(waiting == gateway->waiting_count && waiting == length_of(&gateway->waiting));
    for (u32 i = 0; i < gateway->link_count; i++)
        audit_link(gateway->links[i]);
    ASSERT(gateway->current == nullptr || gateway->current->state == GATE_UP);
}
