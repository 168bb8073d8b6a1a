/* import_plan.c - see import_plan.h. */
#include "tools/raftctl/migrate/import_plan.h"

#include <inttypes.h>
#include <stdio.h>
#include <strings.h>
#include <unistd.h>

/* ---- the source ---- */

static void print_product(const struct answer *info)
{
    const char *valkey = survey_field(info, "valkey_version");
    const char *version = valkey[0] != '\0' ? valkey : survey_field(info, "redis_version");
    if (survey_field(info, "raft_incarnation")[0] != '\0')
        printf("mailraft");
    else
        printf("%s %.*s", valkey[0] != '\0' ? "Valkey" : "Redis",
               (int)strspn(version, "0123456789."), version);
}

static void print_server(const struct import *import, const struct answer *info)
{
    const char *silence = survey_field(info, "master_last_io_seconds_ago");
    int digits = (int)strspn(silence, "0123456789");
    printf("source: ");
    print_product(info);
    printf(" at %s, ", import->source.name);
    if (silence[0] == '\0' || survey_field(info, "raft_incarnation")[0] != '\0')
        printf("a running server, read live");
    else if (digits > 0)
        printf("a replica that heard from its master %.*s s ago", digits, silence);
    else
        printf("a replica of unknown age");
}

static void print_omitted(u64 count, const char *what)
{
    if (count > 0)
        printf("%" PRIu64 " %s; ", count, what);
}

/* volatile-lru is the default of hosted services, and matters only once it has evicted. */
static void warn_of_eviction(const struct answer *info)
{
    const char *policy = survey_field(info, "maxmemory_policy");
    u64 evicted = survey_number(info, "evicted_keys");
    bool has_limit = survey_number(info, "maxmemory") > 0;
    if (evicted == 0 && !(has_limit && strncmp(policy, "allkeys-", 8) == 0))
        return;
    printf("warning: the source relies on eviction: it has evicted %" PRIu64
           " keys, and its maxmemory-policy is %.*s. Settings are not imported: set "
           "maxmemory-policy on the cluster afterwards, or writes get -OOM when it is full\n",
           evicted, (int)strspn(policy, "abcdefghijklmnopqrstuvwxyz-"), policy);
}

void import_plan_print_source(const struct import *import, const struct answer *info)
{
    bool is_file = import->url.socket_path != NULL;
    const struct database_map *map = &import->options->map;
    u64 all = survey_counts(info, 0, UINT64_MAX).all;
    u64 wanted = 0;
    for (u32 database = 0; database < KV_DATABASES; database++)
        wanted += survey_source_counts(map, info, database).all;
    if (is_file) {
        printf("loaded by ");
        print_product(info);
    } else {
        print_server(import, info);
    }
    printf("; it reports %" PRIu64 " keys\nleft out: ", all);
    if (is_file) {
        printf("all writes that are newer than the file; ");
        print_omitted(survey_number(info, "rdb_last_load_keys_expired"), "keys that have expired");
    }
    print_omitted(all - wanted, map->count == 0     ? "keys in databases that mailraft lacks"
                                : map->omits_others ? "keys in other databases than the URL's"
                                                    : "keys in databases without a destination");
    print_omitted(survey_number(info, "number_of_functions"), "functions");
    printf("users, scripts and settings; any key listed below as not fitting\n");
    for (const struct database_pair *pair = map->pairs; pair < map->pairs + map->count; pair++) {
        if (pair->destination != DATABASE_NONE && pair->destination != pair->source)
            printf("db %u of the source goes into db %u\n", pair->source, pair->destination);
    }
    warn_of_eviction(info);
}

/* ---- the cluster ---- */

/* Looks up a page of one side's keys on the other side. */
static enum error_code count_page(struct import *import, struct key_page *page, struct error *error)
{
    struct endpoint *other = import->is_shard ? &import->cluster : &import->source;
    if (import->survey.databases[import->database].exists &&
        keys_describe(other, page->keys, page->count, error) != ERROR_NONE)
        return error->code;
    for (const struct key *key = page->keys; key < page->keys + page->count; key++) {
        if (key->type != KEY_MISSING)
            import->to_replace++;
        else if (import->options->prune && key->problem[0] == '\0')
            import->to_delete++;
    }
    return ERROR_NONE;
}

/* A background job would be stopped if it read from its terminal. */
static bool can_ask(void)
{
    pid_t foreground = tcgetpgrp(STDIN_FILENO);
    return isatty(STDIN_FILENO) && (foreground < 0 || foreground == getpgrp());
}

static enum error_code ask(const struct import *import, struct error *error)
{
    char line[160];
    (void)snprintf(line, sizeof(line),
                   "The cluster is not empty. Import, replacing %" PRIu64
                   " of its keys and deleting %" PRIu64 "? [y/N] ",
                   import->to_replace, import->to_delete);
    if (write(STDIN_FILENO, line, strlen(line)) < 0) /* visible even if the output is redirected */
        (void)fputs(line, stderr);
    if (fgets(line, sizeof(line), stdin) != NULL &&
        (strcasecmp(line, "y\n") == 0 || strcasecmp(line, "yes\n") == 0))
        return ERROR_NONE;
    return error_set(error, ERROR_USAGE,
                     "cancelled, and nothing was written; --yes skips the question");
}

enum error_code import_plan_confirm(struct import *import, struct error *error)
{
    /* A node of a Redis Cluster cannot be asked about the keys of other nodes. */
    const struct pass counting = {"count", !import->is_shard, count_page};
    if (import_run_pass(import, &counting, error) != ERROR_NONE)
        return error->code;
    import->is_selected = false;
    u64 affected = import->to_replace + import->to_delete;
    u64 keys = u64_max(import->destination.keys, affected);
    printf("cluster: %" PRIu64 " keys", keys);
    printf("; %" PRIu64 " would be replaced, %" PRIu64 " would be deleted\n", import->to_replace,
           import->to_delete);
    (void)fflush(stdout);
    if (keys == 0 || import->options->dry_run || import->options->is_confirmed)
        return ERROR_NONE;
    if (can_ask())
        return ask(import, error);
    /* With --follow, keys that the source gets later replace the cluster's too. */
    if (affected == 0 && !import->options->follows_source)
        return ERROR_NONE;
    return error_set(
        error, ERROR_USAGE,
        "the cluster is not empty, and this would replace %" PRIu64
        " of its keys and delete %" PRIu64 "%s; nothing was written. Add --yes to confirm",
        import->to_replace, import->to_delete, import->options->follows_source ? " at first" : "");
}
