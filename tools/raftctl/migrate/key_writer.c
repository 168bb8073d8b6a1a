/* key_writer.c - see key_writer.h. */
#include "tools/raftctl/migrate/key_writer.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/memory.h"

enum {
    COMMAND_BYTES = 64 * 1024, /* of the elements in one command, unless a single one is larger */
    COMMAND_ARGUMENTS = 1000,
    BATCH_STRINGS = 100,
    SEND_BYTES = 1024 * 1024,
    FRAMING_BYTES = 128 /* a command's name, header and options, at most */
};

static const char *const add_commands[] = {[KEY_STRING] = "SET", [KEY_LIST] = "RPUSH",
                                           [KEY_HASH] = "HSET",  [KEY_SET] = "SADD",
                                           [KEY_ZSET] = "ZADD",  [KEY_STREAM] = "XADD"};

static struct kv_argument number_word(i64 number, u8 digits[VALUE_NUMBER_SIZE])
{
    return (struct kv_argument){digits, value_format_number(number, digits)};
}

u64 key_writer_date_ms(const struct key_writer *writer, u64 date_ms, i64 ttl_ms)
{
    bool converts = date_ms == 0 && ttl_ms >= 0 && writer->ttl_start_ms != 0;
    return converts ? writer->ttl_start_ms + (u64)ttl_ms : date_ms;
}

/* Call this before adding any other command, to keep the order. */
static void put_strings(struct key_writer *writer)
{
    if (writer->string_count == 0)
        return;
    value_array(&writer->commands, (2U * writer->string_count) + 1);
    value_string(&writer->commands, "MSET");
    buffer_append(&writer->commands, writer->strings.data, writer->strings.size);
    writer->command_count++;
    buffer_clear(&writer->strings);
    writer->string_count = 0;
}

void key_writer_put(struct key_writer *writer, const struct kv_argument *words, u32 count)
{
    put_strings(writer);
    command_encode(&writer->commands, words, count);
    writer->command_count++;
}

static void defer(struct key_writer *writer, const struct kv_argument *words, u32 count)
{
    command_encode(&writer->deferred, words, count);
    writer->deferred_count++;
}

static void put_deferred(struct key_writer *writer)
{
    if (writer->deferred_count > 0)
        buffer_append(&writer->commands, writer->deferred.data, writer->deferred.size);
    writer->command_count += writer->deferred_count;
    buffer_clear(&writer->deferred);
    writer->deferred_count = 0;
}

static struct kv_argument name_of(const struct key_writer *writer, const struct key *key)
{
    return writer->alias.size > 0 ? writer->alias : key->name;
}

void key_writer_select(struct key_writer *writer, u32 database)
{
    u8 digits[VALUE_NUMBER_SIZE];
    const struct kv_argument words[] = {word_of("SELECT"),
                                        {digits, value_format_number(database, digits)}};
    key_writer_put(writer, words, ARRAY_LENGTH(words));
}

void key_writer_delete(struct key_writer *writer, const struct key *key)
{
    const struct kv_argument words[] = {word_of("DEL"), name_of(writer, key)};
    key_writer_put(writer, words, ARRAY_LENGTH(words));
}

enum error_code key_writer_flush(struct key_writer *writer, struct error *error)
{
    put_strings(writer);
    if (writer->command_count == 0)
        return ERROR_NONE;
    enum error_code code =
        writer->send(writer->context, &writer->commands, writer->command_count, error);
    buffer_clear(&writer->commands);
    writer->command_count = 0;
    return code;
}

void key_writer_reset(struct key_writer *writer)
{
    buffer_deinit(&writer->commands);
    buffer_deinit(&writer->arguments);
    buffer_deinit(&writer->deferred);
    buffer_deinit(&writer->strings);
    writer->command_count = writer->argument_count = writer->deferred_count = 0;
    writer->string_count = 0;
}

static enum error_code flush_if_full(struct key_writer *writer, struct error *error)
{
    return writer->commands.size < SEND_BYTES ? ERROR_NONE : key_writer_flush(writer, error);
}

/* ---- elements ---- */

static void gather(struct key_writer *writer, const struct kv_argument *words, u32 count)
{
    for (u32 i = 0; i < count; i++)
        value_bytes(&writer->arguments, words[i].data, words[i].size);
    writer->argument_count += count;
}

static void put_gathered(struct key_writer *writer, const struct key *key)
{
    if (writer->argument_count == 0)
        return;
    const struct kv_argument multi = word_of("MULTI");
    const struct kv_argument exec = word_of("EXEC");
    bool has_ttls = key->type == KEY_HASH && writer->deferred_count > 0;
    put_strings(writer);
    if (has_ttls && writer->guards_field_ttls)
        key_writer_put(writer, &multi, 1);
    value_array(&writer->commands, writer->argument_count + 2U);
    value_string(&writer->commands, add_commands[key->type]);
    value_bytes(&writer->commands, name_of(writer, key).data, name_of(writer, key).size);
    buffer_append(&writer->commands, writer->arguments.data, writer->arguments.size);
    writer->command_count++;
    buffer_clear(&writer->arguments);
    writer->argument_count = 0;
    if (has_ttls)
        put_deferred(writer);
    if (has_ttls && writer->guards_field_ttls)
        key_writer_put(writer, &exec, 1);
}

/* Moves the gathered value of a string into the next MSET, unless it is too large to share one. */
static void batch_string(struct key_writer *writer, const struct key *key)
{
    const struct kv_argument name = name_of(writer, key);
    u64 bytes = FRAMING_BYTES + VALUE_AROUND_SIZE + name.size + writer->arguments.size;
    u64 bytes_max = u64_min(writer->command_bytes_max, COMMAND_BYTES);
    if (bytes > bytes_max / 2)
        return;
    if (writer->strings.size + bytes > bytes_max || writer->string_count == BATCH_STRINGS)
        put_strings(writer);
    value_bytes(&writer->strings, name.data, name.size);
    buffer_append(&writer->strings, writer->arguments.data, writer->arguments.size);
    writer->string_count++;
    buffer_clear(&writer->arguments);
    writer->argument_count = 0;
}

static void expire_field(struct key_writer *writer, struct key *key, struct kv_argument field)
{
    u8 digits[VALUE_NUMBER_SIZE];
    u64 date_ms = key_writer_date_ms(writer, key->field_date_ms, key->field_ttl_ms);
    bool is_dated = date_ms != 0;
    i64 expiry_ms = is_dated ? (i64)date_ms : key_field_ttl_ms(key);
    const struct kv_argument words[] = {word_of(is_dated ? "HPEXPIREAT" : "HPEXPIRE"),
                                        name_of(writer, key),
                                        number_word(expiry_ms, digits),
                                        word_of("FIELDS"),
                                        word_of("1"),
                                        field};
    if (writer->lacks_field_ttls)
        key_set_problem(key,
                        "its fields have TTLs, which need feature level %d: upgrade the cluster",
                        FEATURE_VOLUME);
    else
        defer(writer, words, ARRAY_LENGTH(words));
}

/* Applies the checks of the destination's client port to a command with this one element. */
static bool fits(const struct key_writer *writer, struct key *key, const struct kv_argument *words,
                 u32 count, u64 command_bytes)
{
    if (writer->limits == NULL)
        return true;
    const struct kv_argument name = word_of(add_commands[key->type]);
    const struct kv_command_info *info = kv_command_find(name.data, name.size);
    struct kv_argument *arguments = memory_alloc((count + 1U) * sizeof(*arguments));
    struct buffer refusal;
    buffer_init(&refusal);
    arguments[0] = name_of(writer, key);
    memcpy(arguments + 1, words, count * sizeof(*words));
    if (!kv_command_check(writer->limits, info, arguments, count + 1, &refusal))
        key_set_problem(key, "%.*s", (int)refusal.size - 3, (const char *)refusal.data + 1);
    else if (command_bytes > writer->command_bytes_max)
        key_set_problem(key, "an element needs a command of %" PRIu64 " bytes (client-input-bytes)",
                        command_bytes);
    buffer_deinit(&refusal);
    memory_free(arguments);
    return key->problem[0] == '\0';
}

static enum error_code write_element(void *context, struct key *key,
                                     const struct kv_argument *words, u32 count,
                                     struct error *error)
{
    struct key_writer *writer = context;
    u64 bytes = 0;
    for (u32 i = 0; i < count; i++)
        bytes += words[i].size;
    u64 command_bytes =
        FRAMING_BYTES + name_of(writer, key).size + bytes + (u64)count * VALUE_AROUND_SIZE;
    if (!fits(writer, key, words, count, command_bytes))
        return ERROR_NONE;
    writer->bytes += bytes;
    if (key->elements == 0 && key->group_parts == 0 && key->type != KEY_STRING)
        key_writer_delete(writer, key);
    u64 bytes_max =
        u64_min(writer->command_bytes_max, (u64)COMMAND_BYTES + name_of(writer, key).size);
    if (key->type == KEY_STREAM || writer->argument_count >= COMMAND_ARGUMENTS ||
        writer->arguments.size + command_bytes > bytes_max)
        put_gathered(writer, key);
    gather(writer, words, count);
    if (key->field_ttl_ms >= 0)
        expire_field(writer, key, words[0]);
    if (key->type == KEY_STREAM)
        (void)snprintf(writer->newest_id, CURSOR_SIZE, "%.*s", (int)words[0].size,
                       (const char *)words[0].data);
    return flush_if_full(writer, error);
}

/* ---- consumer groups ---- */

/* Current servers cap ENTRIESREAD at the entries added so far, so it is set after them. */
static void create_group(struct key_writer *writer, const struct key *key,
                         const struct group_part *part)
{
    u8 digits[VALUE_NUMBER_SIZE];
    const struct kv_argument create[] = {word_of("XGROUP"), word_of("CREATE"), name_of(writer, key),
                                         part->group,       part->id,          word_of("MKSTREAM")};
    const struct kv_argument position[] = {word_of("XGROUP"),
                                           word_of("SETID"),
                                           name_of(writer, key),
                                           part->group,
                                           part->id,
                                           word_of("ENTRIESREAD"),
                                           number_word(part->count, digits)};
    if (key->group_parts == 0)
        key_writer_delete(writer, key);
    key_writer_put(writer, create, ARRAY_LENGTH(create));
    if (part->count >= 0)
        defer(writer, position, ARRAY_LENGTH(position));
}

/* XCLAIM needs the entry, but a pending one may have been deleted. So each is claimed on a
 * placeholder, and the stream is emptied again before its real entries are added. */
static void claim_placeholder(struct key_writer *writer, const struct key *key,
                              const struct group_part *part)
{
    u8 digits[2][VALUE_NUMBER_SIZE];
    const struct kv_argument add[] = {
        word_of("XADD"), name_of(writer, key), word_of("MAXLEN"), word_of("1"),
        part->id,        word_of("x"),         word_of("x")};
    const struct kv_argument claim[] = {
        word_of("XCLAIM"),     name_of(writer, key),
        part->group,           part->consumer,
        word_of("0"),          part->id,
        word_of("IDLE"),       number_word(part->idle_ms, digits[0]),
        word_of("RETRYCOUNT"), number_word(part->count, digits[1]),
        word_of("FORCE"),      word_of("JUSTID")};
    key_writer_put(writer, add, ARRAY_LENGTH(add));
    key_writer_put(writer, claim, ARRAY_LENGTH(claim));
}

static enum error_code write_group_part(void *context, struct key *key,
                                        const struct group_part *part, struct error *error)
{
    struct key_writer *writer = context;
    const struct kv_argument create[] = {word_of("XGROUP"), word_of("CREATECONSUMER"),
                                         name_of(writer, key), part->group, part->consumer};
    const struct kv_argument trim[] = {word_of("XTRIM"), name_of(writer, key), word_of("MAXLEN"),
                                       word_of("0")};
    const struct kv_argument reset[] = {word_of("XSETID"), name_of(writer, key), word_of("0-0")};
    u64 name_bytes = u64_max(part->group.size, part->consumer.size);
    if (writer->limits != NULL && name_bytes > writer->limits->value_bytes_max) {
        key_set_problem(key,
                        "a group or consumer has a name of %" PRIu64 " bytes (max-value-bytes)",
                        name_bytes);
    } else if (part->kind == GROUP_BEGIN) {
        create_group(writer, key, part);
    } else if (part->kind == GROUP_CONSUMER) {
        key_writer_put(writer, create, ARRAY_LENGTH(create));
    } else if (part->kind == GROUP_PENDING) {
        claim_placeholder(writer, key, part);
    } else {
        key_writer_put(writer, trim, ARRAY_LENGTH(trim));
        key_writer_put(writer, reset, ARRAY_LENGTH(reset));
    }
    return flush_if_full(writer, error);
}

/* ---- the end of a key ---- */

/* Compares two canonical IDs: runs of digits compare as numbers. */
static bool stream_id_is_after(const char *id, const char *other)
{
    return strverscmp(id, other) > 0;
}

/* An entry that is added and deleted creates an empty stream, or raises the last ID of one. */
static void restore_last_id(struct key_writer *writer, const struct key *key)
{
    bool is_known = key->last_id[0] != '\0' && strcmp(key->last_id, "0-0") != 0;
    const char *newest = writer->newest_id;
    if (key->elements > 0 && (!is_known || !stream_id_is_after(key->last_id, newest)))
        return;
    const struct kv_argument id = word_of(is_known ? key->last_id : "0-1");
    const struct kv_argument add[] = {word_of("XADD"), name_of(writer, key), id, word_of("x"),
                                      word_of("x")};
    const struct kv_argument remove[] = {word_of("XDEL"), name_of(writer, key), id};
    key_writer_put(writer, add, ARRAY_LENGTH(add));
    key_writer_put(writer, remove, ARRAY_LENGTH(remove));
}

/* A group's lag depends on these. They need Redis 7.0. */
static void restore_counters(struct key_writer *writer, const struct key *key)
{
    u8 digits[VALUE_NUMBER_SIZE];
    const char *last = key->elements > 0 ? writer->newest_id : "0-0";
    if (stream_id_is_after(key->last_id, last))
        last = key->last_id;
    const struct kv_argument words[] = {
        word_of("XSETID"),
        name_of(writer, key),
        word_of(last),
        word_of("ENTRIESADDED"),
        number_word((i64)u64_max(key->entries_added, key->elements), digits),
        word_of("MAXDELETEDID"),
        word_of(key->deleted_id)};
    bool has_deleted = key->deleted_id[0] != '\0' && !stream_id_is_after(key->deleted_id, last);
    const struct kv_argument create[] = {word_of("XADD"), name_of(writer, key), word_of("MAXLEN"),
                                         word_of("0"),    word_of("0-1"),       word_of("x"),
                                         word_of("x")};
    if (key->elements == 0 && key->group_parts == 0)
        key_writer_put(writer, create, ARRAY_LENGTH(create));
    key_writer_put(writer, words, has_deleted ? 7 : 5);
    put_deferred(writer);
}

static enum error_code end_key(void *context, struct key *key, struct error *error)
{
    struct key_writer *writer = context;
    bool is_dated = key->date_ms != 0;
    i64 expiry_ms = is_dated ? (i64)key->date_ms : key_ttl_ms(key);
    u8 digits[VALUE_NUMBER_SIZE];
    const struct kv_argument ttl = {digits, value_format_number(expiry_ms, digits)};
    const struct kv_argument expire[] = {word_of(is_dated ? "PEXPIREAT" : "PEXPIRE"),
                                         name_of(writer, key), ttl};
    const struct kv_argument option[] = {word_of(is_dated ? "PXAT" : "PX"), ttl};
    bool is_gone = key->elements == 0 && key->type != KEY_STREAM;
    if (key->problem[0] != '\0' || expiry_ms == 0 || is_gone) {
        buffer_clear(&writer->arguments);
        buffer_clear(&writer->deferred);
        writer->argument_count = writer->deferred_count = 0;
        key_writer_delete(writer, key);
        return flush_if_full(writer, error);
    }
    if (key->elements == 0 && key->group_parts == 0)
        key_writer_delete(writer, key);
    if (key->type == KEY_STRING && expiry_ms > 0)
        gather(writer, option, ARRAY_LENGTH(option));
    else if (key->type == KEY_STRING && writer->batches_strings)
        batch_string(writer, key);
    put_gathered(writer, key);
    if (key->group_parts > 0 || (key->deleted_id[0] != '\0' && !writer->lacks_stream_counters))
        restore_counters(writer, key);
    else if (key->type == KEY_STREAM)
        restore_last_id(writer, key);
    if (key->type != KEY_STRING && expiry_ms > 0)
        key_writer_put(writer, expire, ARRAY_LENGTH(expire));
    return flush_if_full(writer, error);
}

struct key_visitor key_writer_visitor(struct key_writer *writer)
{
    return (struct key_visitor){write_group_part, write_element, end_key, writer};
}
