/* kv_execute_object.c - the handler of OBJECT.
 *
 * ENCODING does not describe mailraft's storage. It names the encoding that Redis 7.0, with its
 * default settings, would choose for the current contents. */
#include "server/kv/commands/kv_execute_collections.h"
#include "server/kv/types/kv_fields.h"
#include "server/kv/types/kv_group_arguments.h"

enum {
    EMBEDDED_SIZE_MAX = 44,
    PACKED_SIZE_MAX = 64, /* of a field, value or member */
    PACKED_ENTRIES_MAX = 512,
    PACKED_RANKED_MAX = 128
};

static bool is_integer(const u8 *data, u32 size)
{
    i64 number = 0;
    return kv_number_parse(data, size, &number);
}

static bool is_compact(const struct kv_collection *collection)
{
    if (kv_collection_count(collection) >
        (collection->type == KV_TYPE_ZSET ? PACKED_RANKED_MAX : PACKED_ENTRIES_MAX))
        return false;
    struct kv_cursor cursor;
    struct kv_entry entry;
    for (kv_cursor_open(&cursor, &collection->entries, 0, false); kv_cursor_next(&cursor, &entry);)
        if (entry.key.size > PACKED_SIZE_MAX || entry.value.size > PACKED_SIZE_MAX ||
            (collection->type == KV_TYPE_SET && !is_integer(entry.key.data, entry.key.size)))
            return false;
    return true;
}

static const char *encoding_of(struct kv *kv, const struct kv_item *item)
{
    static const char *const names[KV_TYPES][2] = {[KV_TYPE_LIST] = {"quicklist", NULL},
                                                   [KV_TYPE_HASH] = {"hashtable", "listpack"},
                                                   [KV_TYPE_SET] = {"hashtable", "intset"},
                                                   [KV_TYPE_ZSET] = {"skiplist", "listpack"},
                                                   [KV_TYPE_STREAM] = {"stream", NULL}};
    if (item->type == KV_TYPE_STRING) {
        if (item->size > EMBEDDED_SIZE_MAX)
            return "raw";
        return is_integer(kv_value_data(item), item->size) ? "int" : "embstr";
    }
    const struct kv_collection collection = kv_item_collection(item, &kv->forest);
    const char *const *choices = names[collection.type];
    if (choices[1] == NULL || !is_compact(&collection))
        return choices[0];
    return kv_fields_expiring(&collection) > 0 ? "listpackex" : choices[1];
}

void kv_execute_object(struct execution *execution)
{
    enum kv_stream_subcommand subcommand = kv_stream_subcommand_parse(
        KV_OBJECT, execution->arguments, execution->count, execution->answer);
    if (subcommand == KV_SUBCOMMAND_HELP)
        kv_stream_subcommand_help(KV_OBJECT, execution->answer);
    if (subcommand != KV_OBJECT_ENCODING || !kv_afford(execution, PACKED_ENTRIES_MAX, 0))
        return;
    const struct kv_item *item = kv_place_of(execution, 1).item;
    if (item == NULL)
        value_null(execution->answer);
    else
        value_string(execution->answer, encoding_of(execution->kv, item));
}
