/* status_text.c - see status_text.h. */
#include "server/clients/commands/status_text.h"

#include <inttypes.h>

#include "common/value.h"

/* INFO has hundreds of keys and numbers, and printf would be most of its cost. */
void status_write_decimal(u64 number, struct buffer *to)
{
    u8 *digits = buffer_reserve(to, VALUE_NUMBER_SIZE);
    to->size += value_format_unsigned(number, digits);
}

static void write_key(const char *key, char separator, struct buffer *to)
{
    buffer_append_string(to, key);
    buffer_append(to, &separator, 1);
}

void status_write_number(const char *key, u64 number, struct buffer *to)
{
    size_t size = strlen(key);
    u8 *at = mempcpy(buffer_reserve(to, size + VALUE_NUMBER_SIZE + 3), key, size);
    *at++ = ':';
    at += value_format_unsigned(number, at);
    *at++ = '\r';
    *at++ = '\n';
    to->size = (size_t)(at - to->data);
}

static void write_value(const struct status_head *of, const struct status_field *field,
                        struct buffer *to)
{
    if (!status_is_number(field->kind)) {
        buffer_append_string(to, status_words(of, field));
        return;
    }
    u64 number = status_number(of, field);
    if (field->kind == STATUS_HEX)
        buffer_append_format(to, "%016" PRIx64, number);
    else if (number == STATUS_UNKNOWN)
        buffer_append_string(to, "unknown");
    else
        status_write_decimal(number, to);
}

/* "raft_peer_2:mode=probe,match=7"; a row with one field needs no name for it. */
static void write_row(const struct status_list *list, const struct status_head *row,
                      struct buffer *to)
{
    buffer_append_format(to, "%s%" PRIu32 ":", list->key, row->server);
    for (size_t i = 0; i < list->table.count; i++) {
        const struct status_field *field = &list->table.fields[i];
        if (!status_has(row, field))
            continue;
        if (i > 0)
            buffer_append_string(to, ",");
        if (list->table.count > 1)
            write_key(field->key, '=', to);
        write_value(row, field, to);
    }
    buffer_append_string(to, "\r\n");
}

void status_write_table(const struct status_table *table, const struct status_head *of,
                        struct buffer *to)
{
    for (size_t i = 0; i < table->count; i++) {
        const struct status_field *field = &table->fields[i];
        if (!status_has(of, field))
            continue;
        bool is_decimal = status_is_number(field->kind) && field->kind != STATUS_HEX;
        u64 number = is_decimal ? status_number(of, field) : STATUS_UNKNOWN;
        if (number != STATUS_UNKNOWN) {
            status_write_number(field->key, number, to);
            continue;
        }
        write_key(field->key, ':', to);
        write_value(of, field, to);
        buffer_append_string(to, "\r\n");
    }
}

void status_write(const struct server_status *status, struct buffer *to)
{
    status_write_table(&status_table, &status->head, to);
    for (size_t l = 0; l < STATUS_LISTS; l++) {
        const struct status_head *row;
        for (u32 n = 0; (row = status_lists[l].row(status, n)) != NULL; n++)
            write_row(&status_lists[l], row, to);
    }
}
