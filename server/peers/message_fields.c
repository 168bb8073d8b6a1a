/* message_fields.c - see message_fields.h. Upper-case suffixes are the words of nanopb's field
 * lists, which the macros paste. */
#include "server/peers/message_fields.h"

#include <pb_decode.h>
#include <pb_encode.h>
#include <string.h>

#include "common/types.h"

/* Each type comes after those that it contains. */
#define NESTED_TYPES(X)        \
    X(mailraft_EntryId)        \
    X(mailraft_DigestReport)   \
    X(mailraft_VoteRequest)    \
    X(mailraft_VoteReply)      \
    X(mailraft_AppendRequest)  \
    X(mailraft_AppendReply)    \
    X(mailraft_ForwardRequest) \
    X(mailraft_ForwardReply)   \
    X(mailraft_InstallRequest) \
    X(mailraft_InstallReply)   \
    X(mailraft_Unrecognised)

/* A field list names a member of a oneof as (union, member, path). */
#define ONEOF_PATH(group, member, path)   path
#define ONEOF_MEMBER(group, member, path) group##_##member
#define ONEOF_WHICH(group, member, path)  which_##group
#define PASTE(prefix, name)               PASTE_EXPANDED(prefix, name)
#define PASTE_EXPANDED(prefix, name)      prefix##name
#define FOR_FIELD_TYPE(function, owner, member) \
    PASTE(function, PASTE(owner##_, PASTE(member, _MSGTYPE)))

enum { VARINT_BITS = 7, VARINT_MORE = 1 << VARINT_BITS, VARINT_SIZE_MAX = 10, WIRE_BITS = 3 };

/* ---- encoding ---- */

static u8 *store_varint(u8 *to, u64 value)
{
    for (; value >= VARINT_MORE; value >>= VARINT_BITS)
        *to++ = (u8)(value | VARINT_MORE);
    *to = (u8)value;
    return to + 1;
}

static bool put_varint(pb_ostream_t *stream, u32 tag, u64 value)
{
    u8 bytes[2 * VARINT_SIZE_MAX];
    const u8 *end = store_varint(store_varint(bytes, tag << WIRE_BITS | PB_WT_VARINT), value);
    return pb_write(stream, bytes, (size_t)(end - bytes));
}

static bool put_fixed32(pb_ostream_t *stream, u32 tag, u32 value)
{
    return pb_encode_tag(stream, PB_WT_32BIT, tag) && pb_encode_fixed32(stream, &value);
}

static bool put_fixed64(pb_ostream_t *stream, u32 tag, u64 value)
{
    return pb_encode_tag(stream, PB_WT_64BIT, tag) && pb_encode_fixed64(stream, &value);
}

#define PUT_BOOL    put_varint
#define PUT_UENUM   put_varint
#define PUT_UINT32  put_varint
#define PUT_UINT64  put_varint
#define PUT_FIXED32 put_fixed32
#define PUT_FIXED64 put_fixed64

#define PUT_SINGULAR(owner, type, name, tag) (!from->name || PUT_##type(stream, tag, from->name))
#define PUT_OPTIONAL(owner, type, name, tag) \
    (!from->has_##name || FOR_FIELD_TYPE(put_, owner, name)(stream, tag, &from->name))
#define PUT_ONEOF(owner, type, name, tag) \
    (from->ONEOF_WHICH name != (tag) ||   \
     FOR_FIELD_TYPE(put_, owner, ONEOF_MEMBER name)(stream, tag, &from->ONEOF_PATH name))
#define PUT_FIELD(owner, allocation, label, type, name, tag) \
    ok = ok && PUT_##label(owner, type, name, tag);

#define DEFINE_PUT_FIELDS(type)                                           \
    static bool put_fields_##type(pb_ostream_t *stream, const type *from) \
    {                                                                     \
        bool ok = true;                                                   \
        type##_FIELDLIST(PUT_FIELD, type);                                \
        return ok;                                                        \
    }

#define DEFINE_PUT(type)                                                                       \
    DEFINE_PUT_FIELDS(type)                                                                    \
    static bool put_##type(pb_ostream_t *stream, u32 tag, const type *from)                    \
    {                                                                                          \
        u8 bytes[type##_size];                                                                 \
        pb_ostream_t nested = pb_ostream_from_buffer(bytes, sizeof(bytes));                    \
        return put_fields_##type(&nested, from) && pb_encode_tag(stream, PB_WT_STRING, tag) && \
               pb_encode_string(stream, bytes, nested.bytes_written);                          \
    }

NESTED_TYPES(DEFINE_PUT)
DEFINE_PUT_FIELDS(mailraft_Message)

bool message_fields_encode(pb_ostream_t *stream, const mailraft_Message *message)
{
    return put_fields_mailraft_Message(stream, message);
}

/* ---- decoding ---- */

/* Reads a varint of at most `size_max` bytes from the stream's buffer; nanopb would make an
 * indirect call for each byte. On false nothing is read, and nanopb decides whether it is valid. */
static bool take_varint(pb_istream_t *stream, size_t size_max, u64 *to)
{
    u8 *bytes = stream->state;
    u64 value = 0;
    for (size_t at = 0; at < size_max && at < stream->bytes_left; at++) {
        value |= (u64)(bytes[at] % VARINT_MORE) << (at * VARINT_BITS);
        if (bytes[at] < VARINT_MORE) {
            stream->state = bytes + at + 1;
            stream->bytes_left -= at + 1;
            *to = value;
            return true;
        }
    }
    return false;
}

static bool get_tag(pb_istream_t *stream, pb_wire_type_t *wire, u32 *tag)
{
    u64 value = 0;
    bool end = false;
    if (!take_varint(stream, 2, &value))
        return pb_decode_tag(stream, wire, tag, &end);
    *wire = (pb_wire_type_t)(value % (1 << WIRE_BITS));
    *tag = (u32)(value >> WIRE_BITS);
    return true;
}

static bool expect(pb_istream_t *stream, pb_wire_type_t wire, pb_wire_type_t expected)
{
    if (wire != expected)
        PB_RETURN_ERROR(stream, "wrong wire type");
    return true;
}

static bool get_bool(pb_istream_t *stream, pb_wire_type_t wire, bool *to)
{
    return expect(stream, wire, PB_WT_VARINT) && pb_decode_bool(stream, to);
}

static bool get_u64(pb_istream_t *stream, pb_wire_type_t wire, u64 *to)
{
    return expect(stream, wire, PB_WT_VARINT) &&
           (take_varint(stream, VARINT_SIZE_MAX - 1, to) || pb_decode_varint(stream, to));
}

static bool get_u32(pb_istream_t *stream, pb_wire_type_t wire, u32 *to)
{
    u64 value;
    if (!get_u64(stream, wire, &value))
        return false;
    if (value > UINT32_MAX)
        PB_RETURN_ERROR(stream, "integer too large");
    *to = (u32)value;
    return true;
}

static bool get_kind(pb_istream_t *stream, pb_wire_type_t wire, mailraft_Kind *to)
{
    u32 value;
    if (!get_u32(stream, wire, &value))
        return false;
    *to = (mailraft_Kind)value;
    return true;
}

static bool get_fixed32(pb_istream_t *stream, pb_wire_type_t wire, u32 *to)
{
    return expect(stream, wire, PB_WT_32BIT) && pb_decode_fixed32(stream, to);
}

static bool get_fixed64(pb_istream_t *stream, pb_wire_type_t wire, u64 *to)
{
    return expect(stream, wire, PB_WT_64BIT) && pb_decode_fixed64(stream, to);
}

/* A repeated member of a oneof is merged; another member replaces it. */
static void select_member(pb_size_t *which, pb_size_t tag, void *member, size_t size)
{
    if (*which != tag)
        memset(member, 0, size);
    *which = tag;
}

#define GET_BOOL    get_bool
#define GET_UENUM   get_kind
#define GET_UINT32  get_u32
#define GET_UINT64  get_u64
#define GET_FIXED32 get_fixed32
#define GET_FIXED64 get_fixed64

#define GET_SINGULAR(owner, type, name, tag) return GET_##type(stream, wire, &to->name)
#define GET_OPTIONAL(owner, type, name, tag) \
    to->has_##name = true;                   \
    return FOR_FIELD_TYPE(get_, owner, name)(stream, wire, &to->name)
#define GET_ONEOF(owner, type, name, tag)                                                         \
    select_member(&to->ONEOF_WHICH name, tag, &to->ONEOF_PATH name, sizeof(to->ONEOF_PATH name)); \
    return FOR_FIELD_TYPE(get_, owner, ONEOF_MEMBER name)(stream, wire, &to->ONEOF_PATH name)
#define GET_FIELD(owner, allocation, label, type, name, tag) \
    case tag:                                                \
        GET_##label(owner, type, name, tag);

/* NOLINTBEGIN(bugprone-macro-parentheses): `type` is a type name */
#define DEFINE_GET_FIELDS(type)                                                                \
    static bool get_field_##type(pb_istream_t *stream, u32 tag, pb_wire_type_t wire, type *to) \
    {                                                                                          \
        switch (tag) {                                                                         \
            type##_FIELDLIST(GET_FIELD, type) case 0 : PB_RETURN_ERROR(stream, "zero tag");    \
        default:                                                                               \
            return pb_skip_field(stream, wire);                                                \
        }                                                                                      \
    }                                                                                          \
    static bool get_fields_##type(pb_istream_t *stream, type *to)                              \
    {                                                                                          \
        while (stream->bytes_left > 0) {                                                       \
            pb_wire_type_t wire;                                                               \
            u32 tag;                                                                           \
            if (!get_tag(stream, &wire, &tag) || !get_field_##type(stream, tag, wire, to))     \
                return false;                                                                  \
        }                                                                                      \
        return true;                                                                           \
    }

#define DEFINE_GET(type)                                                                       \
    DEFINE_GET_FIELDS(type)                                                                    \
    static bool get_##type(pb_istream_t *stream, pb_wire_type_t wire, type *to)                \
    {                                                                                          \
        pb_istream_t nested;                                                                   \
        if (!expect(stream, wire, PB_WT_STRING) || !pb_make_string_substream(stream, &nested)) \
            return false;                                                                      \
        bool ok = get_fields_##type(&nested, to);                                              \
        return pb_close_string_substream(stream, &nested) && ok;                               \
    }
/* NOLINTEND(bugprone-macro-parentheses) */

NESTED_TYPES(DEFINE_GET)
DEFINE_GET_FIELDS(mailraft_Message)

bool message_fields_decode(pb_istream_t *stream, mailraft_Message *message)
{
    memset(message, 0, sizeof(*message));
    return get_fields_mailraft_Message(stream, message);
}
