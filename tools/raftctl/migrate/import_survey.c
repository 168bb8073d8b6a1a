/* import_survey.c - see import_survey.h. */
#include "tools/raftctl/migrate/import_survey.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "tools/raftctl/migrate/key_reader.h"

enum {
    PROBED_DATABASES_MAX = 4096,
    /* A server that accepts this number ignores SELECT, and has one key space. */
    IMPOSSIBLE_DATABASE = INT32_MAX
};

/* ---- INFO ---- */

const char *survey_field(const struct answer *info, const char *name)
{
    char wanted[64];
    (void)snprintf(wanted, sizeof(wanted), "\n%s:", name);
    const char *found = strstr(info->text, wanted);
    return found != NULL ? found + strlen(wanted) : "";
}

u64 survey_number(const struct answer *info, const char *name)
{
    return strtoull(survey_field(info, name), NULL, 10);
}

static bool field_is(const struct answer *info, const char *name, const char *value)
{
    return strncmp(survey_field(info, name), value, strlen(value)) == 0;
}

static bool is_mailraft(const struct answer *info)
{
    return survey_field(info, "raft_incarnation")[0] != '\0';
}

/* mailraft's cursors survive a restart, so its cluster UUID identifies it. */
static void name_instance(const struct answer *info, char *to, size_t size)
{
    const char *id = survey_field(info, is_mailraft(info) ? "raft_incarnation" : "run_id");
    (void)snprintf(to, size, "%.*s", (int)strcspn(id, "\r\n"), id);
}

/* `text` follows "dbN:". */
static struct key_counts parse_counts(const char *text)
{
    struct key_counts counts = {0};
    char *rest;
    if (strncmp(text, "keys=", 5) != 0)
        return counts;
    counts.all = strtoull(text + 5, &rest, 10);
    if (strncmp(rest, ",expires=", 9) == 0)
        counts.persistent = counts.all - u64_min(counts.all, strtoull(rest + 9, NULL, 10));
    static const char *const names[] = {",subexpiry=", ",keys_with_volatile_items="};
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++) {
        const char *found = memmem(rest, strcspn(rest, "\n"), names[i], strlen(names[i]));
        if (found != NULL)
            counts.with_field_ttls = strtoull(found + strlen(names[i]), NULL, 10);
    }
    return counts;
}

struct key_counts survey_counts(const struct answer *info, u64 first, u64 last)
{
    struct key_counts sum = {0};
    for (const char *at = strstr(info->text, "\ndb"); at != NULL; at = strstr(at + 1, "\ndb")) {
        char *rest;
        u64 database = strtoull(at + 3, &rest, 10);
        if (*rest != ':' || database < first || database > last)
            continue;
        const struct key_counts counts = parse_counts(rest + 1);
        sum.all += counts.all;
        sum.persistent += counts.persistent;
        sum.with_field_ttls += counts.with_field_ttls;
    }
    return sum;
}

struct key_counts survey_source_counts(const struct database_map *map, const struct answer *info,
                                       u32 destination)
{
    u32 source = database_map_source(map, destination);
    return source != DATABASE_NONE ? survey_counts(info, source, source) : (struct key_counts){};
}

/* Steps through the databases that have keys. `*at` starts at the reply's text. */
static bool next_database(const char **at, u64 *database, u64 *keys)
{
    while ((*at = strstr(*at, "\ndb")) != nullptr) {
        char *rest;
        *database = strtoull(*at + 3, &rest, 10);
        *keys = *rest == ':' ? parse_counts(rest + 1).all : 0;
        *at = rest;
        if (*keys > 0)
            return true;
    }
    return false;
}

static enum error_code refuse_unmapped(u64 database, struct error *error)
{
    return error_set(error, ERROR_USAGE,
                     "db %" PRIu64 " of the source has keys, but no destination: add --into-db "
                     "%" PRIu64 "=N, or --into-db %" PRIu64 "=none to leave it out",
                     database, database, database);
}

enum error_code survey_check_map(const struct database_map *map, const struct answer *info,
                                 struct error *error)
{
    u64 database;
    u64 keys;
    for (const char *at = info->text; map->count > 0 && next_database(&at, &database, &keys);) {
        if (database_map_lacks(map, database))
            return refuse_unmapped(database, error);
    }
    return ERROR_NONE;
}

/* At least so many keys cannot expire. */
static u64 lasting_keys(struct key_counts counts)
{
    return counts.persistent - u64_min(counts.persistent, counts.with_field_ttls);
}

static enum error_code check_holds_data(const char *name, const struct answer *info,
                                        struct error *error)
{
    if (field_is(info, "redis_mode", "sentinel") || field_is(info, "server_mode", "sentinel"))
        return error_set(error, ERROR_USAGE,
                         "%s is a Sentinel, which holds no data: import from the master, whose "
                         "address SENTINEL GET-MASTER-ADDR-BY-NAME returns",
                         name);
    if (survey_number(info, "loading") != 0 || survey_number(info, "async_loading") != 0)
        return error_set(error, ERROR_UNAVAILABLE,
                         "%s is still loading its data: run this again when it has finished", name);
    bool is_replica = field_is(info, "role", "slave") || field_is(info, "role", "replica");
    if (is_replica && !is_mailraft(info) && !field_is(info, "master_link_status", "up"))
        return error_set(error, ERROR_UNAVAILABLE,
                         "%s is a replica that is not synchronised with its master: wait, or "
                         "import from the master. If it holds the only copy, run REPLICAOF NO ONE "
                         "on it first",
                         name);
    return ERROR_NONE;
}

/* ---- databases ---- */

enum selection {
    SELECTED,
    ABSENT, /* the source says that it has no such database */
    REFUSED /* for another reason */
};

static enum error_code try_select(struct endpoint *source, u32 database, enum selection *selection,
                                  struct error *error)
{
    char number[16];
    struct answer *reply = NULL;
    (void)snprintf(number, sizeof(number), "%u", database);
    const struct kv_argument words[] = {word_of("SELECT"), word_of(number)};
    endpoint_put(source, words, ARRAY_LENGTH(words));
    enum error_code code = endpoint_take(source, &reply, error);
    *selection = REFUSED;
    if (code == ERROR_NONE && reply->kind != VALUE_ERROR)
        *selection = SELECTED;
    else if (code == ERROR_NONE && (strstr(reply->text, "out of range") != NULL ||
                                    strstr(reply->text, "cluster mode") != NULL))
        *selection = ABSENT;
    answer_free(reply);
    return code;
}

/* Whether the selected database has any key. */
static enum error_code find_a_key(struct endpoint *source, bool *found, struct error *error)
{
    char cursor[CURSOR_SIZE] = "0";
    enum error_code code;
    do {
        struct key_page page;
        code = key_page_scan(source, cursor, &page, error);
        *found = page.count > 0;
        memcpy(cursor, page.next, CURSOR_SIZE);
        key_page_free(&page);
    } while (code == ERROR_NONE && !*found && strcmp(cursor, "0") != 0);
    return code;
}

/* Prints the databases that INFO lists beyond mailraft's. Returns whether it counts any key. */
static bool take_counts(struct survey *survey, const struct answer *info)
{
    bool has_counts = false;
    u64 database;
    u64 keys;
    for (const char *at = info->text; next_database(&at, &database, &keys);) {
        has_counts = true;
        if (!database_map_lacks(&survey->map, database))
            continue;
        printf("does not fit: db %" PRIu64 ", %" PRIu64 " keys: mailraft has %d databases\n",
               database, keys, KV_DATABASES);
        survey->unfit += keys;
    }
    return has_counts;
}

/* The same for a source without key counts. */
static enum error_code probe_further_databases(struct survey *survey, struct endpoint *source,
                                               struct error *error)
{
    for (u32 database = 0; database < PROBED_DATABASES_MAX; database++) {
        if (!database_map_lacks(&survey->map, database))
            continue;
        enum selection selection;
        bool found = false;
        enum error_code code = try_select(source, database, &selection, error);
        if (code == ERROR_NONE && selection == SELECTED)
            code = find_a_key(source, &found, error);
        if (code != ERROR_NONE || selection != SELECTED)
            return code;
        if (found && survey->map.count > 0)
            return refuse_unmapped(database, error);
        if (found)
            printf("does not fit: db %u: mailraft has %d databases\n", database, KV_DATABASES);
        survey->unfit += found;
    }
    return error_set(error, ERROR_USAGE,
                     "%s has too many databases to search: end the URL with a database number",
                     source->name);
}

struct source_traits {
    bool has_counts;
    bool ignores_select;
};

static enum error_code survey_database(struct survey *survey, struct endpoint *source,
                                       const struct answer *info, u32 destination,
                                       struct source_traits traits, struct error *error)
{
    u32 database = database_map_source(&survey->map, destination);
    struct key_counts counts = survey_source_counts(&survey->map, info, destination);
    bool is_expected = database == 0 || counts.all > 0 || survey->map.count > 0;
    enum selection selection = ABSENT;
    if ((database == 0 || !traits.ignores_select) &&
        try_select(source, database, &selection, error) != ERROR_NONE)
        return error->code;
    if (selection != SELECTED && is_expected)
        return error_set(error, ERROR_UNAVAILABLE, "%s: cannot select db %u", source->name,
                         database);
    if (selection == REFUSED && !traits.has_counts)
        return error_set(error, ERROR_UNAVAILABLE,
                         "%s: cannot select db %u, which may have keys: to import only db 0, end "
                         "the URL with /0",
                         source->name, database);
    survey->databases[destination].exists = selection == SELECTED;
    survey->databases[destination].is_read =
        selection == SELECTED && (is_expected || !traits.has_counts);
    survey->databases[destination].persistent = lasting_keys(counts);
    survey->keys += counts.all;
    return ERROR_NONE;
}

enum error_code survey_begin(struct survey *survey, struct endpoint *source,
                             const struct answer *info, const struct database_map *map,
                             struct error *error)
{
    enum selection impossible = REFUSED;
    *survey = (struct survey){.map = *map};
    name_instance(info, survey->instance, sizeof(survey->instance));
    enum error_code code = check_holds_data(source->name, info, error);
    if (code == ERROR_NONE)
        code = survey_check_map(map, info, error);
    if (code == ERROR_NONE)
        code = try_select(source, IMPOSSIBLE_DATABASE, &impossible, error);
    if (code != ERROR_NONE)
        return code;
    const struct source_traits traits = {.has_counts = take_counts(survey, info),
                                         .ignores_select = impossible == SELECTED};
    for (u32 database = 0; database < KV_DATABASES && code == ERROR_NONE; database++) {
        if (database_map_source(map, database) != DATABASE_NONE)
            code = survey_database(survey, source, info, database, traits, error);
    }
    if (code == ERROR_NONE && !map->omits_others && !traits.has_counts && !traits.ignores_select)
        code = probe_further_databases(survey, source, error);
    return code;
}

/* ---- later checks ---- */

/* The caller frees `*info`, also after an error. */
static enum error_code ask_again(const struct survey *survey, struct endpoint *source,
                                 struct answer **info, struct error *error)
{
    char instance[sizeof(survey->instance)];
    enum error_code code = endpoint_ask(source, "INFO", "all", info, error);
    if (code != ERROR_NONE)
        return code;
    name_instance(*info, instance, sizeof(instance));
    if (strcmp(instance, survey->instance) != 0)
        return error_set(error, ERROR_UNAVAILABLE,
                         "%s has restarted or failed over: check that it still has its data",
                         source->name);
    return check_holds_data(source->name, *info, error);
}

enum error_code survey_resume(const struct survey *survey, struct endpoint *source,
                              struct error *error)
{
    struct answer *info = NULL;
    enum error_code code = ask_again(survey, source, &info, error);
    answer_free(info);
    return code;
}

static enum error_code confirm_empty(struct endpoint *source, const struct answer *info,
                                     u32 database, bool is_live, struct error *error)
{
    bool found = false;
    enum error_code code = endpoint_select(source, database, error);
    if (code == ERROR_NONE)
        code = find_a_key(source, &found, error);
    if (code != ERROR_NONE || !found)
        return code;
    if (survey_counts(info, database, database).all == 0)
        return error_set(error, ERROR_FORMAT,
                         "db %u has keys that INFO does not count: import each database by ending "
                         "the URL with its number",
                         database);
    return is_live ? ERROR_NONE
                   : error_set(error, ERROR_FORMAT,
                               "db %u has received keys since the import began: stop all writers "
                               "and run it again",
                               database);
}

/* Keys with a TTL may expire at any time, so only the others must have been found. */
static enum error_code confirm_count(const struct survey *survey, const struct answer *info,
                                     u32 database, struct error *error)
{
    u64 scanned = survey->databases[database].scanned;
    u64 expected = u64_max(survey->databases[database].persistent,
                           lasting_keys(survey_source_counts(&survey->map, info, database)));
    if (scanned >= expected)
        return ERROR_NONE;
    return error_set(error, ERROR_FORMAT,
                     "SCAN returned %" PRIu64 " keys of db %u, but INFO counted %" PRIu64
                     " without a TTL: stop all writers and run it again",
                     scanned, database_map_source(&survey->map, database), expected);
}

enum error_code survey_confirm(const struct survey *survey, struct endpoint *source, bool is_live,
                               struct error *error)
{
    struct answer *info = NULL;
    enum error_code code = ask_again(survey, source, &info, error);
    if (code == ERROR_NONE)
        code = survey_check_map(&survey->map, info, error);
    for (u32 database = 0; database < KV_DATABASES && code == ERROR_NONE; database++) {
        if (survey->databases[database].is_read && !is_live)
            code = confirm_count(survey, info, database, error);
        else if (!survey->databases[database].is_read && survey->databases[database].exists)
            code = confirm_empty(source, info, database_map_source(&survey->map, database), is_live,
                                 error);
    }
    answer_free(info);
    return code;
}
