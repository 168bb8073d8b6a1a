/* restorer.c - see restorer.h. */
#include "tools/raftctl/undelete/restorer.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/memory.h"
#include "tools/raftctl/migrate/key_compare.h"

struct item {
    enum restore_outcome outcome;
    const char *conflict; /* NULL: none. Otherwise it can be restored only with the suffix */
    char alias[64];       /* "": it has no temporary key */
};

struct batch {
    struct restorer *restorer;
    const struct kv_exported *exported;
    u32 count;
    struct item items[RESTORE_BATCH_KEYS];
    struct key keys[RESTORE_BATCH_KEYS]; /* of the earlier state */
    struct key live[RESTORE_BATCH_KEYS]; /* scratch, for questions to the cluster */
    struct buffer name;                  /* scratch */
};

/* ---- later writes ---- */

static enum error_code follow_log(struct import *import, void *context, struct error *error)
{
    struct restorer *restorer = context;
    return cluster_log_follow(&restorer->log, import->raftctl, &restorer->later, error);
}

enum error_code restorer_follow(struct restorer *restorer, struct error *error)
{
    return import_retry(&restorer->import, restorer->import.database, follow_log, restorer, error);
}

enum error_code restorer_check_gap(struct restorer *restorer, struct error *error)
{
    const char *refusal = restorer->log.refusal;
    if (restorer->later.missing_index == 0 || restorer->has_warned_of_gap)
        return ERROR_NONE;
    struct error risk;
    (void)error_set(&risk, ERROR_USAGE,
                    "the record of later writes has a gap from entry %" PRIu64
                    " (%s), so keys that the application deleted then can return, such as released "
                    "locks and ended logins",
                    restorer->later.missing_index,
                    refusal != NULL ? refusal : "no reachable server still has it");
    if (!restorer->ignores_gap && !restorer->restores_all_missing)
        return error_set(error, ERROR_USAGE,
                         "%s: leave those out with --exclude PATTERN, and add --ignore-gap",
                         risk.text);
    import_clear_progress(&restorer->import);
    error_print("raftctl: warning", &risk);
    restorer->has_warned_of_gap = true;
    return ERROR_NONE;
}

/* ---- deciding ---- */

static enum error_code describe(struct import *import, struct batch *batch, struct error *error)
{
    struct key_page page = {.keys = batch->keys, .count = batch->count};
    import->source.database = (u8)import->database;
    for (u32 i = 0; i < batch->count; i++)
        batch->keys[i].name = batch->exported[i].key;
    enum error_code code = import_describe_source(import, &page, error);
    for (u32 i = 0; i < batch->count; i++) {
        batch->keys[i].date_ms = batch->exported[i].date_ms;
        batch->keys[i].described_ns = clock_monotonic_ns();
    }
    return code;
}

/* An overdue key that the leader has not removed yet reports the least TTL. */
static bool has_expired(const struct key *key)
{
    return key->type == KEY_MISSING || (key->ttl_ms >= 0 && key->ttl_ms <= 1);
}

static struct item conflict(const struct restorer *restorer, const char *reason)
{
    return (struct item){.outcome = restorer->suffix != NULL ? RESTORE_PENDING : RESTORE_CONFLICT,
                         .conflict = reason};
}

static enum error_code classify(struct import *import, void *context, struct error *error)
{
    struct batch *batch = context;
    const struct restorer *restorer = batch->restorer;
    for (u32 i = 0; i < batch->count; i++)
        batch->live[i].name = batch->exported[i].key;
    if (describe(import, batch, error) != ERROR_NONE ||
        keys_describe(&import->cluster, batch->live, batch->count, error) != ERROR_NONE)
        return error->code;
    u32 existing = 0;
    for (u32 i = 0; i < batch->count; i++) {
        const struct key *key = &batch->keys[i];
        struct item *item = &batch->items[i];
        *item = (struct item){.outcome = RESTORE_PENDING};
        if (key->problem[0] != '\0') {
            item->outcome = RESTORE_FAILED;
        } else if (has_expired(key)) {
            item->outcome = RESTORE_EXPIRED;
        } else if (batch->live[i].type != KEY_MISSING) {
            item->outcome = RESTORE_UNCHANGED;
            batch->live[existing++] = *key;
        } else if (!restorer->restores_all_missing &&
                   later_writes_evicted(&restorer->later, import->database, key->name)) {
            item->outcome = RESTORE_EVICTED;
        } else if (!restorer->restores_all_missing) {
            const char *reason = later_writes_conflict(&restorer->later, import->database, key);
            if (reason != NULL)
                *item = conflict(restorer, reason);
        }
    }
    if (keys_compare(&import->source, &import->cluster, batch->live, existing, import->retrying,
                     COMPARE_COPIED, error) != ERROR_NONE)
        return error->code;
    for (u32 i = 0, compared = 0; i < batch->count; i++) {
        if (batch->items[i].outcome == RESTORE_UNCHANGED &&
            batch->live[compared++].problem[0] != '\0')
            batch->items[i] = conflict(restorer, "it exists with another value or TTL");
    }
    return ERROR_NONE;
}

/* ---- temporary keys ---- */

static enum error_code discard(struct import *import, void *context, struct error *error)
{
    const struct batch *batch = context;
    for (const struct item *item = batch->items; item < batch->items + batch->count; item++) {
        const struct kv_argument words[] = {word_of("DEL"), word_of(item->alias)};
        if (item->alias[0] != '\0' && item->outcome != RESTORE_DONE)
            key_writer_put(&import->writer, words, ARRAY_LENGTH(words));
    }
    return key_writer_flush(&import->writer, error);
}

/* Each attempt uses new names: a former leader may still forward the commands of the last one. */
static enum error_code stage(struct import *import, void *context, struct error *error)
{
    struct batch *batch = context;
    const struct key_visitor visitor = key_writer_visitor(&import->writer);
    u64 attempt = clock_wall_ns();
    unsigned process = (unsigned)getpid();
    batch->restorer->has_leftovers |= import->retrying;
    enum error_code code = discard(import, batch, error);
    if (code == ERROR_NONE && import->retrying)
        code = describe(import, batch, error);
    for (u32 i = 0; i < batch->count && code == ERROR_NONE; i++) {
        struct item *item = &batch->items[i];
        if (item->outcome != RESTORE_PENDING)
            continue;
        (void)snprintf(item->alias, sizeof(item->alias), STAGING_PREFIX "%" PRIx64 ".%x.%u",
                       attempt, process, i);
        import->writer.alias = word_of(item->alias);
        code = keys_read(&import->source, &batch->keys[i], 1, true, &visitor, error);
    }
    import->writer.alias = (struct kv_argument){0};
    return code == ERROR_NONE ? key_writer_flush(&import->writer, error) : code;
}

/* The temporary key is gone or incomplete. */
static enum restore_outcome explain_loss(struct key *key)
{
    i64 ttl_ms = key_ttl_ms(key);
    if ((ttl_ms >= 0 && ttl_ms <= TTL_TOLERANCE_MS) ||
        (key->type == KEY_HASH && key->expiring_fields == key->elements))
        return RESTORE_EXPIRED;
    key_set_problem(key, "another client has deleted its temporary key: run this again");
    return RESTORE_FAILED;
}

/* A flush during `stage` would have left only the last elements. */
static enum error_code check_staged(struct import *import, void *context, struct error *error)
{
    struct batch *batch = context;
    bool is_staged = !import->options->dry_run;
    u32 count = 0;
    for (u32 i = 0; i < batch->count && is_staged; i++) {
        if (batch->items[i].outcome == RESTORE_PENDING && batch->keys[i].type != KEY_STRING)
            batch->live[count++].name = word_of(batch->items[i].alias);
    }
    if (keys_describe(&import->cluster, batch->live, count, error) != ERROR_NONE)
        return error->code;
    for (u32 i = 0, asked = 0; i < batch->count; i++) {
        struct key *key = &batch->keys[i];
        struct item *item = &batch->items[i];
        if (item->outcome != RESTORE_PENDING)
            continue;
        u64 found =
            is_staged && key->type != KEY_STRING ? batch->live[asked++].size : key->elements;
        if (key->problem[0] != '\0')
            item->outcome = RESTORE_FAILED;
        else if (found + key->expiring_fields < key->elements)
            item->outcome = explain_loss(key);
        else if (!is_staged)
            item->outcome = RESTORE_DONE;
    }
    return ERROR_NONE;
}

static enum error_code clean_page(struct import *import, void *context, struct error *error)
{
    char *cursor = context;
    struct key_page page;
    enum error_code code =
        key_page_scan_matching(&import->cluster, cursor, STAGING_PREFIX "*", &page, error);
    for (u32 i = 0; i < page.count; i++)
        key_writer_delete(&import->writer, &page.keys[i]);
    if (code == ERROR_NONE)
        code = key_writer_flush(&import->writer, error);
    if (code == ERROR_NONE)
        memcpy(cursor, page.next, CURSOR_SIZE);
    key_page_free(&page);
    return code;
}

enum error_code restorer_clean(struct restorer *restorer, struct error *error)
{
    enum error_code code = ERROR_NONE;
    for (u32 database = 0; database < KV_DATABASES && code == ERROR_NONE; database++) {
        char cursor[CURSOR_SIZE] = "0";
        do {
            code = import_retry(&restorer->import, database, clean_page, cursor, error);
        } while (code == ERROR_NONE && strcmp(cursor, "0") != 0);
    }
    return code;
}

/* ---- publishing ---- */

static void put_rename(struct import *import, struct batch *batch, u32 i)
{
    const struct item *item = &batch->items[i];
    struct kv_argument words[] = {word_of("RENAMENX"), word_of(item->alias), batch->keys[i].name};
    if (item->conflict != NULL) {
        buffer_clear(&batch->name);
        buffer_append(&batch->name, words[2].data, words[2].size);
        buffer_append_format(&batch->name, "%s", batch->restorer->suffix);
        words[2] = (struct kv_argument){batch->name.data, (u32)batch->name.size};
    }
    endpoint_put(&import->cluster, words, ARRAY_LENGTH(words));
}

static enum restore_outcome judge_rename(const struct answer *reply, bool is_repeated,
                                         struct key *key)
{
    if (reply->kind == VALUE_INTEGER)
        return reply->integer == 1 ? RESTORE_DONE : RESTORE_CONFLICT;
    if (strstr(reply->text, "no such key") != NULL)
        return is_repeated ? RESTORE_DONE : explain_loss(key);
    key_set_problem(key, "%s", reply->text);
    return RESTORE_FAILED;
}

static enum error_code publish(struct import *import, void *context, struct error *error)
{
    struct batch *batch = context;
    for (u32 i = 0; i < batch->count; i++) {
        if (batch->items[i].outcome == RESTORE_PENDING)
            put_rename(import, batch, i);
    }
    for (u32 i = 0; i < batch->count; i++) {
        struct answer *reply = NULL;
        if (batch->items[i].outcome != RESTORE_PENDING)
            continue;
        if (endpoint_take(&import->cluster, &reply, error) != ERROR_NONE)
            return error->code;
        batch->items[i].outcome = judge_rename(reply, import->retrying, &batch->keys[i]);
        answer_free(reply);
    }
    return ERROR_NONE;
}

static void report_later_write(struct restorer *restorer, enum restore_outcome outcome,
                               const struct key *key)
{
    static const char *const reasons[RESTORE_OUTCOMES] = {
        [RESTORE_DONE] = "a later write named it, and the earlier value lacks that write",
        [RESTORE_UNCHANGED] = "a later write named it, and it has the earlier value",
        [RESTORE_EXPIRED] = "a later write named it, and the earlier value has expired"};
    const struct import *import = &restorer->import;
    if (reasons[outcome] == NULL ||
        !name_set_has(&restorer->later.databases[import->database].named, key->name))
        return;
    restorer->named_later += outcome == RESTORE_DONE;
    import_print_key(import, "check", key, reasons[outcome]);
}

static void report(struct restorer *restorer, const struct item *item, const struct key *key)
{
    char reason[KEY_PROBLEM_SIZE];
    const char *remark = "";
    enum restore_outcome outcome = item->outcome;
    if (item->conflict != NULL && outcome == RESTORE_DONE) {
        outcome = RESTORE_CONFLICT;
        remark = "; the earlier value gets the suffix";
    } else if (item->conflict != NULL && restorer->suffix != NULL) {
        remark = "; the name with the suffix is taken too";
    }
    restorer->counts[outcome]++;
    report_later_write(restorer, outcome, key);
    if (outcome == RESTORE_FAILED)
        import_print_key(&restorer->import, "failed", key, key->problem);
    if (outcome != RESTORE_CONFLICT)
        return;
    (void)snprintf(reason, sizeof(reason), "%s%s",
                   item->conflict != NULL ? item->conflict : "it was created during this run",
                   remark);
    import_print_key(&restorer->import, "conflict", key, reason);
}

enum error_code restorer_run(struct restorer *restorer, const struct kv_exported *keys, u32 count,
                             struct error *error)
{
    static const import_step steps[] = {classify, stage, check_staged, publish, discard};
    if (restorer_follow(restorer, error) != ERROR_NONE ||
        restorer_check_gap(restorer, error) != ERROR_NONE)
        return error->code;
    struct batch *batch = memory_alloc_zero(1, sizeof(*batch));
    enum error_code code = ERROR_NONE;
    batch->restorer = restorer;
    batch->exported = keys;
    batch->count = count;
    for (size_t i = 0; i < ARRAY_LENGTH(steps) && code == ERROR_NONE; i++)
        code = import_retry(&restorer->import, keys[0].database, steps[i], batch, error);
    for (u32 i = 0; i < count; i++)
        report(restorer, &batch->items[i], &batch->keys[i]);
    restorer->has_leftovers |= code != ERROR_NONE;
    buffer_deinit(&batch->name);
    memory_free(batch);
    return code;
}
