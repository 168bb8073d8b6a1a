/* group_reader.c - see group_reader.h. */
#include "tools/raftctl/migrate/group_reader.h"

#include "server/kv/types/kv_stream.h"

#define PAGE_ENTRIES "512"

struct group_reading {
    struct endpoint *endpoint;
    struct key *key;
    const struct key_visitor *visitor;
    struct error *error;
    enum error_code code;
    struct kv_argument group; /* the current one */
};

static bool continues(const struct group_reading *reading)
{
    return reading->code == ERROR_NONE && reading->key->problem[0] == '\0';
}

static void visit(struct group_reading *reading, struct group_part part)
{
    if (!continues(reading))
        return;
    const struct key_visitor *visitor = reading->visitor;
    part.group = reading->group;
    reading->code = visitor->group_part(visitor->context, reading->key, &part, reading->error);
    reading->key->group_parts++;
}

/* Whether the reply is a list of rows, each of at least so many single values. */
static bool is_table(const struct answer *reply, u32 width_min)
{
    const struct answer *row = reply->items;
    for (u32 i = 0; i < reply->count; i++, row = row->items + row->count) {
        if (row->count < width_min)
            return false;
        for (u32 j = 0; j < row->count; j++)
            if (row->items[j].count > 0)
                return false;
    }
    return reply->kind == VALUE_ARRAY;
}

/* Returns a table, which the caller frees, or NULL. */
static struct answer *ask(struct group_reading *reading, const struct kv_argument *words, u32 count,
                          u32 width_min)
{
    struct answer *reply = NULL;
    if (!continues(reading))
        return NULL;
    endpoint_put(reading->endpoint, words, count);
    reading->code = endpoint_take(reading->endpoint, &reply, reading->error);
    if (reading->code != ERROR_NONE || is_table(reply, width_min))
        return reply;
    /* Where XINFO STREAM has failed too, the server has no consumer groups at all. */
    reading->key->is_unreadable = reading->key->last_id[0] != '\0' || reading->key->group_parts > 0;
    if (reading->key->is_unreadable)
        key_set_problem(reading->key, "its consumer groups cannot be read: %s",
                        reply->kind == VALUE_ERROR ? reply->text : "unexpected reply");
    answer_free(reply);
    return NULL;
}

/* A missing field is null. */
static const struct answer *field(const struct answer *row, const char *name)
{
    static const struct answer null = {.kind = VALUE_NULL, .text = ""};
    for (u32 i = 0; i + 1 < row->count; i += 2)
        if (strcmp(row->items[i].text, name) == 0)
            return &row->items[i + 1];
    return &null;
}

static void read_consumers(struct group_reading *reading)
{
    const struct kv_argument words[] = {word_of("XINFO"), word_of("CONSUMERS"), reading->key->name,
                                        reading->group};
    struct answer *table = ask(reading, words, ARRAY_LENGTH(words), 2);
    if (table == NULL)
        return;
    const struct answer *row = table->items;
    for (u32 i = 0; i < table->count; i++, row = row->items + row->count)
        visit(reading, (struct group_part){.kind = GROUP_CONSUMER,
                                           .consumer = word_of_reply(field(row, "name"))});
    answer_free(table);
}

/* Returns whether more entries may follow, from `*next` on. */
static bool read_pending_page(struct group_reading *reading, struct kv_stream_id *next)
{
    u8 first[KV_STREAM_ID_TEXT_SIZE];
    const struct kv_argument words[] = {
        word_of("XPENDING"), reading->key->name,
        reading->group,      {first, kv_stream_id_format(*next, first)},
        word_of("+"),        word_of(PAGE_ENTRIES)};
    struct answer *table = ask(reading, words, ARRAY_LENGTH(words), 4);
    if (table == NULL)
        return false;
    bool has_more = false;
    const struct answer *row = table->items;
    for (u32 i = 0; i < table->count; i++, row = row->items + row->count) {
        const struct group_part part = {.kind = GROUP_PENDING,
                                        .id = word_of_reply(&row->items[0]),
                                        .consumer = word_of_reply(&row->items[1]),
                                        .idle_ms = row->items[2].integer,
                                        .count = row->items[3].integer};
        if (part.idle_ms < 0 && part.consumer.size == 0)
            key_set_problem(reading->key,
                            "XNACK has released its entry %s: claim or acknowledge that first",
                            row->items[0].text);
        visit(reading, part);
        has_more = kv_stream_id_parse(&part.id, next, NULL) && kv_stream_id_increment(next);
    }
    answer_free(table);
    return has_more;
}

static void read_one_group(struct group_reading *reading, const struct answer *row)
{
    const struct answer *read = field(row, "entries-read");
    struct kv_stream_id next = KV_STREAM_ID_MIN;
    reading->group = word_of_reply(field(row, "name"));
    visit(reading, (struct group_part){.kind = GROUP_BEGIN,
                                       .id = word_of_reply(field(row, "last-delivered-id")),
                                       .count = read->kind == VALUE_INTEGER ? read->integer : -1});
    if (field(row, "consumers")->integer > 0)
        read_consumers(reading);
    while (field(row, "pending")->integer > 0 && read_pending_page(reading, &next))
        continue;
    visit(reading, (struct group_part){.kind = GROUP_END});
}

enum error_code groups_read(struct endpoint *endpoint, struct key *key,
                            const struct key_visitor *visitor, struct error *error)
{
    struct group_reading reading = {endpoint, key, visitor, error, ERROR_NONE, {NULL, 0}};
    const struct kv_argument words[] = {word_of("XINFO"), word_of("GROUPS"), key->name};
    struct answer *table = ask(&reading, words, ARRAY_LENGTH(words), 2);
    if (table == NULL)
        return reading.code;
    const struct answer *row = table->items;
    for (u32 i = 0; i < table->count; i++, row = row->items + row->count)
        read_one_group(&reading, row);
    answer_free(table);
    return reading.code;
}
