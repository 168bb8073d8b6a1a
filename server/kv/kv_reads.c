/* kv_reads.c - see kv_reads.h. */
#include "server/kv/kv_reads.h"

#include <string.h>

#include "common/bytes.h"
#include "common/value.h"
#include "server/kv/kv_origin.h"

#define HEAD ">2\r\n"

enum { HEAD_SIZE = sizeof(HEAD) - 1, REVISION_SIZE = 8, REPORT_BYTES_MAX = 4 * 1024 * 1024 };

void kv_reads_note(struct kv_reads *reads, const struct kv_origin *origin,
                   const struct kv_argument *key)
{
    if (!origin->reports_reads)
        return;
    if (reads->report.size == 0) {
        buffer_append(&reads->report, (const u8[REVISION_SIZE]){0}, REVISION_SIZE);
        reads->reply_bytes_max = origin->script.reply_bytes;
    }
    reads->has_overflowed |= reads->report.size + sizeof(u32) + key->size > REPORT_BYTES_MAX;
    if (reads->has_overflowed)
        return;
    u8 size[sizeof(u32)];
    store_u32(size, key->size);
    buffer_append(&reads->report, size, sizeof(size));
    buffer_append(&reads->report, key->data, key->size);
}

void kv_reads_report(struct kv_reads *reads, u64 revision, size_t start, struct buffer *answer)
{
    if (reads->report.size == 0)
        return;
    if (answer != NULL && answer->data[start] != '-') {
        size_t size = answer->size - start;
        bool fits = !reads->has_overflowed &&
                    (reads->reply_bytes_max == 0 || /* another command carries the limits */
                     size + reads->report.size <= reads->reply_bytes_max);
        (void)buffer_reserve(answer, HEAD_SIZE);
        memmove(answer->data + start + HEAD_SIZE, answer->data + start, size);
        memcpy(answer->data + start, HEAD, HEAD_SIZE);
        answer->size += HEAD_SIZE;
        store_u64(reads->report.data, revision);
        value_bytes(answer, reads->report.data, fits ? reads->report.size : REVISION_SIZE);
    }
    buffer_deinit(&reads->report);
    *reads = (struct kv_reads){0};
}

bool kv_reads_parse(const u8 *value, size_t size, struct kv_read_report *report)
{
    if (size < HEAD_SIZE || memcmp(value, HEAD, HEAD_SIZE) != 0)
        return false;
    struct value part;
    size_t at = HEAD_SIZE;
    for (u64 left = 1; left > 0; left += part.count - 1)
        at += value_read(value + at, size - at, &part);
    (void)value_read(value + at, size - at, &part);
    if (part.kind != VALUE_BYTES || part.size < REVISION_SIZE)
        return false;
    *report = (struct kv_read_report){{value + HEAD_SIZE, (u32)(at - HEAD_SIZE)},
                                      load_u64(part.data),
                                      {part.data + REVISION_SIZE, (u32)part.size - REVISION_SIZE}};
    return true;
}

bool kv_reads_next(struct kv_argument *keys, struct kv_argument *key)
{
    if (keys->size < sizeof(u32) || load_u32(keys->data) > keys->size - sizeof(u32))
        return false;
    *key = (struct kv_argument){keys->data + sizeof(u32), load_u32(keys->data)};
    *keys = (struct kv_argument){key->data + key->size, keys->size - (u32)sizeof(u32) - key->size};
    return true;
}
