/* json.c - see json.h. */
#include "tools/raftpipe/json.h"

#include <inttypes.h>
#include <jansson.h>
#include <openssl/evp.h>

#include "common/memory.h"
#include "tools/lib/json_limit.h"

/* BYTES have their length before them; the REST runs to the end of the payload. */
enum field_kind { U32, U64, FLAG, BYTES, REST };

struct field {
    const char *name; /* NULL ends a list */
    enum field_kind kind;
};

static const struct field layouts[128][5] = {
    ['I'] = {{"me", U32}, {"count", U32}, {"state", BYTES}, {"snapshot", BYTES}},
    ['R'] = {{"from", U32}, {"id", U32}, {"message", REST}},
    ['P'] = {{"from", U32}, {"message", REST}},
    ['S'] = {{"id", U32}, {"command", REST}},
    ['G'] = {{"id", U32}},
    ['N'] = {{"index", U64}, {"snapshot", REST}},
    ['D'] = {{"state", BYTES}, {"snapshot", BYTES}},
    ['Q'] = {{"to", U32}, {"message", REST}},
    ['r'] = {{"id", U32}, {"message", REST}},
    ['s'] = {{"id", U32}, {"index", U64}, {"term", U64}, {"leader", FLAG}},
    ['A'] = {{"index", U64}, {"command", REST}},
    ['a'] = {{"index", U64}, {"term", U64}, {"snapshot", REST}},
};

/* ---- reading ---- */

static bool read_number(const json_t *value, enum field_kind kind, struct buffer *payload)
{
    json_int_t number = json_integer_value(value);
    if (!json_is_integer(value) || number < 0 || (kind == U32 && number > UINT32_MAX))
        return false;
    u8 bytes[sizeof(u64)];
    store_u64(bytes, (u64)number);
    buffer_append(payload, bytes, kind == U32 ? sizeof(u32) : sizeof(u64));
    return true;
}

static bool read_bytes(const json_t *value, enum field_kind kind, struct buffer *payload)
{
    const char *text = json_string_value(value);
    if (text == NULL)
        return false;
    /* OpenSSL skips blanks, and decodes padding as zeros wherever it is. */
    size_t length = strlen(text);
    size_t padding = length - strcspn(text, "=");
    if (length % 4 != 0 || padding > 2 || (padding > 0 && text[length - 1] != '='))
        return false;
    size_t size = length / 4 * 3;
    size_t head = kind == BYTES ? sizeof(u32) : 0;
    u8 *to = buffer_reserve(payload, sizeof(u32) + size);
    if (kind == BYTES)
        store_u32(to, (u32)(size - padding));
    payload->size += head + size - padding;
    return EVP_DecodeBlock(to + head, (const u8 *)text, (int)length) == (int)size;
}

static enum error_code read_object(const json_t *object, u8 *type, struct buffer *payload,
                                   struct error *error)
{
    const char *word = json_string_value(json_object_get(object, "type"));
    if (word == NULL || strlen(word) != 1 || strchr("IRPSGN", word[0]) == NULL)
        return error_set(error, ERROR_FORMAT, "\"type\" must be I, R, P, S, G or N");
    *type = (u8)word[0];
    for (const struct field *field = layouts[*type]; field->name != NULL; field++) {
        const json_t *value = json_object_get(object, field->name);
        bool is_number = field->kind == U32 || field->kind == U64;
        if (is_number && !read_number(value, field->kind, payload))
            return error_set(error, ERROR_FORMAT, "\"%s\" must be an unsigned %d-bit integer",
                             field->name, field->kind == U32 ? 32 : 63);
        if (!is_number && !read_bytes(value, field->kind, payload))
            return error_set(error, ERROR_FORMAT, "\"%s\" must be a base64 string", field->name);
    }
    return ERROR_NONE;
}

/* Leaves the frame's payload in place of the line. */
static enum error_code parse_line(struct buffer *line, u8 *type, struct error *error)
{
    if (line->size > PIPE_FRAME_BYTES_MAX)
        return error_set(error, ERROR_FORMAT, "the line is longer than 256 MiB");
    json_t *object = json_load_line((const char *)line->data, line->size, 0, error);
    if (object == NULL)
        return error_add(error, "not JSON");
    line->size = 0;
    enum error_code code = read_object(object, type, line, error);
    json_decref(object);
    return code;
}

enum error_code pipe_json_read(const struct pipe_source *source, struct pipe_frame *frame,
                               bool *any, struct error *error)
{
    struct buffer line;
    buffer_init(&line);
    u8 byte = 0;
    while (byte != '\n' && line.size <= PIPE_FRAME_BYTES_MAX &&
           source->read(source->context, &byte, 1) == 1)
        buffer_append(&line, &byte, 1);
    frame->number++;
    frame->type = 0;
    frame->size = 0;
    *any = line.size > 0;
    enum error_code code = *any ? parse_line(&line, &frame->type, error) : ERROR_NONE;
    if (*any && code == ERROR_NONE) {
        frame->size = frame->capacity = (u32)line.size;
        frame->data = memory_resize(frame->data, line.size);
        memcpy(frame->data, line.data, line.size);
    }
    buffer_deinit(&line);
    return code;
}

/* ---- writing ---- */

static size_t write_bytes(const u8 *data, size_t size, struct buffer *line)
{
    ASSERT(size <= INT32_MAX / 2);
    buffer_append_string(line, "\"");
    u8 *to = buffer_reserve(line, (size + 2) / 3 * 4 + 1);
    line->size += (size_t)EVP_EncodeBlock(to, data, (int)size);
    buffer_append_string(line, "\"");
    return size;
}

/* Returns how many of the `left` bytes the field takes. */
static size_t write_field(enum field_kind kind, const u8 *at, size_t left, struct buffer *line)
{
    switch (kind) {
    case U32:
        buffer_append_format(line, "%" PRIu32, load_u32(at));
        return sizeof(u32);
    case U64:
        buffer_append_format(line, "%" PRIu64, load_u64(at));
        return sizeof(u64);
    case FLAG:
        buffer_append_string(line, *at != 0 ? "true" : "false");
        return 1;
    case BYTES:
        return sizeof(u32) + write_bytes(at + sizeof(u32), load_u32(at), line);
    case REST:
        return write_bytes(at, left, line);
    }
    UNREACHABLE();
}

void pipe_json_convert(struct buffer *frame)
{
    size_t at = sizeof(u32);
    u8 type = frame->data[at++];
    struct buffer line;
    buffer_init(&line);
    buffer_append_format(&line, "{\"type\":\"%c\"", type);
    for (const struct field *field = layouts[type]; field->name != NULL; field++) {
        buffer_append_format(&line, ",\"%s\":", field->name);
        at += write_field(field->kind, frame->data + at, frame->size - at, &line);
    }
    ASSERT(at == frame->size);
    buffer_append_string(&line, "}\n");
    buffer_deinit(frame);
    *frame = line;
}
