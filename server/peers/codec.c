/* codec.c - messages to frames and back; the format is in codec.h.
 *
 * message_fields.h encodes and decodes the head of a message. The tag and size of the payload, the
 * last field, are written and checked here by hand, so that the payload itself is never moved. */
#include "server/peers/codec.h"

#include "raft.pb.h"
#include "server/peers/frame.h"
#include "server/peers/message_fields.h"
#include "server/rules/entry.h"

static_assert((int)mailraft_Kind_KIND_PRE_VOTE == (int)MESSAGE_PRE_VOTE &&
                  (int)mailraft_Kind_KIND_APPEND_ENTRIES == (int)MESSAGE_APPEND_ENTRIES &&
                  (int)mailraft_Kind_KIND_TIMEOUT_NOW == (int)MESSAGE_TIMEOUT_NOW &&
                  (int)_mailraft_Kind_MAX + 1 == (int)MESSAGE_KIND_END,
              "the kinds of raft.proto are those of message.h");
/* The three versions and the feature level take one byte each, where nanopb allows for five. The
 * limit on keys takes four instead of ten, which leaves six for the Lua fingerprint beside it. */
enum { HELLO_SLACK = 4 * 4 + 6, HELLO_LIMITS_SIZE = 4 * 12 };
/* A hello with a voter ID has no joined_through. */
enum { HELLO_VOTER_ID_SIZE = 10 };
/* A hello with to_retired has no to_directory_id. */
enum { HELLO_RETIRED_SIZE = 3 };
/* nanopb allows a tag for each address, but writes them packed. */
enum {
    HELLO_BYTES = mailraft_Hello_size - HELLO_SLACK - HELLO_VOTER_ID_SIZE - HELLO_RETIRED_SIZE -
                  (2 * ADDRESS_LIST_MAX - 3)
};
static_assert(mailraft_Message_size + PAYLOAD_MARK_MAX <= FRAME_HEADER_MAX &&
                  HELLO_BYTES - (int)HELLO_REFUSAL_SIZE - 2 <= FRAME_HEADER_MAX &&
                  HELLO_BYTES - (int)ADDRESS_SIZE - 2 - HELLO_LIMITS_SIZE <= FRAME_HEADER_MAX,
              "every head fits into a frame_head; a refusal has neither address nor limits");
static_assert(sizeof(((mailraft_Hello *)0)->cluster_id) == CLUSTER_ID_SIZE &&
                  sizeof(((mailraft_Hello *)0)->address) == ADDRESS_SIZE &&
                  sizeof(((mailraft_Hello *)0)->addresses) == ADDRESS_LIST_MAX * sizeof(u32) &&
                  sizeof(((mailraft_Hello *)0)->refusal) == HELLO_REFUSAL_SIZE,
              "raft.options has the sizes of codec.h");

/* ---- encoding messages ---- */

static mailraft_EntryId id_to_wire(struct entry_id id)
{
    return (mailraft_EntryId){.term = id.term, .index = id.index};
}

static struct entry_id id_from_wire(const mailraft_EntryId *id)
{
    return (struct entry_id){.term = id->term, .index = id->index};
}

/* The tag of the body that belongs to the kind; 0: none does. */
static pb_size_t body_tag(enum message_kind kind)
{
    switch (kind) {
    case MESSAGE_PRE_VOTE:
    case MESSAGE_REQUEST_VOTE:
        return mailraft_Message_vote_request_tag;
    case MESSAGE_PRE_VOTE_REPLY:
    case MESSAGE_REQUEST_VOTE_REPLY:
        return mailraft_Message_vote_reply_tag;
    case MESSAGE_APPEND_ENTRIES:
        return mailraft_Message_append_request_tag;
    case MESSAGE_APPEND_ENTRIES_REPLY:
        return mailraft_Message_append_reply_tag;
    case MESSAGE_FORWARD:
        return mailraft_Message_forward_request_tag;
    case MESSAGE_FORWARD_REPLY:
        return mailraft_Message_forward_reply_tag;
    case MESSAGE_INSTALL_SNAPSHOT:
        return mailraft_Message_install_request_tag;
    case MESSAGE_INSTALL_SNAPSHOT_REPLY:
        return mailraft_Message_install_reply_tag;
    case MESSAGE_UNRECOGNISED:
        return mailraft_Message_unrecognised_tag;
    case MESSAGE_TIMEOUT_NOW:
    case MESSAGE_NONE:
    case MESSAGE_KIND_END:
        break;
    }
    return 0;
}

static u32 priority_to_wire(struct priority_report report)
{
    return report.is_known ? (u32)report.value + 1 : 0;
}

static struct priority_report priority_from_wire(u32 wire, struct priority_report report)
{
    report.value = wire != 0 ? (u16)u64_min(wire - 1, PRIORITY_MAX) : 0;
    report.is_known = wire != 0;
    return report;
}

static mailraft_AppendRequest append_to_wire(const struct append_request *request)
{
    return (mailraft_AppendRequest){
        .has_prev = true,
        .prev = id_to_wire(request->prev),
        .leader_commit = request->leader_commit,
        .round = request->round,
        .count = request->count,
        .lease_ns = request->lease_ns,
        .checkpoint = request->checkpoint,
        .verdict = request->verdict,
        .has_lacking = request->lacking.index != 0,
        .lacking = id_to_wire(request->lacking),
        .busy_ns = request->busy_ns,
        .lacks_space = request->lacks_space,
        .hold = request->hold,
        .priority = priority_to_wire(request->priority),
        .resigns = request->priority.resigns,
        .clock_ahead_ms = request->offset.ahead_ms,
        .clock_behind_ms = request->offset.behind_ms,
    };
}

static mailraft_AppendReply append_reply_to_wire(const struct append_reply *reply)
{
    return (mailraft_AppendReply){
        .result = reply->result,
        .match_index = reply->match_index,
        .has_conflict = reply->result == APPEND_REFUSED_CONFLICT,
        .conflict = id_to_wire(reply->conflict),
        .round = reply->round,
        .promised = reply->promised,
        .has_committed = reply->committed.index != 0,
        .committed = id_to_wire(reply->committed),
        .has_digest = reply->digest.version != 0,
        .digest = {.index = reply->digest.sample.index,
                   .digest = reply->digest.sample.digest,
                   .version = reply->digest.copied ? 0 : reply->digest.version,
                   .copy_version = reply->digest.copied ? reply->digest.version : 0,
                   .verdict = reply->digest.verdict,
                   .wants_snapshot = reply->digest.wants_snapshot},
        .repairing = reply->repairing,
        .has_last_acked = reply->last_acked.index != 0,
        .last_acked = id_to_wire(reply->last_acked),
        .allows_upgrade = reply->allows_upgrade,
        .full = reply->full,
        .shortage = reply->shortage,
        .room_bytes = reply->room_bytes,
        .non_voter = reply->non_voter,
        .memory_bytes = reply->capacity.memory_bytes,
        .maxmemory = reply->capacity.maxmemory,
        .disk_bytes = reply->capacity.disk_bytes,
        .lua_fingerprint = reply->capacity.lua_fingerprint,
        .eviction = eviction_rule_pack(reply->capacity.eviction),
        .machine_version = reply->version.state.running,
        .version_index = reply->version.state.logged_index,
        .digest_paused = reply->version.state.paused,
        .repaired = reply->version.repaired,
        .date_ms = reply->date_ms,
        .sync_ns = reply->sync_ns,
        .priority = priority_to_wire(reply->priority),
        .stopping = reply->priority.is_stopping,
        .unhealthy = reply->priority.is_unhealthy,
        .reached = reply->reached,
        .unapplied_ns = reply->unapplied_ns,
        .follows_commits = reply->follows_commits,
        .busy_ns = reply->busy_ns,
        .readmitted = reply->readmitted,
    };
}

static mailraft_ForwardReply forward_reply_to_wire(const struct forward_reply *reply)
{
    return (mailraft_ForwardReply){
        .result = reply->result,
        .count = reply->count,
        .first = reply->first,
        .refused_from = reply->refused_from,
        .leads = reply->leads,
        .chunked_size = reply->chunked_size,
        .chunk_offset = reply->chunk_offset,
        .commit_index = reply->commit_index,
    };
}

static void body_to_wire(const struct message *message, mailraft_Message *wire)
{
    const struct unrecognised *told = &message->as.unrecognised;
    wire->which_body = body_tag(message->kind);
    switch (wire->which_body) {
    case mailraft_Message_vote_request_tag:
        wire->body.vote_request = (mailraft_VoteRequest){
            .has_last = true,
            .last = id_to_wire(message->as.vote_request.last),
            .transfer = message->as.vote_request.transfer,
            .recorded = message->as.vote_request.recorded,
            .probe = message->as.vote_request.probe,
        };
        break;
    case mailraft_Message_vote_reply_tag:
        wire->body.vote_reply = (mailraft_VoteReply){
            .granted = message->as.vote_reply.granted,
        };
        break;
    case mailraft_Message_append_request_tag:
        wire->body.append_request = append_to_wire(&message->as.append_request);
        break;
    case mailraft_Message_append_reply_tag:
        wire->body.append_reply = append_reply_to_wire(&message->as.append_reply);
        break;
    case mailraft_Message_forward_request_tag:
        wire->body.forward_request = (mailraft_ForwardRequest){
            .start = message->as.forward_request.start,
            .serial = message->as.forward_request.serial,
            .count = message->as.forward_request.count,
            .attempt = message->as.forward_request.attempt,
            .first_write = message->as.forward_request.first_write,
            .previous_write = message->as.forward_request.previous_write,
            .session = message->as.forward_request.session,
        };
        break;
    case mailraft_Message_forward_reply_tag:
        wire->body.forward_reply = forward_reply_to_wire(&message->as.forward_reply);
        break;
    case mailraft_Message_install_request_tag:
        wire->body.install_request = (mailraft_InstallRequest){
            .has_last = true,
            .last = id_to_wire(message->as.install_request.last),
            .size = message->as.install_request.size,
            .checksum = message->as.install_request.checksum,
            .offset = message->as.install_request.offset,
            .round = message->as.install_request.round,
            .disputed = message->as.install_request.disputed,
            .catches_up = message->as.install_request.catches_up,
        };
        break;
    case mailraft_Message_install_reply_tag:
        wire->body.install_reply =
            (mailraft_InstallReply){.result = message->as.install_reply.result,
                                    .next_offset = message->as.install_reply.next_offset,
                                    .round = message->as.install_reply.round};
        break;
    case mailraft_Message_unrecognised_tag:
        wire->body.unrecognised = (mailraft_Unrecognised){.directory_id = told->directory_id,
                                                          .start_count = told->start_count,
                                                          .why = told->why,
                                                          .readmitted = told->readmitted,
                                                          .start_id = told->start_id,
                                                          .configuration = told->configuration,
                                                          .earlier_count = told->earlier.count,
                                                          .earlier_id = told->earlier.id};
        break;
    default: /* TIMEOUT_NOW */
        wire->serving_date_ms = message->as.serving_date_ms;
        break;
    }
}

static void message_to_wire(const struct message *message, mailraft_Message *wire)
{
    *wire = (mailraft_Message){
        .kind = (mailraft_Kind)message->kind,
        .from = message->from,
        .to = message->to,
        .term = message->term,
        .call = message->call,
    };
    body_to_wire(message, wire);
}

void message_encode(const struct message *message, struct frame_head *head)
{
    ASSERT(message->kind > MESSAGE_NONE && message->kind < MESSAGE_KIND_END);
    mailraft_Message wire;
    message_to_wire(message, &wire);
    size_t fields_size = message_fields_encode(&wire, head->bytes + FRAME_PREFIX_SIZE);
    u64 payload_size = message_payload_size(message);
    ASSERT(payload_size <= UINT32_MAX);
    u8 *mark = head->bytes + FRAME_PREFIX_SIZE + fields_size;
    u32 mark_size = frame_payload_mark((u32)payload_size, mark);
    const struct frame_payload payload = {.spans = message->spans,
                                          .span_count = message->span_count,
                                          .size = payload_size,
                                          .is_records = message->kind == MESSAGE_APPEND_ENTRIES};
    frame_close(head, FRAME_MESSAGE, FRAME_VERSION, fields_size + mark_size, &payload);
}

/* ---- decoding messages ---- */

static enum error_code refuse(struct error *error, const struct message *message, const char *why)
{
    return error_set(error, ERROR_FORMAT, "%s message: %s", message_kind_word(message->kind), why);
}

/* Whether it is a place in a log: {0, 0}, or a term and an index that count from 1. */
static bool id_is_sound(struct entry_id id)
{
    if (id.index == 0)
        return id.term == 0;
    return id.term > 0 && id.term <= MESSAGE_NUMBER_MAX && id.index <= MESSAGE_NUMBER_MAX;
}

/* The terms of the records lie between prev's and the leader's. They do not fall (records_check),
 * so the first and the last tell. */
static bool records_terms_fit(const struct message *message, const u8 *records, u32 size)
{
    struct entry entry;
    u32 offset = record_peek(records, &entry);
    if (entry.id.term < message->as.append_request.prev.term)
        return false;
    while (offset < size)
        offset += record_peek(records + offset, &entry);
    return entry.id.term <= message->term;
}

/* A verdict that only a later release knows is ignored. */
static enum digest_verdict verdict_from_wire(u32 verdict)
{
    return verdict <= DIGEST_DIVERGED ? (enum digest_verdict)verdict : DIGEST_UNVERIFIED;
}

static struct digest_report digest_from_wire(const mailraft_DigestReport *wire)
{
    if (wire->version == 0 && wire->copy_version == 0)
        return (struct digest_report){0};
    return (struct digest_report){.sample = {wire->index, wire->digest},
                                  .version =
                                      wire->version != 0 ? wire->version : wire->copy_version,
                                  .copied = wire->version == 0,
                                  .verdict = verdict_from_wire(wire->verdict),
                                  .wants_snapshot = wire->wants_snapshot};
}

static enum error_code append_from_wire(const mailraft_AppendRequest *wire,
                                        const struct frame_parts *parts, struct message *message,
                                        struct error *error)
{
    struct append_request *request = &message->as.append_request;
    *request = (struct append_request){
        .prev = id_from_wire(&wire->prev),
        .leader_commit = wire->leader_commit,
        .round = wire->round,
        .count = wire->count,
        .lease_ns = wire->lease_ns,
        .checkpoint = wire->checkpoint,
        .verdict = verdict_from_wire(wire->verdict),
        .lacking = id_from_wire(&wire->lacking),
        .busy_ns = wire->busy_ns,
        .lacks_space = wire->lacks_space,
        .hold = (enum command_hold)u64_min(wire->hold, HOLD_EXPIRING),
        .priority =
            priority_from_wire(wire->priority, (struct priority_report){.resigns = wire->resigns}),
        .offset = {wire->clock_ahead_ms, wire->clock_behind_ms},
    };
    if (!id_is_sound(request->prev) || request->prev.term > message->term)
        return refuse(error, message, "invalid previous entry");
    if (!id_is_sound(request->lacking))
        return refuse(error, message, "invalid lacking entry");
    if (request->leader_commit > MESSAGE_NUMBER_MAX || request->round > MESSAGE_NUMBER_MAX)
        return refuse(error, message, "commit index or round out of range");
    if (request->count == 0 || parts->payload_size == 0) {
        if (request->count != 0 || parts->payload_size != 0)
            return refuse(error, message, "count does not match the records");
        return ERROR_NONE;
    }
    const char *why = "";
    if (!records_check(parts->payload, parts->payload_size, request->prev.index + 1, request->count,
                       &why))
        return refuse(error, message, why);
    if (!records_terms_fit(message, parts->payload, parts->payload_size))
        return refuse(error, message,
                      "entries of a term before the previous one's or after the "
                      "leader's");
    return ERROR_NONE;
}

static enum error_code append_reply_from_wire(const mailraft_AppendReply *wire,
                                              struct message *message, struct error *error)
{
    if (wire->result < APPEND_ACCEPTED || wire->result > APPEND_REFUSED_SPACE)
        return refuse(error, message, "unknown result");
    struct append_reply *reply = &message->as.append_reply;
    *reply = (struct append_reply){
        .result = (enum append_result)wire->result,
        .match_index = wire->match_index,
        .conflict = id_from_wire(&wire->conflict),
        .round = wire->round,
        .promised = wire->promised,
        .committed = id_from_wire(&wire->committed),
        .digest = digest_from_wire(&wire->digest),
        .version = {.state = {.running = wire->machine_version,
                              .logged_index = wire->version_index,
                              .paused = wire->digest_paused},
                    .repaired = wire->repaired},
        .repairing = wire->repairing,
        .last_acked = id_from_wire(&wire->last_acked),
        .capacity = {wire->memory_bytes, wire->maxmemory, wire->disk_bytes, wire->lua_fingerprint,
                     eviction_rule_unpack(wire->eviction)},
        .date_ms = wire->date_ms,
        .sync_ns = wire->sync_ns,
        .priority = priority_from_wire(wire->priority,
                                       (struct priority_report){.is_stopping = wire->stopping,
                                                                .is_unhealthy = wire->unhealthy}),
        .reached = wire->reached,
        .unapplied_ns = wire->unapplied_ns,
        .follows_commits = wire->follows_commits,
        .busy_ns = wire->busy_ns,
        .allows_upgrade = wire->allows_upgrade,
        .full = wire->full,
        .shortage = wire->shortage <= SHORTAGE_DESCRIPTORS ? (enum log_shortage)wire->shortage
                                                           : SHORTAGE_SPACE,
        .room_bytes = wire->room_bytes,
        .non_voter = wire->non_voter,
        .readmitted = wire->readmitted,
    };
    if (reply->match_index > MESSAGE_NUMBER_MAX || reply->round > MESSAGE_NUMBER_MAX ||
        reply->readmitted > MESSAGE_NUMBER_MAX)
        return refuse(error, message, "match index, round or readmission out of range");
    /* A conflict's term is 0 when the log just ends before prev; its index is never 0, since
     * before the first entry all logs match. */
    bool conflict_sound =
        reply->conflict.index <= MESSAGE_NUMBER_MAX && reply->conflict.term <= MESSAGE_NUMBER_MAX;
    if (!conflict_sound || (reply->result == APPEND_REFUSED_CONFLICT && reply->conflict.index == 0))
        return refuse(error, message, "invalid conflict");
    if (!id_is_sound(reply->committed))
        return refuse(error, message, "invalid committed entry");
    return ERROR_NONE;
}

/* A command or answer has at least one byte, so the payload bounds their count. */
static bool count_fits(u32 count, u32 payload_size)
{
    return count > 0 && count <= payload_size;
}

static enum error_code forward_from_wire(const mailraft_ForwardRequest *wire,
                                         const struct frame_parts *parts, struct message *message,
                                         struct error *error)
{
    message->as.forward_request = (struct forward_request){.start = wire->start,
                                                           .serial = wire->serial,
                                                           .count = wire->count,
                                                           .attempt = wire->attempt,
                                                           .first_write = wire->first_write,
                                                           .previous_write = wire->previous_write,
                                                           .session = wire->session};
    if (wire->serial == 0)
        return refuse(error, message, "sequence number 0");
    if (wire->attempt == 0)
        return refuse(error, message, "attempt 0");
    if (wire->first_write > MESSAGE_NUMBER_MAX || wire->previous_write > MESSAGE_NUMBER_MAX ||
        (wire->first_write != 0 && wire->previous_write >= wire->first_write))
        return refuse(error, message, "invalid write sequence numbers");
    if (wire->session != 0 && wire->first_write == 0)
        return refuse(error, message, "a session without a sequence number");
    if (!count_fits(wire->count, parts->payload_size))
        return refuse(error, message, "count does not match the commands");
    return ERROR_NONE;
}

static enum error_code forward_reply_from_wire(const mailraft_ForwardReply *wire,
                                               const struct frame_parts *parts,
                                               struct message *message, struct error *error)
{
    if (wire->result != FORWARD_DONE && wire->result != FORWARD_NOT_LEADER)
        return refuse(error, message, "unknown result");
    message->as.forward_reply = (struct forward_reply){.result = (enum forward_result)wire->result,
                                                       .count = wire->count,
                                                       .first = wire->first,
                                                       .refused_from = wire->refused_from,
                                                       .leads = wire->leads,
                                                       .chunked_size = wire->chunked_size,
                                                       .chunk_offset = wire->chunk_offset,
                                                       .commit_index = wire->commit_index};
    u32 size = wire->chunked_size != 0 ? wire->chunked_size : parts->payload_size;
    if ((u64)wire->chunk_offset + parts->payload_size > size ||
        (size != 0 && parts->payload_size == 0))
        return refuse(error, message, "a chunk outside its replies");
    if (wire->result == FORWARD_DONE ? !count_fits(wire->count, size) : size != 0)
        return refuse(error, message, "count does not match the replies");
    return ERROR_NONE;
}

static enum error_code install_from_wire(const mailraft_InstallRequest *wire,
                                         const struct frame_parts *parts, struct message *message,
                                         struct error *error)
{
    struct install_request *request = &message->as.install_request;
    *request = (struct install_request){
        .last = id_from_wire(&wire->last),
        .size = wire->size,
        .checksum = wire->checksum,
        .offset = wire->offset,
        .disputed = wire->disputed,
        .catches_up = wire->catches_up,
        .round = wire->round,
    };
    if (!id_is_sound(request->last) || request->last.index == 0 ||
        request->last.term > message->term)
        return refuse(error, message, "invalid last entry");
    if (request->size == 0 || request->size > MESSAGE_NUMBER_MAX ||
        request->offset > request->size || parts->payload_size > request->size - request->offset)
        return refuse(error, message, "a chunk outside its file");
    if (request->round > MESSAGE_NUMBER_MAX)
        return refuse(error, message, "round out of range");
    return ERROR_NONE;
}

static enum error_code install_reply_from_wire(const mailraft_InstallReply *wire,
                                               struct message *message, struct error *error)
{
    if (wire->result < INSTALL_CONTINUE || wire->result > INSTALL_REFUSED_TERM)
        return refuse(error, message, "unknown result");
    message->as.install_reply = (struct install_reply){.result = (enum install_result)wire->result,
                                                       .next_offset = wire->next_offset,
                                                       .round = wire->round};
    if (wire->next_offset > MESSAGE_NUMBER_MAX || wire->round > MESSAGE_NUMBER_MAX)
        return refuse(error, message, "offset or round out of range");
    return ERROR_NONE;
}

static enum error_code vote_from_wire(const mailraft_VoteRequest *wire, struct message *message,
                                      struct error *error)
{
    message->as.vote_request = (struct vote_request){.last = id_from_wire(&wire->last),
                                                     .transfer = wire->transfer,
                                                     .recorded = wire->recorded,
                                                     .probe = wire->probe};
    if (!id_is_sound(message->as.vote_request.last) ||
        message->as.vote_request.last.term > message->term)
        return refuse(error, message, "invalid last entry");
    return ERROR_NONE;
}

static enum error_code unrecognised_from_wire(const mailraft_Unrecognised *wire,
                                              struct message *message, struct error *error)
{
    if (wire->why >= DISTRUST_END)
        return refuse(error, message, "unknown reason");
    if (wire->readmitted > MESSAGE_NUMBER_MAX)
        return refuse(error, message, "readmission out of range");
    message->as.unrecognised = (struct unrecognised){wire->directory_id,
                                                     wire->start_count,
                                                     (enum distrust)wire->why,
                                                     wire->readmitted,
                                                     wire->start_id,
                                                     wire->configuration,
                                                     {wire->earlier_count, wire->earlier_id}};
    return ERROR_NONE;
}

/* Everything in the head of a message that does not depend on its kind. */
static enum error_code message_from_wire(const mailraft_Message *wire,
                                         const struct frame_parts *parts, struct message *message,
                                         struct error *error)
{
    if ((u32)wire->kind <= MESSAGE_NONE || (u32)wire->kind >= MESSAGE_KIND_END)
        return error_set(error, ERROR_FORMAT, "message of unknown kind %u", (unsigned)wire->kind);
    message->kind = (enum message_kind)wire->kind;
    message->from = wire->from;
    message->to = wire->to;
    message->term = wire->term;
    message->call = wire->call;
    if (wire->from == SERVER_NONE || wire->to == SERVER_NONE || wire->from == wire->to)
        return refuse(error, message, "invalid sender or receiver");
    if (wire->term == 0 || wire->term > MESSAGE_NUMBER_MAX)
        return refuse(error, message, "term out of range");
    if (wire->which_body != body_tag(message->kind))
        return refuse(error, message, "body does not match the message kind");
    if (parts->payload_size > 0 && wire->which_body != mailraft_Message_append_request_tag &&
        wire->which_body != mailraft_Message_append_reply_tag &&
        wire->which_body != mailraft_Message_forward_request_tag &&
        wire->which_body != mailraft_Message_forward_reply_tag &&
        wire->which_body != mailraft_Message_install_request_tag)
        return refuse(error, message, "unexpected payload");
    switch (wire->which_body) {
    case mailraft_Message_vote_request_tag:
        return vote_from_wire(&wire->body.vote_request, message, error);
    case mailraft_Message_vote_reply_tag:
        message->as.vote_reply.granted = wire->body.vote_reply.granted;
        return ERROR_NONE;
    case mailraft_Message_append_request_tag:
        return append_from_wire(&wire->body.append_request, parts, message, error);
    case mailraft_Message_append_reply_tag:
        return append_reply_from_wire(&wire->body.append_reply, message, error);
    case mailraft_Message_forward_request_tag:
        return forward_from_wire(&wire->body.forward_request, parts, message, error);
    case mailraft_Message_forward_reply_tag:
        return forward_reply_from_wire(&wire->body.forward_reply, parts, message, error);
    case mailraft_Message_install_request_tag:
        return install_from_wire(&wire->body.install_request, parts, message, error);
    case mailraft_Message_install_reply_tag:
        return install_reply_from_wire(&wire->body.install_reply, message, error);
    case mailraft_Message_unrecognised_tag:
        return unrecognised_from_wire(&wire->body.unrecognised, message, error);
    default: /* TIMEOUT_NOW */
        message->as.serving_date_ms = wire->serving_date_ms;
        return ERROR_NONE;
    }
}

/* Checks a whole frame and fills in all of `message` but its span, which `parts` tells. */
static enum error_code message_open(const u8 *frame, u32 size, struct message *message,
                                    struct frame_parts *parts, struct error *error)
{
    message->span_count = 0;
    enum error_code code = frame_open(frame, size, FRAME_MESSAGE, parts, error);
    if (code != ERROR_NONE)
        return code;
    u32 head_size;
    if (!frame_announces_payload(parts, &head_size))
        return error_set(error, ERROR_FORMAT, "message whose header does not match its payload");
    mailraft_Message wire;
    const char *why = message_fields_decode(parts->head, head_size, &wire);
    if (why != NULL)
        return error_set(error, ERROR_FORMAT, "message that cannot be decoded: %s", why);
    return message_from_wire(&wire, parts, message, error);
}

enum error_code message_decode(struct block *frame, u32 size, struct message *message,
                               struct error *error)
{
    ASSERT(size <= frame->size);
    struct frame_parts parts;
    enum error_code code = message_open(frame->data, size, message, &parts, error);
    if (code == ERROR_NONE && parts.payload_size > 0)
        message->spans[message->span_count++] = span_of(frame, parts.payload, parts.payload_size);
    return code;
}

static void copy_payload(const struct frame_parts *parts, struct message *message)
{
    if (parts->payload_size == 0)
        return;
    struct block *block = block_create_copy(parts->payload, parts->payload_size);
    message->spans[message->span_count++] =
        (struct span){.block = block, .data = block->data, .size = parts->payload_size};
}

enum error_code message_decode_copy(const u8 *frame, u32 size, struct message *message,
                                    struct error *error)
{
    struct frame_parts parts;
    enum error_code code = message_open(frame, size, message, &parts, error);
    if (code == ERROR_NONE)
        copy_payload(&parts, message);
    return code;
}

enum error_code message_loop_back(struct message *message, const u8 *payload, u32 payload_size,
                                  struct error *error)
{
    const struct frame_parts parts = {.payload = payload, .payload_size = payload_size};
    mailraft_Message wire;
    message_to_wire(message, &wire);
    memset(message, 0, offsetof(struct message, spans));
    enum error_code code = message_from_wire(&wire, &parts, message, error);
    if (code == ERROR_NONE)
        copy_payload(&parts, message);
    return code;
}
