/* records.c - holds and releases the records of an attachment's output.
 *
 * Bytes for the client go straight into its output queue, behind the released ones. Releasing them
 * moves a boundary, and dropping them truncates the queue. */
#include "tools/lib/gateway/inside.h"

constexpr u32 POSITION_SIZE = 8;
constexpr u32 NAME_SIZE_SIZE = 4;

/* ---- releasing ---- */

static void apply_cookie(struct gateway *gateway, struct gate_client *client,
                         enum gateway_record_kind kind, const u8 *body, u32 size)
{
    u64 *account = gate_account(gateway);
    if (kind == GATEWAY_FAREWELL) {
        gate_queue_drop(&client->farewell, client->farewell.size);
        gate_queue_append(&client->farewell, body, size, account);
        return;
    }
    u32 name_size = load_u32(body);
    if (name_size == 0) {
        gate_cookies_clear(&client->cookies, account);
        gate_queue_deinit(&client->farewell, account);
    } else {
        gate_cookies_set(&client->cookies, body + NAME_SIZE_SIZE, name_size,
                         size - NAME_SIZE_SIZE - name_size, (u32)rng_next(&gateway->rng), account);
    }
}

static void release(struct gateway *gateway, struct gate_client *client)
{
    struct gate_attachment *attachment = &client->attachment;
    while (client->held_cookies.size > 0) {
        const u8 *record = gate_queue_front(&client->held_cookies);
        u32 size = load_u32(record + 1);
        apply_cookie(gateway, client, record[0], record + GATEWAY_RECORD_HEAD_SIZE, size);
        gate_queue_drop(&client->held_cookies, (size_t)GATEWAY_RECORD_HEAD_SIZE + size);
    }
    client->released = client->output.size;
    client->message_position = u64_max(client->message_position, attachment->held_position);
    attachment->holds = false;
}

static bool is_for_client(enum gateway_record_kind kind)
{
    return kind == GATEWAY_REPLY || kind == GATEWAY_PUSH || kind == GATEWAY_MESSAGE;
}

void gate_release_last(struct gate_client *client)
{
    const struct gate_record *record = &client->attachment.record;
    if (record->missing > 0 && is_for_client(record->head[0]))
        client->output.size -= record->size - record->missing;
    client->released = client->output.size;
}

static const char *take_mark(struct gateway *gateway, struct gate_client *client, u64 offset,
                             u8 flags)
{
    if (offset > client->attachment.cursor)
        return "a mark beyond the input";
    release(gateway, client);
    client->is_pinned = (flags & MARK_PINNED) != 0;
    if (offset > client->delivered) {
        client->delivered = offset;
        client->waits_ns = gateway->now_ns;
        client->failures = 0;
    }
    if (client->later.offset != 0 && client->later.offset <= client->delivered) {
        client->known_index = client->later.index;
        client->later.offset = 0;
    }
    if ((flags & MARK_KEEP) == 0 && offset > client->start) {
        gate_queue_drop(&client->input, offset - client->start);
        client->start = offset;
    }
    return nullptr;
}

/* ---- parsing ---- */

/* The size of a record's head, with the fixed part of its body. */
static u8 head_size_of(enum gateway_record_kind kind)
{
    return GATEWAY_RECORD_HEAD_SIZE + (kind == GATEWAY_MARK      ? GATEWAY_MARK_SIZE
                                       : kind == GATEWAY_MESSAGE ? POSITION_SIZE
                                                                 : 0);
}

static bool is_valid_head(enum gateway_record_kind kind, u32 size)
{
    switch (kind) {
    case GATEWAY_REPLY:
    case GATEWAY_FAREWELL:
    case GATEWAY_PUSH:
        return true;
    case GATEWAY_MARK:
        return size == GATEWAY_MARK_SIZE;
    case GATEWAY_COOKIE:
        return size >= NAME_SIZE_SIZE;
    case GATEWAY_MESSAGE:
        return size >= POSITION_SIZE;
    case GATEWAY_CONFIRM:
        return size == 0;
    }
    return false;
}

static const char *begin_body(struct gateway *gateway, struct gate_client *client)
{
    struct gate_record *record = &client->attachment.record;
    enum gateway_record_kind kind = record->head[0];
    u32 size = load_u32(record->head + 1);
    if (!is_valid_head(kind, size))
        return "a malformed record";
    record->size = record->missing = size - (record->head_size - GATEWAY_RECORD_HEAD_SIZE);
    if (kind == GATEWAY_COOKIE || kind == GATEWAY_FAREWELL)
        gate_queue_append(&client->held_cookies, record->head, GATEWAY_RECORD_HEAD_SIZE,
                          gate_account(gateway));
    return nullptr;
}

static const char *end_record(struct gateway *gateway, struct gate_client *client)
{
    struct gate_attachment *attachment = &client->attachment;
    struct gate_record *record = &attachment->record;
    const struct gate_queue *cookies = &client->held_cookies;
    const u8 *fixed = record->head + GATEWAY_RECORD_HEAD_SIZE;
    record->head_size = 0;
    switch ((enum gateway_record_kind)record->head[0]) {
    case GATEWAY_MARK:
        return take_mark(gateway, client, load_u64(fixed), fixed[8]);
    case GATEWAY_COOKIE:
        if (load_u32(gate_queue_front(cookies) + cookies->size - record->size) >
            record->size - NAME_SIZE_SIZE)
            return "a malformed cookie";
        [[fallthrough]];
    case GATEWAY_REPLY:
    case GATEWAY_FAREWELL:
        attachment->holds = true;
        return nullptr;
    case GATEWAY_MESSAGE:
        attachment->held_position = u64_max(attachment->held_position, load_u64(fixed));
        [[fallthrough]];
    case GATEWAY_PUSH:
        if (!attachment->holds)
            release(gateway, client);
        return nullptr;
    case GATEWAY_CONFIRM:
        attachment->owes_progress = true;
        gate_offer(client);
        return nullptr;
    }
    UNREACHABLE();
}

const char *gate_take_output(struct gateway *gateway, struct gate_client *client, const u8 *bytes,
                             size_t size)
{
    struct gate_record *record = &client->attachment.record;
    const char *fault = nullptr;
    while (size > 0 && fault == nullptr) {
        enum gateway_record_kind kind = record->head_size > 0 ? record->head[0] : bytes[0];
        size_t taken;
        if (record->missing > 0) {
            taken = u64_min(size, record->missing);
            gate_queue_append(is_for_client(kind) ? &client->output : &client->held_cookies, bytes,
                              taken, gate_account(gateway));
            record->missing -= (u32)taken;
        } else {
            taken = u64_min(size, (size_t)head_size_of(kind) - record->head_size);
            memcpy(record->head + record->head_size, bytes, taken);
            record->head_size += (u8)taken;
            if (record->head_size < head_size_of(kind))
                break;
            fault = begin_body(gateway, client);
        }
        if (fault == nullptr && record->missing == 0)
            fault = end_record(gateway, client);
        bytes += taken;
        size -= taken;
    }
    return fault;
}
