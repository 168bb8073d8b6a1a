/* malformed.c - see malformed.h. */
#include "tools/raftsim/faults/malformed.h"

#include <string.h>

#include "common/crc32c.h"
#include "server/replica/commands/forward_format.h"
#include "server/rules/entry.h"
#include "tools/raftsim/world/inside.h"

/* Built in the simulator's memory, so that the sender's memory faults do not strike here. */
struct copy {
    struct link *link;
    struct rng *rng;
    struct message message;
    struct buffer payload;
    bool undecodable; /* the codec itself must reject it */
};

/* ---- AppendEntries ---- */

static bool is_configuration(const struct buffer *bytes)
{
    struct configuration decoded;
    struct error error = {0};
    return configuration_decode(bytes->data, bytes->size, 1, &decoded, &error) == ERROR_NONE;
}

/* Changes one byte. A change that leaves a valid configuration is undone: no receiver could tell.
 */
static void change_byte(struct rng *rng, struct buffer *bytes)
{
    static const u8 values[] = {0, 1, 2, 0x7f, 0xff};
    for (;;) {
        u8 *byte = &bytes->data[rng_range(rng, 0, bytes->size - 1)];
        u8 before = *byte;
        *byte = values[rng_range(rng, 0, ARRAY_LENGTH(values) - 1)];
        if (!is_configuration(bytes))
            return;
        *byte = before;
    }
}

static void draw_configuration(const struct copy *copy, struct buffer *to)
{
    const struct sim_server *servers = copy->link->cluster->servers;
    struct configuration configuration = servers[copy->link->from].shown_configuration;
    u64 incarnation = servers[copy->link->to].shown.incarnation;
    u64 dice = rng_range(copy->rng, 0, 9);
    if (dice == 0 && incarnation != 0 && configuration.incarnation != 0) {
        configuration.incarnation = ~incarnation; /* another cluster's */
        configuration_encode(&configuration, to);
        return;
    }
    configuration_encode(&configuration, to);
    if (dice == 1)
        buffer_append(to, "", 1);
    else if (dice < 7)
        to->size = rng_range(copy->rng, 0, to->size - 1);
    else
        change_byte(copy->rng, to);
}

/* Returns the type of an entry that no receiver can take, and appends its payload. */
static enum entry_type draw_entry(const struct copy *copy, struct buffer *to)
{
    u64 dice = rng_range(copy->rng, 0, 15);
    if (dice < 2)
        return (enum entry_type)(dice == 0 ? 0 : UINT8_MAX);
    if (dice < 4) {
        feature_encode(FEATURE_NEWEST + 1, to);
        to->size -= dice % 2;
        return ENTRY_FEATURE;
    }
    draw_configuration(copy, to);
    return ENTRY_CONFIGURATION;
}

static void break_record(struct copy *copy)
{
    struct buffer *record = &copy->payload;
    u64 dice = rng_range(copy->rng, 0, 3);
    copy->undecodable = true;
    if (dice == 0) {
        record->size = rng_range(copy->rng, 1, record->size - 1);
    } else if (dice == 1) {
        buffer_append(record, "", 1);
    } else if (dice == 2) {
        copy->message.as.append_request.prev.index++;
    } else { /* a reserved byte, under a correct checksum */
        record->data[RECORD_HEADER_SIZE - 1] = 1;
        store_u32(record->data, crc32c(0, record->data + sizeof(u32), record->size - sizeof(u32)));
    }
}

/* A receiver that already holds an entry of this index and term skips it, and rightly acknowledges
 * the real one. */
static void draw_append(struct copy *copy)
{
    struct append_request *request = &copy->message.as.append_request;
    struct buffer payload;
    buffer_init(&payload);
    struct entry entry = {.id = {copy->message.term, request->prev.index + 1},
                          .type = draw_entry(copy, &payload),
                          .version = ENTRY_VERSION};
    entry.payload = payload.data;
    entry.payload_size = (u32)payload.size;
    record_encode(&entry, buffer_reserve(&copy->payload, record_size_of(&entry)));
    copy->payload.size = record_size_of(&entry);
    buffer_deinit(&payload);
    request->count = 1;
    copy->link->cluster->servers[copy->link->to].was_sent_malformed = true;
    healthy_note_malformed_entry(copy->link->cluster, copy->link->to);
    if (rng_chance(copy->rng, 1, 16))
        break_record(copy);
}

/* ---- forwarded commands and their replies ---- */

static void take_payload(struct copy *copy, const struct message *message)
{
    for (u32 i = 0; i < message->span_count; i++)
        buffer_append(&copy->payload, message->spans[i].data, message->spans[i].size);
}

static void truncate_payload(struct copy *copy, u32 item_count)
{
    copy->payload.size = rng_range(copy->rng, 1, copy->payload.size - 1);
    copy->undecodable = copy->payload.size < item_count;
}

static void draw_forward(struct copy *copy)
{
    static const u8 classes[] = {0, CLASS_ORDER + 1};
    u8 *header = copy->payload.data;
    u64 dice = rng_range(copy->rng, 0, 5);
    copy->message.call = 0; /* the refusal must not be taken for the real message's */
    if (dice < 2)
        header[0] = classes[dice];
    else if (dice < 4)
        header[dice - 1] |= 0x80; /* an unknown flag, or a reserved byte */
    else if (dice == 4 && copy->message.as.forward_request.first_write != 0)
        header[0] = CLASS_READ;
    else
        truncate_payload(copy, copy->message.as.forward_request.count);
}

static void draw_forward_reply(struct copy *copy)
{
    struct forward_reply *reply = &copy->message.as.forward_reply;
    /* The payload that is drawn is whole, even if the original was a chunk. A later chunk is user
     * data, such as a bitmap's zeros, and can look like a valid reply: no receiver could tell. */
    bool is_misplaced = rng_chance(copy->rng, 1, 4);
    if (is_misplaced)
        copy->undecodable = copy->payload.size < reply->count; /* a chunk can be that short */
    else
        truncate_payload(copy, reply->count);
    if (is_misplaced || reply->chunk_offset != 0)
        reply->first += UINT16_MAX;
    reply->chunked_size = reply->chunk_offset = 0;
}

static bool draw(struct copy *copy, const struct message *message)
{
    if (message->kind == MESSAGE_APPEND_ENTRIES) {
        draw_append(copy);
        return true;
    }
    bool is_forward = message->kind == MESSAGE_FORWARD;
    if ((!is_forward && message->kind != MESSAGE_FORWARD_REPLY) || message->span_count == 0)
        return false;
    take_payload(copy, message);
    if (copy->payload.size < 2) /* the last chunk of a reply, which cannot be truncated */
        return false;
    if (is_forward)
        draw_forward(copy);
    else
        draw_forward_reply(copy);
    return true;
}

struct frame *malformed_copy(struct link *link, const struct message *message)
{
    struct cluster *cluster = link->cluster;
    struct copy copy = {.link = link, .rng = &cluster->net_rng};
    struct frame *frame = NULL;
    struct process *before = process_enter(&cluster->world, NULL);
    memcpy(&copy.message, message, offsetof(struct message, spans));
    buffer_init(&copy.payload);
    if (draw(&copy, message)) {
        copy.message.spans[0] =
            (struct span){.data = copy.payload.data, .size = (u32)copy.payload.size};
        copy.message.span_count = 1;
        frame = frame_encode(link, &copy.message);
        frame->corrupted = copy.undecodable;
    }
    buffer_deinit(&copy.payload);
    (void)process_enter(&cluster->world, before);
    return frame;
}

bool malformed_has_stopped(const struct sim_server *server)
{
    return server->was_sent_malformed && server->stop_reason.code != ERROR_NONE &&
           strstr(server->stop_reason.text, ": an entry has ") != NULL;
}
