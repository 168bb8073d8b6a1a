/* rehearsal.c - see rehearsal.h. */
#include "tools/raftctl/migrate/rehearsal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/memory.h"
#include "server/kv/kv_store.h"

/* ---- the commands that the import needs ---- */

static void note_commands(struct rehearsal *rehearsal, const char *const *names)
{
    for (; *names != NULL; names++)
        (void)name_set_add(&rehearsal->commands, word_of(*names));
}

static void note_write(struct rehearsal *rehearsal, const struct kv_argument *words, u32 count)
{
    char name[32];
    struct kv_argument noted = words[0];
    if (count > 1 && kv_word_is(&words[0], "xgroup")) {
        (void)snprintf(name, sizeof(name), "XGROUP %.*s", (int)words[1].size,
                       (const char *)words[1].data);
        noted = word_of(name);
    }
    (void)name_set_add(&rehearsal->commands, noted);
}

/* The comparison reads the copy with these. */
static void note_reads(struct rehearsal *rehearsal, const struct key *key)
{
    static const char *const always[] = {"TYPE", "PTTL", NULL};
    static const char *const groups[] = {"XINFO GROUPS", "XINFO CONSUMERS", "XPENDING", NULL};
    static const char *const by_type[][4] = {[KEY_STRING] = {"STRLEN", "GET"},
                                             [KEY_LIST] = {"LLEN", "LRANGE"},
                                             [KEY_HASH] = {"HLEN", "HGETALL", "HSCAN"},
                                             [KEY_SET] = {"SCARD", "SSCAN"},
                                             [KEY_ZSET] = {"ZCARD", "ZSCAN"},
                                             [KEY_STREAM] = {"XLEN", "XRANGE", "XINFO STREAM"}};
    note_commands(rehearsal, always);
    note_commands(rehearsal, by_type[key->type]);
    if (key->has_groups)
        note_commands(rehearsal, groups);
}

/* Without arguments none of these commands can run, and permissions are checked first. */
static enum error_code try_command(struct import *import, void *context, struct error *error)
{
    const struct kv_argument *name = context;
    const u8 *blank = memchr(name->data, ' ', name->size);
    struct kv_argument words[2] = {*name};
    struct answer *reply = NULL;
    if (blank != NULL) {
        words[0].size = (u32)(blank - name->data);
        words[1] = (struct kv_argument){blank + 1, name->size - words[0].size - 1};
    }
    endpoint_put(&import->cluster, words, blank != NULL ? 2 : 1);
    enum error_code code = endpoint_take(&import->cluster, &reply, error);
    answer_free(reply);
    return code;
}

enum error_code rehearsal_check_commands(struct rehearsal *rehearsal, struct error *error)
{
    struct import *import = rehearsal->import;
    enum error_code code = ERROR_NONE;
    struct kv_argument *name;
    while (code == ERROR_NONE && (name = name_set_take(&rehearsal->commands)) != NULL) {
        code = import_retry(import, import->database, try_command, name, error);
        memory_free(name);
    }
    return code;
}

/* ---- the local store ---- */

/* Reads a line such as "*3" or "$5" that command_encode has written. */
static u32 take_length(const u8 **at)
{
    char *end;
    u32 length = (u32)strtoul((const char *)*at + 1, &end, 10);
    *at = (const u8 *)end + 2;
    return length;
}

static enum error_code execute(struct rehearsal *rehearsal, const struct kv_argument *words,
                               u32 count, struct error *error)
{
    const struct kv_command_info *info = kv_command_find(words[0].data, words[0].size);
    u32 level = info != NULL ? info->level : 0;
    if (level > rehearsal->import->destination.level) {
        (void)snprintf(rehearsal->refusal, KEY_PROBLEM_SIZE,
                       "it needs feature level %u: upgrade the cluster", level);
        return ERROR_NONE;
    }
    struct answer *reply = NULL;
    note_write(rehearsal, words, count);
    endpoint_put(&rehearsal->store, words, count);
    enum error_code code = endpoint_take(&rehearsal->store, &reply, error);
    if (code == ERROR_NONE && reply->kind == VALUE_ERROR)
        (void)snprintf(rehearsal->refusal, KEY_PROBLEM_SIZE, "%s", reply->text);
    answer_free(reply);
    return code;
}

static enum error_code execute_all(void *context, const struct buffer *commands, u32 count,
                                   struct error *error)
{
    struct rehearsal *rehearsal = context;
    enum error_code code = ERROR_NONE;
    const u8 *at = commands->data;
    for (u32 i = 0; i < count && code == ERROR_NONE && rehearsal->refusal[0] == '\0'; i++) {
        u32 word_count = take_length(&at);
        struct kv_argument *words = memory_alloc_zero(word_count, sizeof(*words));
        for (u32 j = 0; j < word_count; j++) {
            words[j].size = take_length(&at);
            words[j].data = at;
            at += words[j].size + 2;
        }
        code = execute(rehearsal, words, word_count, error);
        memory_free(words);
    }
    return code;
}

static i64 structure_bytes(const struct key *key)
{
    return key->type == KEY_STRING ? KV_STRING_STRUCTURE : KV_COLLECTION_STRUCTURE;
}

/* Takes the place of the writer's own `end`. */
static enum error_code end_key(void *context, struct key *key, struct error *error)
{
    struct key_writer *writer = context;
    struct rehearsal *rehearsal = writer->context;
    struct machine *machine = rehearsal->store.machine;
    if (key_writer_visitor(writer).end(writer, key, error) != ERROR_NONE ||
        key_writer_flush(writer, error) != ERROR_NONE)
        return error->code;
    if (key->problem[0] == '\0')
        key_set_problem(key, "%s", rehearsal->refusal);
    rehearsal->refusal[0] = '\0';
    note_reads(rehearsal, key);
    rehearsal->page.bytes += (i64)machine->ops->usage(machine).used_bytes;
    rehearsal->page.structure_bytes += structure_bytes(key);
    key_writer_delete(writer, key);
    return key_writer_flush(writer, error);
}

void rehearsal_init(struct rehearsal *rehearsal, struct import *import)
{
    key_writer_reset(&import->writer);
    *rehearsal = (struct rehearsal){
        .import = import,
        .store = {.name = "dry run", .machine = kv_create(), .context.level = FEATURE_NEWEST},
        .writer = import->writer};
    rehearsal->writer.send = execute_all;
    rehearsal->writer.context = rehearsal;
}

void rehearsal_deinit(struct rehearsal *rehearsal)
{
    rehearsal->store.machine->ops->destroy(rehearsal->store.machine);
    endpoint_close(&rehearsal->store);
    name_set_clear(&rehearsal->commands);
    key_writer_reset(&rehearsal->writer);
}

/* ---- the cluster ---- */

static bool would_write(const struct key *key)
{
    return key->type != KEY_MISSING && key->problem[0] == '\0';
}

/* Permissions are checked before the syntax, so an invalid SET and GET test them and do nothing. */
static void put_questions(struct endpoint *cluster, const struct key *key)
{
    const struct kv_argument write[] = {word_of("SET"), key->name, word_of(""), word_of("NX"),
                                        word_of("XX")};
    const struct kv_argument read[] = {word_of("GET"), key->name, word_of("")};
    const struct kv_argument usage[] = {word_of("MEMORY"), word_of("USAGE"), key->name};
    endpoint_put(cluster, write, ARRAY_LENGTH(write));
    endpoint_put(cluster, read, ARRAY_LENGTH(read));
    endpoint_put(cluster, usage, ARRAY_LENGTH(usage));
}

static enum error_code take_replies(struct rehearsal *rehearsal, const struct key *key,
                                    struct error *error)
{
    struct answer *write = NULL;
    struct answer *read = NULL;
    struct answer *usage = NULL;
    enum error_code code = endpoint_take(&rehearsal->import->cluster, &write, error);
    if (code == ERROR_NONE)
        code = endpoint_take(&rehearsal->import->cluster, &read, error);
    if (code == ERROR_NONE)
        code = endpoint_take_optional(&rehearsal->import->cluster, &usage, error);
    if (code == ERROR_NONE && usage->kind == VALUE_INTEGER) { /* the key would be replaced */
        i64 value_bytes = usage->integer - (i64)kv_memory_usage(key->name.size, sizeof(void *));
        rehearsal->page.bytes -= value_bytes + key->name.size + KV_KEY_OVERHEAD;
        rehearsal->page.structure_bytes -= structure_bytes(key);
    }
    answer_free(write);
    answer_free(read);
    answer_free(usage);
    return code;
}

enum error_code rehearsal_run(struct rehearsal *rehearsal, struct key_page *page,
                              struct error *error)
{
    struct import *import = rehearsal->import;
    struct key_visitor visitor = key_writer_visitor(&rehearsal->writer);
    visitor.end = end_key;
    /* An interrupted attempt may have left part of a key. */
    key_writer_reset(&rehearsal->writer);
    rehearsal->refusal[0] = '\0';
    rehearsal->page = (struct growth){0};
    rehearsal->writer.bytes = 0;
    enum error_code code = import->retrying
                               ? endpoint_ask(&rehearsal->store, "FLUSHALL", "SYNC", NULL, error)
                               : ERROR_NONE;
    if (code == ERROR_NONE)
        code =
            keys_read(&import->source, page->keys, page->count, import->retrying, &visitor, error);
    for (u32 i = 0; i < page->count && code == ERROR_NONE; i++) {
        if (would_write(&page->keys[i]))
            put_questions(&import->cluster, &page->keys[i]);
    }
    for (u32 i = 0; i < page->count && code == ERROR_NONE; i++) {
        if (would_write(&page->keys[i]))
            code = take_replies(rehearsal, &page->keys[i], error);
    }
    if (code != ERROR_NONE)
        return code;
    rehearsal->total.bytes += rehearsal->page.bytes;
    rehearsal->total.structure_bytes += rehearsal->page.structure_bytes;
    if (rehearsal->total.bytes > rehearsal->peak.bytes)
        rehearsal->peak = rehearsal->total;
    return ERROR_NONE;
}

enum error_code rehearsal_check_quotas(const struct rehearsal *rehearsal, struct error *error)
{
    const struct destination *cluster = &rehearsal->import->destination;
    u64 bytes = cluster->used_bytes + (u64)rehearsal->peak.bytes;
    u64 memory_bytes =
        bytes + (cluster->is_quota_derived ? (u64)rehearsal->peak.structure_bytes : 0);
    if (cluster->maxmemory != 0 && memory_bytes > cluster->maxmemory)
        return error_set(error, ERROR_FORMAT,
                         "the data exceeds the cluster's maxmemory of %" PRIu64
                         " bytes: it needs %" PRIu64,
                         cluster->maxmemory, memory_bytes);
    if (cluster->disk_quota_bytes != 0 && bytes > cluster->disk_quota_bytes)
        return error_set(error, ERROR_FORMAT,
                         "the data exceeds the cluster's disk quota of %" PRIu64
                         " bytes: it needs %" PRIu64,
                         cluster->disk_quota_bytes, bytes);
    return ERROR_NONE;
}
