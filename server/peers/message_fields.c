/* message_fields.c - see message_fields.h. Upper-case suffixes are the words of nanopb's field
 * lists, which the macros paste. */
#include "server/peers/message_fields.h"

#include <pb_decode.h>
#include <string.h>

#include "common/bytes.h"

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

/* A field begins with its key, which is its tag and its wire type. */
#define WIRE_BOOL      PB_WT_VARINT
#define WIRE_UENUM     PB_WT_VARINT
#define WIRE_UINT32    PB_WT_VARINT
#define WIRE_UINT64    PB_WT_VARINT
#define WIRE_FIXED32   PB_WT_32BIT
#define WIRE_FIXED64   PB_WT_64BIT
#define WIRE_MESSAGE   PB_WT_STRING
#define KEY(type, tag) ((tag) << WIRE_BITS | WIRE_##type)

/* ---- encoding: each function returns the end of what it has written ---- */

static inline u8 *put_varint(u8 *to, u64 value)
{
    for (; value >= VARINT_MORE; value >>= VARINT_BITS)
        *to++ = (u8)(value | VARINT_MORE);
    *to = (u8)value;
    return to + 1;
}

static inline u8 *put_fixed32(u8 *to, u32 value)
{
    store_u32(to, value);
    return to + sizeof(value);
}

static inline u8 *put_fixed64(u8 *to, u64 value)
{
    store_u64(to, value);
    return to + sizeof(value);
}

/* The fields of a nested message lie between `to + 1` and `end`. Puts their size before them. */
static u8 *put_size(u8 *to, u8 *end)
{
    size_t size = (size_t)(end - to) - 1;
    if (size >= VARINT_MORE)
        memmove(to + 2, to + 1, size);
    return put_varint(to, size) + size;
}

static_assert(mailraft_Message_size < VARINT_MORE * VARINT_MORE, "a size takes at most two bytes");

#define PUT_BOOL    put_varint
#define PUT_UENUM   put_varint
#define PUT_UINT32  put_varint
#define PUT_UINT64  put_varint
#define PUT_FIXED32 put_fixed32
#define PUT_FIXED64 put_fixed64

#define PUT_SINGULAR(owner, type, name, tag) \
    if (from->name)                          \
        to = PUT_##type(put_varint(to, KEY(type, tag)), from->name);
#define PUT_OPTIONAL(owner, type, name, tag) \
    if (from->has_##name)                    \
        to = FOR_FIELD_TYPE(put_, owner, name)(put_varint(to, KEY(type, tag)), &from->name);
#define PUT_ONEOF(owner, type, name, tag)                                                   \
    if (from->ONEOF_WHICH name == (tag))                                                    \
        to = FOR_FIELD_TYPE(put_, owner, ONEOF_MEMBER name)(put_varint(to, KEY(type, tag)), \
                                                            &from->ONEOF_PATH name);
#define PUT_FIELD(owner, allocation, label, type, name, tag) PUT_##label(owner, type, name, tag)

#define DEFINE_PUT_FIELDS(type)                            \
    static u8 *put_fields_##type(u8 *to, const type *from) \
    {                                                      \
        type##_FIELDLIST(PUT_FIELD, type);                 \
        return to;                                         \
    }

#define DEFINE_PUT(type)                                      \
    DEFINE_PUT_FIELDS(type)                                   \
    static u8 *put_##type(u8 *to, const type *from)           \
    {                                                         \
        return put_size(to, put_fields_##type(to + 1, from)); \
    }

NESTED_TYPES(DEFINE_PUT)
DEFINE_PUT_FIELDS(mailraft_Message)
DEFINE_PUT_FIELDS(mailraft_Publication)

size_t message_fields_encode(const mailraft_Message *message, u8 *to)
{
    return (size_t)(put_fields_mailraft_Message(to, message) - to);
}

size_t publication_fields_encode(const mailraft_Publication *publication, u8 *to)
{
    return (size_t)(put_fields_mailraft_Publication(to, publication) - to);
}

/* ---- decoding: each function returns the end of what it has read, or NULL if it gives up ---- */

__attribute__((noinline)) static const u8 *get_varint_by_bytes(const u8 *at, const u8 *end, u64 *to)
{
    u64 value = 0;
    for (u32 shift = 0; at != end; shift += VARINT_BITS) {
        u64 byte = *at++;
        if (shift == VARINT_BITS * (VARINT_SIZE_MAX - 1) && byte != 1)
            return NULL;
        value |= byte % VARINT_MORE << shift;
        if (byte < VARINT_MORE) {
            *to = value;
            return at;
        }
    }
    return NULL;
}

/* Dates and sizes take five or six bytes. Those are read as one word, whose gaps are then closed.
 */
static const u8 *get_varint_by_word(const u8 *at, const u8 *end, u64 *to)
{
    u64 word = (size_t)(end - at) >= sizeof(word) ? load_u64(at) : UINT64_MAX;
    u64 last_marks = ~word & 0x8080808080808080;
    if (last_marks == 0)
        return get_varint_by_bytes(at, end, to);
    word &= last_marks ^ (last_marks - 1);
    word = (word & 0x007f007f007f007f) | (word & 0x7f007f007f007f00) >> 1;
    word = (word & 0x00003fff00003fff) | (word & 0x3fff00003fff0000) >> 2;
    *to = (word & 0x000000000fffffff) | (word & 0x0fffffff00000000) >> 4;
    return at + __builtin_ctzll(last_marks) / 8 + 1;
}

static inline const u8 *get_u64(const u8 *at, const u8 *end, u64 *to)
{
    if (at == end || *at >= VARINT_MORE)
        return get_varint_by_word(at, end, to);
    *to = *at;
    return at + 1;
}

/* A key has one or two bytes, and a value follows it. Anything else gives a key of no field. */
static inline const u8 *get_key(const u8 *at, const u8 *end, u32 *key)
{
    if (end - at < 2) {
        *key = 0;
        return at;
    }
    if (at[0] < VARINT_MORE) {
        *key = at[0];
        return at + 1;
    }
    *key = (u32)(at[0] - VARINT_MORE) + ((u32)at[1] << VARINT_BITS);
    return at + 2;
}

/* For sizes and flags, of which nanopb rejects some forms that are longer than needed. */
static inline const u8 *get_short(const u8 *at, const u8 *end, u32 *to)
{
    if (at == end)
        return NULL;
    *to = at[0];
    if (at[0] < VARINT_MORE)
        return at + 1;
    if (at + 1 == end || at[1] >= VARINT_MORE)
        return NULL;
    *to += (u32)(at[1] - 1) << VARINT_BITS;
    return at + 2;
}

static inline const u8 *get_u32(const u8 *at, const u8 *end, u32 *to)
{
    u64 value = 0;
    at = get_u64(at, end, &value);
    *to = (u32)value;
    return value <= UINT32_MAX ? at : NULL;
}

static inline const u8 *get_bool(const u8 *at, const u8 *end, bool *to)
{
    u32 value = 0;
    at = get_short(at, end, &value);
    *to = value != 0;
    return at;
}

static inline const u8 *get_kind(const u8 *at, const u8 *end, mailraft_Kind *to)
{
    u32 value = 0;
    at = get_short(at, end, &value);
    *to = (mailraft_Kind)value;
    return at;
}

static inline const u8 *get_fixed32(const u8 *at, const u8 *end, u32 *to)
{
    if ((size_t)(end - at) < sizeof(*to))
        return NULL;
    *to = load_u32(at);
    return at + sizeof(*to);
}

static inline const u8 *get_fixed64(const u8 *at, const u8 *end, u64 *to)
{
    if ((size_t)(end - at) < sizeof(*to))
        return NULL;
    *to = load_u64(at);
    return at + sizeof(*to);
}

#define GET_BOOL    get_bool
#define GET_UENUM   get_kind
#define GET_UINT32  get_u32
#define GET_UINT64  get_u64
#define GET_FIXED32 get_fixed32
#define GET_FIXED64 get_fixed64

#define GET_SINGULAR(owner, type, name, tag) at = GET_##type(at, end, &to->name);
#define GET_OPTIONAL(owner, type, name, tag) \
    to->has_##name = true;                   \
    at = FOR_FIELD_TYPE(get_, owner, name)(at, end, &to->name);
#define GET_ONEOF(owner, type, name, tag) \
    if (to->ONEOF_WHICH name != 0)        \
        return NULL;                      \
    to->ONEOF_WHICH name = (tag);         \
    at = FOR_FIELD_TYPE(get_, owner, ONEOF_MEMBER name)(at, end, &to->ONEOF_PATH name);
#define GET_FIELD(owner, allocation, label, type, name, tag)                        \
    if (key == KEY(type, tag)) {                                                    \
        GET_##label(owner, type, name, tag) if (at == NULL || at == end) return at; \
        at = get_key(at, end, &key);                                                \
    }

/* The fields must come in the order of their tags, as every encoder writes them. */
/* NOLINTBEGIN(bugprone-macro-parentheses): `type` is a type name */
#define DEFINE_GET_FIELDS(type)                                               \
    static const u8 *get_fields_##type(const u8 *at, const u8 *end, type *to) \
    {                                                                         \
        if (at == end)                                                        \
            return at;                                                        \
        u32 key = 0;                                                          \
        at = get_key(at, end, &key);                                          \
        type##_FIELDLIST(GET_FIELD, type);                                    \
        return NULL;                                                          \
    }

#define DEFINE_GET(type)                                               \
    DEFINE_GET_FIELDS(type)                                            \
    static const u8 *get_##type(const u8 *at, const u8 *end, type *to) \
    {                                                                  \
        u32 size = 0;                                                  \
        at = get_short(at, end, &size);                                \
        if (at == NULL || size > (size_t)(end - at))                   \
            return NULL;                                               \
        return get_fields_##type(at, at + size, to);                   \
    }
/* NOLINTEND(bugprone-macro-parentheses) */

NESTED_TYPES(DEFINE_GET)
DEFINE_GET_FIELDS(mailraft_Message)
DEFINE_GET_FIELDS(mailraft_Publication)

static const char *decode_by_nanopb(const u8 *data, size_t size, const pb_msgdesc_t *type, void *to)
{
    pb_istream_t stream = pb_istream_from_buffer(data, size);
    return pb_decode(&stream, type, to) ? NULL : PB_GET_ERROR(&stream);
}

const char *message_fields_decode(const u8 *data, size_t size, mailraft_Message *to)
{
    memset(to, 0, sizeof(*to));
    if (get_fields_mailraft_Message(data, data + size, to) != NULL)
        return NULL;
    return decode_by_nanopb(data, size, mailraft_Message_fields, to);
}

const char *publication_fields_decode(const u8 *data, size_t size, mailraft_Publication *to)
{
    memset(to, 0, sizeof(*to));
    if (get_fields_mailraft_Publication(data, data + size, to) != NULL)
        return NULL;
    return decode_by_nanopb(data, size, mailraft_Publication_fields, to);
}
