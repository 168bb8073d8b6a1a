/* command.c - commands, their one answer, and lists of them. */
#include "server/mail/command.h"

#include "common/memory.h"
#include "common/value.h"
#include "server/rules/membership/membership.h"

/* The three kinds of orders are told apart by the sizes of their bodies. */
enum { ORDER_BODY_SIZE = 4, READMIT_BODY_SIZE = 5 };

/* Blocks double from one to the next while they are being filled, so that a lone command costs
 * little and a crowd few allocations. One command that stays long keeps its whole block: no more
 * than 8 KiB. */
enum { BLOCK_COMMANDS_MIN = 4, BLOCK_COMMANDS_MAX = 64 };

struct command_block {
    u32 alive; /* commands not yet destroyed, and one more while it is being filled */
    u32 count; /* places given out */
    u32 capacity;
    struct command commands[];
};

static struct command_block *block_begin(u32 capacity)
{
    struct command_block *block =
        memory_alloc(sizeof(*block) + capacity * sizeof(block->commands[0]));
    *block = (struct command_block){.alive = 1, .capacity = capacity};
    return block;
}

static void block_leave(struct command_block *block)
{
    if (--block->alive == 0)
        memory_free(block);
}

struct command *command_add(struct command_block **filling, enum command_class class,
                            struct span body, struct command_sink *sink)
{
    struct command_block *block = *filling;
    if (block == NULL || block->count == block->capacity) {
        u32 capacity = block == NULL ? BLOCK_COMMANDS_MIN : block->capacity * 2;
        command_block_close(filling);
        block = block_begin(capacity < BLOCK_COMMANDS_MAX ? capacity : BLOCK_COMMANDS_MAX);
        *filling = block;
    }
    struct command *command = &block->commands[block->count++];
    block->alive++;
    *command = (struct command){.block = block, .class = class, .body = body, .sink = sink};
    return command;
}

void command_block_close(struct command_block **filling)
{
    if (*filling != NULL)
        block_leave(*filling);
    *filling = NULL;
}

struct command *command_create(enum command_class class, struct span body,
                               struct command_sink *sink)
{
    ASSERT(sink != NULL);
    struct command_block *block = block_begin(1);
    struct command *command = command_add(&block, class, body, sink);
    command_block_close(&block);
    return command;
}

bool command_is_local(const struct command *command)
{
    switch (command->class) {
    case COMMAND_WRITE:
    case COMMAND_READ:
    case COMMAND_TRANSFER:
        return false;
    case COMMAND_STATUS:
    case COMMAND_SETTING:
    case COMMAND_RESET_STATISTICS:
    case COMMAND_SNAPSHOT:
    case COMMAND_REPAIR:
    case COMMAND_BACKUP:
        return true;
    }
    UNREACHABLE();
}

bool command_goes_once(const struct command *command)
{
    return command->class == COMMAND_WRITE ||
           (command->class == COMMAND_TRANSFER && command->body.size > ORDER_BODY_SIZE);
}

void command_destroy(struct command *command)
{
    span_release(&command->body);
    block_leave(command->block);
}

void command_answer(struct command *command, const u8 *value, size_t size)
{
    ASSERT(command->next == NULL); /* still in somebody's list: it would be answered twice */
    command->sink->ops->answer(command->sink, command, value, size);
}

static void fail(struct command *command, const struct failure *failure)
{
    ASSERT(command->next == NULL);
    if (command->sink->ops->fail != NULL) {
        command->sink->ops->fail(command->sink, command, failure);
        return;
    }
    struct buffer value;
    buffer_init(&value);
    failure_value(failure, &value);
    command_answer(command, value.data, value.size);
    buffer_deinit(&value);
}

void command_fail(struct command *command, enum command_failure why)
{
    if (command->again && failure_is_definite(why))
        why = COMMAND_UNKNOWN_OUTCOME;
    fail(command, &(struct failure){.why = why});
}

void command_fail_order(struct command *command, enum transfer_result result, server_id about)
{
    fail(command, &(struct failure){.why = COMMAND_ORDER_FAILED, .result = result, .about = about});
}

void command_tell_status(struct command *command, const struct server_status *status)
{
    ASSERT(command->next == NULL && command->class == COMMAND_STATUS);
    if (command->sink->ops->tell_status != NULL) {
        command->sink->ops->tell_status(command->sink, command, status);
        return;
    }
    struct buffer value;
    buffer_init(&value);
    value_ok(&value);
    command_answer(command, value.data, value.size);
    buffer_deinit(&value);
}

void command_redirect(struct command *command, server_id leader)
{
    ASSERT(command->next == NULL);
    ASSERT(command->may_redirect);
    ASSERT(leader != SERVER_NONE);
    command->sink->ops->redirect(command->sink, command, leader);
}

void command_give_back(struct command *command)
{
    ASSERT(command->next == NULL);
    ASSERT(command->forwarded);
    command->sink->ops->give_back(command->sink, command);
}

struct span command_order_body(server_id target)
{
    struct block *block = block_create(sizeof(u32));
    store_u32(block->data, target);
    struct span body = span_of(block, block->data, block->size);
    block_release(block);
    return body;
}

server_id command_order_target(const struct command *command)
{
    ASSERT(command->class == COMMAND_TRANSFER && command->body.size >= sizeof(u32));
    return load_u32(command->body.data);
}

struct span command_readmit_body(server_id target)
{
    u8 bytes[READMIT_BODY_SIZE] = {0};
    store_u32(bytes, target);
    struct block *block = block_create_copy(bytes, sizeof(bytes));
    struct span body = span_of(block, block->data, block->size);
    block_release(block);
    return body;
}

bool command_order_is_readmit(const struct command *command)
{
    return command->body.size == READMIT_BODY_SIZE;
}

enum { MEMBER_HEAD_SIZE = 32, MEMBER_LEARNER = 1, MEMBER_FORCE = 2, MEMBER_SETTLE = 4 };

static u8 *encode_address(u8 *to, const char *address)
{
    u8 size = (u8)strlen(address);
    to[0] = size;
    memcpy(to + 1, address, size);
    return to + 1 + size;
}

struct span command_member_body(const struct membership_order *order)
{
    u8 bytes[MEMBER_HEAD_SIZE + SERVERS_MAX * sizeof(u32) + 2 * ADDRESS_SIZE] = {0};
    bytes[0] = (u8)order->kind;
    bytes[1] = (u8)((order->learner ? MEMBER_LEARNER : 0) | (order->force ? MEMBER_FORCE : 0) |
                    (order->settles_dispute ? MEMBER_SETTLE : 0));
    store_u16(bytes + 2, (u16)order->voter_count);
    store_u32(bytes + 4, order->server);
    store_u32(bytes + 8, order->replaced);
    store_u64(bytes + 16, order->directory_id);
    store_u64(bytes + 24, order->patience_ns);
    u8 *end = bytes + MEMBER_HEAD_SIZE;
    for (u32 i = 0; i < order->voter_count; i++, end += sizeof(u32))
        store_u32(end, order->voters[i]);
    end = encode_address(end, order->peer_address);
    end = encode_address(end, order->client_address);
    struct block *block = block_create_copy(bytes, (u32)(end - bytes));
    struct span body = span_of(block, block->data, block->size);
    block_release(block);
    return body;
}

static bool decode_address(const u8 **at, const u8 *end, char address[ADDRESS_SIZE])
{
    if (*at == end || (*at)[0] >= ADDRESS_SIZE || (size_t)(end - *at) <= (*at)[0])
        return false;
    u8 size = (*at)[0];
    memcpy(address, *at + 1, size);
    address[size] = '\0';
    *at += 1 + size;
    return strlen(address) == size;
}

static bool decode_member_order(const u8 *body, size_t size, struct membership_order *order)
{
    if (size < MEMBER_HEAD_SIZE || body[0] < MEMBERSHIP_ADD || body[0] > MEMBERSHIP_MOVE ||
        (body[1] & ~(MEMBER_LEARNER | MEMBER_FORCE | MEMBER_SETTLE)) != 0 ||
        load_u32(body + 12) != 0)
        return false;
    *order = (struct membership_order){.kind = (enum membership_kind)body[0],
                                       .learner = (body[1] & MEMBER_LEARNER) != 0,
                                       .force = (body[1] & MEMBER_FORCE) != 0,
                                       .settles_dispute = (body[1] & MEMBER_SETTLE) != 0,
                                       .voter_count = load_u16(body + 2),
                                       .server = load_u32(body + 4),
                                       .replaced = load_u32(body + 8),
                                       .directory_id = load_u64(body + 16),
                                       .patience_ns = load_u64(body + 24)};
    const u8 *at = body + MEMBER_HEAD_SIZE;
    const u8 *end = body + size;
    if (order->voter_count > SERVERS_MAX || (size_t)(end - at) < order->voter_count * sizeof(u32))
        return false;
    for (u32 i = 0; i < order->voter_count; i++, at += sizeof(u32))
        order->voters[i] = load_u32(at);
    return decode_address(&at, end, order->peer_address) &&
           decode_address(&at, end, order->client_address) && at == end;
}

bool command_member_order(const struct command *command, struct membership_order *order)
{
    return decode_member_order(command->body.data, command->body.size, order);
}

bool command_order_is_sound(const u8 *body, size_t size)
{
    struct membership_order order;
    return size == READMIT_BODY_SIZE || decode_member_order(body, size, &order);
}

struct span command_backup_body(const struct backup_order *order)
{
    struct block *block = block_create_copy(order, sizeof(*order));
    struct span body = span_of(block, block->data, block->size);
    block_release(block);
    return body;
}

struct backup_order command_backup_order(const struct command *command)
{
    struct backup_order order;
    ASSERT(command->class == COMMAND_BACKUP && command->body.size == sizeof(order));
    memcpy(&order, command->body.data, sizeof(order));
    return order;
}

void command_list_put(struct command_list *list, struct command *command)
{
    ASSERT(command->next == NULL);
    if (list->last == NULL)
        list->first = command;
    else
        list->last->next = command;
    list->last = command;
    list->count++;
    list->bytes += command->body.size;
}

struct command *command_list_take(struct command_list *list)
{
    struct command *command = list->first;
    if (command == NULL)
        return NULL;
    list->first = command->next;
    if (list->first == NULL)
        list->last = NULL;
    list->count--;
    list->bytes -= command->body.size;
    command->next = NULL;
    return command;
}

struct command *command_list_take_write(struct command_list *list, u64 serial)
{
    struct command *before = NULL;
    struct command *command = list->first;
    while (command != NULL &&
           (command->forwarded || command->class != COMMAND_WRITE || command->serial < serial)) {
        before = command;
        command = command->next;
    }
    if (command == NULL || command->serial != serial)
        return NULL;
    if (before == NULL)
        return command_list_take(list);
    before->next = command->next;
    if (list->last == command)
        list->last = before;
    list->count--;
    list->bytes -= command->body.size;
    command->next = NULL;
    return command;
}

void command_list_move(struct command_list *to, struct command_list *from)
{
    if (from->first == NULL)
        return;
    if (to->last == NULL)
        to->first = from->first;
    else
        to->last->next = from->first;
    to->last = from->last;
    to->count += from->count;
    to->bytes += from->bytes;
    *from = (struct command_list){0};
}

/* Whether this server took `a` after `b`. */
static bool is_later(const struct command *a, const struct command *b)
{
    if (a->serial != b->serial)
        return a->serial > b->serial;
    if (a->arrived_ns != b->arrived_ns)
        return a->arrived_ns > b->arrived_ns;
    if (a->arrival != b->arrival)
        return a->arrival - b->arrival < UINT32_MAX / 2;
    return !command_goes_once(a) && command_goes_once(b);
}

void command_list_merge(struct command_list *to, struct command_list *from)
{
    struct command_list merged = {0};
    while (to->first != NULL && from->first != NULL && is_later(to->last, from->first)) {
        bool later = is_later(to->first, from->first);
        struct command *next = command_list_take(later ? from : to);
        ASSERT(next != NULL);
        command_list_put(&merged, next);
    }
    command_list_move(&merged, to);
    command_list_move(&merged, from);
    *to = merged;
}

void command_list_fail(struct command_list *list, enum command_failure failure)
{
    struct command *command;
    while ((command = command_list_take(list)) != NULL)
        command_fail(command, failure);
}
