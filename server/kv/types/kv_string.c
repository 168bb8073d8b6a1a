/* kv_string.c - see kv_string.h. */
#include "server/kv/types/kv_string.h"

#include "common/loans.h"

/* ---- pages ---- */

static struct kv_argument page_key(u64 number, u8 bytes[KV_PAGE_KEY_SIZE])
{
    store_u64(bytes, __builtin_bswap64(number));
    return (struct kv_argument){bytes, KV_PAGE_KEY_SIZE};
}

static inline u64 page_offset(const u8 key[KV_PAGE_KEY_SIZE])
{
    return __builtin_bswap64(load_u64(key)) * KV_PAGE_SIZE;
}

static void read_one_page(const struct kv_tree *pages, u64 offset, u8 *to, u64 size)
{
    u8 bytes[KV_PAGE_KEY_SIZE];
    const struct kv_argument key = page_key(offset / KV_PAGE_SIZE, bytes);
    struct kv_entry page;
    if (kv_tree_find(pages, &key, NULL, &page))
        memcpy(to, page.value.data + (offset % KV_PAGE_SIZE), size);
}

static void load_next_page(struct kv_string_reader *reader)
{
    struct kv_entry page;
    reader->start = reader->end = UINT64_MAX;
    if (!kv_cursor_next(&reader->pages, &page))
        return;
    reader->data = page.value.data;
    reader->start = page_offset(page.key.data);
    reader->end = reader->start + KV_PAGE_SIZE;
}

static void open_pages(struct kv_string_reader *reader, const struct kv_tree *pages, u64 offset)
{
    u8 bytes[KV_PAGE_KEY_SIZE];
    const struct kv_argument key = page_key(offset / KV_PAGE_SIZE, bytes);
    u64 rank = 0;
    (void)kv_tree_find(pages, &key, &rank, NULL);
    kv_cursor_open(&reader->pages, pages, rank, false);
    reader->offset = offset;
    reader->start = reader->end = 0;
}

static void read_pages(const struct kv_tree *pages, u64 offset, u8 *to, u64 size)
{
    if ((offset % KV_PAGE_SIZE) + size <= KV_PAGE_SIZE) {
        memset(to, 0, size);
        read_one_page(pages, offset, to, size);
        return;
    }
    struct kv_string_reader reader;
    open_pages(&reader, pages, offset);
    kv_string_reader_copy(&reader, to, size);
    if (reader.start < reader.offset) /* a script pays for visiting the page after the range */
        load_next_page(&reader);
}

static void write_one_page(struct kv_tree *pages, u64 offset, const u8 *data, u64 size)
{
    static const u8 zeros[KV_PAGE_SIZE];
    u8 bytes[KV_PAGE_KEY_SIZE];
    u8 page[KV_PAGE_SIZE];
    const struct kv_entry entry = {page_key(offset / KV_PAGE_SIZE, bytes), {page, sizeof(page)}};
    struct kv_path path;
    memcpy(page, kv_tree_seek(pages, &entry.key, &path) ? path.entry.value.data : zeros,
           sizeof(page));
    memcpy(page + (offset % KV_PAGE_SIZE), data, size);
    if (memcmp(page, zeros, sizeof(page)) != 0)
        kv_tree_put_at(pages, &path, &entry);
    else if (path.found)
        kv_tree_remove_at(pages, &path);
}

static void write_pages(struct kv_tree *pages, u64 offset, const u8 *data, u64 size)
{
    for (u64 done = 0; done < size;) {
        u64 part = u64_min(size - done, KV_PAGE_SIZE - ((offset + done) % KV_PAGE_SIZE));
        write_one_page(pages, offset + done, data + done, part);
        done += part;
    }
}

/* ---- reading ---- */

static void read_flat(const u8 *value, u64 value_size, u64 offset, u8 *to, u64 size)
{
    u64 present = u64_min(size, value_size - u64_min(value_size, offset));
    if (present > 0)
        memcpy(to, value + offset, present);
    memset(to + present, 0, size - present);
}

void kv_string_read(const struct kv_item *item, u64 offset, u8 *to, u64 size)
{
    if (item == NULL) {
        memset(to, 0, size);
    } else if (item->paged) {
        struct kv_forest uncounted = {0}; /* callers pay by the byte, whatever the form */
        const struct kv_collection pages = kv_item_collection(item, &uncounted);
        read_pages(&pages.entries, offset, to, size);
    } else {
        read_flat(kv_value_data(item), item->size, offset, to, size);
    }
}

void kv_string_reader_open(struct kv_string_reader *reader, const struct kv_item *item, u64 offset)
{
    reader->uncounted = (struct kv_forest){0};
    if (item != NULL && item->paged) {
        const struct kv_collection pages = kv_item_collection(item, &reader->uncounted);
        open_pages(reader, &pages.entries, offset);
        return;
    }
    const struct kv_collection none = kv_collection_of(KV_TYPE_STRING, &reader->uncounted);
    kv_cursor_open(&reader->pages, &none.entries, 0, false);
    reader->offset = offset;
    reader->data = item != NULL ? kv_value_data(item) : NULL;
    reader->start = 0;
    reader->end = kv_string_size(item);
}

struct kv_string_part kv_string_reader_next(struct kv_string_reader *reader, u64 size_max)
{
    if (reader->offset >= reader->end)
        load_next_page(reader);
    u64 offset = reader->offset;
    bool is_gap = offset < reader->start;
    u64 size = u64_min(size_max, (is_gap ? reader->start : reader->end) - offset);
    reader->offset += size;
    /* NOLINTNEXTLINE(clang-analyzer-core.NullPointerArithm): a reader without data is in a gap */
    return (struct kv_string_part){is_gap ? NULL : reader->data + (offset - reader->start), size};
}

void kv_string_reader_copy(struct kv_string_reader *reader, u8 *to, u64 size)
{
    for (u64 done = 0; done < size;) {
        const struct kv_string_part part = kv_string_reader_next(reader, size - done);
        if (part.data != NULL)
            memcpy(to + done, part.data, part.size);
        else
            memset(to + done, 0, part.size);
        done += part.size;
    }
}

bool kv_string_equals(const struct kv_item *item, const struct kv_argument *value)
{
    if (kv_string_size(item) != value->size)
        return false;
    if (value->size > 0 && !item->paged)
        return memcmp(kv_value_data(item), value->data, value->size) == 0;
    for (u64 offset = 0; offset < value->size; offset += KV_STRING_CHUNK_SIZE) {
        u8 chunk[KV_STRING_CHUNK_SIZE];
        u64 size = u64_min(value->size - offset, sizeof(chunk));
        kv_string_read(item, offset, chunk, size);
        if (memcmp(chunk, value->data + offset, size) != 0)
            return false;
    }
    return true;
}

void kv_string_reply(struct buffer *answer, struct loans *loans, const struct kv_item *item,
                     u64 offset, u64 size)
{
    if (item != NULL && kv_item_is_apart(item))
        loans_reply(loans, answer, kv_item_block(item), kv_value_data(item) + offset, (u32)size);
    else if (item != NULL && !item->paged)
        value_bytes(answer, kv_value_data(item) + offset, size);
    else if (answer != NULL)
        kv_string_read(item, offset, value_bytes_reserve(answer, size), size);
}

bool kv_afford_bytes(const struct execution *execution, u64 bytes)
{
    if (!kv_afford(execution, bytes / KV_VISIT_WORK, 0))
        return false;
    kv_forest_note_work(&execution->kv->forest, bytes);
    return true;
}

/* Above 512 MiB Redis fails too, so there it is an ordinary error. */
bool kv_string_fits(const struct execution *execution, u64 size)
{
    static const char error[] = "ERR string exceeds maximum allowed size (max-value-bytes)";
    if (size <= u64_min(execution->limit, KV_VALUE_SIZE_MAX))
        return true;
    if (size > 512 * MIB)
        value_error(execution->answer, "%s", error);
    else
        kv_refuse(execution->kv, execution->answer, "%s", error);
    return false;
}

/* ---- bits ---- */

static_assert((int)KV_PAGE_SIZE == (int)KV_BITS_BLOCK_SIZE, "a page is processed as one block");

/* Visits the stored pages between two offsets, which are multiples of KV_PAGE_SIZE. */
static void visit_pages(const struct kv_item *item, u64 offset, u64 end, kv_run_visitor visit,
                        void *context)
{
    struct kv_forest uncounted = {0};
    const struct kv_collection pages = kv_item_collection(item, &uncounted);
    u64 ranks[2] = {0};
    for (size_t i = 0; i < ARRAY_LENGTH(ranks); i++) {
        u8 bytes[KV_PAGE_KEY_SIZE];
        const struct kv_argument key = page_key((i == 0 ? offset : end) / KV_PAGE_SIZE, bytes);
        (void)kv_tree_find(&pages.entries, &key, &ranks[i], NULL);
    }
    kv_tree_visit_runs(&pages.entries, ranks[0], ranks[1] - ranks[0], visit, context);
}

static void count_run(void *context, const u8 *keys, size_t count, size_t stride)
{
    const struct kv_bit_blocks pages = {keys + KV_PAGE_KEY_SIZE, count, stride};
    *(u64 *)context += kv_bits_count_blocks(&pages);
}

static u64 count_in_one_page(const struct kv_item *item, u64 offset, u64 size)
{
    u8 bytes[KV_PAGE_SIZE];
    if (size == 0)
        return 0;
    kv_string_read(item, offset, bytes, size);
    return kv_bits_count(bytes, size);
}

u64 kv_string_count_bits(const struct kv_item *item, u64 offset, u64 size)
{
    if (!item->paged)
        return kv_bits_count(kv_value_data(item) + offset, size);
    u64 head = u64_min(size, (KV_PAGE_SIZE - (offset % KV_PAGE_SIZE)) % KV_PAGE_SIZE);
    u64 tail = (size - head) % KV_PAGE_SIZE;
    u64 end = offset + size - tail;
    u64 ones = count_in_one_page(item, offset, head) + count_in_one_page(item, end, tail);
    if (offset + head < end)
        visit_pages(item, offset + head, end, count_run, &ones);
    return ones;
}

struct combination {
    enum kv_bit_operation operation;
    u8 *result;
    u64 offset; /* the bytes before it are done */
};

static void combine_zeros(struct combination *combination, u64 end)
{
    kv_bits_combine_zeros(combination->operation, combination->result + combination->offset,
                          end - combination->offset);
    combination->offset = end;
}

/* A run that has gaps is combined page by page. */
static void combine_run(void *context, const u8 *keys, size_t count, size_t stride)
{
    struct combination *combination = context;
    u64 span = page_offset(keys + ((count - 1) * stride)) + KV_PAGE_SIZE - page_offset(keys);
    struct kv_bit_blocks pages = {NULL, span > count * KV_PAGE_SIZE ? 1 : count, stride};
    for (const u8 *key = keys; count > 0; key += pages.count * stride, count -= pages.count) {
        pages.data = key + KV_PAGE_KEY_SIZE;
        if (page_offset(key) > combination->offset)
            combine_zeros(combination, page_offset(key));
        kv_bits_combine_blocks(combination->operation, combination->result + combination->offset,
                               &pages);
        combination->offset += pages.count * KV_PAGE_SIZE;
    }
}

void kv_string_combine(const struct kv_item *item, u64 offset, u64 size,
                       enum kv_bit_operation operation, u8 *result)
{
    if (!item->paged) {
        kv_bits_combine(operation, result + offset, kv_value_data(item) + offset, size);
        return;
    }
    u8 tail[KV_PAGE_SIZE];
    u64 end = offset + size - (size % KV_PAGE_SIZE);
    struct combination combination = {operation, result, offset};
    ASSERT(offset % KV_PAGE_SIZE == 0);
    visit_pages(item, offset, end, combine_run, &combination);
    combine_zeros(&combination, end);
    kv_string_read(item, end, tail, size % KV_PAGE_SIZE);
    kv_bits_combine(operation, result + end, tail, size % KV_PAGE_SIZE);
}

/* ---- changing ---- */

bool kv_string_open(const struct execution *execution, u32 argument, struct kv_string *string)
{
    string->place = kv_place_of(execution, argument);
    string->size = kv_string_size(string->place.item);
    string->execution = execution;
    string->editing = false;
    string->in_place = false;
    return kv_has_type(execution, string->place.item, KV_TYPE_STRING);
}

void kv_string_get(const struct kv_string *string, u64 offset, u8 *to, u64 size)
{
    if (!string->editing)
        kv_string_read(string->place.item, offset, to, size);
    else if (string->size < KV_APART_MIN)
        read_flat(string->small, string->size, offset, to, size);
    else
        read_pages(&string->pages.entries, offset, to, size);
}

static void share_pages(struct kv_string *string, const struct kv_item *item)
{
    struct kv *kv = string->execution->kv;
    string->pages = kv_item_collection(item, &kv->forest);
    if (item->revision != kv->now.id.index)
        kv->journal.shared_bytes += item->size;
    string->in_place = kv_may_edit_in_place(kv, item);
    if (!string->in_place)
        kv_collection_hold(&string->pages);
}

/* Zeros take no memory, but the quotas count them, and are checked only once per entry. */
static bool begin_pages(struct kv_string *string, u64 size)
{
    const struct execution *execution = string->execution;
    const struct kv_item *item = string->place.item;
    u64 padding = size - string->size;
    u64 converted = item != NULL && item->paged ? 0 : string->size;
    if (!kv_afford(execution, converted / KV_VISIT_WORK, converted / KV_PAGE_SIZE) ||
        !kv_afford_memory(execution, converted + padding))
        return false;
    execution->kv->journal.bytes += padding;
    string->pages = kv_collection_of(KV_TYPE_STRING, &execution->kv->forest);
    if (item != NULL && item->paged)
        share_pages(string, item);
    else if (item != NULL)
        write_pages(&string->pages.entries, 0, kv_value_data(item), item->size);
    return true;
}

bool kv_string_edit(struct kv_string *string, u64 size)
{
    size = u64_max(size, string->size);
    if (string->editing) {
        ASSERT(size == string->size);
        return true;
    }
    if (size > string->size && !kv_string_fits(string->execution, size))
        return false;
    if (size >= KV_APART_MIN) {
        if (!begin_pages(string, size))
            return false;
    } else {
        if (!kv_afford_memory(string->execution, size)) /* the journal keeps each version */
            return false;
        kv_string_read(string->place.item, 0, string->small, size);
    }
    string->size = (u32)size;
    string->editing = true;
    return true;
}

void kv_string_put(struct kv_string *string, u64 offset, const u8 *data, u64 size)
{
    ASSERT(string->editing && offset + size <= string->size);
    if (string->size >= KV_APART_MIN)
        write_pages(&string->pages.entries, offset, data, size);
    else if (size > 0)
        memcpy(string->small + offset, data, size);
}

void kv_string_commit(struct kv_string *string, const char *event)
{
    struct kv *kv = string->execution->kv;
    const struct kv_place *place = &string->place;
    if (!string->editing)
        return;
    string->editing = false;
    if (string->size < KV_APART_MIN)
        kv_change(kv, place->key, place->hash, place->item,
                  &(const struct kv_argument){string->small, string->size});
    else if (string->in_place)
        kv_update_pages(kv, place->item, &string->pages, string->size, event);
    else
        kv_put_pages(kv, place->key, place->hash, place->item, &string->pages, string->size,
                     place->item != NULL ? kv_item_due(place->item) : 0, event);
}
