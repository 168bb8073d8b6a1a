/* history_format.c - see history_format.h. */
#include "tools/lib/history/history_format.h"

#include <inttypes.h>

#include "common/text.h"

enum { BYTE_CHARACTERS = 0xf700 };

/* Whether a valid character is one of U+F780 to U+F7FF, which represent single bytes. */
static bool stands_for_byte(const u8 *character)
{
    return character[0] == 0xef && (character[1] == 0x9e || character[1] == 0x9f);
}

void format_text(struct buffer *to, const struct text *text, size_t shown)
{
    size_t end = shown == 0 || text->size <= shown ? text->size : shown;
    buffer_append_string(to, "\"");
    for (size_t i = 0; i < end;) {
        const u8 *character = text->data + i;
        size_t size = text_utf8_length(character, text->size - i);
        if (size == 0 || stands_for_byte(character)) {
            buffer_append_format(to, "\\u%04x", (unsigned)BYTE_CHARACTERS + text->data[i++]);
        } else {
            char *escaped = (char *)buffer_reserve(to, TEXT_ESCAPE_FACTOR * size);
            to->size += text_escape(escaped, character, size);
            i += size;
        }
    }
    buffer_append_string(to, "\"");
    if (end < text->size)
        buffer_append_format(to, "... (%" PRIu32 " bytes)", text->size);
}

static void format_value(struct buffer *to, const struct text *text)
{
    if (text == NULL)
        buffer_append_string(to, "nothing");
    else
        format_text(to, text, TEXT_SHOWN);
}

static void format_answer(struct buffer *to, const struct operation *operation)
{
    switch (operation->kind) {
    case OPERATION_GET:
        buffer_append_string(to, ": ");
        format_value(to, operation->out);
        return;
    case OPERATION_APPEND:
        if (operation->number_known)
            buffer_append_format(to, ": %" PRId64 " bytes", operation->number);
        return;
    case OPERATION_CAS:
        buffer_append_string(to, operation->ok ? ": swapped" : ": not swapped");
        return;
    case OPERATION_DEL:
        buffer_append_string(to, operation->found ? ": was there" : ": was not there");
        return;
    case OPERATION_INCR:
        buffer_append_format(to, ": %" PRId64, operation->number);
        return;
    case OPERATION_PUT:
    case OPERATION_KIND_COUNT:
        return;
    }
    UNREACHABLE();
}

void format_operation(struct buffer *to, const struct operation *operation)
{
    buffer_append_string(to, operation_kind_word(operation->kind));
    if (operation->kind == OPERATION_CAS) {
        buffer_append_string(to, " ");
        format_value(to, operation->expected);
        buffer_append_string(to, " ->");
    }
    if (operation->value != NULL || operation->kind == OPERATION_PUT ||
        operation->kind == OPERATION_CAS) {
        buffer_append_string(to, " ");
        format_value(to, operation->value);
    }
    if (operation->kind == OPERATION_INCR && operation->delta != 1)
        buffer_append_format(to, " by %" PRId64, operation->delta);
    if (operation->status == OPERATION_OK)
        format_answer(to, operation);
}

static void json_texts(struct buffer *to, const struct operation *operation)
{
    const struct text *texts[] = {operation->key, operation->value, operation->expected,
                                  operation->out};
    static const char *const names[] = {"k", "v", "old", "out"};
    for (size_t i = 0; i < ARRAY_LENGTH(texts); i++) {
        if (texts[i] == NULL)
            continue;
        buffer_append_format(to, ",\"%s\":", names[i]);
        format_text(to, texts[i], 0);
    }
    if (operation->kind == OPERATION_PUT && operation->value == NULL)
        buffer_append_string(to, ",\"v\":null");
}

void format_json(struct buffer *to, const struct operation *operation)
{
    bool ok = operation->status == OPERATION_OK;
    buffer_append_format(to, "{\"c\":%" PRIu64 ",\"op\":\"%s\"", operation->client,
                         operation_kind_word(operation->kind));
    if (operation->transaction != 0)
        buffer_append_format(to, ",\"tx\":%" PRIu64, operation->transaction);
    json_texts(to, operation);
    if (operation->kind == OPERATION_INCR && operation->delta != 1)
        buffer_append_format(to, ",\"v\":%" PRId64, operation->delta);
    if (ok && (operation->kind == OPERATION_INCR ||
               (operation->kind == OPERATION_APPEND && operation->number_known)))
        buffer_append_format(to, ",\"out\":%" PRId64, operation->number);
    if (ok && (operation->kind == OPERATION_GET || operation->kind == OPERATION_DEL))
        buffer_append_format(to, ",\"found\":%s", operation->found ? "true" : "false");
    if (ok && operation->kind == OPERATION_CAS)
        buffer_append_format(to, ",\"ok\":%s", operation->ok ? "true" : "false");
    buffer_append_format(to, ",\"t0\":%" PRIu64, operation->t0);
    if (operation->status != OPERATION_UNKNOWN)
        buffer_append_format(to, ",\"t1\":%" PRIu64, operation->t1);
    buffer_append_format(to, ",\"st\":\"%s\"}\n",
                         ok                                    ? "ok"
                         : operation->status == OPERATION_FAIL ? "fail"
                                                               : "unknown");
}
