/* kv_key_counts.c - see kv_key_counts.h. */
#include "server/kv/kv_key_counts.h"

#include "server/kv/kv_store.h"

static const char deferred_kind[] = "key:";
enum { KIND_SIZE = sizeof(deferred_kind) - 1, LINE_END_SIZE = 2 };

void kv_key_counts_write(struct buffer *text, u32 database, u64 keys, u64 expires)
{
    if (keys > 0)
        buffer_append_format(text, "db%u:keys=%llu,expires=%llu,avg_ttl=0\r\n", database,
                             (unsigned long long)keys, (unsigned long long)expires);
}

static void write_verbatim(struct buffer *value, const char *kind, const struct buffer *text)
{
    buffer_append_format(value, "=%zu\r\n%s", KIND_SIZE + text->size, kind);
    buffer_append(value, text->data, text->size);
    buffer_append_string(value, "\r\n");
}

void kv_key_counts_defer(struct buffer *value, const struct buffer *text)
{
    write_verbatim(value, deferred_kind, text);
}

u64 kv_key_counts_expiring(const struct kv *kv, u32 database)
{
    const struct kv_database *counted = &kv->databases[database];
    return (u64)counted->tables->dues.count + counted->tables->dates.count;
}

void kv_key_counts_complete(const struct kv *kv, const u8 *value, size_t size,
                            struct buffer *answer)
{
    const u8 *header_end = value[0] == '=' ? memchr(value, '\n', size) : NULL;
    if (!kv_level(kv)->completes_info || header_end == NULL ||
        memcmp(header_end + 1, deferred_kind, KIND_SIZE) != 0) {
        buffer_append(answer, value, size);
        return;
    }
    size_t start = (size_t)(header_end - value) + 1 + KIND_SIZE;
    struct buffer text = {0};
    buffer_append(&text, value + start, size - start - LINE_END_SIZE);
    for (u32 i = 0; i < KV_DATABASES; i++)
        kv_key_counts_write(&text, i, kv->databases[i].count, kv_key_counts_expiring(kv, i));
    write_verbatim(answer, "txt:", &text);
    buffer_deinit(&text);
}
