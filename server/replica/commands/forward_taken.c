/* forward_taken.c - the leader's end of forwarding: see forward.h. */
#include "common/memory.h"
#include "common/value.h"
#include "server/replica/commands/forward.h"
#include "server/replica/commands/forward_format.h"
#include "server/replica/commands/reply_chunks.h"

enum { SENT_AT_ONCE = 1024 * 1024 /* bytes of answers that are not kept back for more */ };

/* Gathers the answers to one FORWARD. Each of its commands has the batch as its sink, and its own
 * number as the slot. */
struct unpacked_batch {
    struct command_sink sink;
    struct raft *raft;
    struct outbox *outbox;
    server_id from;
    u64 call;
    u64 commit_index;        /* at its last result. A failure reflects no entry */
    u64 bytes_max;           /* of a reply's payload */
    u32 chunk_bytes;         /* a larger payload is split; 0: it cannot be */
    u32 count;               /* of commands whose answers are sent: less when the others were given
                                back */
    u32 missing;             /* commands that nobody has answered or given back yet */
    u32 sent;                /* answers that have left */
    u32 ready;               /* answers up to the first that is missing; >= sent */
    struct buffer encoded;   /* those from sent up to ready, as they will be sent */
    struct buffer answers[]; /* of later ones; data is NULL until there is one */
};

/* Sends the answers that are ready. */
static void send_ready(struct unpacked_batch *batch)
{
    u32 size = (u32)batch->encoded.size;
    struct block *block = block_create_copy(batch->encoded.data, size);
    buffer_deinit(&batch->encoded);
    struct message request = {.call = batch->call};
    struct message reply;
    raft_message(batch->raft, MESSAGE_FORWARD_REPLY, batch->from, &request, &reply);
    reply.as.forward_reply = (struct forward_reply){
        .result = FORWARD_DONE, .count = batch->ready - batch->sent, .first = batch->sent};
    if (batch->raft->configuration.feature >= FEATURE_EVICTION)
        reply.as.forward_reply.commit_index = batch->commit_index;
    reply.spans[0] = (struct span){block, block->data, size};
    reply.span_count = 1;
    reply_chunks_stage(&reply, batch->chunk_bytes != 0 ? batch->chunk_bytes : size, batch->outbox);
    batch->sent = batch->ready;
}

static void put_answer(struct buffer *to, const u8 *answer, size_t size, u32 mark)
{
    store_u32(buffer_reserve(to, ANSWER_HEADER_SIZE + size), (u32)size | mark);
    to->size += ANSWER_HEADER_SIZE;
    buffer_append(to, answer, size);
}

/* The next `size` bytes of answers are of the one whose turn it is. */
static struct buffer *begin_answer(struct unpacked_batch *batch, size_t size)
{
    struct buffer *encoded = &batch->encoded;
    if (encoded->size > 0 && encoded->size + size > batch->bytes_max)
        send_ready(batch);
    return encoded;
}

/* What fills a good part of a message is sent, so that many large ones do not gather in memory. */
static void end_answer(struct unpacked_batch *batch)
{
    batch->ready++;
    if (batch->encoded.size >= SENT_AT_ONCE)
        send_ready(batch);
}

/* Encodes what has waited for the answers before it; sends all when there are no more to wait for.
 */
static void send_answers(struct unpacked_batch *batch)
{
    while (batch->ready < batch->count && batch->answers[batch->ready].data != NULL) {
        struct buffer *answer = &batch->answers[batch->ready];
        buffer_append(begin_answer(batch, answer->size), answer->data, answer->size);
        end_answer(batch);
        buffer_deinit(answer);
    }
    if (batch->ready == batch->count && batch->ready > batch->sent)
        send_ready(batch);
}

/* Ends with the last of its commands. */
static void batch_done_with(struct unpacked_batch *batch, struct command *command)
{
    command_destroy(command);
    if (--batch->missing > 0)
        return;
    for (u32 i = 0; i < batch->count; i++)
        buffer_deinit(&batch->answers[i]);
    buffer_deinit(&batch->encoded);
    memory_free(batch);
}

static void keep_answer(struct unpacked_batch *batch, u64 slot, const void *answer, size_t size,
                        u32 mark)
{
    if (slot != batch->ready) {
        put_answer(&batch->answers[slot], answer, size, mark);
        return;
    }
    put_answer(begin_answer(batch, ANSWER_HEADER_SIZE + size), answer, size, mark);
    end_answer(batch);
}

/* The taker of a write with a session finds out by its own log, or from the next leader. */
static void leave_open(struct unpacked_batch *batch, struct command *command)
{
    if (command->slot < batch->count) {
        bool is_next = command->slot == batch->ready;
        struct buffer *to =
            is_next ? begin_answer(batch, ANSWER_HEADER_SIZE) : &batch->answers[command->slot];
        store_u32(buffer_reserve(to, ANSWER_HEADER_SIZE), ANSWER_OPEN);
        to->size += ANSWER_HEADER_SIZE;
        if (is_next)
            end_answer(batch);
        send_answers(batch);
    }
    batch_done_with(batch, command);
}

static void take_answer(struct unpacked_batch *batch, struct command *command, const u8 *answer,
                        size_t size, u32 mark)
{
    u64 size_max = batch->chunk_bytes != 0 ? INT32_MAX : batch->bytes_max;
    bool too_large = size + ANSWER_HEADER_SIZE > size_max;
    if (too_large && command->class == COMMAND_WRITE && command->session != 0) {
        leave_open(batch, command); /* an error would suggest that it was not executed */
        return;
    }
    if (command->slot < batch->count) { /* else its taker sends it again */
        struct buffer error;
        buffer_init(&error);
        if (too_large) {
            value_error(&error, "ERR the command was executed, but its reply is too large to be "
                                "forwarded: connect to the leader");
            answer = error.data;
            size = error.size;
            mark = 0;
        }
        keep_answer(batch, command->slot, answer, size, mark);
        buffer_deinit(&error);
        send_answers(batch);
    }
    batch_done_with(batch, command);
}

static void batch_answer(struct command_sink *sink, struct command *command, const u8 *answer,
                         size_t size)
{
    struct unpacked_batch *batch = CONTAINER_OF(sink, struct unpacked_batch, sink);
    bool marks =
        size > 0 && answer[0] == '-' && batch->raft->configuration.feature >= FEATURE_VERSIONS;
    batch->commit_index = batch->raft->commit_index;
    take_answer(batch, command, answer, size, marks ? ANSWER_IS_RESULT : 0);
}

/* Failures leave as values, since other servers are told the sentence. */
static void batch_fail(struct command_sink *sink, struct command *command,
                       const struct failure *failure)
{
    if (command->class == COMMAND_WRITE && command->session != 0 &&
        !failure_is_definite(failure->why)) {
        leave_open(CONTAINER_OF(sink, struct unpacked_batch, sink), command);
        return;
    }
    struct buffer value;
    buffer_init(&value);
    failure_value(failure, &value);
    take_answer(CONTAINER_OF(sink, struct unpacked_batch, sink), command, value.data, value.size,
                0);
    buffer_deinit(&value);
}

static void batch_redirect(struct command_sink *sink, struct command *command, server_id leader)
{
    (void)sink;
    (void)leader;
    /* Forwarded commands do not ask for redirects, and the leader has nowhere to send them. */
    command_fail(command, COMMAND_LEADER_LOST);
}

/* From this command on all of the FORWARD is refused: its sender takes it back. What of it is
 * answered nevertheless is a refusal, or a read: it may be asked again. */
static void refuse_rest(struct unpacked_batch *batch, const struct command *command)
{
    struct message request = {.kind = MESSAGE_FORWARD, .from = batch->from, .call = batch->call};
    struct message refusal;
    for (u64 i = command->slot; i < batch->count; i++)
        buffer_deinit(&batch->answers[i]);
    batch->count = (u32)command->slot;
    raft_message(batch->raft, MESSAGE_FORWARD_REPLY, batch->from, &request, &refusal);
    refusal.as.forward_reply =
        (struct forward_reply){.result = FORWARD_NOT_LEADER,
                               .refused_from = command_goes_once(command) ? command->serial : 0};
    outbox_put_early(batch->outbox, &refusal);
}

/* Commands are given back when they were held while leadership was handed over, the oldest first.
 * All of a FORWARD of reads goes back with one of them. */
static void batch_give_back(struct command_sink *sink, struct command *command)
{
    struct unpacked_batch *batch = CONTAINER_OF(sink, struct unpacked_batch, sink);
    if (command->slot < batch->count) {
        if (!command_goes_once(command))
            command->slot = 0;
        refuse_rest(batch, command);
        send_answers(batch);
    }
    batch_done_with(batch, command);
}

static void batch_flush(struct command_sink *sink)
{
    (void)sink; /* The reply left for the outbox with the last answer. */
}

static const struct command_sink_ops batch_ops = {.answer = batch_answer,
                                                  .redirect = batch_redirect,
                                                  .flush = batch_flush,
                                                  .give_back = batch_give_back,
                                                  .fail = batch_fail};

/* The size of the encoded command at `at`, 0 when there is none. */
static size_t encoded_size(const u8 *at, size_t left)
{
    if (left < COMMAND_HEADER_SIZE)
        return 0;
    u32 size = load_u32(at + 4);
    if (size > left - COMMAND_HEADER_SIZE || at[0] < CLASS_WRITE || at[0] > CLASS_ORDER ||
        (at[0] == CLASS_ORDER && !command_order_is_sound(at + COMMAND_HEADER_SIZE, size)))
        return 0;
    /* What a newer version means by other bits must not be lost on the way. */
    if ((at[1] & ~(FLAG_AFTER_WRITE | FLAG_AGAIN | FLAG_LOGGED_READ | FLAG_OWN_LOG)) != 0 ||
        load_u16(at + 2) != 0)
        return 0;
    return COMMAND_HEADER_SIZE + (size_t)size;
}

bool forward_is_sound(const struct message *request)
{
    u32 count = request->as.forward_request.count;
    bool once = request->as.forward_request.first_write != 0;
    if (request->span_count != 1 || count == 0)
        return false;
    const u8 *at = request->spans[0].data;
    size_t left = request->spans[0].size;
    for (u32 i = 0; i < count; i++) {
        size_t size = encoded_size(at, left);
        if (size == 0 || (at[0] != CLASS_READ) != once)
            return false;
        at += size;
        left -= size;
    }
    return left == 0;
}

static struct command *unpack_command(const u8 *at, size_t size, struct block *block,
                                      struct command_sink *sink, struct command_block **filling)
{
    struct span body = span_of(block, at + COMMAND_HEADER_SIZE, (u32)(size - COMMAND_HEADER_SIZE));
    static const enum command_class classes[] = {[CLASS_WRITE] = COMMAND_WRITE,
                                                 [CLASS_READ] = COMMAND_READ,
                                                 [CLASS_ORDER] = COMMAND_TRANSFER};
    struct command *command = command_add(filling, classes[at[0]], body, sink);
    command->after_write = (at[1] & FLAG_AFTER_WRITE) != 0;
    command->again = (at[1] & FLAG_AGAIN) != 0;
    command->by_own_log = (at[1] & FLAG_OWN_LOG) != 0;
    command->logged_read = (at[1] & FLAG_LOGGED_READ) != 0;
    command->forwarded = true;
    return command;
}

void forward_allow_chunks(struct command_list *commands, u64 chunk_bytes)
{
    struct unpacked_batch *batch = CONTAINER_OF(commands->first->sink, struct unpacked_batch, sink);
    batch->chunk_bytes = (u32)u64_min(chunk_bytes, batch->bytes_max);
}

bool forward_unpack(struct raft *raft, const struct message *request, u64 now_ns, u64 bytes_max,
                    struct outbox *outbox, struct command_list *commands)
{
    if (!forward_is_sound(request))
        return false;
    u32 count = request->as.forward_request.count;
    u64 first_write = request->as.forward_request.first_write;
    struct unpacked_batch *batch =
        memory_alloc_zero(1, sizeof(*batch) + count * sizeof(batch->answers[0]));
    *batch = (struct unpacked_batch){.sink = {&batch_ops},
                                     .raft = raft,
                                     .outbox = outbox,
                                     .from = request->from,
                                     .call = request->call,
                                     .bytes_max = bytes_max,
                                     .count = count,
                                     .missing = count};
    const struct span *span = &request->spans[0];
    struct command_block *filling = NULL;
    size_t offset = 0;
    for (u32 i = 0; i < count; i++) {
        const u8 *at = span->data + offset;
        size_t size = encoded_size(at, span->size - offset);
        struct command *command = unpack_command(at, size, span->block, &batch->sink, &filling);
        command->slot = i;
        command->taker = request->from;
        command->serial = first_write != 0 ? first_write + i : 0;
        command->session = request->as.forward_request.session;
        command->arrived_ns = now_ns;
        offset += size;
        command_list_put(commands, command);
    }
    command_block_close(&filling);
    return true;
}
